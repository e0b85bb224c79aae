//! Notifies admins of failing checks and new admins, and sends the daily digest.
//!
//! Each job has a loop of its own, so that a slow SMTP server delays no check. The jobs that find
//! news only store it, and `outbox` emails it.
//!
//! **Invariant:** a round that finds no news writes nothing, and logs nothing above `debug`.

mod digest;
pub(crate) mod mailing;
mod minority;
mod outbox;

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use quorid_directory::notifications::{Problem, Thresholds, Tracker, Update};
use quorid_service::{ServiceError, notifications::AdminCursor};
use tokio::time::{Instant, sleep};
use tracing::debug;

use crate::{
    Frontend,
    doctor::{Topic, lost_server},
};

/// Interval at which the leader asks the servers for their status. That takes one message each.
const SERVERS_INTERVAL: Duration = Duration::from_secs(10);
/// A server is lost after a minute, which a restart does not take, and back after another.
const SERVERS: Thresholds = Thresholds {
    failures: 7,
    passes: 7,
    passes_after_relapse: 60,
    passes_to_forget: 360,
};
/// Interval of the other checks, which probe the network and read all apps.
const CHECKS_INTERVAL: Duration = Duration::from_secs(120);
const CHECKS: Thresholds = Thresholds {
    failures: 3,
    passes: 3,
    passes_after_relapse: 30,
    passes_to_forget: 180,
};
/// Interval at which the leader looks for new records in the history.
const ADMINS_INTERVAL: Duration = Duration::from_secs(1);
/// A follower stays at least this far behind the history, because the leader may fail before it has
/// looked at the latest changes.
const FOLLOWER_LAG: Duration = Duration::from_secs(30);

/// Runs until the server stops.
pub async fn run(frontend: Weak<Frontend>) {
    tokio::join!(
        Box::pin(watch_servers(&frontend)),
        Box::pin(watch_checks(&frontend)),
        Box::pin(watch_admins(&frontend)),
        Box::pin(outbox::run(&frontend)),
        Box::pin(digest::run(&frontend)),
        Box::pin(minority::run(&frontend)),
    );
}

async fn watch_servers(frontend: &Weak<Frontend>) {
    let mut tracker = Tracker::new(SERVERS);
    while let Some(frontend) = next_round(frontend, SERVERS_INTERVAL).await {
        if frontend.service.notifications().is_in_charge() {
            log_failure(check_servers(&frontend, &mut tracker).await);
        } else {
            tracker = Tracker::new(SERVERS);
        }
    }
}

async fn check_servers(frontend: &Frontend, tracker: &mut Tracker) -> Result<(), ServiceError> {
    let servers = frontend.all_servers().await?;
    let lost: Vec<_> = servers
        .members
        .iter()
        .filter(|member| member.status_report.is_err())
        .map(|member| lost_server(&member.member.server.name))
        .collect();
    report(frontend, tracker, &lost, |check, _| {
        check == Topic::Quorum.id()
    })
    .await
}

async fn watch_checks(frontend: &Weak<Frontend>) {
    let mut tracker = Tracker::new(CHECKS);
    while let Some(frontend) = next_round(frontend, CHECKS_INTERVAL).await {
        if frontend.service.notifications().is_in_charge() {
            log_failure(run_checks(&frontend, &mut tracker).await);
        } else {
            tracker = Tracker::new(CHECKS);
        }
    }
}

async fn run_checks(frontend: &Frontend, tracker: &mut Tracker) -> Result<(), ServiceError> {
    let trouble = frontend.find_trouble().await?;
    report(frontend, tracker, &trouble.problems, |check, subject| {
        trouble.was_checked(check, subject)
    })
    .await
}

/// Counts a round of checks, and stores the news that results.
async fn report(
    frontend: &Frontend,
    tracker: &mut Tracker,
    found: &[Problem],
    was_checked: impl Fn(&str, &str) -> bool,
) -> Result<(), ServiceError> {
    let notifications = frontend.service.notifications();
    let state = notifications.stored()?;
    let news = tracker.observe(&state.problems, found, was_checked);
    if news.is_empty() {
        return Ok(());
    }
    let update = Update {
        state,
        news,
        is_emailed: frontend.email().is_some(),
    };
    notifications.update(update).await
}

async fn watch_admins(frontend: &Weak<Frontend>) {
    let applied = |frontend: Arc<Frontend>| frontend.service.cluster().applied();
    let mut marked = frontend.upgrade().map(applied).unwrap_or_default();
    let mut marked_at = Instant::now();
    let mut cursor = AdminCursor::at(marked);
    while let Some(frontend) = next_round(frontend, ADMINS_INTERVAL).await {
        let notifications = frontend.service.notifications();
        let cluster = frontend.service.cluster();
        let has_leader = cluster.watch().borrow().leader.is_some();
        if notifications.is_in_charge() {
            let is_emailed = || frontend.email().is_some();
            log_failure(
                notifications
                    .report_new_admins(&mut cursor, is_emailed)
                    .await,
            );
            marked = cursor.revision();
            marked_at = Instant::now();
        } else if !has_leader {
            marked_at = Instant::now();
        } else if marked_at.elapsed() >= FOLLOWER_LAG {
            cursor = AdminCursor::at(marked);
            marked = cluster.applied();
            marked_at = Instant::now();
        }
    }
}

/// Waits for the next round of a job. Returns `None` once the server has stopped.
async fn next_round(frontend: &Weak<Frontend>, interval: Duration) -> Option<Arc<Frontend>> {
    sleep(interval).await;
    frontend.upgrade()
}

/// A round fails mostly because of an election, and the next one repeats its work.
fn log_failure(result: Result<(), ServiceError>) {
    if let Err(error) = result {
        debug!("admins are notified later: {error}");
    }
}
