//! `quorid email`: shows and sets the SMTP server for all servers, and lets each of them send a
//! test email.

use std::{collections::BTreeSet, path::PathBuf, process::ExitCode};

use clap::{Args, Subcommand};
use futures_util::future::join_all;
use quorid_api::{
    Error,
    proto::{ChangeSiteRequest, MailSettings, SiteSettings},
};
use quorid_outbound::email::MailTlsMode;
use serde::Serialize;
use serde_json::json;

use crate::shared::{
    context::Context,
    errors::{Cause, CommandFailure, CommandResult},
    options::ConnectionOptions,
    password,
    record::Fields,
    run::{ClientArgs, NoArgs, client},
    terminal::escape,
};

const TEST_EXAMPLES: &str = "\
Examples:
  quorid email test you@example.org

Each server sends one email. The exit code is 1 if any server fails to send it.";

const SET_EXAMPLES: &str = "\
Examples:
  quorid email set --host mail.example.org:587 --from id@example.org --mail-user id --secret-file password.txt
  quorid email set --host localhost:25 --tls none --from id@example.org
  quorid email set --secret-file new.txt      changes only the password

The settings apply to all servers. They are stored only if the mail server accepts the credentials and the sender
address. A [mail] table in a server's configuration file takes precedence. Requires single sign-on.";

const SHOW_EXAMPLES: &str = "\
Examples:
  quorid email show";

const REMOVE_EXAMPLES: &str = "\
Examples:
  quorid email remove";

#[derive(Debug, Subcommand)]
pub(crate) enum EmailCliCommand {
    /// Shows the cluster-wide mail server
    #[command(after_help = SHOW_EXAMPLES)]
    Show(ClientArgs<NoArgs>),
    /// Sets the cluster-wide mail server
    #[command(after_help = SET_EXAMPLES)]
    Set(ClientArgs<SetArgs>),
    /// Removes the cluster-wide mail server
    #[command(after_help = REMOVE_EXAMPLES)]
    Remove(ClientArgs<NoArgs>),
    /// Sends a test email from each server, and reports any errors
    #[command(after_help = TEST_EXAMPLES)]
    Test(ClientArgs<TestEmailArgs>),
}

#[derive(Args, Debug)]
pub(crate) struct TestEmailArgs {
    /// Email address of the recipient
    address: String,
}

/// Options that are left out keep their values.
#[derive(Args, Debug)]
pub(crate) struct SetArgs {
    /// Mail server, such as mail.example.org:587
    #[arg(long, value_name = "HOST:PORT")]
    host: Option<String>,
    /// Sender email address
    #[arg(long, value_name = "ADDRESS")]
    from: Option<String>,
    /// `starttls` for port 587, `implicit` for port 465, `none` for a relay on the same host as
    /// each server
    #[arg(long, value_enum)]
    tls: Option<MailTlsMode>,
    /// Username for the mail server; '' for no authentication
    #[arg(long, value_name = "NAME")]
    mail_user: Option<String>,
    /// File with the password, or with the client secret for XOAUTH2
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// Token endpoint for XOAUTH2 authentication; '' for password authentication
    #[arg(long = "token-url", value_name = "URL")]
    token_address: Option<String>,
    /// Client ID for the token endpoint
    #[arg(long, value_name = "ID")]
    client_id: Option<String>,
    /// Scopes to request from the token endpoint, separated by spaces
    #[arg(long, value_name = "SCOPES")]
    scope: Option<String>,
    /// Maximum number of invitations sent per minute
    #[arg(long, value_name = "NUMBER")]
    invitations_per_minute: Option<u32>,
    /// Store the settings without testing them
    #[arg(long)]
    no_test: bool,
}

impl EmailCliCommand {
    pub(crate) fn run(self, connection: ConnectionOptions) -> ExitCode {
        match self {
            Self::Show(command) => client(connection, command, async |_, context| {
                show(context.client.site().await?, context)
            }),
            Self::Set(command) => client(connection, command, set),
            Self::Remove(command) => client(connection, command, async |_, context| {
                let change = ChangeSiteRequest {
                    // Empty settings remove the mail server.
                    mail: Some(MailSettings::default()),
                    ..ChangeSiteRequest::default()
                };
                show(context.client.change_site(change).await?, context)
            }),
            Self::Test(command) => client(connection, command, test),
        }
    }
}

async fn set(args: SetArgs, context: &Context) -> CommandResult {
    let secret = password::from_optional_file(args.secret_file.as_deref())?;
    let stored = context.client.site().await?.mail.unwrap_or_default();
    let email = MailSettings {
        server: args.host.unwrap_or(stored.server),
        from: args.from.unwrap_or(stored.from),
        tls: args.tls.map_or(stored.tls, |tls| tls.as_str().to_owned()),
        user: args.mail_user.unwrap_or(stored.user),
        token_address: args.token_address.unwrap_or(stored.token_address),
        client_id: args.client_id.unwrap_or(stored.client_id),
        scope: args.scope.unwrap_or(stored.scope),
        invitations_per_minute: args
            .invitations_per_minute
            .unwrap_or(stored.invitations_per_minute),
    };
    if email.server.is_empty() || email.from.is_empty() {
        return Err(
            CommandFailure::usage("the mail server or the sender address is missing")
                .hint("--host HOST:PORT --from ADDRESS"),
        );
    }
    let change = ChangeSiteRequest {
        mail: Some(email),
        mail_secret: secret.map_or_else(String::new, |secret| secret.reveal().to_owned()),
        skip_test: args.no_test,
        ..ChangeSiteRequest::default()
    };
    show(context.client.change_site(change).await?, context)?;
    context
        .out
        .note("next, send a test email from each server: quorid email test you@example.org");
    Ok(())
}

fn show(site: SiteSettings, context: &Context) -> CommandResult {
    let overriding_servers = site.report.unwrap_or_default().servers_with_own_mail;
    if !overriding_servers.is_empty() {
        context.out.warn(&format!(
            "the [mail] table in the configuration file takes precedence on: {}",
            overriding_servers.join(", ")
        ));
    }
    let json = json!({ "mail": site.mail, "servers_with_own_mail": overriding_servers });
    let Some(email) = site.mail else {
        return context
            .out
            .result(&json, "no cluster-wide mail server is configured");
    };
    let mut rows = Fields::default();
    rows.push("mail server", &email.server);
    rows.push("sender", &email.from);
    rows.push("TLS", &email.tls);
    rows.push("login", &email.user);
    rows.push("token endpoint", &email.token_address);
    rows.push("client id", &email.client_id);
    rows.push("scopes", &email.scope);
    context.out.result(&json, rows.to_text())
}

const SETTINGS_HINT: &str = "quorid email set; or, if that server has a [mail] table in its \
    configuration, correct it and restart the server";

/// Result of one server's test email.
#[derive(Serialize)]
struct Outcome<'a> {
    server: &'a str,
    /// Empty if the server has no email settings, or did not answer.
    mail_server: String,
    sent: bool,
    error: String,
}

async fn test(args: TestEmailArgs, context: &Context) -> CommandResult {
    let client = &context.client;
    let servers = context.client.cluster().await?.servers;
    let sending = servers
        .iter()
        .map(|server| client.send_test_mail(&server.client_address, &args.address));
    let mut failed_servers = Vec::new();
    let mut hints = BTreeSet::new();
    for (server, answer) in servers.iter().zip(join_all(sending).await) {
        let (smtp_server, error) = match answer {
            Ok(answer) => {
                if !answer.error.is_empty() {
                    hints.insert(SETTINGS_HINT);
                }
                (answer.mail_server, answer.error)
            }
            // An invalid address or a missing role would be rejected by every server.
            Err(error @ Error::Rejected(_)) => return Err(error.into()),
            Err(error) => {
                hints.insert("quorid cluster status, to check the servers that are not responding");
                (String::new(), error.to_string())
            }
        };
        let outcome = Outcome {
            server: &server.name,
            mail_server: smtp_server,
            sent: error.is_empty(),
            error,
        };
        context.out.result(&outcome, escape(&outcome.to_text()))?;
        if !outcome.sent {
            failed_servers.push(outcome.server);
        }
    }
    if failed_servers.is_empty() {
        return Ok(());
    }
    let why = format!(
        "the test email could not be sent by {}",
        failed_servers.join(", ")
    );
    Err(CommandFailure::check_failed(Cause::CheckFailed, why).hints(hints))
}

impl Outcome<'_> {
    fn to_text(&self) -> String {
        match (self.server, self.mail_server.as_str()) {
            (name, smtp_server) if self.sent => format!("{name}: {smtp_server} accepted the email"),
            (name, "") => format!("{name}: {}", self.error),
            (name, smtp_server) => format!("{name}: {smtp_server}: {}", self.error),
        }
    }
}
