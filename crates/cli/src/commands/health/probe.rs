//! Checks the readiness of the server on this host via its client port. Containers and service
//! managers use this as their health check.

use std::{io, net::Ipv4Addr, time::Duration};

use http::{Request, StatusCode, header::HOST, response};
use http_body_util::{BodyExt as _, Empty, Limited};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use quorid_net::tls::peer_server_name;
use quorid_server::{
    certificate_files::load_tls, config::ValidatedServerConfig, routes::FLOATING_IP_HEADER,
};
use rustls_pki_types::ServerName;
use tokio::{
    net::{TcpStream, lookup_host},
    time::{sleep, timeout},
};
use tokio_rustls::TlsConnector;

use crate::shared::{
    errors::{Cause, CommandFailure, CommandResult},
    installation::local_addresses,
};

/// Time-out for a whole health check, with connection and answer.
const CHECK_TIMEOUT: Duration = Duration::from_secs(4);
/// Time for a server that is no longer ready to answer its pending requests, before keepalived
/// removes the address that those responses come from.
const DRAIN_DELAY: Duration = Duration::from_millis(300);
/// Maximum size of a server's answer to a health check in bytes. The reasons that a server gives
/// are shorter.
const RESPONSE_BYTES_MAX: usize = 4096;

/// What a health check asks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Probe {
    /// Whether the server can serve requests.
    Clients,
    /// Also whether its HTTPS port is open. When keepalived runs the check, it passes the floating
    /// IP (the address that it moves between hosts), which tells the server that it is monitored.
    Browsers(Option<Ipv4Addr>),
}

/// Succeeds if `/readyz` reports that the local server is ready. Returns whether keepalived
/// monitors the server, which only `Probe::Browsers` can detect.
pub(super) async fn check(config: &ValidatedServerConfig, probe: Probe) -> CommandResult<bool> {
    let floating_ip = match probe {
        Probe::Clients => None,
        Probe::Browsers(address) => address,
    };
    let sends_certificate = probe != Probe::Clients;
    let tls = load_tls(config).and_then(|tls| tls.client_config_own(sends_certificate));
    let tls = tls.map_err(|error| CommandFailure::usage(error.to_string()))?;
    let not_ready = |why| CommandFailure::unavailable(Cause::NotReady, why);
    let why = match timeout(
        CHECK_TIMEOUT,
        get_readyz(config, &TlsConnector::from(tls), floating_ip),
    )
    .await
    {
        Ok(Ok((head, _))) if head.status == StatusCode::OK => {
            return Ok(head
                .headers
                .get(FLOATING_IP_HEADER)
                .is_some_and(|address| !address.is_empty()));
        }
        Ok(Ok((_, reason))) => {
            if floating_ip.is_some() {
                sleep(DRAIN_DELAY).await;
            }
            return Err(not_ready(reason));
        }
        Ok(Err(error)) => format!("{error:#}"),
        Err(_) => format!("timed out after {CHECK_TIMEOUT:?}"),
    };
    let name = &config.own.name;
    let address = &config.client_listen;
    Err(
        not_ready(format!("{name} is not responding at {address}: {why}"))
            .hint("check the server's log"),
    )
}

async fn get_readyz(
    config: &ValidatedServerConfig,
    tls: &TlsConnector,
    floating_ip: Option<Ipv4Addr>,
) -> anyhow::Result<(response::Parts, String)> {
    let address = lookup_host(&config.client_listen)
        .await?
        .next()
        .ok_or_else(|| io::Error::other("its address has no host"))?;
    let stream = TcpStream::connect(&local_addresses(address)[..]).await?;
    // Every server's certificate has this DNS name, which contains the server's name, in addition
    // to its host names.
    let name = peer_server_name(&config.own.name);
    let stream = tls
        .connect(ServerName::try_from(name.clone())?, stream)
        .await?;
    let (mut requests, connection) = http1::handshake(TokioIo::new(stream)).await?;
    let query = floating_ip.map(|address| format!("?floating_ip={address}"));
    let request = Request::get(format!("/readyz{}", query.unwrap_or_default()))
        .header(HOST, name)
        .body(Empty::<bytes::Bytes>::new())?;
    let answer = async {
        let (head, body) = requests.send_request(request).await?.into_parts();
        let body = Limited::new(body, RESPONSE_BYTES_MAX).collect().await;
        let body = body.map_err(|error| anyhow::anyhow!(error))?.to_bytes();
        let text = String::from_utf8_lossy(&body).trim().to_owned();
        Ok((head, text))
    };
    tokio::select! {
        answer = answer => answer,
        ended = connection => {
            ended?;
            anyhow::bail!("it closed the connection")
        }
    }
}
