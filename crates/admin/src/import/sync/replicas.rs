//! Prevents a lagging replica of an LDAP source from restoring access that another has revoked.
//! A replica is one of the source's LDAP servers here, not a Raft member.
//!
//! A user who loses access gets a *marker* in `source_revocations` with the time and the replica.
//! So does a group that loses a nested group. A marked object gains nothing from another replica
//! until both agree on its entry, or an admin approves. Losses and other users are never delayed.
//!
//! A marker expires once it is a week older than the last successful sync. A sync that holds
//! something back fails, so no marker expires while it is needed.
//!
//! A *row* is a user of the source, and `object` is the attributes of an account or a group.

use std::{
    collections::HashSet,
    time::{Duration, UNIX_EPOCH},
};

use quorid_api::{Attribute, AttributeEdit};
use quorid_directory::{HOLDS, SOURCE_REVOCATIONS, Time};
use quorid_runtime::seams::{Clock as _, SystemClock};

use super::{
    Planner,
    members::{Joiner, Members},
    plan::{Lockout, Rules},
    status::Expiry,
    withdrawals::{Withdrawals, grants_access, lost_values},
};
use crate::model::names::values;

/// Time within which every replica is expected to learn of a change.
const LAG_MAX: Duration = Duration::from_secs(7 * 24 * 3600);
/// Maximum number of markers of one object.
const MARKERS_MAX: usize = 16;

/// The replica that a sync has read.
pub(crate) struct Replica {
    /// Its host name, or else its URL.
    pub(crate) name: String,
    /// End of the source's last successful sync.
    pub(crate) last_success: Time,
    /// The doubts that are resolved, because the other replica has the same entry as this one.
    pub(crate) settled: HashSet<Doubt>,
}

/// An LDAP entry that would gain access, although another replica has revoked some. The gain waits
/// until that replica agrees on the entry.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Doubt {
    /// The other replica.
    pub(crate) replica: String,
    /// The immutable ID of the entry.
    pub(crate) entry: String,
}

/// A user or group that would gain access, and has the marker of another replica.
pub(super) struct Regain {
    target: Target,
    /// The username, or `group` and the name.
    pub(super) name: String,
    /// One for each of those replicas that has not agreed yet. Empty if the gain is confirmed.
    pub(super) doubts: Vec<Doubt>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Target {
    /// The user in this row of the plan.
    Row(usize),
    /// The group with this index in the planner's `groups.list`.
    Group(usize),
}

impl Replica {
    /// The markers of other replicas that have not expired, each with the name of its replica. A
    /// marker has the form `TIME REPLICA`.
    fn other_markers<'a>(
        &self,
        markers: &'a [String],
    ) -> impl Iterator<Item = (&'a String, &'a str)> {
        let last_success = UNIX_EPOCH + Duration::from_millis(self.last_success.0);
        markers.iter().filter_map(move |marker| {
            let (time, replica) = marker.split_once(' ')?;
            let is_recent = humantime::parse_rfc3339(time).ok()? + LAG_MAX > last_success;
            (is_recent && replica != self.name).then_some((marker, replica))
        })
    }
}

impl Planner {
    /// The values of `source_revocations`.
    fn markers<'a>(&self, object: &'a [Attribute]) -> &'a [String] {
        values(object, &self.writer.schema.name(SOURCE_REVOCATIONS).name)
    }

    /// The users and groups that would gain access, and have a marker of another replica.
    pub(super) fn regains(&self, rules: &Rules, members: &Members) -> Vec<Regain> {
        let Some(replica) = &self.replica else {
            return Vec::new();
        };
        // Returns `None` if the object has no marker of another replica.
        let regain = |target, name: String, object: &[Attribute], entry: &str| {
            let others = replica.other_markers(self.markers(object));
            let mut doubts: Vec<_> = others
                .map(|(_, other)| Doubt {
                    replica: other.to_owned(),
                    entry: entry.to_owned(),
                })
                .collect();
            let is_marked = !doubts.is_empty();
            doubts.retain(|doubt| !replica.settled.contains(doubt));
            is_marked.then_some(Regain {
                target,
                name,
                doubts,
            })
        };
        let mut regains = Vec::new();
        // A group gains access if it gets a nested group.
        for change in &members.changes {
            let has_new_group = change.joiners.iter().any(is_nested_group);
            let group = &self.groups.list[change.group];
            if has_new_group && let (Some(stored), Some(entry)) = (&group.stored, &group.entry) {
                let name = format!("group {}", group.name);
                let target = Target::Group(change.group);
                regains.extend(regain(target, name, &stored.attributes, &entry.key));
            }
        }
        // A user gains access by joining a group, or through their attributes.
        let mut joining_rows = HashSet::new();
        for joiner in members.changes.iter().flat_map(|change| &change.joiners) {
            if let Joiner::Row(row) = joiner {
                joining_rows.insert(*row);
            }
        }
        for (row_index, row) in self.rows.iter().enumerate() {
            let Some(index) = row.account else { continue };
            if joining_rows.contains(&row_index) || self.gains_by_values(row_index, rules) {
                let account = self.snapshot.account(index);
                let key = self.writer.key(&account.attributes).unwrap_or_default();
                // The stored key has the form `SOURCE:ID`.
                let (_, id) = key.split_once(':').unwrap_or_default();
                let target = Target::Row(row_index);
                regains.extend(regain(target, account.login_name, &account.attributes, id));
            }
        }
        regains
    }

    /// Whether the row's attributes give its user new access, directly or through a dynamic group.
    fn gains_by_values(&self, row: usize, rules: &Rules) -> bool {
        let (Some(index), Some(record)) = (self.rows[row].account, self.rows[row].record()) else {
            return false;
        };
        let (account, after) = self.before_and_after(index, record);
        let is_enabled = self.gains.get(&row).is_some_and(|gain| gain.is_enabled);
        // The groups that the reverse change would leave are those that this change joins.
        let groups_joined = || rules.groups_left(&self.writer.schema, &after, &account.attributes);
        is_enabled
            || !groups_joined().is_empty()
            || self.grants_more_access(&after, &account.attributes)
    }

    /// Whether `attributes` grant access that `baseline` does not, ignoring groups.
    fn grants_more_access(&self, attributes: &[Attribute], baseline: &[Attribute]) -> bool {
        // The values that only `attributes` has.
        let extra_values = lost_values(&self.writer.schema, attributes, baseline);
        let holds = self.writer.schema.name(HOLDS).name;
        // A hold is the mark by which this source keeps a user disabled.
        let has_hold = |object| values(object, &holds).contains(&self.writer.origin);
        let expires_later = Expiry::from_attributes(attributes) > Expiry::from_attributes(baseline);
        let lifts_hold = !has_hold(attributes) && has_hold(baseline);
        expires_later
            || lifts_hold
            || extra_values.iter().any(|(attribute, _)| {
                grants_access(attribute) && self.writer.is_optional(&attribute.name)
            })
    }

    /// Takes a gain out of the plan. `regain` must have at least one doubt. A user's record still
    /// revokes access, and a group still gets its new users.
    pub(super) fn hold_back(&mut self, regain: &Regain, members: &mut Members) {
        let why = format!(
            "its new access waits, because {} has revoked access and this replica may lag behind",
            regain.doubts[0].replica
        );
        match regain.target {
            Target::Row(row) => self.rows[row].restrict(why),
            Target::Group(group) => {
                for change in &mut members.changes {
                    if change.group == group {
                        change.joiners.retain(|joiner| !is_nested_group(joiner));
                    }
                }
                self.groups.list[group].reject(why);
            }
        }
    }

    /// Plans this replica's marker for each user and group that loses access, in addition to the
    /// markers of other replicas.
    ///
    /// `allowed` has the gains that an admin has approved or the other replicas have confirmed. For
    /// these, the marker replaces those of the other replicas, whose revocations are now outdated.
    ///
    /// `accounts_to_mark` starts with the snapshot indexes of the users who leave a dynamic group.
    pub(super) fn add_markers(
        &self,
        allowed: &[Regain],
        mut accounts_to_mark: HashSet<usize>,
        lockouts: &mut [Lockout],
        members: &mut Members,
        withdrawals: &mut Withdrawals,
    ) {
        let Some(replica) = &self.replica else {
            return;
        };
        // The cluster's feature level does not have `source_revocations` yet.
        if !self.writer.supports_bookkeeping {
            return;
        }
        let allowed: HashSet<_> = allowed.iter().map(|regain| regain.target).collect();
        let own_marker = format!("{} {}", SystemClock.now(), replica.name);
        let marker_edit = |object: &[Attribute], is_allowed: bool| {
            let mut markers = Vec::new();
            if !is_allowed {
                let others = replica.other_markers(self.markers(object));
                markers.extend(others.map(|(marker, _)| marker.clone()));
                markers.truncate(MARKERS_MAX - 1);
            }
            markers.push(own_marker.clone());
            let name = self.writer.schema.name(SOURCE_REVOCATIONS).name;
            AttributeEdit::replace(&name, markers)
        };
        // Mark the groups that lose a nested group, and collect the users who leave a group.
        for change in &mut members.changes {
            let is_allowed = allowed.contains(&Target::Group(change.group));
            let loses_nested_group = change.leavers.iter().any(|leaver| leaver.account.is_none());
            if let Some(stored) = &self.groups.list[change.group].stored
                && (is_allowed || loses_nested_group)
            {
                change.marker_edit = Some(marker_edit(&stored.attributes, is_allowed));
            }
            accounts_to_mark.extend(change.leavers.iter().filter_map(|leaver| leaver.account));
        }
        // Collect the users who lose attribute values, and those whose gains are allowed.
        for (row_index, row) in self.rows.iter().enumerate() {
            let Some(index) = row.account else { continue };
            let loses_values = row.record().is_some_and(|record| {
                let (account, after) = self.before_and_after(index, record);
                // The user loses access if the old attributes grant more than the new ones.
                self.grants_more_access(&account.attributes, &after)
            });
            if loses_values || withdrawals.has(index) || allowed.contains(&Target::Row(row_index)) {
                accounts_to_mark.insert(index);
            }
        }
        let account_edit = |index: usize| {
            let is_allowed =
                self.row_of[index].is_some_and(|row| allowed.contains(&Target::Row(row)));
            marker_edit(&self.snapshot.account(index).attributes, is_allowed)
        };
        // A user who is locked out gets the marker in the same request. The others get it with the
        // withdrawals, which are sent before any record is written.
        for lockout in lockouts {
            let index = self.snapshot.by_id[&lockout.id];
            accounts_to_mark.remove(&index);
            lockout.marker_edit = Some(account_edit(index));
        }
        for index in accounts_to_mark {
            withdrawals.add(self, index, account_edit(index));
        }
    }
}

fn is_nested_group(joiner: &Joiner) -> bool {
    matches!(joiner, Joiner::Group(_))
}
