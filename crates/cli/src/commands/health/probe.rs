//! Asks the server on this machine over its client port whether it is ready. Containers and service managers run this
//! for their health checks.

use std::{io, net::SocketAddr, time::Duration};

use http::{Request, StatusCode, header::HOST};
use http_body_util::{BodyExt as _, Empty, Limited};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use quorid_net::tls::{ServerTls, peer_server_name};
use quorid_server::config::ValidatedServerConfig;
use rustls_pki_types::ServerName;
use tokio::{
    net::{TcpStream, lookup_host},
    time::timeout,
};
use tokio_rustls::TlsConnector;

use crate::shared::errors::{Cause, CommandFailure, CommandResult};

/// Time-out for a whole health check, with connection and answer.
const PATIENCE: Duration = Duration::from_secs(4);
/// Maximum size of a server's answer to a health check in bytes. The reasons that a server gives are shorter.
const ANSWER_MAX: usize = 4096;

/// Asks the server with this configuration on this machine for its health. Succeeds if it is ready to serve
/// clients, as `/readyz` reports.
pub(super) async fn check(config: &ValidatedServerConfig) -> CommandResult {
    let tls = ServerTls::load(&config.tls).and_then(|tls| tls.client_config_own());
    let tls = tls.map_err(|error| CommandFailure::usage(error.to_string()))?;
    let not_ready = |why| CommandFailure::unavailable(Cause::NotReady, why);
    let why = match timeout(PATIENCE, ask(config, &TlsConnector::from(tls))).await {
        Ok(Ok((StatusCode::OK, _))) => return Ok(()),
        Ok(Ok((_, reason))) => return Err(not_ready(reason)),
        Ok(Err(error)) => format!("{error:#}"),
        Err(_) => format!("timed out after {PATIENCE:?}"),
    };
    let (name, address) = (&config.own.name, &config.client_listen);
    Err(not_ready(format!("{name} does not answer at {address}: {why}")).hint("the server's log"))
}

async fn ask(
    config: &ValidatedServerConfig,
    tls: &TlsConnector,
) -> anyhow::Result<(StatusCode, String)> {
    let address = lookup_host(&config.client_listen)
        .await?
        .next()
        .ok_or_else(|| io::Error::other("its address has no host"))?;
    let stream = TcpStream::connect(reachable(address)).await?;
    // Every server's certificate has this DNS name, which contains the server's name, in addition to its host names.
    let name = peer_server_name(&config.own.name);
    let stream = tls
        .connect(ServerName::try_from(name.clone())?, stream)
        .await?;
    let (mut requests, connection) = http1::handshake(TokioIo::new(stream)).await?;
    let request = Request::get("/readyz")
        .header(HOST, name)
        .body(Empty::<bytes::Bytes>::new())?;
    let answer = async {
        let answer = requests.send_request(request).await?;
        let status = answer.status();
        let body = Limited::new(answer.into_body(), ANSWER_MAX).collect().await;
        let body = body.map_err(|error| anyhow::anyhow!(error))?.to_bytes();
        let said = String::from_utf8_lossy(&body).trim().to_owned();
        Ok((status, said))
    };
    tokio::select! {
        answer = answer => answer,
        ended = connection => {
            ended?;
            anyhow::bail!("it closed the connection")
        }
    }
}

/// Address at which a server can be reached from its own machine: loopback, if it listens on all addresses.
fn reachable(mut address: SocketAddr) -> SocketAddr {
    if address.ip().is_unspecified() {
        address.set_ip(match address {
            SocketAddr::V4(_) => std::net::Ipv4Addr::LOCALHOST.into(),
            SocketAddr::V6(_) => std::net::Ipv6Addr::LOCALHOST.into(),
        });
    }
    address
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_on_all_addresses_is_asked_on_loopback() {
        for (listens, asked) in [
            ("0.0.0.0:7400", "127.0.0.1:7400"),
            ("[::]:7400", "[::1]:7400"),
            ("10.0.0.1:7400", "10.0.0.1:7400"),
        ] {
            let listens: SocketAddr = listens.parse().expect("an address");
            assert_eq!(reachable(listens).to_string(), asked);
        }
    }
}
