//! Applies the options for dates, status words and usernames to a row of CSV or JSON.

use jiff::tz::TimeZone;
use quorid_directory::{AttributeSyntax, is_true};

use super::{
    ReadOptions,
    account::{ParsedAccount, left_out},
    column_names::loose_name,
    columns::AccountField,
    dates::{Boundary, Calendar},
    presets::Layout,
    status::{Status, StatusWords},
    username::Template,
};

/// How a file writes its values.
#[derive(Clone, Debug, Default)]
pub(crate) struct Conventions {
    calendar: Calendar,
    statuses: StatusWords,
    pub(crate) username: Option<Template>,
    pub(crate) skips_without_username: bool,
}

/// An account whose fields are still being added.
#[derive(Debug, Default)]
pub struct Row {
    pub(crate) account: ParsedAccount,
    /// Whether a status column says that the user is hired, but has not started yet.
    is_pre_hire: bool,
    invalid_dates: Vec<InvalidDate>,
}

/// A date that could not be parsed. `field` is the name for messages, such as `last_day`, and
/// `attribute` is where it would be stored, such as `expires`.
#[derive(Debug)]
struct InvalidDate {
    field: String,
    attribute: String,
    text: String,
    why: &'static str,
}

impl Conventions {
    pub(crate) fn new(options: &ReadOptions, preset: Option<&Layout>) -> Result<Self, String> {
        let zone = options.time_zone.as_deref().map(|name| {
            TimeZone::get(name).map_err(|_| {
                format!("unknown --time-zone `{name}`; use a name such as America/Los_Angeles")
            })
        });
        let is_inactive = |word: &&String| {
            let mut inactive = options.inactive_statuses.iter();
            inactive.any(|other| loose_name(other) == loose_name(word))
        };
        if let Some(word) = options.active_statuses.iter().find(is_inactive) {
            return Err(format!(
                "--active-status and --inactive-status both name `{word}`"
            ));
        }
        let mut statuses = StatusWords::default();
        if let Some(preset) = preset {
            statuses.define(&preset.active_statuses, Status::Active);
        }
        statuses.define(&options.active_statuses, Status::Active);
        statuses.define(&options.inactive_statuses, Status::Inactive);
        let username = options.username.as_deref();
        let username = username.or_else(|| preset?.username.as_deref());
        Ok(Self {
            calendar: Calendar {
                format: options.date_format,
                zone: zone.transpose()?,
            },
            statuses,
            username: username.map(Template::parse).transpose()?,
            skips_without_username: options.skip_without_username,
        })
    }

    /// Adds the values of a field to a row.
    pub(crate) fn put(
        &self,
        row: &mut Row,
        field: AccountField<'_>,
        values: Vec<String>,
    ) -> Result<(), String> {
        match (field, values.as_slice()) {
            (AccountField::Active, words) => {
                for word in words {
                    let status = self.statuses.parse(word)?;
                    row.is_pre_hire |= status == Status::PreHire;
                    let is_disabled = status == Status::Inactive;
                    row.account
                        .limit_logins("disabled", is_disabled.to_string());
                }
                Ok(())
            }
            (AccountField::LastDay, [text]) => {
                if let Some(end) = self.convert_date(row, field, "expires", text, Boundary::LastDay)
                {
                    row.account.limit_logins("expires", end);
                }
                Ok(())
            }
            (AccountField::Attribute(attribute), [text])
                if attribute.syntax == AttributeSyntax::Time =>
            {
                let boundary = if attribute.name == "valid_from" {
                    Boundary::Start
                } else {
                    Boundary::End
                };
                let time = self.convert_date(row, field, &attribute.name, text, boundary);
                row.account.put(field, time.into_iter().collect::<Vec<_>>())
            }
            _ => row.account.put(field, values),
        }
    }

    /// Converts the date in `field` to a value for `attribute`. Returns `None` for an empty date,
    /// which is added to the account's `nulls`, and for an invalid one, which [`Row::finish`]
    /// reports.
    fn convert_date(
        &self,
        row: &mut Row,
        field: AccountField<'_>,
        attribute: &str,
        text: &str,
        boundary: Boundary,
    ) -> Option<String> {
        match self.calendar.convert(text, boundary) {
            Ok(Some(time)) => return Some(time),
            Ok(None) => row.account.nulls.push(attribute.to_owned()),
            Err(why) => row.invalid_dates.push(InvalidDate {
                field: field.name().to_owned(),
                attribute: attribute.to_owned(),
                text: text.trim().chars().take(80).collect(),
                why,
            }),
        }
        None
    }
}

impl Row {
    /// Returns the account, after the last field was added.
    pub(crate) fn finish(self) -> Result<ParsedAccount, String> {
        let mut account = self.account;
        // An invalid date rejects the row, unless the row disables the user: a termination must not
        // be blocked, and a disabled user cannot log in whatever the date.
        let is_disabled = account.value("disabled").is_some_and(is_true);
        for date in self.invalid_dates {
            let InvalidDate {
                field,
                attribute,
                text,
                why,
            } = date;
            // Every invalid date is noted in `left_out`. A sync reports only that note if the rest
            // of the row is unchanged. Setting `invalid_date` is what rejects the row.
            let message = left_out(&field, &text, format!("it {why}"));
            account.left_out.push(message);
            if !is_disabled {
                let message = format!("{field} `{text}` {why}");
                account.invalid_date.get_or_insert(message);
            }
            account.invalid_attributes.push(attribute);
        }
        // A new hire must not log in before the first day. `valid_from` normally ensures that.
        // Without it, the account is disabled.
        let is_rejected = account.invalid_date.is_some();
        if self.is_pre_hire && !is_rejected && account.value("valid_from").is_none() {
            account.limit_logins("disabled", true.to_string());
        }
        // A sync removes the attributes in `nulls`. Keep only those for which no other column had a
        // value, valid or not.
        let mut nulls = std::mem::take(&mut account.nulls);
        nulls.retain(|name| {
            account.value(name).is_none() && !account.invalid_attributes.contains(name)
        });
        account.nulls = nulls;
        account.finish()
    }
}
