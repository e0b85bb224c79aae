//! `quorid ssh-keys`: prints the SSH keys of an account, for sshd.

use std::time::SystemTime;

use clap::Args;
use quorid_api::{Account, AccountName};
use quorid_directory::is_true;
use quorid_formats::entries::normal_name;
use quorid_plans::names::values;

use crate::shared::{consistency::ConsistencyOptions, context::Context, errors::CommandResult};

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
    let now = humantime::format_rfc3339_seconds(SystemTime::now()).to_string();
    // To the machine, `admin` and `admİn` are two users.
    let is_namesake =
        matches!(&name, AccountName::Login(login) if normal_name(login) != account.login_name);
    let keys = if may_log_in(&account, &now) && !is_namesake {
        values(&account.attributes, "ssh_public_key")
    } else {
        &[]
    };
    if context.out.is_json() {
        return context.out.json(&keys);
    }
    keys.iter().try_for_each(|key| context.out.line(key))
}

/// Whether the account is not disabled, not expired and already valid at the time `now`. Times are
/// compared as texts, because all are in UTC with whole seconds.
fn may_log_in(account: &Account, now: &str) -> bool {
    let any = |name, fits: &dyn Fn(&str) -> bool| {
        values(&account.attributes, name)
            .iter()
            .any(|value| fits(value))
    };
    let disabled = any("disabled", &is_true);
    let early = any("valid_from", &|from| now < from);
    let late = any("expires", &|end| end <= now);
    !(disabled || early || late)
}
