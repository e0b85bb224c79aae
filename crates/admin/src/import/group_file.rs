//! Imports a CSV or JSON file that has only groups.

use std::io::BufRead;

use quorid_formats::{
    AccountFileFormat, FilePosition,
    columns::ImportColumnRules,
    entries::LdifGroup,
    groups::{GroupFileColumns, GroupImportFileReader, ParsedGroup},
    lines::ParsedImportLine,
    text::TextDecodingReader,
};

use super::{
    Import,
    report::{GROUP, Recorder, Rejection, Report},
};
use crate::{Error, Result};

/// A line of a file with groups.
pub type GroupLine = ParsedImportLine<ParsedGroup>;

/// Opens a file with groups.
pub fn open_groups<R: BufRead>(
    input: TextDecodingReader<R>,
    format: AccountFileFormat,
    rules: ImportColumnRules<'_>,
) -> Result<GroupImportFileReader<'_, R>> {
    let columns = GroupFileColumns(rules);
    let lines = match format {
        AccountFileFormat::Csv => GroupImportFileReader::open_csv(input, &columns),
        AccountFileFormat::Jsonl => GroupImportFileReader::open_json(input, columns),
        AccountFileFormat::Ldif => {
            let why =
                "groups cannot be imported alone from LDIF: an LDIF file contains accounts too";
            return Err(Error::invalid(why).hint("quorid import"));
        }
    };
    lines.map_err(Error::invalid)
}

impl Import {
    /// Imports the groups of a file. It is read whole first, so that no group is imported if
    /// reading fails.
    pub async fn run_group_lines<R: Report>(
        &self,
        lines: Vec<GroupLine>,
        report: &mut Recorder<R>,
    ) -> Result<(), R::Error> {
        let mut groups = Vec::new();
        for line in lines {
            let position = FilePosition {
                line: line.number,
                bytes: line.bytes,
            };
            match line.content {
                // The importer takes groups in their LDIF form. The LDIF-only fields stay
                // empty, because `line` has the members by name.
                Ok(line) => groups.push(LdifGroup {
                    sam_name: String::new(),
                    key: String::new(),
                    position,
                    line,
                    members: Vec::new(),
                }),
                Err(invalid) => {
                    let name = format!("{GROUP}{}", invalid.login_name);
                    report.rejected(position, Rejection::invalid(&name, invalid.message))?;
                }
            }
        }
        self.run_groups(groups, report).await
    }
}
