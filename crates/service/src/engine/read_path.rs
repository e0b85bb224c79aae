//! The read path: waits until this server's state is fresh enough, and authorizes the reader.
//!
//! **Invariant:** a read uses one view of the state, opened after the barrier. The revision in the
//! answer comes from the same transaction as the data.
//!
//! A *read barrier* waits until this server has applied the changes that the cluster acknowledged
//! before the request. A follower that holds a *read lease* from the leader can pass a
//! [`Freshness::Leased`] barrier without sending a message. A change is *settled* once every server
//! with a lease has it.
//!
//! [`ReadConsistency`] is what the client asks for, and decides whether a read passes a barrier.
//! [`Freshness`] says which changes that barrier waits for.

use quorid_directory::{
    Action, DirectorySetting, ObjectView as _, PlantedBug, Principal, Revision, is_planted,
};
use quorid_node::{Freshness, IfNotLeader, ServerUnavailable};
use quorid_runtime::{access::AccessDenied, traces::part};
use quorid_state::ReadView;
use quorid_storage::Fault;

use crate::{
    Caller, DirectoryService, ReadConsistency, ServiceError, permissions::visibility::Visibility,
};

impl DirectoryService {
    /// Returns the last revision of the directory that this server has applied. Returns 0 if the
    /// server's state cannot be read.
    #[must_use]
    pub fn revision(&self) -> Revision {
        let revision = self.node.read().and_then(|view| view.revision());
        revision.unwrap_or_default()
    }

    /// Returns the value of a replicated setting in this server's own state.
    pub(crate) fn setting(&self, setting: DirectorySetting) -> Result<u64, Fault> {
        self.node.read()?.setting(setting)
    }

    /// Authorizes a client to read the directory. Returns a read transaction that is fresh enough,
    /// and the attributes that the client may see.
    pub(crate) async fn authorize_reader(
        &self,
        caller: &Caller,
        consistency: ReadConsistency,
    ) -> Result<(ReadView, Visibility), ServiceError> {
        self.certificates().note_caller(caller);
        let login_needed = !self.access.anonymous_can_read() && caller.admin.is_none();
        if login_needed && caller.login.is_none() {
            return Err(AccessDenied::LoginNeeded.into());
        }
        self.wait_until_fresh(caller, consistency).await?;
        let principal = if login_needed {
            Some(self.authenticator().authenticate(caller).await?)
        } else {
            None
        };
        let view = self.node.read()?;
        let visibility = match principal {
            Some(principal) => self.permissions().visibility(caller, &view, &principal)?,
            None => Visibility::without_roles(view.schema(), caller.admin.is_some()),
        };
        // A client may see that a change it wants is already made, and then not send it. This read
        // would then be the only acknowledgement that it gets. The view can have changes that came
        // after the barrier, so wait until those are settled too.
        if consistency == ReadConsistency::Linearizable && caller.freshness == Freshness::Settled {
            self.await_settled().await;
        }
        Ok((view, visibility))
    }

    /// Checks that the client is an admin. Returns a read transaction that shows every acknowledged
    /// change. `what` describes the read in errors.
    ///
    /// A token with the read scope passes, so this does not authorize a change or a test.
    pub(crate) async fn read_as_admin(
        &self,
        caller: &Caller,
        what: &'static str,
    ) -> Result<ReadView, ServiceError> {
        self.permissions()
            .authorize_admin_read(caller, what)
            .await?;
        self.read_barrier(caller).await?;
        Ok(self.node.read()?)
    }

    /// Checks that the client may read the whole history, using this server's own state. `what`
    /// describes the read in errors.
    pub async fn authorize_auditor(
        &self,
        caller: &Caller,
        what: &'static str,
    ) -> Result<Principal, ServiceError> {
        let action = Action::ReadHistory(None);
        self.permissions().authorize(caller, action, what).await
    }

    /// Waits until every server with a read lease has all changes that this server has exposed. A
    /// request that succeeds because there is nothing left to do calls this before it answers,
    /// since its answer acknowledges another request's change.
    pub async fn await_settled(&self) {
        self.node.await_settled().await;
    }

    /// Waits until this server's copy of the directory is as fresh as the client requested.
    pub(crate) async fn wait_until_fresh(
        &self,
        caller: &Caller,
        consistency: ReadConsistency,
    ) -> Result<(), ServiceError> {
        match consistency {
            ReadConsistency::Linearizable => part("read_barrier", self.read_barrier(caller)).await,
            // The client has chosen this server, so without a lease, ask the leader instead of
            // redirecting the client.
            ReadConsistency::Leased => {
                let barrier = self.barrier(caller, IfNotLeader::Forward, Freshness::Leased);
                part("read_barrier", barrier).await
            }
            ReadConsistency::AtLeast(revision) => Ok(self.node.wait_applied(revision).await?),
            ReadConsistency::Stale => Ok(()),
        }
    }

    /// Waits for a revision that a request names, after [`Self::wait_until_fresh`] with the same
    /// `consistency`. A revision that a linearizable read does not reach exists on no server.
    pub(crate) async fn wait_for_revision(
        &self,
        revision: Revision,
        consistency: ReadConsistency,
    ) -> Result<(), ServiceError> {
        match self.node.wait_applied(revision).await {
            Err(ServerUnavailable::Behind { .. })
                if consistency == ReadConsistency::Linearizable =>
            {
                Err(ServiceError::NoChange { revision })
            }
            result => Ok(result?),
        }
    }

    /// Waits until this server has applied all changes that the cluster acknowledged earlier. Then
    /// checks again whether the client's certificate is revoked, because this server may not have
    /// known of the revocation when it accepted the connection.
    pub async fn read_barrier(&self, caller: &Caller) -> Result<(), ServiceError> {
        self.barrier(caller, caller.if_not_leader, caller.freshness)
            .await
    }

    /// Passes a read barrier if the client has an account, so that this server knows its current
    /// permissions.
    pub(crate) async fn refresh_permissions(&self, caller: &Caller) -> Result<(), ServiceError> {
        if caller.has_login() {
            self.read_barrier(caller).await
        } else {
            Ok(())
        }
    }

    /// Like [`read_barrier`](Self::read_barrier), but overrides the caller's `if_not_leader` and
    /// `freshness`. Does not wait for a caller that
    /// [`after_read_barrier`](Self::after_read_barrier) returned.
    pub(crate) async fn barrier(
        &self,
        caller: &Caller,
        if_not_leader: IfNotLeader,
        freshness: Freshness,
    ) -> Result<(), ServiceError> {
        if !caller.state_is_current {
            self.node
                .read_barrier_anywhere(if_not_leader, freshness)
                .await?;
        }
        let certificate = caller.certificate.as_ref();
        if certificate.is_some_and(|certificate| self.node.has_revoked(certificate)) {
            Err(AccessDenied::CertificateRevoked.into())
        } else {
            Ok(())
        }
    }

    /// Waits until this server has applied everything that is committed, without relying on a
    /// lease.
    pub(crate) async fn await_committed(&self, policy: IfNotLeader) -> Result<(), ServiceError> {
        self.node
            .read_barrier_anywhere(policy, Freshness::Committed)
            .await?;
        Ok(())
    }

    /// Looks up a session or a grant. A read lease does not cover new ones, so a local miss is not
    /// final: the server then passes a read barrier and looks again. `is_found` tells a hit from a
    /// miss in the result of `find`.
    pub(crate) async fn find_login<T>(
        &self,
        find: impl Fn() -> Result<T, ServiceError>,
        is_found: fn(&T) -> bool,
    ) -> Result<T, ServiceError> {
        let result = find()?;
        // A miss is final if no running request can have relied on a lease. Only the simulation
        // plants the bug of treating every miss as final.
        if is_found(&result)
            || !self.node.may_lack_logins()
            || is_planted(PlantedBug::RefusalIsLocal)
        {
            return Ok(result);
        }
        Box::pin(self.await_committed(IfNotLeader::Forward)).await?;
        find()
    }

    /// Passes a read barrier, and returns a client whose later steps in the same request need no
    /// other one.
    pub async fn after_read_barrier(&self, caller: &Caller) -> Result<Caller, ServiceError> {
        self.read_barrier(caller).await?;
        Ok(Caller {
            state_is_current: true,
            ..caller.clone()
        })
    }

    /// Waits like [`read_barrier`](Self::read_barrier) if a leader answers. Without one, the client
    /// reads this server's own state, which may be missing acknowledged changes.
    pub async fn read_barrier_if_leader_answers(
        &self,
        caller: &Caller,
    ) -> Result<(), ServiceError> {
        // Without a leader, the barrier would wait for an election, which would delay every request
        // by seconds during an outage.
        if !self.node.knows_leader(caller.if_not_leader) {
            return Ok(());
        }
        match self.read_barrier(caller).await {
            Err(ServiceError::Unavailable(
                ServerUnavailable::NoQuorum
                | ServerUnavailable::NotLeader { .. }
                | ServerUnavailable::OutcomeUnknown,
            )) => Ok(()),
            result => result,
        }
    }
}
