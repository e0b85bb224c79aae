//! Web console lists of accounts and groups, with a search, filters and an order.

pub(super) mod columns;
mod query;
pub(super) mod scan;
pub(super) mod selection;

use quorid_directory::{DirectoryObject, Role};
use quorid_service::{Reader, ServiceError};

use self::{
    columns::{AccountState, ListColumn},
    query::{LAST_LOGINS, ListQuery},
    scan::{FoundPage, ListPosition},
};
use super::{Reply, subject::path, visit::Visit};
use crate::{
    html::page::{
        FormInputType, HtmlFormField, HtmlTable, HtmlTableCell, Page, PageForm, PageLink,
        PageSection, SuggestionKind, Tone, UnfinishedSearchNotice,
    },
    url::Url,
};

/// Maximum number of accounts, groups or deleted objects on a page of the web console.
pub(super) const PAGE: usize = 40;

pub(super) async fn search(visit: &Visit, is_group: bool) -> Result<Reply, ServiceError> {
    let query = ListQuery::parse(&visit.query, is_group);
    let reading = visit.reading().await?;
    let columns = ListColumn::visible(visit, &reading, is_group)?;
    let table = match query.filter(&reading)? {
        Some(filter) => {
            let key = visit.query.get("from").to_owned();
            let after = visit
                .query
                .get("after")
                .parse()
                .ok()
                .map(|id| ListPosition { key, id });
            let found = scan::find(&reading, &query, filter, after.clone(), PAGE).await?;
            let mut table = table(visit, &reading, &query, &columns, &found.objects)?;
            add_continuation(&mut table, &query, after.as_ref(), &found);
            table
        }
        None => HtmlTable::new(&[], "There is no group of that name.", [].into_iter()),
    };
    let mut page = Page::new(if is_group { "Groups" } else { "Accounts" });
    if reading.shows_all_groups() {
        let status = visit.service().cluster().status()?;
        let total = if is_group {
            status.groups
        } else {
            status.accounts
        };
        page.badges
            .push(Tone::Plain.badge(format!("{total} in all")));
    }
    if visit.query.get("done") == "deleted" {
        page = page.with_success("Deleted. You can restore it for a while.");
    }
    if visit.has(Role::UserManager) {
        let new = if is_group { "New group" } else { "New account" };
        page = page.button(
            new,
            if query.is_group {
                Url::NewGroup
            } else {
                Url::NewAccount
            },
        );
        if !is_group {
            page = page.link("Import a file", Url::Import);
        }
    }
    if is_group && !reading.shows_all_groups() {
        page = page.lead("These are the groups that you are in.");
    }
    let section = PageSection::default()
        .form(form(&query, &columns))
        .table(table);
    Ok(Reply::Page(page.section(section)))
}

/// Creates the search form, with a filter for each column that the visitor sees.
fn form(query: &ListQuery, columns: &[ListColumn]) -> PageForm {
    let label = if columns.contains(&ListColumn::Mail) {
        "Name, mail address"
    } else {
        "Name"
    };
    let mut fields = vec![HtmlFormField::new("q", label, &query.text)];
    let suggested = |name, label, value: &str, kind| HtmlFormField {
        suggestions: Some(kind),
        ..HtmlFormField::new(name, label, value)
    };
    let choice = |name, label, value: &str, choices: &[(&str, &str)]| HtmlFormField {
        input: FormInputType::choice([("", "any")].iter().chain(choices).copied()),
        ..HtmlFormField::new(name, label, value)
    };
    if !query.is_group {
        fields.push(suggested(
            "group",
            "In group",
            &query.group,
            SuggestionKind::Groups,
        ));
    }
    if columns.contains(&ListColumn::Department) {
        fields.push(suggested(
            "department",
            "Department",
            &query.department,
            SuggestionKind::Departments,
        ));
    }
    if columns.contains(&ListColumn::State) {
        let states = AccountState::ALL.map(|it| (it.as_str(), it.label()));
        fields.push(choice(
            "state",
            "State",
            query.state.map_or("", AccountState::as_str),
            &states,
        ));
    }
    if columns.contains(&ListColumn::LastLogin) {
        let logins = LAST_LOGINS.map(|(value, label, _)| (value, label));
        fields.push(choice("login", "Last login", &query.last_login, &logins));
    }
    PageForm {
        to: query.path().into(),
        is_search: true,
        hidden: query.order_parameters(),
        fields,
        submit: "Search",
        ..PageForm::default()
    }
}

fn table(
    visit: &Visit,
    reading: &Reader,
    query: &ListQuery,
    columns: &[ListColumn],
    objects: &[DirectoryObject],
) -> Result<HtmlTable, ServiceError> {
    let selects = !query.is_group && visit.has(Role::UserManager) && !objects.is_empty();
    let mut rows = Vec::new();
    for object in objects {
        let mut row = Vec::from_iter(selects.then(|| HtmlTableCell {
            checkbox: Some((object.id.to_string(), object.name().to_owned())),
            ..HtmlTableCell::default()
        }));
        row.push(HtmlTableCell::link(
            object.name(),
            path(object.kind, object.id).into(),
        ));
        for column in &columns[1..] {
            row.push(
                match AccountState::of(reading, object).filter(|_| *column == ListColumn::State) {
                    Some(state) => HtmlTableCell::badge(state.badge(object)),
                    None => HtmlTableCell::lines(column.lines(reading, object)?),
                },
            );
        }
        rows.push(row);
    }
    let head: Vec<_> = selects
        .then_some("Select")
        .into_iter()
        .chain(columns.iter().map(|it| it.heading()))
        .collect();
    let empty = if query.is_group {
        "No group was found."
    } else {
        "No account was found."
    };
    let mut table = HtmlTable::new(&head, empty, rows.into_iter());
    for (heading, column) in table.head.iter_mut().skip(selects.into()).zip(columns) {
        let is_sorted = query.sorted_by() == Some(*column);
        heading.order = match (is_sorted, query.is_descending) {
            (false, _) => None,
            (true, false) => Some("ascending"),
            (true, true) => Some("descending"),
        };
        let sorted = ListQuery {
            sort: Some(*column),
            is_descending: is_sorted && !query.is_descending,
            ..query.clone()
        };
        heading.sort_to = Some(sorted.url(&[]));
    }
    table.selection = selects.then(|| selection::form(visit, query));
    Ok(table)
}

/// Adds the link to the next page, and the notice of an unfinished search.
fn add_continuation(
    table: &mut HtmlTable,
    query: &ListQuery,
    after: Option<&ListPosition>,
    found: &FoundPage,
) {
    let url = |query: &ListQuery, after: Option<&ListPosition>| match after {
        Some(ListPosition { key, id }) => query.url(&[("from", key), ("after", &id.to_string())]),
        None => query.url(&[]),
    };
    let name = if found.is_unfinished {
        "Continue the search"
    } else {
        "Next page"
    };
    table.more = found
        .next
        .as_ref()
        .map(|next| PageLink::new(name, url(query, Some(next))));
    if found.is_unfinished {
        let complete = ListQuery {
            is_complete: true,
            ..query.clone()
        };
        table.empty = "Nothing was found so far.";
        table.unfinished = Some(UnfinishedSearchNotice {
            text: "The search is not finished: only a part of the directory was examined, so rows may be missing.",
            link: PageLink::new("Search the whole directory", url(&complete, after)),
        });
    }
}
