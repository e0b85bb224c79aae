//! Imports groups with their members: those of `quorid group import`, and those of a source that also has accounts,
//! which are imported first.

use std::{collections::HashSet, pin::pin};

use clap::Args;
use futures_util::{StreamExt as _, stream};
use quorid_api::{
    AccountName, Attribute, AttributeEdit, Client, Error, Group, GroupName, MemberChanges,
    MemberName, NewGroup, Read, Reason, UpdateGroup,
};
use quorid_directory::Schema;
use quorid_formats::{
    account::{POSIX_NUMBER_NAME, is_automatic_number},
    columns::ImportColumnRules,
    entries::{LdifGroup, normal_name},
    groups::{GroupFileColumns, GroupImportFileReader, ParsedGroup},
};

use super::{
    AccountFileFormat, FilePosition, SourceInfo,
    bad_line::RejectedLineWithReason,
    difference::has_values,
    dry_run::{DryRunCreatedObjects, content_hash},
    importer::{ObjectImportEffect, ObjectImportResult},
    report::{ImportProgressReporter, LINES},
    source,
};
use crate::{
    commands::schema,
    shared::{
        context::Context,
        errors::{CommandFailure, IntoCommandFailure as _},
        member_changes::{NAMES_BYTES_MAX, parts},
    },
};

/// Prefix of group names in reports, which distinguishes them from login names.
pub(super) const GROUP: &str = "group:";
#[derive(Args, Debug)]
pub(crate) struct ImportGroupsArgs {
    #[command(flatten)]
    source: source::SourceArgs,
    /// Ignore this column or JSON key; can be repeated
    #[arg(long, value_name = "COLUMN")]
    ignore: Vec<String>,
    /// Ignore all unknown columns and JSON keys, except those that may mark an account as disabled or locked
    #[arg(long)]
    ignore_others: bool,
    /// Change the attributes of existing groups to the values of the file
    #[arg(long)]
    update: bool,
    /// Change nothing, and print what would be done for each line
    #[arg(long)]
    dry_run: bool,
}

/// Runs `quorid group import`.
pub(crate) async fn import_groups(
    args: ImportGroupsArgs,
    context: &Context,
) -> Result<(), CommandFailure> {
    let source = source::open(&args.source, AccountFileFormat::Jsonl)?;
    let schema = schema::load_schema(context).await?;
    let rules = ImportColumnRules::new(schema, Vec::new(), args.ignore, args.update);
    let rules = rules
        .map_err(CommandFailure::usage)?
        .ignoring_others(args.ignore_others);
    let columns = GroupFileColumns(rules.clone());
    let lines = match source.format {
        AccountFileFormat::Csv => GroupImportFileReader::open_csv(source.input, &columns),
        AccountFileFormat::Jsonl => GroupImportFileReader::open_json(source.input, columns),
        AccountFileFormat::Ldif => {
            let why =
                "groups cannot be imported alone from LDIF: an LDIF file contains accounts too";
            return Err(CommandFailure::usage(why).hint("quorid import"));
        }
    };
    let mut lines = lines.or_failure(CommandFailure::usage, &source.name)?;
    // Read the whole file first, so that no group is imported if reading fails.
    let read: Vec<_> = lines
        .by_ref()
        .collect::<Result<_, _>>()
        .or_failure(CommandFailure::usage, &source.name)?;
    if lines.has_guessed_encoding() {
        context.out.note(source::GUESSED_ENCODING);
    }
    let origin = SourceInfo {
        name: source.name,
        bytes: source.bytes,
        unit: LINES,
    };
    let ledger = args
        .dry_run
        .then(|| DryRunCreatedObjects::new(schema, true));
    let mut report = ImportProgressReporter::new(context.out, &origin, None, ledger)?;
    report.only_groups = true;
    report.ignored = rules.ignored_others();
    let mut groups = Vec::new();
    for line in read {
        let position = FilePosition {
            line: line.number,
            bytes: line.bytes,
        };
        match line.content {
            Ok(line) => groups.push(LdifGroup {
                position,
                line,
                members: Vec::new(),
            }),
            Err(bad) => {
                let name = format!("{GROUP}{}", bad.login_name);
                report.rejected(
                    position,
                    &RejectedLineWithReason::invalid(&name, bad.message),
                )?;
            }
        }
    }
    let importer = GroupImporter {
        client: &context.client(args.dry_run),
        schema,
        // Groups are imported one at a time, because several lines may concern the same group, and `auto` assigns POSIX
        // numbers in the order of the file.
        in_flight: 1,
        update: args.update,
        remove: false,
    };
    let ended = importer.import(groups, &mut report).await;
    report.finish(&origin.name, ended.err())
}

/// Imports groups with their attributes and members.
pub(super) struct GroupImporter<'a> {
    /// Client of the cluster. In a dry run, it only validates changes.
    pub(super) client: &'a Client,
    pub(super) schema: &'static Schema,
    /// Number of groups that are imported at the same time.
    pub(super) in_flight: usize,
    /// Whether the import changes the attributes of existing groups.
    pub(super) update: bool,
    /// Whether the import removes members of existing groups that the group's line does not list.
    pub(super) remove: bool,
}

/// Normalized name of an account or group that is a member of an imported group.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum NormalizedGroupMemberName {
    Account(String),
    Group(String),
}

impl NormalizedGroupMemberName {
    fn account(name: &str) -> Self {
        Self::Account(normal_name(name))
    }

    fn group(name: &str) -> Self {
        Self::Group(name.trim().to_ascii_lowercase())
    }

    fn name(self) -> MemberName {
        match self {
            Self::Account(name) => MemberName::Account(AccountName::Login(name)),
            Self::Group(name) => MemberName::Group(GroupName::Name(name)),
        }
    }
}

/// Request that creates or changes a group, without its members.
#[derive(Clone)]
enum GroupRequest {
    Create(NewGroup),
    Update(UpdateGroup),
}

impl GroupRequest {
    fn changes_attributes(&self) -> bool {
        match self {
            Self::Create(_) => true,
            Self::Update(change) => !change.edits.is_empty(),
        }
    }
}

impl GroupImporter<'_> {
    /// Imports all groups of the import source, with their members.
    pub(super) async fn import(
        &self,
        groups: Vec<LdifGroup>,
        report: &mut ImportProgressReporter,
    ) -> Result<(), CommandFailure> {
        let names = groups
            .iter()
            .map(|it| NormalizedGroupMemberName::group(&it.line.group_name));
        let names: HashSet<_> = names.collect();
        // Some members are deferred: groups from the same import source are added after all groups
        // exist. A dry run validates neither these members nor accounts that the import would
        // create.
        let is_later = |member: &NormalizedGroupMemberName| match member {
            NormalizedGroupMemberName::Account(name) => report.would_create(name),
            NormalizedGroupMemberName::Group(_) => names.contains(member),
        };
        let groups = groups.into_iter().map(|group| {
            let accounts = group
                .line
                .members
                .iter()
                .map(|it| NormalizedGroupMemberName::account(it));
            let inner = group.line.member_groups.iter();
            let members = accounts.chain(inner.map(|it| NormalizedGroupMemberName::group(it)));
            let (later, now) = members.partition(is_later);
            (group, now, later)
        });
        let groups: Vec<(_, Vec<_>, Vec<_>)> = groups.collect();
        let imported = stream::iter(groups).map(async |(group, now, later)| {
            let imported = self.group(&group.line, now, &later).await;
            (group, imported)
        });
        let mut imported = pin!(imported.buffered(self.in_flight));
        let mut nested = Vec::new();
        while let Some((group, imported)) = imported.next().await {
            for dn in &group.members {
                let why = format!(
                    "its member `{dn}` is not among the accounts and groups that were read"
                );
                let bad = RejectedLineWithReason::invalid(&shown(&group.line), why);
                report.rejected(group.position, &bad)?;
            }
            match imported {
                Ok(imported) => nested.push((group, imported)),
                Err(failure) => {
                    let bad = RejectedLineWithReason::of_failure(shown(&group.line), failure)?;
                    report.rejected(group.position, &bad)?;
                }
            }
        }
        let nested = stream::iter(nested).map(async |(group, (mut object, mut refused, later))| {
            let (asked, before) = (later.len(), refused.len());
            if asked > 0 && !self.client.is_dry_run() {
                let members = MemberChanges {
                    add: later,
                    ..MemberChanges::default()
                };
                let request = GroupRequest::Update(change_of(&group.line, None, Vec::new()));
                match self.put(&group.line, request, members).await {
                    Ok((_, further)) => refused.extend(further),
                    Err(failure) => refused.push(failure),
                }
            }
            if refused.len() - before < asked {
                object.adds("members");
            }
            (group, object, refused)
        });
        let mut nested = pin!(nested.buffered(self.in_flight));
        while let Some((group, object, refused)) = nested.next().await {
            for failure in refused {
                let bad = RejectedLineWithReason::of_failure(shown(&group.line), failure)?;
                report.rejected(group.position, &bad)?;
            }
            report.done(group.position, object)?;
        }
        Ok(())
    }

    /// Looks up the group that a line of the import file describes. `None` if it does not exist.
    pub(super) async fn find(&self, line: &ParsedGroup) -> Result<Option<Group>, CommandFailure> {
        let name = GroupName::Name(line.group_name.clone());
        match self.client.get_group(&name, Read::Linearizable).await {
            Ok(group) => Ok(Some(group)),
            Err(Error::Rejected(why)) if why.reason == Reason::GroupNotFound => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Creates or changes the group of an import line, and adds the members in `now`. Returns the
    /// imported group, the errors for refused members, and the members in `later` that still have
    /// to be added.
    async fn group(
        &self,
        line: &ParsedGroup,
        now: Vec<NormalizedGroupMemberName>,
        later: &[NormalizedGroupMemberName],
    ) -> Result<(ObjectImportResult, Vec<CommandFailure>, Vec<MemberName>), CommandFailure> {
        let group = self.find(line).await?;
        let name = GroupName::Name(line.group_name.clone());
        let mut there = HashSet::new();
        if group.is_some() {
            let mut members = pin!(self.client.members(name, Read::Linearizable));
            while let Some(member) = members.next().await {
                let member = member?;
                there.insert(if member.group_name.is_empty() {
                    NormalizedGroupMemberName::Account(member.login_name)
                } else {
                    NormalizedGroupMemberName::group(&member.group_name)
                });
            }
        }
        let missing = |members: &[NormalizedGroupMemberName]| -> Vec<MemberName> {
            let missing = members.iter().filter(|it| !there.contains(it));
            missing
                .cloned()
                .map(NormalizedGroupMemberName::name)
                .collect()
        };
        let stay: HashSet<_> = now.iter().chain(later).collect();
        let extra = there.iter().filter(|it| self.remove && !stay.contains(it));
        let members = MemberChanges {
            add: missing(&now),
            remove: extra
                .cloned()
                .map(NormalizedGroupMemberName::name)
                .collect(),
        };
        let later = missing(later);
        let (request, fields) = self.request(line, group.as_ref());
        let mut object = ObjectImportResult {
            effect: match (&group, fields.is_empty()) {
                (None, _) => ObjectImportEffect::Created,
                (Some(_), false) => ObjectImportEffect::Updated,
                (Some(_), true) => ObjectImportEffect::Unchanged,
            },
            name: shown(line),
            fields,
            warnings: Vec::new(),
            attributes: Vec::new(),
            content: content_hash(line),
        };
        let asked = members.add.len() + members.remove.len();
        let (changed, refused) = self.put(line, request, members).await?;
        if refused.len() < asked {
            object.adds("members");
        }
        if let Some(group) = changed {
            object.attributes = group.attributes;
            object.attributes.push(Attribute {
                name: "group_name".to_owned(),
                values: vec![group.group_name],
            });
        }
        Ok((object, refused, later))
    }

    /// Returns the request that creates the group of an import line or updates the existing group,
    /// and the names of the fields that the request sets.
    fn request(&self, line: &ParsedGroup, group: Option<&Group>) -> (GroupRequest, Vec<String>) {
        let attributes = line.attributes.iter();
        let attributes = attributes.filter(|(_, values)| !values.is_empty());
        let attributes = attributes.map(|(name, values)| Attribute {
            name: name.clone(),
            values: values.clone(),
        });
        let (automatic, attributes): (Vec<_>, Vec<_>) = attributes.partition(is_automatic_number);
        let Some(group) = group else {
            let new = NewGroup {
                group_name: line.group_name.clone(),
                attributes,
                assign_posix_number: !automatic.is_empty(),
                ..NewGroup::default()
            };
            let fields = new
                .attributes
                .iter()
                .chain(&automatic)
                .map(|it| it.name.clone());
            let fields = ["group_name".to_owned()]
                .into_iter()
                .chain(fields)
                .collect();
            return (GroupRequest::Create(new), fields);
        };
        let differs = |it: &Attribute| {
            self.update && !has_values(self.schema, &group.attributes, &group.referenced, it)
        };
        let edits = attributes
            .into_iter()
            .filter(differs)
            .map(|it| AttributeEdit::replace(&it.name, it.values));
        let has_number = group
            .attributes
            .iter()
            .any(|it| it.name == POSIX_NUMBER_NAME);
        let assigned = automatic.iter().filter(|_| self.update && !has_number);
        let assigned = assigned.map(|it| AttributeEdit::assign(&it.name));
        let edits: Vec<_> = edits.chain(assigned).collect();
        let fields = edits.iter().map(|edit| edit.attribute.clone()).collect();
        let etag = Some(group.etag.clone()).filter(|_| !edits.is_empty());
        let change = change_of(line, etag, edits);
        (GroupRequest::Update(change), fields)
    }

    /// Creates or changes a group together with its members, in one request if their names fit. A
    /// refused member does not prevent changes of other members. Returns the changed group and the
    /// errors for refused members.
    async fn put(
        &self,
        line: &ParsedGroup,
        request: GroupRequest,
        members: MemberChanges,
    ) -> Result<(Option<Group>, Vec<CommandFailure>), CommandFailure> {
        let (mut next, mut group, mut refused) = (request, None, Vec::new());
        for part in parts(members, NAMES_BYTES_MAX) {
            let is_empty = part == MemberChanges::default();
            if is_empty && !next.changes_attributes() {
                break;
            }
            match self.send(&next, part.clone()).await {
                Ok(changed) => group = Some(changed),
                Err(failure) if is_empty || !failure.concerns_one_object() => return Err(failure),
                // The server refuses the request because of a member or because of the group itself. To find out which,
                // the request is repeated without members, and then with one member at a time.
                Err(_) => {
                    if next.changes_attributes() && group.is_none() {
                        // Read the group again: servers of earlier versions change attributes and
                        // members in two steps, so the refused request may have changed the
                        // attributes.
                        (next, _) = self.request(line, self.find(line).await?.as_ref());
                        if next.changes_attributes() {
                            group = Some(self.send(&next, MemberChanges::default()).await?);
                        }
                        next = self.after(next);
                    }
                    for member in parts(part, 0) {
                        match self.send(&next, member).await {
                            Ok(changed) => group = Some(changed),
                            Err(failure) if failure.concerns_one_object() => refused.push(failure),
                            Err(failure) => return Err(failure),
                        }
                    }
                }
            }
            next = self.after(next);
        }
        Ok((group, refused))
    }

    /// Returns the request with which more members are sent after `request` has created or changed
    /// the group. In a dry run, a create request is repeated, because the group still does not
    /// exist.
    fn after(&self, request: GroupRequest) -> GroupRequest {
        let name = match request {
            GroupRequest::Create(_) if self.client.is_dry_run() => return request,
            GroupRequest::Create(new) => GroupName::Name(new.group_name),
            GroupRequest::Update(change) => change.group,
        };
        GroupRequest::Update(UpdateGroup {
            group: name,
            etag: None,
            edits: Vec::new(),
            request_id: None,
        })
    }

    async fn send(
        &self,
        request: &GroupRequest,
        members: MemberChanges,
    ) -> Result<Group, CommandFailure> {
        let client = self.client;
        Ok(match request.clone() {
            GroupRequest::Create(new) => client.create_group_with_members(new, members.add).await?,
            GroupRequest::Update(change) => {
                client.update_group_with_members(change, members).await?
            }
        })
    }
}

fn change_of(line: &ParsedGroup, etag: Option<String>, edits: Vec<AttributeEdit>) -> UpdateGroup {
    UpdateGroup {
        group: GroupName::Name(line.group_name.clone()),
        etag,
        edits,
        request_id: None,
    }
}

/// Name of a group in reports: `group:staff`.
fn shown(line: &ParsedGroup) -> String {
    format!("{GROUP}{}", line.group_name)
}
