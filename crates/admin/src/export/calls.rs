//! The calls of `quorid.v1.Documents` that export files.

use quorid_api::{
    Client, Read, Reason,
    proto::{
        ExportConfigurationRequest, ExportGroupsRequest, ExportUsersRequest, ExportedFile,
        export_configuration_request::Format as ConfigurationFormat,
        export_groups_request::Format as GroupsFormat,
        export_users_request::{Column, Format as UsersFormat},
    },
};
use quorid_formats::AccountFileFormat;

use super::{DEFAULT_BASE, Extra, Sink};
use crate::{
    Error, ErrorKind, Result,
    call::{Call, CallResult},
    document,
    status::CallError,
};

/// Maximum size of an export, which the server holds in memory.
const BYTES_MAX: usize = 256 << 20;
const CSV: &str = "text/csv; charset=utf-8";
const JSON_LINES: &str = "application/jsonl";
const READ: Read = Read::Linearizable;

impl Call<'_> {
    pub(crate) async fn export_configuration(
        self,
        request: ExportConfigurationRequest,
    ) -> CallResult<ExportedFile> {
        let client = self.authorize_export().await?;
        let format = known(request.format, "format")?;
        let toml = Box::pin(document::export::export(&client)).await?;
        let (content_type, text) = match format {
            ConfigurationFormat::Unspecified | ConfigurationFormat::Toml => {
                ("application/toml", toml)
            }
            ConfigurationFormat::Json => ("application/json", to_json(&toml)?),
        };
        let mut file = ExportedFile::default();
        file.add(text.as_bytes())?;
        self.send_file(file, content_type)
    }

    pub(crate) async fn export_users(
        self,
        request: ExportUsersRequest,
    ) -> CallResult<ExportedFile> {
        let client = &self.authorize_export().await?;
        let format = known(request.format, "format")?;
        let with: Vec<_> = request.with.into_iter().map(extra).collect::<Result<_>>()?;
        if !with.is_empty() && matches!(format, UsersFormat::Ldif | UsersFormat::Report) {
            return Err(Error::invalid("`with` applies only to CSV and JSON Lines").into());
        }
        let mut file = ExportedFile::default();
        let content_type = match format {
            UsersFormat::Unspecified | UsersFormat::Csv | UsersFormat::Jsonl => {
                let is_csv = format != UsersFormat::Jsonl;
                Box::pin(super::accounts(is_csv, with, READ, client, &mut file)).await?;
                if is_csv { CSV } else { JSON_LINES }
            }
            UsersFormat::Ldif => {
                let base = if request.base.is_empty() {
                    DEFAULT_BASE
                } else {
                    &request.base
                };
                Box::pin(super::ldif(base, READ, client, &mut file)).await?;
                "text/x-ldif; charset=utf-8"
            }
            UsersFormat::Report => {
                let now = self.frontend.clock.now();
                Box::pin(super::report(now, READ, client, &mut file)).await?;
                CSV
            }
        };
        self.send_file(file, content_type)
    }

    pub(crate) async fn export_groups(
        self,
        request: ExportGroupsRequest,
    ) -> CallResult<ExportedFile> {
        let client = self.authorize_export().await?;
        let (format, content_type) = match known(request.format, "format")? {
            GroupsFormat::Unspecified | GroupsFormat::Jsonl => {
                (AccountFileFormat::Jsonl, JSON_LINES)
            }
            GroupsFormat::Csv => (AccountFileFormat::Csv, CSV),
        };
        let mut file = ExportedFile::default();
        Box::pin(super::groups(format, READ, &client, &mut file)).await?;
        self.send_file(file, content_type)
    }

    /// Returns a client for the export. The right to list the directory is not enough, because an
    /// export takes much memory.
    async fn authorize_export(self) -> Result<Client, CallError> {
        self.service
            .authorize_auditor(self.caller, "exporting the directory")
            .await?;
        Ok(self.client())
    }

    fn send_file(self, mut file: ExportedFile, content_type: &str) -> CallResult<ExportedFile> {
        content_type.clone_into(&mut file.content_type);
        self.at_current_revision(file)
    }
}

impl Sink for ExportedFile {
    type Error = Error;

    fn add(&mut self, record: &[u8]) -> Result {
        if self.content.len() + record.len() > BYTES_MAX {
            let why = format!(
                "the export is larger than {} MiB; use `quorid export`, or list page by page",
                BYTES_MAX >> 20
            );
            return Err(Error::refused(Reason::LimitExceeded, why));
        }
        self.content.extend_from_slice(record);
        Ok(())
    }

    fn warn(&mut self, warning: &str) {
        self.warnings.push(warning.to_owned());
    }
}

/// Converts the value of an enum field. Its getter would replace an unknown one with the default.
fn known<T: TryFrom<i32>>(value: i32, field: &str) -> Result<T> {
    T::try_from(value).map_err(|_| Error::invalid(format!("`{field}` has an unknown value")))
}

fn extra(column: i32) -> Result<Extra> {
    match known(column, "with")? {
        Column::Unspecified => Err(Error::invalid("`with` has an empty value")),
        Column::Groups => Ok(Extra::Groups),
        Column::Factors => Ok(Extra::Factors),
        Column::LastLogin => Ok(Extra::LastLogin),
        Column::ExpiringGroups => Ok(Extra::ExpiringGroups),
    }
}

/// Converts the TOML, because a document's own JSON would have `null` for each omitted key.
fn to_json(toml: &str) -> Result<String> {
    let fault = |why: String| Error::new(ErrorKind::Fault, format!("cannot write JSON: {why}"));
    let table: toml::Table = toml::from_str(toml).map_err(|why| fault(why.to_string()))?;
    let json = serde_json::to_string_pretty(&table).map_err(|why| fault(why.to_string()))?;
    Ok(json + "\n")
}
