//! `quorid check-password`: checks whether a password is correct for an account.

use clap::Args;
use quorid_api::AccountName;

use crate::{
    commands::user::modify::read_current_password,
    shared::{
        consistency::ConsistencyOptions,
        context::Context,
        errors::CommandResult,
        password::{PasswordInputCliOptions, PasswordInputSource},
        record::AccountCliOutput,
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
    password: PasswordInputCliOptions,
    #[command(flatten)]
    read: ConsistencyOptions,
}

pub(crate) async fn run(args: CheckPasswordArgs, context: &Context) -> CommandResult {
    let source = args.password.source().unwrap_or(PasswordInputSource::Ask);
    let password = read_current_password(source, &args.login_name, context)?;
    let account = context
        .client
        .check_password(
            &AccountName::meant_by(&args.login_name),
            &password,
            args.read.read(context)?,
        )
        .await?;
    if context.out.is_json() {
        AccountCliOutput::from(account).show(context)
    } else {
        context.out.line(format!(
            "the password is correct for {}",
            escape(&account.login_name)
        ))
    }
}
