//! Compares the HTTP routes, the JSON API and the protobuf messages with their snapshots in
//! `compatibility/surface/`. Nothing that was released may be removed.
//!
//! A snapshot is a sorted text file. Each line is a fact about one part of the interface, such as a
//! route. `compatibility/README.md` describes the rule.

mod openapi;
mod protocol;

use quorid_test_support::snapshot::{PublicApiSnapshotLines, assert_kept};

#[test]
fn http_routes_stay() {
    let routes = quorid_server::routes::all()
        .filter(|(_, path)| !path.starts_with("/console"))
        .map(|(method, path)| format!("{method} {path}"));
    assert_kept(
        "http.txt",
        &routes.collect(),
        "Probes, apps and SCIM clients get an error. Answer the old path beside the new one.",
    );
}

#[test]
fn json_api_stays() {
    let document: serde_json::Value =
        serde_json::from_str(&quorid_server::routes::OPENAPI).expect("JSON");
    assert_kept(
        "json-api.txt",
        &openapi::facts(&document),
        "Scripts and generated clients get an error or misread responses. Keep the old name and type, and make \
         new fields of requests optional.",
    );
}

#[test]
fn client_api_stays() {
    assert_kept(
        "grpc.txt",
        &protocol::facts(quorid_api::FILE_DESCRIPTOR_SET, "quorid.v1"),
        "Clients of earlier versions misread messages or get UNIMPLEMENTED. Keep the old field or method, marked \
         `deprecated = true`, and add the new one beside it.",
    );
}

#[test]
fn stored_messages_stay() {
    assert_kept(
        "stored-messages.txt",
        &protocol::facts_with_reserved(quorid_node::FILE_DESCRIPTOR_SET, "quorid.state.v1"),
        "Data directories and backups of earlier versions are misread. Keep the field; if no supported version \
         writes it, declare its number `reserved`.",
    );
}

#[test]
fn peer_messages_stay() {
    assert_kept(
        "peer-messages.txt",
        &protocol::facts_with_reserved(quorid_node::FILE_DESCRIPTOR_SET, "quorid.peer.v1"),
        "Servers of two versions cannot form one cluster during an upgrade. Keep the field; if no supported version \
         reads it, declare its number `reserved`.",
    );
}
