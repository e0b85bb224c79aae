//! Metrics of a server, which Prometheus reads at `/metrics`.

mod provisioning;
mod recent_statistics;
mod registry;
mod sources;
mod table;

use std::{sync::Arc, time::Duration};

use quorid_directory::{Revision, SyncSource, Time};
use quorid_net::tls::CertificateExpiryTimes;
use quorid_runtime::seams::Clock;
use quorid_service::{
    BufferCounts, FailedLoginCounts, InvitationCounts, ObservedCluster, ServerStatus,
};
use tokio::{
    sync::watch,
    time::{MissedTickBehavior, interval},
};
use tonic::Code;

use self::{recent_statistics::MINUTE, registry::Sampled as _};
pub use self::{
    recent_statistics::{LeadershipPeriod, MINUTES, OneMinuteServerStatistics},
    registry::MetricDescription,
    table::Metrics,
};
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
    /// `ListEvents` does not count, because it would keep other lists waiting during a long poll.
    #[must_use]
    pub fn is_list(self) -> bool {
        let (_, call) = self.0.rsplit_once('/').unwrap_or_default();
        call.starts_with("List") && call != "ListEvents"
    }

    /// Returns true for requests that do not wait behind lookups and changes: logins, web pages,
    /// and what a client needs to find the leader and to connect to it. `bind` and `extended` (such
    /// as StartTLS) are LDAP operations, and `Exchange` opens a gRPC stream of requests.
    #[must_use]
    pub fn is_urgent(self) -> bool {
        let (service, call) = self.0.split_once('/').unwrap_or_default();
        matches!(
            service,
            "sso" | "console" | "quorid.v1.Cluster" | "grpc.health.v1.Health"
        ) || matches!(call, "bind" | "extended" | "CheckPassword" | "Exchange")
    }

    /// Returns true for gRPC streams that any client may open and keep open indefinitely. The label
    /// `other` of unknown methods, which has no `/`, counts as a stream too, because server
    /// reflection is a stream and is not in [`METHODS`].
    #[must_use]
    pub fn is_stream(self) -> bool {
        let call = self.0.rsplit_once('/').map(|(_, call)| call);
        call.is_none_or(|call| matches!(call, "Exchange" | "Watch" | "WatchCluster"))
    }

    /// Returns true for gRPC streams on which the server answers a single request with one message
    /// after the other, such as `WatchCluster`.
    #[must_use]
    pub fn is_watch(self) -> bool {
        self.is_stream() && !self.0.ends_with("/Exchange")
    }
}

impl Default for Metrics {
    fn default() -> Self {
        Self::new()
    }
}

impl Metrics {
    /// Descriptions of all metrics, including those without a value yet.
    #[must_use]
    pub fn descriptions(&self) -> &[MetricDescription] {
        &self.registry.descriptions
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

    /// Counts a login via an upstream identity provider, or an attempt to link an account to one.
    /// The result is `ok`, `refused` or `failed`.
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
            self.invitations.with_label_values(&[state]).update(count);
        }
    }

    /// Sets the state of the provisioning targets.
    pub fn show_targets(&self, targets: &[quorid_service::provisioning::Status]) {
        self.deliveries.set(targets);
    }

    /// Sets the state of the sources of users.
    pub fn show_sources(&self, sources: &[SyncSource], now: Time) {
        self.sources.set(sources, now);
    }

    /// Sets the counters of this server's event buffer, and the size of the event log.
    pub fn count_events(&self, buffer: BufferCounts, log_bytes: u64) {
        self.events_waiting.update(buffer.waiting);
        self.events_omitted.update(buffer.omitted);
        self.event_batches.update(buffer.batches);
        self.events_bytes.update(log_bytes);
    }

    /// Sets the number of slow searches since the start.
    pub fn count_slow_searches(&self, total: u64) {
        self.slow_searches.update(total);
    }

    /// Counts elections and leader changes, and takes a sample of the counters for the web console
    /// each minute. Returns when the node stops.
    pub async fn follow(
        &self,
        mut cluster: watch::Receiver<Arc<ObservedCluster>>,
        clock: &dyn Clock,
        revision: impl Fn() -> Revision,
    ) {
        let (mut highest_term, mut last_leader) = {
            let observed = cluster.borrow_and_update();
            self.recent.record_leader(&observed, || clock.now());
            (observed.term, observed.leader)
        };
        let mut minutes = interval(MINUTE);
        minutes.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                changed = cluster.changed() => if changed.is_err() { return },
                _ = minutes.tick() => {
                    self.recent.record_sample(self.totals(revision()));
                    continue;
                }
            }
            let observed = cluster.borrow_and_update();
            self.recent.record_leader(&observed, || clock.now());
            // Each new Raft term counts as one election.
            self.elections
                .inc_by(observed.term.saturating_sub(highest_term));
            highest_term = highest_term.max(observed.term);
            // `last_leader` outlasts a period without a leader, so a re-election is not a change.
            if observed.leader.is_some() && observed.leader != last_leader {
                self.leader_changes.inc();
                last_leader = observed.leader;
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
        // `sample` is generated in `table.rs`, which says what each argument updates.
        self.sample(
            status,
            expires,
            passwords_in_flight,
            failed_logins,
            watchers,
            overload_refusals,
        );
        for (outcome, total) in [
            ("answered", status.forwarded.answered),
            ("failed", status.forwarded.failed),
        ] {
            self.forwarded.with_label_values(&[outcome]).update(total);
        }
        self.registry.text()
    }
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
