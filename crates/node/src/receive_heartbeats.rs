//! Answers the heartbeats of the leader. One task handles a whole stream of heartbeats.

use std::future::Future;

use futures_util::{FutureExt as _, Stream, StreamExt as _, future::BoxFuture, stream};
use openraft::raft::{AppendEntriesResponse, StreamAppendError};
use tonic::Status;

use super::{
    types::{RaftAppendRequest, RaftLogId, RaftStreamAppendResult, TypeConfig},
    wire::{self, proto},
};

/// A heartbeat that the follower's Raft engine is processing.
struct HeartbeatInProgress {
    id: u64,
    prev_log_id: Option<RaftLogId>,
    outcome: BoxFuture<'static, Result<AppendEntriesResponse<TypeConfig>, Status>>,
}

/// Creates the responses to a stream of heartbeats. `append` passes each heartbeat to the Raft engine at once. The
/// engine then renews the leader's lease, but may answer much later if its disk is slow. When the next heartbeat
/// arrives, the answer to the previous heartbeat is dropped, because the leader does not wait for it any more.
pub(super) fn answers<F>(
    requests: impl Stream<Item = Result<proto::HeartbeatRequest, Status>> + Send + Unpin + 'static,
    append: impl FnMut(RaftAppendRequest) -> F + Send + 'static,
) -> impl Stream<Item = Result<proto::HeartbeatResponse, Status>> + Send + 'static
where
    F: Future<Output = Result<AppendEntriesResponse<TypeConfig>, Status>> + Send + 'static,
{
    let heard = Responder {
        requests,
        append,
        under_way: None,
    };
    stream::unfold(Some(heard), |heard| async move {
        let mut heard = heard?;
        match heard.answer().await {
            Ok(answer) => Some((Ok(answer?), Some(heard))),
            Err(status) => Some((Err(status), None)),
        }
    })
}

struct Responder<R, A> {
    requests: R,
    append: A,
    under_way: Option<HeartbeatInProgress>,
}

impl<R, A, F> Responder<R, A>
where
    R: Stream<Item = Result<proto::HeartbeatRequest, Status>> + Unpin,
    A: FnMut(RaftAppendRequest) -> F,
    F: Future<Output = Result<AppendEntriesResponse<TypeConfig>, Status>> + Send + 'static,
{
    /// Waits for the next response to a heartbeat. Returns `None` if the leader has closed the
    /// stream.
    async fn answer(&mut self) -> Result<Option<proto::HeartbeatResponse>, Status> {
        loop {
            // The heartbeat in progress is polled first, so that the Raft engine has received it
            // before the next heartbeat replaces it.
            tokio::select! {
                biased;
                outcome = outcome_of(&mut self.under_way) => {
                    let (id, outcome) = outcome?;
                    return Ok(Some(wire::heartbeat_outcome_message(id, outcome)));
                }
                request = self.requests.next() => match request {
                    Some(request) => self.begin(&request?)?,
                    None => return Ok(None),
                },
            }
        }
    }

    fn begin(&mut self, message: &proto::HeartbeatRequest) -> Result<(), Status> {
        let request = wire::heartbeat_from(message)?;
        self.under_way = Some(HeartbeatInProgress {
            id: message.id,
            prev_log_id: request.prev_log_id,
            outcome: (self.append)(request).boxed(),
        });
        Ok(())
    }
}

/// Waits for the Raft engine's result of the heartbeat in progress. Waits for ever if there is no
/// such heartbeat.
async fn outcome_of(
    under_way: &mut Option<HeartbeatInProgress>,
) -> Result<(u64, RaftStreamAppendResult), Status> {
    let Some(appending) = under_way else {
        return std::future::pending().await;
    };
    let answered = appending.outcome.as_mut().await;
    let (id, previous) = (appending.id, appending.prev_log_id);
    *under_way = None;
    let outcome = match answered? {
        AppendEntriesResponse::Success => Ok(previous),
        AppendEntriesResponse::PartialSuccess(last) => Ok(last),
        AppendEntriesResponse::Conflict => Err(StreamAppendError::Conflict(
            // A heartbeat without a previous log entry cannot conflict with the follower's log.
            previous.ok_or_else(|| Status::internal("a conflict with the beginning of the log"))?,
        )),
        AppendEntriesResponse::HigherVote(vote) => Err(StreamAppendError::HigherVote(vote)),
    };
    Ok((id, outcome))
}

#[cfg(test)]
mod tests;
