//! Import of accounts from a file that was uploaded to the web console. The server keeps the parsed file, shows a
//! preview, and creates the accounts after a confirmation. Repeating an import, at any server, creates no duplicates.

mod groups;
mod links;
mod mapping;
mod page;
mod rejections;

use std::{collections::BTreeMap, panic::AssertUnwindSafe, path::Path, sync::Arc, time::Duration};

use axum::{
    body::{Body, Bytes},
    response::Response,
};
use futures_util::{FutureExt as _, StreamExt as _, stream};
use http::{StatusCode, request::Parts};
use parking_lot::{Mutex, MutexGuard};
use quorid_api::proto::{Account, CreateAccountRequest};
use quorid_directory::{LoginName, ObjectId, ObjectSelector, Role, Schema};
use quorid_formats::{
    AccountFileFormat, PERSON, SERVICE,
    account::ParsedAccount,
    columns::{self, ImportColumnRules},
    format_of,
    lines::{AccountImportFileReader, csv_columns},
    text::TextDecodingReader,
};
use quorid_grpc::new_account;
use quorid_passwords::PasswordHashingError;
use quorid_service::{
    AccountImportDryRunOutcome, AccountImportOutcome, Caller, CreateRequest, Fault, ServiceError,
};
use tokio::time::{Instant, sleep};

use self::{
    groups::NewGroups,
    links::{ImportedAccountLink, LinkState},
    mapping::ImportColumn,
    page::page,
    rejections::{RejectedImportLine, RejectedImportLines},
};
use super::{
    Reply,
    file_forms::{FileForm, UploadedFile},
    invitations, respond_to,
    visit::Visit,
};
use crate::{
    Web,
    html::{page::Page, problem},
    url::Url,
};

/// Maximum size in bytes of an import file that is uploaded to the web console. The command line imports larger files.
const FILE_BYTES_MAX: usize = 1024 * 1024;
const FORM: FileForm = FileForm {
    path: "import",
    role: Role::UserManager,
    bytes_max: FILE_BYTES_MAX,
    too_large: "Nothing was changed: the upload is incomplete or larger than 1 MiB. The command quorid import accepts any size.",
    page: |visit| Ok(page(visit)),
};
/// Field of the confirmation by which the visitor has the new groups created.
const CREATE_GROUPS: &str = "create-groups";
/// Maximum number of uploaded imports that a server keeps. Each account has one at most.
const KEPT_MAX: usize = 4;
/// Maximum number of lines in the form fields for the column options of an import. Each line is compared with each
/// column of the file.
const OPTIONS_MAX: usize = 100;
/// Time after which an uploaded import is deleted if it is not running.
const KEPT_FOR: Duration = Duration::from_secs(30 * 60);
/// Number of accounts that an import creates concurrently.
const IN_FLIGHT: usize = 8;
/// Pause of an import before the next attempt if the queue for password hashing is full.
const BUSY: Duration = Duration::from_millis(200);

/// Imports that were uploaded to this server's web console, by the account that uploaded the file.
#[derive(Default)]
pub(crate) struct Imports(Mutex<BTreeMap<ObjectId, Arc<WebConsoleImportJob>>>);

/// Import of one file that was uploaded to the web console.
struct WebConsoleImportJob {
    file: String,
    state: Mutex<WebConsoleImportProgress>,
}

struct WebConsoleImportProgress {
    phase: WebConsoleImportPhase,
    /// Time at which the current phase of the import began.
    since: Instant,
    /// Lines for which the import has something to do.
    left: Vec<PendingImportLine>,
    created: usize,
    /// Created accounts, which the visitor can invite.
    to_invite: Vec<ObjectSelector>,
    unchanged: usize,
    rejected: RejectedImportLines,
    /// Values that accounts are imported without, and other remarks on lines that are not rejected.
    remarks: RejectedImportLines,
    /// Groups that the lines name and that do not exist yet.
    new_groups: NewGroups,
    created_groups: usize,
    /// Unknown columns that were ignored.
    ignored: Vec<String>,
    /// Content and columns of a CSV file, as long as the visitor may choose other meanings for the columns.
    csv: Option<(Bytes, Vec<ImportColumn>)>,
}

/// Line of an uploaded file that is not imported yet.
struct PendingImportLine {
    line: u64,
    account: CreateRequest,
    /// Whether the account exists already, so that at most its links are missing.
    exists: bool,
    links: Vec<ImportedAccountLink>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum WebConsoleImportPhase {
    /// The visitor chooses the meanings of the columns. The field says why the last ones did not fit, if so.
    Mapping(String),
    /// The import only shows a preview, and nothing was changed yet.
    Planned,
    Running,
    Done,
    /// The import ended before all accounts were processed. The field has the reason.
    Stopped(String),
}

impl Imports {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<ObjectId, Arc<WebConsoleImportJob>>> {
        let mut all = self.0.lock();
        all.retain(|_, it| it.state.lock().is_kept());
        all
    }

    fn of(&self, visitor: &ObjectId) -> Option<Arc<WebConsoleImportJob>> {
        self.lock().get(visitor).cloned()
    }

    /// Stores an import and replaces the previous import of the same account. Returns false if the previous import is
    /// running, or if too many accounts have an import.
    fn keep(&self, visitor: ObjectId, import: WebConsoleImportJob) -> bool {
        let mut all = self.lock();
        let before = all.get(&visitor);
        let is_free = match before {
            Some(before) => before.state.lock().phase != WebConsoleImportPhase::Running,
            None => all.len() < KEPT_MAX,
        };
        if is_free {
            all.insert(visitor, Arc::new(import));
        }
        is_free
    }
}

impl WebConsoleImportProgress {
    fn new() -> Self {
        Self {
            phase: WebConsoleImportPhase::Planned,
            since: Instant::now(),
            left: Vec::new(),
            created: 0,
            to_invite: Vec::new(),
            unchanged: 0,
            rejected: RejectedImportLines::default(),
            remarks: RejectedImportLines::default(),
            new_groups: NewGroups::default(),
            created_groups: 0,
            ignored: Vec::new(),
            csv: None,
        }
    }

    fn enter(&mut self, phase: WebConsoleImportPhase) {
        (self.phase, self.since) = (phase, Instant::now());
    }

    fn remark(&mut self, line: u64, name: &str, text: &str) {
        self.remarks.push(RejectedImportLine {
            line,
            name: name.to_owned(),
            why: problem::sentence(text),
        });
    }

    fn is_kept(&self) -> bool {
        self.phase == WebConsoleImportPhase::Running || self.since.elapsed() < KEPT_FOR
    }
}

impl WebConsoleImportJob {
    /// Waits for `run`, which creates the accounts of an import. If it panics, the import is marked as stopped, so that
    /// its page does not show it as running forever.
    async fn until_end_of(&self, run: impl Future<Output = ()>) {
        if AssertUnwindSafe(run).catch_unwind().await.is_err() {
            let fault = Fault::new("importing accounts", "a task of this server panicked");
            let why = problem::text(&fault.into());
            self.state.lock().enter(WebConsoleImportPhase::Stopped(why));
        }
    }

    /// Creates the accounts of an import while the visitor's session is valid, and then their links.
    async fn run(&self, web: &Web, caller: &Caller, with_groups: bool) {
        let phase = match self.create_all(web, caller, with_groups).await {
            Ok(()) => WebConsoleImportPhase::Done,
            Err(error) => WebConsoleImportPhase::Stopped(problem::text(&error)),
        };
        self.state.lock().enter(phase);
    }

    /// Creates the new groups if the visitor wants that. Returns those that still do not exist.
    async fn create_groups(
        &self,
        web: &Web,
        caller: &Caller,
        is_wanted: bool,
    ) -> Result<NewGroups, ServiceError> {
        let all = std::mem::take(&mut self.state.lock().new_groups);
        let mut missing = all.clone();
        for group in all.iter() {
            let why = if is_wanted {
                match group.create(&web.service, caller).await {
                    Ok(()) => {
                        missing.remove(&group.name);
                        self.state.lock().created_groups += 1;
                        continue;
                    }
                    Err(error) if is_of_line(&error) => error.to_string(),
                    Err(error) => return Err(error),
                }
            } else {
                "there is no such group".to_owned()
            };
            self.state
                .lock()
                .remark(group.first_line, "", &group.left_out(&why));
        }
        Ok(missing)
    }

    async fn create_all(
        &self,
        web: &Web,
        caller: &Caller,
        with_groups: bool,
    ) -> Result<(), ServiceError> {
        let missing = self.create_groups(web, caller, with_groups).await?;
        let left = std::mem::take(&mut self.state.lock().left);
        let imports = stream::iter(left).map(|pending| async move {
            if pending.exists {
                return (pending, None);
            }
            loop {
                match web
                    .service
                    .import_account(caller, pending.account.clone())
                    .await
                {
                    // Logins use the same queue for password hashing. If the queue is full, the import waits and then
                    // tries the account again.
                    Err(ServiceError::Password(PasswordHashingError::Busy { .. })) => {
                        sleep(BUSY).await
                    }
                    outcome => return (pending, Some(outcome)),
                }
            }
        });
        let mut imports = Box::pin(imports.buffered(IN_FLIGHT));
        let mut links = Vec::new();
        while let Some((pending, outcome)) = imports.next().await {
            let PendingImportLine { line, account, .. } = &pending;
            let mut state = self.state.lock();
            match outcome {
                None => {}
                Some(Ok(AccountImportOutcome::Created)) => {
                    state.created += 1;
                    state
                        .to_invite
                        .extend(LoginName::parse(&name_of(account)).map(ObjectSelector::LoginName));
                }
                Some(Ok(AccountImportOutcome::Unchanged)) => state.unchanged += 1,
                Some(Err(error)) if is_of_line(&error) => {
                    state
                        .rejected
                        .push(RejectedImportLine::of(*line, account, &error));
                    continue;
                }
                Some(Err(error)) => return Err(error),
            }
            let (line, name) = (*line, name_of(account));
            links.extend(
                pending
                    .links
                    .into_iter()
                    .filter(|link| link.group().is_none_or(|it| !missing.contains(it)))
                    .map(|link| (line, name.clone(), link)),
            );
        }
        let changes = stream::iter(links).map(|(line, name, link)| async move {
            let changed = web.service.modify(caller, link.change.clone()).await;
            (line, name, link, changed)
        });
        let mut changes = Box::pin(changes.buffered(IN_FLIGHT));
        while let Some((line, name, link, changed)) = changes.next().await {
            match changed {
                Ok(_) => {}
                Err(error) if is_of_line(&error) => {
                    self.state.lock().remark(line, &name, &link.left_out(error))
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

impl RejectedImportLine {
    fn of(line: u64, account: &CreateRequest, error: &ServiceError) -> Self {
        Self {
            line,
            name: name_of(account),
            why: problem::sentence(&error.to_string()),
        }
    }
}

/// Whether the error concerns only one account of an import. Any other error would occur for the next accounts too.
fn is_of_line(error: &ServiceError) -> bool {
    matches!(
        error,
        ServiceError::Rejected { .. } | ServiceError::Password(PasswordHashingError::Weak(_))
    )
}

fn name_of(account: &CreateRequest) -> String {
    account.login_name().unwrap_or_default()
}

/// Reads an import file that a visitor uploads to the web console, and shows a preview.
pub(super) async fn upload(web: &Arc<Web>, head: &Parts, body: Body) -> Response {
    let (visit, file) = match FORM.read(web, head, body).await {
        Ok(read) => read,
        Err(refusal) => return refusal,
    };
    let Some(UploadedFile { name, content }) = file else {
        return FORM.refuse(&visit, StatusCode::UNPROCESSABLE_ENTITY, "Choose a file.");
    };
    let [Some(maps), Some(ignored)] = ["map", "ignore"].map(|name| options(visit.form.get(name)))
    else {
        let why = format!(
            "Name {OPTIONS_MAX} columns at most. The command quorid import accepts any number."
        );
        return FORM.refuse(&visit, StatusCode::UNPROCESSABLE_ENTITY, &why);
    };
    let upload = UploadedImportFile {
        name,
        content,
        maps,
        ignored,
        ignores_others: visit.form.find("ignore-others").is_some(),
    };
    respond_to(&visit, preview(&visit, upload).await)
}

/// Reads a file and keeps its import. If the columns of a CSV file do not fit, the visitor is asked for their meanings.
async fn preview(visit: &Visit, upload: UploadedImportFile) -> Result<Reply, ServiceError> {
    let refuse = |status, why: &str| Ok(Reply::Page(page(visit).error(status, why)));
    let (schema, name, content) = (
        visit.service().schema(),
        upload.name.clone(),
        upload.content.clone(),
    );
    let read = move || {
        let mut columns = Vec::new();
        (upload.read(&schema, &mut columns), columns)
    };
    let (read, columns) = visit.web.threads.run_in_pool(read).await?;
    let mut state = match read.map_err(|why| format!("The file cannot be read: {why}.")) {
        Ok(state) => plan(visit, state).await?,
        Err(why) if columns.is_empty() => return refuse(StatusCode::UNPROCESSABLE_ENTITY, &why),
        Err(why) => WebConsoleImportProgress {
            phase: WebConsoleImportPhase::Mapping(mapping::missing_choice(&columns).unwrap_or(why)),
            ..WebConsoleImportProgress::new()
        },
    };
    let is_planned = state.phase == WebConsoleImportPhase::Planned;
    state.csv = (!columns.is_empty()).then_some((content, columns));
    let import = WebConsoleImportJob {
        file: name,
        state: Mutex::new(state),
    };
    if !visit.web.imports.keep(visit.visitor.account.id, import) {
        let why = "Nothing was changed: your last import is still running, or this server has too many imports of \
                   others. Try again later.";
        return refuse(StatusCode::SERVICE_UNAVAILABLE, why);
    }
    Ok(match is_planned {
        true => Reply::To(Url::Import.into()),
        false => Reply::Page(Page {
            status: StatusCode::UNPROCESSABLE_ENTITY,
            ..page(visit)
        }),
    })
}

/// Returns the lines of a form field, without empty lines. `None` if there are too many lines.
fn options(text: &str) -> Option<Vec<String>> {
    let lines = text.lines().map(str::trim).filter(|it| !it.is_empty());
    let lines: Vec<_> = lines.take(OPTIONS_MAX + 1).map(str::to_owned).collect();
    (lines.len() <= OPTIONS_MAX).then_some(lines)
}

/// File that a visitor uploaded to import accounts, with the options for its columns.
struct UploadedImportFile {
    name: String,
    content: Bytes,
    maps: Vec<String>,
    ignored: Vec<String>,
    ignores_others: bool,
}

impl UploadedImportFile {
    /// Parses the uploaded import file. This can take seconds, so it must not run on the thread of a connection.
    /// `of_csv` gets the columns of a CSV file, unless the file has an error that no choice of columns can mend.
    fn read(
        self,
        schema: &Schema,
        of_csv: &mut Vec<ImportColumn>,
    ) -> Result<WebConsoleImportProgress, String> {
        let mut text = TextDecodingReader::open(&self.content[..])?;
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
            let found = csv_columns(TextDecodingReader::open(&self.content[..])?, &columns)?;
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
        for line in lines {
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
        state.ignored = columns.ignored_others();
        Ok(state)
    }
}

/// Creates the API request that creates an account from a line of an import file.
fn request(line: ParsedAccount) -> CreateAccountRequest {
    CreateAccountRequest {
        account: Some(Account {
            real_name: line.new_real_name().unwrap_or_default(),
            kind: match line.is_new_service() {
                true => SERVICE,
                false => PERSON,
            }
            .to_owned(),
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

/// Checks all accounts of an import in a dry run. Afterwards, `left` has only the accounts that the import would
/// create, and existing ones with links.
async fn plan(
    visit: &Visit,
    mut state: WebConsoleImportProgress,
) -> Result<WebConsoleImportProgress, ServiceError> {
    let accounts = state.left.iter().map(|it| it.account.clone());
    let planned = visit
        .service()
        .plan_accounts(&visit.caller, accounts.collect())
        .await?;
    let lines: Vec<u64> = state.left.iter().map(|it| it.line).collect();
    let mut accepted = Vec::new();
    for (mut pending, planned) in std::mem::take(&mut state.left).into_iter().zip(planned) {
        let PendingImportLine { line, account, .. } = &pending;
        match planned {
            AccountImportDryRunOutcome::Accepted(outcome) => {
                pending.exists = outcome == AccountImportOutcome::Unchanged;
                state.unchanged += usize::from(pending.exists);
                accepted.push(pending);
            }
            AccountImportDryRunOutcome::Refused(error) => {
                state
                    .rejected
                    .push(RejectedImportLine::of(*line, account, &error));
            }
            AccountImportDryRunOutcome::Duplicate(other, value) => {
                state.rejected.push(RejectedImportLine {
                    line: *line,
                    name: name_of(account),
                    why: format!("{value} is also in line {}.", lines[other]),
                })
            }
        }
    }
    let names = accepted.iter().map(|it| name_of(&it.account)).collect();
    let (reading, mut since) = (visit.reading().await?, Instant::now());
    for mut pending in accepted {
        for link in std::mem::take(&mut pending.links) {
            match link.check(&reading, &names)? {
                LinkState::Exists => {}
                LinkState::Missing => pending.links.push(link),
                LinkState::WithoutGroup => {
                    if let Some(name) = link.group() {
                        state.new_groups.add_member(name, pending.line);
                    }
                    pending.links.push(link);
                }
                LinkState::WithoutAccount => state.remark(
                    pending.line,
                    &name_of(&pending.account),
                    &link.left_out("there is no such account"),
                ),
            }
        }
        if !pending.exists || !pending.links.is_empty() {
            state.left.push(pending);
        }
        reading.yield_after_long_work(&mut since).await;
    }
    Ok(state)
}

pub(super) async fn route(visit: &Visit) -> Result<Reply, ServiceError> {
    let imports = &visit.web.imports;
    let visitor = &visit.visitor.account.id;
    if !visit.is_form() || !visit.has(Role::UserManager) {
        return Ok(Reply::Page(page(visit)));
    }
    match (visit.form.get("do"), imports.of(visitor)) {
        ("bring", Some(import)) => {
            let is_new = {
                let mut state = import.state.lock();
                let is_new = state.phase == WebConsoleImportPhase::Planned;
                if is_new {
                    state.enter(WebConsoleImportPhase::Running);
                    state.csv = None;
                }
                is_new
            };
            if is_new {
                let web = Arc::clone(&visit.web);
                let caller = visit.caller.clone().after_request();
                let with_groups = visit.form.find(CREATE_GROUPS).is_some();
                tokio::spawn(async move {
                    let run = import.run(&web, &caller, with_groups);
                    import.until_end_of(run).await;
                });
            }
        }
        ("map", Some(import)) => {
            let csv = import.state.lock().csv.clone();
            if let Some((content, columns)) = csv {
                let (maps, ignored) = mapping::options(&columns, &visit.form);
                let name = import.file.clone();
                return preview(
                    visit,
                    UploadedImportFile {
                        name,
                        content,
                        maps,
                        ignored,
                        ignores_others: false,
                    },
                )
                .await;
            }
        }
        ("invite", Some(import)) => {
            let accounts = import.state.lock().to_invite.clone();
            return invitations::execute(visit, invitations::Action::Invite, &accounts).await;
        }
        ("columns", Some(import)) => {
            let mut state = import.state.lock();
            if state.csv.is_some() {
                state.enter(WebConsoleImportPhase::Mapping(String::new()));
            }
        }
        ("forget", Some(import)) if import.state.lock().phase != WebConsoleImportPhase::Running => {
            imports.lock().remove(visitor);
        }
        _ => {}
    }
    Ok(Reply::To(Url::Import.into()))
}

#[cfg(test)]
mod tests {
    use quorid_directory::WeakPasswordReason;
    use tokio::time::advance;

    use super::*;

    #[test]
    fn column_options_are_limited_to_a_hundred_lines() {
        assert_eq!(options(" a \r\n\n b"), Some(vec!["a".into(), "b".into()]));
        assert_eq!(options(&"a\n".repeat(100)).map(|it| it.len()), Some(100));
        assert_eq!(options(&"a\n".repeat(101)), None);
    }

    #[tokio::test(start_paused = true)]
    async fn finished_import_is_kept_for_half_an_hour() {
        let (imports, visitor) = (Imports::default(), ObjectId::from_bytes([1; 16]));
        let import = WebConsoleImportJob {
            file: String::new(),
            state: Mutex::new(WebConsoleImportProgress::new()),
        };
        assert!(imports.keep(visitor, import));
        let import = imports.of(&visitor).expect("kept");
        import.state.lock().enter(WebConsoleImportPhase::Running);
        advance(KEPT_FOR * 2).await;
        import.state.lock().enter(WebConsoleImportPhase::Done);
        assert!(imports.of(&visitor).is_some());
        advance(KEPT_FOR).await;
        assert!(imports.of(&visitor).is_none());
    }

    #[tokio::test]
    async fn import_stops_after_a_panic() {
        let import = WebConsoleImportJob {
            file: String::new(),
            state: Mutex::new(WebConsoleImportProgress::new()),
        };
        import.state.lock().enter(WebConsoleImportPhase::Running);
        let run = async { panic!("planted") };
        import.until_end_of(run).await;
        let phase = import.state.lock().phase.clone();
        assert!(
            matches!(&phase, WebConsoleImportPhase::Stopped(why) if why.contains("fault")),
            "{phase:?}"
        );
    }

    #[test]
    fn overload_and_server_errors_do_not_reject_a_line() {
        let fault = Fault::new("hashing", "no memory");
        for (error, is_line) in [
            (PasswordHashingError::Weak(WeakPasswordReason::Common), true),
            (PasswordHashingError::Busy { queue: 1 }, false),
            (PasswordHashingError::Fault(fault), false),
        ] {
            let error = ServiceError::Password(error);
            assert_eq!(is_of_line(&error), is_line, "{error}");
        }
    }
}
