//! Waiting for a new server until it has the whole directory.

use std::{convert::Infallible, time::Duration};

use indicatif::HumanBytes;
use quorid_api::{AddServerRequest, Client, ClusterView, Error, ReplaceServerRequest};
use tokio::time::{Instant, sleep};

use super::leader::leader_of;
use crate::shared::{context::Context, terminal::escape};

/// Time-out of one request. It is longer than the 30 s after which the leader reports that the
/// server is still catching up.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
/// Interval of the notes about the progress of a new server.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// Adds a server to the cluster, and waits until it has caught up or `timeout` expires. A request
/// to add a learner is not retried: the leader would reject it, because the server is already a
/// learner.
pub(crate) async fn add(
    request: AddServerRequest,
    timeout: Option<Duration>,
    context: &Context,
) -> Result<ClusterView, Error> {
    let add = async |time_left| {
        let client = context.client.with_deadline(time_left);
        client.add_server(request.clone()).await
    };
    let added = async {
        if request.learner {
            add(timeout.unwrap_or(REQUEST_TIMEOUT)).await
        } else {
            retry_while_catching_up(&add, timeout).await
        }
    };
    with_progress(added, &request.server_name, context).await
}

/// Replaces a lost server, and waits until the new server has taken its place or `timeout` expires.
pub(crate) async fn replace(
    request: ReplaceServerRequest,
    timeout: Option<Duration>,
    context: &Context,
) -> Result<ClusterView, Error> {
    // An empty name means that the new server takes the name of the lost one.
    let name = match request.new_server_name.as_str() {
        "" => &request.server_name,
        name => name,
    };
    let replace = async |time_left| {
        let client = context.client.with_deadline(time_left);
        client.replace_server(request.clone()).await
    };
    with_progress(retry_while_catching_up(replace, timeout), name, context).await
}

/// Retries a request for up to `timeout` while the leader reports that the new server is catching
/// up. `request` is called with the timeout for one attempt.
async fn retry_while_catching_up(
    request: impl AsyncFn(Duration) -> Result<ClusterView, Error>,
    timeout: Option<Duration>,
) -> Result<ClusterView, Error> {
    let started = Instant::now();
    let time_left = || {
        timeout.map_or(REQUEST_TIMEOUT, |timeout| {
            timeout.saturating_sub(started.elapsed())
        })
    };
    loop {
        match request(time_left()).await {
            Err(error) if is_catching_up(&error) && !time_left().is_zero() => {}
            result => return result,
        }
    }
}

/// Whether a membership change was rejected only because the new server, now a learner, has not
/// caught up yet.
pub(crate) fn is_catching_up(error: &Error) -> bool {
    matches!(error, Error::Rejected(why) if why.metadata.contains_key("catching_up"))
}

/// Prints the progress of the learner `name` at intervals, until `change` is complete.
async fn with_progress<T>(change: impl Future<Output = T>, name: &str, context: &Context) -> T {
    tokio::select! {
        result = change => result,
        never = print_progress(name, context) => match never {},
    }
}

async fn print_progress(name: &str, context: &Context) -> Infallible {
    loop {
        sleep(PROGRESS_INTERVAL).await;
        if let Some(note) = progress_note(&context.client, name).await {
            context.out.note(&escape(&note));
        }
    }
}

/// Describes the progress of the learner `name`. Includes disk usage, because the revision does not
/// advance during a snapshot transfer. `None` if the learner or the leader does not respond.
async fn progress_note(client: &Client, name: &str) -> Option<String> {
    let view = client.cluster().await.ok()?;
    let mut servers = view.servers.iter();
    let learner = servers.rfind(|server| !server.voter && server.name == name)?;
    let leader = leader_of(&view)?;
    let learner_request = client.server_status(&learner.client_address, false, 0);
    let leader_request = client.server_status(&leader.client_address, false, 0);
    let (learner, leader) = tokio::try_join!(learner_request, leader_request).ok()?;
    Some(format!(
        "{name} is catching up: revision {} of {}, {} on disk",
        learner.applied_index,
        leader.applied_index,
        HumanBytes(learner.disk_bytes)
    ))
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use quorid_api::{Code, Reason, Rejected};

    use super::*;

    fn not_ready(metadata: &[&str]) -> Result<ClusterView, Error> {
        let metadata = metadata
            .iter()
            .map(|key| ((*key).to_owned(), "s4".to_owned()));
        Err(Error::from(Rejected {
            code: Code::FailedPrecondition,
            reason: Reason::ServerNotReady,
            message: String::new(),
            metadata: metadata.collect(),
        }))
    }

    #[tokio::test]
    async fn a_request_is_repeated_only_while_the_server_catches_up() {
        for (last, succeeds) in [(Ok(ClusterView::default()), true), (not_ready(&[]), false)] {
            let catching_up = || not_ready(&["catching_up"]);
            let answers = RefCell::new(vec![last, catching_up(), catching_up()]);
            let result = retry_while_catching_up(
                async |_| answers.borrow_mut().pop().expect("an answer"),
                None,
            )
            .await;
            assert_eq!(result.is_ok(), succeeds);
            assert!(answers.borrow().is_empty());
        }
    }

    #[tokio::test]
    async fn a_time_out_ends_the_wait() {
        let waited =
            retry_while_catching_up(async |_| not_ready(&["catching_up"]), Some(Duration::ZERO))
                .await;
        assert!(waited.is_err_and(|error| is_catching_up(&error)));
    }
}
