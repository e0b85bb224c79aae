//! The audit log: who requested what, from which address, and with which outcome. Each line is a
//! JSON object that is written to a file or to syslog.
//!
//! Requests never wait for the audit log. They put their lines in a bounded queue, and a thread
//! writes the lines. If the disk or syslog does not accept lines, the queue fills up; further lines
//! are dropped and counted. The history of the directory has every change in any case.
//!
//! **Invariant:** denied requests fill at most a quarter of a file with a size limit, so that they
//! cannot push out other lines. The rest of them go to a second file, with its own limit.

mod line;
mod sink;

use std::{
    fmt, io,
    path::{Path, PathBuf},
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, Ordering},
        mpsc::{Receiver, SyncSender, sync_channel},
    },
    thread,
    time::Duration,
};

use prometheus::{IntCounter, IntGauge};
use quorid_directory::Time;
use serde::Deserialize;
use tokio::{sync::oneshot, time::timeout};
use tracing::{error, info};

pub use self::line::{AuditLine, AuditedRequestOutcome};
use self::sink::AuditLineSink;
use crate::seams::Clock;

/// Maximum number of lines in the queue of the audit log. Further lines are dropped.
const WAITING_MAX: usize = 16_384;
/// Maximum number of audit log lines that are written with one system call.
const BATCH_MAX: usize = 1024;
/// Maximum time that an audit log line waits for others in the same batch. Waking the writer thread
/// for each line would cost noticeable time at thousands of requests per second.
const BATCH_DELAY: Duration = Duration::from_millis(5);
/// Time-out for sending an audit log line to syslog, and for writing the last line when the server
/// stops.
const WRITE_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause before a failed write to the audit log is repeated.
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// Value of the setting `audit_log` that selects syslog instead of a file.
const SYSLOG: &str = "syslog";

/// Destination of the audit log: a file or syslog.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(from = "String")]
pub enum AuditLogDestination {
    /// The server appends audit log lines to this file.
    File(PathBuf),
    /// The server sends audit log lines to the system's syslog socket.
    Syslog,
}

impl From<String> for AuditLogDestination {
    fn from(text: String) -> Self {
        match text.as_str() {
            SYSLOG => Self::Syslog,
            _ => Self::File(text.into()),
        }
    }
}

impl AuditLogDestination {
    /// Resolves a relative path of the audit log file against this directory.
    #[must_use]
    pub fn from_directory(self, directory: &Path) -> Self {
        match self {
            Self::File(path) => Self::File(directory.join(path)),
            Self::Syslog => Self::Syslog,
        }
    }
}

/// Formats the destination of the audit log as the value of the setting `audit_log` in the
/// configuration file.
impl fmt::Display for AuditLogDestination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) => path.display().fmt(f),
            Self::Syslog => f.write_str(SYSLOG),
        }
    }
}

/// Queue of lines for the audit log. A separate thread writes them.
pub struct AuditLineQueue {
    clock: Arc<dyn Clock>,
    waiting: SyncSender<QueuedAuditLine>,
    /// Destination of the audit log, for error messages.
    to: String,
    health: Arc<AuditMetrics>,
}

/// Metrics of the audit log: whether writing fails, and how many lines were dropped.
#[derive(Debug)]
pub struct AuditMetrics {
    is_stuck: AtomicBool,
    stuck: IntGauge,
    lost: IntCounter,
}

impl AuditMetrics {
    /// Creates the metrics of the audit log from two registered metrics. `stuck` is 1 while lines
    /// cannot be written, and `lost` counts dropped lines.
    #[must_use]
    pub fn new(stuck: IntGauge, lost: IntCounter) -> Self {
        Self {
            is_stuck: AtomicBool::new(false),
            stuck,
            lost,
        }
    }

    /// Updates the metric that shows whether writing the audit log fails. Returns true if the value
    /// changed.
    fn note_stuck(&self, stuck: bool) -> bool {
        let has_changed = self.is_stuck.swap(stuck, Ordering::Relaxed) != stuck;
        if has_changed {
            self.stuck.set(stuck.into());
        }
        has_changed
    }

    fn report_failure(&self, to: &str, why: &dyn fmt::Display) {
        if self.note_stuck(true) {
            error!(event = "audit_failed", to, error = %why, "cannot write the audit log to {to}: {why}");
        }
    }

    fn report_recovery(&self, to: &str) {
        if self.note_stuck(false) {
            info!(
                event = "audit_works",
                to, "writing to the audit log has resumed"
            );
        }
    }
}

struct QueuedAuditLine {
    time: Time,
    line: Box<AuditLine>,
    /// Channel that notifies the waiting caller when the audit log line has been written.
    written: Option<oneshot::Sender<()>>,
}

impl AuditLineQueue {
    /// Opens the audit log and starts the thread that writes it. `server` is the server name in
    /// each line. A file and its predecessor stay within `bytes_max` together.
    pub fn start(
        to: &AuditLogDestination,
        bytes_max: Option<u64>,
        server: &str,
        clock: Arc<dyn Clock>,
        health: Arc<AuditMetrics>,
    ) -> io::Result<Self> {
        let sink = AuditLineSink::open(to, bytes_max)?;
        Self::begin(sink, to.to_string(), server, clock, health)
    }

    fn begin(
        sink: AuditLineSink,
        to: String,
        server: &str,
        clock: Arc<dyn Clock>,
        health: Arc<AuditMetrics>,
    ) -> io::Result<Self> {
        let (waiting, lines) = sync_channel(WAITING_MAX);
        let writer = AuditLogWriter {
            sink,
            to: to.clone(),
            server: server.to_owned(),
            health: Arc::downgrade(&health),
        };
        let work = move || writer.run(&lines);
        thread::Builder::new()
            .name("audit".to_owned())
            .spawn(work)?;
        Ok(Self {
            clock,
            waiting,
            to,
            health,
        })
    }

    /// Queues a line for the audit log without waiting until it is written.
    pub fn add(&self, line: AuditLine) {
        self.enqueue(line, None);
    }

    /// Queues a line for the audit log and waits until this line and all earlier ones are written,
    /// for one second at most.
    pub async fn write(&self, line: AuditLine) {
        let (sender, receiver) = oneshot::channel();
        self.enqueue(line, Some(sender));
        // The thread that writes the audit log reports errors, so the result is ignored here.
        let _ = timeout(WRITE_TIMEOUT, receiver).await;
    }

    fn enqueue(&self, line: AuditLine, written: Option<oneshot::Sender<()>>) {
        let waiting = QueuedAuditLine {
            time: self.clock.now(),
            line: Box::new(line),
            written,
        };
        if self.waiting.try_send(waiting).is_err() {
            self.health.lost.inc();
            let why = format!("more than {WAITING_MAX} lines are waiting to be written");
            self.health.report_failure(&self.to, &why);
        }
    }
}

struct AuditLogWriter {
    sink: AuditLineSink,
    to: String,
    server: String,
    /// Metrics of the audit log. The weak reference cannot be upgraded any more once the server has
    /// stopped.
    health: Weak<AuditMetrics>,
}

impl AuditLogWriter {
    /// Writes queued audit lines until the server drops the queue.
    fn run(mut self, lines: &Receiver<QueuedAuditLine>) {
        while let Some(first) = self.next(lines) {
            let mut text = Vec::new();
            // The lines of denied requests that exceed their share of the main file.
            let mut overflow = Vec::new();
            let mut waiters = Vec::new();
            let other_lines = lines.try_iter().take(BATCH_MAX - 1);
            for waiting in [first].into_iter().chain(other_lines) {
                let line = waiting.line.encode(waiting.time, &self.server);
                if waiting.line.can_flood() && !self.sink.admit_denial(line.len()) {
                    overflow.extend(line);
                } else {
                    text.extend(line);
                }
                waiters.extend(waiting.written);
            }
            // Overflow lines get one attempt, and those left in the buffer count as lost. The main
            // lines are retried until the server stops.
            if self.sink.write_overflow(&mut overflow).is_err()
                && let Some(health) = self.health.upgrade()
            {
                let lines = overflow.split_inclusive(|byte| *byte == b'\n');
                health.lost.inc_by(lines.count() as u64);
            }
            if let Err(error) = self.sink.write(&mut text) {
                if let Some(health) = self.health.upgrade() {
                    health.report_failure(&self.to, &error);
                }
                if !self.retry_write(&mut text) {
                    return;
                }
            }
            for waiter in waiters {
                // A send error only means that the caller has stopped waiting for its audit log
                // line.
                let _ = waiter.send(());
            }
            thread::sleep(BATCH_DELAY);
        }
    }

    /// Waits for the next audit line. Returns none when the server has dropped the queue.
    fn next(&self, lines: &Receiver<QueuedAuditLine>) -> Option<QueuedAuditLine> {
        if let Ok(next) = lines.try_recv() {
            return Some(next);
        }
        // A recovered audit log is reported only when the queue is empty. Otherwise the messages
        // would alternate between failure and recovery while lines arrive faster than they can be
        // written.
        if let Some(health) = self.health.upgrade() {
            health.report_recovery(&self.to);
        }
        lines.recv().ok()
    }

    /// Repeats a failed write to the audit log until it succeeds. Returns false if the server
    /// stopped before that.
    fn retry_write(&mut self, text: &mut Vec<u8>) -> bool {
        loop {
            thread::sleep(RETRY_PAUSE);
            if self.sink.write(text).is_ok() {
                return true;
            }
            if self.health.strong_count() == 0 {
                return false;
            }
        }
    }
}

#[cfg(test)]
mod tests;
