//! Use cases of the directory server: a write authenticates the client, creates a command and
//! proposes it to the Raft cluster; a read authenticates the client, waits for a fresh state and
//! reads it.
//!
//! The service layer uses only the types of `quorid-directory`. The front ends parse requests and
//! encode responses; `quorid-node` replicates the commands.
//!
//! This crate is internal: its public items may change in any version.

mod account_authorization;
mod audit;
mod authorization;
mod bare_password;
mod by_token;
mod changes;
mod cluster;
mod deleted;
mod disk_limits;
mod error;
mod factors;
mod failure_counters;
mod forgotten_passwords;
mod groups;
mod guard;
mod housekeeping;
mod importing;
mod invitations;
mod keyed_lock;
mod last_login;
mod lock;
mod login_names;
mod logins;
mod owner_notices;
mod password_links;
mod reading;
mod rehash;
mod requests;
mod schema;
mod sessions;
mod sso;
mod staged_members;
mod tokens;
mod unused_invitations;
mod visibility;

use std::sync::{Arc, atomic::AtomicUsize};

use parking_lot::Mutex;
use quorid_directory::{
    Action, AttributeEdit, AttributeValue, ClearTextPassword, ClientAddress, Command, CommandReply,
    DirectoryObject, Effect, HashChange, LOGIN_NAME, ObjectId, ObjectKind, ObjectSelector,
    ObjectView as _, Operation, PlantedBug, Principal, REAL_NAME, Rejection, RequestEpoch,
    RequestId, Retention, Revision, StateView as _, StoredHash, WeakPasswordReason, is_planted,
};
use quorid_node::RaftNode;
use quorid_storage::IntoStorageFault as _;

use self::{
    account_authorization::AccountChangeToAuthorize,
    audit::RefusalAuditRateLimiter,
    by_token::TokenLastUseTimes,
    forgotten_passwords::PasswordResetRateLimiter,
    guard::{LoginAttempt, PasswordGuessThrottle},
    invitations::OpenClusterInvitations,
    logins::VerifiedLoginCache,
    reading::RecentListPositions,
    sso::{DeviceLoginPollTimes, SsoIssuerCache},
    visibility::Visibility,
};
pub use self::{
    changes::{
        ChangePageLimits, ChangeSubscription, ChangeSubscriptionStart, DirectoryChangesPage,
        ObjectChangesPage, ObjectHistoryCursor, VisibleChange,
    },
    cluster::{
        ClusterWatch, RevocationTimesByHolder, ServerReplacementRequest, ServerStateChecksums,
        ServerStatusWithChecksums, SettingValue,
    },
    deleted::{ReservedLoginName, VisibleTombstone},
    error::ServiceError,
    factors::{
        AccountSecondFactors, BrowserStateAtLogin, NewBrowserSession, PasskeyPrompt,
        PasswordLoginOutcome, RecoveryCodeTexts, SecondFactorAnswer, SecondFactorError,
        SecondFactorPrompt, SecondFactorReset, TotpEnrolment,
    },
    forgotten_passwords::PasswordResetLinkMail,
    groups::GroupMember,
    guard::FailedLoginCounts,
    importing::{AccountImportDryRunOutcome, AccountImportOutcome},
    invitations::{
        Exchange, InvitationId, InvitationStatusForInvitee, InviteCommandMessage,
        PendingInviteeRequest,
    },
    owner_notices::{CredentialChange, OwnerNotice},
    password_links::PasswordResetLinkAccount,
    reading::{AccountCursor, GroupMemberCursor, ParentGroup, Reader, RunningDirectorySearch},
    requests::{
        AtRevision, Caller, ChangeRequest, CreateRequest, DeleteRequest, ListPage,
        LoginCredentials, ObjectWithParentGroups, PasswordChange, ReadConsistency,
        ReferencedAccount, VisibleObject,
    },
    sessions::{AllowedObjectActions, BrowserSessionTimeLimits, SessionUser},
    sso::{
        ActiveGrant, AuthorizationCodeRedemption, DeviceLoginPollStatus,
        InvalidLoginPageAppearance, Issuer, LoginPageAppearanceChange, PendingDeviceLogin,
        SignedLogoutNotice, SsoApp, SsoAppListItem, SsoAvailability, SsoConfigurationOverview,
        SsoUpdate, SsoUpdateError,
    },
    tokens::{NewTokenWithSecret, TokenCreationRequest, TokenWithLoginName},
};
/// Parameters and results of operations on the Raft cluster.
pub use quorid_node::{
    ClusterMember, IfNotLeader, MembershipError, ObservedCluster, RaftRole, ServerStatus,
    ServerStatusForPeers, ServerUnavailable, StateBackupReader, Timing, VotersShortOfDiskSpace,
};
use quorid_passwords::{HashPool, PasswordHashPriority};
use quorid_runtime::{
    access::{AccessDenied, AccessMode},
    audit::AuditLineQueue,
    seams::{Clock, RandomByteSource},
    traces::part,
};
use quorid_state::ReadView;
/// Error after a disk failure or a bug of the server.
pub use quorid_storage::Fault;
/// The rows of a backup.
pub use quorid_storage::{ROW_FORMATS, SnapshotChunk, SnapshotTotals};

/// Maximum size of the accounts on one page of a list, in bytes as stored. This is half of the
/// usual message limit of gRPC libraries, because the response also has attribute names and other
/// fields.
const PAGE_BYTES_MAX: usize = 2 * 1024 * 1024;

/// Maximum number of objects that a search of the directory reads in one step. Between two steps,
/// other tasks run on the same thread.
const LOOKED_AT_MAX: usize = 1_000;

/// Operations of the directory server that the front ends offer to clients.
pub struct DirectoryService {
    node: RaftNode,
    access: AccessMode,
    /// Whether accounts without a role may change their own login names. With `AccessMode::Open`,
    /// they always may.
    self_rename: bool,
    passwords: Arc<HashPool>,
    guard: Arc<PasswordGuessThrottle>,
    logins: VerifiedLoginCache,
    token_uses: TokenLastUseTimes,
    /// Time until which logins are not stored, because the cluster was too slow to store one.
    last_logins_paused_until: Mutex<Option<tokio::time::Instant>>,
    asked_for_mail: PasswordResetRateLimiter,
    invitations: OpenClusterInvitations,
    /// Number of clients that subscribe to changes of the directory at this server.
    watchers: Arc<AtomicUsize>,
    list_positions: Arc<RecentListPositions>,
    /// Audit log. None if the audit log is disabled.
    audit: Option<Arc<AuditLineQueue>>,
    refusals: Mutex<RefusalAuditRateLimiter>,
    sso: SsoIssuerCache,
    device_polls: DeviceLoginPollTimes,
    clock: Arc<dyn Clock>,
    entropy: Arc<dyn RandomByteSource>,
}

impl DirectoryService {
    /// Creates the service, which offers its operations on top of a node of the Raft cluster.
    #[must_use]
    pub fn new(
        node: RaftNode,
        access: AccessMode,
        self_rename: bool,
        passwords: HashPool,
        clock: Arc<dyn Clock>,
        entropy: Arc<dyn RandomByteSource>,
    ) -> Self {
        let logins = VerifiedLoginCache::new(entropy.as_ref());
        let passwords = Arc::new(passwords);
        Self {
            node,
            access,
            self_rename,
            guard: Arc::new(PasswordGuessThrottle::new(Arc::clone(&passwords))),
            passwords,
            logins,
            token_uses: TokenLastUseTimes::default(),
            last_logins_paused_until: Mutex::default(),
            asked_for_mail: PasswordResetRateLimiter::default(),
            invitations: OpenClusterInvitations::default(),
            watchers: Arc::default(),
            list_positions: Arc::default(),
            audit: None,
            refusals: Mutex::default(),
            sso: SsoIssuerCache::default(),
            device_polls: DeviceLoginPollTimes::default(),
            clock,
            entropy,
        }
    }

    /// Sets the audit log, to which the service writes all requests.
    #[must_use]
    pub fn with_audit_log(mut self, audit: Option<Arc<AuditLineQueue>>) -> Self {
        self.audit = audit;
        self
    }

    /// Creates an account, or a group with its members.
    pub async fn create(
        &self,
        caller: &Caller,
        new: CreateRequest,
    ) -> Result<AtRevision<VisibleObject>, ServiceError> {
        let action = Action::Create(new.kind, &new.edits);
        let is_group = new.kind == ObjectKind::Group;
        let what = match is_group {
            true => "creating a group",
            false => "creating an account",
        };
        let is_open = self.access.anonymous_can_write() && !is_group;
        self.update_rights(caller).await?;
        let authorized = self.authorize_or_anonymous(caller, action, what, is_open);
        let principal = authorized.await?;
        if new.verifier.is_some() {
            self.may_give_hashes(caller, &principal)?;
        }
        let mut operation = Operation::Create {
            id: self.new_object_id(),
            kind: new.kind,
            edits: new.edits,
            verifier: new.verifier,
            members: new.members,
        };
        // Hashing is expensive, so a request that cannot succeed is refused before it.
        self.check_before_proposal(caller, new.request).await?;
        self.check_growth(caller, new.request, &operation).await?;
        let mut weakness = None;
        if let (
            Some(password),
            Operation::Create {
                verifier, edits, ..
            },
        ) = (new.password, &mut operation)
        {
            let (hash, weak) = self.hash_new(caller, password, None, edits).await?;
            (*verifier, weakness) = (Some(hash), weak);
        }
        let created = if is_group {
            self.propose_with_members(caller, principal, new.request, operation)
                .await?
        } else {
            self.propose(caller, principal, new.request, operation)
                .await?
        };
        Ok(created.map(|shown| VisibleObject { weakness, ..shown }))
    }

    /// Changes the attributes, the password or the members of an object.
    pub async fn modify(
        &self,
        caller: &Caller,
        change: ChangeRequest,
    ) -> Result<AtRevision<VisibleObject>, ServiceError> {
        self.check_before_proposal(caller, change.request).await?;
        if change.target.kind() == ObjectKind::Group {
            return self.modify_group(caller, change).await;
        }
        let claim = AccountChangeToAuthorize {
            account: &change.target,
            current_password: change.current_password.as_ref(),
            edits: Some(&change.edits),
            change: &change.password,
            request: change.request,
        };
        let proven = self.authorize_account_change(caller, &claim).await?;
        let renames = change.edits.iter().any(|it| it.attribute == LOGIN_NAME);
        let itself = proven.principal.account().filter(|_| proven.is_itself);
        if let Some(id) = itself.filter(|_| renames)
            && !self.renames_itself(&self.node.read()?, &id)?
        {
            let what = "changing one's own login name";
            let refused = Err(AccessDenied::OperatorNeeded { what }.into());
            let line = || self.account_line(&proven.principal, &claim);
            return self.audit_refusal(caller, line, refused);
        }
        if matches!(change.password, PasswordChange::SetVerifier(_)) {
            self.may_give_hashes(caller, &proven.principal)?;
        }
        let mut weakness = None;
        // The password is hashed only after the client's right to change the account was checked,
        // because hashing is expensive.
        let verifier = match &change.password {
            PasswordChange::Keep => HashChange::Keep,
            PasswordChange::Remove => HashChange::Remove,
            PasswordChange::SetVerifier(verifier) => HashChange::Set(verifier.clone()),
            PasswordChange::Set(password) => {
                let present = self.present_account(caller, &change.target).await?;
                let hash = self.hash_new(caller, password.clone(), present.as_ref(), &change.edits);
                let (hash, weak) = hash.await?;
                weakness = weak;
                HashChange::Set(hash)
            }
        };
        self.propose_account_change(caller, &claim, proven.principal, || Operation::Change {
            target: change.target.clone(),
            expected_version: change.expected_version,
            edits: change.edits.clone(),
            verifier: verifier.clone(),
            members: None,
        })
        .await
        .map(|changed| changed.map(|shown| VisibleObject { weakness, ..shown }))
    }

    /// Deletes an account or a group. Returns its last version.
    pub async fn delete(
        &self,
        caller: &Caller,
        removal: DeleteRequest,
    ) -> Result<AtRevision<VisibleObject>, ServiceError> {
        self.check_before_proposal(caller, removal.request).await?;
        if removal.target.kind() == ObjectKind::Group {
            return self.delete_group(caller, removal).await;
        }
        let claim = AccountChangeToAuthorize {
            account: &removal.target,
            current_password: removal.current_password.as_ref(),
            edits: None,
            change: &PasswordChange::Keep,
            request: removal.request,
        };
        let proven = self.authorize_account_change(caller, &claim).await?;
        self.propose_account_change(caller, &claim, proven.principal, || Operation::Delete {
            target: removal.target.clone(),
            expected_version: removal.expected_version,
        })
        .await
    }

    /// Returns an account or group. With `with_groups`, also returns its last login, and the names of all groups
    /// that contain it, directly or through other groups, the nearest group first.
    pub async fn get(
        &self,
        caller: &Caller,
        named: &ObjectSelector,
        with_groups: bool,
        consistency: ReadConsistency,
    ) -> Result<AtRevision<ObjectWithParentGroups>, ServiceError> {
        let (view, visibility) = self.authorize_reader(caller, consistency).await?;
        let object = find_existing(&view, &visibility, named)?;
        let groups = match with_groups {
            true => visibility.groups_of(&view, &object.id)?,
            false => Vec::new(),
        };
        let groups = groups.into_iter().map(|(_, name)| name).collect();
        let last_login = match with_groups {
            true => visibility.last_login(&view, &object.id)?,
            false => None,
        };
        let shown = visibility.show(object).with_references(&view)?;
        AtRevision::read_from(
            &view,
            ObjectWithParentGroups {
                shown,
                groups,
                last_login,
            },
        )
    }

    /// Verifies the password of an account. Returns the account if the password is correct and the
    /// account may log in.
    ///
    /// If unauthenticated clients may not read the directory, a missing account causes the same
    /// error, after the same time, as a wrong password. Only operators learn that the account is
    /// missing.
    pub async fn check_password(
        &self,
        caller: &Caller,
        account: &ObjectSelector,
        password: ClearTextPassword,
        consistency: ReadConsistency,
    ) -> Result<AtRevision<VisibleObject>, ServiceError> {
        self.wait_until_fresh(caller, consistency).await?;
        let view = self.node.read()?;
        let revision = view.revision()?;
        let found = view.find(account)?;
        if let Err(missing) = &found
            && (self.access.anonymous_can_read() || caller.operator.is_some())
        {
            return Err(ServiceError::rejected(missing.clone(), revision));
        }
        let verifier = match &found {
            Ok(account) if self.may_log_in(account) => view.verifier(&account.id)?,
            Ok(_) | Err(_) => None,
        };
        let visibility = Visibility::all(view.schema());
        drop(view);
        let attempt = LoginAttempt {
            caller,
            named: account,
            account: found.as_ref().ok(),
            passwords: &[&password],
            verifier: verifier.clone(),
            proven: false,
        };
        let fits = self.verify_password(attempt).await?;
        match found {
            Ok(account) if fits => {
                let (id, version) = (account.id, account.password_version.unwrap_or(revision));
                self.check_password_is_enough(
                    caller,
                    &Principal::Account {
                        id,
                        password: version,
                    },
                )?;
                self.record_login(caller, id).await?;
                match self.hash_anew(caller, &account, password, verifier).await {
                    Some(anew) => Ok(anew),
                    None => Ok(AtRevision {
                        value: self.with_references(visibility.show(account))?,
                        revision,
                    }),
                }
            }
            Ok(_) | Err(_) => Err(AccessDenied::WrongPassword.into()),
        }
    }

    /// Whether the account may log in now: it is not disabled, and the current time is within its
    /// period of validity.
    fn may_log_in(&self, account: &DirectoryObject) -> bool {
        account.may_log_in(self.clock.now()) || is_planted(PlantedBug::DisabledLogsIn)
    }

    /// Returns the numbers of failed logins at this server.
    #[must_use]
    pub fn failed_logins(&self) -> FailedLoginCounts {
        self.guard.failed()
    }

    /// Number of passwords that this server is hashing or that wait to be hashed.
    #[must_use]
    pub fn passwords_in_flight(&self) -> usize {
        self.passwords.in_flight()
    }

    /// Authorizes a client to read the directory. Returns a read transaction that is fresh enough,
    /// and the attributes that the client may see.
    async fn authorize_reader(
        &self,
        caller: &Caller,
        consistency: ReadConsistency,
    ) -> Result<(ReadView, Visibility), ServiceError> {
        let login_needed = !self.access.anonymous_can_read() && caller.operator.is_none();
        if login_needed && caller.login.is_none() {
            return Err(AccessDenied::LoginNeeded.into());
        }
        self.wait_until_fresh(caller, consistency).await?;
        if !login_needed {
            let view = self.node.read()?;
            let visibility = Visibility::all(view.schema());
            return Ok((view, visibility));
        }
        let principal = self.authenticate(caller).await?;
        let view = self.node.read()?;
        let visibility = self.visibility(caller, &view, &principal)?;
        Ok((view, visibility))
    }

    /// Waits until this server's copy of the directory is as fresh as the client requested.
    async fn wait_until_fresh(
        &self,
        caller: &Caller,
        consistency: ReadConsistency,
    ) -> Result<(), ServiceError> {
        match consistency {
            ReadConsistency::Linearizable => part("read_barrier", self.read_barrier(caller)).await,
            ReadConsistency::AtLeast(revision) => Ok(self.node.wait_applied(revision).await?),
            ReadConsistency::Stale => Ok(()),
        }
    }

    /// Waits until this server has applied all changes that the cluster acknowledged earlier. Then
    /// checks again whether the client's certificate is revoked, because this server may not have
    /// known of the revocation when it accepted the connection.
    pub async fn read_barrier(&self, caller: &Caller) -> Result<(), ServiceError> {
        if !caller.state_is_current {
            self.node
                .read_barrier_anywhere(caller.if_not_leader)
                .await?;
        }
        let certificate = caller.certificate.as_ref();
        match certificate.is_some_and(|it| self.node.has_revoked(it)) {
            true => Err(AccessDenied::CertificateRevoked.into()),
            false => Ok(()),
        }
    }

    /// Waits like [`read_barrier`](Self::read_barrier) if a leader answers. Without one, the client
    /// reads this server's own state, which may lack acknowledged changes.
    pub async fn read_barrier_if_leader_answers(
        &self,
        caller: &Caller,
    ) -> Result<(), ServiceError> {
        // The barrier would wait for an election, for seconds in each request of a long outage.
        if !self.node.knows_leader(caller.if_not_leader) {
            return Ok(());
        }
        match self.read_barrier(caller).await {
            Err(ServiceError::Unavailable(
                ServerUnavailable::NoQuorum
                | ServerUnavailable::NotLeader { .. }
                | ServerUnavailable::OutcomeUnknown,
            )) => Ok(()),
            passed => passed,
        }
    }

    /// Minimum length of a new password at this server, in characters.
    #[must_use]
    pub fn password_length_min(&self) -> usize {
        self.passwords.length_min()
    }

    /// Returns the account whose password is changed; `None` if there is no such account.
    async fn present_account(
        &self,
        caller: &Caller,
        account: &ObjectSelector,
    ) -> Result<Option<DirectoryObject>, ServiceError> {
        // A follower may not have applied the creation or the renaming of the account yet.
        self.read_barrier(caller).await?;
        Ok(self.node.read()?.find(account)?.ok())
    }

    /// Checks that a new password is hard to guess, and hashes it. In a dry run, returns a placeholder for the hash.
    /// The password is compared with the account's present names, and with those that `edits` give it.
    async fn hash_new(
        &self,
        caller: &Caller,
        password: ClearTextPassword,
        present: Option<&DirectoryObject>,
        edits: &[AttributeEdit],
    ) -> Result<(StoredHash, Option<WeakPasswordReason>), ServiceError> {
        let names = |attribute| -> Vec<&str> {
            let edits = edits.iter().filter(|edit| edit.attribute == attribute);
            let new = edits.flat_map(|edit| edit.action.values());
            let present = present.iter().flat_map(|it| it.values(attribute));
            new.chain(present)
                .filter_map(AttributeValue::as_text)
                .collect()
        };
        let (logins, reals) = (names(LOGIN_NAME), names(REAL_NAME));
        let weakness =
            self.passwords
                .check_strength(&password, &logins, &reals, caller.in_browser)?;
        if caller.dry_run {
            return Ok((self.passwords.placeholder(), weakness));
        }
        let asker = PasswordHashPriority::at(&caller.address);
        let account = logins.join(" ");
        let scope = caller.scope(account.as_bytes());
        Ok((self.passwords.hash(password, asker, scope).await?, weakness))
    }

    /// Proposes a command that changes an object, after [`check_before_proposal`](Self::check_before_proposal).
    /// Returns the changed object, with the attributes that the client may see.
    async fn propose(
        &self,
        caller: &Caller,
        principal: Principal,
        request: Option<RequestId>,
        operation: Operation,
    ) -> Result<AtRevision<VisibleObject>, ServiceError> {
        let executed = self.execute(caller, principal.clone(), request, operation);
        let accepted = executed.await?;
        let object = match (accepted.effect, accepted.object) {
            (_, Some(object)) => object,
            // For a retried request, the server reconstructs the changed object as it was after the
            // request's first execution.
            (Effect::Object(change), None) => self.node.read()?.first_answer(&change)?,
            (Effect::Directory, None) => {
                let why = "the outcome names no object";
                return Err(Fault::new("changing an object", why).into());
            }
        };
        Ok(AtRevision {
            value: self.show_changed(caller, &principal, object)?,
            revision: accepted.revision,
        })
    }

    /// Reduces a changed object to the attributes that the client may see.
    fn show_changed(
        &self,
        caller: &Caller,
        principal: &Principal,
        object: DirectoryObject,
    ) -> Result<VisibleObject, ServiceError> {
        let visibility = match self.sees_all(principal) {
            true => Visibility::all(&self.schema()),
            false => self.visibility(caller, &self.node.read()?, principal)?,
        };
        self.with_references(visibility.show(object))
    }

    /// Adds the login names of accounts that an object refers to, such as a manager. Most objects
    /// refer to no account.
    fn with_references(&self, shown: VisibleObject) -> Result<VisibleObject, ServiceError> {
        if !shown.has_references() {
            return Ok(shown);
        }
        Ok(shown.with_references(&self.node.read()?)?)
    }

    /// Proposes a command with any operation to the Raft cluster. Returns its effect, and the object
    /// that it changed, as [`execute`](Self::execute) does.
    async fn propose_any(
        &self,
        caller: &Caller,
        principal: Principal,
        request: Option<RequestId>,
        operation: Operation,
    ) -> Result<AcceptedCommand, ServiceError> {
        self.check_before_proposal(caller, request).await?;
        self.execute(caller, principal, request, operation).await
    }

    /// Executes a command in the Raft cluster, and writes it to the audit log. In a dry run,
    /// returns the result that the command would have now.
    async fn execute(
        &self,
        caller: &Caller,
        principal: Principal,
        request: Option<RequestId>,
        operation: Operation,
    ) -> Result<AcceptedCommand, ServiceError> {
        if caller.certificate.is_some() && self.node.check_leader().is_err() {
            // The state machine checks the rights of accounts again when it applies a command, but
            // it cannot check operators' certificates. So a follower must know all certificate
            // revocations before it forwards an operator's command.
            self.read_barrier(caller).await?;
        }
        let command = self.command(&caller.address, principal, request, operation);
        let allowed = bare_password::check_command(caller, &self.node, &command);
        if caller.dry_run {
            allowed?;
            self.read_barrier(caller).await?;
            let view = self.node.read()?;
            return AcceptedCommand::of(view.dry_run(&command)?.reply(), view.revision()?);
        }
        let line = self.command_line(&command);
        // The future that proposes the command is boxed, because the state of `execute_audited`
        // would contain it twice.
        let propose = Box::pin(async {
            allowed?;
            self.propose_command(caller.if_not_leader, command).await
        });
        self.execute_audited(line, propose, audit::tell_proposed)
            .await
    }

    /// Proposes a command, at the Raft leader if `if_not_leader` allows that. A rejection is returned as an error.
    async fn propose_command(
        &self,
        if_not_leader: IfNotLeader,
        command: Command,
    ) -> Result<AcceptedCommand, ServiceError> {
        let reply = match if_not_leader {
            IfNotLeader::Forward => self.node.propose_anywhere(command).await?,
            IfNotLeader::Refuse => self.node.propose(command).await?,
        };
        let revision = reply.outcome.revision;
        AcceptedCommand::of(reply, revision)
    }

    /// Proposes a command on behalf of this server, not of a client. Fails unless this server is
    /// the Raft leader.
    async fn propose_own(&self, operation: Operation) -> Result<(), ServiceError> {
        self.node.propose(self.own_command(operation)?).await?;
        Ok(())
    }

    /// Creates a command on behalf of this server, not of a client.
    fn own_command(&self, operation: Operation) -> Result<Command, Fault> {
        let own =
            ClientAddress::parse("127.0.0.1").or_fault("proposing a command of the server")?;
        Ok(self.command(&own, Principal::Unauthenticated, None, operation))
    }

    /// Creates a command with this server's time. Without `request`, the command gets a new request id.
    fn command(
        &self,
        client: &ClientAddress,
        principal: Principal,
        request: Option<RequestId>,
        operation: Operation,
    ) -> Command {
        Command {
            request: request.unwrap_or_else(|| self.new_request_id()),
            time: self.clock.now(),
            client: client.clone(),
            principal,
            operation,
        }
    }

    /// Refuses a write before any expensive work if the Raft leader is unknown or the request id
    /// has expired.
    async fn check_before_proposal(
        &self,
        caller: &Caller,
        request: Option<RequestId>,
    ) -> Result<(), ServiceError> {
        self.node.wait_for_leader(caller.if_not_leader).await?;
        let applied = self.node.applied();
        let judged = match request.map(|request| request.made_at()) {
            Some(RequestEpoch::Revision(seen)) => Retention::STANDARD.check_revision(seen, applied),
            // The expiry of a request id that contains a time cannot be checked without reading the
            // state. The state machine checks it when it applies the command.
            Some(RequestEpoch::Time(_)) | None => Ok(()),
        };
        match judged {
            Err(rejection @ Rejection::RequestExpired { .. }) => {
                Err(ServiceError::rejected(rejection, applied))
            }
            // Errors of a request id other than expiry depend on the command's position in the Raft
            // log, so the state machine detects them when it applies the command.
            Ok(()) | Err(_) => Ok(()),
        }
    }

    fn new_object_id(&self) -> ObjectId {
        let random = self.random_bytes();
        let now = self.clock.now().0;
        ObjectId::new(uuid::Builder::from_unix_timestamp_millis(now, &random).into_uuid())
    }

    fn new_request_id(&self) -> RequestId {
        RequestId::new(self.node.applied(), u64::from_be_bytes(self.random_bytes()))
    }
}

/// Finds the account or group that a request names, or returns the error for the client.
fn find_existing(
    view: &ReadView,
    visibility: &Visibility,
    named: &ObjectSelector,
) -> Result<DirectoryObject, ServiceError> {
    match visibility.find(view, named)? {
        Ok(object) => Ok(object),
        Err(rejection) => Err(ServiceError::rejected(rejection, view.revision()?)),
    }
}

/// Result of a command that the rules accepted.
struct AcceptedCommand {
    effect: Effect,
    /// The changed object. `None` if the request is a retry or the command changed no object.
    object: Option<DirectoryObject>,
    revision: Revision,
}

impl AcceptedCommand {
    /// Converts the state machine's reply to a command into a result or an error for the client.
    /// `revision` is the revision of the state that produced the reply.
    fn of(reply: CommandReply, revision: Revision) -> Result<Self, ServiceError> {
        let effect = reply.outcome.result;
        Ok(Self {
            effect: effect.map_err(|rejection| ServiceError::rejected(rejection, revision))?,
            object: reply.object,
            revision,
        })
    }

    /// Pairs a value for the client with the revision of the command.
    fn answer<T>(&self, value: T) -> AtRevision<T> {
        let revision = self.revision;
        AtRevision { value, revision }
    }
}
