//! Users who are logged in while the servers are upgraded, and users who must stay out.
//!
//! Each login alternates between two servers, as behind a load balancer.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use quorid_lab::testbed::Testbed;
use quorid_test_support::{
    ISSUER,
    app::{App, CALLBACK, decode, text, user_info},
    browser::{Browser, EnrolledTotpApp, PASSWORD},
    http::Server,
    notices::Notices,
    proxy::{self, Visit},
};
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::{PATIENCE, commands::AdminCliTestRunner};

pub(super) struct Users {
    admin: AdminCliTestRunner,
    /// App with a client secret, which takes back-channel logouts.
    notes: App,
    /// Public app on a device. Its refresh token is replaced at each use.
    cli: App,
    notices: Notices,
    /// Usernames of all users.
    names: Vec<String>,
    /// Users with a second factor that no login has used. A code works once in 30 s, so each check
    /// takes another.
    unused: Vec<(String, EnrolledTotpApp)>,
    /// Oldest first.
    active: Vec<Login>,
    ended: Vec<Login>,
}

/// All that a user has after logging in to each app.
struct Login {
    name: String,
    browser: Browser,
    /// Latest tokens of the two apps.
    notes: Value,
    cli: Value,
    wiki: Visit,
}

impl Users {
    /// Sets up single sign-on, and a second factor for each of the next `checks`.
    pub(super) async fn set_up(
        cluster: &Testbed,
        admin: AdminCliTestRunner,
        checks: usize,
    ) -> Self {
        let notices = Notices::listen().await;
        admin.succeed(&["sso", "init", ISSUER]).await;
        admin.succeed(proxy::ADD).await;
        let add = async |options: &[&str]| {
            let command = [
                &["app", "create", "--everybody", "--redirect-uri", CALLBACK],
                options,
            ]
            .concat();
            App(admin.succeed(&command).await)
        };
        let notes = add(&["notes", "--backchannel-logout", &notices.url]).await;
        let cli = add(&[
            "cli",
            "--public",
            "--flow=device_code",
            "--flow=refresh_token",
        ])
        .await;
        admin
            .succeed(&["mfa", "require", "--app", "notes", "--yes"])
            .await;
        // Setting up waits only for a majority to have the keys.
        let deadline = Instant::now() + PATIENCE;
        for at in cluster.running().map(|server| Server(cluster, server)) {
            while at.send("/oauth2/userinfo", &[], &[]).await.status() != 401 {
                assert!(Instant::now() < deadline, "server {} has no keys", at.1);
                sleep(Duration::from_millis(20)).await;
            }
        }
        let mut users = Self {
            admin,
            notes,
            cli,
            notices,
            names: Vec::new(),
            unused: Vec::new(),
            active: Vec::new(),
            ended: Vec::new(),
        };
        for _ in 0..checks {
            let user = users.enrol([Server(cluster, 0); 2]).await;
            users.unused.push(user);
        }
        users
    }

    /// A new user adds a second factor, and logs in to all apps.
    pub(super) async fn log_in(&mut self, route: [Server<'_>; 2]) {
        let [first, second] = route;
        let (name, factor) = self.enrol(route).await;
        let mut browser = Browser::default();
        let page = browser.open(first, &self.notes.authorization()).await;
        let page = browser.give_password(second, &page, &name).await;
        let code = [("code", &*factor.recovery_codes[0]), ("remember", "yes")];
        let back = browser.press(first, &page, "Continue", &code).await;
        let notes = self.notes.redeem(second, &back).await;

        let codes = self.cli.device_codes(first).await;
        let page = browser
            .open(first, text(&codes, "verification_uri_complete"))
            .await;
        browser.press(second, &page, "Log in", &[]).await;
        let cli = self.cli.poll(first, &codes).await;

        let wiki = Visit::log_in(route, &mut browser).await;
        let mut login = Login {
            name,
            browser,
            notes,
            cli,
            wiki,
        };
        login.assert_works(second, &self.notes, &self.cli).await;
        self.active.push(login);
    }

    /// The user with the newest login logs out.
    pub(super) async fn log_out(&mut self, at: Server<'_>) {
        let login = self.active.pop().expect("a login");
        login.browser.log_out(at).await;
        self.await_notice(login).await;
    }

    /// The user with the newest login is disabled.
    pub(super) async fn disable(&mut self) {
        let login = self.active.pop().expect("a login");
        self.admin.succeed(&["disable", &login.name]).await;
        self.await_notice(login).await;
    }

    /// Checks at both servers who gets in and who does not.
    pub(super) async fn check(&mut self, route: [Server<'_>; 2]) {
        assert!(!self.active.is_empty() && !self.ended.is_empty());
        let (notes, cli) = (&self.notes, &self.cli);
        for at in route {
            join_all(
                self.active
                    .iter_mut()
                    .map(|user| user.assert_works(at, notes, cli)),
            )
            .await;
            join_all(
                self.ended
                    .iter()
                    .map(|user| user.assert_refused(at, notes, cli)),
            )
            .await;
        }

        let [first, second] = route;
        let (name, factor) = self.unused.pop().expect("a factor for each check");
        let mut browser = Browser::default();
        let page = browser.log_in(first, &name).await;
        let code = factor.next_code();
        for (at, is_new) in [(second, true), (first, false)] {
            let mut browser = browser.clone();
            let answer = browser
                .press(at, &page, "Continue", &[("code", &code)])
                .await;
            assert_eq!(browser.is_logged_in(at).await, is_new, "{answer:?}");
        }
    }

    /// Checks that the event log takes over a login from before the upgrade. That is the only login
    /// of the first user, until the last check takes her second factor.
    pub(super) async fn check_old_login(&self, new_cli: &AdminCliTestRunner) {
        let (name, _) = self.unused.first().expect("an unused factor");
        let search = ["events", name, "--type=login", "--outcome=success"];
        let deadline = Instant::now() + PATIENCE;
        loop {
            let output = new_cli.output(&search).await;
            assert!(output.status.success(), "{output:?}");
            let printed = String::from_utf8_lossy(&output.stdout);
            let counts: Vec<Value> = printed
                .lines()
                .map(|line| serde_json::from_str::<Value>(line).expect("JSON"))
                .filter(|event| event["method"] == "password")
                .map(|event| event["count"].clone())
                .collect();
            if !counts.is_empty() {
                assert_eq!(counts, [json!(1)], "{printed}");
                return;
            }
            assert!(Instant::now() < deadline, "the login of {name} is missing");
            sleep(Duration::from_millis(100)).await;
        }
    }

    /// Deletes the users and the apps.
    pub(super) async fn remove(self) {
        for name in &self.names {
            self.admin.succeed(&["delete", name]).await;
        }
        for name in ["notes", "cli", "wiki"] {
            self.admin.succeed(&["app", "delete", name]).await;
        }
    }

    /// Creates a user, who adds an authenticator app.
    async fn enrol(&mut self, route: [Server<'_>; 2]) -> (String, EnrolledTotpApp) {
        let name = format!("person{}", self.names.len());
        let password = format!("--password={PASSWORD}");
        // Both versions must store the same bytes for this name, however they normalize it.
        self.admin
            .succeed(&["create", &name, "Mª Lima", &password])
            .await;
        self.names.push(name.clone());
        let mut browser = Browser::default();
        browser.log_in(route[0], &name).await;
        (name, browser.add_totp(route).await)
    }

    /// Waits until the app is told that a login has ended.
    async fn await_notice(&mut self, login: Login) {
        let [_, claims] = decode(text(&login.notes, "id_token"));
        // A new leader may repeat earlier notices.
        while decode(&self.notices.next().await)[1]["sid"] != text(&claims, "sid") {}
        self.ended.push(login);
    }
}

impl Login {
    /// Uses the cookies, and the tokens that the previous server gave.
    async fn assert_works(&mut self, at: Server<'_>, notes: &App, cli: &App) {
        let (name, who) = (&*self.name, format!("{} at server {}", self.name, at.1));
        assert!(self.browser.is_logged_in(at).await, "{who}: no session");
        let verdict = self.wiki.verdict(at).await;
        assert_eq!(verdict.status(), 200, "{who}: {verdict:?}");
        assert_eq!(verdict.headers()["remote-user"], name, "{who}");
        for (app, tokens) in [(notes, &mut self.notes), (cli, &mut self.cli)] {
            let user = user_info(at, tokens).await;
            assert_eq!(user["preferred_username"], name, "{who}: {user}");
            *tokens = app.refresh(at, tokens).await;
            assert_eq!(tokens["error"], Value::Null, "{who}: {tokens}");
        }
        let [_, claims] = decode(text(&self.notes, "id_token"));
        assert_eq!(claims["amr"], json!(["pwd", "otp", "mfa"]), "{who}");
    }

    async fn assert_refused(&self, at: Server<'_>, notes: &App, cli: &App) {
        let who = format!("{} at server {}", self.name, at.1);
        assert!(!self.browser.is_logged_in(at).await, "{who}: a session");
        assert_eq!(self.wiki.verdict(at).await.status(), 401, "{who}");
        for (app, tokens) in [(notes, &self.notes), (cli, &self.cli)] {
            let (user, next) = (user_info(at, tokens).await, app.refresh(at, tokens).await);
            assert_eq!(user["error"], "invalid_token", "{who}");
            assert_eq!(next["error"], "invalid_grant", "{who}");
        }
    }
}
