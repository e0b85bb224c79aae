//! Waiting for a new server until it has the whole directory, however long that takes.

use std::{convert::Infallible, time::Duration};

use quorid_api::{AddServerRequest, Client, ClusterView, Error, ReplaceServerRequest};
use tokio::time::sleep;

use crate::{context::CliClientAndOutput, terminal::escape};

/// Time-out of one request if the user has set none. The leader answers earlier that the server is still catching up.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
/// Interval of the notes about the progress of a new server.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// Adds a server to the cluster. Returns when it is a voter; a learner is waited for only as long as the leader does.
pub(crate) async fn add(
    request: AddServerRequest,
    context: &CliClientAndOutput,
) -> Result<ClusterView, Error> {
    let client = context.client_with_default_timeout(REQUEST_TIMEOUT);
    let add = async || match client.add_server(request.clone()).await {
        Err(error) if request.learner && is_catching_up(&error) => client.cluster().await,
        result => result,
    };
    with_progress(repeated(add), &request.server_name, context).await
}

/// Replaces a lost server. Returns when the new server has taken its place.
pub(crate) async fn replace(
    request: ReplaceServerRequest,
    context: &CliClientAndOutput,
) -> Result<ClusterView, Error> {
    let client = context.client_with_default_timeout(REQUEST_TIMEOUT);
    let name = match request.new_server_name.as_str() {
        "" => &request.server_name,
        name => name,
    };
    let replace = async || client.replace_server(request.clone()).await;
    with_progress(repeated(replace), name, context).await
}

/// Repeats a request as long as the leader answers that the new server is catching up.
async fn repeated(
    request: impl AsyncFn() -> Result<ClusterView, Error>,
) -> Result<ClusterView, Error> {
    loop {
        match request().await {
            Err(error) if is_catching_up(&error) => {}
            result => return result,
        }
    }
}

fn is_catching_up(error: &Error) -> bool {
    matches!(error, Error::Rejected(why) if why.metadata.contains_key("catching_up"))
}

/// Prints the progress of the learner `name` at intervals, until `change` is complete.
async fn with_progress<T>(
    change: impl Future<Output = T>,
    name: &str,
    context: &CliClientAndOutput,
) -> T {
    tokio::select! {
        result = change => result,
        never = print_progress(name, context) => match never {},
    }
}

async fn print_progress(name: &str, context: &CliClientAndOutput) -> Infallible {
    loop {
        sleep(PROGRESS_INTERVAL).await;
        if let Some((applied, all)) = revisions(&context.client, name).await {
            let note = format!("{name} is catching up: revision {applied} of {all}");
            context.out.note(&escape(&note));
        }
    }
}

/// Returns the revisions of the learner `name` and of the leader. `None` if one of them does not answer.
async fn revisions(client: &Client, name: &str) -> Option<(u64, u64)> {
    let view = client.cluster().await.ok()?;
    let learner = view
        .servers
        .iter()
        .rfind(|it| !it.voter && it.name == name)?;
    let leader = view.servers.iter().find(|it| it.id == view.leader_id)?;
    let learner = client.server_status(&learner.client_address, false, 0);
    let leader = client.server_status(&leader.client_address, false, 0);
    let (learner, leader) = tokio::try_join!(learner, leader).ok()?;
    Some((learner.applied_index, leader.applied_index))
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
            let result = repeated(async || answers.borrow_mut().pop().expect("an answer")).await;
            assert_eq!(result.is_ok(), succeeds);
            assert!(answers.borrow().is_empty());
        }
    }
}
