//! Tells a logged-in user why they have no access to an app or its API.

use http::StatusCode;
use quorid_directory::access::Refusal;
use quorid_oidc::{OauthError, OauthErrorCode};
use quorid_service::{LoginFailure, LoginRefusal, SessionUser, SsoApp};

use super::SsoHttpRequest;
use crate::{html::page::Page, url::Url};

/// The error for the app.
pub(super) fn error(refusal: LoginRefusal) -> OauthError {
    let text = match refusal {
        LoginRefusal::App(_) => "The user has no access to this app.",
        LoginRefusal::Api(_) => "The user has no access to this API.",
    };
    OauthError::new(OauthErrorCode::AccessDenied, text)
}

/// Records the denial, and returns the page for the user.
pub(super) fn report(
    refusal: LoginRefusal,
    request: &SsoHttpRequest,
    app: &SsoApp,
    user: &SessionUser,
) -> Page {
    let name = &app.registration.name;
    let account = &user.account;
    let (message_id, target) = match refusal {
        LoginRefusal::Api(why) => (
            "refusal-api",
            format!("the API that {name} asks for: {why}"),
        ),
        LoginRefusal::App(Refusal::Stranger) => (
            "refusal-stranger",
            format!("{name}, because it was created or got its password without a login"),
        ),
        LoginRefusal::App(Refusal::NoSubject) => (
            "refusal-no-mail",
            format!("{name}, because it has no email address"),
        ),
        LoginRefusal::App(_) => ("refusal-app", name.clone()),
    };
    let reason = format!("{} has no access to {target}", account.username());
    let failure = match refusal {
        LoginRefusal::App(why) => why.into(),
        LoginRefusal::Api(_) => LoginFailure::NoApiAccess,
    };
    request.deny_login(user, app, failure, &reason);
    let api_reason = match refusal {
        LoginRefusal::Api(why) => why.to_string(),
        LoginRefusal::App(_) => String::new(),
    };
    let language = request.language(Some(account));
    let values = [
        ("name", account.username()),
        ("app", name),
        ("reason", &api_reason),
    ];
    let text = language.format(message_id, &values);
    let page = Page::translated(language, "refusal-title").error(StatusCode::FORBIDDEN, text);
    // If a group that the user may request would give access, offer to request it.
    if request.web.console
        && matches!(refusal, LoginRefusal::App(Refusal::NotInGroup))
        && let Ok(groups) = request
            .service()
            .delegation()
            .requestable_groups(account, Some(&app.id))
        && !groups.is_empty()
    {
        return page.link(
            language.text("owners-ask"),
            Url::Requests.with_query(format_args!("app={}", app.id)),
        );
    }
    page
}
