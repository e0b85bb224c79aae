//! Raises the feature level: at an admin's request, immediately if the data is older than this
//! version serves, and automatically after an upgrade.
//!
//! The *feature level* is replicated, and determines which commands the directory allows. This
//! version serves clients at levels from `oldest_served` to `supported_level`. *Migrating* is
//! raising older data to `oldest_served`.

use std::{sync::Arc, time::Duration};

use quorid_directory::{ClientAddress, CommonName, FeatureLevel, Operation, Principal};
use quorid_runtime::audit::AuditLine;
use quorid_storage::Fault;
use tokio::time::sleep;
use tracing::{info, warn};

use super::Cluster;
use crate::{AtRevision, Caller, DirectoryService, IfNotLeader, ServiceError};

/// Name of the admin that the history and the audit log show for an automatic raise.
const AUTOMATIC_ACTOR: &str = "system:upgrade";
/// Interval at which the leader checks whether the next level is due.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Pause after a failed raise.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// Interval at which a server with old data checks whether the leader has raised the level.
const MIGRATION_POLL: Duration = Duration::from_millis(20);

impl DirectoryService {
    /// Returns a task that raises the level whenever this server leads and a raise is due. It ends
    /// at the highest level, or when the service is dropped.
    pub fn raise_level_when_due(self: &Arc<Self>) -> impl Future<Output = ()> + use<> {
        let service = Arc::downgrade(self);
        let mut cluster = self.node.cluster();
        async move {
            while cluster.wait_for(|state| state.leads()).await.is_ok() {
                let Some(service) = service.upgrade() else {
                    return;
                };
                let pause = match service.cluster().raise_if_due().await {
                    Ok(level) if level >= service.node.supported_level() => return,
                    Ok(_) => CHECK_INTERVAL,
                    Err(ServiceError::Unavailable(_)) => CHECK_INTERVAL,
                    Err(error) => {
                        warn!(event = "level_not_raised", "{error}; retrying");
                        RETRY_INTERVAL
                    }
                };
                drop(service);
                sleep(pause).await;
            }
        }
    }
}

impl Cluster<'_> {
    /// Raises the feature level of the directory, so that newer commands are allowed. Without `to`,
    /// raises it to the highest level that all servers support. Returns the new level.
    pub async fn raise_level(
        self,
        caller: &Caller,
        to: Option<FeatureLevel>,
    ) -> Result<AtRevision<FeatureLevel>, ServiceError> {
        let service = self.service;
        let principal = service
            .permissions()
            .authorize_cluster_change(caller)
            .await?;
        if caller.dry_run {
            let to = service.node.common_level(to).await?;
            let accepted = service.submit(caller, principal, Operation::RaiseLevel { to });
            return Ok(accepted.await?.answer(to));
        }
        let raise_command = |level| {
            let operation = Operation::RaiseLevel { to: level };
            service.command(&caller.address, principal.clone(), None, operation)
        };
        let raise = async {
            // The new level's defaults may disallow OAuth flows that apps use, so save them first.
            self.keep_used_flows(caller, &principal, to).await?;
            let (value, outcome) = service.node.raise_level(to, raise_command).await?;
            let revision = outcome.revision;
            match outcome.result {
                Ok(_) => Ok(AtRevision { value, revision }),
                Err(rejection) => Err(ServiceError::rejected(rejection, revision)),
            }
        };
        self.audit_raise(caller, &principal, raise).await
    }

    /// Waits until the directory has a level that this version serves.
    pub async fn wait_migrated(self) -> Result<(), Fault> {
        let node = &self.service.node;
        if !node.may_have_old_data() {
            return Ok(());
        }
        let oldest_served = node.oldest_served();
        let mut is_logged = false;
        loop {
            // `None`, which compares below every level, until this server has applied an entry.
            let level = node.applied_level()?;
            if level >= Some(oldest_served) {
                return Ok(());
            }
            if level.is_some() && !is_logged {
                is_logged = true;
                info!(
                    event = "migrating",
                    "waiting until the leader has raised the feature level to {oldest_served}; \
                     start a majority of the servers, or if the leader runs version 0.5, run: \
                     quorid cluster raise-level"
                );
            }
            sleep(MIGRATION_POLL).await;
        }
    }

    /// Raises the level if that is due, and returns the resulting level. A migration is always due.
    /// The next level is due once every member supports it and none holds it back.
    async fn raise_if_due(self) -> Result<FeatureLevel, ServiceError> {
        let node = &self.service.node;
        // An entry that is not applied yet may already raise the level.
        if node.applied_level()? != Some(node.supported_level()) {
            node.wait_log_applied().await?;
        }
        let level = node.read()?.level()?;
        let name = CommonName::from_certificate(AUTOMATIC_ACTOR);
        let caller = Caller {
            admin: Some(name.clone()),
            if_not_leader: IfNotLeader::Refuse,
            ..Caller::new(ClientAddress::server())
        };
        let raised = if level < node.oldest_served() {
            self.migrate(&caller, Principal::Admin(name)).await?
        } else if level < node.supported_level() && node.is_next_level_due().await {
            self.raise_level(&caller, None).await?
        } else {
            return Ok(level);
        };
        Ok(raised.value)
    }

    /// Raises old data to the oldest served level. All old entries precede this one in the log, so
    /// every server applies them under their old rules.
    async fn migrate(
        self,
        caller: &Caller,
        principal: Principal,
    ) -> Result<AtRevision<FeatureLevel>, ServiceError> {
        let service = self.service;
        service.node.check_majority_upgraded().await?;
        let to = service.node.oldest_served();
        let operation = Operation::RaiseLevel { to };
        let command = service.command(&caller.address, principal.clone(), None, operation);
        let raise = async {
            let accepted = service
                .propose_command(IfNotLeader::Refuse, command)
                .await?;
            Ok(accepted.answer(to))
        };
        self.audit_raise(caller, &principal, raise).await
    }

    async fn audit_raise(
        self,
        caller: &Caller,
        principal: &Principal,
        raise: impl Future<Output = Result<AtRevision<FeatureLevel>, ServiceError>>,
    ) -> Result<AtRevision<FeatureLevel>, ServiceError> {
        let audit = self.service.audit();
        let line = audit.cluster_line(caller, principal, "raise_level", "");
        let describe = |raised: &AtRevision<FeatureLevel>, line: &mut AuditLine| {
            line.revision = raised.revision.0;
            line.display_name = format!("level {}", raised.value);
        };
        audit.execute(line, raise, describe).await
    }
}
