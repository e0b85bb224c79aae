//! Makes a server with an empty data directory a member of a cluster.
//!
//! The initial servers contact each other. When all of them answer, have no data and have the same
//! list, and no member of an existing cluster calls them, the first server of the list creates the
//! cluster id and enlists the others. Each of them writes its cluster id and server id to disk
//! before it answers. Only then does the first server start the log. After a crash in between, the
//! servers continue from what is on their disks.
//!
//! **Invariant:** an empty server that finds the cluster formed waits to be added, and gets a new
//! id. Under its old one it could undo votes and changes that it acknowledged.
//!
//! The *initial servers* are the list in the configuration. To *enlist* a server is to give it its
//! cluster id and server id. A cluster is *formed* once its log has begun.

use std::{collections::BTreeMap, time::Duration};

use quorid_directory::FeatureLevel;
use quorid_net::named_server::NamedServer;
use quorid_runtime::seams::RandomByteSource;
use quorid_storage::{IdentityFileClusterMember, ROW_FORMATS, ServerIdentity};
use tokio::time::{Instant, sleep, timeout};
use tonic::Status;
use tracing::{info, warn};

use super::{
    own_identity::{FormedCluster, IdentityStore},
    start_refusal::StartRefusal,
};
use crate::{
    ClusterNodeConfig,
    peer::{
        dialer::PeerDialer,
        network::PeerClientFactory,
        wire::{
            self,
            proto::{self, peer_client::PeerClient},
        },
    },
    types::RaftMember,
};

/// Pause between two attempts to reach all initial servers of a new cluster.
const ROUND_PAUSE: Duration = Duration::from_millis(100);

/// Time-out for one greeting message to an initial server. The server is asked again in the next
/// round.
const HELLO_TIMEOUT: Duration = Duration::from_secs(2);

/// Time for which the initial servers wait for calls from the members of an existing cluster. It
/// covers two of their greetings, which are the only calls that a learner makes.
const LISTEN_TIME: Duration = Duration::from_millis(2200);

/// Interval of the log lines that name the initial servers which do not answer yet.
const REPORT_INTERVAL: Duration = Duration::from_secs(5);

/// Identity of this server, and whether the server has to start the log of a new cluster.
pub(crate) struct Enlistment {
    pub(crate) identity: ServerIdentity,
    /// The initial members of a new cluster, if this server has to start the log with them;
    /// otherwise `None`.
    pub(crate) initial_members: Option<BTreeMap<u64, RaftMember>>,
}

impl Enlistment {
    /// The result for a server that does not have to start the log.
    fn member(identity: ServerIdentity) -> Self {
        Self {
            identity,
            initial_members: None,
        }
    }
}

/// Determines the cluster id and server id of this server. In a new cluster, waits until all
/// initial servers are ready.
pub(crate) async fn find_cluster(
    identity_store: &IdentityStore,
    config: &ClusterNodeConfig,
    dialer: &PeerDialer,
    entropy: &dyn RandomByteSource,
    log_is_empty: bool,
) -> Result<Enlistment, StartRefusal> {
    let known = identity_store.known().clone();
    if let Some(identity) = known {
        if identity.name != config.own.name {
            return Err(StartRefusal::OtherName {
                name: config.own.name.clone(),
                found: identity.name,
            });
        }
        StartRefusal::check_identity(&identity)?;
        // The first server resumes forming the cluster if it was stopped after it created the
        // cluster id, and before it started the log.
        let was_forming = !identity.formed && log_is_empty && !config.join && config.is_first();
        if was_forming {
            return enlist_others(identity_store, config, dialer, identity).await;
        }
        return Ok(Enlistment::member(identity));
    }
    if config.join {
        log_how_to_add(&config.own);
        return Ok(Enlistment::member(identity_store.enlisted().await));
    }
    let is_own = |server: &NamedServer| server.name == config.own.name;
    if !config.initial_servers.iter().any(is_own) {
        return Err(StartRefusal::NotListed {
            name: config.own.name.clone(),
            list: describe(&config.initial_servers),
        });
    }
    if config.others().next().is_none() && !config.form_alone {
        let name = config.own.name.clone();
        return Err(StartRefusal::Alone { name });
    }
    tokio::select! {
        // `biased`: being enlisted wins if both branches are ready. Once the first server has
        // enlisted this one, the others may report it as a known member, which the second branch
        // would mistake for lost data.
        biased;
        identity = identity_store.enlisted() => Ok(Enlistment::member(identity)),
        outcome = await_initial_servers(identity_store, config, dialer) => {
            if let Some(formed) = outcome? {
                log_formed(&config.own, &formed);
                identity_store.note_formed(formed);
            }
            // Only the first initial server forms a cluster, and only if none exists. Every other
            // server waits to be enlisted.
            if identity_store.has_found_formed() || !config.is_first() {
                return Ok(Enlistment::member(identity_store.enlisted().await));
            }
            let cluster_id = new_cluster_id(entropy);
            identity_store
                .enlist(&cluster_id, /* server_id */ 1)
                .map_err(|error| StartRefusal::Identity(error.to_string()))?;
            // This returns at once, because the server has just enlisted itself.
            let identity = identity_store.enlisted().await;
            enlist_others(identity_store, config, dialer, identity).await
        }
    }
}

fn log_how_to_add(own: &NamedServer) {
    info!(
        "waiting to be added to a cluster; run: quorid cluster add {0} --client-address {1} \
         --peer-address {2} (if {0} is a member that lost its data: quorid cluster replace {0})",
        own.name, own.client_address, own.peer_address
    );
}

fn log_formed(own: &NamedServer, formed: &FormedCluster) {
    let cluster_id = &formed.cluster_id;
    let name = &own.name;
    if let Some(server_id) = formed.former_id {
        warn!(
            event = "cluster_exists",
            "the data directory is empty, but this server ({name}) is already member {server_id} \
             of cluster {cluster_id}; waiting to be added with a new ID; check that the disk is \
             mounted, and if the data is lost, run: quorid cluster replace {name}"
        );
    } else {
        warn!(
            event = "cluster_exists",
            "cluster {cluster_id} already exists, and this server is not a member"
        );
        log_how_to_add(own);
    }
}

/// Refuses to start with a copy of another server's data directory while the original server runs.
/// If the configured peer address differs from the address that the cluster knows for this server
/// id, the original server would answer at the known address.
pub(crate) async fn check_address(
    config: &ClusterNodeConfig,
    identity: &ServerIdentity,
    peers: &PeerClientFactory,
) -> Result<(), StartRefusal> {
    let id = identity.server_id;
    let has_other_address = |member: &&IdentityFileClusterMember| {
        member.server_id == id && member.peer_address != config.own.peer_address
    };
    let Some(known) = identity.members.iter().find(has_other_address) else {
        return Ok(());
    };
    let server = NamedServer::from(known);
    let mut client = peers.client(id, &server);
    let hello = client.hello(hello_request(config, &server));
    let answer = match timeout(HELLO_TIMEOUT, hello).await {
        Ok(Ok(answer)) => answer.into_inner(),
        // No server answers at the address that the cluster knows, so this server has moved. An
        // admin has to change its address in the cluster.
        Ok(Err(_)) | Err(_) => return Ok(()),
    };
    let is_same_server = answer.server_id == id && answer.cluster_id == identity.cluster_id;
    // An answer from this process itself does not indicate a copy: the address that the cluster
    // knows and the configured address may both point to this server.
    // The mark is a random number that identifies one start of a server.
    if !is_same_server || answer.mark == peers.registry().mark() {
        return Ok(());
    }
    Err(StartRefusal::Copied {
        cluster_id: identity.cluster_id.clone(),
        name: identity.name.clone(),
        server_id: id,
        address: server.peer_address,
    })
}

/// Creates the UUID of a new cluster.
pub fn new_cluster_id(entropy: &dyn RandomByteSource) -> String {
    let mut random = [0; 16];
    entropy.fill(&mut random);
    let id = uuid::Builder::from_random_bytes(random);
    id.into_uuid().to_string()
}

/// Contacts all other initial servers until each one answers, has no data and has the same list of
/// initial servers, and then for a while longer. Returns early if one of them belongs to a cluster,
/// or if a member calls. That may be a server that was added after the initial ones.
///
/// Returns the existing cluster, or `None` if there is none and a new one may be formed.
async fn await_initial_servers(
    identity_store: &IdentityStore,
    config: &ClusterNodeConfig,
    dialer: &PeerDialer,
) -> Result<Option<FormedCluster>, StartRefusal> {
    let mut reported_at = None::<Instant>;
    // Time since which all other initial servers have been ready without interruption.
    let mut all_ready_since = None;
    loop {
        // The peer service sets this when a member of an existing cluster calls.
        if let Some(formed) = identity_store.formed() {
            return Ok(Some(formed.clone()));
        }
        let mut missing = Vec::new();
        // The first mismatch is returned only after the round, because it does not matter if a
        // later server turns out to be a member of an existing cluster.
        let mut refusal = None;
        for other in config.others() {
            match hello(config, dialer, other).await {
                Ok(answer) => match check(config, other, &answer) {
                    Ok(PeerState::Empty) => {}
                    Ok(PeerState::Pending(why)) => missing.push(format!("{} ({why})", other.name)),
                    Ok(PeerState::Member(formed)) => return Ok(Some(formed)),
                    Err(why) => refusal = refusal.or(Some(why)),
                },
                Err(status) => missing.push(format!(
                    "{} at {} ({})",
                    other.name,
                    other.peer_address,
                    status_text(&status)
                )),
            }
        }
        if let Some(refusal) = refusal {
            return Err(refusal);
        }
        if missing.is_empty() {
            let since = all_ready_since.get_or_insert_with(Instant::now);
            if config.is_test_server || since.elapsed() >= LISTEN_TIME {
                return Ok(identity_store.formed().cloned());
            }
        } else {
            all_ready_since = None;
            if reported_at.is_none_or(|at| at.elapsed() >= REPORT_INTERVAL) {
                info!("waiting for {}", missing.join(", "));
                reported_at = Some(Instant::now());
            }
        }
        sleep(ROUND_PAUSE).await;
    }
}

/// The state of another initial server, as an empty one sees it.
pub(crate) enum PeerState {
    /// Ready to form a cluster with this server.
    Empty,
    /// To be asked again, for this reason.
    Pending(&'static str),
    /// A member of a cluster that exists already.
    Member(FormedCluster),
}

/// Checks the answer of another initial server.
pub(crate) fn check(
    config: &ClusterNodeConfig,
    other: &NamedServer,
    answer: &proto::HelloResponse,
) -> Result<PeerState, StartRefusal> {
    let other = other.name.clone();
    let cluster_id = answer.cluster_id.clone();
    if !ROW_FORMATS.supports(answer.format_version) {
        return Err(StartRefusal::Format {
            other,
            theirs: answer.format_version,
            ours: ROW_FORMATS,
        });
    }
    if FeatureLevel(answer.level) < config.oldest_served() {
        return Err(StartRefusal::OlderPeer { other });
    }
    if answer.formed {
        // `asker_id` is this server's id in the other server's list of members. There and in
        // `leader_id`, 0 means none.
        let former_id = (answer.asker_id != 0).then_some(answer.asker_id);
        // A member that knows no leader may have just started, with an outdated list of members, so
        // it is asked again later.
        if former_id.is_none() && answer.leader_id == 0 {
            return Ok(PeerState::Pending(
                "it is a member of a cluster and is looking for the other members",
            ));
        }
        return Ok(PeerState::Member(FormedCluster {
            cluster_id,
            former_id,
        }));
    }
    // The other server is no member itself, but has learned that the cluster exists.
    if answer.found_formed {
        return Ok(PeerState::Pending(
            "it is waiting to be added to an existing cluster",
        ));
    }
    if answer.initial_servers != config.initial_messages() {
        let theirs = if answer.initial_servers.is_empty() {
            "none: it was started with --join".to_owned()
        } else {
            describe_messages(&answer.initial_servers)
        };
        let ours = describe(&config.initial_servers);
        return Err(StartRefusal::ListsDiffer {
            other,
            ours,
            theirs,
        });
    }
    // The cluster id is empty until a server is enlisted.
    if cluster_id.is_empty() {
        return Ok(PeerState::Empty);
    }
    // The other server has been enlisted, but its cluster is not formed. Only the first server
    // enlists others, so if that is this server, it has lost the identity of an earlier attempt.
    if config.is_first() {
        return Err(StartRefusal::HalfFormed { other, cluster_id });
    }
    Ok(PeerState::Pending(
        "the first server is about to form the cluster",
    ))
}

/// Tells all other initial servers their server ids, and returns them as the initial members of the
/// cluster.
async fn enlist_others(
    identity_store: &IdentityStore,
    config: &ClusterNodeConfig,
    dialer: &PeerDialer,
    identity: ServerIdentity,
) -> Result<Enlistment, StartRefusal> {
    debug_assert!(
        identity_store.known().is_some(),
        "the first server is enlisted itself"
    );
    let mut members = BTreeMap::new();
    for (id, server) in (1_u64..).zip(&config.initial_servers) {
        let level = if server.name == config.own.name {
            config.supports
        } else {
            enlist_with_retries(dialer, server, &identity.cluster_id, id).await?
        };
        let server = server.clone();
        members.insert(id, RaftMember { server, level });
    }
    Ok(Enlistment {
        identity,
        initial_members: Some(members),
    })
}

/// Repeats [`enlist`] until the other server accepts or refuses.
async fn enlist_with_retries(
    dialer: &PeerDialer,
    other: &NamedServer,
    cluster_id: &str,
    server_id: u64,
) -> Result<FeatureLevel, StartRefusal> {
    let mut reported_at = None::<Instant>;
    loop {
        let status = match enlist(dialer, other, cluster_id, server_id).await {
            Ok(level) => return Ok(level),
            Err(status) => status,
        };
        if status.code() == tonic::Code::FailedPrecondition {
            return Err(StartRefusal::NotEnlisted {
                other: other.name.clone(),
                cluster_id: cluster_id.to_owned(),
                why: status.message().to_owned(),
            });
        }
        if reported_at.is_none_or(|at| at.elapsed() >= REPORT_INTERVAL) {
            warn!(
                "failed to add {} to the cluster: {}; retrying",
                other.name,
                status_text(&status)
            );
            reported_at = Some(Instant::now());
        }
        sleep(ROUND_PAUSE).await;
    }
}

/// Tells a server without data its cluster id and server id. Returns the highest feature level that
/// the server supports.
pub(crate) async fn enlist(
    dialer: &PeerDialer,
    server: &NamedServer,
    cluster_id: &str,
    server_id: u64,
) -> Result<FeatureLevel, Status> {
    let mut client = PeerClient::new(dialer.channel(server));
    let request = proto::EnlistRequest {
        cluster_id: cluster_id.to_owned(),
        server_id,
        name: server.name.clone(),
    };
    let time_limit = HELLO_TIMEOUT.max(dialer.connects_within());
    match timeout(time_limit, client.enlist(request)).await {
        Ok(answer) => Ok(FeatureLevel(answer?.into_inner().level)),
        Err(_) => Err(Status::deadline_exceeded("no answer")),
    }
}

/// Sends a greeting message to another server. The answer has that server's identity, and what it
/// knows of this server.
pub(crate) async fn hello(
    config: &ClusterNodeConfig,
    dialer: &PeerDialer,
    other: &NamedServer,
) -> Result<proto::HelloResponse, Status> {
    let mut client = PeerClient::new(dialer.channel(other));
    let time_limit = HELLO_TIMEOUT.max(dialer.connects_within());
    match timeout(time_limit, client.hello(hello_request(config, other))).await {
        Ok(answer) => answer.map(tonic::Response::into_inner),
        Err(_) => Err(Status::deadline_exceeded("no answer")),
    }
}

/// The greeting message that this server sends to another server.
pub(crate) fn hello_request(
    config: &ClusterNodeConfig,
    other: &NamedServer,
) -> proto::HelloRequest {
    proto::HelloRequest {
        name: config.own.name.clone(),
        format_version: ROW_FORMATS.newest,
        initial_servers: config.initial_messages(),
        to: other.name.clone(),
    }
}

/// The message of a gRPC status with its causes, such as a TLS error.
pub(crate) fn status_text(status: &Status) -> String {
    let mut text = status.message().to_owned();
    let mut source = std::error::Error::source(status);
    while let Some(error) = source {
        let cause = error.to_string();
        if !text.contains(&cause) {
            text.push_str(": ");
            text.push_str(&cause);
        }
        source = error.source();
    }
    text
}

fn describe(servers: &[NamedServer]) -> String {
    let servers: Vec<String> = servers.iter().map(ToString::to_string).collect();
    servers.join(" ")
}

fn describe_messages(servers: &[proto::InitialServer]) -> String {
    let servers: Vec<_> = servers.iter().map(wire::initial_server_from).collect();
    describe(&servers)
}
