//! Report of an import: progress bar, rejected lines and summary.
//!
//! A *sync* is an import that makes the directory match its source, so it can also disable users
//! and remove them from groups. A *line* is one record of the source, even if that is not a file.

use std::{io::Write as _, time::Instant};

use indicatif::{ProgressBar, ProgressStyle};
use quorid_admin::import::{
    report::{Effect, GROUP, Gain, ImportResult, Loss, NO_LINE, Rejection, Report},
    sync::Outcome,
    totals::Totals,
};
use quorid_api::{AccountName, proto::SourceRun};
use quorid_formats::{entries::IgnoredLdifItemCounts, without_hashes};
use serde_json::{Value, json};

use super::{FilePosition, SourceInfo};
use crate::{
    commands::invitation,
    shared::{
        destination::{CliOutputDestination, csv_line},
        errors::{Cause, CommandFailure, CommandResult},
        terminal::{CliOutputWriter, escape, to_json},
    },
};

/// Singular and plural of the noun by which messages call imported items, such as `line` and
/// `lines`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Noun {
    one: &'static str,
    many: &'static str,
}

impl Noun {
    /// Formats a clause such as `2 lines were rejected`. `None` if the count is 0.
    fn clause(self, count: u64, outcome: &str, dry_run: bool) -> Option<String> {
        let Self { one, many } = self;
        match (dry_run, count) {
            (_, 0) => None,
            (true, 1) => Some(format!("1 {one} would be {outcome}")),
            (true, _) => Some(format!("{count} {many} would be {outcome}")),
            (false, 1) => Some(format!("1 {one} was {outcome}")),
            (false, _) => Some(format!("{count} {many} were {outcome}")),
        }
    }
}

/// The word for lines of an import file in messages, in the singular and in the plural.
pub(crate) const LINES: Noun = Noun {
    one: "line",
    many: "lines",
};
/// The word for entries of an LDAP server in messages, in the singular and in the plural.
pub(crate) const ENTRIES: Noun = Noun {
    one: "entry",
    many: "entries",
};

const VALUES: Noun = Noun {
    one: "value",
    many: "values",
};

/// Maximum number of the parser's warnings that are printed.
const WARNINGS_MAX: usize = 20;

/// The results that only a sync has.
#[derive(Default)]
struct SyncResults {
    /// Usernames of the users whom the sync enabled.
    enabled: Vec<String>,
    /// Usernames of the existing accounts that the source took over.
    adopted: Vec<String>,
    /// Why a part of the source was not applied.
    failure: Option<CommandFailure>,
}

/// Counts the results of an import and prints them.
pub(super) struct ImportReporter {
    out: CliOutputWriter,
    progress: ProgressBar,
    started: Instant,
    /// Duration of the import in seconds, once it has ended.
    seconds: Option<f64>,
    /// Accounts of the lines that were not rejected. `None` unless they are to be invited.
    pub(super) imported: Option<Vec<AccountName>>,
    totals: Totals,
    /// Counts of the source's entries and values that are not imported, because Quorid has no use
    /// for them.
    ignored_items: IgnoredLdifItemCounts,
    /// Unknown columns that were ignored because of `--ignore-others`.
    pub(super) ignored: Vec<String>,
    sync: Option<SyncResults>,
    /// What messages call one record of the source: a line or an entry.
    unit: Noun,
    /// Whether the import source has only groups. Then the report's main counts are of groups, not
    /// of accounts.
    pub(super) only_groups: bool,
    is_dry_run: bool,
    /// The files of a source that has several, each with the byte position of its last record.
    pub(super) files: Vec<(String, u64)>,
    /// Whether a dry run leaves out the unchanged accounts, even in JSON.
    pub(super) hides_unchanged: bool,
    /// Output for the rejected lines of the import. None for standard error.
    rejected_file: Option<CliOutputDestination>,
}

impl ImportReporter {
    pub(super) fn new(
        out: CliOutputWriter,
        origin: &SourceInfo,
        mut file: Option<CliOutputDestination>,
        is_dry_run: bool,
    ) -> CommandResult<Self> {
        if let Some(file) = &mut file {
            file.add(&csv_line(&["line", "username", "reason", "message"]))?;
        }
        Ok(Self {
            out,
            progress: progress(origin.bytes),
            started: Instant::now(),
            seconds: None,
            imported: None,
            totals: Totals::default(),
            ignored_items: IgnoredLdifItemCounts::default(),
            ignored: Vec::new(),
            sync: None,
            unit: origin.unit,
            only_groups: false,
            is_dry_run,
            files: Vec::new(),
            hides_unchanged: false,
            rejected_file: file,
        })
    }

    fn count(&mut self, position: FilePosition, effect: Effect) {
        self.totals.count(position.line, effect);
        self.advance(position);
    }

    /// Prints the result of an imported line to standard output, or to standard error if standard
    /// output receives the rejected lines.
    fn show(&self, text: &str) -> CommandResult {
        if matches!(self.rejected_file, Some(CliOutputDestination::Stdout(_))) {
            print_to_stderr(text);
            return Ok(());
        }
        self.out.line(text)
    }

    fn show_above_progress(&self, text: &str) -> CommandResult {
        self.progress.suspend(|| self.show(text))
    }

    /// Writes a rejection to the file of `--rejected`, or to standard error.
    fn write_rejection(&mut self, position: FilePosition, line: &ReportLine) -> CommandResult {
        // The positions in `files` ascend, so the first file that reaches this position has it.
        let source_file = self.files.iter().find(|(_, end)| position.bytes <= *end);
        let file_remark = match source_file {
            Some((name, _)) if position != NO_LINE => format!(" (in {name})"),
            _ => String::new(),
        };
        // If the columns are misaligned, any value may be a password hash.
        let line = &ReportLine {
            login_name: without_hashes(&line.login_name),
            cause: line.cause.clone(),
            message: without_hashes(&line.message) + &file_remark,
        };
        if let Some(file) = &mut self.rejected_file {
            return file.add(&csv_line(&[
                position.line.to_string().as_str(),
                &line.login_name,
                line.cause.as_str(),
                &line.message,
            ]));
        }
        let text = if self.out.is_json() {
            let mut rejected = json!({
                "line": position.line,
                "username": line.login_name,
                "reason": line.cause.as_str(),
                "message": line.message,
            });
            if let Some(name) = line.login_name.strip_prefix(GROUP) {
                rejected["group_name"] = json!(name);
            }
            to_json(&rejected)?
        } else {
            rejected_text(self.unit, position.line, line)
        };
        self.progress.suspend(|| print_to_stderr(&text));
        Ok(())
    }

    fn advance(&self, position: FilePosition) {
        if !self.progress.is_hidden() {
            self.progress.set_position(position.bytes);
            self.progress.set_message(self.totals.to_string());
        }
    }

    /// Tells the user about entries and values of the import source that were ignored.
    fn report_ignored(&self) {
        if !self.ignored.is_empty() {
            self.out
                .note(&format!("ignored: {}", self.ignored.join(", ")));
        }
        for note in self.ignored_items.notes() {
            self.out.note(&note);
        }
    }

    fn summary_json(&self, complete: bool, seconds: f64) -> Value {
        let mut summary = json!({
            "created": self.totals.accounts.created,
            "updated": self.totals.accounts.updated,
            "unchanged": self.totals.accounts.unchanged,
            "rejected": self.totals.accounts.rejected,
            "invalid_values": self.totals.left_out,
            "ignored": self.ignored,
            "last_line": self.totals.last_line,
            "complete": complete,
            "dry_run": self.is_dry_run,
            "seconds": seconds,
        });
        if self.only_groups {
            summary["already_there"] =
                json!(self.totals.accounts.updated + self.totals.accounts.unchanged);
        }
        if let Some(groups) = &self.totals.groups {
            summary["groups"] = json!(groups);
            summary["passed_over"] = json!(self.ignored_items.entries);
            summary["left_out"] = json!(self.ignored_items.values);
        }
        if self.totals.deleted > 0 {
            summary["deleted"] = json!(self.totals.deleted);
        }
        if let Some(sync) = &self.sync {
            summary["enabled"] = json!(sync.enabled);
            summary["adopted"] = json!(sync.adopted);
            summary["skipped"] = json!(self.totals.skipped);
            summary["losses"] = json!(self.totals.losses);
        }
        summary
    }

    /// Removes the progress bar. Returns the duration of the import up to the first call, in
    /// seconds.
    pub(super) fn stop_clock(&mut self) -> f64 {
        self.progress.finish_and_clear();
        let seconds = self.started.elapsed().as_secs_f64();
        *self.seconds.get_or_insert(seconds)
    }

    /// Prints the summary. Fails if something stopped the import or if lines were rejected.
    pub(super) fn finish(self, source: &str, abort_error: Option<CommandFailure>) -> CommandResult {
        self.finish_with(source, abort_error, None)
    }

    /// Like [`finish`](Self::finish), with the result of the invitations in the summary.
    pub(super) fn finish_with(
        mut self,
        source: &str,
        abort_error: Option<CommandFailure>,
        invited: Option<&invitation::Report>,
    ) -> CommandResult {
        let dry_run = self.is_dry_run;
        let seconds = self.stop_clock();
        self.report_ignored();
        let sync_failure = self.sync.as_mut().and_then(|sync| sync.failure.take());
        let summary = if self.out.is_json() {
            let complete = abort_error.is_none() && sync_failure.is_none();
            let mut summary = self.summary_json(complete, seconds);
            if let Some(invited) = invited {
                summary["invitations"] = json!(invited);
            }
            to_json(&summary)?
        } else if dry_run {
            format!("dry run: {}; nothing was changed", self.totals)
        } else {
            let rate = self.totals.accounts.created as f64 / seconds.max(0.001);
            let counts = self.totals;
            let invited = invited.map_or_else(String::new, |summary| format!("\n{summary}"));
            format!("{counts} in {seconds:.1} s ({rate:.0} created/s){invited}")
        };
        self.show(&summary)?;
        let rejected_path = match self.rejected_file.take() {
            Some(file) => file.finish()?,
            None => None,
        };
        // Choose the command's result. A sync that was applied only in part comes first, then an
        // error that stopped the import, then rejected lines and values.
        if let Some(failure) = sync_failure {
            return Err(failure.after(source));
        }
        if let Some(failure) = abort_error {
            return Err(self.explain_abort(source, failure));
        }
        let rejected = self.totals.rejected();
        if rejected + self.totals.left_out == 0 {
            return Ok(());
        }
        let clauses = [
            self.unit.clause(rejected, "rejected", dry_run),
            VALUES.clause(self.totals.left_out, "left out", dry_run),
        ];
        let clauses: Vec<_> = clauses.into_iter().flatten().collect();
        let why = format!("{source}: {}", clauses.join(", and "));
        let hint = rejected_path.map(|path| format!("see {} for the list", path.display()));
        Err(CommandFailure::partly_done(Cause::LinesRejected, why).hints(hint))
    }

    /// Adds to the error that stopped the import how far it got, and how to continue.
    fn explain_abort(&self, source: &str, failure: CommandFailure) -> CommandFailure {
        let nothing_processed = self.totals.last_line == 0;
        let position = format!("{} {}", self.unit.one, self.totals.last_line);
        let done = if nothing_processed {
            format!("{source}: nothing was imported")
        } else if self.is_dry_run {
            format!("{source} was read up to {position}")
        } else {
            let counts = self.totals;
            format!("{source} was imported up to {position}, {counts}")
        };
        // Do not suggest a retry after a dry run, or if the same input would be rejected again.
        if self.is_dry_run || (nothing_processed && failure.cause == Cause::Input) {
            return failure.after(&done);
        }
        let retry_hint = if failure.cause == Cause::TruncatedFile {
            "correct the file and import it again; existing accounts are not created twice"
        } else {
            "run the same import again; existing accounts are not created twice"
        };
        failure.after(&done).hint(retry_hint)
    }
}

impl Report for ImportReporter {
    type Error = CommandFailure;

    /// A dry run also prints what importing the line would do.
    fn done(&mut self, position: FilePosition, object: ImportResult) -> CommandResult {
        self.count(position, object.effect);
        // A sync lists the same users in every run, and the unchanged ones would bury the changes.
        let hides_unchanged = self.hides_unchanged || (self.sync.is_some() && !self.out.is_json());
        if !self.is_dry_run || (hides_unchanged && object.effect == Effect::Unchanged) {
            return Ok(());
        }
        let text = if self.out.is_json() {
            to_json(&json!({
                "line": position.line,
                "username": object.name,
                "action": match object.effect {
                    Effect::Created => "create",
                    Effect::Updated => "update",
                    Effect::Unchanged => "none",
                },
                "fields": object.shown_fields(),
            }))?
        } else {
            planned_text(self.unit, position.line, &object)
        };
        self.show_above_progress(&text)
    }

    fn deleted(&mut self, username: &str) -> CommandResult {
        self.totals.deleted += 1;
        let text = match (self.out.is_json(), self.is_dry_run) {
            (true, _) => to_json(&json!({"username": username, "action": "delete"}))?,
            (false, true) => format!("{} would be deleted", escape(username)),
            (false, false) => format!("{} was deleted", escape(username)),
        };
        self.show_above_progress(&text)
    }

    fn loses(&mut self, username: &str, loss: &Loss) -> CommandResult {
        self.totals.losses += 1;
        let text = if self.out.is_json() {
            let action = if loss.is_disabled { "disable" } else { "leave" };
            to_json(&json!({"username": username, "action": action, "groups": loss.groups}))?
        } else {
            let disable = loss.is_disabled.then(|| "disable".to_owned());
            let removals = loss.groups.iter().map(|name| format!("remove from {name}"));
            let steps: Vec<_> = disable.into_iter().chain(removals).collect();
            escape(&format!("{username}: {}", steps.join(", "))).into_owned()
        };
        self.show_above_progress(&text)
    }

    /// JSON output lists these users in the summary only, because new kinds of lines could break
    /// scripts.
    fn gains(&mut self, username: &str, gain: Gain) -> CommandResult {
        let sync = self.sync.get_or_insert_default();
        let mut steps = Vec::new();
        if gain.is_adopted {
            sync.adopted.push(username.to_owned());
            steps.push("adopt");
        }
        if gain.is_enabled {
            sync.enabled.push(username.to_owned());
            steps.push("enable");
        }
        if self.out.is_json() {
            return Ok(());
        }
        let text = format!("{}: {}", escape(username), steps.join(", "));
        self.show_above_progress(&text)
    }

    fn rejected(&mut self, position: FilePosition, line: Rejection) -> CommandResult {
        self.totals.reject(position.line);
        self.advance(position);
        let failure = CommandFailure::from(line.error);
        let line = ReportLine {
            login_name: line.login_name,
            cause: failure.cause,
            message: failure.message,
        };
        self.write_rejection(position, &line)
    }

    fn left_out(&mut self, position: FilePosition, name: &str, message: String) -> CommandResult {
        self.totals.left_out += 1;
        let line = ReportLine {
            login_name: name.to_owned(),
            cause: Cause::ValueLeftOut,
            message,
        };
        self.write_rejection(position, &line)
    }

    fn warn(&mut self, position: FilePosition, name: &str, text: &str) {
        let unit = self.unit.one;
        let text = format!("{unit} {} ({}): {text}", position.line, escape(name));
        self.progress.suspend(|| self.out.warn(&text));
    }

    fn warn_about_lines(&mut self, warnings: Vec<(u64, String)>) {
        self.progress.suspend(|| {
            for (line, text) in warnings.iter().take(WARNINGS_MAX) {
                self.out.warn(&format!("line {line}: {text}"));
            }
            if warnings.len() > WARNINGS_MAX {
                let remaining = warnings.len() - WARNINGS_MAX;
                self.out.warn(&format!("and {remaining} more such lines"));
            }
        });
    }

    fn begin_sync(&mut self) {
        self.sync.get_or_insert_default();
    }

    fn end_sync(&mut self, outcome: Outcome) {
        // A sync that failed before it accepted any user, such as one that needs `--approve`, sends
        // no invitations.
        self.imported
            .take_if(|accounts| accounts.is_empty() && outcome.failure.is_some());
        self.totals.skipped = outcome.skipped;
        self.sync.get_or_insert_default().failure = outcome.failure.map(CommandFailure::from);
    }

    fn source_run(&self, abort_error: Option<&CommandFailure>) -> SourceRun {
        let sync_failure = self.sync.as_ref().and_then(|sync| sync.failure.as_ref());
        let failure = abort_error.or(sync_failure);
        self.totals
            .source_run(failure.map(|failure| failure.message.clone()))
    }

    fn begin_groups(&mut self) {
        self.totals.groups.get_or_insert_default();
    }

    fn report_ignored_items(&mut self, counts: IgnoredLdifItemCounts) {
        self.ignored_items = counts;
    }

    fn accepted(&mut self, username: &str) {
        if let Some(imported) = &mut self.imported {
            imported.push(AccountName::Login(username.to_owned()));
        }
    }
}

/// A rejected line or a value that was left out, as the report lists it.
struct ReportLine {
    login_name: String,
    cause: Cause,
    message: String,
}

fn planned_text(unit: Noun, number: u64, object: &ImportResult) -> String {
    let fields = object.shown_fields().join(", ");
    let what = match object.effect {
        Effect::Created => format!("would be created with {fields}"),
        Effect::Updated => format!("would be updated: {fields}"),
        Effect::Unchanged => "unchanged".to_owned(),
    };
    let text = format!("{} {number} ({}): {what}", unit.one, object.name);
    escape(&text).into_owned()
}

fn rejected_text(unit: Noun, number: u64, line: &ReportLine) -> String {
    // A record without a name has an empty one, or only the prefix that marks a group.
    let name = if ["", GROUP].contains(&line.login_name.as_str()) {
        String::new()
    } else {
        format!(" ({})", escape(&line.login_name))
    };
    let message = escape(&line.message);
    format!("{} {number}{name}: {}: {message}", unit.one, line.cause)
}

/// Creates the progress bar, which appears only on a terminal.
fn progress(bytes: Option<u64>) -> ProgressBar {
    let (bar, template) = match bytes {
        Some(bytes) => (
            ProgressBar::new(bytes),
            "{bar:30} {percent:>3}%  {msg}  {elapsed}, {eta} left",
        ),
        None => (ProgressBar::new_spinner(), "{spinner} {msg}  {elapsed}"),
    };
    bar.with_style(ProgressStyle::with_template(template).expect("the template is valid"))
}

/// Prints the result of an imported line to standard error. Failed writes are ignored, because the
/// import's summary counts the line in any case.
fn print_to_stderr(text: &str) {
    let _ = writeln!(anstream::stderr().lock(), "{text}");
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]
mod tests {
    use quorid_api::Reason;

    use super::*;

    fn origin(bytes: Option<u64>) -> SourceInfo {
        SourceInfo {
            name: "`x.csv`".to_owned(),
            bytes,
            unit: LINES,
        }
    }

    fn bad(username: &str) -> ReportLine {
        ReportLine {
            login_name: username.to_owned(),
            cause: Reason::InvalidLoginName.into(),
            message: "it has a\u{7}".to_owned(),
        }
    }

    #[test]
    fn rejected_line_is_one_line_without_control_characters() {
        assert_eq!(
            rejected_text(LINES, 7, &bad("a\u{1b}b")),
            "line 7 (a\\u{1b}b): INVALID_LOGIN_NAME: it has a\\u{7}"
        );
        assert!(rejected_text(LINES, 7, &bad("")).starts_with("line 7: INVALID"));
    }

    #[tokio::test]
    async fn rejected_file_is_csv_without_formulas() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("rejected.csv");
        let file = CliOutputDestination::open(Some(&path), true).await.unwrap();
        let mut report = ImportReporter::new(
            CliOutputWriter::default(),
            &origin(Some(10)),
            Some(file),
            false,
        )
        .unwrap();
        let position = FilePosition { line: 2, bytes: 5 };
        report
            .rejected(position, Rejection::invalid("=a\"b", "no"))
            .unwrap();
        let failure = report.finish("`x.csv`", None).unwrap_err();
        assert_eq!(failure.exit as u8, 7);
        assert!(failure.message.contains("1 line was rejected"));
        let text = std::fs::read_to_string(path).unwrap();
        assert!(
            text.starts_with("line,username,reason,message\n2,\"'=a\"\"b\","),
            "{text}"
        );
    }

    #[test]
    fn import_that_stopped_says_how_far_it_got() {
        let mut report =
            ImportReporter::new(CliOutputWriter::default(), &origin(None), None, false).unwrap();
        report.count(FilePosition { line: 2, bytes: 5 }, Effect::Created);
        let abort_error = CommandFailure::partly_done(Cause::TruncatedFile, "line 3: cut off");
        let failure = report.finish("`x.csv`", Some(abort_error)).unwrap_err();
        assert_eq!(failure.exit as u8, 7);
        assert!(
            failure.message.contains("up to line 2, 1 created"),
            "{}",
            failure.message
        );
        assert!(failure.message.contains("line 3: cut off"));
    }
}
