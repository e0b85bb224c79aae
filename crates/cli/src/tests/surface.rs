//! Compares the public interface (command line, settings, library and protocols) with its snapshots in
//! `compatibility/surface/`. Nothing that was released may be removed.
//!
//! A snapshot is a sorted text file. Each line is a fact about one part of the interface, such as an option.
//! `compatibility/README.md` describes the rule.

mod command_line;
mod library;
mod protocol;
mod settings;

use quorid_api::Reason;
use quorid_frontend::metrics::Metrics;
use quorid_test_support::snapshot::{PublicApiSnapshotLines, assert_kept};

#[test]
fn commands_and_flags_stay() {
    assert_kept(
        "command-line.txt",
        &command_line::facts(&crate::command()),
        "Scripts that use them end with exit code 2. Keep the old name as an alias of the new one, an option optional, \
         and the order of arguments.",
    );
}

#[test]
fn settings_and_variables_stay() {
    assert_kept(
        "settings.txt",
        &settings::facts(&crate::command()),
        "Servers refuse a configuration file with an unknown key, and an unknown variable is ignored without a \
         message. Read the old name beside the new one.",
    );
}

#[test]
fn metrics_stay() {
    let metrics = Metrics::new();
    let facts = metrics.descriptions().iter().map(|metric| {
        let labels: Vec<_> = metric.labels.iter().map(String::as_str).collect();
        let kind = format!("{:?}", metric.kind).to_lowercase();
        match labels.as_slice() {
            [] => format!("{} {kind}", metric.name),
            labels => format!("{}{{{}}} {kind}", metric.name, labels.join(",")),
        }
    });
    assert_kept(
        "metrics.txt",
        &facts.collect(),
        "Dashboards stay empty and alerts never fire. Keep the old metric, with the same labels, beside the new one.",
    );
}

#[test]
fn http_routes_stay() {
    let routes = quorid_server::routes::all().map(|(method, path)| format!("{method} {path}"));
    assert_kept(
        "http.txt",
        &routes.collect(),
        "Probes, SCIM clients, bookmarks and links in mails get an error. Answer the old path beside the new one.",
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

#[test]
fn reasons_of_errors_stay() {
    assert_kept(
        "reasons.txt",
        &Reason::KNOWN.iter().map(ToString::to_string).collect(),
        "Programs match on these texts. Keep the reason for the cases that it stands for.",
    );
}

#[test]
fn rust_library_stays() {
    assert_kept(
        "rust-library.txt",
        &library::facts(),
        "Programs with the crate quorid-api no longer compile. Keep the old item, marked #[deprecated], beside the \
         new one: `pub type Old = New;` keeps the name of a type.",
    );
}
