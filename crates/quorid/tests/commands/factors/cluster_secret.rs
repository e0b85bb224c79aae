//! Tests of a single server whose file of cluster secrets is damaged.

use std::{
    fs,
    os::unix::fs::PermissionsExt as _,
    time::{Duration, SystemTime},
};

use age::secrecy::ExposeSecret as _;

use super::{json_of, secrecy::restore};
use crate::directory::{CliTestCluster, words};

const PATIENCE: Duration = Duration::from_secs(90);
const FILE: &str = "s1/cluster-secrets";

fn path(directory: &CliTestCluster, name: &str) -> String {
    directory.file(name).to_string_lossy().into_owned()
}

/// Returns a recipient of backups, and the file with its private key.
fn age_key(directory: &CliTestCluster) -> (String, String) {
    let identity = age::pq::Identity::generate();
    let file = directory.write_file("key.txt", identity.to_string().expose_secret());
    (identity.to_public().to_string(), file)
}

/// Stops the server, and flips these bits in a byte of its current secret. Returns the damaged
/// content.
async fn damage(directory: &mut CliTestCluster, bits: u8) -> Vec<u8> {
    directory.cluster.stop(0).await.expect("stopped");
    let mut content = fs::read(directory.file(FILE)).expect("read");
    content[40] ^= bits;
    fs::write(directory.file(FILE), &content).expect("written");
    content
}

async fn start(directory: &mut CliTestCluster) {
    directory.cluster.start(0).await.expect("started");
    directory.cluster.wait_ready(PATIENCE).await.expect("ready");
}

fn assert_kept(directory: &CliTestCluster, number: u32, content: &[u8]) {
    let kept = directory.file(&format!("{FILE}.damaged-{number}"));
    assert_eq!(fs::read(&kept).expect("kept"), content);
    assert_eq!(
        fs::metadata(kept).expect("kept").permissions().mode() & 0o777,
        0o600
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_flipped_bit_in_the_secret_costs_no_authenticator_app() {
    let mut directory = CliTestCluster::start().await;
    directory.set_up_sso();
    let app = directory.add_user_with_totp("ana").await;
    let damaged = damage(&mut directory, 1).await;
    let data = path(&directory, "s1");
    assert_eq!(directory.run(&["check", &data]).status.code(), Some(1));
    directory.succeed(&["recover", &data, "--yes"]);
    start(&mut directory).await;
    directory.succeed(&["sso", "rekey", "--yes"]);
    assert_kept(&directory, 1, &damaged);

    let ((recipient, key), backup) = (age_key(&directory), path(&directory, "backup"));
    directory.succeed(&["backup", &backup, "--recipient", &recipient]);
    restore(&mut directory, &[&backup, "--identity", &key]).await;
    let login = directory.log_in_with_code("ana", &app.next_code()).await;
    login.expect("logged in");
}

#[tokio::test(flavor = "multi_thread")]
async fn encrypted_backups_fail_without_the_secret_and_each_advice_helps() {
    let mut directory = CliTestCluster::start().await;
    directory.set_up_sso();
    let (recipient, key) = age_key(&directory);
    let [file, folder, config, other] =
        ["backup", "backups", "s1.toml", "other"].map(|name| path(&directory, name));
    let backup = ["backup", &file, "--recipient", &recipient, "--replace"];
    let verify = ["backup", "verify", &file, "--identity", &key];
    let made = json_of(&directory, &backup);
    let id = &made["cluster_id"].as_str().expect("an id")[..8];
    let good = format!("{folder}/quorid-{id}-s1-20200101T000000Z-1.backup");
    fs::create_dir(&folder).expect("a folder");
    fs::copy(&file, &good).expect("copied");
    let settings = fs::read_to_string(&config).expect("read");
    let schedule =
        format!("[backup]\ndirectory = {folder:?}\nkeep = 1\nrecipients = [{recipient:?}]");
    fs::write(&config, format!("{settings}\n{schedule}")).expect("written");
    let first = damage(&mut directory, 0xff).await;
    start(&mut directory).await;

    let cluster = &directory.cluster;
    let ended = cluster.wait_event(SystemTime::UNIX_EPOCH, PATIENCE, |line| {
        line.is("backup_failed") || line.is("backup_made")
    });
    let message = ended.await.expect("a scheduled backup").message;
    assert!(message.contains("lack the cluster secret"), "{message}");
    assert_eq!(cluster.status(0).await.expect("a status").backups_failed, 1);
    let files = fs::read_dir(&folder).expect("a folder");
    assert_eq!(
        files
            .flatten()
            .filter(|entry| entry.path().is_file())
            .count(),
        1
    );
    assert_eq!(
        directory.refuse(&backup),
        (Some(1), "SECRET_MISSING".to_owned())
    );
    assert!(directory.succeed(&verify).contains("all is intact"));

    directory.succeed(&[&backup[..], &["--without-secret"]].concat());
    assert!(
        directory
            .succeed(&verify)
            .contains("MISSING   the cluster secret")
    );

    fs::create_dir(&other).expect("a folder");
    let source = directory.write_file("other/cluster-secrets", "damaged");
    directory.succeed(&[
        "restore",
        &good,
        "--identity",
        &key,
        "--server-config",
        &config,
        "--data-dir",
        &other,
    ]);
    assert_eq!(
        fs::read(format!("{source}.damaged-1")).expect("kept"),
        b"damaged"
    );
    let copy = directory.file("s1/cluster-secrets.copy");
    fs::copy(source, &copy).expect("copied");
    assert_eq!(json_of(&directory, &backup)["has_cluster_secret"], true);

    let saml_app =
        "app create crm --everybody --saml-entity crm --redirect-uri https://crm.example.org/acs";
    directory.succeed(&words(saml_app));
    fs::remove_file(copy).expect("removed");
    let second = damage(&mut directory, 0x0f).await;
    start(&mut directory).await;
    let warning = directory.run(&["sso", "rekey", "--yes"]).stderr;
    let warning = String::from_utf8_lossy(&warning);
    for loss in [
        "authenticator apps",
        "secrets for email",
        "no SAML app works",
    ] {
        assert!(warning.contains(loss), "{warning}");
    }
    assert_eq!(json_of(&directory, &backup)["has_cluster_secret"], true);
    assert_kept(&directory, 1, &first);
    assert_kept(&directory, 2, &second);
}
