//! The evidence of a user's accounts at a SCIM target, and the status that follows from it.
//!
//! **Invariant:** only an [`Observation`] of the target adds or resolves evidence. No change in the
//! directory does, so a renamed user keeps the accounts that were found under the old name.
//!
//! The evidence is in these fields of the user's [`RemoteCopy`], where an empty id means none:
//!
//! - `id`: the account that Quorid manages.
//! - `namesake`: an active account of the user that Quorid does not manage.
//! - `other_ids`: all other accounts that were ever found.
//! - `conflicts`: the creations that the target rejected with 409. Each proves that there is an
//!   account, but not which.

use super::{CopyState, RemoteCopy};
use crate::model::Revision;

/// Maximum number of other accounts, and of conflicts, that are stored for one user.
const KNOWN_MAX: usize = 16;

/// A conflict without names. It stands for all accounts and conflicts beyond [`KNOWN_MAX`] and is
/// never resolved, so the user never counts as deprovisioned.
const OVERFLOW: SentNames = SentNames {
    user_name: String::new(),
    mail: String::new(),
};

/// The names with which the creation of a user was sent.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SentNames {
    /// The `userName`.
    pub user_name: String,
    /// The email address; empty if the user had none.
    pub mail: String,
}

/// Something that a target has shown about one user. A single string is the target's id of an
/// account.
#[derive(Debug, Clone, Copy)]
pub enum Observation<'a> {
    /// It has rejected the creation with 409, so it has an account with one of these names.
    Conflict(&'a SentNames),
    /// It has created the account, so these names were free.
    Created(&'a SentNames),
    /// It has shown an account with these usernames and addresses, whoever owns it.
    Names(&'a [String]),
    /// It has shown an active account of the user that Quorid does not manage.
    Active(&'a str),
    /// It has shown this account as inactive, or has proved that it is gone.
    Closed(&'a str),
    /// It has shown that this account now belongs to another user.
    Reassigned(&'a str),
    /// It has or had this account, and does not show its state.
    Unlisted(&'a str),
}

/// Whether a user who must not have access to an app has been deprovisioned there.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Deprovisioning {
    /// The target has not answered since the user left, or shows an active account.
    Pending,
    /// The target has an account that it does not show. Only an admin can close this.
    Hidden,
    /// Every known account was seen inactive, or is gone.
    Confirmed,
    /// No account was ever known, and searches find none. This does not prove that there is none.
    NoAccountFound,
}

impl SentNames {
    /// The names that are not empty.
    pub fn iter(&self) -> impl Iterator<Item = &str> {
        let names = [self.user_name.as_str(), self.mail.as_str()].into_iter();
        names.filter(|name| !name.is_empty())
    }
}

impl RemoteCopy {
    /// Adds an observation to the evidence.
    pub fn record(&mut self, observation: Observation<'_>) {
        match observation {
            Observation::Conflict(names) => self.add_conflict(names.clone()),
            // Any of a conflict's names may have caused it, so all of them must have been free.
            Observation::Created(names) => self.resolve_conflicts(|conflict| {
                let mut sent = conflict.iter();
                sent.all(|sent| names.iter().any(|name| name.eq_ignore_ascii_case(sent)))
            }),
            // An account with just one of a conflict's names is enough to explain it.
            Observation::Names(shown) => self.resolve_conflicts(|conflict| {
                let mut sent = conflict.iter();
                sent.any(|sent| shown.iter().any(|name| name.eq_ignore_ascii_case(sent)))
            }),
            Observation::Active(id) => {
                self.remember(id);
                // There is room for one namesake only, so the previous one moves to `other_ids`.
                self.dismiss_namesake();
                id.clone_into(&mut self.namesake);
            }
            Observation::Closed(id) => {
                self.remember(id);
                if self.namesake == id {
                    self.namesake.clear();
                }
            }
            Observation::Reassigned(id) => {
                self.other_ids.retain(|other| other != id);
                for known in [&mut self.id, &mut self.namesake] {
                    if known == id {
                        known.clear();
                    }
                }
            }
            Observation::Unlisted(id) => self.remember(id),
        }
    }

    /// The user's status. It is pending unless the target has confirmed, later than the revision
    /// `after`, that the user has no active account. With `None`, evidence of any age counts.
    pub fn deprovisioning(&self, after: Option<Revision>) -> Deprovisioning {
        let is_stale = after.is_some_and(|after| self.check_revision <= after);
        if is_stale || self.state != CopyState::Inactive || !self.namesake.is_empty() {
            Deprovisioning::Pending
        } else if self.has_conflict {
            Deprovisioning::Hidden
        } else if self.id.is_empty() && self.other_ids.is_empty() {
            Deprovisioning::NoAccountFound
        } else {
            Deprovisioning::Confirmed
        }
    }

    /// The ids of the known accounts other than the managed one.
    pub fn other_accounts(&self) -> Vec<String> {
        let mut ids = self.other_ids.clone();
        if !self.namesake.is_empty() && !ids.contains(&self.namesake) {
            ids.push(self.namesake.clone());
        }
        ids.retain(|id| *id != self.id);
        ids
    }

    /// Moves the [namesake](Self::namesake) to the other known accounts, so that it no longer
    /// counts as active.
    pub fn dismiss_namesake(&mut self) {
        let id = std::mem::take(&mut self.namesake);
        self.remember(&id);
    }

    /// Erases all evidence but the managed account, for a user who was purged.
    pub fn forget_others(&mut self) {
        self.namesake.clear();
        self.other_ids.clear();
        self.conflicts.clear();
        self.has_conflict = false;
    }

    /// Adds an account to `other_ids`, or stores [`OVERFLOW`] if that list is full.
    fn remember(&mut self, id: &str) {
        if id.is_empty() || id == self.id || self.other_ids.iter().any(|other| other == id) {
            return;
        }
        if self.other_ids.len() < KNOWN_MAX {
            self.other_ids.push(id.to_owned());
        } else {
            self.add_conflict(OVERFLOW);
        }
    }

    /// Stores a conflict, or [`OVERFLOW`] in its place if the list is full.
    fn add_conflict(&mut self, mut names: SentNames) {
        if self.conflicts.len() >= KNOWN_MAX && !self.conflicts.contains(&names) {
            names = OVERFLOW;
        }
        if !self.conflicts.contains(&names) {
            self.conflicts.push(names);
        }
        self.has_conflict = true;
    }

    /// Removes the conflicts for which `is_resolved` is true, except [`OVERFLOW`].
    ///
    /// Below feature level 15, only `has_conflict` is stored, so any call clears it.
    fn resolve_conflicts(&mut self, is_resolved: impl Fn(&SentNames) -> bool) {
        self.conflicts
            .retain(|conflict| *conflict == OVERFLOW || !is_resolved(conflict));
        self.has_conflict = !self.conflicts.is_empty();
    }
}

#[cfg(test)]
mod tests {
    use super::{Deprovisioning::*, Observation::*, *};

    fn names(user_name: &str, email: &str) -> SentNames {
        SentNames {
            user_name: user_name.to_owned(),
            mail: email.to_owned(),
        }
    }

    fn status(observations: &[Observation<'_>]) -> Deprovisioning {
        let mut copy = RemoteCopy::absent();
        observations.iter().for_each(|seen| copy.record(*seen));
        copy.deprovisioning(None)
    }

    #[test]
    fn only_the_target_resolves_evidence() {
        let old = names("ana", "ana@example.org");
        let renamed = names("alima", "ana@example.org");
        let shown = ["ANA@example.org".to_owned()];
        let stranger = ["ben".to_owned()];
        for (observations, expected) in [
            (&[][..], NoAccountFound),
            (&[Active("1")], Pending),
            (&[Active("1"), Closed("2")], Pending),
            (&[Active("1"), Closed("1")], Confirmed),
            (&[Active("1"), Reassigned("1")], NoAccountFound),
            (&[Conflict(&old)], Hidden),
            (&[Conflict(&old), Names(&stranger)], Hidden),
            (&[Conflict(&old), Created(&renamed)], Hidden),
            (
                &[Conflict(&old), Conflict(&renamed), Created(&renamed)],
                Hidden,
            ),
            (&[Conflict(&old), Created(&old)], NoAccountFound),
            (&[Conflict(&old), Names(&shown), Closed("1")], Confirmed),
        ] {
            assert_eq!(status(observations), expected, "{observations:?}");
        }
    }

    #[test]
    fn accounts_that_do_not_fit_keep_the_status_open() {
        let ids: Vec<_> = (0..=KNOWN_MAX).map(|id| id.to_string()).collect();
        let mut observations: Vec<_> = ids.iter().map(|id| Closed(id)).collect();
        assert_eq!(status(&observations[1..]), Confirmed);
        let free = names("ana", "");
        observations.push(Created(&free));
        assert_eq!(status(&observations), Hidden);
    }

    #[test]
    fn an_answer_from_before_the_departure_is_no_evidence() {
        let copy = RemoteCopy {
            id: "1".to_owned(),
            check_revision: Revision(7),
            ..RemoteCopy::absent()
        };
        assert_eq!(copy.deprovisioning(Some(Revision(6))), Confirmed);
        assert_eq!(copy.deprovisioning(Some(Revision(7))), Pending);
    }
}
