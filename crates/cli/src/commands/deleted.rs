//! `quorid restore`, `quorid purge` and `quorid free-name`, and the lists of deleted objects and
//! reserved usernames.

use std::{io::IsTerminal as _, path::Path};

use clap::Args;
use futures_util::TryStreamExt as _;
use quorid_api::{
    Account, AccountName, Client, DeletedObject, Error, GroupName, HistoryOf, Read, Reason,
    ReservedName,
    proto::{deleted_object, restore_response},
};
use serde::Serialize;

use crate::{
    commands::{
        changes::parse_object_name,
        group::{self, GroupRecord},
        restore::TargetOptions,
    },
    shared::{
        context::Context,
        errors::{CommandFailure, CommandResult},
        record::{AccountRecord, author, time},
        terminal::{ask_yes_no, escape, require_confirmation},
    },
};

pub(crate) const RESTORE_EXAMPLES: &str = "\
Examples:
  quorid get deleted                         lists what can be restored
  quorid restore ana                         with her ID, password, MFA methods, groups and POSIX IDs
  quorid restore group:staff                 with its members
  quorid restore 0199e0f2-7c3a-7b52-9a4e-0c5f3f1f2a10

  quorid restore monday.backup --server-config s1.toml
  quorid restore monday.backup --data-dir /var/lib/quorid --name s1 \\
      --client-address 10.0.0.1:7400 --peer-address 10.0.0.1:7401

  quorid restore /var/backups/quorid --identity key.txt --server-config s1.toml --until 2027-01-04T09:30:00Z
  quorid restore https://s3.example.org/backups/quorid --access-key ID --secret-file secret.txt \\
      --identity key.txt --server-config s1.toml --drill
  quorid restore /var/lib/quorid --server-config s1.toml

With --server-config or --data-dir, the command creates the data directory for the first server of a new cluster. It
can restore from a backup file, a bucket or directory of scheduled backups, or a data directory in format version 1.
To join the new cluster, a server from the old cluster must start with an empty data directory.";

pub(crate) const PURGE_EXAMPLES: &str = "\
Examples:
  quorid user delete ana && quorid purge ana  asks for confirmation
  quorid purge group:staff --yes

A purged object cannot be restored. Its names become available again. Older logs and backups still contain the
object.";

pub(crate) const FREE_NAME_EXAMPLES: &str = "\
Examples:
  quorid get reserved                        lists the reserved usernames
  quorid free-name ana                       any account can use the name from now on";

#[derive(Args, Debug)]
pub(crate) struct RestoreArgs {
    /// Deleted account or group to restore: a username, `group:NAME` or a UUID. With
    /// --server-config or --data-dir, the backup to restore: a file, a bucket URL or a directory
    #[arg(value_name = "NAME")]
    pub(crate) of: String,
    #[command(flatten)]
    pub(crate) server: TargetOptions,
}

#[derive(Args, Debug)]
pub(crate) struct PurgeObjectArgs {
    /// Deleted account or group to erase: a username, `group:NAME` or a UUID
    #[arg(value_name = "NAME")]
    of: String,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
}

#[derive(Args, Debug)]
pub(crate) struct ReleaseArgs {
    /// Reserved username to release
    #[arg(value_name = "USERNAME")]
    login_name: String,
}

pub(crate) async fn restore(args: RestoreArgs, context: &Context) -> CommandResult {
    let restored = with_account_or_group(&args.of, &context.client, async |client, object| {
        client.restore(object, None).await
    })
    .await
    .map_err(|error| {
        if Path::new(&args.of).is_file() {
            CommandFailure::from(error)
                .hint("--server-config FILE, to restore this file as a backup")
        } else {
            error.into()
        }
    })?;
    match restored.object {
        Some(restore_response::Object::Account(account)) => {
            AccountRecord::from(account).show(context)
        }
        Some(restore_response::Object::Group(group)) => group::show_without_members(group, context),
        None => Err(CommandFailure::fault(
            "the server's response does not say what was restored",
        )),
    }
}

pub(crate) async fn purge(args: PurgeObjectArgs, context: &Context) -> CommandResult {
    if !args.yes {
        let question = format!("Permanently erase {}?", args.of);
        let refusal = "nothing was erased: this cannot be undone, so it needs confirmation";
        require_confirmation(
            std::io::stdin().is_terminal() && ask_yes_no(&question),
            refusal,
        )?;
    }
    with_account_or_group(&args.of, &context.client, async |client, object| {
        client.purge(object, None).await
    })
    .await?;
    context.report("purged", &args.of, format!("purged {}", args.of))
}

pub(crate) async fn free_name(args: ReleaseArgs, context: &Context) -> CommandResult {
    let name = &args.login_name;
    context.client.free_name(name, None).await?;
    context.report("freed", name, format!("freed {name}"))
}

/// Sends a request about an account or a group. If a UUID is not that of an account, the request is
/// sent again for the group with this UUID.
async fn with_account_or_group<T>(
    name: &str,
    client: &Client,
    request: impl AsyncFn(&Client, &HistoryOf) -> Result<T, Error>,
) -> Result<T, Error> {
    let object = parse_object_name(name);
    match request(client, &object).await {
        Err(Error::Rejected(rejection))
            if rejection.reason == Reason::WrongKind
                && let HistoryOf::Account(AccountName::Id(id)) = object =>
        {
            request(client, &HistoryOf::Group(GroupName::Id(id))).await
        }
        result => result,
    }
}

/// Prints the deleted accounts and groups that can be restored, one per line.
pub(crate) async fn list(read: Read, context: &Context) -> CommandResult {
    let objects = context.client.deleted(read).map_ok(DeletedObjectJson::from);
    context.out.list(objects, DeletedObjectJson::to_text).await
}

/// Prints the reserved usernames, one per line.
pub(crate) async fn list_reserved(read: Read, context: &Context) -> CommandResult {
    let names = context.client.reserved_names(read);
    let names = names.map_ok(ReservedUsernameJson::from);
    context.out.list(names, ReservedUsernameJson::to_text).await
}

/// JSON output for a deleted account or group. The fields have the same names as in the API.
#[derive(Debug, Serialize)]
struct DeletedObjectJson {
    /// Kind of the deleted object: `account` or `group`.
    object_kind: &'static str,
    #[serde(flatten)]
    object: ObjectOutput,
    delete_time: String,
    delete_actor: String,
    delete_address: String,
    restorable_until: String,
    revision: u64,
    #[serde(skip)]
    name: String,
    #[serde(skip)]
    author: String,
}

#[derive(Debug, Serialize)]
#[serde(untagged)]
enum ObjectOutput {
    Account(Box<AccountRecord>),
    Group(Box<GroupRecord>),
}

impl From<DeletedObject> for DeletedObjectJson {
    fn from(deleted: DeletedObject) -> Self {
        let account_parts = |account: Account| {
            let name = account.login_name.clone();
            (
                "account",
                name,
                ObjectOutput::Account(Box::new(account.into())),
            )
        };
        let (object_kind, name, object) = match deleted.object {
            Some(deleted_object::Object::Group(group)) => {
                let name = group.group_name.clone();
                ("group", name, ObjectOutput::Group(Box::new(group.into())))
            }
            Some(deleted_object::Object::Account(account)) => account_parts(account),
            None => account_parts(Account::default()),
        };
        Self {
            object_kind,
            object,
            delete_time: time(deleted.delete_time),
            author: author(&deleted.delete_actor, &deleted.delete_actor_login_name),
            delete_actor: deleted.delete_actor,
            delete_address: deleted.delete_address,
            restorable_until: time(deleted.restorable_until),
            revision: deleted.revision,
            name,
        }
    }
}

impl DeletedObjectJson {
    fn to_text(&self) -> String {
        format!(
            "{} {}  deleted {} by {}, can be restored until {}",
            self.object_kind,
            escape(&self.name),
            self.delete_time,
            escape(&self.author),
            self.restorable_until,
        )
    }
}

/// JSON output for a reserved username. The fields have the same names as in the API.
#[derive(Debug, Serialize)]
struct ReservedUsernameJson {
    login_name: String,
    owner_id: String,
    /// Username of the account that owns the reserved name. Empty if that account no longer exists.
    owner_login_name: String,
    reserved_until: String,
}

impl From<ReservedName> for ReservedUsernameJson {
    fn from(name: ReservedName) -> Self {
        Self {
            login_name: name.login_name,
            owner_id: name.owner.trim_start_matches("accounts/").to_owned(),
            owner_login_name: name.owner_login_name,
            reserved_until: time(name.reserved_until),
        }
    }
}

impl ReservedUsernameJson {
    fn to_text(&self) -> String {
        let owner = match self.owner_login_name.as_str() {
            "" => "an account that no longer exists".to_owned(),
            name => format!("account {}", escape(name)),
        };
        format!(
            "{}  reserved for {owner} until {}",
            escape(&self.login_name),
            self.reserved_until,
        )
    }
}
