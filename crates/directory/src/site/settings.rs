//! Settings of the directory. They are replicated, so that all servers use the same values. A
//! changed setting applies to all later commands.
//!
//! The *feature level* of a directory says which features its servers may use. An upgrade raises
//! it. Each setting exists from a certain level, and some defaults depend on the level.
//!
//! A default is meant for new directories. An upgraded one keeps its behavior:
//!
//! - When the upgrade introduces a setting in `VALUES_BEFORE_INTRODUCTION`, it stores the value
//!   given there. For example, `log_archive` starts at 0.
//! - If a default changes, the old one is stored as the setting's value (`former_defaults`).
//!
//! The exception is the level `SAFE_DEFAULTS`, which deliberately turns on the protections in
//! `ON_SINCE_SAFE_DEFAULTS` and the log archive.

use std::{collections::BTreeMap, fmt, ops::RangeInclusive};

use crate::{
    engine::{
        event::StateChangeEvent,
        execute::{OperationExecution, RuleResult},
        level::FeatureLevel,
        view::StateView,
    },
    history::recorded::{DirectoryWideChange, SettingDiff},
    model::truncate,
    permissions::privacy::VisibleAttributes,
};

/// Defines [`DirectorySetting`], with one row for each setting: its name in the API, the
/// description that users see, its values, and the feature level from which it can be changed.
macro_rules! settings {
    ($($(#[$doc:meta])* $Setting:ident: $name:literal, $description:literal,
        unit: $unit:ident, default: $default:expr, range: $range:expr, level: $level:ident;)*) => {
        /// A replicated setting of the directory.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum DirectorySetting {
            $($(#[$doc])* $Setting,)*
        }

        const DEFINITIONS: &[SettingDefinition] = &[$(SettingDefinition {
            name: $name,
            stored_name: concat!("setting_", $name),
            description: $description,
            unit: SettingValueUnit::$unit,
            default: $default,
            range: $range,
            level: FeatureLevel::$level,
        }),*];

        impl DirectorySetting {
            /// All settings of the directory.
            pub const ALL: [Self; DEFINITIONS.len()] = [$(Self::$Setting),*];
        }
    };
}

settings! {
    /// Maximum age of history records, in ms. It is at least an hour, because servers reconstruct
    /// the answers to retried requests from the history.
    History: "history", "how long changes are kept",
        unit: Milliseconds, default: 400 * DAY_MS, range: HOUR_MS..=36_500 * DAY_MS, level: SETTINGS;
    /// Maximum total size of the history records, in bytes.
    HistoryBytes: "history_bytes", "maximum size of the change history",
        unit: Bytes, default: 1024 * MIB, range: MIB..=1024 * 1024 * MIB, level: SETTINGS;
    /// Time for which deleted objects can be restored, in ms; 0 disables restoring.
    Tombstones: "tombstones", "how long deleted accounts and groups can be restored",
        unit: Milliseconds, default: 30 * DAY_MS, range: 0..=36_500 * DAY_MS, level: SETTINGS;
    /// Time for which a former username stays reserved for its account, in ms; 0 disables
    /// reservations.
    ReservedNames: "reserved_names", "how long a former username stays reserved for its account",
        unit: Milliseconds, default: 90 * DAY_MS, range: 0..=36_500 * DAY_MS, level: SETTINGS;
    /// Time for which an account stays locked after too many wrong passwords, in ms. The count of
    /// wrong passwords is also reset after this time.
    Lockout: "lockout", "how long an account stays locked after too many wrong passwords",
        unit: Milliseconds, default: 15 * MINUTE_MS, range: MINUTE_MS..=DAY_MS, level: LOCKS;
    /// Number of wrong passwords after which an account is locked; 0 disables locks.
    LockoutFailures: "lockout_failures", "number of wrong passwords before an account is locked",
        unit: Count, default: 10, range: 0..=1_000, level: LOCKS;
    /// Time without a request after which a session in a browser ends, in ms.
    SessionIdle: "session_idle", "idle timeout of a browser session",
        unit: Milliseconds, default: HOUR_MS, range: SESSION_MIN_MS..=90 * DAY_MS, level: SSO;
    /// Maximum duration of a session in a browser, in ms.
    SessionLifetime: "session_lifetime", "maximum lifetime of a browser session",
        unit: Milliseconds, default: 12 * HOUR_MS, range: SESSION_MIN_MS..=90 * DAY_MS, level: SSO;
    /// Time for which a remembered browser needs no second factor, in ms; 0 remembers no browsers.
    RememberedDevices: "remembered_devices", "how long a remembered browser can skip MFA",
        unit: Milliseconds, default: 30 * DAY_MS, range: 0..=365 * DAY_MS, level: SECOND_FACTORS;
    /// Time for which a login counts as fresh, in ms.
    FreshLogin: "fresh_login", "how long a login counts as recent, so that no re-authentication is required",
        unit: Milliseconds, default: 5 * MINUTE_MS, range: MINUTE_MS..=DAY_MS, level: SECOND_FACTORS;
    /// 1 if every user with a role needs a second factor, otherwise 0. The default applies once
    /// single sign-on is set up, because MFA needs it.
    RolesNeedSecondFactor: "roles_need_second_factor", "1: require MFA for users with a role",
        unit: Count, default: 1, range: 0..=1, level: SECOND_FACTORS;
    /// 1 if every user with a role needs a fresh login to open an app, otherwise 0.
    RolesNeedFreshLogin: "roles_need_fresh_login", "1: users with a role must re-authenticate for each app",
        unit: Count, default: 0, range: 0..=1, level: SECOND_FACTORS;
    /// The [`VisibleAttributes`]: the data of other users that a user without a role sees.
    VisibleAttributes: "visible_attributes", "what users without a role can see about other users, besides names",
        unit: Categories, default: VisibleAttributes::NONE.0, range: 0..=VisibleAttributes::ALL.0, level: PRIVACY;
    /// Has no effect, and is not [offered](Self::offered). Stored rows, log entries and exports
    /// contain it.
    Confirmations: "confirmations", "no longer used",
        unit: Count, default: 0, range: 0..=1, level: PRIVACY;
    /// 1 if every user needs a second factor, otherwise 0.
    EverybodyNeedsSecondFactor: "everybody_needs_second_factor", "1: require MFA for all users",
        unit: Count, default: 0, range: 0..=1, level: FACTOR_FOR_EVERYBODY;
    /// Longest lifetime of an access token that a client or an API can have, in ms.
    AccessTokenLimit: "access_token_limit", "maximum lifetime of an access token",
        unit: Milliseconds, default: DAY_MS, range: 10 * MINUTE_MS..=DAY_MS, level: APP_OPTIONS;
    /// Longest time after a login for which its tokens can be refreshed, in ms; 0 sets no limit.
    RefreshTokenLimit: "refresh_token_limit", "how long after a login an app can keep refreshing its tokens",
        unit: Milliseconds, default: 90 * DAY_MS, range: 0..=3_650 * DAY_MS, level: APP_OPTIONS;
    /// Time without a login after which a user is warned, in ms; 0 warns and disables nobody.
    DormantAfter: "dormant_after", "time without a login before a user is warned; the user is disabled 14 days later",
        unit: Milliseconds, default: 0, range: 0..=3_650 * DAY_MS, level: LIFECYCLE;
    /// Number of inactive accounts above which none is warned or disabled.
    DormantLimit: "dormant_limit", "if the number of inactive users exceeds this limit, no users \
        are warned or disabled",
        unit: Count, default: 20, range: 0..=10_000_000, level: LIFECYCLE;
    /// Length of a read lease, in ms: the time for which a server may answer reads without asking
    /// the others. 0 disables leases. A change may have to wait for a lease to expire.
    ReadLease: "read_lease", "how long a server can answer reads without contacting the other servers",
        unit: Milliseconds, default: 0, range: 0..=3_000, level: LIFECYCLE;
    /// 1 if the log is archived beside encrypted scheduled backups, otherwise 0.
    LogArchive: "log_archive", "1: changes are archived continuously, alongside encrypted backups",
        unit: Count, default: 1, range: 0..=1, level: LOG_ARCHIVE;
    /// Maximum age of events, in ms.
    Events: "events", "how long logins and other events are kept",
        unit: Milliseconds, default: 400 * DAY_MS, range: HOUR_MS..=36_500 * DAY_MS, level: EVENTS;
    /// Maximum total size of the events, in bytes.
    EventsBytes: "events_bytes", "maximum size of the event log",
        unit: Bytes, default: 512 * MIB, range: MIB..=1024 * 1024 * MIB, level: EVENTS;
}

/// Properties of a setting. [`DEFINITIONS`] has them in the order of the variants of
/// [`DirectorySetting`].
struct SettingDefinition {
    name: &'static str,
    stored_name: &'static str,
    description: &'static str,
    unit: SettingValueUnit,
    default: u64,
    range: RangeInclusive<u64>,
    level: FeatureLevel,
}

/// Unit of a directory setting's value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SettingValueUnit {
    /// The value of the setting is a duration in milliseconds.
    Milliseconds,
    /// The value of the setting is a size in bytes.
    Bytes,
    /// The value of the setting is a number without a unit.
    Count,
    /// The value of the setting is a [`VisibleAttributes`], with a bit for each category.
    Categories,
}

const HOUR_MS: u64 = 60 * 60 * 1_000;
const MINUTE_MS: u64 = 60 * 1_000;
const DAY_MS: u64 = 24 * HOUR_MS;
const MIB: u64 = 1024 * 1024;
/// Lowest time limit of sessions. A session's last use is stored with a resolution of five minutes.
const SESSION_MIN_MS: u64 = 10 * MINUTE_MS;

impl DirectorySetting {
    /// The protections whose default is 0 below the feature level `SAFE_DEFAULTS`. Reaching that
    /// level turns them on.
    pub(crate) const ON_SINCE_SAFE_DEFAULTS: [Self; 2] =
        [Self::RolesNeedSecondFactor, Self::RefreshTokenLimit];

    /// Settings that an upgrade stores when it introduces them, each with the value that keeps the
    /// directory's earlier behavior.
    const VALUES_BEFORE_INTRODUCTION: [(Self, u64); 3] = [
        (Self::VisibleAttributes, VisibleAttributes::ALL.0),
        (Self::Confirmations, 0),
        (Self::LogArchive, 0),
    ];

    /// Name of the setting in the API and on the command line.
    pub const fn as_str(self) -> &'static str {
        DEFINITIONS[self as usize].name
    }

    /// The settings that admins can see and change.
    pub fn offered() -> impl Iterator<Item = Self> {
        let all = Self::ALL.into_iter();
        all.filter(|setting| *setting != Self::Confirmations)
    }

    /// Finds an offered setting by its name.
    pub fn parse(name: &str) -> Result<Self, InvalidSetting> {
        let found = Self::offered().find(|setting| setting.as_str() == name);
        found.ok_or_else(|| InvalidSetting::Unknown {
            name: truncate(name, InvalidSetting::SHOWN_CHARS),
        })
    }

    /// Description of the setting that users see.
    pub const fn description(self) -> &'static str {
        DEFINITIONS[self as usize].description
    }

    /// Unit of the setting's value.
    pub const fn unit(self) -> SettingValueUnit {
        DEFINITIONS[self as usize].unit
    }

    /// Value of the setting until an admin changes it.
    pub const fn default_value(self) -> u64 {
        DEFINITIONS[self as usize].default
    }

    /// The default in a directory of this feature level. It differs from [`Self::default_value`] in
    /// two cases: some protections are off below `SAFE_DEFAULTS`, and `confirmations` is on from
    /// the level that introduced it until just before `OPTIONAL_CONFIRMATIONS`.
    pub fn default_at(self, level: FeatureLevel) -> u64 {
        if level < FeatureLevel::SAFE_DEFAULTS && Self::ON_SINCE_SAFE_DEFAULTS.contains(&self) {
            return 0;
        }
        if self == Self::Confirmations
            && (self.level()..FeatureLevel::OPTIONAL_CONFIRMATIONS).contains(&level)
        {
            1
        } else {
            self.default_value()
        }
    }

    /// Value of the setting in a directory of this feature level, if `stored` is its value in the
    /// state.
    pub fn value_at(self, level: FeatureLevel, stored: Option<u64>) -> u64 {
        if level < self.level()
            && let Some(value) = self.value_before_introduction()
        {
            return value;
        }
        stored.unwrap_or(self.default_at(level))
    }

    fn value_before_introduction(self) -> Option<u64> {
        let mut values = Self::VALUES_BEFORE_INTRODUCTION.into_iter();
        values.find_map(|(setting, value)| (setting == self).then_some(value))
    }

    /// Lowest value that the setting can have.
    pub const fn min_value(self) -> u64 {
        *DEFINITIONS[self as usize].range.start()
    }

    /// Highest value that the setting can have.
    pub const fn max_value(self) -> u64 {
        *DEFINITIONS[self as usize].range.end()
    }

    /// Name under which the state stores the setting's value.
    pub const fn stored_name(self) -> &'static str {
        DEFINITIONS[self as usize].stored_name
    }

    /// Feature level from which the setting can be changed.
    pub(crate) const fn level(self) -> FeatureLevel {
        DEFINITIONS[self as usize].level
    }
}

impl fmt::Display for DirectorySetting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// A valid new value for a directory setting, or its reset to the default.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SettingChange {
    setting: DirectorySetting,
    value: Option<u64>,
}

impl SettingChange {
    /// Creates a change of a setting if the value is in range. `None` resets the setting to its
    /// default.
    pub fn new(setting: DirectorySetting, value: Option<u64>) -> Result<Self, InvalidSetting> {
        match value {
            Some(value) if value < setting.min_value() || value > setting.max_value() => {
                Err(InvalidSetting::OutOfBounds { setting, value })
            }
            Some(_) | None => Ok(Self { setting, value }),
        }
    }

    /// The changes to the settings of an existing directory when its feature level rises, in order.
    pub fn for_existing_directory(
        from: FeatureLevel,
        to: FeatureLevel,
    ) -> impl Iterator<Item = Self> {
        // At `SAFE_DEFAULTS`, `log_archive` is reset to its default, which is on. That comes last,
        // so that it overrides the 0 from `behavior_preserving`.
        let reaches_safe_defaults =
            from < FeatureLevel::SAFE_DEFAULTS && FeatureLevel::SAFE_DEFAULTS <= to;
        let archive = reaches_safe_defaults.then_some(Self::reset(DirectorySetting::LogArchive));
        Self::behavior_preserving(from, to).chain(archive)
    }

    /// The changes that keep the old behavior for settings that appear between these levels.
    fn behavior_preserving(from: FeatureLevel, to: FeatureLevel) -> impl Iterator<Item = Self> {
        let preserved = DirectorySetting::VALUES_BEFORE_INTRODUCTION
            .into_iter()
            .filter(move |(setting, _)| from < setting.level() && setting.level() <= to);
        preserved.map(|(setting, value)| Self {
            setting,
            value: Some(value),
        })
    }

    /// Returns the old default of each setting whose default changes between the two levels. The
    /// caller stores them where no admin has set a value, so that raising the level changes
    /// nothing. The protections in `ON_SINCE_SAFE_DEFAULTS` are left out, because they are meant to
    /// turn on.
    pub(crate) fn former_defaults(
        from: FeatureLevel,
        to: FeatureLevel,
    ) -> impl Iterator<Item = Self> {
        let differs = move |setting: &DirectorySetting| {
            !DirectorySetting::ON_SINCE_SAFE_DEFAULTS.contains(setting)
                && setting.level() <= from
                && setting.default_at(from) != setting.default_at(to)
        };
        DirectorySetting::ALL
            .into_iter()
            .filter(differs)
            .map(move |setting| Self {
                setting,
                value: Some(setting.default_at(from)),
            })
    }

    pub(crate) const fn reset(setting: DirectorySetting) -> Self {
        Self {
            setting,
            value: None,
        }
    }

    /// The setting that this change concerns.
    pub const fn setting(&self) -> DirectorySetting {
        self.setting
    }

    /// The new value of the setting; `None` resets it to its default.
    pub const fn value(&self) -> Option<u64> {
        self.value
    }
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Changes settings of the directory.
    pub(crate) fn configure(self, changes: &[SettingChange]) -> RuleResult<V> {
        // One record for each setting: if a setting is changed twice, the last change counts.
        let mut records: BTreeMap<DirectorySetting, SettingDiff> = BTreeMap::new();
        for change in changes {
            let setting = change.setting();
            let mut default = setting.default_at(self.view.level()?);
            // Without single sign-on, this setting's default has no effect. Reports on past access
            // read these records, so they must have the value that was in effect.
            if setting == DirectorySetting::RolesNeedSecondFactor && !self.view.has_sso()? {
                default = 0;
            }
            let before = self.view.stored_setting(setting)?.unwrap_or(default);
            let after = change.value().unwrap_or(default);
            let record = SettingDiff {
                setting,
                before,
                after,
            };
            records.insert(setting, record);
        }
        let mut records: Vec<_> = records.into_values().collect();
        records.retain(|record| record.before != record.after);
        let change = (!records.is_empty()).then_some(DirectoryWideChange::Settings(records));
        let events = changes
            .iter()
            .map(|change| StateChangeEvent::SettingChanged(*change));
        Ok(self.directory_result(change, events.collect()))
    }
}

/// Reason why a directory setting cannot be changed as requested.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidSetting {
    /// No setting has the requested name.
    #[error("there is no setting `{}`; valid settings: {}", name.escape_debug(), names())]
    Unknown {
        /// The unknown name of a setting, truncated if it is long.
        name: String,
    },
    /// The requested value is below the minimum or above the maximum of the setting.
    #[error(
        "{setting} cannot be {}; expected {} to {}",
        format_value(*setting, *value),
        format_value(*setting, setting.min_value()),
        format_value(*setting, setting.max_value())
    )]
    OutOfBounds {
        /// The setting whose change was requested.
        setting: DirectorySetting,
        /// The requested value of the setting, which is out of range.
        value: u64,
    },
}

impl InvalidSetting {
    const SHOWN_CHARS: usize = 64;
}

fn names() -> String {
    let names = DirectorySetting::offered().map(DirectorySetting::as_str);
    names.collect::<Vec<_>>().join(", ")
}

fn format_value(setting: DirectorySetting, value: u64) -> String {
    match setting.unit() {
        SettingValueUnit::Milliseconds => format!("{value} ms"),
        SettingValueUnit::Bytes => format!("{value} bytes"),
        SettingValueUnit::Count | SettingValueUnit::Categories => value.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_setting_takes_its_default_and_its_bounds_and_nothing_beyond() {
        for setting in DirectorySetting::offered() {
            assert_eq!(DirectorySetting::parse(setting.as_str()), Ok(setting));
            let within = [
                setting.min_value(),
                setting.default_value(),
                setting.max_value(),
            ];
            for value in within {
                let change = SettingChange::new(setting, Some(value)).expect("within bounds");
                assert_eq!((change.setting(), change.value()), (setting, Some(value)));
            }
            let below = setting.min_value().checked_sub(1);
            for value in below.into_iter().chain([setting.max_value() + 1]) {
                let refused = SettingChange::new(setting, Some(value));
                assert_eq!(refused, Err(InvalidSetting::OutOfBounds { setting, value }));
            }
        }
    }

    #[test]
    fn unknown_setting_is_an_error_that_lists_the_known_ones() {
        let error = DirectorySetting::parse("histories\n").expect_err("unknown");
        let text = error.to_string();
        assert!(text.contains("`histories\\n`"), "{text}");
        assert!(
            text.contains("history, history_bytes, tombstones, reserved_names, lockout"),
            "{text}"
        );
    }
}
