//! The threads of a server.
//!
//! The thread that the server is started on runs consensus, the log and the state. Work that would block that thread
//! for long (password hashes, fsync of the state, digests) runs in a thread pool. Client connections can run on
//! separate threads, so that the load of clients does not delay heartbeats. Each of these threads has a single-threaded
//! runtime: a runtime that moves tasks between threads costs more than half of the time of a small request.

mod wake_queue;

use std::{
    io,
    sync::atomic::{AtomicUsize, Ordering},
    thread,
};

use quorid_storage::{Fault, IntoStorageFault as _};
use tokio::{
    runtime::{Builder, Handle},
    sync::oneshot,
};

pub use self::wake_queue::wake_in_batch;
/// Threads of a server: a pool for long work, and threads for client connections.
pub trait Executor: Send + Sync + 'static {
    /// Runs a function in the background that needs a processor or the disk for long.
    fn run(&self, work: Box<dyn FnOnce() + Send>);

    /// Returns the tokio runtime of a thread for client connections. Successive calls return the
    /// threads in turn.
    fn connection_runtime(&self) -> Handle;
}

impl dyn Executor {
    /// Runs a function that needs a processor or the disk for long in the server's thread pool, and
    /// returns its result. Returns a fault if the function panics or the server shuts down.
    pub async fn run_in_pool<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Fault> {
        let (tell, told) = oneshot::channel();
        // An error means that the caller does not wait for the result any more.
        self.run(Box::new(move || drop(tell.send(work()))));
        told.await.or_fault("working on another thread")
    }
}

/// Runs all background work on the caller's thread. Simulations use this, because they could not repeat the timing of
/// real threads.
#[derive(Debug, Clone, Copy, Default)]
pub struct CallerThreadExecutor;

impl Executor for CallerThreadExecutor {
    fn run(&self, work: Box<dyn FnOnce() + Send>) {
        work();
    }

    fn connection_runtime(&self) -> Handle {
        Handle::current()
    }
}

/// Threads of the operating system, as a real server uses them.
#[derive(Debug, Default)]
pub struct SystemThreadExecutor {
    /// Threads that serve client connections. If there are none, connections run on the caller's
    /// thread.
    connections: Vec<ConnectionRuntimeThread>,
    /// Number of calls of `connection_runtime`. It determines the thread that the next call
    /// returns.
    asked: AtomicUsize,
}

#[derive(Debug)]
struct ConnectionRuntimeThread {
    runtime: Handle,
    /// Keeps the thread running. Dropping this sender ends the thread and the connections on it.
    _alive: oneshot::Sender<()>,
}

impl SystemThreadExecutor {
    /// Starts this number of threads for client connections. They end when the result is dropped.
    pub fn start(connections: usize) -> io::Result<Self> {
        let connections = (0..connections).map(ConnectionRuntimeThread::start);
        Ok(Self {
            connections: connections.collect::<io::Result<_>>()?,
            asked: AtomicUsize::new(0),
        })
    }
}

impl ConnectionRuntimeThread {
    fn start(number: usize) -> io::Result<Self> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let handle = runtime.handle().clone();
        let (alive, ended) = oneshot::channel();
        let name = format!("connections-{number}");
        let work = move || {
            runtime.spawn(wake_queue::serve_wake_queue());
            // The receiver returns an error when its sender is dropped. This ends the thread.
            drop(runtime.block_on(ended));
        };
        thread::Builder::new().name(name).spawn(work)?;
        Ok(Self {
            runtime: handle,
            _alive: alive,
        })
    }
}

impl Executor for SystemThreadExecutor {
    fn run(&self, work: Box<dyn FnOnce() + Send>) {
        drop(tokio::task::spawn_blocking(work));
    }

    fn connection_runtime(&self) -> Handle {
        if self.connections.is_empty() {
            return Handle::current();
        }
        let asked = self.asked.fetch_add(1, Ordering::Relaxed);
        let thread = &self.connections[asked % self.connections.len()];
        thread.runtime.clone()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, mpsc};

    use super::*;

    #[tokio::test]
    async fn connections_are_spread_over_their_threads_and_end_with_them() {
        let threads = SystemThreadExecutor::start(2).expect("threads");
        let name = || thread::current().name().unwrap_or_default().to_owned();
        let mut names = Vec::new();
        for _ in 0..3 {
            let (tell, told) = oneshot::channel();
            let connection = async move { drop(tell.send(name())) };
            threads
                .connection_runtime()
                .spawn(connection)
                .await
                .expect("served");
            names.push(told.await.expect("a name"));
        }
        assert_eq!(names, ["connections-0", "connections-1", "connections-0"]);
        let endless = threads
            .connection_runtime()
            .spawn(std::future::pending::<()>());
        drop(threads);
        assert!(endless.await.expect_err("it ended").is_cancelled());
    }

    #[tokio::test]
    async fn a_task_continues_while_work_runs_on_another_thread() {
        let threads: Arc<dyn Executor> = Arc::new(SystemThreadExecutor::default());
        let (tell, told) = mpsc::channel();
        let elsewhere = threads.run_in_pool(move || told.recv().expect("told"));
        let here = async { tell.send(7).expect("it waits") };
        let (seven, ()) = tokio::join!(elsewhere, here);
        assert_eq!(seven.expect("done"), 7);
        let panics = threads.run_in_pool(|| panic!("on purpose")).await;
        assert!(panics.is_err_and(|fault: Fault| fault.to_string().contains("another thread")));
    }
}
