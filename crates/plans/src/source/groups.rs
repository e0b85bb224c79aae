//! The groups of a live source: their identities and their nesting. The planner sets their users.
//!
//! **Invariant:** a group is matched by the immutable ID of its entry. A local group with the same
//! name is adopted only on request, and never if it leads to a role.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    pin::pin,
};

use futures_util::TryStreamExt as _;
use quorid_api::{
    Attribute, AttributeEdit, Group, GroupName, MemberChanges, MemberName, NewGroup, Read,
    UpdateGroup,
};
use quorid_directory::{AttributeNumber, GROUP_NAME, MANAGED_BY, MEMBER_RULE, SOURCE_ID};
use quorid_formats::{
    account::POSIX_NUMBER_NAME,
    entries::{LdifGroup, LdifRemainder, normal_name},
};

use super::report::RunReport;
use crate::{
    Error, ErrorKind, Result,
    document::export::read_privileged_groups,
    import::{Import, sync::Source},
    members::change_members_as,
    names::values,
};

/// Attributes that a group takes from its entry. Others could grant access.
const COPIED: [&str; 2] = ["description", POSIX_NUMBER_NAME];

pub(super) struct Groups<'a> {
    import: &'a Import,
    source: &'a Source,
    /// The groups of the directory before the sync.
    stored: Vec<Group>,
    privileged: BTreeSet<String>,
    /// For each group of the source that can be synced, its name here by its name there.
    names: HashMap<String, String>,
    /// The names at the source of the member groups, by the group's name here.
    nesting: BTreeMap<String, Vec<String>>,
}

impl<'a> Groups<'a> {
    pub(super) async fn read(import: &'a Import, source: &'a Source) -> Result<Self> {
        let client = &import.client;
        Ok(Self {
            import,
            source,
            stored: client.groups(Read::Linearizable).try_collect().await?,
            privileged: read_privileged_groups(client).await?,
            names: HashMap::new(),
            nesting: BTreeMap::new(),
        })
    }

    /// Creates and renames the groups, which changes nobody's access. Returns the names of each
    /// user's groups, by username.
    pub(super) async fn prepare(
        &mut self,
        entries: LdifRemainder,
        report: &mut RunReport,
    ) -> Result<HashMap<String, Vec<String>>> {
        let stored = &self.stored;
        let by_key: HashMap<_, _> = stored
            .iter()
            .map(|group| (self.text(group, SOURCE_ID), group))
            .collect();
        let by_name: HashMap<_, _> = stored
            .iter()
            .map(|group| (group.group_name.to_lowercase(), group))
            .collect();
        let mut groups_of = HashMap::<_, Vec<_>>::new();
        let mut by_number = HashMap::new();
        let mut synced = Vec::new();
        for entry in entries.groups {
            let wanted = &entry.line.group_name;
            let key = format!("{}:{}", self.source.id, entry.key);
            let known = by_key.get(key.as_str()).copied();
            let saved = match (known, by_name.get(&wanted.to_lowercase())) {
                _ if entry.key.is_empty() => Err(Error::new(
                    ErrorKind::InvalidLine,
                    "its entry has no immutable ID",
                )),
                (Some(group), _) => self.update(group, &entry, &key, report).await,
                (None, Some(group)) => self.adopt(group, &entry, &key, report).await,
                (None, None) => self.create(&entry, &key, report).await,
            };
            let name = match saved {
                Ok(name) => name,
                Err(error) if error.concerns_one_object() => {
                    report.reject(&format!("group {wanted}"), &error.message);
                    // Its members must still follow, although its name does not.
                    match known {
                        Some(group) => group.group_name.clone(),
                        None => continue,
                    }
                }
                Err(error) => return Err(error),
            };
            for user in &entry.line.members {
                groups_of
                    .entry(normal_name(user))
                    .or_default()
                    .push(name.clone());
            }
            let numbers = entry.line.attributes.get(POSIX_NUMBER_NAME).into_iter();
            by_number.extend(
                numbers
                    .flatten()
                    .map(|number| (number.clone(), name.clone())),
            );
            synced.push((entry.line.group_name, name, entry.line.member_groups));
        }
        for primary in entries.primary_groups {
            let groups = groups_of
                .entry(normal_name(&primary.login_name))
                .or_default();
            groups.extend(by_number.get(&primary.number).cloned());
        }
        for (there, here, inner) in synced {
            self.names.insert(there, here.clone());
            self.nesting.insert(here, inner);
        }
        Ok(groups_of)
    }

    async fn create(&self, entry: &LdifGroup, key: &str, report: &mut RunReport) -> Result<String> {
        let new = NewGroup {
            group_name: entry.line.group_name.clone(),
            attributes: self.attributes(entry, key),
            ..NewGroup::default()
        };
        let name = self.import.client.create_group(new).await?.group_name;
        report.change(format!("create group {name}"));
        Ok(name)
    }

    async fn adopt(
        &self,
        group: &Group,
        entry: &LdifGroup,
        key: &str,
        report: &mut RunReport,
    ) -> Result<String> {
        let owner = self.text(group, MANAGED_BY);
        let obstacle = if self.privileged.contains(&group.id) {
            "a group with this name grants a role, directly or indirectly; rename one of them"
        } else if !["", &self.source.id].contains(&owner)
            || !self.text(group, MEMBER_RULE).is_empty()
        {
            "a group with this name has another source or a rule; rename one of them"
        } else if !self.source.adopts {
            "a group with this name exists; if it is the same group, sync once with --adopt"
        } else {
            let name = self.update(group, entry, key, report).await?;
            report.note(format!("adopt group {name}"));
            return Ok(name);
        };
        Err(Error::new(ErrorKind::InvalidLine, obstacle))
    }

    /// Returns the name that the group has now: in a dry run, its old one.
    async fn update(
        &self,
        group: &Group,
        entry: &LdifGroup,
        key: &str,
        report: &mut RunReport,
    ) -> Result<String> {
        let Import { client, schema, .. } = self.import;
        let mut wanted = self.attributes(entry, key);
        wanted.retain(|wanted| {
            let stored = values(&group.attributes, &wanted.name);
            let row = schema.by_name(&wanted.name).ok();
            let normal = row.and_then(|row| row.syntax.parse(wanted.values.first()?).ok());
            normal.is_some_and(|value| stored != [value.to_string()])
        });
        let mut edits: Vec<_> = wanted
            .into_iter()
            .map(|wanted| AttributeEdit::replace(&wanted.name, wanted.values))
            .collect();
        let name = entry.line.group_name.trim();
        if name != group.group_name {
            edits.push(AttributeEdit::replace(
                &schema.name(GROUP_NAME).name,
                [name.to_owned()],
            ));
        }
        if edits.is_empty() {
            return Ok(group.group_name.clone());
        }
        let change = UpdateGroup {
            group: GroupName::meant_by(&group.id),
            etag: None,
            edits,
            request_id: None,
        };
        let changed = client.update_group(change).await?;
        report.change(format!("update group {}", changed.group_name));
        Ok(if client.is_dry_run() {
            group.group_name.clone()
        } else {
            changed.group_name
        })
    }

    /// Makes the source's groups contain each other as at the source. Groups that an admin has
    /// nested stay.
    pub(super) async fn nest(&self, report: &mut RunReport) -> Result {
        let client = &self.import.client;
        let pairs = self.nesting.iter().flat_map(|(outer, inner)| {
            let inner = inner.iter().filter_map(|name| self.names.get(name));
            inner.map(|inner| (outer.clone(), inner.clone()))
        });
        let mut missing: BTreeSet<_> = pairs.collect();
        let mut changes = Vec::new();
        let groups: Vec<_> = client.groups(Read::Linearizable).try_collect().await?;
        for group in &groups {
            if self.text(group, MANAGED_BY) != self.source.id {
                continue;
            }
            let members = client.members(GroupName::meant_by(&group.id), Read::Linearizable);
            let mut members = pin!(members);
            while let Some(member) = members.try_next().await? {
                let pair = (group.group_name.clone(), member.group_name);
                if !pair.1.is_empty()
                    && !missing.remove(&pair)
                    && member.origins.contains(&self.source.id)
                {
                    changes.push((pair, false));
                }
            }
        }
        // Removals come first, or a nesting that was turned around would be a cycle.
        changes.extend(missing.into_iter().map(|pair| (pair, true)));
        for ((outer, inner), is_added) in changes {
            let mut members = MemberChanges::default();
            let member = MemberName::Group(GroupName::Name(inner.clone()));
            let line = if is_added {
                members.add.push(member);
                format!("add group {inner} to {outer}")
            } else {
                members.remove.push(member);
                format!("remove group {inner} from {outer}")
            };
            // The groups of a dry run may not exist.
            if !client.is_dry_run()
                && let Err(error) =
                    change_members_as(client, &self.source.id, &outer, members).await
            {
                let error = Error::from(error);
                if !error.concerns_one_object() {
                    return Err(error);
                }
                report.reject(&format!("group {inner} in {outer}"), &error.message);
                continue;
            }
            report.note(line);
        }
        Ok(())
    }

    fn attributes(&self, entry: &LdifGroup, key: &str) -> Vec<Attribute> {
        let copied = entry.line.attributes.iter();
        let copied =
            copied.filter(|(name, values)| COPIED.contains(&name.as_str()) && !values.is_empty());
        let copied = copied.map(|(name, values)| (name.clone(), values.clone()));
        let marks = [(MANAGED_BY, &*self.source.id), (SOURCE_ID, key)].map(|(number, value)| {
            let name = self.import.schema.name(number).name.into_owned();
            (name, vec![value.to_owned()])
        });
        copied
            .chain(marks)
            .map(|(name, values)| Attribute { name, values })
            .collect()
    }

    fn text<'g>(&self, group: &'g Group, attribute: AttributeNumber) -> &'g str {
        let values = values(&group.attributes, &self.import.schema.name(attribute).name);
        values.first().map_or("", String::as_str)
    }
}
