//! Sends the leader's heartbeats to a follower, on one long-lived gRPC stream.
//!
//! The Raft engine sends one message at a time to each follower. So there is no queue and no list
//! of requests: a new heartbeat replaces the previous one, even if that was not sent yet, and
//! answers to earlier heartbeats are ignored. A caller may stop waiting at any time.
//!
//! A follower that does not answer soon gets no more heartbeats. Perhaps it receives messages, but
//! its answers are lost: then the follower must not renew the lease of a leader that cannot commit
//! with it.

use futures_util::{FutureExt as _, Stream, StreamExt as _};
use openraft::{
    errors::{NetworkError, RPCError, Unreachable},
    raft::StreamAppendError,
};
use tokio::sync::watch;
use tonic::{Status, Streaming};

use super::{
    network::{PeerGrpcClient, RaftRpcError, rpc_error},
    newest::newest,
    types::{RaftAppendRequest, RaftStreamAppendResult},
    wire::{self, proto},
};

/// Maximum number of unanswered heartbeats to a follower. The leader sends the next one when one of
/// them is answered.
const UNANSWERED_MAX: u64 = 2;

/// Sends heartbeats to one follower. The gRPC stream is opened at the first heartbeat, and again after an error.
pub(super) struct HeartbeatSender {
    client: PeerGrpcClient,
    stream: Option<HeartbeatStream<Streaming<proto::HeartbeatResponse>>>,
}

impl HeartbeatSender {
    /// `client` must have a separate connection, because long messages on the same one would delay heartbeats.
    pub(super) fn over(client: PeerGrpcClient) -> Self {
        Self {
            client,
            stream: None,
        }
    }

    /// Sends a heartbeat and waits for its answer. While [`UNANSWERED_MAX`] answers are missing, the call first waits
    /// for one of them. If the stream breaks, the call returns an error, and the next call opens a new stream.
    pub(super) async fn ask(
        &mut self,
        request: &RaftAppendRequest,
    ) -> Result<RaftStreamAppendResult, RaftRpcError> {
        if !request.entries.is_empty() {
            let what = "a heartbeat has no entries";
            return Err(RPCError::Network(NetworkError::from_string(what)));
        }
        if self.stream.as_mut().is_some_and(HeartbeatStream::has_ended) {
            self.stream = None;
        }
        let outcome = match &mut self.stream {
            Some(stream) => stream.ask(request).await,
            closed => {
                let stream = closed.insert(open(&mut self.client, request).await?);
                stream.outcome(request).await
            }
        };
        if outcome.is_err() {
            self.stream = None;
        }
        outcome
    }
}

/// Opens a stream of heartbeats to a follower, and sends the first heartbeat.
async fn open(
    client: &mut PeerGrpcClient,
    first: &RaftAppendRequest,
) -> Result<HeartbeatStream<Streaming<proto::HeartbeatResponse>>, RaftRpcError> {
    let (newest, requests) = outgoing(first);
    let opened = client.heartbeats(requests).await;
    let answers = opened.map_err(|status| rpc_error(&status))?.into_inner();
    Ok(HeartbeatStream {
        newest,
        answers,
        answered: 0,
    })
}

/// The stream of heartbeats that are sent to a follower, beginning with `first`. It ends when the
/// sender is dropped.
fn outgoing(
    first: &RaftAppendRequest,
) -> (
    watch::Sender<proto::HeartbeatRequest>,
    impl Stream<Item = proto::HeartbeatRequest> + Send + use<>,
) {
    let (sender, requests) = watch::channel(wire::heartbeat_message(1, first));
    (sender, newest(requests))
}

/// An open gRPC stream of heartbeats to one follower.
struct HeartbeatStream<A> {
    /// The last heartbeat on this stream. Its id is the number of heartbeats so far.
    newest: watch::Sender<proto::HeartbeatRequest>,
    answers: A,
    /// Id of the last heartbeat that the follower has answered. The first heartbeat has id 1.
    answered: u64,
}

impl<A> HeartbeatStream<A>
where
    A: Stream<Item = Result<proto::HeartbeatResponse, Status>> + Unpin,
{
    /// Waits until few enough heartbeats are unanswered, sends a heartbeat to the follower, and
    /// waits for its answer.
    async fn ask(
        &mut self,
        request: &RaftAppendRequest,
    ) -> Result<RaftStreamAppendResult, RaftRpcError> {
        while self.unanswered() >= UNANSWERED_MAX {
            self.next_answer().await?;
        }
        self.send(request);
        self.outcome(request).await
    }

    fn unanswered(&self) -> u64 {
        self.newest.borrow().id.saturating_sub(self.answered)
    }

    fn send(&self, request: &RaftAppendRequest) {
        self.newest
            .send_modify(|newest| *newest = wire::heartbeat_message(newest.id + 1, request));
    }

    /// Returns true if the heartbeat stream was closed. Also reads the answers for which no caller
    /// waits any more.
    fn has_ended(&mut self) -> bool {
        loop {
            match self.answers.next().now_or_never() {
                None => return false,
                Some(Some(Ok(late))) => self.answered = late.id,
                Some(Some(Err(_)) | None) => return true,
            }
        }
    }

    async fn next_answer(&mut self) -> Result<proto::HeartbeatResponse, RaftRpcError> {
        match self.answers.next().await {
            Some(Ok(answer)) => {
                self.answered = answer.id;
                Ok(answer)
            }
            Some(Err(status)) => Err(RPCError::Unreachable(Unreachable::from_string(status))),
            None => {
                let what = "the server ended the stream of heartbeats";
                Err(RPCError::Unreachable(Unreachable::from_string(what)))
            }
        }
    }

    /// Waits for the follower's answer to the last heartbeat, which was `request`.
    async fn outcome(
        &mut self,
        request: &RaftAppendRequest,
    ) -> Result<RaftStreamAppendResult, RaftRpcError> {
        let asked = self.newest.borrow().id;
        loop {
            let answer = self.next_answer().await?;
            if answer.id < asked {
                continue;
            }
            let outcome = wire::heartbeat_outcome_from(answer)?;
            let from_the_beginning = request.prev_log_id.is_none();
            let impossible = match &outcome {
                _ if answer.id > asked => Some("answered a heartbeat that was not sent"),
                Err(StreamAppendError::Conflict(_)) if from_the_beginning => {
                    Some("has a conflict with the beginning of the log")
                }
                Ok(_) | Err(_) => None,
            };
            return match impossible {
                Some(what) => {
                    let what = format!("the server {what}");
                    Err(RPCError::Network(NetworkError::from_string(what)))
                }
                None => Ok(outcome),
            };
        }
    }
}

#[cfg(test)]
mod tests;
