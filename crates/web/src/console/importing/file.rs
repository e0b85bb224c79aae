//! Parses an uploaded import file.

use std::path::Path;

use axum::body::Bytes;
use quorid_api::proto::{Account, CreateAccountRequest};
use quorid_directory::Schema;
use quorid_formats::{
    AccountFileFormat, PERSON, SERVICE,
    account::ParsedAccount,
    columns::{self, ImportColumnRules},
    encoding::Encoding,
    format_of,
    lines::{AccountImportFileReader, csv_columns},
    text::TextDecodingReader,
};
use quorid_grpc::new_account;

use super::{
    PendingImportLine, WebConsoleImportProgress,
    links::ImportedAccountLink,
    mapping::{self, ImportColumn},
    rejections::RejectedImportLine,
};
use crate::html::problem;

/// File that a visitor uploaded to import accounts, with the options for its columns.
#[derive(Clone)]
pub(super) struct UploadedImportFile {
    pub(super) name: String,
    pub(super) content: Bytes,
    pub(super) maps: Vec<String>,
    pub(super) ignored: Vec<String>,
    pub(super) ignores_others: bool,
    pub(super) encoding: Option<Encoding>,
}

impl UploadedImportFile {
    /// Whether the file is neither UTF-8 nor marked as UTF-16, so that its encoding is a choice.
    pub(super) fn has_older_encoding(&self) -> bool {
        str::from_utf8(&self.content).is_err()
            && TextDecodingReader::open(&self.content[..]).is_ok_and(|text| !text.is_unicode())
    }

    /// Parses the uploaded import file. This can take seconds, so it must not run on the thread of a connection.
    /// `of_csv` gets the columns of a CSV file, unless the file has an error that no choice of columns can mend.
    pub(super) fn read(
        self,
        schema: &Schema,
        of_csv: &mut Vec<ImportColumn>,
    ) -> Result<WebConsoleImportProgress, String> {
        let open = || {
            TextDecodingReader::open(&self.content[..])
                .map(|text| text.with_encoding(self.encoding))
        };
        let mut text = open()?;
        let format = match AccountFileFormat::of(Path::new(&self.name)) {
            Some(format) => format,
            None => format_of(&mut text)
                .map_err(|error| error.to_string())?
                .unwrap_or(AccountFileFormat::Csv),
        };
        let maps = self.maps.iter().map(|it| columns::mapping(it));
        let columns =
            ImportColumnRules::new(schema, maps.collect::<Result<_, _>>()?, self.ignored, false)?;
        let columns = columns.ignoring_others(self.ignores_others);
        if format == AccountFileFormat::Csv {
            let found = csv_columns(open()?, &columns)?;
            *of_csv = mapping::columns(found, &columns);
        }
        let mut state = WebConsoleImportProgress::new();
        let mut lines = AccountImportFileReader::open(text, format, columns.clone())?;
        if let Some((line, text)) = lines.others.as_ref().and_then(|it| it.warning) {
            state.remark(line, "", text);
        }
        columns.warnings().for_each(|it| state.remark(1, "", &it));
        for group in lines.others.take().into_iter().flat_map(|it| it.groups) {
            let text = "this group was left out: the command quorid import imports the groups of LDIF files";
            state.remark(group.position.line, &group.line.group_name, text);
        }
        for line in lines.by_ref() {
            let line = line
                .inspect_err(|_| of_csv.clear())
                .map_err(|why| why.to_string())?;
            let number = line.number;
            let refused = |name, why: &str| RejectedImportLine {
                line: number,
                name,
                why: problem::sentence(why),
            };
            let mut new = match line.content {
                Ok(new) => new,
                Err(bad) => {
                    state.rejected.push(refused(bad.login_name, &bad.message));
                    continue;
                }
            };
            let login_name = new.login_name.clone();
            // The password must not work without its second factor.
            if new.credentials.is_some() {
                state.rejected.push(refused(
                    login_name,
                    "only the command quorid import takes totp_seed",
                ));
                continue;
            }
            let links = ImportedAccountLink::take_all(schema, &mut new);
            let mut remarks = std::mem::take(&mut new.left_out);
            remarks.extend(new.warning().map(str::to_owned));
            match new_account(schema, request(new)) {
                Ok(account) => {
                    remarks
                        .iter()
                        .for_each(|it| state.remark(number, &login_name, it));
                    state.left.push(PendingImportLine {
                        line: number,
                        account,
                        exists: false,
                        links,
                    });
                }
                Err(why) => state.rejected.push(refused(login_name, &why.to_string())),
            }
        }
        state.has_guessed_encoding = lines.has_guessed_encoding();
        state.ignored = columns.ignored_others();
        Ok(state)
    }
}

/// Creates the API request that creates an account from a line of an import file.
fn request(line: ParsedAccount) -> CreateAccountRequest {
    let kind = if line.is_new_service() {
        SERVICE
    } else {
        PERSON
    };
    CreateAccountRequest {
        account: Some(Account {
            real_name: line.new_real_name(),
            kind: kind.to_owned(),
            login_name: line.login_name,
            attributes: line.attributes,
            ..Account::default()
        }),
        assign_posix_number: line.assign_posix_number,
        password: line.password.unwrap_or_default(),
        password_hash: line.password_hash.unwrap_or_default(),
        ..CreateAccountRequest::default()
    }
}
