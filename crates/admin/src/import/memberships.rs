//! Memberships that imported accounts specify, in the `groups` column or as a primary group number.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    pin::pin,
};

use futures_util::StreamExt as _;
use quorid_api::{Client, Read};
use quorid_formats::{
    FilePosition,
    account::{POSIX_NUMBER_NAME, left_out},
    entries::{IgnoredLdifItemCounts, LdifGroup, PrimaryGroupMembership},
    groups::ParsedGroup,
};

use super::{
    Import,
    report::{Recorder, Report},
};
use crate::{Result, model::names::values};

/// Memberships that are added when all accounts exist.
#[derive(Default)]
pub(super) struct Memberships {
    /// Groups with their new members, by the group's name in lower case. The group import takes
    /// an [`LdifGroup`] for every format; only its `position` and `line` are used here.
    groups: BTreeMap<String, LdifGroup>,
    /// Positions of the rejected lines. Their usernames may belong to other users, so they get no
    /// primary group.
    pub(super) rejected: HashSet<FilePosition>,
}

impl Memberships {
    pub(super) fn add(&mut self, position: FilePosition, username: &str, groups: Vec<String>) {
        for group_name in groups {
            let group = self
                .groups
                .entry(group_name.to_ascii_lowercase())
                .or_insert_with(|| LdifGroup {
                    key: String::new(),
                    sam_name: String::new(),
                    position,
                    line: ParsedGroup {
                        group_name,
                        ..ParsedGroup::default()
                    },
                    members: Vec::new(),
                });
            group.line.members.push(username.to_owned());
        }
    }

    /// Adds each account to the stored group whose POSIX number is the account's `gidNumber`.
    /// Counts the accounts without such a group in `ignored`.
    pub(super) async fn add_primary_groups(
        &mut self,
        client: &Client,
        mut memberships: Vec<PrimaryGroupMembership>,
        ignored: &mut IgnoredLdifItemCounts,
    ) -> Result {
        let rejected: HashSet<_> = self.rejected.iter().map(|position| position.line).collect();
        memberships.retain(|membership| !rejected.contains(&membership.position.line));
        if memberships.is_empty() {
            return Ok(());
        }
        let mut names_by_number = HashMap::new();
        let mut groups = pin!(client.groups(Read::Linearizable));
        while let Some(group) = groups.next().await {
            let group = group?;
            for number in values(&group.attributes, POSIX_NUMBER_NAME) {
                names_by_number.insert(number.clone(), group.group_name.clone());
            }
        }
        for membership in memberships {
            match names_by_number.get(&membership.number) {
                Some(name) => self.add(
                    membership.position,
                    &membership.login_name,
                    vec![name.clone()],
                ),
                None => ignored.count_value("gidnumber of accounts whose group is missing"),
            }
        }
        Ok(())
    }

    /// Adds the members, and creates the groups that are missing.
    pub(super) async fn import<R: Report>(
        self,
        import: &Import,
        report: &mut Recorder<R>,
    ) -> Result<(), R::Error> {
        let mut groups = Vec::new();
        for group in self.groups.into_values() {
            let name = &group.line.group_name;
            // `staff, sales` may be one group or two, so no such group is created.
            if name.contains(',') && matches!(import.stored_group(&group.line).await, Ok(None)) {
                let why = "there is no such group; separate multiple groups with semicolons, or create it first";
                for username in &group.line.members {
                    report.left_out(group.position, username, left_out("groups", name, why))?;
                }
                continue;
            }
            groups.push(group);
        }
        if !groups.is_empty() {
            report.begin_groups();
        }
        import.run_groups(groups, report).await
    }
}
