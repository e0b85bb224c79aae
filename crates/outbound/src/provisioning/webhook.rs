//! Sends every change and the subscribed events to an endpoint, in order, by Standard Webhooks. A
//! failure blocks all later messages.
//!
//! The *cursor* is the revision up to which the endpoint has received the changes. A change is
//! *urgent* if it may take access away. A *burst* is a period with many changes, such as an import.
//! `Worker::news` has the revision of the last urgent change.

mod answer;
mod message;

use std::{convert::Infallible, time::Duration};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use hmac::{Hmac, KeyInit as _, Mac as _};
use http::{Request, StatusCode, header};
use quorid_directory::{PlantedBug, Time, is_planted};
use quorid_runtime::{
    http_client::{Client, Session},
    turns::{SEARCHES, turn},
};
use quorid_service::{
    DirectoryService,
    provisioning::{DecryptedTarget, Pending, WebhookBacklog, webhook_key},
};
use sha2::Sha256;
use tracing::warn;
use zeroize::Zeroizing;

use self::message::{Kind, Message};
use super::{
    failure::Failure,
    worker::{Stop, Worker},
};

/// Maximum number of changes, and of events, that follow one confirmation of the leadership.
const PAGE: usize = 64;
/// Longest wait for a new change before the history is read again.
const IDLE: Duration = Duration::from_secs(60);

pub(super) async fn run(
    mut worker: Worker,
    client: &Client,
    target: DecryptedTarget,
) -> Result<Infallible, Stop> {
    let mut session = client.session();
    loop {
        worker.wait_after_failure().await?;
        let Some(messages) = next_messages(&mut worker)? else {
            worker.report_if_due().await?;
            worker.idle(IDLE).await;
            continue;
        };
        if messages.is_empty() {
            turn(&SEARCHES, None).await;
            continue;
        }
        worker.service.deliveries().confirm_leader().await?;
        for message in messages {
            // Messages keep their order, so none may be delayed while an urgent one is waiting.
            let has_urgent_backlog = worker.news().last_urgent > worker.progress.cursor;
            if !has_urgent_backlog {
                worker.yield_to_burst().await;
            }
            worker.service.deliveries().check_leader()?;
            let sent = send(&mut session, &target, &message, worker.now()).await;
            // A planted bug is a deliberate one that only the simulation switches on.
            if let Err(failure) = sent
                && !is_planted(PlantedBug::WebhookLost)
            {
                worker.fail(&failure);
                worker.is_gone = failure.is(StatusCode::GONE);
                // After the pause, the outer loop starts again with this message.
                break;
            }
            advance_cursor(&mut worker, &message).await?;
        }
    }
}

/// Renders the next part of the backlog. Returns `None` if the backlog is empty, and no messages if
/// the search for events has to continue.
fn next_messages(worker: &mut Worker) -> Result<Option<Vec<Message>>, Stop> {
    let view = worker.view()?;
    let pending = match view.webhook_backlog(&worker.progress, PAGE)? {
        WebhookBacklog::Pending(pending) => pending,
        WebhookBacklog::Searching(read_until) => {
            worker.skip_events(read_until);
            return Ok(Some(Vec::new()));
        }
        WebhookBacklog::Empty(read_until) => {
            if let Some(read_until) = read_until {
                worker.skip_events(read_until);
            }
            return Ok(None);
        }
    };
    let mut previous = view.previous_change(worker.progress.cursor)?;
    let mut messages = Vec::new();
    for item in pending {
        match item {
            Pending::Change(revision, mut record) => {
                record.hide_secret_path();
                let change = view.with_names(revision, *record)?;
                messages.push(Message::change(previous, &change));
                previous = revision;
            }
            Pending::LostChanges(floor) => messages.push(Message::gap(previous, floor, view.now)),
            Pending::Event(event) => messages.push(Message::event(&event)),
            Pending::LostEvents(gap) => messages.push(Message::event_gap(&gap)),
        }
    }
    Ok(Some(messages))
}

/// Records that the endpoint has accepted `message`.
async fn advance_cursor(worker: &mut Worker, message: &Message) -> Result<(), Stop> {
    worker.succeed();
    let app = &worker.app;
    let progress = &mut worker.progress;
    match message.kind {
        Kind::Change(revision) | Kind::Urgent(revision) => {
            progress.cursor = revision;
            progress.pass_events_before(revision);
        }
        Kind::Gap(until) => {
            let after = progress.cursor;
            progress.skip_to(until);
            warn!(
                event = "webhooks_lost",
                app,
                "{app} missed the changes after revision {after} up to {until}: they are no longer \
                 in the history"
            );
        }
        Kind::Event(id) => progress.pass_events(id),
        Kind::EventGap(until) => {
            progress.pass_events(until);
            warn!(
                event = "webhooks_lost",
                app, "{app} may have missed events up to {until}: they are no longer in the log"
            );
        }
        Kind::Test => {}
    }
    // Somebody may be waiting for the deprovisioning status after an urgent change. If there are
    // several, reporting the last one is enough.
    if let Kind::Urgent(revision) = message.kind
        && revision >= worker.news().last_urgent
    {
        // Stores only the progress: webhooks have no copies of objects to report.
        return worker.report(Vec::new()).await;
    }
    worker.report_if_due().await
}

/// Sends a test message once. It does not affect the cursor.
pub(super) async fn test(
    service: &DirectoryService,
    client: &Client,
    target: DecryptedTarget,
) -> Result<(), Failure> {
    let message = Message::test(u64::from_be_bytes(service.random_bytes()), service.time());
    send(&mut client.session(), &target, &message, service.time()).await
}

async fn send(
    session: &mut Session,
    target: &DecryptedTarget,
    message: &Message,
    now: Time,
) -> Result<(), Failure> {
    let id = format!("msg_{}_{}", target.cluster, message.id);
    let seconds = now.0 / 1_000;
    // After a rotation, the previous secret also signs until it expires.
    let secrets = target.secrets.iter().filter(|(_, expiry)| now < *expiry);
    let signatures: Vec<_> = secrets
        .filter_map(|(secret, _)| sign(secret, &id, seconds, &message.body))
        .collect();
    let mut head = Request::post(&target.address)
        .header(header::CONTENT_TYPE, "application/json")
        .header(header::USER_AGENT, "quorid")
        .header("webhook-id", id)
        .header("webhook-timestamp", seconds)
        .header("webhook-signature", signatures.join(" "));
    // The optional custom header is stored as `name: value`, and is empty if there is none.
    if let Some((name, value)) = target.header.split_once(": ") {
        head = head.header(name, value.as_bytes());
    }
    let sent = session.send(head, message.body.clone().into()).await;
    // Errors are stored and logged, so the URL's path and all secrets are redacted.
    let sent = sent.map(|answer| answer::without_path(answer, &target.address));
    Failure::check(sent, &secrets_to_redact(&target.secrets, &target.header)).map(drop)
}

/// Returns the secrets that the endpoint knows, and may therefore quote in an error.
fn secrets_to_redact<'a>(
    signing: &'a [(Zeroizing<String>, Time)],
    header: &'a str,
) -> Vec<&'a str> {
    let mut secrets: Vec<_> = signing.iter().map(|(secret, _)| secret.as_str()).collect();
    // The header's credential comes last, because a short one could be part of a signing secret.
    if let Some((_, value)) = header.split_once(": ") {
        // The credential is the last word, as in `Bearer TOKEN`.
        secrets.push(value.rsplit(' ').next().unwrap_or(value));
    }
    secrets
}

/// One entry of the header `webhook-signature`; `None` if the secret is not a valid key.
fn sign(secret: &str, id: &str, seconds: u64, body: &str) -> Option<String> {
    let mac = Hmac::<Sha256>::new_from_slice(&webhook_key(secret)?).ok()?;
    let mac = mac
        .chain_update(format!("{id}.{seconds}."))
        .chain_update(body);
    Some(format!(
        "v1,{}",
        STANDARD.encode(mac.finalize().into_bytes())
    ))
}

#[cfg(test)]
mod tests {
    use http::HeaderMap;
    use quorid_runtime::http_client::Answer;

    use super::*;

    #[test]
    fn an_error_quotes_no_secret_even_where_it_is_truncated() {
        let signing = ["whsec_current", "whsec_previous"]
            .map(|secret| (Zeroizing::new(secret.to_owned()), Time(0)));
        let secrets = secrets_to_redact(&signing, "Authorization: Bearer sesame");
        for padding in 0..crate::REASON_CHARS_MAX {
            let body = "x".repeat(padding) + " whsec_current whsec_previous sesame";
            let answer = Answer {
                status: StatusCode::FORBIDDEN,
                headers: HeaderMap::new(),
                body: Ok(body.into_bytes()),
            };
            let Err(Failure { text, .. }) = Failure::check(Ok(answer), &secrets) else {
                panic!("403 is a failure");
            };
            assert!(!text.contains("wh") && !text.contains("ses"), "{text}");
        }
    }
}
