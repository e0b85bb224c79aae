//! Settings with which a server takes part in its cluster.

use std::{path::PathBuf, time::Duration};

use quorid_directory::FeatureLevel;
use quorid_net::named_server::NamedServer;
use quorid_storage::{LogOptions, StateStoreOptions};
use serde::Deserialize;
use strum::IntoStaticStr;

use super::peer::wire::{self, proto};

/// Intervals and time-outs of heartbeats and elections, in ms.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    /// Interval between two heartbeats of the Raft leader, in ms.
    pub heartbeat_ms: u64,
    /// Minimum time in ms after which a server that knows no leader starts an election.
    pub election_min_ms: u64,
    /// Maximum election time-out in ms. It is also the length of the leader's lease, after which
    /// the followers start elections one after the other.
    pub election_max_ms: u64,
}

impl Timing {
    pub(crate) fn heartbeat(self) -> Duration {
        Duration::from_millis(self.heartbeat_ms)
    }

    pub(crate) fn election_min(self) -> Duration {
        Duration::from_millis(self.election_min_ms)
    }

    /// Length of the leader's lease, which equals the maximum election time-out.
    pub(crate) fn lease(self) -> Duration {
        Duration::from_millis(self.election_max_ms)
    }

    /// Recommends a preset if these timeouts are too short for the round-trip time: the first
    /// preset that is long enough, or else the longest. `None` if that preset is no longer than
    /// these timeouts.
    pub(super) fn advice(self, round_trip_ms: u64) -> Option<RaftTimingPreset> {
        use RaftTimingPreset::{Busy, Lan, Wan};
        // A heartbeat is not sent until the previous one is answered, so a round trip may take at
        // most three quarters of the heartbeat interval.
        let is_long_enough = |timing: Self| 4 * round_trip_ms <= 3 * timing.heartbeat_ms;
        let preset = [Lan, Busy]
            .into_iter()
            .find(|preset| is_long_enough(preset.timing()));
        let preset = preset.unwrap_or(Wan);
        (!is_long_enough(self) && preset.timing().heartbeat_ms > self.heartbeat_ms)
            .then_some(preset)
    }
}

/// Preset for the Raft heartbeat interval and election time-outs.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, clap::ValueEnum, IntoStaticStr,
)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "snake_case")]
pub enum RaftTimingPreset {
    /// Raft timing for round trips of up to 30 ms between the servers.
    #[default]
    Lan,
    /// Raft timing for round trips of up to 375 ms.
    Wan,
    /// Raft timing for round trips of up to 150 ms, and for hosts that may stall for a second or
    /// two.
    Busy,
}

impl RaftTimingPreset {
    /// Returns the value of the setting `timing` for this preset.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Returns the Raft heartbeat interval and election time-outs of this preset.
    #[must_use]
    pub fn timing(self) -> Timing {
        match self {
            Self::Lan => Timing {
                heartbeat_ms: 40,
                election_min_ms: 150,
                election_max_ms: 350,
            },
            Self::Wan => Timing {
                heartbeat_ms: 500,
                election_min_ms: 2000,
                election_max_ms: 4000,
            },
            Self::Busy => Timing {
                heartbeat_ms: 200,
                election_min_ms: 700,
                election_max_ms: 2500,
            },
        }
    }
}

/// Settings with which a server takes part in its cluster.
#[derive(Debug, Clone)]
pub struct ClusterNodeConfig {
    /// Name and addresses of this server.
    pub own: NamedServer,
    /// The servers that form a new cluster. Each of these servers needs the same list in the same
    /// order.
    pub initial_servers: Vec<NamedServer>,
    /// True if this server waits until an existing cluster adds it, instead of forming a new
    /// cluster.
    pub join: bool,
    /// True if this server may form a cluster without other servers.
    pub form_alone: bool,
    /// True for a temporary test server. It forms its cluster at once, because no member of an
    /// earlier cluster can call it.
    pub is_test_server: bool,
    /// The highest feature level that this server supports. Tests and simulations set a lower level
    /// to imitate an older server.
    pub supports: FeatureLevel,
    /// Time after startup during which this server prevents an automatic raise of the feature
    /// level.
    pub raise_level_after: Duration,
    /// Path of the data directory, for messages to admins.
    pub data_dir: PathBuf,
    /// Minimum free space on the disk of the data directory, in bytes. Below it, the server counts
    /// as low on disk space.
    pub disk_reserve_bytes: u64,
    /// Intervals and time-outs of Raft heartbeats and elections.
    pub timing: Timing,
    /// Maximum time until a change of the directory is part of a checkpoint.
    pub checkpoint_interval: Duration,
    /// Interval at which this server compares its state and clock with those of other servers, and
    /// checks the next part of its log for damage.
    pub compare_interval: Duration,
    /// Number of new Raft log entries after which old entries up to the last checkpoint are
    /// removed.
    pub snapshot_after_entries: u64,
    /// Number of Raft log entries before the last checkpoint that are kept for followers that were
    /// disconnected.
    pub log_keep_entries: u64,
    /// Time-out of a client's write request. The outcome of the write is unknown after that.
    pub write_timeout: Duration,
    /// Storage options of the directory's state.
    pub store: StateStoreOptions,
    /// Storage options of the Raft log.
    pub log: LogOptions,
}

impl ClusterNodeConfig {
    /// The lowest feature level at which this server serves clients.
    pub(crate) fn oldest_served(&self) -> FeatureLevel {
        FeatureLevel::OLDEST_SERVED.min(self.supports)
    }

    /// Whether this server is the first of `initial_servers`, which forms the new cluster.
    pub(super) fn is_first(&self) -> bool {
        self.initial_servers
            .first()
            .is_some_and(|first| first.name == self.own.name)
    }

    pub(super) fn others(&self) -> impl Iterator<Item = &NamedServer> {
        self.initial_servers
            .iter()
            .filter(|server| server.name != self.own.name)
    }

    /// `initial_servers` as protobuf messages, which servers compare before they form a cluster.
    /// Empty if this server joins an existing one.
    pub(super) fn initial_messages(&self) -> Vec<proto::InitialServer> {
        if self.join {
            return Vec::new();
        }
        self.initial_servers
            .iter()
            .map(wire::initial_server_message)
            .collect()
    }

    /// Creates the configuration of the Raft engine.
    pub(super) fn engine(&self, cluster_id: &str) -> openraft::Config {
        let Timing {
            heartbeat_ms,
            election_min_ms,
            election_max_ms,
        } = self.timing;
        openraft::Config {
            cluster_name: cluster_id.to_owned(),
            heartbeat_interval: heartbeat_ms,
            election_timeout_min: election_min_ms,
            election_timeout_max: election_max_ms,
            install_snapshot_timeout: 10_000,
            max_payload_entries: 1024,
            // The engine answers no heartbeat while this queue is full. It holds positions, not
            // entries.
            state_machine_channel_size: Some(1 << 24),
            replication_lag_threshold: 1000,
            snapshot_policy: openraft::SnapshotPolicy::LogsSinceLast(self.snapshot_after_entries),
            max_in_snapshot_log_to_keep: self.log_keep_entries,
            purge_batch_size: (self.log_keep_entries / 8).max(1),
            enable_pre_vote: Some(true),
            // A restarted leader would campaign without a pre-vote, and disturb its successor.
            enable_leader_restore: Some(false),
            // A leader that has lost its majority pauses its heartbeats for this long, so that
            // followers which still hear it can elect another leader. `openraft` requires at least
            // the lease plus an election time-out.
            quorum_loss_probe_interval: Some(2 * election_max_ms + 2 * heartbeat_ms),
            backoff: Some(format!(
                "{0}ms {0}ms {0}ms ..{1}ms",
                heartbeat_ms,
                4 * heartbeat_ms
            )),
            ..openraft::Config::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::RaftTimingPreset::{Busy, Lan, Wan};

    #[test]
    fn time_outs_that_are_too_short_get_the_first_preset_that_suits() {
        for (preset, round_trip_ms, advice) in [
            (Lan, 30, None),
            (Lan, 31, Some(Busy)),
            (Lan, 151, Some(Wan)),
            (Busy, 150, None),
            (Busy, 600, Some(Wan)),
            (Wan, 0, None),
            (Wan, 600, None),
        ] {
            assert_eq!(
                preset.timing().advice(round_trip_ms),
                advice,
                "{round_trip_ms}"
            );
        }
    }
}
