//! Tests of the cluster secret: its distribution, and servers that lack it.

use std::fs;

use quorid_directory::{
    CommonName, Effect, LoginPageAppearance, Operation, Principal, Revision, SsoConfiguration, Time,
};
use quorid_oidc::ClusterSecret;

use super::harness::{TestCluster, applies, create, wait};
use crate::{RaftNode, ServerUnavailable};

fn secret(byte: u8) -> ClusterSecret {
    ClusterSecret::new([byte; 32])
}

/// Configures single sign-on with this cluster secret.
async fn use_secret(cluster: &TestCluster, secret: &ClusterSecret) {
    let mut command = create(0);
    command.principal = Principal::Admin(CommonName::from_certificate("olga"));
    command.operation = Operation::ConfigureSso(Box::new(SsoConfiguration {
        issuer: "https://id.example.org".to_owned(),
        secret: secret.fingerprint(),
        earlier_secrets: Vec::new(),
        site: quorid_directory::Site::default(),
        saml_keys: Vec::new(),
        keys: Vec::new(),
        appearance: LoginPageAppearance::default(),
        version: Revision(0),
    }));
    let outcome = cluster.propose(command).await;
    assert!(matches!(outcome.result, Ok(Effect::Directory)));
}

async fn wait_for(node: &RaftNode, secret: &ClusterSecret) {
    wait("the secret", || node.secret(secret.fingerprint())).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_secret_is_shared_with_a_majority_and_the_other_servers_fetch_it() {
    let mut cluster = TestCluster::new(3).await;
    cluster.start(&[0, 1, 2]).await;
    let revision = cluster.write(0..5).await;
    cluster.all_at(revision).await;
    cluster.kill(2);
    let first = secret(1);
    let node = cluster.running[&0].node.clone();
    node.share_secret(first.clone())
        .await
        .expect("two servers have it");
    let second = &cluster.running[&1].node;
    assert!(second.secret(first.fingerprint()).is_some());
    use_secret(&cluster, &first).await;

    cluster.kill(1);
    let alone = node.share_secret(secret(2)).await.expect_err("alone");
    assert!(matches!(alone, ServerUnavailable::NoQuorum), "{alone}");

    // The second server reads the cluster secret from its disk. The third server was not running
    // when the secret was distributed.
    cluster.start(&[1]).await;
    let second = &cluster.running[&1].node;
    assert!(second.secret(first.fingerprint()).is_some());
    cluster.start(&[2]).await;
    wait_for(&cluster.running[&2].node, &first).await;

    cluster.kill_and_wait(2).await;
    let file = cluster.folder.path().join("s3/cluster-secrets");
    let whole = fs::read(&file).expect("a file");
    let damaged = &whole[..40];
    fs::write(&file, damaged).expect("damaged");
    cluster.start(&[2]).await;
    let third = &cluster.running[&2].node;
    applies(third, node.applied()).await;
    let backup = third.backup(Time(0), true).await.expect("begun");
    assert_eq!(backup.secret.expect("fetched").expose(), first.expose());
    assert_eq!(
        fs::read(file.with_extension("damaged-1")).expect("kept"),
        damaged
    );
    assert_eq!(fs::read(&file).expect("a file"), whole);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn secrets_that_were_never_used_do_not_displace_the_current_one() {
    let mut cluster = TestCluster::new(1).await;
    cluster.start(&[0]).await;
    let (_, node) = cluster.leader().await;
    node.share_secret(secret(1)).await.expect("shared");
    use_secret(&cluster, &secret(1)).await;
    for byte in 2..9 {
        node.share_secret(secret(byte)).await.expect("shared");
    }
    let found: Vec<u8> = (1..9)
        .filter(|byte| node.secret(secret(*byte).fingerprint()).is_some())
        .collect();
    assert_eq!(found, [1, 6, 7, 8]);
}
