//! Chooses the accounts that the leader checks for stale logins, in steps of bounded size.
//!
//! There are three kinds of work: reading the history to learn whom each change affects, a *walk*
//! over the members of an affected group, and a *pass* over all accounts. Each step does a part of
//! each kind. So a large group delays no single account, and a pass delays no group.
//!
//! A *stale login* is a session or a grant that has timed out or lost its access, but is not
//! revoked yet. `cursor.passes` is the number of passes still to do, including the running one.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use quorid_directory::{
    AffectedAccounts, GroupMembership, ObjectId, Revision, StateView as _, SweepCursor, Time,
    TokenId, affected_accounts, has_stale_logins,
};
use quorid_state::ReadView;
use quorid_storage::Fault;

/// Maximum number of changes, of members and of tokens that one step reads.
const STEP_ROWS: usize = 1_024;
/// Minimum time between two stored cursors, in ms. A new leader repeats the work since the last
/// one.
const NOTE_INTERVAL_MS: u64 = 5_000;
/// Interval between routine passes, in ms. They catch logins that an earlier visit missed because
/// of a wrong clock.
const ROUTINE_INTERVAL_MS: u64 = 24 * 60 * 60 * 1_000;
/// The lowest id, at which a pass begins.
const START: ObjectId = ObjectId::from_bytes([0; 16]);

/// Progress of the search at one leader.
pub(super) struct Sweep {
    /// Position of the sweep. Its revision is that of the last change that was read.
    cursor: SweepCursor,
    /// The groups whose members are being visited.
    walks: BTreeMap<ObjectId, Walk>,
    /// The last group that had its turn.
    last_group: ObjectId,
    /// Whether the running pass is the daily one, which no change has triggered.
    is_routine: bool,
    cursor_stored_at: Time,
    /// Number of rows that were read since the last stored cursor.
    rows_since_stored: usize,
}

/// Progress of the visit to one group's members.
struct Walk {
    /// Revision of the earliest change that needs this walk.
    cause: Revision,
    /// The position after which the walk continues; `None` if it has not begun.
    after: Option<GroupMembership>,
    /// The earliest change that needs another walk, because it came after this one had begun.
    next_cause: Option<Revision>,
}

/// The result of one step of the sweep.
pub(super) struct Step {
    /// The accounts that have stale logins.
    pub(super) stale: Vec<ObjectId>,
    /// The cursor to store once the stale logins have ended.
    pub(super) cursor: Option<SweepCursor>,
    pub(super) pace: Pace,
}

/// The kind of work that is left.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Pace {
    /// There is none.
    Idle,
    /// Only the daily pass is running.
    Routine,
    /// A change has caused work that is not finished.
    Urgent,
}

impl Sweep {
    /// Continues at the stored cursor. Without one, everybody is visited.
    pub(super) fn resume(view: &ReadView, now: Time) -> Result<Self, Fault> {
        let first = SweepCursor {
            revision: view.revision()?,
            passes: 1,
            account: START,
            last_pass_end: now,
        };
        Ok(Self {
            cursor: view.sweep_cursor()?.unwrap_or(first),
            walks: BTreeMap::new(),
            last_group: START,
            is_routine: false,
            cursor_stored_at: now,
            rows_since_stored: 0,
        })
    }

    /// Does a bounded part of each kind of work, and checks the accounts that it comes across.
    pub(super) fn step(&mut self, view: &ReadView, now: Time) -> Result<Step, Fault> {
        if !self.has_pass() && now.0.abs_diff(self.cursor.last_pass_end.0) >= ROUTINE_INTERVAL_MS {
            self.cursor.passes = 1;
            self.is_routine = true;
        }
        let mut accounts = BTreeSet::new();
        let has_more_changes = self.read_changes(view, &mut accounts)?;
        self.walk_groups(view, &mut accounts)?;
        self.continue_pass(view, now, &mut accounts)?;
        let mut stale = Vec::new();
        for account in accounts {
            if has_stale_logins(view, now, &account)? {
                stale.push(account);
            }
        }
        Ok(Step {
            stale,
            pace: self.pace(has_more_changes),
            cursor: self.cursor_to_store(now),
        })
    }

    /// Whether a pass over all accounts is running, or about to begin.
    fn has_pass(&self) -> bool {
        self.cursor.passes > 0
    }

    fn pace(&self, has_more_changes: bool) -> Pace {
        let has_urgent_pass = self.has_pass() && !self.is_routine;
        if has_more_changes || !self.walks.is_empty() || has_urgent_pass {
            Pace::Urgent
        } else if self.has_pass() {
            Pace::Routine
        } else {
            Pace::Idle
        }
    }

    /// Schedules the work for the next changes in the history. Returns whether more may follow.
    fn read_changes(
        &mut self,
        view: &ReadView,
        accounts: &mut BTreeSet<ObjectId>,
    ) -> Result<bool, Fault> {
        let floor = view.changes_floor()?;
        // The history no longer has some unread changes, so they may have affected anybody.
        if self.cursor.revision < floor {
            self.schedule(AffectedAccounts::Everybody, floor, accounts);
            self.cursor.revision = floor;
        }
        let mut rows = 0;
        view.changes(self.cursor.revision, |revision, record| {
            let all = affected_accounts(view, revision, &record)?;
            rows += 1 + all.len();
            for affected in all {
                self.schedule(affected, revision, accounts);
            }
            self.cursor.revision = revision;
            Ok(rows < STEP_ROWS)
        })?;
        self.rows_since_stored += rows;
        Ok(rows >= STEP_ROWS)
    }

    /// Schedules the check of the accounts that the change at revision `cause` affects. A single
    /// account joins `accounts`, which this step checks.
    fn schedule(
        &mut self,
        affected: AffectedAccounts,
        cause: Revision,
        accounts: &mut BTreeSet<ObjectId>,
    ) {
        match affected {
            AffectedAccounts::Account(account) => {
                accounts.insert(account);
            }
            AffectedAccounts::Members(group) => {
                let walk = self.walks.entry(group).or_insert(Walk {
                    cause,
                    after: None,
                    next_cause: None,
                });
                walk.cause = walk.cause.min(cause);
                // A walk that has begun has visited some members before this change.
                if walk.after.is_some() {
                    walk.next_cause = Some(walk.next_cause.map_or(cause, |next| next.min(cause)));
                }
            }
            AffectedAccounts::Everybody => {
                // Finish a pass that has begun, then run another. Restarting would never reach the
                // last accounts while changes keep coming.
                let has_begun = self.cursor.account != START;
                self.cursor.passes = if has_begun { 2 } else { 1 };
                self.is_routine = false;
            }
        }
    }

    /// Reads the next members of the groups, which take turns.
    fn walk_groups(
        &mut self,
        view: &ReadView,
        accounts: &mut BTreeSet<ObjectId>,
    ) -> Result<(), Fault> {
        let mut rows = 0;
        while rows < STEP_ROWS
            && let Some((group, mut walk)) = self.next_walk()
        {
            let page = view.members_step(&group, walk.after.as_ref(), STEP_ROWS - rows)?;
            rows += 1 + page.members.len();
            for membership in page.members {
                // An account is checked in this step, and a nested group gets a walk of its own.
                let member = AffectedAccounts::member(membership.kind, membership.member);
                self.schedule(member, walk.cause, accounts);
            }
            // `next_walk` has removed the walk. Put it back if it is unfinished, or begin a new one
            // if a change came in meanwhile.
            if page.next.is_some() {
                walk.after = page.next;
                self.walks.insert(group, walk);
            } else if let Some(cause) = walk.next_cause {
                self.schedule(AffectedAccounts::Members(group), cause, accounts);
            }
        }
        self.rows_since_stored += rows;
        Ok(())
    }

    /// Removes and returns the walk of the group after `last_group`, wrapping around at the end.
    fn next_walk(&mut self) -> Option<(ObjectId, Walk)> {
        let later = (Bound::Excluded(self.last_group), Bound::Unbounded);
        let next = self.walks.range(later).next();
        let (group, _) = next.or(self.walks.first_key_value())?;
        self.last_group = *group;
        self.walks.remove_entry(&self.last_group)
    }

    /// Reads the next tokens of the running pass, and adds the accounts that have a grant or a
    /// login via an identity provider.
    fn continue_pass(
        &mut self,
        view: &ReadView,
        now: Time,
        accounts: &mut BTreeSet<ObjectId>,
    ) -> Result<(), Fault> {
        if !self.has_pass() {
            return Ok(());
        }
        // The highest token id skips all tokens of the account that was visited last.
        let after = (self.cursor.account, TokenId::from_bytes([u8::MAX; 8]));
        let (tokens, next) = view.tokens(Some(after), STEP_ROWS, STEP_ROWS, |_| true)?;
        self.rows_since_stored += tokens.len();
        accounts.extend(
            tokens
                .iter()
                .filter(|token| token.grant.is_some() || token.provider.is_some())
                .map(|token| token.account),
        );
        if let Some((last, _)) = next {
            // This account may have more grants among the tokens that were not read.
            accounts.insert(last);
            self.cursor.account = last;
        } else {
            self.cursor.account = START;
            self.cursor.passes -= 1;
            self.cursor.last_pass_end = now;
        }
        Ok(())
    }

    /// Returns the cursor if storing it would save the next leader at least one step, and the last
    /// one is old enough. From then on, it counts as stored.
    fn cursor_to_store(&mut self, now: Time) -> Option<SweepCursor> {
        if self.rows_since_stored < STEP_ROWS
            || now.0.abs_diff(self.cursor_stored_at.0) < NOTE_INTERVAL_MS
        {
            return None;
        }
        self.rows_since_stored = 0;
        self.cursor_stored_at = now;
        // Walks are not stored, so the next leader must read the changes that caused them again.
        // Reading continues after the stored revision, hence the revision before each cause.
        let unfinished = self.walks.values().map(|walk| Revision(walk.cause.0 - 1));
        Some(SweepCursor {
            revision: unfinished.fold(self.cursor.revision, Revision::min),
            ..self.cursor
        })
    }
}

#[cfg(test)]
mod tests;
