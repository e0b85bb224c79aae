//! A server that is behind uses no key that `quorid sso rekey` has withdrawn.

use std::time::Duration;

use quorid_test_support::{
    ISSUER,
    app::{App, decode, text},
    http::{Server, connect},
};
use serde_json::Value;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::directory::CliTestCluster;

const PATIENCE: Duration = Duration::from_secs(90);

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_that_was_paused_during_a_rekey_neither_signs_nor_verifies_with_the_old_key() {
    let mut directory = CliTestCluster::on_three().await;
    directory.succeed(&["sso", "init", ISSUER]);
    directory.printed("app create billing --everybody --api https://billing.example.org");
    let machine = App(directory.object("app create reports --calls billing"));
    let leader = directory.cluster.leader(PATIENCE).await.expect("a leader");
    let slow = (leader + 1) % 3;
    let grant = [("grant_type", "client_credentials")];
    let old = machine
        .post(Server(&directory.cluster, leader), "/oauth2/token", &grant)
        .await;
    let old = text(&old, "access_token");
    let mut requests = Vec::new();
    for path in ["token", "introspect"] {
        requests.push((
            path,
            connect(&directory.cluster, directory.cluster.client_address(slow)).await,
        ));
    }

    directory.cluster.pause(slow).await.expect("paused");
    directory.succeed(&[
        "sso",
        "rekey",
        "--yes",
        "--servers",
        directory.cluster.client_address(leader),
    ]);
    let secret = text(&machine.0, "client_secret");
    let form = format!(
        "client_id=reports&client_secret={secret}&grant_type=client_credentials&token={old}"
    );
    for (path, stream) in &mut requests {
        let head = format!(
            "POST /oauth2/{path} HTTP/1.0\r\nContent-Length: {}",
            form.len()
        );
        stream
            .write_all(format!("{head}\r\n\r\n{form}").as_bytes())
            .await
            .expect("sent");
        stream.flush().await.expect("sent");
    }
    directory.cluster.resume(slow).await.expect("resumed");

    for (path, mut stream) in requests {
        let mut response = Vec::new();
        // After a long pause, the server may close the connection as idle.
        stream.read_to_end(&mut response).await.ok();
        let response = String::from_utf8(response).expect("text");
        let (head, body) = response.split_once("\r\n\r\n").unwrap_or_default();
        if response.is_empty() || head.contains(" 503 ") {
            continue;
        }
        let answer: Value = serde_json::from_str(body).expect("JSON");
        if path == "token" {
            assert_ne!(
                decode(text(&answer, "access_token"))[0]["kid"],
                decode(old)[0]["kid"]
            );
        } else {
            assert_eq!(answer["active"], false);
        }
    }
}
