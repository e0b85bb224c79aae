//! Notifications for admins: failing checks, new admins, and the daily digest.
//!
//! The leader finds the news. The replicated [`State`] says what was reported already, so that the
//! next leader neither repeats nor forgets it.
//!
//! **Invariant:** news enters the event log with the command that marks it as reported, whether or
//! not email works.
//!
//! **Invariant:** the state has no name of a user, so a purge need not change it.

mod tracker;

pub use self::tracker::{Thresholds, Tracker};
use crate::{
    ObjectId, Revision, StateChangeEvent, StateView, Time,
    engine::execute::{OperationExecution, RuleResult},
    events::{Event, EventKind},
    model::{DAY_MS, HOUR_MS},
};

/// Time of day, in UTC, from which the digest is due.
const DIGEST_TIME_MS: u64 = 7 * HOUR_MS;
/// Maximum number of notices that wait for their emails. The oldest are dropped first.
const UNSENT_MAX: usize = 500;

/// The news that admins have been told. It is stored as one row.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct State {
    /// Revision of the last change; 0 before the first.
    pub version: Revision,
    /// The problems that were reported, and have not ended.
    pub problems: Vec<Problem>,
    /// The accounts that were admins at `admins_revision`, in the order of their ids.
    pub admins: Vec<ObjectId>,
    /// Revision up to which new admins were reported; `None` until `admins` is first stored.
    pub admins_revision: Option<Revision>,
    /// The [`digest_day`] on which the last digest was sent.
    pub digest_day: Time,
    /// News that some admin has not got by email yet, the oldest first.
    pub unsent: Vec<Notice>,
    /// The admins from before the grants in `unsent`. They are told of these grants even if a new
    /// admin has removed them since.
    pub witnesses: Vec<ObjectId>,
    /// Revision whose email addresses of `witnesses` are used, because a new admin can change them.
    pub witnesses_revision: Revision,
}

impl State {
    /// Whether news of a new admin waits for its emails.
    pub fn has_unsent_grant(&self) -> bool {
        self.unsent.iter().any(|notice| notice.news.is_grant())
    }

    /// Stores the admins that result from the changes after `start` and up to `end`.
    pub fn set_admins(&mut self, admins: Vec<ObjectId>, start: Revision, end: Revision) {
        let earlier = std::mem::replace(&mut self.admins, admins);
        self.admins_revision = Some(end);
        if self.witnesses.is_empty() || !self.has_unsent_grant() {
            self.witnesses = earlier;
            self.witnesses_revision = start;
        }
    }
}

/// A reason why a check of `quorid doctor` fails. Its check and its subject identify it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Problem {
    /// Stable name of the check, such as `quorum`.
    pub check: String,
    /// The affected server, source or app; empty for the cluster as a whole.
    pub subject: String,
    /// The finding. It quotes no error of another system, because that could name a user.
    pub summary: String,
    /// The remedy, for an admin.
    pub fix: String,
}

/// An account that has got the admin role.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct NewAdmin {
    /// The user or service account.
    pub account: ObjectId,
    /// The account that made the change, if that is known.
    pub by_account: Option<ObjectId>,
    /// The admin certificate or the source that made the change; empty if none is known.
    pub by_admin: String,
}

/// Something that admins should know.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum News {
    /// A problem has lasted long enough to be reported.
    Failed(Problem),
    /// A reported problem has ended.
    Recovered(Problem),
    /// An account has become an admin.
    AdminAdded(NewAdmin),
}

/// News that waits for its emails.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Notice {
    /// Time at which the leader reported it.
    pub time: Time,
    /// The content.
    pub news: News,
}

/// Replaces the state, unless that has changed since its `version` was read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Update {
    /// The new state, without the effects of `news`.
    pub state: State,
    /// The news to report.
    pub news: Vec<News>,
    /// Whether the news also waits for emails. Without an SMTP server it does not, because admins
    /// would get stale news when they set one up.
    pub is_emailed: bool,
}

impl From<State> for Update {
    fn from(state: State) -> Self {
        Self {
            state,
            news: Vec::new(),
            is_emailed: false,
        }
    }
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Stores an update. Changes nothing if another one came first.
    pub(crate) fn notify(self, update: &Update) -> RuleResult<V> {
        if self.view.notifications()?.version != update.state.version {
            return Ok(self.no_change());
        }
        let mut state = Box::new(update.state.clone());
        state.version = self.revision;
        for news in &update.news {
            news.apply_to(&mut state.problems);
            if update.is_emailed {
                state.unsent.push(Notice {
                    time: self.stamp.time,
                    news: news.clone(),
                });
            }
        }
        let excess = state.unsent.len().saturating_sub(UNSENT_MAX);
        state.unsent.drain(..excess);
        Ok(self.without_record(vec![StateChangeEvent::NotificationsStored(state)]))
    }
}

impl Problem {
    /// Whether both are the same problem, although their texts may differ.
    pub fn is_same(&self, other: &Self) -> bool {
        self.check == other.check && self.subject == other.subject
    }
}

impl News {
    /// Whether it is about a new admin.
    pub const fn is_grant(&self) -> bool {
        matches!(self, Self::AdminAdded(_))
    }

    /// Updates the list of reported problems.
    pub fn apply_to(&self, problems: &mut Vec<Problem>) {
        match self {
            Self::Failed(problem) => problems.push(problem.clone()),
            Self::Recovered(ended) => problems.retain(|problem| !problem.is_same(ended)),
            Self::AdminAdded(_) => {}
        }
    }

    /// The entry for the event log.
    pub(crate) fn event(&self, now: Time) -> Event {
        let of_check = |kind, problem: &Problem, prefix: &str| {
            let mut detail = format!("{prefix}{}", problem.summary);
            detail.truncate(detail.floor_char_boundary(Event::DETAIL_BYTES_MAX));
            Event {
                action: problem.check.clone(),
                detail,
                ..Event::new(kind, now)
            }
        };
        match self {
            Self::Failed(problem) => of_check(EventKind::CheckFailed, problem, ""),
            Self::Recovered(problem) => of_check(EventKind::CheckRecovered, problem, "resolved: "),
            Self::AdminAdded(admin) => Event {
                target: Some(admin.account),
                account: admin.by_account,
                admin: admin.by_admin.clone(),
                ..Event::new(EventKind::AdminAdded, now)
            },
        }
    }
}

/// The day of the latest digest that is due at this time.
pub const fn digest_day(now: Time) -> Time {
    Time(now.0.saturating_sub(DIGEST_TIME_MS)).day()
}

/// Whether a digest is due, given the [`digest_day`] of the last one. A last day that is more than
/// one day ahead came from a wrong clock, and is ignored.
pub fn is_digest_due(last_day: Time, now: Time) -> bool {
    let today = digest_day(now);
    last_day < today || last_day > today.after(DAY_MS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_digest_is_due_once_a_day_even_if_the_clock_jumps_back() {
        let last_day = Time(100 * DAY_MS);
        for (day, hour, is_due) in [
            (100, 7, false),
            (101, 6, false),
            (101, 7, true),
            (100, 6, false),
            (99, 7, false),
            (99, 6, true),
            (3, 12, true),
        ] {
            let now = Time(day * DAY_MS + hour * HOUR_MS);
            assert_eq!(is_digest_due(last_day, now), is_due, "{day} {hour}");
        }
    }
}
