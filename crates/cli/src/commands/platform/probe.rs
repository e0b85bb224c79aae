//! Asks a server whether it has data, before it is a member of any cluster.

use std::{path::Path, sync::Arc, time::Duration};

use bytes::Bytes;
use http::Request;
use quorid_net::named_server::NamedServer;
use quorid_runtime::{
    http_client::{Client, Error},
    seams::TcpNetwork,
};
use quorid_server::routes::JOINABLE_PATH;

use crate::shared::{errors::CommandResult, files::tls_trusting};

const TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    Unreachable,
    /// It has no data, and waits for a cluster.
    Empty,
    HasData,
}

pub(super) struct Probe(Client);

impl Probe {
    /// Trusts only servers of the CA in the file `ca`.
    pub(super) fn new(ca: &Path) -> CommandResult<Self> {
        let client = Client::new(Arc::new(TcpNetwork), Some(tls_trusting(ca)?));
        Ok(Self(client.with_timeout(TIMEOUT)))
    }

    pub(super) async fn state(&self, server: &NamedServer) -> State {
        let request = Request::get(format!("https://{}{JOINABLE_PATH}", server.client_address));
        match self.0.send(request, Bytes::new()).await {
            Ok(_) => State::Empty,
            // The server responded with an HTTP error status, so it is not waiting to join.
            Err(Error::Refused(_)) => State::HasData,
            Err(_) => State::Unreachable,
        }
    }
}
