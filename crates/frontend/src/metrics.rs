//! Metrics of a server, which Prometheus reads at `/metrics`.

mod deliveries;
mod recent_statistics;
mod sources;

use std::{cell::RefCell, sync::Arc, time::Duration};

use prometheus::{
    Encoder as _, HistogramOpts, HistogramVec, IntCounter, IntCounterVec, IntGauge, IntGaugeVec,
    Opts, Registry, TextEncoder, core::Collector, proto::MetricType,
};
use quorid_directory::{Revision, SyncSource, Time};
use quorid_net::tls::CertificateExpiryTimes;
use quorid_runtime::{audit::AuditMetrics, seams::Clock};
use quorid_service::{
    FailedLoginCounts, InvitationCounts, ObservedCluster, RaftRole, ServerStatus,
};
use tokio::{
    sync::watch,
    time::{MissedTickBehavior, interval},
};
use tonic::Code;

use self::recent_statistics::{LastHourServerStatistics, MINUTE};
pub use self::recent_statistics::{LeadershipPeriod, MINUTES, OneMinuteServerStatistics};
use crate::methods::METHODS;

/// Upper limits of the buckets in the histogram of request durations, in seconds.
const LATENCIES: [f64; 16] = [
    0.000_25, 0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0,
    10.0, 30.0,
];

/// Name of a gRPC method or of another request, as a metric label.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MethodLabel(&'static str);

impl MethodLabel {
    /// Creates the metric label for a request of another protocol than gRPC, such as `ldap/search`
    /// or `scim/patch`.
    #[must_use]
    pub fn named(name: &'static str) -> Self {
        Self(name)
    }

    /// Returns the text of the metric label.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.0
    }

    /// Returns true for methods that return pages of a list. Their responses may be large.
    #[must_use]
    pub fn is_list(self) -> bool {
        let (_, call) = self.0.rsplit_once('/').unwrap_or_default();
        call.starts_with("List")
    }

    /// Returns true for requests that do not wait behind lookups and changes: logins, pages, and what a client needs to
    /// find the leader and to reach it, such as StartTLS.
    #[must_use]
    pub fn is_urgent(self) -> bool {
        let (service, call) = self.0.split_once('/').unwrap_or_default();
        matches!(
            service,
            "sso" | "console" | "quorid.v1.Cluster" | "grpc.health.v1.Health"
        ) || matches!(call, "bind" | "extended" | "CheckPassword" | "Exchange")
    }

    /// Returns true for gRPC streams that any client may open and keep open without limit. Unknown
    /// method names count as streams, because server reflection is a stream and is not in the list
    /// of methods.
    #[must_use]
    pub fn is_stream(self) -> bool {
        let call = self.0.rsplit_once('/').map(|(_, call)| call);
        call.is_none_or(|it| matches!(it, "Exchange" | "Watch" | "WatchCluster"))
    }

    /// Returns true for gRPC streams on which the server answers a single request with one message
    /// after the other, such as `WatchCluster`.
    #[must_use]
    pub fn is_watch(self) -> bool {
        self.is_stream() && !self.0.ends_with("/Exchange")
    }
}

/// Name, labels and type of a metric.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MetricDescription {
    /// Name of the metric, such as `quorid_requests_total`.
    pub name: String,
    /// Names of the metric's labels.
    pub labels: Vec<String>,
    /// Type of the metric: counter, gauge or histogram.
    pub kind: MetricType,
    /// The text of the metric's `HELP` line.
    pub help: String,
}

/// Counters and gauges of one server.
#[derive(Debug)]
pub struct Metrics {
    registry: Registry,
    /// Descriptions of all metrics. The Prometheus registry shows a metric with labels only after
    /// its first value.
    descriptions: Vec<MetricDescription>,
    requests: IntCounterVec,
    latency: HistogramVec,
    token_requests: IntCounterVec,
    provider_logins: IntCounterVec,
    /// Number of open client connections.
    pub connections: IntGauge,
    /// Number of refused client connections. Reasons are missing TLS, an invalid certificate, and
    /// too many connections.
    pub connections_refused: IntCounter,
    overload_refusals: IntCounter,
    /// Time of the last successful scheduled backup, in seconds since 1970.
    pub backup_time: IntGauge,
    /// Size of the last successful scheduled backup, in bytes.
    pub backup_bytes: IntGauge,
    /// Number of scheduled backups that failed.
    pub backups_failed: IntCounter,
    /// Time of the last scheduled backup that lacks nothing, in seconds since 1970.
    pub(crate) complete_backup_time: IntGauge,
    /// The same for a backup that is not on this machine.
    pub(crate) remote_backup_time: IntGauge,
    /// The latest recoverable time of each archive, in seconds since 1970.
    pub(crate) recoverable_time: IntGaugeVec,
    /// Metrics of the audit log: whether writing fails, and how many lines were dropped.
    pub audit: Arc<AuditMetrics>,
    /// Number of traces that could not be sent to the trace collector.
    pub traces_lost: IntCounter,
    elections: IntCounter,
    leader_changes: IntCounter,
    leader_probes: IntCounter,
    leader_deaths: IntCounter,
    forwarded: IntCounterVec,
    comparisons: IntCounter,
    rows_read: IntCounter,
    slow_searches: IntCounter,
    search_index_bytes: IntGauge,
    damaged_log_files: IntCounter,
    differs: IntGauge,
    clock_ahead_ms: IntGauge,
    clock_is_wrong: IntGauge,
    round_trip_ms: IntGauge,
    read_lease_held: IntGauge,
    disk_free_bytes: IntGauge,
    disk_reserve_bytes: IntGauge,
    disk_is_low: IntGauge,
    creates_refused: IntGauge,
    certificate_expires: IntGauge,
    public_certificate_expires: IntGauge,
    term: IntGauge,
    is_leader: IntGauge,
    last_log: IntGauge,
    committed: IntGauge,
    applied: IntGauge,
    checkpoint: IntGauge,
    purged: IntGauge,
    lag: IntGauge,
    lag_ms: IntGauge,
    write_delay_ms: IntGauge,
    ready: IntGauge,
    accounts: IntGauge,
    groups: IntGauge,
    disk_bytes: IntGauge,
    passwords: IntGauge,
    logins_failed: IntCounter,
    logins_held_up: IntCounter,
    level: IntGauge,
    supported_level: IntGauge,
    deleted: IntGauge,
    changes: IntGauge,
    changes_bytes: IntGauge,
    invitations: IntGaugeVec,
    deliveries: deliveries::Deliveries,
    sources: sources::Sources,
    staged_changes: IntGauge,
    watchers: IntGauge,
    lately: LastHourServerStatistics,
}

impl Default for Metrics {
    fn default() -> Self {
        Self::new()
    }
}

impl Metrics {
    /// Creates and registers all metrics, with the value zero.
    #[must_use]
    pub fn new() -> Self {
        let registry = Registry::new();
        let descriptions = RefCell::new(Vec::new());
        let described = (&registry, &descriptions);
        let requests = register(
            described,
            IntCounterVec::new(
                Opts::new(
                    "quorid_requests_total",
                    "gRPC requests handled, by method and code",
                ),
                &["method", "code"],
            ),
        );
        let latency = register(
            described,
            HistogramVec::new(
                HistogramOpts::new("quorid_request_seconds", "Time to handle a gRPC request")
                    .buckets(LATENCIES.to_vec()),
                &["method"],
            ),
        );
        let token_requests = register(
            described,
            IntCounterVec::new(
                Opts::new(
                    "quorid_sso_token_requests_total",
                    "Requests to the token endpoint, by grant type and OAuth error",
                ),
                &["grant", "result"],
            ),
        );
        let provider_logins = register(
            described,
            IntCounterVec::new(
                Opts::new(
                    "quorid_provider_logins_total",
                    "Logins and account links via identity providers, by result",
                ),
                &["result"],
            ),
        );
        let forwarded = register(
            described,
            IntCounterVec::new(
                Opts::new(
                    "quorid_forwarded_total",
                    "Client requests that this server forwarded to the leader, by outcome",
                ),
                &["outcome"],
            ),
        );
        let counter = |name, help| register(described, IntCounter::new(name, help));
        let gauge = |name, help| register(described, IntGauge::new(name, help));
        Self {
            requests,
            latency,
            token_requests,
            provider_logins,
            connections: gauge("quorid_connections", "Open client connections"),
            connections_refused: counter(
                "quorid_connections_refused_total",
                "Client connections rejected because of missing TLS, a bad certificate or a \
                 connection limit",
            ),
            overload_refusals: counter(
                "quorid_overload_refusals_total",
                "Requests rejected because they would have waited too long",
            ),
            backup_time: gauge(
                "quorid_backup_timestamp_seconds",
                "When this server made its last scheduled backup (Unix time); 0 if it has none",
            ),
            backup_bytes: gauge(
                "quorid_backup_bytes",
                "Size of this server's last scheduled backup",
            ),
            backups_failed: counter(
                "quorid_backup_failures_total",
                "Scheduled backups that failed",
            ),
            complete_backup_time: gauge(
                "quorid_backup_complete_timestamp_seconds",
                "Time of this server's last scheduled backup that includes the keys (Unix time); 0 \
                 if it has none",
            ),
            remote_backup_time: gauge(
                "quorid_backup_remote_timestamp_seconds",
                "Time of this server's last scheduled backup that includes the keys and is in a \
                 bucket or on a network share (Unix time); 0 if it has none",
            ),
            recoverable_time: register(
                described,
                IntGaugeVec::new(
                    Opts::new(
                        "quorid_backup_recoverable_timestamp_seconds",
                        "Time up to which this server's log archive is complete (Unix time); 0 if \
                         unknown",
                    ),
                    &["place"],
                ),
            ),
            audit: Arc::new(AuditMetrics::new(
                gauge(
                    "quorid_audit_is_stuck",
                    "1 if the audit log is currently not writable",
                ),
                counter(
                    "quorid_audit_lines_lost_total",
                    "Audit log lines dropped because the log was not writable for too long",
                ),
            )),
            traces_lost: counter(
                "quorid_traces_lost_total",
                "Request traces that did not reach the collector",
            ),
            elections: counter(
                "quorid_elections_total",
                "New Raft terms seen since startup",
            ),
            leader_changes: counter(
                "quorid_leader_changes_total",
                "Leader changes seen since startup",
            ),
            leader_probes: counter(
                "quorid_leader_probes_total",
                "Times this server probed the leader's port after a connection from the leader \
                 closed",
            ),
            leader_deaths: counter(
                "quorid_leader_deaths_total",
                "Probes of the leader's port that were refused, meaning that the leader's process \
                 was no longer running",
            ),
            forwarded,
            slow_searches: counter(
                "quorid_slow_searches_total",
                "Searches that read at least 10,000 non-matching entries",
            ),
            search_index_bytes: gauge(
                "quorid_search_index_bytes",
                "Memory used by the search index; 0 until a search needs it, or if it has outgrown its limit",
            ),
            rows_read: counter(
                "quorid_state_rows_read_total",
                "State rows read by requests and commands",
            ),
            comparisons: counter(
                "quorid_state_comparisons_total",
                "Times this server compared its state with another server's",
            ),
            damaged_log_files: counter(
                "quorid_log_damaged_files_total",
                "Log files found corrupt on disk",
            ),
            differs: gauge(
                "quorid_state_differs",
                "1 if another server's state differed in the last comparison",
            ),
            clock_ahead_ms: gauge(
                "quorid_clock_ahead_milliseconds",
                "How far this server's clock is ahead of the other voters' clocks (median)",
            ),
            clock_is_wrong: gauge(
                "quorid_clock_is_wrong",
                "1 if a majority of the servers disagrees with this server's clock",
            ),
            round_trip_ms: gauge(
                "quorid_round_trip_milliseconds",
                "Round-trip time to the farthest other server",
            ),
            read_lease_held: gauge(
                "quorid_read_lease_held",
                "1 while this server holds a read lease",
            ),
            disk_free_bytes: gauge(
                "quorid_disk_free_bytes",
                "Bytes available to the server on the disk that holds its data directory",
            ),
            disk_reserve_bytes: gauge(
                "quorid_disk_reserve_bytes",
                "Threshold in free bytes below which the server is considered low on disk space \
                 (the disk_reserve_bytes setting)",
            ),
            disk_is_low: gauge(
                "quorid_disk_is_low",
                "1 if the server is low on disk space; returns to 0 when free space exceeds the \
                 reserve by 25%",
            ),
            creates_refused: gauge(
                "quorid_creates_refused",
                "1 if new accounts, groups and members are rejected because fewer than a majority \
                 of the servers have enough disk space",
            ),
            certificate_expires: gauge(
                "quorid_certificate_expires_timestamp_seconds",
                "When this server's certificate or the CA certificate expires, whichever is \
                 earlier (Unix time)",
            ),
            public_certificate_expires: gauge(
                "quorid_public_certificate_expires_timestamp_seconds",
                "When the publicly trusted certificate expires (Unix time); 0 if the server has \
                 none",
            ),
            term: gauge("quorid_term", "Current term"),
            is_leader: gauge(
                "quorid_is_leader",
                "1 on the leader while a majority responds to it, 0 elsewhere",
            ),
            last_log: gauge("quorid_log_last_index", "Index of the last log entry"),
            committed: gauge(
                "quorid_log_committed_index",
                "Index of the last log entry known to be committed",
            ),
            applied: gauge(
                "quorid_log_applied_index",
                "Index of the last applied log entry, which is the current revision",
            ),
            checkpoint: gauge(
                "quorid_checkpoint_index",
                "Index of the last log entry included in a checkpoint on disk",
            ),
            purged: gauge(
                "quorid_log_purged_index",
                "Index of the last entry purged from the log",
            ),
            lag: gauge(
                "quorid_apply_lag",
                "Log entries that are committed but not yet applied",
            ),
            lag_ms: gauge(
                "quorid_apply_lag_milliseconds",
                "How long the oldest committed entry has been waiting to be applied",
            ),
            write_delay_ms: gauge(
                "quorid_write_delay_milliseconds",
                "Delay added to each bulk write while all followers are behind",
            ),
            ready: gauge(
                "quorid_ready",
                "1 if this server has a leader and is keeping up with it",
            ),
            accounts: gauge("quorid_accounts", "Accounts in the directory"),
            groups: gauge("quorid_groups", "Groups in the directory"),
            deleted: gauge(
                "quorid_deleted",
                "Deleted accounts and groups that can be restored",
            ),
            disk_bytes: gauge("quorid_disk_bytes", "Bytes of log and state on disk"),
            changes: gauge("quorid_changes", "Changes retained in the history"),
            changes_bytes: gauge(
                "quorid_changes_bytes",
                "Size of the retained changes, as counted by the history_bytes setting",
            ),
            invitations: register(
                described,
                IntGaugeVec::new(
                    Opts::new("quorid_invitations", "Account invitations, by state"),
                    &["state"],
                ),
            ),
            deliveries: deliveries::Deliveries::new(|gauge| register(described, gauge)),
            sources: sources::Sources::new(|gauge| register(described, gauge)),
            staged_changes: gauge(
                "quorid_staged_changes",
                "Large membership changes in progress",
            ),
            watchers: gauge(
                "quorid_changes_watchers",
                "Clients watching changes on this server, and browsers watching a page",
            ),
            passwords: gauge(
                "quorid_passwords_in_flight",
                "Passwords being hashed or waiting to be hashed",
            ),
            logins_failed: counter(
                "quorid_logins_failed_total",
                "Logins with a wrong password, or to an account that cannot log in",
            ),
            logins_held_up: counter(
                "quorid_logins_held_up_total",
                "Logins whose password was not checked because of too many failed attempts",
            ),
            level: gauge("quorid_feature_level", "Feature level of the directory"),
            supported_level: gauge(
                "quorid_feature_level_supported",
                "Highest feature level that this server supports",
            ),
            registry,
            descriptions: descriptions.into_inner(),
            lately: LastHourServerStatistics::default(),
        }
    }

    /// Descriptions of all metrics, including those without a value yet.
    #[must_use]
    pub fn descriptions(&self) -> &[MetricDescription] {
        &self.descriptions
    }

    /// Returns the metric label for the gRPC method at this path. Unknown methods get the label
    /// `other`, so that clients cannot create labels.
    #[must_use]
    pub fn method(&self, path: &str) -> MethodLabel {
        let known = path.strip_prefix('/').and_then(|name| METHODS.get(name));
        MethodLabel(known.map_or("other", String::as_str))
    }

    /// Counts a completed request, with its status code and duration.
    pub fn answered(&self, method: MethodLabel, code: Code, took: Duration) {
        self.requests
            .with_label_values(&[method.0, code_name(code)])
            .inc();
        self.latency
            .with_label_values(&[method.0])
            .observe(took.as_secs_f64());
    }

    /// Counts a request to the token endpoint. The result is `ok`, or the name of an OAuth error.
    pub fn token_requested(&self, grant: &'static str, result: &'static str) {
        self.token_requests
            .with_label_values(&[grant, result])
            .inc();
    }

    /// Counts a login or a link by another provider. The result is `ok`, `refused` or `failed`.
    pub fn provider_login(&self, result: &'static str) {
        self.provider_logins.with_label_values(&[result]).inc();
    }

    /// Sets the numbers of invitations.
    pub fn count_invitations(&self, counts: InvitationCounts) {
        for (state, count) in [
            ("waiting", counts.waiting),
            ("deferred", counts.deferred),
            ("sent", counts.sent),
            ("failed", counts.failed),
            ("answered", counts.answered),
        ] {
            let gauge = self.invitations.with_label_values(&[state]);
            gauge.set(i64::try_from(count).unwrap_or(i64::MAX));
        }
    }

    /// Sets the state of the receivers of deliveries.
    pub fn show_receivers(&self, receivers: &[quorid_service::provisioning::Status]) {
        self.deliveries.set(receivers);
    }

    /// Sets the state of the sources of users.
    pub fn show_sources(&self, sources: &[SyncSource], now: Time) {
        self.sources.set(sources, now);
    }

    /// Sets the number of slow searches since the start.
    pub fn count_slow_searches(&self, total: u64) {
        self.slow_searches
            .inc_by(total.saturating_sub(self.slow_searches.get()));
    }

    /// Counts elections and leader changes, and takes a sample of the counters for the web console
    /// each minute. Returns when the node stops.
    pub async fn follow(
        &self,
        mut cluster: watch::Receiver<Arc<ObservedCluster>>,
        clock: &dyn Clock,
        revision: impl Fn() -> Revision,
    ) {
        let (mut term, mut leader) = {
            let now = cluster.borrow_and_update();
            self.lately.note(&now, || clock.now());
            (now.term, now.leader)
        };
        let mut minutes = interval(MINUTE);
        minutes.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                changed = cluster.changed() => if changed.is_err() { return },
                _ = minutes.tick() => {
                    self.lately.look(self.totals(revision()));
                    continue;
                }
            }
            let now = cluster.borrow_and_update();
            self.lately.note(&now, || clock.now());
            self.elections.inc_by(now.term.saturating_sub(term));
            term = term.max(now.term);
            if now.leader.is_some() && now.leader != leader {
                self.leader_changes.inc();
                leader = now.leader;
            }
        }
    }

    /// Returns all metrics in the text format of Prometheus.
    #[must_use]
    pub fn text(
        &self,
        status: &ServerStatus,
        expires: CertificateExpiryTimes,
        passwords_in_flight: usize,
        failed_logins: FailedLoginCounts,
        watchers: usize,
        overload_refusals: u64,
    ) -> String {
        let set =
            |gauge: &IntGauge, value: u64| gauge.set(i64::try_from(value).unwrap_or(i64::MAX));
        let count = |counter: &IntCounter, total: u64| {
            counter.inc_by(total.saturating_sub(counter.get()));
        };
        count(&self.overload_refusals, overload_refusals);
        count(&self.leader_probes, status.leader_probes);
        count(&self.leader_deaths, status.leader_deaths);
        for (outcome, total) in [
            ("answered", status.forwarded.answered),
            ("failed", status.forwarded.failed),
        ] {
            count(&self.forwarded.with_label_values(&[outcome]), total);
        }
        count(&self.rows_read, status.rows_read);
        set(&self.search_index_bytes, status.search_index_bytes);
        count(&self.comparisons, status.comparisons);
        count(&self.damaged_log_files, status.damaged_log_files);
        set(&self.differs, u64::from(status.differs));
        self.clock_ahead_ms.set(status.clock_ahead_ms.unwrap_or(0));
        set(&self.clock_is_wrong, u64::from(status.clock_is_wrong));
        set(&self.read_lease_held, status.holds_read_lease.into());
        set(&self.round_trip_ms, status.round_trip_ms.unwrap_or(0));
        set(&self.disk_free_bytes, status.disk.free_bytes);
        set(&self.disk_reserve_bytes, status.disk.reserve_bytes);
        set(&self.disk_is_low, u64::from(status.disk.is_low));
        set(&self.creates_refused, u64::from(status.shortage.is_some()));
        set(&self.certificate_expires, expires.first().0 / 1_000);
        let public = expires.public.map_or(0, |it| it.at.0 / 1_000);
        set(&self.public_certificate_expires, public);
        set(&self.term, status.term);
        let leads = status.role == RaftRole::Leader && status.leader.is_some();
        set(&self.is_leader, u64::from(leads));
        set(&self.last_log, status.last_log);
        set(&self.committed, status.committed);
        set(&self.applied, status.applied);
        set(&self.checkpoint, status.checkpoint);
        set(&self.purged, status.purged);
        set(&self.lag, status.committed.saturating_sub(status.applied));
        set(&self.lag_ms, status.apply_lag.as_millis() as u64);
        set(&self.write_delay_ms, status.write_delay.as_millis() as u64);
        set(&self.ready, status.is_ready.into());
        set(&self.accounts, status.accounts);
        set(&self.groups, status.groups);
        set(&self.deleted, status.deleted);
        set(&self.disk_bytes, status.disk_bytes);
        set(&self.passwords, passwords_in_flight as u64);
        count(&self.logins_failed, failed_logins.wrong);
        count(&self.logins_held_up, failed_logins.throttled);
        set(&self.level, status.level.0.into());
        set(&self.supported_level, status.supports.0.into());
        set(&self.changes, status.changes);
        set(&self.changes_bytes, status.changes_bytes);
        set(&self.staged_changes, status.staged_changes);
        set(&self.watchers, watchers as u64);
        let mut text = Vec::new();
        TextEncoder::new()
            .encode(&self.registry.gather(), &mut text)
            .expect("writing to memory, with metrics of valid names");
        String::from_utf8(text).expect("the text format is UTF-8")
    }
}

fn register<C: Collector + Clone + 'static>(
    (registry, descriptions): (&Registry, &RefCell<Vec<MetricDescription>>),
    made: Result<C, prometheus::Error>,
) -> C {
    let collector = made.expect("names and labels are constants, and valid");
    let families = collector.collect();
    let described = collector.desc().into_iter().zip(&families);
    let described = described.map(|(metric, family)| MetricDescription {
        name: metric.fq_name.clone(),
        labels: metric.variable_labels.clone(),
        kind: family.get_field_type(),
        help: metric.help.clone(),
    });
    descriptions.borrow_mut().extend(described);
    registry
        .register(Box::new(collector.clone()))
        .expect("each name is registered once");
    collector
}

/// Returns the name of a gRPC status code, as the gRPC specification spells it.
pub fn code_name(code: Code) -> &'static str {
    match code {
        Code::Ok => "OK",
        Code::Cancelled => "CANCELLED",
        Code::Unknown => "UNKNOWN",
        Code::InvalidArgument => "INVALID_ARGUMENT",
        Code::DeadlineExceeded => "DEADLINE_EXCEEDED",
        Code::NotFound => "NOT_FOUND",
        Code::AlreadyExists => "ALREADY_EXISTS",
        Code::PermissionDenied => "PERMISSION_DENIED",
        Code::ResourceExhausted => "RESOURCE_EXHAUSTED",
        Code::FailedPrecondition => "FAILED_PRECONDITION",
        Code::Aborted => "ABORTED",
        Code::OutOfRange => "OUT_OF_RANGE",
        Code::Unimplemented => "UNIMPLEMENTED",
        Code::Internal => "INTERNAL",
        Code::Unavailable => "UNAVAILABLE",
        Code::DataLoss => "DATA_LOSS",
        Code::Unauthenticated => "UNAUTHENTICATED",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_cannot_create_metric_labels() {
        let metrics = Metrics::new();
        assert_eq!(
            metrics.method("/quorid.v1.Accounts/GetAccount").0,
            "quorid.v1.Accounts/GetAccount"
        );
        assert_eq!(metrics.method("/whatever/x").0, "other");
    }
}
