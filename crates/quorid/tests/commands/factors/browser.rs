//! Users with an authenticator app, at the web console of a test cluster's first server.

use quorid_test_support::{
    ISSUER,
    browser::{Browser, EnrolledTotpApp, PASSWORD},
    http::Server,
};

use crate::directory::CliTestCluster;

impl CliTestCluster {
    /// Sets up single sign-on, which second factors need. Roles stay usable with a password.
    pub(crate) fn set_up_sso(&self) {
        self.succeed(&["sso", "init", ISSUER]);
        self.waive_mfa_for_roles();
    }

    /// Lets users with a role log in with the password alone.
    pub(crate) fn waive_mfa_for_roles(&self) {
        self.succeed(&["mfa", "waive", "--roles"]);
    }

    /// Creates a user with a password, who then adds an authenticator app in the web console.
    pub(crate) async fn add_user_with_totp(&self, username: &str) -> EnrolledTotpApp {
        let password = self.write_file("password", PASSWORD);
        self.succeed(&["create", username, "Ana Lima", "--password-file", &password]);
        let (at, mut browser) = (Server(&self.cluster, 0), Browser::default());
        browser.log_in(at, username).await;
        browser.add_totp([at; 2]).await
    }

    /// Logs in with the password and then with a code, in a new browser. The error is the page that
    /// refuses the code.
    pub(crate) async fn log_in_with_code(&self, username: &str, code: &str) -> Result<(), String> {
        let (at, mut browser) = (Server(&self.cluster, 0), Browser::default());
        let page = browser.log_in(at, username).await;
        let answer = browser
            .press(at, &page, "Continue", &[("code", code)])
            .await;
        browser
            .is_logged_in(at)
            .await
            .then_some(())
            .ok_or(answer.into_body())
    }
}
