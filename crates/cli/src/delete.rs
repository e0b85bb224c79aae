//! `quorid delete`: deletes an account.

use clap::Args;
use quorid_api::{AccountName, DeleteAccount};

use super::{
    context::CliClientAndOutput,
    errors::CommandResult,
    modify::{needs_password, read_current_password},
    password::{PasswordInputCliOptions, PasswordInputSource},
    terminal::escape,
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid delete ana                          asks for the account's password if it has one
  quorid delete ana --password-file ana.pw
  quorid delete ana --etag 12f3              only if nobody changed it since";

#[derive(Args, Debug)]
pub(crate) struct DeleteAccountArgs {
    /// Login name or UUID of the account to delete
    login_name: String,
    #[command(flatten)]
    password: PasswordInputCliOptions,
    /// Delete the account only if it still has this etag, as `lookup` shows it
    #[arg(long)]
    etag: Option<String>,
    /// Change nothing, and print what would be done
    #[arg(long)]
    dry_run: bool,
}

impl DeleteAccountArgs {
    /// Arguments of `quorid delete` that delete the account with this login name, whatever its etag.
    pub(crate) fn of(login_name: String) -> Self {
        Self {
            login_name,
            password: PasswordInputCliOptions::default(),
            etag: None,
            dry_run: false,
        }
    }
}

pub(crate) async fn run(args: DeleteAccountArgs, context: &CliClientAndOutput) -> CommandResult {
    let mut removal = DeleteAccount::of(AccountName::meant_by(&args.login_name));
    removal.etag = args.etag;
    removal.current_password = args
        .password
        .source()
        .map(|source| read_current_password(source, &args.login_name, context))
        .transpose()?;
    let client = context.client(args.dry_run);
    match client.delete_account(removal.clone()).await {
        Err(error) if needs_password(&error, &removal.current_password) => {
            removal.current_password = Some(read_current_password(
                PasswordInputSource::Ask,
                &args.login_name,
                context,
            )?);
            client.delete_account(removal).await?;
        }
        result => result?,
    }
    deleted(&args.login_name, args.dry_run, context)
}

/// Prints that an account or a group was deleted, or would be deleted.
pub(crate) fn deleted(name: &str, dry_run: bool, context: &CliClientAndOutput) -> CommandResult {
    match dry_run {
        true => context.report(
            "would_delete",
            name,
            format!("would delete {}", escape(name)),
        ),
        false => context.report("deleted", name, format!("deleted {}", escape(name))),
    }
}
