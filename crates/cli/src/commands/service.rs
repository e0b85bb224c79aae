//! `quorid service`: manages service accounts. `quorid user` works for them too.

use std::process::ExitCode;

use clap::{Args, Subcommand};
use quorid_api::{AccountKinds, AccountName, Read};
use quorid_formats::SERVICE;

use crate::{
    commands::{
        get::{self, EMAIL, STATUS, USERNAME},
        user::{
            create::{self, CreateAccountArgs},
            delete::{self, DeleteAccountArgs},
            disable, lookup, modify,
        },
    },
    shared::{
        assignment::InitialAttributes,
        consistency::ConsistencyOptions,
        context::Context,
        errors::{CommandFailure, CommandResult},
        objects::Printer,
        options::ConnectionOptions,
        password::PasswordOptions,
        run::{ClientArgs, client},
        terminal::escape,
    },
};

const CREATE_EXAMPLES: &str = "\
Examples:
  quorid service create gitea                prints the new account's UUID
  quorid service create gitea --set description=\"Code hosting\"
  quorid token create gitea > gitea.token    creates the token that Gitea logs in with";

const LIST_EXAMPLES: &str = "\
Examples:
  quorid service list
  quorid service list --where 'disabled=true'

For scripts, use --output json, or `quorid get services` for one username per line.";

const SHOW_EXAMPLES: &str = "\
Examples:
  quorid service show gitea
  quorid token list gitea                    its tokens, and when they were last used";

const MODIFY_EXAMPLES: &str = "\
Examples:
  quorid service modify gitea --set description=\"Code hosting\"
  quorid service modify gitea forgejo        renames it, keeping its UUID and tokens";

const DISABLE_EXAMPLES: &str = "\
Examples:
  quorid service disable gitea               its password and tokens are rejected from now on
  quorid service enable gitea                they are accepted again";

const DELETE_EXAMPLES: &str = "\
Examples:
  quorid service delete gitea                its tokens stay revoked, even if it is restored";

#[derive(Debug, Subcommand)]
pub(crate) enum ServiceCommand {
    /// Creates a service account and prints its UUID
    #[command(after_help = CREATE_EXAMPLES)]
    Create(ClientArgs<CreateServiceAccountArgs>),
    /// Lists service accounts with their email addresses and status
    #[command(after_help = LIST_EXAMPLES)]
    List(ClientArgs<ListServiceAccountsArgs>),
    /// Shows a service account
    #[command(after_help = SHOW_EXAMPLES)]
    Show(ClientArgs<ShowServiceAccountArgs>),
    /// Changes a service account's name, attributes or password
    #[command(after_help = MODIFY_EXAMPLES)]
    Modify(Box<ClientArgs<modify::ModifyAccountArgs>>),
    /// Disables a service account, so that it cannot log in
    #[command(after_help = DISABLE_EXAMPLES)]
    Disable(ClientArgs<ServiceAccountNameArgs>),
    /// Enables a disabled service account
    #[command(after_help = DISABLE_EXAMPLES)]
    Enable(ClientArgs<ServiceAccountNameArgs>),
    /// Deletes a service account
    #[command(after_help = DELETE_EXAMPLES)]
    Delete(ClientArgs<ServiceAccountNameArgs>),
}

#[derive(Args, Debug)]
pub(crate) struct CreateServiceAccountArgs {
    /// Username of the service account, unique among service accounts and users
    #[arg(value_name = "USERNAME")]
    login_name: String,
    #[command(flatten)]
    password: PasswordOptions,
    #[command(flatten)]
    attributes: InitialAttributes,
}

#[derive(Args, Debug)]
pub(crate) struct ListServiceAccountsArgs {
    /// List only service accounts that match this condition, such as disabled=true
    #[arg(long = "where", value_name = "CONDITION")]
    filter: Option<String>,
    #[command(flatten)]
    read: ConsistencyOptions,
}

#[derive(Args, Debug)]
pub(crate) struct ShowServiceAccountArgs {
    #[command(flatten)]
    account: ServiceAccountNameArgs,
    #[command(flatten)]
    read: ConsistencyOptions,
}

#[derive(Args, Debug)]
pub(crate) struct ServiceAccountNameArgs {
    /// Username or UUID of the service account
    #[arg(value_name = "USERNAME")]
    login_name: String,
}

impl ServiceCommand {
    pub(crate) fn run(self, outer: ConnectionOptions) -> ExitCode {
        match self {
            Self::Create(c) => client(outer, c, async |args, context| {
                let new =
                    CreateAccountArgs::service(args.login_name, args.password, args.attributes);
                create::run(new, context).await
            }),
            Self::List(c) => client(outer, c, async |args, context| {
                let read = args.read.read(context)?;
                let filter = args.filter.unwrap_or_default();
                let columns = [USERNAME, EMAIL, STATUS];
                get::table(AccountKinds::Services, &columns, &filter, read, context).await
            }),
            Self::Show(c) => client(outer, c, async |args, context| {
                let read = args.read.read(context)?;
                let service = require_service(&args.account.login_name, read, context).await?;
                lookup::show(service, read, context).await
            }),
            Self::Modify(c) => client(outer, *c, async |args, context| {
                require_service(&args.old_login_name, Read::Linearizable, context).await?;
                modify::run(args, context).await
            }),
            Self::Disable(c) => client(outer, c, async |args, context| {
                set_disabled(args, "true", context).await
            }),
            Self::Enable(c) => client(outer, c, async |args, context| {
                set_disabled(args, "false", context).await
            }),
            Self::Delete(c) => client(outer, c, async |args, context| {
                require_service(&args.login_name, Read::Linearizable, context).await?;
                delete::run(DeleteAccountArgs::for_account(args.login_name), context).await
            }),
        }
    }
}

async fn set_disabled(
    args: ServiceAccountNameArgs,
    value: &str,
    context: &Context,
) -> CommandResult {
    let service = require_service(&args.login_name, Read::Linearizable, context).await?;
    let printer = Printer::new(Read::Linearizable, context).await?;
    printer.account(disable::set_disabled(service, value, &context.client).await?)
}

/// Resolves a username or UUID. Fails if the account is a user instead of a service account.
async fn require_service(text: &str, read: Read, context: &Context) -> CommandResult<AccountName> {
    let name = AccountName::meant_by(text);
    if context.client.get_account(&name, read).await?.kind == SERVICE {
        return Ok(name);
    }
    let why = format!("`{}` is a user, not a service account", escape(text));
    Err(CommandFailure::usage(why).hint("quorid user --help"))
}
