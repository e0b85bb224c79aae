//! `quorid restore`, `quorid purge` and `quorid free-name`, and the lists of deleted objects and
//! reserved usernames.

use std::{io::IsTerminal as _, path::Path, pin::pin};

use clap::Args;
use futures_util::TryStreamExt as _;
use quorid_admin::json::Json;
use quorid_api::{
    AccountName, Client, DeletedObject, Error, GroupName, HistoryOf, Read, Reason, ReservedName,
    proto::{
        FreeNameRequest, ListDeletedRequest, ListReservedNamesRequest, deleted_object,
        restore_response,
    },
};

use crate::{
    commands::{changes::parse_object_name, restore::TargetOptions},
    shared::{
        context::Context,
        errors::{CommandFailure, CommandResult},
        objects::Printer,
        record::{author, time},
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
    let printer = Printer::new(Read::Linearizable, context).await?;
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
        Some(restore_response::Object::Account(account)) => printer.account(account),
        Some(restore_response::Object::Group(group)) => printer.group(group, None),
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
    let request = FreeNameRequest {
        login_name: name.clone(),
        ..FreeNameRequest::default()
    };
    context.client.call(request).await?;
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
    let request = ListDeletedRequest {
        read: Some(context.client.read_options(read)),
        ..ListDeletedRequest::default()
    };
    let mut objects = pin!(context.client.list(request));
    while let Some(deleted) = objects.try_next().await? {
        context
            .out
            .result(&Json(&deleted), escape(&describe_deleted(&deleted)))?;
    }
    context.out.flush()
}

fn describe_deleted(deleted: &DeletedObject) -> String {
    let object = match &deleted.object {
        Some(deleted_object::Object::Account(account)) => format!("account {}", account.login_name),
        Some(deleted_object::Object::Group(group)) => format!("group {}", group.group_name),
        None => "unknown object".to_owned(),
    };
    format!(
        "{object}  deleted {} by {}, can be restored until {}",
        time(deleted.delete_time),
        author(&deleted.delete_actor, &deleted.delete_actor_login_name),
        time(deleted.restorable_until),
    )
}

/// Prints the reserved usernames, one per line.
pub(crate) async fn list_reserved(read: Read, context: &Context) -> CommandResult {
    let request = ListReservedNamesRequest {
        read: Some(context.client.read_options(read)),
        ..ListReservedNamesRequest::default()
    };
    let mut names = pin!(context.client.list(request));
    while let Some(name) = names.try_next().await? {
        context
            .out
            .result(&Json(&name), escape(&describe_reserved(&name)))?;
    }
    context.out.flush()
}

fn describe_reserved(name: &ReservedName) -> String {
    let owner = match name.owner_login_name.as_str() {
        "" => "an account that no longer exists".to_owned(),
        owner => format!("account {owner}"),
    };
    let until = time(name.reserved_until);
    format!("{}  reserved for {owner} until {until}", name.login_name)
}
