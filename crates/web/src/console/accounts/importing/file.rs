//! Parses an uploaded import file.

use std::path::Path;

use axum::body::Bytes;
use quorid_directory::Schema;
use quorid_formats::{
    AccountFileFormat,
    columns::{self, ImportColumnRules},
    detect_format,
    encoding::{Encoding, UNDECODABLE},
    entries::LdifRemainder,
    lines::{AccountImportFileReader, ParsedImportLine, csv_columns},
    text::{TextDecodingReader, read_text},
};
use quorid_service::ServiceError;

use super::{
    ImportProgress,
    mapping::{self, ImportColumn},
    rejections::RejectedImportLine,
};
use crate::Web;

/// File that a visitor uploaded to import accounts, with the options for its columns.
#[derive(Clone)]
pub(super) struct UploadedImportFile {
    pub(super) name: String,
    pub(super) content: Bytes,
    /// Column mappings, each as `COLUMN=FIELD`.
    pub(super) maps: Vec<String>,
    /// Names of the columns to ignore.
    pub(super) ignored: Vec<String>,
    /// Whether all unknown columns are ignored.
    pub(super) ignores_others: bool,
    pub(super) encoding: Option<Encoding>,
    /// Whether the visitor may import TOTP seeds. The parser checks this, because a dry run does
    /// not.
    pub(super) may_import_seeds: bool,
}

/// The content of a file, for the importer.
pub(super) struct Lines {
    pub(super) schema: Schema,
    pub(super) accounts: Vec<ParsedImportLine>,
    /// What an LDIF file has apart from accounts, such as groups. `None` for other formats.
    pub(super) others: Option<LdifRemainder>,
}

/// The lines of a file with what parsing has found, or the reason why it cannot be read.
type Parsed = Result<(ImportProgress, Lines), String>;

impl UploadedImportFile {
    /// Whether the visitor has chosen an encoding, or has to.
    pub(super) fn needs_encoding(&self) -> bool {
        self.encoding.is_some() || read_text(&self.content[..]).is_err()
    }

    /// Parses the file in the thread pool, because this can take seconds. Also returns the columns
    /// of a CSV file, unless it has an error that no column mapping can fix.
    pub(super) async fn read_in_pool(
        &self,
        web: &Web,
    ) -> Result<(Parsed, Vec<ImportColumn>), ServiceError> {
        let upload = self.clone();
        let schema = web.service.objects().schema();
        let read = move || {
            let mut columns = Vec::new();
            (upload.read(&schema, &mut columns), columns)
        };
        Ok(web.threads.run_in_pool(read).await?)
    }

    /// Parses the file. `csv_columns_out` gets the columns of a CSV file even if parsing then
    /// fails, so that the visitor can map them. It is cleared if reading a line fails, which no
    /// mapping fixes.
    fn read(self, schema: &Schema, csv_columns_out: &mut Vec<ImportColumn>) -> Parsed {
        let open = || TextDecodingReader::open_as(&self.content[..], self.encoding);
        let mut text = open()?;
        let format = match AccountFileFormat::from_path(Path::new(&self.name)) {
            Some(format) => format,
            None => detect_format(&mut text)
                .map_err(|error| error.to_string())?
                .unwrap_or(AccountFileFormat::Csv),
        };
        let maps = self.maps.iter().map(|text| columns::mapping(text));
        let rules = ImportColumnRules::new(
            schema,
            maps.collect::<Result<_, _>>()?,
            self.ignored,
            /* update */ false,
        )?;
        let rules = rules.ignoring_others(self.ignores_others);
        if format == AccountFileFormat::Csv {
            let headers = csv_columns(open()?, &rules)?;
            *csv_columns_out = mapping::columns(headers, &rules);
        }
        let mut state = ImportProgress::new();
        let mut lines = AccountImportFileReader::open(text, format, rules.clone())?;
        if let Some((line, text)) = lines.remainder.as_ref().and_then(|others| others.warning) {
            state.remark(line, "", text);
        }
        rules
            .warnings()
            .for_each(|warning| state.remark_on_file(&warning));
        let mut parsed = Lines {
            schema: schema.clone(),
            others: lines.remainder.take(),
            accounts: Vec::new(),
        };
        for line in lines.by_ref() {
            let line = line
                .inspect_err(|_| csv_columns_out.clear())
                .map_err(|why| why.to_string())?;
            match &line.content {
                // Do not keep invalid lines, of which a file can have half a million. Only the
                // groups of an LDIF file need them.
                Err(invalid) if parsed.others.is_none() => {
                    let rejected = RejectedImportLine::new(
                        line.number,
                        &invalid.login_name,
                        &for_console(&invalid.message),
                    );
                    state.rejected.push(rejected);
                }
                Ok(account) if account.credentials.is_some() && !self.may_import_seeds => {
                    let why = "only admins can import totp_seed";
                    state.rejected.push(RejectedImportLine::new(
                        line.number,
                        &account.login_name,
                        why,
                    ));
                }
                Ok(_) | Err(_) => parsed.accounts.push(line),
            }
        }
        for (line, text) in &lines.warnings {
            state.remark(*line, "", text);
        }
        state.ignored = rules.ignored_others();
        Ok((state, parsed))
    }
}

/// Rewords a reader's advice that names an option of the command line.
pub(super) fn for_console(message: &str) -> String {
    message
        .replace(
            UNDECODABLE,
            "the text is in another encoding; choose the file's encoding, or save it as UTF-8",
        )
        .replace(", or skip such rows with --skip-without-username", "")
}
