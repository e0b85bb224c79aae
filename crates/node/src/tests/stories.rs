//! Runs tests of whole clusters that are written as text: each line of stories/*.txt is a step.
//! `ClusterTestScriptRunner::step` defines the steps.

use std::{collections::BTreeMap, panic::AssertUnwindSafe, time::Duration};

use futures_util::FutureExt as _;
use quorid_directory::{Command, CommandOutcome, Revision};
use tokio::time::timeout;

use super::harness::{TestCluster, create, wait};
use crate::{RaftNode, ServerUnavailable};

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn three_servers_elect_replicate_and_survive_the_loss_of_the_leader() {
    tell(include_str!("stories/leader_lost.txt")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_follower_that_was_away_for_longer_than_the_log_comes_back_by_snapshot() {
    tell(include_str!("stories/follower_away.txt")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_follower_says_who_leads() {
    tell(include_str!("stories/follower_asked.txt")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_shutdown_hands_leadership_over() {
    tell(include_str!("stories/leader_shut_down.txt")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn clusters_of_one_and_five_and_seven_form() {
    for size in ["one", "five", "seven"] {
        let (_, story) = include_str!("stories/sizes.txt")
            .split_once(&format!("# {size}\n"))
            .expect("a story of this size");
        tell(story.split("\n\n").next().expect("its steps")).await;
    }
}

/// Runs a cluster test from its text. If a step fails, the panic names the line of the step.
async fn tell(story: &str) {
    let lines = story.lines().map(str::trim).enumerate();
    let mut steps = lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
    let (_, first) = steps.next().expect("a story has steps");
    let size = first.strip_prefix("servers ").and_then(|n| n.parse().ok());
    let size = size.expect("a story begins with `servers N`");
    let mut story = ClusterTestScriptRunner {
        cluster: TestCluster::new(size).await,
        roles: (0..size).map(|n| (format!("s{}", n + 1), n)).collect(),
        revision: Revision(0),
        remembered: None,
    };
    for (number, line) in steps {
        // If a test step panics, this assertion adds the line of the test script that has the step.
        let told = AssertUnwindSafe(story.step(line)).catch_unwind().await;
        assert!(told.is_ok(), "line {} failed: {line}", number + 1);
    }
}

struct ClusterTestScriptRunner {
    cluster: TestCluster,
    /// Numbers of the servers by name: the names that the text of the test gives them, and `s1`,
    /// `s2` and so on.
    roles: BTreeMap<String, usize>,
    /// Revision of the last write in this test.
    revision: Revision,
    remembered: Option<(Command, CommandOutcome)>,
}

impl ClusterTestScriptRunner {
    async fn step(&mut self, line: &str) {
        let words: Vec<&str> = line.split_whitespace().collect();
        let known = self.about_servers(&words).await
            || self.about_the_state(&words).await
            || self.about_answers(&words).await;
        assert!(known, "there is no such step");
    }

    /// Executes a test step that starts, stops or names a server. Returns false for any other step.
    async fn about_servers(&mut self, words: &[&str]) -> bool {
        match words[..] {
            // This step sets how many Raft log entries before the last checkpoint the servers keep.
            ["keep", entries] => self.cluster.keep = entries.parse().expect("a number"),
            ["start", "all"] => {
                let all: Vec<usize> = (0..self.cluster.servers.len()).collect();
                self.cluster.start(&all).await;
            }
            ["start", name] => self.cluster.start(&[self.server_number(name)]).await,
            ["kill", name] => self.cluster.kill(self.server_number(name)),
            ["shut", "down", name] => {
                let node = self.node(name);
                node.resign().await;
                node.shutdown().await.expect("shut down");
                self.cluster.kill(self.server_number(name));
            }
            // This step gives a name to the leader that all running servers follow, or to a
            // follower.
            [name, "leads"] => {
                let (number, _) = self.cluster.leader().await;
                self.roles.insert(name.to_owned(), number);
            }
            [name, "follows"] => {
                let (leader, _) = self.cluster.leader().await;
                let followers = self.cluster.running.keys().find(|n| **n != leader);
                let follower = *followers.expect("somebody follows");
                self.roles.insert(name.to_owned(), follower);
            }
            [one, "is", "not", other] => {
                assert_ne!(self.server_number(one), self.server_number(other))
            }
            _ => return false,
        }
        true
    }

    /// Executes a test step that writes accounts or compares states. Returns false for any other
    /// step.
    async fn about_the_state(&mut self, words: &[&str]) -> bool {
        match words[..] {
            // Creates accounts with the numbers in this range, all of them at the same time.
            ["write", numbers] => {
                let (first, last) = numbers.split_once("..").expect("A..B");
                let number = |text: &str| text.parse().expect("a number");
                self.revision = self.cluster.write(number(first)..number(last)).await;
            }
            ["all", "catch", "up"] => self.cluster.all_at(self.revision).await,
            ["states", "are", "equal"] => {
                let digests = self.cluster.digests();
                assert!(digests.len() > 1);
                assert!(digests.windows(2).all(|pair| pair[0] == pair[1]));
            }
            [name, "has", count, "accounts"] => {
                let view = self.node(name).read().expect("a view");
                assert_eq!(view.count_accounts().expect("a count").to_string(), count);
            }
            ["remember", "create", number] => {
                let command = create(number.parse().expect("a number"));
                let outcome = self.cluster.propose(command.clone()).await;
                self.remembered = Some((command, outcome));
            }
            // Sends the same write request again, to the current leader.
            ["repeat", "gives", "the", "same", "outcome"] => {
                let (command, outcome) = self.remembered.clone().expect("one was remembered");
                assert_eq!(self.cluster.propose(command).await, outcome);
            }
            ["log", "of", name, "is", "cut", "behind", index] => {
                let index: u64 = index.parse().expect("a number");
                let node = self.node(name);
                let cut = || node.status().ok().filter(|status| status.purged > index);
                wait("the log to be cut", cut).await;
            }
            _ => return false,
        }
        true
    }

    /// Executes a test step that checks the answers of servers. Returns false for any other step.
    async fn about_answers(&mut self, words: &[&str]) -> bool {
        match words[..] {
            [name, "hears", "of", "the", "leader"] => {
                let mut known = self.node(name).cluster();
                let heard = known.wait_for(|state| state.leader_member().is_some());
                let heard = timeout(Duration::from_secs(30), heard).await;
                drop(heard.expect("in time").expect("it runs"));
            }
            [name, "sends", "writers", "to", leader] => {
                let leader = &self.cluster.servers[self.server_number(leader)].name;
                match self.node(name).propose(create(1)).await {
                    Err(ServerUnavailable::NotLeader {
                        leader: Some(told), ..
                    }) => assert_eq!(told.server.name, *leader),
                    other => panic!("{other:?}"),
                }
            }
            [name, "serves", "no", "reads"] => {
                let read = self.node(name).read_barrier().await;
                assert!(matches!(read, Err(ServerUnavailable::NotLeader { .. })));
            }
            [name, "serves", "reads"] => {
                let read = self.node(name).read_barrier().await;
                read.expect("the leader may answer");
            }
            _ => return false,
        }
        true
    }

    fn server_number(&self, name: &str) -> usize {
        *self.roles.get(name).expect("the story named this server")
    }

    fn node(&self, name: &str) -> RaftNode {
        self.cluster.running[&self.server_number(name)].node.clone()
    }
}
