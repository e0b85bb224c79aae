//! The CA of a new cluster: where it comes from, and where its key goes.

use quorid_api::{Client, pem};
use quorid_net::certs::{CA_DAYS, CertPaths, CertificateAuthority, to_pem, write_file};

use super::recovery::BackupSource;
use crate::{
    commands::cert::manage,
    shared::{
        errors::{CommandFailure, CommandResult},
        installation::admin::AdminCredentialsFolder,
        terminal::CliOutputWriter,
    },
};

pub(super) struct ClusterCa {
    pub(super) authority: CertificateAuthority,
    /// Whether the CA comes from an earlier cluster.
    pub(super) is_reused: bool,
    /// Whether the key is stored only in the cluster, and not in `ca.key`.
    pub(super) is_only_in_cluster: bool,
    pub(super) files: CertPaths,
}

impl ClusterCa {
    /// Uses the admin's `ca.key`, or else the CA in the backup, or else a new one. `can_seal` says
    /// whether the cluster will get the key, encrypted to the backup key. `prefers_no_file` says
    /// whether that should be the only copy.
    pub(super) fn choose(
        admin: &AdminCredentialsFolder,
        backup: Option<&BackupSource<'_>>,
        can_seal: bool,
        prefers_no_file: bool,
        out: CliOutputWriter,
    ) -> CommandResult<Self> {
        let files = CertPaths::authority(&admin.dir);
        if files.key.exists() {
            if backup.is_some_and(BackupSource::wants_new_ca) {
                let why = format!("--new-ca would replace {}", files.key.display());
                return Err(CommandFailure::usage(why).hint("move that directory aside"));
            }
            return Ok(Self {
                authority: CertificateAuthority::read(&admin.dir)?,
                is_reused: true,
                is_only_in_cluster: false,
                files,
            });
        }
        let restored = backup.and_then(|backup| backup.authority(out));
        let is_reused = restored.is_some();
        // If the old cluster had the only copy of the key, the restored one does too.
        let had_no_file = is_reused && backup.is_some_and(BackupSource::is_only_ca_key);
        let ca = restored.map_or_else(|| CertificateAuthority::generate(CA_DAYS), Ok)?;
        // Do not overwrite the `ca.crt` of another cluster, unless `--force` replaces the admin's
        // files.
        let is_another_ca = pem::authorities(&files.certificate)
            .is_ok_and(|known| !known.contains(ca.certificate()));
        if is_another_ca && !admin.replaces {
            let why = format!("{} belongs to another CA", files.certificate.display());
            return Err(CommandFailure::usage(why).hint("another --client-dir"));
        }
        Ok(Self {
            authority: ca,
            is_reused,
            is_only_in_cluster: had_no_file || (can_seal && prefers_no_file),
            files,
        })
    }

    /// Writes the files that the admin does not have yet.
    pub(super) fn save(&self, admin: &AdminCredentialsFolder) -> CommandResult {
        if self.files.key.exists() {
            return Ok(());
        }
        if !self.is_only_in_cluster {
            self.authority.save_key(&admin.dir)?;
        }
        let certificate = to_pem(self.authority.certificate());
        write_file(&self.files.certificate, &certificate, 0o644, true)?;
        Ok(())
    }

    /// Stores the encrypted key and the first server's certificate renewals in the running cluster.
    pub(super) async fn hand_over(&self, client: &Client, recipients: &[String]) -> CommandResult {
        manage::hand_over(client, &self.authority, recipients, self.is_only_in_cluster).await
    }
}
