//! Test of a server whose data directory has format version 1: it refuses to start, and
//! `quorid restore` converts its data into a new cluster with all accounts.

use std::{collections::BTreeMap, fs, time::Duration};

use serde_json::Value;

use crate::directory::CliTestCluster;

const PATIENCE: Duration = Duration::from_secs(90);

/// Data files of a server with format version 1 that was shut down normally.
const FILES: [(&str, &[u8]); 2] = [
    (
        "state.redb",
        include_bytes!("../../../server/tests/format_one/state.redb.zst"),
    ),
    (
        "log/r-00_000_000_000_000_000_000.wal",
        include_bytes!("../../../server/tests/format_one/log.wal.zst"),
    ),
];
const IDENTITY: &[u8] = include_bytes!("../../../server/tests/format_one/identity.json");
/// Accounts of the server with format version 1, as the program of that version exported them.
const ACCOUNTS: &[u8] = include_bytes!("../../../server/tests/format_one/accounts.jsonl.zst");

/// Parses exported JSON lines into a map by account id. It keeps only the fields that both the old
/// and the new version export.
fn by_id(lines: &str) -> BTreeMap<String, Vec<Value>> {
    let fields = [
        "login_name",
        "real_name",
        "create_time",
        "create_address",
        "update_time",
        "update_address",
        "has_password",
        "etag",
    ];
    let account = |line| {
        let account: Value = serde_json::from_str(line).expect("JSON");
        let id = account["id"].as_str().expect("an id").to_owned();
        (id, fields.map(|field| account[field].clone()).to_vec())
    };
    lines.lines().map(account).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_data_directory_of_format_version_1_becomes_a_cluster_with_all_accounts_and_passwords() {
    let mut directory = CliTestCluster::start().await;
    directory.cluster.stop(0).await.expect("stopped");
    let data = directory.file("s1");
    fs::remove_dir_all(&data).expect("removed");
    fs::create_dir_all(data.join("log")).expect("made");
    fs::write(data.join("identity.json"), IDENTITY).expect("written");
    for (name, content) in FILES {
        let content = zstd::decode_all(content).expect("compressed");
        fs::write(data.join(name), content).expect("written");
    }

    let [data, config] = ["s1", "s1.toml"].map(|name| directory.file(name).display().to_string());
    let refused = directory.run(&["serve", "--config", &config]);
    let refused = String::from_utf8_lossy(&refused.stderr).into_owned();
    assert!(refused.contains("has format version 1"), "{refused}");
    assert!(
        refused.contains("quorid restore DATA_DIR --server-config FILE"),
        "{refused}"
    );

    let restored = directory.succeed(&[
        "restore",
        &data,
        "--server-config",
        &config,
        "--output",
        "json",
    ]);
    let restored: Value = serde_json::from_str(&restored).expect("JSON");
    assert_eq!(
        (&restored["accounts"], &restored["groups"]),
        (&302.into(), &0.into())
    );
    assert_eq!(restored["backup_revision"], 351);

    directory.cluster.start(0).await.expect("started");
    directory.cluster.wait_ready(PATIENCE).await.expect("ready");
    let expected = zstd::decode_all(ACCOUNTS).expect("compressed");
    let expected = by_id(str::from_utf8(&expected).expect("text"));
    assert_eq!(expected.len(), 302);
    assert!(by_id(&directory.succeed(&["export", "--format", "jsonl"])) == expected);
    // A successful login may replace the old password hash by one with the current cost parameters,
    // which is a change of the account.
    let password = directory.write_file("anna.pw", "correct horse battery staple\n");
    directory.succeed(&["check-password", "anna", "--password-file", &password]);
    let wrong = directory.write_file("wrong.pw", "correct horse battery stapler\n");
    let wrong = directory.run(&["check-password", "anna", "--password-file", &wrong]);
    assert!(!wrong.status.success());
    directory.succeed(&["create", "new.account", "Somebody New"]);
}
