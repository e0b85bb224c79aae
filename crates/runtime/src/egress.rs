//! The network for connections to external services. It is blocked during a restore drill.
//!
//! **Invariant:** a server reaches external services only through this network, or after its
//! [`check_egress`](Network::check_egress). `crates/server/tests/layers.rs` checks this.

use std::{
    io,
    net::IpAddr,
    sync::{Arc, OnceLock},
};

use tokio::sync::watch;

use crate::seams::{BoxFuture, BoxedIo, ConnectionListener, Network};

/// Denies connections and DNS lookups until the cluster is known not to be a drill.
pub struct Egress {
    network: Arc<dyn Network>,
    is_drill: OnceLock<watch::Receiver<bool>>,
}

impl Egress {
    /// Wraps a network, which stays closed until [`follow`](Self::follow).
    #[must_use]
    pub fn new(network: Arc<dyn Network>) -> Self {
        Self {
            network,
            is_drill: OnceLock::new(),
        }
    }

    /// From now on, allows connections whenever `is_drill` is false.
    pub fn follow(&self, is_drill: watch::Receiver<bool>) {
        self.is_drill.get_or_init(|| is_drill);
    }
}

impl Network for Egress {
    fn connect<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<BoxedIo>> {
        Box::pin(async move {
            self.check_egress()?;
            self.network.connect(address).await
        })
    }

    fn bind<'a>(
        &'a self,
        address: &'a str,
    ) -> BoxFuture<'a, io::Result<Box<dyn ConnectionListener>>> {
        self.network.bind(address)
    }

    fn resolve<'a>(&'a self, host: &'a str) -> BoxFuture<'a, io::Result<Vec<IpAddr>>> {
        Box::pin(async move {
            self.check_egress()?;
            self.network.resolve(host).await
        })
    }

    fn check_egress(&self) -> io::Result<()> {
        let why = match self.is_drill.get().map(|is_drill| *is_drill.borrow()) {
            Some(false) => return Ok(()),
            Some(true) => "this is a restore drill, which opens no outgoing connections",
            None => "the server is still starting",
        };
        Err(io::Error::new(io::ErrorKind::PermissionDenied, why))
    }
}
