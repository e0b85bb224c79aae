//! A certificate authority for one test, which issues certificates for servers and admins.

use std::{path::PathBuf, time::SystemTime};

use quorid_net::tls::{ADMIN_UNIT, SERVER_UNIT, ServerTlsFilePaths, peer_server_name};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
};
use tempfile::TempDir;

pub(crate) struct ClientPortTestCa {
    pub(crate) dir: TempDir,
    issuer: Issuer<'static, KeyPair>,
}

impl ClientPortTestCa {
    pub(crate) fn new() -> Self {
        let dir = tempfile::tempdir().expect("directory");
        let key = KeyPair::generate().expect("key");
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params
            .distinguished_name
            .push(DnType::CommonName, "test CA");
        let certificate = params.self_signed(&key).expect("signed");
        std::fs::write(dir.path().join("ca.crt"), certificate.pem()).expect("written");
        Self {
            dir,
            issuer: Issuer::new(params, key),
        }
    }

    pub(crate) fn server(&self, name: &str) -> ServerTlsFilePaths {
        self.issue(name, SERVER_UNIT, |params| {
            let names = [peer_server_name(name), "localhost".to_owned()];
            *params = CertificateParams::new(names).expect("names");
            params.extended_key_usages = vec![
                ExtendedKeyUsagePurpose::ServerAuth,
                ExtendedKeyUsagePurpose::ClientAuth,
            ];
        })
    }

    pub(crate) fn admin(&self, name: &str) -> ServerTlsFilePaths {
        self.issue(name, ADMIN_UNIT, |_| {})
    }

    pub(crate) fn admin_until(&self, name: &str, expiry: SystemTime) -> ServerTlsFilePaths {
        self.issue(name, ADMIN_UNIT, |params| params.not_after = expiry.into())
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn issue(
        &self,
        name: &str,
        unit: &str,
        alter: impl FnOnce(&mut CertificateParams),
    ) -> ServerTlsFilePaths {
        let mut params = CertificateParams::default();
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        alter(&mut params);
        params.distinguished_name.push(DnType::CommonName, name);
        params
            .distinguished_name
            .push(DnType::OrganizationalUnitName, unit);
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
