//! Clients of a test cluster, and requests to its servers.

use std::{collections::HashMap, io, sync::Arc, time::Duration};

use futures_util::{
    StreamExt as _, TryStreamExt as _,
    future::{BoxFuture, join_all},
    stream,
};
use quorid_api::{
    Account, BoxedIo, Client, ClientConfig, ClientTlsFiles, Connector, Endpoint, Read,
    ServerStatus, SettingChange, TcpConnector, tls,
};
use quorid_net::certs::CertPaths;

use super::{ConditionWait, Placement, Testbed, TestbedError, TestbedResult, server::ServerInfo};

/// Time limit for one request to one server, after which the testbed may repeat the request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Digests of the directory's state on several servers at one revision.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StateDigests {
    /// Revision of the directory at which the digests were computed.
    pub revision: u64,
    /// Index of each server, with the SHA-256 of its copy of the directory in hexadecimal.
    pub digests: Vec<(usize, String)>,
}

impl StateDigests {
    /// Whether all servers have the same digest. False if there are no digests.
    pub fn equal(&self) -> bool {
        let first = self.digests.first().map(|(_, digest)| digest.as_str());
        let first = first.filter(|digest| !digest.is_empty());
        first.is_some_and(|first| self.digests.iter().all(|(_, digest)| digest == first))
    }
}

/// Client connector that uses the addresses at which this machine can reach the servers. Optionally
/// refuses connections to all but one server.
struct TestbedClientConnector {
    /// Address at which this machine reaches each server, by the server's configured address for
    /// clients.
    endpoints: HashMap<String, Endpoint>,
    /// Whether connections to servers that are not in `endpoints` are refused.
    is_exclusive: bool,
}

impl TestbedClientConnector {
    fn new<'a>(nodes: impl Iterator<Item = &'a ServerInfo>) -> TestbedResult<Self> {
        let pair = |node: &ServerInfo| {
            let reach = node.reach.as_ref().unwrap_or(&node.server.client_address);
            Ok::<_, TestbedError>((
                node.server.client_address.clone(),
                reach.parse().map_err(quorid_api::Error::from)?,
            ))
        };
        Ok(Self {
            endpoints: nodes.map(pair).collect::<Result<_, _>>()?,
            is_exclusive: false,
        })
    }
}

impl Connector for TestbedClientConnector {
    fn connect<'a>(&'a self, server: &'a Endpoint) -> BoxFuture<'a, io::Result<BoxedIo>> {
        match self.endpoints.get(server.as_str()) {
            Some(reach) => TcpConnector.connect(reach),
            None if !self.is_exclusive => TcpConnector.connect(server),
            None => Box::pin(async {
                Err(io::Error::other(
                    "this client may connect to one server only",
                ))
            }),
        }
    }
}

/// Configuration of a client that knows the addresses of all servers.
pub(super) fn config(
    placement: &Placement,
    certificate: Option<CertPaths>,
) -> TestbedResult<ClientConfig> {
    let (cert, key) = certificate
        .map(|certificate| (certificate.certificate, certificate.key))
        .unzip();
    let ca = placement.authority();
    let tls = tls::load(&ClientTlsFiles { ca, cert, key }).map_err(quorid_api::Error::from)?;
    let nodes = placement.nodes();
    let addresses = nodes.iter().map(|node| &node.server.client_address);
    let mut config = ClientConfig::new(addresses).with_tls(tls);
    if nodes.iter().any(|node| node.reach.is_some()) {
        config.connector = Some(Arc::new(TestbedClientConnector::new(nodes.iter())?));
    }
    Ok(config)
}

impl Testbed {
    /// Configuration for unauthenticated clients, with the addresses of all servers and the
    /// certificate of the cluster's CA.
    pub fn client_config(&self) -> TestbedResult<ClientConfig> {
        config(&self.placement, None)
    }

    /// Configuration for clients with an admin's certificate.
    pub fn admin_config(&self) -> TestbedResult<ClientConfig> {
        config(&self.placement, Some(self.admin_files()))
    }

    /// Creates an unauthenticated client of the cluster.
    pub fn client(&self) -> TestbedResult<Client> {
        Ok(Client::new(self.client_config()?)?)
    }

    /// Creates a client of the cluster that authenticates with an admin's certificate.
    pub fn admin(&self) -> TestbedResult<Client> {
        Ok(Client::new(self.admin_config()?)?)
    }

    /// Turns off the retention of deleted accounts and of released usernames, so that clients can
    /// use the same names again at once.
    pub async fn disable_retention(&self, time_limit: Duration) -> TestbedResult {
        let no_retention = ["tombstones", "reserved_names"].map(|name| SettingChange {
            name: name.to_owned(),
            value: Some(0),
        });
        let admin = self.admin()?.with_deadline(time_limit);
        admin.change_settings(no_retention.to_vec(), None).await?;
        Ok(())
    }

    /// Creates a client that authenticates with an admin's certificate and connects only to this
    /// server.
    pub fn admin_at(&self, server: usize) -> TestbedResult<Client> {
        let config = self.reaching_only(server, self.admin_config()?)?;
        Ok(Client::new(config)?)
    }

    /// Changes a client configuration so that the client connects only to this server.
    pub fn reaching_only(
        &self,
        server: usize,
        mut config: ClientConfig,
    ) -> TestbedResult<ClientConfig> {
        config.servers = vec![self.client_address(server).to_owned()];
        config.connector = Some(Arc::new(TestbedClientConnector {
            is_exclusive: true,
            ..TestbedClientConnector::new(std::iter::once(self.node(server)))?
        }));
        Ok(config)
    }

    /// Returns the status of a server.
    pub async fn status(&self, server: usize) -> TestbedResult<ServerStatus> {
        self.request_status(server, /* digest */ false, 0, REQUEST_TIMEOUT)
            .await
    }

    /// Returns the status of each reachable server that answers.
    pub async fn statuses(&self) -> Vec<(usize, ServerStatus)> {
        let try_status = |server| async move { Some((server, self.status(server).await.ok()?)) };
        let answers = join_all(self.reachable().map(try_status)).await;
        answers.into_iter().flatten().collect()
    }

    /// Waits until a server has applied a revision of the directory, and returns the server's
    /// status.
    pub async fn wait_applied(
        &self,
        server: usize,
        revision: u64,
        time_limit: Duration,
    ) -> TestbedResult<ServerStatus> {
        let condition = format!("{} at revision {revision}", self.name(server));
        let wait = ConditionWait::begin(condition, time_limit);
        loop {
            let time_left = wait.time_left().min(REQUEST_TIMEOUT);
            let last_state = match self
                .request_status(server, /* digest */ false, revision, time_left)
                .await
            {
                Ok(status) if status.applied_index >= revision => return Ok(status),
                Ok(status) => format!("it has {}", status.applied_index),
                Err(error) => error.to_string(),
            };
            wait.pause(last_state).await?;
        }
    }

    /// Returns the digests of all reachable servers at the same revision. The requests are repeated
    /// until the servers answer for the same revision, which takes longer while clients write.
    pub async fn digests(&self, time_limit: Duration) -> TestbedResult<StateDigests> {
        let wait = ConditionWait::begin("digests of all servers at one revision", time_limit);
        // Each round asks all servers for the highest revision that the previous round has seen.
        let mut revision = 0;
        loop {
            let time_left = wait.time_left();
            let responses = self.reachable().map(|server| async move {
                let status = self
                    .request_status(server, /* digest */ true, revision, time_left)
                    .await?;
                Ok::<_, TestbedError>((server, status))
            });
            let responses: Result<Vec<_>, _> = stream::iter(responses)
                .buffered(self.len())
                .try_collect()
                .await;
            let last_state = match responses {
                Ok(answers) => {
                    let applied = |(_, status): &(usize, ServerStatus)| status.applied_index;
                    let lowest = answers.iter().map(applied).min().unwrap_or(0);
                    revision = answers.iter().map(applied).max().unwrap_or(0);
                    if lowest == revision {
                        let digest =
                            |(server, status): (usize, ServerStatus)| (server, status.digest);
                        let digests = answers.into_iter().map(digest).collect();
                        return Ok(StateDigests { revision, digests });
                    }
                    format!("answers for revisions from {lowest} to {revision}")
                }
                Err(error) => error.to_string(),
            };
            wait.pause(last_state).await?;
        }
    }

    /// Whether all reachable servers have the same copy of the directory.
    pub async fn digests_equal(&self, time_limit: Duration) -> TestbedResult<bool> {
        Ok(self.digests(time_limit).await?.equal())
    }

    /// Reads all accounts from one server, which must have applied this revision of the directory.
    pub async fn accounts_of(&self, server: usize, revision: u64) -> TestbedResult<Vec<Account>> {
        let client = self.admin_at(server)?;
        Ok(client
            .accounts(Read::AtLeast(revision))
            .try_collect()
            .await?)
    }

    /// Requests a server's status once it has applied `revision`; 0 does not wait. If `digest` is
    /// true, the status includes the digest of the server's state.
    async fn request_status(
        &self,
        server: usize,
        digest: bool,
        revision: u64,
        time_limit: Duration,
    ) -> TestbedResult<ServerStatus> {
        let client = self.admin.with_deadline(time_limit);
        let address = self.client_address(server);
        Ok(client.server_status(address, digest, revision).await?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn digests(of: &[&str]) -> StateDigests {
        let of = of.iter().map(|digest| (*digest).to_owned());
        StateDigests {
            revision: 7,
            digests: of.enumerate().collect(),
        }
    }

    #[test]
    fn digests_are_equal_only_if_all_exist_and_are_the_same() {
        assert!(digests(&["a", "a", "a"]).equal());
        assert!(!digests(&["a", "b", "a"]).equal());
        assert!(!digests(&["", ""]).equal());
        assert!(!digests(&[]).equal());
    }
}
