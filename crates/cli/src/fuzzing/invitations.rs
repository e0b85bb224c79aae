//! Fuzz target for invitations: tokens, and the sealed messages between `quorid join` and the
//! inviting command. The first byte of an input selects what is tested.

use std::{path::Path, sync::LazyLock};

use prost::{DecodeError, Message as _};
use quorid_api::proto::{
    Invitation, InvitedAnswer, InvitedRequest, SharedMailSettings, SharedSettings,
    invitation::Invited, invited_answer::Refusal,
};
use quorid_corpus::seed;
use quorid_net::certs::{
    self, CA_DAYS, CertPaths, CertificatePurpose, NewCertificateSubject, parse_details,
};
use quorid_server::config::{self, ValidatedServerConfig};
use rustls_pki_types::{CertificateDer, pem::PemObject as _};
use tempfile::TempDir;

use super::server_answers::assert_harmless;
use crate::{commands::join, shared::installation::LocalServerInstallation};

/// Name of the invited server in all invitations of this fuzz target.
const NAME: &str = "s4";

/// Checks that an invitation token has only one valid text, that an authenticated message decodes
/// to the original, and that an invited server gets nothing beyond its invitation.
pub fn check(data: &[u8]) {
    let Some((kind, bytes)) = data.split_first() else {
        return;
    };
    // Inputs of the fuzz target that cannot be decoded are skipped.
    let _ = decode(*kind, bytes);
}

fn decode(kind: u8, bytes: &[u8]) -> Result<(), DecodeError> {
    match kind % 5 {
        0 => token(&String::from_utf8_lossy(bytes)),
        1 => token(&Invitation::decode(bytes)?.token()),
        2 => {
            let request = InvitedRequest::decode(bytes)?;
            let invitation = invitation();
            assert_eq!(invitation.open_request(bytes), None, "it has no seal");
            let sealed = invitation.seal_request(&request);
            assert_eq!(invitation.open_request(&sealed).as_ref(), Some(&request));
            certificate(&request);
        }
        3 => {
            let answer = InvitedAnswer::decode(bytes)?;
            let invitation = invitation();
            assert_eq!(invitation.open_answer(b"", bytes), None, "it has no seal");
            let sealed = invitation.seal_answer(b"", &answer);
            assert_eq!(invitation.open_answer(b"", &sealed).as_ref(), Some(&answer));
            if let Some(refused) = join::refusal(&answer) {
                assert_harmless(&refused.to_text());
            }
        }
        _ => configuration(&SharedSettings::decode(bytes)?),
    }
    Ok(())
}

fn invitation() -> Invitation {
    Invitation {
        secret: vec![7; 16],
        servers: vec!["10.0.0.1:7400".to_owned()],
        authorities: vec![vec![7; 32]],
        ..Invitation::new(Invited::Server(NAME.to_owned()))
    }
}

fn token(text: &str) {
    let invitation = match Invitation::parse(text) {
        Ok(invitation) => invitation,
        Err(error) => return assert_ne!(error.to_string(), ""),
    };
    assert_eq!(
        Invitation::parse(&invitation.token()).as_ref(),
        Ok(&invitation)
    );
    invitation.tls();
    let invited = invitation.invited.as_ref().expect("it was checked");
    if join::check_invited(invited).is_ok() {
        let files = CertPaths::named(Path::new("/etc"), invited.name());
        assert_eq!(files.certificate.parent(), Some(Path::new("/etc")));
        assert_harmless(&invited.to_string());
    }
}

static CA: LazyLock<TempDir> = LazyLock::new(|| {
    let folder = tempfile::tempdir().expect("a folder");
    certs::make_ca(folder.path(), CA_DAYS).expect("an authority");
    folder
});

/// Checks that the issued certificate always names the invited server, whatever the certificate
/// request asks for.
fn certificate(request: &InvitedRequest) {
    let applicant = NewCertificateSubject::Server {
        name: NAME,
        hosts: &request.hosts,
    };
    let signed = certs::CertificateAuthority::read(CA.path())
        .and_then(|authority| authority.sign_for(&applicant, &request.public_key, 1));
    let pem = match signed {
        Ok(pem) => pem,
        Err(error) => return assert_ne!(error.to_string(), ""),
    };
    let der = CertificateDer::from_pem_slice(pem.as_bytes()).expect("a certificate");
    let facts = parse_details(&der).expect("a certificate");
    assert_eq!(
        (facts.name.as_str(), facts.purpose),
        (NAME, CertificatePurpose::Server)
    );
    // Servers identify each other by DNS names under `.server.quorid`, so the certificate must
    // contain only the invited server's name in that domain.
    let peers = facts.hosts.iter();
    let peers: Vec<_> = peers
        .filter(|peer| peer.ends_with(".server.quorid"))
        .collect();
    assert_eq!(peers, ["s4.server.quorid"]);
}

/// Checks that the settings which a new server receives from the cluster cannot inject other
/// settings into its configuration file.
fn configuration(shared: &SharedSettings) {
    let installed = LocalServerInstallation::for_fuzzing(NAME);
    let server = installed.server("10.0.0.4");
    let text = installed.configuration(&server, "join = true", shared);
    let settings = config::parse(Path::new("quorid.toml"), &text);
    match settings.and_then(ValidatedServerConfig::from_settings) {
        Err(error) => assert_ne!(error.to_string(), ""),
        Ok(config) => {
            assert_eq!(config.own, server, "{text}");
            assert_eq!(config.data_dir, installed.data_dir(), "{text}");
        }
    }
}

/// Initial inputs for the fuzzer, one of each kind. The request has a public key as `quorid join`
/// makes it.
pub fn seeds() -> Vec<Vec<u8>> {
    let folder = tempfile::tempdir().expect("a folder");
    let request = InvitedRequest {
        public_key: certs::key_of(&folder.path().join("s4.key")).expect("a key"),
        hosts: ["10.0.0.4", "s4.example", "::1"].map(str::to_owned).into(),
        client_address: "10.0.0.4:7400".to_owned(),
        peer_address: "10.0.0.4:7401".to_owned(),
        ..InvitedRequest::of_new_run()
    };
    let answer = InvitedAnswer {
        refusal: Refusal::Hosts.into(),
        why: "clients reach server s1 at 10.0.0.1\u{1b}[2J".to_owned(),
        certificate: "-----BEGIN CERTIFICATE-----".to_owned(),
        authorities: "-----BEGIN CERTIFICATE-----".to_owned(),
    };
    let shared = SharedSettings {
        access: "closed".to_owned(),
        self_rename: true,
        heartbeat_ms: 40,
        election_min_ms: 150,
        election_max_ms: 350,
        ldap_base: "dc=example,dc=org".to_owned(),
        ldap_ports: vec![636],
        password_length_min: 20,
        has_password_length_min: true,
        client_listen: "0.0.0.0:7400".to_owned(),
        peer_listen: "10.0.0.1:7401".to_owned(),
        ldap_listen: vec!["127.0.0.1:636".to_owned()],
        http_listen: "[::]:7480".to_owned(),
        http_proxies: vec!["10.0.0.5/32".to_owned()],
        url: "https://id.example.org".to_owned(),
        language: "de".to_owned(),
        fallback: None,
        floating_ip: "10.0.0.100".to_owned(),
        has_acme: false,
        mail: Some(SharedMailSettings {
            server: "mail.example.org:587".to_owned(),
            from: "id@example.org".to_owned(),
            tls: "starttls".to_owned(),
            user: "id".to_owned(),
            ..SharedMailSettings::default()
        }),
    };
    let admin = Invitation::new(Invited::Operator("ana".to_owned()));
    vec![
        [b"\0", invitation().token().as_bytes()].concat(),
        seed(1, &invitation()),
        seed(1, &admin),
        seed(2, &request),
        seed(3, &answer),
        seed(4, &shared),
    ]
}

#[test]
fn the_corpus_passes() {
    quorid_corpus::replay("invitations", check, seeds);
}
