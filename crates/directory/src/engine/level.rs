//! Feature levels. The replicated state has a level, which determines the rules that apply.
//!
//! During an upgrade, servers of two versions run in one cluster. If the newer ones applied more of
//! a command than the older ones, their states would differ. Therefore each log entry states the
//! level that its command needs, and every server rejects an entry above the level of the
//! directory, even one that it cannot decode. The level is never lowered.
//!
//! Levels below [`FeatureLevel::OLDEST_SERVED`] exist only to replay old entries under their old
//! rules. Only this crate and `state` may name them.
//!
//! Every new field or operation of commands needs the level of the unreleased version. So does
//! every change in the effect of an existing command.

use std::fmt;

use crate::{
    authentication::token::TokenId,
    engine::{
        command::Command,
        deadline::{DueTask, upgrade_tokens},
        event::StateChangeEvent,
        execute::{OperationExecution, RuleResult, reject},
        rejection::Rejection,
        view::StateView,
    },
    history::recorded::DirectoryWideChange,
    model::id::ObjectId,
    site::settings::{DirectorySetting, SettingChange},
};

/// A feature level of the directory. It determines the features that commands may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FeatureLevel(pub u32);

/// Each constant is the level from which its rule or attribute applies.
impl FeatureLevel {
    /// The lowest feature level, which every directory has at least.
    pub const BASE: Self = Self(1);
    /// Admins can add custom attributes to the schema.
    pub(crate) const SITE_ATTRIBUTES: Self = Self(2);
    /// Accounts can be services and can have external ids.
    pub(crate) const SERVICES: Self = Self(2);
    /// Attributes can refer to accounts.
    pub(crate) const REFERENCES: Self = Self(2);
    /// The directory has settings.
    pub(crate) const SETTINGS: Self = Self(2);
    /// Accounts are locked after too many wrong passwords.
    pub(crate) const LOCKS: Self = Self(4);
    /// A new hash of the same password changes neither the object nor the password's version.
    pub(crate) const REHASH_KEEPS_VERSION: Self = Self(7);
    /// Users can log in to apps by single sign-on, and sessions have a configurable length.
    pub(crate) const SSO: Self = Self(8);
    /// Each app can have its own lifetime of ID tokens and its own signing algorithm.
    pub(crate) const APP_TOKEN_OPTIONS: Self = Self(9);
    /// Users can have second factors.
    pub(crate) const SECOND_FACTORS: Self = Self(9);
    /// A second login of an account in one browser continues its session.
    pub(crate) const CONTINUED_SESSIONS: Self = Self(9);
    /// An account keeps its default home directory when it is renamed.
    pub(crate) const RENAME_KEEPS_HOME: Self = Self(10);
    /// The deletion of a large group suspends its memberships.
    pub(crate) const SUSPENDED_MEMBERSHIPS: Self = Self(10);
    /// A purge leaves a part of a long history to later commands.
    pub(crate) const DEFERRED_REDACTION: Self = Self(11);
    /// A group with very many groups as direct members cannot be deleted.
    pub(crate) const BOUNDED_GROUP_DELETION: Self = Self(11);
    /// The directory has the settings `visible_attributes` and `confirmations`.
    pub(crate) const PRIVACY: Self = Self(12);
    /// The default of `confirmations` is 0.
    pub(crate) const OPTIONAL_CONFIRMATIONS: Self = Self(13);
    /// A new custom attribute can take the name of a built-in one that is in effect.
    pub(crate) const YIELDED_NAMES: Self = Self(13);
    /// The directory stores the day of each account's last login.
    pub(crate) const LAST_LOGINS: Self = Self(12);
    /// The account of an unused link for a new admin is deleted.
    pub(crate) const UNUSED_INVITATIONS: Self = Self(12);
    /// All spellings of a username or an email address have one owner, and resolve to it.
    pub(crate) const SPELLINGS: Self = Self(13);
    /// Objects with a POSIX number can have `.` in their names.
    pub(crate) const POSIX_DOTS: Self = Self(13);
    /// Accounts are marked if an unauthenticated client has created them or set their password.
    pub(crate) const VOUCHING: Self = Self(13);
    /// Password reset links are revoked when their account loses an email address.
    pub(crate) const LINKS_END_WITH_ADDRESS: Self = Self(13);
    /// Grants have states, apps are notified whenever a session ends, and new keys end all logins.
    pub(crate) const GRANT_STATES: Self = Self(13);
    /// Restoring an object does not delay the expiry of its deleted groups and members.
    pub(crate) const PUNCTUAL_EXPIRY: Self = Self(13);
    /// There are APIs, claims for each app, and client assertions.
    pub(crate) const APIS: Self = Self(13);
    /// A setting requires a second factor of every user.
    pub(crate) const FACTOR_FOR_EVERYBODY: Self = Self(13);
    /// A link can give a user a passkey instead of a password, and a recent login with it replaces
    /// password confirmation.
    pub(crate) const PASSKEY_ACCOUNTS: Self = Self(13);
    /// Memberships can expire, and the history records when an account's validity begins and ends.
    pub(crate) const DEADLINES: Self = Self(13);
    /// Apps can get changes via SCIM and webhooks.
    pub(crate) const DELIVERIES: Self = Self(13);
    /// Users and workloads can log in via identity providers.
    pub(crate) const PROVIDERS: Self = Self(13);
    /// Accounts are bound to the provider that created them, and a user's logins are revoked when
    /// it denies them.
    pub(crate) const BOUND_ACCOUNTS: Self = Self(14);
    /// A username that an untrusted party chose must be confirmed before its account gets SSH keys.
    pub(crate) const CONFIRMED_NAMES: Self = Self(14);
    /// Admins import second factors, links and client secrets.
    pub(crate) const IMPORTS: Self = Self(13);
    /// A server's state may keep new index rows in a journal, where earlier versions would miss
    /// them.
    pub const DEFERRED_ROWS: Self = Self(13);
    /// An app that loses its last group does not become open to all users, clients have flows and
    /// unique ids, and every loss of access ends a grant.
    pub(crate) const STATED_ACCESS: Self = Self(14);
    /// The state counts its groups and indexes tokens by app, and sessions end by deadlines. The
    /// number of members that a command adds is not limited by the groups that they already have.
    pub const BOUNDED_WORK: Self = Self(14);
    /// An invitation fails after several emails with an unknown outcome.
    pub(crate) const LIMITED_UNKNOWN_EMAILS: Self = Self(14);
    /// Deprovisioning statuses need evidence, leavers have checklists, and targets have more
    /// options.
    pub(crate) const EVIDENCE: Self = Self(14);
    /// Owners of groups, requests for membership, and reviews.
    pub(crate) const DELEGATION: Self = Self(14);
    /// Options of tokens, of SAML apps and of providers; proofs of possession, pushed requests, and
    /// several APIs in a login.
    pub(crate) const APP_OPTIONS: Self = Self(14);
    /// Tokens in Keycloak's format, tried addresses, the state of migrated groups and clients, and
    /// further hashes.
    pub(crate) const MIGRATIONS: Self = Self(14);
    /// Groups by rule, and inactive accounts.
    pub(crate) const LIFECYCLE: Self = Self(14);
    /// Holds on disabled users.
    pub(crate) const HOLDS: Self = Self(15);
    /// Origins of memberships.
    pub(crate) const ORIGINS: Self = Self(15);
    /// Stored sources of users, and passwords that a source checks.
    pub(crate) const SOURCES: Self = Self(15);
    /// Named `acr` levels, path wildcards, SAML logout, and the options for keycloak-js.
    pub(crate) const STEP_UP: Self = Self(15);
    /// Records of deleted and purged groups that keep their members and permissions.
    pub(crate) const LASTING_REPORTS: Self = Self(15);
    /// Continuous archiving of the log, and buckets with roles or virtual-hosted URLs.
    pub(crate) const LOG_ARCHIVE: Self = Self(15);
    /// The level of the previous release. A directory below it is raised before any client is
    /// served.
    pub const OLDEST_SERVED: Self = Self(15);
    /// Protections that apply by default, such as MFA for users with a role, and the revocation of
    /// credentials according to the table in `remedies.rs`.
    pub const SAFE_DEFAULTS: Self = Self(16);
    /// A staged change adds the manual origin to accounts and subgroups that are already members.
    pub(crate) const COMMIT_KEEPS_ORIGINS: Self = Self(16);
    /// Requests can have idempotency keys.
    pub(crate) const IDEMPOTENCY_KEYS: Self = Self(16);
    /// The admin API accepts access tokens, an admin's token creates credentials for service
    /// accounts, and tokens record their creator.
    pub(crate) const ADMIN_TOKENS: Self = Self(16);
    /// The directory has an event log, and sends notifications.
    pub const EVENTS: Self = Self(16);
    /// The highest feature level that this program version supports.
    pub const SUPPORTED: Self = Self(16);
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
    /// The level that this command needs, if a server of the previous release cannot execute it.
    pub fn required_level(&self) -> Option<FeatureLevel> {
        let is_key = self.request.is_key();
        let for_key = is_key.then_some(FeatureLevel::IDEMPOTENCY_KEYS);
        self.operation.required_level().max(for_key)
    }
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Raises the feature level of the directory. The leader has already checked that all servers
    /// support the new level; the state does not contain the levels of the servers.
    pub(crate) fn raise_level(self, to: FeatureLevel) -> RuleResult<V> {
        let before = self.view.level()?;
        if to < before {
            return reject(Rejection::LevelTooLow {
                to,
                current: before,
            });
        }
        let mut change = None;
        let mut events = Vec::new();
        if to > before {
            change = Some(DirectoryWideChange::LevelRaised { before, after: to });
            events.push(StateChangeEvent::LevelRaised { to });
        }
        let settings = SettingChange::for_existing_directory(before, to);
        events.extend(settings.map(StateChangeEvent::SettingChanged));
        // Where a default changes, store the former one, so that the directory behaves as before.
        for former in SettingChange::former_defaults(before, to) {
            if self.view.stored_setting(former.setting())?.is_none() {
                events.push(StateChangeEvent::SettingChanged(former));
            }
        }
        // Begin the migrations of existing data that the new levels need.
        let crosses = |level| before < level && level <= to;
        if crosses(FeatureLevel::DEADLINES) {
            let first = DueTask::ScheduleAccounts(ObjectId::MIN);
            events.push(StateChangeEvent::DeadlineStored(first.at(self.stamp.time)));
        }
        if crosses(FeatureLevel::BOUNDED_WORK) || crosses(FeatureLevel::SAFE_DEFAULTS) {
            let first = TokenId::from_bytes([0; 8]);
            events.extend(upgrade_tokens(self.view, self.stamp.time, &first, to)?);
        }
        if crosses(FeatureLevel::SAFE_DEFAULTS) {
            // These protections turn on even where a 0 is stored.
            for setting in DirectorySetting::ON_SINCE_SAFE_DEFAULTS {
                if self.view.stored_setting(setting)? == Some(0) {
                    let reset = SettingChange::reset(setting);
                    events.push(StateChangeEvent::SettingChanged(reset));
                }
            }
        }
        Ok(self.directory_result(change, events))
    }
}
