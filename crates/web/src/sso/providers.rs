//! Endpoints for login via an upstream identity provider: the redirect to it, and the callback.

use http::StatusCode;
use quorid_languages::Language;
use quorid_service::{
    ServiceError,
    providers::{Attempt, Error, Intent, Outcome},
};

use super::{SsoHttpRequest, pages::BrowserReply};
use crate::{
    html::{
        forms::FormValues,
        page::{Page, PageSection},
    },
    login::{self, AGAIN, LoginFormOutcome, LoginForms, providers, session},
    url::{CONSOLE, Url},
};

/// The provider's name, which is the last path segment.
fn name(request: &SsoHttpRequest) -> &str {
    request.uri.path().rsplit('/').next().unwrap_or_default()
}

pub(super) async fn begin(request: &SsoHttpRequest) -> BrowserReply {
    let query = FormValues::parse(&request.parameters);
    let next = login::safe_next_path(query.get("next"));
    let intent = Intent::LogIn {
        is_fresh: query.find(AGAIN).is_some(),
        chooses_account: query.find(providers::OTHER_ACCOUNT).is_some(),
    };
    let SsoHttpRequest {
        web,
        caller,
        headers,
        ..
    } = request;
    match providers::depart(web, caller, headers, name(request), intent, next).await {
        Ok((url, cookies)) => BrowserReply::To(url).with_cookies(cookies),
        Err(error) => BrowserReply::Page(providers::failure(request.language(None), &error, next)),
    }
}

/// Handles the browser's return from the provider. `attempt` is the state of the login, which the
/// browser has kept in a cookie meanwhile.
pub(super) async fn callback(request: &SsoHttpRequest) -> Result<BrowserReply, ServiceError> {
    if request.is_post {
        return Ok(BrowserReply::To(as_query(request)));
    }
    let web = &*request.web;
    let Some((attempt, cookie_deletions)) = providers::attempt(
        web,
        request.keys().await?,
        &request.headers,
        &request.parameter("state"),
    ) else {
        web.metrics.provider_login("refused");
        return Ok(BrowserReply::Page(unknown_attempt(request)));
    };
    // Use the language that the app asked for. Its request is within `attempt.next`.
    let mut parameters = FormValues::default();
    parameters.put("next", &attempt.next);
    let language = web.choose_language(&web.ui_locales(&parameters), None, &request.headers);
    let error = match finish(request, language, &attempt).await {
        Ok(reply) => return Ok(reply.after_cookies(cookie_deletions)),
        Err(error) => error,
    };
    providers::report(web, &request.caller, name(request), &error);
    let mut page = providers::failure(language, &error, &attempt.next);
    // Offer another account at the provider, unless the attempt was to link one.
    if attempt.is_plain_login() && providers::concerns_account(&error) {
        let query = login::query(&attempt.next, attempt.is_fresh());
        let other = Url::ProviderLogin(name(request))
            .with_query(format!("{query}&{}=", providers::OTHER_ACCOUNT));
        page = page.link(language.text("login-other-account"), other);
    }
    // While there is no leader, keep the attempt's cookies, so that reloading the page completes
    // the login.
    if page.status == StatusCode::SERVICE_UNAVAILABLE {
        return Ok(BrowserReply::Page(page));
    }
    Ok(BrowserReply::Page(page).with_cookies(cookie_deletions))
}

/// Returns the GET URL for a callback that was posted. Browsers send no cookies with a cross-site
/// POST.
fn as_query(request: &SsoHttpRequest) -> String {
    const KNOWN: [&str; 5] = ["code", "state", "iss", "error", "error_description"];
    let fields = request
        .parameters()
        .filter(|(name, _)| KNOWN.contains(&&**name));
    let query = form_urlencoded::Serializer::new(String::new())
        .extend_pairs(fields)
        .finish();
    format!("{}?{query}", request.uri.path())
}

async fn finish(
    request: &SsoHttpRequest,
    language: Language,
    attempt: &Attempt,
) -> Result<BrowserReply, Error> {
    let web = &*request.web;
    let (_, caller) = request.barrier().await?;
    let mut forms = LoginForms::for_console(web, language, &attempt.next);
    if !forms.next.starts_with(CONSOLE) {
        forms.to = Url::Login;
    }
    if attempt.is_fresh() {
        forms = forms.again();
    }
    let browser = forms.browser(&request.headers);
    let outcome = web.service.providers().finish(
        caller,
        (name(request), &request.parameters),
        attempt,
        &browser,
    );
    let reply = match outcome.await? {
        Outcome::Repeat(departure) => {
            // The provider rejected the code, perhaps because it was redeemed just before a
            // failover. Send the browser there once more.
            let cookies = providers::set_cookies(&departure, &request.headers)?;
            return Ok(BrowserReply::To(departure.url).with_cookies(cookies));
        }
        Outcome::Linked => BrowserReply::Next(Url::OwnLinks.done("linked")),
        Outcome::Verified(outcome) => {
            match forms.after_first_step(caller, &browser, outcome).await? {
                LoginFormOutcome::Page(page) => BrowserReply::Page(*page),
                LoginFormOutcome::LoggedIn(new) => {
                    // Delete the return path that was stored for a password reset link.
                    let cookie_deletion = session::return_path(&request.headers)
                        .map(|_| session::return_cookie(None));
                    BrowserReply::LoggedIn {
                        session: new,
                        next: forms.next,
                    }
                    .with_cookies(cookie_deletion)
                }
            }
        }
    };
    web.metrics.provider_login("ok");
    Ok(reply)
}

/// Creates the page for a callback without its cookie. It shows nothing of the query, which anybody
/// can have written.
fn unknown_attempt(request: &SsoHttpRequest) -> Page {
    let language = request.language(None);
    let cause = format!(
        "The state in the response matches no cookie in this browser. A login must start at {}, in the same browser, \
         and finish within 30 minutes.",
        request.sso.url
    );
    let page = Page::translated(language, "problem-title-login")
        .error(
            StatusCode::BAD_REQUEST,
            language.text("providers-other-browser"),
        )
        .section(PageSection::default().fact(language.text("providers-cause"), cause));
    if request.web.console {
        page.link(language.text("link-log-in"), Url::ConsoleLogin)
    } else {
        page
    }
}
