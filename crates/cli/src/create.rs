//! `quorid create`: creates an account.

use clap::Args;
use quorid_api::NewAccount;

use super::{
    assignment::{InitialAttributes, looks_like_assignment},
    context::Context,
    errors::{CommandFailure, CommandResult},
    operating_user,
    password::{self, PasswordInputCliOptions, PasswordPrompt},
    record::AccountCliOutput,
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid create ana \"Ana Lima\"               prints the new account's UUID
  quorid create ana \"Ana Lima\" --set mail=ana@example.org --set department=Sales
  quorid create ana \"Ana Lima\" --posix --set home=/home/ana --set shell=/bin/bash
  quorid create gitea --service --set description=\"Code hosting\"
  quorid create ana --password               asks for a password
  pass show ana | quorid create ana \"Ana Lima\" --password-stdin
  quorid create ana \"Ana Lima\" --output json | jq -r .revision";

#[derive(Args, Debug)]
pub(crate) struct CreateAccountArgs {
    /// Login name of the new account, unique in the directory without regard to case
    login_name: String,
    /// The owner's real name [default: your name on this system; for an account that you create as an operator or with
    /// --user, its login name]
    real_name: Option<String>,
    /// Create a service account, for a program; it has no real name
    #[arg(long, conflicts_with = "real_name")]
    service: bool,
    #[command(flatten)]
    password: PasswordInputCliOptions,
    #[command(flatten)]
    attributes: InitialAttributes,
    /// Change nothing, and print what would be done
    #[arg(long)]
    dry_run: bool,
}

impl CreateAccountArgs {
    /// Arguments of `quorid create` that create a service account, for a program.
    pub(crate) fn service(
        login_name: String,
        password: PasswordInputCliOptions,
        attributes: InitialAttributes,
    ) -> Self {
        Self {
            login_name,
            real_name: None,
            service: true,
            password,
            attributes,
            dry_run: false,
        }
    }
}

pub(crate) async fn run(args: CreateAccountArgs, context: &Context) -> CommandResult {
    if let Some(given) = args
        .real_name
        .as_ref()
        .filter(|it| looks_like_assignment(it))
    {
        let why = format!("`{given}` would become the real name, but looks like ATTRIBUTE=VALUE");
        return Err(CommandFailure::usage(why).hint(format!("--set {given}")));
    }
    let real_name = match args.real_name {
        Some(name) => name,
        None if args.service => String::new(),
        None => operating_user::real_name(&args.login_name, context.is_authenticated())?,
    };
    let prompt = PasswordPrompt {
        text: &format!(
            "Password for {}: ",
            super::terminal::escape(&args.login_name)
        ),
        twice: true,
        option: "--password",
    };
    let password = args
        .password
        .source()
        .map(|source| password::read(source, prompt, context.out))
        .transpose()?;
    let account = context
        .client(args.dry_run)
        .create_account(NewAccount {
            login_name: args.login_name,
            real_name,
            service: args.service,
            assign_posix_number: args.attributes.posix,
            attributes: args.attributes.values(),
            password,
            ..NewAccount::default()
        })
        .await?;
    account.warnings.iter().for_each(|it| context.out.warn(it));
    let record = AccountCliOutput::from(account);
    if context.out.is_json() || args.dry_run {
        record.show(context)
    } else {
        context.out.line(record.id())
    }
}
