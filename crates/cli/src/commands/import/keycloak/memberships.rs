//! Syncs each group's migrated users with the export. Other members are left unchanged.

use std::{
    collections::{BTreeMap, BTreeSet},
    pin::pin,
};

use futures_util::TryStreamExt as _;
use quorid_api::{AccountName, Client, GroupName, MemberChanges, MemberName, Read};
use quorid_plans::{
    document::migration::Migration,
    import::{
        report::{Effect, GROUP, ImportResult, NO_LINE, Report as _},
        sync::{RealmPlan, Standing},
    },
    members::change_members,
};
use uuid::Uuid;

use super::Report;
use crate::shared::errors::CommandResult;

/// Batch size: this many users are added to all their groups before the next batch starts. A batch
/// fits in a server's cache, whereas processing a large realm group by group would touch most pages
/// of the state each time.
const WINDOW_USERS: usize = 20_000;

/// Membership changes, keyed by group index.
#[derive(Default)]
pub(super) struct Memberships {
    /// The plan's rows of the users who join, in ascending order.
    joining: BTreeMap<usize, Vec<usize>>,
    /// Number of members removed from each group.
    left: BTreeMap<usize, usize>,
    /// The MFA group, and the users to remove from it once their MFA methods have been imported.
    pending_mfa_removals: Option<(String, Vec<Uuid>)>,
}

impl Memberships {
    /// Records the groups of the user in `row` of the plan.
    pub(super) fn add(&mut self, row: usize, groups: &[usize]) {
        for group in groups {
            self.joining.entry(*group).or_default().push(row);
        }
    }

    /// Removes the users from the groups that they no longer have. Only the missing memberships
    /// then remain to be added.
    pub(super) async fn leave(
        &mut self,
        migration: &Migration<'_>,
        plan: &RealmPlan,
        factor_group: usize,
        client: &Client,
    ) -> CommandResult {
        for (id, index) in migration.stored_groups() {
            let missing_rows = index.and_then(|index| self.joining.remove(&index));
            let mut missing_rows: BTreeSet<_> =
                missing_rows.unwrap_or_default().into_iter().collect();
            let mut leaving = Vec::new();
            let mut members = pin!(client.members(GroupName::meant_by(id), Read::Linearizable));
            while let Some(member) = members.try_next().await? {
                let Ok(member) = member.id.parse() else {
                    continue;
                };
                let leaves = match plan.standing(member) {
                    Standing::Exported(row) => !missing_rows.remove(&row),
                    Standing::Missing => index.is_none(),
                    Standing::Unrelated => false,
                };
                if leaves {
                    leaving.push(member);
                }
            }
            if let Some(index) = index {
                let rows = missing_rows.into_iter().collect();
                self.joining.insert(index, rows);
                self.left.insert(index, leaving.len());
            }
            if index == Some(factor_group) {
                self.pending_mfa_removals = Some((id.to_owned(), leaving));
            } else {
                remove(id, leaving, client).await?;
            }
        }
        Ok(())
    }

    /// Adds the members, and reports all changes.
    pub(super) async fn join(
        mut self,
        migration: &Migration<'_>,
        plan: &RealmPlan,
        client: &Client,
        report: &mut Report,
    ) -> CommandResult {
        let targets = migration.targets().groups;
        self.joining.retain(|index, rows| {
            rows.retain(|row| plan.account(*row).is_some());
            targets[*index].is_some() && !rows.is_empty()
        });
        let windows = self.joining.values().flatten();
        let windows = if client.is_dry_run() {
            BTreeSet::new()
        } else {
            windows.map(|row| row / WINDOW_USERS).collect()
        };
        for window in windows {
            for (index, rows) in &self.joining {
                let [from, to] = [window, window + 1]
                    .map(|bound| rows.partition_point(|row| row / WINDOW_USERS < bound));
                let accounts = rows[from..to].iter().filter_map(|row| plan.account(*row));
                let member = |account: String| MemberName::Account(AccountName::meant_by(&account));
                let members = MemberChanges {
                    add: accounts.map(member).collect(),
                    remove: Vec::new(),
                };
                let group = targets[*index].as_deref().unwrap_or_default();
                let changed = change_members(client, group, members).await;
                match changed.map_err(quorid_plans::Error::from) {
                    Err(error) if error.concerns_one_object() => {
                        let name = format!("{GROUP}{}", migration.group_name(*index));
                        let message = format!("members were left out: {error}");
                        report.left_out(NO_LINE, &name, message)?;
                    }
                    changed => changed?,
                }
            }
        }
        if let Some((group, mut users)) = self.pending_mfa_removals {
            // A user whose update has failed may still have no MFA method.
            users.retain(|id| !matches!(plan.standing(*id), Standing::Exported(row) if plan.is_rejected(row)));
            remove(&group, users, client).await?;
        }
        for index in 0..targets.len() {
            let joined = self.joining.get(&index).map_or(0, Vec::len);
            let left = self.left.get(&index).copied().unwrap_or_default();
            if joined + left > 0 {
                let name = format!("{GROUP}{}", migration.group_name(index));
                let fields = vec![format!("{joined} join, {left} leave")];
                report.record(NO_LINE, ImportResult::new(Effect::Updated, name, fields))?;
            }
        }
        Ok(())
    }
}

async fn remove(group: &str, users: Vec<Uuid>, client: &Client) -> CommandResult {
    let users = users.into_iter().map(AccountName::Id);
    let members = MemberChanges {
        add: Vec::new(),
        remove: users.map(MemberName::Account).collect(),
    };
    if !client.is_dry_run() {
        change_members(client, group, members).await?;
    }
    Ok(())
}
