//! A running server: starts its parts, opens its ports, and stops them in order.

use std::{
    pin::pin,
    sync::{Arc, OnceLock, Weak},
    time::Duration,
};

use anyhow::Context as _;
use quorid_directory::Revision;
use quorid_frontend::{
    Frontend, StatusCache, backups::BackupPlaces, certificates::Entrance, metrics::Metrics,
    transfers::TransferSlots,
};
use quorid_net::{
    ports::{
        self, ConnectionSlotPool, LargeResponseLimit, ListeningPortConfig, PortProtocolConfig,
        ShutdownPhase,
    },
    tls::{ServerTls, acme::ChallengeLookup},
};
use quorid_node::{ClusterNodeConfig, ObservedCluster, RaftNode, StartingClusterNode, peer_port};
use quorid_outbound::{
    email::{self, Mailer, invitations::InvitationSender},
    logout_notices::BackchannelLogoutSender,
    provisioning::Dispatcher,
};
use quorid_passwords::HashPool;
use quorid_runtime::{
    audit::{AuditLine, AuditLineQueue},
    egress::Egress,
    http_client::{self, Proxy},
    seams::{CallerThreadExecutor, Seams},
    traces::RequestTracer,
};
use quorid_service::DirectoryService;
use quorid_storage::{Fault, LogOptions, StateStoreOptions};
use quorid_web::Web;
use tokio::{
    sync::watch,
    task::JoinHandle,
    time::{Instant, sleep, timeout},
};
use tracing::{info, warn};

use super::{
    backups::ScheduledBackups,
    client_ports::{ClientPortOpener, bind},
    events::EventReplication,
    public_ports::PublicPortTask,
    renewal,
};
use crate::{
    config::ValidatedServerConfig,
    routes::{self, LateRouter},
};

/// Time that open client connections get during a server's shutdown to end by themselves.
const CLOSING_TIMEOUT: Duration = Duration::from_secs(1);
/// Additional time for those connections to receive the errors of requests that were still running.
const FAILING_TIMEOUT: Duration = Duration::from_millis(200);
/// Time-out for committing a write. After that, the client is told that the outcome is unknown, and
/// may retry.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);
/// Interval at which servers compare checksums of their states. Each comparison needs one message.
const COMPARE_INTERVAL: Duration = Duration::from_secs(10);
/// The connection limit of the port for other servers is the limit for clients divided by this
/// number.
const PEERS_SHARE: usize = 8;

/// A running server: a member of its cluster with open ports.
pub struct RunningServer {
    config: ValidatedServerConfig,
    node: RaftNode,
    service: Arc<DirectoryService>,
    phase: watch::Sender<ShutdownPhase>,
    /// Task that serves the client port.
    clients: JoinHandle<()>,
    /// Tasks that serve the LDAP ports, the port for reverse proxies, and the ports for ACME.
    other_ports: Vec<JoinHandle<()>>,
    /// Task that serves the port for other servers.
    peers: JoinHandle<()>,
    /// The peer port closes last, because running requests need the other servers.
    peer_phase: watch::Sender<ShutdownPhase>,
    backups: ScheduledBackups,
    events: EventReplication,
    provisioning: JoinHandle<()>,
    renewal: JoinHandle<()>,
    notifications: JoinHandle<()>,
    sources: JoinHandle<()>,
    audit: Option<Arc<AuditLineQueue>>,
}

impl RunningServer {
    /// Starts a server: opens its ports, calls `on_listening`, joins or forms the cluster, and
    /// starts to serve clients. Waits for the other servers without a time limit.
    pub async fn start(
        config: ValidatedServerConfig,
        tls: &ServerTls,
        seams: Seams,
        on_listening: impl FnOnce(),
    ) -> anyhow::Result<Self> {
        let (client_listener, client_port) =
            bind(&*seams.network, "client_listen", &config.client_listen).await?;
        let (peer_listener, peer_port) =
            bind(&*seams.network, "peer_listen", &config.peer_listen).await?;

        let starting = StartingClusterNode::new(
            node_config(&config),
            seams.clone(),
            tls.client_config_peers(),
        )?;
        let metrics = Arc::new(Metrics::new());
        let apps_tls = tls.client_config_apps(seams.public_authorities.clone())?;
        let egress = Arc::new(Egress::new(Arc::clone(&seams.network)));
        let source_client = quorid_admin::sources::Client::new(
            Arc::<Egress>::clone(&egress),
            &seams.public_authorities,
        );
        let http_client = http_client::Client::new(Arc::<Egress>::clone(&egress), Some(apps_tls))
            .with_proxy(config.outgoing_proxy.clone());
        if let Some(Proxy { address, .. }) = &config.outgoing_proxy {
            info!(event = "outgoing_proxy", proxy = %address, "outgoing requests go through the \
                proxy {address}");
        }
        let traces = config.traces.clone().map(|settings| {
            RequestTracer::start(
                settings,
                &config.own.name,
                &seams,
                http_client.clone(),
                metrics.traces_lost.clone(),
            )
        });
        let Seams {
            disk,
            clock,
            entropy,
            network,
            threads,
            ..
        } = seams;

        let expiry = tls.expiry(Arc::clone(&clock), config.certificate_warning_days);
        let audit = match &config.audit_log {
            Some(destination) => {
                let audit = AuditLineQueue::start(
                    destination,
                    config.audit_log_bytes,
                    &config.own.name,
                    Arc::clone(&clock),
                    Arc::clone(&metrics.audit),
                );
                let audit = audit
                    .with_context(|| format!("cannot write the audit log to {destination}"))?;
                audit.add(AuditLine::of_server("start"));
                Some(Arc::new(audit))
            }
            None => None,
        };
        let mailer = Mailer::new(
            config.mail.as_ref(),
            config.language,
            http_client.clone(),
            Arc::clone(&clock),
            Arc::clone(&entropy),
        );
        let mailer = Arc::new(mailer.context("cannot send email")?);

        // Serve the peer port and the client port before the node starts: it needs the peer port to
        // join, and clients are told that the server is starting.
        let (phase, phase_receiver) = watch::channel(ShutdownPhase::Serving);
        let client_router = LateRouter::default();
        let connections_max = usize::try_from(config.connections_max)?;
        let peer_config = ListeningPortConfig {
            challenges: None,
            name: "peer",
            listener: peer_listener,
            tls: tls.server_config_peers(),
            revoked: tls.revoked().clone(),
            protocol: peer_port::protocol(&starting.peer_service()),
            threads: Arc::new(CallerThreadExecutor),
            until: ShutdownPhase::Closing,
            slots: Arc::new(ConnectionSlotPool::new(
                connections_max.div_ceil(PEERS_SHARE),
            )),
            balancers: Vec::new(),
            connections: None,
            refused: None,
        };
        let (peer_phase, peer_phase_receiver) = watch::channel(ShutdownPhase::Serving);
        let peers = tokio::spawn(ports::serve(peer_config, peer_phase_receiver));
        // ACME challenges are answered by the service, which is put here once it has started.
        let challenge_service = Arc::new(OnceLock::new());
        let challenges = challenge_lookup(Arc::clone(&challenge_service));
        let opener = ClientPortOpener {
            // CAs send TLS-ALPN-01 challenges only to port 443.
            challenges: (client_port.port() == 443).then(|| Arc::clone(&challenges)),
            network: Arc::clone(&network),
            threads: Arc::clone(&threads),
            revoked: tls.revoked().clone(),
            balancers: config.proxy_protocol_from.clone(),
            connections_max,
            slots: Arc::new(ConnectionSlotPool::new(connections_max)),
            metrics: Arc::clone(&metrics),
            phase: phase_receiver.clone(),
        };
        let protocol = PortProtocolConfig::http(client_router.router(starting.is_empty()));
        let clients = opener.serve(
            "client",
            client_listener,
            tls.server_config_clients(),
            protocol,
        );
        info!(
            event = "listening",
            client = %client_port,
            peer = %peer_port,
            "{}: listening for clients on {client_port}, for peers on {peer_port}",
            config.own.name
        );
        on_listening();

        // Join or form the cluster, and build the service on top of the node.
        let passwords = HashPool::new(
            config.password.clone(),
            Arc::clone(&entropy),
            Arc::clone(&threads),
        )?;
        let started = Instant::now();
        let node = starting.start().await?;
        egress.follow(node.is_drill());
        if *node.is_drill().borrow() {
            warn!(
                event = "drill",
                "this is a restore drill: outgoing connections and scheduled backups are disabled"
            );
        }
        let service = DirectoryService::new(
            node.clone(),
            config.access,
            config.self_rename,
            passwords,
            Arc::clone(&clock),
            entropy,
            http_client.clone(),
        )
        .with_audit_log(audit.clone());
        let service = Arc::new(service);
        threads.spawn(service.raise_level_when_due());
        // Serve no clients and start no other jobs until the directory is migrated to the oldest
        // supported feature level.
        tokio::select! {
            biased;
            migrated = service.cluster().wait_migrated() => migrated?,
            fault = node.fatal() => return Err(fault.into()),
        }

        // Start the background jobs, and then the interfaces.
        challenge_service.get_or_init(|| Arc::downgrade(&service));
        service.count_follower_attempts();
        let events = EventReplication::start(&service, &threads, disk.local_path()).await?;
        threads.spawn(service.housekeeping());
        threads.spawn(service.sweep_stale_logins(Arc::clone(&threads)));
        service.rotate_signing_keys_when_due(Arc::clone(&threads));
        threads.spawn(service.pass_deadlines());
        let dispatcher = Dispatcher {
            service: Arc::downgrade(&service),
            client: http_client.clone(),
            repeat_after: config.delivery_repeat,
        };
        let provisioning = threads.spawn(dispatcher.run());
        let logout_sender = BackchannelLogoutSender {
            service: Arc::downgrade(&service),
            client: http_client.clone(),
        };
        threads.spawn(logout_sender.run());
        let frontend = Arc::new(Frontend {
            name: config.own.name.clone(),
            shared: config.shared(),
            console_address: config.console_address.clone(),
            has_default_console_address: config.console_address == config.own.client_address,
            console_follows_issuer: config.console_follows_issuer,
            service,
            mailer,
            clock: Arc::clone(&clock),
            metrics_from: config.metrics_from.clone(),
            http_client,
            metrics: Arc::clone(&metrics),
            traces,
            expiry,
            phase: phase_receiver,
            large_responses: LargeResponseLimit::default(),
            imports: Arc::new(tokio::sync::Semaphore::new(Frontend::IMPORTS_MAX)),
            uploads: TransferSlots::new(Frontend::UPLOADS_MAX),
            exports: TransferSlots::new(Frontend::EXPORTS_MAX),
            started,
            backups: BackupPlaces::default(),
            entrance: Entrance::default(),
            servers: StatusCache::default(),
            threads: Arc::clone(&threads),
        });
        frontend.serve_status_requests();
        quorid_rpc::json::serve_forwarded_calls(&frontend);
        let backups = ScheduledBackups::start(&node, &frontend, &config);
        spawn_email_senders(&node, &frontend);
        let service = &frontend.service;
        service
            .sources()
            .set_client(Box::new(source_client.clone()));
        let sources = super::sources::run(Arc::downgrade(&frontend), source_client);
        let sources = threads.spawn(sources);

        let web = Arc::new(Web::new(
            Arc::clone(&frontend),
            config.console,
            config.sso,
            config.language,
        ));
        client_router.open(routes::router(&frontend, &web));
        // The LDAP and reverse proxy ports open last, when the server can answer requests. Their
        // clients try the next server if a port is closed, but not if it does not respond.
        let mut other_ports = match &config.ldap {
            Some(settings) => {
                let tls = tls.server_config_ldap();
                opener.open_ldap(settings, &tls, &frontend).await?
            }
            None => Vec::new(),
        };
        if let Some(settings) = config.http.clone() {
            let router = routes::public_router(&frontend, &web);
            other_ports.push(opener.open_http(settings, router).await?);
        }
        let public_ports = PublicPortTask {
            frontend: Arc::downgrade(&frontend),
            opener: ClientPortOpener {
                challenges: Some(challenges),
                ..opener
            },
            tls: tls.server_config_browsers(),
            replicated: tls.replicated(),
            router: routes::https_router(&frontend, &web),
            settings: config.acme.clone(),
            client_port: client_port.port(),
            data_dir: config.data_dir.clone(),
        };
        other_ports.push(threads.spawn(public_ports.run()));

        let renewal = threads.spawn(renewal::run(Arc::downgrade(&frontend)));
        let notifications = quorid_frontend::notifications::run(Arc::downgrade(&frontend));
        let notifications = threads.spawn(notifications);
        let cluster = node.cluster();
        let service = Arc::clone(&frontend.service);
        let weak_service = Arc::downgrade(&service);
        tokio::spawn(async move {
            let revision = || {
                weak_service
                    .upgrade()
                    .map_or(Revision(0), |service| service.cluster().applied())
            };
            metrics.follow(cluster, &*clock, revision).await;
        });
        Ok(Self {
            config,
            node,
            service,
            phase,
            clients,
            other_ports,
            peers,
            peer_phase,
            backups,
            events,
            provisioning,
            renewal,
            notifications,
            sources,
            audit,
        })
    }

    /// Returns the address of this server for clients, `host:port`.
    #[must_use]
    pub fn client_address(&self) -> &str {
        &self.config.own.client_address
    }

    /// Returns the settings of this server.
    pub(super) fn config(&self) -> &ValidatedServerConfig {
        &self.config
    }

    /// Returns the operations of this server on the directory, for applications that run the server
    /// in their own process.
    #[must_use]
    pub fn service(&self) -> &Arc<DirectoryService> {
        &self.service
    }

    /// Returns a channel with the leader and the members of the cluster, which is updated at each
    /// change.
    #[must_use]
    pub fn cluster(&self) -> watch::Receiver<Arc<ObservedCluster>> {
        self.node.cluster()
    }

    /// Waits until the running server fails, and returns the reason.
    pub async fn failed(&mut self) -> anyhow::Error {
        let (port, ended) = tokio::select! {
            fault = self.node.fatal() => return fault.into(),
            ended = &mut self.clients => ("client", ended),
            ended = &mut self.peers => ("peer", ended),
        };
        match ended {
            Ok(()) => anyhow::anyhow!("the {port} port is no longer served"),
            Err(panic) => Fault::new(format!("serving the {port} port"), panic).into(),
        }
    }

    /// Stops the server: refuses new connections, hands over leadership, closes the connections,
    /// replicates the last events, archives the rest of the log, and writes a last checkpoint. The
    /// handover comes early, so that clients are still connected when the new leader is announced
    /// to them.
    pub async fn stop(mut self) -> anyhow::Result<()> {
        self.events.flush().await;
        if self.config.shutdown_delay_ms > 0 {
            self.phase.send_replace(ShutdownPhase::Announced);
            let delay = sleep(Duration::from_millis(self.config.shutdown_delay_ms));
            // A balancer that follows `/leader` needs the next leader now.
            tokio::join!(self.node.resign(), delay);
        }
        self.phase.send_replace(ShutdownPhase::Draining);
        let archive_rest = self.backups.stop();
        self.provisioning.abort();
        self.renewal.abort();
        self.notifications.abort();
        self.sources.abort();
        self.node.resign().await;
        self.phase.send_replace(ShutdownPhase::Closing);
        let mut ports_closed = pin!(async {
            for port in self.other_ports.iter_mut().chain([&mut self.clients]) {
                // An error means that the task of a port has failed. That port has no open
                // connections either.
                drop(port.await);
            }
        });
        let closed_in_time = timeout(CLOSING_TIMEOUT, &mut ports_closed).await.is_ok();
        self.events.stop().await;
        // Archive after the clients' last changes, and before the node shuts down.
        archive_rest.await;
        let stopped = self.node.shutdown().await;
        self.peer_phase.send_replace(ShutdownPhase::Closing);
        self.peers.abort();
        // The port for other servers is free once its task has ended.
        drop((&mut self.peers).await);
        // The node has shut down, so requests that were still running fail now. Give their clients
        // a moment to receive the errors.
        if !closed_in_time && timeout(FAILING_TIMEOUT, ports_closed).await.is_err() {
            info!(
                event = "stopping",
                "some connections are still open; closing them"
            );
        }
        if let Some(audit) = &self.audit {
            // The audit log is written in order, so waiting for the "stop" line also waits for all
            // earlier lines.
            audit.write(AuditLine::of_server("stop")).await;
        }
        stopped?;
        info!(event = "stopped", "stopped");
        Ok(())
    }
}

/// Starts the tasks that send notices about accounts, invitations, and emails about groups.
fn spawn_email_senders(node: &RaftNode, frontend: &Arc<Frontend>) {
    let weak_frontend = Arc::downgrade(frontend);
    let notices = email::notices::run(
        Arc::downgrade(&frontend.service),
        Arc::clone(&frontend.mailer),
        Box::new(move |path| Some(weak_frontend.upgrade()?.emailed_page(path))),
        node.written(),
    );
    frontend.threads.spawn(notices);

    let weak_frontend = Arc::downgrade(frontend);
    let invitations = InvitationSender {
        service: Arc::downgrade(&frontend.service),
        mailer: Arc::clone(&frontend.mailer),
        url: Box::new(move |code| Some(weak_frontend.upgrade()?.emailed_link(code))),
    };
    frontend.threads.spawn(invitations.run());

    let weak_frontend = Arc::downgrade(frontend);
    let group_emails = email::groups::GroupEmailSender {
        service: Arc::downgrade(&frontend.service),
        mailer: Arc::clone(&frontend.mailer),
        url: Box::new(move |path| Some(weak_frontend.upgrade()?.emailed_page(path))),
    };
    frontend.threads.spawn(group_emails.run());
}

/// Answers ACME challenges from the state, once the service exists.
fn challenge_lookup(service: Arc<OnceLock<Weak<DirectoryService>>>) -> ChallengeLookup {
    Arc::new(move |host| {
        let service = service.get().and_then(Weak::upgrade);
        Box::pin(async move {
            let (pending_host, answer) = service?.certificates().challenge().await?;
            (pending_host == host).then_some(answer)
        })
    })
}

fn node_config(config: &ValidatedServerConfig) -> ClusterNodeConfig {
    let bytes = |bytes: u64| usize::try_from(bytes).unwrap_or(usize::MAX);
    ClusterNodeConfig {
        own: config.own.clone(),
        initial_servers: config.initial_servers.clone(),
        join: config.join,
        form_alone: config.form_alone,
        is_test_server: config.url.as_ref().is_some_and(|url| url.is_plain_http()),
        supports: config.supports,
        raise_level_after: config.raise_level_after,
        data_dir: config.data_dir.clone(),
        disk_reserve_bytes: config.disk_reserve_bytes,
        timing: config.timing,
        checkpoint_interval: Duration::from_millis(config.checkpoint_interval_ms),
        compare_interval: COMPARE_INTERVAL,
        snapshot_after_entries: config.snapshot_after_entries,
        log_keep_entries: config.log_keep_entries,
        write_timeout: WRITE_TIMEOUT,
        store: StateStoreOptions {
            cache_bytes: bytes(config.cache_bytes),
            checkpoint_bytes: config.checkpoint_bytes,
            compact_below_free_bytes: config.disk_reserve_bytes,
        },
        log: LogOptions {
            cache_bytes: bytes(config.log_cache_bytes),
            ..LogOptions::default()
        },
    }
}
