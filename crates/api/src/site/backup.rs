//! Calls that receive a backup: a stream of the whole directory at one revision.

use std::{fmt, sync::Arc, time::Duration};

use tokio::time::{self, Instant};
use tonic::Streaming;

use crate::{
    Client, Endpoint, Error, FailedTry, Read, Reason, Unavailable,
    proto::{BackupPart, BackupRequest, BackupSecret},
    transport::{
        failure::CallTryFailure,
        retries::{CallRoutingAndRetryPolicy, CallTargetServers, FailedCallTries},
        server::ServerConnectionPool,
    },
};

/// A backup that is being received from a server.
pub struct Backup {
    server: Arc<ServerConnectionPool>,
    parts: Streaming<BackupPart>,
    /// Time limit for each part. Pings detect a dead server earlier.
    part_timeout: Duration,
}

impl Client {
    /// Streams the whole directory as a backup, including password hashes. Only for admins. With
    /// [`Read::Linearizable`] the backup contains every change that was acknowledged before this
    /// call. A follower sends the backup if possible, so that the leader has less work.
    pub async fn backup(&self, read: Read) -> Result<Backup, Error> {
        self.request_backup(read, false).await
    }

    /// Streams the directory like [`backup`](Self::backup), with the cluster secret in the head if
    /// single sign-on is in use. The caller must encrypt such a backup. Fails with
    /// [`Reason::SecretMissing`] if no server has the secret.
    pub async fn backup_with_secret(&self, read: Read) -> Result<Backup, Error> {
        self.request_backup(read, true).await
    }

    async fn request_backup(&self, read: Read, with_cluster_secret: bool) -> Result<Backup, Error> {
        if read == Read::Linearizable {
            // Ask the leader for its settings only to learn the directory's current revision, which
            // the backup must include.
            self.settings().await?;
        }
        let min_revision = match read {
            Read::Linearizable | Read::Session => self.session_revision(),
            Read::AtLeast(revision) => revision,
            Read::Stale => 0,
        };
        let endpoints = self.backup_servers().await?;

        // Ask the servers in turn, in rounds. `trail` records the last failure at each of them.
        let begun = Instant::now();
        let mut trail = FailedCallTries::default();
        let mut secret_missing = None;
        let mut timeout = self.inner.attempt_timeout.min(self.deadline);
        for (turn, endpoint) in endpoints.iter().cycle().enumerate() {
            let round = turn / endpoints.len();
            if round > 0 {
                // A second round follows the first if the deadline allows it. More rounds follow
                // only while a server is reachable but too slow. A round that begins with such a
                // server on record doubles the time limit.
                let has_slow_server = secret_missing.is_none() && trail.has_silent_server();
                if has_slow_server && turn.is_multiple_of(endpoints.len()) {
                    timeout = timeout.saturating_mul(2);
                }
                timeout = timeout.min(self.deadline.saturating_sub(begun.elapsed()));
                if timeout.is_zero() || (!has_slow_server && round >= 2) {
                    break;
                }
            }
            let server = self.inner.caller.finder.server_at(endpoint);
            let plan = CallRoutingAndRetryPolicy {
                attempt_timeout: timeout,
                deadline: timeout,
                ..self.plan(CallTargetServers::One(server.clone()), false)
            };
            let request = BackupRequest {
                min_revision,
                with_cluster_secret,
            };
            match self.call_with_trail(&plan, request, &mut trail).await {
                Ok(parts) => {
                    let part_timeout = self.deadline.max(self.inner.attempt_timeout);
                    return Ok(Backup {
                        server,
                        parts,
                        part_timeout,
                    });
                }
                // Ask the next server.
                Err(Error::Unavailable(_) | Error::Tls(_)) => {}
                // This server may be cut off from one that has the secret, so ask the others before
                // reporting the error.
                Err(Error::Rejected(refused)) if refused.reason == Reason::SecretMissing => {
                    secret_missing = Some(Error::Rejected(refused));
                }
                Err(refused @ (Error::Rejected(_) | Error::InvalidServer(_))) => {
                    return Err(refused);
                }
            }
        }
        Err(secret_missing.unwrap_or_else(|| trail.error(begun, &self.inner.caller.finder)))
    }

    /// Lists the servers to ask for a backup, each only once: the followers, the leader, and then
    /// any other known server. Invalid addresses are skipped.
    async fn backup_servers(&self) -> Result<Vec<Endpoint>, Error> {
        if let Some(servers) = self.inner.caller.finder.allowed_servers() {
            let endpoints = servers.iter().map(|server| server.endpoint.clone());
            return Ok(endpoints.collect());
        }
        let view = self.cluster().await?;
        let mut servers: Vec<_> = view.servers.iter().collect();
        servers.sort_by_key(|server| server.id == view.leader_id);
        let members = servers.iter().map(|server| server.client_address.as_str());
        let known_servers = self.known_servers();
        let addresses = members.chain(known_servers.iter().map(String::as_str));
        let mut endpoints: Vec<Endpoint> = Vec::new();
        for endpoint in addresses.flat_map(str::parse) {
            if !endpoints.contains(&endpoint) {
                endpoints.push(endpoint);
            }
        }
        Ok(endpoints)
    }
}

impl Backup {
    /// Address of the server that sends the backup, `host:port`.
    #[must_use]
    pub fn server(&self) -> String {
        self.server.endpoint.to_string()
    }

    /// Returns the next message of the backup: the head, then rows, then the tail; `None` after the
    /// end. A backup that ends without a tail is incomplete.
    pub async fn next(&mut self) -> Result<Option<BackupPart>, Error> {
        let begun = Instant::now();
        let failure = match time::timeout(self.part_timeout, self.parts.message()).await {
            Ok(Ok(part)) => return Ok(part),
            Ok(Err(status)) => CallTryFailure::from(status),
            // `true`: the request was sent, so the server counts as silent, not as unreachable.
            Err(_) => CallTryFailure::timed_out(true),
        };
        Err(match failure {
            CallTryFailure::Final(refused)
            | CallTryFailure::Busy(refused, _)
            | CallTryFailure::NotLeader(refused) => refused.into(),
            CallTryFailure::Undecided(lost) => Error::Unavailable(Unavailable {
                obstacle: lost.obstacle,
                tries: vec![FailedTry {
                    server: self.server(),
                    problem: lost.problem,
                }],
                waited: begun.elapsed(),
                outcome_unknown: false,
            }),
        })
    }
}

/// The `Debug` output does not contain the cluster secret.
impl fmt::Debug for BackupSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("BackupSecret(..)")
    }
}
