//! Receives the responses to a stream of append requests, with a time-out for each response.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use openraft::{
    errors::{RPCError, Unreachable},
    network::RPCTypes,
};
use tokio::time::timeout;

use super::{RaftPeerClient, RaftRpcError, rpc_error};
use crate::{
    peer::wire::{self, proto},
    types::RaftStreamAppendResult,
};

/// Receives the responses to a stream of append requests, with a time-out for each response.
pub(super) struct AppendResponses {
    pub(super) responses: tonic::Streaming<proto::AppendResponse>,
    pub(super) sent: Arc<RequestCount>,
    pub(super) received: u64,
    pub(super) time_limit: Duration,
}

/// Number of append requests that were sent on a stream. Shows whether a response is missing.
#[derive(Default)]
pub(super) struct RequestCount {
    pub(super) requests: AtomicU64,
    /// True if all append requests were sent, so that no further responses follow.
    pub(super) is_finished: AtomicBool,
}

impl AppendResponses {
    /// Waits for the next response. Returns `None` once the last request has been sent and
    /// answered.
    pub(super) async fn next(
        &mut self,
        client: &RaftPeerClient,
    ) -> Option<Result<RaftStreamAppendResult, RaftRpcError>> {
        loop {
            let is_waiting = self.sent.requests.load(Ordering::Relaxed) > self.received;
            match timeout(self.time_limit, self.responses.message()).await {
                Ok(Ok(Some(response))) => {
                    self.received += 1;
                    return Some(wire::append_result_from(response).map_err(RaftRpcError::from));
                }
                Ok(Ok(None)) => {
                    let is_all_answered =
                        self.sent.requests.load(Ordering::Relaxed) == self.received;
                    if is_all_answered && self.sent.is_finished.load(Ordering::Relaxed) {
                        return None;
                    }
                    // A stream that ends early is reported as an error. Only then does the Raft
                    // engine back off before it reconnects, and purge log entries that the
                    // unreachable follower would need.
                    let what = "the server closed the replication stream";
                    return Some(Err(RPCError::Unreachable(Unreachable::from_string(what))));
                }
                Ok(Err(status)) => return Some(Err(rpc_error(&status))),
                // A time-out is ignored if no append request was unanswered when the wait began.
                Err(_) if !is_waiting => {}
                Err(_) => {
                    let timeout = client.timed_out(RPCTypes::AppendEntries, self.time_limit);
                    return Some(Err(RPCError::Timeout(timeout)));
                }
            }
        }
    }
}
