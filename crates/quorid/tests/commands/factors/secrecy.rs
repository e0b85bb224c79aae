//! Tests that no file of a server has the secrets of second factors, and what a restored backup
//! keeps of the factors.
#![allow(
    deprecated,
    reason = "the age library deprecates its X25519 keys, which people still use"
)]

use std::{
    fs,
    path::Path,
    time::{Duration, Instant, SystemTime},
};

use age::secrecy::ExposeSecret as _;
use memchr::memmem;
use quorid_api::NewGroup;
use quorid_factors::RecoveryCode;
use quorid_lab::testbed::Testbed;
use quorid_service::SecondFactorError;
use quorid_test_support::browser::EnrolledTotpApp;
use uuid::Uuid;

use crate::directory::{CliTestCluster, testbed};

const PATIENCE: Duration = Duration::from_secs(90);

/// Returns the seed and the recovery codes of an authenticator app, as raw bytes and in each form
/// of text.
fn secrets(app: &EnrolledTotpApp) -> Vec<Vec<u8>> {
    let mut crockford = data_encoding::Specification::new();
    crockford
        .symbols
        .push_str("0123456789abcdefghjkmnpqrstvwxyz");
    let crockford = crockford.encoding().expect("an alphabet");
    let mut secrets = vec![app.seed.expose().to_vec()];
    for code in &app.recovery_codes {
        let raw = crockford
            .decode(code.replace('-', "").as_bytes())
            .expect("a code");
        let again = RecoveryCode::new(raw.clone().try_into().expect("10 bytes"));
        assert_eq!(*again.text(), *code, "these are the bytes of the code");
        secrets.push(raw);
    }
    for shown in app.recovery_codes.iter().chain([&*app.seed.text()]) {
        for text in [shown.clone(), shown.replace([' ', '-'], "")] {
            secrets.extend([text.to_lowercase().into(), text.to_uppercase().into()]);
        }
    }
    secrets
}

/// Returns the content of a file, or that of all files below a directory.
fn content(path: &Path) -> Vec<u8> {
    if !path.is_dir() {
        return fs::read(path).expect("a file");
    }
    let entries = fs::read_dir(path).expect("a directory");
    let contents = entries.map(|entry| content(&entry.expect("an entry").path()));
    contents.collect::<Vec<_>>().concat()
}

/// Starts a server that was down, after the others have cut their logs. It then gets its state as a
/// snapshot.
async fn start_from_snapshot(cluster: &mut Testbed, server: usize) {
    let admin = cluster.admin().expect("a client");
    let deadline = Instant::now() + PATIENCE;
    let mut needed = None;
    for number in 0.. {
        let group = NewGroup {
            group_name: format!("group {number}"),
            ..NewGroup::default()
        };
        admin.create_group(group).await.expect("created");
        let needed = *needed.get_or_insert(admin.session_revision());
        let statuses = cluster.statuses().await;
        if statuses
            .iter()
            .all(|(_, status)| status.purged_index > needed)
        {
            break;
        }
        assert!(Instant::now() < deadline, "the logs are never cut");
    }
    let since = SystemTime::now();
    cluster.start(server).await.expect("started");
    let installed = cluster.wait_event(since, PATIENCE, |event| {
        event.server == server && event.is("snapshot_installed")
    });
    installed.await.expect("a snapshot");
}

#[tokio::test(flavor = "multi_thread")]
async fn no_seed_or_recovery_code_is_in_the_log_the_state_a_snapshot_or_a_backup() {
    let cluster = testbed()
        .setting("log_keep_entries", 50)
        .setting("snapshot_after_entries", 50);
    let cluster = cluster.start().await.expect("a cluster");
    let mut directory = CliTestCluster { cluster };
    directory.cluster.stop(2).await.expect("stopped");
    directory
        .cluster
        .wait_ready(PATIENCE)
        .await
        .expect("a leader");
    directory.set_up_sso();
    let app = directory.add_user_with_totp("ana").await;
    assert_eq!(app.recovery_codes.len(), 10);
    for code in [&app.next_code(), &app.recovery_codes[0]] {
        directory
            .log_in_with_code("ana", code)
            .await
            .expect("logged in");
    }
    let id = directory.lookup("ana")["id"].as_str().map(Uuid::parse_str);
    let unused = RecoveryCode::parse(&app.recovery_codes[1]).expect("a code");
    let digest = unused.digest(id.expect("an id").expect("a UUID").as_bytes());

    let log = content(&directory.file("s1/log"));
    let backup = directory.run(&["backup", "-", "--unencrypted"]).stdout;
    start_from_snapshot(&mut directory.cluster, 2).await;
    directory.cluster.stop_all().await.expect("stopped");

    let secrets = secrets(&app);
    let messages = content(directory.cluster.log(0));
    for (place, bytes, known) in [
        ("log", log, &digest[..]),
        ("state", content(&directory.file("s1/state.redb")), &digest),
        (
            "installed snapshot",
            content(&directory.file("s3/state.redb")),
            &digest,
        ),
        ("data directory", content(&directory.file("s2")), &digest),
        (
            "backup",
            zstd::decode_all(&*backup).expect("a backup"),
            &digest,
        ),
        ("server's messages", messages, b"s1"),
    ] {
        let has = |value: &[u8]| memmem::find(&bytes, value).is_some();
        assert!(has(known), "the search finds nothing in the {place}");
        let found = secrets.iter().position(|secret| has(secret));
        assert_eq!(found, None, "a secret is in the {place}");
    }
}

/// Replaces the only server of a test cluster by one that is restored from a backup.
pub(super) async fn restore(directory: &mut CliTestCluster, backup: &[&str]) {
    directory.cluster.stop(0).await.expect("stopped");
    fs::remove_dir_all(directory.file("s1")).expect("removed");
    let config = directory.file("s1.toml").to_string_lossy().into_owned();
    directory.succeed(&[&["restore", "--server-config", &config], backup].concat());
    directory.cluster.start(0).await.expect("started");
    directory.cluster.wait_ready(PATIENCE).await.expect("ready");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_authenticator_app_survives_only_an_encrypted_backup_and_recovery_codes_survive_any() {
    let mut directory = CliTestCluster::start().await;
    directory.set_up_sso();
    let app = directory.add_user_with_totp("ana").await;
    let identity = age::x25519::Identity::generate();
    let key = directory.write_file("key.txt", identity.to_string().expose_secret());
    let path = |name| directory.file(name).to_string_lossy().into_owned();
    let (encrypted, plain) = (path("encrypted.backup"), path("plain.backup"));
    directory.succeed(&[
        "backup",
        &encrypted,
        "--recipient",
        &identity.to_public().to_string(),
    ]);
    directory.succeed(&["backup", &plain, "--unencrypted"]);

    restore(&mut directory, &[&encrypted, "--identity", &key]).await;
    for code in [&app.next_code(), &app.recovery_codes[0]] {
        directory
            .log_in_with_code("ana", code)
            .await
            .expect("logged in");
    }

    restore(&mut directory, &[&plain]).await;
    directory.succeed(&["sso", "rekey", "--yes"]);
    let refused = directory.log_in_with_code("ana", &app.next_code()).await;
    let page = refused.expect_err("the seed is lost").to_lowercase();
    assert!(
        page.contains(&SecondFactorError::SeedLost.to_string()),
        "{page}"
    );
    let recovered = directory
        .log_in_with_code("ana", &app.recovery_codes[0])
        .await;
    recovered.expect("logged in");
}
