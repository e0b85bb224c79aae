//! Tokens for APIs, and the fixture of their tests.

mod agents;
mod assertions;
mod claims;
mod ends;
mod exchange;
mod flows;
mod ids;
mod logins;
mod machines;
mod options;
mod proofs;
mod pushed;

use std::ops::Deref;

use quorid_api::proto::{
    Account, AttributeEdit, ChangeMembersRequest, UpdateAccountRequest, UpdateGroupRequest,
    attribute_edit::Action, groups_client::GroupsClient,
};
use quorid_directory::FeatureLevel;
use serde_json::Value;
use tonic::Status;

use super::testbed::{
    CALLBACK, ISSUER, SsoTestAppCredentials as Client, SsoTestbed, create, create_secret, document,
    encoded, verified,
};
use crate::{
    permissions::join,
    support::{TestServer, accounts},
};

pub(super) const BILLING: &str = "https://billing.example.org";
const ORDERS: &str = "https://orders.example.org/v1";

/// Two APIs and a machine, beside the apps of the testbed.
///
/// `gitea` and the machine `reports` call both APIs, `cli` calls `billing`, and so does `orders`.
/// Ana and `reports` are in the group `readers`, which grants reading at both. Only Ana is in
/// `writers`, which grants writing at `billing`.
pub(super) struct Apis {
    testbed: SsoTestbed,
    pub(super) billing: Client,
    pub(super) orders: Client,
    reports: Client,
}

impl Deref for Apis {
    type Target = SsoTestbed;

    fn deref(&self) -> &SsoTestbed {
        &self.testbed
    }
}

impl Apis {
    pub(super) async fn start() -> Self {
        Self::with(SsoTestbed::start().await).await
    }

    async fn at_level(level: u32) -> Self {
        let server = TestServer::start_at_level(FeatureLevel(level)).await;
        Self::with(SsoTestbed::with(vec![server]).await).await
    }

    pub(super) async fn with(testbed: SsoTestbed) -> Self {
        let service = async |client_id, attributes: &[_]| {
            create(&testbed.admin, "service", client_id, attributes).await;
            let secret = Some(create_secret(&testbed.admin, client_id).await);
            Client { client_id, secret }
        };
        let billing = service(
            "billing",
            &[("api_address", BILLING), ("signing_algorithm", "ES256")],
        )
        .await;
        let orders = service(
            "orders",
            &[("api_address", ORDERS), ("calls_api", "billing")],
        )
        .await;
        let reports = service("reports", &[]).await;
        let apis = Self {
            testbed,
            billing,
            orders,
            reports,
        };
        for (account, attribute, values) in [
            (
                "billing",
                "api_scope",
                &["billing:read", "billing:write", "billing:admin"][..],
            ),
            ("orders", "api_scope", &["read", "write"]),
            ("gitea", "calls_api", &["billing", "orders"]),
            ("reports", "calls_api", &["billing", "orders"]),
            ("cli", "calls_api", &["billing"]),
        ] {
            apis.replace(account, attribute, values)
                .await
                .expect("changed");
        }
        for (group, grants) in [
            ("readers", &["billing:read", "orders:read"][..]),
            ("writers", &["billing:write"]),
        ] {
            apis.create_group(group, None, "ana").await;
            apis.replace_of_group(group, "grants", grants).await;
        }
        let mut groups = GroupsClient::new(apis.admin.clone());
        groups
            .change_members(join("readers", "reports"))
            .await
            .expect("joined");
        apis
    }

    /// Replaces the values of an account's attribute.
    async fn replace(
        &self,
        username: &str,
        attribute: &str,
        values: &[&str],
    ) -> Result<(), Status> {
        let request = UpdateAccountRequest {
            account: Some(Account {
                name: format!("accounts/login:{username}"),
                ..Account::default()
            }),
            edits: replacement(attribute, values),
            ..UpdateAccountRequest::default()
        };
        accounts(&self.admin)
            .update_account(request)
            .await
            .map(drop)
    }

    async fn replace_of_group(&self, group: &str, attribute: &str, values: &[&str]) {
        let request = UpdateGroupRequest {
            name: join(group, "").name,
            edits: replacement(attribute, values),
            ..UpdateGroupRequest::default()
        };
        GroupsClient::new(self.admin.clone())
            .update_group(request)
            .await
            .expect("changed");
    }

    async fn leave(&self, group: &str, member: &str) {
        let joined = join(group, member);
        let request = ChangeMembersRequest {
            remove: joined.add.clone(),
            add: Vec::new(),
            ..joined
        };
        GroupsClient::new(self.admin.clone())
            .change_members(request)
            .await
            .expect("left");
    }

    /// Logs Ana in to an app, and returns the app's tokens.
    pub(super) async fn log_in(&self, app: &Client, parameters: &[(&str, &str)]) -> Value {
        self.tokens(app, &mut self.browser_of_ana().await, parameters)
            .await
    }

    /// Sends a request to the token endpoint, and returns the answer.
    async fn request(&self, client: &Client, grant_type: &str, fields: &[(&str, &str)]) -> Value {
        let form = encoded(&[&[("grant_type", grant_type)], fields].concat());
        self.http().post_as(client, "/oauth2/token", &form).await.1
    }

    pub(super) async fn machine_token(&self, fields: &[(&str, &str)]) -> Value {
        self.request(&self.reports, "client_credentials", fields)
            .await
    }

    /// Exchanges the access token in an answer of the token endpoint.
    pub(super) async fn exchange(
        &self,
        client: &Client,
        tokens: &Value,
        fields: &[(&str, &str)],
    ) -> Value {
        let subject = [
            ("subject_token", text(&tokens["access_token"])),
            (
                "subject_token_type",
                "urn:ietf:params:oauth:token-type:access_token",
            ),
        ];
        let grant_type = "urn:ietf:params:oauth:grant-type:token-exchange";
        self.request(client, grant_type, &[&subject, fields].concat())
            .await
    }

    /// Introspects the access token in an answer of the token endpoint.
    async fn introspect(&self, client: &Client, tokens: &Value) -> Value {
        let form = encoded(&[("token", text(&tokens["access_token"]))]);
        self.http()
            .post_as(client, "/oauth2/introspect", &form)
            .await
            .1
    }

    /// Verifies a token with the published keys, and returns its header and its claims.
    async fn verify(&self, token: &Value) -> (Value, Value) {
        let (_, keys) = document(&self.http().get("/oauth2/jwks").await);
        verified(token, &keys).expect("a signed token")
    }

    /// The claims of the access token in an answer of the token endpoint.
    pub(super) async fn claims(&self, tokens: &Value) -> Value {
        assert!(tokens["access_token"].is_string(), "{tokens}");
        self.verify(&tokens["access_token"]).await.1
    }
}

async fn refresh(apis: &Apis, app: &Client, tokens: &Value, fields: &[(&str, &str)]) -> Value {
    let token = [("refresh_token", text(&tokens["refresh_token"]))];
    apis.request(app, "refresh_token", &[&token, fields].concat())
        .await
}

pub(super) fn replacement(attribute: &str, values: &[&str]) -> Vec<AttributeEdit> {
    let action = if values.is_empty() {
        Action::Clear
    } else {
        Action::Replace
    };
    vec![AttributeEdit {
        attribute: attribute.to_owned(),
        action: action.into(),
        values: values.iter().map(|value| (*value).to_owned()).collect(),
    }]
}

#[track_caller]
pub(super) fn text(value: &Value) -> &str {
    value.as_str().expect("a text")
}
