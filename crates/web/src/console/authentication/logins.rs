//! The page *Logins*: the recent logins of all accounts.

use quorid_directory::Time;
use quorid_languages::Language;
use quorid_service::{RecentLogins, ServiceError};

use crate::{
    console::{accounts::account::login_row, model::lists::PAGE, visit::Visit},
    html::page::{HtmlTable, HtmlTableCell, Page, PageLink},
    url::Url,
};

pub(crate) async fn page(visit: &Visit) -> Result<Page, ServiceError> {
    let before = visit.query.get("before").parse().ok().map(Time);
    let only_failed = visit.query.get("failed") == "true";
    let logins = visit
        .service()
        .logins()
        .all(&visit.caller, before, only_failed, PAGE)
        .await?
        .value;
    let mut head = vec!["User", "Time", "Result", "Method", "To"];
    // The column for IP addresses appears only if an entry has one.
    head.extend(
        logins
            .entries
            .iter()
            .any(|(_, _, entry)| entry.address.is_some())
            .then_some("IP address"),
    );
    let rows = logins.entries.iter().map(|(id, name, entry)| {
        let account = HtmlTableCell::link(name, Url::Account(*id));
        [account]
            .into_iter()
            .chain(login_row(visit, Language::ENGLISH, entry))
            .collect()
    });
    let older = |next: Time| {
        PageLink::new(
            "Older logins",
            Url::Logins.with_query(format!("before={}&failed={only_failed}", next.0)),
        )
    };
    let table = HtmlTable {
        more: logins.next.map(older),
        ..HtmlTable::new(&head, "No logins.", rows)
    };
    let mut lead = format!(
        "Logins are kept for {}.",
        Language::ENGLISH.duration(RecentLogins::KEPT_MS)
    );
    if !logins.missing_servers.is_empty() {
        lead += &format!(
            " Logins from {} are missing.",
            logins.missing_servers.join(", ")
        );
    }
    let page = Page::new("Logins").lead(lead).table(table);
    Ok(if only_failed {
        page.link("All logins", Url::Logins)
    } else {
        page.link("Only failures", Url::Logins.with_query("failed=true"))
    })
}
