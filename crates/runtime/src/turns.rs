//! Fair scheduling of long work on a server thread.
//!
//! A TLS handshake takes as long as dozens of requests. If thousands of clients connect at once,
//! the requests of connected clients would wait for all the handshakes. With the queues in this
//! module, a request waits for at most one step of one handshake. Connections that send hundreds of
//! requests at once, and searches that read all objects, are divided into steps in the same way.

use std::{
    collections::HashMap,
    future::poll_fn,
    pin::pin,
    sync::{Arc, Weak},
    task::Poll,
    thread::LocalKey,
    time::Duration,
};

use parking_lot::Mutex;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    task::yield_now,
    time::Instant,
};

use crate::source::SourceAddress;

/// Number of times that a long-running task yields to other ready tasks before each of its steps. A
/// small request needs about this many task switches until its response is written.
const YIELDS_PER_STEP: usize = 8;
/// Maximum time for which a step of long work yields to other tasks. Limits the delay if many tasks
/// are ready and each yield takes long.
const YIELD_TIME_MAX: Duration = Duration::from_millis(1);

thread_local! {
    /// Allows only one step of a long-running task (handshake, search, burst of requests) at a time
    /// on this thread.
    static STEPS: Arc<FairSemaphore> = Arc::new(FairSemaphore::new(1));
    /// Queue for TLS handshakes.
    pub static HANDSHAKES: Arc<FairSemaphore> = Arc::new(FairSemaphore::new(1));
    /// Queue for connections that send many requests at once.
    pub static REQUESTS: Arc<FairSemaphore> = Arc::new(FairSemaphore::new(1));
    /// Queue for searches that read many objects.
    pub static SEARCHES: Arc<FairSemaphore> = Arc::new(FairSemaphore::new(1));
    /// Queue for creating long pages of accounts for clients that are not admins. Only one page
    /// is created at a time, because each needs about a megabyte until it is sent.
    pub static PAGES: Arc<FairSemaphore> = Arc::new(FairSemaphore::new(1));
}

/// Queue with a limited number of slots that alternates between client addresses. So a client with
/// one request does not wait behind a thousand requests of another client.
#[derive(Debug)]
pub struct FairSemaphore {
    slots: Arc<Semaphore>,
    /// Semaphore for each client address. It lets only one request of an address at a time compete
    /// for a slot.
    sources: Mutex<HashMap<Option<SourceAddress>, Weak<Semaphore>>>,
}

/// Slot of a [`FairSemaphore`]. Dropping it lets the next waiting request run.
#[derive(Debug)]
pub struct FairSemaphorePermit {
    _slot: Option<OwnedSemaphorePermit>,
}

impl FairSemaphore {
    /// Creates a queue in which this number of requests can run at the same time.
    pub fn new(slots: usize) -> Self {
        Self {
            slots: Arc::new(Semaphore::new(slots)),
            sources: Mutex::default(),
        }
    }

    /// Waits for a permit. Client addresses take turns.
    pub async fn turn(&self, from: Option<SourceAddress>) -> FairSemaphorePermit {
        let source = self.source(from);
        // `acquire` fails only if a semaphore is closed, and the semaphores of this queue are never
        // closed.
        let _first_of_source = source.acquire().await.ok();
        FairSemaphorePermit {
            _slot: Arc::clone(&self.slots).acquire_owned().await.ok(),
        }
    }

    /// Returns the semaphore of a client address. Forgets the addresses that have no waiting
    /// request.
    fn source(&self, from: Option<SourceAddress>) -> Arc<Semaphore> {
        let mut sources = self.sources.lock();
        if let Some(known) = sources.get(&from).and_then(Weak::upgrade) {
            return known;
        }
        sources.retain(|_, waiting| waiting.strong_count() > 0);
        let new = Arc::new(Semaphore::new(1));
        sources.insert(from, Arc::downgrade(&new));
        new
    }
}

/// Waits until the caller may run one step of long work, of up to a millisecond. Each thread runs
/// one such step at a time. Before the step, the thread reads from its sockets and runs the small
/// requests that have arrived.
pub async fn turn(queue: &'static LocalKey<Arc<FairSemaphore>>, from: Option<SourceAddress>) {
    in_turns(queue, from, async {}).await;
}

/// Runs a long task in steps. Before each poll of the future, the task waits for its [`turn`] on
/// this thread.
pub async fn in_turns<W: Future>(
    queue: &'static LocalKey<Arc<FairSemaphore>>,
    from: Option<SourceAddress>,
    work: W,
) -> W::Output {
    let queue = queue.with(Arc::clone);
    let steps = STEPS.with(Arc::clone);
    let mut work = pin!(work);
    loop {
        // The permits of both queues. They are released right after the one poll of `work`, so that
        // a task that waits for I/O does not hold up the others.
        let mut permits = Some((queue.turn(from).await, steps.turn(None).await));
        // Lets the thread read from its sockets and run other tasks before this step of long work.
        yield_now().await;
        let started = Instant::now();
        for _ in 0..YIELDS_PER_STEP {
            if started.elapsed() < YIELD_TIME_MAX {
                yield_to_ready_tasks().await;
            }
        }
        let mut was_polled = false;
        let step = poll_fn(|context| {
            if std::mem::replace(&mut was_polled, true) {
                return Poll::Ready(None); // The long task was woken, so it needs another step.
            }
            let step = work.as_mut().poll(context);
            permits = None;
            step.map(Some)
        });
        if let Some(output) = step.await {
            return output;
        }
    }
}

/// Lets the tasks run that are ready on this thread. Unlike `yield_now`, it does not make the
/// thread read from its sockets.
pub(crate) async fn yield_to_ready_tasks() {
    let mut has_yielded = false;
    let yield_once = poll_fn(|context| {
        if std::mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    });
    yield_once.await;
}

#[cfg(test)]
mod tests {
    use std::{
        cell::Cell,
        rc::Rc,
        sync::atomic::{AtomicUsize, Ordering},
    };

    use tokio::{
        task::{LocalSet, spawn_local},
        time::{advance, sleep},
    };

    use super::*;

    #[tokio::test]
    async fn a_single_request_does_not_wait_for_all_of_another_address() {
        let [many, alone] = ["192.0.2.1:1", "192.0.2.2:1"].map(SourceAddress::parse);
        let (queue, order) = (
            Arc::new(FairSemaphore::new(1)),
            Arc::new(Mutex::new(Vec::new())),
        );
        let first = queue.turn(many).await;
        let wait = |from| {
            let (queue, order) = (Arc::clone(&queue), Arc::clone(&order));
            tokio::spawn(async move {
                let _turn = queue.turn(from).await;
                order.lock().push(from);
            })
        };
        let mut waiting: Vec<_> = (0..100).map(|_| wait(many)).collect();
        yield_now().await;
        waiting.push(wait(alone));
        yield_now().await;
        drop(first);
        for one in waiting {
            one.await.expect("it had its turn");
        }
        let order = order.lock();
        let place = order.iter().position(|from| *from == alone);
        assert!(place.is_some_and(|place| place <= 1), "{place:?}");
        drop(order);
        assert_eq!(queue.source(alone).available_permits(), 1);
        assert_eq!(queue.sources.lock().len(), 1, "others are forgotten");
    }

    #[tokio::test]
    async fn a_small_request_waits_for_one_step_at_most() {
        const STEPS: u32 = 5;
        let steps = Rc::new(Cell::new(0));
        let work = |steps: Rc<Cell<u32>>| async move {
            for _ in 0..STEPS {
                steps.set(steps.get() + 1);
                yield_now().await;
            }
        };
        let local = LocalSet::new();
        let all = local.run_until(async {
            let queues = [&HANDSHAKES, &REQUESTS, &SEARCHES];
            let long = queues.iter().cycle().take(100);
            let long: Vec<_> = long
                .map(|queue| spawn_local(in_turns(queue, None, work(Rc::clone(&steps)))))
                .collect();
            let mut before = steps.get();
            while steps.get() < 100 * STEPS {
                yield_now().await;
                assert!(steps.get() <= before + 1, "{before}, then {}", steps.get());
                before = steps.get();
            }
            for one in long {
                one.await.expect("done");
            }
        });
        all.await;
        assert_eq!(steps.get(), 100 * STEPS);
    }

    #[tokio::test(start_paused = true)]
    async fn no_long_step_runs_between_the_tasks_of_a_small_request() {
        const STEPS: usize = 20;
        static DONE: AtomicUsize = AtomicUsize::new(0);
        async fn work() {
            for _ in 0..STEPS {
                DONE.fetch_add(1, Ordering::Relaxed);
                advance(Duration::from_millis(1)).await;
            }
        }
        let queues = [&HANDSHAKES, &REQUESTS, &SEARCHES];
        let works = queues.iter().cycle().take(99);
        let works: Vec<_> = works
            .map(|queue| tokio::spawn(in_turns(queue, None, work())))
            .collect();
        let small_requests = async {
            let mut requests = 0;
            while DONE.load(Ordering::Relaxed) < 99 * STEPS {
                // The timer wakes this task before the waiting steps of long work run, as an event
                // from the network would.
                sleep(Duration::from_millis(1)).await;
                let before = DONE.load(Ordering::Relaxed);
                // Three tasks, one after the other, simulate a small request and its response.
                for _ in 0..3 {
                    tokio::spawn(async {}).await.expect("it ran");
                }
                let steps = DONE.load(Ordering::Relaxed) - before;
                assert_eq!(steps, 0, "steps during request {requests}");
                requests += 1;
            }
            assert!(requests > 30 * STEPS, "only {requests} requests");
        };
        tokio::spawn(small_requests).await.expect("short waits");
        for work in works {
            work.await.expect("done");
        }
    }
}
