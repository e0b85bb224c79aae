//! Tests of who gets in after a migration from Keycloak, and who does not.

use std::time::{SystemTime, UNIX_EPOCH};

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use quorid_api::{
    AccountName, Client, Code, Credentials, Error,
    proto::{
        ImportClientSecretRequest, ImportCredentialsRequest, ImportedCredentials,
        import_credentials_request::Person,
    },
};
use quorid_factors::{TestAuthenticator, TotpSeed};
use quorid_test_support::{
    ISSUER,
    app::{App, decode, text, user_info},
    browser::{Browser, PASSWORD},
    http::Server,
};
use serde_json::{Value, json};

use super::export::{ANA, CLIENT_SECRET, SEED, credential, passwords, realm, user, users};
use crate::directory::CliTestCluster;

fn code(seed: &str) -> String {
    let now = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .expect("a time");
    let seed = TotpSeed::from_bytes(seed.as_bytes()).expect("a seed");
    seed.code_at(now.as_secs() * 1000)
}

impl CliTestCluster {
    pub(crate) async fn password_suffices(&self, username: &str) -> bool {
        let (at, mut browser) = (Server(&self.cluster, 0), Browser::default());
        browser.log_in(at, username).await;
        browser.is_logged_in(at).await
    }

    /// Answers the request for a passkey: after this user's password, or instead of a name.
    pub(crate) async fn passkey_suffices(
        &self,
        after: Option<&str>,
        device: &mut TestAuthenticator,
    ) -> bool {
        let (at, mut browser) = (Server(&self.cluster, 0), Browser::default());
        let page = match after {
            Some(name) => browser.log_in(at, name).await,
            None => browser.open(at, "/console/login").await,
        };
        let (_, form) = page
            .body()
            .split_once("data-options=\"")
            .expect("a request for a passkey");
        let (options, form) = form.split_once('"').expect("its end");
        let answer = device.assert(ISSUER, &options.replace("&#34;", "\""));
        let (button, _) = form.split_once("</button>").expect("a button");
        let button = button.rsplit('>').next().expect("its text").to_owned();
        let page = page
            .map(|page| page.replace("<input type=\"hidden\" name=\"passkey\" value=\"\">", ""));
        browser
            .press(at, &page, &button, &[("passkey", &answer)])
            .await;
        browser.is_logged_in(at).await
    }
}

/// A passkey that Keycloak has registered for a user, and its credential in an export.
fn passkey(seed: u8, kind: &str, user: &Value) -> (TestAuthenticator, Value) {
    let mut device = TestAuthenticator::new([seed; 32]);
    device.is_backup_eligible = true;
    let handle = BASE64_URL_SAFE_NO_PAD.encode(text(user, "id"));
    let options =
        json!({"challenge": "AA", "rp": {"id": "id.example.org"}, "user": {"id": handle}});
    let answer: Value =
        serde_json::from_str(&device.register(ISSUER, &options.to_string())).expect("JSON");
    let object = BASE64_URL_SAFE_NO_PAD
        .decode(text(&answer["response"], "attestationObject"))
        .expect("base64url");
    // The object ends with the COSE key, which has 77 bytes.
    let key = BASE64_URL_SAFE_NO_PAD.encode(&object[object.len() - 77..]);
    let data = json!({"credentialId": answer["id"], "credentialPublicKey": key, "counter": 0});
    (device, credential(kind, &json!({}), &data))
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_keeps_its_secret_and_sees_the_old_subject_after_the_old_password_and_code() {
    let directory = CliTestCluster::with_sso().await;
    let ended = directory.migrate_realm(&realm(), &users(), &[]);
    assert_eq!(ended.exit, 0, "{}", ended.text);
    let (at, mut browser) = (Server(&directory.cluster, 0), Browser::default());
    let app = App(json!({"client_id": "Team-Wiki", "client_secret": CLIENT_SECRET}));
    let page = browser.open(at, &app.authorization()).await;
    let page = browser.give_password(at, &page, "ana").await;
    let used = code(SEED);
    let answer = browser
        .press(at, &page, "Continue", &[("code", &used)])
        .await;
    let tokens = app.redeem(at, &answer).await;
    let [_, claims] = decode(text(&tokens, "id_token"));
    assert_eq!([&claims["sub"], &claims["aud"]], [ANA, "Team-Wiki"]);
    let info = user_info(at, &tokens).await;
    assert_eq!([&info["sub"], &info["email"]], [ANA, "ana@example.org"]);
    assert_eq!(info["roles"], json!(["admin", "author"]), "{info}");
    assert_eq!(info["groups"], Value::Null, "{info}");

    assert!(!directory.password_suffices("ana").await);
    for refused in [used, code("the seed of a stranger")] {
        assert!(directory.log_in_with_code("ana", &refused).await.is_err());
    }
    for (name, gets_in) in [("ben", true), ("cleo", false), ("stranger", false)] {
        assert_eq!(directory.password_suffices(name).await, gets_in, "{name}");
    }
    for (id, secret) in [
        ("other", CLIENT_SECRET),
        ("Team-Wiki", &CLIENT_SECRET.to_lowercase()),
    ] {
        let other = App(json!({"client_id": id, "client_secret": secret}));
        assert_eq!(other.refresh(at, &tokens).await["error"], "invalid_client");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_hashes_of_every_version_admit_the_password_and_no_other() {
    let directory = CliTestCluster::with_sso().await;
    let users: Vec<_> = (0..)
        .zip(passwords())
        .map(|(number, password)| {
            let mut user = user(&format!("user{number}"), number);
            user["credentials"] = json!([password]);
            user
        })
        .collect();
    directory.migrate_realm(&realm(), &users, &[]);
    for name in users.iter().map(|user| text(user, "username")) {
        let logins = ["correct horse battery!", PASSWORD].map(|password| {
            directory
                .run_as(name, password, &["lookup", name])
                .status
                .success()
        });
        assert_eq!(logins, [false, true], "{name}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn passkeys_work_as_in_keycloak_until_a_later_run_removes_them() {
    let directory = CliTestCluster::with_sso().await;
    let mut users = [user("ana", 1), user("ben", 2)];
    let (mut alone, of_ana) = passkey(1, "webauthn-passwordless", &users[0]);
    let (mut second, of_ben) = passkey(2, "webauthn", &users[1]);
    let (mut stranger, _) = passkey(3, "webauthn-passwordless", &users[0]);
    users[0]["credentials"] = json!([of_ana]);
    users[1]["credentials"] = json!([passwords()[0], of_ben]);
    let unknown = directory.migrate_realm(&realm(), &users, &[]);
    assert!(
        unknown.exit == 2 && unknown.text.contains("--keycloak-host"),
        "{}",
        unknown.text
    );
    let elsewhere = directory.migrate_realm(
        &realm(),
        &users,
        &["--keycloak-host", "kc.example.org", "--dry-run"],
    );
    assert_eq!(
        elsewhere
            .text
            .matches("registered for kc.example.org")
            .count(),
        2,
        "{}",
        elsewhere.text
    );

    let here = ["--keycloak-host", "id.example.org"];
    assert_eq!(directory.migrate_realm(&realm(), &users, &here).exit, 0);
    assert!(directory.passkey_suffices(None, &mut alone).await);
    assert!(directory.passkey_suffices(Some("ben"), &mut second).await);
    assert!(!directory.password_suffices("ben").await);
    assert!(!directory.passkey_suffices(None, &mut second).await);
    assert!(!directory.passkey_suffices(Some("ben"), &mut alone).await);
    assert!(!directory.passkey_suffices(None, &mut stranger).await);

    users[0]["credentials"] = json!([]);
    users[1]["enabled"] = json!(false);
    assert_eq!(directory.migrate_realm(&realm(), &users, &here).exit, 0);
    assert!(!directory.passkey_suffices(None, &mut alone).await);
    assert!(!directory.password_suffices("ben").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_admins_import_credentials() {
    let directory = CliTestCluster::with_sso().await;
    directory.migrate_realm(&realm(), &users(), &[]);
    directory.succeed(&["group", "create", "desk", "--set", "role=user_manager"]);
    directory.succeed(&["group", "add", "desk", "ben"]);
    let mut config = directory.cluster.client_config().expect("a configuration");
    config.credentials = Some(Credentials {
        login_name: "ben".to_owned(),
        password: PASSWORD.into(),
    });
    let client = Client::new(config).expect("a client");
    let credentials = ImportedCredentials {
        totp_seed: b"the seed of a stranger".to_vec(),
        ..ImportedCredentials::default()
    };
    let [ana, app] = ["ana", "other"].map(AccountName::meant_by);
    let factors = ImportCredentialsRequest {
        person: Some(Person::Account(ana.to_string())),
        credentials: Some(credentials),
        ..ImportCredentialsRequest::default()
    };
    let secret = ImportClientSecretRequest {
        account: app.to_string(),
        secret: CLIENT_SECRET.to_uppercase(),
        ..ImportClientSecretRequest::default()
    };
    for result in [
        client.call(factors).await.map(drop),
        client.import_client_secret(secret).await,
    ] {
        assert!(
            matches!(&result, Err(Error::Rejected(why)) if why.code == Code::PermissionDenied),
            "{result:?}"
        );
    }
    let taken = directory.run_as(
        "ben",
        PASSWORD,
        &["modify", "cleo", "--set", "former_subject=root"],
    );
    assert!(!taken.status.success());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_update_and_another_realm_open_no_way_in() {
    let directory = CliTestCluster::with_sso().await;
    let (mut realm, mut users) = (realm(), users());
    directory.migrate_realm(&realm, &users, &[]);
    users[0]["credentials"] = json!([passwords()[1]]);
    users[1]["enabled"] = json!(false);
    users[0]["username"] = json!("ana (old)");
    users[1]["username"] = json!("ben (left)");
    let ended = directory.migrate_realm(&realm, &users, &[]);
    assert_eq!(ended.summary["rejected"], 2, "{}", ended.text);
    assert!(!directory.password_suffices("ana").await && !directory.password_suffices("ben").await);
    users[0]["username"] = json!("ana");
    directory.migrate_realm(&realm, &users, &[]);
    assert!(directory.password_suffices("ana").await);

    realm["realm"] = json!("staging");
    realm["users"] = json!([user("cleo", 3)]);
    directory.write_file("staging.json", &realm.to_string());
    let ended = directory.migrate_path("staging.json", &[]);
    assert!(
        ended.exit == 2 && ended.text.contains("another realm"),
        "{}",
        ended.text
    );
    let merged = directory.migrate_path("staging.json", &["--merge-realms"]);
    assert_eq!(merged.summary["rejected"], 1, "{}", merged.text);
}
