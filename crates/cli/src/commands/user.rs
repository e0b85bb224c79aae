//! `quorid user`, and the other commands for one account.

pub(crate) mod check_password;
pub(crate) mod create;
pub(crate) mod delete;
pub(crate) mod disable;
mod inactive;
pub(crate) mod lookup;
pub(crate) mod modify;
pub(crate) mod operating_user;
pub(crate) mod password_link;
pub(crate) mod reverse_lookup;
pub(crate) mod ssh_keys;

use std::process::ExitCode;

use clap::{Args, Subcommand};
use quorid_api::AccountKinds;

use super::get::{self, EMAIL, FULL_NAME, STATUS, USERNAME};
use crate::shared::{
    consistency::ConsistencyOptions,
    options::ConnectionOptions,
    run::{ClientArgs, client},
};

const LIST_EXAMPLES: &str = "\
Examples:
  quorid user list
  quorid user list --where department=Sales

For scripts, use --output json, or `quorid get users` for one username per line.";

/// The commands that also work without the noun.
#[derive(Debug, Subcommand)]
pub(crate) enum Verb {
    /// Creates an account and prints its UUID
    #[command(after_help = create::EXAMPLES)]
    Create(ClientArgs<create::CreateAccountArgs>),
    /// Modifies an account's names, attributes or password
    #[command(after_help = modify::EXAMPLES)]
    Modify(Box<ClientArgs<modify::ModifyAccountArgs>>),
    /// Disables an account and revokes its sessions
    #[command(after_help = disable::DISABLE_EXAMPLES)]
    Disable(ClientArgs<disable::DisableArgs>),
    /// Enables a disabled account
    #[command(after_help = disable::ENABLE_EXAMPLES)]
    Enable(ClientArgs<disable::ActivationArgs>),
    /// Deletes an account
    #[command(after_help = delete::EXAMPLES)]
    Delete(ClientArgs<delete::DeleteAccountArgs>),
}

#[derive(Debug, Subcommand)]
pub(crate) enum UserCommand {
    /// Lists users with their email addresses and status
    #[command(after_help = LIST_EXAMPLES)]
    List(ClientArgs<ListArgs>),
    /// Shows an account by username, email address or UUID
    #[command(after_help = lookup::EXAMPLES)]
    Show(ClientArgs<lookup::LookupAccountArgs>),
    /// Lists users who have not logged in recently
    #[command(name = "inactive", after_help = inactive::EXAMPLES)]
    Inactive(ClientArgs<inactive::InactiveArgs>),
    #[command(flatten)]
    Verb(Verb),
}

#[derive(Args, Debug)]
pub(crate) struct ListArgs {
    /// List only users who match this condition, such as department=Sales
    #[arg(long = "where", value_name = "CONDITION")]
    filter: Option<String>,
    #[command(flatten)]
    read: ConsistencyOptions,
}

impl UserCommand {
    pub(crate) fn run(self, outer: ConnectionOptions) -> ExitCode {
        match self {
            Self::List(c) => client(outer, c, async |args, context| {
                let read = args.read.read(context)?;
                let filter = args.filter.unwrap_or_default();
                let columns = [USERNAME, FULL_NAME, EMAIL, STATUS];
                get::table(AccountKinds::Persons, &columns, &filter, read, context).await
            }),
            Self::Show(c) => client(outer, c, lookup::run),
            Self::Inactive(c) => client(outer, c, inactive::run),
            Self::Verb(verb) => verb.run(outer),
        }
    }
}

impl Verb {
    pub(crate) fn run(self, outer: ConnectionOptions) -> ExitCode {
        match self {
            Self::Create(c) => client(outer, c, create::run),
            Self::Modify(c) => client(outer, *c, modify::run),
            Self::Disable(c) => client(outer, c, disable::disable),
            Self::Enable(c) => client(outer, c, disable::enable),
            Self::Delete(c) => client(outer, c, delete::run),
        }
    }
}
