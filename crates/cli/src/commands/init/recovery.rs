//! Disaster recovery options of `quorid init`: backups, the audit log, and restoring from a backup.

use std::path::{Path, PathBuf};

use clap::Args;
use quorid_api::proto::AcmeSettings;
use quorid_directory::Time;
use quorid_formats::backup_key::BackupPublicKey;
use quorid_net::{certs::CertificateAuthority, named_server::NamedServer};
use quorid_node::secrets::ADVICE;
use quorid_oidc::OidcIssuerUrl;
use quorid_runtime::seams::{Clock as _, SystemClock};
use quorid_server::{
    backup::{BackupDecryptionKeys, BackupFileError, VerifiedBackupSummary},
    restore::{
        BackupRestoreError, BackupRestoreSummary, RestoreOptions, Revocations, open_verified,
        rebuild::RebuiltState, restore,
    },
};
use zeroize::Zeroizing;

use crate::{
    commands::{
        backup::{
            BackupDecryptionOptions,
            archive::{ArchiveOptions, without_backups},
            ask_key,
        },
        cert::ca_key,
        restore::{DRILL, advise},
    },
    shared::{
        errors::{CommandFailure, CommandResult},
        installation::ServerInstallOptions,
        password,
        record::time_of_ms,
        terminal::CliOutputWriter,
    },
};

#[derive(Args, Debug)]
#[command(next_help_heading = "Backups")]
pub(super) struct RecoveryOptions {
    /// Restore the users, apps, keys, mail server and public URL from this backup file, bucket or
    /// directory. The CA and the ACME settings are also restored. If the backup has no ACME
    /// settings, --behind-proxy is the default
    #[arg(long, value_name = "FILE")]
    from_backup: Option<PathBuf>,
    #[command(flatten)]
    keys: BackupDecryptionOptions,
    #[command(flatten)]
    archive: ArchiveOptions,
    /// Restore a test copy, which opens no outgoing connections and shows a drill banner on every
    /// page
    #[arg(long, requires = "from_backup", conflicts_with_all = ["acme", "floating_ip"])]
    pub(super) drill: bool,
    /// Create a new CA and backup key instead of keeping those in the backup, for example if either
    /// was stolen
    #[arg(long, requires = "from_backup")]
    new_ca: bool,
    /// Encrypt scheduled backups to this age public key; may be given several times [default: the
    /// public key of --identity, or a new key, which is shown once]
    #[arg(
        long = "backup-recipient",
        value_name = "AGE1...",
        conflicts_with = "no_backups"
    )]
    recipients: Vec<BackupPublicKey>,
    /// Disable scheduled backups
    #[arg(long)]
    no_backups: bool,
    /// Disable the audit log
    #[arg(long)]
    pub(super) no_audit_log: bool,
}

/// The verified backup from which the cluster is restored.
pub(super) struct BackupSource<'a> {
    file: &'a Path,
    keys: BackupDecryptionKeys,
    summary: VerifiedBackupSummary,
    /// The state that was rebuilt from a backup and the archived log, if `--from-backup` names a
    /// bucket or a directory. `None` for a single file.
    rebuilt: Option<RebuiltState>,
    pub(super) is_drill: bool,
    wants_new_ca: bool,
}

/// The keys for the scheduled backups.
#[derive(Default)]
pub(super) struct BackupKeys {
    /// Empty if there are no scheduled backups.
    pub(super) recipients: Vec<String>,
    /// The private key, if it was just generated.
    pub(super) generated: Option<Zeroizing<String>>,
}

impl RecoveryOptions {
    /// Verifies the backup, before anything is installed. Asks for its key at a terminal, if none
    /// is given.
    pub(super) fn open_backup(
        &self,
        install_options: &ServerInstallOptions,
        out: CliOutputWriter,
    ) -> CommandResult<Option<BackupSource<'_>>> {
        let Some(file) = &self.from_backup else {
            self.check_no_restore_options()?;
            return Ok(None);
        };
        let new_source = |keys, summary, rebuilt| BackupSource {
            file,
            keys,
            summary,
            rebuilt,
            is_drill: self.drill,
            wants_new_ca: self.new_ca,
        };
        // `--from-backup` names either a bucket or directory of scheduled backups, or a single
        // file.
        if let Some(chosen) = self.archive.choose(file)? {
            install_options.check_no_other_server()?;
            let keys = self.keys.keys_or_ask()?.unwrap_or_default();
            let rebuilt = chosen.rebuild(&keys, &install_options.data_dir, out)?;
            let summary = rebuilt.summary.clone();
            return Ok(Some(new_source(keys, summary, Some(rebuilt))));
        }
        // `choose` did not accept this directory as one of backups.
        if file.is_dir() {
            return Err(without_backups(&file.to_string_lossy()));
        }
        let mut keys = self.keys.keys()?;
        let mut opened = open_verified(file, &keys);
        // Only opening the file shows whether it needs a key, so ask afterwards and try again.
        if let Err(BackupRestoreError::Backup { error, .. }) = &opened
            && matches!(error, BackupFileError::Encrypted)
            && password::can_ask()
        {
            ask_key(&mut keys)?;
            opened = open_verified(file, &keys);
        }
        let (_, summary) = opened.map_err(|error| failure(&error))?;
        Ok(Some(new_source(keys, summary, None)))
    }

    /// Fails if options are given that need `--from-backup`.
    fn check_no_restore_options(&self) -> CommandResult {
        if !self.keys.identities.is_empty() {
            let why = "--identity can only be used with --from-backup";
            return Err(CommandFailure::usage(why));
        }
        if self.archive.are_given() {
            let why = "--until, --cluster and the bucket options need --from-backup";
            let hint =
                "quorid backup set --bucket URL, to send a new cluster's backups to a bucket";
            return Err(CommandFailure::usage(why).hint(hint));
        }
        Ok(())
    }

    /// Chooses the public keys (recipients) that scheduled backups are encrypted to. The first of
    /// these applies: those stored in the backup, `--backup-recipient`, those of `--identity`, or a
    /// new key.
    pub(super) fn backup_keys(
        &self,
        source: Option<&BackupSource<'_>>,
    ) -> CommandResult<BackupKeys> {
        if self.no_backups {
            return Ok(BackupKeys::default());
        }
        // `--new-ca` also replaces the backup key, which may have been stolen with the CA key.
        let source = if self.new_ca { None } else { source };
        let stored_recipients = source.map_or(&[][..], |source| &source.summary.recipients);
        if !stored_recipients.is_empty() {
            // `--backup-recipient` would have no effect here: it goes into the server's
            // `[fallback]` table, which the restored cluster setting overrides.
            if !self.recipients.is_empty() {
                return Err(CommandFailure::usage(
                    "the backup already specifies the keys for scheduled backups",
                )
                .hint("omit --backup-recipient, then run: quorid backup set --recipient AGE1..."));
            }
            return Ok(BackupKeys {
                recipients: stored_recipients.to_vec(),
                generated: None,
            });
        }
        if !BackupPublicKey::can_combine(&self.recipients) {
            return Err(CommandFailure::usage(
                "post-quantum recipients cannot be combined with others",
            ));
        }
        // A mix of post-quantum and other `--identity` keys is no error: it is just not used.
        let identity_recipients = source
            .map(|source| source.keys.public.as_slice())
            .filter(|keys| BackupPublicKey::can_combine(keys));
        let given = if self.recipients.is_empty() {
            identity_recipients.unwrap_or_default()
        } else {
            &self.recipients
        };
        if given.is_empty() {
            let (public, private) = BackupPublicKey::generate();
            return Ok(BackupKeys {
                recipients: vec![public.to_string()],
                generated: Some(private),
            });
        }
        Ok(BackupKeys {
            recipients: given.iter().map(ToString::to_string).collect(),
            generated: None,
        })
    }
}

impl BackupSource<'_> {
    pub(super) fn url(&self) -> Option<OidcIssuerUrl> {
        OidcIssuerUrl::parse(self.summary.issuer.as_ref()?).ok()
    }

    pub(super) fn acme(&self) -> Option<AcmeSettings> {
        let acme = self.summary.certificates.acme.clone()?;
        Some(quorid_frontend::certificates::acme_message(acme.settings))
    }

    pub(super) fn wants_new_ca(&self) -> bool {
        self.wants_new_ca
    }

    /// Whether the old cluster had the only copy of the CA key, with no `ca.key` file.
    pub(super) fn is_only_ca_key(&self) -> bool {
        self.summary.certificates.is_only_ca_key
    }

    /// Decrypts the CA in the backup. `None` if the new cluster needs another one.
    pub(super) fn authority(&self, out: CliOutputWriter) -> Option<CertificateAuthority> {
        let sealed = &self.summary.certificates.ca_key;
        if self.wants_new_ca || sealed.is_empty() {
            return None;
        }
        let ciphertexts = sealed.iter().map(|key| key.ciphertext.as_slice());
        let why = match ca_key::open(ciphertexts, &self.keys) {
            Ok(Some(ca)) => return Some(ca),
            Ok(None) => "no --identity key can decrypt it".to_owned(),
            Err(failure) => failure.message,
        };
        out.warn(&format!("cannot reuse the CA in the backup: {why}"));
        None
    }

    /// Creates the server's data directory from the backup. `revoke_servers_until` is `Some` if the
    /// CA is reused: server certificates issued up to that time are then revoked. With `None`, the
    /// backup's CA key and certificate renewals are dropped.
    pub(super) fn restore(
        &self,
        directory: &Path,
        server: NamedServer,
        revoke_servers_until: Option<Time>,
        keys: &BackupKeys,
    ) -> CommandResult<BackupRestoreSummary> {
        let revocations = Revocations {
            servers: revoke_servers_until,
            drops_ca: revoke_servers_until.is_none(),
            // `--new-ca` also replaces the backup keys in the restored settings.
            recipients: self.wants_new_ca.then(|| keys.recipients.clone()),
        };
        let options = RestoreOptions {
            now: SystemClock.now(),
            is_drill: self.is_drill,
            revocations,
        };
        let restored = match &self.rebuilt {
            Some(rebuilt) => rebuilt.install(server, &options),
            None => restore(self.file, &self.keys, directory, server, &options),
        };
        restored.map_err(|error| failure(&error))
    }

    /// Reports what was not restored, and what to do about the other servers and the old
    /// certificates.
    pub(super) fn advise(&self, has_email: bool, keeps_ca: bool, out: CliOutputWriter) {
        if self.summary.lacks_secret {
            out.warn(&format!("the backup does not contain the cluster secret, so users cannot log in to apps or use \
                MFA; {ADVICE}"));
        }
        if !self.summary.has_mail && !has_email {
            out.warn("the backup has no email settings; try: quorid email set");
        }
        if self.is_drill {
            return out.note(DRILL);
        }
        advise(out);
        out.note("this is a new cluster: permanently stop the old cluster's servers, and add new ones with `quorid \
            cluster invite`");
        out.note(if keeps_ca {
            "the CA is the same: the old server certificates are revoked, but admin certificates \
             still work; if one was stolen, revoke it with `quorid cluster revoke`"
        } else {
            "the CA is new: invite the other admins again, and give LDAP and API clients the new ca.crt"
        });
        out.note("provisioning is paused until you run `quorid provisioning resume APP`; backups do not include \
            --ldap, --language, --access or --timing");
    }

    pub(super) fn to_text(&self) -> String {
        let head = &self.summary.head;
        format!(
            "{} accounts and {} groups, as of {}",
            head.accounts,
            head.groups,
            time_of_ms(head.time_ms)
        )
    }
}

fn failure(error: &BackupRestoreError) -> CommandFailure {
    CommandFailure::usage(error.to_string()).hints(error.hint())
}
