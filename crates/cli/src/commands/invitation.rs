//! `quorid invitation`: invites users by email. `cluster/invite.rs` invites servers and admins into
//! the cluster.

mod batch;
mod progress;
mod selection;

use std::process::ExitCode;

use clap::{Args, Subcommand};
use quorid_api::{
    AccountName,
    proto::{CancelInvitationsRequest, ListInvitationsRequest},
};

use crate::shared::{
    consistency::ConsistencyOptions,
    context::Context,
    errors::CommandResult,
    options::ConnectionOptions,
    record::time,
    run::{ClientArgs, client},
};
use batch::Tally;
pub(crate) use batch::{Report, SendOptions, check_possible, invite};
use selection::Selection;

const SEND_EXAMPLES: &str = "\
Examples:
  quorid invitation send ana ben
  quorid invitation send --all --dry-run     counts the users who would be invited
  quorid invitation send --where department=Sales
  quorid invitation send --group staff --no-wait
  quorid invitation send --pending           resends all pending invitations

Each user gets an email with a link, valid for a week, to set up a passkey or a password. The command skips users who
can already log in, have no email address or were invited before, and reports how many it skipped. The servers keep
sending after this command exits. The exit code is 7 if an email failed or is still queued, or if a user you named was
not invited.";

const LIST_EXAMPLES: &str = "\
Examples:
  quorid invitation list                     all pending invitations
  quorid invitation list --state failed
  quorid invitation list --output json | jq -r 'select(.state == \"expired\").username'";

const CANCEL_EXAMPLES: &str = "\
Examples:
  quorid invitation cancel ana
  quorid invitation cancel --pending         empties the queue, and revokes all links

Queued emails are not sent, and the links in sent emails stop working.";

#[derive(Debug, Subcommand)]
pub(crate) enum InvitationCommand {
    /// Emails an invitation link to users who cannot log in yet
    #[command(after_help = SEND_EXAMPLES)]
    Send(ClientArgs<SendArgs>),
    /// Lists the invitations that have not been accepted
    #[command(after_help = LIST_EXAMPLES)]
    List(ClientArgs<ListArgs>),
    /// Cancels invitations, and revokes their links
    #[command(after_help = CANCEL_EXAMPLES)]
    Cancel(ClientArgs<CancelArgs>),
}

#[derive(Args, Debug)]
pub(crate) struct SendArgs {
    #[command(flatten)]
    selection: Selection,
    /// Also email users who were invited before; their earlier link stays valid
    #[arg(long)]
    again: bool,
    /// Exit as soon as the invitations are queued
    #[arg(long)]
    no_wait: bool,
    /// Change nothing, and print what would be done
    #[arg(long)]
    dry_run: bool,
}

#[derive(Args, Debug)]
pub(crate) struct ListArgs {
    /// List only invitations in this state; `sent` includes the expired ones
    #[arg(long, value_parser = ["waiting", "deferred", "sent", "failed"])]
    state: Option<String>,
    #[command(flatten)]
    read: ConsistencyOptions,
}

#[derive(Args, Debug)]
pub(crate) struct CancelArgs {
    #[command(flatten)]
    selection: Selection,
    /// Change nothing, and print what would be done
    #[arg(long)]
    dry_run: bool,
}

impl InvitationCommand {
    pub(crate) fn run(self, connection: ConnectionOptions) -> ExitCode {
        match self {
            Self::Send(command) => client(connection, command, send),
            Self::List(command) => client(connection, command, list),
            Self::Cancel(command) => client(connection, command, cancel),
        }
    }
}

async fn send(args: SendArgs, context: &Context) -> CommandResult {
    check_possible(context).await?;
    let options = SendOptions {
        // `unanswered` is `--pending`, which selects only users who were invited before.
        again: args.again || args.selection.unanswered,
        waits: !args.no_wait,
        dry_run: args.dry_run,
        is_named: args.selection.is_named(),
    };
    let accounts = args.selection.accounts(context).await?;
    let report = invite(&accounts, options, context).await?;
    context.show(&report, report.to_string())?;
    report.into_result()
}

async fn list(args: ListArgs, context: &Context) -> CommandResult {
    let client = &context.client;
    let read = args.read.read(context)?;
    let invitations = client.invitations(&args.state.unwrap_or_default(), read);
    let printed = context.out.table(
        invitations,
        &[
            ("username", |invitation| invitation.login_name.clone()),
            ("email", |invitation| invitation.mail_address.clone()),
            ("state", |invitation| invitation.state.clone()),
            ("since", |invitation| time(invitation.update_time)),
            ("expires", |invitation| time(invitation.expire_time)),
            ("reason", |invitation| invitation.reason.clone()),
        ],
    );
    printed.await?;
    let request = ListInvitationsRequest {
        page_size: 1,
        read: Some(client.read_options(read)),
        ..ListInvitationsRequest::default()
    };
    let counts = client.call(request).await?.counts.unwrap_or_default();
    context.out.note(&format!(
        "{} waiting, {} deferred, {} sent, {} failed, {} accepted",
        counts.waiting, counts.deferred, counts.sent, counts.failed, counts.answered
    ));
    Ok(())
}

async fn cancel(args: CancelArgs, context: &Context) -> CommandResult {
    let client = context.client(args.dry_run);
    let is_named = args.selection.is_named();
    let accounts = args.selection.accounts(context).await?;
    let cancel = async |chunk: &[AccountName]| {
        let request = CancelInvitationsRequest {
            accounts: chunk.iter().map(ToString::to_string).collect(),
            ..CancelInvitationsRequest::default()
        };
        client.call(request).await.map(|response| response.results)
    };
    let tally = Tally::run_batches(&accounts, is_named, context, cancel).await?;
    let count = tally.accounts.len();
    let skipped = &tally.skipped;
    let json = serde_json::json!({"cancelled": count, "skipped": skipped, "dry_run": args.dry_run});
    let text = if args.dry_run {
        format!("dry run: {count} would be canceled{skipped}; nothing was changed")
    } else {
        format!("{count} canceled{skipped}")
    };
    context.show(&json, text)?;
    tally.skipped.check(is_named)
}
