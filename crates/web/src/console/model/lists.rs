//! Web console lists of users, service accounts and groups, with a search, filters and an order.

pub(crate) mod columns;
mod kind;
mod query;
pub(crate) mod scan;
pub(crate) mod selection;

use quorid_directory::{DISABLED, DirectoryObject, Role};
use quorid_languages::Language;
use quorid_service::{Reader, ServiceError};

pub(crate) use self::kind::ListKind;
use self::{
    columns::{AccountState, ListColumn},
    query::{LastLogin, ListQuery},
    scan::{ListPage, ListPosition},
};
use super::subject::{avatar, link};
use crate::{
    console::{Reply, visit::Visit},
    html::page::{
        HtmlFormField, HtmlTable, HtmlTableCell, Page, PageForm, PageLink, PageSection,
        SuggestionKind, Tone, UnfinishedSearchNotice,
    },
    url::Url,
};

/// Maximum number of accounts, groups or deleted objects on a page of the web console.
pub(crate) const PAGE: usize = 40;

/// Shows one page of a list, with the filters and the order that the URL gives.
pub(crate) async fn search(visit: &Visit, kind: ListKind) -> Result<Reply, ServiceError> {
    let query = ListQuery::parse(&visit.query, kind);
    let language = visit.language;
    let reader = visit.reader().await?;
    let columns = ListColumn::visible(visit, &reader, kind)?;
    let total = total(visit, &reader, kind).await?;
    let table = match query.filter(&reader)? {
        Some(filter) => {
            // `from` and `after` are the sort key and the id after which this page begins.
            // `skipped` counts the rows of earlier pages, only to number the rows.
            let key = visit.query.get("from").to_owned();
            let after_id = visit.query.get("after").parse().ok();
            let after = after_id.map(|id| ListPosition { key, id });
            let found = scan::find(&reader, &query, filter, after.clone(), PAGE).await?;
            let mut table = table(visit, &reader, &query, &columns, &found.objects)?;
            let skipped = visit.query.get("skipped").parse::<u32>().unwrap_or(0) as usize;
            let after = after.as_ref();
            add_page_links(language, &mut table, &query, after, skipped, &found);
            // `total` counts the whole list, so it says nothing about a filtered one.
            let total = if query.has_conditions() { None } else { total };
            table.range = range(language, skipped, &found, total);
            table
        }
        // The filter names a group that does not exist.
        None => HtmlTable::new(&[], language.text("desk-no-such-group"), []),
    };
    let mut page = Page::translated(language, kind.title());
    if let Some(total) = total {
        page.badges
            .push(Tone::Plain.badge(language.plural("desk-total", total, &[])));
    }
    if visit.query.get("done") == "deleted" {
        page = page.with_success(language.text("desk-deleted"));
    }
    if visit.has(Role::UserManager) {
        page = match kind {
            ListKind::Users => page
                .button(language.text("desk-new-account"), Url::NewAccount)
                .link(language.text("desk-import"), Url::Import),
            ListKind::ServiceAccounts => page.button(
                language.text("desk-new-service-account"),
                Url::NewAccount.with_query("kind=service"),
            ),
            ListKind::Groups => page.button(language.text("desk-new-group"), Url::NewGroup),
        };
    }
    if kind == ListKind::Groups && !reader.shows_all_groups() {
        page = page.lead(language.text("desk-own-groups"));
    }
    let section = PageSection::default()
        .form(form(language, &query, &columns))
        .table(table);
    Ok(Reply::Page(page.section(section)))
}

/// Returns the size of a list. `None` if the visitor's view of the directory is restricted, and for
/// service accounts, which have no index by which to count them.
async fn total(
    visit: &Visit,
    reader: &Reader,
    kind: ListKind,
) -> Result<Option<u64>, ServiceError> {
    if !reader.shows_all_groups() {
        return Ok(None);
    }
    Ok(match kind {
        ListKind::Users => Some(reader.count_users(None).await? as u64),
        ListKind::ServiceAccounts => None,
        ListKind::Groups => Some(visit.service().cluster().status()?.groups),
    })
}

/// Creates the search form, with a filter for each column that the visitor sees.
fn form(language: Language, query: &ListQuery, columns: &[ListColumn]) -> PageForm {
    let label = if columns.contains(&ListColumn::Email) {
        language.text("desk-name-and-mail")
    } else {
        language.text("desk-name")
    };
    let mut fields = vec![HtmlFormField::new("q", label, &query.text)];
    let field = |name, label, value: &str| HtmlFormField::new(name, language.text(label), value);
    let any = ("", language.text("desk-any"));
    if !query.lists_groups() {
        let group = field("group", "desk-in-group", &query.group);
        fields.push(group.with_suggestions(SuggestionKind::Groups));
    }
    if columns.contains(&ListColumn::Department) {
        let department = field("department", "profile-department", &query.department);
        fields.push(department.with_suggestions(SuggestionKind::Departments));
    }
    if columns.contains(&ListColumn::State) {
        let states = AccountState::ALL.map(|state| (state.as_str(), state.label(language)));
        let selected = query.state.map_or("", AccountState::as_str);
        let state = field("state", "desk-state", selected);
        fields.push(state.with_choices([any].into_iter().chain(states)));
    }
    if columns.contains(&ListColumn::LastLogin) {
        let logins = LastLogin::CHOICES.map(|(value, label, _)| (value, language.text(label)));
        let login = field("login", "desk-last-login", &query.last_login);
        fields.push(login.with_choices([any].into_iter().chain(logins)));
    }
    PageForm {
        hidden: query.order_parameters(),
        fields,
        ..PageForm::search(query.kind.url(), language.text("desk-search"))
    }
}

fn table(
    visit: &Visit,
    reader: &Reader,
    query: &ListQuery,
    columns: &[ListColumn],
    objects: &[DirectoryObject],
) -> Result<HtmlTable, ServiceError> {
    let language = visit.language;
    // With a selection, each row begins with a checkbox. With menus, it ends with a menu.
    let has_selection =
        !query.lists_groups() && visit.has(Role::UserManager) && !objects.is_empty();
    let has_menus = has_selection && query.kind == ListKind::Users;
    let mut rows = Vec::new();
    for object in objects {
        let mut row = Vec::new();
        if has_selection {
            row.push(HtmlTableCell {
                checkbox: Some((object.id.to_string(), object.name().to_owned())),
                ..HtmlTableCell::default()
            });
        }
        row.push(link(object).with_avatar(avatar(object)));
        // The first column is the name, which the link above shows.
        for column in &columns[1..] {
            row.push(column.cell(language, reader, object)?);
        }
        row.extend(has_menus.then(|| menu(visit, object)));
        rows.push(row);
    }
    let head: Vec<_> = has_selection
        .then_some(language.text("desk-select"))
        .into_iter()
        .chain(columns.iter().map(|column| column.heading(language)))
        .chain(has_menus.then_some(language.text("frame-actions")))
        .collect();
    let empty = if query.lists_groups() {
        language.text("desk-no-group-found")
    } else {
        language.text("desk-no-account-found")
    };
    let mut table = HtmlTable::new(&head, empty, rows);
    // A sortable heading links to the list sorted by its column. If the list is sorted by that
    // column already, the link reverses the order.
    let first_column = if has_selection { 1 } else { 0 };
    for (heading, column) in table.head.iter_mut().skip(first_column).zip(columns) {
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
        heading.sort_to = column.is_sortable().then(|| sorted.url(&[]));
    }
    table.selection = has_selection.then(|| selection::form(visit, query));
    Ok(table)
}

/// Creates the menu of a user's row. Permissions are checked by the pages that it links to.
fn menu(visit: &Visit, user: &DirectoryObject) -> HtmlTableCell {
    let text = |id| visit.language.text(id);
    let mut links = vec![
        PageLink::new(text("profile-edit"), Url::EditAccount(user.id)),
        PageLink::new(text("desk-new-password"), Url::SetPassword(user.id)),
    ];
    if user.id != visit.visitor.account.id && !user.is_set(DISABLED) {
        links.push(PageLink::danger(
            text("desk-disable"),
            Url::DisableAccount(user.id),
        ));
    }
    HtmlTableCell {
        menu: Some((user.name().to_owned(), links)),
        ..HtmlTableCell::default()
    }
}

/// Says which rows a page shows, such as 41 to 80 of 200. `None` for an empty page. `total` is the
/// size of the list, if it was counted.
fn range(
    language: Language,
    skipped: usize,
    found: &ListPage,
    total: Option<u64>,
) -> Option<String> {
    if found.objects.is_empty() {
        return None;
    }
    let last = skipped + found.objects.len();
    let range = format!("{}\u{2013}{last}", skipped + 1);
    let is_last_page = found.next.is_none() && !found.is_unfinished;
    // On the last page, the total is known even if it was not counted.
    Some(match total.or(is_last_page.then_some(last as u64)) {
        Some(total) => language.plural("desk-range", total, &[("range", &range)]),
        None => range,
    })
}

/// Adds the links to other pages, and the notice of a search that ran out of time. `after` is the
/// position after which this page begins, and `skipped` the number of rows on earlier pages.
fn add_page_links(
    language: Language,
    table: &mut HtmlTable,
    query: &ListQuery,
    after: Option<&ListPosition>,
    skipped: usize,
    found: &ListPage,
) {
    table.first = after.map(|_| PageLink::new(language.text("desk-first-page"), query.url(&[])));
    let url = |query: &ListQuery, after: Option<&ListPosition>, skipped: usize| match after {
        Some(ListPosition { key, id }) => query.url(&[
            ("from", key),
            ("after", &id.to_string()),
            ("skipped", &skipped.to_string()),
        ]),
        None => query.url(&[]),
    };
    let name = if found.is_unfinished {
        language.text("desk-continue-search")
    } else {
        language.text("desk-next-page")
    };
    table.more = found
        .next
        .as_ref()
        .map(|next| PageLink::new(name, url(query, Some(next), skipped + found.objects.len())));
    if found.is_unfinished {
        // The notice links to this same page, searched without a time limit.
        let complete = ListQuery {
            is_complete: true,
            ..query.clone()
        };
        table.empty = language.text("desk-nothing-so-far");
        table.unfinished = Some(UnfinishedSearchNotice {
            text: language.text("desk-unfinished"),
            link: PageLink::new(
                language.text("desk-search-all"),
                url(&complete, after, skipped),
            ),
        });
    }
}
