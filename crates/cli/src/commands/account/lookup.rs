//! `quorid lookup`: shows the account with a login name, a mail address or a UUID.

use std::pin::pin;

use clap::Args;
use futures_util::TryStreamExt as _;
use quorid_api::{Account, AccountKinds, AccountName, Error, Reason};

use crate::shared::{
    consistency::ConsistencyOptions, context::Context, errors::CommandResult,
    record::AccountCliOutput,
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid account show ana
  quorid account show ana@example.org
  quorid account show ana --output json | jq -r .id
  quorid account show ana --consistency stale  any server answers, even without a leader";

#[derive(Args, Debug)]
pub(crate) struct LookupAccountArgs {
    /// Login name, mail address or UUID of the account to show
    login_name: String,
    #[command(flatten)]
    read: ConsistencyOptions,
}

pub(crate) async fn run(args: LookupAccountArgs, context: &Context) -> CommandResult {
    let name = &args.login_name;
    match show(AccountName::meant_by(name), &args.read, context).await {
        // A login name may look like a mail address, and comes first. Not every address can be a login name.
        Err(failure) if name.contains('@') && failure.concerns_one_object() => {
            let account = with_mail(name, &args.read, context).await?.ok_or(failure)?;
            show(AccountName::meant_by(&account.id), &args.read, context).await
        }
        shown => shown,
    }
}

async fn with_mail(
    address: &str,
    read: &ConsistencyOptions,
    context: &Context,
) -> CommandResult<Option<Account>> {
    let quoted = address.replace('\\', "\\\\").replace('"', "\\\"");
    let filter = format!("mail=\"{quoted}\"");
    let found = context
        .client
        .accounts_of(AccountKinds::Unspecified, &filter, read.read(context)?);
    match pin!(found).try_next().await {
        // The text is no mail address.
        Err(Error::Rejected(why)) if why.reason == Reason::InvalidFilter => Ok(None),
        found => Ok(found?),
    }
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
