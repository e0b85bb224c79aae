//! Runs the importer for an uploaded file, and keeps its results for the page.

use std::{panic::AssertUnwindSafe, sync::Arc};

use futures_util::FutureExt as _;
use parking_lot::Mutex;
use quorid_admin::{
    Error,
    import::{
        Action, Import, Upload,
        report::{Effect, GROUP, ImportResult, Recorder, Rejection, Report},
    },
};
use quorid_api::Client;
use quorid_directory::{ObjectSelector, Username};
use quorid_formats::{FilePosition, entries::IgnoredLdifItemCounts};
use quorid_service::Fault;

use super::{
    CREATE_GROUPS, ImportJob, ImportPhase, ImportProgress,
    file::{UploadedImportFile, for_console},
    page::SHOWN_MAX,
    rejections::RejectedImportLine,
};
use crate::{Web, console::visit::Visit, html::problem};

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
            *state = ImportProgress::after(std::mem::take(&mut state.survey));
            state.enter(ImportPhase::Running);
            upload
        };
        let web = Arc::clone(&visit.web);
        let client = visit.client_as(visit.caller.clone().after_request());
        let creates_groups = visit.form.find(CREATE_GROUPS).is_some();
        tokio::spawn(async move {
            let run = async {
                let result = import(&web, &upload, client, creates_groups, &self.state).await;
                let phase = match result {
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
}

/// Imports a file, or only validates it if the client makes dry runs. Waits while the server runs
/// too many other imports.
pub(super) async fn import(
    web: &Web,
    upload: &UploadedImportFile,
    client: Client,
    creates_groups: bool,
    state: &Mutex<ImportProgress>,
) -> quorid_admin::Result {
    let _permit = web.frontend.imports.acquire().await;
    let input = upload.input(web);
    let import = Import {
        client,
        schema: input.schema.clone(),
        in_flight: Upload::IN_FLIGHT,
        update: input.update,
        creates_groups,
        skips_denied: true,
    };
    let action = Action::Import {
        rejects_seeds: !upload.may_import_seeds,
    };
    let mut report = Recorder::new(Tally(state), &import);
    Box::pin(import.run_file(input, action, &mut report)).await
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
        let why = for_console(&line.error.message);
        let line = RejectedImportLine::new(position.line, &line.login_name, &why);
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
