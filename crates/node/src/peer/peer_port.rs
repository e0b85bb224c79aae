//! Serves the gRPC service for the other servers of the cluster. Only clients with a server's
//! certificate may use it.

use axum::{
    extract::Request,
    middleware::{self, Next},
    response::Response,
};
use quorid_net::{
    ports::{ConnectionHandler, PortProtocolConfig, Remote},
    tls::Holder,
};
use tonic::{Status, service::Routes};

use crate::{PeerCertificateName, PeerService};

/// Creates the protocol of the port for the other servers of the cluster.
pub fn protocol(peer_service: &PeerService) -> PortProtocolConfig {
    let config = PortProtocolConfig::http(router(peer_service));
    let http = config.handler;
    let peer_service = peer_service.clone();
    // Wrap the HTTP handler to report each closed connection of a server, because that may mean
    // that the leader's process has exited. `holder` says to whom the client's certificate was
    // issued.
    let handler: ConnectionHandler = Box::new(move |stream, remote, phase| {
        let peer_service = peer_service.clone();
        let holder = remote.holder.clone();
        let served = http(stream, remote, phase);
        Box::pin(async move {
            let result = served.await;
            if let Holder::Server(name) = &holder {
                peer_service.connection_ended(name);
            }
            result
        })
    });
    PortProtocolConfig { handler, ..config }
}

fn router(peer_service: &PeerService) -> axum::Router {
    Routes::default()
        .add_service(peer_service.service())
        .into_axum_router()
        .layer(middleware::from_fn(add_peer_name))
}

/// Adds the name of the calling server, as in its certificate, to a request from another server.
async fn add_peer_name(mut request: Request, next: Next) -> Response {
    let remote = request.extensions().get::<Remote>();
    match remote.map(|remote| remote.holder.clone()) {
        Some(Holder::Server(name)) => {
            request.extensions_mut().insert(PeerCertificateName(name));
            next.run(request).await
        }
        // The TLS configuration of the port already refuses clients without a server's certificate.
        // This is a second check.
        Some(Holder::Admin(_) | Holder::Other) | None => {
            Status::permission_denied("this port is for servers only").into_http()
        }
    }
}
