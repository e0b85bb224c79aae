//! Tests of read leases with holders that do not answer or do not apply.

use futures_util::FutureExt as _;
use quorid_directory::{
    Command, CommonName, DirectorySetting, Operation, Principal, Revision, SettingChange,
};
use tokio::time::Instant;

use super::harness::{TestCluster, create, wait};
use crate::{Freshness, IfNotLeader, RaftNode, RaftTimingPreset, reads::read_lease::Renewal};

/// Returns three servers, and the number and the node of a follower that holds a lease.
async fn with_holder() -> (TestCluster, usize, RaftNode) {
    let cluster = TestCluster::started(3, RaftTimingPreset::Busy.timing()).await;
    let setting = SettingChange::new(DirectorySetting::ReadLease, Some(1_500)).expect("valid");
    let command = Command {
        principal: Principal::Admin(CommonName::from_certificate("root")),
        operation: Operation::Configure(vec![setting]),
        ..create(0)
    };
    cluster.propose(command).await.result.expect("switched on");
    let number = (cluster.leader().await.0 + 1) % 3;
    let holder = cluster.running[&number].node.clone();
    wait("a lease", || holder.lease_floor()).await;
    (cluster, number, holder)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_holder_that_cannot_apply_holds_up_its_readers_but_no_change() {
    let (cluster, _, holder) = with_holder().await;
    let read = || holder.read_barrier_anywhere(IfNotLeader::Forward, Freshness::Leased);
    let turn = holder.parts().store.lock_writer().await;

    let revision = cluster.write(0..1).await;

    assert!(read().now_or_never().is_none());
    drop(turn);
    read().await.expect("applied");
    assert!(holder.applied() >= revision);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_read_that_finds_a_change_made_waits_for_a_silent_holder_like_the_change() {
    let (mut cluster, number, holder) = with_holder().await;
    let (first, leader) = cluster.leader().await;
    cluster.kill(number);
    let before = leader.written();
    let is_safe = || holder.lease_floor().is_none_or(|floor| floor > before);

    let write = async {
        leader.propose(create(1)).await.expect("written");
        is_safe()
    };
    let read = async {
        leader.wait_beyond(before).await.expect("applied");
        leader
            .read_barrier_anywhere(IfNotLeader::Refuse, Freshness::Settled)
            .await
            .expect("read");
        is_safe()
    };

    let (_, other) = cluster
        .running
        .iter()
        .find(|(number, _)| **number != first)
        .expect("a follower");
    let seen = async {
        other.node.wait_beyond(before).await.expect("applied");
        other.node.await_settled().await;
        is_safe()
    };

    assert_eq!(tokio::join!(write, read, seen), (true, true, true));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_holder_that_shuts_down_returns_its_lease() {
    let (cluster, _, holder) = with_holder().await;
    let (_, leader) = cluster.leader().await;
    let is_awaited = || {
        leader
            .parts()
            .leases
            .awaits(holder.state().own_id, Revision(u64::MAX))
    };
    wait("the grant", || is_awaited().then_some(())).await;

    let began = Instant::now();
    holder.resign().await;

    assert_eq!(holder.lease_floor(), None);
    // On a stalled machine, the message may time out. The lease then expires instead.
    assert!(!is_awaited() || began.elapsed() >= holder.parts().leases.length() / 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_holder_that_keeps_delaying_changes_is_denied_its_lease() {
    let (mut cluster, number, holder) = with_holder().await;
    let (_, leader) = cluster.leader().await;
    let member = leader.member(&holder.config().own.name).expect("a member");
    cluster.kill(number);

    // The test renews in the holder's name, and nobody confirms the changes.
    for stalls in 0..10 {
        let renewal = Renewal {
            member: member.clone(),
            starts: 1,
            floor: Revision(0),
        };
        let lease = leader
            .grant_lease(Some(renewal), None)
            .await
            .expect("it leads");
        if lease.length.is_zero() {
            assert!(stalls >= 2, "a single stall is tolerated");
            return;
        }
        cluster.write(stalls..stalls + 1).await;
    }
    panic!("the lease was never suspended");
}
