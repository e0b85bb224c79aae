//! Imports groups with their attributes and members.

use std::{collections::HashSet, pin::pin};

use futures_util::{StreamExt as _, stream};
use quorid_api::{
    AccountName, Attribute, AttributeEdit, Error as ApiError, Group, GroupName, MemberChanges,
    MemberName, NewGroup, Read, Reason, UpdateGroup,
};
use quorid_formats::{
    account::{POSIX_NUMBER_NAME, is_automatic_number},
    entries::{LdifGroup, normal_name},
    groups::ParsedGroup,
};

use super::{
    Import,
    difference::has_values,
    ledger::content_hash,
    report::{Effect, GROUP, Imported, Recorder, Rejection, Report},
};
use crate::{
    Error, Result,
    members::{NAMES_BYTES_MAX, parts},
};

/// Imports groups with their attributes and members.
pub(super) struct GroupImporter<'a> {
    import: &'a Import,
}

/// Normalized name of an account or group that is a member of an imported group.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Member {
    Account(String),
    Group(String),
}

impl Member {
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

impl<'a> GroupImporter<'a> {
    pub(super) fn new(import: &'a Import) -> Self {
        Self { import }
    }

    /// Imports all groups of the import source, with their members.
    pub(super) async fn import<R: Report>(
        &self,
        groups: Vec<LdifGroup>,
        report: &mut Recorder<R>,
    ) -> Result<(), R::Error> {
        let groups = self.filter_importable(groups, report).await?;
        let names = groups
            .iter()
            .map(|group| Member::group(&group.line.group_name));
        let names: HashSet<_> = names.collect();
        // Some members are deferred: groups from the same import source are added after all groups
        // exist. A dry run validates neither these members nor accounts that the import would
        // create.
        let is_deferred = |member: &Member| match member {
            Member::Account(name) => report.would_create(name),
            Member::Group(_) => names.contains(member),
        };
        let groups = groups.into_iter().map(|group| {
            let accounts = group.line.members.iter().map(|name| Member::account(name));
            let inner = group.line.member_groups.iter();
            let members = accounts.chain(inner.map(|name| Member::group(name)));
            let (later, now) = members.partition(is_deferred);
            (group, now, later)
        });
        let groups: Vec<(_, Vec<_>, Vec<_>)> = groups.collect();
        let imported = stream::iter(groups).map(async |(group, now, later)| {
            let imported = self.group(&group.line, now, &later).await;
            (group, imported)
        });
        let mut imported = pin!(imported.buffered(self.import.in_flight));
        let mut nested = Vec::new();
        while let Some((group, imported)) = imported.next().await {
            for dn in &group.members {
                let why = format!(
                    "its member `{dn}` is not among the accounts and groups that were read"
                );
                let rejection = Rejection::invalid(&report_name(&group.line), why);
                report.rejected(group.position, rejection)?;
            }
            match imported {
                Ok(imported) => nested.push((group, imported)),
                Err(failure) => {
                    let rejection = Rejection::from_error(
                        report_name(&group.line),
                        failure,
                        self.import.rejects_denied,
                    )?;
                    report.rejected(group.position, rejection)?;
                }
            }
        }
        let nested = stream::iter(nested).map(async |(group, (mut object, mut refused, later))| {
            let requested = later.len();
            let errors_before = refused.len();
            if requested > 0 {
                match self.add_deferred(&group.line, later).await {
                    Ok(errors) => refused.extend(errors),
                    Err(failure) => refused.push(failure),
                }
            }
            if refused.len() - errors_before < requested {
                object.adds("members");
            }
            (group, object, refused)
        });
        let mut nested = pin!(nested.buffered(self.import.in_flight));
        while let Some((group, object, refused)) = nested.next().await {
            for failure in refused {
                let rejection = Rejection::from_error(
                    report_name(&group.line),
                    failure,
                    self.import.rejects_denied,
                )?;
                report.rejected(group.position, rejection)?;
            }
            report.record(group.position, object)?;
        }
        Ok(())
    }

    /// Adds the members that had to wait for other lines. Returns the errors for rejected ones.
    async fn add_deferred(&self, line: &ParsedGroup, add: Vec<MemberName>) -> Result<Vec<Error>> {
        let members = MemberChanges {
            add,
            ..MemberChanges::default()
        };
        let change = update_request(line, None, Vec::new());
        let client = &self.import.client;
        if client.is_dry_run() {
            client
                .unvalidated()
                .update_group_with_members(change, members)
                .await?;
            return Ok(Vec::new());
        }
        let (_, refused) = self.save(GroupRequest::Update(change), members).await?;
        Ok(refused)
    }

    /// Leaves out the groups that do not exist, unless the import creates them.
    async fn filter_importable<R: Report>(
        &self,
        groups: Vec<LdifGroup>,
        report: &mut Recorder<R>,
    ) -> Result<Vec<LdifGroup>, R::Error> {
        let mut wanted = Vec::new();
        for group in groups {
            if self.import.creates_groups || self.find(&group.line).await?.is_some() {
                wanted.push(group);
                continue;
            }
            let message = format!(
                "the group `{}` was left out, with its members ({}): there is no such group",
                group.line.group_name,
                group.line.members.len()
            );
            report.left_out(group.position, "", message)?;
        }
        Ok(wanted)
    }

    /// Looks up the group that a line of the import file describes. `None` if it does not exist.
    pub(super) async fn find(&self, line: &ParsedGroup) -> Result<Option<Group>> {
        let name = GroupName::Name(line.group_name.clone());
        match self
            .import
            .client
            .get_group(&name, Read::Linearizable)
            .await
        {
            Ok(group) => Ok(Some(group)),
            Err(ApiError::Rejected(why)) if why.reason == Reason::GroupNotFound => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Creates or changes the group of an import line, and adds the members in `now`. Returns the
    /// imported group, the errors for rejected members, and the members in `later` that still have
    /// to be added.
    async fn group(
        &self,
        line: &ParsedGroup,
        now: Vec<Member>,
        later: &[Member],
    ) -> Result<(Imported, Vec<Error>, Vec<MemberName>)> {
        let group = self.find(line).await?;
        let name = GroupName::Name(line.group_name.clone());
        let mut current_members = HashSet::new();
        if group.is_some() {
            let mut members = pin!(self.import.client.members(name, Read::Linearizable));
            while let Some(member) = members.next().await {
                let member = member?;
                current_members.insert(if member.group_name.is_empty() {
                    Member::Account(member.login_name)
                } else {
                    Member::group(&member.group_name)
                });
            }
        }
        let missing = |members: &[Member]| -> Vec<MemberName> {
            let missing = members
                .iter()
                .filter(|member| !current_members.contains(member));
            missing.cloned().map(Member::name).collect()
        };
        let members = MemberChanges {
            add: missing(&now),
            remove: Vec::new(),
        };
        let later = missing(later);
        let (request, fields) = self.request(line, group.as_ref());
        let effect = match (&group, fields.is_empty()) {
            (None, _) => Effect::Created,
            (Some(_), false) => Effect::Updated,
            (Some(_), true) => Effect::Unchanged,
        };
        let mut object = Imported {
            members: line.members.len() + line.member_groups.len(),
            content: content_hash(line),
            ..Imported::new(effect, report_name(line), fields)
        };
        let requested = members.add.len();
        let (changed, refused) = self.save(request, members).await?;
        if refused.len() < requested {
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
                .map(|attribute| attribute.name.clone());
            let fields = ["group_name".to_owned()]
                .into_iter()
                .chain(fields)
                .collect();
            return (GroupRequest::Create(new), fields);
        };
        let differs = |attribute: &Attribute| {
            self.import.update
                && !has_values(
                    &self.import.schema,
                    &group.attributes,
                    &group.referenced,
                    attribute,
                )
        };
        let mut edits: Vec<_> = attributes
            .into_iter()
            .filter(differs)
            .map(|attribute| AttributeEdit::replace(&attribute.name, attribute.values))
            .collect();
        let has_number = group
            .attributes
            .iter()
            .any(|attribute| attribute.name == POSIX_NUMBER_NAME);
        if self.import.update && !has_number {
            edits.extend(
                automatic
                    .iter()
                    .map(|attribute| AttributeEdit::assign(&attribute.name)),
            );
        }
        let fields = edits.iter().map(|edit| edit.attribute.clone()).collect();
        let etag = (!edits.is_empty()).then_some(group.etag.clone());
        let change = update_request(line, etag, edits);
        (GroupRequest::Update(change), fields)
    }

    /// Creates or changes a group together with its members, in one request if the names fit into
    /// one. A rejected member does not prevent changes of other members. Returns the changed group
    /// and the errors for rejected members.
    async fn save(
        &self,
        request: GroupRequest,
        members: MemberChanges,
    ) -> Result<(Option<Group>, Vec<Error>)> {
        let mut next = request;
        let mut group = None;
        let mut refused = Vec::new();
        for part in parts(members, NAMES_BYTES_MAX) {
            let is_empty = part == MemberChanges::default();
            if is_empty && !next.changes_attributes() {
                break;
            }
            match self.send(&next, part.clone()).await {
                Ok(changed) => group = Some(changed),
                Err(failure)
                    if is_empty || !failure.rejects_one_line(self.import.rejects_denied) =>
                {
                    return Err(failure);
                }
                // Either a member or the group itself was rejected. To find out which, retry
                // without members, and then with one member at a time.
                Err(_) => {
                    if next.changes_attributes() && group.is_none() {
                        group = Some(self.send(&next, MemberChanges::default()).await?);
                        next = self.follow_up_request(next);
                    }
                    for member in parts(part, 0) {
                        match self.send(&next, member).await {
                            Ok(changed) => group = Some(changed),
                            Err(failure)
                                if failure.rejects_one_line(self.import.rejects_denied) =>
                            {
                                refused.push(failure)
                            }
                            Err(failure) => return Err(failure),
                        }
                    }
                }
            }
            next = self.follow_up_request(next);
        }
        Ok((group, refused))
    }

    /// Returns the request with which more members are sent after `request` has created or changed
    /// the group. In a dry run, a create request is repeated, because the group still does not
    /// exist.
    fn follow_up_request(&self, request: GroupRequest) -> GroupRequest {
        let name = match request {
            GroupRequest::Create(_) if self.import.client.is_dry_run() => return request,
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

    async fn send(&self, request: &GroupRequest, members: MemberChanges) -> Result<Group> {
        let client = &self.import.client;
        Ok(match request.clone() {
            GroupRequest::Create(new) => client.create_group_with_members(new, members.add).await?,
            GroupRequest::Update(change) => {
                client.update_group_with_members(change, members).await?
            }
        })
    }
}

fn update_request(
    line: &ParsedGroup,
    etag: Option<String>,
    edits: Vec<AttributeEdit>,
) -> UpdateGroup {
    UpdateGroup {
        group: GroupName::Name(line.group_name.clone()),
        etag,
        edits,
        request_id: None,
    }
}

/// Name of a group in reports: `group:staff`.
fn report_name(line: &ParsedGroup) -> String {
    format!("{GROUP}{}", line.group_name)
}
