//! Home of users without a role: the apps that the visitor has access to or can request, and those
//! that can read the visitor's data.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use quorid_directory::{DirectoryObject, GIVEN_NAME, ObjectId, REAL_NAME, Role, TokenSelector};
use quorid_oidc::OauthScopeSet;
use quorid_service::{ActiveGrant, ServiceError, SsoApp};

use crate::{
    console::{Reply, authentication::recovery, groups::requests, visit::Visit},
    html::{
        page::{AppLinkTile, ButtonForm, HtmlTable, HtmlTableCell, Page, PageSection, non_empty},
        scopes,
    },
    url::Url,
};

/// Maximum number of apps on pages of the web console.
pub(crate) const APPS_MAX: usize = 500;

pub(crate) async fn show(visit: &Visit) -> Result<Reply, ServiceError> {
    let service = visit.service();
    let caller = &visit.caller;
    let language = visit.language;
    let account = &visit.visitor.account;
    let assigned_apps = service
        .sso()
        .apps_to_open(caller, &account.id, APPS_MAX)
        .await?;
    // An app is connected if it has an active OAuth grant from the visitor.
    let connected = service.sso().connected_apps(caller).await?;
    // `done` names the action that redirected here.
    let done = visit.query.get("done");
    // After the visitor has revoked the last app's access, still show the now empty table.
    let shows_connected = !assigned_apps.is_empty() || !connected.is_empty() || done == "ended";
    let mut tile_section = tiles(visit, assigned_apps);
    let mut page = Page::translated(language, "home-title");
    match done {
        "welcome" => {
            // The greeting becomes the page's title, and the usual title moves down to the tiles.
            let greeting = language.format("home-welcome", &[("name", first_name(account))]);
            tile_section.title = Some(std::mem::replace(&mut page.title, greeting));
            page = page.lead(language.format("home-welcome-lead", &[("name", account.username())]));
        }
        "password" => page = page.with_success(language.text("password-changed")),
        "ended" => page = page.with_success(language.text("home-access-ended")),
        _ => {}
    }
    if visit.has(Role::Operator) {
        page = page
            .link(language.text("home-all-apps"), Url::AllApps)
            .link(language.text("home-new-app"), Url::NewApp);
    }
    page = requests::with_link(visit, page)?.section(tile_section);
    page.sections.extend(requests::apps_section(visit).await?);
    page.sections.extend(recovery::warning(visit)?);
    page.sections.extend(passkey_offer(visit)?);
    if shows_connected {
        let head = [
            "home-app",
            "home-access",
            "sessions-since",
            "sessions-action",
        ];
        let rows = connected
            .iter()
            .map(|(app, grants)| connected_app_row(visit, app, grants));
        let rows: Vec<_> = rows.collect::<Result<_, _>>()?;
        let empty = language.text("home-none-connected");
        let table = HtmlTable::new(&head.map(|id| language.text(id)), empty, rows);
        let section = PageSection::new(language.text("home-connected"));
        page = page.section(
            section
                .lead(language.text("home-connected-lead"))
                .table(table),
        );
    }
    Ok(Reply::Page(page))
}

fn first_name(account: &DirectoryObject) -> &str {
    let mut names = [GIVEN_NAME, REAL_NAME]
        .into_iter()
        .map(|attribute| account.text(attribute));
    names
        .find(|name| !name.is_empty())
        .unwrap_or(account.username())
}

/// Creates the section with a tile for each app, or with what the visitor can do without apps.
fn tiles(visit: &Visit, apps: Vec<SsoApp>) -> PageSection {
    let language = visit.language;
    let mut section = PageSection::default();
    if apps.is_empty() && visit.has(Role::Operator) {
        return section.lead(language.text("home-no-apps-for-operator"));
    }
    if apps.is_empty() {
        return section
            .lead(language.text("home-no-apps"))
            .quiet_action(language.text("home-check-account"), Url::Profile);
    }
    let tiles = apps.into_iter().map(|app| AppLinkTile {
        name: app.registration.name,
        to: app.address,
        icon: visit.web.app_icon(&app.id),
        ..AppLinkTile::default()
    });
    section.tiles = tiles.collect();
    section
}

/// Offers a passkey to a visitor who has none that works.
fn passkey_offer(visit: &Visit) -> Result<Option<PageSection>, ServiceError> {
    let language = visit.language;
    let supports_passkeys = visit.service().factors().passkey_login_prompt().is_some();
    if !supports_passkeys {
        return Ok(None);
    }
    let methods = visit.web.working_methods(&visit.visitor.account.id)?;
    if methods.passkeys > 0 {
        return Ok(None);
    }
    let section = PageSection::new(language.text("home-passkey"))
        .lead(language.text("factors-passkeys-lead"))
        .action(language.text("factors-add-passkey"), Url::AddPasskey);
    Ok(Some(section))
}

fn connected_app_row(
    visit: &Visit,
    app: &SsoApp,
    grants: &[Arc<ActiveGrant>],
) -> Result<Vec<HtmlTableCell>, ServiceError> {
    let name = &app.registration.name;
    let language = visit.language;
    // Each grant has its scopes separated by spaces. Parsing them together gives their union.
    let granted: Vec<_> = grants
        .iter()
        .map(|active| active.grant.scopes.as_str())
        .collect();
    let scope_lines = OauthScopeSet::parse(&granted.join(" ")).iter();
    let scope_lines = scope_lines.map(|scope| scopes::describe(language, scope).to_owned());
    let first_login = grants.iter().map(|active| active.grant.logged_in).min();
    let revoke = ButtonForm::new(Url::OwnApps, language.text("home-end-access"))
        .about(language.format("home-end-access-of", &[("app", name)]))
        .hidden("app", app.id);
    let mut name_and_url = vec![name.clone(), app.address.clone()];
    name_and_url.retain(|line| !line.is_empty());
    Ok(vec![
        HtmlTableCell {
            to: non_empty(&app.address),
            ..HtmlTableCell::lines(name_and_url)
        },
        HtmlTableCell::lines(scope_lines.chain(describe_apis(visit, grants)?).collect()),
        HtmlTableCell::text(
            first_login.map_or_else(String::new, |time| visit.translated_time(time)),
        ),
        HtmlTableCell::button(Some(revoke)),
    ])
}

/// Describes each API that an app may call on the visitor's behalf, with the scopes of all its
/// grants.
fn describe_apis(visit: &Visit, grants: &[Arc<ActiveGrant>]) -> Result<Vec<String>, ServiceError> {
    let mut scopes_by_api = BTreeMap::<_, BTreeSet<_>>::new();
    for access in grants.iter().flat_map(|active| active.token.apis()) {
        let allowed = scopes_by_api.entry(access.api).or_default();
        allowed.extend(access.scopes.iter().cloned());
    }
    let mut lines = Vec::new();
    for (api, allowed) in scopes_by_api {
        // A deleted API gets no more tokens.
        let Some(name) = visit.service().sso().api_name(&api)? else {
            continue;
        };
        lines.push(scopes::describe_api(
            visit.language,
            &name,
            &allowed.into_iter().collect::<Vec<_>>(),
        ));
    }
    Ok(lines)
}

/// Revokes the access of an app to the visitor's data.
pub(crate) async fn end_access(visit: &Visit) -> Result<Reply, ServiceError> {
    let service = visit.service();
    let caller = &visit.caller;
    let app_id = visit.form.get("app").parse::<ObjectId>().ok();
    let connected = service.sso().connected_apps(caller).await?.into_iter();
    for (_, grants) in connected.filter(|(app, _)| Some(app.id) == app_id) {
        for active in grants {
            let token = TokenSelector::Id(active.token.id);
            service.tokens().revoke(caller, token, None).await?;
        }
    }
    Ok(Reply::To(Url::OwnApps.done("ended")))
}
