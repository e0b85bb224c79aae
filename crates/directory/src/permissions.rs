//! Permissions of clients. Groups grant roles to their members, and roles grant permissions. The
//! check uses the groups and roles in the state to which a command is applied, so a revoked
//! permission has no effect on later commands.
//!
//! An object is *privileged* if it is a group with a role, or a member of one, directly or through
//! other groups. So are the groups that may join a privileged one, their members, and its
//! [owners](crate::groups::delegation). All other objects are *ordinary*.
//!
//! In the code, the admin role is [`Role::Operator`]. The *owner* of an account, unlike that of a
//! group, is the account itself. A directory is *open* if the server's configuration has
//! `access = "open"`.
//!
//! | | admin | user manager | help desk | the account itself | anyone |
//! | --- | --- | --- | --- | --- | --- |
//! | create an account | yes | yes | | | in an open directory |
//! | create a group | yes | yes | | | |
//! | attributes that the owner changes | yes | of ordinary accounts | | yes | of ordinary accounts without a password |
//! | attributes that managers change | yes | of ordinary objects | | | |
//! | attributes that admins change | yes | | | | |
//! | a password: set, or a link to set it | yes | of ordinary accounts | of ordinary accounts | yes | of ordinary accounts without one |
//! | invite, cancel an invitation | yes | ordinary accounts | ordinary accounts | | |
//! | a password: remove | yes | of ordinary accounts | | yes | |
//! | delete | yes | ordinary objects | | in an open directory | ordinary accounts without a password |
//! | restore what was deleted | yes | what was ordinary | | | what was an ordinary account without a password |
//! | erase what was deleted, free a name | yes | | | | |
//! | members of a group | yes | of ordinary groups | | | |
//! | a token: create | yes | of ordinary services | | yes | |
//! | a client secret: create | yes | | | | |
//! | tokens: revoke | yes | of ordinary accounts | of ordinary accounts | yes | |
//! | second factors: add | | | | in a browser | |
//! | second factors: remove | yes | of ordinary accounts | of ordinary accounts | in a browser | |
//! | read changes | yes | yes | | of itself | |
//! | change the cluster | yes | | | | |
//!
//! A user manager that provisioned a user via SCIM also adds and lifts its own [hold](crate::Hold)
//! if the user is privileged.
//!
//! An auditor reads changes as a user manager does, and has no other permission in this table.
//!
//! An account with a second factor or a link to a provider counts as having a password. One with a
//! second factor cannot delete itself. Links are removed like second factors.
//!
//! Only admins give a first password or a token to an account that is
//! [bound](crate::providers::bound_to) to a provider.
//!
//! In the column "anyone", an account is always a user: unauthenticated clients can neither create
//! nor change services.
//!
//! Only admins change the username of a privileged account, although its owner can change other
//! attributes of that kind.
//!
//! The state does not say whether the directory is open, so these rules assume that it is. In a
//! closed directory, the server itself denies what needs an open one, and all of the last column.
//!
//! A client with a token has the permissions of the token's account, as far as the token's scope
//! allows. An API token created without MFA has no roles. No token can change the password of its
//! own account, give it another token or delete it, because that would prolong the token's access.
//! As an exception, a user without a password can set one, and create tokens, in a session that has
//! just started. An admin's API token or access token can create API tokens and client secrets for
//! other service accounts; no other token creates any.

mod admins;
mod by_token;
mod joining;
pub(crate) mod privacy;
mod vouching;

use std::{collections::BTreeSet, fmt};

pub(crate) use admins::has_permanent_admin;
use by_token::check_token;
pub use by_token::check_write_scope;
pub use joining::is_privileged;
use strum::IntoStaticStr;
pub use vouching::is_held_by_stranger;
pub(crate) use vouching::vouched_after;

use self::privacy::VisibleAttributes;
use crate::{
    accounts::holds::is_own_hold,
    apps::app::{is_api, is_app},
    authentication::{
        factor::{has_credential, has_second_factor},
        token::TokenPurpose,
    },
    engine::{
        command::{HashChange, Principal},
        execute::{ExecutionError, reject, reject_violation},
        rejection::Rejection,
        view::ObjectView,
    },
    groups::members::{DirectoryLimit, all_groups_of},
    model::{
        Time,
        edit::AttributeEdit,
        id::ObjectId,
        object::{DirectoryObject, ObjectKind, SchemaViolation, SearchKey},
        schema::{AttributeLabel, CLIENT_ALIAS, LOGIN_NAME, MAIL, ROLE, Schema, WriteAccess},
    },
    providers::{check_new_credential, is_provider},
    provisioning::has_provisioning_target,
    site::settings::DirectorySetting,
};

/// A role that a group grants to its members, including members of nested groups.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Role {
    /// The role whose members can read attributes with the `read_by` value `staff`.
    Reader,
    /// The role whose members can also read the history, logins and reports about access. It
    /// changes nothing.
    Auditor,
    /// The role whose members can set the passwords of accounts that have no role.
    HelpDesk,
    /// The role whose members can create, change and delete accounts and groups that have no role.
    UserManager,
    /// The admin role, whose members can do every operation, including changes of the cluster.
    Operator,
}

impl Role {
    /// All roles that a group can grant.
    pub const ALL: [Self; 5] = [
        Self::Reader,
        Self::Auditor,
        Self::HelpDesk,
        Self::UserManager,
        Self::Operator,
    ];

    /// Whether this role has all permissions of another. The variants are in ascending order of
    /// permissions, except that the help desk cannot read all that an auditor can.
    pub fn includes(self, other: Self) -> bool {
        self >= other && (self, other) != (Self::HelpDesk, Self::Auditor)
    }

    /// Name of the role, as the attribute `role` contains it.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// The name under which people see the role. Input accepts it too.
    pub fn standard_name(self) -> &'static str {
        if self == Self::Operator {
            "admin"
        } else {
            self.as_str()
        }
    }

    /// The role with this name, as the attribute `role` contains it; `None` if no role has the
    /// name.
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|role| role.as_str() == text)
    }
}

/// Formats all roles that include the permissions of this role, such as `user managers and admins`.
impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Reader => "accounts with a role",
            Self::Auditor => "auditors, user managers and admins",
            Self::HelpDesk => "the help desk, user managers and admins",
            Self::UserManager => "user managers and admins",
            Self::Operator => "admins",
        })
    }
}

/// An operation for which the client's permissions are checked.
#[derive(Debug, Clone, Copy)]
pub enum Action<'a> {
    /// Creating an object of this kind with these attributes.
    Create(ObjectKind, &'a [AttributeEdit]),
    /// Changing attributes or the password of this account or group.
    Change(&'a DirectoryObject, &'a [AttributeEdit], PasswordAction),
    /// Deleting this account or group.
    Delete(&'a DirectoryObject),
    /// Restoring this deleted account or group.
    Restore(&'a DirectoryObject),
    /// Changing the members of this group.
    ChangeMembers(&'a DirectoryObject),
    /// Creating a token with this purpose for this account.
    CreateToken(&'a DirectoryObject, TokenPurpose),
    /// Revoking tokens of this account.
    RevokeTokens(&'a DirectoryObject),
    /// Removing second factors of this account, or adding some to the client's own account.
    ChangeFactors(&'a DirectoryObject),
    /// Reading the history of the object with this id, or of all objects if it is `None`.
    ReadHistory(Option<ObjectId>),
    /// Reading the current access of one account, and the reasons why access is denied.
    ExplainAccess,
    /// Requesting or cancelling invitations. Each account also needs permission to create a
    /// password reset link for it.
    Invite,
    /// Reading the invitations of all accounts.
    ReadInvitations,
    /// Reading the settings and the status that only admins see. These include no secrets.
    ReadConfiguration,
    /// Changing the cluster, or reading its internal state.
    Operate,
}

/// How an operation changes the password of an account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PasswordAction {
    /// The operation does not change the password.
    Keep,
    /// The operation sets a new password.
    Set,
    /// The operation removes the password.
    Remove,
}

impl From<&HashChange> for PasswordAction {
    fn from(change: &HashChange) -> Self {
        match change {
            HashChange::Keep => Self::Keep,
            HashChange::Set(_) | HashChange::Rehash(_) => Self::Set,
            HashChange::Remove => Self::Remove,
        }
    }
}

/// Checks whether `principal` is permitted to perform `action` in the current state. `now` is the
/// time on the directory's clock. The outer error means that the state could not be read; the inner
/// error is the rejection.
pub fn authorize<O: ObjectView>(
    objects: &O,
    now: Time,
    principal: &Principal,
    action: Action<'_>,
) -> Result<Result<(), Rejection>, O::Error> {
    match check_permissions(objects, now, principal, action) {
        Ok(()) => Ok(Ok(())),
        Err(ExecutionError::Rejected(rejection)) => Ok(Err(rejection)),
        Err(ExecutionError::ReadFailed(error)) => Err(error),
    }
}

/// The roles of an object: those that the groups which contain it grant, directly or through other
/// groups, and for a group also those that it grants itself.
///
/// A user manager can add an account to very many groups, which must not make every request of that
/// account slow. So for members of many groups, the search starts from the groups with roles and
/// follows their nested groups. Only admins create groups with roles, so there are few.
pub fn roles_of<O: ObjectView>(objects: &O, id: &ObjectId) -> Result<BTreeSet<Role>, O::Error> {
    let groups = match groups_within_limit(objects, id) {
        Ok(groups) => groups,
        Err(GroupSearchError::TooMany) => return roles_top_down(objects, id),
        Err(GroupSearchError::Unreadable(error)) => return Err(error),
    };
    let mut roles = BTreeSet::new();
    for id in std::iter::once(*id).chain(groups) {
        let object = objects.object(&id)?;
        roles.extend(object.iter().flat_map(own_roles));
    }
    Ok(roles)
}

/// The roles that a client may use: those of its account, or none if it presents an API token that
/// was created without MFA.
pub fn roles_in_use<O: ObjectView>(
    objects: &O,
    principal: &Principal,
) -> Result<BTreeSet<Role>, O::Error> {
    let Some(account) = principal.account() else {
        return Ok(BTreeSet::new());
    };
    let mut roles = roles_of(objects, &account)?;
    if !roles.is_empty()
        && let Some(token) = principal.token(objects)?
        && token.is_password_only()
    {
        roles.clear();
    }
    Ok(roles)
}

/// Whether an account has any role. This runs on every login, so the search starts from the groups
/// with roles, not from the account's groups.
pub(crate) fn has_role<O: ObjectView>(objects: &O, account: &ObjectId) -> Result<bool, O::Error> {
    let groups = groups_with_roles(objects)?;
    Ok(!groups.is_empty() && is_member_of_any(objects, account, groups)?)
}

/// The groups that grant this role themselves.
pub fn groups_with_role<O: ObjectView>(objects: &O, role: Role) -> Result<Vec<ObjectId>, O::Error> {
    objects.indexed(&SearchKey::for_text(ROLE, role.as_str()))
}

/// The groups that grant any role themselves. May contain duplicates.
fn groups_with_roles<O: ObjectView>(objects: &O) -> Result<Vec<ObjectId>, O::Error> {
    let mut groups = Vec::new();
    for role in Role::ALL {
        groups.extend(groups_with_role(objects, role)?);
    }
    Ok(groups)
}

/// Reason why the search for the groups of an object ended early.
enum GroupSearchError<E> {
    Unreadable(E),
    TooMany,
}

/// All groups that contain an object, or an error if there are more than
/// [`DirectoryLimit::GroupsOfOne`].
fn groups_within_limit<O: ObjectView>(
    objects: &O,
    id: &ObjectId,
) -> Result<Vec<ObjectId>, GroupSearchError<O::Error>> {
    let mut groups_read = 0;
    all_groups_of(id, |id| {
        let groups = objects
            .groups_of(id)
            .map_err(GroupSearchError::Unreadable)?;
        groups_read += groups.len();
        if groups_read <= DirectoryLimit::GroupsOfOne.max() {
            Ok(groups)
        } else {
            Err(GroupSearchError::TooMany)
        }
    })
}

/// Like [`roles_of`], but searches down from the groups with roles.
fn roles_top_down<O: ObjectView>(objects: &O, id: &ObjectId) -> Result<BTreeSet<Role>, O::Error> {
    let self_and_groups: BTreeSet<_> = objects.groups_of(id)?.into_iter().chain([*id]).collect();
    let mut roles = BTreeSet::new();
    for role in Role::ALL {
        if reaches_any(objects, groups_with_role(objects, role)?, &self_and_groups)? {
            roles.insert(role);
        }
    }
    Ok(roles)
}

/// Whether an object is a member of one of these groups, directly or through other groups. The
/// search starts from the given groups, because the object may be in very many groups.
pub(crate) fn is_member_of_any<O: ObjectView>(
    objects: &O,
    member: &ObjectId,
    groups: Vec<ObjectId>,
) -> Result<bool, O::Error> {
    let direct = objects.groups_of(member)?.into_iter().collect();
    reaches_any(objects, groups, &direct)
}

/// Whether one of the objects in `targets` is among these groups and the groups nested in them.
fn reaches_any<O: ObjectView>(
    objects: &O,
    mut groups: Vec<ObjectId>,
    targets: &BTreeSet<ObjectId>,
) -> Result<bool, O::Error> {
    let mut visited: BTreeSet<_> = groups.iter().copied().collect();
    while let Some(group) = groups.pop() {
        if targets.contains(&group) {
            return Ok(true);
        }
        let nested = objects.nested_groups(&group)?.into_iter();
        groups.extend(nested.filter(|group| visited.insert(*group)));
    }
    Ok(false)
}

/// The roles that a group grants itself, without those of the groups that contain it.
pub(crate) fn own_roles(group: &DirectoryObject) -> impl Iterator<Item = Role> {
    group.texts(ROLE).filter_map(Role::parse)
}

/// Like [`authorize`], but returns both kinds of errors in one type, so that `?` works.
pub(crate) fn check_permissions<O: ObjectView>(
    objects: &O,
    now: Time,
    principal: &Principal,
    action: Action<'_>,
) -> Result<(), ExecutionError<O::Error>> {
    if let Principal::Token { id, account } = principal {
        check_token(objects, now, id, account, action)?;
    }
    check_roles(objects, now, principal, action)?;
    check_new_credential(objects, principal, action)
}

/// Checks the table at the top of this module. The client's token must already be checked.
fn check_roles<O: ObjectView>(
    objects: &O,
    now: Time,
    principal: &Principal,
    action: Action<'_>,
) -> Result<(), ExecutionError<O::Error>> {
    let caller = Caller::resolve(objects, now, principal)?;
    let level_on = |target| caller.level(objects, target);
    let schema = objects.schema();
    match action {
        Action::Create(_, edits) if caller.has(Role::UserManager) => {
            check_edits(schema, caller.level_on_new_objects(), edits)
        }
        // A server proposes the creation of an account by an unauthenticated client only if its
        // configuration has `access = "open"`.
        Action::Create(ObjectKind::User, edits) if caller == Caller::Anyone => {
            check_edits(schema, AccessLevel::Owner, edits)
        }
        Action::Create(..) => Err(role_needed(Role::UserManager)),
        Action::Change(target, edits, password) => {
            check_change(objects, principal, &caller, target, edits, password)
        }
        // The password alone must not be enough to delete an account with MFA.
        Action::Delete(target)
            if has_second_factor(target) && principal.account() == Some(target.id) =>
        {
            Err(role_needed(Role::UserManager))
        }
        // For a group, only user managers and admins reach this level. `AccessLevel::Owner` has
        // nothing to do with the owners of a group.
        Action::Delete(target) | Action::ChangeMembers(target) => {
            if level_on(target)? >= AccessLevel::Owner {
                return Ok(());
            }
            Err(denial(objects, &caller, target, Role::UserManager)?)
        }
        Action::CreateToken(target, purpose) => {
            check_create_token(objects, now, principal, &caller, target, purpose)
        }
        Action::RevokeTokens(target) | Action::ChangeFactors(target) => {
            // `Anyone` has the owner's level on a user without credentials, which must not extend
            // to tokens and second factors.
            if caller != Caller::Anyone && level_on(target)? >= AccessLevel::Password {
                return Ok(());
            }
            Err(denial(objects, &caller, target, Role::HelpDesk)?)
        }
        Action::Restore(deleted) => check_restore(objects, &caller, deleted),
        Action::ReadHistory(target) => {
            let reads_all = caller.has(Role::UserManager) || caller.has(Role::Auditor);
            let reads_own = target.is_some_and(|id| caller.is(&id));
            allow_if(reads_all || reads_own, Role::UserManager)
        }
        Action::ExplainAccess => {
            let roles = [Role::UserManager, Role::Auditor, Role::HelpDesk];
            allow_if(roles.iter().any(|role| caller.has(*role)), Role::HelpDesk)
        }
        Action::Invite | Action::ReadInvitations => {
            let may_invite = caller.has(Role::HelpDesk) || caller.has(Role::UserManager);
            allow_if(may_invite, Role::HelpDesk)
        }
        Action::ReadConfiguration | Action::Operate => {
            allow_if(caller.has(Role::Operator), Role::Operator)
        }
    }
}

/// Checks [`Action::Restore`], which needs the same access level as a deletion.
fn check_restore<O: ObjectView>(
    objects: &O,
    caller: &Caller,
    deleted: &DirectoryObject,
) -> Result<(), ExecutionError<O::Error>> {
    let privileged = was_privileged(objects, deleted)?;
    let level = caller.level_with::<O::Error>(deleted, || Ok(privileged))?;
    if level >= AccessLevel::Owner {
        Ok(())
    } else if privileged && caller.may_learn_roles(objects)? {
        Err(role_needed(Role::Operator))
    } else {
        Err(role_needed(Role::UserManager))
    }
}

/// Checks [`Action::Change`]. `caller` is `principal` with its roles.
fn check_change<O: ObjectView>(
    objects: &O,
    principal: &Principal,
    caller: &Caller,
    target: &DirectoryObject,
    edits: &[AttributeEdit],
    password: PasswordAction,
) -> Result<(), ExecutionError<O::Error>> {
    let schema = objects.schema();
    // A SCIM client may add or lift its own hold, which disables a user that it
    // provisioned, even if the user is privileged.
    if password == PasswordAction::Keep
        && caller.has(Role::UserManager)
        && let Some(client) = principal.account()
        && is_own_hold(objects, &client, target, edits)?
    {
        return Ok(());
    }
    let level = caller.level(objects, target)?;
    let required_level = match password {
        PasswordAction::Set => AccessLevel::Password,
        // Any access to the object is enough here, because `check_edits` checks the right to
        // change each attribute.
        PasswordAction::Keep if !edits.is_empty() => AccessLevel::Password,
        PasswordAction::Keep | PasswordAction::Remove => AccessLevel::Owner,
    };
    if level < required_level {
        return Err(denial(objects, caller, target, Role::UserManager)?);
    }
    let is_rename = edits.iter().any(|edit| edit.attribute == LOGIN_NAME);
    // Only admins rename a privileged account. Besides them, only the account itself gets this far,
    // with the owner's level.
    if level == AccessLevel::Owner && is_rename && is_privileged(objects, &target.id)? {
        return Err(role_needed_for(schema.name(LOGIN_NAME), Role::Operator));
    }
    // Groups grant scopes and roles by service name. If clients identify a service by a URL
    // or an alias, it would keep working after taking another service's name, and would get
    // that service's grants.
    let has_other_name = is_api(target) || target.has(CLIENT_ALIAS);
    if level < AccessLevel::Admin && is_rename && has_other_name {
        return Err(role_needed_for(schema.name(LOGIN_NAME), Role::Operator));
    }
    check_edits(schema, level, edits)
}

/// Checks [`Action::CreateToken`]. `caller` is `principal` with its roles.
/// [`TokenPurpose::Program`] is an API token, and [`TokenPurpose::Grant`] a login to an app.
fn check_create_token<O: ObjectView>(
    objects: &O,
    now: Time,
    principal: &Principal,
    caller: &Caller,
    target: &DirectoryObject,
    purpose: TokenPurpose,
) -> Result<(), ExecutionError<O::Error>> {
    let is_own_account = principal.account() == Some(target.id);
    match purpose {
        // An unauthenticated client may request a password reset link, but never sees it: a
        // server sends the link to the account's email address.
        TokenPurpose::PasswordLink
            if *caller == Caller::Anyone && target.kind == ObjectKind::User && target.has(MAIL) =>
        {
            allow_if(!is_privileged(objects, &target.id)?, Role::Operator)
        }
        // Creating a password reset link needs the same right as setting the password.
        TokenPurpose::PasswordLink => {
            let set_password = Action::Change(target, &[], PasswordAction::Set);
            check_permissions(objects, now, principal, set_password)
        }
        TokenPurpose::Program | TokenPurpose::Session | TokenPurpose::Grant if is_own_account => {
            Ok(())
        }
        // Only admins create client secrets, because whoever has an app's secret can
        // receive users' logins to the app.
        TokenPurpose::ClientSecret => allow_if(caller.has(Role::Operator), Role::Operator),
        // Any client may start an OAuth device login for an app, because the device gets no
        // access until a user approves it.
        TokenPurpose::DeviceLogin => allow_if(is_app(target), Role::Operator),
        // No client can log in to the web console or to an app as another account. The last four
        // purposes are denied for the client's own account too.
        TokenPurpose::Session
        | TokenPurpose::Grant
        | TokenPurpose::SecondFactor(_)
        | TokenPurpose::RememberedDevice
        | TokenPurpose::AdminAccess
        | TokenPurpose::ProviderSecret => reject(Rejection::PasswordNeeded { account: target.id }),
        // An API token for another account.
        TokenPurpose::Program => {
            let (required_level, role) = match target.kind {
                ObjectKind::Service => (AccessLevel::Manager, Role::UserManager),
                ObjectKind::User | ObjectKind::Group => (AccessLevel::Admin, Role::Operator),
            };
            if caller.level(objects, target)? >= required_level {
                return Ok(());
            }
            Err(denial(objects, caller, target, role)?)
        }
    }
}

/// Whether an account may log in, and has the roles to set the password of `target`.
pub(crate) fn may_set_password<O: ObjectView>(
    objects: &O,
    now: Time,
    account: &ObjectId,
    target: &DirectoryObject,
) -> Result<bool, O::Error> {
    let is_active = objects
        .object(account)?
        .is_some_and(|account| account.may_log_in(now));
    let client = Caller::for_account(*account, roles_of(objects, account)?);
    Ok(is_active && client.level(objects, target)? >= AccessLevel::Password)
}

/// The client of a request, with the roles that it has in the current state.
#[derive(Debug, PartialEq, Eq)]
enum Caller {
    /// An unauthenticated client.
    Anyone,
    /// A client with an admin's certificate, or an account with the role `operator`.
    Admin,
    Account(ObjectId, BTreeSet<Role>),
}

/// Permissions of a client on one object. Each level includes the permissions of the levels before
/// it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum AccessLevel {
    Nothing,
    /// The client can set the password of the object.
    Password,
    /// The client can change the attributes that owners change, set or remove the password, and
    /// delete the object.
    Owner,
    /// The client can also change the attributes that user managers change.
    Manager,
    /// The client can change all attributes of the object.
    Admin,
}

impl Caller {
    /// Determines the roles of `principal`. Rejects an account whose password has changed since the
    /// server checked it, or that is disabled, expired or not valid yet. Tokens must be checked
    /// before this call.
    fn resolve<O: ObjectView>(
        objects: &O,
        now: Time,
        principal: &Principal,
    ) -> Result<Self, ExecutionError<O::Error>> {
        let (account, rejection) = match principal {
            Principal::Unauthenticated => return Ok(Self::Anyone),
            Principal::Admin(_) => return Ok(Self::Admin),
            Principal::Account { id, .. } => (*id, Rejection::PasswordChanged { account: *id }),
            Principal::Token { id, account } => (*account, Rejection::TokenEnded { token: *id }),
        };
        let Some(object) = objects.object(&account)? else {
            return reject(rejection);
        };
        let has_same_password = match principal {
            Principal::Account { password, .. } => object.password_version == Some(*password),
            Principal::Unauthenticated | Principal::Admin(_) | Principal::Token { .. } => true,
        };
        let is_still_valid =
            object.kind.is_account() && has_same_password && object.may_log_in(now);
        if !is_still_valid {
            return reject(rejection);
        }
        Ok(Self::for_account(
            account,
            roles_in_use(objects, principal)?,
        ))
    }

    fn for_account(account: ObjectId, roles: BTreeSet<Role>) -> Self {
        if roles.contains(&Role::Operator) {
            Self::Admin
        } else {
            Self::Account(account, roles)
        }
    }

    fn has(&self, role: Role) -> bool {
        match self {
            Self::Anyone => false,
            Self::Admin => true,
            Self::Account(_, roles) => roles.contains(&role),
        }
    }

    fn is(&self, id: &ObjectId) -> bool {
        match self {
            Self::Anyone | Self::Admin => false,
            Self::Account(own, _) => own == id,
        }
    }

    /// The access level that the client has on objects that it creates.
    fn level_on_new_objects(&self) -> AccessLevel {
        match self {
            Self::Admin => AccessLevel::Admin,
            Self::Anyone | Self::Account(..) => AccessLevel::Manager,
        }
    }

    /// The access level that the client has on an existing object.
    fn level<O: ObjectView>(
        &self,
        objects: &O,
        target: &DirectoryObject,
    ) -> Result<AccessLevel, O::Error> {
        self.level_with(target, || is_privileged(objects, &target.id))
    }

    /// Whether a rejection may reveal that its target has a role. That discloses a membership, so
    /// an account without a role learns it only if the settings let it see all groups.
    fn may_learn_roles<O: ObjectView>(&self, objects: &O) -> Result<bool, O::Error> {
        Ok(match self {
            Self::Account(_, roles) if roles.is_empty() => {
                VisibleAttributes(objects.setting(DirectorySetting::VisibleAttributes)?)
                    .includes_all_groups()
            }
            Self::Anyone | Self::Admin | Self::Account(..) => true,
        })
    }

    /// Like [`Self::level`], with a given test for whether `target` is privileged, because a
    /// deleted object needs another one. The test is a search, so it runs only if it matters.
    fn level_with<E>(
        &self,
        target: &DirectoryObject,
        is_privileged: impl FnOnce() -> Result<bool, E>,
    ) -> Result<AccessLevel, E> {
        let is_user = target.kind == ObjectKind::User;
        let is_account = target.kind.is_account();
        let by_role = match self {
            Self::Admin => return Ok(AccessLevel::Admin),
            // Neither an admin-only service itself nor a user manager may change its attributes.
            // Either could silently stop provisioning to an app, or enable an identity provider.
            _ if is_admin_only(target) && self.is(&target.id) => {
                return Ok(AccessLevel::Password);
            }
            _ if is_admin_only(target) => return Ok(AccessLevel::Nothing),
            Self::Account(id, _) if *id == target.id => return Ok(AccessLevel::Owner),
            Self::Anyone if is_user && !has_credential(target) => AccessLevel::Owner,
            Self::Account(..) if self.has(Role::UserManager) => AccessLevel::Manager,
            Self::Account(..) if is_account && self.has(Role::HelpDesk) => AccessLevel::Password,
            Self::Anyone | Self::Account(..) => AccessLevel::Nothing,
        };
        // Admins and the account itself have returned above. Nobody else has access to a privileged
        // object.
        if by_role > AccessLevel::Nothing && is_privileged()? {
            return Ok(AccessLevel::Nothing);
        }
        Ok(by_role)
    }
}

/// Whether only admins manage an object: a service that is an identity provider or has a
/// provisioning target.
fn is_admin_only(object: &DirectoryObject) -> bool {
    is_provider(object) || has_provisioning_target(object)
}

/// Whether a deleted object would have a role after a restore. Roles of its former groups count
/// even if these groups are deleted, because they may be restored later. An object with too many
/// former groups is treated as privileged.
fn was_privileged<O: ObjectView>(objects: &O, deleted: &DirectoryObject) -> Result<bool, O::Error> {
    let mut pending = vec![deleted.clone()];
    let mut visited = BTreeSet::from([deleted.id]);
    while let Some(deleted) = pending.pop() {
        if own_roles(&deleted).next().is_some()
            || visited.len() > DirectoryLimit::GroupsOfOne.max()
            || is_privileged(objects, &deleted.id)?
        {
            return Ok(true);
        }
        for former in objects.former_memberships(&deleted.id)? {
            let group = former.group;
            // A deleted group's former memberships also include those of its own members.
            if former.member != deleted.id || !visited.insert(group) {
                continue;
            }
            if is_privileged(objects, &group)? {
                return Ok(true);
            }
            pending.extend(objects.tombstone(&group)?.map(|tombstone| tombstone.object));
        }
    }
    Ok(false)
}

/// Checks that `level` suffices to change each of the edited attributes.
fn check_edits<E>(
    schema: &Schema,
    level: AccessLevel,
    edits: &[AttributeEdit],
) -> Result<(), ExecutionError<E>> {
    for edit in edits {
        // An unknown attribute needs only the owner's permissions here, because the schema check
        // rejects the edit later.
        let definition = schema.by_number(edit.attribute);
        let (required_level, role) = match definition.map(|definition| definition.changed_by) {
            None | Some(WriteAccess::Owner) => (AccessLevel::Owner, Role::UserManager),
            Some(WriteAccess::Manager) => (AccessLevel::Manager, Role::UserManager),
            Some(WriteAccess::Operator) => (AccessLevel::Admin, Role::Operator),
            Some(WriteAccess::Server) => {
                return reject_violation(schema, edit.attribute, SchemaViolation::ReadOnly);
            }
        };
        if level < required_level {
            return Err(role_needed_for(schema.name(edit.attribute), role));
        }
    }
    Ok(())
}

/// The rejection for a client without permissions on an object. An unauthenticated client is asked
/// for the password, if the account has one. Otherwise the rejection names the missing role:
/// `role`, or the admin role if only admins can change `target` and the client may learn that.
fn denial<O: ObjectView>(
    objects: &O,
    caller: &Caller,
    target: &DirectoryObject,
    role: Role,
) -> Result<ExecutionError<O::Error>, O::Error> {
    let has_password = target.kind.is_account() && target.password_version.is_some();
    if *caller == Caller::Anyone && has_password {
        let rejection = Rejection::PasswordNeeded { account: target.id };
        return Ok(ExecutionError::Rejected(rejection));
    }
    let needs_admin = caller.may_learn_roles(objects)?
        && (is_admin_only(target) || is_privileged(objects, &target.id)?);
    Ok(role_needed(if needs_admin { Role::Operator } else { role }))
}

/// Rejects the operation unless `is_allowed`. The rejection names `missing_role`.
fn allow_if<E>(is_allowed: bool, missing_role: Role) -> Result<(), ExecutionError<E>> {
    if is_allowed {
        Ok(())
    } else {
        Err(role_needed(missing_role))
    }
}

pub(crate) fn role_needed<E>(role: Role) -> ExecutionError<E> {
    let attribute = None;
    ExecutionError::Rejected(Rejection::NotPermitted { attribute, role })
}

fn role_needed_for<E>(attribute: AttributeLabel, role: Role) -> ExecutionError<E> {
    let attribute = Some(attribute);
    ExecutionError::Rejected(Rejection::NotPermitted { attribute, role })
}
