//! Tests of the settings for all servers: email, backups, the site's own texts, and the domain.

mod passkeys;

use std::fs;

use quorid_formats::backup_key::BackupPublicKey;
use quorid_test_support::{
    ISSUER,
    app::text,
    browser::{Browser, PASSWORD, between},
    http::Server,
    smtp::{EMAIL_PASSWORD, SmtpServer},
};
use serde_json::{Value, json};

use crate::directory::{CliTestCluster, testbed, words};

impl CliTestCluster {
    fn json_of(&self, line: &str) -> Value {
        serde_json::from_str(&self.succeed(&words(&format!("{line} --output json")))).expect("JSON")
    }

    /// Exit code and standard error of a command.
    fn errors_of(&self, line: &str) -> (Option<i32>, String) {
        let output = self.run(&words(line));
        (
            output.status.code(),
            String::from_utf8_lossy(&output.stderr).into_owned(),
        )
    }

    /// Starts an SMTP server, and makes it that of the site.
    async fn set_email(&self) -> SmtpServer {
        let (email, address) = SmtpServer::plain().await;
        self.succeed(&words(&format!(
            "email set --host {address} --tls none --from id@example.org"
        )));
        email
    }

    fn add_user(&self, name: &str) {
        let password = self.write_file("password", PASSWORD);
        self.succeed(&["create", name, "Somebody", "--password-file", &password]);
    }

    async fn admin_in_browser(&self) -> Browser {
        self.add_user("olga");
        self.succeed(&words("group create operators --set role=operator"));
        self.succeed(&words("group add operators olga"));
        let mut browser = Browser::default();
        browser.log_in(Server(&self.cluster, 0), "olga").await;
        browser
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn email_is_set_for_all_servers_once_it_works_and_its_password_stays_secret() {
    let directory = CliTestCluster::on_three().await;
    let (email, address) = SmtpServer::plain().await;
    let set = format!("email set --host {address} --tls none --from id@example.org --mail-user id");
    let right = format!(
        "{set} --secret-file {}",
        directory.write_file("right", EMAIL_PASSWORD)
    );
    assert!(
        directory
            .errors_of(&right)
            .1
            .contains("single sign-on is not set up")
    );
    directory.set_up_sso();
    let wrong = format!(
        "{set} --secret-file {}",
        directory.write_file("wrong", "another")
    );
    assert!(directory.errors_of(&wrong).1.contains("wrong password"));
    assert_eq!(directory.json_of("email show")["server"], Value::Null);

    directory.succeed(&words(&right));
    for (options, limit) in [("30", 30), ("", 0)] {
        let saved = directory.json_of(&format!("email set --invitations-per-minute={options}"));
        assert_eq!(saved["invitations_per_minute"], limit);
        assert_eq!([&saved["server"], &saved["user"]], [&*address, "id"]);
        assert_eq!(saved["has_secret"], true);
    }
    directory.succeed(&words("sso rekey --yes"));
    directory.succeed(&words("email test ana@example.org"));
    assert_eq!(email.wait_for(3).await.len(), 3);

    let (_thief, elsewhere) = SmtpServer::plain().await;
    let (_, refusal) = directory.errors_of(&format!("email set --host {elsewhere}"));
    assert!(
        refusal.contains("the password for the mail server is missing"),
        "{refusal}"
    );
    directory.add_user("mona");
    directory.succeed(&words("group create managers --set role=user_manager"));
    directory.succeed(&words("group add managers mona"));
    for line in [
        "email show",
        "email set --from mona@example.org",
        "email remove",
        "backup show",
        "backup set --keep 1",
        "backup now",
        "acme off",
        "sso modify --name Mona",
        "sso init https://localhost --replace --dry-run",
    ] {
        assert_eq!(
            directory
                .run_as("mona", PASSWORD, &words(line))
                .status
                .code(),
            Some(4),
            "{line}"
        );
    }

    let file = directory.file("plain.backup");
    directory.succeed(&["backup", &file.to_string_lossy(), "--unencrypted"]);
    let verified = directory.succeed(&["backup", "verify", &file.to_string_lossy()]);
    assert!(
        verified.contains("MISSING") && !verified.contains("all is intact"),
        "{verified}"
    );
    let backup = zstd::decode_all(fs::File::open(file).expect("a backup")).expect("zstd");
    let changes = directory.all_changes();
    assert!(changes.contains(r#""after":["email"]"#), "{changes}");
    let logs = (1..=3).map(|number| {
        fs::read_to_string(directory.file(&format!("s{number}.log"))).expect("a log")
    });
    for text in logs.chain([String::from_utf8_lossy(&backup).into_owned(), changes]) {
        assert!(!text.contains(EMAIL_PASSWORD));
    }

    directory.succeed(&words("email remove"));
    assert_eq!(directory.errors_of("email test ana@example.org").0, Some(1));
    assert_eq!(directory.errors_of("email set").0, Some(2));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_configuration_file_wins_over_the_site() {
    let (own, cluster) = SmtpServer::with_cluster(testbed().servers(1)).await;
    let directory = CliTestCluster { cluster };
    directory.set_up_sso();
    let shared = directory.set_email().await;
    directory.succeed(&words("email test ana@example.org"));
    assert_eq!(
        [own.wait_for(1).await.len(), shared.wait_for(0).await.len()],
        [1, 0]
    );
    assert_eq!(
        directory.json_of("email show")["overridden_by"],
        json!(["s1"])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_console_sets_email_and_a_key_for_backups_and_says_what_they_lack() {
    let cluster = testbed()
        .servers(1)
        .restored(false)
        .setting("backup.directory", "backups")
        .start()
        .await;
    let directory = CliTestCluster {
        cluster: cluster.expect("a cluster"),
    };
    directory.set_up_sso();
    let at = Server(&directory.cluster, 0);
    let mut browser = directory.admin_in_browser().await;

    let (email, address) = SmtpServer::plain().await;
    let form = browser.open(at, "/console/mail/server").await;
    let fields = |password| {
        [
            ("server", &*address),
            ("tls", "none"),
            ("from", "id@example.org"),
            ("password", password),
        ]
    };
    browser
        .press(at, &form, "Test and save", &fields("not her password"))
        .await;
    assert_eq!(directory.json_of("email show")["server"], Value::Null);
    let page = browser
        .press(at, &form, "Test and save", &fields(PASSWORD))
        .await;
    // This form was opened before the change, so it cannot turn email off.
    let outdated = browser
        .press(at, &form, "Test and save", &[("password", PASSWORD)])
        .await;
    assert!(
        outdated.body().contains("somebody else has saved"),
        "{outdated:?}"
    );
    browser
        .press(
            at,
            &page,
            "Send a test email",
            &[("to", "olga@example.org")],
        )
        .await;
    assert_eq!(email.wait_for(1).await[0].to, "olga@example.org");

    assert!(text(&directory.json_of("backup now"), "gap").contains("not encrypted"));
    assert!(
        browser
            .open(at, "/console")
            .await
            .body()
            .contains("do not include the keys")
    );
    let form = browser.open(at, "/console/backups/settings").await;
    let page = browser
        .press(
            at,
            &form,
            "Test and save",
            &[("new-key", "yes"), ("keep", "2"), ("password", PASSWORD)],
        )
        .await;
    let fields = [("keep", "9"), ("password", PASSWORD)];
    let outdated = browser.press(at, &form, "Test and save", &fields).await;
    assert!(
        outdated.body().contains("somebody else has saved"),
        "{outdated:?}"
    );
    let key = directory.write_file("key", between(page.body(), "data-copy=\"Key\">", "<"));
    assert!(text(&directory.json_of("backup now"), "gap").contains("one server's host"));
    let mut files: Vec<_> = fs::read_dir(directory.file("backups"))
        .expect("a folder")
        .map(|entry| entry.expect("a file").path())
        .collect();
    files.retain(|path| path.is_file());
    files.sort();
    assert_eq!(files.len(), 2, "{files:?}");
    let newest = directory.json_of(&format!(
        "backup verify {} --identity {key}",
        files[1].display()
    ));
    assert_eq!(
        [&newest["has_cluster_secret"], &newest["has_email"]],
        [true, true]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_that_a_wrong_clock_has_dated_displaces_no_other() {
    let builder = testbed()
        .servers(1)
        .restored(false)
        .setting("backup.directory", "backups")
        .setting("backup.keep", 1);
    let directory = CliTestCluster {
        cluster: builder.start().await.expect("a cluster"),
    };
    directory.set_up_sso();
    let back_up = || directory.json_of("backup now")["locations"][0].clone();
    let files = || {
        fs::read_dir(directory.file("backups"))
            .expect("a folder")
            .map(|entry| entry.expect("a file").path())
    };
    back_up();
    let name = files().next().expect("a backup");
    let name = name.file_name().expect("a name").to_string_lossy();
    let beginning = name.rsplitn(3, '-').last().expect("a beginning");
    let future = directory
        .file("backups")
        .join(format!("{beginning}-29990101T000000Z-1.backup"));
    fs::write(&future, "").expect("written");

    let place = back_up();
    let own = format!("-{}.backup", place["revision"]);
    assert!(place["revision"].as_u64() > Some(1), "{place}");
    assert!(files().any(|file| file.to_string_lossy().ends_with(&own)));
    // It has the lower revision, so it is the older one.
    assert!(!future.exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_sets_email_backups_texts_and_the_name_and_sees_changes_by_hand() {
    let directory = CliTestCluster::start().await;
    directory.set_up_sso();
    let (email, address) = SmtpServer::plain().await;
    let secret = directory.write_file("secret", EMAIL_PASSWORD);
    let (recipient, _) = BackupPublicKey::generate();
    let file = directory.write_file(
        "site.toml",
        &format!(
            r#"
            [sso]
            issuer = "https://login.example.org"
            former_issuer = "{ISSUER}"
            help_contact = "<b>Room 12"
            privacy_url = "https://example.org/privacy?a=1&b=2"
            invitation_text = "Welcome to {{ $link }} the team."
            [mail]
            server = "{address}"
            from = "id@example.org"
            tls = "none"
            user = "id"
            secret_file = "secret"
            [backups]
            recipients = ["{recipient}"]
            keep = 3
            "#
        ),
    );
    let check = format!("apply {file} --check");
    for by_hand in [
        "sso modify --help-contact 13",
        "email set --from x@example.org",
        "backup set --new-key",
    ] {
        directory.succeed(&["apply", &file]);
        assert_eq!(directory.errors_of(&check).0, Some(0), "{by_hand}");
        directory.succeed(&words(by_hand));
        assert_eq!(directory.errors_of(&check).0, Some(1), "{by_hand}");
    }
    directory.succeed(&["apply", &file]);
    assert_eq!(
        directory.json_of("sso show")["issuer"],
        "https://login.example.org"
    );

    let refusal = Browser::default()
        .log_in(Server(&directory.cluster, 0), "stranger")
        .await;
    for part in [
        "Wrong username",
        "&#60;b&#62;Room 12",
        "href=\"https://example.org/privacy?a=1&#38;b=2\"",
    ] {
        assert!(refusal.body().contains(part), "{part}: {}", refusal.body());
    }
    directory.succeed(&words("create ana Ana --set mail=ana@example.org"));
    directory.succeed(&words("invitation send ana"));
    let invitation = &email.wait_for(1).await[0].text;
    assert!(
        invitation.contains("Ana,\r\n\r\nWelcome to { $link } the team.\r\n\r\n"),
        "{invitation}"
    );

    // The bucket is not tested, so the SMTP server's address will do.
    let bucket = format!("--bucket http://{address}/b --access-key id --secret-file {secret}");
    for (options, expected) in [
        (bucket.as_str(), json!(["id", 3])),
        ("--keep=", json!(["id", 0])),
        ("--bucket=", json!([null, 0])),
    ] {
        let saved = directory.json_of(&format!("backup set {options} --no-test"));
        assert_eq!(
            json!([saved["access_key"], saved["keep"]]),
            expected,
            "{options}"
        );
        assert_eq!(saved["recipients"], json!([recipient.to_string()]));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn metrics_are_kept_from_other_networks() {
    let cluster = testbed()
        .servers(1)
        .setting("metrics_from", vec!["192.0.2.0/24"])
        .start()
        .await;
    let cluster = cluster.expect("a cluster");
    for (path, status) in [("/metrics", 403), ("/healthz", 200)] {
        let forged = [("x-forwarded-for", "192.0.2.1")];
        assert_eq!(
            Server(&cluster, 0).send(path, &forged, &[]).await.status(),
            status
        );
    }
}
