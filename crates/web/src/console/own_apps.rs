//! Web console page with the apps that the visitor may open, and those that have access to the visitor's data.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use quorid_directory::{ObjectId, Role, TokenSelector};
use quorid_oidc::OauthScopeSet;
use quorid_service::{ActiveGrant, ServiceError, SsoApp};

use super::{Reply, visit::Visit};
use crate::{
    html::{
        page::{
            AppLinkTile, ButtonForm, HtmlTable, HtmlTableCell, Page, PageSection, non_empty, time,
        },
        scopes,
    },
    url::Url,
};

/// Maximum number of apps on pages of the web console.
pub(super) const APPS_MAX: usize = 500;

pub(super) async fn show(visit: &Visit) -> Result<Reply, ServiceError> {
    let (service, caller) = (visit.service(), &visit.caller);
    let own = visit.visitor.account.id;
    let may_open = service.sso().apps_to_open(caller, &own, APPS_MAX).await?;
    let connected = service.sso().connected_apps(caller).await?;
    let mut page = Page::new("Apps");
    if visit.query.get("done") == "ended" {
        page = page.with_success("The app has no access any more.");
    }
    if visit.has(Role::Operator) {
        page = page
            .link("All apps", Url::AllApps)
            .link("New app", Url::NewApp);
    }
    let mut apps = PageSection::new("Your apps");
    if may_open.is_empty() {
        apps = apps.lead("There are none yet.");
    }
    let tiles = may_open.into_iter().map(|app| AppLinkTile {
        name: app.registration.name,
        to: app.address,
        icon: None,
    });
    apps.tiles = tiles.collect();
    let lead = "These apps may read data about you, because you have logged in to them. If you end the access of an app, \
                it asks you to log in again. It can take some minutes until it notices.";
    let head = &["App", "Access", "Since", "Action"];
    let rows = connected
        .iter()
        .map(|(app, grants)| row(visit, app, grants));
    let rows: Vec<_> = rows.collect::<Result<_, _>>()?;
    let table = HtmlTable::new(head, "No app has access to your data.", rows.into_iter());
    let connected = PageSection::new("Connected apps").lead(lead).table(table);
    Ok(Reply::Page(page.section(apps).section(connected)))
}

fn row(
    visit: &Visit,
    app: &SsoApp,
    grants: &[Arc<ActiveGrant>],
) -> Result<Vec<HtmlTableCell>, ServiceError> {
    let name = &app.registration.name;
    let scopes: Vec<_> = grants.iter().map(|it| it.grant.scopes.as_str()).collect();
    let may_read = OauthScopeSet::parse(&scopes.join(" ")).iter();
    let may_read = may_read.map(|scope| scopes::describe(scope).to_owned());
    let since = grants.iter().map(|it| it.grant.logged_in).min();
    let end = ButtonForm {
        name: "End access",
        about: format!("of {name}"),
        to: Url::OwnApps.into(),
        hidden: vec![("app", app.id.to_string())],
    };
    let mut lines = vec![name.clone(), app.address.clone()];
    lines.retain(|line| !line.is_empty());
    Ok(vec![
        HtmlTableCell {
            to: non_empty(&app.address),
            ..HtmlTableCell::lines(lines)
        },
        HtmlTableCell::lines(may_read.chain(apis(visit, grants)?).collect()),
        HtmlTableCell::text(since.map_or_else(String::new, time)),
        HtmlTableCell::button(Some(end)),
    ])
}

/// Describes each API that an app may call in the visitor's name, with the scopes of all its grants.
fn apis(visit: &Visit, grants: &[Arc<ActiveGrant>]) -> Result<Vec<String>, ServiceError> {
    let mut scopes_by_api = BTreeMap::<_, BTreeSet<_>>::new();
    for access in grants.iter().filter_map(|it| it.token.api.as_ref()) {
        let allowed = scopes_by_api.entry(access.api).or_default();
        allowed.extend(access.scopes.iter().cloned());
    }
    let mut lines = Vec::new();
    for (api, allowed) in scopes_by_api {
        // A deleted API gets no more tokens.
        let Some(name) = visit.service().sso().api_name(&api)? else {
            continue;
        };
        lines.push(scopes::describe_api(&name, &Vec::from_iter(allowed)));
    }
    Ok(lines)
}

/// Ends the access of an app to the visitor's data.
pub(super) async fn end_access(visit: &Visit) -> Result<Reply, ServiceError> {
    let (service, caller) = (visit.service(), &visit.caller);
    let app = visit.form.get("app").parse::<ObjectId>().ok();
    let connected = service.sso().connected_apps(caller).await?.into_iter();
    for (_, grants) in connected.filter(|(connected, _)| Some(connected.id) == app) {
        for active in grants {
            let which = TokenSelector::Id(active.token.id);
            service.revoke_tokens(caller, which, None).await?;
        }
    }
    Ok(Reply::To(Url::OwnApps.done("ended")))
}
