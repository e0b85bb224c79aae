//! The reverse proxy of the app `wiki`, which uses forward authentication.

use crate::{
    browser::{Browser, destination},
    http::{Cookies, Response, Server},
};

const URL: &str = "https://wiki.example.org";
/// Command that registers the app.
pub const ADD: &[&str] = &[
    "app",
    "create",
    "wiki",
    "--preset",
    "nginx",
    "--url",
    URL,
    "--everybody",
];

/// The cookies of one browser for the app.
#[derive(Clone, Default)]
pub struct Visit(Cookies);

impl Visit {
    /// Opens the app in a browser that has a session. The login begins at the first server and ends
    /// at the second.
    pub async fn log_in([first, second]: [Server<'_>; 2], browser: &mut Browser) -> Self {
        let mut visit = Self::default();
        let login = destination(&visit.ask(first, URL).await);
        let callback = destination(&browser.open(second, &login).await);
        visit.ask(second, &callback).await;
        visit
    }

    /// Returns the server's answer to the proxy for a request to the app's start page.
    pub async fn verdict(&self, at: Server<'_>) -> Response {
        self.clone().ask(at, URL).await
    }

    async fn ask(&mut self, at: Server<'_>, url: &str) -> Response {
        let cookies = self.0.header();
        let headers = [("x-original-url", url), ("cookie", &cookies)];
        let response = at.send("/forward-auth?app=wiki", &headers, &[]).await;
        self.0.update(&response);
        response
    }
}
