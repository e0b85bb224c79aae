//! Common steps of the tasks of all targets: they store their progress, pause after failures, and
//! wait for work.
//!
//! A *report* stores a task's progress in the replicated state, including its *cursor*: the
//! revision up to which changes were delivered. [`News`] is what the dispatcher, which starts the
//! tasks, has seen of recent changes. A change is *urgent* if it may take access away. A *burst* is
//! a period with many changes, such as an import, during which tasks leave the CPU to clients.

use std::{sync::Arc, time::Duration};

use quorid_directory::{
    Revision, Time,
    events::EventId,
    provisioning::{CopyChange, Progress, Report, TargetId},
};
use quorid_service::{
    DirectoryService, Fault, ServiceError,
    provisioning::{DecryptedTarget, TargetView},
};
use tokio::{
    sync::watch,
    time::{Instant, sleep, sleep_until, timeout_at},
};
use tracing::{info, warn};

use super::{
    News,
    failure::{Blame, Failure},
};
use crate::backoff;

/// Shortest time between two reports that only move the cursor.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// Additional time before a report that only passes events which the webhook does not get.
const SKIP_REPORT_DELAY: Duration = Duration::from_secs(60);
/// Pause of a target after its first failure, and the longest one.
const FIRST_PAUSE: Duration = Duration::from_millis(250);
const LONGEST_PAUSE: Duration = Duration::from_secs(30);
/// Pause before each piece of work during a burst.
const BURST_PAUSE: Duration = Duration::from_millis(200);

/// Reason why a task must restart from the replicated state.
#[derive(Debug, thiserror::Error)]
pub(super) enum Stop {
    #[error("the SCIM target or webhook was changed")]
    Changed,
    #[error(transparent)]
    Failed(#[from] ServiceError),
}

impl From<Fault> for Stop {
    fn from(fault: Fault) -> Self {
        Self::Failed(fault.into())
    }
}

/// The state of one target's task.
pub(super) struct Worker {
    pub(super) service: Arc<DirectoryService>,
    pub(super) app: String,
    pub(super) progress: Progress,
    /// Whether the webhook endpoint has answered 410 Gone.
    pub(super) is_gone: bool,
    id: TargetId,
    /// The target's revision and progress after the last report.
    stored_revision: Revision,
    stored_progress: Progress,
    /// Earliest time for the next report that only moves the cursor.
    next_report_at: Instant,
    /// Time after `next_report_at` for which the unreported progress can wait.
    report_delay: Duration,
    news: watch::Receiver<News>,
    /// Number of consecutive failures of the whole target.
    failures: u32,
    /// End of the pause after the last failure: the later of the backoff and `retry_after_until`.
    paused_until: Instant,
    /// End of the pause that the target requested with `Retry-After`.
    retry_after_until: Instant,
    /// Revisions of the last urgent change and status request when the current work started.
    seen_urgent_revisions: (Revision, Revision),
}

impl Worker {
    /// Reads the target. While its secret cannot be decrypted, reports that as the target's error
    /// and retries.
    pub(super) async fn start(
        service: Arc<DirectoryService>,
        id: TargetId,
        news: watch::Receiver<News>,
    ) -> Result<(Self, DecryptedTarget), Stop> {
        // A new leader may not have applied the last reports of its predecessor yet.
        service.deliveries().confirm_leader().await?;
        let mut worker = {
            let view = service.deliveries().view(id)?.ok_or(Stop::Changed)?;
            Self {
                app: view.app.username().to_owned(),
                progress: view.target.progress.clone(),
                is_gone: false,
                stored_revision: view.target.revision,
                stored_progress: view.target.progress,
                next_report_at: Instant::now(),
                report_delay: Duration::ZERO,
                failures: 0,
                paused_until: Instant::now(),
                retry_after_until: Instant::now(),
                seen_urgent_revisions: Default::default(),
                service,
                id,
                news,
            }
        };
        loop {
            // `?` handles a failure to read. The inner result is that of the decryption.
            let decrypted = worker
                .service
                .deliveries()
                .decrypt_target(&worker.view()?)?;
            match decrypted {
                Ok(target) => return Ok((worker, target)),
                Err(why) => worker.fail(&Failure::new(Blame::Target, why)),
            }
            worker.wait_after_failure().await?;
        }
    }

    /// Reads the current state. Fails if the target was changed or removed since the last report,
    /// or if its stored `pause` is set. That pause is not the backoff of [`Self::is_paused`].
    pub(super) fn view(&self) -> Result<TargetView, Stop> {
        let view = self.service.deliveries().view(self.id)?;
        view.filter(|view| {
            view.target.revision == self.stored_revision && view.target.pause.is_none()
        })
        .ok_or(Stop::Changed)
    }

    pub(super) fn now(&self) -> Time {
        self.service.time()
    }

    pub(super) fn news(&self) -> News {
        *self.news.borrow()
    }

    /// Stores the progress, and these changes of the records of what a SCIM target has.
    pub(super) async fn report(&mut self, copies: Vec<CopyChange>) -> Result<(), Stop> {
        let report = Report {
            target: self.id,
            base_revision: self.stored_revision,
            progress: self.progress.clone(),
            is_gone: self.is_gone,
            copies,
        };
        let revision = self.service.deliveries().report(report).await?;
        self.stored_revision = revision.ok_or(Stop::Changed)?;
        self.stored_progress = self.progress.clone();
        self.next_report_at = Instant::now() + REPORT_INTERVAL;
        Ok(())
    }

    fn has_unreported_progress(&self) -> bool {
        self.progress != self.stored_progress
    }

    fn report_due_at(&self) -> Instant {
        self.next_report_at + self.report_delay
    }

    /// Moves a webhook's cursors over events that it does not get. That is stored rarely, because
    /// it only keeps the next leader from mistaking their removal for a gap.
    pub(super) fn skip_events(&mut self, until: EventId) {
        if !self.has_unreported_progress() {
            self.report_delay = SKIP_REPORT_DELAY;
        }
        self.progress.pass_events(until);
    }

    /// Stores the progress if it has changed, and the last report is old enough.
    pub(super) async fn report_if_due(&mut self) -> Result<(), Stop> {
        if self.has_unreported_progress() && self.report_due_at() <= Instant::now() {
            self.report(Vec::new()).await?;
        }
        Ok(())
    }

    /// Records that the target has answered as it should.
    pub(super) fn succeed(&mut self) {
        self.failures = 0;
        self.report_delay = Duration::ZERO;
        if self.progress.failing_since.take().is_some() {
            let app = &self.app;
            let protocol = self.id.protocol.as_str();
            info!(
                event = "receiver_recovered",
                app, protocol, "deliveries to {app} have resumed"
            );
        }
    }

    /// Records a failure of the whole target, which then gets no request for a while.
    pub(super) fn fail(&mut self, failure: &Failure) {
        let now = self.now();
        if self.progress.failing_since.is_none() || self.progress.error != failure.text {
            let app = &self.app;
            let protocol = self.id.protocol.as_str();
            let why = &failure.text;
            warn!(
                event = "delivery_failed",
                app, protocol, why, "cannot deliver to {app}: {why}"
            );
        }
        self.progress.failing_since.get_or_insert(now);
        self.progress.error.clone_from(&failure.text);
        self.progress.error_time = now;
        self.failures += 1;
        self.retry_after_until = Instant::now() + failure.requested_pause(now);
        self.paused_until = self
            .retry_after_until
            .max(Instant::now() + backoff(FIRST_PAUSE, self.failures, LONGEST_PAUSE));
    }

    /// Completes when a new urgent change or status request arrives.
    pub(super) fn next_urgent(&self) -> impl Future<Output = ()> + use<> {
        let mut news = self.news.clone();
        let seen = self.seen_urgent_revisions;
        async move {
            let arrival = news.wait_for(|news| news.urgent_revisions() != seen);
            if arrival.await.is_err() {
                // The dispatcher has ended the term, and is about to stop this task.
                std::future::pending().await
            }
        }
    }

    /// Whether the pause after the last failure still lasts.
    pub(super) fn is_paused(&self) -> bool {
        Instant::now() < self.paused_until
    }

    /// Stores the last failure, and waits for the end of its pause. An urgent change cuts the
    /// backoff short, but not a pause that the target requested. Called before each piece of work,
    /// because it also sets the point from which [`Self::next_urgent`] counts changes as new.
    pub(super) async fn wait_after_failure(&mut self) -> Result<(), Stop> {
        if self.is_paused() {
            if self.has_unreported_progress() {
                self.report(Vec::new()).await?;
            }
            sleep_until(self.retry_after_until).await;
            drop(timeout_at(self.paused_until, self.next_urgent()).await);
            self.paused_until = Instant::now();
        }
        self.seen_urgent_revisions = self.news().urgent_revisions();
        Ok(())
    }

    /// Waits a little during a burst, unless an urgent change comes.
    pub(super) async fn yield_to_burst(&self) {
        let mut news = self.news.clone();
        let known = self.news();
        if known.is_burst {
            let burst_end = news.wait_for(|news| {
                !news.is_burst || news.urgent_revisions() != known.urgent_revisions()
            });
            drop(timeout_at(Instant::now() + BURST_PAUSE, burst_end).await);
        }
    }

    /// Waits until there is a change, `longest` has passed, or a report is due.
    pub(super) async fn idle(&mut self, longest: Duration) {
        let mut until = Instant::now() + longest;
        if self.has_unreported_progress() {
            until = until.min(self.report_due_at());
        }
        if let Ok(Err(_closed)) = timeout_at(until, self.news.changed()).await {
            // The dispatcher has ended the term, and is about to stop this task.
            sleep(longest).await;
        }
    }
}
