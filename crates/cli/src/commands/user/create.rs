//! `quorid create`: creates an account.

use clap::Args;
use quorid_admin::model::names::values;
use quorid_api::{AccountName, NewAccount, Read};

use crate::{
    commands::{
        invitation::{self, SendOptions},
        user::operating_user,
    },
    shared::{
        assignment::{InitialAttributes, looks_like_assignment},
        context::Context,
        errors::{CommandFailure, CommandResult},
        objects::Printer,
        password::{self, PasswordOptions, PasswordPrompt},
        terminal::escape,
    },
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid user create ana \"Ana Lima\"       prints the new account's UUID
  quorid user create ana \"Ana Lima\" --set email=ana@example.org --set department=Sales
  quorid user create ana \"Ana Lima\" --set email=ana@example.org --invite
  quorid user create ana \"Ana Lima\" --posix --set home=/home/ana --set shell=/bin/bash
  quorid user create ana --password       asks for a password
  pass show ana | quorid user create ana \"Ana Lima\" --password-stdin
  quorid user create ana \"Ana Lima\" --output json | jq -r .revision";

#[derive(Args, Debug)]
pub(crate) struct CreateAccountArgs {
    /// Username of the new account; must be unique, ignoring case
    #[arg(value_name = "USERNAME")]
    login_name: String,
    /// The user's full name [default: the full name of your operating system account; if you run
    /// the command as an admin or with --user, the new username]
    #[arg(value_name = "FULL_NAME")]
    real_name: Option<String>,
    /// Create a service account, which has no full name
    #[arg(long, conflicts_with = "real_name")]
    service: bool,
    #[command(flatten)]
    password: PasswordOptions,
    #[command(flatten)]
    attributes: InitialAttributes,
    /// Email the user an invitation to set up a passkey or a password; requires --set email=ADDRESS
    #[arg(long, conflicts_with_all = ["service", "password-source"])]
    invite: bool,
    /// Change nothing, and print what would be done
    #[arg(long)]
    dry_run: bool,
}

impl CreateAccountArgs {
    /// Arguments of `quorid create` for a service account.
    pub(crate) fn service(
        username: String,
        password: PasswordOptions,
        attributes: InitialAttributes,
    ) -> Self {
        Self {
            login_name: username,
            real_name: None,
            service: true,
            password,
            attributes,
            invite: false,
            dry_run: false,
        }
    }
}

pub(crate) async fn run(args: CreateAccountArgs, context: &Context) -> CommandResult {
    if let Some(given) = &args.real_name
        && looks_like_assignment(given)
    {
        let why = format!("`{given}` would become the full name, but looks like ATTRIBUTE=VALUE");
        return Err(CommandFailure::usage(why).hint(format!("--set {given}")));
    }
    let full_name = match args.real_name {
        Some(name) => name,
        None if args.service => String::new(),
        None => operating_user::full_name(&args.login_name, context.is_authenticated)?,
    };
    let assign_posix_number = args.attributes.posix;
    let attributes = args.attributes.values();
    if args.invite {
        if values(&attributes, "email").is_empty() && values(&attributes, "mail").is_empty() {
            let failure = CommandFailure::usage("--invite needs an email address");
            return Err(failure.hint("--set email=ADDRESS"));
        }
        invitation::check_possible(context).await?;
    }
    let prompt = PasswordPrompt {
        text: &format!("Password for {}: ", escape(&args.login_name)),
        twice: true,
        option: "--password",
    };
    let password = args
        .password
        .source()
        .map(|source| password::read(source, prompt, context.out))
        .transpose()?;
    let new = NewAccount {
        login_name: args.login_name,
        real_name: full_name,
        service: args.service,
        assign_posix_number,
        attributes,
        password,
        ..NewAccount::default()
    };
    let printer = Printer::new(Read::Linearizable, context).await?;
    let account = context.client(args.dry_run).create_account(new).await?;
    let id = account.id.clone();
    if context.out.is_json() || args.dry_run {
        printer.account(account)?;
    } else {
        context.out.line(&id)?;
    }
    if !args.invite || args.dry_run {
        return Ok(());
    }
    let options = SendOptions {
        waits: true,
        is_named: true,
        ..SendOptions::default()
    };
    let invited = async {
        let account = [AccountName::meant_by(&id)];
        let report = invitation::invite(&account, options, context).await?;
        report.into_result()
    };
    let add_context = |failure: CommandFailure| failure.after("the account was created");
    invited.await.map_err(add_context)?;
    context.out.note("the invitation was sent");
    Ok(())
}
