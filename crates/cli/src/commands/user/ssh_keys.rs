//! `quorid ssh-keys`: prints the SSH keys of an account, for sshd.

use clap::Args;
use quorid_admin::model::names::values;
use quorid_api::AccountName;
use quorid_formats::entries::stored_username;

use crate::shared::{
    consistency::ConsistencyOptions, context::Context, errors::CommandResult, objects::login_block,
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid ssh-keys ana

In sshd_config, with the full path of `quorid` and a client.toml that the user `nobody` can read:
  AuthorizedKeysCommand /usr/bin/quorid ssh-keys %u --config /etc/quorid/client.toml
  AuthorizedKeysCommandUser nobody";

#[derive(Args, Debug)]
pub(crate) struct ShowSshKeysArgs {
    /// Username or UUID of the account whose keys are printed
    #[arg(value_name = "USERNAME")]
    login_name: String,
    #[command(flatten)]
    read: ConsistencyOptions,
}

pub(crate) async fn run(args: ShowSshKeysArgs, context: &Context) -> CommandResult {
    let read = args.read.read(context)?;
    let name = AccountName::meant_by(&args.login_name);
    let account = context.client.get_account(&name, read).await?;
    // The host treats `admin` and `admİn` as different users, so return no keys for another
    // spelling that finds the same account.
    let is_other_spelling =
        matches!(&name, AccountName::Login(login) if stored_username(login) != account.login_name);
    let keys = if login_block(&account).is_none() && !is_other_spelling {
        values(&account.attributes, "ssh_public_key")
    } else {
        &[]
    };
    if context.out.is_json() {
        return context.out.json(&keys);
    }
    keys.iter().try_for_each(|key| context.out.line(key))
}
