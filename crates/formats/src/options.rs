//! Options that say how to read the users of a file.

use serde::{Deserialize, Serialize};

use super::{DateFormat, Preset};

/// How to read the columns and values of a file with users. This is plain data, which
/// [`ImportColumnRules::with_options`](crate::columns::ImportColumnRules::with_options) validates.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ReadOptions {
    /// System that wrote the file. The other options take precedence over its preset.
    pub preset: Option<Preset>,
    /// Mappings of the form `COLUMN=FIELD`.
    pub map: Vec<String>,
    /// Columns to skip.
    pub ignore: Vec<String>,
    /// Whether unknown columns are skipped, unless they may restrict logins. A preset implies it.
    pub ignore_others: bool,
    /// Without one, ambiguous dates are rejected.
    pub date_format: Option<DateFormat>,
    /// IANA name of the time zone of dates. The default is UTC.
    pub time_zone: Option<String>,
    /// Status words for users who can log in.
    pub active_statuses: Vec<String>,
    /// Status words for users who cannot log in.
    pub inactive_statuses: Vec<String>,
    /// Template for rows without a username, such as `{given_name}.{family_name}`.
    pub username: Option<String>,
    /// Whether rows are skipped if a value that their username is derived from is missing.
    pub skip_without_username: bool,
}

impl ReadOptions {
    /// Whether any option is set that applies only to the CSV and JSON exports of HR systems.
    #[must_use]
    pub fn describe_hr_export(&self) -> bool {
        let general = Self {
            map: self.map.clone(),
            ignore: self.ignore.clone(),
            ignore_others: self.ignore_others,
            ..Self::default()
        };
        *self != general
    }
}
