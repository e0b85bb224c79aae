//! Operations on the Raft cluster: members, leadership, replicated settings, certificate
//! revocations and backups.

mod flows;
pub(crate) mod invitations;
mod levels;

use std::{collections::BTreeMap, sync::Arc};

use quorid_directory::{
    Action, CommonName, DirectorySetting, HolderName, HolderRevocation, Operation, Rejection,
    RequestId, Revision, SettingChange, StateView as _, Time,
};
use quorid_net::named_server::NamedServer;
use quorid_node::{
    ForwardResponse, ForwardedCall, ForwardedCallHandler, ObservedCluster, PeerStatus,
    ServerStatus, ServerStatusCallback, StateBackupReader,
};
use quorid_runtime::audit::AuditLine;
use quorid_state::ReadView;
use quorid_storage::Fault;
use tokio::sync::watch;
use tracing::info;

use super::{AtRevision, Caller, DirectoryService, ReadConsistency, ServiceError};

/// Maximum time by which the time of a certificate revocation may be ahead of this server's clock,
/// in ms.
const AHEAD_MAX_MS: u64 = 3_600_000;

/// Certificate revocations: for each holder, certificates that were issued until the given time are
/// refused.
pub type RevocationTimesByHolder = BTreeMap<HolderName, Time>;

/// Channel with the leader and the members of the Raft cluster, updated at each change.
pub type ClusterWatch = watch::Receiver<Arc<ObservedCluster>>;

/// Status of a server, with optional checksums of the server's state.
#[derive(Debug)]
pub struct ServerStatusWithChecksums {
    /// Raft and storage status of the server, as reported by its node.
    pub status: ServerStatus,
    /// Checksums of the server's state, if the client requested them.
    pub digest: Option<ServerStateChecksums>,
}

/// Checksums of a server's state, in hexadecimal, for comparing servers.
#[derive(Debug)]
pub struct ServerStateChecksums {
    /// SHA-256 of the server's whole state at `revision`.
    pub digest: String,
    /// Revision of the directory at which the digest of the server's state was computed.
    pub revision: Revision,
    /// Checksum over all rows of the server's state at the requested revision. None if the server
    /// no longer remembers the checksum.
    pub row_sum: Option<String>,
}

/// Request to replace a lost server by a new one. Fields that are `None` are copied from the lost
/// server.
#[derive(Debug)]
pub struct ServerReplacementRequest {
    /// Name of the lost server.
    pub lost: String,
    /// Name of the new server. If missing, the new server has the name of the lost one.
    pub name: Option<String>,
    /// Address of the new server for clients, as `host:port`.
    pub client_address: Option<String>,
    /// Address of the new server for other servers, as `host:port`.
    pub peer_address: Option<String>,
}

/// The service's operations for the Raft cluster.
#[derive(Clone, Copy)]
pub struct Cluster<'a> {
    service: &'a DirectoryService,
}

impl DirectoryService {
    /// Returns the operations for the Raft cluster.
    #[must_use]
    pub fn cluster(&self) -> Cluster<'_> {
        Cluster { service: self }
    }
}

impl Cluster<'_> {
    /// Whether this cluster was restored as a drill, which opens no outgoing connections.
    #[must_use]
    pub fn is_drill(self) -> bool {
        *self.service.node.is_drill().borrow()
    }

    /// Returns a channel with the leader and the members of the Raft cluster, which is updated at
    /// each change.
    #[must_use]
    pub fn watch(self) -> ClusterWatch {
        self.service.node.cluster()
    }

    /// Sets the function that answers status requests from other servers.
    pub fn set_status_provider(self, describe: ServerStatusCallback) {
        self.service.node.set_status_provider(describe);
    }

    /// Sets the function that executes the calls that followers forward.
    pub fn set_call_handler(self, handler: ForwardedCallHandler) {
        self.service.node.set_call_handler(handler);
    }

    /// Checks that the client is an admin, and has the leader execute its call of the API. `path`
    /// is the method's gRPC path, and `request` its encoded message.
    pub async fn forward_call(
        self,
        caller: &Caller,
        path: &str,
        request: Vec<u8>,
    ) -> Result<ForwardResponse, ServiceError> {
        // The leader does not see the client's certificate, so this server must know all
        // revocations.
        self.service.read_barrier(caller).await?;
        let permissions = self.service.permissions();
        let principal = permissions
            .authorize_admin(caller, "changing the cluster")
            .await?;
        let call = ForwardedCall {
            path: path.to_owned(),
            request,
            principal,
            client: caller.address.clone(),
            dry_run: caller.dry_run,
        };
        Ok(self.service.node.forward_call(call).await?)
    }

    /// Asks all other servers of the cluster for their status. Returns the status or an error for
    /// each server id.
    pub async fn ask_others(self) -> Vec<(u64, Result<PeerStatus, String>)> {
        self.service.node.peer_statuses().await
    }

    /// Returns the last revision that this server has applied, without reading the state.
    pub fn applied(self) -> Revision {
        self.service.node.written()
    }

    /// Returns the shortage of disk space because of which the cluster rejects new data, if any.
    pub fn disk_shortage(self) -> Option<Arc<crate::DiskShortage>> {
        self.service.node.shortage()
    }

    /// Succeeds if this server can serve requests promptly.
    pub fn check_ready(self) -> Result<(), crate::NotReady> {
        self.service.node.check_ready()
    }

    /// Waits until this server can serve requests promptly.
    pub async fn wait_ready(self) {
        self.service.node.wait_ready().await;
    }

    /// Whether this server has stopped applying changes, as when its disk hangs.
    pub fn is_stalled(self) -> bool {
        self.service.node.is_stalled()
    }

    /// Whether this server's own disk has too little free space.
    pub fn is_disk_low(self) -> bool {
        self.service.node.is_disk_low()
    }

    /// Returns the status of this server, without contacting other servers.
    pub fn status(self) -> Result<ServerStatus, ServiceError> {
        Ok(self.service.node.status()?)
    }

    /// Returns the status of this server after it has applied `min_revision`, and checksums of its
    /// state if `with_checksums` is set.
    pub async fn report(
        self,
        caller: &Caller,
        with_checksums: bool,
        min_revision: Revision,
    ) -> Result<ServerStatusWithChecksums, ServiceError> {
        if with_checksums {
            // The client is authorized by this server's own state, because clients also request
            // digests from followers.
            let what = "computing the digest of the directory";
            self.service
                .permissions()
                .authorize(caller, Action::Operate, what)
                .await?;
        }
        self.service.node.wait_applied(min_revision).await?;
        let checksums = if with_checksums {
            // The checksum over all rows must be read before the digest is computed, because the
            // server remembers these checksums only for a short time.
            let row_sum = self.service.node.row_sum(min_revision);
            let (digest, revision) = self.service.node.digest().await?;
            Some(ServerStateChecksums {
                digest,
                revision,
                row_sum,
            })
        } else {
            None
        };
        Ok(ServerStatusWithChecksums {
            status: self.service.node.status()?,
            digest: checksums,
        })
    }

    /// Starts a backup of this server's state after the server has applied the revision
    /// `min_revision`. The client must encrypt a backup that contains the cluster secret.
    pub async fn backup(
        self,
        caller: &Caller,
        min_revision: Revision,
        with_secret: bool,
    ) -> Result<StateBackupReader, ServiceError> {
        // The client is authorized by this server's own state, because any server can make a
        // backup.
        let what = "backing up the directory";
        let principal = self
            .service
            .permissions()
            .authorize(caller, Action::Operate, what)
            .await?;
        self.service.node.wait_applied(min_revision).await?;
        let node = &self.service.node;
        let audit = self.service.audit();
        let start_backup = async { Ok(node.backup(self.service.clock.now(), with_secret).await?) };
        let line = audit.cluster_line(caller, &principal, "backup", "");
        let describe = |backup: &StateBackupReader, line: &mut AuditLine| {
            line.revision = backup.metadata.revision.0
        };
        let event = audit.cluster_event(caller, &principal, "backup", "");
        let started = audit.execute(line, start_backup, describe).await;
        event.finish(&started);
        let backup = started?;
        let revision = backup.metadata.revision;
        info!(event = "backup_sent", %revision, "sending a backup of revision {revision}");
        Ok(backup)
    }

    /// Adds a server to the Raft cluster. The server becomes a voter unless `stays_learner` is set.
    /// Returns the cluster with the new server.
    pub async fn add_server(
        self,
        caller: &Caller,
        server: NamedServer,
        stays_learner: bool,
    ) -> Result<Arc<ObservedCluster>, ServiceError> {
        let name = server.name.clone();
        let node = &self.service.node;
        let add = async {
            if caller.dry_run {
                return node.check_addition(&server, stays_learner).await;
            }
            node.add_server(server, stays_learner).await
        };
        self.change_members(caller, "add_server", &name, add).await
    }

    /// Removes a server from the Raft cluster permanently, and revokes its certificates. Its server
    /// id is never used again.
    pub async fn remove_server(
        self,
        caller: &Caller,
        name: &str,
    ) -> Result<Arc<ObservedCluster>, ServiceError> {
        let remove = async {
            if caller.dry_run {
                return Ok(self.service.node.check_removal(name).await?);
            }
            let departure = self.service.node.begin_removal(name).await?;
            // Certificates are revoked by server name. An interrupted replacement may have left
            // another member with that name, a namesake, whose certificate must stay valid.
            // `namesake_issued` returns its time of issue, or `Ok(None)` if there is no namesake.
            //
            // It fails if the namesake is unreachable. That must not block the removal, so nothing
            // is revoked then: removing the namesake later revokes the certificates of both.
            if let Ok(namesake_issued_at) = departure.namesake_issued().await {
                self.revoke_departing(caller, name, namesake_issued_at)
                    .await?;
            }
            Ok::<_, ServiceError>(departure.finish().await?)
        };
        self.change_members(caller, "remove_server", name, remove)
            .await
    }

    /// Replaces a lost server of the Raft cluster by a new one, and revokes the lost server's
    /// certificates. The new server is a voter if the lost one was.
    pub async fn replace_server(
        self,
        caller: &Caller,
        replacement: ServerReplacementRequest,
    ) -> Result<Arc<ObservedCluster>, ServiceError> {
        let lost = replacement.lost.clone();
        let replace = async {
            let old = self.service.node.member(&lost)?.server;
            let new = NamedServer {
                name: replacement.name.unwrap_or(old.name),
                peer_address: replacement.peer_address.unwrap_or(old.peer_address),
                client_address: replacement.client_address.unwrap_or(old.client_address),
            };
            if caller.dry_run {
                return Ok(self.service.node.check_replacement(&lost, &new).await?);
            }
            let departure = self.service.node.begin_replacement(&lost, new).await?;
            let namesake_issued_at = departure.namesake_issued().await?;
            self.revoke_departing(caller, &lost, namesake_issued_at)
                .await?;
            Ok::<_, ServiceError>(departure.finish().await?)
        };
        self.change_members(caller, "replace_server", &lost, replace)
            .await
    }

    /// Revokes the certificates issued for a server name, so that they cannot be renewed either. If
    /// another member has the same name, `namesake_issued_at` is when its certificate was issued,
    /// and only earlier certificates are revoked.
    async fn revoke_departing(
        self,
        caller: &Caller,
        name: &str,
        namesake_issued_at: Option<Time>,
    ) -> Result<(), ServiceError> {
        let now = self.service.clock.now();
        let issued_until = match namesake_issued_at {
            // The limit is inclusive, so it is 1 ms before the certificate that must stay valid.
            Some(issued_at) => Time(issued_at.0.saturating_sub(1)),
            None => now,
        };
        let holder = HolderName::Server(CommonName::from_certificate(name));
        self.revoke_certificates(caller, holder, Some(issued_until), None)
            .await?;
        Ok(())
    }

    /// Returns the members that may have replaced a server whose certificates are still valid.
    /// Versions before 0.6 did not revoke the certificates of a replaced server.
    ///
    /// Names of former members are not stored, so replacements are inferred from gaps in the server
    /// ids. A restore leaves gaps too, so the result is empty for a restored cluster.
    pub fn unrevoked_replacements(self) -> Result<Vec<String>, ServiceError> {
        let view = self.service.node.read()?;
        if !view.restores()?.is_empty() {
            return Ok(Vec::new());
        }
        let revoked = view.revoked()?;
        let revoked_names: Vec<_> = revoked.keys().filter_map(HolderName::server).collect();
        let members = &self.observed().servers;
        // Ids count up from 1 and are never reused, so the highest is the number of servers that
        // have joined. No revocation is missing if each of them is still a member or was revoked.
        let servers_joined = members.last().map_or(0, |member| member.id);
        let servers_accounted_for = (members.len() + revoked_names.len()) as u64;
        if servers_joined <= servers_accounted_for {
            return Ok(Vec::new());
        }
        // Members are ordered by id. If an id exceeds its position, an older server has left, and
        // this member may have replaced it.
        let mut replacements = Vec::new();
        for (member, id_without_gaps) in members.iter().zip(1..) {
            let name = &member.server.name;
            if member.id > id_without_gaps && !revoked_names.contains(&name.as_str()) {
                replacements.push(name.clone());
            }
        }
        Ok(replacements)
    }

    /// Changes the addresses of a server in the cluster. Missing addresses stay as they are.
    pub async fn move_server(
        self,
        caller: &Caller,
        name: &str,
        client_address: Option<String>,
        peer_address: Option<String>,
    ) -> Result<Arc<ObservedCluster>, ServiceError> {
        let change = async {
            let old = self.service.node.member(name)?.server;
            let moved = NamedServer {
                name: old.name,
                client_address: client_address.unwrap_or(old.client_address),
                peer_address: peer_address.unwrap_or(old.peer_address),
            };
            if caller.dry_run {
                return self.service.node.check_move(&moved).await;
            }
            self.service.node.move_server(moved).await
        };
        self.change_members(caller, "move_server", name, change)
            .await
    }

    /// Transfers Raft leadership to the server with the name `to`. Without `to`, the server with
    /// the most complete log becomes the leader.
    pub async fn transfer_leadership(
        self,
        caller: &Caller,
        to: Option<&str>,
    ) -> Result<Arc<ObservedCluster>, ServiceError> {
        let node = &self.service.node;
        let transfer = async {
            if caller.dry_run {
                return node.next_leader(to).await.map(drop);
            }
            node.transfer_leadership(to).await
        };
        let name = to.unwrap_or_default();
        self.change_members(caller, "transfer_leadership", name, transfer)
            .await
    }

    /// Returns the replicated settings of the directory with their values.
    pub async fn settings(
        self,
        caller: &Caller,
    ) -> Result<AtRevision<Vec<SettingValue>>, ServiceError> {
        let (view, _) = self
            .service
            .authorize_reader(caller, ReadConsistency::Linearizable)
            .await?;
        settings_in(&view)
    }

    /// Changes replicated settings of the directory. Returns all settings.
    pub async fn change_settings(
        self,
        caller: &Caller,
        changes: Vec<SettingChange>,
        request: Option<RequestId>,
    ) -> Result<AtRevision<Vec<SettingValue>>, ServiceError> {
        let what = "changing the directory settings";
        let operation = Operation::Configure(changes.clone());
        let (_, by) = self
            .service
            .propose_as_admin(caller, what, request, operation)
            .await?;
        if caller.dry_run {
            let mut settings = settings_in(&self.service.node.read()?)?;
            for entry in &mut settings.value {
                let is_for_entry = |change: &&SettingChange| change.setting() == entry.setting;
                if let Some(change) = changes.iter().rfind(is_for_entry) {
                    entry.value = change.value().unwrap_or(entry.default);
                }
            }
            return Ok(settings);
        }
        for change in &changes {
            let setting = change.setting();
            let value = change.value();
            let to = value.map_or("its default".to_owned(), |value| value.to_string());
            info!(event = "setting", %setting, value, %by, "{by} changed the setting {setting} to {to}");
        }
        // The settings are read without a read barrier, because the change is already applied at
        // this server. A read barrier would ask a majority of servers. If that failed, the client
        // would get an error for a successful change.
        settings_in(&self.service.node.read()?)
    }

    /// Returns all revocations of certificates.
    pub async fn revocations(
        self,
        caller: &Caller,
    ) -> Result<AtRevision<RevocationTimesByHolder>, ServiceError> {
        let what = "listing revoked certificates";
        revoked_in(&self.service.read_as_admin(caller, what).await?)
    }

    /// Revokes the holder's certificates that were issued until `issued_until` (by default, now).
    /// All servers close the connections that use them. Returns all revocations.
    pub async fn revoke_certificates(
        self,
        caller: &Caller,
        holder: HolderName,
        issued_until: Option<Time>,
        request: Option<RequestId>,
    ) -> Result<AtRevision<RevocationTimesByHolder>, ServiceError> {
        let what = "revoking certificates";
        let principal = self
            .service
            .permissions()
            .authorize_admin(caller, what)
            .await?;
        let by = principal.actor();
        let now = self.service.clock.now();
        // A revocation time far in the future would also revoke every certificate that is issued
        // until then.
        let latest_allowed = Time(now.0 + AHEAD_MAX_MS);
        let revocation = HolderRevocation {
            holder,
            issued_until: issued_until.unwrap_or(now).min(latest_allowed),
        };
        let holder = revocation.holder.clone();
        let until = revocation.issued_until;
        let is_time_derived = issued_until != Some(revocation.issued_until);
        let propose = |revocation| {
            let operation = Operation::Revoke(revocation);
            self.service
                .propose_any(caller, principal.clone(), request, operation)
        };
        let mut result = propose(revocation).await;
        // A time from the server's clock differs in each attempt, so a retry is recognized only
        // with the time of the first one.
        if let Err(ServiceError::Rejected {
            rejection: Rejection::RequestReused { .. },
            ..
        }) = &result
            && is_time_derived
        {
            let stored = self.service.node.read()?.revoked_until(&holder)?;
            if let Some(issued_until) = stored {
                let holder = holder.clone();
                result = propose(HolderRevocation {
                    holder,
                    issued_until,
                })
                .await;
            }
        }
        result?;
        if caller.dry_run {
            let mut revoked = revoked_in(&self.service.node.read()?)?;
            let stored = revoked.value.entry(holder).or_default();
            *stored = until.max(*stored);
            return Ok(revoked);
        }
        info!(event = "revoked", %holder, %by, "revoked the certificates of {holder}");
        // This server has already applied the new revocation, so it returns the revocations from
        // its own state without asking the Raft leader.
        revoked_in(&self.service.node.read()?)
    }

    /// Checks that the client may let this server send a test email, and writes that to the audit
    /// log.
    pub async fn authorize_test_email(self, caller: &Caller, to: &str) -> Result<(), ServiceError> {
        let service = self.service;
        let principal = service
            .permissions()
            .authorize_admin(caller, "sending a test email")
            .await?;
        if !caller.dry_run {
            let line = AuditLine {
                action: "test_mail",
                display_name: to.to_owned(),
                ..AuditLine::default()
            };
            service
                .audit()
                .record_admin_action(caller, &principal, "", line);
        }
        Ok(())
    }

    /// Runs `change`, which changes the members or the leader of the Raft cluster, after checking
    /// that the client is an admin. `action` and `server` are only for the audit log; an empty
    /// `server` means none. In a dry run, `change` must only make its checks.
    async fn change_members(
        self,
        caller: &Caller,
        action: &'static str,
        server: &str,
        change: impl Future<Output = Result<(), impl Into<ServiceError>>>,
    ) -> Result<Arc<ObservedCluster>, ServiceError> {
        let principal = self
            .service
            .permissions()
            .authorize_cluster_change(caller)
            .await?;
        // The future of a membership change is boxed, because it is large and would be copied.
        let change = Box::pin(async { change.await.map_err(Into::into) });
        if caller.dry_run {
            change.await?;
        } else {
            let audit = self.service.audit();
            let line = audit.cluster_line(caller, &principal, action, server);
            let event = audit.cluster_event(caller, &principal, action, server);
            let changed = audit.execute(line, change, |(), _| {}).await;
            event.finish(&changed);
            changed?;
        }
        Ok(self.observed())
    }

    fn observed(self) -> Arc<ObservedCluster> {
        Arc::clone(&self.service.node.cluster().borrow())
    }
}

fn revoked_in(view: &ReadView) -> Result<AtRevision<RevocationTimesByHolder>, ServiceError> {
    AtRevision::read_from(view, view.revoked()?)
}

/// A setting of the directory, as it applies at the directory's feature level.
#[derive(Debug, Clone, Copy)]
pub struct SettingValue {
    /// The setting.
    pub setting: DirectorySetting,
    /// The value in effect.
    pub value: u64,
    /// The value after a reset.
    pub default: u64,
}

fn settings_in(view: &ReadView) -> Result<AtRevision<Vec<SettingValue>>, ServiceError> {
    let level = view.level()?;
    let values = DirectorySetting::offered().map(|setting| {
        Ok(SettingValue {
            setting,
            value: view.setting_in_effect(setting)?,
            default: setting.default_at(level),
        })
    });
    AtRevision::read_from(view, values.collect::<Result<_, Fault>>()?)
}
