//! Detects effects that are rarely intended: mass removals, and the loss of admins.

use std::collections::BTreeSet;

use quorid_api::{AccountName, Client, MemberName, Read};
use quorid_directory::{AttributeNumber, DISABLED, ROLE, Role, provisioning::exceeds_threshold};

use super::{Plan, Step, is_owned};
use crate::{
    Result,
    document::{
        difference::Difference,
        directory::{Kind, StoredObject},
        members,
        members::{CurrentMembers, permanent_members},
    },
    model::names::name_key,
};

impl Plan<'_> {
    /// Returns one warning per danger. `caller` is the authenticated username, or `None` for a
    /// certificate.
    pub async fn dangers(&self, caller: Option<&str>, client: &Client) -> Result<Vec<String>> {
        let mut dangers = self.mass_removals();
        let before = self.admins_after(&[], &[], client).await?;
        let after = self
            .admins_after(&self.objects, &self.pruned, client)
            .await?;
        if let Some(caller) = caller.filter(|name| before.contains(*name) && !after.contains(*name))
        {
            dangers.push(format!(
                "`{caller}` is applying the file, and would no longer be an admin"
            ));
        } else if !before.is_subset(&after) && !self.has_enabled(&after, client).await? {
            let lost: Vec<_> = before.difference(&after).map(String::as_str).collect();
            dangers.push(format!(
                "no admin account would remain after the removal of {}",
                lost.join(", ")
            ));
        }
        Ok(dangers)
    }

    /// Warns if the run removes more than ten objects or memberships, and more than a fifth of them
    /// (`exceeds_threshold`), or if it deletes all of several owned objects.
    fn mass_removals(&self) -> Vec<String> {
        let mut mass_removals = Vec::new();
        let objects = self.directory.objects.values();
        let owned = objects
            .filter(|stored| is_owned(self.document, &self.directory, stored))
            .count();
        let deleted = self.pruned.len();
        if exceeds_threshold(deleted as u64, owned as u64) || (deleted > 1 && deleted == owned) {
            mass_removals.push(format!(
                "{deleted} of the file's {owned} objects would be deleted"
            ));
        }
        let members_of_deleted: usize = self.pruned.iter().map(|(_, group)| group.members).sum();
        let removed: usize = self
            .objects
            .iter()
            .map(|step| step.members.remove.len())
            .sum();
        let lost = removed + members_of_deleted;
        let all = self.compared_members + members_of_deleted;
        if exceeds_threshold(lost as u64, all as u64) {
            mass_removals.push(format!("{lost} of {all} memberships would be removed"));
        }
        mass_removals
    }

    /// The usernames of the admins after these steps and deletions. Without any, the current ones.
    async fn admins_after(
        &self,
        steps: &[Step],
        pruned: &[(Kind, Difference)],
        client: &Client,
    ) -> Result<BTreeSet<String>> {
        let is_deleted = |kind, name: &str| {
            pruned.iter().any(|(pruned_kind, deletion)| {
                *pruned_kind == kind && name_key(&deletion.name) == name_key(name)
            })
        };
        let stored_groups = self
            .directory
            .objects
            .keys()
            .filter(|(kind, _)| *kind == Kind::Group);
        let planned_groups = steps
            .iter()
            .map(|step| &step.spec.object)
            .filter(|object| object.kind == Kind::Group);
        // Start at the groups with the admin role (`Role::Operator`), and walk down through their
        // nested groups. Only memberships without an expiry count.
        let mut pending: Vec<_> = stored_groups
            .map(|(_, name)| name.clone())
            .chain(planned_groups.map(|group| name_key(&group.name)))
            .collect();
        pending.retain(|name| {
            self.will_have_value(steps, Kind::Group, name, ROLE, Role::Operator.as_str())
        });
        let mut seen = BTreeSet::new();
        let mut admins = BTreeSet::new();
        while let Some(group) = pending.pop() {
            if is_deleted(Kind::Group, &group) || !seen.insert(group.clone()) {
                continue;
            }
            let current = CurrentMembers::by_name(client, &self.directory, &group).await?;
            let mut accounts: BTreeSet<_> = permanent_members(&current.users)
                .chain(permanent_members(&current.services))
                .cloned()
                .collect();
            let mut groups: BTreeSet<_> = permanent_members(&current.groups).cloned().collect();
            // Apply the planned additions and removals to the current members.
            if let Some(step) = find_step(steps, Kind::Group, &group) {
                for member in &step.members.remove {
                    match member {
                        MemberName::Account(_) => accounts.remove(&members::name(member)),
                        MemberName::Group(_) => groups.remove(&members::name(member)),
                    };
                }
                for member in &step.members.add {
                    match member {
                        MemberName::Account(_) => accounts.insert(members::name(member)),
                        MemberName::Group(_) => groups.insert(members::name(member)),
                    };
                }
            }
            admins.append(&mut accounts);
            pending.extend(groups);
        }
        admins.retain(|name| {
            !is_deleted(Kind::Service, name)
                && !self.will_have_value(steps, Kind::Service, name, DISABLED, "true")
        });
        Ok(admins)
    }

    /// Whether an object has a value after these steps.
    fn will_have_value(
        &self,
        steps: &[Step],
        kind: Kind,
        name: &str,
        attribute: AttributeNumber,
        value: &str,
    ) -> bool {
        let stored: Option<&StoredObject> = self.directory.get(kind, name);
        let step = find_step(steps, kind, name);
        let edits = step.map(|step| step.spec.object.edits(&self.schema, stored));
        let edited = self.directory.names.by_number(attribute);
        let edit = edits.iter().flatten().find(|edit| edit.attribute == edited);
        let values = match (edit, stored) {
            (Some(edit), _) => &edit.values,
            (None, Some(stored)) => self.directory.values(stored, attribute),
            (None, None) => &[],
        };
        values.iter().any(|text| text == value)
    }

    /// Whether one of these admins is not disabled. Only users are looked up, because
    /// `admins_after` has already dropped the disabled services.
    async fn has_enabled(&self, names: &BTreeSet<String>, client: &Client) -> Result<bool> {
        for name in names {
            if self.directory.get(Kind::Service, name).is_some()
                || find_step(&self.objects, Kind::Service, name).is_some()
            {
                return Ok(true);
            }
            let user = client
                .get_account(&AccountName::Login(name.clone()), Read::Linearizable)
                .await?;
            if !self.directory.names.is_set(&user.attributes, DISABLED) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

fn find_step<'a>(steps: &'a [Step], kind: Kind, name: &str) -> Option<&'a Step> {
    let name = name_key(name);
    steps
        .iter()
        .find(|step| step.spec.object.kind == kind && name_key(&step.spec.object.name) == name)
}
