//! The calls of `quorid.v1.Bulk` that import, sync or migrate an uploaded file on this server.

mod collector;
mod keycloak;
mod wording;

use std::{mem::take, sync::Arc};

use bytes::Bytes;
use clap::ValueEnum;
use quorid_api::{
    AccountName, Client, INVITATIONS_MAX,
    proto::{ImportFileRequest, ImportGroupsRequest, ImportReport},
};
use quorid_directory::SourceSettings;
use quorid_formats::{ReadOptions, encoding::Encoding};
use quorid_service::{ReadConsistency, ServiceError};
use tokio::sync::OwnedSemaphorePermit;
use zeroize::Zeroizing;

use self::{collector::Collector, wording::Wording};
use super::{
    Action, DumpOptions, Import, SyncOptions, Upload,
    report::{Recorder, Report as _},
    sync::{Mode, Source},
};
use crate::{
    Error, Result,
    call::{Call, CallResult},
    status::CallError,
};

/// Maximum number of values of a repeated option. Each is compared with each column.
const OPTIONS_MAX: usize = 100;

impl Call<'_> {
    pub(crate) async fn import_file(
        self,
        mut request: ImportFileRequest,
    ) -> CallResult<ImportReport> {
        let content = Zeroizing::new(take(&mut request.file));
        let permissions = self.service.permissions();
        permissions.authorize_import(self.caller).await?;
        let action = action(&request)?;
        if matches!(action, Action::Sync(_)) {
            permissions
                .authorize_admin(self.caller, "syncing a file")
                .await?;
        }
        let dump = DumpOptions {
            is_active_directory: request.active_directory,
            replaces_passwords: request.replace_passwords,
            deletes_others: request.delete,
        };
        let update = request.update || matches!(action, Action::Sync(_));
        let upload = Upload {
            format: choice("format", &request.format)?,
            encoding: encoding(&request.encoding)?,
            dump: non_empty(&request.migrate).and(Some(dump)),
            ..self
                .upload(content, read_options(&request)?, update)
                .await?
        };
        let import = self.importer(&upload, request.dry_run);
        let is_dry_run = import.client.is_dry_run();
        if request.invite {
            // A dry run without any accounts checks the permission and the email settings.
            let client = import.client.dry_run();
            client.send_invitations(&[], false, None).await?;
        }
        let surveyed = upload.clone();
        let survey = self.frontend.threads.run_in_pool(move || surveyed.survey());
        let survey = survey.await.map_err(ServiceError::from)?;
        let survey =
            survey.map_err(|error| invalid("file", &Wording::PLAIN.apply(&error.message)))?;
        if survey.has_seeds {
            permissions.authorize_credential_import(self.caller).await?;
        }

        let invites = request.invite && !is_dry_run;
        let mut report = Recorder::new(Collector::new(survey, invites), &import);
        // `upload` keeps the permit until the call ends.
        let mut result = Box::pin(import.run_file(upload.clone(), action, &mut report)).await;
        let mut report = report.into_report();
        if result.is_ok()
            && let Some(accounts) = report.to_invite.take()
        {
            result = invite(&import.client, &accounts, &mut report.invited).await;
        }
        self.at_current_revision(report.finish(result.err(), is_dry_run)?)
    }

    pub(crate) async fn import_groups(
        self,
        request: ImportGroupsRequest,
    ) -> CallResult<ImportReport> {
        let content = Zeroizing::new(request.file);
        self.service
            .permissions()
            .authorize_import(self.caller)
            .await?;
        let options = ReadOptions {
            ignore: list("ignore", &request.ignore)?,
            ignore_others: request.ignore_others,
            ..ReadOptions::default()
        };
        let upload = Upload {
            format: choice("format", &request.format)?,
            encoding: encoding(&request.encoding)?,
            ..self.upload(content, options, request.update).await?
        };
        let import = Import {
            // Several lines may concern the same group, and `auto` numbers follow the file's order.
            in_flight: 1,
            ..self.importer(&upload, request.dry_run)
        };
        let parsed = upload.clone();
        let parsed = self.frontend.threads.run_in_pool(move || parsed.groups());
        let parsed = parsed.await.map_err(ServiceError::from)?;
        let (lines, survey) =
            parsed.map_err(|error| invalid("file", &Wording::PLAIN.apply(&error.message)))?;
        let mut report = Recorder::new(Collector::new(survey, false), &import);
        report.begin_groups();
        let result = Box::pin(import.run_group_lines(lines, &mut report)).await;
        let is_dry_run = import.client.is_dry_run();
        self.at_current_revision(report.into_report().finish(result.err(), is_dry_run)?)
    }

    /// Takes the permit for an import. The result keeps it.
    async fn upload(
        self,
        bytes: Zeroizing<Vec<u8>>,
        options: ReadOptions,
        update: bool,
    ) -> Result<Upload, CallError> {
        let Ok(permit) = Arc::clone(&self.frontend.imports).try_acquire_owned() else {
            return Err(CallError::busy("this server is running too many imports"));
        };
        let objects = self.service.objects();
        let schema = objects.fresh_schema(self.caller, ReadConsistency::Linearizable);
        let schema = schema.await?;
        Ok(Upload {
            content: Bytes::from_owner(Content {
                bytes,
                _permit: permit,
            }),
            format: None,
            encoding: None,
            options,
            update,
            schema,
            dump: None,
        })
    }

    fn importer(self, upload: &Upload, dry_run: bool) -> Import {
        // Each request of the import is authenticated anew, so a revocation stops it.
        let mut caller = self.caller.clone().after_request();
        caller.dry_run |= dry_run;
        Import {
            client: Call::new(self.frontend, &caller).client(),
            schema: upload.schema.clone(),
            in_flight: Upload::IN_FLIGHT,
            update: upload.update,
            creates_groups: true,
            // The CLI stops at a denied line. The caller's role is known here, so a denial concerns
            // only its line, such as that of an admin.
            skips_denied: true,
        }
    }
}

/// An uploaded file. It counts as a running import while any thread still reads it, even after its
/// client has gone.
struct Content {
    bytes: Zeroizing<Vec<u8>>,
    _permit: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for Content {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Queues invitations, and counts them in `invited`.
async fn invite(client: &Client, accounts: &[AccountName], invited: &mut u64) -> Result {
    for batch in accounts.chunks(INVITATIONS_MAX) {
        let again = false;
        let results = client.send_invitations(batch, again, None).await;
        let results = results.map_err(|error| Error::from(error).context("cannot invite users"))?;
        let queued = results.iter().filter(|result| result.skipped.is_empty());
        *invited += queued.count() as u64;
    }
    Ok(())
}

fn action(request: &ImportFileRequest) -> Result<Action, CallError> {
    let syncs = !request.sync.is_empty();
    let migrates = !request.migrate.is_empty();
    let either = "`sync` or `migrate`";
    let misplaced = [
        (
            "approve",
            request.approve > 0 && !syncs && !migrates,
            either,
        ),
        ("adopt", request.adopt && !syncs && !migrates, either),
        ("skip_inactive", request.skip_inactive && !syncs, "`sync`"),
        ("delete", request.delete && !migrates, "`migrate`"),
        (
            "replace_passwords",
            request.replace_passwords && !migrates,
            "`migrate`",
        ),
        (
            "active_directory",
            request.active_directory && !migrates,
            "`migrate`",
        ),
    ];
    if let Some((field, _, needed)) = misplaced.iter().find(|(_, is_misplaced, _)| *is_misplaced) {
        return Err(invalid(field, &format!("this option needs {needed}")));
    }
    let name = |field, text| SourceSettings::check_name(text).map_err(|why| invalid(field, why));
    let source = match (syncs, migrates) {
        (false, false) => {
            return Ok(Action::Import {
                rejects_seeds: false,
            });
        }
        (true, true) => return Err(invalid("migrate", "this option cannot be used with `sync`")),
        (true, false) => Source::file(
            &name("sync", request.sync.as_str())?,
            request.adopt,
            request.skip_inactive,
        ),
        (false, true) => Source {
            id: name("migrate", request.migrate.as_str())?,
            mode: Mode::Migration,
            adopts: request.adopt,
            skips_inactive: false,
        },
    };
    Ok(Action::Sync(SyncOptions {
        source,
        approved: request.approve as usize,
        has_referrals: false,
    }))
}

fn read_options(request: &ImportFileRequest) -> Result<ReadOptions, CallError> {
    Ok(ReadOptions {
        preset: choice("preset", &request.preset)?,
        map: list("map", &request.map)?,
        ignore: list("ignore", &request.ignore)?,
        ignore_others: request.ignore_others,
        date_format: choice("date_format", &request.date_format)?,
        time_zone: non_empty(&request.time_zone).map(str::to_owned),
        active_statuses: list("active_status", &request.active_status)?,
        inactive_statuses: list("inactive_status", &request.inactive_status)?,
        username: non_empty(&request.username).map(str::to_owned),
        skip_without_username: request.skip_without_username,
    })
}

fn list(field: &str, values: &[String]) -> Result<Vec<String>, CallError> {
    if values.len() > OPTIONS_MAX {
        return Err(invalid(field, &format!("use at most {OPTIONS_MAX} values")));
    }
    Ok(values.to_vec())
}

fn encoding(name: &str) -> Result<Option<Encoding>, CallError> {
    let encoding = non_empty(name).map(str::parse).transpose();
    encoding.map_err(|why: String| invalid("encoding", &why))
}

/// Parses an option that has the same values as on the command line.
fn choice<T: ValueEnum>(field: &str, text: &str) -> Result<Option<T>, CallError> {
    let Some(text) = non_empty(text) else {
        return Ok(None);
    };
    let ignore_case = true;
    T::from_str(text, ignore_case).map(Some).map_err(|_| {
        let values = T::value_variants().iter().filter_map(T::to_possible_value);
        let names: Vec<_> = values.map(|value| value.get_name().to_owned()).collect();
        invalid(field, &format!("use one of {}", names.join(", ")))
    })
}

fn non_empty(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}

fn invalid(field: &str, why: &str) -> CallError {
    let error = CallError::from(Error::invalid(why).context(field));
    error.with_metadata([("field", field.to_owned())])
}
