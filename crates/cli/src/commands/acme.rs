//! `quorid acme`: the public certificate that the cluster orders from an ACME CA.

use std::{process::ExitCode, time::Duration};

use clap::{Args, Subcommand};
use quorid_admin::json::Json;
use quorid_api::{
    Client,
    proto::{
        AcmeStatus, CertificateStatus, DeleteAcmeRequest, RenewAcmeRequest, UpdateAcmeRequest,
    },
};
use quorid_outbound::acme::LETS_ENCRYPT;
use tokio::time::{Instant, sleep};

use crate::shared::{
    context::Context,
    errors::{Cause, CommandFailure, CommandResult, rejects_setting},
    flags::Flags,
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
    flags: Flags<UpdateAcmeRequest>,
    /// Do not wait for the certificate, for example if DNS does not point to the servers yet
    #[arg(long)]
    no_wait: bool,
}

impl AcmeCommand {
    pub(crate) fn run(self, outer: ConnectionOptions) -> ExitCode {
        match self {
            Self::Set(command) => client(outer, *command, set),
            Self::Show(command) => client(outer, command, async |_, context| {
                show(context.client.certificates().await?, context)
            }),
            Self::Renew(command) => client(outer, command, async |_, context| {
                context.client.call(RenewAcmeRequest::default()).await?;
                show(wait(&context.client, context.out).await?, context)
            }),
            Self::Off(command) => client(outer, command, async |_, context| {
                context.client.call(DeleteAcmeRequest {}).await?;
                show(CertificateStatus::default(), context)
            }),
        }
    }
}

async fn set(args: SetArgs, context: &Context) -> CommandResult {
    let client = &context.client;
    let (mut request, given) = args.flags.read()?;
    request.update_mask = Some(given);
    match client.call(request.clone()).await {
        Ok(_) => {}
        Err(error) if rejects_setting(&error, "acme.agree_tos") => {
            let settings = request.acme.clone().and_then(|acme| acme.settings);
            ask_for_consent(&settings.unwrap_or_default().directory)?;
            request.agree_tos = true;
            client.call(request).await?;
        }
        Err(error) => return Err(error.into()),
    }
    if args.no_wait {
        return show(client.certificates().await?, context);
    }
    show(wait(client, context.out).await?, context)
}

/// Fails unless the user accepts the terms of service of the CA at this URL.
pub(crate) fn ask_for_consent(directory: &str) -> CommandResult {
    let terms = match directory {
        "" | LETS_ENCRYPT => {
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

fn show(status: CertificateStatus, context: &Context) -> CommandResult {
    let Some(acme) = status.acme else {
        let text = "ACME is off; `quorid acme set` turns it on";
        return context.show(&Json(&AcmeStatus::default()), text.to_owned());
    };
    let mut rows = Fields::from_message(&acme.settings.clone().unwrap_or_default(), &["root"]);
    let certificate = match acme.expires_ms {
        0 => "none yet".to_owned(),
        ms => format!("{}, valid until {}", acme.host, time_of_ms(ms)),
    };
    rows.push("certificate", &certificate);
    let servers = status.servers.iter();
    let serving = servers.filter(|server| server.serves_https && server.acme_expires_ms > 0);
    let serving: Vec<_> = serving.map(|server| server.server.as_str()).collect();
    rows.push("served by", &serving.join(", "));
    let next = if acme.is_pending {
        "next attempt"
    } else {
        "renewal"
    };
    rows.push(next, &time_of_ms(acme.next_attempt_ms));
    rows.push("last error", &acme.error);
    context.show(&Json(&acme), rows.to_text())
}
