//! The handlers of the peer RPCs, and the checks of their messages.
//!
//! `self.engine`, `self.node_for` and `self.node_for_secrets` also authorize the caller, so some
//! handlers call one and discard its result. The messages are documented in `proto/peer.proto`.

use std::{
    pin::Pin,
    sync::{Arc, atomic::AtomicU64},
};

use futures_util::{Stream, StreamExt as _};
use openraft::{
    EntryPayload,
    raft::{TransferLeaderRequest, VoteRequest},
};
use quorid_directory::{FeatureLevel, PlantedBug, Revision, Time, is_planted};
use quorid_state::PartlyDecodedLogCommand;
use quorid_storage::ROW_FORMATS;
use tonic::{Request, Response, Status, Streaming};
use tracing::{error, warn};

use super::{IntoGrpcStatus as _, PeerService, RunningRaftEngine, caller_name, introduction};
use crate::{
    forwarding::{answer_followers, forwarded_calls},
    metrics::Pick as _,
    peer::{
        peer_status,
        wire::{
            self,
            proto::{self, peer_server::Peer},
        },
    },
    replication::{compare_sums, state_machine::snapshot_metadata},
    secrets::share_secrets,
    snapshot::{
        receive_snapshot,
        send_snapshot::{snapshot_head, snapshot_parts, stalled},
    },
    types::{RaftAppendRequest, RaftEngine, RaftSnapshot, RaftVote, TypeConfig},
};

/// Maximum number of terms by which a received Raft vote may be ahead of this server's term. An
/// election takes one term, so no honest server gets that far, and a malicious one cannot use up
/// the terms.
const TERMS_AHEAD_MAX: u64 = 1 << 32;

#[tonic::async_trait]
impl Peer for PeerService {
    async fn hello(
        &self,
        request: Request<proto::HelloRequest>,
    ) -> Result<Response<proto::HelloResponse>, Status> {
        let certificate_name = caller_name(&request);
        let hello = request.get_ref();
        if certificate_name.is_some_and(|name| name != hello.name) {
            return Err(Status::permission_denied(
                "the name in the request does not match the name in the certificate",
            ));
        }
        self.check_addressee(&hello.to)?;
        self.note_caller(request.metadata());
        // This request is answered even if its sender is no member, so the result of `admit`
        // is ignored. The call only records a member's progress, or logs why the sender is refused.
        if let Ok(caller) = introduction(request.metadata())
            && let Some(name) = certificate_name
        {
            drop(self.local.registry.admit(&caller, name));
        }
        let identity = self.local.identity.known().clone().unwrap_or_default();
        // The server ids of the leader and of the caller. In the response, 0 stands for unknown.
        let mut leader_id = 0;
        let mut asker_id = 0;
        if let Some(running) = self.local.running.get() {
            let metrics = running.raft.server_metrics().pick(Clone::clone);
            let mut members = metrics.membership_config.membership().nodes();
            let asker = members.find(|(_, member)| member.server.name == hello.name);
            leader_id = metrics.current_leader.unwrap_or(0);
            asker_id = asker.map_or(0, |(id, _)| *id);
        }
        Ok(Response::new(proto::HelloResponse {
            name: self.local.name.clone(),
            cluster_id: identity.cluster_id,
            server_id: identity.server_id,
            format_version: ROW_FORMATS.newest,
            initial_servers: self.initial_servers().to_vec(),
            found_formed: self.local.identity.has_found_formed(),
            formed: identity.formed,
            asker_id,
            leader_id,
            level: self.local.supports.0,
            holds_level: self.local.level_hold.is_active(),
            own: Some(self.local.own.clone()),
            mark: self.local.registry.mark(),
            roll: self.local.registry.message(),
        }))
    }

    async fn enlist(
        &self,
        request: Request<proto::EnlistRequest>,
    ) -> Result<Response<proto::EnlistResponse>, Status> {
        let enlistment = request.get_ref();
        // To enlist is to give an empty server its cluster id and server id. While this server
        // waits to form a new cluster, only the first of its initial servers may do that.
        if let Some(peer) = caller_name(&request)
            && let Some(first) = self.initial_servers().first()
            && peer != first.name
        {
            return Err(Status::failed_precondition(format!(
                "{} is waiting for {} to form a cluster; try: start it with --join instead",
                self.local.name, first.name
            )));
        }
        self.check_addressee(&enlistment.name)?;
        self.local
            .identity
            .enlist(&enlistment.cluster_id, enlistment.server_id)
            .map_err(|error| Status::failed_precondition(error.to_string()))?;
        Ok(Response::new(proto::EnlistResponse {
            level: self.local.supports.0,
        }))
    }

    type AppendStreamStream =
        Pin<Box<dyn Stream<Item = Result<proto::AppendResponse, Status>> + Send>>;

    async fn append_stream(
        &self,
        request: Request<Streaming<proto::AppendRequest>>,
    ) -> Result<Response<Self::AppendStreamStream>, Status> {
        let (running, from) = self.engine(&request)?;
        let raft = running.raft.clone();
        let contact = Arc::clone(&self.local.contact);
        let raft_for_checks = raft.clone();
        let supports = self.local.supports;
        let divergence = running.divergence.clone();
        // The stream of append requests ends at a connection error or an invalid message. The
        // leader then opens a new stream and continues after the last response.
        // `scan` keeps no state here: it only ends the stream at the first `None`.
        let requests = request.into_inner().scan((), move |(), message| {
            let request = message.and_then(|message| {
                let request = decode_append(message, supports)?;
                check_vote(&raft_for_checks, from, &request.vote)?;
                divergence.check_append(&request)?;
                contact.record_message(&raft_for_checks, &request);
                Ok(request)
            });
            std::future::ready(request.ok())
        });
        let answers = raft
            .stream_append(requests)
            .map(|answer| answer.map(wire::append_result_message).or_unavailable());
        Ok(Response::new(answers.boxed()))
    }

    type HeartbeatsStream =
        Pin<Box<dyn Stream<Item = Result<proto::HeartbeatResponse, Status>> + Send>>;

    async fn heartbeats(
        &self,
        request: Request<Streaming<proto::HeartbeatRequest>>,
    ) -> Result<Response<Self::HeartbeatsStream>, Status> {
        let (running, from) = self.engine(&request)?;
        let raft = running.raft.clone();
        let contact = Arc::clone(&self.local.contact);
        let divergence = running.divergence.clone();
        let answers = request.into_inner().then(move |message| {
            let checked = message.and_then(|message| {
                let request = wire::heartbeat_from(&message)?;
                check_vote(&raft, from, &request.vote)?;
                divergence.check_append(&request)?;
                contact.record_message(&raft, &request);
                contact.set_write_delay(message.write_delay_ms);
                Ok((message.id, request))
            });
            let raft = raft.clone();
            let tracker = Arc::clone(contact.tracker());
            async move {
                let (id, request) = checked?;
                let outcome = raft.append_entries(request).await.or_unavailable()?;
                Ok(proto::HeartbeatResponse {
                    lag: Some(wire::lag_message(tracker.lag())),
                    ..wire::heartbeat_outcome_message(id, outcome)
                })
            }
        });
        Ok(Response::new(answers.boxed()))
    }

    type BarriersStream =
        Pin<Box<dyn Stream<Item = Result<proto::BarrierResponse, Status>> + Send>>;

    async fn barriers(
        &self,
        request: Request<Streaming<proto::BarrierRequest>>,
    ) -> Result<Response<Self::BarriersStream>, Status> {
        self.engine(&request)?;
        let last_vote = Arc::clone(&self.local.last_vote);
        let answers = request.into_inner().map(move |check| {
            let check = check?;
            let vote = wire::vote_from(check.vote)?;
            Ok(proto::BarrierResponse {
                id: check.id,
                // `held` says that this server has given no newer vote, so it has not helped to
                // elect another leader. `is_planted` is true only in the simulation.
                held: last_vote.is_for(&vote) || is_planted(PlantedBug::VoteHeldForGood),
            })
        });
        Ok(Response::new(answers.boxed()))
    }

    async fn pre_vote(
        &self,
        request: Request<proto::VoteRequest>,
    ) -> Result<Response<proto::VoteResponse>, Status> {
        let (RunningRaftEngine { raft, .. }, from) = self.engine(&request)?;
        let request = vote_request(request.into_inner())?;
        check_vote(raft, from, &request.vote)?;
        let candidate_log = request.last_log_id;
        let mut response = raft.pre_vote(request).await.or_unavailable()?;
        // Servers take turns to start elections. This server may deny a pre-vote that the engine
        // has granted, if it has the better claim to be the candidate.
        let candidate_is_later = from > self.local.registry.id();
        self.local
            .succession
            .judge_pre_vote(candidate_is_later, candidate_log, &mut response);
        Ok(Response::new(vote_response(&response)))
    }

    async fn vote(
        &self,
        request: Request<proto::VoteRequest>,
    ) -> Result<Response<proto::VoteResponse>, Status> {
        let (RunningRaftEngine { raft, .. }, from) = self.engine(&request)?;
        let message = request.into_inner();
        let mut request = vote_request(message)?;
        check_vote(raft, from, &request.vote)?;
        if message.leadership_transfer {
            // A handover overrides the lease of the leader that hands over, but the message does
            // not name that leader. It led the term before the candidate's, so this server's own
            // vote stands for it only if it is from that term. No other lease is overridden.
            let own_vote = raft.server_metrics().pick(|now| now.vote);
            if own_vote.leader_id.term + 1 == request.vote.leader_id.term {
                request.leadership_transfer_from = Some(own_vote);
            }
            self.local.contact.record_handover();
        }
        let response = raft.vote(request).await;
        Ok(Response::new(vote_response(&response.or_unavailable()?)))
    }

    async fn transfer_leader(
        &self,
        request: Request<proto::TransferLeaderRequest>,
    ) -> Result<Response<proto::TransferLeaderResponse>, Status> {
        let (RunningRaftEngine { raft, .. }, from) = self.engine(&request)?;
        let message = request.into_inner();
        let leader = wire::vote_from(message.from_leader)?;
        check_vote(raft, from, &leader)?;
        let last = message.last_log_id.map(wire::log_id_from);
        let request = TransferLeaderRequest::new(leader, message.to, last);
        if message.to == self.local.registry.id() {
            // This server is the chosen successor, and would be elected in the next term.
            self.local.contact.record_offer(leader.leader_id.term + 1);
        }
        self.local.contact.record_handover();
        let response = raft
            .handle_transfer_leader(request)
            .await
            .or_unavailable()?;
        let vote = raft.metrics().pick(|now| now.vote);
        Ok(Response::new(proto::TransferLeaderResponse {
            accepted: response.is_ok(),
            vote: Some(wire::vote_message(&vote)),
        }))
    }

    async fn install_snapshot(
        &self,
        request: Request<Streaming<proto::SnapshotPart>>,
    ) -> Result<Response<proto::SnapshotResponse>, Status> {
        let (running, from) = self.engine(&request)?;
        let raft = running.raft.clone();
        let divergence = running.divergence.clone();
        let check = move |vote: &RaftVote, snapshot: &RaftSnapshot| {
            check_vote(&raft, from, vote)?;
            divergence.check_snapshot(snapshot)
        };
        let parts = request.into_inner();
        let response = receive_snapshot::receive(running, check, self.local.supports, parts).await;
        if let Err(status) = &response {
            warn!(
                event = "snapshot_failed",
                "receiving a snapshot failed: {}",
                status.message()
            );
        }
        let vote = wire::vote_message(&response?.vote);
        Ok(Response::new(proto::SnapshotResponse { vote: Some(vote) }))
    }

    type FetchSnapshotStream =
        Pin<Box<dyn Stream<Item = Result<proto::SnapshotPart, Status>> + Send>>;

    async fn fetch_snapshot(
        &self,
        request: Request<proto::FetchSnapshotRequest>,
    ) -> Result<Response<Self::FetchSnapshotStream>, Status> {
        let (running, _) = self.engine(&request)?;
        let parts = snapshot_for(running, caller_name(&request)).await?;
        Ok(Response::new(parts.map(Ok).boxed()))
    }

    async fn row_sum(
        &self,
        request: Request<proto::RowSumRequest>,
    ) -> Result<Response<proto::RowSumResponse>, Status> {
        let (running, _) = self.engine(&request)?;
        let index = request.into_inner().index;
        let answer = compare_sums::answer(&running.raft, &running.store, index).await?;
        Ok(Response::new(answer))
    }

    async fn clock(
        &self,
        request: Request<proto::ClockRequest>,
    ) -> Result<Response<proto::ClockResponse>, Status> {
        self.engine(&request)?;
        let Time(time_ms) = self.local.clock.now();
        Ok(Response::new(proto::ClockResponse { time_ms }))
    }

    async fn room(
        &self,
        request: Request<proto::RoomRequest>,
    ) -> Result<Response<proto::RoomResponse>, Status> {
        self.engine(&request)?;
        Ok(Response::new(self.local.disk_space.answer()))
    }

    async fn describe(
        &self,
        request: Request<proto::DescribeRequest>,
    ) -> Result<Response<proto::DescribeResponse>, Status> {
        let node = self.node_for(&request)?;
        Ok(Response::new(peer_status::answer(node).await?))
    }

    async fn store_secret(
        &self,
        request: Request<proto::StoreSecretRequest>,
    ) -> Result<Response<proto::StoreSecretResponse>, Status> {
        let node = self.node_for_secrets(&request)?;
        let answer = share_secrets::store(&node, request.into_inner());
        Ok(Response::new(answer.await?))
    }

    async fn fetch_secret(
        &self,
        request: Request<proto::FetchSecretRequest>,
    ) -> Result<Response<proto::FetchSecretResponse>, Status> {
        let node = self.node_for_secrets(&request)?;
        let answer = share_secrets::fetch(&node, &request.into_inner())?;
        Ok(Response::new(answer))
    }

    async fn propose(
        &self,
        request: Request<proto::ProposeRequest>,
    ) -> Result<Response<proto::ProposeResponse>, Status> {
        let node = self.node_for(&request)?;
        let now = self.local.clock.now();
        let answer = answer_followers::propose(&node, now, request.into_inner());
        Ok(Response::new(answer.await?))
    }

    async fn forward(
        &self,
        request: Request<proto::ForwardRequest>,
    ) -> Result<Response<proto::ForwardResponse>, Status> {
        let node = self.node_for(&request)?;
        let answer = forwarded_calls::answer(&node, request.into_inner()).await?;
        Ok(Response::new(answer))
    }

    async fn read_index(
        &self,
        request: Request<proto::ReadIndexRequest>,
    ) -> Result<Response<proto::ReadIndexResponse>, Status> {
        let node = self.node_for(&request)?;
        let from = introduction(request.metadata())?.from;
        answer_followers::read_index(&node, from, request.into_inner())
            .await
            .map(Response::new)
    }

    async fn read_lease(
        &self,
        request: Request<proto::ReadLeaseRequest>,
    ) -> Result<Response<proto::ReadLeaseResponse>, Status> {
        let node = self.node_for(&request)?;
        let caller = introduction(request.metadata())?;
        // The number of the caller's starts tells its processes apart. A lease belongs to one
        // process.
        let starts = caller.own.unwrap_or_default().starts;
        answer_followers::read_lease(&node, caller.from, starts, request.into_inner())
            .await
            .map(Response::new)
    }

    async fn return_lease(
        &self,
        request: Request<proto::ReturnLeaseRequest>,
    ) -> Result<Response<proto::ReturnLeaseResponse>, Status> {
        let node = self.node_for(&request)?;
        let caller = introduction(request.metadata())?;
        // `starts` identifies the process, so a late message does not end the next one's lease.
        let starts = caller.own.unwrap_or_default().starts;
        node.parts().leases.release(caller.from, starts);
        Ok(Response::new(proto::ReturnLeaseResponse {}))
    }

    async fn raise_floor(
        &self,
        request: Request<proto::RaiseFloorRequest>,
    ) -> Result<Response<proto::RaiseFloorResponse>, Status> {
        let node = self.node_for(&request)?;
        node.parts()
            .leases
            .raise_floor(Revision(request.into_inner().floor));
        Ok(Response::new(proto::RaiseFloorResponse {}))
    }

    async fn count_guess(
        &self,
        request: Request<proto::CountGuessRequest>,
    ) -> Result<Response<proto::CountGuessResponse>, Status> {
        let node = self.node_for(&request)?;
        let answer = answer_followers::count_guess(node, request.into_inner()).await?;
        Ok(Response::new(answer))
    }
}

/// Checks the Raft vote in a request from server `from`. A candidate or leader sends only its vote
/// for itself, so a vote for another server is an error. So is an implausibly high term.
fn check_vote(raft: &RaftEngine, from: u64, vote: &RaftVote) -> Result<(), Status> {
    let term = vote.leader_id.term;
    let candidate = vote.leader_id.voted_for;
    let own_term = raft.server_metrics().pick(|now| now.vote.leader_id.term);
    let why = if candidate != from {
        format!("server {from} sent the vote of server {candidate}")
    } else if term > own_term.saturating_add(TERMS_AHEAD_MAX) {
        format!("server {from} sent a vote of term {term}, but this server is in term {own_term}")
    } else {
        return Ok(());
    };
    warn!(event = "peer_refused", "rejected a message: {why}");
    Err(Status::invalid_argument(why))
}

/// Decodes an append request. Returns an error if one of its commands cannot be decoded, because
/// such a log entry would stop each server that applies it, at every start.
fn decode_append(
    message: proto::AppendRequest,
    supports: FeatureLevel,
) -> Result<RaftAppendRequest, Status> {
    let request = wire::append_from(message)?;
    for entry in &request.entries {
        if let EntryPayload::Normal(command) = &entry.payload
            && let Err(fault) = PartlyDecodedLogCommand::check(&command.0, supports)
        {
            let index = entry.log_id.index;
            error!(
                event = "entry_refused",
                index, "rejected log entry {index}: {fault}"
            );
            return Err(Status::invalid_argument(fault.to_string()));
        }
    }
    Ok(request)
}

/// Streams the whole directory state as a snapshot to a member that asks for it.
async fn snapshot_for(
    running: &RunningRaftEngine,
    certificate_name: Option<&str>,
) -> Result<impl Stream<Item = proto::SnapshotPart> + Send + use<>, Status> {
    let store = Arc::clone(&running.store);
    let reader = running.threads.run_in_pool(move || store.snapshot()).await;
    let reader = reader.flatten().or_internal()?;
    let meta = snapshot_metadata(reader.position()).or_internal()?;
    let is_member = |name: &str| {
        let mut members = meta.last_membership.membership().nodes();
        members.any(|(_, member)| member.server.name == name)
    };
    if certificate_name.is_some_and(|name| !is_member(name)) {
        return Err(Status::permission_denied(
            "only members may fetch the state",
        ));
    }
    let vote = running.raft.metrics().pick(|now| now.vote);
    let head = snapshot_head(&vote, &meta, &reader).or_internal()?;
    let progress = Arc::new(AtomicU64::new(0));
    let threads = Arc::clone(&running.threads);
    let parts = snapshot_parts(head, reader, threads, Arc::clone(&progress));
    // The stream ends early if the member stops reading it.
    Ok(parts.take_until(Box::pin(stalled(progress))))
}

/// Decodes a request for a vote or a pre-vote. `leadership_transfer` is left to the `vote` handler.
pub(crate) fn vote_request(message: proto::VoteRequest) -> Result<VoteRequest<TypeConfig>, Status> {
    let last = message.last_log_id.map(wire::log_id_from);
    Ok(VoteRequest::new(wire::vote_from(message.vote)?, last))
}

fn vote_response(response: &openraft::raft::VoteResponse<TypeConfig>) -> proto::VoteResponse {
    proto::VoteResponse {
        vote: Some(wire::vote_message(&response.vote)),
        vote_granted: response.vote_granted,
        last_log_id: response.last_log_id.as_ref().map(wire::log_id_message),
    }
}
