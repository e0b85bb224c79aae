//! Reads a CSV or JSON file as a source.

use std::io::BufRead;

use quorid_directory::{MemberRule, Schema};
use quorid_formats::{
    account::ParsedAccount, columns::AccountField, lines::AccountImportFileReader,
};

use super::{EMPLOYEE_NUMBER, Planner, status::EXPIRES};
use crate::{Error, Result, names::values};

/// Attributes that an empty field does not remove, because they identify or restrict a user.
const KEPT: [&str; 3] = [EMPLOYEE_NUMBER, "external_id", "valid_from"];

impl Planner {
    /// Adds all rows of a file. Fails if the file is empty or cut off.
    pub fn read_file(&mut self, reader: &mut AccountImportFileReader<'_, impl BufRead>) -> Result {
        if reader.others.is_some() {
            return Err(
                Error::invalid("only CSV and JSON files can be synchronized")
                    .hint("quorid migrate"),
            );
        }
        reader.is_strict = true;
        let fields = reader.header_fields();
        self.has_groups = fields.contains(&AccountField::Groups);
        let columns = Vec::from_iter(fields.iter().map(|field| {
            if matches!(field, AccountField::AccountExpires | AccountField::LastDay) {
                EXPIRES
            } else {
                field.name()
            }
        }));
        for line in reader {
            let mut line = line.map_err(|error| Error::input(error.to_string()))?;
            if let Ok(record) = &mut line.content {
                clear_empty(&self.writer.schema, record, &columns);
            }
            self.add(line);
        }
        if self.rows.is_empty() {
            return Err(Error::input(
                "the file lists no users: did the export fail?",
            ));
        }
        Ok(())
    }
}

/// Lets empty cells and JSON's `null` remove the values on which rules can depend.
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
            && !KEPT.contains(&name)
            && !is_listed(&record.invalid_attributes)
            && !is_listed(&record.cleared)
        {
            record.cleared.push(name.to_owned());
        }
    }
}
