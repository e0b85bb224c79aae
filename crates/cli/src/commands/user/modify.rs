//! `quorid modify`: changes the names, attributes or password of an account.

use clap::Args;
use quorid_admin::{
    apps::warnings::after_renaming,
    authentication::requirement::{Scope, Warnings},
};
use quorid_api::{Error, Password, PasswordChange, Read, Reason, UpdateAccount};

use crate::shared::{
    assignment::{AttributeChangeOptions, suggest_clear},
    context::Context,
    errors::{CommandFailure, CommandResult},
    objects::Printer,
    password::{self, NewPasswordOptions, PasswordOptions, PasswordPrompt, PasswordSource},
    terminal::escape,
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid user modify ana ana.lima         renames the user; the UUID stays the same
  quorid user modify ana --full-name \"Ana Lima-Cruz\"
  quorid user modify ana --set email=ana@example.org --add phone=\"+351 21 000 0000\" --clear title
  quorid user modify ana --new-password   asks for the new password, and for the old one if needed
  quorid user modify ana ana.lima --etag \"$(quorid user show ana --output json | jq -r .etag)\"
  printf '%s\\n' \"$OLD\" \"$NEW\" | quorid user modify ana --password-stdin --new-password-stdin";

#[derive(Args, Debug)]
pub(crate) struct ModifyAccountArgs {
    /// Current username, email address or UUID of the account
    #[arg(value_name = "USERNAME")]
    pub(crate) old_login_name: String,
    /// New username; required unless another option changes the account
    #[arg(value_name = "NEW_USERNAME")]
    new_login_name: Option<String>,
    /// New full name of the user
    #[arg(long = "full-name", value_name = "NAME")]
    real_name: Option<String>,
    #[command(flatten)]
    attributes: AttributeChangeOptions,
    #[command(flatten)]
    password: PasswordOptions,
    #[command(flatten)]
    new_password: NewPasswordOptions,
    /// Modify the account only if it still has this etag, as shown by `user show`
    #[arg(long)]
    etag: Option<String>,
    /// Change nothing, and print what would be done
    #[arg(long)]
    dry_run: bool,
}

pub(crate) async fn run(args: ModifyAccountArgs, context: &Context) -> CommandResult {
    if let Some(name) = &args.new_login_name
        && name.contains('=')
    {
        let why = format!("`{name}` cannot be the new username, because it contains `=`");
        return Err(CommandFailure::usage(why).hint(format!("--set {name}")));
    }
    let current_password = args
        .password
        .source()
        .map(|source| read_current_password(source, &args.old_login_name, context))
        .transpose()?;
    let password = if args.new_password.remove_password {
        PasswordChange::Remove
    } else if let Some(source) = args.new_password.source() {
        PasswordChange::Set(read_new_password(source, &args.old_login_name, context)?)
    } else {
        PasswordChange::Keep
    };
    let edits = args.attributes.edits();
    if args.new_login_name.is_none()
        && args.real_name.is_none()
        && edits.is_empty()
        && password == PasswordChange::Keep
    {
        return Err(CommandFailure::usage("no changes specified")
            .hint("a new username, --full-name, --set, --new-password or --remove-password"));
    }
    let printer = Printer::new(Read::Linearizable, context).await?;
    let mut change = UpdateAccount::of(context.user(&args.old_login_name).await?);
    change.login_name = args.new_login_name;
    change.real_name = args.real_name;
    change.edits = edits;
    change.password = password;
    change.etag = args.etag;
    // The account may be an app on which the edits set a login requirement. Prepare those warnings
    // before the change, which may lock out this client.
    let scope = Scope::App(change.account.clone());
    let warnings = Warnings::for_edits(&context.client, &change.edits, scope).await;
    let client = context.client(args.dry_run);
    let send = async |password| {
        let mut change = change.clone();
        change.current_password = password;
        client.update_account(change).await
    };
    let account = with_current_password(current_password, &args.old_login_name, context, send)
        .await
        .map_err(|failure| suggest_clear(failure, &change.edits))?;
    context.out.warn_all(warnings.0);
    let warnings = after_renaming(&args.old_login_name, &account, &context.client).await;
    context.out.warn_all(warnings);
    printer.account(account)
}

/// Sends a change of an account with its current password, if one is given. If the server requires
/// the password and there is a terminal, asks for it and sends the change again.
pub(crate) async fn with_current_password<T>(
    given: Option<Password>,
    username: &str,
    context: &Context,
    send: impl AsyncFn(Option<Password>) -> Result<T, Error>,
) -> CommandResult<T> {
    let may_ask = given.is_none() && password::can_ask();
    match send(given).await {
        Err(Error::Rejected(why)) if may_ask && why.reason == Reason::PasswordNeeded => {
            let password = read_current_password(PasswordSource::Ask, username, context)?;
            Ok(send(Some(password)).await?)
        }
        result => Ok(result?),
    }
}

/// Reads the account's current password from the given source.
pub(crate) fn read_current_password(
    source: PasswordSource,
    username: &str,
    context: &Context,
) -> CommandResult<Password> {
    let prompt = PasswordPrompt {
        text: &format!("Current password for {}: ", escape(username)),
        twice: false,
        option: "--password",
    };
    password::read(source, prompt, context.out)
}

fn read_new_password(
    source: PasswordSource,
    username: &str,
    context: &Context,
) -> CommandResult<Password> {
    let prompt = PasswordPrompt {
        text: &format!("New password for {}: ", escape(username)),
        twice: true,
        option: "--new-password",
    };
    password::read(source, prompt, context.out)
}
