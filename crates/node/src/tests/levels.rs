//! Tests of the directory's feature level, in clusters whose servers have two versions.

use quorid_directory::{
    ClientAddress, Command, CommandOutcome, CommonName, FeatureLevel, Operation, Principal,
    Rejection, Time,
};
use quorid_runtime::seams::{Clock as _, SystemClock};
use quorid_storage::Fault;
use tokio::time::{sleep, timeout};

use super::harness::{DEADLINE, TestCluster, create, new_request, wait};
use crate::{
    MembershipError, RaftNode, ServerStartError, StartRefusal, tests::membership::joining,
};

fn raise(to: FeatureLevel) -> Command {
    Command {
        request: new_request(),
        time: Time(SystemClock.now().0),
        client: ClientAddress::parse("192.0.2.1:4000").expect("valid"),
        principal: Principal::Admin(CommonName::from_certificate("olga")),
        operation: Operation::RaiseLevel { to },
    }
}

/// Raises the directory's feature level. Retries as an admin would, while the leader is busy or
/// being elected.
async fn raised(
    cluster: &TestCluster,
    to: Option<FeatureLevel>,
) -> Result<(FeatureLevel, CommandOutcome), MembershipError> {
    loop {
        let (_, leader) = cluster.leader().await;
        match leader.raise_level(to, raise).await {
            Err(MembershipError::Unavailable(_) | MembershipError::InProgress) => {}
            result => return result,
        }
        sleep(std::time::Duration::from_millis(20)).await;
    }
}

fn level(node: &RaftNode) -> FeatureLevel {
    node.status().expect("a status").level
}

/// Returns the name of the server that prevents the new feature level, and the error message.
fn in_the_way<T: std::fmt::Debug>(result: Result<T, MembershipError>) -> (String, String) {
    let error = result.expect_err("refused");
    let text = error.to_string();
    let MembershipError::LevelNotSupported { name, .. } = error else {
        panic!("{text}");
    };
    (name, text)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_level_is_raised_once_every_server_supports_it() {
    let mut cluster = TestCluster::new(3).await;
    cluster.supports_of(1, FeatureLevel::OLDEST_SERVED);
    cluster.start(&[0, 1, 2]).await;
    let (_, leader) = cluster.leader().await;
    cluster.write(0..10).await;
    assert_eq!(level(&leader), FeatureLevel::OLDEST_SERVED);
    let newer = FeatureLevel(FeatureLevel::SUPPORTED.0 + 1);
    for to in [Some(FeatureLevel::SUPPORTED), Some(newer)] {
        let (name, text) = in_the_way(raised(&cluster, to).await);
        assert!(to == Some(newer) || name == "s2", "{text}");
        assert!(text.contains("install a newer version"), "{text}");
    }
    let (same, _) = raised(&cluster, None).await.expect("nothing to do");
    assert_eq!(same, FeatureLevel::OLDEST_SERVED);

    // The feature level cannot be raised while a server is unreachable, because that server may run
    // an older version.
    cluster.kill(1);
    let (name, text) = in_the_way(raised(&cluster, None).await);
    assert!(name == "s2" && text.contains("does not answer"), "{text}");

    cluster.supports_of(1, FeatureLevel::SUPPORTED);
    cluster.start(&[1]).await;
    let (to, outcome) = raised(&cluster, None).await.expect("raised");
    assert_eq!(to, FeatureLevel::SUPPORTED);
    cluster.all_at(outcome.revision).await;
    for running in cluster.running.values() {
        assert_eq!(level(&running.node), FeatureLevel::SUPPORTED);
    }
    let digests = cluster.digests();
    assert!(digests.iter().all(|digest| *digest == digests[0]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_server_that_does_not_support_the_feature_level_cannot_be_a_member() {
    let mut cluster = TestCluster::new(4).await;
    let fourth = cluster.servers.pop().expect("four servers");
    cluster.start(&[0, 1, 2]).await;
    let (number, leader) = cluster.leader().await;
    let revision = cluster.write(0..5).await;
    assert_eq!(level(&leader), FeatureLevel::SUPPORTED);
    cluster.all_at(revision).await;

    // A member is restarted with an older version of the server, which does not support the
    // directory's feature level.
    let old = (number + 1) % 3;
    let node = cluster.running[&old].node.clone();
    node.shutdown().await.expect("stopped");
    drop(node);
    cluster.kill(old);
    cluster.supports_of(old, FeatureLevel::OLDEST_SERVED);
    let (_runtime, start) = cluster.starting(cluster.config(old)).await;
    let refused = timeout(DEADLINE, start).await.expect("in time");
    let error = refused.expect("no panic").err().expect("refused");
    assert!(matches!(error, ServerStartError::Level { .. }), "{error}");
    assert!(error.hint().is_some_and(|hint| hint.contains("install")));

    // A server with an older version waits to be added to the cluster.
    let mut config = joining(&fourth, &cluster);
    config.supports = FeatureLevel::OLDEST_SERVED;
    let (_runtime, _start) = cluster.starting(config).await;
    let text = loop {
        let refused = leader.add_server(fourth.clone(), false).await;
        let text = refused.expect_err("refused").to_string();
        if text.contains("feature level") {
            break text;
        }
        sleep(std::time::Duration::from_millis(20)).await;
    };
    assert!(text.contains("s4") && text.contains("at most"), "{text}");
    assert_eq!(leader.state().member_named("s4"), None);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_server_stops_when_the_feature_level_exceeds_its_own() {
    let mut cluster = TestCluster::new(3).await;
    cluster.supports_of(1, FeatureLevel::OLDEST_SERVED);
    cluster.start(&[0, 1, 2]).await;
    let (_, leader) = cluster.leader().await;
    // An empty state has no level of its own.
    cluster.all_at(cluster.write(0..5).await).await;
    // The test proposes the new feature level without asking all members, as if server 1 had been
    // replaced by an older version after it was asked.
    leader.propose(raise(FeatureLevel::SUPPORTED)).await.ok();
    let older = cluster.running[&1].node.clone();
    let fault: Fault = timeout(DEADLINE, older.fatal()).await.expect("it stops");
    let text = fault.to_string();
    let told = format!("feature level {}", FeatureLevel::SUPPORTED);
    assert!(text.contains(&told), "{text}");
    // The server with the older version may have failed so that its state cannot be read. If the
    // state can be read, it must not have the new feature level.
    if let Ok(status) = older.status() {
        assert_eq!(
            status.level,
            FeatureLevel::OLDEST_SERVED,
            "nothing of it was applied"
        );
    }
    let others = wait("the others to apply it", || {
        let running = [0, 2].map(|number| level(&cluster.running[&number].node));
        (running == [FeatureLevel::SUPPORTED; 2]).then_some(running)
    });
    others.await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn any_server_keeps_the_next_level_from_being_due() {
    let mut cluster = TestCluster::new(3).await;
    cluster.supports_of(1, FeatureLevel::OLDEST_SERVED);
    cluster.start(&[0, 1, 2]).await;
    let first = cluster.running[&0].node.clone();
    cluster.all_at(cluster.write(0..1).await).await;
    assert!(!first.is_next_level_due().await, "one runs the old version");

    cluster.kill(1);
    assert!(!first.is_next_level_due().await, "one is down");

    cluster.supports_of(1, FeatureLevel::SUPPORTED);
    cluster
        .holds
        .insert(1, std::time::Duration::from_secs(3_600));
    cluster.start(&[1]).await;
    first.common_level(None).await.expect("all answer");
    assert!(!first.is_next_level_due().await, "one holds it back");

    cluster.kill(1);
    cluster.holds.clear();
    cluster.start(&[1]).await;
    assert!(first.is_next_level_due().await);
}

/// Starts three servers that stand in for version 0.4.
async fn old_cluster() -> TestCluster {
    let mut cluster = TestCluster::new(3).await;
    for number in 0..3 {
        cluster.supports_of(number, FeatureLevel(14));
    }
    cluster.start(&[0, 1, 2]).await;
    cluster.all_at(cluster.write(0..5).await).await;
    cluster
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_rolling_upgrade_from_an_older_release_is_refused_with_the_step() {
    let mut cluster = old_cluster().await;
    cluster.kill(1);
    cluster.supports_of(1, FeatureLevel::SUPPORTED);

    let (_runtime, start) = cluster.starting(cluster.config(1)).await;

    let refused = timeout(DEADLINE, start).await.expect("in time");
    let error = refused.expect("no panic").err().expect("refused");
    assert!(
        matches!(
            error,
            ServerStartError::Refused(StartRefusal::OlderPeer { .. })
        ),
        "{error}"
    );
    assert!(
        error
            .hint()
            .is_some_and(|hint| hint.contains("stop all servers"))
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn old_data_takes_no_new_command_and_needs_only_a_majority_to_be_raised() {
    let mut cluster = old_cluster().await;
    for number in 0..3 {
        cluster.kill(number);
        cluster.supports_of(number, FeatureLevel::SUPPORTED);
    }

    cluster.start(&[0, 2]).await;

    // Propose first: until the election, the servers may still name their former leader.
    let result = cluster.propose(create(9)).await.result;
    let (_, leader) = cluster.leader().await;
    assert!(leader.may_have_old_data());
    assert!(
        matches!(result, Err(Rejection::FeatureLevel { .. })),
        "{result:?}"
    );
    leader.check_majority_upgraded().await.expect("a majority");
}
