//! Imports groups with their attributes and members.
//!
//! A *line* is one group as the import file describes it. A member is *deferred* if it is added in
//! a second pass, after all groups exist.

use std::{collections::HashSet, pin::pin};

use futures_util::{StreamExt as _, stream};
use quorid_api::{
    AccountName, Attribute, AttributeEdit, Group, GroupName, MemberChanges, MemberName, NewGroup,
    Read, UpdateGroup,
};
use quorid_formats::{
    account::{POSIX_NUMBER_NAME, is_automatic_number},
    entries::{LdifGroup, stored_username},
    groups::ParsedGroup,
};

use super::{
    Import,
    difference::has_values,
    ledger::content_hash,
    report::{Effect, GROUP, ImportResult, Recorder, Rejection, Report},
};
use crate::{
    Error, Result, convert,
    groups::members::{NAMES_BYTES_MAX, parts},
    model::{
        names::{has_attribute, single_value},
        requests::{find_group, group_update, new_group},
    },
};

/// A group after its first request.
struct SavedGroup {
    /// What the report will say about the group.
    result: ImportResult,
    /// The errors for rejected members.
    errors: Vec<Error>,
    /// The members that must wait until all groups exist.
    deferred: Vec<MemberName>,
}

/// Normalized name of an account or group that is a member of an imported group.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Member {
    Account(String),
    Group(String),
}

impl Member {
    fn account(name: &str) -> Self {
        Self::Account(stored_username(name))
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

impl Import {
    /// Imports groups with their attributes and members.
    pub async fn run_groups<R: Report>(
        &self,
        groups: Vec<LdifGroup>,
        report: &mut Recorder<R>,
    ) -> Result<(), R::Error> {
        let groups = self.filter_importable(groups, report).await?;
        let imported_groups = groups
            .iter()
            .map(|group| Member::group(&group.line.group_name));
        let imported_groups: HashSet<_> = imported_groups.collect();
        // Defer the members that may not exist yet: the groups of this import and, in a dry run,
        // the accounts that it would have created. A dry run does not validate deferred members.
        let is_deferred = |member: &Member| match member {
            Member::Account(name) => report.would_create(name),
            Member::Group(_) => imported_groups.contains(member),
        };
        let groups = groups.into_iter().map(|group| {
            let accounts = group.line.members.iter().map(|name| Member::account(name));
            let inner = group.line.member_groups.iter();
            let members = accounts.chain(inner.map(|name| Member::group(name)));
            let (later, now) = members.partition(is_deferred);
            (group, now, later)
        });
        let groups: Vec<(_, Vec<_>, Vec<_>)> = groups.collect();
        // First pass: save each group with the members that need not wait.
        let imported = stream::iter(groups).map(async |(group, now, later)| {
            let imported = self.import_group(&group.line, now, &later).await;
            (group, imported)
        });
        let mut imported = pin!(imported.buffered(self.in_flight));
        let mut saved_groups = Vec::new();
        while let Some((group, imported)) = imported.next().await {
            // `group.members` has only the members that match no imported account or group. The
            // others are in `group.line`.
            for dn in &group.members {
                let why = format!(
                    "its member `{dn}` is not among the accounts and groups that were read"
                );
                let rejection = Rejection::invalid(&report_name(&group.line), why);
                report.rejected(group.position, rejection)?;
            }
            match imported {
                Ok(imported) => saved_groups.push((group, imported)),
                Err(error) => self.reject_group(&group, error, report)?,
            }
        }

        // Second pass: all groups exist, so add the deferred members, and report the results.
        let saved_groups = stream::iter(saved_groups).map(async |(group, saved)| {
            let (result, errors) = self.complete_group(&group.line, saved).await;
            (group, result, errors)
        });
        let mut saved_groups = pin!(saved_groups.buffered(self.in_flight));
        while let Some((group, result, errors)) = saved_groups.next().await {
            for error in errors {
                self.reject_group(&group, error, report)?;
            }
            report.record(group.position, result)?;
        }
        Ok(())
    }

    /// Reports the error of a group or of a member, or returns it if it must stop the import.
    fn reject_group<R: Report>(
        &self,
        group: &LdifGroup,
        error: Error,
        report: &mut Recorder<R>,
    ) -> Result<(), R::Error> {
        let name = report_name(&group.line);
        let rejection = Rejection::from_error(name, error, self.skips_denied)?;
        report.rejected(group.position, rejection)
    }

    /// Adds the deferred members of a group. Returns its final result, and the errors of both
    /// passes.
    async fn complete_group(
        &self,
        line: &ParsedGroup,
        mut saved: SavedGroup,
    ) -> (ImportResult, Vec<Error>) {
        if !saved.deferred.is_empty() {
            let added = self.add_deferred(line, saved.deferred, &mut saved.result);
            saved
                .errors
                .extend(added.await.unwrap_or_else(|error| vec![error]));
        }
        (saved.result, saved.errors)
    }

    /// Adds the members that had to wait for other lines. Returns the errors for rejected ones.
    async fn add_deferred(
        &self,
        line: &ParsedGroup,
        add: Vec<MemberName>,
        result: &mut ImportResult,
    ) -> Result<Vec<Error>> {
        let members = MemberChanges {
            add,
            ..MemberChanges::default()
        };
        let change = group_update(GroupName::Name(line.group_name.clone()), Vec::new());
        let client = &self.client;
        if client.is_dry_run() {
            client
                .unvalidated()
                .update_group_with_members(change, members.clone())
                .await?;
            note_added(result, &members);
            return Ok(Vec::new());
        }
        let (_, errors) = self
            .save_group(GroupRequest::Update(change), members, result)
            .await?;
        Ok(errors)
    }

    /// Leaves out the groups that do not exist, unless the import creates them.
    async fn filter_importable<R: Report>(
        &self,
        groups: Vec<LdifGroup>,
        report: &mut Recorder<R>,
    ) -> Result<Vec<LdifGroup>, R::Error> {
        let mut importable = Vec::new();
        for group in groups {
            if self.creates_groups || self.stored_group(&group.line).await?.is_some() {
                importable.push(group);
                continue;
            }
            let message = format!(
                "the group `{}` was left out, with its members ({}): there is no such group",
                group.line.group_name,
                group.line.members.len()
            );
            report.left_out(group.position, "", message)?;
        }
        Ok(importable)
    }

    /// Looks up the group that a line of the import file describes. `None` if it does not exist.
    pub(super) async fn stored_group(&self, line: &ParsedGroup) -> Result<Option<Group>> {
        Ok(find_group(&self.client, &line.group_name).await?)
    }

    /// Creates or changes the group of a line, and adds the members in `now`. Those in `later` are
    /// only compared with the current members.
    async fn import_group(
        &self,
        line: &ParsedGroup,
        now: Vec<Member>,
        later: &[Member],
    ) -> Result<SavedGroup> {
        let group = self.stored_group(line).await?;
        let current_members = match &group {
            Some(_) => self.current_members(line, &now, later).await?,
            None => HashSet::new(),
        };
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
        let deferred = missing(later);
        let (request, fields) = self.group_request(line, group.as_ref());
        let effect = match (&group, fields.is_empty()) {
            (None, _) => Effect::Created,
            (Some(_), false) => Effect::Updated,
            (Some(_), true) => Effect::Unchanged,
        };
        let mut result = ImportResult {
            members: line.members.len() + line.member_groups.len(),
            content: content_hash(line),
            ..ImportResult::new(effect, report_name(line), fields)
        };
        let (changed, errors) = self.save_group(request, members, &mut result).await?;
        if let Some(group) = changed {
            result.attributes = group.attributes;
            let name = single_value("group_name", &group.group_name);
            result.attributes.push(name);
        }
        Ok(SavedGroup {
            result,
            errors,
            deferred,
        })
    }

    /// Reads the members of an existing group, at least those in `now` and `later`.
    async fn current_members(
        &self,
        line: &ParsedGroup,
        now: &[Member],
        later: &[Member],
    ) -> Result<HashSet<Member>> {
        let mut current = HashSet::new();
        if now.is_empty() && later.is_empty() {
            return Ok(current);
        }
        let group = GroupName::Name(line.group_name.clone());
        let candidates = candidates(now, later).unwrap_or_default();
        let client = &self.client;
        let mut members = pin!(client.members_among(&group, &candidates, Read::Linearizable));
        while let Some(member) = members.next().await {
            let member = member?;
            // The API leaves `group_name` empty if the member is an account.
            current.insert(if member.group_name.is_empty() {
                Member::Account(member.login_name)
            } else {
                Member::group(&member.group_name)
            });
        }
        Ok(current)
    }

    /// Returns the request that creates the group of an import line or updates the existing group,
    /// and the names of the fields that the request sets.
    fn group_request(
        &self,
        line: &ParsedGroup,
        group: Option<&Group>,
    ) -> (GroupRequest, Vec<String>) {
        let attributes = line.attributes.iter();
        let attributes = attributes.filter(|(_, values)| !values.is_empty());
        let attributes = attributes.map(|(name, values)| Attribute {
            name: name.clone(),
            values: values.clone(),
        });
        // `automatic` is not empty if the line asks the server to choose the POSIX number.
        let (automatic, attributes): (Vec<_>, Vec<_>) = attributes.partition(is_automatic_number);
        let Some(group) = group else {
            let mut fields = vec!["group_name".to_owned()];
            for attribute in attributes.iter().chain(&automatic) {
                fields.push(attribute.name.clone());
            }
            let mut new = new_group(&line.group_name, attributes);
            new.assign_posix_number = !automatic.is_empty();
            return (GroupRequest::Create(new), fields);
        };
        let mut edits = Vec::new();
        // Unless the import may update, an existing group only gets new members.
        if self.update {
            let schema = &self.schema;
            for attribute in attributes {
                if !has_values(schema, &group.attributes, &group.referenced, &attribute) {
                    edits.push(AttributeEdit::replace(&attribute.name, attribute.values));
                }
            }
            if !automatic.is_empty() && !has_attribute(&group.attributes, POSIX_NUMBER_NAME) {
                edits.push(AttributeEdit::assign(POSIX_NUMBER_NAME));
            }
        }
        let fields = edits.iter().map(|edit| edit.attribute.clone()).collect();
        let mut change = group_update(GroupName::Name(line.group_name.clone()), edits);
        change.etag = (!change.edits.is_empty()).then(|| group.etag.clone());
        (GroupRequest::Update(change), fields)
    }

    /// Creates or changes a group together with its members, in one request if the names fit into
    /// one. A rejected member does not prevent changes of other members. Returns the changed group
    /// and the errors for rejected members, and notes the added ones in `result`.
    async fn save_group(
        &self,
        request: GroupRequest,
        members: MemberChanges,
        result: &mut ImportResult,
    ) -> Result<(Option<Group>, Vec<Error>)> {
        // The first accepted request carries the attributes. Later ones only add members.
        let mut next_request = request;
        let mut group = None;
        let mut errors = Vec::new();
        for part in parts(members, NAMES_BYTES_MAX) {
            // `parts` yields one empty part if there are no members.
            let is_empty = part == MemberChanges::default();
            if is_empty && !next_request.changes_attributes() {
                break;
            }
            match self.send_group(&next_request, part.clone()).await {
                Ok(changed) => {
                    group = Some(changed);
                    note_added(result, &part);
                }
                Err(error) if is_empty || !error.rejects_one_line(self.skips_denied) => {
                    return Err(error);
                }
                // Either a member or the group itself was rejected. To find out which, retry
                // without members, and then with one member at a time.
                Err(_) => {
                    // `group.is_none()` matters in a dry run, which repeats a create request.
                    if next_request.changes_attributes() && group.is_none() {
                        group = Some(
                            self.send_group(&next_request, MemberChanges::default())
                                .await?,
                        );
                        next_request = self.follow_up_request(next_request);
                    }
                    // A limit of 0 bytes gives one member per part.
                    for member in parts(part, 0) {
                        match self.send_group(&next_request, member.clone()).await {
                            Ok(changed) => {
                                group = Some(changed);
                                note_added(result, &member);
                            }
                            Err(error) if error.rejects_one_line(self.skips_denied) => {
                                errors.push(error)
                            }
                            Err(error) => return Err(error),
                        }
                    }
                }
            }
            next_request = self.follow_up_request(next_request);
        }
        Ok((group, errors))
    }

    /// Returns the request with which more members are sent after `request` has created or changed
    /// the group. In a dry run, a create request is repeated, because the group still does not
    /// exist.
    fn follow_up_request(&self, request: GroupRequest) -> GroupRequest {
        let name = match request {
            GroupRequest::Create(_) if self.client.is_dry_run() => return request,
            GroupRequest::Create(new) => GroupName::Name(new.group_name),
            GroupRequest::Update(change) => change.group,
        };
        GroupRequest::Update(group_update(name, Vec::new()))
    }

    async fn send_group(&self, request: &GroupRequest, members: MemberChanges) -> Result<Group> {
        let client = &self.client;
        Ok(match request.clone() {
            GroupRequest::Create(new) => client.create_group_with_members(new, members.add).await?,
            GroupRequest::Update(change) => {
                client.update_group_with_members(change, members).await?
            }
        })
    }
}

fn note_added(result: &mut ImportResult, members: &MemberChanges) {
    for member in &members.add {
        if let MemberName::Account(AccountName::Login(name))
        | MemberName::Group(GroupName::Name(name)) = member
        {
            result.add_member(name);
        }
    }
}

/// The names to look up in a group. `None` if the whole group must be listed, because they do not
/// fit into one request, or the server would reject one.
fn candidates(now: &[Member], later: &[Member]) -> Option<Vec<MemberName>> {
    let mut names = Vec::new();
    let mut bytes = 0;
    for member in now.iter().chain(later) {
        let name = member.clone().name();
        let text = name.to_string();
        // The 4 bytes allow for the encoding of each name in the request.
        bytes += text.len() + 4;
        if bytes > NAMES_BYTES_MAX || convert::object_name(&text).is_err() {
            return None;
        }
        names.push(name);
    }
    Some(names)
}

/// Name of a group in reports: `group:staff`.
fn report_name(line: &ParsedGroup) -> String {
    format!("{GROUP}{}", line.group_name)
}
