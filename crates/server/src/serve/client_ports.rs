//! Opens the ports for clients. All of them share the connection slots.

use std::{net::SocketAddr, sync::Arc};

use axum::Router;
use quorid_frontend::{Frontend, metrics::Metrics};
use quorid_ldap::LdapListenerSettings;
use quorid_net::ports::{
    self, ConnectionSlotPool, ListeningPortConfig, PortProtocolConfig, ReverseProxyPortConfig,
    ReverseProxyPortSettings, ShutdownPhase,
};
use quorid_net::tls::acme::ChallengeLookup;
use quorid_runtime::{
    revoked::RevocationList,
    seams::{ConnectionListener, Executor, Network},
    source::IpNetwork,
};
use rustls::ServerConfig;
use tokio::{sync::watch, task::JoinHandle};
use tracing::info;

/// Shared settings and state with which a server opens its ports for clients.
#[derive(Clone)]
pub(super) struct ClientPortOpener {
    pub(super) network: Arc<dyn Network>,
    pub(super) threads: Arc<dyn Executor>,
    pub(super) revoked: RevocationList,
    /// Answers TLS-ALPN-01 challenges.
    pub(super) challenges: Option<ChallengeLookup>,
    /// Networks of load balancers that send the client's address by the PROXY protocol.
    pub(super) balancers: Vec<IpNetwork>,
    pub(super) connections_max: usize,
    pub(super) slots: Arc<ConnectionSlotPool>,
    pub(super) metrics: Arc<Metrics>,
    pub(super) phase: watch::Receiver<ShutdownPhase>,
}

impl ClientPortOpener {
    /// Serves a port with TLS in a new task, which ends with the server's shutdown.
    pub(super) fn serve(
        &self,
        name: &'static str,
        listener: Box<dyn ConnectionListener>,
        tls: watch::Receiver<Arc<ServerConfig>>,
        protocol: PortProtocolConfig,
    ) -> JoinHandle<()> {
        let port = ListeningPortConfig {
            name,
            listener,
            tls,
            revoked: self.revoked.clone(),
            challenges: self.challenges.clone(),
            protocol,
            threads: Arc::clone(&self.threads),
            until: ShutdownPhase::Draining,
            slots: Arc::clone(&self.slots),
            balancers: self.balancers.clone(),
            connections: Some(self.metrics.connections.clone()),
            refused: Some(self.metrics.connections_refused.clone()),
        };
        tokio::spawn(ports::serve(port, self.phase.clone()))
    }

    /// Opens the LDAP ports.
    pub(super) async fn open_ldap(
        &self,
        settings: &LdapListenerSettings,
        tls: &watch::Receiver<Arc<ServerConfig>>,
        frontend: &Arc<Frontend>,
    ) -> anyhow::Result<Vec<JoinHandle<()>>> {
        let mut ports = Vec::new();
        for address in &settings.listen {
            let (listener, port) = bind(&*self.network, "ldap.listen", address).await?;
            info!(event = "listening", ldap = %port, "listening for LDAP on {port}");
            let protocol = quorid_ldap::protocol(Arc::clone(frontend), settings.clone());
            ports.push(self.serve("ldap", listener, tls.clone(), protocol));
        }
        Ok(ports)
    }

    /// Opens the port for reverse proxies, which speaks HTTP without TLS.
    pub(super) async fn open_http(
        &self,
        settings: ReverseProxyPortSettings,
        router: Router,
    ) -> anyhow::Result<JoinHandle<()>> {
        let (listener, port) = bind(&*self.network, "http_listen", &settings.listen).await?;
        info!(event = "listening", http = %port, "listening for reverse proxies on {port}");
        let port = ReverseProxyPortConfig {
            listener,
            router,
            proxies: settings.proxies,
            threads: Arc::clone(&self.threads),
            slots: Arc::clone(&self.slots),
            requests_max: self.connections_max,
            connections: self.metrics.connections.clone(),
            refused: self.metrics.connections_refused.clone(),
        };
        let served = ports::serve_reverse_proxies(port, self.phase.clone());
        Ok(tokio::spawn(served))
    }
}

/// Opens a listener on an address. If that fails, the error names `setting`, the configuration
/// option with the address.
pub(super) async fn bind(
    network: &dyn Network,
    setting: &str,
    address: &str,
) -> anyhow::Result<(Box<dyn ConnectionListener>, SocketAddr)> {
    let bound = async {
        let listener = network.bind(address).await?;
        let local = listener.local_addr()?;
        Ok::<_, std::io::Error>((listener, local))
    };
    bound.await.map_err(|error| {
        let why = if error.kind() == std::io::ErrorKind::PermissionDenied {
            "ports below 1024 require root or the CAP_NET_BIND_SERVICE capability"
        } else {
            "is it free?"
        };
        let what = format!("cannot listen on {address}; {why}; the setting is {setting}");
        anyhow::Error::from(error).context(what)
    })
}
