//! The page on which the owners of a group add, renew and remove its members. It is translated.
//!
//! In a group with a *review*, memberships expire after the review's period unless an owner renews
//! them. The `Roster` is one page of the group's members.

use quorid_directory::{
    DirectoryObject, GroupMemberEdits, ObjectId, ObjectKind, ObjectSelector, Revision,
    TimedMembers, Username,
};
use quorid_service::{
    ServiceError,
    delegation::{Roster, RosterEntry},
};

use crate::{
    console::{
        Reply, groups::memberships::edit_members, model::subject::account_selectors,
        not_found_page, self_service::profile, visit::Visit,
    },
    html::{
        forms::ACTION,
        page::{
            FormInputType, HtmlFormField, HtmlTable, HtmlTableCell, Page, PageForm, PageLink,
            PageSection, SuggestionKind, Tone, day,
        },
    },
    url::Url,
};

/// Returns a warning for each of these users who owns groups. Pages show them before the users are
/// disabled or deleted.
pub(crate) fn lost_owners(
    visit: &Visit,
    users: &[DirectoryObject],
) -> Result<Vec<String>, ServiceError> {
    let mut sentences = Vec::new();
    for user in users {
        let groups = visit.service().delegation().owned_groups(&user.id)?;
        let names: Vec<_> = groups.iter().map(|group| group.name.as_str()).collect();
        if !names.is_empty() {
            sentences.push(format!(
                "{} owns {}. Make sure that another owner can approve requests.",
                user.name(),
                names.join(", ")
            ));
        }
    }
    Ok(sentences)
}

/// Shows the page of the group `id`, or handles one of its forms.
pub(crate) async fn route(visit: &Visit, id: ObjectId) -> Result<Reply, ServiceError> {
    let service = visit.service();
    let roster = service
        .delegation()
        .roster(&visit.caller, id, parse_member(visit.query.get("after")))
        .await?;
    let page = page(visit, &roster);
    if !visit.is_form_submission() {
        return Ok(page.into());
    }
    let members = named_members(visit).await?;
    let action = visit.form.get(ACTION);
    if members.is_empty() {
        let why = if action == "add" {
            "owners-no-account"
        } else {
            "owners-select"
        };
        return Ok(page.invalid_input(visit.language.text(why)).into());
    }
    let group = ObjectSelector::GroupId(id);
    let change = |add, remove| edit_members(visit, group.clone(), GroupMemberEdits { add, remove });
    let result = match (action, roster.review) {
        ("remove", _) => change(Vec::new(), members).await,
        ("add", None) => change(members, Vec::new()).await,
        // With a review, adding and renewing are the same: the membership expires in one period.
        ("add" | "renew", Some(review)) => {
            let timed = TimedMembers {
                group: group.clone(),
                // A renewal from an old page must not bring back somebody who was removed since.
                // Only the selection form sends a version.
                expected_version: visit.form.get("version").parse().ok().map(Revision),
                members,
                duration_ms: Some(review.period_ms),
                expires: None,
                reason: if action == "renew" {
                    "renewed in a review".to_owned()
                } else {
                    String::new()
                },
            };
            let added = service
                .groups()
                .add_timed_members(&visit.caller, timed, None);
            added.await.map(drop)
        }
        _ => return Ok(not_found_page(visit).into()),
    };
    Ok(match result {
        Ok(()) => Reply::To(Url::Review(id).done("saved")),
        Err(error) => page.service_error(&error).into(),
    })
}

/// The account whose name was typed, or else the selected members.
async fn named_members(visit: &Visit) -> Result<Vec<ObjectSelector>, ServiceError> {
    if let Ok(name) = Username::parse(visit.form.get("member").trim()) {
        let reader = visit.reader().await?;
        let account = reader.find(&ObjectSelector::Username(name))?;
        return Ok(account_selectors(account.map(|account| account.id)));
    }
    let selected = visit.form.all("id").filter_map(parse_member);
    Ok(selected
        .map(|(kind, id)| ObjectSelector::from_id(kind, id))
        .collect())
}

/// Formats a member as `KIND.ID`, for a checkbox or the parameter `after`.
fn format_member(kind: ObjectKind, id: ObjectId) -> String {
    format!("{}.{id}", kind.byte())
}

fn parse_member(text: &str) -> Option<(ObjectKind, ObjectId)> {
    let (code, id) = text.split_once('.')?;
    let kind = ObjectKind::ALL
        .iter()
        .find(|kind| code.parse() == Ok(kind.byte()))?;
    Some((*kind, id.parse().ok()?))
}

fn page(visit: &Visit, roster: &Roster) -> Page {
    let language = visit.language;
    let url = Url::Review(roster.group.id);
    let mut members = PageSection::new(language.text("owners-members"));
    if !roster.may_change {
        members = members.lead(language.text("owners-privileged"));
    } else if roster.review.is_some() {
        members = members.lead(language.text("owners-review-lead"));
    }
    let mut head = ["owners-selection", "owners-member", "access-until"]
        .map(|id| language.text(id))
        .to_vec();
    if roster.has_apps {
        head.push(language.text("owners-last-used"));
    }
    // The first column has the checkboxes. Omit it if the visitor may not change the members.
    let first_column = if roster.may_change { 0 } else { 1 };
    let rows = roster
        .members
        .iter()
        .map(|member| row(visit, roster, member).split_off(first_column));
    let table = HtmlTable {
        selection: (roster.may_change && !roster.members.is_empty())
            .then(|| selection_form(visit, roster)),
        more: roster.next.map(|(kind, id)| {
            PageLink::new(
                language.text("owners-more"),
                format!("{url}?after={}", format_member(kind, id)),
            )
        }),
        ..HtmlTable::new(
            &head[first_column..],
            language.text("owners-no-members"),
            rows,
        )
    };
    let page = Page::new(&roster.group.name)
        .language(language)
        .lead(&roster.group.description)
        .with_success(profile::success_message(visit))
        .link(language.text("owners-title"), Url::Requests)
        .section(members.table(table));
    if !roster.may_change {
        return page;
    }
    let label = language.text("owners-person");
    let member = HtmlFormField::new("member", label, visit.form.get("member"))
        .with_help(language.text("owners-add-help"))
        .with_suggestions(SuggestionKind::Accounts);
    let form = PageForm::new(url, language.text("owners-add"))
        .hidden(ACTION, "add")
        .field(member.required());
    page.section(PageSection::new(language.text("owners-add-title")).form(form))
}

/// Creates the form that renews or removes the members whose checkboxes are selected.
fn selection_form(visit: &Visit, roster: &Roster) -> PageForm {
    let language = visit.language;
    let mut actions = Vec::new();
    if let Some(review) = roster.review {
        let duration = language.duration(review.period_ms);
        let label = language.format("owners-renew", &[("duration", &duration)]);
        actions.push(("renew".to_owned(), label));
    }
    let remove = language.text("owners-remove");
    actions.push(("remove".to_owned(), remove.to_owned()));
    let action = HtmlFormField::new(ACTION, language.text("owners-selected"), "");
    let mut form = PageForm::new(Url::Review(roster.group.id), language.text("owners-apply"))
        .hidden("version", roster.version.0)
        .field(action.with_input(FormInputType::Choice(actions)));
    form.id = Some("selection");
    form
}

fn row(visit: &Visit, roster: &Roster, member: &RosterEntry) -> Vec<HtmlTableCell> {
    let language = visit.language;
    let detail = if member.kind == ObjectKind::Group {
        language.text("access-group")
    } else {
        &member.real_name
    };
    let until = member.end.map_or_else(
        || language.text("owners-permanent").to_owned(),
        |end| visit.translated_time(end),
    );
    // An owner cannot renew their own membership, and selecting it would fail the whole form.
    let is_other = member.id != visit.visitor.account.id;
    let mut cells = vec![
        HtmlTableCell {
            checkbox: is_other
                .then(|| (format_member(member.kind, member.id), member.name.clone())),
            ..HtmlTableCell::default()
        },
        HtmlTableCell::lines(vec![member.name.clone(), detail.to_owned()]),
        HtmlTableCell {
            badge: member
                .is_due
                .then(|| Tone::Warning.badge(language.text("owners-due"))),
            ..HtmlTableCell::text(until)
        },
    ];
    if roster.has_apps {
        let last_used = member.last_used.map(day).unwrap_or_default();
        cells.push(HtmlTableCell::text(last_used));
    }
    cells
}
