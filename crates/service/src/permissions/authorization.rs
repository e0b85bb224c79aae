//! Determines the principal of a requesting client, and checks its permissions. Changes of an
//! account, which its password can also authorize, are in `account_authorization`.

use quorid_directory::{
    Action, Command, DirectoryHistoryReader as _, ObjectChangeKind, ObjectId, ObjectKind,
    ObjectView as _, Operation, Principal, Role, StateView as _, TokenPurpose, authorize,
    check_write_scope, roles_of,
};
use quorid_runtime::access::AccessDenied;
use quorid_state::ReadView;

use super::visibility::Visibility;
use crate::{
    Caller, LoginCredentials, Permissions, ServiceError,
    authentication::bare_password::{self, usable_roles},
    engine::audit::Attempt,
    model::objects::or_rejected,
};

impl Permissions<'_> {
    /// Fails unless the client has an admin's certificate or a valid login. Returns the client for
    /// the rest of its request, which then needs no other read barrier or authentication.
    pub async fn require_login(self, caller: Caller) -> Result<Caller, ServiceError> {
        if caller.admin.is_some() {
            return Ok(caller);
        }
        if caller.login.is_none() {
            return Err(AccessDenied::LoginNeeded.into());
        }
        self.service.read_barrier(&caller).await?;
        let principal = self.service.authenticator().authenticate(&caller).await?;
        Ok(Caller {
            principal: Some(principal),
            state_is_current: true,
            ..caller
        })
    }

    /// Checks that the client is an admin, using the newest state of the directory.
    pub async fn authorize_admin(
        self,
        caller: &Caller,
        what: &'static str,
    ) -> Result<Principal, ServiceError> {
        self.service.refresh_permissions(caller).await?;
        self.authorize(caller, Action::Operate, what).await
    }

    /// Like [`authorize_admin`](Self::authorize_admin), but a token needs only the read scope.
    pub(crate) async fn authorize_admin_read(
        self,
        caller: &Caller,
        what: &'static str,
    ) -> Result<Principal, ServiceError> {
        self.service.refresh_permissions(caller).await?;
        self.authorize(caller, Action::ReadConfiguration, what)
            .await
    }

    /// Whether an admin's credential has only the read scope. Unlike a denial, this is not audited.
    /// The caller must be authorized to read the configuration.
    pub async fn is_read_only(self, caller: &Caller) -> Result<bool, ServiceError> {
        if caller.admin.is_some() {
            return Ok(false);
        }
        let principal = self.service.authenticator().authenticate(caller).await?;
        let view = self.service.node.read()?;
        match self.check_permission(caller, &view, &principal, Action::Operate) {
            Ok(()) => Ok(false),
            Err(error) if error.is_out_of_scope() => Ok(true),
            Err(error) => Err(error),
        }
    }

    /// Whether a caller from [`require_login`](Self::require_login) may read the configuration.
    /// Unlike a denial, this is not audited.
    pub fn may_read_configuration(self, caller: &Caller) -> bool {
        let Some(principal) = &caller.principal else {
            return caller.admin.is_some();
        };
        self.service.node.read().is_ok_and(|view| {
            self.check_permission(caller, &view, principal, Action::ReadConfiguration)
                .is_ok()
        })
    }

    /// Checks that the client may create users, before the server parses its file. Each line is
    /// authorized again when it is imported.
    pub async fn authorize_import(self, caller: &Caller) -> Result<Principal, ServiceError> {
        self.service.refresh_permissions(caller).await?;
        let action = Action::Create(ObjectKind::User, &[]);
        self.authorize(caller, action, "importing users").await
    }

    /// Checks that the client may import MFA methods.
    pub async fn authorize_credential_import(self, caller: &Caller) -> Result<(), ServiceError> {
        self.authorize_admin(caller, "importing totp_seed")
            .await
            .map(drop)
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
        let allows_anonymous = false;
        self.authorize_or_anonymous(caller, action, what, allows_anonymous)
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
        let mut denied = None;
        // No error returns early, so that `record_refusal` sees every denial.
        let authorized = match (&caller.admin, &caller.login) {
            (Some(name), _) => Ok(Principal::Admin(name.clone())),
            (None, None) if allows_anonymous => Ok(Principal::Unauthenticated),
            (None, None) => Err(AccessDenied::AdminNeeded { what }.into()),
            (None, Some(_)) => {
                let authenticated = self.service.authenticator().authenticate(caller).await;
                authenticated.and_then(|principal| {
                    let view = self.service.node.read()?;
                    match self.check_permission(caller, &view, &principal, action) {
                        Ok(()) => Ok(principal),
                        // The scope of a token applies even where anonymous clients may act.
                        Err(error @ ServiceError::Rejected { .. })
                            if allows_anonymous && !error.is_out_of_scope() =>
                        {
                            Ok(Principal::Unauthenticated)
                        }
                        Err(error) => {
                            denied = Some(principal);
                            Err(error)
                        }
                    }
                })
            }
        };
        let attempt = || Attempt::action(action, what);
        self.service
            .audit()
            .record_refusal(caller, denied.as_ref(), attempt, authorized)
    }

    /// Authorizes a request about an account or a token that may not exist. If it is missing,
    /// `action` decides who may learn that.
    ///
    /// - `Some(action)` requires the permission for that action. For a missing account, pass
    ///   `Action::Create` of a service, so that only clients that could manage it are admitted.
    /// - `None` checks no permission: it admits every client with a valid login or an admin
    ///   certificate. Pass it only if the account or token is missing, and all of them may know.
    pub(crate) async fn authorize_for_account(
        self,
        caller: &Caller,
        action: Option<Action<'_>>,
        what: &'static str,
    ) -> Result<Principal, ServiceError> {
        if action.is_none() && caller.has_login() {
            return self.service.authenticator().authenticate(caller).await;
        }
        // With `None`, the client has no login here. An admin certificate passes for any action and
        // an anonymous client for none, so the default only names the action in the audit log.
        let action = action.unwrap_or(Action::Create(ObjectKind::Service, &[]));
        self.authorize(caller, action, what).await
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
        let now = self.service.clock.now();
        // First the replicated rules, then whether a password without MFA is enough.
        or_rejected(view, authorize(view, now, principal, action)?)?;
        bare_password::check_action(caller, view, principal, action)
    }

    /// Denies a command of a read-only token, so that such a token cannot grow the log. Many
    /// commands are proposed without a decisive check of permissions, such as those for a missing
    /// object, which may be retries.
    pub(crate) fn check_scope(
        self,
        caller: &Caller,
        command: &Command,
    ) -> Result<(), ServiceError> {
        // Other clients open no view, because that commits the current batch.
        let has_api_token = matches!(
            caller.login,
            Some(
                LoginCredentials::Token {
                    purpose: TokenPurpose::Program,
                    ..
                } | LoginCredentials::AccessToken { .. }
            )
        );
        if !has_api_token {
            return Ok(());
        }
        let view = self.service.node.read()?;
        or_rejected(&view, check_write_scope(&view, command)?)
    }

    /// Denies a command by which an account deletes itself, also by undoing its own creation or
    /// restore, unless anonymous clients may write. The replicated rules cannot check this, because
    /// the access mode is a setting of each server.
    pub(crate) fn check_own_deletion(self, command: &Command) -> Result<(), ServiceError> {
        let Some(own) = command.principal.account() else {
            return Ok(());
        };
        if self.service.access.anonymous_can_write() {
            return Ok(());
        }
        if self.deleted_by(&command.operation)? != Some(own) {
            return Ok(());
        }
        // A retry only gets its first outcome again.
        match self.service.node.read()?.outcome(&command.outcome_id())? {
            Some(_) => Ok(()),
            None => Err(AccessDenied::OwnDeletion.into()),
        }
    }

    /// Returns the object that an operation would delete, directly or by undoing its creation or
    /// restore.
    fn deleted_by(self, operation: &Operation) -> Result<Option<ObjectId>, ServiceError> {
        if let Operation::Delete { target, .. } = operation {
            let found = self.service.node.read()?.find(target)?;
            return Ok(found.ok().map(|object| object.id));
        }
        let Operation::Revert { revision } = operation else {
            return Ok(None);
        };
        let creations = [ObjectChangeKind::Created, ObjectChangeKind::Restored];
        let record = self.service.node.read()?.change(*revision)?;
        let creation = record.filter(|record| creations.contains(&record.change_kind));
        Ok(creation.map(|record| record.id))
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
        if self.sees_all(principal) {
            let has_certificate = matches!(principal, Principal::Admin(_));
            return Ok(Visibility::without_roles(view.schema(), has_certificate));
        }
        let roles = usable_roles(caller, view, principal)?;
        let sees_secret_paths =
            roles.contains(&Role::Operator) && self.may_operate(caller, view, principal);
        Ok(Visibility::of_account(
            view,
            principal.account(),
            &roles,
            sees_secret_paths,
        )?)
    }

    /// Whether the principal may make an admin's changes, which a read-only token may not.
    pub(crate) fn may_operate(
        self,
        caller: &Caller,
        view: &ReadView,
        principal: &Principal,
    ) -> bool {
        self.check_permission(caller, view, principal, Action::Operate)
            .is_ok()
    }
}
