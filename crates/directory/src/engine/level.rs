//! Feature levels. The replicated state contains a level, which determines the features that commands may use.
//!
//! During an upgrade, servers of two versions run in one cluster. If newer servers applied more of a command than older
//! ones, their states would differ. Therefore each command states the level that it needs, and every server rejects a
//! command above the level of the directory, even one that it cannot decode. An operator raises the level once every
//! server supports the next one. The level is never lowered.
//!
//! | level | features that commands may use |
//! | --- | --- |
//! | 1 | accounts and groups, their built-in attributes and members; raising the level |
//! | 2 | services, external ids, managers, custom attributes, settings, undoing, restoring, reserved names |
//! | 3 | revocation of certificates |
//! | 4 | locks of accounts, and their settings |
//! | 5 | tokens; new hashes of unchanged passwords |
//! | 6 | request ids that are UUIDs of version 7, as clients of version 0.1 send them |
//! | 7 | members in the same command as other properties of a group; a new hash of the same password changes no version |
//! | 8 | single sign-on: its configuration, apps and logins to them; settings for the length of sessions |
//! | 9 | lifetime and algorithm of the tokens of each app; second factors, requirements for logins, continued sessions |
//! | 10 | a renamed account keeps its home directory; further formats of names and hashes; suspended memberships |
//! | 11 | a long history is redacted in steps; a group with very many groups as members is not deleted |
//! | 12 | settings for privacy and confirmations; the day of the last login; unused invitations are deleted |
//! | 13 | staged changes of members; states of grants; unconfirmed second factors; marks of strangers; links end with an address; APIs and claims; passkeys instead of passwords; deadlines; deliveries; providers; imported credentials |
//! | 14 | an app stays closed without groups; flows and PKCE of clients; unique client ids; every loss of access ends a grant; accounts are bound to their provider; confirmed login names; evidence and checklists for receipts, options of SCIM receivers, headers of webhooks; options of tokens, of SAML apps and of providers; several APIs in a login; tokens in Keycloak's format, tried addresses, further hashes; mail, backups and texts of the site; auditors; owners of groups, requests and reviews; groups by rule; dormant accounts |
//! | 15 | ACME, renewals of server certificates, the encrypted CA key, expiry warnings; holds; origins of memberships; sources |
//! | 16 | safe defaults: the table of remedies, MFA for roles, MFA methods in tombstones, stated flows, confirmed usernames |
//!
//! Every new field or operation of commands needs the level of the unreleased version. So does every change in the
//! effect of an existing command.

use std::fmt;

use crate::{
    authentication::token::TokenPurpose,
    engine::command::{Command, HashChange, Operation, Principal},
    model::{
        StoredHash,
        edit::{AttributeEdit, EditAction},
        id::{RequestEpoch, RequestId},
        object::ObjectKind,
        schema::{AttributeNumber, GROUP_NAME, LOGIN_NAME, ROLE, Schema},
        syntax::DEFAULT_SIGNING_ALGORITHM,
    },
    permissions::Role,
    provisioning::Control,
    site::Site,
};

/// Beginnings of the password hashes that servers below feature level 10 cannot verify.
const FURTHER_HASH_PREFIXES: [&str; 7] =
    ["$5$", "$y$", "$P$", "$H$", "$S$", "$wp$", "$bcrypt_sha256$"];

/// Most memory of an Argon2 hash that servers below feature level 14 verify, in KiB.
const USUAL_ARGON2_KIB_MAX: u32 = 256 * 1024;

/// A feature level of the directory. It determines the features that commands may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FeatureLevel(pub u32);

impl FeatureLevel {
    /// The lowest feature level, which every directory has at least.
    pub const BASE: Self = Self(1);
    /// Feature level from which operators can add custom attributes to the schema.
    pub(crate) const SITE_ATTRIBUTES: Self = Self(2);
    /// Feature level from which accounts can be services and can have external ids.
    pub(crate) const SERVICES: Self = Self(2);
    /// Feature level from which attributes can refer to accounts.
    pub(crate) const REFERENCES: Self = Self(2);
    /// Feature level from which the directory has settings.
    pub(crate) const SETTINGS: Self = Self(2);
    /// Feature level from which changes can be undone.
    const REVERTS: Self = Self(2);
    /// Feature level from which deleted objects can be restored and former login names are reserved.
    pub(crate) const TOMBSTONES: Self = Self(2);
    /// Feature level from which certificates can be revoked.
    pub const REVOCATIONS: Self = Self(3);
    /// Feature level from which accounts are locked after too many wrong passwords.
    pub(crate) const LOCKS: Self = Self(4);
    /// Feature level from which accounts can have tokens.
    pub const TOKENS: Self = Self(5);
    /// Feature level from which request ids can be UUIDs of version 7.
    const TIMED_REQUESTS: Self = Self(6);
    /// Feature level from which one command can create or change a group together with its members.
    pub const MEMBERS_WITH_GROUP: Self = Self(7);
    /// Feature level from which a new hash of the same password changes neither the object nor the password's version.
    pub const REHASH_KEEPS_VERSION: Self = Self(7);
    /// Feature level from which people can log in to apps by single sign-on, and sessions have a configurable length.
    pub const SSO: Self = Self(8);
    /// Feature level from which each app can have its own lifetime of ID tokens and its own signing algorithm.
    pub const APP_TOKEN_OPTIONS: Self = Self(9);
    /// Feature level from which persons can have second factors.
    pub const SECOND_FACTORS: Self = Self(9);
    /// Feature level from which a second login of an account in one browser continues its session.
    pub const CONTINUED_SESSIONS: Self = Self(9);
    /// Feature level from which an account keeps its default home directory when it is renamed.
    pub(crate) const RENAME_KEEPS_HOME: Self = Self(10);
    /// Feature level from which accounts can have password hashes with one of the `FURTHER_HASH_PREFIXES`.
    const FURTHER_HASHES: Self = Self(10);
    /// Feature level from which group names can have `,`, `:` and `/`, and login names `#ext#`.
    const FURTHER_NAMES: Self = Self(10);
    /// Feature level from which the deletion of a large group suspends its memberships.
    pub(crate) const SUSPENDED_MEMBERSHIPS: Self = Self(10);
    /// Feature level from which a purge leaves a part of a long history to later commands.
    pub(crate) const DEFERRED_REDACTION: Self = Self(11);
    /// Feature level from which a group with very many groups as direct members cannot be deleted.
    pub(crate) const BOUNDED_GROUP_DELETION: Self = Self(11);
    /// Feature level from which the directory has the settings `visible_attributes` and `confirmations`.
    pub(crate) const PRIVACY: Self = Self(12);
    /// Feature level from which the default of `confirmations` is 0.
    pub(crate) const OPTIONAL_CONFIRMATIONS: Self = Self(13);
    /// Feature level from which a new custom attribute can take the name of a built-in one that is in effect.
    pub(crate) const YIELDED_NAMES: Self = Self(13);
    /// Feature level from which the directory stores the day of each account's last login.
    pub const LAST_LOGINS: Self = Self(12);
    /// Feature level from which the account of an unused link for a new operator is deleted.
    pub(crate) const UNUSED_INVITATIONS: Self = Self(12);
    /// Feature level from which members of a group can be staged by several commands, and committed at once.
    pub const STAGED_CHANGES: Self = Self(13);
    /// Feature level from which all spellings of a login name or a mail address have one owner, and lead to it.
    pub const SPELLINGS: Self = Self(13);
    /// Feature level from which objects with a POSIX number can have `.` in their names.
    pub(crate) const POSIX_DOTS: Self = Self(13);
    /// Feature level from which accounts can be invited by mail.
    pub(crate) const INVITATIONS: Self = Self(13);
    /// Feature level from which accounts that a stranger has created or taken are marked.
    pub(crate) const VOUCHING: Self = Self(13);
    /// Feature level from which links for a new password end when their account loses a mail address.
    pub(crate) const LINKS_END_WITH_ADDRESS: Self = Self(13);
    /// Feature level from which grants have states, apps are told of every end of a session, and new keys end all logins.
    pub const GRANT_STATES: Self = Self(13);
    /// Feature level from which a second factor that was added with the password alone is marked as unconfirmed.
    pub const CONFIRMED_FACTORS: Self = Self(13);
    /// Feature level from which restoring an object does not delay the expiry of its deleted groups and members.
    pub(crate) const PUNCTUAL_EXPIRY: Self = Self(13);
    /// Feature level from which there are APIs, claims for each app, and client assertions.
    pub const APIS: Self = Self(13);
    /// A setting requires a second factor of every person.
    pub(crate) const FACTOR_FOR_EVERYBODY: Self = Self(13);
    /// Apps have icons.
    pub(crate) const APP_ICONS: Self = Self(13);
    /// Keys that sign SAML.
    pub(crate) const SAML: Self = Self(13);
    /// Feature level from which a link can give a person a passkey instead of a password, and a recent login with it
    /// does what others confirm with their password.
    pub const PASSKEY_ACCOUNTS: Self = Self(13);
    /// Feature level from which memberships can end, and the history records when an account's validity begins and ends.
    pub(crate) const DEADLINES: Self = Self(13);
    /// Feature level from which apps can get changes by SCIM and webhooks.
    pub const DELIVERIES: Self = Self(13);
    /// Feature level from which people and workloads can log in by other providers.
    pub const PROVIDERS: Self = Self(13);
    /// Feature level from which accounts are bound to the provider that created them, and its refusal ends a person's logins.
    pub const BOUND_ACCOUNTS: Self = Self(14);
    /// Feature level from which a login name that a stranger chose needs a confirmation before it gets SSH keys.
    pub(crate) const CONFIRMED_NAMES: Self = Self(14);
    /// Feature level from which operators import second factors, links and client secrets.
    pub const IMPORTS: Self = Self(13);
    /// Feature level from which a server's state may have new rows of indexes in a journal. Earlier versions would miss them.
    pub const DEFERRED_ROWS: Self = Self(13);
    /// Feature level from which apps stay closed without groups, clients have flows and unique ids, and every loss of access
    /// ends a grant.
    pub const STATED_ACCESS: Self = Self(14);
    /// Feature level from which the state counts its groups and has tokens by app, sessions end by deadlines, and the groups
    /// that new members already have do not limit their number.
    pub const BOUNDED_WORK: Self = Self(14);
    /// Feature level from which refresh tokens have a tag. Earlier versions would refuse them.
    pub const TAGGED_REFRESH_TOKENS: Self = Self(14);
    /// Feature level from which an invitation fails after several mails with an unknown outcome.
    pub const LIMITED_UNKNOWN_MAILS: Self = Self(14);
    /// Feature level from which receipts need evidence, leavers have checklists, and receivers have more options.
    pub const EVIDENCE: Self = Self(14);
    /// Owners of groups, requests for membership, and reviews.
    pub(crate) const DELEGATION: Self = Self(14);
    /// Options of tokens, of SAML apps and of providers; proofs of possession, pushed requests, and several APIs in a login.
    pub const APP_OPTIONS: Self = Self(14);
    /// Tokens in Keycloak's format, tried addresses, the state of migrated groups and clients, and further hashes.
    pub const MIGRATIONS: Self = Self(14);
    /// The role `auditor`.
    pub const AUDITORS: Self = Self(14);
    /// Mail, backups and texts as settings of the site, a dark logo, and former hosts.
    pub const SITE: Self = Self(14);
    /// Groups by rule, and dormant accounts.
    pub const LIFECYCLE: Self = Self(14);
    /// ACME, renewals of server certificates, the encrypted CA key, and expiry warnings.
    pub const CERTIFICATES: Self = Self(15);
    /// Holds on disabled users.
    pub const HOLDS: Self = Self(15);
    /// Origins of memberships.
    pub const ORIGINS: Self = Self(15);
    /// Stored sources of users, and passwords that a source checks.
    pub const SOURCES: Self = Self(15);
    /// Evidence of remote accounts that outlasts renames.
    pub const KNOWN_ACCOUNTS: Self = Self(15);
    /// Named `acr` levels, path wildcards, SAML logout, and the options for keycloak-js.
    pub const STEP_UP: Self = Self(15);
    /// Records of deleted and purged groups that keep their members and permissions.
    pub const LASTING_REPORTS: Self = Self(15);
    /// Continuous archiving of the log, and buckets with roles or virtual-hosted URLs.
    pub const LOG_ARCHIVE: Self = Self(15);
    /// Rules that are safe without an option, such as the table of remedies and MFA for roles.
    pub const SAFE_DEFAULTS: Self = Self(16);
    /// The highest feature level that this program version supports.
    pub const SUPPORTED: Self = Self(16);

    /// Feature level from which single sign-on can have keys of this algorithm. Servers of level 8 sign all tokens with
    /// the newest key, whatever its algorithm.
    pub fn of_signing_algorithm(name: &str) -> Self {
        match name {
            DEFAULT_SIGNING_ALGORITHM => Self::SSO,
            _ => Self::APP_TOKEN_OPTIONS,
        }
    }
}

/// New directories begin at the highest supported feature level.
impl Default for FeatureLevel {
    fn default() -> Self {
        Self::SUPPORTED
    }
}

impl fmt::Display for FeatureLevel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Command {
    /// The lowest feature level at which this command can be executed.
    pub fn level(&self) -> FeatureLevel {
        self.operation
            .level()
            .max(of_principal(&self.principal))
            .max(of_request(self.request))
    }
}

impl Operation {
    /// The lowest feature level at which this operation can be executed.
    pub fn level(&self) -> FeatureLevel {
        match self {
            Operation::Create {
                id: _,
                kind,
                edits,
                verifier,
                members,
            } => of_kind(*kind)
                .max(of_edits(edits))
                .max(verifier.as_ref().map_or(FeatureLevel::BASE, of_hash))
                .max(of_members(!members.is_empty())),
            Operation::Change {
                target: _,
                expected_version: _,
                edits,
                verifier,
                members,
            } => {
                let with_group = members.is_some() && self.as_members_only().is_none();
                of_edits(edits)
                    .max(of_verifier(verifier))
                    .max(of_members(with_group))
            }
            Operation::StageMembers {
                step: _,
                members: _,
            }
            | Operation::FinishStaged { change: _ } => FeatureLevel::STAGED_CHANGES,
            Operation::CommitStaged(commit) => {
                FeatureLevel::STAGED_CHANGES.max(of_edits(&commit.edits))
            }
            Operation::Delete {
                target: _,
                expected_version: _,
            } => FeatureLevel::BASE,
            Operation::Restore { target: _ }
            | Operation::Purge { target: _ }
            | Operation::FreeName { name: _ } => FeatureLevel::TOMBSTONES,
            Operation::Revert { revision: _ } => FeatureLevel::REVERTS,
            Operation::Configure(changes) => {
                let levels = changes.iter().map(|change| change.setting().level());
                levels.max().unwrap_or(FeatureLevel::SETTINGS)
            }
            Operation::Lock {
                account: _,
                until: _,
            } => FeatureLevel::LOCKS,
            Operation::DefineAttribute { definition: _ } => FeatureLevel::SITE_ATTRIBUTES,
            Operation::Invitations(_) => FeatureLevel::INVITATIONS,
            Operation::Delegation(_) => FeatureLevel::DELEGATION,
            Operation::Source(step) => step.level(),
            Operation::ChangeSourceMembers(_) => FeatureLevel::ORIGINS,
            Operation::AddTimedMembers(_) | Operation::Join(_) | Operation::PassDeadline => {
                FeatureLevel::DEADLINES
            }
            Operation::ControlReceiver(request) => match request.control {
                Control::SetHeader(_) => FeatureLevel::EVIDENCE,
                Control::Pause
                | Control::Resume
                | Control::Compare
                | Control::Approve(_)
                | Control::Rewind(_)
                | Control::SetSecret(_) => FeatureLevel::DELIVERIES,
            },
            Operation::ReportDeliveries(report) => report.level(),
            Operation::AskReceivers(_) | Operation::TickOff(_) => FeatureLevel::EVIDENCE,
            Operation::Revoke(_) => FeatureLevel::REVOCATIONS,
            // Every server can decode the command that raises the feature level. A server that does not support the new
            // level stops.
            Operation::RaiseLevel { to: _ } => FeatureLevel::BASE,
            Operation::CreateToken { account: _, token }
                if token
                    .grant
                    .as_ref()
                    .is_some_and(|grant| grant.indexes_session) =>
            {
                FeatureLevel::SAFE_DEFAULTS
            }
            Operation::CreateToken { account: _, token }
                if token
                    .grant
                    .as_ref()
                    .is_some_and(|grant| !grant.acr.is_empty() || grant.is_transient) =>
            {
                FeatureLevel::STEP_UP
            }
            Operation::CreateToken { account: _, token }
                if token
                    .grant
                    .as_ref()
                    .is_some_and(|grant| !grant.further_apis.is_empty()) =>
            {
                FeatureLevel::APP_OPTIONS
            }
            Operation::CreateToken { account: _, token } if token.api.is_some() => {
                FeatureLevel::APIS
            }
            Operation::UseAssertion(_) => FeatureLevel::APIS,
            Operation::CreateToken { account: _, token }
                if token.grant.as_ref().is_some_and(|it| it.device.is_some()) =>
            {
                FeatureLevel::GRANT_STATES
            }
            Operation::RedeemGrant { grant: _ }
            | Operation::ReleaseGrant { grant: _ }
            | Operation::EndStaleLogins { account: _ } => FeatureLevel::GRANT_STATES,
            Operation::NoteSweep(_) => FeatureLevel::BOUNDED_WORK,
            Operation::CreateToken { account: _, token } => match token.purpose {
                TokenPurpose::Program | TokenPurpose::Session | TokenPurpose::PasswordLink => {
                    FeatureLevel::TOKENS
                }
                TokenPurpose::ClientSecret | TokenPurpose::Grant | TokenPurpose::DeviceLogin => {
                    FeatureLevel::SSO
                }
                TokenPurpose::SecondFactor(_) | TokenPurpose::RememberedDevice => {
                    FeatureLevel::SECOND_FACTORS
                }
                TokenPurpose::ProviderSecret => FeatureLevel::PROVIDERS,
            },
            Operation::AddFirstPasskey(first) => {
                FeatureLevel::PASSKEY_ACCOUNTS.max(of_edits(&first.edits))
            }
            Operation::Provider(step) => step.level(),
            Operation::Import(_) => FeatureLevel::IMPORTS,
            Operation::LogIn(login) if login.link.is_some() => FeatureLevel::PROVIDERS,
            Operation::LogIn(login) if login.confirms => FeatureLevel::CONFIRMED_FACTORS,
            Operation::AddFactors(factors)
                if factors.iter().any(|it| it.credential.is_unconfirmed) =>
            {
                FeatureLevel::CONFIRMED_FACTORS
            }
            Operation::LogIn(_)
            | Operation::CountWrongCode { factor: _ }
            | Operation::AddFactors(_)
            | Operation::RemoveFactors {
                account: _,
                factor: _,
            } => FeatureLevel::SECOND_FACTORS,
            Operation::ReplaceRefreshToken {
                grant: _,
                presented: _,
                next: _,
            }
            | Operation::ForgetLogoutNotices(_) => FeatureLevel::SSO,
            Operation::ConfigureSso(sso) => {
                let algorithms = sso.keys.iter().map(|key| key.algorithm.as_str());
                let levels = algorithms.map(FeatureLevel::of_signing_algorithm);
                let keeps_secrets = !sso.earlier_secrets.is_empty();
                let levels = levels.chain(keeps_secrets.then_some(FeatureLevel::SECOND_FACTORS));
                let has_icons = !sso.appearance.app_icons.is_empty();
                let levels = levels.chain(has_icons.then_some(FeatureLevel::APP_ICONS));
                let levels = levels.chain(sso.saml_keys.first().map(|_| FeatureLevel::SAML));
                let has_site = sso.site != Site::default()
                    || !sso.appearance.dark_logo.is_empty()
                    || !sso.appearance.texts.is_empty();
                let levels = levels.chain(has_site.then_some(FeatureLevel::SITE));
                let bucket = sso.site.backups.bucket.iter();
                let bucket =
                    bucket.filter(|bucket| bucket.role.is_some() || bucket.is_virtual_hosted);
                let levels = levels.chain(bucket.map(|_| FeatureLevel::LOG_ARCHIVE));
                levels.max().unwrap_or(FeatureLevel::SSO)
            }
            Operation::ConfigureCertificates(_) => FeatureLevel::CERTIFICATES,
            Operation::DeleteUnusedInvitation { account: _ } => FeatureLevel::UNUSED_INVITATIONS,
            Operation::FollowDormancy { account: _ } => FeatureLevel::LIFECYCLE,
            Operation::ListAddress(_) => FeatureLevel::MIGRATIONS,
            Operation::NoteLogin { account: _ } => FeatureLevel::LAST_LOGINS,
            Operation::RevokeTokens { tokens: _ } | Operation::NoteTokenUse { token: _ } => {
                FeatureLevel::TOKENS
            }
        }
    }
}

fn of_request(request: RequestId) -> FeatureLevel {
    match request.made_at() {
        RequestEpoch::Revision(_) => FeatureLevel::BASE,
        RequestEpoch::Time(_) => FeatureLevel::TIMED_REQUESTS,
    }
}

fn of_principal(principal: &Principal) -> FeatureLevel {
    match principal {
        Principal::Unauthenticated | Principal::Operator(_) | Principal::Account { .. } => {
            FeatureLevel::BASE
        }
        Principal::Token { .. } => FeatureLevel::TOKENS,
    }
}

/// The feature level that a change of group members needs. `with_group` is true if the same command
/// also creates the group or changes its other properties.
fn of_members(with_group: bool) -> FeatureLevel {
    if with_group {
        FeatureLevel::MEMBERS_WITH_GROUP
    } else {
        FeatureLevel::BASE
    }
}

fn of_verifier(change: &HashChange) -> FeatureLevel {
    match change {
        HashChange::Keep | HashChange::Remove => FeatureLevel::BASE,
        HashChange::Set(hash) => of_hash(hash),
        HashChange::Rehash(_) => FeatureLevel::TOKENS,
    }
}

fn of_hash(hash: &StoredHash) -> FeatureLevel {
    let memory = hash
        .as_str()
        .split(['$', ','])
        .find_map(|part| part.strip_prefix("m="));
    let memory_kib = memory.and_then(|kib| kib.parse::<u32>().ok());
    let is_large = hash.as_str().starts_with("$argon2") && memory_kib > Some(USUAL_ARGON2_KIB_MAX);
    if is_large || hash.as_str().starts_with("$apr1$") {
        return FeatureLevel::MIGRATIONS;
    }
    if hash.as_str().starts_with("$pbkdf2-sha1$") {
        return FeatureLevel::IMPORTS;
    }
    let mut prefixes = FURTHER_HASH_PREFIXES.iter();
    if prefixes.any(|prefix| hash.as_str().starts_with(prefix)) {
        FeatureLevel::FURTHER_HASHES
    } else {
        FeatureLevel::BASE
    }
}

fn of_kind(kind: ObjectKind) -> FeatureLevel {
    match kind {
        ObjectKind::Person | ObjectKind::Group => FeatureLevel::BASE,
        ObjectKind::Service => FeatureLevel::SERVICES,
    }
}

fn of_edits(edits: &[AttributeEdit]) -> FeatureLevel {
    let levels = edits.iter().map(|edit| {
        of_attribute(edit.attribute)
            .max(of_name(edit))
            .max(of_role(edit))
    });
    levels.max().unwrap_or(FeatureLevel::BASE)
}

/// The feature level that a role needs. Older servers would not protect the members of a role that they do not know.
fn of_role(edit: &AttributeEdit) -> FeatureLevel {
    let mut values = edit.action.values().iter();
    if edit.attribute == ROLE && values.any(|value| value.as_text() == Some(Role::Auditor.as_str()))
    {
        FeatureLevel::AUDITORS
    } else {
        FeatureLevel::BASE
    }
}

/// The feature level that a new name needs. Older servers could not look up a name with one of these characters.
fn of_name(edit: &AttributeEdit) -> FeatureLevel {
    let (EditAction::Add(values) | EditAction::Replace(values)) = &edit.action else {
        return FeatureLevel::BASE;
    };
    let is_name = [LOGIN_NAME, GROUP_NAME].contains(&edit.attribute);
    let reserved = if edit.attribute == LOGIN_NAME {
        &['#'][..]
    } else {
        &[',', ':', '/']
    };
    if is_name && values.iter().any(|it| it.to_string().contains(reserved)) {
        FeatureLevel::FURTHER_NAMES
    } else {
        FeatureLevel::BASE
    }
}

/// The feature level that an attribute needs. Attributes that are not built in are custom attributes.
fn of_attribute(number: AttributeNumber) -> FeatureLevel {
    let row = Schema::builtin().by_number(number);
    row.map_or(FeatureLevel::SITE_ATTRIBUTES, |row| row.level)
}
