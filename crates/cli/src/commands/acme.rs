//! `quorid acme`: the public certificate that the cluster orders from an ACME CA.

use std::{path::PathBuf, process::ExitCode, time::Duration};

use clap::{Args, Subcommand};
use quorid_api::{
    Client,
    proto::{AcmeSettings, AcmeStatus, CertificateStatus, ChangeCertificatesRequest},
};
use quorid_outbound::acme::LETS_ENCRYPT;
use serde_json::json;
use tokio::time::{Instant, sleep};

use crate::shared::{
    context::Context,
    errors::{Cause, CommandFailure, CommandResult, IntoCommandFailure as _},
    files::read_file,
    options::ConnectionOptions,
    password,
    record::{Fields, now_ms, time_of_ms},
    run::{ClientArgs, NoArgs, client},
    terminal::{CliOutputWriter, ask_yes_no},
};

const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// Time for which the command waits for a certificate: longer than two orders usually take. After
/// that, the servers keep trying on their own.
const WAIT_MAX: Duration = Duration::from_secs(240);
/// The command waits for a retry that is due within this time, in ms.
const RETRY_WAIT_MAX_MS: u64 = 30_000;

const SET_EXAMPLES: &str = "\
Examples:
  quorid acme set --agree-tos --email admin@example.org
  quorid acme set --agree-tos --directory https://ca.example.org/acme/directory --root root.crt
  quorid acme set --profile shortlived

All servers then serve the public URL and redirect requests on port 80 to that URL. Requires single sign-on.";
const SHOW_EXAMPLES: &str = "\
Examples:
  quorid acme show";
const RENEW_EXAMPLES: &str = "\
Examples:
  quorid acme renew                          after you have fixed DNS or a firewall

Each order counts against the CA's rate limits.";
const OFF_EXAMPLES: &str = "\
Examples:
  quorid acme off                            before a reverse proxy takes over";

#[derive(Debug, Subcommand)]
pub(crate) enum AcmeCommand {
    /// Turns on HTTPS with ACME, or changes the ACME settings
    #[command(after_help = SET_EXAMPLES)]
    Set(Box<ClientArgs<SetArgs>>),
    /// Shows the certificate, its next renewal and the last error
    #[command(after_help = SHOW_EXAMPLES)]
    Show(ClientArgs<NoArgs>),
    /// Orders a new certificate now, and waits for it
    #[command(after_help = RENEW_EXAMPLES)]
    Renew(ClientArgs<NoArgs>),
    /// Deletes the certificate; closes the HTTPS and redirect ports
    #[command(after_help = OFF_EXAMPLES)]
    Off(ClientArgs<NoArgs>),
}

#[derive(Args, Debug)]
pub(crate) struct SetArgs {
    #[command(flatten)]
    options: AcmeOptions,
    /// Do not wait for the certificate, for example if DNS does not point to the servers yet
    #[arg(long)]
    no_wait: bool,
}

/// Options that are left out keep their values.
#[derive(Args, Debug)]
pub(crate) struct AcmeOptions {
    /// Accept the CA's terms of service
    #[arg(long)]
    pub(crate) agree_tos: bool,
    /// Email address at which the CA can contact you; '' for none
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) email: Option<String>,
    /// Directory URL of the CA [default: Let's Encrypt]
    #[arg(long, value_name = "URL")]
    pub(crate) directory: Option<String>,
    /// Private root CA certificate (PEM) that signed the ACME directory's HTTPS certificate
    #[arg(long, value_name = "FILE")]
    pub(crate) root: Option<PathBuf>,
    /// Key ID for external account binding
    #[arg(long, value_name = "ID")]
    pub(crate) eab_id: Option<String>,
    /// File with the MAC key for external account binding
    #[arg(long, value_name = "FILE")]
    pub(crate) eab_key_file: Option<PathBuf>,
    /// Certificate profile, such as shortlived; '' for the CA's default
    #[arg(long, value_name = "NAME")]
    pub(crate) profile: Option<String>,
}

impl AcmeCommand {
    pub(crate) fn run(self, outer: ConnectionOptions) -> ExitCode {
        match self {
            Self::Set(command) => client(outer, *command, async |args, context| {
                let stored = context.client.certificates().await?.acme;
                let request = args
                    .options
                    .request(stored.and_then(|acme| acme.settings))?;
                if args.no_wait {
                    let status = context.client.change_certificates(request).await?;
                    return show(&status, context.out);
                }
                change(request, context).await
            }),
            Self::Show(command) => client(outer, command, async |_, context| {
                show(&context.client.certificates().await?, context.out)
            }),
            Self::Renew(command) => client(outer, command, async |_, context| {
                let request = ChangeCertificatesRequest {
                    renew_now: true,
                    ..ChangeCertificatesRequest::default()
                };
                change(request, context).await
            }),
            Self::Off(command) => client(outer, command, async |_, context| {
                let request = ChangeCertificatesRequest {
                    remove_acme: true,
                    ..ChangeCertificatesRequest::default()
                };
                change(request, context).await
            }),
        }
    }
}

impl AcmeOptions {
    /// Merges the options with the stored settings. For a new CA, asks for consent to its terms.
    pub(crate) fn request(
        &self,
        stored: Option<AcmeSettings>,
    ) -> CommandResult<ChangeCertificatesRequest> {
        let stored = stored.unwrap_or_default();
        let directory = match self.directory.as_deref().unwrap_or(&stored.directory) {
            "" => LETS_ENCRYPT.to_owned(),
            directory => directory.to_owned(),
        };
        let is_new_ca = directory != stored.directory;
        let email = self.email.clone().unwrap_or(stored.email.clone());
        // The root certificate, account binding and profile belong to one CA, so a new CA does not
        // inherit them. The email address is kept.
        let inherited = if is_new_ca {
            AcmeSettings::default()
        } else {
            stored
        };
        let read = |path: &PathBuf| read_file(path).or_cannot_read(path.display());
        let root = self.root.as_ref().map(read).transpose()?;
        if root.as_ref().is_some_and(|root| root.trim().is_empty()) {
            return Err(CommandFailure::input(
                "the ACME root certificate file is empty",
            ));
        }
        let eab_key = password::from_optional_file(self.eab_key_file.as_deref())?;
        if is_new_ca && !self.agree_tos {
            ask_for_consent(&directory)?;
        }
        Ok(ChangeCertificatesRequest {
            acme: Some(AcmeSettings {
                directory,
                email,
                root: root.unwrap_or(inherited.root),
                eab_id: self.eab_id.clone().unwrap_or(inherited.eab_id),
                profile: self.profile.clone().unwrap_or(inherited.profile),
            }),
            eab_key: eab_key.map_or_else(String::new, |key| key.reveal().to_owned()),
            // For a new CA, consent was given above: with `--agree-tos` or at the prompt.
            agree_tos: is_new_ca,
            ..ChangeCertificatesRequest::default()
        })
    }
}

fn ask_for_consent(directory: &str) -> CommandResult {
    let terms = match directory {
        LETS_ENCRYPT => {
            "the terms of Let's Encrypt (https://letsencrypt.org/repository/)".to_owned()
        }
        _ => format!("the terms of service of the ACME CA at {directory}"),
    };
    if password::can_ask() && ask_yes_no(&format!("Do you accept {terms}?")) {
        return Ok(());
    }
    let why = format!("nothing was changed: you must accept {terms}");
    Err(CommandFailure::usage(why).hint("--agree-tos"))
}

/// Sends the request, waits for the certificate if one is due, and prints the result.
async fn change(request: ChangeCertificatesRequest, context: &Context) -> CommandResult {
    context.client.change_certificates(request).await?;
    show(&wait(&context.client, context.out).await?, context.out)
}

/// Waits until all responding servers serve the current certificate, or an order has failed.
pub(crate) async fn wait(
    client: &Client,
    out: CliOutputWriter,
) -> CommandResult<CertificateStatus> {
    let deadline = Instant::now() + WAIT_MAX;
    let mut last_reported_error = String::new();
    loop {
        let status = client.certificates().await?;
        let Some(acme) = &status.acme else {
            return Ok(status);
        };
        if !acme.is_pending && is_deployed(acme, &status) {
            warn_of_ports(&status, out);
            return Ok(status);
        }
        // An error is final for this command only if the servers will not retry soon.
        let has_failed =
            !acme.error.is_empty() && acme.next_attempt_ms > now_ms() + RETRY_WAIT_MAX_MS;
        if has_failed || Instant::now() >= deadline {
            warn_of_ports(&status, out);
            return Err(no_certificate(acme));
        }
        if !acme.error.is_empty() && acme.error != last_reported_error {
            out.note(&format!("{}; retrying", acme.error));
            last_reported_error.clone_from(&acme.error);
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Whether all responding servers serve the current certificate, which its expiry identifies. A
/// server that cannot open its port only needs to have the certificate; it causes a warning.
fn is_deployed(acme: &AcmeStatus, status: &CertificateStatus) -> bool {
    status.servers.iter().all(|server| {
        let has_certificate = server.acme_expires_ms == acme.expires_ms;
        has_certificate && (server.serves_https || !server.port_error.is_empty())
    })
}

/// The failure of a command that has stopped waiting for the certificate.
fn no_certificate(acme: &AcmeStatus) -> CommandFailure {
    let cause = match acme.error.as_str() {
        "" => "the order is still running",
        error => error,
    };
    let next = time_of_ms(acme.next_attempt_ms);
    let why = format!("no new certificate: {cause}");
    CommandFailure::check_failed(Cause::Certificate, why).hint(format!(
        "fix the problem, then run `quorid acme renew` or wait for the servers to retry at {next}"
    ))
}

fn warn_of_ports(status: &CertificateStatus, out: CliOutputWriter) {
    for server in &status.servers {
        if !server.port_error.is_empty() {
            out.warn(&format!("{}: {}", server.server, server.port_error));
        }
    }
}

fn show(status: &CertificateStatus, out: CliOutputWriter) -> CommandResult {
    let Some(acme) = &status.acme else {
        return out.result(
            &json!({ "enabled": false }),
            "ACME is off; `quorid acme set` turns it on",
        );
    };
    let settings = acme.settings.clone().unwrap_or_default();
    let expires = (acme.expires_ms > 0).then(|| time_of_ms(acme.expires_ms));
    let next_attempt = time_of_ms(acme.next_attempt_ms);
    let serving = status
        .servers
        .iter()
        .filter(|server| server.serves_https && server.acme_expires_ms > 0);
    let serving: Vec<_> = serving.map(|server| server.server.as_str()).collect();
    let mut rows = Fields::default();
    let certificate = expires
        .as_ref()
        .map(|expires| format!("{}, valid until {expires}", acme.host));
    rows.push("certificate", certificate.as_deref().unwrap_or("none yet"));
    rows.push("served by", &serving.join(", "));
    rows.push_if(acme.is_pending, "next attempt", &next_attempt);
    rows.push_if(!acme.is_pending, "renewal", &next_attempt);
    rows.push("last error", &acme.error);
    rows.push("directory", &settings.directory);
    rows.push("email", &settings.email);
    rows.push("binding", &settings.eab_id);
    rows.push("profile", &settings.profile);
    let json = json!({
        "enabled": true,
        "host": acme.host,
        "expires": expires,
        "servers": serving,
        "pending": acme.is_pending,
        "next_attempt": next_attempt,
        "attempts": acme.attempts,
        "error": acme.error,
        "directory": settings.directory,
        "email": settings.email,
        "eab_id": settings.eab_id,
        "profile": settings.profile,
    });
    out.result(&json, rows.to_text())
}
