//! The timer for the pings of a client's connections. It keeps pings from making an overload worse.
//!
//! `hyper` checks the timeout of a ping before it reads from the socket. In an overloaded process,
//! it would close connections whose ping responses arrived long ago. A ping also costs a server
//! about as much as a lookup, so a client that is told to back off sends none.
//!
//! On a slow link, a ping or its answer is queued behind other data. So no sleep ends while bytes
//! arrive, and a call can suspend the pings for its upload.

use std::{
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    task::{Context, Poll, ready},
    time::{self, Duration},
};

use hyper::rt::{Sleep, Timer};
use tokio::time::{Instant, sleep_until};

/// The timer that `hyper` uses for the interval and the timeout of pings. Extending its sleeps
/// delays both. A *pause* applies to all of a client's connections while a server is overloaded. A
/// *suspension* applies to one connection during one call.
#[derive(Clone, Default)]
pub(crate) struct PingTimer {
    paused_until: Arc<Mutex<Option<Instant>>>,
    /// Time for which received bytes prove that the connection works.
    grace: Duration,
    activity: Arc<Mutex<Activity>>,
}

/// Reasons to keep one connection open without an answer to its pings.
#[derive(Default)]
struct Activity {
    last_read: Option<Instant>,
    /// Number of live [`PingSuspension`] guards.
    suspensions: usize,
    /// Suspensions apply only after a read at this time or later.
    alive_since: Option<Instant>,
}

/// Suspends the pings of a connection until it is dropped.
pub(crate) struct PingSuspension(PingTimer);

impl Drop for PingSuspension {
    fn drop(&mut self) {
        self.0.activity().suspensions -= 1;
    }
}

/// A sleep that is extended by activity and pauses. It then ends one poll late, so that `hyper`
/// reads the socket before it sees the timeout.
struct LateSleep {
    timer: PingTimer,
    /// False after the sleep has elapsed once, so that a server that stays busy cannot delay the
    /// detection of a dead one.
    may_pause: bool,
    sleep: Pin<Box<tokio::time::Sleep>>,
    has_elapsed: bool,
}

impl PingTimer {
    /// Returns a timer for a new connection, which shares only the pause with this one.
    pub(crate) fn for_connection(&self, grace: Duration) -> Self {
        Self {
            paused_until: Arc::clone(&self.paused_until),
            grace,
            activity: Arc::default(),
        }
    }

    pub(crate) fn record_read(&self) {
        self.activity().last_read = Some(Instant::now());
    }

    /// Suspends the pings, provided that the server has sent anything since `alive_since`.
    pub(crate) fn suspend(&self, alive_since: Instant) -> PingSuspension {
        let mut activity = self.activity();
        if activity.suspensions == 0 {
            activity.alive_since = Some(alive_since);
        }
        activity.suspensions += 1;
        PingSuspension(self.clone())
    }

    /// Time before which no sleep of this connection may end. `None` if nothing has been read yet
    /// and no suspension applies.
    fn active_until(&self) -> Option<Instant> {
        let activity = self.activity();
        if activity.suspensions > 0 && activity.last_read >= activity.alive_since {
            return Some(Instant::now() + self.grace);
        }
        Some(activity.last_read? + self.grace)
    }

    fn activity(&self) -> MutexGuard<'_, Activity> {
        self.activity.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Extends the sleeps that would end within `time`, each at most once.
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
            timer: self.clone(),
            may_pause: true,
            sleep: Box::pin(sleep_until(deadline.into())),
            has_elapsed: false,
        })
    }

    fn now(&self) -> time::Instant {
        Instant::now().into()
    }
}

impl Future for LateSleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        if self.has_elapsed {
            return Poll::Ready(());
        }
        loop {
            ready!(self.sleep.as_mut().poll(context));
            let mut until = self.timer.active_until();
            if std::mem::take(&mut self.may_pause) {
                until = until.max(*self.timer.paused_until());
            }
            match until.filter(|until| *until > Instant::now()) {
                Some(later) => self.sleep.as_mut().reset(later),
                None => break,
            }
        }
        // Yield once, so that `hyper` can read a ping response that is already waiting.
        self.has_elapsed = true;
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
