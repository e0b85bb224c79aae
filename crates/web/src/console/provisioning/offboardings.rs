//! The users who have left and still have open offboarding tasks.

use quorid_directory::ObjectKind;
use quorid_languages::Language;
use quorid_service::ServiceError;

use super::receipt;
use crate::{
    console::{accounts::account, visit::Visit},
    html::page::{HtmlTable, HtmlTableCell, Page, PageLink, PageSection, Step, Tone},
    url::Url,
};

/// Number of offboardings that the dashboard names.
const NAMED_MAX: usize = 3;

struct Offboarding {
    username: String,
    tasks: String,
    url: String,
}

pub(crate) async fn page(visit: &Visit) -> Result<Page, ServiceError> {
    let open = read(visit, usize::MAX).await?;
    let rows = open.into_iter().map(|open| {
        vec![
            HtmlTableCell::link(open.username, open.url),
            HtmlTableCell::text(open.tasks),
        ]
    });
    let table = HtmlTable::new(
        &["User", "Open tasks"],
        "No offboarding has open tasks.",
        rows,
    );
    Ok(Page::new("Offboarding")
        .lead("Open tasks for the last 100 users who were disabled or deleted, newest first.")
        .section(PageSection::default().table(table)))
}

/// Creates the dashboard's entries: the latest offboardings, and a link to the others.
pub(crate) async fn steps(visit: &Visit) -> Result<Vec<Step>, ServiceError> {
    let open = read(visit, NAMED_MAX + 1).await?;
    let has_more = open.len() > NAMED_MAX;
    let named = open.into_iter().take(NAMED_MAX).map(|open| Step {
        title: format!("Offboarding of {}", open.username),
        text: open.tasks,
        fix: None,
        action: PageLink::new(Language::ENGLISH.text("desk-show-tasks"), open.url),
        tone: Tone::Bad,
    });
    let more = has_more.then(|| Step {
        title: "Earlier offboardings".to_owned(),
        text: "More users have open tasks.".to_owned(),
        fix: None,
        action: PageLink::new("Show all", Url::Offboardings),
        tone: Tone::Bad,
    });
    Ok(named.chain(more).collect())
}

async fn read(visit: &Visit, limit: usize) -> Result<Vec<Offboarding>, ServiceError> {
    let deliveries = visit.service().deliveries();
    let open = deliveries.open_offboardings(&visit.caller, limit).await?;
    let reading = visit.reading().await?;
    let open = open.into_iter().map(|(id, receipt)| {
        Ok(Offboarding {
            tasks: receipt::open_tasks(Language::ENGLISH, &receipt),
            username: receipt.login_name,
            url: match reading.name_of(ObjectKind::Person, &id)? {
                Some(_) => account::apps_url(id),
                None => Url::Receipt(id).into(),
            },
        })
    });
    open.collect()
}
