//! Web console lists of accounts and groups with a search, and the list of deleted objects.

use std::time::Duration;

use quorid_directory::{
    DirectoryObject, LoginName, ObjectId, ObjectKind, Role, SearchFilter, WildcardTextPattern,
};
use tokio::time::Instant;

use super::{
    WebConsoleResponse,
    objects::{path, selector, state},
    page::{
        ButtonForm, HtmlFormField, HtmlTable, HtmlTableCell, PageForm, PageLink, PageSection,
        WebConsolePage, time,
    },
    visit::LoggedInConsoleRequest,
};
use crate::service::{
    AccessCheckedDirectoryReader, ReadConsistency, RunningDirectorySearch, ServiceError,
};

/// Maximum number of accounts, groups or deleted objects on a page of the web console.
const PAGE: usize = 40;
/// Maximum time that the web console searches for one page of results. A link continues the search.
const LOOKED_FOR: Duration = Duration::from_millis(25);

/// Attributes that a search in the web console compares with the search text.
const SEARCHED: [&str; 6] = [
    "login_name",
    "real_name",
    "family_name",
    "mail",
    "group_name",
    "description",
];

pub(super) async fn search(
    visit: &LoggedInConsoleRequest,
    is_group: bool,
) -> Result<WebConsoleResponse, ServiceError> {
    let (title, at, kinds) = match is_group {
        true => ("Groups", "/console/groups", ObjectKind::GROUPS),
        false => ("Accounts", "/console/accounts", ObjectKind::ACCOUNTS),
    };
    let wanted = visit.query.get("q").trim();
    let reading = visit.reading().await?;
    let mut filter = vec![SearchFilter::Kinds(kinds)];
    if !wanted.is_empty() {
        let names = SEARCHED
            .iter()
            .filter_map(|name| reading.schema().by_name(name).ok());
        let like = names.map(|row| SearchFilter::Like {
            attribute: row.number,
            like: WildcardTextPattern::new("", &[wanted], ""),
        });
        filter.push(SearchFilter::Or(like.collect()));
    }
    let after = visit.query.get("after").parse().ok();
    let mut search = reading.search(SearchFilter::And(filter), after).await?;
    let mut found: Vec<DirectoryObject> = Vec::new();
    if !wanted.is_empty() && after.is_none() {
        found = beginning(&reading, &search, wanted, is_group)?;
    }
    let until = Instant::now() + LOOKED_FOR;
    while !search.has_ended() && found.len() < PAGE && Instant::now() < until {
        let next = reading.next(&mut search, PAGE - found.len()).await?;
        for object in next {
            if found.iter().all(|known| known.id != object.id) {
                found.push(object);
            }
        }
    }
    let rows = found.iter().map(|object| row(&reading, object));
    let head: &'static [&'static str] = match is_group {
        true => &["Name", "Description", "Roles"],
        false => &["Login name", "Name", "Mail", "State"],
    };
    let empty = match is_group {
        true => "No group was found.",
        false => "No account was found.",
    };
    let mut page = WebConsolePage::new(title);
    if visit.query.get("done") == "deleted" {
        page = page.done("Deleted. You can restore it for a while.");
    }
    if visit.has(Role::UserManager) {
        let new = match is_group {
            true => "New group",
            false => "New account",
        };
        page = page.link(new, format!("{at}/new"));
        if !is_group {
            page = page.link("Import a file", "/console/import");
        }
    }
    let form = PageForm {
        to: at.to_owned(),
        is_search: true,
        fields: vec![HtmlFormField::new(
            "q",
            "Name, mail address, or a part of them",
            wanted,
        )],
        submit: "Search",
        ..PageForm::default()
    };
    let mut table = HtmlTable::new(head, empty, rows);
    if !search.has_ended() {
        // If prefix matches from the index already fill the page, the full scan has not started.
        // The next page then scans from the first object.
        let after = search.after().unwrap_or(ObjectId::from_bytes([0; 16]));
        let mut query = form_urlencoded::Serializer::new(String::new());
        query
            .append_pair("q", wanted)
            .append_pair("after", &after.to_string());
        let name = match found.len() {
            0 => "Nothing found yet: continue the search",
            1..PAGE => "Continue the search",
            _ => "Next page",
        };
        table.empty = "";
        table.more = Some(PageLink::new(name, format!("{at}?{}", query.finish())));
    }
    page = page.section(PageSection::default().form(form).table(table));
    Ok(WebConsoleResponse::Page(page))
}

/// Returns the results whose name or mail address begins with the search text, or whose family name begins with its last
/// word. An index finds them, so the web console lists them first even in a large directory.
fn beginning(
    reading: &AccessCheckedDirectoryReader,
    search: &RunningDirectorySearch,
    wanted: &str,
    is_group: bool,
) -> Result<Vec<DirectoryObject>, ServiceError> {
    let name = LoginName::parse(wanted);
    let name = name.as_ref().map_or(wanted, LoginName::as_str);
    let last_word = wanted.rsplit(' ').next().unwrap_or(wanted);
    let attributes: &[(&str, &str)] = match is_group {
        true => &[("group_name", wanted)],
        false => &[
            ("login_name", name),
            ("mail", wanted),
            ("family_name", last_word),
        ],
    };
    let mut found: Vec<DirectoryObject> = Vec::new();
    for (attribute, begins) in attributes {
        let row = reading.schema().by_name(attribute).ok();
        let number = row.map(|row| row.number);
        let more = number.map(|number| reading.find_by_prefix(search, number, begins, PAGE));
        for object in more.transpose()?.into_iter().flatten() {
            if found.len() < PAGE && found.iter().all(|known| known.id != object.id) {
                found.push(object);
            }
        }
    }
    Ok(found)
}

fn row(reading: &AccessCheckedDirectoryReader, object: &DirectoryObject) -> Vec<HtmlTableCell> {
    let text = |name: &str| {
        let row = reading.schema().by_name(name).ok();
        let values = row.map_or(&[][..], |row| object.values(row.number));
        HtmlTableCell::lines(values.iter().map(ToString::to_string).collect())
    };
    let link = HtmlTableCell::link(object.name(), path(object.kind, object.id));
    match object.kind {
        ObjectKind::Group => vec![link, text("description"), text("role")],
        ObjectKind::Person | ObjectKind::Service => {
            let state = HtmlTableCell::text(state(reading, object));
            vec![link, text("real_name"), text("mail"), state]
        }
    }
}

pub(super) async fn deleted(
    visit: &LoggedInConsoleRequest,
) -> Result<WebConsoleResponse, ServiceError> {
    let after = visit.query.get("after").parse().ok();
    let listed = visit
        .service()
        .deleted(&visit.caller, after, PAGE, ReadConsistency::Stale);
    let listed = listed.await?.value;
    let rows = listed.items.into_iter().map(|gone| {
        let object = gone.shown.object;
        let restore = ButtonForm {
            name: "Restore",
            about: object.name().to_owned(),
            to: "/console/restore".to_owned(),
            hidden: vec![("object", path(object.kind, object.id))],
        };
        vec![
            HtmlTableCell::text(object.name()),
            HtmlTableCell::text(object.kind.to_string()),
            HtmlTableCell::text(time(gone.deleted.time)),
            HtmlTableCell::text(time(gone.until)),
            HtmlTableCell::button(Some(restore)),
        ]
    });
    let head = &["Name", "Kind", "Deleted", "Restorable until", "Action"];
    let table = HtmlTable::new(
        head,
        "There are no deleted accounts or groups that can be restored.",
        rows,
    );
    let mut page = WebConsolePage::new("Deleted").section(PageSection::default().table(table));
    if let Some(last) = listed.next {
        page = page.link("Next page", format!("/console/deleted?after={last}"));
    }
    Ok(WebConsoleResponse::Page(page))
}

pub(super) async fn restore(
    visit: &LoggedInConsoleRequest,
) -> Result<WebConsoleResponse, ServiceError> {
    let object = visit.form.get("object");
    let Some(target) = selector(object.trim_start_matches("/console/")) else {
        return Ok(WebConsoleResponse::To("/console/deleted".to_owned()));
    };
    let restored = visit.service().restore(&visit.caller, target, None).await?;
    let object = restored.value.object;
    Ok(WebConsoleResponse::To(format!(
        "{}?done=restored",
        path(object.kind, object.id)
    )))
}
