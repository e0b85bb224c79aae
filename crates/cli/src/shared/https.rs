//! Requests to the cluster that do not use gRPC: those to the JSON API and to the OAuth endpoints.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use http::{StatusCode, Uri, request};
use quorid_api::{ClientTls, TlsError, tls::Remedy};
use quorid_runtime::{
    http_client::{Client, Error},
    seams::TcpNetwork,
};
use tokio_rustls::rustls;

use crate::shared::errors::{Cause, CommandFailure, CommandResult};

/// Sends a request with an absolute URL, and returns the status and body of the response. The
/// failure has the cause `Unreachable` only if the request was not sent.
pub(crate) async fn send(
    tls: &ClientTls,
    timeout: Duration,
    request: request::Builder,
    body: Bytes,
) -> CommandResult<(StatusCode, Vec<u8>)> {
    let server = request.uri_ref().and_then(Uri::authority);
    let server = server.map(ToString::to_string).unwrap_or_default();
    let mut tls = tls.to_config();
    tls.alpn_protocols = vec![b"http/1.1".to_vec()];
    let client = Client::new(Arc::new(TcpNetwork), Some(Arc::new(tls)));
    let mut session = client.with_timeout(timeout).without_body_limit().session();
    let answer = session.send(request, body).await;
    answer
        .and_then(|answer| Ok((answer.status, answer.body?)))
        .map_err(|error| failure(server, &error))
}

fn failure(server: String, error: &Error) -> CommandFailure {
    let message = format!("the request to {server} failed: {error}");
    let Error::Connect(cause) = error else {
        return CommandFailure::unavailable(Cause::Unavailable, message);
    };
    let handshake = cause
        .get_ref()
        .and_then(|inner| inner.downcast_ref::<rustls::Error>());
    match handshake {
        Some(problem) => TlsError::Handshake {
            server,
            problem: problem.to_string(),
            remedy: Remedy::Authority,
        }
        .into(),
        None => CommandFailure::unavailable(Cause::Unreachable, message),
    }
}
