//! Gives each group of a realm exactly its persons of the export. Other members stay.

use std::{
    collections::{BTreeMap, HashMap},
    pin::pin,
};

use futures_util::TryStreamExt as _;
use quorid_api::{AccountName, Client, GroupName, MemberChanges, MemberName, Read};
use quorid_plans::{
    document::migration::Migration,
    import::report::{Effect, GROUP, Imported, Report as _},
    members::change_members,
};
use uuid::Uuid;

use super::{NO_LINE, Report, census::Census};
use crate::shared::errors::CommandResult;

/// Number of persons who get all their groups before the next ones. Their rows fit into a server's cache, whereas each
/// group of a large realm would touch most pages of the state.
const WINDOW_PERSONS: usize = 20_000;

/// The changes of members, by the index of the group.
#[derive(Default)]
pub(super) struct Memberships {
    /// Each joining person's id, or the login name of a new one.
    persons: Vec<Box<str>>,
    /// Indexes into `persons`.
    joining: BTreeMap<usize, Vec<usize>>,
    /// Numbers of those who have left.
    left: BTreeMap<usize, usize>,
    /// The group for second factors, and those who leave it once their factors have come along.
    relieved: Option<(String, Vec<Uuid>)>,
}

impl Memberships {
    /// Removes the known persons from the groups that they no longer have. The census keeps only the groups that they lack.
    pub(super) async fn leave(
        migration: &Migration<'_>,
        census: &mut Census,
        factor_group: usize,
        client: &Client,
    ) -> CommandResult<Self> {
        let mut memberships = Self::default();
        let mut by_id: HashMap<_, _> = census
            .known
            .values_mut()
            .map(|known| (known.id, known))
            .collect();
        for (id, index) in migration.stored_groups() {
            let mut leaving = Vec::new();
            let mut members = pin!(client.members(GroupName::meant_by(id), Read::Linearizable));
            while let Some(member) = members.try_next().await? {
                let Some(known) = member.id.parse().ok().and_then(|id| by_id.get_mut(&id)) else {
                    continue;
                };
                match known.groups.iter().position(|group| Some(*group) == index) {
                    Some(at) => drop(known.groups.swap_remove(at)),
                    None if known.is_exported || known.is_owned && index.is_none() => {
                        leaving.push(known.id)
                    }
                    None => {}
                }
            }
            memberships
                .left
                .extend(index.zip(Some(leaving.len()).filter(|count| *count > 0)));
            if index == Some(factor_group) {
                memberships.relieved = Some((id.to_owned(), leaving));
            } else {
                remove(id, leaving, client).await?;
            }
        }
        Ok(memberships)
    }

    /// Notes the groups that a person is to join.
    pub(super) fn add(&mut self, person: String, groups: &[usize]) {
        for group in groups {
            self.joining
                .entry(*group)
                .or_default()
                .push(self.persons.len());
        }
        self.persons
            .extend((!groups.is_empty()).then(|| person.into()));
    }

    /// Keeps a person whose update has failed in the group for second factors.
    pub(super) fn hold(&mut self, person: Uuid) {
        if let Some((_, persons)) = &mut self.relieved {
            persons.retain(|id| *id != person);
        }
    }

    /// Adds the members, and reports all changes.
    pub(super) async fn join(
        mut self,
        migration: &Migration<'_>,
        client: &Client,
        report: &mut Report,
    ) -> CommandResult {
        let targets = migration.targets().groups;
        self.joining.retain(|index, _| targets[*index].is_some());
        let starts = (0..self.persons.len()).step_by(WINDOW_PERSONS);
        for start in starts.filter(|_| !client.is_dry_run()) {
            for (index, persons) in &self.joining {
                let [from, to] = [start, start + WINDOW_PERSONS]
                    .map(|bound| persons.partition_point(|person| *person < bound));
                let member = |person: &usize| {
                    MemberName::Account(AccountName::meant_by(&self.persons[*person]))
                };
                let members = MemberChanges {
                    add: persons[from..to].iter().map(member).collect(),
                    remove: Vec::new(),
                };
                let group = targets[*index].as_deref().unwrap_or_default();
                match change_members(client, group, members)
                    .await
                    .map_err(quorid_plans::Error::from)
                {
                    Err(error) if error.concerns_one_object() => {
                        let name = format!("{GROUP}{}", migration.group_name(*index));
                        report.left_out(
                            NO_LINE,
                            &name,
                            format!("members were left out: {error}"),
                        )?;
                    }
                    changed => changed?,
                }
            }
        }
        if let Some((group, persons)) = self.relieved {
            remove(&group, persons, client).await?;
        }
        for index in 0..targets.len() {
            let joined = self.joining.get(&index).map_or(0, Vec::len);
            let left = self.left.get(&index).copied().unwrap_or_default();
            if joined + left > 0 {
                let name = format!("{GROUP}{}", migration.group_name(index));
                let fields = vec![format!("{joined} join, {left} leave")];
                report.record(NO_LINE, Imported::new(Effect::Updated, name, fields))?;
            }
        }
        Ok(())
    }
}

async fn remove(group: &str, persons: Vec<Uuid>, client: &Client) -> CommandResult {
    let members = MemberChanges {
        add: Vec::new(),
        remove: persons
            .into_iter()
            .map(|id| MemberName::Account(AccountName::Id(id)))
            .collect(),
    };
    if !client.is_dry_run() {
        change_members(client, group, members).await?;
    }
    Ok(())
}
