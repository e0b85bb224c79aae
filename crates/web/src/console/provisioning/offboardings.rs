//! The users who have left and still have open offboarding tasks.

use quorid_directory::{ObjectKind, Time};
use quorid_languages::Language;
use quorid_service::{ServiceError, provisioning::OffboardingCursor};

use super::receipt;
use crate::{
    console::{accounts::account, visit::Visit},
    html::page::{HtmlTable, HtmlTableCell, Page, PageLink, Step, Tone},
    url::Url,
};

/// Number of offboardings that the dashboard names.
const NAMED_MAX: usize = 3;
/// Number of offboardings on a page.
const PAGE: usize = 100;

struct Offboarding {
    username: String,
    tasks: String,
    url: String,
}

pub(crate) async fn page(visit: &Visit) -> Result<Page, ServiceError> {
    let time = visit.query.get("before").parse().ok().map(Time);
    let cursor = time.zip(visit.query.get("user").parse().ok());
    let (open, next) = read(visit, cursor, PAGE).await?;
    let rows = open.into_iter().map(|open| {
        vec![
            HtmlTableCell::link(open.username, open.url),
            HtmlTableCell::text(open.tasks),
        ]
    });
    let empty = if next.is_some() {
        "The offboardings that were checked so far have no open tasks."
    } else if cursor.is_some() {
        "No earlier offboarding has open tasks."
    } else {
        "No offboarding has open tasks."
    };
    let mut table = HtmlTable::new(&["User", "Open tasks"], empty, rows);
    table.first = cursor.map(|_| PageLink::new("First page", Url::Offboardings));
    table.more = next.map(|(time, user)| {
        let query = format!("before={}&user={user}", time.0);
        PageLink::new("Next page", Url::Offboardings.with_query(query))
    });
    Ok(Page::new("Offboarding")
        .lead("Open tasks for users who were disabled or deleted, newest first.")
        .table(table))
}

/// Creates the dashboard's entries: the latest offboardings, and a link to the others.
pub(crate) async fn steps(visit: &Visit) -> Result<Vec<Step>, ServiceError> {
    let (open, next) = read(visit, None, NAMED_MAX + 1).await?;
    let more = if open.len() > NAMED_MAX {
        Some(("More users have open tasks.", Tone::Bad))
    } else {
        next.map(|_| ("More users may have open tasks.", Tone::Warning))
    };
    let latest = open.into_iter().take(NAMED_MAX).map(|open| Step {
        title: format!("Offboarding of {}", open.username),
        text: open.tasks,
        fix: None,
        action: PageLink::new(Language::ENGLISH.text("desk-show-tasks"), open.url),
        tone: Tone::Bad,
    });
    let more = more.map(|(text, tone)| Step {
        title: "Earlier offboardings".to_owned(),
        text: text.to_owned(),
        fix: None,
        action: PageLink::new("Show all", Url::Offboardings),
        tone,
    });
    Ok(latest.chain(more).collect())
}

/// Reads up to `limit` offboardings with open tasks, and the cursor at which the search continues.
/// There may be a cursor even if none were found.
async fn read(
    visit: &Visit,
    cursor: Option<OffboardingCursor>,
    limit: usize,
) -> Result<(Vec<Offboarding>, Option<OffboardingCursor>), ServiceError> {
    let deliveries = visit.service().deliveries();
    let page = deliveries
        .open_offboardings(&visit.caller, cursor, limit)
        .await?;
    let reader = visit.reader().await?;
    let open = page.open.into_iter().map(|(id, status)| {
        Ok(Offboarding {
            tasks: receipt::open_tasks(Language::ENGLISH, &status),
            username: status.login_name,
            // A deleted user has no account page, so link to their deprovisioning status.
            url: match reader.name_of(ObjectKind::User, &id)? {
                Some(_) => account::apps_url(id),
                None => Url::Deprovisioning(id).into(),
            },
        })
    });
    Ok((open.collect::<Result<_, ServiceError>>()?, page.next))
}
