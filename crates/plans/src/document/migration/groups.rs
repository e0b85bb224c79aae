//! Sends the groups of a migration, and their members that are groups or clients.

use std::collections::BTreeSet;

use quorid_api::{AccountName, Client, GroupName, MemberChanges, MemberName};
use quorid_directory::{GRANTS, SOURCE_ID, grant_value};
use quorid_formats::keycloak::Group;

use super::{
    Migration,
    matching::{Match, State},
    values::Wanted,
};
use crate::{
    Change, Result,
    document::{
        directory::{Kind, Stored, key},
        members::Present,
    },
    members::change_members,
};

/// Key of a baseline for the id that a member has at the source.
const MEMBER: &str = "member";

/// A member that the source wants.
struct Member<'a> {
    kind: Kind,
    found: &'a Match,
    source_id: &'a str,
}

impl Migration<'_> {
    fn all_members<'a>(&'a self, group: &'a Group) -> impl Iterator<Item = Member<'a>> {
        let groups = group.member_groups.iter().map(|&index| Member {
            kind: Kind::Group,
            found: &self.groups[index],
            source_id: &self.site.groups()[index].record.source_id,
        });
        let clients = group.member_clients.iter().map(|&index| Member {
            kind: Kind::Service,
            found: &self.clients[index],
            source_id: &self.site.clients[index].record.source_id,
        });
        groups.chain(clients)
    }

    /// The members whose records have not failed.
    fn members<'a>(&'a self, group: &'a Group) -> impl Iterator<Item = Member<'a>> {
        self.all_members(group)
            .filter(|member| !matches!(member.found.state, State::Refused(_)))
    }

    /// Removes the members that an earlier run has added and the source no longer has. Returns all
    /// changes of members. `group` is `None` if it is gone.
    pub(super) async fn remove_members(
        &self,
        group: Option<&Group>,
        stored: Option<&Stored>,
        client: &Client,
    ) -> Result<MemberChanges> {
        let wanted: Vec<_> = group
            .into_iter()
            .flat_map(|group| self.members(group))
            .collect();
        let mut changes = MemberChanges::default();
        let mut present_ids = BTreeSet::new();
        if let Some(stored) = stored {
            let last = self.baseline(stored);
            let present = Present::read(client, &self.directory, &stored.id).await?;
            let groups = present.groups.keys().map(|name| (Kind::Group, name));
            for (kind, name) in
                groups.chain(present.services.keys().map(|name| (Kind::Service, name)))
            {
                let Some(member) = self.directory.get(kind, name) else {
                    continue;
                };
                present_ids.insert(member.id.as_str());
                let was_added = match &last {
                    Some(last) => last.has(MEMBER, self.directory.text(member, SOURCE_ID)),
                    None => kind == Kind::Group && self.owns(member),
                };
                if was_added
                    && wanted
                        .iter()
                        .all(|wanted| wanted.found.id() != Some(&member.id))
                {
                    changes.remove.push(member_name(kind, &member.name));
                }
            }
            if !client.is_dry_run() {
                change_members(client, &stored.id, changes.clone()).await?;
            }
        }
        let mut seen = BTreeSet::new();
        let missing = wanted.iter().filter(|member| {
            member.found.id().is_none_or(|id| !present_ids.contains(id))
                && seen.insert((member.kind, key(&member.found.name)))
        });
        changes
            .add
            .extend(missing.map(|member| member_name(member.kind, &member.found.name)));
        Ok(changes)
    }

    pub(super) async fn send_group(
        &self,
        source: &Group,
        found: &Match,
        client: &Client,
    ) -> Result<Vec<Change>> {
        let stored = self.stored(found);
        let last = stored.map(|stored| {
            self.baseline(stored)
                .unwrap_or_else(|| self.former_grants(stored))
        });
        let mut wanted = Wanted::new(Kind::Group, &found.name, &source.record);
        let grants = source
            .grants
            .iter()
            .map(|(index, role)| (&self.clients[*index], role));
        let grants = grants.filter(|(app, _)| !matches!(app.state, State::Refused(_)));
        wanted.values.insert(
            GRANTS,
            grants
                .map(|(app, role)| grant_value(&app.name, role))
                .collect(),
        );
        // One that has failed in this run is still a member, which a later run must remove.
        self.all_members(source)
            .for_each(|member| wanted.facts.add(MEMBER, member.source_id));
        let object = self.merged(wanted, stored, &last.unwrap_or_default())?;
        self.send(&object, stored, client, false).await
    }

    /// The members among `missing` whose records have not failed since.
    pub(super) fn joining(&self, source: &Group, missing: &[MemberName]) -> Vec<MemberName> {
        let names: Vec<_> = self
            .members(source)
            .map(|member| member_name(member.kind, &member.found.name))
            .collect();
        missing
            .iter()
            .filter(|name| names.contains(name))
            .cloned()
            .collect()
    }
}

fn member_name(kind: Kind, name: &str) -> MemberName {
    match kind {
        Kind::Group => MemberName::Group(GroupName::Name(name.to_owned())),
        Kind::Service => MemberName::Account(AccountName::Login(name.to_owned())),
    }
}
