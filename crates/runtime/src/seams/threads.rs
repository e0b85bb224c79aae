//! The threads of a server.
//!
//! The thread that the server is started on runs consensus. Commands are applied on a thread of
//! their own. Other work that may block (password hashes, reads and fsync of the state) runs in a
//! thread pool. Client connections run on separate threads, so that the load of clients does not
//! delay heartbeats. Each of these threads has a single-threaded runtime: a runtime that moves
//! tasks between threads costs more than half of the time of a small request.

mod wake_queue;

use std::{
    io,
    sync::{
        atomic::{AtomicUsize, Ordering},
        mpsc,
    },
    thread,
    time::Duration,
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

    /// Runs a function that applies commands. Using one thread for all of them keeps their memory
    /// in one heap. The caller may be blocked until the function ends, but for a few milliseconds
    /// at most.
    fn run_apply(&self, work: Box<dyn FnOnce() + Send>) {
        self.run(work);
    }

    /// Number of functions that the pool can compute at the same time.
    fn cores(&self) -> usize {
        1
    }

    /// Returns the tokio runtime of a thread for client connections. Successive calls return the
    /// threads in turn.
    fn connection_runtime(&self) -> Handle;
}

impl dyn Executor {
    /// Starts a task on the next thread for client connections.
    pub fn spawn<F>(&self, task: F) -> tokio::task::JoinHandle<F::Output>
    where
        F: Future<Output: Send + 'static> + Send + 'static,
    {
        self.connection_runtime().spawn(task)
    }

    /// Runs a function that needs a processor or the disk for long in the server's thread pool, and
    /// returns its result. Returns a fault if the function panics or the server shuts down.
    pub async fn run_in_pool<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Fault> {
        result_of(work, |work| self.run(work)).await
    }

    /// Like `run_in_pool`, on the thread that applies commands.
    pub async fn apply<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Fault> {
        result_of(work, |work| self.run_apply(work)).await
    }
}

async fn result_of<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
    start: impl FnOnce(Box<dyn FnOnce() + Send>),
) -> Result<T, Fault> {
    let (sender, receiver) = oneshot::channel();
    // An error means that the caller does not wait for the result any more.
    start(Box::new(move || drop(sender.send(work()))));
    receiver.await.or_fault("working on another thread")
}

/// Runs all background work on the caller's thread.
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

/// Longest time for which the consensus thread pauses while a batch is applied. The proposals that
/// arrive meanwhile share one append, one fsync and one message to each follower. Without the
/// pause, busy servers make twice as many of these.
const APPLY_WAIT: Duration = Duration::from_millis(3);

/// Threads of the operating system, as a real server uses them.
#[derive(Debug, Default)]
pub struct SystemThreadExecutor {
    /// Threads that serve client connections. If there are none, connections run on the caller's
    /// thread.
    connections: Vec<ConnectionRuntimeThread>,
    /// Number of calls of `connection_runtime`. It determines the thread that the next call
    /// returns.
    calls: AtomicUsize,
    /// Queue of the thread that applies commands. Without one, the pool applies them.
    applier: Option<mpsc::Sender<Box<dyn FnOnce() + Send>>>,
}

#[derive(Debug)]
struct ConnectionRuntimeThread {
    runtime: Handle,
    /// Keeps the thread running. Dropping this sender ends the thread and the connections on it.
    _alive: oneshot::Sender<()>,
}

impl SystemThreadExecutor {
    /// Starts this number of threads for client connections, and one that applies commands. They
    /// end when the result is dropped.
    pub fn start(connections: usize) -> io::Result<Self> {
        let (applier, queue) = mpsc::channel::<Box<dyn FnOnce() + Send>>();
        let apply = move || queue.into_iter().for_each(|work| work());
        thread::Builder::new()
            .name("apply".to_owned())
            .spawn(apply)?;
        let connections = (0..connections).map(ConnectionRuntimeThread::start);
        Ok(Self {
            connections: connections.collect::<io::Result<_>>()?,
            calls: AtomicUsize::new(0),
            applier: Some(applier),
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
    fn cores(&self) -> usize {
        thread::available_parallelism().map_or(1, usize::from)
    }

    fn run(&self, work: Box<dyn FnOnce() + Send>) {
        drop(tokio::task::spawn_blocking(work));
    }

    fn run_apply(&self, work: Box<dyn FnOnce() + Send>) {
        let Some(applier) = &self.applier else {
            return self.run(work);
        };
        // Nothing is sent on this channel. Dropping `running` ends the wait below.
        let (running, ended) = mpsc::sync_channel::<()>(0);
        // After a panic of the thread, the work is dropped, and its caller gets a fault.
        drop(applier.send(Box::new(move || {
            work();
            drop(running);
        })));
        let _ended_or_slow = ended.recv_timeout(APPLY_WAIT);
    }

    fn connection_runtime(&self) -> Handle {
        if self.connections.is_empty() {
            return Handle::current();
        }
        let calls = self.calls.fetch_add(1, Ordering::Relaxed);
        let thread = &self.connections[calls % self.connections.len()];
        thread.runtime.clone()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[tokio::test]
    async fn connections_are_spread_over_their_threads_and_end_with_them() {
        let threads = SystemThreadExecutor::start(2).expect("threads");
        let name = || thread::current().name().unwrap_or_default().to_owned();
        let mut names = Vec::new();
        for _ in 0..3 {
            let (sender, receiver) = oneshot::channel();
            let connection = async move { drop(sender.send(name())) };
            threads
                .connection_runtime()
                .spawn(connection)
                .await
                .expect("served");
            names.push(receiver.await.expect("a name"));
        }
        assert_eq!(names, ["connections-0", "connections-1", "connections-0"]);
        let endless = threads
            .connection_runtime()
            .spawn(std::future::pending::<()>());
        drop(threads);
        assert!(endless.await.expect_err("it ended").is_cancelled());
    }

    #[tokio::test]
    async fn a_task_continues_while_a_batch_hangs() {
        let threads: Arc<dyn Executor> = Arc::new(SystemThreadExecutor::start(0).expect("threads"));
        let (sender, receiver) = mpsc::channel();
        let batch = threads.apply(move || receiver.recv().expect("told"));
        let here = async { sender.send(7).expect("it waits") };
        let (seven, ()) = tokio::join!(biased; batch, here);
        assert_eq!(seven.expect("done"), 7);
    }

    #[tokio::test]
    async fn a_task_continues_while_work_runs_on_another_thread() {
        let threads: Arc<dyn Executor> = Arc::new(SystemThreadExecutor::default());
        let (sender, receiver) = mpsc::channel();
        let elsewhere = threads.run_in_pool(move || receiver.recv().expect("told"));
        let here = async { sender.send(7).expect("it waits") };
        let (seven, ()) = tokio::join!(elsewhere, here);
        assert_eq!(seven.expect("done"), 7);
        let panics = threads.run_in_pool(|| panic!("on purpose")).await;
        assert!(panics.is_err_and(|fault: Fault| fault.to_string().contains("another thread")));
    }
}
