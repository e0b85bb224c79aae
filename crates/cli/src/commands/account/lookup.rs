//! `quorid lookup`: shows the account with a login name.

use clap::Args;
use quorid_api::AccountName;

use crate::shared::{
    consistency::ConsistencyOptions, context::Context, errors::CommandResult,
    record::AccountCliOutput,
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid lookup ana
  quorid lookup ana --output json | jq -r .id
  quorid lookup ana --consistency stale      any server answers, even without a leader";

#[derive(Args, Debug)]
pub(crate) struct LookupAccountArgs {
    /// Login name or UUID of the account to show
    login_name: String,
    #[command(flatten)]
    read: ConsistencyOptions,
}

pub(crate) async fn run(args: LookupAccountArgs, context: &Context) -> CommandResult {
    show(AccountName::meant_by(&args.login_name), &args.read, context).await
}

/// Shows an account by its login name or UUID.
pub(crate) async fn show(
    name: AccountName,
    read: &ConsistencyOptions,
    context: &Context,
) -> CommandResult {
    let account = context
        .client
        .get_account_with_groups(&name, read.read(context)?)
        .await?;
    AccountCliOutput::with_groups(account).show(context)
}
