//! Tests of reading the owner of a certificate, and of which certificates a server accepts as its
//! own.

mod renewals;

use std::{fs::Permissions, io, os::unix::fs::PermissionsExt as _, path::PathBuf};

use quorid_runtime::seams::Clock;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    SanType, date_time_ymd,
};
use rustls_pki_types::pem::PemObject as _;
use tempfile::TempDir;

use super::*;

struct TlsTestCa {
    dir: TempDir,
    issuer: Issuer<'static, KeyPair>,
}

fn new_ca() -> TlsTestCa {
    let dir = tempfile::tempdir().expect("directory");
    let key = KeyPair::generate().expect("key");
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params
        .distinguished_name
        .push(DnType::CommonName, "test CA");
    let certificate = params.self_signed(&key).expect("signed");
    std::fs::write(dir.path().join("ca.crt"), certificate.pem()).expect("written");
    TlsTestCa {
        dir,
        issuer: Issuer::new(params, key),
    }
}

impl TlsTestCa {
    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Issues a certificate and writes the files `<name>.crt` and `<name>.key`.
    fn issue(
        &self,
        name: &str,
        unit: &str,
        alter: impl FnOnce(&mut CertificateParams),
    ) -> ServerTlsFilePaths {
        let mut params = CertificateParams::new(vec![peer_server_name(name)]).expect("names");
        params.distinguished_name.push(DnType::CommonName, name);
        params
            .distinguished_name
            .push(DnType::OrganizationalUnitName, unit);
        params.extended_key_usages = vec![
            ExtendedKeyUsagePurpose::ServerAuth,
            ExtendedKeyUsagePurpose::ClientAuth,
        ];
        alter(&mut params);
        let key = KeyPair::generate().expect("key");
        let certificate = params.signed_by(&key, &self.issuer).expect("signed");
        let files = ServerTlsFilePaths {
            ca: self.path("ca.crt"),
            cert: self.path(&format!("{name}.crt")),
            key: self.path(&format!("{name}.key")),
            public: None,
        };
        std::fs::write(&files.cert, certificate.pem()).expect("written");
        std::fs::write(&files.key, key.serialize_pem()).expect("written");
        files
    }
}

/// Returns the name and addresses of a test server whose client address is on localhost.
fn server(name: &str) -> NamedServer {
    NamedServer {
        name: name.to_owned(),
        client_address: "localhost:7400".to_owned(),
        peer_address: "localhost:7401".to_owned(),
    }
}

fn for_clients(params: &mut CertificateParams) {
    let host = "localhost".try_into().expect("a name");
    params.subject_alt_names.push(SanType::DnsName(host));
}

fn verdict(files: &ServerTlsFilePaths, name: &str) -> String {
    match ServerTls::load(files).and_then(|tls| tls.check(&server(name))) {
        Ok(()) => "fits".to_owned(),
        Err(error) => error.to_string(),
    }
}

#[test]
fn a_server_starts_with_its_own_valid_certificate_only() {
    let (ca, foreign) = (new_ca(), new_ca());
    let good = ca.issue("n1", SERVER_UNIT, |_| {});
    assert_eq!(verdict(&good, "n1"), "fits");

    let admin = ca.issue("ana", ADMIN_UNIT, |_| {});
    let unknown = ca.issue("bob", "visitors", |_| {});
    let expired = ca.issue("n2", SERVER_UNIT, |p| {
        p.not_after = date_time_ymd(2020, 1, 1)
    });
    let early = ca.issue("n4", SERVER_UNIT, |p| {
        p.not_before = date_time_ymd(3000, 1, 1)
    });
    let usage = |name, usage| ca.issue(name, SERVER_UNIT, |p| p.extended_key_usages = vec![usage]);
    let answers_only = usage("n5", ExtendedKeyUsagePurpose::ServerAuth);
    let connects_only = usage("n6", ExtendedKeyUsagePurpose::ClientAuth);
    let nameless = ca.issue("n3", SERVER_UNIT, |p| p.subject_alt_names.clear());
    let of_foreign = ServerTlsFilePaths {
        ca: ca.path("ca.crt"),
        ..foreign.issue("n1", SERVER_UNIT, |_| {})
    };
    let other_key = ServerTlsFilePaths {
        key: expired.key.clone(),
        ..good.clone()
    };
    let missing = ServerTlsFilePaths {
        cert: ca.path("nowhere.crt"),
        ..good.clone()
    };
    let not_pem = ServerTlsFilePaths {
        cert: ca.path("n1.txt"),
        ..good.clone()
    };
    std::fs::write(&not_pem.cert, "hello").expect("written");

    let table = [
        (good, "n9", "belongs to server `n1`, not to `n9`"),
        (admin, "ana", "belongs to admin `ana`, not to a server"),
        (unknown, "bob", "isn't a server certificate"),
        (expired, "n2", "has expired"),
        (early, "n4", "isn't valid yet"),
        (
            answers_only,
            "n5",
            "is missing the extended key usage clientAuth",
        ),
        (
            connects_only,
            "n6",
            "is missing the extended key usage serverAuth",
        ),
        (nameless, "n3", "isn't valid for the host n3.server.quorid"),
        (of_foreign, "n1", "wasn't issued by the CA"),
        (other_key, "n1", "don't match"),
        (missing, "n1", "nowhere.crt: No such file"),
        (not_pem, "n1", "no PEM certificate"),
    ];
    for (files, name, expected) in table {
        let verdict = verdict(&files, name);
        assert!(
            verdict.contains(expected),
            "{verdict:?} should say {expected:?}"
        );
    }
}

#[test]
fn holders_are_read_from_the_organisational_unit() {
    let ca = new_ca();
    let holder = |files: &ServerTlsFilePaths| {
        holder_of(&CertificateDer::from_pem_file(&files.cert).expect("certificate"))
    };
    assert_eq!(
        holder(&ca.issue("n1", SERVER_UNIT, |_| {})),
        Holder::Server("n1".to_owned())
    );
    assert_eq!(
        holder(&ca.issue("ana", ADMIN_UNIT, |_| {})),
        Holder::Admin("ana".to_owned())
    );
    assert_eq!(
        holder(&ca.issue("eve", "quorid-server2", |_| {})),
        Holder::Other
    );
    assert_eq!(
        holder_of(&CertificateDer::from(b"no certificate".to_vec())),
        Holder::Other
    );
}

#[test]
fn the_peer_port_accepts_only_servers() {
    let ca = new_ca();
    let server = ca.issue("n1", SERVER_UNIT, |_| {});
    let tls = ServerTls::load(&server).expect("loaded");
    let any = tls.loaded().client_verifier().expect("verifier");
    let port = ClientCertificateVerifier {
        of_ca: any,
        servers_only: true,
        revoked: tls.revoked().clone(),
    };
    let knock = |files: &ServerTlsFilePaths| {
        let certificate = CertificateDer::from_pem_file(&files.cert).expect("certificate");
        port.verify_client_cert(&certificate, &[], UnixTime::now())
    };
    assert!(knock(&server).is_ok());
    let refused = knock(&ca.issue("ana", ADMIN_UNIT, |_| {})).expect_err("not a server");
    let refused = handshake_failure(&io::Error::other(refused));
    assert!(refused.contains("admin `ana`"), "{refused}");
    assert!(knock(&ca.issue("eve", "visitors", |_| {})).is_err());
    assert!(knock(&new_ca().issue("n1", SERVER_UNIT, |_| {})).is_err());

    let own = tls.loaded().own().expect("a server's certificate");
    let revoked_until = |ms| tls.revoked().set([(own.holder.clone(), Time(ms))].into());
    revoked_until(own.issued_at.0 - 1);
    assert!(knock(&server).is_ok());
    revoked_until(own.issued_at.0);
    let refused = knock(&server).expect_err("revoked");
    assert_eq!(refused, rustls::CertificateError::Revoked.into());
}

#[test]
fn probable_mistakes_are_warnings_with_a_complete_command() {
    let ca = new_ca();
    let files = ca.issue("n1", SERVER_UNIT, |_| {});
    let mode = |mode| std::fs::set_permissions(&files.key, Permissions::from_mode(mode));
    mode(0o644).expect("changed");
    let warnings = ServerTls::load(&files)
        .expect("loaded")
        .warnings(&server("n1"));
    let [host, key] = &warnings[..] else {
        panic!("{warnings:?}");
    };
    let command = "try: quorid cert server n1 --host localhost --ca certs --force on the host that has the CA key, \
                   then copy certs/n1.crt to ";
    assert!(
        host.contains("isn't valid for the host localhost"),
        "{host}"
    );
    assert!(host.contains(command), "{host}");
    let command = format!("try: chmod 600 {}", files.key.display());
    assert!(key.ends_with(&command), "{key}");

    let files = ca.issue("n1", SERVER_UNIT, for_clients);
    mode(0o640).expect("changed");
    let tls = ServerTls::load(&files).expect("loaded");
    assert_eq!(tls.warnings(&server("n1")), Vec::<String>::new());
}

#[test]
fn new_files_are_used_if_they_fit_and_otherwise_the_old_ones_stay() {
    let ca = new_ca();
    let own = server("n1");
    let files = ca.issue("n1", SERVER_UNIT, for_clients);
    let tls = ServerTls::load(&files).expect("loaded");
    let (for_clients_now, to_peers) = (tls.server_config_clients(), tls.client_config_peers());
    assert!(!tls.renew(&own).expect("nothing new"));
    let old_key = std::fs::read(&files.key).expect("read");

    let refused = |expected: &str| {
        let refused = tls.renew(&own).expect_err(expected).to_string();
        assert!(
            refused.contains(expected),
            "{refused:?} should say {expected:?}"
        );
    };
    ca.issue("n1", SERVER_UNIT, |_| {});
    refused("isn't valid for the host localhost");
    ca.issue("n1", ADMIN_UNIT, for_clients);
    refused("belongs to admin `n1`");
    ca.issue("n1", SERVER_UNIT, for_clients);
    let new_key = std::fs::read(&files.key).expect("read");
    std::fs::write(&files.key, old_key).expect("written");
    refused("don't match");
    assert!(!for_clients_now.has_changed().expect("in use"));
    assert!(!to_peers.config.has_changed().expect("in use"));

    std::fs::write(&files.key, new_key).expect("written");
    assert!(tls.renew(&own).expect("they fit"));
    assert!(for_clients_now.has_changed().expect("in use"));
    assert!(to_peers.config.has_changed().expect("in use"));
    assert!(!tls.renew(&own).expect("nothing new"));
}

/// A test clock that always shows this time, in ms since 1970.
struct FixedTestClock(u64);

impl Clock for FixedTestClock {
    fn now(&self) -> Time {
        Time(self.0)
    }
}

#[test]
fn certificates_expire_soon_from_the_configured_number_of_days() {
    const DAY_MS: u64 = 86_400_000;
    // The time 2030-01-01T00:00:00Z, in ms since 1970.
    const END_MS: u64 = 1_893_456_000_000;
    let ca = new_ca();
    let files = ca.issue("n1", SERVER_UNIT, |p| {
        p.not_after = date_time_ymd(2030, 1, 1)
    });
    let tls = ServerTls::load(&files).expect("loaded");
    for (days_before, warning_days, is_soon) in
        [(31, 30, false), (30, 30, true), (1, 0, false), (0, 0, true)]
    {
        let clock = Arc::new(FixedTestClock(END_MS - days_before * DAY_MS));
        let expiry = tls.expiry(clock, warning_days);
        let expires = expiry.now();
        assert_eq!(expires.certificate, Time(END_MS));
        assert!(expires.authority > expires.certificate);
        assert_eq!(expires.is_soon, is_soon, "{days_before} {warning_days}");
        let warning = expiry.warning(&server("n1"));
        assert_eq!(warning.is_some(), is_soon);
        assert!(warning.is_none_or(|warning| warning.contains("expires at 2030-01-01T00:00:00Z")));
    }
}

#[test]
fn a_public_certificate_is_renewed_like_the_others_and_must_have_its_key() {
    let ca = new_ca();
    let own = server("n1");
    // Writes a certificate that is valid from January 1, 2030 until day `last_day` of April.
    let write = |last_day: u8| {
        let mut params = CertificateParams::new(vec!["id.example.org".to_owned()]).expect("names");
        params.not_before = date_time_ymd(2030, 1, 1);
        params.not_after = date_time_ymd(2030, 4, last_day);
        let key = KeyPair::generate().expect("key");
        let certificate = params.self_signed(&key).expect("signed");
        std::fs::write(ca.path("public.crt"), certificate.pem()).expect("written");
        std::fs::write(ca.path("public.key"), key.serialize_pem()).expect("written");
    };
    write(1);
    let files = ServerTlsFilePaths {
        public: Some(PublicCertPaths {
            cert: ca.path("public.crt"),
            key: ca.path("public.key"),
        }),
        ..ca.issue("n1", SERVER_UNIT, for_clients)
    };
    let tls = ServerTls::load(&files).expect("loaded");
    // A public certificate of 90 days is normally renewed when 30 days are left. So the server
    // warns later than the configured 30 days before its expiry.
    const DAY_MS: u64 = 86_400_000;
    const BEGIN_MS: u64 = 1_893_456_000_000;
    for (day, is_soon) in [(62, false), (68, true), (91, true)] {
        let expiry = tls.expiry(Arc::new(FixedTestClock(BEGIN_MS + day * DAY_MS)), 30);
        let public = expiry.now().public.expect("it has one");
        assert_eq!(
            (public.at, public.is_soon),
            (Time(BEGIN_MS + 90 * DAY_MS), is_soon)
        );
        let warnings = expiry.warnings(&own);
        let warned = warnings
            .iter()
            .any(|warning| warning.contains("public certificate for id.example.org"));
        assert_eq!(warned, is_soon, "{warnings:?}");
    }

    let old_key = std::fs::read(ca.path("public.key")).expect("read");
    write(2);
    let new_key = std::fs::read(ca.path("public.key")).expect("read");
    std::fs::write(ca.path("public.key"), old_key).expect("written");
    let refused = tls.renew(&own).expect_err("another key").to_string();
    for expected in ["public.crt", "public.key", "don't match"] {
        assert!(refused.contains(expected), "{refused}");
    }
    std::fs::write(ca.path("public.key"), new_key).expect("written");
    assert!(tls.renew(&own).expect("they fit"));
    assert!(!tls.renew(&own).expect("nothing new"));
}
