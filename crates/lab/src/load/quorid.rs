//! Load tests of a Quorid cluster.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorid_api::{AccountName, Client, Code, Error, NewAccount, Read};
use tokio::runtime::Handle;

use super::{
    BenchAccount, FailedLoadTestRequest, LoadTestClient, LoadTestOptions, LoadTestRequestKind,
    LoadTestThreads, PreparedLoadTest,
};
use crate::error::LabResult;

/// Parameters of the lookups in a load test.
#[derive(Clone, Copy, Debug)]
pub struct LoadTestLookupOptions {
    /// Read consistency of the lookups in a load test.
    pub read: Read,
    /// Maximum number of existing accounts that a load test reads. Its lookups choose from these
    /// accounts.
    pub names_max: usize,
    /// Function that returns the name under which an error is counted.
    pub name_error: fn(&Error) -> String,
}

/// Number of connections that are opened at the same time. A server limits this number, and clients
/// above the limit have to retry.
const CONCURRENT_CONNECTS: usize = 256;

/// Network connections to a cluster. The clients of a load test share them, and each connection
/// runs on one thread.
pub struct LoadTestConnections {
    clients: Vec<(Client, Handle)>,
    threads: LoadTestThreads,
    /// Set once the cluster has denied an account with attributes and accepted it without them.
    names_only: Arc<AtomicBool>,
}

impl LoadTestConnections {
    /// Assigns the connection of each client to a thread. The clients must not share connections or
    /// have made a request before.
    pub fn new(clients: Vec<Client>) -> LabResult<Self> {
        let threads = LoadTestThreads::start(clients.len())?;
        let clients = clients.into_iter().map(|client| (client, threads.next()));
        Ok(Self {
            clients: clients.collect(),
            threads,
            names_only: Arc::default(),
        })
    }

    /// Whether a load test has created accounts without attributes, because its clients may not set
    /// them.
    pub fn created_names_only(&self) -> bool {
        self.names_only.load(Ordering::Relaxed)
    }

    /// Opens the connections to the cluster and finds the leader before the measurement begins.
    pub(crate) async fn open(&self) -> LabResult {
        let opening = self.clients.iter().map(|(client, thread)| {
            let client = client.clone();
            thread.spawn(async move { client.cluster().await })
        });
        let mut opening = stream::iter(opening).buffer_unordered(CONCURRENT_CONNECTS);
        while let Some(opened) = opening.next().await {
            opened??;
        }
        Ok(())
    }

    /// Creates new client sessions and distributes them over the connections. Returns each with the
    /// thread of its connection.
    pub(crate) fn sessions(&self, count: u32) -> Vec<(Client, Handle)> {
        let connections = self.clients.iter().cycle().take(count as usize);
        let sessions =
            connections.map(|(client, thread)| (client.with_new_session(), thread.clone()));
        sessions.collect()
    }
}

/// A client of a load test that sends its requests to a Quorid cluster, in its own session.
pub struct QuoridLoadTestClient {
    client: Client,
    lookups: LoadTestLookupOptions,
    /// Whether the cluster permits only accounts without attributes. All clients of a load test
    /// share it.
    names_only: Arc<AtomicBool>,
}

impl PreparedLoadTest<QuoridLoadTestClient> {
    /// Opens the connections to the cluster, and lists the accounts from which lookups choose.
    /// `lister` is the client that lists them.
    pub async fn prepare(
        options: LoadTestOptions,
        lookups: LoadTestLookupOptions,
        lister: &Client,
        connections: &LoadTestConnections,
    ) -> LabResult<Self> {
        connections.open().await?;
        let sessions = connections.sessions(options.clients).into_iter();
        let sessions = sessions.map(|(client, thread)| {
            if let Read::AtLeast(revision) = lookups.read {
                client.raise_session_revision(revision);
            }
            let session = QuoridLoadTestClient {
                client,
                lookups,
                names_only: Arc::clone(&connections.names_only),
            };
            (session, thread)
        });
        let usernames = match options.kind {
            LoadTestRequestKind::Create => Vec::new(),
            LoadTestRequestKind::Lookup | LoadTestRequestKind::Mixed => {
                known_names(lister, lookups.names_max).await?
            }
        };
        let threads = connections.threads.clone();
        Self::new(options, sessions.collect(), threads, usernames)
    }
}

impl LoadTestClient for QuoridLoadTestClient {
    async fn create(&self, account: &BenchAccount) -> Result<(), FailedLoadTestRequest> {
        if !self.names_only.load(Ordering::Relaxed) {
            match self.client.create_account(account.to_request()).await {
                // A directory with open access lets anyone create accounts, but only user managers
                // can set email addresses, so retry without attributes.
                Err(Error::Rejected(rejected)) if rejected.code == Code::PermissionDenied => {}
                created => return self.to_load_test_result(created),
            }
        }
        let new = NewAccount {
            attributes: Vec::new(),
            ..account.to_request()
        };
        let created = self.client.create_account(new).await;
        if created.is_ok() {
            self.names_only.store(true, Ordering::Relaxed);
        }
        self.to_load_test_result(created)
    }

    async fn lookup(&self, username: String) -> Result<(), FailedLoadTestRequest> {
        let name = AccountName::Login(username);
        let found = self.client.get_account(&name, self.lookups.read).await;
        self.to_load_test_result(found)
    }
}

impl QuoridLoadTestClient {
    fn to_load_test_result<T>(
        &self,
        result: Result<T, Error>,
    ) -> Result<(), FailedLoadTestRequest> {
        result.map(drop).map_err(|error| FailedLoadTestRequest {
            name: (self.lookups.name_error)(&error),
            error: Box::new(error.into()),
        })
    }
}

/// Lists the usernames of existing accounts, in the order of their ids.
pub(crate) async fn known_names(client: &Client, names_max: usize) -> LabResult<Vec<String>> {
    let accounts = client.accounts(Read::Stale).take(names_max);
    Ok(accounts
        .map_ok(|account| account.login_name)
        .try_collect()
        .await?)
}
