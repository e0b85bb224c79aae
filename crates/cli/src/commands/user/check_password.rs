//! `quorid check-password`: checks whether a password is correct for an account.

use clap::Args;
use quorid_api::AccountName;

use crate::{
    commands::user::modify::read_current_password,
    shared::{
        consistency::ConsistencyOptions,
        context::Context,
        errors::CommandResult,
        objects::Printer,
        password::{PasswordOptions, PasswordSource},
        terminal::escape,
    },
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid check-password ana                  asks for the password; exit code 0 if correct, 4 if not
  quorid check-password ana --password-stdin < ana.pw";

#[derive(Args, Debug)]
pub(crate) struct CheckPasswordArgs {
    /// Username, login alias or UUID of the account
    #[arg(value_name = "USERNAME")]
    login_name: String,
    #[command(flatten)]
    password: PasswordOptions,
    #[command(flatten)]
    read: ConsistencyOptions,
}

pub(crate) async fn run(args: CheckPasswordArgs, context: &Context) -> CommandResult {
    let source = args.password.source().unwrap_or(PasswordSource::Ask);
    let password = read_current_password(source, &args.login_name, context)?;
    let name = AccountName::meant_by(&args.login_name);
    let read = args.read.read(context)?;
    let printer = Printer::new(read, context).await?;
    let client = &context.client;
    let account = client.check_password(&name, &password, read).await?;
    let text = format!(
        "the password is correct for {}",
        escape(&account.login_name)
    );
    context.show(&printer.account_json(account), text)
}
