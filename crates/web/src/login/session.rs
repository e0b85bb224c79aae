//! Cookies of a browser's login: its session, remembered devices, and password reset links.

use http::HeaderMap;
use quorid_directory::{AccountToken, PresentedToken};
use quorid_service::{DirectoryService, NewBrowserSession, ServiceError};

use crate::html::cookies;

/// Name of the web console's session cookie. Browsers accept the prefix `__Host-` only from the
/// same host, and send the cookie only over TLS.
const COOKIE: &str = "__Host-quorid";
/// Name prefix of a remembered device's cookie. The id of the account follows, because several
/// users may use one browser.
const DEVICE_COOKIE: &str = "__Host-quorid-device-";
/// Name of the cookie that proves that this browser has used a password reset link.
const RECEIPT_COOKIE: &str = "__Host-quorid-receipt";
/// Name of the cookie with the URL path at which the browser continues after an emailed password
/// reset link.
const RETURN_COOKIE: &str = "__Host-quorid-return";
/// Name of the cookie with the remaining steps of a SAML logout. A `RelayState` has room for only
/// 80 bytes.
const LOGOUT_COOKIE: &str = "__Host-quorid-logout";
const LOGOUT_COOKIE_MS: u64 = 5 * 60 * 1_000;
/// Lifetime of an emailed password reset link and of a receipt, in ms.
const LINK_COOKIE_MS: u64 = 60 * 60 * 1_000;
/// Longest URL path in a cookie. nginx takes 4 KiB for all headers of a response.
const RETURN_BYTES_MAX: usize = 3_000;

/// Returns the session token in the cookies of a web console request, parsed and as text.
pub(crate) fn token(headers: &HeaderMap) -> Option<(PresentedToken, &str)> {
    let text = cookies::get(headers, COOKIE)?;
    Some((PresentedToken::parse(text)?, text))
}

/// Finds the stored session that the browser's cookie refers to, even if it has timed out. Used for
/// logout.
pub(crate) fn stored(
    service: &DirectoryService,
    headers: &HeaderMap,
) -> Result<Option<AccountToken>, ServiceError> {
    token(headers).map_or(Ok(None), |(cookie, _)| {
        service.sessions().cookie_session(&cookie)
    })
}

/// Returns the encrypted state of the browser's SAML logout in progress.
pub(crate) fn logout(headers: &HeaderMap) -> Option<&str> {
    cookies::get(headers, LOGOUT_COOKIE)
}

pub(crate) fn logout_cookie(sealed: &str) -> String {
    cookies::set_for(LOGOUT_COOKIE, sealed, LOGOUT_COOKIE_MS)
}

pub(crate) fn expired_logout_cookie() -> String {
    cookies::delete(LOGOUT_COOKIE)
}

/// Returns the tokens of remembered devices in the cookies of a request.
pub(crate) fn remembered_devices(headers: &HeaderMap) -> Vec<PresentedToken> {
    let devices = cookies::all(headers).filter(|(name, _)| name.starts_with(DEVICE_COOKIE));
    let tokens = devices.filter_map(|(_, text)| PresentedToken::parse(text));
    tokens.collect()
}

/// Returns the browser's receipt: its proof that it has used a password reset link. The receipt is
/// not verified yet. Empty if there is none.
pub(crate) fn receipt(headers: &HeaderMap) -> &str {
    cookies::get(headers, RECEIPT_COOKIE).unwrap_or_default()
}

pub(crate) fn receipt_cookie(receipt: &str) -> String {
    cookies::set_for(RECEIPT_COOKIE, receipt, LINK_COOKIE_MS)
}

/// Returns the URL path that [`return_cookie`] has stored.
pub(crate) fn return_path(headers: &HeaderMap) -> Option<&str> {
    cookies::get(headers, RETURN_COOKIE)
}

/// Returns the cookie that stores the URL path to open after a password link. Deletes the cookie if
/// there is no path, or one that a cookie cannot hold.
pub(crate) fn return_cookie(path: Option<&str>) -> String {
    match path.filter(|path| path.len() <= RETURN_BYTES_MAX && !path.contains(';')) {
        Some(path) => cookies::set_for(RETURN_COOKIE, path, LINK_COOKIE_MS),
        None => cookies::delete(RETURN_COOKIE),
    }
}

/// Returns the cookies that a browser gets at a login: its session and, if it is to be remembered,
/// its device.
pub(crate) fn login_cookies(session: &NewBrowserSession) -> Vec<String> {
    let device = session.device.iter().map(|(token, lifetime_ms)| {
        let name = format!("{DEVICE_COOKIE}{}", session.account);
        cookies::set_for(&name, token, *lifetime_ms)
    });
    let session = match session.persistent_cookie_lifetime_ms {
        Some(lifetime_ms) => cookies::set_for(COOKIE, &session.token, lifetime_ms),
        None => cookies::set(COOKIE, &session.token),
    };
    [session].into_iter().chain(device).collect()
}

/// Returns the `Set-Cookie` value that deletes the session cookie.
pub(crate) fn expired_cookie() -> String {
    cookies::delete(COOKIE)
}
