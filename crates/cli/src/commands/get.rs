//! `quorid get`: lists accounts, groups, deleted objects or reserved usernames.

use std::pin::pin;

use clap::{Args, ValueEnum};
use futures_util::TryStreamExt as _;
use quorid_admin::model::names::{default_name, values};
use quorid_api::{Account, AccountKinds, Read};
use quorid_directory::{LoginBlock, MAIL};
use quorid_lab::table::{TextColumn, TextTable};
use serde_json::json;

use crate::{
    commands::{deleted, group},
    shared::{
        consistency::ConsistencyOptions,
        context::Context,
        errors::{CommandFailure, CommandResult},
        objects::{Printer, account_text, login_block},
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

pub(crate) const USERNAME: TextColumn<Account> = ("username", |account| account.login_name.clone());
pub(crate) const FULL_NAME: TextColumn<Account> =
    ("full name", |account| account.real_name.clone());
pub(crate) const EMAIL: TextColumn<Account> = ("email", |account| {
    let emails = values(&account.attributes, default_name(MAIL));
    emails.first().cloned().unwrap_or_default()
});
pub(crate) const STATUS: TextColumn<Account> = ("status", |account| {
    let status = match login_block(account) {
        None => "active",
        Some(LoginBlock::Disabled) => "disabled",
        Some(LoginBlock::Expired) => "expired",
        Some(LoginBlock::NotYetValid) => "not started",
    };
    status.to_owned()
});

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
        ListedObjectKind::Users => {
            list(AccountKinds::Persons, Text::Username, filter, read, context).await
        }
        ListedObjectKind::Services => {
            list(
                AccountKinds::Services,
                Text::Username,
                filter,
                read,
                context,
            )
            .await
        }
        ListedObjectKind::All => {
            list(
                AccountKinds::Unspecified,
                Text::AllFields,
                filter,
                read,
                context,
            )
            .await
        }
        ListedObjectKind::Uuids => {
            let accounts = context
                .client
                .accounts_of(AccountKinds::Unspecified, filter, read);
            let mut accounts = pin!(accounts);
            while let Some(account) = accounts.try_next().await? {
                context
                    .out
                    .result(&json!({"id": account.id}), escape(&account.id))?;
            }
            context.out.flush()
        }
    }
}

/// The text that a list has for each account.
#[derive(Clone, Copy)]
enum Text {
    Username,
    AllFields,
}

/// Prints the accounts of these kinds that match `filter`, which may be empty, as they arrive.
async fn list(
    kinds: AccountKinds,
    text: Text,
    filter: &str,
    read: Read,
    context: &Context,
) -> CommandResult {
    let out = context.out;
    let printer = Printer::new(read, context).await?;
    let mut accounts = pin!(context.client.accounts_of(kinds, filter, read));
    let mut separator = "";
    while let Some(account) = accounts.try_next().await? {
        if out.is_json() {
            out.json(&printer.account_json(account))?;
            continue;
        }
        match text {
            Text::Username => out.line(escape(&account.login_name))?,
            Text::AllFields => out.line(format!("{separator}{}", account_text(&account)))?,
        }
        separator = "\n";
    }
    out.flush()
}

/// Like [`list`], but the text is a table, sorted by username.
pub(crate) async fn table(
    kinds: AccountKinds,
    columns: &[TextColumn<Account>],
    filter: &str,
    read: Read,
    context: &Context,
) -> CommandResult {
    if context.out.is_json() {
        return list(kinds, Text::AllFields, filter, read, context).await;
    }
    // Keep only the cells, because a million whole accounts would take too much memory.
    let accounts = context.client.accounts_of(kinds, filter, read);
    let rows = accounts.map_ok(|account| {
        let cells: Vec<_> = columns.iter().map(|(_, cell)| cell(&account)).collect();
        (account.login_name.to_lowercase(), cells)
    });
    let mut rows: Vec<_> = rows.try_collect().await?;
    rows.sort_unstable();
    let headers: Vec<_> = columns.iter().map(|(header, _)| *header).collect();
    let mut table = TextTable::new(&headers);
    for (_, cells) in rows {
        table.row(cells);
    }
    context.out.line(table.to_string())
}
