//! Tests of `quorid migrate keycloak`, with a small export in Keycloak's form.

mod apps;
mod browser_apps;
mod export;
mod later_runs;
mod logins;
mod model;
mod sequences;

use quorid_test_support::browser::{PASSWORD, between};
use serde_json::{Value, json};

use self::export::{realm, user, users};
use crate::{directory::CliTestCluster, import::counts};

/// Exit code of a migration whose report is not empty.
const PARTLY: i32 = 7;

struct Ended {
    exit: i32,
    summary: Value,
    /// Standard output and standard error.
    text: String,
}

impl CliTestCluster {
    async fn with_sso() -> Self {
        let directory = Self::start().await;
        directory.set_up_sso();
        directory
    }

    /// Writes a directory as `kc.sh export` does, and migrates it.
    fn migrate_realm(&self, realm: &Value, users: &[Value], options: &[&str]) -> Ended {
        std::fs::create_dir_all(self.file("export")).expect("a directory");
        self.write_file("export/office-realm.json", &format!("{realm:#}"));
        let users = json!({"realm": "office", "users": users});
        self.write_file("export/office-users-0.json", &format!("{users:#}"));
        self.migrate_path("export", options)
    }

    fn migrate_path(&self, name: &str, options: &[&str]) -> Ended {
        let mut command = self.admin(&["migrate", "keycloak", "--output", "json"]);
        let ended = command.arg(self.file(name)).args(options).output();
        let ended = ended.expect("the command runs");
        let [stdout, stderr] =
            [&ended.stdout, &ended.stderr].map(|output| String::from_utf8_lossy(output));
        let last = stdout.lines().last().unwrap_or_default();
        Ended {
            exit: ended.status.code().expect("an exit code"),
            summary: serde_json::from_str(last).unwrap_or_default(),
            text: format!("{stdout}{stderr}"),
        }
    }

    /// Runs the command that follows a part of a report, as it is printed.
    fn follow_advice(&self, report: &str, part: &str) {
        let advice = between(report, part, "\n").split_once("quorid ");
        let (_, advice) = advice.expect("a command");
        self.succeed(
            &advice
                .trim_end_matches("\"}")
                .split(' ')
                .collect::<Vec<_>>(),
        );
    }

    /// All changes of the directory so far.
    pub(crate) fn all_changes(&self) -> String {
        self.succeed(&["changes", "--since", "0", "--output", "json"])
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_report_names_all_that_is_left_out_and_a_dry_run_changes_nothing() {
    let directory = CliTestCluster::with_sso().await;
    let (mut realm, mut users) = (realm(), users());
    realm["smtpServer"] =
        json!({"host": "mail.example.org", "password": "secret of the mail server"});
    realm["clients"].as_array_mut().expect("a list").extend([
        json!({"clientId": "https://sp.example.org", "protocol": "saml"}),
        json!({"clientId": "shop", "secret": "**********", "redirectUris": ["https://shop.example.org/*"]}),
    ]);
    users[0]["credentials"][1]["credentialData"] =
        json!(r#"{"subType":"totp","digits":8,"period":30}"#);
    users[1]["requiredActions"] = json!(["UPDATE_PASSWORD"]);
    users[1]["federatedIdentities"] = json!([{"identityProvider": "facebook", "userId": "7"}]);
    users[2]["credentials"] = json!([{"type": "password", "value": "${PASSWORD_OF_CLEO}"}]);
    let before = directory.all_changes();
    for options in [&["--dry-run"][..], &[]] {
        assert_eq!(directory.all_changes(), before);
        let Ended {
            exit,
            summary,
            text,
        } = directory.migrate_realm(&realm, &users, options);
        assert_eq!((exit, counts(&summary)), (PARTLY, [3, 0, 0, 0]), "{text}");
        for part in [
            "`smtpServer` is left out",
            "uses SAML, and needs Quorid's metadata",
            "`shop` needs a new secret",
            "needs exact URIs instead of `https://shop.example.org/*`",
            "loses an MFA method (an authenticator app)",
            "it is temporary",
            "the export does not include it",
            "the link to `facebook`",
        ] {
            assert!(text.contains(part), "{part}: {text}");
        }
        for secret in [
            "of the mail server",
            export::CLIENT_SECRET,
            export::SEED,
            "pbkdf2",
        ] {
            assert!(!text.contains(secret), "{secret}: {text}");
        }
    }
    // A run that is interrupted must not leave the password without the group.
    let changes = directory.all_changes();
    let position = |part: &str| {
        changes
            .lines()
            .position(|line| line.contains(part) && line.contains("\"ana\""))
    };
    let (joined, completed) = (
        position("needs a second factor"),
        position("migrated_state"),
    );
    assert!(joined.is_some() && joined < completed, "{changes}");
    let login = directory.run_as("ana", PASSWORD, &["lookup", "ana"]);
    let refusal = String::from_utf8_lossy(&login.stderr);
    assert!(refusal.contains("requires MFA"), "{refusal}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_run_takes_what_has_changed_there_and_keeps_what_has_changed_here() {
    let directory = CliTestCluster::with_sso().await;
    let (realm, mut users) = (realm(), users());
    directory.migrate_realm(&realm, &users, &[]);
    directory.succeed(&["disable", "ben"]);
    let app: Value =
        serde_json::from_str(&directory.succeed(&["app", "show", "other", "--output", "json"]))
            .expect("JSON");
    directory.succeed(&["app", "secret", "other"]);
    directory.succeed(&[
        "app",
        "secret",
        "other",
        "--revoke",
        app["secrets"][0]["id"].as_str().expect("an id"),
    ]);
    let before = directory.all_changes();
    let again = directory.migrate_realm(&realm, &users, &[]);
    assert_eq!(
        (again.exit, counts(&again.summary)),
        (0, [0, 0, 3, 0]),
        "{}",
        again.text
    );
    assert_eq!(directory.all_changes(), before);

    let id = directory.lookup("ana")["id"].clone();
    users[0]["username"] = json!("ana.lima");
    users[0]["groups"] = json!([]);
    users[0]["clientRoles"] = json!({});
    users[1]["lastName"] = json!("Okri");
    users[2] = user("dora", 4);
    let third = directory.migrate_realm(&realm, &users, &[]);
    assert_eq!(
        (third.exit, counts(&third.summary)),
        (0, [1, 2, 0, 0]),
        "{}",
        third.text
    );
    assert!(!directory.password_suffices("cleo").await);
    let [ana, ben] = ["ana.lima", "ben"].map(|name| directory.lookup(name));
    assert_eq!((&ana["id"], &ana["groups"]), (&id, &json!([])));
    assert_eq!(ben["attributes"]["family_name"], "Okri");
    assert_eq!(ben["disabled"], true);

    directory.succeed(&["create", "local", "Local Person"]);
    let last = directory.migrate_realm(&realm, &users, &["--delete"]);
    assert_eq!(last.exit, 0, "{}", last.text);
    assert_eq!(directory.refuse(&["lookup", "cleo"]).1, "ACCOUNT_NOT_FOUND");
    assert_eq!(directory.lookup("local")["username"], "local");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bad_export_is_refused_before_the_first_change() {
    let directory = CliTestCluster::with_sso().await;
    let before = directory.all_changes();
    let with = |change: &dyn Fn(&mut Value)| {
        let mut realm = realm();
        realm["users"] = json!(users());
        change(&mut realm);
        format!("{realm:#}")
    };
    let whole = with(&|_| ());
    let other = with(&|export| export["realm"] = json!("shop"));
    for (text, parts) in [
        (
            whole[..whole.len() - 200].to_owned(),
            ["realm.json", "line"],
        ),
        (format!("[{whole},{other}]"), ["office, shop", "--realm"]),
        ("login_name\nana\n".to_owned(), ["realm.json", "line 1"]),
    ] {
        directory.write_file("realm.json", &text);
        let Ended { exit, text, .. } = directory.migrate_path("realm.json", &[]);
        assert!(
            exit == 2 && parts.iter().all(|part| text.contains(part)),
            "{parts:?}: {exit} {text}"
        );
    }
    assert_eq!(directory.all_changes(), before);

    let windows = format!("\u{feff}{}", whole.replace('\n', "\r\n"));
    let utf16: Vec<_> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    std::fs::write(directory.file("realm.json"), utf16).expect("written");
    let ended = directory.migrate_path("realm.json", &[]);
    assert_eq!(
        (ended.exit, counts(&ended.summary)),
        (0, [3, 0, 0, 0]),
        "{}",
        ended.text
    );
    assert_eq!(directory.lookup("ana")["full_name"], "Ana Gonçalves");
}
