//! Parses an uploaded import file.

use std::path::Path;

use axum::body::Bytes;
use quorid_admin::{
    ErrorKind,
    import::{Survey, Upload},
};
use quorid_formats::{
    AccountFileFormat, ReadOptions,
    encoding::{Encoding, UNDECODABLE},
    text::read_text,
};
use quorid_service::ServiceError;

use super::mapping::{self, ImportColumn};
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
    /// Whether the visitor may import TOTP seeds.
    pub(super) may_import_seeds: bool,
}

impl UploadedImportFile {
    /// Whether the visitor has chosen an encoding, or has to.
    pub(super) fn needs_encoding(&self) -> bool {
        self.encoding.is_some() || read_text(&self.content[..]).is_err()
    }

    /// The file as the importer takes it.
    pub(super) fn input(&self, web: &Web) -> Upload {
        Upload {
            content: self.content.clone(),
            format: AccountFileFormat::from_path(Path::new(&self.name)),
            encoding: self.encoding,
            options: ReadOptions {
                map: self.maps.clone(),
                ignore: self.ignored.clone(),
                ignore_others: self.ignores_others,
                ..ReadOptions::default()
            },
            update: false,
            schema: web.service.objects().schema(),
            dump: None,
        }
    }

    /// Parses the file in the thread pool, because this can take seconds. Also returns the columns
    /// of a CSV file, unless it has an error that no column mapping can fix.
    pub(super) async fn survey(
        &self,
        web: &Web,
    ) -> Result<(quorid_admin::Result<Survey>, Vec<ImportColumn>), ServiceError> {
        let input = self.input(web);
        let read = move || {
            let survey = input.survey();
            let is_unreadable =
                matches!(&survey, Err(error) if matches!(error.kind, ErrorKind::Input));
            let columns = match (input.csv_columns(), input.rules()) {
                (Ok(headers), Ok(rules)) if !is_unreadable => mapping::columns(headers, &rules),
                _ => Vec::new(),
            };
            (survey, columns)
        };
        Ok(web.threads.run_in_pool(read).await?)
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
