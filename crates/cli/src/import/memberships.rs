//! Memberships that the accounts of an import name: by the column `groups`, or by the number of their primary group.

use std::{
    collections::{BTreeMap, HashMap},
    pin::pin,
};

use futures_util::StreamExt as _;
use quorid_api::{Client, Read};
use quorid_server::frontend::files::{
    account::{POSIX_NUMBER_NAME, left_out},
    entries::{IgnoredLdifItemCounts, LdifGroup, PrimaryGroupMembership},
    groups::ParsedGroup,
};

use super::{FileLineAndOffset, groups::GroupImporter, report::ImportProgressReporter};
use crate::errors::CommandFailure;

/// Groups with the imported accounts that are to be their members, by the group's name in lower case.
#[derive(Default)]
pub(super) struct ImportedMemberships(BTreeMap<String, LdifGroup>);

impl ImportedMemberships {
    pub(super) fn add(
        &mut self,
        position: FileLineAndOffset,
        login_name: &str,
        groups: Vec<String>,
    ) {
        for group_name in groups {
            let group = self
                .0
                .entry(group_name.to_ascii_lowercase())
                .or_insert_with(|| LdifGroup {
                    position,
                    line: ParsedGroup {
                        group_name,
                        ..ParsedGroup::default()
                    },
                    members: Vec::new(),
                });
            group.line.members.push(login_name.to_owned());
        }
    }

    /// Adds memberships of the directory's groups with the given numbers. Counts those whose group is missing.
    pub(super) async fn add_primary_groups(
        &mut self,
        client: &Client,
        memberships: Vec<PrimaryGroupMembership>,
        passed_over: &mut IgnoredLdifItemCounts,
    ) -> Result<(), CommandFailure> {
        if memberships.is_empty() {
            return Ok(());
        }
        let mut names = HashMap::new();
        let mut groups = pin!(client.groups(Read::Linearizable));
        while let Some(group) = groups.next().await {
            let group = group?;
            let numbers = group
                .attributes
                .into_iter()
                .filter(|it| it.name == POSIX_NUMBER_NAME);
            names.extend(
                numbers
                    .flat_map(|it| it.values)
                    .map(|it| (it, group.group_name.clone())),
            );
        }
        for membership in memberships {
            match names.get(&membership.number) {
                Some(name) => self.add(
                    membership.position,
                    &membership.login_name,
                    vec![name.clone()],
                ),
                None => passed_over.value("gidnumber of accounts whose group is missing"),
            }
        }
        Ok(())
    }

    /// Adds the members, and creates the groups that are missing.
    pub(super) async fn import(
        self,
        importer: &GroupImporter<'_>,
        report: &mut ImportProgressReporter,
    ) -> Result<(), CommandFailure> {
        let mut groups = Vec::new();
        for group in self.0.into_values() {
            let ParsedGroup {
                group_name,
                members,
                ..
            } = &group.line;
            // `staff, sales` may be one group or two, so no such group is created.
            if group_name.contains(',') && matches!(importer.find(&group.line).await, Ok(None)) {
                let why =
                    "there is no such group; separate several by semicolons, or create it first";
                for login_name in members {
                    report.left_out(
                        group.position,
                        login_name,
                        left_out("groups", group_name, why),
                    )?;
                }
                continue;
            }
            groups.push(group);
        }
        if !groups.is_empty() {
            report.begin_groups();
        }
        importer.import(groups, report).await
    }
}
