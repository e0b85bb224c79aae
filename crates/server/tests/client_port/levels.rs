//! Tests of the feature level that rises by itself: at once for old data, later after an upgrade.

use std::time::Duration;

use quorid_directory::FeatureLevel;
use quorid_runtime::access::AccessMode;
use quorid_server::config::ServerSettings;
use tokio::time::{sleep, timeout};

use crate::{
    permissions::new_user,
    support::{TestServer, accounts, start_servers},
};

fn level(server: &TestServer) -> FeatureLevel {
    let status = server.server.service().cluster().status();
    status.expect("a status").level
}

fn without_delay(settings: &mut ServerSettings) {
    settings.raise_level_after = Some("0s".to_owned());
}

#[tokio::test(flavor = "multi_thread")]
async fn old_data_is_raised_before_the_server_serves_and_no_further() {
    let server = TestServer::start_at_level(FeatureLevel(5)).await;
    let mut admin = accounts(&server.connect_as_admin().await);
    admin
        .create_account(new_user("ana", ""))
        .await
        .expect("created");

    let server = server.upgraded().await;

    assert_eq!(level(&server), FeatureLevel::OLDEST_SERVED);
    let mut admin = accounts(&server.connect_as_admin().await);
    let again = admin.create_account(new_user("ana", "")).await;
    assert_eq!(again.expect_err("taken").code(), tonic::Code::AlreadyExists);
    let is_raise = |line: &serde_json::Value| line["action"] == "raise_level";
    let raise = server.audit().until(is_raise).await.pop().expect("a line");
    assert_eq!(raise["actor"], "operator system:upgrade");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_level_follows_once_its_delay_is_over() {
    let [server] = start_servers(
        AccessMode::Closed,
        without_delay,
        FeatureLevel::OLDEST_SERVED,
    )
    .await;
    assert_eq!(level(&server), FeatureLevel::OLDEST_SERVED);

    let server = server.restarted_with(without_delay, |_| {}).await;

    let raised = async {
        while level(&server) < FeatureLevel::SUPPORTED {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(Duration::from_secs(30), raised)
        .await
        .expect("raised");
}
