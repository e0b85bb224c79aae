//! Sends changes to apps, by SCIM and by webhooks.
//!
//! The leader runs a task for each target, which sends one request at a time. So a target that
//! hangs delays no other. A task can be stopped at any moment: the next one begins from the
//! replicated state.
//!
//! A *target* is an app's SCIM endpoint or webhook. During a *burst* of changes, such as an import,
//! the tasks pause and leave the processor to the clients. *Urgent* changes, which take access
//! away, do not wait for the burst to end.

mod failure;
mod scim;
mod webhook;
mod worker;

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};

use quorid_directory::{
    ChangeRecord, Revision,
    events::EventId,
    provisioning::{Features, Protocol, TargetId},
};
use quorid_runtime::http_client::Client;
use quorid_service::{
    DirectoryService, ServiceError,
    provisioning::{DecryptedTarget, SenderWork},
};
use tokio::{
    sync::{mpsc, watch},
    task::JoinSet,
    time::{Instant, sleep},
};
use tracing::debug;

use self::worker::{Stop, Worker};

/// Default time after which a SCIM object is sent again, if an earlier request for it may still
/// arrive.
pub const REPEAT_AFTER: Duration = Duration::from_secs(60);

/// Maximum time between two polls of the targets.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Minimum time between two polls, normally and during a burst. Each poll makes the server commit
/// its batch of commands.
const POLL_PAUSE: Duration = Duration::from_millis(2);
const BURST_POLL_PAUSE: Duration = Duration::from_millis(25);
/// Number of changes within [`POLL_INTERVAL`] that makes a burst.
const BURST_CHANGES: usize = 50;
/// Time after which a burst counts as the usual load, so that deliveries cannot fall behind for
/// ever.
const BURST_MAX: Duration = Duration::from_secs(60);
/// Number of urgent changes that wait for a SCIM target. Further ones are delivered in their turn.
const URGENT_MAX: usize = 256;

/// Task that starts and stops the tasks of the targets. Each server runs one.
pub struct Dispatcher {
    /// Service layer. The task ends when it is dropped.
    pub service: Weak<DirectoryService>,
    /// Client that trusts the CAs of the operating system and of the cluster.
    pub client: Client,
    /// [`REPEAT_AFTER`], except in tests.
    pub repeat_after: Duration,
}

/// What the dispatcher has seen in the history during this term. It publishes this to the tasks of
/// all targets, so that they know when to wake up and when to pause.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct News {
    /// Number of changes so far.
    changes: usize,
    /// Revision of the last urgent change, which skips the queue.
    last_urgent: Revision,
    /// Revision of the last request for a deprovisioning status.
    last_status_request: Revision,
    /// Id of the newest event, if a webhook has subscribed to events.
    last_event: Option<EventId>,
    is_burst: bool,
}

impl News {
    /// A value to compare with an earlier one. It differs after each urgent change and each request
    /// for a deprovisioning status, when an admin may be waiting for the result.
    fn urgent_revisions(self) -> (Revision, Revision) {
        (self.last_urgent, self.last_status_request)
    }
}

/// The deliveries of one term of leadership. Dropping it stops them.
struct Term {
    /// The Raft term.
    number: u64,
    /// Revision up to which the dispatcher has read the history.
    seen: Revision,
    tasks: BTreeMap<TargetId, Task>,
    news: watch::Sender<News>,
    load: Load,
}

/// The running task of one target. Dropping it stops the task.
struct Task {
    /// Revision of the target's settings when the task started. A newer one restarts it.
    version: Revision,
    /// Queue of urgent changes, which only a SCIM target reads.
    urgent: mpsc::Sender<Arc<ChangeRecord>>,
    _running: JoinSet<()>,
}

/// Recognises bursts by the number of changes in intervals of [`POLL_INTERVAL`].
struct Load {
    /// Start of the current interval, to which `changes` belongs.
    started_at: Instant,
    changes: usize,
    burst_started_at: Option<Instant>,
}

impl Load {
    fn new() -> Self {
        Self {
            started_at: Instant::now(),
            changes: 0,
            burst_started_at: None,
        }
    }

    /// Counts changes, and returns whether deliveries should wait. A burst starts as soon as an
    /// interval has [`BURST_CHANGES`], and ends when a whole interval has fewer. Deliveries wait
    /// only during its first [`BURST_MAX`].
    fn add(&mut self, changes: usize) -> bool {
        self.changes += changes;
        let is_busy_interval = self.changes >= BURST_CHANGES;
        if is_busy_interval {
            self.burst_started_at.get_or_insert_with(Instant::now);
        }
        if self.started_at.elapsed() >= POLL_INTERVAL {
            if !is_busy_interval {
                self.burst_started_at = None;
            }
            self.started_at = Instant::now();
            self.changes = 0;
        }
        self.burst_started_at
            .is_some_and(|started_at| started_at.elapsed() < BURST_MAX)
    }
}

impl Dispatcher {
    /// Delivers whenever this server is the leader. Returns when the server stops.
    pub async fn run(self) {
        let mut term = None;
        while let Some(service) = self.service.upgrade() {
            let pause = self.poll(&service, &mut term).await.unwrap_or_else(|_| {
                // Usually this server is not the leader. Dropping the term stops all its tasks.
                term = None;
                POLL_INTERVAL
            });
            drop(service);
            sleep(pause).await;
        }
    }

    /// Waits for a command, and tells the tasks of its changes. Returns the pause before the next
    /// poll.
    async fn poll(
        &self,
        service: &Arc<DirectoryService>,
        term: &mut Option<Term>,
    ) -> Result<Duration, ServiceError> {
        let deliveries = service.deliveries();
        if let Some(term) = term.as_ref().filter(|term| !term.tasks.is_empty()) {
            deliveries.wait_beyond(term.seen, POLL_INTERVAL).await?;
        }
        let SenderWork {
            term: number,
            targets,
            seen,
            change_count,
            urgent,
            last_query,
            last_event,
        } = deliveries.sender_work(term.as_ref().map(|term| term.seen))?;
        // A new Raft term stops all tasks, because another leader may have made progress.
        term.take_if(|term| term.number != number);
        let term = term.get_or_insert_with(|| Term {
            number,
            seen,
            tasks: BTreeMap::new(),
            news: watch::Sender::default(),
            load: Load::new(),
        });
        term.seen = seen;
        // Stop the tasks of removed and changed targets, and start the missing ones.
        term.tasks
            .retain(|id, task| targets.contains(&(*id, task.version)));
        for (id, version) in targets {
            let start = || self.start(service, id, version, term.news.subscribe());
            term.tasks.entry(id).or_insert_with(start);
        }
        // Pass the urgent changes to the tasks, and then wake them with the news.
        let mut news = *term.news.borrow();
        news.changes += change_count;
        news.is_burst = term.load.add(change_count);
        news.last_status_request = last_query;
        news.last_event = last_event;
        for (revision, record) in urgent {
            let record = Arc::new(record);
            news.last_urgent = revision;
            for task in term.tasks.values() {
                // If the queue is full, the change is delivered in its turn.
                drop(task.urgent.try_send(Arc::clone(&record)));
            }
        }
        term.news
            .send_if_modified(|known| std::mem::replace(known, news) != news);
        if term.tasks.is_empty() {
            Ok(POLL_INTERVAL)
        } else if news.is_burst {
            Ok(BURST_POLL_PAUSE)
        } else {
            Ok(POLL_PAUSE)
        }
    }

    /// Spawns the task of one target. Whenever its worker stops, the task starts a new one.
    fn start(
        &self,
        service: &Arc<DirectoryService>,
        id: TargetId,
        version: Revision,
        news: watch::Receiver<News>,
    ) -> Task {
        let service = Arc::clone(service);
        let client = self.client.clone();
        let repeat_after = self.repeat_after;
        let (urgent, mut urgent_changes) = mpsc::channel(URGENT_MAX);
        let mut running = JoinSet::new();
        running.spawn(async move {
            if id.protocol == Protocol::Webhook {
                // Nothing reads a webhook's queue, so it must not hold on to changes.
                urgent_changes.close();
            }
            loop {
                let work = async {
                    let (worker, target) =
                        Worker::start(Arc::clone(&service), id, news.clone()).await?;
                    match id.protocol {
                        Protocol::Scim => {
                            scim::run(worker, &client, target, &mut urgent_changes, repeat_after)
                                .await
                        }
                        Protocol::Webhook => webhook::run(worker, &client, target).await,
                    }
                };
                // The work never ends with success, only with a reason to stop.
                let Err::<std::convert::Infallible, Stop>(why) = work.await;
                debug!(app = %id.app, "deliveries begin anew: {why}");
                sleep(POLL_INTERVAL).await;
            }
        });
        Task {
            version,
            urgent,
            _running: running,
        }
    }
}

/// The result of a test of a target that works.
#[derive(Debug, Default)]
pub struct Findings {
    /// The features that a SCIM target does not support.
    pub lacks: Features,
    /// Usernames of local users who have an active account at the target that Quorid does not
    /// manage.
    pub namesakes: Vec<String>,
    /// Whether the test has read all users of the target, so that `namesakes` is complete.
    pub is_complete: bool,
    /// The options that the target appears to need, each with the command that sets it.
    pub advice: Vec<String>,
}

/// Why a target failed its test, as a line for the admin.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct TestError(String);

/// Sends requests that change nothing at a target.
pub async fn test(
    service: &DirectoryService,
    client: &Client,
    target: DecryptedTarget,
) -> Result<Findings, TestError> {
    let sent = match target.id.protocol {
        Protocol::Scim => scim::examine(service, client, target).await,
        Protocol::Webhook => webhook::test(service, client, target)
            .await
            .map(|()| Findings::default()),
    };
    sent.map_err(|failure| TestError(failure.text))
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn deliveries_wait_for_a_burst_but_not_for_a_lasting_load() {
        let mut load = Load::new();
        let mut after = async |intervals, changes| {
            let mut waits = false;
            for _ in 0..intervals {
                advance(POLL_INTERVAL).await;
                waits = load.add(changes);
            }
            waits
        };
        assert!(!after(10, 49).await);
        assert!(after(1, 50).await && after(200, 50).await);
        assert!(!after(50, 50).await);
        assert!(!after(1, 0).await && after(1, 50).await);
    }
}
