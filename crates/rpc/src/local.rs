//! Clients of the API inside the server, with which the web console runs the same multi-request
//! operations as the CLI (those of `quorid_admin`).
//!
//! Such a client speaks HTTP/2 over an in-memory pipe, so it gets the same checks, errors and
//! retries as any other client, and has the permissions of the caller that it was made for.

use std::{io, sync::Arc, time::Duration};

use axum::Router;
use futures_util::future::BoxFuture;
use hyper::{server::conn::http2, service::service_fn};
use hyper_util::rt::{TokioExecutor, TokioIo};
use quorid_api::{BoxedIo, Client, ClientConfig, Connector, Endpoint};
use quorid_service::Caller;
use tower::ServiceExt as _;

const PIPE_BYTES: usize = 64 * 1024;
/// Time limit of a call with its retries. It is long enough for a leader election, and shorter than
/// the time limit of a browser's request.
const DEADLINE: Duration = Duration::from_secs(20);

/// Creates a client whose calls `router` answers for `caller`.
#[must_use]
pub fn local_client(router: Router, caller: Caller) -> Client {
    // A pipe cannot break, so a slow response only means that the server is busy. Use one long
    // timeout, so that no call is retried for that reason.
    let config = ClientConfig {
        any_server: true,
        connector: Some(Arc::new(Pipe { router, caller })),
        deadline: DEADLINE,
        attempt_timeout: DEADLINE,
        connect_timeout: DEADLINE,
        keep_alive_interval: DEADLINE,
        keep_alive_timeout: DEADLINE,
        ..ClientConfig::new(["this-server:1"])
    };
    Client::new(config).expect("the address is valid")
}

struct Pipe {
    router: Router,
    caller: Caller,
}

impl Connector for Pipe {
    fn connect<'a>(&'a self, _: &'a Endpoint) -> BoxFuture<'a, io::Result<BoxedIo>> {
        let (client, server) = tokio::io::duplex(PIPE_BYTES);
        let router = self.router.clone();
        let caller = self.caller.clone();
        let service = service_fn(move |mut request| {
            request.extensions_mut().insert(caller.clone());
            router.clone().oneshot(request)
        });
        // The task ends with the last clone of the client.
        let connection = http2::Builder::new(TokioExecutor::new());
        tokio::spawn(connection.serve_connection(TokioIo::new(server), service));
        Box::pin(async { Ok(Box::new(client) as BoxedIo) })
    }
}
