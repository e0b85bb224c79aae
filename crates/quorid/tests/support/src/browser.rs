//! A browser without scripts: it keeps cookies, follows redirects, logs in, and adds an
//! authenticator app.

use std::time::{SystemTime, UNIX_EPOCH};

use http::header;
use quorid_factors::TotpSeed;

use crate::{
    ISSUER,
    http::{Cookies, Fields, Response, Server},
};

/// Password of all users.
pub const PASSWORD: &str = "correct horse battery";

/// The browser of one user.
#[derive(Clone, Default)]
pub struct Browser {
    cookies: Cookies,
}

impl Browser {
    /// Returns the first page that needs input, or the response that leads to an app.
    pub async fn open(&mut self, at: Server<'_>, url: &str) -> Response {
        self.navigate(at, url, &[]).await
    }

    /// Sends the form that a button belongs to, with its hidden fields and with `fields`.
    pub async fn press(
        &mut self,
        at: Server<'_>,
        page: &Response,
        button: &str,
        fields: Fields<'_>,
    ) -> Response {
        let button = format!(">{button}</button>");
        let form = page
            .body()
            .split("<form ")
            .find(|form| form.contains(&button));
        let form = form.unwrap_or_else(|| panic!("no {button} in {page:?}"));
        let hidden = form.split("<input type=\"hidden\" ").skip(1);
        let hidden = hidden.map(|input| {
            (
                between(input, "name=\"", "\""),
                between(input, "value=\"", "\""),
            )
        });
        let sent: Vec<_> = hidden.chain(fields.iter().copied()).collect();
        self.navigate(at, between(form, "action=\"", "\""), &sent)
            .await
    }

    /// Sends a file with the form at `url`, and returns the page at that address afterwards.
    pub async fn upload(
        &mut self,
        at: Server<'_>,
        url: &str,
        name: &str,
        content: &str,
    ) -> Response {
        let page = self.open(at, url).await;
        let seal = between(page.body(), "name=\"seal\" value=\"", "\"");
        let part = "--x\r\nContent-Disposition: form-data; name=";
        let body = format!(
            "{part}\"seal\"\r\n\r\n{seal}\r\n{part}\"file\"; filename=\"{name}\"\r\n\r\n{content}\r\n--x--\r\n"
        );
        let headers = [
            ("cookie", &*self.cookies.header()),
            ("sec-fetch-site", "same-origin"),
            ("content-type", "multipart/form-data; boundary=x"),
        ];
        let response = at.send_body(url, &headers, body).await;
        self.open(at, &destination(&response)).await
    }

    /// Fills in a login page.
    pub async fn give_password(
        &mut self,
        at: Server<'_>,
        page: &Response,
        username: &str,
    ) -> Response {
        let fields = [("name", username), ("password", PASSWORD)];
        self.press(at, page, "Log in", &fields).await
    }

    /// Gives the password at the web console.
    pub async fn log_in(&mut self, at: Server<'_>, username: &str) -> Response {
        let page = self.open(at, "/console/login").await;
        self.give_password(at, &page, username).await
    }

    /// Whether the web console accepts the session.
    pub async fn is_logged_in(&self, at: Server<'_>) -> bool {
        let page = self.clone().open(at, "/console/sessions").await;
        assert!(!page.status().is_server_error(), "{page:?}");
        page.body().contains(">Log out</button>")
    }

    /// Ends the session. The browser keeps its cookie, as a thief would.
    pub async fn log_out(&self, at: Server<'_>) {
        let mut copy = self.clone();
        let page = copy.open(at, "/console/sessions").await;
        copy.press(at, &page, "Log out", &[]).await;
    }

    /// Gets the seed of an authenticator app from the first server, and confirms it at the second.
    pub async fn add_totp(&mut self, [first, second]: [Server<'_>; 2]) -> EnrolledTotpApp {
        let page = self.open(first, "/console/factors/totp").await;
        let key = between(page.body(), "data-copy=\"Key\">", "<").replace(' ', "");
        let seed = data_encoding::BASE32_NOPAD.decode(key.to_uppercase().as_bytes());
        let seed = TotpSeed::new(seed.expect("base32").try_into().expect("20 bytes"));
        let code = seed.code_at(now_ms());
        let page = self
            .press(second, &page, "Add the app", &[("code", &code)])
            .await;
        let codes = between(page.body(), "data-copy=\"Recovery codes\">", "<");
        EnrolledTotpApp {
            seed,
            recovery_codes: codes.lines().map(str::to_owned).collect(),
        }
    }

    async fn navigate(&mut self, at: Server<'_>, url: &str, mut form: Fields<'_>) -> Response {
        let mut url = url.to_owned();
        for _ in 0..10 {
            let cookies = self.cookies.header();
            let headers = [("cookie", &*cookies), ("sec-fetch-site", "same-origin")];
            let response = at.send(&url, &headers, form).await;
            self.cookies.update(&response);
            match redirect(&response)
                .filter(|location| location.starts_with('/') || location.starts_with(ISSUER))
            {
                Some(next) => (url, form) = (next, &[]),
                None => return response,
            }
        }
        panic!("the redirects do not end: {url}");
    }
}

/// Returns the address at which a browser must go on.
#[track_caller]
pub(crate) fn destination(response: &Response) -> String {
    redirect(response).unwrap_or_else(|| panic!("no redirect: {response:?}"))
}

/// Target of an HTTP redirect, or of a page that forwards by itself.
pub fn redirect(response: &Response) -> Option<String> {
    if let Some(location) = response.headers().get(header::LOCATION) {
        return Some(location.to_str().expect("text").to_owned());
    }
    let (_, refresh) = response
        .body()
        .split_once("http-equiv=\"refresh\" content=\"0;")?;
    Some(between(refresh, "url=", "\"").replace("&#38;", "&"))
}

/// Authenticator app of a user, with the recovery codes that came with it.
pub struct EnrolledTotpApp {
    /// Seed that the console has shown.
    pub seed: TotpSeed,
    /// Codes that each work once.
    pub recovery_codes: Vec<String>,
}

impl EnrolledTotpApp {
    /// Returns the code of the next time step. Servers accept it already, and the enrolment has not
    /// used it.
    pub fn next_code(&self) -> String {
        self.seed.code_at(now_ms() + 30_000)
    }
}

fn now_ms() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    u64::try_from(now.expect("after 1970").as_millis()).expect("a near time")
}

/// Returns the part of a response between two markers.
pub fn between<'a>(text: &'a str, start: &str, end: &str) -> &'a str {
    let found = text
        .split_once(start)
        .and_then(|(_, rest)| rest.split_once(end));
    found.unwrap_or_else(|| panic!("no {start} in {text}")).0
}
