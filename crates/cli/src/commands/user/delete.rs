//! `quorid delete`: deletes an account.

use clap::Args;
use quorid_api::DeleteAccount;

use crate::{
    commands::user::modify::{read_current_password, with_current_password},
    shared::{context::Context, errors::CommandResult, password::PasswordOptions},
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid user delete ana                  asks for the account's password if it is needed
  quorid user delete ana --password-file ana.pw
  quorid user delete ana --etag 12f3      only if the account still has this etag";

#[derive(Args, Debug)]
pub(crate) struct DeleteAccountArgs {
    /// Username, email address or UUID of the account to delete
    #[arg(value_name = "USERNAME")]
    login_name: String,
    #[command(flatten)]
    password: PasswordOptions,
    /// Delete the account only if it still has this etag, as shown by `user show`
    #[arg(long)]
    etag: Option<String>,
    /// Change nothing, and print what would be done
    #[arg(long)]
    dry_run: bool,
}

impl DeleteAccountArgs {
    /// Arguments of `quorid delete` that delete the account with this username, whatever its etag.
    pub(crate) fn for_account(username: String) -> Self {
        Self {
            login_name: username,
            password: PasswordOptions::default(),
            etag: None,
            dry_run: false,
        }
    }
}

pub(crate) async fn run(args: DeleteAccountArgs, context: &Context) -> CommandResult {
    let name = &args.login_name;
    let client = context.client(args.dry_run);
    let source = args.password.source();
    let password = source.map(|source| read_current_password(source, name, context));
    let user = context.user(name).await?;
    let send = async |password| {
        let mut removal = DeleteAccount::of(user.clone());
        removal.etag = args.etag.clone();
        removal.current_password = password;
        client.delete_account(removal).await
    };
    with_current_password(password.transpose()?, name, context, send).await?;
    context.report_deletion(&args.login_name, args.dry_run)
}
