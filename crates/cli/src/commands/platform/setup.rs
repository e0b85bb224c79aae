//! Sets up a running cluster as `quorid init` does: single sign-on, the backup key and CA recovery.

use std::path::Path;

use clap::Args;
use quorid_api::{
    ChangeSsoRequest, Client,
    proto::{BackupSettings, ChangeSiteRequest},
};
use quorid_formats::backup_key::BackupPublicKey;
use quorid_net::certs::{CertPaths, CertificateAuthority};
use quorid_oidc::OidcIssuerUrl;
use quorid_server::backup::BackupDecryptionKeys;
use sha2::{Digest as _, Sha256};

use crate::{
    commands::{cert::manage, init::site::site_name},
    shared::{
        errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
        terminal::CliOutputWriter,
    },
};

#[derive(Args, Debug)]
pub(super) struct SiteOptions {
    /// Public URL for single sign-on; ignored if the cluster already has one
    #[arg(long, value_parser = OidcIssuerUrl::normalize)]
    pub(super) url: Option<OidcIssuerUrl>,
    /// Name of your organization on the login page
    #[arg(long, value_name = "TEXT", value_parser = site_name, requires = "url")]
    site_name: Option<String>,
    /// Encrypt backups to this age public key instead of generating a key; may be given several
    /// times
    #[arg(long = "backup-recipient", value_name = "AGE1...")]
    pub(super) recipients: Vec<BackupPublicKey>,
}

/// Storage for the private backup key.
pub(super) trait KeyStore {
    /// Returns the key. If there is none and `may_create` is set, generates and stores a new one.
    async fn backup_key(&self, may_create: bool) -> CommandResult<Option<String>>;
}

/// Makes the changes that are still missing. `dir` has the admin's files.
///
/// Returns notes about what an admin has to do.
pub(super) async fn run(
    client: &Client,
    options: &SiteOptions,
    dir: &Path,
    keys: &impl KeyStore,
    out: CliOutputWriter,
) -> CommandResult<Vec<String>> {
    let mut notes = Vec::new();
    let issuer = client.sso().await?.issuer;
    match &options.url {
        None if issuer.is_empty() => {
            return Ok(vec![
                "waiting for a public URL before creating the backup key".to_owned(),
            ]);
        }
        Some(url) if issuer.is_empty() => {
            let request = ChangeSsoRequest {
                issuer: url.to_string(),
                name: options.site_name.clone(),
                ..ChangeSsoRequest::default()
            };
            client.change_sso(request).await?;
            out.note(&format!("set up single sign-on at {url}"));
        }
        // A new issuer locks out passkeys and apps, so an admin has to decide that.
        Some(url) if issuer != url.to_string() => notes.push(format!(
            "the public URL is still {issuer}; to change it: quorid sso init {url} --replace"
        )),
        Some(_) | None => {}
    }

    // *Recipients* are the public keys to which backups are encrypted. `current` are those that the
    // cluster reports, and `trusted` those that this command knows itself.
    let site = client.site().await?;
    let current = quorid_admin::site::backups::recipients(&site);
    let trusted = trusted_recipients(options, keys, current.is_empty()).await?;
    let recipients = if current.is_empty() {
        &trusted
    } else {
        &current
    };
    // Encrypt the CA key only to trusted keys: a compromised server could report an attacker's key.
    let is_trusted = recipients.iter().all(|key| trusted.contains(key));
    if !is_trusted && !trusted.is_empty() {
        let note = if trusted.iter().any(|key| recipients.contains(key)) {
            "backups are also encrypted to a key that was not passed to this command"
        } else {
            "the stored backup key is outdated, and does not decrypt new backups"
        };
        notes.push(format!("{note}; see: quorid backup show"));
    }
    if is_trusted && CertPaths::authority(dir).key.exists() {
        seal_ca(client, &CertificateAuthority::read(dir)?, recipients).await?;
    }
    // Do this last, because `quorid platform wait` takes it as the sign that setup is complete.
    if current.is_empty() {
        let backups = BackupSettings {
            recipients: trusted,
            ..site.backups.unwrap_or_default()
        };
        let change = ChangeSiteRequest {
            backups: Some(backups),
            ..ChangeSiteRequest::default()
        };
        client.change_site(change).await?;
        out.note("backups are now encrypted");
    }
    Ok(notes)
}

/// Returns the public backup keys from the options or the key store, never from the servers.
async fn trusted_recipients(
    options: &SiteOptions,
    keys: &impl KeyStore,
    may_create: bool,
) -> CommandResult<Vec<String>> {
    let mut stored = BackupDecryptionKeys::default();
    if options.recipients.is_empty()
        && let Some(key) = keys.backup_key(may_create).await?
    {
        let added = stored.add_text(&key);
        added.or_failure(CommandFailure::input, "invalid backup key")?;
    }
    let all = options.recipients.iter().chain(&stored.public);
    Ok(all.map(ToString::to_string).collect())
}

/// Stores the CA key in the cluster, encrypted to `recipients`, and signs the servers' certificate
/// renewals. Does nothing if the cluster already has a copy of this key for each recipient.
async fn seal_ca(
    client: &Client,
    ca: &CertificateAuthority,
    recipients: &[String],
) -> CommandResult {
    let fingerprint = Sha256::digest(ca.certificate());
    let sealed = client.certificates().await?.ca_key;
    let is_sealed_to = |recipient: &String| {
        let mut copies = sealed.iter();
        copies.any(|copy| copy.recipient == *recipient && copy.ca_fingerprint == *fingerprint)
    };
    if recipients.iter().all(is_sealed_to) {
        return Ok(());
    }
    let is_only_copy = false;
    manage::hand_over(client, ca, recipients, is_only_copy).await
}
