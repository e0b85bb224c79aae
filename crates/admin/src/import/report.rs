//! The results of an import, and the interface that shows them.

use std::{
    collections::{BTreeSet, HashMap},
    ops::{Deref, DerefMut},
};

use quorid_api::{Attribute, proto::SourceRun};
use quorid_directory::{Schema, UniqueValueKey};
use quorid_formats::{FilePosition, entries::IgnoredLdifItemCounts, lines::InvalidImportLine};

use super::{Import, ledger::Ledger, sync::Outcome};
pub use crate::Effect;
use crate::{
    Error, ErrorKind, Result,
    model::names::{is_set, values},
};

/// Prefix of group names in reports, which distinguishes them from usernames.
pub const GROUP: &str = "group:";

/// Position of a result that belongs to no line.
pub const NO_LINE: FilePosition = FilePosition { line: 0, bytes: 0 };

/// Maximum number of names in [`ImportResult::new_members`].
const NEW_MEMBERS_MAX: usize = 100;

/// Receives the results of an import, in the order of the lines. An error stops the import.
pub trait Report {
    /// Error of the interface.
    type Error: From<Error>;

    /// An account or a group was imported.
    fn done(&mut self, position: FilePosition, object: ImportResult) -> Result<(), Self::Error>;

    /// A line, or a member of a group, was rejected.
    fn rejected(&mut self, position: FilePosition, line: Rejection) -> Result<(), Self::Error>;

    /// An account was imported without a value.
    fn left_out(
        &mut self,
        position: FilePosition,
        name: &str,
        message: String,
    ) -> Result<(), Self::Error>;

    /// A line was imported as it is, with a remark.
    fn warn(&mut self, position: FilePosition, name: &str, text: &str);

    /// The parser has skipped the lines with these numbers, or has a remark about them.
    fn warn_about_lines(&mut self, warnings: Vec<(u64, String)>) {
        for (line, text) in warnings {
            self.warn(FilePosition { line, bytes: 0 }, "", &text);
        }
    }

    /// All following results are for groups.
    fn begin_groups(&mut self) {}

    /// The source has entries and values that are not imported.
    fn report_ignored_items(&mut self, counts: IgnoredLdifItemCounts);

    /// The account of a line exists. Its result may follow later.
    fn accepted(&mut self, _username: &str) {}

    /// A user whom the source does not have was deleted.
    fn deleted(&mut self, _username: &str) -> Result<(), Self::Error> {
        Ok(())
    }

    /// A sync has disabled a user, or removed them from groups.
    fn loses(&mut self, _username: &str, _loss: &Loss) -> Result<(), Self::Error> {
        Ok(())
    }

    /// A sync has enabled or adopted a user, or adopted a group.
    fn gains(&mut self, _username: &str, _gain: Gain) -> Result<(), Self::Error> {
        Ok(())
    }

    /// A sync has added the group `inner` to the group `outer`, or removed it from there.
    fn nests(&mut self, _inner: &str, _outer: &str, _is_added: bool) {}

    /// A sync has its plan, and begins to apply it.
    fn begin_sync(&mut self) {}

    /// A sync has ended without an interruption.
    fn end_sync(&mut self, _outcome: Outcome) {}

    /// The result of a sync, for the servers to record. `abort_error` has interrupted it.
    fn source_run(&self, _abort_error: Option<&Self::Error>) -> SourceRun {
        SourceRun::default()
    }
}

/// The access that a sync takes from a user.
#[derive(Debug, Default)]
pub struct Loss {
    /// Whether the account is disabled, or stops being valid.
    pub is_disabled: bool,
    /// Names of the groups that the user leaves, including dynamic ones.
    pub groups: BTreeSet<String>,
}

/// The ways in which a sync gives access to an existing account.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Gain {
    /// Whether the source takes over an account that it did not create.
    pub is_adopted: bool,
    /// Whether an account that was locked out can log in, at the latest from its start date.
    pub is_enabled: bool,
}

/// Wraps a [`Report`]. In a dry run, checks each result for conflicts with earlier lines first.
pub struct Recorder<R> {
    report: R,
    /// What the earlier lines would have written. Only a dry run needs this, because its requests
    /// store nothing that the server could check later lines against.
    ledger: Option<Ledger>,
    /// Gains to report if their lines are imported.
    gains: HashMap<FilePosition, Gain>,
    /// Fields that a sync changed before writing each line.
    changed: HashMap<FilePosition, Vec<String>>,
}

impl<R: Report> Recorder<R> {
    /// Wraps the report of an import.
    pub fn new(report: R, import: &Import) -> Self {
        let is_dry_run = import.client.is_dry_run();
        Self {
            report,
            ledger: is_dry_run.then(|| Ledger::new(import.schema.clone(), import.update)),
            gains: HashMap::new(),
            changed: HashMap::new(),
        }
    }

    /// Reports an account or a group. A dry run rejects it if an earlier line would take one of its
    /// values.
    pub fn record(
        &mut self,
        position: FilePosition,
        mut object: ImportResult,
    ) -> Result<(), R::Error> {
        if let Some(changed) = self.changed.remove(&position) {
            changed.iter().for_each(|field| object.add_field(field));
            // A dry run finds the same fields in another order.
            object.fields.sort();
        }
        let checked = match &mut self.ledger {
            Some(ledger) => ledger.record(position.line, object),
            None => Ok(object),
        };
        match checked {
            Ok(object) => {
                if let Some(gain) = self.gains.remove(&position) {
                    self.record_gain(position, &object, gain)?;
                }
                self.report.done(position, object)
            }
            Err(line) => self.report.rejected(position, line),
        }
    }

    /// Reports a gain, unless the result shows that the account stays disabled. The plan cannot
    /// predict that for an old `disabled` flag, because only the server knows who set it.
    fn record_gain(
        &mut self,
        position: FilePosition,
        object: &ImportResult,
        mut gain: Gain,
    ) -> Result<(), R::Error> {
        if gain.is_enabled && is_set(values(&object.attributes, "disabled")) {
            gain.is_enabled = false;
            let text = "the user stays disabled (manual) until you enable them";
            self.report.warn(position, &object.name, text);
        }
        if gain == Gain::default() {
            return Ok(());
        }
        self.report.gains(&object.name, gain)
    }

    /// Registers a gain to report with its line's result, unless the line is rejected.
    pub(super) fn expect_gain(&mut self, position: FilePosition, gain: Gain) {
        self.gains.insert(position, gain);
    }

    /// Registers fields that a sync has changed before writing the line at `position`. They are
    /// added to the line's result, because its own request finds them up to date.
    pub(super) fn add_changed_fields(&mut self, position: FilePosition, fields: Vec<String>) {
        self.changed.entry(position).or_default().extend(fields);
    }

    /// Whether a dry run would have created the account with this username.
    pub(super) fn would_create(&self, username: &str) -> bool {
        let ledger = self.ledger.as_ref();
        ledger.is_some_and(|ledger| ledger.creates(username))
    }

    /// Username of the account to which a dry run would have given a unique value.
    pub(super) fn would_hold(&self, key: &UniqueValueKey) -> Option<&str> {
        self.ledger.as_ref()?.holder(key)
    }

    /// Returns the report.
    pub fn into_report(self) -> R {
        self.report
    }
}

impl<R> Deref for Recorder<R> {
    type Target = R;

    fn deref(&self) -> &R {
        &self.report
    }
}

impl<R> DerefMut for Recorder<R> {
    fn deref_mut(&mut self) -> &mut R {
        &mut self.report
    }
}

/// An account or a group after its import, or after a dry run as it would be if it were imported.
#[derive(Debug)]
pub struct ImportResult {
    /// The effect on the account or group.
    pub effect: Effect,
    /// Username of the account, or `group:` and the name of the group.
    pub name: String,
    /// Id of an account; empty if the import did not read it.
    pub id: String,
    /// Full name of an account.
    pub real_name: String,
    /// Number of members that the source names for a group.
    pub members: usize,
    /// Number of members that a group gets.
    pub members_added: usize,
    /// The names of the first of them.
    pub new_members: Vec<String>,
    /// Names of the fields that the import sets in this account or group.
    pub fields: Vec<String>,
    /// For the group of a realm, the numbers of users who join and leave, as text.
    pub member_summary: Option<String>,
    /// Attributes of the imported account or group, except a POSIX number that the server assigns.
    /// Empty if the import does not change the object.
    pub attributes: Vec<Attribute>,
    /// Hash of the import line, by which a dry run recognizes repeated lines.
    pub content: u64,
    /// Why the account has less access than its line states.
    pub warning: Option<String>,
}

impl ImportResult {
    /// Creates a result with an effect, a name and fields.
    #[must_use]
    pub fn new(effect: Effect, name: String, fields: Vec<String>) -> Self {
        Self {
            effect,
            name,
            id: String::new(),
            real_name: String::new(),
            members: 0,
            members_added: 0,
            new_members: Vec::new(),
            fields,
            member_summary: None,
            attributes: Vec::new(),
            content: 0,
            warning: None,
        }
    }

    /// Creates the result of a group whose `fields` are set. A new group also gets its name.
    pub(super) fn for_group(name: &str, is_new: bool, mut fields: Vec<String>) -> Self {
        if is_new {
            fields.insert(0, "group_name".to_owned());
        }
        let effect = Effect::new(is_new, !fields.is_empty());
        Self::new(effect, format!("{GROUP}{name}"), fields)
    }

    /// The changes as the command line lists them.
    #[must_use]
    pub fn shown_fields(&self) -> Vec<&str> {
        if let Some(summary) = &self.member_summary {
            return vec![summary.as_str()];
        }
        let names = self.fields.iter();
        names.map(|name| Schema::standard_name(name)).collect()
    }

    /// Notes that this group gets a member.
    pub(super) fn add_member(&mut self, name: &str) {
        self.add_field("members");
        self.members_added += 1;
        if self.new_members.len() < NEW_MEMBERS_MAX {
            self.new_members.push(name.to_owned());
        }
    }

    /// Adds a field name to the list of fields that the import sets in this account or group.
    pub fn add_field(&mut self, field: &str) {
        if !self.fields.iter().any(|known| known == field) {
            self.fields.push(field.to_owned());
        }
        if self.effect == Effect::Unchanged {
            self.effect = Effect::Updated;
        }
    }
}

/// A rejected line, with the reason from the file's parser or from a server.
#[derive(Debug)]
pub struct Rejection {
    /// Username in the line, as far as it could be read. For a group, `group:` with the group's
    /// name.
    pub login_name: String,
    /// The reason.
    pub error: Error,
}

impl Rejection {
    /// Rejects a line that describes no account or group.
    pub fn invalid(username: &str, message: impl Into<String>) -> Self {
        InvalidImportLine::new(username, message).into()
    }

    /// Turns the error of a line's request into its rejection. Returns the error if it must stop
    /// the whole import. With `skips_denied`, a denied request fails only its own line.
    pub(super) fn from_error(username: String, error: Error, skips_denied: bool) -> Result<Self> {
        if error.rejects_one_line(skips_denied) {
            Ok(Self {
                login_name: username,
                error,
            })
        } else {
            Err(error)
        }
    }
}

impl From<InvalidImportLine> for Rejection {
    fn from(line: InvalidImportLine) -> Self {
        Self {
            login_name: line.login_name,
            error: Error::new(ErrorKind::InvalidLine, line.message),
        }
    }
}
