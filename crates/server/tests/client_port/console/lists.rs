//! Tests that the console's lists, counts, bulk actions and forms keep the types of accounts apart.

use quorid_api::proto::{Account, Attribute, CreateAccountRequest, ListAccountsRequest};

use super::{OWN, apps::start, header, hidden};
use crate::{
    permissions::new_user,
    support::{TestServer, accounts},
};

/// Service accounts, each with the attribute that makes it an app or an identity provider.
const SERVICES: [(&str, Option<(&str, &str)>); 6] = [
    ("backup-job", None),
    (
        "wiki-app",
        Some(("redirect_uri", "https://wiki.example.org/in")),
    ),
    (
        "billing-api",
        Some(("api_address", "https://billing.example.org")),
    ),
    ("report-job", Some(("calls_api", "billing-api"))),
    (
        "chat-hook",
        Some(("webhook_address", "http://127.0.0.1:1/hook")),
    ),
    (
        "upstream-idp",
        Some(("provider_issuer", "https://idp.example.org")),
    ),
];

/// An admin's browser. The directory has the users ana and ben-okri, and [`SERVICES`].
struct Console {
    server: TestServer,
    cookie: String,
    seal: String,
}

impl Console {
    async fn start() -> Self {
        let (server, cookie, seal) = start().await;
        let mut client = accounts(&server.connect_as_admin().await);
        let user = client.create_account(new_user("ben-okri", "")).await;
        user.expect("a user");
        for (name, attribute) in SERVICES {
            let attribute = attribute.map(|(name, value)| Attribute {
                name: name.to_owned(),
                values: vec![value.to_owned()],
            });
            let account = Account {
                login_name: name.to_owned(),
                kind: "service".to_owned(),
                attributes: attribute.into_iter().collect(),
                ..Account::default()
            };
            let request = CreateAccountRequest {
                account: Some(account),
                ..CreateAccountRequest::default()
            };
            client.create_account(request).await.expect(name);
        }
        Self {
            server,
            cookie,
            seal,
        }
    }

    async fn get(&self, path: &str) -> String {
        let path = format!("/console{path}");
        self.server.get_with(&path, &[&self.cookie]).await
    }

    async fn post(&self, path: &str, form: &str) -> String {
        let path = format!("/console{path}");
        let form = format!("seal={}&{form}", self.seal);
        self.server.post(&path, &[&self.cookie, OWN], &form).await
    }

    async fn accounts(&self) -> Vec<Account> {
        let mut client = accounts(&self.server.connect_as_admin().await);
        let listed = client.list_accounts(ListAccountsRequest::default()).await;
        listed.expect("a list").into_inner().accounts
    }

    async fn disabled(&self) -> Vec<String> {
        let is_disabled = |account: &Account| {
            let mut attributes = account.attributes.iter();
            attributes.any(|attribute| attribute.name == "disabled")
        };
        let disabled = self.accounts().await.into_iter().filter(is_disabled);
        disabled.map(|account| account.login_name).collect()
    }
}

/// The accounts, other than the admin, that a page names.
fn named(page: &str) -> Vec<&'static str> {
    let names = ["ben-okri"]
        .into_iter()
        .chain(SERVICES.map(|(name, _)| name));
    names.filter(|name| page.contains(name)).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn each_list_and_count_has_one_type_of_account() {
    let console = Console::start().await;
    for query in ["", "?q=-", "?sort=state", "?state=no-password"] {
        let users = console.get(&format!("/accounts{query}")).await;
        assert_eq!(named(&users), ["ben-okri"], "{query}");
        assert!(users.contains("2 total"), "{users}");
        let services = console.get(&format!("/service-accounts{query}")).await;
        assert_eq!(named(&services), ["backup-job"], "{query}");
    }
    let overview = console.get("").await;
    assert!(
        overview.contains("<small>Users</small> <strong>2<"),
        "{overview}"
    );

    // Accounts of every type can still be group members.
    let members = console.get("/suggestions?kind=members&q=-").await;
    assert_eq!(named(&members).len(), 1 + SERVICES.len(), "{members}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deletion_returns_to_the_list_of_the_account_and_updates_the_count() {
    let console = Console::start().await;
    assert!(console.get("/accounts").await.contains("2 total"));
    for (name, list) in [
        ("backup-job", "service-accounts?done=deleted"),
        ("wiki-app", "apps/all?done=deleted"),
        ("upstream-idp", "providers?done=removed"),
        ("ben-okri", "accounts?done=deleted"),
    ] {
        let mut accounts = console.accounts().await.into_iter();
        let account = accounts.find(|account| account.login_name == name);
        let path = format!("/accounts/{}/delete", account.expect(name).id);
        let deleted = console.post(&path, "").await;
        assert_eq!(header(&deleted, "location"), format!("/console/{list}"));
    }
    assert!(console.get("/accounts").await.contains("1 total"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bulk_action_on_all_matches_stays_within_its_list() {
    let console = Console::start().await;
    let mut expected = Vec::new();
    for (list, name) in [("accounts", "ben-okri"), ("service-accounts", "backup-job")] {
        let path = format!("/{list}/selection");
        let form = "scope=all&do=disable&list=state%3Dno-password";
        let preview = console.post(&path, form).await;
        assert!(
            preview.contains(&format!("action=\"/console{path}\"")),
            "{preview}"
        );
        let form = format!("do=disable&confirmed=yes&id={}", hidden(&preview, "id"));
        console.post(&path, &form).await;
        expected.push(name);
        assert_eq!(console.disabled().await, expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bulk_action_skips_selected_accounts_of_other_types() {
    let console = Console::start().await;
    let accounts = console.accounts().await;
    let ids: Vec<_> = accounts.into_iter().map(|account| account.id).collect();
    let form = format!("do=disable&confirmed=yes&id={}", ids.join("+"));

    console.post("/service-accounts/selection", &form).await;
    assert_eq!(console.disabled().await, ["backup-job"]);
    console.post("/accounts/selection", &form).await;
    assert_eq!(console.disabled().await, ["ben-okri", "backup-job"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_preview_skips_the_account_of_the_admin() {
    let console = Console::start().await;
    for action in ["disable", "delete"] {
        let form = format!("scope=all&do={action}");
        let preview = console.post("/accounts/selection", &form).await;
        assert!(preview.contains("1 user will be"), "{preview}");
        assert!(preview.contains("Your own account"), "{preview}");
        assert!(!preview.contains("could not be determined"), "{preview}");
        let form = format!("{form}&list=q%3Dana");
        let rejected = console.post("/accounts/selection", &form).await;
        assert!(rejected.contains("only your own account"), "{rejected}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edit_form_has_the_fields_of_its_type_and_no_internal_ones() {
    const FIELDS: [&str; 7] = [
        "real_name",
        "needs_fresh_login",
        "api_address",
        "scim_address",
        "provider_issuer",
        "managed_by",
        "source_id",
    ];
    let console = Console::start().await;
    let accounts = console.accounts().await;
    for (name, expected) in [
        ("ben-okri", &["real_name"][..]),
        ("backup-job", &[]),
        (
            "wiki-app",
            &["needs_fresh_login", "api_address", "scim_address"],
        ),
        ("upstream-idp", &["provider_issuer"]),
    ] {
        let account = accounts.iter().find(|account| account.login_name == name);
        let form = console
            .get(&format!("/accounts/{}/edit", account.expect(name).id))
            .await;
        assert!(form.contains("name=\"a-login_name\""), "{form}");
        let is_shown = |field: &&str| form.contains(&format!("name=\"a-{field}\""));
        assert_eq!(
            FIELDS.into_iter().filter(is_shown).collect::<Vec<_>>(),
            expected,
            "{name}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_account_form_of_an_app_rejects_conflicting_options() {
    let console = Console::start().await;
    let mut accounts = console.accounts().await.into_iter();
    let app = accounts
        .find(|account| account.login_name == "wiki-app")
        .expect("an app");
    let form = format!("version={}&a-saml_relay_state=x", app.etag);
    let saved = console.post(&format!("/accounts/{}", app.id), &form).await;
    assert!(!saved.contains("Saved."), "{saved}");
    assert!(saved.contains("does not use SAML"), "{saved}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_service_account_has_a_form_of_its_own() {
    let console = Console::start().await;
    let form = console.get("/accounts/new?kind=service").await;
    assert!(form.contains("New service account"), "{form}");
    assert!(!form.contains("a-real_name"), "{form}");
    let fields = format!(
        "kind={}&a-login_name=nightly&a-description=Reports",
        hidden(&form, "kind")
    );
    console.post("/accounts/new", &fields).await;
    assert!(console.get("/service-accounts").await.contains("nightly"));
    let again = console.post("/accounts/new", &fields).await;
    assert!(again.contains("New service account"), "{again}");
}
