//! Checks whether a server's certificate is suitable, before the server starts with it or reloads
//! it.

use std::sync::Arc;

use quorid_api::Endpoint;
use rustls::client::{WebPkiServerVerifier, danger::ServerCertVerifier as _};
use rustls_pki_types::{ServerName, UnixTime};

use super::{
    Holder, SERVER_UNIT, TlsSetupError,
    explain::{Diagnosis, TlsRole, explain},
    holder_of,
    loaded::{LoadedCertificates, refused},
    peer_server_name,
    public::unfit,
};
use crate::{
    certs::{CertPaths, parse_details},
    named_server::NamedServer,
};

/// Permission bit that lets every user of the host read a file.
const READ_BY_ALL: u32 = 0o004;

impl LoadedCertificates {
    /// Verifies the certificate as other servers will: it must name this server, and be valid both
    /// for accepting their connections and for connecting to them.
    pub(super) fn check(&self, own: &NamedServer) -> Result<(), TlsSetupError> {
        self.check_holder(own)?;
        self.check_server(own, &peer_server_name(&own.name))?;
        self.client_verifier()?
            .verify_client_cert(&self.chain[0], &self.chain[1..], UnixTime::now())
            .map(drop)
            .map_err(|error| self.explained(&error, own, TlsRole::Client))
    }

    fn check_holder(&self, own: &NamedServer) -> Result<(), TlsSetupError> {
        let name = &own.name;
        let reason = match holder_of(&self.chain[0]) {
            Holder::Server(holder) if holder == *name => return Ok(()),
            Holder::Server(holder) => {
                format!("belongs to server `{holder}`, not to `{name}`")
            }
            Holder::Admin(holder) => {
                format!("belongs to admin `{holder}`, not to a server")
            }
            Holder::Other => format!(
                "isn't a server certificate: its subject must have the organizational unit {SERVER_UNIT}"
            ),
        };
        Err(unfit(&self.files.cert, reason, &self.remedy(own)))
    }

    /// Checks that the server's certificate is valid for the host in the server's client address.
    pub(super) fn check_host(&self, own: &NamedServer) -> Result<(), TlsSetupError> {
        self.check_server(own, &host_of(own))
    }

    /// Verifies the server's certificate as a client would that connects to `host`.
    fn check_server(&self, own: &NamedServer, host: &str) -> Result<(), TlsSetupError> {
        let roots = Arc::clone(&self.roots);
        let provider = Arc::clone(&self.provider);
        let verifier = WebPkiServerVerifier::builder_with_provider(roots, provider);
        let verifier = verifier.build().map_err(refused)?;
        let server_name = ServerName::try_from(host).map_err(|_| {
            let reason =
                format!("cannot be verified: `{host}` is neither a host name nor an IP address");
            unfit(&self.files.cert, reason, &self.remedy(own))
        })?;
        let leaf = &self.chain[0];
        let intermediates = &self.chain[1..];
        verifier
            .verify_server_cert(leaf, intermediates, &server_name, &[], UnixTime::now())
            .map(drop)
            .map_err(|error| self.explained(&error, own, TlsRole::Server(host)))
    }

    fn explained(
        &self,
        error: &rustls::Error,
        own: &NamedServer,
        role: TlsRole<'_>,
    ) -> TlsSetupError {
        let Diagnosis { reason, remedy } = explain(error, &self.files.ca, role);
        let new_certificate = self.remedy(own);
        let remedy = match remedy {
            Some(remedy) => format!("{remedy}, or {new_certificate}"),
            None => new_certificate,
        };
        unfit(&self.files.cert, reason, &remedy)
    }

    pub(super) fn warnings(&self, own: &NamedServer) -> Vec<String> {
        let mut warnings = Vec::new();
        if let Err(error) = self.check_host(own) {
            let address = &own.client_address;
            warnings.push(format!("clients cannot connect to {address}: {error}"));
        }
        let public = self.public.as_ref();
        let public = public.map(|public| (&public.key_path, public.key_mode));
        for (key, mode) in [(&self.files.key, self.key_mode)].into_iter().chain(public) {
            if mode & READ_BY_ALL != 0 {
                let key = key.display();
                warnings.push(format!(
                    "every user on this host can read the private key {key}; try: chmod 600 {key}"
                ));
            }
        }
        warnings
    }

    /// Returns the command for creating a new certificate for this server.
    pub(super) fn remedy(&self, own: &NamedServer) -> String {
        self.remedy_for(&own.name, Some(host_of(own)))
    }

    /// Returns the command for creating a new certificate for a server whose address may be
    /// unknown. If the new files must be copied, also names the destination.
    pub(super) fn remedy_for(&self, name: &str, client_host: Option<String>) -> String {
        let mut hosts = Vec::new();
        for host in self.hosts_of(name).into_iter().chain(client_host) {
            if !hosts.contains(&host) {
                hosts.push(host);
            }
        }
        let hosts: String = hosts.iter().map(|host| format!(" --host {host}")).collect();
        let ca = &self.ca_dir;
        let command = format!(
            "quorid cert server {name}{hosts} --ca {} --force",
            ca.display()
        );
        let new_files = CertPaths::named(ca, name);
        let files = &self.files;
        if (&new_files.certificate, &new_files.key) == (&files.cert, &files.key) {
            return command;
        }
        format!(
            "{command} on the host that has the CA key, then copy {} to {} and {} to {}",
            new_files.certificate.display(),
            files.cert.display(),
            new_files.key.display(),
            files.key.display()
        )
    }

    /// Returns the host names for clients in the server's current certificate; empty if the
    /// certificate belongs to another server.
    fn hosts_of(&self, name: &str) -> Vec<String> {
        if holder_of(&self.chain[0]) != Holder::Server(name.to_owned()) {
            return Vec::new();
        }
        let mut hosts =
            parse_details(&self.chain[0]).map_or_else(|_| Vec::new(), |details| details.hosts);
        hosts.retain(|host| *host != peer_server_name(name));
        hosts
    }
}

/// Returns the host of the server's client address.
fn host_of(own: &NamedServer) -> String {
    let address = own.client_address.parse();
    address.map_or_else(
        |_| own.client_address.clone(),
        |address: Endpoint| address.host().to_owned(),
    )
}
