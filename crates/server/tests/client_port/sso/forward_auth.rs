//! Forward authentication, with the questions that reverse proxies send. `make sso-test` runs real
//! proxies.

use std::collections::BTreeMap;

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use http::{Response, header};
use quorid_directory::{ObjectSelector, Username};
use quorid_service::ReadConsistency;
use ring::digest::{SHA256, digest};

use super::{
    browser::{SsoTestBrowser, TestBrowserRedirectEnd},
    testbed::{ISSUER, SsoTestbed},
};
use crate::support::{admin_caller, wait_until};

pub(super) const PAGE: &str = "https://wiki.example.org/page?a=b";
pub(super) const CALLBACK: &str = "https://wiki.example.org/.quorid/callback";

/// Browser at an application's host.
#[derive(Clone)]
pub(super) struct Visitor {
    pub(super) browser: SsoTestBrowser,
    /// App that the proxy names.
    app: &'static str,
    cookies: BTreeMap<String, String>,
}

impl Visitor {
    pub(super) fn new(browser: SsoTestBrowser) -> Self {
        Self {
            browser,
            app: "gitea",
            cookies: BTreeMap::new(),
        }
    }

    /// Asks like Traefik. `more` adds or replaces headers.
    pub(super) async fn ask(&mut self, url: &str, more: &[(&str, &str)]) -> Response<String> {
        let rest = url.trim_start_matches("https://");
        let (host, path) = rest.split_at(rest.find('/').expect("a path"));
        let pairs = self
            .cookies
            .iter()
            .map(|(name, value)| format!("{name}={value}"));
        let cookies = pairs.collect::<Vec<_>>().join("; ");
        let mut headers = BTreeMap::from([
            ("x-forwarded-proto", "https"),
            ("x-forwarded-host", host),
            ("x-forwarded-uri", path),
            ("cookie", cookies.as_str()),
        ]);
        headers.extend(more.iter().copied());
        let (path, headers) = (
            format!("/forward-auth?app={}", self.app),
            headers.into_iter().collect::<Vec<_>>(),
        );
        let response = self.browser.http.send("GET", &path, &headers, "").await;
        for line in response.headers().get_all(header::SET_COOKIE) {
            let pair = line.to_str().expect("text").split(';').next();
            let (name, value) = pair
                .and_then(|pair| pair.split_once('='))
                .expect("a cookie");
            self.cookies.insert(name.to_owned(), value.to_owned());
        }
        response
    }

    pub(super) async fn passes(&mut self, url: &str) -> bool {
        self.ask(url, &[]).await.status().is_success()
    }

    /// Returns the address to which `url` redirects.
    async fn next(&mut self, url: &str) -> String {
        let response = self.ask(url, &[]).await;
        assert_eq!(response.status(), 302, "{response:?}");
        let location = response.headers()[header::LOCATION].to_str();
        location.expect("text").to_owned()
    }

    /// Follows a login up to the address with its code.
    async fn callback(&mut self, url: &str) -> String {
        let login = self.next(url).await;
        let end = self.browser.open(login.trim_start_matches(ISSUER)).await;
        let TestBrowserRedirectEnd::App {
            address,
            parameters,
        } = end
        else {
            panic!("{end:?}");
        };
        let mut query = form_urlencoded::Serializer::new(String::new());
        format!("{address}?{}", query.extend_pairs(parameters).finish())
    }

    /// Returns the address at which the login ends.
    pub(super) async fn log_in(&mut self, url: &str) -> String {
        let callback = self.callback(url).await;
        let end = self.next(&callback).await;
        assert!(self.passes(url).await);
        end
    }
}

/// Returns ana, who has a session at the issuer, but no cookie of the app.
async fn start() -> (SsoTestbed, Visitor) {
    let bed = SsoTestbed::start().await;
    let ana = Visitor::new(bed.browser_of_ana().await);
    bed.set("gitea", "redirect_uri", CALLBACK).await;
    (bed, ana)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_code_works_only_in_the_browser_that_began_its_login() {
    let (bed, mut ana) = start().await;
    let callback = ana.callback(PAGE).await;
    let mut other = Visitor::new(bed.browser());
    assert_eq!(other.ask(&callback, &[]).await.status(), 403);
    let login = other.next(PAGE).await;
    let (_, state) = login.split_once("&state=").expect("a state");
    let (code, _) = callback.split_once("&state=").expect("a state");

    // Before ana has used the code, and after.
    for _ in 0..2 {
        for url in [&callback, &format!("{code}&state={state}"), code] {
            assert!(!other.passes(url).await);
            assert!(!other.passes(PAGE).await, "{url}");
        }
        assert_eq!(ana.next(&callback).await, PAGE);
        assert!(ana.passes(PAGE).await);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_tab_gets_its_page_and_going_back_logs_nobody_out() {
    let (bed, mut ana) = start().await;
    let [one, two, three] = [1, 2, 3].map(|tab| format!("{PAGE}{tab}"));
    // The cookie of a simultaneous request is overwritten.
    let third = ana.clone().callback(&three).await;
    let (first, second) = (ana.callback(&one).await, ana.callback(&two).await);

    for (callback, page) in [
        (&first, &one),
        (&second, &two),
        (&third, &three),
        (&first, &one),
    ] {
        assert_eq!(&ana.next(callback).await, page);
        assert!(ana.passes(page).await);
        bed.pass_s(5);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_pages_of_registered_hosts_lead_to_the_login() {
    let (bed, mut ana) = start().await;
    let mut stranger = Visitor::new(bed.browser());
    ana.log_in(PAGE).await;
    for (header, of_stranger, of_ana) in [
        (("sec-fetch-mode", "navigate"), 302, 200),
        (("sec-fetch-mode", "cors"), 401, 200),
        (("sec-fetch-mode", "no-cors"), 401, 200),
        (("accept", "application/json"), 401, 200),
        (("sec-websocket-version", "13"), 401, 200),
        (("remote-user", "ana"), 302, 200),
        (("x-forwarded-proto", "wss"), 302, 200),
        (("x-forwarded-proto", "http"), 403, 403),
        (("x-forwarded-host", "Wiki.example.org:443"), 302, 200),
        (("x-forwarded-host", "id.example.org"), 302, 200),
        (("x-forwarded-host", "other.example.org"), 403, 403),
        (("x-forwarded-uri", "/Entwürfe"), 302, 200),
        (("x-forwarded-uri", "@other.example.org/"), 400, 400),
        (("x-forwarded-uri", ""), 400, 400),
        (("x-original-url", "https://wiki.example.org"), 401, 200),
        (("x-original-url", CALLBACK), 302, 302),
        (("x-original-url", "wiki.example.org/a"), 400, 400),
        (
            ("x-original-url", "https://ana@wiki.example.org/"),
            400,
            400,
        ),
        (("x-original-url", "javascript://a/"), 400, 400),
        (("x-quorid-url", PAGE), 302, 200),
        (("x-quorid-url", "https://other.example.org/"), 403, 403),
    ] {
        for (visitor, status) in [(&mut stranger, of_stranger), (&mut ana, of_ana)] {
            assert_eq!(
                visitor.ask(PAGE, &[header]).await.status(),
                status,
                "{header:?}"
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn apps_below_paths_of_one_host_have_separate_logins() {
    let (bed, mut ana) = start().await;
    bed.set("cli", "public_client", "false").await;
    let page = |app| format!("https://home.example.org/{app}/page");
    for app in ["gitea", "cli"] {
        let callback = format!("https://Home.example.org/{app}/.quorid/callback");
        bed.set(app, "redirect_uri", &callback).await;
        ana.app = app;
        assert!(!ana.passes(&page(app)).await);
        assert_eq!(ana.log_in(&page(app)).await, page(app));
    }
    ana.app = "gitea";
    assert!(ana.passes(&page("gitea")).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_ends_at_a_long_address_or_else_at_the_start_page() {
    let (_bed, ana) = start().await;
    let random = |parts: u8| {
        let parts = (0..parts).map(|part| BASE64_URL_SAFE_NO_PAD.encode(digest(&SHA256, &[part])));
        format!("{PAGE}{}", parts.collect::<String>())
    };
    for url in [
        random(82),
        format!("{PAGE}{}", "%7B%22up%22%7D".repeat(1_000)),
    ] {
        assert_eq!(ana.clone().log_in(&url).await, url);
    }
    assert_eq!(
        ana.clone().log_in(&random(200)).await,
        "https://wiki.example.org/"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_host_cookie_of_a_stored_grant_is_found_among_large_and_foreign_ones() {
    let (bed, mut ana) = start().await;
    ana.log_in(PAGE).await;
    let is_of_app = |name: &String| name.starts_with("__Host-quorid-app");
    let mut cookies = std::mem::take(&mut ana.cookies).into_iter();
    let (_, grant) = cookies.find(|(name, _)| is_of_app(name)).expect("a cookie");
    ana.cookies.insert("__Host-quorid-app".to_owned(), grant);
    for number in 0..8 {
        ana.cookies
            .insert(format!("Folder{number}"), "Entwürfe".repeat(440));
    }
    assert!(ana.passes(PAGE).await);
    bed.set("ana", "disabled", "true").await;
    assert!(!ana.passes(PAGE).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_keep_the_session_alive() {
    let (bed, mut ana) = start().await;
    ana.log_in(PAGE).await;
    let (service, admin) = (bed.servers[0].server.service(), admin_caller());
    let named = ObjectSelector::Username(Username::parse("ana").expect("valid"));
    let found = service
        .objects()
        .get(&admin, &named, false, ReadConsistency::Stale);
    let id = found.await.expect("found").value.shown.object.id;
    for _ in 0..3 {
        let before = service.time();
        bed.pass_s(40 * 60);
        assert!(ana.passes(PAGE).await);
        // A new revision is no proof, because the use of the grant is a command of its own.
        wait_until("the use of the session is stored", async || {
            let sessions = service.sessions().list(&admin, &id).await.expect("listed");
            sessions[0].used_at > Some(before)
        })
        .await;
    }
    bed.pass_s(70 * 60);
    assert!(!ana.passes(PAGE).await);
}
