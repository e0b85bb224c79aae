//! Reads a CSV or JSON file as a source.

use std::io::BufRead;

use quorid_directory::{MemberRule, Schema};
use quorid_formats::{
    account::ParsedAccount,
    columns::{AccountField, ImportColumnRules},
    lines::{AccountImportFileReader, ImportLineParser as _},
};

use super::{
    EMPLOYEE_NUMBER, Planner,
    members::{Joiner, Members},
    status::{EXPIRES, Expiry},
};
use crate::{Error, Result, model::names::values};

/// Attributes that an empty field does not remove, because they identify or restrict a user.
const NEVER_CLEARED: [&str; 3] = [EMPLOYEE_NUMBER, "external_id", "valid_from"];
const MAY_BE_CUT_OFF: &str = "it would rename its user or extend their access, but the file ends without a line \
     break and may be cut off; if it is complete, add one";

/// What the last field of a file decides. Without a final line break, that field may be cut off.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum TruncatedField {
    /// The user's identity, or whether they can log in.
    Access,
    Groups,
}

impl TruncatedField {
    fn from_field(field: AccountField<'_>) -> Option<Self> {
        let is_key = ["login_name", EMPLOYEE_NUMBER].contains(&field.name());
        if is_key || ImportColumnRules::limits_logins(field) {
            return Some(Self::Access);
        }
        (field == AccountField::Groups).then_some(Self::Groups)
    }
}

impl Planner {
    /// Adds all rows of a file. Fails if the file is empty or cut off.
    pub(in crate::import) fn read_file(
        &mut self,
        reader: &mut AccountImportFileReader<'_, impl BufRead>,
    ) -> Result {
        if reader.remainder.is_some() {
            return Err(
                Error::invalid("only CSV and JSON files can be synchronized")
                    .hint("quorid migrate"),
            );
        }
        reader.is_strict = true;
        let fields = reader.header_fields();
        self.has_groups = fields.contains(&AccountField::Groups);
        let mut columns = Vec::new();
        for field in fields.iter() {
            let is_expiry = matches!(field, AccountField::AccountExpires | AccountField::LastDay);
            columns.push(if is_expiry { EXPIRES } else { field.name() });
        }
        while let Some(line) = reader.next() {
            let mut line = line.map_err(|error| Error::input(error.to_string()))?;
            if let Ok(record) = &mut line.content {
                clear_empty(&self.writer.schema, record, &columns);
            }
            let truncated = reader.unterminated.and_then(TruncatedField::from_field);
            self.truncated = truncated.map(|field| (self.rows.len(), field));
            self.add(line);
        }
        if self.rows.is_empty() {
            return Err(Error::input(
                "the file lists no users: did the export fail?",
            ));
        }
        self.restrict_truncated_values();
        Ok(())
    }

    /// Rejects a row whose last field may be truncated, if it would rename its user or extend their
    /// access. Its revocations still apply.
    fn restrict_truncated_values(&mut self) {
        let Some((last, TruncatedField::Access)) = self.truncated else {
            return;
        };
        let row = &self.rows[last];
        let (Some(index), Some(record)) = (row.account, row.record()) else {
            return;
        };
        let (account, after) = self.before_and_after(index, record);
        let is_renamed = row.name != account.login_name;
        let expires_later =
            Expiry::from_attributes(&after) > Expiry::from_attributes(&account.attributes);
        let is_enabled = self.gains.get(&last).is_some_and(|gain| gain.is_enabled);
        if is_renamed || expires_later || is_enabled {
            self.rows[last].restrict(MAY_BE_CUT_OFF.to_owned());
        }
    }

    /// Rejects a possibly truncated row if its existing user would join a group whose name is a
    /// prefix of another's: `sales` may be what is left of `sales-interns`. Its revocations still
    /// apply.
    pub(super) fn restrict_truncated_groups(&mut self, members: &Members) {
        let Some((last, TruncatedField::Groups)) = self.truncated else {
            return;
        };
        let is_last_row = |joiner: &Joiner| matches!(joiner, Joiner::Row(row) if *row == last);
        let mut joined = members
            .changes
            .iter()
            .filter(|change| change.joiners.iter().any(is_last_row));
        let groups = &self.groups.list;
        let is_ambiguous = joined.any(|change| {
            let name = &groups[change.group].name;
            groups
                .iter()
                .any(|other| other.name != *name && other.name.starts_with(name))
        });
        if is_ambiguous && self.rows[last].account.is_some() {
            self.rows[last].restrict(MAY_BE_CUT_OFF.to_owned());
        }
    }
}

/// Treats empty cells and JSON `null` as removals, for attributes that group rules can use.
/// Otherwise an outdated value would keep its user in a dynamic group.
fn clear_empty(schema: &Schema, record: &mut ParsedAccount, columns: &[&str]) {
    let nulls = std::mem::take(&mut record.nulls);
    for name in columns
        .iter()
        .copied()
        .chain(nulls.iter().map(String::as_str))
    {
        let is_listed = |names: &[String]| names.iter().any(|listed| listed == name);
        if values(&record.attributes, name).is_empty()
            && schema.by_name(name).is_ok_and(MemberRule::may_name)
            && !NEVER_CLEARED.contains(&name)
            && !is_listed(&record.invalid_attributes)
            && !is_listed(&record.cleared)
        {
            record.cleared.push(name.to_owned());
        }
    }
}
