//! Code shared by all pages with identity providers: login buttons, the cookies of login attempts,
//! and the error page.
//!
//! An *attempt* is the state of a login while the browser is at the provider. The browser keeps it,
//! encrypted, in a cookie. It includes `next`, the URL path at which the browser continues
//! afterwards. A path that is too long for that cookie is split over further cookies, as
//! `long_next`.

use http::{HeaderMap, StatusCode};
use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, utf8_percent_encode};
use quorid_directory::providers::Refusal;
use quorid_languages::Language;
use quorid_service::{
    Caller, CurrentIssuer,
    providers::{Attempt, Error, Intent, ProtocolError, ProviderRedirect},
};
use tokio::time::Instant;

use super::{LoginForms, query, with_error};
use crate::{
    Web,
    html::{
        cookies,
        page::{Page, PageLink, PageSection},
        problem,
    },
    url::Url,
};

/// Name prefix of a login attempt's cookie. The `state` follows, so that each tab has its own.
const COOKIE: &str = "__Host-quorid-provider-";
/// Number of earlier attempts that a browser keeps beside a new one. Proxies limit the size of the
/// header `Cookie`.
const EARLIER_MAX: usize = 1;
/// Name prefix of the cookies that carry a long URL path in parts. Only the latest attempt has
/// them.
const NEXT_COOKIE: &str = "__Host-quorid-next-";
/// Bytes in each of these cookies. Browsers keep 4,096 with the name.
const PART_BYTES: usize = 3_900;
/// Maximum number of these cookies, enough for the longest `state`. With more, a link could make
/// the `Cookie` header too large for a proxy.
const PARTS_MAX: usize = 4;
/// The characters of a URL path that would end a cookie.
const SEPARATORS: &AsciiSet = &CONTROLS.add(b';').add(b',').add(b'"').add(b'%');
/// Parameter of a login for which the provider lets the user choose an account.
pub(crate) const OTHER_ACCOUNT: &str = "other";

/// Creates the buttons of a login page. They lead to the issuer's host, because the provider's
/// answer arrives there, and needs the cookie.
pub(super) fn for_login(forms: &LoginForms<'_>) -> Option<PageSection> {
    let sso = forms.web.issuer()?;
    let query = query(&forms.next, forms.is_fresh);
    buttons(forms.web, forms.language, |name| {
        let path = Url::ProviderLogin(name).with_query(&query);
        format!("{}{path}", sso.url)
    })
}

/// Creates a section with a button for each provider, if there are any. `url` makes its target from
/// the provider's name.
pub(crate) fn buttons(
    web: &Web,
    language: Language,
    url: impl Fn(&str) -> String,
) -> Option<PageSection> {
    let offers = web.service.providers().offers().ok()?;
    if offers.is_empty() {
        return None;
    }
    let choices = offers.iter().map(|offer| {
        PageLink::new(
            &language.format("providers-continue", &[("provider", &offer.label)]),
            url(&offer.name),
        )
    });
    Some(PageSection {
        choices: choices.collect(),
        ..PageSection::default()
    })
}

/// Begins a login at a provider. Returns its URL, and the cookies to set.
pub(crate) async fn depart(
    web: &Web,
    caller: &Caller,
    headers: &HeaderMap,
    name: &str,
    intent: Intent<'_>,
    next: &str,
) -> Result<(String, Vec<String>), Error> {
    let providers = web.service.providers();
    let departure = providers.begin(caller, name, intent, next).await;
    let departure =
        departure.and_then(|departure| Ok((set_cookies(&departure, headers)?, departure)));
    let (cookies, departure) = departure.inspect_err(|error| report(web, caller, name, error))?;
    Ok((departure.url, cookies))
}

/// Returns the `Set-Cookie` values that store a new attempt and delete surplus older ones.
pub(crate) fn set_cookies(
    departure: &ProviderRedirect,
    headers: &HeaderMap,
) -> Result<Vec<String>, Error> {
    let long_next = utf8_percent_encode(&departure.long_next, SEPARATORS).to_string();
    if long_next.len() > PARTS_MAX * PART_BYTES {
        let why = format!(
            "the app's request is larger than {} bytes",
            PARTS_MAX * PART_BYTES
        );
        return Err(ProtocolError::Invalid(why).into());
    }
    let parts = long_next
        .as_bytes()
        .chunks(PART_BYTES)
        .map(String::from_utf8_lossy);
    let mut to_set: Vec<_> = (0..)
        .zip(parts)
        .map(|(number, part)| (format!("{NEXT_COOKIE}{number}"), part))
        .collect();
    let has_long_next = !to_set.is_empty();
    // A new `long_next` overwrites the previous one, so no earlier attempt is kept with it.
    // Otherwise the newest ones are kept. Browsers send older cookies first.
    let earlier: Vec<_> = cookie_names_with_prefix(COOKIE, headers).collect();
    let keep_count = if has_long_next { 0 } else { EARLIER_MAX };
    let mut to_delete: Vec<_> = earlier.into_iter().rev().skip(keep_count).collect();
    if has_long_next {
        // Delete the parts of the previous path that the new parts do not overwrite.
        to_delete.extend(
            cookie_names_with_prefix(NEXT_COOKIE, headers)
                .filter(|old| to_set.iter().all(|(name, _)| name != old)),
        );
    }
    to_set.push((
        format!("{COOKIE}{}", departure.state),
        departure.attempt.as_str().into(),
    ));
    let to_set = to_set
        .iter()
        .map(|(name, value)| cookies::set_for(name, value, Attempt::LIFETIME_MS));
    Ok(to_delete
        .into_iter()
        .map(cookies::delete)
        .chain(to_set)
        .collect())
}

fn cookie_names_with_prefix<'a>(
    prefix: &'a str,
    headers: &'a HeaderMap,
) -> impl Iterator<Item = &'a str> {
    cookies::all(headers)
        .map(|(name, _)| name)
        .filter(move |name| name.starts_with(prefix))
}

/// Finds the attempt with this `state` in a browser's cookies. Returns it with the values that
/// delete its cookies.
pub(crate) fn attempt(
    web: &Web,
    keys: &CurrentIssuer,
    headers: &HeaderMap,
    state: &str,
) -> Option<(Attempt, Vec<String>)> {
    let name = format!("{COOKIE}{state}");
    let parts =
        (0..PARTS_MAX).map_while(|number| cookies::get(headers, &format!("{NEXT_COOKIE}{number}")));
    let long_next = percent_decode_str(&parts.collect::<String>())
        .decode_utf8_lossy()
        .into_owned();
    let sealed = cookies::get(headers, &name)?;
    let attempt = web
        .service
        .providers()
        .attempt(keys, sealed, long_next.clone(), state)?;
    let mut deletions: Vec<String> = Vec::new();
    // Delete the parts only if they belong to this attempt, and not to that of another tab.
    if attempt.next == long_next {
        deletions.extend(cookie_names_with_prefix(NEXT_COOKIE, headers).map(cookies::delete));
    }
    deletions.push(cookies::delete(name.as_str()));
    Some((attempt, deletions))
}

/// Whether a failure concerns the user's account at the provider, so that logging in with another
/// account may succeed.
pub(crate) fn concerns_account(error: &Error) -> bool {
    [StatusCode::FORBIDDEN, StatusCode::CONFLICT].contains(&status(error))
        && !matches!(error, Error::SecondFactor(_) | Error::Service(_))
}

/// Reports a failure in the metrics, in the audit log, and in the server's log if an admin must
/// act.
pub(crate) fn report(web: &Web, caller: &Caller, provider: &str, error: &Error) {
    let is_fault =
        status(error) == StatusCode::FAILED_DEPENDENCY || status(error).is_server_error();
    web.metrics
        .provider_login(if is_fault { "failed" } else { "refused" });
    // These errors come from this server's own part of the login, not from the provider.
    if matches!(error, Error::SecondFactor(_) | Error::Service(_)) {
        return;
    }
    web.service
        .audit()
        .provider_refused(caller, provider, error);
    if is_fault && let Some(suppressed) = web.provider_failure_logs.admit(Instant::now()) {
        tracing::warn!(event = "provider_failed", provider, %error, "login via identity provider \
            {provider} failed: {error}{suppressed}");
    }
}

/// Creates the page for a failure. It tells the user what to do, and quotes the cause for an admin.
pub(crate) fn failure(language: Language, error: &Error, back: &str) -> Page {
    let page = Page::translated(language, "problem-title-login")
        .link(language.text("providers-back"), back);
    let id = match error {
        Error::SecondFactor(error) => return with_error(page, error),
        Error::Service(error) => {
            return page.error(problem::status(error), super::error_text(language, error));
        }
        Error::Unknown | Error::Refused(Refusal::ProviderInactive) => "providers-off",
        Error::Unreachable(_) => "providers-unreachable",
        Error::Protocol(ProtocolError::Denied(_)) => "providers-denied",
        Error::Protocol(ProtocolError::NotAdmitted(_)) => "providers-not-admitted",
        Error::Protocol(_) | Error::Refused(Refusal::NotAllowed) => "providers-failed",
        Error::Refused(Refusal::NotLinked | Refusal::Privileged) => "providers-not-linked",
        Error::Refused(Refusal::AccountInactive) => "providers-account-off",
        Error::Refused(Refusal::AlreadyLinked) => "providers-linked-otherwise",
        Error::Refused(Refusal::LastLoginMethod) => "providers-last-way",
        Error::Refused(Refusal::Bound) => "providers-bound",
        Error::Refused(Refusal::UnconfirmedName) => "providers-unconfirmed-name",
        Error::NameTaken(_) => "providers-name-taken",
        Error::LinkTaken => "providers-link-taken",
        Error::Unverified => "providers-unverified",
    };
    let cause = PageSection::default().fact(
        language.text("providers-cause"),
        problem::sentence(&error.to_string()),
    );
    page.error(status(error), language.text(id)).section(cause)
}

/// Returns the status for a failure. A failure of the provider is 424 instead of 502, which a load
/// balancer would count against this server.
fn status(error: &Error) -> StatusCode {
    match error {
        Error::Unknown => StatusCode::NOT_FOUND,
        Error::Protocol(ProtocolError::Denied(_) | ProtocolError::NotAdmitted(_))
        | Error::Refused(_)
        | Error::Unverified => StatusCode::FORBIDDEN,
        Error::NameTaken(_) | Error::LinkTaken => StatusCode::CONFLICT,
        Error::Protocol(_) | Error::Unreachable(_) => StatusCode::FAILED_DEPENDENCY,
        Error::SecondFactor(error) => with_error(Page::default(), error).status,
        Error::Service(error) => problem::status(error),
    }
}
