//! `quorid mail test`: lets each server send a mail, and shows what its mail server answers.

use clap::{Args, Subcommand};
use futures_util::future::join_all;
use quorid_api::Error;
use serde::Serialize;

use crate::shared::{
    context::Context,
    errors::{Cause, CommandFailure, CommandResult},
    run::ClientArgs,
    terminal::escape,
};

const TEST_EXAMPLES: &str = "\
Examples:
  quorid mail test you@example.org

Each server has its own mail settings, so each sends one mail. The exit code is 1 if one of them fails.";

#[derive(Debug, Subcommand)]
pub(crate) enum MailCliCommand {
    /// Lets each server send a test mail, and shows why one fails
    #[command(after_help = TEST_EXAMPLES)]
    Test(ClientArgs<TestMailArgs>),
}

#[derive(Args, Debug)]
pub(crate) struct TestMailArgs {
    /// Mail address of the recipient
    address: String,
}

/// Result of one server's test mail.
#[derive(Serialize)]
struct Outcome<'a> {
    server: &'a str,
    /// Empty if the server has no mail settings, or did not answer.
    mail_server: String,
    sent: bool,
    error: String,
}

pub(crate) async fn test(args: TestMailArgs, context: &Context) -> CommandResult {
    let (client, servers) = (&context.client, context.client.cluster().await?.servers);
    let sending = servers
        .iter()
        .map(|it| client.send_test_mail(&it.client_address, &args.address));
    let mut failed = Vec::new();
    for (server, answer) in servers.iter().zip(join_all(sending).await) {
        let (mail_server, error) = match answer {
            Ok(answer) => (answer.mail_server, answer.error),
            // All servers refuse a wrong address or a client without the role.
            Err(error @ Error::Rejected(_)) => return Err(error.into()),
            Err(error) => (String::new(), error.to_string()),
        };
        let outcome = Outcome {
            server: &server.name,
            mail_server,
            sent: error.is_empty(),
            error,
        };
        context.out.result(&outcome, escape(&outcome.to_text()))?;
        failed.extend((!outcome.sent).then_some(outcome.server));
    }
    if failed.is_empty() {
        return Ok(());
    }
    let why = format!("no mail was sent by {}", failed.join(", "));
    Err(CommandFailure::check_failed(Cause::CheckFailed, why)
        .hint("correct the table [mail] in /etc/quorid/quorid.toml there, and restart the server"))
}

impl Outcome<'_> {
    fn to_text(&self) -> String {
        match (self.server, self.mail_server.as_str()) {
            (name, through) if self.sent => format!("{name}: {through} has accepted the mail"),
            (name, "") => format!("{name}: {}", self.error),
            (name, through) => format!("{name}: {through}: {}", self.error),
        }
    }
}
