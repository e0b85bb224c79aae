//! The page *Temporary access*, on which users join groups for a limited time. It is translated.

use http::StatusCode;
use quorid_directory::{TemporaryJoin, parse_reason};
use quorid_service::{JoinObstacle, JoinableGroup, ServiceError};

use crate::{
    console::{Reply, visit::Visit},
    html::page::{
        ButtonForm, FormInputType, HtmlFormField, HtmlTable, HtmlTableCell, Page, PageForm,
        PageSection,
    },
    login,
    url::Url,
};

const MINUTE_MS: u64 = 60 * 1_000;
/// The durations that the form offers, up to the maximum of each group.
const MINUTES: [u64; 6] = [15, 30, 60, 2 * 60, 4 * 60, 8 * 60];

pub(crate) async fn route(visit: &Visit) -> Result<Reply, ServiceError> {
    if !visit.is_form_submission() {
        return page(visit).map(Reply::Page);
    }
    let Some(joining) = parse_form(visit) else {
        let why = visit.language.text("access-reason-needed");
        return Ok(page(visit)?.invalid_input(why).into());
    };
    let groups = visit.service().groups();
    // A duration of zero leaves the group, which is always allowed. Joining needs confirmed MFA and
    // a recent login; the page says which is missing.
    if joining.duration_ms > 0 && groups.join_obstacle(&visit.visitor)?.is_some() {
        return Ok(Reply::Page(Page {
            status: StatusCode::FORBIDDEN,
            ..page(visit)?
        }));
    }
    groups.join(&visit.caller, joining).await?;
    Ok(Reply::To(Url::Access.done("saved")))
}

/// Reads the field `choice`, which has a group's id and a number of minutes, and the reason.
fn parse_form(visit: &Visit) -> Option<TemporaryJoin> {
    let (group, minutes) = visit.form.get("choice").split_once(' ')?;
    let minutes: u32 = minutes.parse().ok()?;
    let reason = parse_reason(visit.form.get("reason")).ok()?;
    // Zero minutes means leaving the group, which needs no reason.
    if minutes > 0 && reason.is_empty() {
        return None;
    }
    Some(TemporaryJoin {
        group: group.parse().ok()?,
        duration_ms: u64::from(minutes) * MINUTE_MS,
        reason,
    })
}

fn page(visit: &Visit) -> Result<Page, ServiceError> {
    let language = visit.language;
    let service = visit.service();
    let groups = service.groups().joinable_groups(&visit.visitor)?;
    let page = Page::translated(language, "access-title")
        .lead(language.text("access-lead"))
        .with_success(crate::console::self_service::profile::success_message(
            visit,
        ));
    let head = ["access-group", "access-until", "access-action"].map(|id| language.text(id));
    let table = HtmlTable::new(
        &head,
        language.text("access-none"),
        groups.iter().map(|group| row(visit, group)),
    );
    let page = page.table(table);
    if groups.is_empty() {
        return Ok(page);
    }
    let section = PageSection::new(language.text("access-join"));
    Ok(
        page.section(match service.groups().join_obstacle(&visit.visitor)? {
            None => section.form(form(visit, &groups)),
            Some(JoinObstacle::NoConfirmedFactor) => {
                section.lead(language.text("access-no-factor"))
            }
            Some(JoinObstacle::StaleLogin) => section.lead(language.text("access-stale")).action(
                language.text("access-log-in"),
                login::path(&Url::Access.to_string(), true),
            ),
        }),
    )
}

fn row(visit: &Visit, group: &JoinableGroup) -> Vec<HtmlTableCell> {
    // `end` is the expiry of the visitor's membership, and `None` if they are not a member.
    let leave = group.end.map(|_| {
        ButtonForm::new(Url::Access, visit.language.text("access-leave"))
            .about(&group.name)
            .hidden("choice", format!("{} 0", group.id))
    });
    let until = group
        .end
        .map_or(visit.language.text("access-no-member").to_owned(), |time| {
            visit.translated_time(time)
        });
    vec![
        HtmlTableCell::text(&group.name),
        HtmlTableCell::text(until),
        HtmlTableCell::button(leave),
    ]
}

fn form(visit: &Visit, groups: &[JoinableGroup]) -> PageForm {
    let language = visit.language;
    let mut choices = Vec::new();
    for group in groups {
        let longest_minutes = group.longest_ms.div_ceil(MINUTE_MS);
        for minutes in MINUTES
            .into_iter()
            .filter(|minutes| *minutes < longest_minutes)
            .chain([longest_minutes])
        {
            let label = format!(
                "{} \u{b7} {}",
                group.name,
                language.duration(minutes * MINUTE_MS)
            );
            choices.push((format!("{} {minutes}", group.id), label));
        }
    }
    let field = |name, label| HtmlFormField::new(name, language.text(label), visit.form.get(name));
    PageForm::new(Url::Access, language.text("access-join"))
        .field(field("choice", "access-choice").with_input(FormInputType::Choice(choices)))
        .field(
            field("reason", "access-reason")
                .with_help(language.text("access-reason-help"))
                .required(),
        )
}
