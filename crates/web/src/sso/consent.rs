//! The page that asks a person to allow an app's access.

use quorid_oidc::PendingAuthorization;
use quorid_service::{LoginApi, SsoApp};

use super::{SsoHttpRequest, authorize::host, login::LoggedInBrowserUser, pages::BrowserReply};
use crate::{
    html::{
        page::{Page, PageForm, PageSection},
        scopes,
    },
    url::Url,
};

pub(super) fn page(
    request: &SsoHttpRequest,
    pending: &PendingAuthorization,
    app: &SsoApp,
    api: Option<&LoginApi>,
    visitor: &LoggedInBrowserUser,
) -> BrowserReply {
    let name = &app.registration.name;
    let login_name = visitor.user.account.login_name();
    let mut section = PageSection::default().lead(format!("{name} will get:"));
    for scope in pending.request.scopes.iter() {
        section = section.item(scopes::describe(scope));
    }
    if let Some(api) = api {
        section = section.item(scopes::describe_api(
            &api.api.registration.name,
            &api.scopes,
        ));
    }
    if app.is_agent {
        section = section.fact(
            "The access goes to",
            destination(&pending.request.target.redirect_uri),
        );
    }
    let form = |answer: &str, submit, is_quiet| PageForm {
        to: Url::Consent.into(),
        hidden: vec![
            ("seal", visitor.form_token.clone()),
            ("answer", answer.to_owned()),
            ("request", request.seal(pending)),
        ],
        submit,
        is_quiet,
        ..PageForm::default()
    };
    let page = Page::new(format!("Allow {name}?"))
        .lead(format!("You are logged in as {login_name}."))
        .section(section.form(form("allow", "Allow", false)))
        .section(PageSection::default().form(form("deny", "Cancel", true)));
    BrowserReply::Page(page)
}

/// Describes who receives the code. Any program can use the client id of an agent, so only this identifies it.
fn destination(redirect_uri: &str) -> String {
    const CAUTION: &str = "Allow this only if you have just started the login there.";
    let (scheme, _) = redirect_uri.split_once(':').unwrap_or_default();
    let is_web = ["http", "https"]
        .iter()
        .any(|it| it.eq_ignore_ascii_case(scheme));
    match host(redirect_uri) {
        _ if !is_web => format!("A program on this device ({scheme}:). {CAUTION}"),
        host @ ("localhost" | "127.0.0.1" | "[::1]") => {
            format!("A program on this device ({host}). {CAUTION}")
        }
        host => host.to_owned(),
    }
}
