//! Imports groups with their attributes and members.
//!
//! A *line* is one group as the import file describes it. A member is *deferred* if it is added in
//! a second pass, after all groups exist.

use std::{collections::HashSet, pin::pin};

use futures_util::{StreamExt as _, stream};
use quorid_api::{
    AccountName, Attribute, Client, Group, GroupName, MemberChanges, MemberName, Read,
};
use quorid_formats::{
    account::is_automatic_number,
    entries::{LdifGroup, stored_username},
    groups::ParsedGroup,
};

use super::{
    Import,
    ledger::content_hash,
    report::{GROUP, ImportResult, Recorder, Rejection, Report},
};
use crate::{
    Error, Result, convert,
    groups::members::NAMES_BYTES_MAX,
    model::{names::single_value, requests::find_group},
    reconcile::{Equality, Spec, Write},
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
        let client = if self.client.is_dry_run() {
            &self.client.unvalidated()
        } else {
            &self.client
        };
        let write = Write::update(&line.group_name, Vec::new());
        let added = self.save_group(client, write, saved.deferred, &mut saved.result);
        match added.await {
            Ok((_, errors)) => saved.errors.extend(errors),
            Err(error) => saved.errors.push(error),
        }
        (saved.result, saved.errors)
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
        let members = missing(&now);
        let deferred = missing(later);
        let write = self.write_for(line, group.as_ref());
        let fields = write.edits.iter().map(|edit| edit.attribute.clone());
        let mut result = ImportResult {
            members: line.members.len() + line.member_groups.len(),
            content: content_hash(line),
            ..ImportResult::for_group(&line.group_name, write.is_new, fields.collect())
        };
        let saved = self.save_group(&self.client, write, members, &mut result);
        let (changed, errors) = saved.await?;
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

    /// The write that creates the group of a line, or updates the existing group.
    fn write_for<'a>(&self, line: &'a ParsedGroup, group: Option<&'a Group>) -> Write<'a> {
        let attributes = line.attributes.iter();
        let attributes = attributes.filter(|(_, values)| !values.is_empty());
        let attributes = attributes.map(|(name, values)| Attribute {
            name: name.clone(),
            values: values.clone(),
        });
        // `automatic` is not empty if the line asks the server to choose the POSIX number.
        let (automatic, attributes): (Vec<_>, Vec<_>) = attributes.partition(is_automatic_number);
        let mut spec = Spec::new(&self.schema, Equality::Key, &attributes);
        spec.assigns_posix_number = !automatic.is_empty();
        let Some(group) = group else {
            return Write::new(&line.group_name, None, spec.edits(&[], &[]));
        };
        let mut write = Write::update(&line.group_name, Vec::new());
        // Unless the import may update, an existing group only gets new members.
        if self.update {
            write.edits = spec.edits(&group.attributes, &group.referenced);
            write.etag = Some(&group.etag);
        }
        write
    }

    /// Writes a group together with new members. Returns the changed group and the errors for
    /// rejected members, and notes the added ones in `result`.
    async fn save_group(
        &self,
        client: &Client,
        write: Write<'_>,
        add: Vec<MemberName>,
        result: &mut ImportResult,
    ) -> Result<(Option<Group>, Vec<Error>)> {
        let members = MemberChanges {
            add: add.clone(),
            remove: Vec::new(),
        };
        let saved = write
            .send_with_members(client, members, self.skips_denied)
            .await?;
        for (index, member) in add.iter().enumerate() {
            if let MemberName::Account(AccountName::Login(name))
            | MemberName::Group(GroupName::Name(name)) = member
                && !saved.rejected.contains_key(&index)
            {
                result.add_member(name);
            }
        }
        Ok((saved.group, saved.rejected.into_values().collect()))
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
