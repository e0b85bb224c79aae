//! Answers of a server that has lost the majority, with and without the setting `sso.stale_reads`.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use quorid_runtime::access::AccessMode;
use quorid_server::config::ServerSettings;
use serde_json::Value;

use super::testbed::{SsoTestbed, document, encoded};
use crate::support::{TestServer, basic};

/// Time for which a request waits for a leader.
const LEADER_WAIT: Duration = Duration::from_secs(5);

/// The last running server of three, with the tokens that the app `gitea` got before.
struct TestServerWithoutMajority {
    testbed: SsoTestbed,
    valid: Value,
    revoked: Value,
}

impl TestServerWithoutMajority {
    async fn start(stale_reads: Option<bool>) -> Self {
        let change = |settings: &mut ServerSettings| settings.sso.stale_reads = stale_reads;
        let servers = TestServer::start_three_changed(AccessMode::Closed, change).await;
        let mut testbed = SsoTestbed::with(servers.into()).await;
        let (gitea, http) = (&testbed.gitea, &testbed.http);
        let mut browser = testbed.browser_of_ana().await;
        let valid = testbed.tokens(gitea, &mut browser, &[]).await;
        let revoked = testbed.tokens(gitea, &mut browser, &[]).await;
        let form = encoded(&[("token", text(&revoked["access_token"]))]);
        assert_eq!(http[0].post_as(gitea, "/oauth2/revoke", &form).await.0, 200);
        // A refresh waits until its server has applied all earlier changes.
        assert_eq!(
            gitea.refresh(&http[2], &valid["refresh_token"]).await.0,
            200
        );
        for server in testbed.servers.drain(..2) {
            server.server.stop().await.expect("stopped");
        }
        testbed.http.drain(..2);
        Self {
            testbed,
            valid,
            revoked,
        }
    }

    async fn post(&self, path: &str, login: &str, fields: &[(&str, &str)]) -> (u16, Value) {
        let (headers, form) = ([("authorization", login)], encoded(fields));
        document(
            &self
                .testbed
                .http()
                .send_once("POST", path, &headers, &form)
                .await,
        )
    }

    fn login(&self) -> String {
        let secret = self.testbed.gitea.secret.as_deref().expect("a secret");
        basic(&format!("gitea:{secret}"))
    }

    async fn user_info(&self, tokens: &Value) -> (u16, Value) {
        let fields = [("access_token", text(&tokens["access_token"]))];
        self.post("/oauth2/userinfo", "", &fields).await
    }

    async fn introspect(&self, login: &str, token: &Value) -> (u16, Value) {
        self.post("/oauth2/introspect", login, &[("token", text(token))])
            .await
    }
}

fn text(token: &Value) -> &str {
    token.as_str().expect("a token")
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_majority_only_discovery_and_keys_are_answered() {
    let server = TestServerWithoutMajority::start(None).await;
    let login = server.login();
    let (user_info, introspection) = tokio::join!(
        server.user_info(&server.valid),
        server.introspect(&login, &server.valid["access_token"]),
    );
    for (status, refused) in [user_info, introspection] {
        assert_eq!(status, 503, "{refused}");
        assert_eq!(refused["error"], "temporarily_unavailable");
    }
    for path in ["/.well-known/openid-configuration", "/oauth2/jwks"] {
        assert_eq!(server.testbed.http().get(path).await.status(), 200);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn with_stale_reads_tokens_are_checked_without_a_majority_but_not_issued() {
    let server = TestServerWithoutMajority::start(Some(true)).await;
    let (valid, login) = (&server.valid, server.login());
    let (status, user) = server.user_info(valid).await;
    assert_eq!(
        (status, user["email"].as_str()),
        (200, Some("ana@example.org"))
    );

    let began = Instant::now();
    assert_eq!(server.user_info(&server.revoked).await.0, 401);
    for (tokens, is_active) in [(valid, true), (&server.revoked, false)] {
        for kind in ["access_token", "refresh_token"] {
            let (status, answer) = server.introspect(&login, &tokens[kind]).await;
            assert_eq!(
                (status, answer["active"].as_bool()),
                (200, Some(is_active)),
                "{kind}"
            );
        }
    }
    let refused = server
        .introspect(&basic("gitea:wrong"), &valid["access_token"])
        .await;
    assert_eq!(refused.0, 401);
    assert!(
        began.elapsed() < 2 * LEADER_WAIT,
        "requests wait for a leader"
    );

    let token = text(&valid["refresh_token"]);
    let refresh = [("grant_type", "refresh_token"), ("refresh_token", token)];
    let revoke = [("token", token)];
    let refused = join_all([
        server.post("/oauth2/token", &login, &refresh),
        server.post("/oauth2/revoke", &login, &revoke),
    ]);
    for (status, refused) in refused.await {
        assert_eq!(status, 503, "{refused}");
    }
}
