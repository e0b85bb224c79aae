//! `quorid service`: manages service accounts. `quorid user` works for them too.

use std::process::ExitCode;

use clap::{Args, Subcommand};
use quorid_api::{AccountName, Read};

use crate::{
    commands::{
        get::{self, ListObjectsArgs},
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
        options::ConnectionOptions,
        password::PasswordInputCliOptions,
        record::{AccountCliOutput, SERVICE},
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
  quorid service list                        the usernames, one per line
  quorid service list --where 'disabled=true'";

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
pub(crate) enum ServiceAccountCliCommand {
    /// Creates a service account and prints its UUID
    #[command(after_help = CREATE_EXAMPLES)]
    Create(ClientArgs<CreateServiceAccountArgs>),
    /// Lists the usernames of all service accounts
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
    password: PasswordInputCliOptions,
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
    which: ServiceAccountNameArgs,
    #[command(flatten)]
    read: ConsistencyOptions,
}

#[derive(Args, Debug)]
pub(crate) struct ServiceAccountNameArgs {
    /// Username or UUID of the service account
    #[arg(value_name = "USERNAME")]
    login_name: String,
}

impl ServiceAccountCliCommand {
    pub(crate) fn run(self, outer: ConnectionOptions) -> ExitCode {
        match self {
            Self::Create(c) => client(outer, c, async |args, context| {
                let new =
                    CreateAccountArgs::service(args.login_name, args.password, args.attributes);
                create::run(new, context).await
            }),
            Self::List(c) => client(outer, c, async |args, context| {
                get::run(ListObjectsArgs::services(args.filter, args.read), context).await
            }),
            Self::Show(c) => client(outer, c, async |args, context| {
                let service = args.which.account_name();
                check_kind(&args.which, args.read.read(context)?, context).await?;
                lookup::show(service, &args.read, context).await
            }),
            Self::Modify(c) => client(outer, *c, async |args, context| {
                let service = ServiceAccountNameArgs {
                    login_name: args.old_login_name.clone(),
                };
                check_kind(&service, Read::Linearizable, context).await?;
                modify::run(args, context).await
            }),
            Self::Disable(c) => client(outer, c, async |args, context| {
                set_disabled(args, "true", context).await
            }),
            Self::Enable(c) => client(outer, c, async |args, context| {
                set_disabled(args, "false", context).await
            }),
            Self::Delete(c) => client(outer, c, async |args, context| {
                check_kind(&args, Read::Linearizable, context).await?;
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
    check_kind(&args, Read::Linearizable, context).await?;
    let account = disable::set_disabled(args.account_name(), value, &context.client).await?;
    AccountCliOutput::from(account).show(context)
}

/// Fails if the account is a user, which means that the wrong account was named.
async fn check_kind(args: &ServiceAccountNameArgs, read: Read, context: &Context) -> CommandResult {
    let account = context
        .client
        .get_account(&args.account_name(), read)
        .await?;
    if account.kind == SERVICE {
        return Ok(());
    }
    let name = escape(&args.login_name);
    Err(
        CommandFailure::usage(format!("`{name}` is a user, not a service account"))
            .hint("quorid user --help"),
    )
}

impl ServiceAccountNameArgs {
    fn account_name(&self) -> AccountName {
        AccountName::meant_by(&self.login_name)
    }
}
