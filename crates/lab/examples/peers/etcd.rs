//! Client for etcd: the two gRPC calls of etcd's API version 3 that a load test with accounts
//! needs.
//!
//! An account has a key for each index that Quorid has of it. `name/<login name>` contains the
//! record. `id/<id>`, `mail/<address>` and `department/<department>/<id>` contain the username. A
//! transaction creates all keys if the first three, which are unique, do not exist.

use anyhow::Context as _;
use prost::Message;
use quorid_lab::{
    LabError,
    load::{BenchAccount, FailedLoadTestRequest, LoadTestClient, LoadTestThreads},
};
use tokio::runtime::Handle;
use tonic::{
    Request,
    client::Grpc,
    codegen::http::uri::PathAndQuery,
    transport::{Channel, Endpoint},
};
use tonic_prost::ProstCodec;
use uuid::Uuid;

use crate::EtcdOrLdapLoadTestArgs;

const NAMES: &str = "name/";
/// First etcd key after all keys that begin with `name/`.
const NAMES_END: &str = "name0";

/// Client of etcd for the load test, with its connection.
#[derive(Clone)]
pub(crate) struct EtcdClient {
    channel: Channel,
}

/// Opens the connections to etcd, each to the next server in turn, and distributes the test clients
/// over them. Returns each client with the thread that runs its connection.
pub(crate) async fn sessions(
    options: &EtcdOrLdapLoadTestArgs,
    threads: &LoadTestThreads,
) -> anyhow::Result<Vec<(EtcdClient, Handle)>> {
    let mut connections = Vec::new();
    for server in options
        .servers
        .iter()
        .cycle()
        .take(options.connections as usize)
    {
        let endpoint: Endpoint = format!("http://{server}").parse()?;
        let thread = threads.next();
        let connecting = async move { endpoint.tcp_nodelay(true).connect().await };
        let connected = thread.spawn(connecting).await?;
        let channel = connected.with_context(|| format!("cannot connect to {server}"))?;
        connections.push((EtcdClient { channel }, thread));
    }
    let sessions = connections.iter().cycle().take(options.clients as usize);
    Ok(sessions.cloned().collect())
}

/// Returns the usernames of accounts that etcd already contains.
pub(crate) async fn known_names(
    sessions: &[(EtcdClient, Handle)],
    names_max: usize,
) -> anyhow::Result<Vec<String>> {
    let (session, _) = sessions.first().context("no client")?;
    let request = EtcdRangeRequest {
        key: NAMES.into(),
        range_end: NAMES_END.into(),
        limit: i64::try_from(names_max)?,
        keys_only: true,
    };
    let found: EtcdRangeResponse = session.call("/etcdserverpb.KV/Range", request).await?;
    let names = found.kvs.into_iter().map(|pair| {
        let key = String::from_utf8(pair.key)?;
        Ok(key.trim_start_matches(NAMES).to_owned())
    });
    names.collect()
}

impl EtcdClient {
    async fn call<A, B>(&self, method: &'static str, request: A) -> Result<B, tonic::Status>
    where
        A: Message + Send + Sync + 'static,
        B: Message + Default + Send + Sync + 'static,
    {
        // The response with the list of all usernames exceeds the default size limit.
        let mut grpc = Grpc::new(self.channel.clone()).max_decoding_message_size(usize::MAX);
        let ready = grpc.ready().await;
        ready.map_err(|error| tonic::Status::unavailable(error.to_string()))?;
        let codec: ProstCodec<A, B> = ProstCodec::default();
        let path = PathAndQuery::from_static(method);
        Ok(grpc
            .unary(Request::new(request), path, codec)
            .await?
            .into_inner())
    }
}

impl LoadTestClient for EtcdClient {
    async fn create(&self, account: &BenchAccount) -> Result<(), FailedLoadTestRequest> {
        let id = Uuid::now_v7().to_string();
        let username = &account.login_name;
        let name_key = format!("{NAMES}{username}");
        let id_key = format!("id/{id}");
        let email_key = format!("mail/{}", account.mail);
        let department_key = format!("department/{}/{id}", account.department);
        let request = EtcdTransactionRequest {
            compare: vec![absent(&name_key), absent(&id_key), absent(&email_key)],
            success: vec![
                put(name_key, record(&id, account)),
                put(id_key, username.clone()),
                put(email_key, username.clone()),
                put(department_key, username.clone()),
            ],
        };
        let done: EtcdTransactionResponse = self
            .call("/etcdserverpb.KV/Txn", request)
            .await
            .map_err(failed)?;
        if done.succeeded {
            Ok(())
        } else {
            Err(wrong(format!("{username} already exists")))
        }
    }

    async fn lookup(&self, username: String) -> Result<(), FailedLoadTestRequest> {
        let request = EtcdRangeRequest {
            key: format!("{NAMES}{username}").into(),
            ..EtcdRangeRequest::default()
        };
        let found: EtcdRangeResponse = self
            .call("/etcdserverpb.KV/Range", request)
            .await
            .map_err(failed)?;
        if found.kvs.is_empty() {
            Err(wrong(format!("{username} does not exist")))
        } else {
            Ok(())
        }
    }
}

/// Encodes an account with what Quorid adds to it: its id, and when and by whom it was created and
/// changed.
fn record(id: &str, account: &BenchAccount) -> String {
    let now = "2026-01-01T00:00:00.000000Z";
    let client = "127.0.0.1:40000";
    let fields = [
        ("id", id),
        ("login_name", account.login_name.as_str()),
        ("real_name", account.real_name.as_str()),
        ("created", now),
        ("created_by", client),
        ("changed", now),
        ("changed_by", client),
    ];
    let fields = fields.into_iter().chain(account.attributes());
    fields
        .map(|(name, value)| format!("{name}={value}"))
        .collect::<Vec<_>>()
        .join("\n")
}

fn failed(status: tonic::Status) -> FailedLoadTestRequest {
    FailedLoadTestRequest {
        name: format!("{:?}", status.code()),
        error: Box::new(LabError::Fault(status.to_string())),
    }
}

fn wrong(what: String) -> FailedLoadTestRequest {
    FailedLoadTestRequest {
        name: "WRONG".to_owned(),
        error: Box::new(LabError::Fault(what)),
    }
}

/// Condition of an etcd transaction: the key does not exist.
fn absent(key: &str) -> EtcdKeyCondition {
    EtcdKeyCondition {
        key: key.into(),
        version: Some(0),
    }
}

fn put(key: String, value: String) -> EtcdTransactionOperation {
    EtcdTransactionOperation {
        put: Some(EtcdPutRequest {
            key: key.into(),
            value: value.into(),
        }),
    }
}

// Messages from etcd's `rpc.proto`, reduced to the fields that are used here.

#[derive(Clone, PartialEq, Message)]
struct EtcdRangeRequest {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    range_end: Vec<u8>,
    #[prost(int64, tag = "3")]
    limit: i64,
    #[prost(bool, tag = "8")]
    keys_only: bool,
}

#[derive(Clone, PartialEq, Message)]
struct EtcdRangeResponse {
    #[prost(message, repeated, tag = "2")]
    kvs: Vec<EtcdKeyValue>,
}

#[derive(Clone, PartialEq, Message)]
struct EtcdKeyValue {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "5")]
    value: Vec<u8>,
}

#[derive(Clone, PartialEq, Message)]
struct EtcdTransactionRequest {
    #[prost(message, repeated, tag = "1")]
    compare: Vec<EtcdKeyCondition>,
    #[prost(message, repeated, tag = "2")]
    success: Vec<EtcdTransactionOperation>,
}

/// Condition of an etcd transaction on the version of a key. The fields `result` and `target` are
/// left out, because EQUAL and VERSION are 0.
#[derive(Clone, PartialEq, Message)]
struct EtcdKeyCondition {
    #[prost(bytes = "vec", tag = "3")]
    key: Vec<u8>,
    #[prost(int64, optional, tag = "4")]
    version: Option<i64>,
}

#[derive(Clone, PartialEq, Message)]
struct EtcdTransactionOperation {
    #[prost(message, optional, tag = "2")]
    put: Option<EtcdPutRequest>,
}

#[derive(Clone, PartialEq, Message)]
struct EtcdPutRequest {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
}

#[derive(Clone, PartialEq, Message)]
struct EtcdTransactionResponse {
    #[prost(bool, tag = "2")]
    succeeded: bool,
}
