//! The operations, and the three matches in which each has a case: its dispatch to the rule, its
//! preconditions, and its fingerprint. The rules are in the folders of their features.
//!
//! A *verifier* is a password hash. A *grant* is the token of a user's login to an app.

use super::{
    GroupMemberEdits, HashChange, ObjectSelector, RequestFingerprint, TokenSelector,
    fingerprint::RequestFieldHasher,
};
use crate::{
    accounts::account_invitation::InvitationStep,
    apps::{
        assertion::Assertion,
        client::TriedAddress,
        grant::SweepCursor,
        sso::{LoginPageAppearance, SsoConfiguration},
    },
    authentication::{
        factor::{FirstPasskey, Import, ImportedAccount, NewSecondFactor, SecondFactorLogin},
        revocation::{HolderName, HolderRevocation},
        token::{
            NewAdminToken, NewTokenSpec, TokenId, TokenSecretDigest, find_tokens, revokes_itself,
        },
    },
    engine::{
        event::StateChangeEvent,
        execute::{ExecutionError, OperationExecution, RuleResult, check_version, find},
        level::FeatureLevel,
        view::StateView,
    },
    events,
    groups::{
        delegation,
        origins::SourceMembers,
        staged::{StagedChangeCommit, StagedChangeId, StagedChangeStep},
        timed_members::{TemporaryJoin, TimedMembers},
    },
    model::{
        Revision, StoredHash, Time, definition::Definition, edit::AttributeEdit, id::ObjectId,
        name::Username, object::ObjectKind, schema::Schema,
    },
    notifications,
    permissions::Action,
    providers::Step,
    provisioning::{Control, ControlRequest, DoneMark, Recheck, Report},
    site::{certificates::Certificates, settings::SettingChange},
};

/// A change of the directory that a command can ask for.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(
    clippy::large_enum_variant,
    reason = "every login creates a token, so a box would cost an allocation each time"
)]
pub enum Operation {
    /// Creates an account or a group.
    Create {
        /// Id of the new object. A server generated it at random.
        id: ObjectId,
        /// Kind of the new object: user, service or group. The kind of an object never changes.
        kind: ObjectKind,
        /// Attributes of the new object.
        edits: Vec<AttributeEdit>,
        /// Password hash of the new account; `None` creates an account without a password.
        verifier: Option<StoredHash>,
        /// Members of a new group. Accounts have none.
        members: Vec<ObjectSelector>,
    },
    /// Changes attributes, the password or the members of an object: everything, or nothing if a
    /// part is rejected. Attributes that are not named keep their values.
    Change {
        /// The account or group to change.
        target: ObjectSelector,
        /// Reject the change unless the object has this version; `None` accepts any version.
        expected_version: Option<Revision>,
        /// Changes of the object's attributes: either all of them are applied, or none.
        edits: Vec<AttributeEdit>,
        /// Change of the account's password.
        verifier: HashChange,
        /// Change of the group's members. `None` leaves them as they are.
        members: Option<GroupMemberEdits>,
    },
    /// Adds members to a group until a time, or makes their memberships permanent.
    AddTimedMembers(TimedMembers),
    /// Adds and removes group members on behalf of a source, such as an HR file or an LDAP server.
    /// A member leaves the group only if nothing but this source has added it.
    ChangeSourceMembers(SourceMembers),
    /// Adds the caller's own account to a group for a limited time, or ends that membership early.
    Join(TemporaryJoin),
    /// Makes or closes a request for membership.
    Delegation(delegation::Step),
    /// Runs the earliest scheduled task, such as the expiry of a membership, if it is due. Only
    /// servers propose this operation; clients cannot.
    RunDueTask,
    /// Pauses, resumes or otherwise controls provisioning or webhooks for an app.
    ControlTarget(ControlRequest),
    /// Stores the progress of provisioning or webhooks for an app. Only servers propose this
    /// operation; clients cannot.
    ReportDeliveries(Box<Report>),
    /// Lets the leader ask apps whether a user has been deprovisioned. Only servers propose this
    /// operation; clients cannot.
    RecheckTargets(Recheck),
    /// Marks an offboarded user as deprovisioned in an app, or undoes that.
    MarkDone(DoneMark),
    /// Stores a part of a membership change that is too large for one command. These *staged*
    /// members have no effect until `CommitStaged`.
    StageMembers {
        /// The staged change that gets the members. Its first step begins it.
        step: StagedChangeStep,
        /// Accounts to add and to remove. They override those of earlier steps.
        members: GroupMemberEdits,
    },
    /// Creates or changes a group together with its staged members: everything, or nothing if a
    /// part is rejected.
    CommitStaged(StagedChangeCommit),
    /// Cleans up a part of a staged change. If the change is committed, this *settles* some staged
    /// members: they become ordinary stored memberships. Otherwise it abandons the change, and
    /// discards some of them. Only servers propose this operation; clients cannot.
    FinishStaged {
        /// Id of the staged change. It is no error if the change has ended.
        change: StagedChangeId,
    },
    /// Locks an account after too many wrong passwords. Until the lock ends, the account accepts
    /// logins only from addresses with an earlier successful login. Only servers propose this
    /// operation; clients cannot.
    Lock {
        /// The account to lock.
        account: ObjectId,
        /// Time at which the lock of the account ends.
        until: Time,
    },
    /// Deletes an object. It can be restored for a limited time.
    Delete {
        /// The account or group to delete.
        target: ObjectSelector,
        /// Reject the deletion unless the object has this version; `None` accepts any version.
        expected_version: Option<Revision>,
    },
    /// Restores a deleted object.
    Restore {
        /// The deleted object to restore.
        target: ObjectSelector,
    },
    /// Erases the stored data of a deleted object, so that it cannot be restored.
    Purge {
        /// The deleted object to erase.
        target: ObjectSelector,
    },
    /// Ends the reservation of an account's former username early.
    FreeName {
        /// The reserved username to free.
        name: Username,
    },
    /// Undoes an earlier change, unless a later change touched the same values.
    Revert {
        /// Revision of the change to undo.
        revision: Revision,
    },
    /// Changes settings of the directory.
    Configure(Vec<SettingChange>),
    /// Adds an attribute to the schema.
    DefineAttribute {
        /// Definition of the attribute, without its number: the state machine assigns the number
        /// when it applies the command.
        definition: Definition,
    },
    /// Revokes certificates of a server or an admin.
    Revoke(HolderRevocation),
    /// Creates a token for an account.
    CreateToken {
        /// The account that owns the new token.
        account: ObjectSelector,
        /// The token to create: its id, digest, purpose and scope.
        token: NewTokenSpec,
    },
    /// Requests, sends or cancels invitations of accounts.
    Invitations(InvitationStep),
    /// Revokes one token, or all tokens of an account.
    RevokeTokens {
        /// The tokens to revoke: one token, or all of an account.
        tokens: TokenSelector,
    },
    /// Records the time of a token's last use. Only servers propose this operation; clients cannot.
    NoteTokenUse {
        /// Id of the token whose use is recorded.
        token: TokenId,
    },
    /// Records the day of a login with a password. Only servers propose this operation; clients
    /// cannot.
    NoteLogin {
        /// Id of the account that has logged in.
        account: ObjectId,
    },
    /// Deletes the account that was created for a new admin, if nobody has used its link. Only
    /// servers propose this operation; clients cannot.
    DeleteUnusedInvitation {
        /// Id of the account.
        account: ObjectId,
    },
    /// Warns or disables an inactive account, or removes a warning that no longer applies. Only
    /// servers propose this operation; clients cannot.
    HandleInactivity {
        /// Id of the account.
        account: ObjectId,
    },
    /// Rotates the OAuth refresh token of an app. Only servers propose this operation; clients
    /// cannot.
    ReplaceRefreshToken {
        /// Id of the grant: the stored token that the app received when a user logged in to it.
        grant: TokenId,
        /// Digest of the refresh token that the app has presented.
        presented: TokenSecretDigest,
        /// Digest of the new refresh token. That token is derived from the presented one, so that a
        /// retry gets the same token.
        next: TokenSecretDigest,
    },
    /// Records that a device has fetched the tokens of an approved grant. Only servers propose this
    /// operation; clients cannot.
    RedeemGrant {
        /// Id of the grant.
        grant: TokenId,
    },
    /// Revokes a grant at the request of its app. Only servers propose this operation; clients
    /// cannot.
    ReleaseGrant {
        /// Id of the grant.
        grant: TokenId,
    },
    /// Revokes an account's sessions and grants that became invalid through expiry, a change of
    /// groups or new keys, and notifies their apps. Only servers propose this operation; clients
    /// cannot.
    EndStaleLogins {
        /// Id of the account.
        account: ObjectId,
    },
    /// Stores how far the leader has searched for accounts that need `EndStaleLogins`. Only servers
    /// propose this operation; clients cannot.
    NoteSweep(SweepCursor),
    /// Changes nothing. Its outcome records that an admin's request with this fingerprint has
    /// succeeded, for a request that takes several commands or none.
    RecordRequest(RequestFingerprint),
    /// Appends to the event log, or tidies it. Only servers propose this operation; clients cannot.
    Events(events::Step),
    /// Stores what admins are notified of. Only servers propose this operation; clients cannot.
    Notify(Box<notifications::Update>),
    /// Consumes a client assertion whose signature a server has verified. Only servers propose this
    /// operation; clients cannot.
    UseAssertion(Assertion),
    /// Stores an access token for the admin API that a server has signed. Only servers propose this
    /// operation; clients cannot.
    IssueAdminToken(Box<NewAdminToken>),
    /// Replaces the configuration of single sign-on, unless it has changed since it was read. The
    /// `version` field must be the version of the stored configuration, or 0 if there is none.
    ConfigureSso(Box<SsoConfiguration>),
    /// Replaces the cluster's certificates, unless they have changed since `version` was read.
    ConfigureCertificates(Box<Certificates>),
    /// Changes a source of users, or records its sync.
    Source(Box<crate::SourceStep>),
    /// Removes stored back-channel logouts for apps, each identified by its session id and app id.
    /// Only servers propose this operation; clients cannot.
    ForgetBackchannelLogouts(Vec<(TokenId, ObjectId)>),
    /// Begins a session with a second factor that a server has verified.
    LogIn(Box<SecondFactorLogin>),
    /// Counts a wrong one-time code, which may lock the account's codes. Only servers propose this
    /// operation; clients cannot.
    CountWrongCode {
        /// Id of the token that stores the authenticator app.
        factor: TokenId,
    },
    /// Adds second factors to the account of the client's session.
    AddFactors(Vec<NewSecondFactor>),
    /// Consumes the client's password reset link: gives its account a passkey instead of a first
    /// password, and begins a session.
    AddFirstPasskey(Box<FirstPasskey>),
    /// Removes one second factor of an account, or all of them.
    RemoveFactors {
        /// The account that loses second factors.
        account: ObjectSelector,
        /// Id of the token that stores the factor to remove. `None` removes all factors and revokes
        /// the account's sessions.
        factor: Option<TokenId>,
    },
    /// Gives a user the credentials of another identity server.
    Import(Box<Import>),
    /// Changes an identity provider's secret or a link, or handles a login via an identity
    /// provider.
    Provider(Box<Step>),
    /// Records a URL that an app has sent and that was rejected. Only servers propose this
    /// operation; clients cannot.
    NoteRejectedUrl(TriedAddress),
    /// Raises the feature level of the directory: from then on, commands may use the features of
    /// that level.
    RaiseLevel {
        /// The new feature level of the directory. A level below the current one is rejected.
        to: FeatureLevel,
    },
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Checks the client's permissions and computes what the operation changes. The state itself
    /// stays unchanged.
    ///
    /// Where an arm does not call `authorize`, its method checks the permissions, or the operation
    /// is one that only servers propose.
    pub(crate) fn execute(self, operation: &Operation) -> RuleResult<V> {
        let view = self.view;
        match operation {
            Operation::Create {
                id,
                kind,
                edits,
                verifier,
                members,
            } => self.create_object(*id, *kind, edits, verifier.as_ref(), members),
            Operation::Change {
                target,
                expected_version,
                edits,
                verifier,
                members,
            } => self.change_object(
                target,
                *expected_version,
                edits,
                verifier,
                members.as_ref(),
                operation.as_members_only(),
            ),
            Operation::AddTimedMembers(timed) => self.add_timed_members(timed),
            Operation::ChangeSourceMembers(request) => self.change_source_members(request),
            Operation::Join(joining) => self.join(joining),
            Operation::Delegation(step) => self.delegation_step(step),
            Operation::RunDueTask => self.pass_deadline(),
            Operation::ControlTarget(request) => self.control_target(request),
            Operation::ReportDeliveries(report) => self.report_deliveries(report),
            Operation::RecheckTargets(recheck) => self.recheck_targets(recheck),
            Operation::MarkDone(mark) => self.mark_done(mark),
            Operation::StageMembers { step, members } => self.stage_members(step, members),
            Operation::CommitStaged(commit) => self.commit_staged(commit),
            // Finishing a staged change needs no permissions: they were checked when it was
            // committed.
            Operation::FinishStaged { change } => self.finish_staged(*change),
            // Locking an account needs no permissions: the lock follows from wrong passwords, not
            // from a request of the client.
            Operation::Lock { account, until } => self.lock(*account, *until),
            Operation::Delete {
                target,
                expected_version,
            } => {
                let object = find(view, target)?;
                self.authorize(Action::Delete(&object))?;
                check_version(&object, *expected_version)?;
                self.delete(object)
            }
            Operation::Restore { target } => {
                let tombstone = target
                    .find_deleted(view)?
                    .map_err(ExecutionError::Rejected)?;
                self.authorize(Action::Restore(&tombstone.object))?;
                self.restore(tombstone)
            }
            Operation::Purge { target } => {
                self.authorize(Action::Operate)?;
                self.purge(target)
            }
            Operation::FreeName { name } => {
                self.authorize(Action::Operate)?;
                self.free_name(name)
            }
            Operation::Configure(changes) => {
                self.authorize(Action::Operate)?;
                self.configure(changes)
            }
            Operation::Revert { revision } => self.revert(*revision),
            Operation::DefineAttribute { definition } => {
                self.authorize(Action::Operate)?;
                self.define(definition)
            }
            Operation::Revoke(revocation) => {
                self.authorize(Action::Operate)?;
                self.revoke(revocation)
            }
            Operation::CreateToken { account, token } => self.request_token(account, token),
            Operation::Invitations(step) => self.change_invitations(step),
            Operation::RevokeTokens { tokens: selector } => {
                let (account, tokens) = find_tokens(view, selector)?;
                if !revokes_itself(view.level()?, self.principal, selector, &tokens) {
                    self.authorize(Action::RevokeTokens(&account))?;
                }
                self.revoke_tokens(account, &tokens)
            }
            // Storing the use of a token needs no permissions: they were checked for the request
            // that used the token.
            Operation::NoteTokenUse { token } => self.store_token_use(token),
            // Storing a login needs no permissions: the server has verified the password.
            Operation::NoteLogin { account } => self.store_login(*account),
            // Recording a rejected URL needs no permissions: it grants no access.
            Operation::NoteRejectedUrl(tried) => self.list_address(tried),
            Operation::HandleInactivity { account } => self.follow_inactivity(*account),
            Operation::DeleteUnusedInvitation { account } => {
                self.delete_unused_invitation(*account)
            }
            // Rotating a refresh token needs no check of permissions: presenting the token is the
            // authorization.
            Operation::ReplaceRefreshToken {
                grant,
                presented,
                next,
            } => self.replace_refresh_token(grant, presented, next),
            // These two need no permissions: the server has verified the device code, or the token
            // that the app gives up.
            Operation::RedeemGrant { grant } => self.redeem_grant(grant),
            Operation::ReleaseGrant { grant } => self.release_grant(grant),
            Operation::EndStaleLogins { account } => self.end_stale_logins(account),
            Operation::NoteSweep(cursor) => {
                Ok(self.without_record(vec![StateChangeEvent::SweepCursorStored(*cursor)]))
            }
            Operation::RecordRequest(_) => {
                self.check_permissions(Action::Operate)?;
                Ok(self.no_change())
            }
            // The event log is apart from the other state: see `LogUpdate`.
            Operation::Events(_) => Ok(self.no_change()),
            Operation::Notify(update) => self.notify(update),
            Operation::UseAssertion(assertion) => self.use_assertion(*assertion),
            Operation::IssueAdminToken(token) => self.issue_admin_token(token),
            Operation::ConfigureSso(sso) => self.configure_sso(sso),
            Operation::ConfigureCertificates(certificates) => {
                self.configure_certificates(certificates)
            }
            Operation::Source(step) => self.source_step(step),
            Operation::ForgetBackchannelLogouts(notices) => {
                self.forget_backchannel_logouts(notices)
            }
            Operation::LogIn(login) => self.log_in(login),
            Operation::CountWrongCode { factor } => self.count_wrong_code(factor),
            Operation::AddFactors(factors) => self.add_factors(factors),
            Operation::AddFirstPasskey(first) => self.add_first_passkey(first),
            Operation::RemoveFactors { account, factor } => self.remove_factors(account, *factor),
            Operation::Import(import) => self.import(import),
            Operation::Provider(step) => self.provider_step(step),
            Operation::RaiseLevel { to } => {
                self.authorize(Action::Operate)?;
                self.raise_level(*to)
            }
        }
    }
}

impl Operation {
    /// The level that this operation needs, if a server of the previous release cannot execute it.
    pub fn required_level(&self) -> Option<FeatureLevel> {
        self.preconditions().level
    }

    /// What must hold before the rule of this operation runs.
    pub(crate) fn preconditions(&self) -> Preconditions<'_> {
        // Whether the operation uses a feature that the previous release does not have.
        let mut is_new = false;
        let mut new_ids = Vec::new();
        match self {
            Self::Create { id, edits, .. } => {
                is_new = has_new_attribute(edits);
                new_ids.push(NewId::Object(*id));
            }
            Self::Change { edits, .. } => is_new = has_new_attribute(edits),
            Self::CommitStaged(commit) => {
                is_new = commit.fingerprint.is_some() || has_new_attribute(&commit.edits);
                if commit.creates_group {
                    new_ids.push(NewId::Object(commit.step.group));
                }
            }
            Self::AddTimedMembers(timed) => is_new = timed.expires.is_some(),
            Self::CreateToken { token, .. } => {
                is_new = token
                    .grant
                    .as_ref()
                    .is_some_and(|grant| grant.indexes_session);
                new_ids.push(NewId::Login { token, owner: None });
            }
            Self::RevokeTokens { tokens } => {
                is_new = matches!(tokens, TokenSelector::LoginsOfAccount(_));
            }
            Self::IssueAdminToken(token) => {
                is_new = true;
                new_ids.push(NewId::Token(token.id));
            }
            Self::LogIn(login) => {
                new_ids.push(NewId::Login {
                    token: &login.session,
                    // After a login via a provider, the principal is the provider and not the user.
                    owner: login.link.is_some().then_some(login.account),
                });
                new_ids.extend(login.device.iter().map(|token| NewId::Token(token.id)));
            }
            Self::AddFactors(factors) => {
                new_ids.extend(factors.iter().map(|factor| NewId::Token(factor.id)));
            }
            Self::AddFirstPasskey(first) => {
                is_new = has_new_attribute(&first.edits);
                new_ids.extend([first.passkey.id, first.session.id].map(NewId::Token));
            }
            Self::Import(import) => {
                if let ImportedAccount::New { id, .. } = &import.account {
                    new_ids.push(NewId::Object(*id));
                }
                let factors = import.credentials.factors.iter();
                new_ids.extend(factors.map(|factor| NewId::Token(factor.id)));
            }
            Self::Provider(step) => match &**step {
                Step::SetSecret { token, issuer, .. } => {
                    is_new = issuer.is_some();
                    new_ids.push(NewId::Token(*token));
                }
                Step::Create { id, .. } => new_ids.push(NewId::Object(*id)),
                Step::LogIn {
                    account, session, ..
                } => new_ids.push(NewId::Login {
                    token: session,
                    owner: Some(*account),
                }),
                Step::Link(_)
                | Step::Adopt { .. }
                | Step::Follow { .. }
                | Step::Unlink { .. }
                | Step::Revoke(_) => {}
            },
            Self::Source(step) => {
                is_new = matches!(**step, crate::SourceStep::Create(_))
                    || step.expected_version().is_some()
                    || step.ignores_attributes();
            }
            Self::ControlTarget(request) => is_new = request.destination.is_some(),
            Self::Configure(changes) => {
                let mut levels = changes.iter().map(|change| change.setting().level());
                is_new = levels.any(|level| level > FeatureLevel::OLDEST_SERVED);
            }
            Self::ReportDeliveries(report) => is_new = !report.progress.subscriptions.is_empty(),
            Self::RecordRequest(_) | Self::Events(_) | Self::Notify(_) => is_new = true,
            Self::StageMembers { .. }
            | Self::FinishStaged { .. }
            | Self::Delete { .. }
            | Self::Restore { .. }
            | Self::Purge { .. }
            | Self::FreeName { .. }
            | Self::Revert { .. }
            | Self::Lock { .. }
            | Self::DefineAttribute { .. }
            | Self::Invitations(_)
            | Self::Delegation(_)
            | Self::ChangeSourceMembers(_)
            | Self::Join(_)
            | Self::RunDueTask
            | Self::RecheckTargets(_)
            | Self::MarkDone(_)
            | Self::Revoke(_)
            | Self::RaiseLevel { .. }
            | Self::UseAssertion(_)
            | Self::RedeemGrant { .. }
            | Self::ReleaseGrant { .. }
            | Self::EndStaleLogins { .. }
            | Self::NoteSweep(_)
            | Self::CountWrongCode { .. }
            | Self::RemoveFactors { .. }
            | Self::ReplaceRefreshToken { .. }
            | Self::ForgetBackchannelLogouts(_)
            | Self::ConfigureSso(_)
            | Self::ConfigureCertificates(_)
            | Self::DeleteUnusedInvitation { .. }
            | Self::HandleInactivity { .. }
            | Self::NoteRejectedUrl(_)
            | Self::NoteLogin { .. }
            | Self::NoteTokenUse { .. } => {}
        }
        Preconditions {
            level: is_new.then_some(FeatureLevel::SUPPORTED),
            new_ids,
        }
    }

    /// The [fingerprint](super::Command::fingerprint) of a command with this operation.
    pub fn fingerprint(&self) -> RequestFingerprint {
        let mut hash = RequestFieldHasher::new();
        // A change of members alone was once an operation of its own, and keeps its tag.
        if let Some(change) = self.as_members_only() {
            hash.tag(4).selector(change.group);
            hash.version(change.expected_version)
                .members(change.members);
            return hash.finish();
        }
        // The first tag identifies the operation. A new operation takes an unused number.
        match self {
            Operation::Create {
                id: _,
                kind,
                edits,
                verifier,
                members,
            } => {
                hash.tag(1).tag(kind.byte()).edits(edits);
                hash.flag(verifier.is_some());
                // An empty list adds nothing, not even its length. Stored fingerprints depend on
                // that.
                if !members.is_empty() {
                    hash.selectors(members);
                }
                &mut hash
            }
            Operation::Change {
                target,
                expected_version,
                edits,
                verifier,
                members,
            } => {
                hash.tag(2).selector(target).version(*expected_version);
                hash.edits(edits).tag(match verifier {
                    HashChange::Keep => 0,
                    HashChange::Set(_) => 1,
                    HashChange::Remove => 2,
                    HashChange::Rehash(_) => 3,
                });
                hash.each(members, RequestFieldHasher::members)
            }
            Operation::StageMembers { step, members } => {
                hash.tag(27).staged_step(step).members(members)
            }
            Operation::CommitStaged(commit) => {
                if let Some(fingerprint) = commit.fingerprint {
                    return fingerprint;
                }
                hash.tag(28)
                    .staged_step(&commit.step)
                    .flag(commit.creates_group);
                hash.version(commit.expected_version).edits(&commit.edits);
                hash.members(&commit.subgroups)
            }
            Operation::FinishStaged { change } => hash.tag(29).number(change.0),
            Operation::Lock { account, until } => {
                let account = ObjectSelector::AccountId(*account);
                hash.tag(14).selector(&account).number(until.0)
            }
            Operation::Delete {
                target,
                expected_version,
            } => hash.tag(3).selector(target).version(*expected_version),
            Operation::Configure(changes) => hash.tag(6).list(changes, |hash, change| {
                hash.text(change.setting().as_str())
                    .optional_number(change.value())
            }),
            Operation::Restore { target } => hash.tag(7).selector(target),
            Operation::Purge { target } => hash.tag(8).selector(target),
            Operation::FreeName { name } => hash.tag(9).text(name.as_str()),
            Operation::Revert { revision } => hash.tag(11).number(revision.0),
            Operation::DefineAttribute { definition } => {
                hash.tag(5).properties(&definition.properties())
            }
            Operation::Revoke(HolderRevocation {
                holder,
                issued_until,
            }) => {
                hash.tag(13).tag(match holder {
                    HolderName::Server(_) => 0,
                    HolderName::Admin(_) => 1,
                });
                hash.text(holder.name().as_str()).number(issued_until.0)
            }
            Operation::CreateToken { account, token } => {
                hash.tag(15).selector(account).token(token)
            }
            Operation::Invitations(step) => hash.tag(40).invitations(step),
            Operation::RevokeTokens { tokens } => match tokens {
                TokenSelector::Id(id) => hash.tag(16).tag(1).bytes(id.as_bytes()),
                TokenSelector::AllOfAccount(account) => hash.tag(16).tag(2).selector(account),
                TokenSelector::LoginsOfAccount(account) => hash.tag(16).tag(3).selector(account),
            },
            Operation::NoteTokenUse { token } => hash.tag(17).bytes(token.as_bytes()),
            Operation::NoteRejectedUrl(tried) => hash
                .tag(52)
                .bytes(tried.app.as_bytes())
                .number(tried.kind.tried_attribute().0.into())
                .bytes(tried.address.as_bytes()),
            Operation::NoteLogin { account } => hash.tag(25).bytes(account.as_bytes()),
            Operation::DeleteUnusedInvitation { account } => hash.tag(26).bytes(account.as_bytes()),
            Operation::HandleInactivity { account } => hash.tag(54).bytes(account.as_bytes()),
            Operation::ReplaceRefreshToken {
                grant,
                presented,
                next,
            } => {
                hash.tag(18).bytes(grant.as_bytes());
                hash.bytes(presented.as_bytes()).bytes(next.as_bytes())
            }
            Operation::RedeemGrant { grant } => hash.tag(30).bytes(grant.as_bytes()),
            Operation::ReleaseGrant { grant } => hash.tag(31).bytes(grant.as_bytes()),
            Operation::EndStaleLogins { account } => hash.tag(32).bytes(account.as_bytes()),
            // The digest covers all claims of the token.
            Operation::IssueAdminToken(token) => hash.tag(70).bytes(token.digest.as_bytes()),
            Operation::UseAssertion(assertion) => hash
                .tag(33)
                .bytes(assertion.id.as_bytes())
                .number(assertion.expires.0),
            // The fingerprint omits the signing keys, because a server generates new ones for a
            // retry. Clients give this command no request id, so the parts of feature level 14 are
            // left out too.
            Operation::ConfigureSso(sso) => {
                let LoginPageAppearance {
                    name,
                    color,
                    logo,
                    dark_logo: _,
                    texts: _,
                    app_icons,
                } = &sso.appearance;
                hash.tag(19).text(&sso.issuer).text(name).text(color);
                hash.length(logo.len()).bytes(logo).number(sso.version.0);
                hash.each(app_icons, |hash, (app, icon)| {
                    hash.bytes(app.as_bytes()).length(icon.len()).bytes(icon)
                })
            }
            // The version is enough, because clients give this command no request id to retry with.
            Operation::ConfigureCertificates(certificates) => {
                hash.tag(55).number(certificates.version.0)
            }
            Operation::ForgetBackchannelLogouts(notices) => {
                hash.tag(20).each(notices, |hash, (session, app)| {
                    hash.bytes(session.as_bytes()).bytes(app.as_bytes())
                })
            }
            // The session's digest is part of the fingerprint, so that a second login with the same
            // code is never a retry.
            Operation::LogIn(login) => {
                hash.tag(21).bytes(login.proof.token.as_bytes());
                hash.bytes(login.session.digest.as_bytes())
            }
            Operation::CountWrongCode { factor } => hash.tag(22).bytes(factor.as_bytes()),
            Operation::AddFactors(factors) => hash
                .tag(23)
                .each(factors, |hash, factor| hash.bytes(factor.digest.as_bytes())),
            Operation::AddFirstPasskey(first) => {
                hash.tag(34).bytes(first.passkey.digest.as_bytes());
                hash.bytes(first.session.digest.as_bytes())
                    .edits(&first.edits)
            }
            Operation::RemoveFactors { account, factor } => {
                hash.tag(24).selector(account);
                hash.each(factor, |hash, id| hash.bytes(id.as_bytes()))
            }
            Operation::AddTimedMembers(addition) => {
                hash.tag(41)
                    .selector(&addition.group)
                    .version(addition.expected_version);
                hash.selectors(&addition.members)
                    .optional_number(addition.duration_ms)
                    .text(&addition.reason)
                    .each(addition.expires, |hash, expires| hash.number(expires.0))
            }
            Operation::ChangeSourceMembers(request) => {
                hash.tag(56)
                    .selector(&request.group)
                    .version(request.expected_version);
                hash.selectors(&request.members.add)
                    .selectors(&request.members.remove)
                    .text(&request.source)
            }
            // The name is enough: a server chooses the request ids of these commands, and never
            // reuses one.
            Operation::Source(step) => hash.tag(57).text(step.name()),
            Operation::Join(join) => {
                hash.tag(42).bytes(join.group.as_bytes());
                hash.number(join.duration_ms).text(&join.reason)
            }
            Operation::Delegation(step) => hash.tag(53).delegation_step(step),
            Operation::NoteSweep(cursor) => hash
                .tag(49)
                .number(cursor.revision.0)
                .number(cursor.passes.into())
                .number(cursor.last_pass_end.0)
                .bytes(cursor.account.as_bytes()),
            Operation::RecordRequest(fingerprint) => hash.tag(58).bytes(fingerprint.as_bytes()),
            // Only servers make these requests, and they never reuse an id.
            Operation::Events(_) => hash.tag(72),
            Operation::Notify(update) => hash.tag(71).number(update.state.version.0),
            Operation::RunDueTask => hash.tag(43),
            // The destination is left out, because a retry may have one only after an upgrade.
            Operation::ControlTarget(control) => {
                hash.tag(44)
                    .selector(&control.app)
                    .text(control.protocol.as_str());
                match control.control {
                    Control::Pause => hash.tag(1),
                    Control::Resume => hash.tag(2),
                    Control::Compare => hash.tag(3),
                    Control::Approve(count) => hash.tag(4).number(count),
                    Control::Rewind(to) => hash.tag(5).number(to.0),
                    // The secret is left out, because a server encrypts it anew for each retry.
                    Control::SetSecret(_) => hash.tag(6),
                    Control::SetHeader(_) => hash.tag(7),
                }
            }
            Operation::ReportDeliveries(report) => hash.tag(45).number(report.base_revision.0),
            Operation::RecheckTargets(recheck) => hash.tag(50).bytes(recheck.account.as_bytes()),
            Operation::MarkDone(mark) => hash
                .tag(51)
                .bytes(mark.account.as_bytes())
                .bytes(mark.app.as_bytes())
                .flag(mark.is_done),
            Operation::Import(import) => {
                match &import.account {
                    ImportedAccount::New {
                        edits, verifier, ..
                    } => hash.tag(47).edits(edits).flag(verifier.is_some()),
                    ImportedAccount::Existing(account) => hash.tag(48).selector(account),
                };
                hash.each(&import.credentials.factors, |hash, factor| {
                    hash.bytes(factor.digest.as_bytes())
                })
                .each(&import.credentials.links, |hash, link| {
                    hash.text(&link.key())
                })
                .each(&import.credentials.unlinked, |hash, provider| {
                    hash.bytes(provider.as_bytes())
                })
            }
            Operation::Provider(step) => hash.tag(46).provider_step(step),
            Operation::RaiseLevel { to } => hash.tag(12).bytes(to.0.to_be_bytes()),
        };
        hash.finish()
    }
}

/// What must hold before the rule of an operation runs.
pub(crate) struct Preconditions<'a> {
    /// The feature level that the directory must have, if it is above that of the previous release.
    pub(crate) level: Option<FeatureLevel>,
    /// Ids that must not be in use.
    pub(crate) new_ids: Vec<NewId<'a>>,
}

/// A random id that an operation gives to a new object or token.
pub(crate) enum NewId<'a> {
    Object(ObjectId),
    Token(TokenId),
    /// A token that may reuse the id of a session of its owner, and then continues that session.
    Login {
        token: &'a NewTokenSpec,
        /// `None` for the client's own account.
        owner: Option<ObjectId>,
    },
}

/// Whether an edit names a built-in attribute that the previous release does not know.
fn has_new_attribute(edits: &[AttributeEdit]) -> bool {
    edits
        .iter()
        .filter_map(|edit| Schema::builtin().by_number(edit.attribute))
        .any(|attribute| attribute.level > FeatureLevel::OLDEST_SERVED)
}
