//! Tells apps that a session has ended (OpenID Connect Back-Channel Logout).
//!
//! Pending back-channel logouts are part of the replicated state. Each is called a *notice* here.
//! The Raft leader sends them, and the next leader continues after a failover, so an app may get a
//! notice twice but a failover loses none.
//!
//! An app gets its notices in *rounds* of at most `BATCH`. Each round runs in its own task, so an
//! app that is down delays no other. A round starts after the last notice that was tried, so a
//! notice that the app always rejects delays the app's other notices by only one pause.

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};

use futures_util::future::join_all;
use http::{Request, StatusCode, header};
use quorid_directory::{BackchannelLogout, ObjectId, TokenId};
use quorid_runtime::{
    http_client::{Client, Error},
    timeout::AdaptiveTimeout,
};
use quorid_service::{DirectoryService, ServiceError, SignedBackchannelLogout};
use tokio::{
    task::{JoinSet, yield_now},
    time::{Instant, sleep},
};
use tracing::{info, warn};

use crate::backoff;

/// Interval at which the leader checks for new back-channel logouts to send to apps.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Usual time-out for an app's response to a back-channel logout.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// Delay before the first retry of a back-channel logout to an app. It doubles with each further
/// failure.
const FIRST_PAUSE: Duration = Duration::from_secs(2);
const LONGEST_PAUSE: Duration = Duration::from_secs(10);
/// Age in ms after which an undelivered back-channel logout is dropped. By then, the ID tokens that
/// the app got in the session have expired.
const GIVEN_UP_AFTER_MS: u64 = 60 * 60 * 1_000;
/// Maximum number of back-channel logouts that are sent to one app at the same time.
const CONCURRENCY: usize = 16;
/// Maximum number of back-channel logouts that are read at once, and that an app gets in one round.
const BATCH: usize = 1_024;

/// Task that sends back-channel logouts to apps. Each server runs one.
pub struct BackchannelLogoutSender {
    /// Service layer, from which pending back-channel logouts are read. The sending task ends when
    /// it is dropped.
    pub service: Weak<DirectoryService>,
    /// Client that trusts the CAs of the operating system and of the cluster.
    pub client: Client,
}

/// Session and app of a notice.
type Key = (TokenId, ObjectId);

/// Progress of the deliveries to an app.
#[derive(Debug, Clone, Copy, Default)]
struct Progress {
    /// Session of the last notice that was tried.
    cursor: Option<TokenId>,
    /// Number of consecutive rounds with a failure.
    failures: u32,
    timeout: AdaptiveTimeout,
    is_running: bool,
}

/// The notices that an app gets next, in a circle: those after its cursor (`ahead`), and then those
/// from the start of the queue up to the cursor (`wrapped`).
#[derive(Default)]
struct Round {
    ahead: Vec<BackchannelLogout>,
    wrapped: Vec<BackchannelLogout>,
}

impl Round {
    fn offer(&mut self, notice: BackchannelLogout, cursor: Option<TokenId>) {
        // Without a cursor, every notice is ahead: `None` sorts before any `Some`.
        let is_ahead = Some(notice.session) > cursor;
        let part = if is_ahead {
            &mut self.ahead
        } else {
            &mut self.wrapped
        };
        if part.len() < BATCH {
            part.push(notice);
        }
    }

    fn into_notices(self) -> Vec<BackchannelLogout> {
        self.ahead
            .into_iter()
            .chain(self.wrapped)
            .take(BATCH)
            .collect()
    }
}

impl BackchannelLogoutSender {
    /// Sends back-channel logouts to apps whenever this server is the leader. Returns when the
    /// server stops.
    pub async fn run(self) {
        let sender = Arc::new(self);
        let mut apps: BTreeMap<ObjectId, Progress> = BTreeMap::new();
        let mut tasks = JoinSet::new();
        loop {
            sleep(POLL_INTERVAL).await;
            let Some(service) = sender.service.upgrade() else {
                return;
            };
            while let Some(finished) = tasks.try_join_next() {
                // A task returns the app's new progress, in which `is_running` is false again.
                apps.extend(finished);
            }
            let read = |after| service.sso().backchannel_logouts(after, BATCH);
            let Ok(rounds) = next_rounds(read, &apps).await else {
                // This server does not lead.
                tasks.shutdown().await;
                apps.clear();
                continue;
            };
            // Forget the progress of idle apps that have no notices left.
            apps.retain(|app, progress| progress.is_running || rounds.contains_key(app));
            for (app, round) in rounds {
                let progress = apps.entry(app).or_default();
                let delivery = Arc::clone(&sender).deliver(round.into_notices(), *progress);
                progress.is_running = true;
                tasks.spawn(async move { (app, delivery.await) });
            }
        }
    }

    /// Runs one round: sends `notices` to their app in concurrent chunks, as long as it accepts
    /// some. After a failure it pauses before it returns, which delays the app's next round.
    async fn deliver(
        self: Arc<Self>,
        notices: Vec<BackchannelLogout>,
        mut progress: Progress,
    ) -> Progress {
        let mut has_failed = false;
        for (chunk_index, chunk) in notices.chunks(CONCURRENCY).enumerate() {
            let Some(service) = self.service.upgrade() else {
                break;
            };
            progress.cursor = chunk.last().map(|notice| notice.session);
            let started = Instant::now();
            let timeout = progress.timeout.limit(RESPONSE_TIMEOUT);
            let (mut done, failure) = self.send_all(&service, chunk, timeout).await;
            progress.timeout.record(RESPONSE_TIMEOUT, started.elapsed());
            // The app counts as down if no notice of the chunk was finished.
            let is_down = done.is_empty();
            if let Some((notice, error)) = failure {
                // Give up on old notices that have failed. If the app is down, that includes those
                // of the later chunks, which are not tried.
                let candidates = if is_down {
                    &notices[chunk_index * CONCURRENCY..]
                } else {
                    chunk
                };
                let expired = candidates
                    .iter()
                    .filter(|notice| notice.ended_at.after(GIVEN_UP_AFTER_MS) < service.time());
                let given_up: Vec<_> = expired
                    .map(key)
                    .filter(|notice| !done.contains(notice))
                    .collect();
                let is_first_failure = progress.failures == 0 && !has_failed;
                if is_first_failure || !given_up.is_empty() {
                    warn_undelivered(&notice, &error, given_up.len());
                }
                has_failed = true;
                done.extend(given_up);
            }
            // If removing the finished notices fails, they are sent again.
            let is_dequeued =
                done.is_empty() || service.sso().forget_backchannel_logouts(done).await.is_ok();
            if is_down || !is_dequeued {
                break;
            }
        }
        if has_failed {
            progress.failures += 1;
            sleep(backoff(FIRST_PAUSE, progress.failures, LONGEST_PAUSE)).await;
        } else {
            progress.failures = 0;
        }
        progress
    }

    /// Sends notices concurrently. Returns the keys of those that need no retry, and the last
    /// failed one with its error. A notice that cannot be signed is in neither, and stays queued.
    async fn send_all(
        &self,
        service: &DirectoryService,
        notices: &[BackchannelLogout],
        timeout: Duration,
    ) -> (Vec<Key>, Option<(SignedBackchannelLogout, Error)>) {
        let issuer = service.sso().current_issuer_of_leader().await.ok();
        let sending = notices.iter().map(|notice| async {
            let signed = service
                .sso()
                .signed_backchannel_logout(issuer.as_ref()?, notice.clone())
                .await
                .ok()?;
            let sent = self.send(&signed, timeout).await;
            Some((signed, sent))
        });
        let mut done = Vec::new();
        let mut failure = None;
        for (notice, sent) in join_all(sending).await.into_iter().flatten() {
            match sent {
                Ok(()) => {
                    let app = &notice.client_id;
                    info!(
                        event = "app_told",
                        app, "sent a back-channel logout to {app}"
                    );
                    done.push(key(&notice.notice));
                }
                // The app rejects the notice, for example for an unknown session. Shortly after a
                // key rotation, retry instead: the app may still have the old keys cached.
                Err(error @ Error::Refused(StatusCode::BAD_REQUEST))
                    if !service.sso().has_keys_younger_than(GIVEN_UP_AFTER_MS) =>
                {
                    warn_undelivered(&notice, &error, 1);
                    done.push(key(&notice.notice));
                }
                Err(error) => failure = Some((notice, error)),
            }
        }
        (done, failure)
    }

    async fn send(&self, notice: &SignedBackchannelLogout, timeout: Duration) -> Result<(), Error> {
        let head = Request::post(&notice.address)
            .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded");
        // A JWT contains only URL-safe characters, so it needs no form encoding.
        let form = format!("logout_token={}", notice.token);
        let client = self.client.clone().with_timeout(timeout);
        client.send(head, form.into()).await.map(drop)
    }
}

/// Chooses the notices for each app that has no running round. `read` returns the stored ones after
/// a key.
async fn next_rounds(
    read: impl Fn(Option<Key>) -> Result<Vec<BackchannelLogout>, ServiceError>,
    apps: &BTreeMap<ObjectId, Progress>,
) -> Result<BTreeMap<ObjectId, Round>, ServiceError> {
    let mut rounds: BTreeMap<_, Round> = BTreeMap::new();
    let mut page = read(None)?;
    while let Some(last) = page.last().map(key) {
        for notice in page {
            let progress = apps.get(&notice.app).copied().unwrap_or_default();
            if !progress.is_running {
                let round = rounds.entry(notice.app).or_default();
                round.offer(notice, progress.cursor);
            }
        }
        yield_now().await;
        page = read(Some(last))?;
    }
    Ok(rounds)
}

fn warn_undelivered(notice: &SignedBackchannelLogout, error: &Error, given_up: usize) {
    let app = &notice.client_id;
    let address = &notice.address;
    let next = if given_up == 0 {
        "trying again"
    } else {
        "giving up"
    };
    warn!(
        event = "app_not_told",
        app,
        address,
        given_up,
        "failed to send a back-channel logout to {app} at {address}: {error}; {next}"
    );
}

fn key(notice: &BackchannelLogout) -> Key {
    (notice.session, notice.app)
}

#[cfg(test)]
mod tests {
    use quorid_directory::Time;

    use super::*;

    #[tokio::test]
    async fn a_failing_app_does_not_delay_others_and_gets_its_notices_in_turns() {
        let (dead, alive) = (ObjectId::from_bytes([1; 16]), ObjectId::from_bytes([2; 16]));
        let notice = |session: u64, app| BackchannelLogout {
            subject: quorid_directory::NoticeSubject::Unrecorded,
            session: TokenId::from_bytes(session.to_be_bytes()),
            app,
            account: ObjectId::from_bytes([3; 16]),
            ended_at: Time(0),
        };
        let mut stored: Vec<_> = (0..25_000).map(|session| notice(session, dead)).collect();
        stored.push(notice(30_000, alive));
        let read = |after| {
            let rest = stored.iter().filter(|notice| Some(key(notice)) > after);
            Ok(rest.take(BATCH).cloned().collect())
        };
        let chosen = async |is_running| -> Vec<_> {
            let cursor = Some(stored[24_998].session);
            let progress = Progress {
                cursor,
                failures: 1,
                is_running,
                ..Progress::default()
            };
            let rounds = next_rounds(read, &[(dead, progress)].into()).await;
            rounds
                .expect("read")
                .into_values()
                .map(Round::into_notices)
                .collect()
        };
        assert_eq!(chosen(true).await, [[notice(30_000, alive)]]);
        let later = chosen(false).await;
        assert_eq!(later[0][..2], [notice(24_999, dead), notice(0, dead)]);
        assert_eq!([later[0].len(), later[1].len()], [BATCH, 1]);
    }
}
