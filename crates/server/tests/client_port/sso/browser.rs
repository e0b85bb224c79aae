//! A browser without scripts: it keeps the session cookie, follows redirects, and submits forms.

use std::collections::BTreeMap;

use http::{Response, header};

use super::testbed::{ISSUER, SsoTestHttpClient, encoded};

/// Parameters, by name, that a browser passes to an app when it returns from the identity server.
pub(super) type TestAppRedirectParameters = BTreeMap<String, String>;

/// Simulated browser of one user, with its session cookie.
#[derive(Clone)]
pub(super) struct SsoTestBrowser {
    pub(super) http: SsoTestHttpClient,
    /// Session cookie of the browser, as `name=value`.
    pub(super) cookie: Option<String>,
    /// Cookie of a remembered device, as `name=value`.
    pub(super) device: Option<String>,
    /// Cookie that proves the use of a password link, as `name=value`.
    pub(super) receipt: Option<String>,
    /// Cookie with the way back from a password link, as `name=value`.
    back: Option<String>,
    /// Cookies of logins that have gone to a provider, and of a SAML logout, by name.
    attempts: BTreeMap<String, String>,
    /// Header `Accept-Language`; empty for none.
    pub(super) languages: &'static str,
}

/// Place at which the simulated browser arrives after it has followed all redirects.
#[derive(Debug)]
pub(super) enum TestBrowserRedirectEnd {
    /// The browser shows a page of the identity server, such as the login form.
    Page { status: u16, html: String },
    /// The browser has left for this address of an app, with these parameters.
    App {
        address: String,
        parameters: TestAppRedirectParameters,
    },
}

impl TestBrowserRedirectEnd {
    /// Returns the parameters that the browser passes to an app. Panics if the browser has stayed
    /// at the identity server.
    #[track_caller]
    pub(super) fn app(self) -> TestAppRedirectParameters {
        match self {
            Self::App { parameters, .. } => parameters,
            Self::Page { status, html } => {
                panic!("no app, but a page with status {status}: {html}")
            }
        }
    }

    /// Returns the authorization code that the browser passes to an app.
    #[track_caller]
    pub(super) fn code(self) -> String {
        let parameters = self.app();
        let code = parameters.get("code").cloned();
        code.unwrap_or_else(|| panic!("no code in {parameters:?}"))
    }

    /// Returns the OAuth error code that the browser passes to an app.
    #[track_caller]
    pub(super) fn error(self) -> String {
        let parameters = self.app();
        let error = parameters.get("error").cloned();
        error.unwrap_or_else(|| panic!("no error in {parameters:?}"))
    }

    /// Returns the HTTP status and HTML of the identity server's page that the browser shows.
    /// Panics if the browser has gone to an app.
    #[track_caller]
    pub(super) fn page(self) -> (u16, String) {
        match self {
            Self::Page { status, html } => (status, html),
            Self::App {
                address,
                parameters,
            } => panic!("no page, but {address} with {parameters:?}"),
        }
    }
}

impl SsoTestBrowser {
    pub(super) fn new(http: SsoTestHttpClient) -> Self {
        Self {
            http,
            cookie: None,
            device: None,
            receipt: None,
            back: None,
            attempts: BTreeMap::new(),
            languages: "",
        }
    }

    pub(super) fn cookies(&self) -> String {
        let cookies = [&self.cookie, &self.device, &self.receipt, &self.back]
            .into_iter()
            .flatten()
            .chain(self.attempts.values());
        cookies.cloned().collect::<Vec<_>>().join("; ")
    }

    /// Opens a path at the identity server.
    pub(super) async fn open(&mut self, path: &str) -> TestBrowserRedirectEnd {
        let cookie = self.cookies();
        let response = self
            .http
            .send(
                "GET",
                path,
                &[("cookie", &cookie), ("accept-language", self.languages)],
                "",
            )
            .await;
        self.follow(response).await
    }

    /// Follows the link with this text on a page.
    pub(super) async fn click(&mut self, page: &str, text: &str) -> TestBrowserRedirectEnd {
        let (before, _) = page
            .split_once(&format!(">{text}<"))
            .unwrap_or_else(|| panic!("no link {text} in {page}"));
        let link = before
            .rsplit("<a ")
            .next()
            .and_then(|anchor| between(anchor, "href=\"", "\""))
            .expect("a link");
        self.open(link.trim_start_matches(ISSUER)).await
    }

    /// Sends a form from a page of another web site. Browsers add no session cookie to it.
    pub(super) async fn submit_from_app(
        &mut self,
        path: &str,
        form: &str,
    ) -> TestBrowserRedirectEnd {
        let headers = [("sec-fetch-site", "cross-site")];
        let response = self.http.send("POST", path, &headers, form).await;
        self.follow(response).await
    }

    /// Presses a button on a page, after filling in the form that the button belongs to.
    pub(super) async fn press(
        &mut self,
        page: &str,
        button: &str,
        fields: &[(&str, &str)],
    ) -> TestBrowserRedirectEnd {
        let response = self.send_form(page, button, fields).await;
        self.follow(response).await
    }

    /// Like [`Self::press`], but returns the first response, and keeps no cookie of it.
    pub(super) async fn send_form(
        &self,
        page: &str,
        button: &str,
        fields: &[(&str, &str)],
    ) -> Response<String> {
        let ends = [format!(">{button}</button>"), format!(">{button}<span")];
        let form = page
            .split("<form ")
            .find(|form| ends.iter().any(|end| form.contains(end)));
        let form = form.unwrap_or_else(|| panic!("no button {button} in {page}"));
        let mut sent = hidden_fields(form);
        sent.retain(|(hidden, _)| fields.iter().all(|(name, _)| name != hidden));
        sent.extend(
            fields
                .iter()
                .map(|(name, value)| ((*name).to_owned(), (*value).to_owned())),
        );
        let sent: Vec<_> = sent
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()))
            .collect();
        let cookie = self.cookies();
        let headers = [
            ("cookie", cookie.as_str()),
            ("accept-language", self.languages),
            ("sec-fetch-site", "same-origin"),
        ];
        let action = between(form, "action=\"", "\"").expect("an action");
        self.http
            .send("POST", &action, &headers, &encoded(&sent))
            .await
    }

    /// Opens a path that leads to the login page, and logs in there with the password of all test
    /// accounts.
    pub(super) async fn log_in(&mut self, path: &str, username: &str) -> TestBrowserRedirectEnd {
        let (_, page) = self.open(path).await.page();
        let fields = [("name", username), ("password", "sesame")];
        self.press(&page, "Log in", &fields).await
    }

    /// Opens a password link, and sets a new password there.
    pub(super) async fn use_link(&mut self, path: &str) -> TestBrowserRedirectEnd {
        let (_, page) = self.open(path).await.page();
        let fields = [
            ("new-password", "four more words"),
            ("again", "four more words"),
        ];
        self.press(&page, "Set password and log in", &fields).await
    }

    /// Follows HTTP redirects and automatically forwarding pages, until the browser reaches an app
    /// or a page that needs input.
    async fn follow(&mut self, mut response: Response<String>) -> TestBrowserRedirectEnd {
        for _ in 0..10 {
            let text = |name| {
                response
                    .headers()
                    .get(name)
                    .and_then(|value| value.to_str().ok())
            };
            for cookie in response.headers().get_all(header::SET_COOKIE) {
                let cookie = cookie.to_str().expect("text");
                let pair = cookie.split(';').next().unwrap_or_default();
                if let Some((name, value)) = pair.split_once('=').filter(|_| {
                    pair.starts_with("__Host-quorid-provider-")
                        || pair.starts_with("__Host-quorid-next-")
                        || pair.starts_with("__Host-quorid-logout")
                }) {
                    match value {
                        "" => self.attempts.remove(name),
                        _ => self.attempts.insert(name.to_owned(), pair.to_owned()),
                    };
                    continue;
                }
                let kept = match pair.split(['-', '=']).nth(2) {
                    Some("device") => &mut self.device,
                    Some("receipt") => &mut self.receipt,
                    Some("return") => &mut self.back,
                    _ => &mut self.cookie,
                };
                *kept = Some(pair.to_owned()).filter(|pair| !pair.ends_with('='));
            }
            let html = response.body();
            let next = match text(header::LOCATION) {
                Some(location) => Some(location.to_owned()),
                None => between(html, "http-equiv=\"refresh\" content=\"0; url=", "\""),
            };
            let Some(next) = next else {
                return destination(response.status().as_u16(), html);
            };
            if !next.starts_with('/') {
                let (address, query) = next.split_once(['?', '#']).unwrap_or((&next, ""));
                assert!(!address.starts_with(ISSUER), "{next}");
                let parameters = form_urlencoded::parse(query.as_bytes()).into_owned();
                return TestBrowserRedirectEnd::App {
                    address: address.to_owned(),
                    parameters: parameters.collect(),
                };
            }
            let cookie = self.cookies();
            response = self
                .http
                .send(
                    "GET",
                    &next,
                    &[("cookie", &cookie), ("accept-language", self.languages)],
                    "",
                )
                .await;
        }
        panic!("the redirects do not end: {response:?}");
    }
}

/// Classifies an HTML response: either a page that needs input, or a form that the browser
/// automatically submits to an app.
fn destination(status: u16, html: &str) -> TestBrowserRedirectEnd {
    match between(html, "action=\"https://", "\"") {
        Some(address) if html.contains(" data-submit>") => TestBrowserRedirectEnd::App {
            address: format!("https://{address}"),
            parameters: hidden_fields(html).into_iter().collect(),
        },
        Some(_) | None => TestBrowserRedirectEnd::Page {
            status,
            html: html.to_owned(),
        },
    }
}

fn hidden_fields(form: &str) -> Vec<(String, String)> {
    let inputs = form.split("<input type=\"hidden\" ").skip(1);
    let fields = inputs.filter_map(|input| {
        let name = between(input, "name=\"", "\"")?;
        Some((name, between(input, "value=\"", "\"")?))
    });
    fields.collect()
}

/// Returns the HTML text between the markers `start` and `end`, with its escapes decoded.
pub(super) fn between(html: &str, start: &str, end: &str) -> Option<String> {
    let (_, rest) = html.split_once(start)?;
    let (text, _) = rest.split_once(end)?;
    let escapes = [
        ("&#34;", "\""),
        ("&#39;", "'"),
        ("&#60;", "<"),
        ("&#62;", ">"),
        ("&#38;", "&"),
    ];
    let text = escapes
        .into_iter()
        .fold(text.to_owned(), |text, (from, to)| text.replace(from, to));
    Some(text)
}
