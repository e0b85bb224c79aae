//! The page *Requests and reviews*, on which people ask for groups and owners answer. It is translated.

use http::StatusCode;
use quorid_directory::{ObjectSelector, delegation::RequestState, parse_reason};
use quorid_service::{
    ReadConsistency, ServiceError,
    delegation::{GroupSummary, ShownRequest},
};

use crate::{
    console::{Reply, not_found_page, visit::Visit},
    html::{
        forms::ACTION,
        page::{
            ButtonForm, FormInputType, HtmlFormField, HtmlTable, HtmlTableCell, Page, PageForm,
            PageSection, Tone, shortened,
        },
        problem,
    },
    url::Url,
};

/// Maximum number of requests that the page offers for an answer. The next ones move up.
const WAITING_MAX: usize = 200;
const DESCRIPTION_CHARS_MAX: usize = 80;

pub(crate) async fn submit(visit: &Visit) -> Result<Reply, ServiceError> {
    let service = visit.service();
    let caller = &visit.caller;
    let Ok(group) = visit.form.get("group").parse().map(ObjectSelector::GroupId) else {
        return Ok(not_found_page(visit).into());
    };
    let account = visit
        .form
        .get("account")
        .parse()
        .map(ObjectSelector::AccountId);
    let action = visit.form.get(ACTION);
    let result = match (action, account) {
        ("ask", _) => {
            let Ok(reason) = parse_reason(visit.form.get("reason")) else {
                let why = visit.language.text("access-reason-needed");
                return Ok(page(visit)
                    .await?
                    .error(StatusCode::UNPROCESSABLE_ENTITY, why)
                    .into());
            };
            service
                .delegation()
                .request_membership(caller, group, reason, None)
                .await
        }
        ("withdraw", _) => {
            service
                .delegation()
                .withdraw_request(caller, group, None)
                .await
        }
        ("approve", Ok(account)) => {
            service
                .delegation()
                .answer_request(caller, group, account, true, None)
                .await
        }
        ("refuse", Ok(account)) => {
            service
                .delegation()
                .answer_request(caller, group, account, false, None)
                .await
        }
        _ => return Ok(not_found_page(visit).into()),
    };
    Ok(match result {
        Ok(_) => Reply::To(Url::Requests.done(action)),
        Err(error) => page(visit)
            .await?
            .error(
                problem::status(&error),
                problem::text_in(visit.language, &error),
            )
            .into(),
    })
}

/// Adds the link to this page, if the visitor can do anything on it.
pub(crate) fn with_link(visit: &Visit, page: Page) -> Result<Page, ServiceError> {
    if visit
        .service()
        .delegation()
        .has_delegated_groups(&visit.visitor.account.id)?
    {
        return Ok(page.link(visit.language.text("owners-title"), Url::Requests));
    }
    Ok(page)
}

pub(crate) async fn page(visit: &Visit) -> Result<Page, ServiceError> {
    let language = visit.language;
    let service = visit.service();
    let account = &visit.visitor.account;
    let requests = service
        .delegation()
        .membership_requests(&visit.caller, ReadConsistency::Stale)
        .await?
        .value;
    let waiting: Vec<_> = requests
        .iter()
        .filter(|shown| shown.may_answer)
        .take(WAITING_MAX)
        .collect();
    let own: Vec<_> = requests
        .iter()
        .filter(|shown| shown.request.key.account == account.id)
        .collect();
    let owned = service.delegation().owned_groups(&account.id)?;
    let mut page =
        Page::translated(language, "owners-title").with_success(match visit.query.get("done") {
            "ask" => language.text("owners-done-ask"),
            "withdraw" => language.text("owners-done-withdraw"),
            "approve" => language.text("owners-done-approve"),
            "refuse" => language.text("owners-done-refuse"),
            _ => "",
        });
    let section = |title, head: &[&'static str], rows: Vec<_>| {
        let head: Vec<_> = head.iter().map(|id| language.text(id)).collect();
        PageSection::new(language.text(title)).table(HtmlTable::new(
            &head,
            language.text("owners-none-waiting"),
            rows.into_iter(),
        ))
    };
    if !waiting.is_empty() || !owned.is_empty() {
        let head = [
            "owners-person",
            "access-group",
            "access-reason",
            "sessions-since",
            "owners-approve",
            "owners-refuse",
        ];
        let rows = waiting.iter().map(|shown| waiting_row(visit, shown));
        page = page.section(section("owners-waiting", &head, rows.collect()));
    }
    if !owned.is_empty() {
        let rows = owned.iter().map(|group| {
            vec![
                HtmlTableCell::link(&group.name, Url::Review(group.id).into()),
                HtmlTableCell::text(shortened(&group.description, DESCRIPTION_CHARS_MAX)),
            ]
        });
        page = page.section(section(
            "owners-groups",
            &["access-group", "owners-description"],
            rows.collect(),
        ));
    }
    if !own.is_empty() {
        let head = [
            "access-group",
            "access-reason",
            "owners-state",
            "sessions-since",
            "access-action",
        ];
        let rows = own.iter().map(|shown| own_row(visit, shown));
        page = page.section(section("owners-own", &head, rows.collect()));
    }
    let mut groups = service.delegation().requestable_groups(account, None)?;
    groups.retain(|group| {
        !own.iter().any(|shown| {
            shown.request.key.group == group.id && shown.request.state == RequestState::Open
        })
    });
    let ask = PageSection::new(language.text("owners-ask"));
    Ok(page.section(if groups.is_empty() {
        ask.lead(language.text("owners-none-requestable"))
    } else {
        ask.form(form(visit, &groups))
    }))
}

fn waiting_row(visit: &Visit, shown: &ShownRequest) -> Vec<HtmlTableCell> {
    vec![
        HtmlTableCell::lines(vec![shown.login_name.clone(), shown.real_name.clone()]),
        HtmlTableCell::link(
            &shown.group_name,
            Url::Review(shown.request.key.group).into(),
        ),
        HtmlTableCell::text(&shown.request.reason),
        HtmlTableCell::text(visit.translated_time(shown.request.time)),
        HtmlTableCell::button(Some(button(visit, shown, "owners-approve", "approve"))),
        HtmlTableCell::button(Some(button(visit, shown, "owners-refuse", "refuse"))),
    ]
}

fn own_row(visit: &Visit, shown: &ShownRequest) -> Vec<HtmlTableCell> {
    let (tone, state) = match shown.request.state {
        RequestState::Open => (Tone::Warning, "owners-open"),
        RequestState::Approved => (Tone::Good, "owners-approved"),
        RequestState::Refused => (Tone::Bad, "owners-refused"),
        RequestState::Withdrawn => (Tone::Plain, "owners-withdrawn"),
    };
    let is_open = shown.request.state == RequestState::Open;
    vec![
        HtmlTableCell::text(&shown.group_name),
        HtmlTableCell::text(&shown.request.reason),
        HtmlTableCell::badge(tone.badge(visit.language.text(state))),
        HtmlTableCell::text(visit.translated_time(shown.request.time)),
        HtmlTableCell::button(is_open.then(|| button(visit, shown, "owners-withdraw", "withdraw"))),
    ]
}

fn button(visit: &Visit, shown: &ShownRequest, label: &'static str, action: &str) -> ButtonForm {
    let key = shown.request.key;
    ButtonForm {
        name: visit.language.text(label),
        about: format!("{}, {}", shown.login_name, shown.group_name),
        to: Url::Requests.into(),
        hidden: vec![
            (ACTION, action.to_owned()),
            ("group", key.group.to_string()),
            ("account", key.account.to_string()),
        ],
    }
}

fn form(visit: &Visit, groups: &[GroupSummary]) -> PageForm {
    let language = visit.language;
    let choices = groups.iter().map(|group| {
        let mut label = group.name.clone();
        if !group.description.is_empty() {
            label = format!(
                "{label} \u{b7} {}",
                shortened(&group.description, DESCRIPTION_CHARS_MAX)
            );
        }
        (group.id.to_string(), label)
    });
    let chosen = visit.form.find("group").unwrap_or(visit.query.get("group"));
    PageForm {
        to: Url::Requests.into(),
        hidden: vec![(ACTION, "ask".to_owned())],
        fields: vec![
            HtmlFormField {
                input: FormInputType::Choice(choices.collect()),
                ..HtmlFormField::new("group", language.text("access-group"), chosen)
            },
            HtmlFormField {
                help: Some(language.text("owners-reason-help").to_owned()),
                is_required: true,
                ..HtmlFormField::new(
                    "reason",
                    language.text("access-reason"),
                    visit.form.get("reason"),
                )
            },
        ],
        submit: language.text("owners-send"),
        ..PageForm::default()
    }
}
