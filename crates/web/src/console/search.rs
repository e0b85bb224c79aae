//! The search in the top bar, which finds users, groups and applications at once.

use quorid_directory::{
    DESCRIPTION, DirectoryObject, MAIL, ObjectKind, REAL_NAME, Role, WildcardTextPattern,
};
use quorid_service::ServiceError;

use super::{
    apps,
    model::{
        lists::scan::by_text,
        subject::{avatar, path},
    },
    self_service::own_apps::APPS_MAX,
    visit::Visit,
};
use crate::{
    html::page::{HtmlTable, HtmlTableCell, Page, PageLink, PageSection, shortened},
    url::Url,
};

/// Maximum number of results of each kind.
const RESULTS_MAX: usize = 8;
const DESCRIPTION_CHARS_MAX: usize = 100;

pub(super) async fn page(visit: &Visit) -> Result<Page, ServiceError> {
    let language = visit.language;
    let text = visit.query.get("q").trim();
    let mut page = Page::translated(language, "desk-search");
    if text.is_empty() {
        return Ok(page.lead(language.text("frame-search")));
    }
    let reading = visit.reading().await?;
    let query = form_urlencoded::Serializer::new(String::new())
        .append_pair("q", text)
        .finish();
    let mut add = |title, head: &[&'static str], rows: Vec<_>, all: String| {
        if !rows.is_empty() {
            let more = (rows.len() > RESULTS_MAX)
                .then(|| PageLink::new(language.text("desk-all-results"), all));
            let head: Vec<_> = head.iter().map(|id| language.text(id)).collect();
            let table = HtmlTable::new(&head, "", rows.into_iter().take(RESULTS_MAX));
            page.sections
                .push(PageSection::new(language.text(title)).table(HtmlTable { more, ..table }));
        }
    };

    let users = by_text(&reading, ObjectKind::USERS, text, RESULTS_MAX + 1).await?;
    let rows = users.iter().map(|user| {
        let [name, email] =
            [REAL_NAME, MAIL].map(|attribute| HtmlTableCell::text(user.text(attribute)));
        vec![link(user), name, email]
    });
    let head = ["profile-login-name", "desk-name", "desk-mail"];
    add(
        "frame-users",
        &head,
        rows.collect(),
        Url::Accounts.with_query(&query),
    );

    let groups = by_text(&reading, ObjectKind::GROUPS, text, RESULTS_MAX + 1).await?;
    let rows = groups.iter().map(|group| {
        let description = shortened(group.text(DESCRIPTION), DESCRIPTION_CHARS_MAX);
        vec![link(group), HtmlTableCell::text(description)]
    });
    let head = ["desk-name", "profile-description"];
    add(
        "frame-groups",
        &head,
        rows.collect(),
        Url::Groups.with_query(&query),
    );

    if visit.has(Role::Auditor) {
        let words = WildcardTextPattern::search_words(text);
        let clients = reading.clients(APPS_MAX).await?;
        let found = clients.iter().map(|listed| &listed.app).filter(|app| {
            let names = [&app.registration.name, &app.registration.client_id];
            words
                .iter()
                .all(|word| names.iter().any(|name| word.matches(name)))
        });
        let rows = found.map(|app| vec![apps::link(visit, app), HtmlTableCell::text(&app.address)]);
        add(
            "frame-applications",
            &["desk-name", "desk-url"],
            rows.collect(),
            Url::AllApps.into(),
        );
    }
    if page.sections.is_empty() {
        page = page.lead(language.text("desk-nothing-found"));
    }
    Ok(page)
}

fn link(object: &DirectoryObject) -> HtmlTableCell {
    HtmlTableCell::link(object.name(), path(object.kind, object.id)).with_avatar(avatar(object))
}
