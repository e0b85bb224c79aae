//! Elections of leaders in a cluster, read from the servers' log files.

use std::{collections::BTreeMap, time::SystemTime};

use quorid_lab::testbed::{LogReader, Testbed, TestbedError};

use crate::record::unix_ms;

/// The elections of leaders in one cluster so far.
pub(crate) struct TortureTestElectionHistory {
    tail: LogReader,
    /// Time at which the cluster was created. Older lines in the log files belong to another
    /// cluster.
    since: SystemTime,
    /// Winner of the election in each Raft term.
    won: BTreeMap<u64, ElectionWinnerAndTime>,
}

struct ElectionWinnerAndTime {
    server: usize,
    at_ms: u64,
}

impl TortureTestElectionHistory {
    /// Starts to read the elections of a cluster from the servers' log files, from now on.
    pub(crate) fn new(cluster: &Testbed) -> Result<Self, TestbedError> {
        Ok(Self {
            tail: cluster.follow_logs()?,
            since: SystemTime::now(),
            won: BTreeMap::new(),
        })
    }

    /// Reads new lines of the servers' log files. Returns a violation for each Raft term with two
    /// leaders.
    pub(crate) fn look(&mut self) -> Result<Vec<String>, TestbedError> {
        let mut violations = Vec::new();
        for event in self.tail.new_events()? {
            let Some(term) = event.number("term") else {
                continue;
            };
            if !event.is("elected") || event.at < self.since {
                continue;
            }
            let at_ms = unix_ms(event.at);
            let server = event.server;
            let known = self
                .won
                .entry(term)
                .or_insert(ElectionWinnerAndTime { server, at_ms });
            if known.server != server {
                violations.push(format!(
                    "two leaders in term {term}: servers {} and {}",
                    known.server + 1,
                    server + 1
                ));
            }
        }
        Ok(violations)
    }

    /// Returns the time at which each leader except the first was elected, in ms of Unix time.
    pub(crate) fn new_leaders_ms(&self) -> Vec<u64> {
        self.won.values().skip(1).map(|won| won.at_ms).collect()
    }

    /// Returns how many times another server became the leader.
    pub(crate) fn failovers(&self) -> u64 {
        let leaders: Vec<usize> = self.won.values().map(|won| won.server).collect();
        leaders.windows(2).filter(|pair| pair[0] != pair[1]).count() as u64
    }
}
