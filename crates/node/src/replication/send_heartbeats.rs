//! Sends the leader's heartbeats to a follower, one at a time, on a long-lived gRPC stream.
//!
//! A heartbeat has no timeout: a late response still counts, and pings detect a dead connection.
//! A follower whose responses are lost therefore gets no more heartbeats, and stops renewing the
//! lease of a leader that cannot commit with it.

use std::time::Duration;

use openraft::{
    errors::{NetworkError, RPCError, Unreachable},
    raft::AppendError,
};
use tokio::sync::watch;
use tonic::Streaming;

use super::lag::Lag;
use crate::{
    peer::{
        network::{PeerGrpcClient, RaftRpcError, rpc_error},
        newest::newest,
        wire::{self, proto},
    },
    types::{RaftAppendRequest, RaftStreamAppendResult},
};

/// Sends heartbeats to one follower.
pub(crate) struct HeartbeatSender {
    client: PeerGrpcClient,
    last_id: u64,
    /// The idle stream. A heartbeat takes it out, so an error closes it.
    stream: Option<HeartbeatStream>,
}

struct HeartbeatStream {
    requests: watch::Sender<proto::HeartbeatRequest>,
    responses: Streaming<proto::HeartbeatResponse>,
}

impl HeartbeatSender {
    /// `client` needs its own connection, because large messages would delay heartbeats.
    pub(crate) fn new(client: PeerGrpcClient) -> Self {
        Self {
            client,
            last_id: 0,
            stream: None,
        }
    }

    /// Sends a heartbeat and waits for the response. Opens a stream if there is none.
    pub(crate) async fn ask(
        &mut self,
        request: &RaftAppendRequest,
        write_delay: Duration,
    ) -> Result<(RaftStreamAppendResult, Lag), RaftRpcError> {
        if !request.entries.is_empty() {
            let what = "a heartbeat must not contain entries";
            return Err(RPCError::Network(NetworkError::from_string(what)));
        }
        self.last_id += 1;
        let message = proto::HeartbeatRequest {
            write_delay_ms: write_delay.as_millis() as u32,
            ..wire::heartbeat_message(self.last_id, request)
        };
        let mut stream = self.send(message).await?;
        let response = stream.responses.message().await;
        let response = response
            .map_err(Unreachable::from_string)?
            .ok_or_else(|| Unreachable::from_string("the server closed the heartbeat stream"))?;
        let lag = wire::lag_from(response.lag.unwrap_or_default());
        let outcome = outcome(&message, response)?;
        self.stream = Some(stream);
        Ok((outcome, lag))
    }

    async fn send(
        &mut self,
        message: proto::HeartbeatRequest,
    ) -> Result<HeartbeatStream, RaftRpcError> {
        if let Some(stream) = self.stream.take() {
            stream.requests.send_replace(message);
            return Ok(stream);
        }
        let (requests, outgoing) = watch::channel(message);
        let opened = self.client.heartbeats(newest(outgoing)).await;
        let responses = opened.map_err(|status| rpc_error(&status))?.into_inner();
        Ok(HeartbeatStream {
            requests,
            responses,
        })
    }
}

/// Decodes a response. Rejects an impossible one, on which the engine would panic.
fn outcome(
    request: &proto::HeartbeatRequest,
    response: proto::HeartbeatResponse,
) -> Result<RaftStreamAppendResult, RaftRpcError> {
    let id = response.id;
    let outcome = wire::heartbeat_outcome_from(response)?;
    let problem = if id != request.id {
        "the server answered a heartbeat that was not sent"
    } else if request.prev_log_id.is_none() && matches!(outcome, Err(AppendError::Conflict { .. }))
    {
        "the server reported a conflict at the beginning of the log"
    } else {
        return Ok(outcome);
    };
    Err(RPCError::Network(NetworkError::from_string(problem)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn impossible_responses_are_errors() {
        let conflict = AppendError::Conflict {
            log_id: wire::log_id(Default::default()),
            hint: None,
        };
        let cases = [
            (Default::default(), "malformed heartbeat response"),
            (
                wire::heartbeat_outcome_message(1, Ok(None)),
                "a heartbeat that was not sent",
            ),
            (
                wire::heartbeat_outcome_message(0, Err(conflict)),
                "the beginning of the log",
            ),
        ];
        for (response, why) in cases {
            let error = outcome(&Default::default(), response).expect_err(why);
            assert!(error.to_string().contains(why), "{error}");
        }
    }
}
