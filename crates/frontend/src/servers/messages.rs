//! Status of a server and members of the cluster as messages of the API, in which servers also
//! report to each other.

use std::sync::Arc;

use prometheus::IntGauge;
use quorid_api::proto::{ClusterView, Server, ServerRole, ServerStatus};
use quorid_runtime::build;
use quorid_service::{
    ClusterMember, ObservedCluster, RaftRole, ServerStateChecksums, ServerStatusWithChecksums,
};

use crate::Frontend;

impl Frontend {
    /// Converts the status of this server to a gRPC message.
    pub fn status(&self, report: ServerStatusWithChecksums) -> ServerStatus {
        let status = report.status;
        let cluster = Arc::clone(&self.service.cluster().watch().borrow());
        let mut members = cluster.servers.iter();
        let own = members.find(|server| server.id == cluster.own_id);
        // A server that waits to be added to the Raft cluster is not a member yet and has no id, so
        // only its name is known.
        let server = match own {
            Some(member) => server(member),
            None => Server {
                id: cluster.own_id,
                name: self.name.clone(),
                ..Server::default()
            },
        };
        let (digest, row_sum, applied_index) = match report.digest {
            // With a digest, report the Raft index at which it was computed as the applied index,
            // although the server may have applied more commands since.
            Some(ServerStateChecksums {
                digest,
                row_sum,
                revision,
            }) => (digest, row_sum.unwrap_or_default(), revision.0),
            None => (String::new(), String::new(), status.applied),
        };
        let expires = self.expiry.now();
        ServerStatus {
            server: Some(server),
            role: role(status.role).into(),
            term: status.term,
            leader_id: status.leader.unwrap_or(0),
            last_log_index: status.last_log,
            committed_index: status.committed,
            applied_index,
            checkpoint_index: status.checkpoint,
            purged_index: status.purged,
            version: build::VERSION.to_owned(),
            commit: build::commit().to_owned(),
            accounts: status.accounts,
            groups: status.groups,
            digest,
            disk_bytes: status.disk_bytes,
            uptime_seconds: self.started.elapsed().as_secs(),
            level: status.level.0,
            supported_level: status.supports.0,
            level_hold_seconds: status.level_hold.as_secs(),
            row_sum,
            clock_ahead_ms: status.clock_ahead_ms,
            clock_is_wrong: status.clock_is_wrong,
            read_lease_ms: status.read_lease.as_millis() as u64,
            holds_read_lease: status.holds_read_lease,
            denies_anonymous_writes: !self.shared.access.anonymous_can_write(),
            round_trip_ms: status.round_trip_ms,
            advised_timing: status
                .advised_timing
                .map_or("", |timing| timing.name())
                .to_owned(),
            disk_free_bytes: status.disk.free_bytes,
            disk_reserve_bytes: status.disk.reserve_bytes,
            disk_is_low: status.disk.is_low,
            creates_refused: status.shortage.is_some(),
            certificate_expires_ms: expires.certificate.0,
            authority_expires_ms: expires.authority.0,
            certificate_expires_soon: expires.is_soon,
            public_certificate_expires_ms: expires.public.map_or(0, |expiry| expiry.at.0),
            public_certificate_expires_soon: expires.public.is_some_and(|expiry| expiry.is_soon),
            backup_time_ms: gauge_value(&self.metrics.backup_time).saturating_mul(1_000),
            backup_bytes: gauge_value(&self.metrics.backup_bytes),
            backups_failed: self.metrics.backups_failed.get(),
        }
    }
}

fn gauge_value(gauge: &IntGauge) -> u64 {
    gauge.get().try_into().unwrap_or_default()
}

/// Converts the members and the leader of the Raft cluster to a gRPC message.
pub fn view(cluster: &ObservedCluster) -> ClusterView {
    ClusterView {
        cluster_id: cluster.cluster_id.clone(),
        term: cluster.term,
        leader_id: cluster.leader.unwrap_or(0),
        servers: cluster.servers.iter().map(server).collect(),
        answered_by: cluster.own_id,
    }
}

fn server(member: &ClusterMember) -> Server {
    Server {
        id: member.id,
        name: member.server.name.clone(),
        client_address: member.server.client_address.clone(),
        peer_address: member.server.peer_address.clone(),
        voter: member.voter,
    }
}

fn role(role: RaftRole) -> ServerRole {
    match role {
        RaftRole::Leader => ServerRole::Leader,
        RaftRole::Follower => ServerRole::Follower,
        RaftRole::Candidate => ServerRole::Candidate,
        RaftRole::Learner => ServerRole::Learner,
    }
}
