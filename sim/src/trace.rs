//! Trace of the events in a simulation run. The trace is always hashed, and printed on request.

use std::{
    fmt,
    io::{self, Write},
    sync::{Mutex, MutexGuard, PoisonError},
};

use sha2::{Digest, Sha256};
use tracing_subscriber::{
    EnvFilter,
    fmt::{MakeWriter, format::Writer, time::FormatTime},
};

/// Event trace of this process, which simulates one seed only.
static TRACE: Mutex<Option<SimEventTraceHasher>> = Mutex::new(None);

struct SimEventTraceHasher {
    hash: Sha256,
    lines: u64,
    print: bool,
}

/// Starts the trace of a simulation run. `print` also writes it to standard error. `filter` selects
/// the log lines of the servers, in the syntax of `RUST_LOG`.
pub(crate) fn begin(print: bool, filter: &str) {
    *lock() = Some(SimEventTraceHasher {
        hash: Sha256::new(),
        lines: 0,
        print,
    });
    tracing_subscriber::fmt()
        .with_env_filter(EnvFilter::new(filter))
        .with_ansi(false)
        .with_timer(SimulatedTimeFormatter)
        .with_writer(SimTraceLogWriter)
        .init();
}

/// Returns the hash and the number of all trace lines so far.
pub(crate) fn sum() -> (String, u64) {
    lock().as_ref().map_or_else(Default::default, |trace| {
        let digest = trace.hash.clone().finalize();
        let hash = digest.iter().take(16).map(|b| format!("{b:02x}")).collect();
        (hash, trace.lines)
    })
}

/// Adds a line of the simulator itself to the trace, with the simulated time.
pub(crate) fn line(text: fmt::Arguments<'_>) {
    let mut line = Vec::new();
    // Writing to a `Vec` cannot fail.
    let _ = writeln!(line, "{} {text}", SimulatedTimeText);
    put(&line);
}

macro_rules! note {
    ($($arg:tt)*) => { $crate::trace::line(format_args!($($arg)*)) };
}
pub(crate) use note;

fn lock() -> MutexGuard<'static, Option<SimEventTraceHasher>> {
    TRACE.lock().unwrap_or_else(PoisonError::into_inner)
}

fn put(bytes: &[u8]) {
    if let Some(trace) = lock().as_mut() {
        trace.hash.update(bytes);
        trace.lines += bytes.iter().filter(|byte| **byte == b'\n').count() as u64;
        if trace.print {
            // If the process that reads standard error has ended, the simulation continues.
            let _ = io::stderr().write_all(bytes);
        }
    }
}

/// Displays the current simulated time in ms for trace lines. Outside of a simulated host, the text
/// is blank.
struct SimulatedTimeText;

impl fmt::Display for SimulatedTimeText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match turmoil::sim_elapsed() {
            Some(at) => write!(f, "{:>6}", at.as_millis()),
            None => f.write_str("      "),
        }
    }
}

struct SimulatedTimeFormatter;

impl FormatTime for SimulatedTimeFormatter {
    fn format_time(&self, to: &mut Writer<'_>) -> fmt::Result {
        write!(to, "{SimulatedTimeText}")
    }
}

struct SimTraceLogWriter;

impl Write for SimTraceLogWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        put(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl MakeWriter<'_> for SimTraceLogWriter {
    type Writer = Self;

    fn make_writer(&self) -> Self {
        Self
    }
}
