//! Creates the missing Secrets, and keeps their certificates current.
//!
//! The admin's Secret has the CA and the admin's certificate; the servers' Secret has `ca.crt`, and
//! a certificate and key for each pod.
//!
//! An *external* Secret is one named by `--external-secret`: the Kubernetes operator waits for it,
//! and never writes it. Independently of that, the operator issues no certificates if the admin's
//! Secret has no `ca.key`.

use std::{fs, path::Path};

use quorid_api::{Revocation, proto::revocation::Holder};
use quorid_formats::backup_key::BackupPublicKey;
use quorid_net::{certs, tls};
use rustls_pki_types::{CertificateDer, pem::PemObject as _};

use super::{
    OperatorArgs,
    api::{Api, Secret},
};
use crate::{
    commands::{
        admin::BACKUP_KEY_FILE,
        platform::{
            credentials::{self, CA_CERT, CA_KEY, Files},
            setup::KeyStore,
        },
    },
    shared::{
        errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
        terminal::CliOutputWriter,
    },
};

const SECRETS_PAGE: &str = "docs/operations/kubernetes.md#secrets";

pub(super) struct Secrets<'a> {
    pub(super) args: &'a OperatorArgs,
    pub(super) api: &'a Api,
    /// Directory with a copy of the admin's Secret, which commands in the pod use too.
    pub(super) dir: &'a Path,
    pub(super) out: CliOutputWriter,
}

impl Secrets<'_> {
    /// Adds missing or outdated certificates to the Secrets of the admin and of the servers.
    /// Returns the files of the admin's Secret.
    pub(super) async fn ensure(&self, revoked: &[Revocation]) -> CommandResult<Files> {
        let admin_secret = &self.args.admin_secret;
        let server_secret = &self.args.server_secret;
        let admin = self.read(admin_secret).await?;
        let servers = self.read(server_secret).await?;
        // The servers already have a CA. Creating the admin's Secret would generate a different
        // one.
        if admin.is_none() && servers.is_some() {
            let why = format!("the Secret {admin_secret} is missing, but {server_secret} exists");
            return Err(CommandFailure::usage(why).hint(SECRETS_PAGE));
        }
        let mut admin_files = admin
            .as_ref()
            .map(|secret| secret.files.clone())
            .unwrap_or_default();
        // This must precede `issue_admin`, which generates a new CA if `dir` has none, and would
        // otherwise reuse one that never reached the Secret.
        self.mirror(&admin_files)?;
        // Without the CA key nothing can be issued, so the servers' Secret must already exist.
        if admin.is_some() && !admin_files.contains_key(CA_KEY) {
            if servers.is_none() {
                let why = format!(
                    "cannot create the Secret {server_secret}: {admin_secret} has no {CA_KEY}"
                );
                return Err(CommandFailure::usage(why).hint(SECRETS_PAGE));
            }
            return Ok(admin_files);
        }
        // Write the admin's Secret first, so that the CA is stored before any server depends on it.
        if !self.is_external(admin_secret) {
            let mut issued = credentials::issue_admin(self.dir)?;
            // `issue_admin` returns all files, so keep only the new and changed ones.
            issued.retain(|name, content| admin_files.get(name) != Some(content));
            self.write(admin_secret, admin.as_ref(), &issued).await?;
            admin_files.extend(issued);
        }
        if !self.is_external(server_secret) {
            let no_files = Files::new();
            let existing = servers.as_ref().map_or(&no_files, |secret| &secret.files);
            let issued = self.issue_servers(existing, revoked)?;
            self.write(server_secret, servers.as_ref(), &issued).await?;
        }
        Ok(admin_files)
    }

    fn is_external(&self, name: &str) -> bool {
        let mut external_secrets = self.args.external_secrets.iter();
        external_secrets.any(|external| external == name)
    }

    /// Returns `None` only for a Secret that the operator may create. A missing external Secret is
    /// an error.
    async fn read(&self, name: &str) -> CommandResult<Option<Secret>> {
        match self.api.secret(name).await? {
            None if self.is_external(name) => {
                Err(CommandFailure::io(format!("waiting for the Secret {name}")))
            }
            secret => Ok(secret),
        }
    }

    /// Adds `files` to the Secret, unless there are none. `old` is the Secret as it was read.
    async fn write(&self, name: &str, old: Option<&Secret>, files: &Files) -> CommandResult {
        if !files.is_empty() {
            self.api.write_secret(name, old, files).await?;
            self.out.note(&format!("wrote the Secret {name}"));
        }
        Ok(())
    }

    /// Makes the local certificates and keys equal to those in the Secret.
    fn mirror(&self, files: &Files) -> CommandResult {
        for name in [CA_CERT, CA_KEY, "admin.crt", "admin.key"] {
            let path = self.dir.join(name);
            match (files.get(name), fs::read_to_string(&path).ok()) {
                (Some(content), local) if local.as_ref() != Some(content) => {
                    certs::write_file(&path, content, 0o600, true)?;
                }
                (None, Some(_)) => {
                    fs::remove_file(&path).or_failure(CommandFailure::io, path.display())?
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Returns the files to add to the servers' Secret. Certificates are issued in advance for pods
    /// beyond the replica count, because the kubelet takes a minute to notice a change. Scaling
    /// down revokes certificates, so those are reissued.
    fn issue_servers(&self, existing: &Files, revoked: &[Revocation]) -> CommandResult<Files> {
        let mut issued = Files::new();
        let ca = credentials::read(&self.dir.join(CA_CERT))?;
        if existing.get(CA_CERT) != Some(&ca) {
            issued.insert(CA_CERT.to_owned(), ca);
        }
        for server in self.args.servers() {
            let mut hosts = vec![self.args.host_of(&server.name)];
            hosts.extend_from_slice(&self.args.hosts);
            let cert_file = format!("{}.crt", server.name);
            let key_file = format!("{}.key", server.name);
            let is_current = existing.get(&cert_file).is_some_and(|pem| {
                credentials::is_current(pem, self.dir, &hosts) && !is_revoked(pem, revoked)
            });
            if !is_current || !existing.contains_key(&key_file) {
                let (certificate, key) = credentials::issue_server(self.dir, &server.name, &hosts)?;
                issued.extend([(cert_file, certificate), (key_file, key)]);
            }
        }
        Ok(issued)
    }
}

/// Whether a server's certificate is revoked. A revocation covers all certificates that were issued
/// to its holder until `issued_until_ms`.
fn is_revoked(pem: &str, revoked: &[Revocation]) -> bool {
    let der = CertificateDer::from_pem_slice(pem.as_bytes()).ok();
    let Some(certificate) = der.as_ref().and_then(tls::issuance_of) else {
        return false;
    };
    revoked.iter().any(|revocation| {
        let is_same_server = matches!(&revocation.holder, Some(Holder::Server(name))
            if name == certificate.holder.name().as_str());
        is_same_server && certificate.issued_at.0 <= revocation.issued_until_ms
    })
}

impl KeyStore for Secrets<'_> {
    async fn backup_key(&self, may_create: bool) -> CommandResult<Option<String>> {
        let name = &self.args.backup_key_secret;
        // Without `may_create`, the cluster already has its key and the Secret may have been
        // deleted. Unlike `read`, `api.secret` accepts that even for an external Secret.
        let secret = if may_create {
            self.read(name).await?
        } else {
            self.api.secret(name).await?
        };
        match secret {
            Some(mut secret) => {
                let why = format!("the Secret {name} has no {BACKUP_KEY_FILE}");
                let key = secret.files.remove(BACKUP_KEY_FILE);
                key.map(Some).ok_or_else(|| CommandFailure::input(why))
            }
            None if may_create => {
                let (_, private_key) = BackupPublicKey::generate();
                let key = private_key.to_string();
                let files = Files::from([(BACKUP_KEY_FILE.to_owned(), key.clone())]);
                self.write(name, None, &files).await?;
                Ok(Some(key))
            }
            None => Ok(None),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shared::record::now_ms;

    #[test]
    fn only_a_revocation_of_its_own_name_and_time_outdates_a_certificate() {
        let dir = tempfile::tempdir().expect("a directory");
        let before_ms = now_ms() - 2_000;
        credentials::issue_admin(dir.path()).expect("a CA");
        let hosts = ["id-3.example.org".to_owned()];
        let (pem, _) = credentials::issue_server(dir.path(), "id-3", &hosts).expect("issued");
        for (name, issued_until_ms, expected) in [
            ("id-3", now_ms(), true),
            ("id-3", before_ms, false),
            ("id-4", now_ms(), false),
        ] {
            let revocation = Revocation {
                holder: Some(Holder::Server(name.to_owned())),
                issued_until_ms,
            };
            assert_eq!(is_revoked(&pem, &[revocation]), expected, "{name}");
        }
    }
}
