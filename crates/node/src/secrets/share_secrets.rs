//! Distribution of the cluster secrets. The server that creates a secret sends it to all members,
//! and a server that lacks the current one asks the others for it.
//!
//! A *cluster secret* is 32 random bytes that encrypt signing keys and TOTP seeds. It is never in
//! the log or the state, which name the current one only by its fingerprint.
//!
//! Like other small calls, these share the connection that is kept open for votes (`vote_client`).

use std::{sync::Arc, time::Duration};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use quorid_oidc::ClusterSecret;
use quorid_storage::Fault;
use tokio::time::timeout;
use tonic::Status;
use tracing::{info, warn};

use crate::{
    NodeParts, RaftNode, ServerUnavailable,
    peer::{peer_service::IntoGrpcStatus as _, wire::proto},
    secrets::ADVICE,
    types::{current_members, is_majority},
};

/// Time-out for another server's answer with a cluster secret. The server is asked again in the
/// next round.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(500);
/// Pause between two rounds in which a server asks all other members for the current cluster
/// secret.
const ROUND_PAUSE: Duration = Duration::from_secs(1);
/// Number of failed rounds of asking for the cluster secret after which the server logs a warning.
/// Earlier failures are normal while other members start.
const WARNING_ROUND: u64 = 5;

impl RaftNode {
    /// Returns the cluster secret with this fingerprint, if this server has it. Does not read the
    /// disk.
    #[must_use]
    pub fn secret(&self, fingerprint: [u8; 16]) -> Option<Arc<ClusterSecret>> {
        self.parts().secrets.get(fingerprint)
    }

    /// Like [`secret`](Self::secret), but also searches damaged files and asks the other members.
    pub async fn obtain_secret(
        &self,
        fingerprint: [u8; 16],
    ) -> Result<Option<Arc<ClusterSecret>>, Fault> {
        obtain(self.parts(), fingerprint).await
    }

    /// Stores a new cluster secret on the disks of this server and of a majority of the voters. The
    /// other members get it too, if they are reachable. Call this before a command names the secret
    /// in the directory's state.
    pub async fn share_secret(&self, secret: ClusterSecret) -> Result<(), ServerUnavailable> {
        let bytes = secret.expose().to_vec();
        self.parts().secrets.add(secret).await?;
        let members = current_members(self.raft());
        let members = members.membership();
        let peers = &self.parts().peers;
        let send_timeout = self.config().write_timeout;
        let others = members.nodes().filter(|(id, _)| **id != peers.this());
        let mut answers: FuturesUnordered<_> = others
            .map(|(id, member)| {
                let mut client = peers.vote_client(*id, &member.server);
                let secret = bytes.clone();
                let send = async move {
                    let request = proto::StoreSecretRequest { secret };
                    timeout(send_timeout, client.store_secret(request)).await
                };
                // Each transfer of the secret is a separate task, so that it continues after a
                // majority has answered and this function has returned.
                let sent = tokio::spawn(send);
                // The three results are those of the task, the time-out and the call.
                async { matches!(sent.await, Ok(Ok(Ok(_)))).then_some(*id) }
            })
            .collect();
        let mut holders = vec![peers.this()];
        while !is_majority(members, &holders) {
            match answers.next().await {
                Some(Some(id)) => holders.push(id),
                // This transfer has failed, but the others may still make a majority.
                Some(None) => {}
                None => return Err(ServerUnavailable::NoQuorum),
            }
        }
        Ok(())
    }
}

/// Answers another member that sends a cluster secret.
pub(crate) async fn store(
    node: &RaftNode,
    request: proto::StoreSecretRequest,
) -> Result<proto::StoreSecretResponse, Status> {
    let secret = secret_from(&request.secret)
        .ok_or_else(|| Status::invalid_argument("a cluster secret must be 32 bytes"))?;
    node.parts().secrets.add(secret).await.or_internal()?;
    Ok(proto::StoreSecretResponse {})
}

/// Answers another member that lacks a cluster secret. The answer is empty if this server does not
/// have it either.
pub(crate) fn fetch(
    node: &RaftNode,
    request: &proto::FetchSecretRequest,
) -> Result<proto::FetchSecretResponse, Status> {
    let fingerprint = request.fingerprint.as_slice().try_into();
    let fingerprint = fingerprint
        .map_err(|_| Status::invalid_argument("a cluster secret fingerprint must be 16 bytes"))?;
    let secret = node.secret(fingerprint);
    Ok(proto::FetchSecretResponse {
        secret: secret.map_or(Vec::new(), |secret| secret.expose().to_vec()),
    })
}

fn secret_from(bytes: &[u8]) -> Option<ClusterSecret> {
    bytes.try_into().ok().map(ClusterSecret::new)
}

/// Obtains the current cluster secret whenever this server lacks it.
pub(crate) async fn fetch_current(parts: Arc<NodeParts>) {
    let secrets = &parts.secrets;
    let mut current = secrets.current();
    let mut failed_rounds = 0;
    loop {
        let fingerprint = *current.borrow_and_update();
        let Some(missing) = fingerprint.filter(|fingerprint| secrets.get(*fingerprint).is_none())
        else {
            failed_rounds = 0;
            if current.changed().await.is_err() {
                return;
            }
            continue;
        };
        match obtain(&parts, missing).await {
            Ok(Some(_)) => continue,
            Ok(None) => {}
            // Storing the secret fails only with a disk error, which stops the server.
            Err(_) => return,
        }
        failed_rounds += 1;
        report_failed_round(&parts, missing, failed_rounds);
        match timeout(ROUND_PAUSE, current.changed()).await {
            // The state names another secret now.
            Ok(Ok(())) => failed_rounds = 0,
            Ok(Err(_closed)) => return,
            Err(_elapsed) => {}
        }
    }
}

/// Marks a secret as lost, so that the server can become ready without it: at once if there is no
/// other member to ask, and otherwise together with the warning. The rounds of asking continue.
fn report_failed_round(parts: &NodeParts, missing: [u8; 16], failed_rounds: u64) {
    let members = current_members(&parts.raft);
    let is_alone = members.nodes().all(|(id, _)| *id == parts.peers.this());
    if is_alone || failed_rounds == WARNING_ROUND {
        parts.secrets.mark_lost(missing);
    }
    if failed_rounds == WARNING_ROUND {
        warn!(
            event = "secret_missing",
            "this server lacks the cluster secret, and no reachable member has it, so single \
             sign-on is unavailable on this server; try: {ADVICE}"
        );
    }
}

/// Returns a cluster secret from memory, or else stores it from a damaged file or from another
/// member.
async fn obtain(
    parts: &NodeParts,
    fingerprint: [u8; 16],
) -> Result<Option<Arc<ClusterSecret>>, Fault> {
    let secrets = &parts.secrets;
    secrets.salvage(fingerprint).await?;
    if secrets.get(fingerprint).is_none()
        && let Some((from, secret)) = ask_others(parts, fingerprint).await
    {
        secrets.add(secret).await?;
        info!(
            event = "secret_fetched",
            from, "fetched the cluster secret from {from}"
        );
    }
    Ok(secrets.get(fingerprint))
}

/// Asks the other members for a cluster secret, one after the other. Returns it with the name of
/// the server that had it.
async fn ask_others(parts: &NodeParts, fingerprint: [u8; 16]) -> Option<(String, ClusterSecret)> {
    let peers = &parts.peers;
    let members = current_members(&parts.raft);
    let members = members.membership().nodes();
    for (id, member) in members.filter(|(id, _)| **id != peers.this()) {
        let mut client = peers.vote_client(*id, &member.server);
        let request = proto::FetchSecretRequest {
            fingerprint: fingerprint.to_vec(),
        };
        let Ok(Ok(answer)) = timeout(ANSWER_TIMEOUT, client.fetch_secret(request)).await else {
            continue;
        };
        let secret = secret_from(&answer.into_inner().secret);
        if let Some(secret) = secret.filter(|secret| secret.fingerprint() == fingerprint) {
            return Some((member.server.name.clone(), secret));
        }
    }
    None
}
