//! Gets the CA for signing: from `ca.key`, or from the cluster's copy with the backup key.
//!
//! To *seal* the CA is to encrypt it to a *recipient*, the public half of a backup key. The cluster
//! stores one sealed copy for each recipient.

use std::path::{Path, PathBuf};

use clap::Args;
use quorid_api::{Reason, pem, proto::SealedCaKey};
use quorid_formats::backup_key::BackupPublicKey;
use quorid_net::certs::{CertPaths, CertificateAuthority};
use quorid_server::backup::{BackupDecryptionKeys, seal};
use rustls_pki_types::{PrivateKeyDer, pem::PemObject as _};
use sha2::{Digest as _, Sha256};

use crate::{
    commands::backup::BackupDecryptionOptions,
    shared::{
        context::Context,
        errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
    },
};

/// Options of the commands that sign with the CA.
#[derive(Args, Debug)]
pub(crate) struct CaKeyOptions {
    /// Directory with the CA's ca.crt and ca.key [default: the directory of --ca]
    #[arg(long = "ca-dir", value_name = "DIR")]
    authority: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) keys: BackupDecryptionOptions,
}

impl CaKeyOptions {
    pub(crate) fn dir<'a>(&'a self, context: &'a Context) -> &'a Path {
        self.authority.as_deref().unwrap_or(context.ca_dir())
    }

    /// Like [`authority`](Self::authority), but fails unless this client trusts that CA.
    pub(crate) async fn trusted_ca(
        &self,
        context: &Context,
    ) -> CommandResult<CertificateAuthority> {
        if context.ca.as_os_str().is_empty() {
            let why = "this command needs the cluster's CA certificate";
            return Err(CommandFailure::usage(why).hint("--ca ca.crt"));
        }
        let ca = self.authority(context).await?;
        if !file_contains_ca(&context.ca, &ca)? {
            let why = format!(
                "the CA key in {} does not belong to the cluster's CA",
                self.dir(context).display()
            );
            return Err(CommandFailure::usage(why));
        }
        Ok(ca)
    }

    /// Returns the CA from `ca.key`. If that file does not exist, decrypts the cluster's copy, and
    /// asks for the backup key unless `--identity` gives one.
    async fn authority(&self, context: &Context) -> CommandResult<CertificateAuthority> {
        let dir = self.dir(context);
        let error = match CertificateAuthority::read(dir) {
            Ok(ca) => return Ok(ca),
            Err(error) => error,
        };
        if !CertPaths::authority(dir).key.exists()
            && let Ok(status) = context.client.certificates().await
            && !status.ca_key.is_empty()
        {
            let sealed = status.ca_key.iter().map(|key| key.ciphertext.as_slice());
            return recover(sealed, &self.keys, &context.ca);
        }
        Err(
            CommandFailure::usage(format!("cannot sign a certificate here: {error}")).hint(
                "run this on the host that has the CA key, or pass its directory with --ca-dir",
            ),
        )
    }
}

/// Decrypts the CA with the user's backup key, and checks that it is a CA in `trusted_file`.
pub(crate) fn recover<'a>(
    sealed: impl Iterator<Item = &'a [u8]>,
    keys: &BackupDecryptionOptions,
    trusted_file: &Path,
) -> CommandResult<CertificateAuthority> {
    let sealed: Vec<_> = sealed.collect();
    // Servers send a read-only token the list of copies without their content.
    if sealed.iter().any(|ciphertext| ciphertext.is_empty()) {
        let why = "a read-only token cannot get the cluster's copy of the CA key";
        return Err(CommandFailure::denied(Reason::OutOfScope, why)
            .hint("quorid login URL, or a token from quorid token create --scope write"));
    }
    let keys = keys.keys_or_ask()?.ok_or_else(|| {
        CommandFailure::usage("this command needs the backup key to decrypt the CA key")
            .hint("--identity FILE")
    })?;
    let ca = open(sealed.into_iter(), &keys)?.ok_or_else(|| {
        CommandFailure::input("this backup key does not decrypt the CA key").hint(
            "the cluster's current backup key, or the previous one if the key was changed in the console",
        )
    })?;
    if !file_contains_ca(trusted_file, &ca)? {
        let why = format!(
            "the CA key stored in the cluster does not belong to the CA in {}",
            trusted_file.display()
        );
        return Err(CommandFailure::input(why)
            .hint("quorid cert manage, on the host that has the current ca.key"));
    }
    Ok(ca)
}

fn file_contains_ca(file: &Path, ca: &CertificateAuthority) -> CommandResult<bool> {
    let roots = pem::authorities(file).or_failure(CommandFailure::input, "cannot verify the CA")?;
    Ok(roots.contains(ca.certificate()))
}

/// Whether `file` is readable and has the private key of `ca`.
pub(crate) fn file_contains_key(file: &Path, ca: &CertificateAuthority) -> bool {
    let (Ok(stored), Ok(own)) = (
        PrivateKeyDer::from_pem_file(file),
        PrivateKeyDer::from_pem_slice(ca.to_pem().as_bytes()),
    ) else {
        return false;
    };
    stored.secret_der() == own.secret_der()
}

/// Decrypts the CA. `None` if it is encrypted to other keys.
pub(crate) fn open<'a>(
    mut sealed: impl Iterator<Item = &'a [u8]>,
    keys: &BackupDecryptionKeys,
) -> CommandResult<Option<CertificateAuthority>> {
    let pem = sealed.find_map(|ciphertext| keys.open(ciphertext));
    Ok(pem
        .map(|pem| CertificateAuthority::from_pem(&pem))
        .transpose()?)
}

/// Encrypts the CA once for each backup key.
pub(crate) fn seal_to(
    ca: &CertificateAuthority,
    recipients: &[String],
) -> CommandResult<Vec<SealedCaKey>> {
    const ERROR_PREFIX: &str = "cannot encrypt the CA key";
    let pem = ca.to_pem();
    let sealed = recipients.iter().map(|recipient| {
        let key: BackupPublicKey = recipient
            .parse()
            .or_failure(CommandFailure::input, ERROR_PREFIX)?;
        Ok(SealedCaKey {
            recipient: key.to_string(),
            ca_fingerprint: Sha256::digest(ca.certificate()).to_vec(),
            ciphertext: seal(&key, pem.as_bytes()).or_failure(CommandFailure::io, ERROR_PREFIX)?,
        })
    });
    sealed.collect()
}
