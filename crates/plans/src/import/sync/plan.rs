//! Concludes from all records together who loses access, and applies the deletion threshold.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use quorid_api::{Attribute, Group};
use quorid_directory::{AccountBar, MemberRule};
use quorid_formats::entries::normal_name;
use uuid::Uuid;

use super::{
    Mode, Planner, Writer,
    members::Members,
    planner::{Action, Row},
    privileges::PrivilegedRules,
    returning::Returning,
    snapshot::Snapshot,
    status::{self, Status},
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
    pub(super) warnings: BTreeMap<usize, String>,
    pub(super) returning: Vec<Returning>,
    /// Number of users who may lose access or regain a role.
    pub(super) approved: usize,
    pub(super) members: Members,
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
}

/// A user to lock out. This is sent apart from the user's record, which the server may reject.
pub(super) struct Exit {
    pub(super) id: Uuid,
    pub(super) name: String,
    pub(super) status: Status,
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
        Ok(self.conclude(import, approved).await?.0)
    }

    /// Like [`finish`](Self::finish), and also returns the accounts that the rows refer to.
    pub(super) async fn conclude(
        mut self,
        import: &Import,
        approved: usize,
    ) -> Result<(Plan, Snapshot)> {
        self.check_replaced_keys()?;
        let mut rules = Vec::new();
        for group in &self.groups {
            let rule = rule::stored(&import.schema, &group.attributes)?;
            rules.extend(rule.map(|rule| (group.clone(), rule)));
        }
        let left = self.compare_rules(&rules);
        let mut exits = self.exits();
        let mut losses = BTreeMap::<_, Loss>::new();
        // A migration reports a termination as an update of the user's record.
        let is_migration = self.writer.source.mode.is_migration();
        for exit in exits
            .iter()
            .filter(|exit| exit.is_loss && (exit.needs_approval || !is_migration))
        {
            losses.entry(exit.name.clone()).or_default().is_disabled = true;
        }
        let members = Members::compare(&self, &import.client, &left, &mut losses).await?;
        for (index, groups) in left {
            let name = self.snapshot.account(index).login_name;
            losses.entry(name).or_default().groups.extend(groups);
        }
        let excess = self.check_threshold(&losses, &mut exits, approved).err();
        self.gains.retain(|row, _| self.rows[*row].is_accepted());
        self.warnings.retain(|row, _| self.rows[*row].is_accepted());
        let plan = Plan {
            listed: self.listed(),
            returning: self.returning(),
            approved,
            closed_rules: self.privileges.rules(&rules),
            writer: self.writer,
            rows: self.rows,
            gains: self.gains,
            warnings: self.warnings,
            losses,
            exits,
            members,
            excess,
        };
        Ok((plan, self.snapshot))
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
    fn compare_rules(
        &mut self,
        rules: &[(Group, MemberRule)],
    ) -> BTreeMap<usize, BTreeSet<String>> {
        let schema = &self.writer.schema;
        let mut left = BTreeMap::new();
        for row in 0..self.rows.len() {
            let (Some(index), Action::Write(record)) =
                (self.rows[row].account, &self.rows[row].action)
            else {
                continue;
            };
            let account = self.snapshot.account(index);
            let edits = self.writer.diff(&account, record).edits;
            let mut after = status::after(schema, &account.attributes, &edits);
            self.resolve_references(&mut after);
            let before = rule::numbered(schema, &account.attributes);
            let after = rule::numbered(schema, &after);
            let changed = |from, to| {
                rules
                    .iter()
                    .filter(move |(_, rule)| rule.matches(from) && !rule.matches(to))
                    .map(|(group, _)| group.group_name.clone())
            };
            let checked = changed(&after, &before)
                .try_for_each(|group| self.privileges.check_joining(&account.login_name, &group));
            let groups = BTreeSet::from_iter(changed(&before, &after));
            let is_disabled =
                status::bar(schema, &account.attributes) == Some(AccountBar::Disabled);
            if let Err(why) = checked {
                self.rows[row].action = Action::Reject(why);
            } else if !groups.is_empty() && !is_disabled {
                left.insert(index, groups);
            }
        }
        left
    }

    /// A record names a manager by username, and a rule by id.
    fn resolve_references(&self, attributes: &mut [Attribute]) {
        let references = attributes
            .iter_mut()
            .filter(|attribute| is_reference(&self.writer.schema, attribute));
        for value in references.flat_map(|attribute| &mut attribute.values) {
            let name = normal_name(value);
            let listed = self.names.get(name.as_str());
            let index = listed.and_then(|row| self.rows[*row].account);
            if let Some(index) = index.or_else(|| self.snapshot.by_name.get(name.as_str()).copied())
            {
                *value = self.snapshot.entries[index].id.to_string();
            }
        }
    }

    /// Whether a user without a row has left. A bad row could be anybody's.
    pub(super) fn is_complete(&self) -> bool {
        match self.writer.source.mode {
            Mode::Sync => self.rows.iter().all(|row| row.problem().is_none()),
            // A large directory always has bad entries, and they must not keep leavers in. The user
            // of an unreadable one counts as missing, because its status is unknown.
            Mode::Live | Mode::Migration | Mode::Realm => !self.rows.is_empty(),
        }
    }

    /// The explicit terminations, and the source's users who have gone missing.
    pub(super) fn exits(&self) -> Vec<Exit> {
        let mut exits = Vec::new();
        for (row, status) in &self.terminations {
            let row = &self.rows[*row];
            let index = row.account.expect("only a matched row terminates");
            let entry = &self.snapshot.entries[index];
            let name = self.snapshot.account(index).login_name;
            exits.push(Exit {
                id: entry.id,
                status: status.clone(),
                adopts: !entry.is_claimed && row.is_accepted(),
                is_loss: true,
                needs_approval: !entry.is_claimed && self.privileges.has_role(&name),
                name,
            });
        }
        if !self.is_complete() || self.deletes_missing {
            return exits;
        }
        for (index, entry) in self.snapshot.entries.iter().enumerate() {
            if !entry.is_claimed
                || self.row_of[index].is_some()
                || self.snapshot.restorable.contains(&index)
            {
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
            Action::Reject(_) => {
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
