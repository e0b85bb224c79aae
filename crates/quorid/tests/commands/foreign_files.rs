//! Tests that import htpasswd files, Authelia's users, and the exports of Auth0 and Okta.

use quorid_test_support::browser::PASSWORD;
use serde_json::json;

use crate::{directory::CliTestCluster, import::counts};

/// Hashes of the usual password, by the program `htpasswd`.
const BCRYPT: &str = "$2y$04$3xypyRcnO/AHYkfcXckXzutTSTNyEN9T4Bl/TvUXGPoxCnHpSox1a";
const APR1: &str = "$apr1$iT2Sx3we$YyLT6nfn40g3va1fg9sHa/";

impl CliTestCluster {
    fn accepts_password(&self, username: &str) -> bool {
        self.run_as(username, PASSWORD, &["lookup", username])
            .status
            .success()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_htpasswd_file_keeps_its_hashes_and_no_message_prints_one() {
    let directory = CliTestCluster::start().await;
    let text = format!(
        "# The wiki\r\nana:{BCRYPT}\r\nben:{APR1}\r\ndora:rqXexS6ZhobKA\r\ncleo:{BCRYPT}:1:2:3\r\n{BCRYPT}\r\n"
    );
    let (exit, summary, errors) = directory.import_text(".htpasswd", &text, &[]);
    assert_eq!((exit, counts(&summary)), (7, [3, 0, 0, 2]), "{errors}");
    assert!(errors.contains("invite this user"), "{errors}");
    assert_eq!(directory.lookup("ana")["full_name"], "ana");
    assert_eq!(
        ["ana", "ben", "cleo", "dora"].map(|name| directory.accepts_password(name)),
        [true, true, false, false]
    );
    let (_, summary, _) = directory.import_text(".htpasswd", &text.replace('\n', ""), &[]);
    assert_eq!(counts(&summary), [0, 0, 3, 2]);
    let (_, _, of_csv) = directory.import_text("no-header.csv", &format!("ana,{BCRYPT}\n"), &[]);
    for message in [errors, of_csv] {
        assert!(
            !message.is_empty()
                && !message.contains(&BCRYPT[30..])
                && !message.contains(&APR1[15..]),
            "{message}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn authelias_users_keep_their_passwords_and_groups_and_stay_disabled() {
    let directory = CliTestCluster::start().await;
    let text = format!(
        "---\nusers:\n  ana:\n    displayname: \"Ana Lima\"\n    password: '{BCRYPT}'  # a comment\n    email: ana@example.org\n    \
         groups:\n      - admins\n      - no\n  007:\n    disabled: true\n    password: {BCRYPT}\n    groups: []\n...\n"
    );
    let (exit, _, errors) =
        directory.import_text("users.yml", &text.replace("    email", "   email"), &[]);
    assert!(exit == 2 && errors.contains("line 6"), "{errors}");
    let (exit, summary, errors) = directory.import_text("users.yml", &text, &[]);
    assert_eq!((exit, counts(&summary)), (0, [2, 0, 0, 0]), "{errors}");
    assert_eq!(directory.lookup("ana")["full_name"], "Ana Lima");
    assert_eq!(directory.groups_of("ana"), ["admins", "no"]);
    assert_eq!(
        ["ana", "007"].map(|name| directory.accepts_password(name)),
        [true, false]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn users_of_auth0_and_okta_keep_their_subjects_and_stay_blocked() {
    let directory = CliTestCluster::start().await;
    let auth0 = [
        json!({"_id": {"$oid": "a1"}, "tenant": "t", "email": "ana@example.org", "email_verified": true, "passwordHash": BCRYPT}),
        json!({"user_id": "auth0|b2", "email": "ben@example.org", "email_verified": true, "name": "Ben", "blocked": true}),
    ];
    let okta = |id: &str, status: &str| {
        let profile = json!({"login": format!("{id}@example.org"), "firstName": "Cleo", "lastName": "Diaz", "mobilePhone": null});
        json!({"id": id, "status": status, "created": "2026-01-01T00:00:00.000Z", "profile": profile, "credentials": {"password": {}}})
    };
    for text in [
        format!("{}\n{}\n", auth0[0], auth0[1]),
        format!(
            "{:#}",
            json!([okta("00u1", "ACTIVE"), okta("00u2", "DEPROVISIONED")])
        ),
    ] {
        let (exit, summary, errors) = directory.import_text("users.json", &text, &[]);
        assert_eq!((exit, counts(&summary)), (0, [2, 0, 0, 0]), "{errors}");
    }
    assert!(directory.accepts_password("ana@example.org"));
    let with_factor = json!({"user_id": "auth0|d4", "username": "dora", "email_verified": true, "multifactor": ["guardian"], "passwordHash": BCRYPT});
    assert_eq!(
        directory
            .import_text("dora.jsonl", &format!("{with_factor}\n"), &[])
            .0,
        7
    );
    assert!(!directory.accepts_password("dora"));
    for (name, subject, is_disabled) in [
        ("ana", "auth0|a1", false),
        ("ben", "auth0|b2", true),
        ("00u1", "00u1", false),
        ("00u2", "00u2", true),
    ] {
        let user = directory.lookup(&format!("{name}@example.org"));
        assert_eq!(user["attributes"]["former_subject"], subject);
        assert_eq!(user["disabled"], is_disabled, "{name}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hash_of_auth0_goes_only_to_the_user_with_its_id_and_needs_the_lost_factor() {
    let directory = CliTestCluster::start().await;
    directory.set_up_sso();
    let user = |id: &str, name: &str| json!({"user_id": id, "email": format!("{name}@example.org"), "email_verified": true});
    let mut users = [
        user("google-oauth2|1", "ana"),
        user("auth0|b", "ben"),
        user("auth0|c", "cleo"),
    ];
    users[1]["multifactor"] = json!(["guardian"]);
    users[2]["phone_verified"] = json!(true);
    users[2]["app_metadata"] = json!({"plan": "free"});
    let hashes = [("a", "ana"), ("b", "ben"), ("c", "cleo")].map(|(id, name)| {
        json!({"_ID": {"$oid": id}, "connection": "people", "email": format!("{name}@example.org"), "email_verified": true, "passwordHash": BCRYPT})
    });
    directory.import_text(
        "users.json",
        &users.map(|user| format!("{user}\n")).concat(),
        &[],
    );
    let (_, summary, errors) = directory.import_text(
        "hashes.json",
        &hashes.map(|hash| format!("{hash}\n")).concat(),
        &["--update"],
    );
    assert_eq!(counts(&summary), [0, 2, 0, 1], "{errors}");
    for (name, gets_in) in [("ana", false), ("ben", false), ("cleo", true)] {
        assert_eq!(
            directory.accepts_password(&format!("{name}@example.org")),
            gets_in,
            "{name}"
        );
    }
    assert_eq!(
        directory.lookup("ana@example.org")["attributes"]["former_subject"],
        "google-oauth2|1"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_seed_in_a_column_is_asked_for_at_the_login() {
    let directory = CliTestCluster::start().await;
    directory.set_up_sso();
    let text = format!(
        "login_name,password_hash,totp_seed\nana,{BCRYPT},JBSWY3DPEHPK3PXP\nben,{BCRYPT},\ncleo,{BCRYPT},JBSWY3DP-1\n"
    );
    let (exit, summary, errors) = directory.import_text("seeds.csv", &text, &[]);
    assert_eq!((exit, counts(&summary)), (7, [2, 0, 0, 1]), "{errors}");
    assert!(!errors.contains("JBSWY3DP"), "{errors}");
    for (name, gets_in) in [("ana", false), ("ben", true), ("cleo", false)] {
        assert_eq!(directory.password_suffices(name).await, gets_in, "{name}");
    }
}
