//! A file that was sent to a server, through the console or the API. It may have passwords, so it
//! stays in memory.

use std::io::{BufRead, Cursor};

use bytes::Bytes;
use quorid_directory::Schema;
use quorid_formats::{
    AccountFileFormat, ReadOptions,
    columns::{AccountField, ImportColumnRules},
    detect_format,
    encoding::Encoding,
    entries::{ImportBlocksInMemory, LdifImportConverter},
    ldap::RootDse,
    lines::{csv_columns, read_entries},
    text::TextDecodingReader,
};

use super::{
    file::{Input, Reader},
    group_file::{GroupLine, open_groups},
};
use crate::{Error, Result};

/// Maximum number of records in an upload. A sync or a dry run keeps something for each.
pub(super) const RECORDS_MAX: usize = 1_000_000;
/// The header of a CSV file names at least one of these fields.
const IDENTIFYING_FIELDS: [&str; 7] = [
    "id",
    "login_name",
    "real_name",
    "given_name",
    "family_name",
    "mail",
    "employee_number",
];

type Text = TextDecodingReader<Box<dyn BufRead + Send>>;

/// An uploaded file, with the options for reading it.
#[derive(Clone)]
pub struct Upload {
    /// The file.
    pub content: Bytes,
    /// Without one, the format is detected from the content.
    pub format: Option<AccountFileFormat>,
    /// Without one, the file is UTF-8 or has a byte order mark.
    pub encoding: Option<Encoding>,
    /// How to read its columns and values.
    pub options: ReadOptions,
    /// Whether existing accounts get the values of their lines.
    pub update: bool,
    /// Schema of the directory.
    pub schema: Schema,
    /// Set if the file stands for an LDAP server that is being migrated.
    pub dump: Option<DumpOptions>,
}

/// Options for an LDIF file with all users and groups of an LDAP server.
#[derive(Clone, Copy)]
pub struct DumpOptions {
    /// A server reports this itself, but a dump does not.
    pub(super) is_active_directory: bool,
    pub(super) replaces_passwords: bool,
    /// Whether the users and group members that the dump does not have are deleted.
    pub(super) deletes_others: bool,
}

/// Facts about a file, gathered before it is imported.
#[derive(Debug, Default)]
pub struct Survey {
    /// Warnings about the options for its columns.
    pub warnings: Vec<String>,
    /// The unknown columns that are ignored.
    pub ignored: Vec<String>,
    /// Whether any line may have a password in clear text, even an invalid line.
    pub has_passwords: bool,
    /// Whether a valid line has a TOTP seed.
    pub has_seeds: bool,
}

impl Upload {
    /// Number of lines that a server imports at the same time. Logins must not wait behind them.
    pub const IN_FLIGHT: usize = 16;

    /// Parses the whole file, which can take seconds. The error is `Invalid` if the
    /// options or the header are at fault, and `Input` if a later line is.
    pub fn survey(&self) -> Result<Survey> {
        let rules = self.rules()?;
        let (text, format) = self.text()?;
        if format == AccountFileFormat::Ldif && self.options.describe_hr_export() {
            let why = "the file is LDIF, so the options for HR exports do not apply";
            return Err(Error::invalid(why));
        }
        let mut reader = match self.dump {
            Some(options) => open_dump(text, format, rules.clone(), options)?,
            None => Reader::open(text, format, rules.clone())
                .map_err(|why| self.header_error(&rules, why))?,
        };
        let has_passwords = if format == AccountFileFormat::Csv {
            reader.header_fields().contains(&AccountField::Password)
        } else {
            let mut words = self.content.windows("password".len());
            words.any(|word| word.eq_ignore_ascii_case(b"password"))
        };
        let mut survey = Survey {
            warnings: rules.warnings().collect(),
            has_passwords,
            ..Survey::default()
        };
        let mut count = 0;
        loop {
            let line = reader.next();
            // A skipped line leaves only a warning.
            if count.max(reader.warnings.len()) > RECORDS_MAX {
                let why = "the file has more than a million records; use `quorid import`";
                return Err(Error::input(why));
            }
            let Some(line) = line else { break };
            let line = line.map_err(|error| Error::input(error.to_string()))?;
            if let Ok(account) = &line.content {
                survey.has_passwords |= account.password.is_some();
                survey.has_seeds |= account.credentials.is_some();
            }
            count += 1;
        }
        survey.ignored = rules.ignored_others();
        Ok(survey)
    }

    /// Parses a file that has only groups, which can take seconds.
    pub(super) fn groups(&self) -> Result<(Vec<GroupLine>, Survey)> {
        let rules = self.rules()?;
        let (text, format) = self.text()?;
        let mut lines = Vec::new();
        let mut count = 0;
        for line in open_groups(text, format, rules.clone())? {
            let line = line.map_err(|error| Error::input(error.to_string()))?;
            count += 1;
            if let Ok(group) = &line.content {
                count += group.members.len() + group.member_groups.len();
                count += group.attributes.values().map(Vec::len).sum::<usize>();
            }
            if count > RECORDS_MAX {
                let why = "the file has more than a million groups, members and values; use \
                           `quorid group import`";
                return Err(Error::input(why));
            }
            lines.push(line);
        }
        let survey = Survey {
            ignored: rules.ignored_others(),
            ..Survey::default()
        };
        Ok((lines, survey))
    }

    /// Checks the options for the columns.
    pub fn rules(&self) -> Result<ImportColumnRules<'_>> {
        ImportColumnRules::with_options(&self.schema, &self.options, self.update)
            .map_err(Error::invalid)
    }

    /// The column names of a CSV file, each with its value in the first record. Other formats have
    /// none.
    pub fn csv_columns(&self) -> Result<Vec<(String, String)>> {
        let (text, format) = self.text()?;
        if format != AccountFileFormat::Csv {
            return Ok(Vec::new());
        }
        csv_columns(text, &self.rules()?).map_err(Error::invalid)
    }

    fn text(&self) -> Result<(Text, AccountFileFormat)> {
        let content: Box<dyn BufRead + Send> = Box::new(Cursor::new(self.content.clone()));
        let mut text = Text::open_as(content, self.encoding).map_err(Error::invalid)?;
        let format = match self.format {
            Some(format) => format,
            None => detect_format(&mut text)
                .map_err(|error| Error::invalid(error.to_string()))?
                .unwrap_or(AccountFileFormat::Csv),
        };
        Ok((text, format))
    }

    /// The parser quotes unknown columns. In a file without a header, they are the first user's
    /// values, and one may be a password.
    fn header_error(&self, rules: &ImportColumnRules<'_>, why: String) -> Error {
        let columns = self.csv_columns().unwrap_or_default();
        let mut fields = columns
            .iter()
            .flat_map(|(name, _)| rules.fields(name).unwrap_or_default());
        if columns.is_empty() || fields.any(|field| IDENTIFYING_FIELDS.contains(&field.name())) {
            return Error::invalid(why);
        }
        Error::invalid(
            "no column is recognized as a username, a name or an email address; add a header \
             row, or map the columns",
        )
    }
}

impl Input for Upload {
    fn read<T>(self, consume: impl FnOnce(Reader<'_>) -> Result<T>) -> Result<T> {
        let (text, format) = self.text()?;
        let rules = self.rules()?;
        consume(match self.dump {
            Some(options) => open_dump(text, format, rules, options)?,
            None => Reader::open(text, format, rules).map_err(Error::invalid)?,
        })
    }
}

/// Reads the entries of a dump in the way that `quorid migrate ldap` reads those of a server.
fn open_dump(
    text: Text,
    format: AccountFileFormat,
    rules: ImportColumnRules<'_>,
    options: DumpOptions,
) -> Result<Reader<'_>> {
    if format != AccountFileFormat::Ldif {
        return Err(Error::invalid("only an LDIF file can be migrated"));
    }
    let root = RootDse {
        is_active_directory: options.is_active_directory,
        ..RootDse::default()
    };
    let converter = LdifImportConverter::new(rules, Box::<ImportBlocksInMemory>::default());
    let mut entries = read_entries(text, converter.for_server(&root)).map_err(Error::invalid)?;
    if options.replaces_passwords {
        entries.replace_passwords();
    }
    if options.deletes_others {
        entries.delete_others().map_err(|why| {
            Error::input(format!(
                "{why}, so Quorid cannot determine which users to delete"
            ))
        })?;
    }
    let reader = Reader::from_ldif(entries);
    // The users who are missing from a truncated dump would look as if they had left.
    if let Some((line, why)) = reader
        .remainder
        .as_ref()
        .and_then(|remainder| remainder.warning)
    {
        return Err(Error::input(format!("line {line}: {why}")));
    }
    Ok(reader)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn survey(text: &'static str) -> Result<Survey> {
        let upload = Upload {
            content: Bytes::from_static(text.as_bytes()),
            format: None,
            encoding: None,
            options: ReadOptions::default(),
            update: false,
            schema: Schema::default(),
            dump: None,
        };
        upload.survey()
    }

    #[test]
    fn a_file_without_a_header_is_not_quoted() {
        let error = survey("ana,Ana Lima,hunter2\nben,Ben Roth,hunter3\n").unwrap_err();
        assert!(error.message.contains("add a header row"), "{error}");
        assert!(!error.message.contains("hunter"), "{error}");
    }

    #[test]
    fn an_unknown_column_is_named() {
        let error = survey("login_name,real_name,floor\nana,Ana,3\n").unwrap_err();
        assert!(error.message.contains("floor"), "{error}");
    }

    #[test]
    fn passwords_are_noticed_even_in_invalid_lines() {
        for (text, expected) in [
            ("login_name,real_name\nana,Ana\n", false),
            ("login_name,real_name,password\nana,Lima,Ana,x\n", true),
            ("{\"login_name\": \"ana\", \"password\": [{}]}\n", true),
        ] {
            assert_eq!(survey(text).unwrap().has_passwords, expected, "{text}");
        }
    }
}
