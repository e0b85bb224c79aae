//! Imports or syncs a whole file. The command line, the console and the API all start here.
//!
//! The file is parsed in a thread of its own. That thread waits for standard input, and for the
//! import to catch up, so it must not be one of a runtime or of the server's pool.

use std::{
    future::ready,
    io::BufRead,
    mem::take,
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
    sync::Arc,
    thread,
    time::Duration,
};

use futures_util::{StreamExt as _, stream};
use parking_lot::Mutex;
use quorid_formats::lines::{AccountImportFileReader, InvalidImportLine, ParsedImportLine};
use tokio::{
    sync::{mpsc, oneshot},
    time::timeout,
};

use super::{
    Import,
    report::{Recorder, Report},
    sync::{Mode, Planner, Source},
};
use crate::{Error, ErrorKind, Result};

/// Number of parsed lines that may wait for the import.
const LINES_AHEAD: usize = 256;
/// Time limit for storing the result of a sync, which may just have failed for lack of a leader.
const RECORD_TIMEOUT: Duration = Duration::from_secs(5);

/// The parser of a file with accounts.
pub type Reader<'s> = AccountImportFileReader<'s, Box<dyn BufRead + Send>>;

/// A file to import. A [`Reader`] borrows its schema, so the input only lends its reader.
pub trait Input: Send + 'static {
    /// Opens the file, and passes its reader to `consume`. This may block.
    fn read<T>(self, consume: impl FnOnce(Reader<'_>) -> Result<T>) -> Result<T>;
}

impl Input for Reader<'static> {
    fn read<T>(self, consume: impl FnOnce(Reader<'_>) -> Result<T>) -> Result<T> {
        consume(self)
    }
}

/// The operation to perform with a file.
#[derive(Clone, Debug)]
pub enum Action {
    /// Creates its accounts and groups.
    Import {
        /// Whether the lines with a TOTP seed are rejected. Only admins may import those, and a dry
        /// run does not check that.
        rejects_seeds: bool,
    },
    /// Makes the directory follow it.
    Sync(SyncOptions),
}

/// Options of a sync or a migration.
#[derive(Clone, Debug)]
pub struct SyncOptions {
    /// The source that the file comes from.
    pub source: Source,
    /// Number of users who may lose access regardless of the deletion threshold, or regain a role.
    pub approved: usize,
    /// Whether an LDAP source refers to other servers, which may have the users who seem missing.
    pub has_referrals: bool,
}

impl Import {
    /// Imports or syncs a file. Dropping the future stops the import, which can then be repeated.
    pub async fn run_file<R: Report>(
        &self,
        input: impl Input,
        action: Action,
        report: &mut Recorder<R>,
    ) -> Result<(), R::Error> {
        let options = match action {
            Action::Import { rejects_seeds } => {
                return self.import_file(input, rejects_seeds, report).await;
            }
            Action::Sync(options) => options,
        };
        let file_source = options.source.file_name().map(str::to_owned);
        let result = self.sync_file(input, options, report).await;
        // The servers keep the result, so that they notice when the syncs stop succeeding.
        if let Some(name) = file_source
            && !self.client.is_dry_run()
        {
            let run = report.source_run(result.as_ref().err());
            // Ignore a failure: the source is then reported as overdue.
            let _ = timeout(RECORD_TIMEOUT, self.client.record_file_sync(&name, run)).await;
        }
        result
    }

    async fn import_file<R: Report>(
        &self,
        input: impl Input,
        rejects_seeds: bool,
        report: &mut Recorder<R>,
    ) -> Result<(), R::Error> {
        let (remainder_sender, remainder) = oneshot::channel();
        let (line_sender, mut lines) = mpsc::channel(LINES_AHEAD);
        let warnings = Arc::new(Mutex::new(Vec::new()));
        let reader_warnings = Arc::clone(&warnings);
        let reading = read_in_thread(input, move |mut reader| {
            // A failed `send` means that the import has stopped.
            let _ = remainder_sender.send(reader.remainder.take());
            loop {
                let line = reader.next();
                reader_warnings.lock().append(&mut reader.warnings);
                let Some(mut line) = line else { break };
                if rejects_seeds && let Ok(line) = &mut line {
                    reject_seed(line);
                }
                if line_sender.blocking_send(line).is_err() {
                    break;
                }
            }
            Ok(())
        });
        let Ok(remainder) = remainder.await else {
            // The file could not be opened.
            return Ok(reading.await?);
        };
        if let Some((line, text)) = remainder.as_ref().and_then(|remainder| remainder.warning) {
            report.warn_about_lines(vec![(line, text.to_owned())]);
        }
        // The end of the stream passes on a panic of the reader, which would otherwise look like
        // the end of a complete file.
        let end = stream::once(reading).filter_map(|_| ready(None));
        let lines = stream::poll_fn(move |context| lines.poll_recv(context)).chain(end);
        let result = self.run(lines, remainder, report).await;
        report.warn_about_lines(take(&mut *warnings.lock()));
        result
    }

    async fn sync_file<R: Report>(
        &self,
        input: impl Input,
        options: SyncOptions,
        report: &mut Recorder<R>,
    ) -> Result<(), R::Error> {
        let mode = options.source.mode;
        let mut planner = Planner::new(self, options.source).await?;
        planner.has_referrals = options.has_referrals;
        let reading = read_in_thread(input, move |mut reader| {
            let read = if mode == Mode::Sync {
                planner.read_file(&mut reader)
            } else {
                read_entries(&mut planner, &mut reader)
            };
            Ok((read.map(|()| planner), reader.warnings))
        });
        let (planner, warnings) = reading.await?;
        report.warn_about_lines(warnings);
        let plan = planner?.finish(self, options.approved).await?;
        report.begin_sync();
        let outcome = plan.run(self, report).await?;
        report.end_sync(outcome);
        Ok(())
    }
}

/// Gives the groups and users of an LDAP server to the planner.
fn read_entries(planner: &mut Planner, reader: &mut Reader<'_>) -> Result {
    planner.read_groups(reader.remainder.take().unwrap_or_default());
    for line in reader {
        planner.add(line.map_err(|error| Error::input(error.to_string()))?);
    }
    Ok(())
}

fn reject_seed(line: &mut ParsedImportLine) {
    if let Ok(account) = &line.content
        && account.credentials.is_some()
    {
        let why = "only admins can import totp_seed";
        line.content = Err(InvalidImportLine::new(&account.login_name, why));
    }
}

fn read_in_thread<T: Send + 'static>(
    input: impl Input,
    consume: impl FnOnce(Reader<'_>) -> Result<T> + Send + 'static,
) -> impl Future<Output = Result<T>> + Send {
    in_thread(move || input.read(consume))
}

/// Starts reading at once. The future has the result, and passes on a panic.
pub(super) fn in_thread<T: Send + 'static>(
    work: impl FnOnce() -> Result<T> + Send + 'static,
) -> impl Future<Output = Result<T>> + Send {
    let (sender, receiver) = oneshot::channel();
    let read = move || {
        let result = catch_unwind(AssertUnwindSafe(work));
        // An error means that the import has stopped.
        drop(sender.send(result));
    };
    let started = thread::Builder::new().name("import".to_owned()).spawn(read);
    async move {
        if let Err(error) = started {
            let why = format!("cannot start a thread to read the file: {error}");
            return Err(Error::new(ErrorKind::Fault, why));
        }
        let result = receiver.await.expect("the thread always sends its result");
        result.unwrap_or_else(|panic| resume_unwind(panic))
    }
}
