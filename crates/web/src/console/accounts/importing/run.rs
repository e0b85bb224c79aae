//! Runs the importer of the command line for an uploaded file, and keeps its results for the page.

use std::{panic::AssertUnwindSafe, sync::Arc};

use futures_util::{FutureExt as _, stream};
use parking_lot::Mutex;
use quorid_admin::{
    Error, ErrorKind,
    import::{
        Import,
        report::{Effect, GROUP, ImportResult, Recorder, Rejection, Report},
    },
};
use quorid_api::Client;
use quorid_directory::{ObjectSelector, Username};
use quorid_formats::{FilePosition, entries::IgnoredLdifItemCounts};
use quorid_service::Fault;

use super::{
    CREATE_GROUPS, ImportJob, ImportPhase, ImportProgress,
    file::{Lines, UploadedImportFile},
    page::SHOWN_MAX,
    rejections::RejectedImportLine,
};
use crate::{Web, console::visit::Visit, html::problem};

/// Number of lines that an import sends at the same time.
const IN_FLIGHT: usize = 16;

impl ImportJob {
    /// Starts an import whose preview the visitor has confirmed. It stops when the visitor's
    /// session ends.
    pub(super) fn begin(self: Arc<Self>, visit: &Visit) {
        let upload = {
            let mut state = self.state.lock();
            if state.phase != ImportPhase::Planned {
                return;
            }
            let Some(upload) = state.upload.take() else {
                return;
            };
            *state = ImportProgress::new();
            state.enter(ImportPhase::Running);
            upload
        };
        let web = Arc::clone(&visit.web);
        let client = visit.client_as(visit.caller.clone().after_request());
        let creates_groups = visit.form.find(CREATE_GROUPS).is_some();
        tokio::spawn(async move {
            let run = async {
                let phase = match self.run(&web, upload, client, creates_groups).await {
                    Ok(()) => ImportPhase::Done,
                    Err(error) => ImportPhase::Stopped(match problem::plan_failure(&error) {
                        Ok((_, why)) => why,
                        Err(error) => problem::text(&error),
                    }),
                };
                self.state.lock().enter(phase);
            };
            self.stop_on_panic(run).await;
        });
    }

    /// Waits for `run`, which creates the accounts of an import. If it panics, the import is marked
    /// as stopped, so that its page does not show it as running forever.
    async fn stop_on_panic(&self, run: impl Future<Output = ()>) {
        if AssertUnwindSafe(run).catch_unwind().await.is_err() {
            let fault = Fault::new("importing accounts", "a task of this server panicked");
            let why = problem::text(&fault.into());
            self.state.lock().enter(ImportPhase::Stopped(why));
        }
    }

    async fn run(
        &self,
        web: &Web,
        upload: UploadedImportFile,
        client: Client,
        creates_groups: bool,
    ) -> quorid_admin::Result {
        // The preview has kept only the file, so it is parsed again.
        let (parsed, _csv_columns) = upload
            .read_in_pool(web)
            .await
            .map_err(|error| Error::new(ErrorKind::Fault, error.to_string()))?;
        // Parsing returns a new progress, which already has its remarks and the lines that it has
        // rejected. That replaces the empty one which the page has shown since `begin`.
        let (mut progress, lines) = parsed.map_err(Error::input)?;
        progress.enter(ImportPhase::Running);
        *self.state.lock() = progress;
        import(lines, client, creates_groups, &self.state).await
    }
}

/// Imports the lines, or only validates them if the client makes dry runs.
pub(super) async fn import(
    lines: Lines,
    client: Client,
    creates_groups: bool,
    state: &Mutex<ImportProgress>,
) -> quorid_admin::Result {
    let import = Import {
        client,
        schema: lines.schema,
        in_flight: IN_FLIGHT,
        update: false,
        creates_groups,
        skips_denied: true,
    };
    let mut report = Recorder::new(Tally(state), &import);
    let accounts = stream::iter(lines.accounts.into_iter().map(Ok).collect::<Vec<_>>());
    import.run(accounts, lines.others, &mut report).await
}

/// Counts the results in the state that the page shows.
struct Tally<'a>(&'a Mutex<ImportProgress>);

impl Report for Tally<'_> {
    type Error = Error;

    fn done(&mut self, position: FilePosition, object: ImportResult) -> quorid_admin::Result {
        let mut state = self.0.lock();
        state.has_changes |= object.effect != Effect::Unchanged;
        if let Some(group) = object.name.strip_prefix(GROUP) {
            if object.effect == Effect::Created {
                state.new_groups.push((group.to_owned(), object.members));
            }
            return Ok(());
        }
        // Any other result is for an account.
        match object.effect {
            // The console imports with `update: false`, so its page has no count of updates.
            Effect::Updated | Effect::Unchanged => state.unchanged += 1,
            Effect::Created => {
                state.created += 1;
                let name = Username::parse(&object.name);
                state.to_invite.extend(name.map(ObjectSelector::Username));
                if state.first_created.len() < SHOWN_MAX {
                    let row = [position.line.to_string(), object.name, object.real_name];
                    state.first_created.push(row);
                }
            }
        }
        Ok(())
    }

    fn rejected(&mut self, position: FilePosition, line: Rejection) -> quorid_admin::Result {
        let line = RejectedImportLine::new(position.line, &line.login_name, &line.error.message);
        self.0.lock().rejected.push(line);
        Ok(())
    }

    fn left_out(
        &mut self,
        position: FilePosition,
        name: &str,
        message: String,
    ) -> quorid_admin::Result {
        self.warn(position, name, &message);
        Ok(())
    }

    fn warn(&mut self, position: FilePosition, name: &str, text: &str) {
        self.0.lock().remark(position.line, name, text);
    }

    fn report_ignored_items(&mut self, counts: IgnoredLdifItemCounts) {
        let mut state = self.0.lock();
        for note in counts.notes() {
            state.remark_on_file(&note);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn import_stops_after_a_panic() {
        let import = ImportJob {
            file_name: String::new(),
            state: Mutex::new(ImportProgress::new()),
        };
        import.state.lock().enter(ImportPhase::Running);
        let run = async { panic!("planted") };
        import.stop_on_panic(run).await;
        let phase = import.state.lock().phase.clone();
        assert!(
            matches!(&phase, ImportPhase::Stopped(why) if why.contains("Internal error")),
            "{phase:?}"
        );
    }
}
