//! Import of accounts from a file that was uploaded to the web console. The server keeps the file,
//! shows a dry run as a preview, and creates the accounts after a confirmation. Repeating an
//! import, at any server, creates no duplicates.
//!
//! [`upload`] receives the file, [`preview`] checks it and stores it as an [`ImportJob`], and
//! [`route`] handles the buttons that move the job through each [`ImportPhase`].

mod file;
mod mapping;
mod page;
mod rejections;
mod run;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use axum::{body::Body, response::Response};
use http::{StatusCode, request::Parts};
use parking_lot::{Mutex, MutexGuard};
use quorid_admin::import::Survey;
use quorid_directory::{ObjectId, ObjectSelector, Role};
use quorid_service::ServiceError;
use strum::{Display, EnumString};
use tokio::time::Instant;

use self::{
    file::UploadedImportFile,
    mapping::ImportColumn,
    page::page,
    rejections::{RejectedImportLine, RejectedImportLines},
};
use super::invitations;
use crate::{
    Web,
    console::{
        Reply,
        file_forms::{FileForm, UploadedFile},
        respond_to,
        visit::Visit,
    },
    html::{
        forms::{ACTION, FormValues},
        page::Page,
        problem,
    },
    url::Url,
};

/// Maximum size in bytes of an import file that is uploaded to the web console. The command line
/// imports larger files.
const FILE_BYTES_MAX: usize = 1024 * 1024;
const FORM: FileForm = FileForm {
    role: Role::UserManager,
    bytes_max: FILE_BYTES_MAX,
    too_large: "Nothing was changed: the upload is incomplete or larger than 1 MiB. For larger \
        files, run quorid import.",
    page: |visit| Ok(page(visit)),
};
/// Checkbox in the confirmation form that allows creating missing groups.
const CREATE_GROUPS: &str = "create-groups";
/// Field by which the visitor chooses the encoding of a CSV file.
const ENCODING: &str = "encoding";
/// Maximum number of uploaded imports that a server keeps. Each account has one at most.
const IMPORTS_MAX: usize = 4;
/// Maximum number of lines in the form fields for the column options of an import. Each line is
/// compared with each column of the file.
const OPTIONS_MAX: usize = 100;
/// Time after which an uploaded import is deleted if it is not running.
const RETENTION: Duration = Duration::from_secs(30 * 60);

/// The buttons of the page.
#[derive(Clone, Copy, PartialEq, Eq, Display, EnumString)]
#[strum(serialize_all = "lowercase")]
enum Action {
    /// Starts the import after its preview.
    #[strum(serialize = "bring")]
    Start,
    /// Submits the column mapping.
    Map,
    /// Reads the file again in another encoding.
    Encoding,
    /// Invites the users that the import has created.
    Invite,
    /// Returns to the column mapping.
    Columns,
    /// Discards the upload.
    #[strum(serialize = "forget")]
    Discard,
}

/// Imports that were uploaded to this server's web console, by the account that uploaded the file.
#[derive(Default)]
pub(crate) struct Imports(Mutex<BTreeMap<ObjectId, Arc<ImportJob>>>);

/// Import of one file that was uploaded to the web console.
struct ImportJob {
    file_name: String,
    state: Mutex<ImportProgress>,
}

/// What the page shows about an import. In the phase `Planned`, the counts and lists come from the
/// dry run and say what would happen.
struct ImportProgress {
    phase: ImportPhase,
    /// Time at which the current phase of the import began.
    phase_start: Instant,
    created: usize,
    /// Created accounts, which the visitor can invite.
    to_invite: Vec<ObjectSelector>,
    unchanged: usize,
    rejected: RejectedImportLines,
    /// Skipped values, and other warnings about lines that are not rejected.
    remarks: RejectedImportLines,
    /// Line, username and full name of the first accounts that are created.
    first_created: Vec<[String; 3]>,
    /// The groups that are created, each with its number of members.
    new_groups: Vec<(String, usize)>,
    /// Whether the import creates or changes anything.
    has_changes: bool,
    /// Findings of the parser, such as the columns that are ignored.
    survey: Survey,
    /// The file, until the import begins.
    upload: Option<UploadedImportFile>,
    /// The columns of a CSV file, which the visitor can map to fields.
    columns: Vec<ImportColumn>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum ImportPhase {
    /// The visitor maps columns to fields. The field says why the last mapping was rejected.
    Mapping(Option<String>),
    /// The dry run has succeeded and is shown as a preview. Nothing was changed yet.
    Planned,
    Running,
    Done,
    /// The import ended before all accounts were processed. The field has the reason.
    Stopped(String),
}

impl Imports {
    /// Locks the imports, and first deletes those that have expired.
    fn lock(&self) -> MutexGuard<'_, BTreeMap<ObjectId, Arc<ImportJob>>> {
        let mut all = self.0.lock();
        all.retain(|_, import| import.state.lock().should_retain());
        all
    }

    fn get(&self, visitor: &ObjectId) -> Option<Arc<ImportJob>> {
        self.lock().get(visitor).cloned()
    }

    /// Stores an import and replaces the previous import of the same account. Returns false if the
    /// previous import is running, or if too many accounts have an import.
    fn try_insert(&self, visitor: ObjectId, import: ImportJob) -> bool {
        let mut all = self.lock();
        let previous = all.get(&visitor);
        let has_room = match previous {
            Some(previous) => previous.state.lock().phase != ImportPhase::Running,
            None => all.len() < IMPORTS_MAX,
        };
        if has_room {
            all.insert(visitor, Arc::new(import));
        }
        has_room
    }
}

impl ImportProgress {
    fn new() -> Self {
        Self {
            phase: ImportPhase::Planned,
            phase_start: Instant::now(),
            created: 0,
            to_invite: Vec::new(),
            unchanged: 0,
            rejected: RejectedImportLines::default(),
            remarks: RejectedImportLines::default(),
            first_created: Vec::new(),
            new_groups: Vec::new(),
            has_changes: false,
            survey: Survey::default(),
            upload: None,
            columns: Vec::new(),
        }
    }

    /// The state before the first line of a file is imported.
    fn after(survey: Survey) -> Self {
        let mut progress = Self::new();
        for warning in &survey.warnings {
            progress.remark_on_file(warning);
        }
        Self { survey, ..progress }
    }

    fn enter(&mut self, phase: ImportPhase) {
        self.phase = phase;
        self.phase_start = Instant::now();
    }

    fn remark(&mut self, line: u64, name: &str, text: &str) {
        self.remarks.push(RejectedImportLine::new(line, name, text));
    }

    /// Adds a remark about the whole file. It is shown at line 1.
    fn remark_on_file(&mut self, text: &str) {
        self.remark(1, "", text);
    }

    /// The uploaded CSV file, while the visitor can still choose its column mapping and encoding.
    fn csv(&self) -> Option<&UploadedImportFile> {
        if self.columns.is_empty() {
            return None;
        }
        self.upload.as_ref()
    }

    /// A copy of the CSV file with the column mapping that the form chooses.
    fn csv_with_mapping(&self, form: &FormValues) -> Option<UploadedImportFile> {
        let mut upload = self.csv()?.clone();
        (upload.maps, upload.ignored) = mapping::options(&self.columns, form);
        upload.ignores_others = false;
        Some(upload)
    }

    /// A copy of the CSV file with the encoding that the form chooses.
    fn csv_with_encoding(&self, form: &FormValues) -> Option<UploadedImportFile> {
        let mut upload = self.csv()?.clone();
        upload.encoding = form.get(ENCODING).parse().ok();
        Some(upload)
    }

    fn should_retain(&self) -> bool {
        self.phase == ImportPhase::Running || self.phase_start.elapsed() < RETENTION
    }
}

/// Reads an import file that a visitor uploads to the web console, and shows a preview.
pub(crate) async fn upload(web: &Arc<Web>, head: &Parts, body: Body) -> Response {
    let (visit, file) = match FORM.read(web, head, body).await {
        Ok(read) => read,
        Err(response) => return response,
    };
    let Some(UploadedFile { name, content }) = file else {
        return FORM.refuse(&visit, StatusCode::UNPROCESSABLE_ENTITY, "Choose a file.");
    };
    let maps = option_lines(visit.form.get("map"));
    let ignored = option_lines(visit.form.get("ignore"));
    let (Some(maps), Some(ignored)) = (maps, ignored) else {
        let why =
            format!("Enter at most {OPTIONS_MAX} columns. For more columns, run quorid import.");
        return FORM.refuse(&visit, StatusCode::UNPROCESSABLE_ENTITY, &why);
    };
    let upload = UploadedImportFile {
        may_import_seeds: visit.has(Role::Operator),
        name,
        content,
        maps,
        ignored,
        ignores_others: visit.form.find("ignore-others").is_some(),
        encoding: visit.form.get(ENCODING).parse().ok(),
    };
    respond_to(&visit, preview(&visit, upload).await)
}

/// Parses a file, runs it as a dry run and stores the import. If the columns of a CSV file are not
/// recognized, asks the visitor to map them.
async fn preview(visit: &Visit, upload: UploadedImportFile) -> Result<Reply, ServiceError> {
    let reject = |status, why: &str| Ok(Reply::Page(page(visit).error(status, why)));
    let name = upload.name.clone();
    let (survey, columns) = upload.survey(&visit.web).await?;
    let survey = survey.map_err(|error| {
        format!(
            "The file cannot be read: {}.",
            file::for_console(&error.message)
        )
    });
    let mut state = match survey {
        Ok(survey) => {
            let client = visit.client().dry_run();
            let state = Mutex::new(ImportProgress::after(survey));
            // The preview lists the missing groups, and the visitor then decides about them.
            let creates_groups = true;
            let result = run::import(&visit.web, &upload, client, creates_groups, &state).await;
            if let Err(error) = result {
                let (status, why) = problem::plan_failure(&error)?;
                return reject(status, &format!("Nothing was changed. {why}"));
            }
            state.into_inner()
        }
        // Without `columns`, no mapping can fix the error. With them, show the mapping form.
        Err(why) if columns.is_empty() => return reject(StatusCode::UNPROCESSABLE_ENTITY, &why),
        Err(why) => ImportProgress {
            phase: ImportPhase::Mapping(mapping::missing_choice(&columns).or(Some(why))),
            ..ImportProgress::new()
        },
    };
    let is_planned = state.phase == ImportPhase::Planned;
    state.upload = Some(upload);
    state.columns = columns;
    let import = ImportJob {
        file_name: name,
        state: Mutex::new(state),
    };
    let visitor = visit.visitor.account.id;
    if !visit.web.imports.try_insert(visitor, import) {
        let why = "Nothing was changed: your last import is still running, or this server is busy with other users' \
            imports. Try again later.";
        return reject(StatusCode::SERVICE_UNAVAILABLE, why);
    }
    if is_planned {
        return Ok(Reply::To(Url::Import.into()));
    }
    // The page shows the mapping form, with the reason why the file could not be read.
    Ok(Reply::Page(Page {
        status: StatusCode::UNPROCESSABLE_ENTITY,
        ..page(visit)
    }))
}

/// Returns the lines of a form field, without empty lines. `None` if there are too many lines.
fn option_lines(text: &str) -> Option<Vec<String>> {
    let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    let lines: Vec<_> = lines.take(OPTIONS_MAX + 1).map(str::to_owned).collect();
    (lines.len() <= OPTIONS_MAX).then_some(lines)
}

/// Shows the import page, or executes the `Action` of one of its buttons.
pub(crate) async fn route(visit: &Visit) -> Result<Reply, ServiceError> {
    let imports = &visit.web.imports;
    let visitor = &visit.visitor.account.id;
    if !visit.is_form_submission() || !visit.has(Role::UserManager) {
        return Ok(Reply::Page(page(visit)));
    }
    let (Ok(action), Some(import)) = (visit.form.get(ACTION).parse(), imports.get(visitor)) else {
        return Ok(Reply::To(Url::Import.into()));
    };
    match action {
        Action::Start => import.begin(visit),
        Action::Map | Action::Encoding => {
            let upload = if action == Action::Map {
                import.state.lock().csv_with_mapping(&visit.form)
            } else {
                import.state.lock().csv_with_encoding(&visit.form)
            };
            if let Some(upload) = upload {
                return preview(visit, upload).await;
            }
        }
        Action::Invite => {
            let accounts = import.state.lock().to_invite.clone();
            return invitations::execute(visit, invitations::Action::Invite, &accounts).await;
        }
        Action::Columns => {
            let mut state = import.state.lock();
            if state.csv().is_some() {
                state.enter(ImportPhase::Mapping(None));
            }
        }
        Action::Discard => {
            if import.state.lock().phase != ImportPhase::Running {
                imports.lock().remove(visitor);
            }
        }
    }
    Ok(Reply::To(Url::Import.into()))
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    #[test]
    fn column_options_are_limited_to_a_hundred_lines() {
        assert_eq!(
            option_lines(" a \r\n\n b"),
            Some(vec!["a".into(), "b".into()])
        );
        assert_eq!(
            option_lines(&"a\n".repeat(100)).map(|options| options.len()),
            Some(100)
        );
        assert_eq!(option_lines(&"a\n".repeat(101)), None);
    }

    #[tokio::test(start_paused = true)]
    async fn finished_import_is_kept_for_half_an_hour() {
        let imports = Imports::default();
        let visitor = ObjectId::from_bytes([1; 16]);
        let import = ImportJob {
            file_name: String::new(),
            state: Mutex::new(ImportProgress::new()),
        };
        assert!(imports.try_insert(visitor, import));
        let import = imports.get(&visitor).expect("kept");
        import.state.lock().enter(ImportPhase::Running);
        advance(RETENTION * 2).await;
        import.state.lock().enter(ImportPhase::Done);
        assert!(imports.get(&visitor).is_some());
        advance(RETENTION).await;
        assert!(imports.get(&visitor).is_none());
    }
}
