//! Status of all servers in the Raft cluster, for `quorid cluster status` and the web console.
//! Every server can report it.

mod messages;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use prost::Message as _;
use quorid_api::proto::{ServerStatus, SiteReport};
use quorid_service::{
    ClusterMember, ObservedCluster, PeerStatus, ServerStatusWithChecksums, ServiceError,
};
use tokio::{sync::Mutex, time::Instant};

pub use self::messages::view;
use super::Frontend;

/// Maximum age of the cached server status. Other servers get one status request in this time,
/// however many clients ask for the status.
pub const STATUS_AGE_MAX: Duration = Duration::from_secs(1);

/// Cache of the last status of all servers in the cluster.
#[derive(Default)]
pub struct StatusCache(Mutex<Option<Arc<ClusterStatusReport>>>);

/// Members of the Raft cluster with the status of each server.
pub struct ClusterStatusReport {
    /// Leader and members at the time of the report.
    pub cluster: Arc<ObservedCluster>,
    /// Members of the cluster, ordered by server id.
    pub members: Vec<ClusterMemberStatusReport>,
    requested_at: Instant,
}

/// Member of the Raft cluster with its status, or with the reason why the server sent no status.
pub struct ClusterMemberStatusReport {
    /// The member, as this server knows it.
    pub member: ClusterMember,
    /// The status that the server reported, or the reason why there is none.
    pub status_report: Result<ServerStatusReport, String>,
}

/// Status that a server reports to the other servers of the cluster.
#[derive(Debug)]
pub struct ServerStatusReport {
    /// The part that every client may see.
    pub status: ServerStatus,
    /// State of the server's email settings, backups and certificates, for admins only.
    pub site: SiteReport,
}

impl ClusterStatusReport {
    /// Highest Raft log index that any server knows to be committed.
    pub fn committed(&self) -> u64 {
        let reports = self.members.iter().flat_map(|member| &member.status_report);
        let indexes = reports.map(|report| report.status.committed_index);
        indexes.max().unwrap_or(0)
    }

    /// Combines the reports on email settings, backups and certificates of all servers that
    /// responded.
    #[must_use]
    pub fn site(&self) -> SiteReport {
        let mut all = SiteReport::default();
        for report in self.members.iter().flat_map(|member| &member.status_report) {
            all.places.extend_from_slice(&report.site.places);
            all.servers_with_own_mail
                .extend_from_slice(&report.site.servers_with_own_mail);
            all.certificates
                .extend_from_slice(&report.site.certificates);
        }
        all
    }

    /// Finds a member by its name.
    pub fn member(&self, name: &str) -> Option<&ClusterMemberStatusReport> {
        self.members
            .iter()
            .find(|member| member.member.server.name == name)
    }
}

impl Frontend {
    /// Makes this server answer status requests from other servers.
    pub fn serve_status_requests(self: &Arc<Self>) {
        // The status callback holds a weak reference to `self`. A strong one would be a reference
        // cycle: `self` owns the service, the service owns the node, and the node owns the
        // callback.
        let frontend = Arc::downgrade(self);
        self.service
            .cluster()
            .set_status_provider(Box::new(move || {
                let frontend = frontend.upgrade()?;
                let own = frontend.own_report().ok()?;
                Some(PeerStatus {
                    status: own.status.encode_to_vec(),
                    site: own.site.encode_to_vec(),
                })
            }));
    }

    fn own_report(&self) -> Result<ServerStatusReport, ServiceError> {
        let status = self.service.cluster().status()?;
        let digest = None;
        Ok(ServerStatusReport {
            status: self.status(ServerStatusWithChecksums { status, digest }),
            site: SiteReport {
                places: self.backups.all().into_values().collect(),
                // Lists this server if its configuration file has email settings.
                servers_with_own_mail: self.shared.mail.iter().map(|_| self.name.clone()).collect(),
                certificates: vec![self.own_certificates()],
            },
        })
    }

    /// Returns the status of all servers in the cluster, at most one second old.
    pub async fn all_servers(&self) -> Result<Arc<ClusterStatusReport>, ServiceError> {
        self.all_servers_within(STATUS_AGE_MAX).await
    }

    /// Returns the status of all servers in the cluster, at most this old.
    pub(crate) async fn all_servers_within(
        &self,
        age_max: Duration,
    ) -> Result<Arc<ClusterStatusReport>, ServiceError> {
        // The lock is held during the status requests, so that concurrent callers wait for one
        // result.
        let mut last = self.servers.0.lock().await;
        let cluster = Arc::clone(&self.service.cluster().watch().borrow());
        let is_fresh = |report: &&Arc<ClusterStatusReport>| {
            report.requested_at.elapsed() < age_max && report.cluster == cluster
        };
        if let Some(cached) = last.as_ref().filter(is_fresh) {
            return Ok(Arc::clone(cached));
        }
        let requested_at = Instant::now();
        let answers = self.service.cluster().ask_others().await;
        let mut answers: BTreeMap<_, _> = answers.into_iter().collect();
        let mut members = Vec::new();
        for member in cluster.servers.iter().cloned() {
            let status_report = if member.id == cluster.own_id {
                Ok(self.own_report()?)
            } else if let Some(answer) = answers.remove(&member.id) {
                answer.and_then(decode_report)
            } else {
                Err("it has only just joined the cluster".to_owned())
            };
            members.push(ClusterMemberStatusReport {
                member,
                status_report,
            });
        }
        let all = Arc::new(ClusterStatusReport {
            cluster,
            members,
            requested_at,
        });
        *last = Some(Arc::clone(&all));
        Ok(all)
    }
}

fn decode_report(response: PeerStatus) -> Result<ServerStatusReport, String> {
    let unreadable = |error| format!("its response cannot be read: {error}");
    let status = ServerStatus::decode(response.status.as_slice()).map_err(unreadable)?;
    let site = SiteReport::decode(response.site.as_slice()).map_err(unreadable)?;
    Ok(ServerStatusReport { status, site })
}
