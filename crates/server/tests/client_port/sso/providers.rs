//! Logins and workloads by other providers, and the fixture of their tests.

mod admins;
mod answers;
mod factors;
pub(super) mod groups;
mod linking;
mod mock;
mod quirks;
mod workloads;

use std::ops::Deref;

use quorid_api::proto::{
    Account, GetAccountRequest, Provider, ProviderSettings, SaveProviderRequest,
    providers_client::ProvidersClient,
};
use quorid_runtime::seams::Clock as _;
use serde_json::{Value, json};
use tonic::Status;

use self::mock::Mock;
use super::{
    browser::{SsoTestBrowser as Browser, TestBrowserRedirectEnd as End},
    factors::assert_page,
    testbed::SsoTestbed,
};
use crate::support::accounts;

pub(super) const LOGIN: &str = "/console/login";
const LINKS: &str = "/console/links";
const BUTTON: &str = "Continue with Acme";

/// The testbed with the provider `acme`, which creates accounts for the domain example.org.
pub(super) struct Site {
    pub(super) testbed: SsoTestbed,
    acme: Mock,
}

impl Deref for Site {
    type Target = SsoTestbed;

    fn deref(&self) -> &SsoTestbed {
        &self.testbed
    }
}

impl Site {
    pub(super) async fn start() -> Self {
        Self::with(SsoTestbed::start().await).await
    }

    async fn with(testbed: SsoTestbed) -> Self {
        let site = Self {
            testbed,
            acme: Mock::start().await,
        };
        site.change(|_| {}).await;
        site
    }

    fn settings(&self) -> ProviderSettings {
        ProviderSettings {
            name: "acme".to_owned(),
            label: "Acme".to_owned(),
            issuer: self.acme.issuer.clone(),
            client_id: mock::CLIENT_ID.to_owned(),
            admits: vec!["email_domain=example.org".to_owned()],
            creates: true,
            ..ProviderSettings::default()
        }
    }

    /// Saves the usual settings with a change.
    async fn change(&self, change: impl FnOnce(&mut ProviderSettings)) -> Provider {
        let mut settings = self.settings();
        change(&mut settings);
        self.save(settings, mock::SECRET).await.expect("saved")
    }

    async fn save(&self, settings: ProviderSettings, secret: &str) -> Result<Provider, Status> {
        let request = SaveProviderRequest {
            settings: Some(settings),
            client_secret: secret.to_owned(),
        };
        let saved = ProvidersClient::new(self.admin.clone())
            .save_provider(request)
            .await;
        saved.map(tonic::Response::into_inner)
    }

    pub(super) fn now_s(&self) -> u64 {
        self.servers[0].clock.now().0 / 1_000
    }

    /// Lets the provider log in a user whose browser has arrived there. Returns the path of the
    /// callback.
    #[track_caller]
    fn approve(&self, at_provider: End, claims: &Value) -> String {
        self.acme.approve(&at_provider.app(), claims, self.now_s())
    }

    /// Opens a path that leads to the login page, and goes to the provider.
    async fn depart(&self, browser: &mut Browser, path: &str) -> End {
        let (_, page) = browser.open(path).await.page();
        browser.click(&page, BUTTON).await
    }

    pub(super) async fn log_in_at(&self, browser: &mut Browser, path: &str, claims: &Value) -> End {
        let at_provider = self.depart(browser, path).await;
        browser.open(&self.approve(at_provider, claims)).await
    }

    /// Logs in to the console in a new browser.
    pub(super) async fn log_in(&self, claims: &Value) -> End {
        self.log_in_at(&mut self.browser(), LOGIN, claims).await
    }

    /// Links the account of a browser's session.
    pub(super) async fn link(&self, browser: &mut Browser, claims: &Value) -> End {
        let (_, page) = browser.open(LINKS).await.page();
        let at_provider = browser.press(&page, "Link", &[]).await;
        browser.open(&self.approve(at_provider, claims)).await
    }

    /// Links ana, and returns her browser.
    async fn linked_ana(&self) -> Browser {
        let mut browser = self.browser_of_ana().await;
        assert_page(
            self.link(&mut browser, &upstream_user("ana")).await,
            200,
            "The account is linked",
        );
        browser
    }

    pub(super) async fn account(&self, username: &str) -> Option<Account> {
        let request = GetAccountRequest {
            name: format!("accounts/login:{username}"),
            ..GetAccountRequest::default()
        };
        let found = accounts(&self.admin).get_account(request).await;
        found
            .map(tonic::Response::into_inner)
            .inspect_err(|error| assert_eq!(error.code(), tonic::Code::NotFound))
            .ok()
    }

    pub(super) async fn values(&self, username: &str, attribute: &str) -> Vec<String> {
        let attributes = self.account(username).await.expect("an account").attributes;
        attributes
            .into_iter()
            .filter(|stored| stored.name == attribute)
            .flat_map(|stored| stored.values)
            .collect()
    }
}

/// The claims of a user at the provider.
pub(super) fn upstream_user(name: &str) -> Value {
    json!({ "sub": format!("id-{name}"), "email": format!("{name}@example.org"), "email_verified": true, "name": "Some One" })
}

/// Replaces claims. The mock leaves out those that are null.
pub(super) fn with(mut claims: Value, changes: Value) -> Value {
    let fields = claims.as_object_mut().expect("an object");
    fields.extend(serde_json::from_value::<serde_json::Map<_, _>>(changes).expect("an object"));
    claims
}

#[track_caller]
pub(super) fn assert_is(end: End, username: &str) {
    assert_page(
        end,
        200,
        &format!("<bdi>{username}</bdi>\n<button class=\"quiet\">Log out"),
    );
}
