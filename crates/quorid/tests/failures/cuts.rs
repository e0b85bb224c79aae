//! Tests of network cuts between three servers on separate hosts, with 16 clients. The leader
//! cannot reach a majority, cannot send, cannot receive, or reaches only one of its two followers.
//!
//! `make hosts-test` creates the hosts, runs these tests on them and removes them.
//! `QUORID_TEST_CUTS` is the number of cuts of each kind.

use std::{
    env, fmt,
    path::PathBuf,
    time::{Duration, Instant, SystemTime},
};

use quorid_api::{AccountName, Client, Error, NewAccount, Read};
use quorid_lab::testbed::{PartitionKind, Testbed};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use tokio::{sync::watch, task::JoinHandle, time::sleep};

use super::{
    CLIENTS, PATIENCE, check, clients, number,
    workload::{RunningTestWorkload, TestClientObservations, gap_around},
};

/// Number of acknowledged changes after which the cluster counts as accepting writes.
const ENOUGH: usize = 100;
/// Time-out for a linearizable read from a leader without a majority, which must not answer it.
const QUESTION: Duration = Duration::from_millis(600);
/// Maximum median time until the cluster accepts writes again after a network cut. Normally this
/// takes less than a second. The limit is high, so that a busy machine does not cause a failure.
const BACK_WITHIN: Duration = Duration::from_secs(10);

/// Network connections that a test cuts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TestNetworkPartitionPattern {
    /// The leader's connections to the other servers and to clients are cut, in the directions that
    /// [`PartitionKind`] states.
    Leader(PartitionKind),
    /// The network connection between the leader and one follower is cut. The other follower
    /// reaches both.
    Bridge,
    /// All network connections of one follower are cut.
    Follower,
    /// All network connections between servers are cut. There is no majority until they are
    /// restored.
    Everyone,
}

impl fmt::Display for TestNetworkPartitionPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Leader(PartitionKind::All) => "the leader from everybody",
            Self::Leader(PartitionKind::Peers) => "the leader from the other servers",
            Self::Leader(PartitionKind::In) => "what the leader hears of the others",
            Self::Leader(PartitionKind::Out) => "what the others hear of the leader",
            Self::Bridge => "the leader from one follower",
            Self::Follower => "a follower from everybody",
            Self::Everyone => "every server from every other",
        })
    }
}

impl TestNetworkPartitionPattern {
    async fn cut(self, cluster: &mut Testbed, leader: usize) {
        let done = match self {
            Self::Leader(cut) => cluster.cut(leader, cut).await,
            Self::Bridge => cluster.cut_link(leader, follower_of(cluster, leader)).await,
            Self::Follower => {
                let since = SystemTime::now();
                let follower = follower_of(cluster, leader);
                cluster
                    .cut(follower, PartitionKind::All)
                    .await
                    .expect("cut");
                // Wait until the cut-off follower reports that it has lost the leader. From then on
                // it would start an election if it could reach the other servers.
                let lost = cluster.wait_event(since, PATIENCE, |event| {
                    event.server == follower && event.is("leader_lost")
                });
                lost.await.map(drop)
            }
            Self::Everyone => {
                for server in 0..cluster.len() {
                    cluster
                        .cut(server, PartitionKind::Peers)
                        .await
                        .expect("cut");
                }
                Ok(())
            }
        };
        done.expect("cut");
    }

    /// Returns whether clients can still reach the old leader after the other servers have elected
    /// a new one.
    fn leaves_old_leader_reachable(self) -> bool {
        self.deposes() && self != Self::Leader(PartitionKind::All)
    }

    /// Returns whether the leader keeps its majority during the network cut, and so stays in its
    /// term.
    fn leaves_leader_alone(self) -> bool {
        matches!(self, Self::Bridge | Self::Follower)
    }

    /// Returns whether another server is elected during the network cut.
    fn deposes(self) -> bool {
        matches!(self, Self::Leader(_))
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs hosts with a network: make hosts-test"]
async fn a_leader_cut_off_from_everybody() {
    again_and_again(TestNetworkPartitionPattern::Leader(PartitionKind::All)).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs hosts with a network: make hosts-test"]
async fn a_leader_cut_off_from_the_servers_that_clients_still_reach() {
    again_and_again(TestNetworkPartitionPattern::Leader(PartitionKind::Peers)).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs hosts with a network: make hosts-test"]
async fn a_leader_that_is_heard_and_hears_nothing() {
    again_and_again(TestNetworkPartitionPattern::Leader(PartitionKind::In)).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs hosts with a network: make hosts-test"]
async fn a_leader_that_hears_and_is_not_heard() {
    again_and_again(TestNetworkPartitionPattern::Leader(PartitionKind::Out)).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs hosts with a network: make hosts-test"]
async fn two_servers_that_see_each_other_only_through_a_third() {
    again_and_again(TestNetworkPartitionPattern::Bridge).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs hosts with a network: make hosts-test"]
async fn a_follower_that_comes_back_without_disturbing_the_leader() {
    again_and_again(TestNetworkPartitionPattern::Follower).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs hosts with a network: make hosts-test"]
async fn a_cluster_that_falls_apart_and_comes_together() {
    again_and_again(TestNetworkPartitionPattern::Everyone).await;
}

fn follower_of(cluster: &Testbed, leader: usize) -> usize {
    (leader + 1) % cluster.len()
}

/// Times of one network cut and of its repair.
struct PartitionStartAndHealTimes {
    cut: Instant,
    healed: Instant,
    /// Time from the repair of the network until all servers follow the same leader.
    together: Duration,
}

async fn again_and_again(way: TestNetworkPartitionPattern) {
    let times = number("QUORID_TEST_CUTS", 10);
    let seed = number("QUORID_TEST_SEED", rand::random::<u32>().into());
    println!("QUORID_TEST_SEED={seed}");
    let mut random = StdRng::seed_from_u64(seed);
    let stage = env::var_os("QUORID_STAGE").expect("QUORID_STAGE names a stage file");
    let mut cluster = Testbed::on_stage(&PathBuf::from(stage)).expect("a stage");
    cluster.clear().await.expect("nothing of an earlier test");
    cluster.start_all().await.expect("a cluster");
    let writer = cluster.admin().expect("a client").with_deadline(PATIENCE);
    cluster.disable_retention(PATIENCE).await.expect("set");
    let workload = RunningTestWorkload::start(clients(&cluster, CLIENTS), seed);
    let mut probes = Vec::new();
    let mut refused = 0;
    let mut rounds = Vec::new();
    for round in 0..times {
        let leader = cluster.wait_ready(PATIENCE).await.expect("a leader");
        let term = cluster.status(leader).await.expect("its status").term;
        workload.more(ENOUGH, PATIENCE).await;
        // This pause waits for no event. It makes the moment of the network cut random.
        sleep(Duration::from_millis(random.random_range(0..300))).await;
        let prober = way.leaves_old_leader_reachable().then(|| {
            let at_old = cluster.admin_at(leader).expect("a client");
            IsolatedLeaderReadProber::start(writer.clone(), at_old, round)
        });
        let cut = Instant::now();
        way.cut(&mut cluster, leader).await;
        if way.deposes() {
            while cluster.leader(PATIENCE).await.expect("a new leader") == leader {}
        }
        if way == TestNetworkPartitionPattern::Everyone {
            no_majority(&cluster, leader).await;
        } else {
            workload.more(ENOUGH, PATIENCE).await;
        }
        if let Some(prober) = prober {
            let probed = prober.finish().await;
            assert!(probed.refused > 0, "the old leader was asked nothing");
            refused += probed.refused;
            probes.extend(probed.accounts);
        }
        let healed = Instant::now();
        cluster.heal().await.expect("healed");
        let now = cluster.wait_ready(PATIENCE).await.expect("all together");
        if way.leaves_leader_alone() {
            let status = cluster.status(now).await.expect("its status");
            assert_eq!(
                (now, status.term),
                (leader, term),
                "the leader was disturbed"
            );
        }
        rounds.push(PartitionStartAndHealTimes {
            cut,
            healed,
            together: healed.elapsed(),
        });
    }
    workload.more(ENOUGH, PATIENCE).await;
    let mut told = workload.finish().await;
    told.push(TestClientObservations {
        accounts: probes.into_iter().collect(),
        ..TestClientObservations::default()
    });
    check(&mut cluster, &told).await;
    report(way, &told, refused, &rounds);
    cluster.clear().await.expect("ended");
}

/// Searches for stale reads from a leader that is cut off. It creates accounts through the current
/// leader, and then requests each from the old leader with a linearizable read. After an election,
/// the old leader does not have the account, so it must refuse the read.
struct IsolatedLeaderReadProber {
    stop: watch::Sender<bool>,
    task: JoinHandle<IsolatedLeaderReadProbeCounts>,
}

#[derive(Default)]
struct IsolatedLeaderReadProbeCounts {
    accounts: Vec<(uuid::Uuid, quorid_api::Account)>,
    /// Number of linearizable reads that the old leader refused, although it still answered stale
    /// reads.
    refused: usize,
}

impl IsolatedLeaderReadProber {
    fn start(writer: Client, at_old: Client, round: u64) -> Self {
        let (stop, stopped) = watch::channel(false);
        let task = tokio::spawn(async move {
            let mut probed = IsolatedLeaderReadProbeCounts::default();
            let mut number = 0;
            // After the stop signal, send one more read to the old leader, because another server
            // is leader by then.
            loop {
                let last = *stopped.borrow();
                number += 1;
                probe(
                    &writer,
                    &at_old,
                    format!("probe-{round}-{number}"),
                    &mut probed,
                )
                .await;
                if last {
                    return probed;
                }
            }
        });
        Self { stop, task }
    }

    async fn finish(self) -> IsolatedLeaderReadProbeCounts {
        self.stop.send_replace(true);
        self.task.await.expect("no stale read")
    }
}

async fn probe(
    writer: &Client,
    at_old: &Client,
    username: String,
    probed: &mut IsolatedLeaderReadProbeCounts,
) {
    let new = NewAccount {
        login_name: username.clone(),
        real_name: "Probe".to_owned(),
        ..NewAccount::default()
    };
    let account = writer.create_account(new).await.expect("created");
    let name = AccountName::Login(username);
    let asked = at_old.with_deadline(QUESTION);
    match asked.get_account(&name, Read::Linearizable).await {
        Ok(found) => assert_eq!(found, account),
        Err(Error::Unavailable(_)) => {
            // The old leader refused the linearizable read. Check that clients can still reach it,
            // by a stale read.
            let stale = at_old.list_accounts(1, "", Read::Stale).await;
            stale.expect("stale reads need no majority");
            probed.refused += 1;
        }
        Err(error) => panic!("a stale read of a leader that no majority follows: {error}"),
    }
    probed
        .accounts
        .push((super::workload::id(&account), account));
}

/// Checks that a leader without a majority refuses linearizable reads, and reports that it does not
/// lead the cluster.
async fn no_majority(cluster: &Testbed, leader: usize) {
    let alone = cluster.admin_at(leader).expect("a client");
    let answer = alone
        .with_deadline(QUESTION)
        .list_accounts(1, "", Read::Linearizable)
        .await;
    assert!(
        matches!(&answer, Err(Error::Unavailable(_))),
        "a leader without a majority answered: {answer:?}"
    );
    let stale = alone.list_accounts(1, "", Read::Stale).await;
    stale.expect("stale reads need no majority");
    let status = cluster.status(leader).await.expect("its status");
    assert_eq!(status.leader_id, 0, "{status:?}");
}

fn report(
    way: TestNetworkPartitionPattern,
    told: &[TestClientObservations],
    refused: usize,
    rounds: &[PartitionStartAndHealTimes],
) {
    let changes: usize = told.iter().map(|told| told.acknowledged.len()).sum();
    let lookups: u64 = told.iter().map(|told| told.lookups).sum();
    assert!(
        changes > 100 && lookups > 50,
        "the clients did next to nothing"
    );
    let gaps = rounds.iter().map(|round| match way {
        // Measure the gap in writes from the moment at which a majority of the servers is connected
        // again.
        TestNetworkPartitionPattern::Everyone => first_after(told, round.healed),
        TestNetworkPartitionPattern::Leader(_)
        | TestNetworkPartitionPattern::Bridge
        | TestNetworkPartitionPattern::Follower => {
            let until = round.healed + round.together;
            gap_around(told, round.cut, until - round.cut)
        }
    });
    let (median, worst) = median_and_worst(gaps.collect());
    let (together, latest) = median_and_worst(rounds.iter().map(|r| r.together).collect());
    println!(
        "cut {} times: {way}; {CLIENTS} clients: {changes} changes acknowledged, {lookups} \
         lookups, 0 lost, 0 done twice, 0 stale, {refused} reads refused by a leader without a \
         majority; writes stood still for {median:?} (median), \
         {worst:?} (worst){}; all servers together again after {together:?} (median), \
         {latest:?} (worst)",
        rounds.len(),
        match way {
            TestNetworkPartitionPattern::Everyone => " after the cuts were undone",
            TestNetworkPartitionPattern::Leader(_)
            | TestNetworkPartitionPattern::Bridge
            | TestNetworkPartitionPattern::Follower => "",
        }
    );
    assert!(median < BACK_WITHIN, "writes were back late");
}

fn first_after(told: &[TestClientObservations], moment: Instant) -> Duration {
    let times = told.iter().flat_map(|told| &told.acknowledged);
    let first = times.filter(|at| **at > moment).min();
    *first.expect("writes went on") - moment
}

fn median_and_worst(mut times: Vec<Duration>) -> (Duration, Duration) {
    times.sort_unstable();
    (times[times.len() / 2], times[times.len() - 1])
}
