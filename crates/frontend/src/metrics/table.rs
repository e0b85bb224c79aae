//! Declares the metrics of a server. Those with a series for each SCIM target, webhook or source
//! are in `provisioning` and `sources`.

use std::sync::Arc;

use prometheus::{HistogramVec, IntCounter, IntCounterVec, IntGauge, IntGaugeVec};
use quorid_net::tls::CertificateExpiryTimes;
use quorid_runtime::audit::AuditMetrics;
use quorid_service::{FailedLoginCounts, RaftRole, ServerStatus};

use super::{
    provisioning::Deliveries,
    recent_statistics::LastHourServerStatistics,
    registry::{Registry, Sampled as _},
    sources::Sources,
};

/// Defines [`Metrics`] from rows of the form `field: Type("name", ["label"]) = value, "help";`.
///
/// The labels and the value are optional. `Metrics::sample` computes each value from its parameters
/// on every scrape. A metric without a value is updated through its field.
macro_rules! metrics {
    (
        fn sample($($parameter:ident: $Parameter:ty,)*);
        $(
            $visibility:vis $field:ident: $Type:ident($name:literal $(, [$($label:literal),+])?)
            $(= $value:expr)?, $help:literal;
        )*
    ) => {
        /// Counters and gauges of one server.
        #[derive(Debug)]
        pub struct Metrics {
            $(#[doc = $help] $visibility $field: $Type,)*
            /// Metrics of the audit log: whether writing fails, and how many lines were dropped.
            pub audit: Arc<AuditMetrics>,
            pub(super) deliveries: Deliveries,
            pub(super) sources: Sources,
            pub(super) recent: LastHourServerStatistics,
            pub(super) registry: Registry,
        }

        impl Metrics {
            /// Creates and registers all metrics, with the value zero.
            #[must_use]
            pub fn new() -> Self {
                let mut registry = Registry::default();
                Self {
                    $($field: registry.add($name, $help, &[$($($label),+)?]),)*
                    audit: Arc::new(audit_metrics(&mut registry)),
                    deliveries: Deliveries::new(&mut registry),
                    sources: Sources::new(&mut registry),
                    recent: LastHourServerStatistics::default(),
                    registry,
                }
            }

            /// Updates the metrics that have a value in the table.
            pub(super) fn sample(&self, $($parameter: $Parameter),*) {
                $($(self.$field.update($value);)?)*
            }
        }
    };
}

metrics! {
    fn sample(
        status: &ServerStatus,
        expires: CertificateExpiryTimes,
        passwords_in_flight: usize,
        failed_logins: FailedLoginCounts,
        watchers: usize,
        overload_refusals: u64,
    );

    // Requests and connections
    pub(super) requests: IntCounterVec("quorid_requests_total", ["method", "code"]),
        "gRPC requests handled, by method and code";
    pub(super) latency: HistogramVec("quorid_request_seconds", ["method"]),
        "Time to handle a gRPC request";
    pub(super) forwarded: IntCounterVec("quorid_forwarded_total", ["outcome"]),
        "Client requests that this server forwarded to the leader, by outcome";
    overload_refusals: IntCounter("quorid_overload_refusals_total") = overload_refusals,
        "Requests rejected because they would have waited too long";
    pub connections: IntGauge("quorid_connections"),
        "Open client connections";
    pub connections_refused: IntCounter("quorid_connections_refused_total"),
        "Client connections rejected because of missing TLS, a bad certificate or a connection \
         limit";
    watchers: IntGauge("quorid_changes_watchers") = watchers,
        "Clients watching changes on this server, and browsers watching a page";
    pub traces_lost: IntCounter("quorid_traces_lost_total"),
        "Request traces that did not reach the collector";

    // Logins
    pub(super) token_requests:
        IntCounterVec("quorid_sso_token_requests_total", ["grant", "result"]),
        "Requests to the token endpoint, by grant type and OAuth error";
    pub(super) provider_logins: IntCounterVec("quorid_provider_logins_total", ["result"]),
        "Logins and account links via identity providers, by result";
    passwords: IntGauge("quorid_passwords_in_flight") = passwords_in_flight,
        "Passwords being hashed or waiting to be hashed";
    logins_failed: IntCounter("quorid_logins_failed_total") = failed_logins.wrong,
        "Logins with a wrong password, or to an account that cannot log in";
    logins_held_up: IntCounter("quorid_logins_held_up_total") = failed_logins.throttled,
        "Logins whose password was not checked because of too many failed attempts";

    // Events
    pub(super) events_waiting: IntGauge("quorid_events_waiting"),
        "Events at this server that are not replicated yet";
    pub(super) events_omitted: IntCounter("quorid_events_omitted_total"),
        "Events that this server has omitted from the event log and reported as a gap";
    pub(super) event_batches: IntCounter("quorid_event_batches_total"),
        "Raft log entries with which this server has replicated its events";
    pub(super) events_bytes: IntGauge("quorid_events_bytes"),
        "Size of the event log, as counted by the events_bytes setting";

    // Directory
    accounts: IntGauge("quorid_accounts") = status.accounts,
        "Accounts in the directory";
    groups: IntGauge("quorid_groups") = status.groups,
        "Groups in the directory";
    deleted: IntGauge("quorid_deleted") = status.deleted,
        "Deleted accounts and groups that can be restored";
    pub(super) invitations: IntGaugeVec("quorid_invitations", ["state"]),
        "Account invitations, by state";
    changes: IntGauge("quorid_changes") = status.changes,
        "Changes retained in the history";
    changes_bytes: IntGauge("quorid_changes_bytes") = status.changes_bytes,
        "Size of the retained changes, as counted by the history_bytes setting";
    staged_changes: IntGauge("quorid_staged_changes") = status.staged_changes,
        "Large membership changes in progress";
    level: IntGauge("quorid_feature_level") = status.level.0,
        "Feature level of the directory";
    supported_level: IntGauge("quorid_feature_level_supported") = status.supports.0,
        "Highest feature level that this server supports";
    rows_read: IntCounter("quorid_state_rows_read_total") = status.rows_read,
        "State rows read by requests and commands";
    pub(super) slow_searches: IntCounter("quorid_slow_searches_total"),
        "Searches that read at least 10,000 non-matching entries";
    search_index_bytes: IntGauge("quorid_search_index_bytes") = status.search_index_bytes,
        "Memory used by the search index; 0 until a search needs it, or if it has outgrown its \
         limit";

    // Leadership
    ready: IntGauge("quorid_ready") = status.is_ready,
        "1 if this server has a leader and is keeping up with it";
    term: IntGauge("quorid_term") = status.term,
        "Current term";
    is_leader: IntGauge("quorid_is_leader")
        = status.role == RaftRole::Leader && status.leader.is_some(),
        "1 on the leader while a majority responds to it, 0 elsewhere";
    pub(super) elections: IntCounter("quorid_elections_total"),
        "New Raft terms seen since startup";
    pub(super) leader_changes: IntCounter("quorid_leader_changes_total"),
        "Leader changes seen since startup";
    leader_probes: IntCounter("quorid_leader_probes_total") = status.leader_probes,
        "Times this server probed the leader's port after a connection from the leader closed";
    leader_deaths: IntCounter("quorid_leader_deaths_total") = status.leader_deaths,
        "Probes of the leader's port that were refused, meaning that the leader's process was no \
         longer running";
    read_lease_held: IntGauge("quorid_read_lease_held") = status.holds_read_lease,
        "1 while this server holds a read lease";
    round_trip_ms: IntGauge("quorid_round_trip_milliseconds") = status.round_trip_ms.unwrap_or(0),
        "Round-trip time to the farthest other server";
    clock_ahead_ms: IntGauge("quorid_clock_ahead_milliseconds")
        = status.clock_ahead_ms.unwrap_or(0),
        "How far this server's clock is ahead of the other voters' clocks (median)";
    clock_is_wrong: IntGauge("quorid_clock_is_wrong") = status.clock_is_wrong,
        "1 if a majority of the servers disagrees with this server's clock";

    // Replication
    last_log: IntGauge("quorid_log_last_index") = status.last_log,
        "Index of the last log entry";
    committed: IntGauge("quorid_log_committed_index") = status.committed,
        "Index of the last log entry known to be committed";
    applied: IntGauge("quorid_log_applied_index") = status.applied,
        "Index of the last applied log entry, which is the current revision";
    checkpoint: IntGauge("quorid_checkpoint_index") = status.checkpoint,
        "Index of the last log entry included in a checkpoint on disk";
    purged: IntGauge("quorid_log_purged_index") = status.purged,
        "Index of the last entry purged from the log";
    lag: IntGauge("quorid_apply_lag") = status.committed.saturating_sub(status.applied),
        "Log entries that are committed but not yet applied";
    lag_ms: IntGauge("quorid_apply_lag_milliseconds") = status.apply_lag.as_millis(),
        "How long the oldest committed entry has been waiting to be applied";
    write_delay_ms: IntGauge("quorid_write_delay_milliseconds") = status.write_delay.as_millis(),
        "Delay added to each bulk write while all followers are behind";
    comparisons: IntCounter("quorid_state_comparisons_total") = status.comparisons,
        "Times this server compared its state with another server's";
    differs: IntGauge("quorid_state_differs") = status.differs,
        "1 if another server's state differed in the last comparison";

    // Disk
    disk_bytes: IntGauge("quorid_disk_bytes") = status.disk_bytes,
        "Bytes of log and state on disk";
    disk_free_bytes: IntGauge("quorid_disk_free_bytes") = status.disk.free_bytes,
        "Bytes available to the server on the disk that holds its data directory";
    disk_reserve_bytes: IntGauge("quorid_disk_reserve_bytes") = status.disk.reserve_bytes,
        "Threshold in free bytes below which the server is considered low on disk space (the \
         disk_reserve_bytes setting)";
    disk_is_low: IntGauge("quorid_disk_is_low") = status.disk.is_low,
        "1 if the server is low on disk space; returns to 0 when free space exceeds the reserve \
         by 25%";
    creates_refused: IntGauge("quorid_creates_refused") = status.shortage.is_some(),
        "1 if new accounts, groups and members are rejected because fewer than a majority of the \
         servers have enough disk space";
    damaged_log_files: IntCounter("quorid_log_damaged_files_total") = status.damaged_log_files,
        "Log files found corrupt on disk";

    // Backups
    pub backup_time: IntGauge("quorid_backup_timestamp_seconds"),
        "When this server made its last scheduled backup (Unix time); 0 if it has none";
    pub backup_bytes: IntGauge("quorid_backup_bytes"),
        "Size of this server's last scheduled backup";
    pub backups_failed: IntCounter("quorid_backup_failures_total"),
        "Scheduled backups that failed";
    pub(crate) complete_backup_time: IntGauge("quorid_backup_complete_timestamp_seconds"),
        "Time of this server's last scheduled backup that includes the keys (Unix time); 0 if it \
         has none";
    pub(crate) remote_backup_time: IntGauge("quorid_backup_remote_timestamp_seconds"),
        "Time of this server's last scheduled backup that includes the keys and is in a bucket or \
         on a network share (Unix time); 0 if it has none";
    pub(crate) recoverable_time:
        IntGaugeVec("quorid_backup_recoverable_timestamp_seconds", ["place"]),
        "Time up to which this server's log archive is complete (Unix time); 0 if unknown";

    // Certificates
    certificate_expires: IntGauge("quorid_certificate_expires_timestamp_seconds")
        = expires.first().0 / 1_000,
        "When this server's certificate or the CA certificate expires, whichever is earlier (Unix \
         time)";
    public_certificate_expires: IntGauge("quorid_public_certificate_expires_timestamp_seconds")
        = expires.public.map_or(0, |public| public.at.0 / 1_000),
        "When the publicly trusted certificate expires (Unix time); 0 if the server has none";
}

fn audit_metrics(registry: &mut Registry) -> AuditMetrics {
    let stuck = registry.add(
        "quorid_audit_is_stuck",
        "1 if the audit log is currently not writable",
        &[],
    );
    let lost = registry.add(
        "quorid_audit_lines_lost_total",
        "Audit log lines dropped because the log was not writable for too long",
        &[],
    );
    AuditMetrics::new(stuck, lost)
}
