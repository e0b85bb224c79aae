//! Admission of requests, so that an overloaded server answers as many as it can and refuses the
//! rest at once.
//!
//! Without it, all requests would share the run queue of their thread, and all would be late. Here
//! a few run, and the others wait in the queue of their [`Class`]. A request that would wait long
//! is refused before it has any effect.

mod queue;

use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    thread::{self, ThreadId},
    time::Duration,
};

use parking_lot::RwLock;

pub use self::queue::Permit;
use self::queue::Queue;
use crate::{source::SourceAddress, turns::yield_to_ready_tasks};

/// Number of requests of one class that may be about to start on a thread. They take a few
/// milliseconds together, and their responses share writes to the network.
const STARTING_MAX: usize = 64;
/// Maximum number of changes of one class that are in flight in the log. Enough to fill its batches
/// even if the servers are far apart.
const CHANGES_MAX: usize = 512;

/// Requests that wait in the same queue. A class never waits for the queue of another one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Class {
    /// Requests with a certificate of the cluster.
    Admin,
    /// Logins and tokens, pages for browsers, and questions about the cluster.
    Login,
    /// All other requests.
    Other,
}

/// Refusal of a request that would have waited long. The request had no effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("this server is overloaded; try again in {} s", retry_after.as_secs())]
pub struct Overloaded {
    /// Time that the client should wait before it sends the request again, in whole seconds.
    pub retry_after: Duration,
}

/// The queues of one server.
#[derive(Debug, Default)]
pub struct Admission {
    queues: RwLock<HashMap<(Resource, Class), Arc<Queue>>>,
    refused: AtomicU64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Resource {
    Thread(ThreadId),
    Log,
}

impl Admission {
    /// Waits until the current thread has time for a request.
    pub async fn start(&self, class: Class, from: SourceAddress) -> Result<(), Overloaded> {
        let thread = Resource::Thread(thread::current().id());
        let _permit = self.enter(thread, class, Some(from)).await?;
        // The permit lasts while the task is in the thread's run queue, not while the request runs.
        // Otherwise slow clients could keep all permits.
        yield_to_ready_tasks().await;
        Ok(())
    }

    /// Waits until the log has room for a change. The caller keeps the permit until the change is
    /// applied.
    pub async fn change(
        &self,
        class: Class,
        from: Option<SourceAddress>,
    ) -> Result<Permit, Overloaded> {
        self.enter(Resource::Log, class, from).await
    }

    /// Number of requests that were refused since the server started.
    pub fn refused(&self) -> u64 {
        self.refused.load(Ordering::Relaxed)
    }

    async fn enter(
        &self,
        resource: Resource,
        class: Class,
        from: Option<SourceAddress>,
    ) -> Result<Permit, Overloaded> {
        let entered = self.queue(resource, class).enter(from).await;
        if entered.is_err() {
            self.refused.fetch_add(1, Ordering::Relaxed);
        }
        entered
    }

    fn queue(&self, resource: Resource, class: Class) -> Arc<Queue> {
        if let Some(queue) = self.queues.read().get(&(resource, class)) {
            return Arc::clone(queue);
        }
        let permits = match resource {
            Resource::Thread(_) => STARTING_MAX,
            Resource::Log => CHANGES_MAX,
        };
        let mut queues = self.queues.write();
        let queue = queues.entry((resource, class));
        Arc::clone(queue.or_insert_with(|| Queue::new(permits)))
    }
}

#[cfg(test)]
mod tests;
