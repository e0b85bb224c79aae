//! `quorid get`: lists accounts, groups, deleted objects or reserved usernames.

use std::{collections::BTreeMap, pin::pin};

use clap::{Args, ValueEnum};
use futures_util::{Stream, StreamExt as _, TryStreamExt as _};
use quorid_api::{Account, AccountKinds, Error, Read};

use crate::{
    commands::{deleted, group},
    shared::{
        consistency::ConsistencyOptions,
        context::Context,
        errors::{CommandFailure, CommandResult},
        record::AccountRecord,
        terminal::escape,
    },
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid get users                           the usernames, one per line
  quorid get users --where email=ana@example.org
  quorid get all --where 'department=Sales and not (title=head* or phone=*)'
  quorid get uuids | wc -l
  quorid get all --output json               one JSON object per line
  quorid get groups                          the names of the groups, one per line
  quorid get deleted                         what can be restored, and until when
  quorid get reserved                        reserved usernames";

#[derive(Args, Debug)]
pub(crate) struct ListObjectsArgs {
    /// Type of object to list
    #[arg(value_enum)]
    what: ListedObjectKind,
    /// List only accounts that match this condition, such as email=ana@example.org
    #[arg(long = "where", value_name = "CONDITION")]
    filter: Option<String>,
    #[command(flatten)]
    read: ConsistencyOptions,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum ListedObjectKind {
    /// List the usernames of all users
    Users,
    /// List the usernames of service accounts
    Services,
    /// List the UUIDs of all users and service accounts
    Uuids,
    /// List all fields of the accounts, except the password hashes
    All,
    /// List the names of the groups; with --output json all fields except the members
    Groups,
    /// List accounts and groups that were deleted and can be restored
    Deleted,
    /// List reserved usernames, which belong to no account
    Reserved,
}

pub(crate) async fn run(args: ListObjectsArgs, context: &Context) -> CommandResult {
    let read = args.read.read(context)?;
    let filter = args.filter.as_deref().unwrap_or_default();
    let client = &context.client;
    let all = || client.accounts_of(AccountKinds::Unspecified, filter, read);
    match args.what {
        ListedObjectKind::Groups | ListedObjectKind::Deleted | ListedObjectKind::Reserved
            if args.filter.is_some() =>
        {
            Err(CommandFailure::usage(
                "--where selects accounts only; use it with users, services, uuids or all",
            ))
        }
        ListedObjectKind::Groups => group::list(read, context).await,
        ListedObjectKind::Deleted => deleted::list(read, context).await,
        ListedObjectKind::Reserved => deleted::list_reserved(read, context).await,
        ListedObjectKind::Users => usernames(AccountKinds::Persons, filter, read, context).await,
        ListedObjectKind::Services => {
            usernames(AccountKinds::Services, filter, read, context).await
        }
        ListedObjectKind::Uuids => fields(all(), context, |object| object.id, "id").await,
        ListedObjectKind::All => records(all(), context).await,
    }
}

/// Prints the usernames of the accounts of these kinds that match `filter`, which may be empty.
pub(crate) async fn usernames(
    kinds: AccountKinds,
    filter: &str,
    read: Read,
    context: &Context,
) -> CommandResult {
    let accounts = context.client.accounts_of(kinds, filter, read);
    let username = |account: Account| account.login_name;
    fields(accounts, context, username, "login_name").await
}

/// Prints one field of each account, such as its username. `json_key` names it in JSON output.
async fn fields(
    accounts: impl Stream<Item = Result<Account, Error>>,
    context: &Context,
    field: fn(Account) -> String,
    json_key: &str,
) -> CommandResult {
    let fields = accounts.map_ok(|account| BTreeMap::from([(json_key, field(account))]));
    let text = |field: &BTreeMap<_, String>| escape(&field[json_key]).into_owned();
    context.out.list(fields, text).await
}

async fn records(
    accounts: impl Stream<Item = Result<Account, Error>>,
    context: &Context,
) -> CommandResult {
    let out = context.out;
    let mut accounts = pin!(accounts);
    let mut is_first = true;
    while let Some(account) = accounts.next().await {
        let record = AccountRecord::from(account?);
        out.record(is_first, &record, || record.to_text())?;
        is_first = false;
    }
    out.flush()
}
