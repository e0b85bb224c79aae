//! Hides the servers' internal addresses from users of the HTTPS port who are not admins.

use prost::{Message as _, bytes::Bytes};
use quorid_api::proto::{ClusterView, Server, ServerStatus};

/// Extension of a request whose response must not contain the addresses.
#[derive(Clone, Copy)]
pub(super) struct Hidden;

/// Removes the addresses from the response of the unary method with this gRPC path.
pub(super) fn hide_in_response(path: &str, response: Bytes) -> Bytes {
    const VALID: &str = "this server has encoded the response";
    match path {
        "/quorid.v1.Cluster/GetCluster" => {
            let mut view = ClusterView::decode(response).expect(VALID);
            hide(&mut view.servers);
            view.encode_to_vec().into()
        }
        "/quorid.v1.Cluster/GetServer" => {
            let mut status = ServerStatus::decode(response).expect(VALID);
            hide(status.server.as_mut_slice());
            status.encode_to_vec().into()
        }
        _ => response,
    }
}

pub(super) fn hide(servers: &mut [Server]) {
    for server in servers {
        server.client_address.clear();
        server.peer_address.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_status_loses_only_its_addresses() {
        let status = |address: &str| ServerStatus {
            server: Some(Server {
                name: "s1".to_owned(),
                client_address: address.to_owned(),
                peer_address: address.to_owned(),
                ..Server::default()
            }),
            level: 16,
            ..ServerStatus::default()
        };
        let response = status("10.0.0.1:7400").encode_to_vec().into();
        let hidden = hide_in_response("/quorid.v1.Cluster/GetServer", response);
        assert_eq!(ServerStatus::decode(hidden).expect("valid"), status(""));
    }
}
