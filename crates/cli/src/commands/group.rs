//! `quorid group`: creates, changes and shows groups and their members.

mod files;
mod requests;
mod rule;

use std::{convert::Infallible, pin::pin, process::ExitCode};

use clap::{Args, Subcommand};
use futures_util::TryStreamExt as _;
use quorid_admin::authentication::requirement::{Scope, Warnings};
use quorid_api::{
    AccountName, AttributeEdit, ChangeMembers, DeleteGroup, Error, GroupName, MemberChanges,
    MemberName, NewGroup, Read, Reason, UpdateGroup, proto::AddTimedMembersRequest,
};

use crate::{
    commands::{
        export::ExportFileOptions,
        import::{ImportGroupsArgs, import_groups},
    },
    shared::{
        assignment::{AttributeChangeOptions, InitialAttributes, suggest_clear},
        consistency::ConsistencyOptions,
        context::Context,
        errors::{CommandFailure, CommandResult},
        objects::Printer,
        options::ConnectionOptions,
        run::{ClientArgs, client},
        terminal::escape,
    },
};

const CREATE_EXAMPLES: &str = "\
Examples:
  quorid group create staff                  prints the new group's UUID
  quorid group create wheel --posix
  quorid group create staff --member ana --member group:developers
  quorid group create \"Head office\" --set description=\"Everyone in Lisbon\"";

const LIST_EXAMPLES: &str = "\
Examples:
  quorid group list                          the names, one per line
  quorid group list --output json            all fields except the members";

const SHOW_EXAMPLES: &str = "\
Examples:
  quorid group show staff                    includes its direct members
  quorid group show staff --output json | jq -r '.members[].name'";

const MODIFY_EXAMPLES: &str = "\
Examples:
  quorid group modify staff --set description=\"All of us\"
  quorid group modify staff --clear description
  quorid group modify staff --set description=Sales --add-member ana --remove-member ben";

const RENAME_EXAMPLES: &str = "\
Examples:
  quorid group rename staff \"Head office\"";

const DELETE_EXAMPLES: &str = "\
Examples:
  quorid group delete staff
  quorid group delete staff --etag 12f3      only if the group still has this etag";

const MEMBERS_EXAMPLES: &str = "\
Examples:
  quorid group add staff ana ben
  quorid group add admins ana --for 2h --reason 'ticket 4711'
  quorid group add staff --group developers  adds all current and future members of that group
  quorid group remove staff ana --group developers";

#[derive(Debug, Subcommand)]
pub(crate) enum GroupCliCommand {
    /// Creates a group and prints its UUID
    #[command(after_help = CREATE_EXAMPLES)]
    Create(ClientArgs<CreateGroupArgs>),
    /// Lists the names of all groups
    #[command(after_help = LIST_EXAMPLES)]
    List(ClientArgs<ConsistencyOptions>),
    /// Renames a group, keeping its UUID and members
    #[command(after_help = RENAME_EXAMPLES)]
    Rename(ClientArgs<RenameGroupArgs>),
    /// Changes a group's attributes and members atomically
    #[command(after_help = MODIFY_EXAMPLES)]
    Modify(ClientArgs<ModifyGroupArgs>),
    /// Deletes a group, but not its members
    #[command(after_help = DELETE_EXAMPLES)]
    Delete(ClientArgs<DeleteGroupArgs>),
    /// Shows a group and its members
    #[command(after_help = SHOW_EXAMPLES)]
    Show(ClientArgs<ShowGroupArgs>),
    /// Adds members to a group atomically
    #[command(after_help = MEMBERS_EXAMPLES)]
    Add(ClientArgs<AddMembersArgs>),
    /// Removes members from a group atomically
    #[command(after_help = MEMBERS_EXAMPLES)]
    Remove(ClientArgs<MembershipArgs>),
    /// Requests to join a group
    #[command(after_help = requests::EXAMPLES)]
    Request(ClientArgs<requests::RequestArgs>),
    /// Withdraws your membership request
    #[command(after_help = requests::EXAMPLES)]
    Withdraw(ClientArgs<requests::WithdrawArgs>),
    /// Lists your membership requests and those you can approve
    #[command(after_help = requests::EXAMPLES)]
    Requests(ClientArgs<ConsistencyOptions>),
    /// Approves a membership request and adds the user to the group
    #[command(after_help = requests::EXAMPLES)]
    Approve(ClientArgs<requests::AnswerArgs>),
    /// Denies a membership request
    #[command(name = "deny", after_help = requests::EXAMPLES)]
    Deny(ClientArgs<requests::AnswerArgs>),
    /// Sets a group's membership rule, such as department=Sales
    #[command(after_help = rule::EXAMPLES)]
    Rule(ClientArgs<rule::RuleArgs>),
    /// Exports all groups and members to a CSV or JSON Lines file
    #[command(after_help = files::EXPORT_EXAMPLES)]
    Export(ClientArgs<ExportFileOptions>),
    /// Imports groups and their members from a CSV or JSON Lines file
    #[command(after_help = files::IMPORT_EXAMPLES)]
    Import(ClientArgs<ImportGroupsArgs>),
}

#[derive(Args, Debug)]
pub(crate) struct CreateGroupArgs {
    /// Name of the group; must be unique (case-insensitive)
    group_name: String,
    #[command(flatten)]
    attributes: InitialAttributes,
    /// Member to add: a username, or `group:` followed by a group name; may be given more than once
    #[arg(long = "member", value_name = "NAME", value_parser = member_name)]
    members: Vec<MemberName>,
    /// Change nothing, and print what would be done
    #[arg(long)]
    dry_run: bool,
}

#[derive(Args, Debug)]
pub(crate) struct RenameGroupArgs {
    /// Current name of the group
    old_group_name: String,
    /// New name of the group
    new_group_name: String,
    #[command(flatten)]
    options: GroupChangeOptions,
}

#[derive(Args, Debug)]
pub(crate) struct ModifyGroupArgs {
    /// The group's name
    group_name: String,
    #[command(flatten)]
    attributes: AttributeChangeOptions,
    /// Add this member: a username, or `group:` followed by a group name; may be given more than
    /// once
    #[arg(long = "add-member", value_name = "NAME", value_parser = member_name)]
    add_members: Vec<MemberName>,
    /// Remove this member: a username, or `group:` followed by a group name; may be given more than
    /// once
    #[arg(long = "remove-member", value_name = "NAME", value_parser = member_name)]
    remove_members: Vec<MemberName>,
    #[command(flatten)]
    options: GroupChangeOptions,
}

#[derive(Args, Debug)]
pub(crate) struct DeleteGroupArgs {
    /// The group's name
    group_name: String,
    #[command(flatten)]
    options: GroupChangeOptions,
}

#[derive(Args, Debug)]
pub(crate) struct ShowGroupArgs {
    /// The group's name
    group_name: String,
    #[command(flatten)]
    read: ConsistencyOptions,
}

#[derive(Args, Debug)]
pub(crate) struct MembershipArgs {
    /// The group's name or UUID
    group_name: String,
    /// Usernames, email addresses or UUIDs of the accounts
    #[arg(value_name = "USERNAME", required_unless_present = "groups")]
    accounts: Vec<String>,
    /// Name or UUID of a nested group to add or remove; may be given more than once
    #[arg(long = "group", value_name = "GROUP_NAME")]
    groups: Vec<String>,
    #[command(flatten)]
    options: GroupChangeOptions,
}

#[derive(Args, Debug)]
#[command(group(clap::ArgGroup::new("term").args(["seconds", "permanent"])))]
pub(crate) struct AddMembersArgs {
    #[command(flatten)]
    members: MembershipArgs,
    /// Make the memberships expire after this duration, such as 2h or 30d; also applies to existing
    /// memberships
    #[arg(long = "for", value_name = "DURATION", value_parser = seconds)]
    seconds: Option<u32>,
    /// Remove the expiry of these memberships. Without --for or --permanent, existing memberships
    /// keep their expiry
    #[arg(long)]
    permanent: bool,
    /// One-line reason, recorded in the history and the audit log
    #[arg(long, value_name = "TEXT", requires = "term")]
    reason: Option<String>,
}

fn seconds(text: &str) -> Result<u32, String> {
    let seconds = humantime::parse_duration(text)
        .ok()
        .and_then(|duration| u32::try_from(duration.as_secs()).ok());
    seconds
        .filter(|seconds| *seconds > 0)
        .ok_or_else(|| format!("`{text}` is not a duration: use a value such as 90m, 2h or 30d"))
}

/// Options of the commands that change an existing group.
#[derive(Args, Debug)]
struct GroupChangeOptions {
    /// Change the group only if it still has this etag, as shown by `group show`
    #[arg(long)]
    etag: Option<String>,
    /// Change nothing, and print what would be done
    #[arg(long)]
    dry_run: bool,
}

impl GroupCliCommand {
    pub(crate) fn run(self, connection: ConnectionOptions) -> ExitCode {
        match self {
            Self::Create(command) => client(connection, command, create),
            Self::List(command) => client(connection, command, async |read, context| {
                list(read.read(context)?, context).await
            }),
            Self::Rename(command) => client(connection, command, rename),
            Self::Modify(command) => client(connection, command, modify),
            Self::Delete(command) => client(connection, command, delete),
            Self::Show(command) => client(connection, command, show),
            Self::Add(command) => client(connection, command, add),
            Self::Remove(command) => client(connection, command, async |args, context| {
                let members = context.members(args.members()).await?;
                change_members(args, Vec::new(), members, context).await
            }),
            Self::Request(command) => client(connection, command, requests::request),
            Self::Withdraw(command) => client(connection, command, requests::withdraw),
            Self::Requests(command) => client(connection, command, requests::list),
            Self::Approve(command) => client(connection, command, requests::approve),
            Self::Deny(command) => client(connection, command, requests::deny),
            Self::Rule(command) => client(connection, command, rule::run),
            Self::Export(command) => client(connection, command, files::export),
            Self::Import(command) => client(connection, command, import_groups),
        }
    }
}

async fn rename(args: RenameGroupArgs, context: &Context) -> CommandResult {
    let edits = vec![AttributeEdit::replace("group_name", [args.new_group_name])];
    let members = MemberChanges::default();
    update(args.old_group_name, edits, members, args.options, context).await
}

async fn modify(args: ModifyGroupArgs, context: &Context) -> CommandResult {
    let edits = args.attributes.edits();
    let members = MemberChanges {
        add: context.members(args.add_members).await?,
        remove: context.members(args.remove_members).await?,
    };
    if edits.is_empty() && members == MemberChanges::default() {
        return Err(CommandFailure::usage("no changes specified")
            .hint("--set, --clear, --add-member or --remove-member"));
    }
    update(
        args.group_name,
        edits.clone(),
        members,
        args.options,
        context,
    )
    .await
    .map_err(|failure| suggest_clear(failure, &edits))
}

impl MembershipArgs {
    fn members(&self) -> Vec<MemberName> {
        let accounts = self.accounts.iter().map(|name| AccountName::meant_by(name));
        let groups = self.groups.iter().map(|name| GroupName::meant_by(name));
        let accounts = accounts.map(MemberName::Account);
        accounts.chain(groups.map(MemberName::Group)).collect()
    }
}

/// Parses a group member from the command line: `group:NAME` is a group, any other text an account.
/// Usernames cannot contain a colon.
fn member_name(text: &str) -> Result<MemberName, Infallible> {
    Ok(match text.strip_prefix("group:") {
        Some(group) => MemberName::Group(GroupName::meant_by(group)),
        None => MemberName::Account(AccountName::meant_by(text)),
    })
}

async fn create(args: CreateGroupArgs, context: &Context) -> CommandResult {
    let new = NewGroup {
        group_name: args.group_name,
        assign_posix_number: args.attributes.posix,
        attributes: args.attributes.values(),
        request_id: None,
    };
    // `edits` and `members` only describe the new group to `Warnings::for_edits`.
    let edits = new.attributes.iter();
    let edits =
        edits.map(|assignment| AttributeEdit::replace(&assignment.name, assignment.values.clone()));
    let initial_members = context.members(args.members).await?;
    let members = MemberChanges {
        add: initial_members.clone(),
        remove: Vec::new(),
    };
    let edits: Vec<_> = edits.collect();
    let scope = Scope::Group(None, members);
    let warnings = Warnings::for_edits(&context.client, &edits, scope).await;
    let printer = Printer::new(Read::Linearizable, context).await?;
    let client = context.client(args.dry_run);
    let group = client
        .create_group_with_members(new, initial_members)
        .await?;
    context.out.warn_all(warnings.0);
    if context.out.is_json() || args.dry_run {
        return printer.group(group, None);
    }
    context.out.line(escape(&group.id))
}

async fn update(
    group_name: String,
    edits: Vec<AttributeEdit>,
    members: MemberChanges,
    options: GroupChangeOptions,
    context: &Context,
) -> CommandResult {
    let change = UpdateGroup {
        group: GroupName::Name(group_name),
        etag: options.etag,
        edits,
        request_id: None,
    };
    let scope = Scope::Group(Some(change.group.clone()), members.clone());
    let warnings = Warnings::for_edits(&context.client, &change.edits, scope).await;
    let printer = Printer::new(Read::Linearizable, context).await?;
    let client = context.client(options.dry_run);
    let changed = client.update_group_with_members(change, members).await?;
    context.out.warn_all(warnings.0);
    printer.group(changed, None)
}

async fn add(args: AddMembersArgs, context: &Context) -> CommandResult {
    let add = context.members(args.members.members()).await?;
    // Without `--for` or `--permanent`, existing memberships keep their expiry.
    if args.seconds.is_none() && !args.permanent {
        return change_members(args.members, add, Vec::new(), context).await;
    }
    let request = AddTimedMembersRequest {
        name: GroupName::meant_by(&args.members.group_name).to_string(),
        etag: args.members.options.etag.unwrap_or_default(),
        add: add.iter().map(ToString::to_string).collect(),
        seconds: args.seconds.unwrap_or_default(),
        permanent: args.seconds.is_none(),
        reason: args.reason.unwrap_or_default(),
        ..AddTimedMembersRequest::default()
    };
    let printer = Printer::new(Read::Linearizable, context).await?;
    let client = context.client(args.members.options.dry_run);
    printer.group(client.call(request).await?, None)
}

async fn change_members(
    args: MembershipArgs,
    add: Vec<MemberName>,
    remove: Vec<MemberName>,
    context: &Context,
) -> CommandResult {
    let change = ChangeMembers {
        group: GroupName::meant_by(&args.group_name),
        etag: args.options.etag,
        add,
        remove,
        request_id: None,
    };
    let printer = Printer::new(Read::Linearizable, context).await?;
    let client = context.client(args.options.dry_run);
    match client.change_members(change).await {
        Ok(group) => printer.group(group, None),
        // This program sends well-formed messages, so the message was too large.
        Err(Error::Rejected(why)) if why.reason == Reason::InvalidMessage => {
            Err(CommandFailure::from(why).hint(
                "pass fewer names per command, such as with `xargs -n 1000`; `quorid group import` has no limit",
            ))
        }
        Err(error) => Err(error.into()),
    }
}

async fn delete(args: DeleteGroupArgs, context: &Context) -> CommandResult {
    let removal = DeleteGroup {
        group: GroupName::Name(args.group_name.clone()),
        etag: args.options.etag,
        request_id: None,
    };
    let client = context.client(args.options.dry_run);
    client.delete_group(removal).await?;
    context.report_deletion(&args.group_name, args.options.dry_run)
}

/// Shows a group and its members. The members are read after the group, page by page, so they may
/// include changes that were made meanwhile.
async fn show(args: ShowGroupArgs, context: &Context) -> CommandResult {
    let read = args.read.read(context)?;
    let name = GroupName::Name(args.group_name);
    let printer = Printer::new(read, context).await?;
    let group = context.client.get_group(&name, read).await?;
    let members: Vec<_> = context.client.members(name, read).try_collect().await?;
    printer.group(group, Some(&members))
}

pub(crate) async fn list(read: Read, context: &Context) -> CommandResult {
    let printer = Printer::new(read, context).await?;
    let mut groups = pin!(context.client.groups(read));
    while let Some(group) = groups.try_next().await? {
        let name = escape(&group.group_name).into_owned();
        context.out.result(&printer.group_json(group), name)?;
    }
    context.out.flush()
}
