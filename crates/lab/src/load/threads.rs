//! Threads that run the clients of a load test.

use std::{num::NonZero, sync::Arc, thread};

use quorid_runtime::seams::{Executor as _, SystemThreadExecutor};
use tokio::runtime::Handle;

use crate::error::{IoErrorContextExt as _, LabResult};

/// Threads for the clients of a load test. Each connection stays on one thread, because moving
/// tasks between threads would affect the measurements. The threads end when the last clone of this
/// value is dropped.
#[derive(Clone, Debug)]
pub struct LoadTestThreads(Arc<SystemThreadExecutor>);

impl LoadTestThreads {
    /// Starts one thread per processor core, but not more threads than connections.
    pub fn start(connections: usize) -> LabResult<Self> {
        let cores = thread::available_parallelism().map_or(1, NonZero::get);
        let threads = SystemThreadExecutor::start(cores.min(connections).max(1));
        let threads = threads.or_fail("cannot start the clients' threads")?;
        Ok(Self(Arc::new(threads)))
    }

    /// Returns the thread for a new connection. The connections are distributed evenly over all
    /// threads.
    pub fn next(&self) -> Handle {
        self.0.connection_runtime()
    }
}
