//! `quorid cert manage`: signs the renewals of all servers, and stores the encrypted CA key.
//!
//! *Renewals* are the future certificates of a server. No server can sign a certificate, so they
//! are signed here in advance, up to the CA's expiry, and stored in the cluster.

use std::fs;

use clap::Args;
use quorid_api::{
    Client,
    proto::{CertificateStatus, ChangeCertificatesRequest, ServerRenewals},
};
use quorid_directory::Time;
use quorid_net::certs::{CertPaths, CertificateAuthority};
use serde_json::json;

use super::ca_key::{self, CaKeyOptions};
use crate::shared::{
    confirmation::ConfirmationOption,
    context::Context,
    errors::{Cause, CommandFailure, CommandResult, IntoCommandFailure as _},
    password::can_ask,
    record::{now_ms, time_of_ms},
    terminal::{confirm, escape},
};

pub(super) const EXAMPLES: &str = "\
Examples:
  quorid cert manage                         on the host that has ca.key
  quorid cert manage --identity key.txt      with the backup key instead

Signs each server's certificate renewals in advance, up to the CA's expiry date. Also stores the CA key in the
cluster, encrypted to the backup key. It is safe to run the command again.";

#[derive(Args, Debug)]
pub(crate) struct ManageArgs {
    #[command(flatten)]
    ca: CaKeyOptions,
    /// Delete ca.key afterward. Requires the backup key, which is used to verify that the cluster's
    /// copy of the CA key can be decrypted
    #[arg(long)]
    remove_ca_key: bool,
    #[command(flatten)]
    confirmation: ConfirmationOption,
}

pub(super) async fn run(args: ManageArgs, context: &Context) -> CommandResult {
    let client = &context.client;
    let status = client.certificates().await?;
    let ca = args.ca.trusted_ca(context).await?;
    // Ask for confirmation, because a compromised server could report an attacker's backup key.
    if !status.backup_recipients.is_empty() && !args.confirmation.yes && can_ask() {
        let question = format!(
            "Encrypt the CA key to the backup key {}?",
            status.backup_recipients.join(", ")
        );
        confirm(question, "nothing was changed").await?;
    }
    let sealed = ca_key::seal_to(&ca, &status.backup_recipients)?;
    let key_file = CertPaths::authority(args.ca.dir(context)).key;
    let removes_file = args.remove_ca_key && key_file.exists();
    if removes_file {
        // Before `ca.key` is deleted, prove that the admin's backup key decrypts the sealed copy.
        let ciphertexts = sealed.iter().map(|key| key.ciphertext.as_slice());
        ca_key::recover(ciphertexts, &args.ca.keys, &context.ca)?;
    }
    let change = ChangeCertificatesRequest {
        ca_key: sealed,
        is_only_ca_key: removes_file.then_some(true),
        ..ChangeCertificatesRequest::default()
    };
    let status = client.change_certificates(change).await?;
    let status = renew_all(client, &ca, status).await?;
    if removes_file {
        fs::remove_file(&key_file).or_failure(CommandFailure::io, key_file.display())?;
    }

    let servers: Vec<_> = status
        .servers
        .iter()
        .map(|server| server.server.as_str())
        .collect();
    let recipients = &status.backup_recipients;
    let ca_expiry = time_of_ms(ca.expires().0);
    let mut text = format!(
        "the certificates of {} renew automatically; the CA expires at {ca_expiry}",
        escape(&servers.join(", "))
    );
    if recipients.is_empty() {
        context.out.warn("there is no backup key, so the cluster does not keep the CA key; try: quorid backup set --new-key");
    } else {
        text += &format!(
            "\nthe CA key is encrypted to {}",
            escape(&recipients.join(", "))
        );
    }
    context.out.result(
        &json!({ "servers": servers, "ca_expires": ca_expiry, "recipients": recipients }),
        text,
    )?;

    // `status` lists only the servers that responded, so any other member has no new renewals.
    let members = client.cluster().await?.servers;
    if let Some(missing) = members
        .iter()
        .find(|member| !servers.contains(&member.name.as_str()))
    {
        let why = format!(
            "{} is not responding, so it did not receive its certificate renewals",
            missing.name
        );
        return Err(CommandFailure::partly_done(Cause::Certificate, why)
            .hint("run this again once the server responds"));
    }
    Ok(())
}

/// Stores the CA key in the cluster, encrypted to `recipients`, and signs the servers' renewals.
/// `is_only_copy` says that no `ca.key` file has the key.
pub(crate) async fn hand_over(
    client: &Client,
    ca: &CertificateAuthority,
    recipients: &[String],
    is_only_copy: bool,
) -> CommandResult {
    let change = ChangeCertificatesRequest {
        ca_key: ca_key::seal_to(ca, recipients)?,
        is_only_ca_key: Some(is_only_copy),
        ..ChangeCertificatesRequest::default()
    };
    let status = client.change_certificates(change).await?;
    renew_all(client, ca, status).await.map(drop)
}

/// Stores renewals for each responding server that has none. Returns the new status.
pub(crate) async fn renew_all(
    client: &Client,
    ca: &CertificateAuthority,
    mut status: CertificateStatus,
) -> CommandResult<CertificateStatus> {
    for server in status.servers.clone() {
        if !server.has_renewals {
            status = renew(client, ca, status, &server.server, &server.certificate).await?;
        }
    }
    Ok(status)
}

/// Stores renewals of one server's certificate, which is DER. Returns the new status.
pub(crate) async fn renew(
    client: &Client,
    ca: &CertificateAuthority,
    status: CertificateStatus,
    name: &str,
    certificate: &[u8],
) -> CommandResult<CertificateStatus> {
    let known = status.servers.iter().find(|server| server.server == name);
    // The cluster accepts only renewals that were signed later than the stored ones, even if this
    // host's clock is behind.
    let signed_ms = now_ms().max(known.map_or(0, |server| server.renewals_signed_ms + 1));
    let renewals = ca.sign_renewals(name, &certificate.into(), Time(signed_ms))?;
    if renewals.is_empty() {
        return Ok(status);
    }
    let change = ChangeCertificatesRequest {
        renewals: Some(ServerRenewals {
            certificates: renewals.iter().map(|renewal| renewal.to_vec()).collect(),
        }),
        ..ChangeCertificatesRequest::default()
    };
    Ok(client.change_certificates(change).await?)
}
