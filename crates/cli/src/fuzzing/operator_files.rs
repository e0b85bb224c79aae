//! Fuzz target for the files that admins write and the options that users type. The first byte of
//! an input selects what is tested.

use std::path::{Path, PathBuf};

use quorid_admin::{apps::metadata::Document, document::file};
use quorid_api::{Endpoint, fuzzing::assert_endpoint};
use quorid_directory::AttributeSyntax;
use quorid_formats::text::read_text;
use quorid_net::{
    certs::{self, CertOptions, CertificatePurpose, parse_details},
    named_server::NamedServer,
    tls::{Holder, holder_of},
};
use quorid_server::config::{self, ValidatedServerConfig};
use quorid_storage::ServerIdentity;
use rustls_pki_types::{CertificateDer, pem::PemObject as _};
use serde_json::Value;

use crate::shared::{
    options::{ConnectionOptions, parse_duration},
    password,
    settings::{ClientSettings, EnvironmentVariables, parse_config},
};

const DOCUMENT_KIND: u8 = 7;
const APPLY_KIND: u8 = 8;
const DOCUMENT_URL: &str = "https://a.example/client.json";

/// Checks that a fuzzed configuration file or option is either refused with a reason, or stays the
/// same when it is printed and parsed again.
pub fn check(data: &[u8]) {
    let Some((kind, bytes)) = data.split_first() else {
        return;
    };
    // The stored corpus relies on the remainders.
    match kind % 7 {
        _ if *kind == DOCUMENT_KIND => metadata_document(bytes),
        _ if *kind == APPLY_KIND => with_text(bytes, apply_file),
        0 => with_text(bytes, server_config),
        1 => with_text(bytes, client_config),
        2 => identity(bytes),
        3 => password_line(bytes),
        4 => with_text(bytes, option),
        5 => pem(bytes),
        _ => certificate(bytes),
    }
}

fn with_text(bytes: &[u8], check: impl Fn(&str)) {
    if let Ok(text) = std::str::from_utf8(bytes) {
        check(text);
    }
}

/// Checks that the configuration which a server prints is read as the same configuration.
fn server_config(text: &str) {
    let path = Path::new("quorid.toml");
    let parse =
        |text: &str| config::parse(path, text).and_then(ValidatedServerConfig::from_settings);
    match parse(text) {
        Err(error) => assert_ne!(error.to_string(), ""),
        Ok(config) => {
            let printed = config.to_string();
            let again = parse(&printed).unwrap_or_else(|error| panic!("{error}: {printed}"));
            assert_eq!(again, config);
        }
    }
}

fn client_config(text: &str) {
    let path = PathBuf::from("/etc/client.toml");
    let environment = EnvironmentVariables(&|_| None);
    let settings = parse_config(&path, text).and_then(|file| {
        ClientSettings::over_file(ConnectionOptions::default(), &environment, Some(path), file)
    });
    match settings {
        Err(failure) => assert_ne!(failure.to_text(), ""),
        Ok(settings) => {
            for server in &settings.servers {
                server.parse::<Endpoint>().expect("it was checked");
            }
            assert!(
                [settings.ca, settings.cert, settings.key]
                    .into_iter()
                    .flatten()
                    .all(|path| path.is_absolute())
            );
        }
    }
}

/// Checks `identity.json`, which is in every data directory.
fn identity(bytes: &[u8]) {
    if let Ok(identity) = serde_json::from_slice::<ServerIdentity>(bytes) {
        let written = serde_json::to_vec_pretty(&identity).expect("JSON has every text");
        let again: ServerIdentity = serde_json::from_slice(&written).expect("an identity");
        assert_eq!(again, identity);
    }
}

/// Checks that a password from standard input is the whole first line without its line end.
fn password_line(bytes: &[u8]) {
    let mut input = bytes;
    match password::from_line(&mut input) {
        Err(failure) => assert_ne!(failure.to_text(), ""),
        Ok(password) => {
            let taken = &bytes[..bytes.len() - input.len()];
            let line = std::str::from_utf8(taken).expect("a line of text");
            let around = line.split_once(password.reveal());
            let (before, after) = around.expect("the line has the password");
            let is_padding = |c: char| c.is_whitespace() || c == '\u{feff}';
            assert!(before.chars().chain(after.chars()).all(is_padding));
            assert!(!password.reveal().contains('\n'));
        }
    }
}

fn option(text: &str) {
    if let Ok(duration) = parse_duration(text) {
        assert!(
            (1..=86_400_000).contains(&duration.as_millis()),
            "{duration:?}"
        );
    }
    if let Ok(server) = text.parse::<NamedServer>() {
        let again: NamedServer = server.to_string().parse().expect("an initial server");
        assert_eq!(again, server);
    }
    if let Ok(id) = quorid_formats::parse_uuid(text) {
        assert_eq!(id.to_string(), text.to_ascii_lowercase());
    }
    assert_endpoint(text);
}

/// Checks that an accepted metadata document names its own URL, has no secret, and gives only valid
/// redirect URIs.
fn metadata_document(bytes: &[u8]) {
    let Ok(text) = read_text(bytes) else {
        return;
    };
    let without_key = Document::parse(DOCUMENT_URL, &text, false);
    let Ok(document) = Document::parse(DOCUMENT_URL, &text, true) else {
        return assert!(without_key.is_err());
    };
    let json: Value = serde_json::from_str(&text).expect("it was parsed");
    assert_eq!(json["client_id"], DOCUMENT_URL);
    assert!(json["client_secret"].is_null());
    let needs_key = json["token_endpoint_auth_method"] == "private_key_jwt";
    assert_eq!(without_key.is_err(), needs_key);
    assert!(!document.redirect_uris.is_empty());
    for uri in &document.redirect_uris {
        let again = AttributeSyntax::RedirectUri
            .parse(uri)
            .expect("a valid URI");
        assert_eq!(again.to_string(), *uri);
    }
}

/// Checks that a file of `quorid apply` is read the same after it was written as JSON.
fn apply_file(text: &str) {
    let written =
        |document| serde_json::to_string::<file::Document>(&document).expect("JSON has every text");
    match file::Document::parse(text, "the file") {
        Err(failure) => assert_ne!(failure.message, ""),
        Ok(document) => {
            let json = written(document);
            let again = file::Document::parse(&json, "the JSON");
            let again = again.unwrap_or_else(|failure| panic!("{}: {json}", failure.message));
            assert_eq!(written(again), json);
        }
    }
}

fn pem(bytes: &[u8]) {
    for der in CertificateDer::pem_slice_iter(bytes).flatten() {
        certificate(&der);
    }
}

/// Checks that the two certificate parsers, `parse_details` and `holder_of`, find the same name and
/// role.
fn certificate(der: &[u8]) {
    let holder = holder_of(&CertificateDer::from(der));
    match (parse_details(der), holder) {
        (Err(_), holder) => assert_eq!(holder, Holder::Other),
        (Ok(facts), Holder::Server(name)) => {
            assert!(matches!(
                facts.purpose,
                CertificatePurpose::Server | CertificatePurpose::Authority
            ));
            assert_eq!(facts.name, name);
        }
        (Ok(facts), Holder::Admin(name)) => {
            assert!(matches!(
                facts.purpose,
                CertificatePurpose::Operator | CertificatePurpose::Authority
            ));
            assert_eq!(facts.name, name);
        }
        (Ok(facts), Holder::Other) => {
            assert!(
                matches!(
                    facts.purpose,
                    CertificatePurpose::Other | CertificatePurpose::Authority
                ) || facts.name.is_empty()
            );
        }
    }
}

/// Initial inputs for the fuzzer, one of each kind. The certificates are made as by `quorid cert`.
pub fn seeds() -> Vec<Vec<u8>> {
    let of_text = |kind: u8, text: &str| [&[kind], text.as_bytes()].concat();
    let mut seeds = vec![
        of_text(0, SERVER_CONFIG),
        of_text(1, CLIENT_CONFIG),
        of_text(2, IDENTITY),
        of_text(3, "a password\r\nanother\n"),
        of_text(4, "1.5min"),
        of_text(4, "s1=10.0.0.1:7401,10.0.0.1:7400"),
        of_text(4, "01890a5d-ac96-774b-bcce-b302099a8057"),
        of_text(4, "[2001:db8::1]:7400"),
        of_text(DOCUMENT_KIND, DOCUMENT),
        of_text(DOCUMENT_KIND, &DOCUMENT.replace("none", "private_key_jwt")),
        of_text(APPLY_KIND, APPLY_FILE),
        of_text(APPLY_KIND, r#"{"group": [{"name": "a"}], "sso": {}}"#),
    ];
    for pem in certificates() {
        let der = CertificateDer::from_pem_slice(&pem).expect("a certificate");
        seeds.push([&[6], der.as_ref()].concat());
        seeds.push([&[5], pem.as_slice()].concat());
    }
    seeds
}

fn certificates() -> Vec<Vec<u8>> {
    let folder = tempfile::tempdir().expect("a folder");
    let authority = certs::make_ca(folder.path(), 1).expect("an authority");
    let options = CertOptions::in_dir(folder.path());
    let hosts = ["10.0.0.1", "::1", "s1.example"].map(str::to_owned);
    let server = certs::make_server("s1", &hosts, &options).expect("a server's");
    let admin = certs::make_admin("ana", &options).expect("an operator's");
    [authority, server, admin]
        .iter()
        .map(|files| std::fs::read(&files.certificate).expect("the file"))
        .collect()
}

const SERVER_CONFIG: &str = r#"
name = "n1"
data_dir = "data"
client_listen = "0.0.0.0:1"
client_address = "a:1"
peer_listen = "[::]:2"
peer_address = "a:2"
initial_servers = ["n1=a:2,a:1", { name = "n2", peer_address = "b:2", client_address = "b:1" }]
join = false
form_alone = true
access = "open"
timing = "wan"
heartbeat_ms = 20
election_min_ms = 200
election_max_ms = 400
checkpoint_interval_ms = 1000
checkpoint_bytes = 1000000
log_keep_entries = 6
snapshot_after_entries = 7
disk_reserve_bytes = 0
connections_max = 16
server_threads = 3
cache_bytes = 8000000
log_cache_bytes = 9000000
log_format = "json"
verbose = true
[tls]
ca = "ca"
cert = "cert"
key = "key"
[password]
memory_kib = 64
iterations = 2
parallelism = 3
threads = 4
queue = 5
"#;

const CLIENT_CONFIG: &str = r#"
servers = ["127.0.0.1:7401", "s2:7400"]
any_server = true
ca = "ca.crt"
cert = "/etc/ana.crt"
key = "ana.key"
user = "ana"
user_password_file = "password"
timeout = "1.5s"
output = "json"
color = "never"
"#;

const IDENTITY: &str = r#"{
  "format_version": 1,
  "cluster_id": "01890a5d-ac96-774b-bcce-b302099a8057",
  "server_id": 1,
  "name": "s1",
  "formed": true
}"#;

const DOCUMENT: &str = r#"{
  "client_id": "https://a.example/client.json",
  "client_name": "Assistant",
  "client_secret": null,
  "redirect_uris": ["http://127.0.0.1/callback", "editor://a.example/b?c=d"],
  "grant_types": ["authorization_code", "refresh_token"],
  "token_endpoint_auth_method": "none"
}"#;

const APPLY_FILE: &str = r#"
managed_by = "git"
settings = { history = "90d" }
sso.issuer = "https://id.example.org"
[[attribute]]
name = "cost_center"
syntax = "text"
[[group]]
name = "engineers"
members = ["ana"]
attributes = { description = "Engineering", gid_number = 7 }
[[service]]
name = "backup"
[[provider]]
name = "github"
create_accounts = true
[[app]]
name = "gitea"
url = "https://git.example.org"
everybody = true
[[receiver]]
app = "gitea"
webhook = "https://git.example.org/changes"
"#;

#[test]
fn the_corpus_passes() {
    quorid_corpus::replay("operator_files", check, seeds);
}
