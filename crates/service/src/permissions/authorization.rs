//! Determines the principal of a requesting client, and checks its permissions. No other module
//! does this.

use quorid_directory::{
    Action, Command, DirectoryHistoryReader as _, ObjectChangeKind, ObjectId, ObjectView as _,
    Operation, Principal, Role, StateView as _, authorize, roles_of,
};
use quorid_runtime::access::AccessDenied;
use quorid_state::ReadView;

use super::visibility::Visibility;
use crate::{
    Caller, Permissions, ServiceError,
    authentication::bare_password::{self, usable_roles},
    engine::audit::refused,
};

impl Permissions<'_> {
    /// Checks that the client is an admin, using the newest state of the directory.
    pub(crate) async fn authorize_admin(
        self,
        caller: &Caller,
        what: &'static str,
    ) -> Result<Principal, ServiceError> {
        self.service.refresh_permissions(caller).await?;
        self.authorize(caller, Action::Operate, what).await
    }

    /// Checks that the client is an admin, and that this server is the leader.
    pub(crate) async fn authorize_cluster_change(
        self,
        caller: &Caller,
    ) -> Result<Principal, ServiceError> {
        let principal = self.authorize_admin(caller, "changing the cluster").await?;
        self.service.node.check_leader()?;
        Ok(principal)
    }

    /// Authorizes an action that unauthenticated clients may not execute, using this server's own
    /// state, which may be stale. `what` describes the action in errors, as in
    /// `creating an account`.
    pub(crate) async fn authorize(
        self,
        caller: &Caller,
        action: Action<'_>,
        what: &'static str,
    ) -> Result<Principal, ServiceError> {
        self.authorize_or_anonymous(caller, action, what, false)
            .await
    }

    /// Like [`authorize`](Self::authorize). If `allows_anonymous`, unauthenticated clients may
    /// execute the action too, and an account without the permission is treated like one of them.
    pub(crate) async fn authorize_or_anonymous(
        self,
        caller: &Caller,
        action: Action<'_>,
        what: &'static str,
        allows_anonymous: bool,
    ) -> Result<Principal, ServiceError> {
        self.service.certificates().note_caller(caller);
        let principal = match (&caller.admin, &caller.login) {
            (Some(name), _) => Ok(Principal::Admin(name.clone())),
            (None, None) if allows_anonymous => Ok(Principal::Unauthenticated),
            (None, None) => Err(AccessDenied::AdminNeeded { what }.into()),
            (None, Some(_)) => self
                .service
                .authenticator()
                .authenticate(caller)
                .await
                .and_then(|principal| {
                    match self.check_permission(
                        caller,
                        &self.service.node.read()?,
                        &principal,
                        action,
                    ) {
                        Ok(()) => Ok(principal),
                        Err(refused) if refused.is_out_of_scope() => Err(refused),
                        Err(ServiceError::Rejected { .. }) if allows_anonymous => {
                            Ok(Principal::Unauthenticated)
                        }
                        Err(refused) => Err(refused),
                    }
                }),
        };
        self.service
            .audit()
            .record_refusal(caller, || refused(action, what), principal)
    }

    /// Returns an error if the principal may not execute the action in this state of the directory.
    /// The state machine checks the right again when it applies the command, and only that check is
    /// decisive.
    pub(crate) fn check_permission(
        self,
        caller: &Caller,
        view: &ReadView,
        principal: &Principal,
        action: Action<'_>,
    ) -> Result<(), ServiceError> {
        let revision = view.revision()?;
        authorize(view, self.service.clock.now(), principal, action)?
            .map_err(|rejection| ServiceError::rejected(rejection, revision))?;
        bare_password::check_action(caller, view, principal, action)
    }

    /// Denies a command by which an account deletes itself, unless the directory is open. The
    /// replicated rules cannot, because the state does not have the access mode.
    pub(crate) fn check_own_deletion(self, command: &Command) -> Result<(), ServiceError> {
        let Some(own) = command.principal.account() else {
            return Ok(());
        };
        if self.service.access.anonymous_can_write() {
            return Ok(());
        }
        let deleted = if let Operation::Delete { target, .. } = &command.operation {
            let found = self.service.node.read()?.find(target)?;
            found.ok().map(|object| object.id)
        } else if let Operation::Revert { revision } = command.operation {
            let creations = [ObjectChangeKind::Created, ObjectChangeKind::Restored];
            let record = self.service.node.read()?.change(revision)?;
            record
                .filter(|record| creations.contains(&record.done))
                .map(|record| record.id)
        } else {
            None
        };
        // A retry only gets its first outcome again.
        if deleted == Some(own)
            && self
                .service
                .node
                .read()?
                .outcome(&command.request)?
                .is_none()
        {
            return Err(AccessDenied::OwnDeletion.into());
        }
        Ok(())
    }

    /// Whether an account may change its own username. Accounts with the admin role always
    /// may. For accounts without a role, the configuration decides. Accounts with only other roles
    /// never may.
    pub(crate) fn may_rename_itself(
        self,
        view: &ReadView,
        id: &ObjectId,
    ) -> Result<bool, ServiceError> {
        let roles = roles_of(view, id)?;
        Ok(if roles.is_empty() {
            self.service.self_rename || self.service.access.owners_rename()
        } else {
            roles.contains(&Role::Operator)
        })
    }

    /// Whether the principal may see every attribute, whatever roles it has.
    pub(crate) fn sees_all(self, principal: &Principal) -> bool {
        self.service.access.anonymous_can_read() || matches!(principal, Principal::Admin(_))
    }

    /// Returns the attributes and groups that the principal may see.
    pub(crate) fn visibility(
        self,
        caller: &Caller,
        view: &ReadView,
        principal: &Principal,
    ) -> Result<Visibility, ServiceError> {
        Ok(if self.sees_all(principal) {
            Visibility::without_roles(view.schema(), matches!(principal, Principal::Admin(_)))
        } else {
            Visibility::of_account(
                view,
                principal.account(),
                &usable_roles(caller, view, principal)?,
            )?
        })
    }
}
