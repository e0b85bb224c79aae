//! Tests that the backup key alone brings back admin access and the CA.

use std::{fs, path::Path};

use quorid_formats::backup_key::BackupPublicKey;
use quorid_lab::testbed::free_ports;
use quorid_net::certs::{CA_DAYS, make_ca};
use quorid_server::{backup::BackupDecryptionKeys, certificate_files::read_ca_key};
use serde_json::Value;
use tokio::time::{Duration, Instant, sleep};

use super::{
    JoiningTestServerFixture, PATIENCE, domain::Started, from_backup::operate, quorid, told,
};

fn try_to(machine: &JoiningTestServerFixture, line: &str) -> Result<String, String> {
    told(
        &quorid(&machine.dir)
            .args(line.split(' '))
            .output()
            .expect("run"),
    )
}

/// Waits until the server's file has the CA key for this backup key alone.
async fn wait_until_sealed_to(machine: &JoiningTestServerFixture, key: &Path) {
    let mut keys = BackupDecryptionKeys::default();
    keys.add_file(key).expect("a key");
    let until = Instant::now() + PATIENCE;
    while !matches!(&read_ca_key(&machine.data()).expect("readable")[..], [only] if keys.open(only).is_some())
    {
        assert!(
            Instant::now() < until,
            "the CA key is not encrypted to {key:?}"
        );
        sleep(Duration::from_millis(20)).await;
    }
}

/// Returns the result of one check of `quorid doctor`.
fn doctor_check(machine: &JoiningTestServerFixture, id: &str) -> Value {
    let doctor = quorid(&machine.dir).arg("doctor").output().expect("run");
    assert_eq!(doctor.status.code(), Some(1), "one server is not enough");
    let doctor: Value = serde_json::from_slice(&doctor.stdout).expect("JSON");
    let mut checks = doctor["checks"].as_array().expect("checks").iter();
    checks.find(|check| check["id"] == id).expect(id).clone()
}

#[test]
fn the_fix_that_doctor_prints_stores_the_ca_key_on_a_cluster_without_a_public_url() {
    let folder = tempfile::tempdir().expect("a directory");
    let machine = JoiningTestServerFixture::new(folder.path().join("first"));
    let port = free_ports(1).expect("a port")[0];
    let init = format!("init --host 127.0.0.1 --timing busy --proxy-port {port} --no-backups");
    let _started = Started::by(&machine, &init);

    let check = doctor_check(&machine, "ca_recovery");
    assert_eq!(check["status"], "warning", "{check}");
    let fix = check["fix"].as_str().expect("a fix");
    for line in fix.replace("URL", "https://id.example.org").split("; ") {
        operate(&machine, line.strip_prefix("quorid ").expect(line));
    }
    let check = doctor_check(&machine, "ca_recovery");
    assert_eq!(check["status"], "ok", "{check}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_current_backup_key_recovers_admin_access_and_a_restore_keeps_the_ca() {
    let folder = tempfile::tempdir().expect("a directory");
    let file = |name: &str| folder.path().join(name).display().to_string();
    let (old_key, new_key) = (file("old-key"), file("new-key"));
    let init = |port: u16| format!("init --host 127.0.0.1 --timing busy --proxy-port {port}");
    let ports = free_ports(2).expect("ports");
    let first = JoiningTestServerFixture::new(folder.path().join("first"));
    let started = Started::by(
        &first,
        &format!(
            "{} --url https://id.example.org --behind-proxy",
            init(ports[0])
        ),
    );
    fs::write(&old_key, started.text("backup_key")).expect("written");
    let (recipient, key) = BackupPublicKey::generate();
    fs::write(&new_key, key).expect("written");

    let remove = |key: &str| {
        try_to(
            &first,
            &format!("cert manage --remove-ca-key --identity {key}"),
        )
    };
    assert!(
        remove(&new_key)
            .expect_err("another key")
            .contains("does not decrypt")
    );
    assert!(Path::new(started.text("authority_key")).exists());
    remove(&old_key).expect("the backup key");
    assert!(!Path::new(started.text("authority_key")).exists());

    let change = format!("backup set --recipient {recipient}");
    assert!(
        try_to(&first, &change)
            .expect_err("no key")
            .contains("needs the backup key")
    );
    operate(&first, &format!("{change} --identity {old_key}"));
    wait_until_sealed_to(&first, new_key.as_ref()).await;

    fs::remove_dir_all(first.dir.with_extension("home")).expect("the admin's files are lost");
    let recover = |key: &str| {
        try_to(
            &first,
            &format!(
                "admin recover --dir {} --identity {key}",
                first.dir.display()
            ),
        )
    };
    assert!(
        recover(&old_key)
            .expect_err("the old key")
            .contains("does not decrypt")
    );
    recover(&new_key).expect("the current key");

    // `--save-ca-key` can be repeated, but changes nothing next to another cluster's CA key.
    let save_key = |dir: &str| {
        let options = format!("--force --save-ca-key --client-dir {}", file(dir));
        recover(&format!("{new_key} {options}"))
    };
    save_key("saved").expect("no key yet");
    save_key("saved").expect("the same key");
    fs::create_dir(file("other")).expect("a directory");
    let other = make_ca(&folder.path().join("other"), CA_DAYS).expect("a CA");
    let contents = || [&other.certificate, &other.key].map(|path| fs::read(path).expect("read"));
    let before = contents();
    let error = save_key("other").expect_err("another cluster's key");
    assert!(error.contains("not the CA key of this cluster"), "{error}");
    assert_eq!(contents(), before);

    for (id, expected) in [
        ("quorum", "warning"),
        ("certificates", "ok"),
        ("ca_recovery", "ok"),
    ] {
        let check = doctor_check(&first, id);
        assert_eq!(check["status"], expected, "{check}");
    }

    operate(
        &first,
        &format!("backup {} --recipient {recipient}", file("backup")),
    );
    drop(started);
    let second = JoiningTestServerFixture::new(folder.path().join("second"));
    let restore = format!(
        "{} --from-backup {} --identity {new_key}",
        init(ports[1]),
        file("backup")
    );
    let restored = Started::by(&second, &restore);
    assert!(
        restored.0["authority_key"].is_null(),
        "no file has the CA key"
    );
    let at_second = format!("--servers {}", restored.text("client_address"));
    let revocations = operate(&first, &format!("cluster revoke {at_second}"));
    assert!(
        revocations.contains("(before the restore)"),
        "{revocations}"
    );
}
