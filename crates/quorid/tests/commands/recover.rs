//! Tests of the credentials that `quorid recover` brings back to life.

use std::{fs, time::Duration};

use quorid_test_support::{
    browser::{Browser, PASSWORD},
    http::Server,
};

use crate::directory::CliTestCluster;

const PATIENCE: Duration = Duration::from_secs(90);

/// Recovers the first server, and starts it. Returns the notes of the command.
async fn recover(directory: &mut CliTestCluster) -> String {
    directory.cluster.stop_all().await.expect("stopped");
    let data = directory.file("s1");
    let output = directory.run(&["recover", &data.to_string_lossy(), "--yes"]);
    assert!(output.status.success(), "{output:?}");
    fs::remove_dir_all(data.join("replaced")).expect("removed");
    directory.cluster.start(0).await.expect("started");
    directory.cluster.wait_ready(PATIENCE).await.expect("ready");
    String::from_utf8(output.stderr).expect("text")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_survivor_that_missed_a_logout_says_so_and_ends_the_session() {
    let mut directory = CliTestCluster::on_three().await;
    let password = directory.write_file("password", PASSWORD);
    directory.succeed(&["create", "ana", "Ana", "--password-file", &password]);
    let mut browser = Browser::default();
    browser.log_in(Server(&directory.cluster, 0), "ana").await;
    assert!(
        directory
            .cluster
            .digests_equal(PATIENCE)
            .await
            .expect("digests")
    );
    directory.cluster.stop(0).await.expect("stopped");
    let leader = directory
        .cluster
        .wait_ready(PATIENCE)
        .await
        .expect("a leader");
    browser.log_out(Server(&directory.cluster, leader)).await;
    assert!(
        !browser
            .is_logged_in(Server(&directory.cluster, leader))
            .await
    );

    let notes = recover(&mut directory).await;
    for said in [
        "is valid again",
        "recovery codes",
        "password reset links will be revoked",
    ] {
        assert!(notes.contains(said), "{notes}");
    }
    let at = Server(&directory.cluster, 0);
    assert!(!browser.is_logged_in(at).await);
    browser.log_in(at, "ana").await;
    assert!(browser.is_logged_in(at).await);
}
