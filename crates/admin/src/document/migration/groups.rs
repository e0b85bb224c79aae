//! Sends the groups of a migration, and their members that are groups or clients.
//!
//! The *source* is the Keycloak realm. A group's *baseline* lists the values and members that the
//! last run has set in it, as opposed to those of an admin.

use std::collections::{BTreeMap, BTreeSet};

use quorid_api::{AccountName, Client, GroupName, MemberChanges, MemberName};
use quorid_directory::{GRANTS, SOURCE_ID, grant_value};
use quorid_formats::keycloak::Group;

use super::{Migration, matching::Match, values::Spec};
use crate::{
    Change, Result,
    document::{
        directory::{Kind, StoredObject},
        members::CurrentMembers,
    },
    groups::members::change_members,
    model::names::name_key,
};

/// Baseline key for a member's id at the source.
const MEMBER: &str = "member";

/// A member of the group at the source.
struct Member<'a> {
    kind: Kind,
    matched: &'a Match,
    source_id: &'a str,
}

impl Migration<'_> {
    fn all_members<'a>(&'a self, group: &'a Group) -> impl Iterator<Item = Member<'a>> {
        let groups = group.member_groups.iter().map(|&index| Member {
            kind: Kind::Group,
            matched: &self.groups[index],
            source_id: &self.site.groups()[index].record.source_id,
        });
        let clients = group.member_clients.iter().map(|&index| Member {
            kind: Kind::Service,
            matched: &self.clients[index],
            source_id: &self.site.clients[index].record.source_id,
        });
        groups.chain(clients)
    }

    /// The members whose records have not failed.
    fn valid_members<'a>(&'a self, group: &'a Group) -> impl Iterator<Item = Member<'a>> {
        self.all_members(group)
            .filter(|member| !member.matched.is_skipped())
    }

    /// Removes the members that an earlier run has added and the source no longer has. Returns
    /// those removals and the pending additions. `group` is `None` if the source no longer has it.
    /// `all_current` has the members of `stored` under its name.
    pub(super) async fn remove_members(
        &self,
        group: Option<&Group>,
        stored: Option<&StoredObject>,
        all_current: &BTreeMap<String, CurrentMembers>,
        client: &Client,
    ) -> Result<MemberChanges> {
        let source_members: Vec<_> = group
            .into_iter()
            .flat_map(|group| self.valid_members(group))
            .collect();
        let mut changes = MemberChanges::default();
        let mut current_ids = BTreeSet::new();
        if let Some(stored) = stored {
            let previous = self.baseline(stored);
            let current = &all_current[&stored.name];
            let groups = current.groups.keys().map(|name| (Kind::Group, name));
            let services = current.services.keys().map(|name| (Kind::Service, name));
            for (kind, name) in groups.chain(services) {
                let Some(member) = self.directory.get(kind, name) else {
                    continue;
                };
                current_ids.insert(member.id.as_str());
                // Versions before 0.4 stored no baseline. Then only this migration's own groups
                // count as added by it.
                let was_added = match &previous {
                    Some(previous) => previous.has(MEMBER, self.directory.text(member, SOURCE_ID)),
                    None => kind == Kind::Group && self.owns(member),
                };
                let is_same = |other: &Member<'_>| other.matched.id() == Some(&member.id);
                if was_added && !source_members.iter().any(is_same) {
                    changes.remove.push(member_name(kind, &member.name));
                }
            }
            // `changes` has only removals at this point.
            if !client.is_dry_run() {
                change_members(client, &stored.id, changes.clone()).await?;
            }
        }
        // Plan to add each member that the group does not have yet, once.
        let mut seen = BTreeSet::new();
        for Member { kind, matched, .. } in source_members {
            let is_current = matched.id().is_some_and(|id| current_ids.contains(id));
            if !is_current && seen.insert((kind, name_key(&matched.name))) {
                changes.add.push(member_name(kind, &matched.name));
            }
        }
        Ok(changes)
    }

    /// Sends a group's attributes and baseline, but not its members. Returns the changes.
    pub(super) async fn send_group(
        &self,
        source: &Group,
        matched: &Match,
        client: &Client,
    ) -> Result<Vec<Change>> {
        let stored = self.stored(matched);
        let previous = stored.map(|stored| self.baseline_or_legacy_grants(stored));
        let mut spec = Spec::new(Kind::Group, &matched.name, &source.record);
        // A grant, `CLIENT:ROLE`, gives the group's members a role in that client.
        let mut grants = Vec::new();
        for (index, role) in &source.grants {
            let app = &self.clients[*index];
            if !app.is_skipped() {
                grants.push(grant_value(&app.name, role));
            }
        }
        spec.values.insert(GRANTS, grants);
        // Record members whose import failed too, so that a later run can remove them.
        for member in self.all_members(source) {
            spec.facts.add(MEMBER, member.source_id);
        }
        let object = self.merged_object(spec, stored, &previous.unwrap_or_default())?;
        self.send(&object, stored, client).await
    }

    /// Filters `missing` to the members whose records have not failed in the meantime.
    pub(super) fn members_to_add(&self, source: &Group, missing: &[MemberName]) -> MemberChanges {
        let names: Vec<_> = self
            .valid_members(source)
            .map(|member| member_name(member.kind, &member.matched.name))
            .collect();
        let valid = missing.iter().filter(|name| names.contains(name));
        MemberChanges {
            add: valid.cloned().collect(),
            remove: Vec::new(),
        }
    }
}

fn member_name(kind: Kind, name: &str) -> MemberName {
    match kind {
        Kind::Group => MemberName::Group(GroupName::Name(name.to_owned())),
        Kind::Service => MemberName::Account(AccountName::Login(name.to_owned())),
    }
}
