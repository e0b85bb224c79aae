//! Tests of second factors with real servers: `quorid mfa`, files of accounts, and backups.

mod browser;
mod cluster_secret;
mod requirements;
mod secrecy;

use serde_json::{Value, json};

use crate::directory::{CliTestCluster, testbed};

/// Runs a `quorid` command with `--output json`, and returns the JSON object that it prints.
fn json_of(directory: &CliTestCluster, arguments: &[&str]) -> Value {
    let text = directory.succeed(&[arguments, &["--output", "json"]].concat());
    serde_json::from_str(&text).expect("JSON")
}

#[tokio::test(flavor = "multi_thread")]
async fn factors_are_listed_reset_and_named_in_the_history() {
    let directory = CliTestCluster::start().await;
    directory.set_up_sso();
    directory.add_user_with_totp("ana").await;
    let listed = json_of(&directory, &["mfa", "list", "ana"]);
    assert_eq!(listed["methods"][0]["kind"], "totp");
    assert_eq!(listed["recovery_codes_left"], 10);
    let text = directory.succeed(&["mfa", "list", "ana"]);
    assert!(text.contains("10 left") && text.contains("totp"), "{text}");
    let without = ["get", "users", "--where", "not second_factors=*"];
    assert_eq!(directory.succeed(&without), "");

    let planned = directory.succeed(&["mfa", "reset", "ana", "--dry-run"]);
    assert_eq!(planned, "would reset MFA for ana\n");
    assert_eq!(directory.succeed(&without), "");
    let output = directory.run(&["mfa", "reset", "ana", "--output", "json"]);
    let reset: Value = serde_json::from_slice(&output.stdout).expect("JSON");
    assert_eq!([&reset["had_methods"], &reset["email_sent"]], [true, false]);
    assert_eq!(reset["email_error"], "no mail server is configured");
    let warning = String::from_utf8_lossy(&output.stderr);
    assert!(warning.contains("tell ana about the reset"), "{warning}");
    assert_eq!(directory.succeed(&without), "ana\n");
    let again = directory.succeed(&["mfa", "reset", "ana"]);
    assert_eq!(again, "ana has no MFA methods\n");
    let missing = directory.refuse(&["mfa", "list", "nobody"]);
    assert_eq!(missing, (Some(3), "ACCOUNT_NOT_FOUND".to_owned()));

    let history = directory.succeed(&["history", "ana"]);
    for line in [
        "authenticator app added",
        "recovery codes created",
        "authenticator app removed",
        "recovery codes revoked",
    ] {
        assert_eq!(history.matches(line).count(), 1, "{line}: {history}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn exports_leave_second_factors_out_and_imports_ignore_them() {
    let directory = CliTestCluster::start().await;
    directory.set_up_sso();
    directory.add_user_with_totp("ana").await;
    let factors = |name| directory.lookup(name)["attributes"]["second_factors"].clone();
    assert_eq!(factors("ana"), json!(["totp"]));
    for format in ["csv", "jsonl", "ldif"] {
        let text = directory.succeed(&["export", "--format", format]);
        let has_factors = text.contains("totp") || text.contains("factors");
        assert!(text.contains("Ana Lima") && !has_factors, "{text}");
    }

    for (file, content) in [
        (
            "ben.csv",
            "login_name,real_name,second_factors\nNAME,Ben,passkey\n",
        ),
        (
            "eve.jsonl",
            r#"{"login_name":"NAME","real_name":"Eve","second_factors":"passkey"}"#,
        ),
        (
            "ida.jsonl",
            r#"{"login_name":"NAME","real_name":"Ida","attributes":{"second_factors":["passkey"]}}"#,
        ),
        (
            "joe.ldif",
            "dn: uid=NAME,ou=people,dc=example,dc=org\nobjectClass: inetOrgPerson\nuid: NAME\ncn: Joe\n\
             second-factors: passkey\n",
        ),
    ] {
        let name = &file[..3];
        let new = directory.write_file(file, &content.replace("NAME", name));
        let imported = directory.run(&["import", &new]);
        let notes = String::from_utf8_lossy(&imported.stderr);
        assert!(imported.status.success(), "{file}: {notes}");
        assert_eq!(
            notes.contains("only a backup"),
            file.ends_with("ldif"),
            "{notes}"
        );
        assert_eq!(factors(name), Value::Null, "{file}");

        let existing = directory.write_file(file, &content.replace("NAME", "ana"));
        let summary = json_of(&directory, &["import", &existing, "--update"]);
        assert_eq!(summary["updated"], 1, "{file}");
        assert_eq!(factors("ana"), json!(["totp"]), "{file}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn setting_up_single_sign_on_warns_of_open_access() {
    let cluster = testbed().servers(1).setting("access", "open");
    let cluster = cluster.start().await.expect("a cluster");
    let output = CliTestCluster { cluster }.run(&["sso", "init", "https://id.example.org"]);
    let warnings = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success() && warnings.contains("has open access"),
        "{warnings}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_email_is_logged_with_account_and_reason() {
    // A socket that does not listen keeps its port, and refuses connections.
    let socket = tokio::net::TcpSocket::new_v4().expect("a socket");
    socket.bind(([127, 0, 0, 1], 0).into()).expect("a port");
    let address = socket.local_addr().expect("an address").to_string();
    let cluster = testbed()
        .servers(1)
        .setting("mail.server", address)
        .setting("mail.from", "id@example.org");
    let directory = CliTestCluster {
        cluster: cluster.start().await.expect("a cluster"),
    };
    directory.set_up_sso();
    directory.add_user_with_totp("ana").await;
    directory.succeed(&["modify", "ana", "--set", "mail=ana@example.org"]);
    directory.succeed(&["mfa", "reset", "ana"]);

    let log = std::fs::read_to_string(directory.file("s1.log")).expect("a log");
    let mut events = log
        .lines()
        .filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let failed = events
        .find(|event| event["event"] == "mail_failed")
        .expect("logged");
    let message = failed["message"].as_str().expect("a message");
    assert!(
        message.contains("\"ana\"") && message.contains("refused"),
        "{message}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn logins_are_listed_and_counted() {
    let directory = CliTestCluster::start().await;
    directory.set_up_sso();
    directory.add_user_with_totp("ana").await;
    let listed = json_of(&directory, &["logins", "ana"]);
    let login = &listed["logins"][0];
    let shown = [&login["interface"], &login["method"], &login["failure"]];
    assert_eq!(json!(shown), json!(["web", "password", null]));
    let text = directory.succeed(&["logins", "ana"]);
    assert!(
        text.contains(" ok ") && text.contains("127.0.0.1"),
        "{text}"
    );
    let counted = json_of(&directory, &["logins"]);
    let hours = counted["hours"].as_array().expect("a list").iter();
    assert_eq!(hours.filter(|hour| hour["succeeded"] == 1).count(), 1);
    let missing = directory.refuse(&["logins", "nobody"]);
    assert_eq!(missing, (Some(3), "ACCOUNT_NOT_FOUND".to_owned()));
}
