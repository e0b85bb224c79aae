//! Determines from the complete set of records who loses access, and applies the deletion
//! threshold.
//!
//! The *deletion threshold* limits how many users may lose access without approval. A *termination*
//! is a record that itself locks its user out; a *missing* user has no record. An account is
//! *claimed* if an earlier run has tied it to the source. A *dynamic group* gets its members from a
//! rule.
//!
//! A *row* is a record after matching. Accounts are identified by their index in the *snapshot*,
//! which is the directory before the run. The source is a file in `Mode::Sync`, an LDAP server that
//! is being replaced in `Mode::Migration`, an LDAP server that is synced on a schedule in
//! `Mode::Live`, and a Keycloak export in `Mode::Realm`.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use quorid_api::{Account, Attribute, AttributeEdit};
use quorid_directory::{LoginBlock, MemberRule, Schema};
use quorid_formats::{FilePosition, account::ParsedAccount, entries::stored_username};
use uuid::Uuid;

use super::{
    Doubt, Mode, Planner, Writer,
    groups::Groups,
    members::Members,
    planner::{Action, Row},
    privileges::PrivilegedRules,
    replicas::Regain,
    returning::ReturningUser,
    snapshot::Snapshot,
    status::{self, Status},
    withdrawals::Withdrawals,
};
use crate::{
    Error, Result,
    groups::rule,
    import::{
        Import,
        difference::is_reference,
        report::{Gain, Loss},
    },
};

/// The names of the dynamic groups that each account leaves, by its index in the snapshot.
pub(super) type GroupsLeft = BTreeMap<usize, BTreeSet<String>>;

/// The difference between a source and the directory.
pub struct Plan {
    pub(super) writer: Writer,
    pub(super) rows: Vec<Row>,
    /// The users who lose something, by their current usernames.
    pub(super) losses: BTreeMap<String, Loss>,
    pub(super) lockouts: Vec<Lockout>,
    /// Users who are enabled or adopted, by row.
    pub(super) gains: BTreeMap<usize, Gain>,
    /// Why a user keeps less access than the record grants, by row.
    pub(super) warnings: BTreeSet<(usize, String)>,
    pub(super) returning: Vec<ReturningUser>,
    /// The value of `--approve`: how many users may lose access or regain a role.
    pub(super) approved: usize,
    pub(super) groups: Groups,
    pub(super) members: Members,
    /// Values that are removed from accounts before any record is written.
    pub(super) withdrawals: Withdrawals,
    pub(super) dynamic_losses: Vec<DynamicLoss>,
    /// The gains that wait until another LDAP replica confirms them (see `replicas`).
    pub(super) waiting: Vec<Regain>,
    /// The smallest value of `--approve` that releases the waiting gains: the number of users who
    /// lose access, plus the number of gains that another replica has not confirmed.
    pub(super) approval: usize,
    /// False if a bad row keeps the missing users enabled.
    pub(super) is_complete: bool,
    /// Whether the users without a record are deleted.
    pub(super) deletes_missing: bool,
    pub(super) privileged_rules: PrivilegedRules,
    /// Why the plan needs approval. Only the terminations in `lockouts` are then applied.
    pub(super) threshold_error: Option<Error>,
    /// The current usernames of the accounts that a migration has records for.
    pub(super) listed_names: HashSet<String>,
}

impl Plan {
    /// Whether the plan exceeds the deletion threshold, so that only terminations are applied.
    pub(crate) fn needs_approval(&self) -> bool {
        self.threshold_error.is_some()
    }

    /// The entries whose gains wait until another replica agrees, and for nothing else.
    pub(crate) fn doubts(&self) -> Vec<Doubt> {
        if self.needs_approval() {
            return Vec::new();
        }
        let doubts = self.waiting.iter().flat_map(|regain| &regain.doubts);
        doubts.cloned().collect()
    }
}

/// The dynamic groups that a user leaves only if their row is written.
pub(super) struct DynamicLoss {
    pub(super) row: usize,
    /// The username before the run.
    pub(super) name: String,
    pub(super) groups: BTreeSet<String>,
}

/// The rules of the dynamic groups, each with the name of its group.
#[derive(Default)]
pub(super) struct Rules(pub(super) Vec<(String, MemberRule)>);

impl Rules {
    /// The dynamic groups that a user leaves if their attributes change from `from` to `to`.
    pub(super) fn groups_left(
        &self,
        schema: &Schema,
        from: &[Attribute],
        to: &[Attribute],
    ) -> BTreeSet<String> {
        let from = rule::numbered(schema, from);
        let to = rule::numbered(schema, to);
        let rules = self
            .0
            .iter()
            .filter(|(_, rule)| rule.matches(&from) && !rule.matches(&to));
        rules.map(|(group, _)| group.clone()).collect()
    }
}

/// How to interpret an account that has no row.
pub(super) enum Absence {
    /// The user has left, except for the accounts with these indexes, which an invalid row names.
    Departure(HashSet<usize>),
    /// No conclusion is possible, because an invalid row could belong to anyone.
    Unknown,
}

/// A user to lock out. This is sent separately from the user's record, which the server may reject.
pub(super) struct Lockout {
    pub(super) id: Uuid,
    pub(super) name: String,
    /// Position of the user's record, if there is one.
    pub(super) position: Option<FilePosition>,
    pub(super) status: Status,
    /// The edit that records which replica reported the lockout (see `replicas`).
    pub(super) marker_edit: Option<AttributeEdit>,
    /// Whether the source adopts the account in the same request.
    pub(super) adopts: bool,
    /// False if the user is already disabled, and only gets the source's hold too.
    is_loss: bool,
    /// Whether the lockout waits with the rest of a plan that needs approval.
    pub(super) needs_approval: bool,
}

impl Planner {
    /// Completes the plan after the last record. Up to `approved` users may lose access regardless
    /// of the deletion threshold, or regain a role.
    pub async fn finish(self, import: &Import, approved: usize) -> Result<Plan> {
        let withdrawals = Withdrawals::default();
        let (plan, _) = self
            .finish_with_snapshot(import, approved, withdrawals)
            .await?;
        Ok(plan)
    }

    /// Like [`finish`](Self::finish), and also returns the accounts that the rows refer to.
    pub(super) async fn finish_with_snapshot(
        mut self,
        import: &Import,
        approved: usize,
        mut withdrawals: Withdrawals,
    ) -> Result<(Plan, Snapshot)> {
        let client = &import.client;
        // Settle the records first, because the dynamic groups depend on their final values.
        self.check_replaced_keys()?;
        let absence = self.absence();
        self.match_other_members();
        let swaps = self.resolve_conflicts(&absence, &mut withdrawals);
        self.withdraw_unrecorded(client, &mut withdrawals).await?;
        // Find who joins and leaves groups, and who is locked out.
        let rules = self.rules()?;
        let mut dynamic_losses = self.compare_rules(&rules);
        self.add_named_groups();
        let mut members = Members::compare(&mut self, client, &absence, &dynamic_losses).await?;
        // The last row of a file may be cut off in its list of groups.
        self.restrict_truncated_groups(&members);
        let mut lockouts = self.lockouts(&absence);

        // A lagging LDAP replica may offer access that another replica has revoked. Such a gain has
        // `doubts` until that replica confirms it. It waits meanwhile, unless `approved` covers all
        // losses and all unconfirmed gains.
        let regains = self.regains(&rules, &members);
        let doubtful = regains.iter().filter(|regain| !regain.doubts.is_empty());
        let loss_count = self.losses(&lockouts, &members, &dynamic_losses).len();
        let approval_needed = loss_count + doubtful.count();
        let (allowed_regains, waiting): (Vec<_>, Vec<_>) = regains
            .into_iter()
            .partition(|regain| regain.doubts.is_empty() || approval_needed <= approved);
        for regain in &waiting {
            self.hold_back(regain, &mut members);
        }
        // These two steps depend on which rows are rejected, so they follow all checks above.
        self.release_usernames(&swaps, &mut withdrawals);
        self.restrict_rejected(&rules, &mut dynamic_losses, &mut withdrawals);
        // Record which replica revokes access, for the check above in later runs.
        let dynamic_leavers = dynamic_losses.keys().copied().collect();
        self.add_markers(
            &allowed_regains,
            dynamic_leavers,
            &mut lockouts,
            &mut members,
            &mut withdrawals,
        );

        // Count the losses again, because rejected rows may have added some.
        let losses = self.losses(&lockouts, &members, &dynamic_losses);
        let threshold_error = self.check_threshold(&losses, &mut lockouts, approved).err();
        self.gains.retain(|row, _| self.rows[*row].is_accepted());
        self.warnings
            .retain(|(row, _)| self.rows[*row].is_accepted());
        let dynamic_losses = dynamic_losses.into_iter().filter_map(|(index, groups)| {
            let row = self.row_of[index].filter(|row| self.rows[*row].record().is_some())?;
            let name = self.snapshot.account(index).login_name;
            Some(DynamicLoss { row, name, groups })
        });
        let plan = Plan {
            dynamic_losses: dynamic_losses.collect(),
            listed_names: self.listed_names(),
            returning: self.returning(),
            approved,
            privileged_rules: self.privileges.rules(&rules),
            is_complete: matches!(absence, Absence::Departure(_)),
            deletes_missing: self.deletes_missing,
            writer: self.writer,
            rows: self.rows,
            groups: self.groups,
            gains: self.gains,
            warnings: self.warnings,
            losses,
            lockouts,
            members,
            withdrawals,
            waiting,
            approval: approval_needed,
            threshold_error,
        };
        Ok((plan, self.snapshot))
    }

    /// The rules of the dynamic groups. A migration ignores them.
    fn rules(&self) -> Result<Rules> {
        let mut rules = Rules::default();
        if self.writer.source.mode.is_migration() {
            return Ok(rules);
        }
        for group in &self.groups.list {
            if let Some(stored) = &group.stored
                && let Some(rule) = rule::stored(&self.writer.schema, &stored.attributes)?
            {
                rules.0.push((group.name.clone(), rule));
            }
        }
        Ok(rules)
    }

    /// The users who count toward the deletion threshold, by their current usernames.
    fn losses(
        &self,
        lockouts: &[Lockout],
        members: &Members,
        dynamic_losses: &GroupsLeft,
    ) -> BTreeMap<String, Loss> {
        let mut losses = BTreeMap::<_, Loss>::new();
        // A migration reports a termination as an update of the user's record, so it counts only
        // the lockouts that would wait for approval.
        let is_migration = self.writer.source.mode.is_migration();
        for lockout in lockouts {
            if lockout.is_loss && (lockout.needs_approval || !is_migration) {
                losses.entry(lockout.name.clone()).or_default().is_disabled = true;
            }
        }
        for change in &members.changes {
            for leaver in change.leavers.iter().filter(|leaver| leaver.is_loss) {
                let group = self.groups.list[change.group].name.clone();
                let loss = losses.entry(leaver.name.clone()).or_default();
                loss.groups.insert(group);
            }
        }
        for (index, groups) in dynamic_losses {
            let name = self.snapshot.account(*index).login_name;
            let loss = losses.entry(name).or_default();
            loss.groups.extend(groups.iter().cloned());
        }
        losses
    }

    /// Fails if many records of a migration have the username of an account with another key. Their
    /// accounts would all count as missing.
    fn check_replaced_keys(&self) -> Result {
        if self.writer.source.mode != Mode::Migration {
            return Ok(());
        }
        let entries = &self.snapshot.entries;
        let rejected = self
            .rows
            .iter()
            .filter(|row| matches!(row.action, Action::Reject(_)));
        let replaced = rejected
            .filter_map(|row| self.snapshot.by_name.get(row.name.as_str()))
            .filter(|index| entries[**index].is_claimed && self.row_of[**index].is_none())
            .count();
        let claimed = entries.iter().filter(|entry| entry.is_claimed).count();
        if replaced <= threshold(claimed) {
            return Ok(());
        }
        let why = format!("{replaced} users have different IDs than in the last migration");
        Err(Error::input(why)
            .hint("if this is a different or rebuilt server, give it a new name with --source"))
    }

    /// Rejects the rows that would give a role through a rule. Returns the dynamic groups that
    /// the other rows' users leave, unless those are disabled already.
    fn compare_rules(&mut self, rules: &Rules) -> GroupsLeft {
        let mut dynamic_losses = BTreeMap::new();
        if rules.0.is_empty() {
            return dynamic_losses;
        }
        for row in 0..self.rows.len() {
            let (Some(index), Some(record)) = (self.rows[row].account, self.rows[row].record())
            else {
                continue;
            };
            let schema = &self.writer.schema;
            let (account, after) = self.before_and_after(index, record);
            // The groups that the user joins are those that the reverse change would leave.
            let mut joined = rules
                .groups_left(schema, &after, &account.attributes)
                .into_iter();
            let checked = joined
                .try_for_each(|group| self.privileges.check_joining(&account.login_name, &group));
            let groups = rules.groups_left(schema, &account.attributes, &after);
            let is_disabled =
                status::login_block(schema, &account.attributes) == Some(LoginBlock::Disabled);
            if let Err(why) = checked {
                self.rows[row].restrict(why.to_string());
            } else if !groups.is_empty() && !is_disabled {
                dynamic_losses.insert(index, groups);
            }
        }
        dynamic_losses
    }

    /// An account, and the attributes that a record gives it.
    pub(super) fn before_and_after(
        &self,
        index: usize,
        record: &ParsedAccount,
    ) -> (Account, Vec<Attribute>) {
        let account = self.snapshot.account(index);
        let edits = self.writer.diff(&account, record).edits;
        let mut after =
            status::predict(&self.writer.schema, &account.attributes, &edits).into_owned();
        self.resolve_references(&mut after);
        (account, after)
    }

    /// Replaces usernames with ids: a record refers to a manager by username, but a rule by id.
    fn resolve_references(&self, attributes: &mut [Attribute]) {
        let references = attributes
            .iter_mut()
            .filter(|attribute| is_reference(&self.writer.schema, attribute));
        for value in references.flat_map(|attribute| &mut attribute.values) {
            if let Some(&index) = self.snapshot.by_name.get(stored_username(value).as_str()) {
                *value = self.snapshot.entries[index].id.to_string();
            }
        }
    }

    /// Decides whether the users without a row have left.
    pub(super) fn absence(&self) -> Absence {
        // The accounts whose usernames are in rejected rows. Their users have not left.
        let mut protected = HashSet::new();
        // A source without any record is not taken to mean that everybody has left.
        if self.rows.is_empty() {
            return Absence::Unknown;
        }
        // A large directory always has invalid entries, and they must not keep leavers enabled. The
        // user of an unreadable entry counts as missing, because their status is unknown.
        if self.writer.source.mode != Mode::Sync {
            return Absence::Departure(protected);
        }
        for row in self.rows.iter().filter(|row| row.problem().is_some()) {
            let username = stored_username(&row.name);
            match self.snapshot.by_name.get(username.as_str()) {
                // The row is another user's, so it does not protect the account with its username.
                Some(_) if row.is_successor => {}
                Some(&index) => {
                    protected.insert(index);
                }
                // The row has a key or an explicit username, so it cannot be just anybody's.
                None if row.is_identified => {}
                None => return Absence::Unknown,
            }
        }
        Absence::Departure(protected)
    }

    /// Whether an account belongs to a user who has left the source.
    pub(super) fn is_missing(&self, absence: &Absence, index: usize) -> bool {
        self.snapshot.entries[index].is_claimed
            && self.row_of[index].is_none()
            && matches!(absence, Absence::Departure(protected) if !protected.contains(&index))
    }

    /// The explicit terminations, and the source's users who have gone missing.
    pub(super) fn lockouts(&self, absence: &Absence) -> Vec<Lockout> {
        let mut lockouts = Vec::new();
        for (row, status) in &self.terminations {
            let row = &self.rows[*row];
            let index = row.account.expect("only a matched row terminates");
            let entry = &self.snapshot.entries[index];
            let name = self.snapshot.account(index).login_name;
            lockouts.push(Lockout {
                id: entry.id,
                position: Some(row.position),
                marker_edit: None,
                status: status.clone(),
                adopts: !entry.is_claimed && row.is_accepted(),
                is_loss: true,
                // A termination applies even in a plan that needs approval, except that of a user
                // with a role whom the source has not claimed yet.
                needs_approval: !entry.is_claimed && self.privileges.has_role(&name),
                name,
            });
        }
        // Missing users need no lockout if the run deletes them.
        if self.deletes_missing {
            return lockouts;
        }
        for (index, entry) in self.snapshot.entries.iter().enumerate() {
            // A `restorable` account was already deleted by an earlier run.
            if !self.is_missing(absence, index) || self.snapshot.restorable.contains(&index) {
                continue;
            }
            let account = self.snapshot.account(index);
            let status = Status::missing();
            if !self.writer.status_edits(&account, &status).is_empty() {
                let block = status::login_block(&self.writer.schema, &account.attributes);
                lockouts.push(Lockout {
                    is_loss: block != Some(LoginBlock::Disabled),
                    id: entry.id,
                    name: account.login_name,
                    position: None,
                    marker_edit: None,
                    status,
                    adopts: false,
                    needs_approval: true,
                });
            }
        }
        lockouts
    }

    /// Fails if more than `approved` users would lose access, and one of these holds:
    ///
    /// - One of them would lose a role.
    /// - Users are missing, and the LDAP server has referred to another one.
    /// - They are more than two, and more than a tenth of the source's active users.
    ///
    /// On failure, `lockouts` keeps only the terminations that apply without approval.
    ///
    /// This is stricter than the threshold of provisioning, because nothing else notices a file
    /// that is truncated at a row boundary.
    fn check_threshold(
        &self,
        losses: &BTreeMap<String, Loss>,
        lockouts: &mut Vec<Lockout>,
        approved: usize,
    ) -> Result {
        let count = losses.len();
        if count <= approved {
            return Ok(());
        }
        let entries = self.snapshot.entries.iter().zip(&self.row_of);
        let active =
            entries.filter(|(entry, row)| entry.is_active && (entry.is_claimed || row.is_some()));
        let threshold = threshold(active.count());
        let privileged = losses
            .iter()
            .find(|(name, loss)| self.privileges.is_affected(name, loss));
        let is_unapproved_loss = |lockout: &Lockout| lockout.needs_approval && lockout.is_loss;
        let mut reason = match privileged {
            Some((name, _)) => format!("`{name}` would lose a role"),
            None if self.has_referrals && lockouts.iter().any(is_unapproved_loss) => {
                "users are missing, and may be on another server that an LDAP referral points \
                 to"
                .to_owned()
            }
            None if count <= threshold => return Ok(()),
            None => format!("{count} users would be disabled or leave a group"),
        };
        // The plan needs approval. Terminations still apply, unless there are too many of them too.
        lockouts.retain(|lockout| !lockout.needs_approval);
        let mode = self.writer.source.mode;
        if lockouts.len() > threshold.max(approved) && !mode.is_migration() {
            lockouts.clear();
        }
        // If the user with a role is terminated anyway, the message must not say otherwise.
        if let Some((name, _)) = privileged
            && lockouts.iter().any(|lockout| lockout.name == *name)
        {
            reason = format!("the terminated user `{name}` has a role");
        }
        let input = if mode == Mode::Sync { "file" } else { "source" };
        let hint = format!("review the list from --dry-run, then add --approve {count}");
        Err(Error::input(format!("{reason}: is the {input} complete?")).hint(hint))
    }

    /// The usernames of the accounts that a migration must not delete.
    fn listed_names(&self) -> HashSet<String> {
        if self.writer.source.mode != Mode::Migration {
            return HashSet::new();
        }
        let names = self.snapshot.by_name.iter();
        let matched = names.filter(|(_, index)| self.row_of[**index].is_some());
        // An invalid record still protects the account with its username, unless that account has
        // another key.
        let protecting = self.rows.iter().filter(|row| match row.action {
            Action::Unreadable(_) => true,
            Action::Reject(_) | Action::Restrict(..) => {
                let index = self.snapshot.by_name.get(row.name.as_str());
                index.is_some_and(|index| !self.snapshot.entries[*index].is_claimed)
            }
            Action::Keep(_) | Action::Write(_) | Action::Reread | Action::Skip => false,
        });
        matched
            .map(|(name, _)| name.to_string())
            .chain(protecting.map(|row| stored_username(&row.name)))
            .collect()
    }
}

/// How many of a source's users a run may affect without approval.
fn threshold(users: usize) -> usize {
    (users / 10).max(2)
}
