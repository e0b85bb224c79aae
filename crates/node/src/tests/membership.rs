//! Tests of changes of the cluster's membership, and of servers that were started with different
//! lists of initial servers.

use std::{
    collections::{BTreeMap, BTreeSet},
    future::Future,
    time::Duration,
};

use openraft::{EntryPayload, Membership};
use quorid_net::named_server::NamedServer;
use tokio::{
    task::JoinHandle,
    time::{Instant, sleep, timeout},
};

use super::harness::{DEADLINE, KillableTestRuntime, TestCluster, applies, free_address, wait};
use crate::{
    ClusterNodeConfig, MembershipError, RaftNode, ServerStartError,
    membership::joint_consensus::is_joint, start::bootstrap, types::current_members,
};

/// Whole changes, without the revocation that the service puts in between.
impl RaftNode {
    pub(super) async fn remove_server(&self, name: &str) -> Result<(), MembershipError> {
        self.begin_removal(name).await?.finish().await
    }

    async fn replace_server(&self, name: &str, new: NamedServer) -> Result<(), MembershipError> {
        self.begin_replacement(name, new).await?.finish().await
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn servers_that_were_given_different_lists_are_refused() {
    let cluster = TestCluster::new(3).await;
    let (_runtime, start) = cluster.starting(cluster.config(0)).await;
    let mut other = cluster.config(1);
    other.initial_servers.swap(0, 2);
    let (_other_runtime, other) = cluster.starting(other).await;
    let (first, second) = tokio::join!(timeout(DEADLINE, start), timeout(DEADLINE, other));
    for result in [first, second] {
        let text = result
            .expect("in time")
            .expect("no panic")
            .err()
            .expect("refused")
            .to_string();
        assert!(text.contains("given different initial servers"), "{text}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_server_is_added_and_removed_while_the_cluster_runs() {
    let mut cluster = TestCluster::new(4).await;
    let fourth = cluster.servers.pop().expect("four servers");
    cluster.start(&[0, 1, 2]).await;
    let (_, leader) = cluster.leader().await;
    cluster.write(0..20).await;

    let (_runtime, start) = cluster.starting(joining(&fourth, &cluster)).await;
    eventually(|| leader.add_server(fourth.clone(), false)).await;
    let node = started(start).await;
    let revision = cluster.write(20..40).await;
    applies(&node, revision).await;
    let state = leader.state();
    assert!(state.member_named("s4").is_some_and(|member| member.voter));

    let again = leader.add_server(fourth.clone(), false).await;
    let again = again.expect_err("there already");
    assert!(matches!(again, MembershipError::Exists(_)), "{again}");
    let alive = leader.replace_server("s4", fourth.clone()).await;
    let alive = alive.expect_err("it is alive");
    assert!(matches!(alive, MembershipError::NotReady { .. }), "{alive}");
    let message = alive.to_string();
    assert!(
        message.starts_with("cannot change the membership of s4: "),
        "{message}"
    );

    eventually(|| leader.remove_server("s4")).await;
    assert_eq!(leader.state().member_named("s4"), None);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_new_server_gets_a_snapshot_only_if_the_log_is_long() {
    for (entries, gets_snapshot) in [(5, false), (100, true)] {
        let mut cluster = TestCluster::new(2).await;
        // The log is not cut within the test, and counts as long from 50 entries on.
        cluster.keep = 500;
        let second = cluster.servers.pop().expect("two servers");
        cluster.start(&[0]).await;
        let (_, leader) = cluster.leader().await;
        let revision = cluster.write(0..entries).await;
        let (_runtime, start) = cluster.starting(joining(&second, &cluster)).await;
        eventually(|| leader.add_server(second.clone(), false)).await;
        let node = started(start).await;
        applies(&node, revision).await;
        assert_eq!(
            node.parts().store.durable().received.is_some(),
            gets_snapshot
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_server_without_which_no_majority_answers_is_not_removed() {
    let mut cluster = TestCluster::new(3).await;
    cluster.start(&[0, 1, 2]).await;
    let (number, leader) = cluster.leader().await;
    let [lost, needed] = [1, 2].map(|next| (number + next) % 3);
    cluster.kill(lost);
    let [lost, needed] = [lost, needed].map(|number| cluster.servers[number].name.clone());

    let refused = leader.remove_server(&needed).await;
    let refused = refused.expect_err("needed").to_string();
    let why = format!("cannot remove {needed}: no majority would be left while {lost}");
    assert!(refused.contains(&why), "{refused}");

    eventually(|| leader.remove_server(&lost)).await;
    eventually(|| leader.remove_server(&needed)).await;
    let own = cluster.servers[number].name.clone();
    let refused = leader.remove_server(&own).await;
    let refused = refused.expect_err("the last one").to_string();
    assert!(refused.contains("it is the only voter"), "{refused}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_server_that_lost_its_disk_is_replaced_under_its_name_by_a_new_id() {
    let mut cluster = TestCluster::new(3).await;
    cluster.start(&[0, 1, 2]).await;
    let (number, leader) = cluster.leader().await;
    cluster.write(0..20).await;
    let lost = (number + 1) % 3;
    let old = cluster.servers[lost].clone();
    cluster.kill(lost);
    cluster.empty_disk(lost).await;

    let (_runtime, start) = cluster.starting(joining(&old, &cluster)).await;
    eventually(|| leader.replace_server(&old.name, old.clone())).await;
    let node = started(start).await;
    let revision = cluster.write(20..40).await;
    applies(&node, revision).await;
    let state = leader.state();
    let ids: Vec<u64> = state.servers.iter().map(|member| member.id).collect();
    assert_eq!(ids.len(), 3);
    assert!(ids.contains(&4), "{ids:?}");
    assert_eq!(digest(&node), digest(&leader));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn an_emptied_initial_server_waits_for_a_new_id_and_rejects_its_old_one() {
    // The first server is the one that would form a new cluster.
    for lost in [0, 2] {
        let mut cluster = TestCluster::new(3).await;
        cluster.start(&[0, 1, 2]).await;
        cluster.all_at(cluster.write(0..5).await).await;
        let old = cluster.servers[lost].clone();
        let old_id = lost as u64 + 1;
        cluster.kill(lost);
        cluster.empty_disk(lost).await;
        let (_, leader) = cluster.leader().await;

        let (_runtime, start) = cluster.starting(cluster.config(lost)).await;

        let hello = || bootstrap::hello(leader.config(), leader.dialer(), &old);
        let waits = async { while !hello().await.is_ok_and(|hello| hello.found_formed) {} };
        timeout(DEADLINE, waits)
            .await
            .expect("it finds the cluster");
        let cluster_id = &leader.state().cluster_id;
        let enlisted = bootstrap::enlist(leader.dialer(), &old, cluster_id, old_id).await;
        let refusal = enlisted.expect_err("its old id");
        assert!(refusal.message().contains("lost its data"), "{refusal}");
        assert!(!start.is_finished());

        eventually(|| leader.replace_server(&old.name, old.clone())).await;
        let node = started(start).await;
        applies(&node, cluster.write(5..10).await).await;
        assert_eq!(node.state().own_id, 4);
        assert_eq!(leader.state().member(old_id), None);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn emptied_initial_servers_form_no_cluster_while_a_later_member_calls_them() {
    let (mut cluster, survivor, _runtime) = with_a_learner().await;
    applies(&survivor, cluster.write(0..5).await).await;
    for lost in 0..3 {
        cluster.kill(lost);
    }
    let mut starts = Vec::new();
    for lost in 0..3 {
        cluster.empty_disk(lost).await;
    }
    for lost in 0..3 {
        starts.push(cluster.starting(cluster.config(lost)).await);
    }
    for (lost, (_, start)) in cluster.servers.iter().zip(&starts) {
        let hello = || bootstrap::hello(survivor.config(), survivor.dialer(), lost);
        let waits = async { while !hello().await.is_ok_and(|hello| hello.found_formed) {} };
        timeout(DEADLINE, waits).await.expect("it hears the member");
        assert_eq!(hello().await.expect("an answer").cluster_id, "");
        assert!(!start.is_finished());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn an_emptied_server_does_not_form_alone_while_a_learner_calls_it() {
    let (mut cluster, member, _runtime) = with_a_learner().await;
    for voter in 0..3 {
        cluster.kill(voter);
    }
    cluster.empty_disk(0).await;
    let mut config = cluster.config(0);
    config.initial_servers = vec![config.own.clone()];
    config.form_alone = true;
    let (_emptied, start) = cluster.starting(config).await;
    let hello = || bootstrap::hello(member.config(), member.dialer(), &cluster.servers[0]);
    let waits = async { while !hello().await.is_ok_and(|hello| hello.found_formed) {} };
    timeout(DEADLINE, waits).await.expect("it hears a member");
    assert_eq!(hello().await.expect("an answer").cluster_id, "");
    assert!(!start.is_finished());
}

/// Starts three voters and the learner `s4`. The learner runs until the returned runtime is
/// dropped.
async fn with_a_learner() -> (TestCluster, RaftNode, KillableTestRuntime) {
    let mut cluster = TestCluster::new(4).await;
    let fourth = cluster.servers.pop().expect("four servers");
    cluster.start(&[0, 1, 2]).await;
    let (_, leader) = cluster.leader().await;
    let (runtime, start) = cluster.starting(joining(&fourth, &cluster)).await;
    eventually(|| leader.add_server(fourth.clone(), true)).await;
    (cluster, started(start).await, runtime)
}

/// Makes only the first of the two steps that change the voters, as a cancelled request does. The
/// leader does not make the second step until the returned guard is dropped.
async fn interrupt_change(leader: &RaftNode, voters: BTreeSet<u64>) -> impl Drop + use<> {
    let locked = leader.parts().membership_lock.clone().lock_owned().await;
    let members = current_members(leader.raft());
    let nodes = members.nodes().map(|(id, node)| (*id, node.clone()));
    let old_and_new = vec![members.voter_ids().collect(), voters];
    let joint = Membership::new(old_and_new, nodes.collect::<BTreeMap<_, _>>()).expect("valid");
    let first_step = leader
        .raft()
        .append_membership(joint, EntryPayload::Blank, []);
    first_step.await.expect("committed");
    wait("joint consensus", || is_joint(leader.raft()).then_some(())).await;
    locked
}

fn voters(node: &RaftNode) -> BTreeSet<u64> {
    let state = node.state();
    state
        .servers
        .iter()
        .filter(|server| server.voter)
        .map(|server| server.id)
        .collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_replacement_under_another_name_continues_with_the_learner_of_an_earlier_attempt() {
    let (mut cluster, learner, _runtime) = with_a_learner().await;
    let (number, leader) = cluster.leader().await;
    let lost = (number + 1) % 3;
    cluster.kill(lost);
    let (lost, new) = (&cluster.servers[lost].name, &learner.config().own);

    let elsewhere = NamedServer {
        client_address: "127.0.0.1:9".to_owned(),
        ..new.clone()
    };
    for taken in [elsewhere, cluster.servers[number].clone()] {
        let refused = leader.replace_server(lost, taken).await;
        assert!(
            matches!(refused, Err(MembershipError::Exists(_))),
            "{refused:?}"
        );
    }
    eventually(|| leader.replace_server(lost, new.clone())).await;
    wait("the removal", || {
        leader.state().member_named(lost).is_none().then_some(())
    })
    .await;
    assert!(voters(&leader).contains(&4));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn an_interrupted_replacement_completes_so_that_another_server_may_fail() {
    let (mut cluster, _learner, _runtime) = with_a_learner().await;
    let (number, leader) = cluster.leader().await;
    let [lost, other] = [1, 2].map(|next| (number + next) % 3);
    cluster.kill(lost);
    let new_voters = BTreeSet::from([number as u64 + 1, other as u64 + 1, 4]);

    drop(interrupt_change(&leader, new_voters.clone()).await);

    let is_complete = || leader.state().servers.len() == 3 && voters(&leader) == new_voters;
    wait("the new voters", || is_complete().then_some(())).await;
    cluster.kill(other);
    cluster.write(0..1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn the_next_leader_completes_a_change_of_voters() {
    let (mut cluster, learner, _runtime) = with_a_learner().await;
    let (number, leader) = cluster.leader().await;
    let _locked = interrupt_change(&leader, BTreeSet::from([1, 2, 3, 4])).await;
    applies(&learner, cluster.write(0..1).await).await;
    assert!(is_joint(learner.raft()));

    drop(leader);
    cluster.kill(number);

    let is_complete = || !is_joint(learner.raft());
    wait("the second step", || is_complete().then_some(())).await;
    assert_eq!(voters(&learner), BTreeSet::from([1, 2, 3, 4]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_member_is_moved_once_it_answers_at_the_new_address() {
    let mut cluster = TestCluster::new(3).await;
    cluster.start(&[0, 1, 2]).await;
    let (number, leader) = cluster.leader().await;
    cluster.write(0..20).await;
    let away = (number + 1) % 3;
    let first = cluster.servers[away].clone();
    let name = first.name.clone();
    cluster.kill(away);
    // Chooses a new address for the stopped server. Nothing listens on that address yet.
    let address = free_address().await;
    let moved = NamedServer {
        name: name.clone(),
        client_address: "127.0.0.1:77".to_owned(),
        peer_address: address,
    };
    let refused = async |moved: &NamedServer, why: &str| {
        let error = leader.move_server(moved.clone()).await;
        let error = error.expect_err("refused").to_string();
        assert!(error.contains(why), "{error}");
    };
    refused(&moved, "does not answer").await;
    cluster.servers[away] = moved.clone();
    cluster.start(&[away]).await;
    // The restarted server knows the other members, but they do not know its new address.
    let revision = cluster.write(20..40).await;
    let client_address = "127.0.0.1:78".to_owned();
    let mistaken = NamedServer {
        client_address,
        ..moved.clone()
    };
    refused(&mistaken, "clients reach it at 127.0.0.1:77").await;
    let other = cluster.servers[3 - number - away].clone();
    let taken = NamedServer {
        name: name.clone(),
        ..other.clone()
    };
    refused(&taken, "already uses one of these addresses").await;
    let stranger = NamedServer {
        name: "s9".to_owned(),
        ..moved.clone()
    };
    refused(&stranger, "the cluster has no server named s9").await;

    eventually(|| leader.move_server(moved.clone())).await;
    assert_eq!(
        leader
            .state()
            .member_named(&name)
            .map(|member| &member.server),
        Some(&moved)
    );
    cluster.all_at(revision).await;
    // Moves the stopped server back to its original address, which other cluster members may still
    // remember.
    cluster.kill(away);
    cluster.servers[away] = first.clone();
    cluster.start(&[away]).await;
    let revision = cluster.write(40..60).await;
    eventually(|| leader.move_server(first.clone())).await;
    cluster.all_at(revision).await;
    // The leader refuses a request to change its own addresses to ones that differ from its
    // configuration.
    let mistaken = NamedServer {
        client_address: "127.0.0.1:79".to_owned(),
        ..cluster.servers[number].clone()
    };
    refused(&mistaken, "clients reach it at").await;
    // The server whose address was changed can become the leader, and can follow another leader.
    drop(leader);
    cluster.kill(number);
    let revision = cluster.write(60..80).await;
    cluster.start(&[number]).await;
    cluster.all_at(revision).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_new_server_is_added_only_at_the_addresses_in_its_configuration() {
    let mut cluster = TestCluster::new(4).await;
    let fourth = cluster.servers.pop().expect("four servers");
    cluster.start(&[0, 1, 2]).await;
    let (_, leader) = cluster.leader().await;
    let (_runtime, start) = cluster.starting(joining(&fourth, &cluster)).await;
    let mistaken = NamedServer {
        client_address: "127.0.0.1:9".to_owned(),
        ..fourth.clone()
    };
    let why = refusal(&leader, &mistaken).await;
    assert!(
        why.contains("its own configuration, clients reach it at"),
        "{why}"
    );
    assert_eq!(leader.state().servers.len(), 3);
    eventually(|| leader.add_server(fourth.clone(), false)).await;
    started(start).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_new_server_whose_certificate_lacks_the_host_for_clients_is_refused() {
    let mut cluster = TestCluster::new(4).await;
    let mut fourth = cluster.servers.pop().expect("four servers");
    cluster.start(&[0, 1, 2]).await;
    let (_, leader) = cluster.leader().await;
    // At the peer address, the server shows a certificate that is only valid for other servers, not
    // for clients.
    fourth.client_address.clone_from(&fourth.peer_address);
    let (_runtime, _start) = cluster.starting(joining(&fourth, &cluster)).await;
    let why = refusal(&leader, &fourth).await;
    assert!(why.contains("is not valid for that host"), "{why}");
    assert_eq!(leader.state().servers.len(), 3);
}

/// Tries to add a server, and returns the reason of the refusal once the server answers.
async fn refusal(leader: &RaftNode, server: &NamedServer) -> String {
    let until = Instant::now() + DEADLINE;
    loop {
        let error = leader.add_server(server.clone(), false).await;
        let error = error.expect_err("refused").to_string();
        if !error.contains("does not answer") {
            return error;
        }
        assert!(Instant::now() < until, "{error}");
        sleep(Duration::from_millis(50)).await;
    }
}

/// Creates the configuration of a server that waits to be added to a cluster.
pub(super) fn joining(server: &NamedServer, cluster: &TestCluster) -> ClusterNodeConfig {
    ClusterNodeConfig {
        own: server.clone(),
        join: true,
        ..cluster.config(0)
    }
}

async fn started(start: JoinHandle<Result<RaftNode, ServerStartError>>) -> RaftNode {
    let node = timeout(DEADLINE, start).await.expect("in time");
    node.expect("no panic").expect("started")
}

fn digest(node: &RaftNode) -> [u8; 32] {
    let digest = node.read().and_then(|view| view.digest());
    digest.expect("a digest")
}

/// Repeats a change of the cluster's membership as an admin would, while the server starts or
/// the leader is busy.
async fn eventually<F: Future<Output = Result<(), MembershipError>>>(change: impl Fn() -> F) {
    let until = Instant::now() + DEADLINE;
    while let Err(error) = change().await {
        assert!(Instant::now() < until, "{error}");
        sleep(Duration::from_millis(50)).await;
    }
}
