//! The page *Requests and reviews*, on which users request apps and groups, and owners approve or
//! deny the requests. It is translated.
//!
//! An `Offer` is the access that an approved request gives: the group's apps, and the duration of
//! the membership.

mod form;

use quorid_directory::{ObjectId, ObjectSelector, delegation::RequestState, parse_reason};
use quorid_languages::Language;
use quorid_service::{
    ReadConsistency, ServiceError,
    delegation::{Offer, ShownRequest},
};

use crate::{
    console::{Reply, not_found_page, visit::Visit},
    html::{
        forms::ACTION,
        page::{ButtonForm, HtmlTable, HtmlTableCell, Page, PageSection, Tone, shortened},
    },
    url::Url,
};

/// Maximum number of pending requests that the page lists for approval.
const WAITING_MAX: usize = 200;
const DESCRIPTION_CHARS_MAX: usize = 80;

pub(crate) async fn submit(visit: &Visit) -> Result<Reply, ServiceError> {
    let delegation = visit.service().delegation();
    let caller = &visit.caller;
    let Ok(group) = visit.form.get("group").parse().map(ObjectSelector::GroupId) else {
        return Ok(not_found_page(visit).into());
    };
    let account = visit.form.get("account").parse();
    let action = visit.form.get(ACTION);
    let result = match (action, account) {
        ("ask", _) => {
            let Ok(reason) = parse_reason(visit.form.get("reason")) else {
                let why = visit.language.text("access-reason-needed");
                return Ok(page(visit).await?.invalid_input(why).into());
            };
            let request = delegation.request_membership(caller, group, reason, None);
            request.await
        }
        ("withdraw", _) => delegation.withdraw_request(caller, group, None).await,
        ("approve" | "refuse", Ok(account)) => {
            let account = ObjectSelector::AccountId(account);
            let approves = action == "approve";
            let answer = delegation.answer_request(caller, group, account, approves, None);
            answer.await
        }
        _ => return Ok(not_found_page(visit).into()),
    };
    Ok(match result {
        Ok(_) => Reply::To(Url::Requests.done(action)),
        Err(error) => page(visit).await?.service_error(&error).into(),
    })
}

/// Adds the link to this page, if the visitor can do anything on it.
pub(crate) fn with_link(visit: &Visit, page: Page) -> Result<Page, ServiceError> {
    let delegation = visit.service().delegation();
    if delegation.has_delegated_groups(&visit.visitor.account.id)? {
        return Ok(page.link(visit.language.text("owners-title"), Url::Requests));
    }
    Ok(page)
}

/// Creates the section of *My apps* with the apps that the visitor can request, if there are any.
pub(crate) async fn apps_section(visit: &Visit) -> Result<Option<PageSection>, ServiceError> {
    let language = visit.language;
    let service = visit.service();
    let apps = service.sso().apps_to_request(&visit.visitor.account)?;
    if apps.is_empty() {
        return Ok(None);
    }
    let requests = list(visit).await?;
    let rows = apps.into_iter().map(|(app, groups)| {
        let action = if groups
            .iter()
            .any(|group| is_pending(visit, &requests, *group))
        {
            HtmlTableCell::badge(Tone::Warning.badge(language.text("owners-open")))
        } else {
            let to = Url::Requests.with_query(format_args!("app={}", app.id));
            HtmlTableCell::link(language.text("owners-ask"), to)
        };
        vec![HtmlTableCell::text(app.registration.name), action]
    });
    let head = ["home-app", "home-access"].map(|id| language.text(id));
    let section = PageSection::new(language.text("home-requestable"));
    Ok(Some(section.table(HtmlTable::new(&head, "", rows))))
}

/// Returns the visitor's own requests, and those that the visitor may answer.
pub(crate) async fn list(visit: &Visit) -> Result<Vec<ShownRequest>, ServiceError> {
    let delegation = visit.service().delegation();
    let requests = delegation.membership_requests(&visit.caller, ReadConsistency::Stale);
    Ok(requests.await?.value)
}

/// Whether the visitor has a pending request for a group.
fn is_pending(visit: &Visit, requests: &[ShownRequest], group: ObjectId) -> bool {
    requests.iter().any(|ShownRequest { request, .. }| {
        request.key.account == visit.visitor.account.id
            && request.key.group == group
            && request.state == RequestState::Open
    })
}

pub(crate) async fn page(visit: &Visit) -> Result<Page, ServiceError> {
    let language = visit.language;
    let service = visit.service();
    let account = &visit.visitor.account;
    let requests = list(visit).await?;
    let is_pending = |group| is_pending(visit, &requests, group);
    if let Some(page) = form::app_page(visit, is_pending)? {
        return Ok(page);
    }
    let to_answer: Vec<_> = requests.iter().filter(|shown| shown.may_answer).collect();
    let own_requests: Vec<_> = requests
        .iter()
        .filter(|shown| shown.request.key.account == account.id)
        .collect();
    let owned_groups = service.delegation().owned_groups(&account.id)?;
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
        let table = HtmlTable::new(&head, language.text("owners-none-waiting"), rows);
        PageSection::new(language.text(title)).table(table)
    };
    if !to_answer.is_empty() || !owned_groups.is_empty() {
        let head = [
            "owners-person",
            "home-access",
            "owners-duration",
            "access-reason",
            "sessions-since",
            "owners-approve",
            "owners-refuse",
        ];
        let first = to_answer.iter().take(WAITING_MAX);
        let rows = first.map(|shown| waiting_row(visit, shown));
        let mut section = section("owners-waiting", &head, rows.collect::<Result<_, _>>()?);
        if to_answer.len() > WAITING_MAX {
            let count = to_answer.len() as u64;
            section = section.lead(language.plural("desk-waiting-requests", count, &[]));
        }
        page = page.section(section);
    }
    if !owned_groups.is_empty() {
        let rows = owned_groups.iter().map(|group| {
            vec![
                HtmlTableCell::link(&group.name, Url::Review(group.id)),
                HtmlTableCell::text(shortened(&group.description, DESCRIPTION_CHARS_MAX)),
            ]
        });
        let head = ["access-group", "owners-description"];
        page = page.section(section("owners-groups", &head, rows.collect()));
    }
    if !own_requests.is_empty() {
        let head = [
            "home-access",
            "owners-duration",
            "access-reason",
            "owners-state",
            "sessions-since",
            "access-action",
        ];
        let rows = own_requests.iter().map(|shown| own_row(visit, shown));
        let rows = rows.collect::<Result<_, _>>()?;
        page = page.section(section("owners-own", &head, rows));
    }
    Ok(page.section(form::section(visit, is_pending)?))
}

fn duration(language: Language, offer: &Offer) -> String {
    match offer.duration_ms {
        Some(ms) => language.duration(ms),
        None => language.text("owners-permanent").to_owned(),
    }
}

/// Creates the row of a request that the visitor may approve or deny.
fn waiting_row(visit: &Visit, shown: &ShownRequest) -> Result<Vec<HtmlTableCell>, ServiceError> {
    let group = shown.request.key.group;
    let offer = visit.service().delegation().offer(&group)?;
    let title = Offer::title(offer.as_ref(), &shown.group_name);
    let duration = offer.map(|offer| duration(visit.language, &offer));
    Ok(vec![
        HtmlTableCell::lines(vec![shown.login_name.clone(), shown.real_name.clone()]),
        HtmlTableCell::link(title, Url::Review(group)),
        HtmlTableCell::text(duration.unwrap_or_default()),
        HtmlTableCell::text(&shown.request.reason),
        HtmlTableCell::text(visit.translated_time(shown.request.time)),
        HtmlTableCell::button(Some(button(visit, shown, "owners-approve", "approve"))),
        HtmlTableCell::button(Some(button(visit, shown, "owners-refuse", "refuse"))),
    ])
}

/// Creates the row of a request that the visitor has made.
fn own_row(visit: &Visit, shown: &ShownRequest) -> Result<Vec<HtmlTableCell>, ServiceError> {
    let (tone, state) = match shown.request.state {
        RequestState::Open => (Tone::Warning, "owners-open"),
        RequestState::Approved => (Tone::Good, "owners-approved"),
        RequestState::Refused => (Tone::Bad, "owners-refused"),
        RequestState::Withdrawn => (Tone::Plain, "owners-withdrawn"),
    };
    let is_open = shown.request.state == RequestState::Open;
    let group = shown.request.key.group;
    let offer = visit.service().delegation().offer(&group)?;
    let title = Offer::title(offer.as_ref(), &shown.group_name);
    let duration = offer.map(|offer| duration(visit.language, &offer));
    Ok(vec![
        HtmlTableCell::text(title),
        HtmlTableCell::text(duration.unwrap_or_default()),
        HtmlTableCell::text(&shown.request.reason),
        HtmlTableCell::badge(tone.badge(visit.language.text(state))),
        HtmlTableCell::text(visit.translated_time(shown.request.time)),
        HtmlTableCell::button(is_open.then(|| button(visit, shown, "owners-withdraw", "withdraw"))),
    ])
}

fn button(visit: &Visit, shown: &ShownRequest, label: &'static str, action: &str) -> ButtonForm {
    let key = shown.request.key;
    ButtonForm::new(Url::Requests, visit.language.text(label))
        .about(format!("{}, {}", shown.login_name, shown.group_name))
        .hidden(ACTION, action)
        .hidden("group", key.group)
        .hidden("account", key.account)
}
