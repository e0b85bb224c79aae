//! The timer for the pings of a client's connections. Under load, it keeps them from making things worse.
//!
//! `hyper` checks the time limit of a ping before it reads from the socket. In a program whose threads are behind, it
//! would close connections whose answers have long arrived. And a ping costs a server about as much as a lookup, so a
//! client that is asked to stay away sends none.

use std::{
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    task::{Context, Poll, ready},
    time::{self, Duration},
};

use hyper::rt::{Sleep, Timer};
use tokio::time::{Instant, sleep_until};

/// A timer that can be paused, and whose sleeps end one poll late. Clones share the pause.
#[derive(Clone, Default)]
pub(crate) struct PingTimer {
    paused_until: Arc<Mutex<Option<Instant>>>,
}

struct LateSleep {
    /// Source of the pause; `None` after the sleep's first end. A server that stays busy must not hide a dead one.
    timer: Option<PingTimer>,
    sleep: Pin<Box<tokio::time::Sleep>>,
    is_over: bool,
}

impl PingTimer {
    /// Prolongs the sleeps that would end within this time, each of them once.
    pub(crate) fn pause(&self, time: Duration) {
        let mut until = self.paused_until();
        *until = until.max(Some(Instant::now() + time));
    }

    fn paused_until(&self) -> MutexGuard<'_, Option<Instant>> {
        (self.paused_until.lock()).unwrap_or_else(PoisonError::into_inner)
    }
}

impl Timer for PingTimer {
    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Sleep>> {
        self.sleep_until(self.now() + duration)
    }

    fn sleep_until(&self, deadline: time::Instant) -> Pin<Box<dyn Sleep>> {
        Box::pin(LateSleep {
            timer: Some(self.clone()),
            sleep: Box::pin(sleep_until(deadline.into())),
            is_over: false,
        })
    }

    fn now(&self) -> time::Instant {
        Instant::now().into()
    }
}

impl Future for LateSleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        if self.is_over {
            return Poll::Ready(());
        }
        loop {
            ready!(self.sleep.as_mut().poll(context));
            let paused_until = self.timer.take().and_then(|it| *it.paused_until());
            match paused_until.filter(|it| *it > Instant::now()) {
                Some(later) => self.sleep.as_mut().reset(later),
                None => break,
            }
        }
        self.is_over = true;
        context.waker().wake_by_ref();
        Poll::Pending
    }
}

impl Sleep for LateSleep {}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_sleep_that_is_over_lets_its_task_run_once_more() {
        let mut sleep = PingTimer::default().sleep(Duration::from_secs(1));
        tokio::time::sleep(Duration::from_secs(5)).await;
        let mut context = Context::from_waker(Waker::noop());
        assert!(sleep.as_mut().poll(&mut context).is_pending());
        assert!(sleep.as_mut().poll(&mut context).is_ready());
    }

    #[tokio::test(start_paused = true)]
    async fn no_sleep_ends_during_the_longest_pause() {
        let (timer, start) = (PingTimer::default(), Instant::now());
        let sleep = timer.sleep(Duration::from_secs(1));
        timer.pause(Duration::from_secs(7));
        timer.pause(Duration::from_secs(3));
        sleep.await;
        assert_eq!(start.elapsed().as_secs(), 7);
    }

    #[tokio::test(start_paused = true)]
    async fn pauses_that_follow_each_other_prolong_a_sleep_once() {
        let (timer, start) = (PingTimer::default(), Instant::now());
        let pausing = async {
            for _ in 0..100 {
                timer.pause(Duration::from_secs(5));
                tokio::time::sleep(Duration::from_secs(2)).await;
            }
        };
        tokio::select! {
            () = timer.sleep(Duration::from_secs(1)) => {}
            () = pausing => {}
        }
        assert_eq!(start.elapsed().as_secs(), 5);
    }
}
