//! Authorization for changing or deleting an account, including repeated requests.
//!
//! The server checks the password before it proposes the command. The principal in the command
//! names the version of the password, and the replicated rules refuse the command if the account
//! has another password by then.
//!
//! # Retries
//!
//! A client that repeats a request with the same request id must get the first outcome. But the
//! first attempt may have deleted the account or replaced its password, so the password in the
//! repeated request may be wrong now. Stored outcomes contain no password hashes. So if the request
//! id is known to have succeeded:
//!
//! - If the request deleted the account or its password, or if the account or its password no
//!   longer exists, nothing is checked. The request id has 74 random bits that only the client
//!   knows, and a retry executes nothing: it only returns the first answer again.
//! - Otherwise the current password of the account must match `current_password` or the *new*
//!   password in the request. A client that knows the current password may see the account. If the
//!   password was changed again since, the retry is refused.
//!
//! The replicated rules compare a fingerprint of the request, so a retry with other content is
//! refused. A rejected request has changed nothing, so its retry is checked like a new request.
//!
//! An idempotency key can be guessed, so its retry must always authenticate. Only the new password
//! is accepted in place of the replaced one.
//!
//! # Missing accounts
//!
//! If the account does not exist, a request with an id is still proposed, so that the error comes
//! from the Raft log. An earlier attempt of the same request may still be on its way to the log,
//! after a command that creates the account. It would then be executed although the client was told
//! that it was not. An outcome in the log is valid for all attempts. A request without an id has no
//! other attempts.

use quorid_directory::{
    Action, AttributeEdit, ChangeAuthor, ClearTextPassword, DirectoryObject, Effect,
    ObjectChangeKind, ObjectId, ObjectSelector, Operation, Principal, Rejection, RequestId,
    Revision, StateView as _, StoredHash, is_privileged,
};
use quorid_passwords::PasswordHashPriority;
use quorid_runtime::access::AccessDenied;

use crate::{
    AtRevision, Caller, LoginCredentials, PasswordChange, Permissions, ServiceError, VisibleObject,
    authentication::{guard::LoginAttempt, usernames::is_name_of},
    engine::audit::Attempt,
};

/// A version that no password has. The state machine executes no command whose principal names it.
const NO_PASSWORD_VERSION: Revision = Revision(0);

/// Request to change or delete an account, reduced to the parts that the authorization needs.
pub(crate) struct AccountChange<'a> {
    pub(crate) account: &'a ObjectSelector,
    pub(crate) current_password: Option<&'a ClearTextPassword>,
    /// Requested changes of the account's attributes. None if the request deletes the account.
    pub(crate) edits: Option<&'a [AttributeEdit]>,
    pub(crate) password: &'a PasswordChange,
    pub(crate) request: Option<RequestId>,
}

/// Client that may change an account, with the principal for the replicated command.
pub(crate) struct Authorization {
    pub(crate) principal: Principal,
    /// Whether the client is logged in as the account that it wants to change.
    pub(crate) is_itself: bool,
}

impl Authorization {
    /// Authorization of a client that acts as the account itself, by this version of its password.
    fn itself(id: ObjectId, password: Revision) -> Self {
        Self {
            principal: Principal::Account { id, password },
            is_itself: true,
        }
    }

    /// Authorization of a client that is not logged in as the account that it changes.
    fn other(principal: Principal) -> Self {
        Self {
            principal,
            is_itself: false,
        }
    }
}

/// State of the account that a request wants to change or delete.
enum Target {
    /// The account exists. The fields are the account and its current password hash, if it has one.
    Exists(DirectoryObject, Option<StoredHash>),
    /// The request to change the account was already executed. The fields are the account as in the
    /// first answer, and the password hash to check, if a check is needed.
    AlreadyExecuted(DirectoryObject, Option<StoredHash>),
    /// The account did not exist at this revision, or the object is not an account.
    Missing(Rejection, Revision),
}

impl Permissions<'_> {
    /// Proposes a change of an account for an authorized client. If the account's password changed
    /// since the authorization, the client is authorized again and the change is proposed once
    /// more, because the request may contain the new password.
    pub(crate) async fn propose_account_change(
        self,
        caller: &Caller,
        requested: &AccountChange<'_>,
        principal: Principal,
        operation: impl Fn() -> Operation + Send,
    ) -> Result<AtRevision<VisibleObject>, ServiceError> {
        let change = operation();
        self.service
            .check_growth(caller, requested.request, &change)
            .await?;
        let first = self
            .service
            .propose(caller, principal, requested.request, change)
            .await;
        let Err(ServiceError::Denied(AccessDenied::PasswordChanged | AccessDenied::PasswordNeeded)) =
            first
        else {
            return first;
        };
        let authorization = self.authorize_account_change(caller, requested).await?;
        let principal = authorization.principal;
        self.service
            .propose(caller, principal, requested.request, operation())
            .await
    }

    /// Authorizes a client to change or delete an account.
    pub(crate) async fn authorize_account_change(
        self,
        caller: &Caller,
        requested: &AccountChange<'_>,
    ) -> Result<Authorization, ServiceError> {
        let authorization = self.check_account_change(caller, requested).await;
        let attempt = || Attempt::account_change(requested);
        self.service
            .audit()
            .record_refusal(caller, None, attempt, authorization)
    }

    /// Tries the ways to authorize a change, in this order: an admin certificate, the permissions
    /// of the client's login, the password of the account itself, and anonymous writes. The last
    /// applies only to an account without a password, or to a missing one if the request has an id.
    async fn check_account_change(
        self,
        caller: &Caller,
        requested: &AccountChange<'_>,
    ) -> Result<Authorization, ServiceError> {
        if let Some(name) = &caller.admin {
            return Ok(Authorization::other(Principal::Admin(name.clone())));
        }
        let anonymous_writes = self.service.access.anonymous_can_write();
        if !anonymous_writes && requested.current_password.is_none() && caller.login.is_none() {
            return Err(AccessDenied::PasswordNeeded.into());
        }
        self.service.read_barrier(caller).await?;
        let (account, verifier, is_retry) = match self.load_change_target(requested)? {
            Target::Exists(account, verifier) => {
                let is_retry = verifier.is_some()
                    && self.repeats_password_change(caller, requested, &account)?;
                (account, verifier, is_retry)
            }
            Target::AlreadyExecuted(account, verifier) => (account, verifier, true),
            Target::Missing(rejection, revision) => {
                let principal = self
                    .authorize_missing_account(caller, requested, rejection, revision)
                    .await;
                return principal.map(Authorization::other);
            }
        };
        if let Some(principal) = self
            .authorize_by_role(caller, requested, &account, is_retry)
            .await?
        {
            return Ok(Authorization {
                is_itself: principal.account() == Some(account.id),
                principal,
            });
        }
        if is_retry {
            // There is a hash only in the cases in which a retry must prove the password (see the
            // module documentation).
            if verifier.is_some() {
                self.check_current_password(caller, requested, &account, verifier, is_retry)
                    .await?;
            }
            // The command must only return the stored outcome, and never be executed again.
            return Ok(Authorization::itself(account.id, NO_PASSWORD_VERSION));
        }
        if let Some(verifier) = verifier {
            // If the account is disabled, expired or not valid yet, withhold its hash. The response
            // and its duration are then the same as for a wrong password.
            let may_log_in = account.may_log_in(self.service.clock.now());
            let verifier = may_log_in.then_some(verifier);
            self.check_current_password(caller, requested, &account, verifier, is_retry)
                .await?;
            let version = account.password_version.unwrap_or(NO_PASSWORD_VERSION);
            let authorization = Authorization::itself(account.id, version);
            // An account may need MFA in addition to its password.
            self.service
                .factors()
                .check_password_is_enough(caller, &authorization.principal)?;
            // Otherwise a request that changes nothing would try a password without any event.
            if caller.principal.as_ref() != Some(&authorization.principal) {
                self.service.logins().password_accepted(caller, account.id);
            }
            return Ok(authorization);
        }
        // The account has no password with which the client could prove that it is its own.
        if anonymous_writes {
            return Ok(Authorization::other(Principal::Unauthenticated));
        }
        // The error below reveals that the account exists, so only a valid login may get it.
        self.authenticate_reader(caller, requested, Some(&account))
            .await?;
        Err(AccessDenied::AdminNeeded {
            what: "changing or removing an account without a password",
        }
        .into())
    }

    /// Authorizes a client by the permissions of its login. Returns `None` if the password of
    /// `account` decides instead: the client has sent that password, has no login, or is denied and
    /// not privileged. A privileged client, one that has or can get a role, gets the error that
    /// names the missing permission.
    async fn authorize_by_role(
        self,
        caller: &Caller,
        requested: &AccountChange<'_>,
        account: &DirectoryObject,
        is_retry: bool,
    ) -> Result<Option<Principal>, ServiceError> {
        let password = self.sent_password(caller, requested, account)?;
        if password.is_some() {
            return Ok(None);
        }
        let Some(login) = &caller.login else {
            return Ok(None);
        };
        let principal = self.service.authenticator().authenticate(caller).await?;
        let Some(id) = principal.account() else {
            return Ok(None); // Cannot happen: every login belongs to an account.
        };
        // A client that has logged in to the account that it wants to change needs no further
        // checks here. The state machine decides which attributes it may change.
        if id == account.id && matches!(login, LoginCredentials::Verified { .. }) {
            return Ok(Some(principal));
        }
        let view = self.service.node.read()?;
        let action = match requested.edits {
            Some(edits) => Action::Change(account, edits, requested.password.into()),
            None => Action::Delete(account),
        };
        match self.check_permission(caller, &view, &principal, action) {
            Ok(()) => Ok(Some(principal)),
            // The scope of the client's token forbids the change, so no other way is tried.
            Err(refused) if refused.is_out_of_scope() && !is_retry => Err(refused),
            // An ordinary account is treated like a client without a login.
            Err(ServiceError::Rejected { .. }) if !is_privileged(&view, &id)? => Ok(None),
            // The command of a repeated request is not executed again. It only returns the first
            // answer.
            Err(ServiceError::Rejected { .. }) if is_retry => Ok(Some(principal)),
            Err(refused) => Err(refused),
        }
    }

    /// Returns the account's password as the client has sent it: in the request, or else in a login
    /// to that account.
    fn sent_password<'c>(
        self,
        caller: &'c Caller,
        requested: &AccountChange<'c>,
        account: &DirectoryObject,
    ) -> Result<Option<&'c ClearTextPassword>, ServiceError> {
        if requested.current_password.is_none()
            && let Some(LoginCredentials::Password {
                login_name,
                password,
            }) = &caller.login
            && is_name_of(&self.service.node.read()?, login_name, account)?
        {
            return Ok(Some(password));
        }
        Ok(requested.current_password)
    }

    /// Whether the account has set its current password itself, by a request with the same
    /// idempotency key, and the client tries to prove the password again.
    fn repeats_password_change(
        self,
        caller: &Caller,
        requested: &AccountChange<'_>,
        account: &DirectoryObject,
    ) -> Result<bool, ServiceError> {
        let Some(key) = requested.request.filter(RequestId::is_key) else {
            return Ok(false);
        };
        if !matches!(requested.password, PasswordChange::Set(_))
            || !account.may_log_in(self.service.clock.now())
            || self.sent_password(caller, requested, account)?.is_none()
        {
            return Ok(false);
        }
        let id = key.scoped_to(&ChangeAuthor::Account(account.id));
        let outcome = self.service.node.read()?.outcome(&id)?;
        Ok(outcome.is_some_and(|outcome| account.password_version == Some(outcome.revision)))
    }

    /// Looks up the account of a request. If the request's UUID has already changed or deleted an
    /// object, the request is a retry, and the account comes from the stored outcome.
    fn load_change_target(self, requested: &AccountChange<'_>) -> Result<Target, ServiceError> {
        let view = self.service.node.read()?;
        if let Some(request) = &requested.request
            && !request.is_key()
            && let Some(outcome) = view.outcome(request)?
            && let Ok(Effect::Object(change)) = outcome.result
            && change.change_kind != ObjectChangeKind::Created
        {
            let account = view.object_after_change(&change)?;
            let removed = change.change_kind == ObjectChangeKind::Deleted
                || matches!(requested.password, PasswordChange::Remove);
            let verifier = if removed {
                None
            } else {
                view.verifier(&account.id)?
            };
            return Ok(Target::AlreadyExecuted(account, verifier));
        }
        Ok(match view.find(requested.account)? {
            Ok(account) => {
                let verifier = view.verifier(&account.id)?;
                Target::Exists(account, verifier)
            }
            Err(rejection) => Target::Missing(rejection, view.revision()?),
        })
    }

    /// Checks that the client knows the password of the account that it wants to change. Without a
    /// `verifier`, the stored hash, every password counts as wrong.
    async fn check_current_password(
        self,
        caller: &Caller,
        requested: &AccountChange<'_>,
        account: &DirectoryObject,
        verifier: Option<StoredHash>,
        is_retry: bool,
    ) -> Result<(), ServiceError> {
        let current = self.sent_password(caller, requested, account)?;
        // The first attempt of a retried request may have set the new password already.
        let new = match requested.password {
            PasswordChange::Set(password) if is_retry => Some(password),
            PasswordChange::Set(_)
            | PasswordChange::SetVerifier(_)
            | PasswordChange::Keep
            | PasswordChange::Remove => None,
        };
        if current.is_none() {
            // An error that asks for the password would reveal that the account exists.
            if !self.service.access.anonymous_can_read() {
                self.authenticate_reader(caller, requested, Some(account))
                    .await?;
            }
            return Err(AccessDenied::PasswordNeeded.into());
        }
        let passwords: Vec<_> = [current, new].into_iter().flatten().collect();
        let verified = self.service.passwords().verify_password(LoginAttempt {
            caller,
            selector: requested.account,
            account: Some(account),
            passwords: &passwords,
            verifier,
            is_proven: false,
        });
        if verified.await? {
            Ok(())
        } else {
            Err(AccessDenied::WrongPassword.into())
        }
    }

    /// Handles a request to change an account that does not exist. Clients that may read the
    /// directory get an error that says so. Other clients get the same error as for a wrong
    /// password, after the same time. Returns a principal for the case that the account is created
    /// before the command is applied.
    async fn authorize_missing_account(
        self,
        caller: &Caller,
        requested: &AccountChange<'_>,
        rejection: Rejection,
        revision: Revision,
    ) -> Result<Principal, ServiceError> {
        // The first attempt may have deleted or renamed the account. The outcome of a key is found
        // only under the client's own identity.
        let has_key = requested.request.is_some_and(|request| request.is_key());
        let needs_identity = has_key && caller.login.is_some();
        let reader = if self.service.access.anonymous_can_read() && !needs_identity {
            Principal::Unauthenticated
        } else {
            self.authenticate_reader(caller, requested, None).await?
        };
        if requested.request.is_none() {
            return Err(ServiceError::rejected(rejection, revision));
        }
        if self.service.access.anonymous_can_write() && !needs_identity {
            return Ok(Principal::Unauthenticated);
        }
        // If the account existed, the server would check this password now. A check without a
        // stored hash makes both cases equally slow, even if the login of the client is cached.
        if let Some(LoginCredentials::Password { password, .. }) = &caller.login {
            let priority = PasswordHashPriority::for_new_password(&caller.address);
            let account = requested.account.to_string();
            let scope = caller.scope(account.as_bytes());
            let passwords = self.service.passwords();
            passwords
                .simulate_check(password.clone(), priority, scope)
                .await?;
        }
        Ok(reader)
    }

    /// Authenticates a client that must be allowed to read the directory, because the response will
    /// reveal whether an account exists. A client without a login always gets `WrongPassword`.
    async fn authenticate_reader(
        self,
        caller: &Caller,
        requested: &AccountChange<'_>,
        account: Option<&DirectoryObject>,
    ) -> Result<Principal, ServiceError> {
        if caller.login.is_some() {
            return self.service.authenticator().authenticate(caller).await;
        }
        // Without a `verifier`, this check always fails. It runs so that the response takes as long
        // as for a wrong password.
        if let Some(password) = requested.current_password {
            self.service
                .passwords()
                .verify_password(LoginAttempt {
                    caller,
                    selector: requested.account,
                    account,
                    passwords: &[password],
                    verifier: None,
                    is_proven: false,
                })
                .await?;
        }
        Err(AccessDenied::WrongPassword.into())
    }
}
