//! Messages that a follower sends to the leader for each flow, without and with read leases.
//!
//! With three voters, a read barrier is one round trip. A command is two, because the leader then
//! asks a majority.

use std::collections::BTreeMap;

use ldap3_proto::proto::LdapResultCode;
use quorid_api::proto::{Consistency, GetAccountRequest, ReadOptions};

use super::{
    apis::{Apis, BILLING, text},
    forward_auth::{CALLBACK, Visitor},
    testbed::{SsoTestbed, encoded},
};
use crate::{
    ldap::client::LdapTestClient,
    support::{LDAP_BASE, TestServer, accounts, basic, change_setting, wait_until},
};

const PAGE: &str = "https://wiki.example.org/";

/// Each flow, with its messages without a lease and with one. Two of a login's are commands.
const MESSAGES: [(&str, u64, u64); 11] = [
    ("login", 7, 2),
    ("userinfo", 1, 0),
    ("forward authentication", 1, 0),
    ("introspection", 1, 0),
    ("client credentials", 1, 0),
    ("console", 1, 0),
    ("LDAP bind", 1, 0),
    ("LDAP search", 1, 0),
    ("SCIM search", 1, 0),
    ("leased lookup", 1, 0),
    ("linearizable lookup", 1, 1),
];

/// The fewest messages of each flow. The first use of a token, or a pause of the machine, can only
/// add to them.
struct Counts<'a> {
    follower: &'a TestServer,
    fewest: BTreeMap<&'static str, u64>,
}

impl Counts<'_> {
    async fn count<T>(&mut self, name: &'static str, flow: impl Future<Output = T>) -> T {
        let sent = || status(self.follower).forwarded.answered;
        let before = sent();
        let result = Box::pin(flow).await;
        let messages = sent() - before;
        let fewest = self.fewest.entry(name).or_insert(messages);
        *fewest = messages.min(*fewest);
        result
    }
}

fn status(server: &TestServer) -> quorid_service::ServerStatus {
    server
        .server
        .service()
        .cluster()
        .status()
        .expect("a status")
}

/// Starts three servers. Browsers and apps ask a follower, which is the first, and the admin asks
/// the leader.
async fn start() -> (Apis, Visitor) {
    let mut testbed = SsoTestbed::start_three().await;
    testbed.servers.swap(0, 2);
    testbed.http.swap(0, 2);
    let site = Apis::with(testbed).await;
    let mut visitor = Visitor::new(site.browser_of_ana().await);
    site.set("gitea", "redirect_uri", CALLBACK).await;
    visitor.log_in(PAGE).await;
    (site, visitor)
}

async fn set_lease_ms(site: &SsoTestbed, value: Option<u64>) {
    change_setting(&site.admin, "read_lease", value).await;
    let follows = |server| status(server).holds_read_lease == value.is_some();
    wait_until("all leases follow the setting", async || {
        site.servers.iter().all(follows)
    })
    .await;
}

fn dn(username: &str) -> String {
    format!("uid={username},ou=people,{LDAP_BASE}")
}

async fn count_flows(site: &Apis, visitor: &mut Visitor) -> BTreeMap<&'static str, u64> {
    let follower = &site.servers[0];
    let http = site.http();
    let mut counts = Counts {
        follower,
        fewest: BTreeMap::new(),
    };
    let mut ldap = LdapTestClient::stranger(follower).await;
    let mut grpc = accounts(&follower.connect_as_admin().await);
    for _ in 0..4 {
        // A batch of events is a message too, and a login is long enough to meet one each time.
        follower.wait_for_events().await;
        let login = async {
            let code = site
                .browser()
                .log_in(&site.cli.authorization(&[]), "ana")
                .await
                .code();
            let (_, tokens) = site.cli.redeem(http, &code).await;
            assert_eq!(http.user_info(&tokens["access_token"]).await.0, 200);
            tokens
        };
        let tokens = counts.count("login", login).await;
        assert_eq!(
            counts
                .count("userinfo", http.user_info(&tokens["access_token"]))
                .await
                .0,
            200
        );
        assert!(
            counts
                .count("forward authentication", visitor.passes(PAGE))
                .await
        );
        let tokens = counts
            .count(
                "client credentials",
                site.machine_token(&[("resource", BILLING)]),
            )
            .await;
        let form = encoded(&[("token", text(&tokens["access_token"]))]);
        let introspection = http.post_as(&site.billing, "/oauth2/introspect", &form);
        assert_eq!(
            counts.count("introspection", introspection).await.1["active"],
            true
        );
        assert_eq!(
            counts
                .count("LDAP bind", ldap.bind(&dn("ana"), "sesame"))
                .await,
            LdapResultCode::Success
        );
        assert_eq!(
            counts.count("LDAP search", ldap.found("(uid=ana)")).await,
            "ana"
        );
        for (name, path, header, value) in [
            (
                "console",
                "/console/groups",
                "cookie",
                visitor.browser.cookies(),
            ),
            (
                "SCIM search",
                "/scim/v2/Users",
                "authorization",
                basic("ana:sesame"),
            ),
        ] {
            assert_eq!(
                counts
                    .count(name, http.send("GET", path, &[(header, &value)], ""))
                    .await
                    .status(),
                200,
                "{name}"
            );
        }
        for (name, level) in [
            ("leased lookup", Consistency::Leased),
            ("linearizable lookup", Consistency::Linearizable),
        ] {
            let request = GetAccountRequest {
                name: "accounts/login:ana".to_owned(),
                read: Some(ReadOptions {
                    consistency: level.into(),
                    min_revision: 0,
                }),
                ..GetAccountRequest::default()
            };
            counts
                .count(name, grpc.get_account(request))
                .await
                .expect("found");
        }
    }
    counts.fewest
}

#[tokio::test(flavor = "multi_thread")]
async fn each_request_passes_one_barrier_and_with_a_lease_none() {
    let (site, mut visitor) = start().await;
    let without = count_flows(&site, &mut visitor).await;
    set_lease_ms(&site, Some(3_000)).await;
    let with = count_flows(&site, &mut visitor).await;
    assert_eq!(
        MESSAGES.map(|(name, ..)| (name, without[name], with[name])),
        MESSAGES
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_holder_refuses_a_disabled_user_at_once() {
    let (site, mut visitor) = start().await;
    set_lease_ms(&site, Some(1_000)).await;
    let mut ldap = LdapTestClient::stranger(&site.servers[0]).await;
    assert!(visitor.passes(PAGE).await);
    assert_eq!(
        ldap.bind(&dn("ana"), "sesame").await,
        LdapResultCode::Success
    );

    site.set("ana", "disabled", "true").await;

    assert!(!visitor.passes(PAGE).await);
    assert_eq!(
        ldap.bind(&dn("ana"), "sesame").await,
        LdapResultCode::InvalidCredentials
    );
    set_lease_ms(&site, None).await;
}
