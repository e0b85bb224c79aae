//! Concludes from all records together who loses access, and applies the deletion threshold.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use quorid_api::{Account, Attribute, AttributeEdit};
use quorid_directory::{AccountBar, MemberRule, Schema};
use quorid_formats::{FilePosition, account::ParsedAccount, entries::normal_name};
use uuid::Uuid;

use super::{
    Doubt, Mode, Planner, Writer,
    groups::Groups,
    members::Members,
    planner::{Action, Row},
    privileges::PrivilegedRules,
    replicas::Regain,
    returning::Returning,
    snapshot::Snapshot,
    status::{self, Status},
    withdrawals::Withdrawals,
};
use crate::{
    Error, Result,
    import::{
        Import,
        difference::is_reference,
        report::{Gain, Loss},
    },
    rule,
};

/// The difference between a source and the directory.
pub struct Plan {
    pub(super) writer: Writer,
    pub(super) rows: Vec<Row>,
    /// The users who lose something, by their current usernames.
    pub(super) losses: BTreeMap<String, Loss>,
    pub(super) exits: Vec<Exit>,
    pub(super) gains: BTreeMap<usize, Gain>,
    pub(super) warnings: BTreeSet<(usize, String)>,
    pub(super) returning: Vec<Returning>,
    /// Number of users who may lose access or regain a role.
    pub(super) approved: usize,
    pub(super) groups: Groups,
    pub(super) members: Members,
    pub(super) withdrawals: Withdrawals,
    /// The dynamic groups that a user leaves only if the record in this row is written, with the
    /// user's current username.
    pub(super) left: Vec<(usize, String, BTreeSet<String>)>,
    /// The gains that wait for another replica.
    pub(super) waiting: Vec<Regain>,
    /// The number with which an admin approves them.
    pub(super) approval: usize,
    /// False if a bad row keeps the missing users enabled.
    pub(super) is_complete: bool,
    /// Whether the users without a record are deleted.
    pub(super) deletes_missing: bool,
    pub(super) closed_rules: PrivilegedRules,
    /// Why the plan needs approval. Only the terminations in `exits` are then applied.
    pub(super) excess: Option<Error>,
    /// The current usernames of the accounts that a migration has records for.
    pub(super) listed: HashSet<String>,
}

impl Plan {
    /// Whether the plan exceeds the deletion threshold, so that only terminations are applied.
    pub(crate) fn needs_approval(&self) -> bool {
        self.excess.is_some()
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

/// The rules of the dynamic groups, each with the name of its group.
#[derive(Default)]
pub(super) struct Rules(pub(super) Vec<(String, MemberRule)>);

impl Rules {
    /// The groups that a user leaves whose attributes change like this.
    pub(super) fn left(
        &self,
        schema: &Schema,
        from: &[Attribute],
        to: &[Attribute],
    ) -> BTreeSet<String> {
        let (from, to) = (rule::numbered(schema, from), rule::numbered(schema, to));
        let rules = self
            .0
            .iter()
            .filter(|(_, rule)| rule.matches(&from) && !rule.matches(&to));
        rules.map(|(group, _)| group.clone()).collect()
    }
}

/// The meaning of an account without a row.
pub(super) enum Absence {
    /// Its user has left, unless a bad row names the account. These are the indexes of those.
    Departure(HashSet<usize>),
    /// Nothing, because a bad row could be anybody's.
    Unknown,
}

/// A user to lock out. This is sent apart from the user's record, which the server may reject.
pub(super) struct Exit {
    pub(super) id: Uuid,
    pub(super) name: String,
    /// Position of the user's record, if there is one.
    pub(super) position: Option<FilePosition>,
    pub(super) status: Status,
    /// The edit that notes which replica has reported the exit.
    pub(super) mark: Option<AttributeEdit>,
    /// Whether the source adopts the account with it.
    pub(super) adopts: bool,
    /// False if the user is already disabled, and only gets the source's hold too.
    is_loss: bool,
    /// Whether the exit waits with the rest of a plan that needs approval.
    pub(super) needs_approval: bool,
}

impl Planner {
    /// Completes the plan after the last record. Up to `approved` users may lose access regardless
    /// of the deletion threshold, or regain a role.
    pub async fn finish(self, import: &Import, approved: usize) -> Result<Plan> {
        Ok(self
            .conclude(import, approved, Withdrawals::default())
            .await?
            .0)
    }

    /// Like [`finish`](Self::finish), and also returns the accounts that the rows refer to.
    pub(super) async fn conclude(
        mut self,
        import: &Import,
        approved: usize,
        mut withdrawals: Withdrawals,
    ) -> Result<(Plan, Snapshot)> {
        let client = &import.client;
        self.check_replaced_keys()?;
        let absence = self.absence();
        self.match_other_members();
        let swaps = self.resolve_conflicts(&absence, &mut withdrawals);
        self.withdraw_unrecorded(client, &mut withdrawals).await?;
        let rules = self.rules()?;
        let mut left = self.compare_rules(&rules);
        self.add_named_groups();
        let mut members = Members::compare(&mut self, client, &absence, &left).await?;
        self.distrust_last_groups(&members);
        let mut exits = self.exits(&absence);

        let regains = self.regains(&rules, &members);
        let doubtful = regains.iter().filter(|regain| !regain.doubts.is_empty());
        let approval = self.losses(&exits, &members, &left).len() + doubtful.count();
        let (passed, waiting): (Vec<_>, Vec<_>) = regains
            .into_iter()
            .partition(|regain| regain.doubts.is_empty() || approval <= approved);
        for regain in &waiting {
            self.hold_back(regain, &mut members);
        }
        self.release_usernames(&swaps, &mut withdrawals);
        self.restrict_rejected(&rules, &mut left, &mut withdrawals);
        let movers = left.keys().copied().collect();
        self.mark(&passed, movers, &mut exits, &mut members, &mut withdrawals);

        let losses = self.losses(&exits, &members, &left);
        let excess = self.check_threshold(&losses, &mut exits, approved).err();
        self.gains.retain(|row, _| self.rows[*row].is_accepted());
        self.warnings
            .retain(|(row, _)| self.rows[*row].is_accepted());
        let left = left.into_iter().filter_map(|(index, groups)| {
            let row = self.row_of[index].filter(|row| self.rows[*row].record().is_some())?;
            Some((row, self.snapshot.account(index).login_name, groups))
        });
        let plan = Plan {
            left: left.collect(),
            listed: self.listed(),
            returning: self.returning(),
            approved,
            closed_rules: self.privileges.rules(&rules),
            is_complete: matches!(absence, Absence::Departure(_)),
            deletes_missing: self.deletes_missing,
            writer: self.writer,
            rows: self.rows,
            groups: self.groups,
            gains: self.gains,
            warnings: self.warnings,
            losses,
            exits,
            members,
            withdrawals,
            waiting,
            approval,
            excess,
        };
        Ok((plan, self.snapshot))
    }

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

    fn losses(
        &self,
        exits: &[Exit],
        members: &Members,
        left: &BTreeMap<usize, BTreeSet<String>>,
    ) -> BTreeMap<String, Loss> {
        let mut losses = BTreeMap::<_, Loss>::new();
        // A migration reports a termination as an update of the user's record.
        let is_migration = self.writer.source.mode.is_migration();
        for exit in exits {
            if exit.is_loss && (exit.needs_approval || !is_migration) {
                losses.entry(exit.name.clone()).or_default().is_disabled = true;
            }
        }
        for change in &members.changes {
            for leaver in change.leavers.iter().filter(|leaver| leaver.is_loss) {
                let group = self.groups.list[change.group].name.clone();
                losses
                    .entry(leaver.name.clone())
                    .or_default()
                    .groups
                    .insert(group);
            }
        }
        for (index, groups) in left {
            let name = self.snapshot.account(*index).login_name;
            losses
                .entry(name)
                .or_default()
                .groups
                .extend(groups.iter().cloned());
        }
        losses
    }

    /// Fails if many records of a migration have the username of an account with another key. Their
    /// accounts would all count as missing.
    fn check_replaced_keys(&self) -> Result {
        let entries = &self.snapshot.entries;
        let namesakes = self
            .rows
            .iter()
            .filter(|row| matches!(row.action, Action::Reject(_)));
        let replaced = namesakes
            .filter_map(|row| self.snapshot.by_name.get(row.name.as_str()))
            .filter(|index| entries[**index].is_claimed && self.row_of[**index].is_none())
            .count();
        let claimed = entries.iter().filter(|entry| entry.is_claimed).count();
        if self.writer.source.mode != Mode::Migration || replaced <= threshold(claimed) {
            return Ok(());
        }
        let why = format!("{replaced} users have different IDs than in the last migration");
        Err(Error::input(why)
            .hint("if this is a different or rebuilt server, give it a new name with --source"))
    }

    /// Rejects the rows that would give a role through a rule. Returns the names of the dynamic
    /// groups that each account leaves, by its index.
    fn compare_rules(&mut self, rules: &Rules) -> BTreeMap<usize, BTreeSet<String>> {
        let mut left = BTreeMap::new();
        if rules.0.is_empty() {
            return left;
        }
        for row in 0..self.rows.len() {
            let (Some(index), Some(record)) = (self.rows[row].account, self.rows[row].record())
            else {
                continue;
            };
            let schema = &self.writer.schema;
            let (account, after) = self.before_and_after(index, record);
            let mut joined = rules.left(schema, &after, &account.attributes).into_iter();
            let checked = joined
                .try_for_each(|group| self.privileges.check_joining(&account.login_name, &group));
            let groups = rules.left(schema, &account.attributes, &after);
            let is_disabled =
                status::bar(schema, &account.attributes) == Some(AccountBar::Disabled);
            if let Err(why) = checked {
                self.rows[row].restrict(why.to_string());
            } else if !groups.is_empty() && !is_disabled {
                left.insert(index, groups);
            }
        }
        left
    }

    /// An account, and the attributes that a record gives it.
    pub(super) fn before_and_after(
        &self,
        index: usize,
        record: &ParsedAccount,
    ) -> (Account, Vec<Attribute>) {
        let account = self.snapshot.account(index);
        let edits = self.writer.diff(&account, record).edits;
        let mut after = status::after(&self.writer.schema, &account.attributes, &edits);
        self.resolve_references(&mut after);
        (account, after)
    }

    /// A record names a manager by username, and a rule by id.
    fn resolve_references(&self, attributes: &mut [Attribute]) {
        let references = attributes
            .iter_mut()
            .filter(|attribute| is_reference(&self.writer.schema, attribute));
        for value in references.flat_map(|attribute| &mut attribute.values) {
            if let Some(&index) = self.snapshot.by_name.get(normal_name(value).as_str()) {
                *value = self.snapshot.entries[index].id.to_string();
            }
        }
    }

    pub(super) fn absence(&self) -> Absence {
        let mut named = HashSet::new();
        if self.rows.is_empty() {
            return Absence::Unknown;
        }
        // A large directory always has bad entries, and they must not keep leavers in. The user of
        // an unreadable one counts as missing, because its status is unknown.
        if self.writer.source.mode != Mode::Sync {
            return Absence::Departure(named);
        }
        for row in self.rows.iter().filter(|row| row.problem().is_some()) {
            match self.snapshot.by_name.get(normal_name(&row.name).as_str()) {
                Some(_) if row.is_successor => {}
                Some(&index) => drop(named.insert(index)),
                None if row.is_identified => {}
                None => return Absence::Unknown,
            }
        }
        Absence::Departure(named)
    }

    /// Whether an account is of a user who has left the source.
    pub(super) fn is_missing(&self, absence: &Absence, index: usize) -> bool {
        self.snapshot.entries[index].is_claimed
            && self.row_of[index].is_none()
            && matches!(absence, Absence::Departure(named) if !named.contains(&index))
    }

    /// The explicit terminations, and the source's users who have gone missing.
    pub(super) fn exits(&self, absence: &Absence) -> Vec<Exit> {
        let mut exits = Vec::new();
        for (row, status) in &self.terminations {
            let row = &self.rows[*row];
            let index = row.account.expect("only a matched row terminates");
            let entry = &self.snapshot.entries[index];
            let name = self.snapshot.account(index).login_name;
            exits.push(Exit {
                id: entry.id,
                position: Some(row.position),
                mark: None,
                status: status.clone(),
                adopts: !entry.is_claimed && row.is_accepted(),
                is_loss: true,
                needs_approval: !entry.is_claimed && self.privileges.has_role(&name),
                name,
            });
        }
        if self.deletes_missing {
            return exits;
        }
        for (index, entry) in self.snapshot.entries.iter().enumerate() {
            if !self.is_missing(absence, index) || self.snapshot.restorable.contains(&index) {
                continue;
            }
            let account = self.snapshot.account(index);
            let status = Status::missing();
            if !self.writer.status_edits(&account, &status).is_empty() {
                let bar = status::bar(&self.writer.schema, &account.attributes);
                exits.push(Exit {
                    is_loss: bar != Some(AccountBar::Disabled),
                    id: entry.id,
                    name: account.login_name,
                    position: None,
                    mark: None,
                    status,
                    adopts: false,
                    needs_approval: true,
                });
            }
        }
        exits
    }

    /// Fails if more than two users and more than a tenth lose something, or anybody a role, unless
    /// that many are approved. It then leaves only the terminations that still apply in `exits`.
    ///
    /// This is stricter than the threshold of provisioning, because nothing else notices a file
    /// that ends early after a whole row.
    fn check_threshold(
        &self,
        losses: &BTreeMap<String, Loss>,
        exits: &mut Vec<Exit>,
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
        let what = match privileged {
            Some((name, _)) => format!("`{name}` would lose a role"),
            None if self.has_referrals
                && exits.iter().any(|exit| exit.needs_approval && exit.is_loss) =>
            {
                "users are missing, and may be on another server that an LDAP referral points \
                 to"
                .to_owned()
            }
            None if count <= threshold => return Ok(()),
            None => format!("{count} users would be disabled or leave a group"),
        };
        exits.retain(|exit| !exit.needs_approval);
        let mode = self.writer.source.mode;
        if exits.len() > threshold.max(approved) && !mode.is_migration() {
            exits.clear();
        }
        let what = match privileged {
            Some((name, _)) if exits.iter().any(|exit| exit.name == *name) => {
                format!("the terminated user `{name}` has a role")
            }
            Some(_) | None => what,
        };
        let input = if mode == Mode::Sync { "file" } else { "source" };
        Err(
            Error::input(format!("{what}: is the {input} complete?")).hint(format!(
                "review the list from --dry-run, then add --approve {count}"
            )),
        )
    }

    fn listed(&self) -> HashSet<String> {
        if self.writer.source.mode != Mode::Migration {
            return HashSet::new();
        }
        let names = self.snapshot.by_name.iter();
        let matched = names.filter(|(_, index)| self.row_of[**index].is_some());
        // The name of a bad record protects its account, unless that has another key.
        let doubtful = self.rows.iter().filter(|row| match row.action {
            Action::Unreadable(_) => true,
            Action::Reject(_) | Action::Restrict(..) => {
                let index = self.snapshot.by_name.get(row.name.as_str());
                index.is_some_and(|index| !self.snapshot.entries[*index].is_claimed)
            }
            Action::Keep(_) | Action::Write(_) | Action::Reread | Action::Skip => false,
        });
        matched
            .map(|(name, _)| name.to_string())
            .chain(doubtful.map(|row| normal_name(&row.name)))
            .collect()
    }
}

/// How many of a source's users a run may affect without approval.
fn threshold(users: usize) -> usize {
    (users / 10).max(2)
}
