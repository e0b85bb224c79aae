//! Syncs each group's migrated users with the export. Other members are left unchanged.
//!
//! A user is identified by their *row*, which is their index in the `RealmPlan`, and a group by its
//! index among the realm's groups. The methods are called in the order `add`, `leave`, `join`.

use std::{
    collections::{BTreeMap, BTreeSet},
    pin::pin,
};

use futures_util::TryStreamExt as _;
use quorid_api::{
    AccountName, Client, GroupName, MemberChanges, MemberName, Read, proto::MemberRun,
};
use uuid::Uuid;

use crate::{
    Error, Result,
    document::migration::Migration,
    groups::members::change_members,
    import::{
        report::{Effect, GROUP, ImportResult, NO_LINE, Recorder, Report},
        sync::{RealmPlan, Standing},
    },
};

/// Batch size: this many users are added to all their groups before the next batch starts. A batch
/// fits in a server's cache, whereas processing a large realm group by group would touch most pages
/// of the state each time.
const BATCH_USERS: usize = 20_000;

/// Membership changes, keyed by group index.
#[derive(Default)]
pub(super) struct Memberships {
    /// For each group, the rows of the users who join it, in ascending order. Until `leave` has
    /// run, this includes the users who are members already.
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
        mfa_group_index: usize,
        client: &Client,
    ) -> Result {
        let groups = migration
            .stored_groups()
            .map(|(id, _)| GroupName::meant_by(id))
            .collect();
        let mut members = pin!(client.memberships(groups, Read::Linearizable));
        // `index` is `None` for a group that was migrated earlier and is no longer in the realm.
        for (id, index) in migration.stored_groups() {
            let rows_to_add = index.and_then(|index| self.joining.remove(&index));
            let mut rows_to_add: BTreeSet<_> =
                rows_to_add.unwrap_or_default().into_iter().collect();
            let mut leaving = Vec::new();
            let runs = members.try_next().await?;
            let runs = runs.expect("each group has an item");
            for member in runs.iter().flat_map(MemberRun::members) {
                let leaves = match plan.standing(member) {
                    // An exported user stays if the export lists this membership, which then need
                    // not be added.
                    Standing::Exported(row) => !rows_to_add.remove(&row),
                    // A user who is no longer exported leaves only the groups that are gone too.
                    Standing::Missing => index.is_none(),
                    Standing::Unrelated => false,
                };
                if leaves {
                    leaving.push(member);
                }
            }
            if let Some(index) = index {
                let rows = rows_to_add.into_iter().collect();
                self.joining.insert(index, rows);
                self.left.insert(index, leaving.len());
            }
            // Users stay in the MFA group until `join`, after their MFA methods are imported.
            // Otherwise they could log in with only a password in between.
            if index == Some(mfa_group_index) {
                self.pending_mfa_removals = Some((id.to_owned(), leaving));
            } else {
                remove(id, leaving, client).await?;
            }
        }
        Ok(())
    }

    /// Adds the members, and reports all changes.
    pub(super) async fn join<R: Report>(
        mut self,
        migration: &Migration<'_>,
        plan: &RealmPlan,
        client: &Client,
        report: &mut Recorder<R>,
    ) -> Result<(), R::Error> {
        let targets = migration.targets().groups;
        // Drop the users who got no account, and the groups that were skipped.
        self.joining.retain(|index, rows| {
            rows.retain(|row| plan.account(*row).is_some());
            targets[*index].is_some() && !rows.is_empty()
        });
        let batches = if client.is_dry_run() {
            BTreeSet::new()
        } else {
            let all_rows = self.joining.values().flatten();
            all_rows.map(|row| row / BATCH_USERS).collect()
        };
        for batch in batches {
            for (index, rows) in &self.joining {
                // `rows` is sorted, so the rows of this batch are one slice of it.
                let [from, to] = [batch, batch + 1]
                    .map(|bound| rows.partition_point(|row| row / BATCH_USERS < bound));
                let accounts = rows[from..to].iter().filter_map(|row| plan.account(*row));
                let member = |account: String| MemberName::Account(AccountName::meant_by(&account));
                let members = MemberChanges {
                    add: accounts.map(member).collect(),
                    remove: Vec::new(),
                };
                let group = targets[*index].as_deref().unwrap_or_default();
                let changed = change_members(client, group, members).await;
                match changed.map_err(Error::from) {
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
            let rows = self.joining.remove(&index).unwrap_or_default();
            let joined = rows.len();
            let left = self.left.get(&index).copied().unwrap_or_default();
            if joined + left > 0 {
                let name = format!("{GROUP}{}", migration.group_name(index));
                let fields = vec!["members".to_owned()];
                let mut result = ImportResult::new(Effect::Updated, name, fields);
                result.member_summary = Some(format!("{joined} join, {left} leave"));
                for row in rows {
                    result.add_member(plan.username(row));
                }
                report.record(NO_LINE, result)?;
            }
        }
        Ok(())
    }
}

async fn remove(group: &str, users: Vec<Uuid>, client: &Client) -> Result {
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
