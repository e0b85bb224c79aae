//! Feeds the users of a Keycloak realm to the planner.
//!
//! The users are read twice, and no record is kept in between. A realm can have millions, and their
//! links depend on identity providers that the run creates after it has disabled the leavers.
//!
//! Each user of the export gets a numbered *row* in the plan. A user's *subject* is their ID in
//! Keycloak, by which a run finds their account. An account is *claimed* if an earlier run has
//! imported it from this realm, and *restorable* if such a run has deleted it.

mod conflicts;
mod run;

use std::collections::{HashMap, HashSet};

use quorid_directory::{KEYCLOAK_SOURCE, MANAGED_BY, MIGRATED_STATE};
use quorid_formats::{
    FilePosition,
    keycloak::{TranslatedUser, UserRules},
    lines::{InvalidImportLine, ParsedImportLine},
};
use uuid::Uuid;

use self::conflicts::{Conflicts, Resolution};
use super::{
    Mode, Plan, Planner, Source, planner::Action, snapshot::Snapshot, text,
    withdrawals::Withdrawals,
};
use crate::{
    Result,
    import::{Import, ledger::content_hash},
};

/// The `migrated_state` of a user whom a run has deleted. That attribute normally has digests of
/// the parts of a user that were last imported. `-` matches no digest, so a run that restores the
/// user sends everything again. It must, because a restored account has no MFA methods.
pub(super) const DELETED_STATE: &str = "- - - -";

/// Collects the users of a realm.
pub struct RealmPlanner {
    planner: Planner,
    conflicts: Conflicts,
    /// Hashes of the ids seen so far. At worst, a collision causes a user to be rejected.
    subjects: HashSet<u64>,
}

/// The difference between the users of a realm and the directory.
pub struct RealmPlan {
    plan: Plan,
    snapshot: Snapshot,
    /// The row of each account, by its index in the snapshot.
    row_of: Vec<Option<usize>>,
    /// The outcome for each row whose username or email address another user has.
    resolutions: HashMap<usize, Resolution>,
    /// Indexes of the accounts that the run deletes, and whose username or email address a user of
    /// the export takes over.
    predecessors: HashSet<usize>,
    /// Whether the users whom the realm no longer has are deleted.
    deletes: bool,
    /// Positions of the users whose records were rejected during the run.
    rejected: HashSet<FilePosition>,
}

/// The relation of an existing account to a realm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// The export has the user in this row.
    Exported(usize),
    /// An earlier run imported the user, and the export no longer has them.
    Missing,
    /// The account does not come from the realm.
    Unrelated,
}

impl RealmPlanner {
    /// Reads the directory. `owner` is the realm's value of `managed_by`.
    pub async fn new(import: &Import, owner: &str) -> Result<Self> {
        let source = Source {
            id: owner.to_owned(),
            mode: Mode::Realm,
            // Only an admin can give an existing account the id of a Keycloak user.
            adopts: true,
            skips_inactive: false,
        };
        let planner = Planner::new(import, source).await?;
        Ok(Self {
            conflicts: Conflicts::new(&planner),
            planner,
            subjects: HashSet::new(),
        })
    }

    /// The name of another realm that has accounts in the directory. `None` if there is none, or if
    /// this realm has accounts too.
    pub fn other_realm(&self) -> Option<String> {
        let Planner {
            snapshot, writer, ..
        } = &self.planner;
        let mut other = None;
        for index in 0..snapshot.entries.len() {
            let account = snapshot.account(index);
            let owner = text(&writer.schema, &account.attributes, MANAGED_BY);
            if owner == writer.source.id {
                return None;
            }
            // The `managed_by` of a realm's user is `KEYCLOAK_SOURCE` followed by the realm's name.
            if other.is_none() && !snapshot.restorable.contains(&index) {
                other = owner.strip_prefix(KEYCLOAK_SOURCE).map(str::to_owned);
            }
        }
        other
    }

    /// Whether users of an earlier run exist.
    pub fn has_users(&self) -> bool {
        let snapshot = &self.planner.snapshot;
        let mut entries = snapshot.entries.iter().enumerate();
        entries.any(|(index, entry)| entry.is_claimed && !snapshot.restorable.contains(&index))
    }

    /// Compares the next user with the directory. Returns the user's row, unless it is rejected.
    pub fn add(
        &mut self,
        position: FilePosition,
        user: TranslatedUser,
        rules: &UserRules<'_>,
    ) -> Option<usize> {
        let row = self.planner.rows.len();
        let claim = Conflicts::claim(&user);
        let name = user.account.login_name.clone();
        let mut freed_emails = Vec::new();
        let content = if user.subject.is_empty() {
            Err("it has no ID, so the file was not written by `kc.sh export`")
        } else if self.subjects.insert(content_hash(&user.subject)) {
            // This is the first user with this ID. The digests in the account's `migrated_state`
            // let the line omit the parts of the user that have not changed since the last run.
            let snapshot = &self.planner.snapshot;
            let index = snapshot.by_subject.get(user.subject.trim());
            let account = index.map(|index| snapshot.account(*index));
            let stored_state = account
                .as_ref()
                .map(|account| text(rules.columns.schema, &account.attributes, MIGRATED_STATE));
            let line = user.into_line(rules, stored_state);
            if let Some(account) = &account {
                freed_emails = claim.freed_emails(account, &line);
            }
            Ok(line)
        } else {
            Err("its ID appears twice, and only the first user with that ID is imported")
        };
        self.planner.add(ParsedImportLine {
            number: position.line,
            bytes: position.bytes,
            content: content.map_err(|why| InvalidImportLine::new(&name, why)),
        });
        let added = &mut self.planner.rows[row];
        if !added.is_accepted() {
            added.name = name;
            return None;
        }
        // Drop the record to save memory. The run reads it from the export again.
        added.action = Action::Reread;
        self.conflicts.add(row, added.account, claim, freed_emails);
        Some(row)
    }

    /// Completes the plan after the last user. With `deletes`, the users whom the realm no longer
    /// has are deleted, and others can have their usernames and email addresses. Otherwise they are
    /// disabled. See [`Planner::finish`] for `approved`.
    pub async fn finish(
        mut self,
        import: &Import,
        deletes: bool,
        approved: usize,
    ) -> Result<RealmPlan> {
        self.planner.deletes_missing = deletes;
        let mut withdrawals = Withdrawals::default();
        let (resolutions, predecessors) =
            self.conflicts.resolve(&mut self.planner, &mut withdrawals);
        let row_of = self.planner.row_of.clone();
        let (mut plan, snapshot) = self
            .planner
            .finish_with_snapshot(import, approved, withdrawals)
            .await?;
        // The run has added the attributes for claims since it read the directory.
        plan.writer.schema = import.schema.clone();
        Ok(RealmPlan {
            plan,
            snapshot,
            row_of,
            resolutions,
            predecessors,
            deletes,
            rejected: HashSet::new(),
        })
    }
}

impl RealmPlan {
    /// Whether the plan exceeds the deletion threshold, in which case the run stops after
    /// [`restrict`](Self::restrict).
    pub fn needs_approval(&self) -> bool {
        self.plan.needs_approval()
    }

    /// Looks up an account that existed before the run.
    pub fn standing(&self, id: Uuid) -> Standing {
        let Some(&index) = self.snapshot.by_id.get(&id) else {
            return Standing::Unrelated;
        };
        match self.row_of[index] {
            Some(row) => Standing::Exported(row),
            None if self.snapshot.entries[index].is_claimed => Standing::Missing,
            None => Standing::Unrelated,
        }
    }

    /// Whether the run has rejected the record in this row.
    pub fn is_rejected(&self, row: usize) -> bool {
        self.rejected.contains(&self.plan.rows[row].position)
    }

    /// The id or the username of a row's account after the run; `None` if it has none.
    pub fn account(&self, row: usize) -> Option<String> {
        match self.plan.rows[row].account {
            Some(index) => Some(self.snapshot.entries[index].id.to_string()),
            None if self.is_rejected(row) => None,
            None => Some(self.plan.rows[row].name.clone()),
        }
    }

    /// The username that the user in this row has after the run.
    #[must_use]
    pub fn username(&self, row: usize) -> &str {
        &self.plan.rows[row].name
    }
}
