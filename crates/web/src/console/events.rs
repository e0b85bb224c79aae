//! The page *Events*, which searches the event log, and the section with an app's recent logins.

mod export;
mod filter;
mod table;

use quorid_directory::{
    DirectoryObject, FeatureLevel, ObjectSelector, Role,
    events::{EventId, EventKind},
};
use quorid_service::{EventQuery, ReadConsistency, Reader, ServiceError};

use self::filter::Filter;
use super::{Reply, model::lists::PAGE, visit::Visit};
use crate::{
    html::page::{Page, PageLink, PageSection},
    url::{Url, encode_query},
};

/// Number of logins on the page of an app.
const APP_LOGINS_MAX: usize = 20;

/// Shows a page of the matching events, or with the parameter `csv` all of them as a file.
pub(super) async fn page(visit: &Visit) -> Result<Reply, ServiceError> {
    let page = Page::new("Events");
    if visit.service().level()? < FeatureLevel::EVENTS {
        let lead = format!(
            "Events are recorded once all servers are upgraded and the feature level has risen to {}.",
            FeatureLevel::EVENTS.0
        );
        return Ok(page.section(PageSection::default().lead(lead)).into());
    }
    let mut filter = Filter::parse(visit).await?;
    if filter.has_errors() {
        return Ok(rejected(page, &filter));
    }
    let is_export = visit.query.find("csv").is_some();
    let before: Option<EventId> = visit.query.get("before").parse().ok();
    let events = visit.service().events();
    // An export begins with this search too, so that an error is a page and not a broken file.
    let search = events.search(
        &visit.caller,
        &filter.query,
        before,
        PAGE,
        ReadConsistency::Stale,
    );
    let result = search.await;
    let found = match result {
        Ok(found) => found.value,
        Err(error) => {
            filter.mark_unknown_name(error)?;
            return Ok(rejected(page, &filter));
        }
    };
    if is_export {
        return Ok(export::begin(visit, filter.query, found));
    }

    let reader = visit.reader().await?;
    let mut table = table::create(visit, &reader, &found.events, None)?;
    table.empty = match found.next {
        Some(_) => "No events found so far. Older events have not been searched yet.",
        None => "No events found.",
    };
    if let Some(next) = found.next {
        let url = filter.url(&[("before", &next.to_string())]);
        table.more = Some(PageLink::new("Older events", url));
    }
    if before.is_some() {
        table.first = Some(PageLink::new("Newest events", filter.url(&[])));
    }
    let mut lead = "Logins, tokens, denied requests, changes and admin actions.".to_owned();
    if let Some(oldest) = events.extent()?.oldest {
        lead += &format!(" The log goes back to {}.", visit.time(oldest));
    }
    // With the form and the table in one section, the script would search while the visitor types.
    // Half a name would then be an error, and the export would keep the old filter.
    Ok(page
        .lead(lead)
        .button("Export CSV", filter.url(&[("csv", "yes")]))
        .form(filter.form())
        .table(table)
        .into())
}

fn rejected(page: Page, filter: &Filter<'_>) -> Reply {
    let text = "Nothing was searched: correct the filter below.";
    page.form(filter.form()).invalid_input(text).into()
}

/// Returns the URL of the page with all logins and tokens.
pub(super) fn logins_url() -> String {
    Url::Events.with_query(encode_query(&[(filter::TYPE, filter::LOGINS)]))
}

/// Returns the URL of the page with all events of an account.
pub(super) fn account_url(account: &DirectoryObject) -> String {
    Url::Events.with_query(encode_query(&[(filter::USER, account.name())]))
}

/// Creates the section with the recent logins and tokens of an app, an API or an M2M application.
/// `None` if the visitor may not read all events, or if the log has not begun yet.
pub(super) async fn app_section(
    visit: &Visit,
    reader: &Reader,
    app: &DirectoryObject,
) -> Result<Option<PageSection>, ServiceError> {
    if !visit.has(Role::Auditor) || reader.level()? < FeatureLevel::EVENTS {
        return Ok(None);
    }
    let query = EventQuery {
        app: Some(ObjectSelector::AccountId(app.id)),
        kinds: EventKind::LOGINS.to_vec(),
        ..EventQuery::default()
    };
    let search = visit.service().events().search(
        &visit.caller,
        &query,
        None,
        APP_LOGINS_MAX,
        ReadConsistency::Stale,
    );
    let found = search.await?.value;
    let mut table = table::create(visit, reader, &found.events, Some(app.id))?;
    table.empty = "No recent logins.";
    let parameters = [(filter::APP, app.name()), (filter::TYPE, filter::LOGINS)];
    let url = Url::Events.with_query(encode_query(&parameters));
    let section = PageSection::new("Recent logins and tokens").table(table);
    Ok(Some(section.quiet_action("Search and export", url)))
}
