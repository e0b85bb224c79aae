//! `quorid email`: shows and sets the SMTP server for all servers, and lets each of them send a
//! test email.

use std::{collections::BTreeSet, process::ExitCode};

use clap::{Args, Subcommand};
use futures_util::future::join_all;
use quorid_admin::json::{self, Json};
use quorid_api::{
    Error,
    proto::{
        DeleteEmailRequest, EmailStatus, GetEmailRequest, SendTestMailResponse, UpdateEmailRequest,
    },
};

use crate::shared::{
    context::Context,
    errors::{Cause, CommandFailure, CommandResult},
    flags::Flags,
    options::ConnectionOptions,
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

Only the settings you specify are changed. They are stored only if the mail server accepts the
credentials and the sender address. A [mail] table in a server's configuration file takes precedence. Requires single
sign-on.";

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
    Set(ClientArgs<Flags<UpdateEmailRequest>>),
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

impl EmailCliCommand {
    pub(crate) fn run(self, connection: ConnectionOptions) -> ExitCode {
        match self {
            Self::Show(command) => client(connection, command, async |_, context| {
                show(&context.client.call(GetEmailRequest {}).await?, context)
            }),
            Self::Set(command) => client(connection, command, set),
            Self::Remove(command) => client(connection, command, async |_, context| {
                context.client.call(DeleteEmailRequest::default()).await?;
                show(&context.client.call(GetEmailRequest {}).await?, context)
            }),
            Self::Test(command) => client(connection, command, test),
        }
    }
}

async fn set(flags: Flags<UpdateEmailRequest>, context: &Context) -> CommandResult {
    let (mut request, given) = flags.read()?;
    request.update_mask = Some(given);
    let saved = context.client.call(request).await?;
    if !is_configured(&saved) {
        let failure = CommandFailure::usage("the mail server and the sender address are missing");
        return Err(failure.hint("--host HOST:PORT --from ADDRESS"));
    }
    show(&saved, context)?;
    context
        .out
        .note("next, send a test email from each server: quorid email test you@example.org");
    Ok(())
}

fn is_configured(email: &EmailStatus) -> bool {
    let settings = email.settings.as_ref();
    settings.is_some_and(|settings| !settings.server.is_empty())
}

fn show(email: &EmailStatus, context: &Context) -> CommandResult {
    if !email.overridden_by.is_empty() {
        context.out.warn(&format!(
            "the [mail] table in the configuration file takes precedence on: {}",
            email.overridden_by.join(", ")
        ));
    }
    let text = if is_configured(email) {
        Fields::from_message(email, &["overridden_by"]).to_text()
    } else {
        "no cluster-wide mail server is configured".to_owned()
    };
    context.show(&Json(email), text)
}

const SETTINGS_HINT: &str = "quorid email set; or, if that server has a [mail] table in its \
    configuration, correct it and restart the server";

async fn test(args: TestEmailArgs, context: &Context) -> CommandResult {
    let client = &context.client;
    let servers = context.client.cluster().await?.servers;
    let sending = servers
        .iter()
        .map(|server| client.send_test_mail(&server.client_address, &args.address));
    let mut failed_servers = Vec::new();
    let mut hints = BTreeSet::new();
    for (server, answer) in servers.iter().zip(join_all(sending).await) {
        let answer = match answer {
            Ok(answer) => {
                if !answer.error.is_empty() {
                    hints.insert(SETTINGS_HINT);
                }
                answer
            }
            // An invalid address or a missing role would be rejected by every server.
            Err(error @ Error::Rejected(_)) => return Err(error.into()),
            Err(error) => {
                hints.insert("quorid cluster status, to check the servers that are not responding");
                SendTestMailResponse {
                    mail_server: String::new(),
                    error: error.to_string(),
                }
            }
        };
        let name = server.name.as_str();
        let mut json = json::to_value(&answer);
        json["sent_by"] = name.into();
        let text = format!("{name}: {}", describe(&answer));
        context.out.result(&json, escape(&text))?;
        if !answer.error.is_empty() {
            failed_servers.push(name);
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

fn describe(answer: &SendTestMailResponse) -> String {
    match (answer.mail_server.as_str(), answer.error.as_str()) {
        (smtp_server, "") => format!("{smtp_server} accepted the email"),
        ("", error) => error.to_owned(),
        (smtp_server, error) => format!("{smtp_server}: {error}"),
    }
}
