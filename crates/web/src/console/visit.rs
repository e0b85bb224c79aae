//! Visitor and form data of a web console request, and protection against cross-site request forgery (CSRF).

use std::sync::Arc;

use axum::response::Response;
use http::{HeaderMap, HeaderValue, Uri, header};
use quorid_directory::{ClearTextPassword, LoginName, PresentedToken, Role, Time, ZONE};
use quorid_runtime::{access::AccessDenied, hex};
use quorid_service::{
    Caller, DirectoryService, LoginCredentials, NewBrowserSession, ReadConsistency, Reader,
    ServiceError, SessionUser, SsoAvailability,
};
use sha2::{Digest as _, Sha256};
use subtle::ConstantTimeEq as _;
use zeroize::Zeroizing;

use super::{
    local_time::VisitorTimeZone,
    page::{NavigationBar, PageLink},
    routes::Route,
};
use crate::{Web, cookies};

/// Name of the web console's session cookie. Browsers accept the prefix `__Host-` only from the same host, and send the
/// cookie only over TLS.
pub(crate) const COOKIE: &str = "__Host-quorid";
/// Beginning of the name of a remembered device's cookie. The id of the account follows, because several people may use
/// one browser.
const DEVICE_COOKIE: &str = "__Host-quorid-device-";
/// Name of the cookie in which `script.js` names the browser's time zone.
const ZONE_COOKIE: &str = "__Host-quorid-zone";
/// Name of the cookie that proves that this browser has used a password link.
const RECEIPT_COOKIE: &str = "__Host-quorid-receipt";
/// Name of the cookie with the URL path at which the browser continues after a mailed password link.
const RETURN_COOKIE: &str = "__Host-quorid-return";
/// Lifetime of a mailed password link and of a receipt, in ms.
const LINK_COOKIE_MS: u64 = 60 * 60 * 1_000;
/// Longest URL path in a cookie. nginx takes 4 KiB for all headers of a response.
const RETURN_BYTES_MAX: usize = 3_000;

/// Request of a visitor who is logged in to the web console.
pub(super) struct Visit {
    pub(super) frontend: Arc<Web>,
    pub(super) caller: Caller,
    pub(super) visitor: SessionUser,
    /// URL path of the web console request, without `/console/`.
    pub(super) path: String,
    /// Route of the URL path, with the id, name or code that the path contains. `None` if there is no such page.
    pub(super) route: Option<(Route, String)>,
    /// Query parameters in the URL of the web console request.
    pub(super) query: FormValues,
    /// Fields of the form that the visitor sent.
    pub(super) form: FormValues,
    /// Time zone of the visitor's account, or else that of the browser.
    pub(super) zone: VisitorTimeZone,
    /// Proof that the browser has used a password link; empty if it has none.
    pub(super) receipt: String,
    /// CSRF token, which is derived from the session and part of every form. Pages of other web sites cannot read the
    /// token.
    seal: String,
}

/// Form fields or query parameters of a web console request. Their values are wiped from memory after use, because some
/// are passwords.
#[derive(Default)]
pub(crate) struct FormValues(Vec<(String, Zeroizing<String>)>);

impl FormValues {
    pub(crate) fn parse(encoded: &[u8]) -> Self {
        let pairs = form_urlencoded::parse(encoded);
        let pairs =
            pairs.map(|(name, value)| (name.into_owned(), Zeroizing::new(value.into_owned())));
        Self(pairs.collect())
    }

    /// Adds a form field. `parse` does not read forms with a file, so their fields are added one by one.
    pub(super) fn put(&mut self, name: &str, value: &str) {
        self.0
            .push((name.to_owned(), Zeroizing::new(value.to_owned())));
    }

    pub(crate) fn find(&self, name: &str) -> Option<&str> {
        let found = self.0.iter().find(|(has, _)| has == name);
        found.map(|(_, value)| value.as_str())
    }

    /// All values of a form field that may occur several times.
    pub(super) fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        let found = self.0.iter().filter(move |(has, _)| has == name);
        found.map(|(_, value)| value.as_str())
    }

    /// Value of a form field or query parameter. Empty if it is missing.
    pub(super) fn get(&self, name: &str) -> &str {
        self.find(name).unwrap_or_default()
    }
}

/// Returns the session token in the cookies of a web console request, parsed and as text.
pub(crate) fn session(headers: &HeaderMap) -> Option<(PresentedToken, &str)> {
    let text = cookies::get(headers, COOKIE)?;
    Some((PresentedToken::parse(text)?, text))
}

/// Returns the tokens of remembered devices in the cookies of a request.
pub(super) fn remembered_devices(headers: &HeaderMap) -> Vec<PresentedToken> {
    let devices = cookies::all(headers).filter(|(name, _)| name.starts_with(DEVICE_COOKIE));
    let tokens = devices.filter_map(|(_, text)| PresentedToken::parse(text));
    tokens.collect()
}

/// Returns the browser's receipt for a password link, not verified yet. Empty if it has none.
pub(crate) fn receipt(headers: &HeaderMap) -> &str {
    cookies::get(headers, RECEIPT_COOKIE).unwrap_or_default()
}

pub(super) fn receipt_cookie(receipt: &str) -> String {
    cookies::set_for(RECEIPT_COOKIE, receipt, LINK_COOKIE_MS)
}

/// Returns the URL path that [`return_cookie`] has stored.
pub(super) fn return_path(headers: &HeaderMap) -> Option<&str> {
    cookies::get(headers, RETURN_COOKIE)
}

/// Returns the cookie that stores the URL path to open after a password link. Deletes the cookie if there is no path, or
/// one that a cookie cannot hold.
pub(super) fn return_cookie(path: Option<&str>) -> String {
    match path.filter(|it| it.len() <= RETURN_BYTES_MAX && !it.contains(';')) {
        Some(path) => cookies::set_for(RETURN_COOKIE, path, LINK_COOKIE_MS),
        None => cookies::delete(RETURN_COOKIE),
    }
}

/// Computes a fingerprint of a text: 128 bits of a SHA-256 digest. `purpose` makes fingerprints for different uses
/// differ.
pub(super) fn fingerprint(purpose: &[u8], text: &str) -> String {
    let digest = Sha256::new_with_prefix(purpose).chain_update(text);
    hex::encode(&digest.finalize()[..16])
}

/// Returns the cookies that a browser gets at a login: its session and, if it is to be remembered, its device.
pub(crate) fn login_cookies(session: &NewBrowserSession) -> Vec<String> {
    let device = session.device.iter().map(|(token, lifetime_ms)| {
        let name = format!("{DEVICE_COOKIE}{}", session.account);
        cookies::set_for(&name, token, *lifetime_ms)
    });
    let session = match session.stay_ms {
        Some(lifetime_ms) => cookies::set_for(COOKIE, &session.token, lifetime_ms),
        None => cookies::set(COOKIE, &session.token),
    };
    [session].into_iter().chain(device).collect()
}

/// Adds a `Set-Cookie` header to a response for each cookie.
pub(crate) fn with_cookies(
    mut response: Response,
    cookies: impl IntoIterator<Item = String>,
) -> Response {
    for cookie in cookies
        .into_iter()
        .filter_map(|it| HeaderValue::try_from(it).ok())
    {
        response.headers_mut().append(header::SET_COOKIE, cookie);
    }
    response
}

/// Returns the `Set-Cookie` value that deletes the session cookie.
pub(crate) fn no_cookie() -> String {
    cookies::delete(COOKIE)
}

/// Returns the CSRF token that each form of a session contains.
pub(crate) fn form_token(session: &str) -> String {
    fingerprint(b"quorid console form", session)
}

/// Whether a page of this web console sent the request, according to headers that browsers add. Every browser that runs
/// scripts sends `Origin` with a form. Text browsers send `Referer` or nothing; their forms of a session are still
/// protected by its CSRF token.
pub(crate) fn is_same_origin(headers: &HeaderMap, uri: &Uri) -> bool {
    if let Some(site) = headers.get("sec-fetch-site") {
        return site == "same-origin";
    }
    let Some(from) = headers.get(header::ORIGIN).or(headers.get(header::REFERER)) else {
        return true;
    };
    let host = headers.get(header::HOST).and_then(|it| it.to_str().ok());
    let host = host.or(uri.authority().map(|it| it.as_str()));
    let from = from
        .to_str()
        .ok()
        .and_then(|it| it.strip_prefix("https://"));
    let from = from.and_then(|it| it.split('/').next());
    from.is_some() && from == host
}

impl Visit {
    pub(super) fn new(
        frontend: &Arc<Web>,
        caller: Caller,
        visitor: SessionUser,
        session: &str,
        headers: &HeaderMap,
        path: &str,
        route: Option<(Route, &str)>,
    ) -> Self {
        let of_browser = cookies::get(headers, ZONE_COOKIE);
        Self {
            zone: VisitorTimeZone::first_of(
                [visitor.account.text(ZONE)].into_iter().chain(of_browser),
            ),
            frontend: Arc::clone(frontend),
            caller,
            visitor,
            path: path.to_owned(),
            route: route.map(|(route, name)| (route, name.to_owned())),
            query: FormValues::default(),
            form: FormValues::default(),
            seal: form_token(session),
            receipt: receipt(headers).to_owned(),
        }
    }

    /// Whether the request is a form submission. A submitted form is never empty: it has a CSRF
    /// token.
    pub(super) fn is_form(&self) -> bool {
        !self.form.0.is_empty()
    }

    /// Whether the form contains the CSRF token of the visitor's session.
    pub(super) fn has_csrf_token(&self) -> bool {
        let sent = self.form.get("seal").as_bytes();
        sent.ct_eq(self.seal.as_bytes()).into()
    }

    /// Formats a time in the visitor's time zone.
    pub(super) fn time(&self, time: Time) -> String {
        self.zone.format(time)
    }

    pub(super) fn service(&self) -> &DirectoryService {
        &self.frontend.service
    }

    /// Returns a reader of the directory for the visitor. A local read is up to date here, because
    /// the session check has already waited for all changes acknowledged before the request.
    pub(super) async fn reading(&self) -> Result<Reader, ServiceError> {
        let reading = self.service().reading(&self.caller, ReadConsistency::Stale);
        reading.await
    }

    pub(super) fn has(&self, role: Role) -> bool {
        let roles = &self.visitor.roles;
        roles.contains(&role) || roles.contains(&Role::Operator)
    }

    /// Returns the client of this web console request with another login of the same visitor, such as a password that
    /// was entered again.
    pub(super) fn with(&self, login: Option<LoginCredentials>) -> Caller {
        Caller {
            login,
            principal: None,
            ..self.caller.clone()
        }
    }

    /// Returns the client of the request, authenticated by the visitor's password in the form instead of the session, so
    /// that nobody else can make the change at an unattended browser.
    pub(super) fn by_password(&self) -> Result<Caller, ServiceError> {
        let login_name = LoginName::parse(self.visitor.account.login_name()).ok();
        let password = ClearTextPassword::parse(self.form.get("password")).ok();
        let login = login_name.zip(password);
        let (login_name, password) = login.ok_or(AccessDenied::WrongPassword)?;
        Ok(self.with(Some(LoginCredentials::new(login_name, password))))
    }

    /// Whether the web console shows its pages for apps: single sign-on is set up, or the visitor
    /// is an operator, who can set it up.
    pub(super) fn has_apps(&self) -> bool {
        self.has(Role::Operator) || !matches!(self.service().sso(), Ok(SsoAvailability::Off))
    }

    pub(super) fn frame(&self) -> NavigationBar {
        let manages = self.has(Role::UserManager);
        let operates = self.has(Role::Operator);
        let links = [
            ("My account", "", true),
            ("Apps", "apps", self.has_apps()),
            ("Accounts", "accounts", true),
            ("Groups", "groups", true),
            ("Deleted", "deleted", manages),
            ("Changes", "changes", manages),
            ("Cluster", "cluster", operates),
            ("Appearance", "appearance", operates),
        ];
        let links = links
            .into_iter()
            .filter(|(.., shown)| *shown && !self.visitor.must_add_factor);
        let links = links.map(|(name, path, _)| PageLink {
            is_here: self.path == path,
            ..PageLink::new(name, format!("/console/{path}").trim_end_matches('/'))
        });
        NavigationBar {
            name: self.visitor.account.login_name().to_owned(),
            links: links.collect(),
            seal: self.seal.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use http::{HeaderName, HeaderValue};

    use super::*;

    #[test]
    fn only_pages_of_the_same_host_send_forms() {
        let host = ("host", "id.example.org:7400");
        for (headers, own) in [
            // Text browsers send at most `Referer`. The forms of a session also have a token.
            (vec![host], true),
            (vec![host, ("referer", "https://other.example/")], false),
            (vec![host, ("sec-fetch-site", "same-origin")], true),
            (vec![host, ("sec-fetch-site", "same-site")], false),
            (vec![host, ("sec-fetch-site", "cross-site")], false),
            (vec![host, ("sec-fetch-site", "none")], false),
            (vec![host, ("origin", "https://id.example.org:7400")], true),
            (vec![host, ("origin", "https://id.example.org")], false),
            (vec![host, ("origin", "http://id.example.org:7400")], false),
            (vec![host, ("origin", "null")], false),
            (
                vec![
                    host,
                    ("origin", "https://id.example.org:7400"),
                    ("sec-fetch-site", "cross-site"),
                ],
                false,
            ),
        ] {
            let pairs = headers.iter().map(|(name, value)| {
                let value = HeaderValue::from_static(value);
                (HeaderName::from_static(name), value)
            });
            let map: HeaderMap = pairs.collect();
            let uri = Uri::from_static("/console/login");
            assert_eq!(is_same_origin(&map, &uri), own, "{headers:?}");
        }
    }
}
