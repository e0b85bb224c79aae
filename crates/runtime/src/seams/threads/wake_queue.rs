//! Wakes many tasks of another thread with one system call.
//!
//! Waking a task in another thread's tokio runtime costs a system call on both threads. The
//! consensus thread answers a whole batch of requests at once, and the tasks that wait for the
//! answers run on a few threads. So each of these threads has a queue of tasks to wake, and only
//! the first task in the queue wakes the thread.

use std::{
    cell::RefCell,
    future::{Future, poll_fn},
    mem,
    pin::pin,
    sync::Arc,
    task::{Context, Poll, Wake, Waker},
};

use futures_util::task::AtomicWaker;
use parking_lot::Mutex;

thread_local! {
    /// The wake-up queue of this thread. Only threads for client connections have one.
    static WAKE_QUEUE: RefCell<Option<Arc<ThreadWakeQueue>>> = const { RefCell::new(None) };
}

/// Queue of the tasks on one thread that other threads have woken.
#[derive(Default)]
struct ThreadWakeQueue {
    woken: Mutex<Vec<Waker>>,
    /// Wakes the task of `serve_wake_queue`, which empties `woken`.
    thread: AtomicWaker,
}

impl ThreadWakeQueue {
    fn of_this_thread() -> Option<Arc<Self>> {
        WAKE_QUEUE.with_borrow(Option::clone)
    }

    fn add(&self, task: Waker) {
        let mut woken = self.woken.lock();
        let is_first = woken.is_empty();
        woken.push(task);
        drop(woken);
        // The first task in the queue has already woken the thread, which then wakes all tasks in
        // the queue.
        if is_first {
            self.thread.wake();
        }
    }
}

/// Creates the wake-up queue of this thread. The returned future wakes the tasks in the queue and
/// never ends; it must run in the thread's tokio runtime.
pub(super) fn serve_wake_queue() -> impl Future<Output = ()> + Send {
    let queue = Arc::new(ThreadWakeQueue::default());
    WAKE_QUEUE.set(Some(Arc::clone(&queue)));
    let mut taken = Vec::new();
    poll_fn(move |context| {
        queue.thread.register(context.waker());
        mem::swap(&mut *queue.woken.lock(), &mut taken);
        // The tasks in the queue belong to this thread, so waking them needs no system call.
        taken.drain(..).for_each(Waker::wake);
        Poll::Pending
    })
}

/// Waker that puts its task in the wake-up queue of the task's thread.
struct WakeQueueWaker {
    queue: Arc<ThreadWakeQueue>,
    task: Waker,
}

impl Wake for WakeQueueWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        let is_same_thread = WAKE_QUEUE.with_borrow(|queue| {
            let queue = queue.as_ref();
            queue.is_some_and(|queue| Arc::ptr_eq(queue, &self.queue))
        });
        if is_same_thread {
            self.task.wake_by_ref()
        } else {
            self.queue.add(self.task.clone())
        }
    }
}

/// Waits for a future that another thread completes together with many others, at the cost of one
/// system call for all. If the caller's thread has no wake-up queue, each waiting task is woken
/// separately.
pub async fn wake_in_batch<T>(future: impl Future<Output = T>) -> T {
    let Some(queue) = ThreadWakeQueue::of_this_thread() else {
        return future.await;
    };
    let mut future = pin!(future);
    // The waker of the previous poll, which is reused to save an allocation.
    let mut last: Option<Arc<WakeQueueWaker>> = None;
    poll_fn(move |context| {
        let queue_waker = match last.take() {
            Some(last) if last.task.will_wake(context.waker()) => last,
            Some(_) | None => Arc::new(WakeQueueWaker {
                queue: Arc::clone(&queue),
                task: context.waker().clone(),
            }),
        };
        let waker = Waker::from(Arc::clone(&queue_waker));
        last = Some(queue_waker);
        future.as_mut().poll(&mut Context::from_waker(&waker))
    })
    .await
}

#[cfg(test)]
mod tests {
    use std::{
        sync::atomic::{AtomicUsize, Ordering},
        thread,
    };

    use tokio::sync::oneshot;

    use super::*;

    struct CountingTestWaker(AtomicUsize);

    impl Wake for CountingTestWaker {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::SeqCst);
        }
    }

    #[test]
    fn a_thread_is_woken_once_for_all_answers_of_another_thread() {
        let (queue, task) = (
            CountingTestWaker(AtomicUsize::new(0)),
            CountingTestWaker(AtomicUsize::new(0)),
        );
        let (queue, task) = (Arc::new(queue), Arc::new(task));
        let (lane_waker, task_waker) = (
            Waker::from(Arc::clone(&queue)),
            Waker::from(Arc::clone(&task)),
        );
        let mut serving = pin!(serve_wake_queue());
        let mut poll_lane = || serving.as_mut().poll(&mut Context::from_waker(&lane_waker));
        assert!(poll_lane().is_pending());
        let (tells, tolds): (Vec<_>, Vec<_>) = (0..3).map(|_| oneshot::channel()).unzip();
        let mut answers: Vec<_> = tolds
            .into_iter()
            .map(|told| Box::pin(wake_in_batch(told)))
            .collect();
        let mut context = Context::from_waker(&task_waker);
        for answer in &mut answers {
            assert!(answer.as_mut().poll(&mut context).is_pending());
        }
        let woken = |counted: &CountingTestWaker| counted.0.load(Ordering::SeqCst);
        thread::spawn(|| {
            for tell in tells {
                tell.send(7).expect("it waits");
            }
        })
        .join()
        .expect("no panic");
        assert_eq!((woken(&queue), woken(&task)), (1, 0));
        assert!(poll_lane().is_pending());
        assert_eq!((woken(&queue), woken(&task)), (1, 3));
        for answer in &mut answers {
            assert_eq!(answer.as_mut().poll(&mut context), Poll::Ready(Ok(7)));
        }
        WAKE_QUEUE.set(None);
    }

    #[test]
    fn a_task_is_woken_at_once_by_its_own_thread_or_without_a_queue() {
        let task = Arc::new(CountingTestWaker(AtomicUsize::new(0)));
        let waker = Waker::from(Arc::clone(&task));
        let mut context = Context::from_waker(&waker);
        for (lanes, woken) in [(0, 1), (1, 2)] {
            let _lane = (lanes == 1).then(serve_wake_queue);
            let (tell, told) = oneshot::channel();
            let mut answer = pin!(wake_in_batch(told));
            assert!(answer.as_mut().poll(&mut context).is_pending());
            tell.send(7).expect("it waits");
            assert_eq!(task.0.load(Ordering::SeqCst), woken);
        }
        WAKE_QUEUE.set(None);
    }
}
