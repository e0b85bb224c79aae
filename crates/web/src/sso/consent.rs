//! The page that asks a user to allow an app's access.

use quorid_languages::Language;
use quorid_oidc::PendingAuthorization;
use quorid_service::{LoginApi, SsoApp};

use super::{SsoHttpRequest, authorize::host, login::Visitor, pages::BrowserReply};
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
    apis: &[LoginApi],
    visitor: &Visitor,
) -> BrowserReply {
    let language = visitor.language(request);
    let values = [("app", app.registration.name.as_str())];
    let username = visitor.user.account.username();
    let mut section = PageSection::default().lead(language.format("consent-lead", &values));
    for text in scopes::describe_request(language, app, pending.request.scopes.iter()) {
        section = section.item(text);
    }
    for api in apis {
        let name = &api.api.registration.name;
        section = section.item(scopes::describe_api(language, name, &api.scopes));
    }
    if app.is_agent {
        section = section.fact(
            language.text("consent-destination"),
            destination(language, &pending.request.target.redirect_uri),
        );
    }
    let form = |answer: &str, submit| PageForm {
        hidden: vec![
            ("seal", visitor.csrf_token.clone()),
            ("answer", answer.to_owned()),
            ("request", request.seal(pending)),
        ],
        ..PageForm::new(Url::Consent, language.text(submit))
    };
    let page = Page::new(language.format("consent-title", &values))
        .language(language)
        .lead(language.format("login-as", &[("name", username)]))
        .section(section.form(form("allow", "consent-allow")))
        .form(form("deny", "consent-cancel").quiet());
    BrowserReply::Page(page)
}

/// Describes where the code is sent. An agent is an app whose client id any software can use, so
/// only the redirect URI tells the user who gets access.
fn destination(language: Language, redirect_uri: &str) -> String {
    let local_app =
        |address: &str| language.format("consent-local-program", &[("address", address)]);
    let (scheme, _) = redirect_uri.split_once(':').unwrap_or_default();
    let is_web = ["http", "https"]
        .iter()
        .any(|known| known.eq_ignore_ascii_case(scheme));
    match host(redirect_uri) {
        _ if !is_web => local_app(&format!("{scheme}:")),
        host @ ("localhost" | "127.0.0.1" | "[::1]") => local_app(host),
        host => host.to_owned(),
    }
}
