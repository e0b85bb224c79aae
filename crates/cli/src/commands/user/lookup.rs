//! `quorid lookup`: shows the account with a username, an email address or a UUID.

use clap::Args;
use quorid_api::{AccountName, Read};

use crate::shared::{
    consistency::ConsistencyOptions, context::Context, errors::CommandResult, objects::Printer,
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid user show ana
  quorid user show ana@example.org
  quorid user show ana --output json | jq -r .id
  quorid user show ana --consistency stale  any server answers, even without a leader";

#[derive(Args, Debug)]
pub(crate) struct LookupAccountArgs {
    /// Username, email address or UUID of the account to show
    #[arg(value_name = "USERNAME")]
    login_name: String,
    #[command(flatten)]
    read: ConsistencyOptions,
}

pub(crate) async fn run(args: LookupAccountArgs, context: &Context) -> CommandResult {
    let read = args.read.read(context)?;
    let name = context.user_at(&args.login_name, read).await?;
    show(name, read, context).await
}

/// Shows an account by its username or UUID.
pub(crate) async fn show(name: AccountName, read: Read, context: &Context) -> CommandResult {
    let printer = Printer::new(read, context).await?;
    printer.account(context.client.get_account_with_groups(&name, read).await?)
}
