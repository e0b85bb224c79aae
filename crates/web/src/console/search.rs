//! The search in the top bar, which finds users, groups and applications at once.

use quorid_directory::{
    DESCRIPTION, DirectoryObject, MAIL, ObjectKind, REAL_NAME, Role, WildcardTextPattern,
};
use quorid_service::ServiceError;

use super::{
    apps,
    model::{
        lists::scan::by_text,
        subject::{self, avatar},
    },
    self_service::own_apps::APPS_MAX,
    visit::Visit,
};
use crate::{
    html::page::{HtmlTable, HtmlTableCell, Page, PageLink, PageSection, shortened},
    url::{Url, encode_query},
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
    let reader = visit.reader().await?;
    let query = encode_query(&[("q", text)]);
    // `title` and `head` are message ids. A row beyond `RESULTS_MAX` is not shown: it only reveals
    // that there are more results, which `all_url` lists.
    let mut add_results = |title, head: &[&'static str], rows: Vec<_>, all_url: String| {
        if !rows.is_empty() {
            let more = (rows.len() > RESULTS_MAX)
                .then(|| PageLink::new(language.text("desk-all-results"), all_url));
            let head: Vec<_> = head.iter().map(|id| language.text(id)).collect();
            let table = HtmlTable::new(&head, "", rows.into_iter().take(RESULTS_MAX));
            page.sections
                .push(PageSection::new(language.text(title)).table(HtmlTable { more, ..table }));
        }
    };

    let users = by_text(&reader, ObjectKind::USERS, text, RESULTS_MAX + 1).await?;
    let rows = users.iter().map(|user| {
        let [name, email] =
            [REAL_NAME, MAIL].map(|attribute| HtmlTableCell::text(user.text(attribute)));
        vec![link(user), name, email]
    });
    let head = ["profile-login-name", "desk-name", "desk-mail"];
    let all_url = Url::Accounts.with_query(&query);
    add_results("frame-users", &head, rows.collect(), all_url);

    let groups = by_text(&reader, ObjectKind::GROUPS, text, RESULTS_MAX + 1).await?;
    let rows = groups.iter().map(|group| {
        let description = shortened(group.text(DESCRIPTION), DESCRIPTION_CHARS_MAX);
        vec![link(group), HtmlTableCell::text(description)]
    });
    let head = ["desk-name", "profile-description"];
    let all_url = Url::Groups.with_query(&query);
    add_results("frame-groups", &head, rows.collect(), all_url);

    if visit.has(Role::Auditor) {
        let words = WildcardTextPattern::search_words(text);
        let clients = reader.clients(APPS_MAX).await?;
        let found = clients.iter().map(|listed| &listed.app).filter(|app| {
            let names = [&app.registration.name, &app.registration.client_id];
            words
                .iter()
                .all(|word| names.iter().any(|name| word.matches(name)))
        });
        let rows = found.map(|app| vec![apps::link(visit, app), HtmlTableCell::text(&app.address)]);
        let head = ["desk-name", "desk-url"];
        let all_url = Url::AllApps.to_string();
        add_results("frame-applications", &head, rows.collect(), all_url);
    }
    if page.sections.is_empty() {
        page = page.lead(language.text("desk-nothing-found"));
    }
    Ok(page)
}

fn link(object: &DirectoryObject) -> HtmlTableCell {
    subject::link(object).with_avatar(avatar(object))
}
