//! The logins that one server has answered, in bounded memory.

use std::{
    cmp::Reverse,
    collections::{HashMap, VecDeque},
    net::IpAddr,
};

use quorid_directory::{ObjectId, Time};

use super::{Interface, LoginCounts, LoginFailure, LoginWay, RecentLogins};

pub(super) const HOUR_MS: u64 = 60 * 60 * 1_000;
/// Number of hours whose logins are counted.
pub(super) const HOURS: u64 = 7 * 24;
/// Number of entries that remain after an eviction: 90% of the maximum, so that evictions are rare.
const AFTER_EVICTION: usize = RecentLogins::OF_SERVER_MAX / 10 * 9;

/// A login attempt without its account and time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Attempt {
    pub(super) address: Option<IpAddr>,
    pub(super) way: LoginWay,
    pub(super) interface: Interface,
    pub(super) app: Option<ObjectId>,
    pub(super) failure: Option<LoginFailure>,
}

/// Identical attempts on one day.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct MergedAttempts {
    pub(super) attempt: Attempt,
    pub(super) first: Time,
    pub(super) last: Time,
    pub(super) count: u64,
}

impl MergedAttempts {
    /// Adds these attempts to the entry for equal ones. Returns false if there is none.
    pub(super) fn merge_into(&self, entries: &mut [Self]) -> bool {
        let is_equal = |entry: &&mut Self| {
            entry.attempt == self.attempt && entry.last.day() == self.last.day()
        };
        let Some(entry) = entries.iter_mut().find(is_equal) else {
            return false;
        };
        entry.first = entry.first.min(self.first);
        entry.last = entry.last.max(self.last);
        entry.count = entry.count.saturating_add(self.count);
        true
    }

    fn is_kept(&self, now: Time) -> bool {
        now < self.last.after(RecentLogins::KEPT_MS)
    }
}

/// Successes and failures are kept apart, so that failed attempts cannot evict a successful login.
#[derive(Debug, Default)]
pub(crate) struct LoginTable {
    successes: Entries,
    failures: Entries,
    /// Login counts for the last [`HOURS`] hours in which the server ran, the oldest first.
    hours: VecDeque<LoginCounts>,
}

impl LoginTable {
    /// Records an attempt. One without an account is only counted.
    pub(super) fn record(&mut self, account: Option<ObjectId>, attempt: Attempt, now: Time) {
        let hour = self.advance(now);
        let entries = if attempt.failure.is_some() {
            hour.failed += 1;
            &mut self.failures
        } else {
            // Opening an app in an existing session does not count as a login.
            if attempt.app.is_none() {
                hour.succeeded += 1;
            }
            &mut self.successes
        };
        if let Some(account) = account {
            let single = MergedAttempts {
                attempt,
                first: now,
                last: now,
                count: 1,
            };
            entries.add(account, single);
        }
    }

    /// Returns the counts of the current hour. When a new hour begins, drops the expired entries.
    pub(crate) fn advance(&mut self, now: Time) -> &mut LoginCounts {
        let start = Time(now.0 - now.0 % HOUR_MS);
        if self.hours.back().is_none_or(|hour| hour.start != start) {
            if self.hours.len() as u64 == HOURS {
                self.hours.pop_front();
            }
            self.hours.push_back(LoginCounts {
                start,
                succeeded: 0,
                failed: 0,
            });
            for entries in [&mut self.successes, &mut self.failures] {
                entries.retain(|_, _, entry| entry.is_kept(now));
            }
        }
        self.hours.back_mut().expect("the running hour was added")
    }

    pub(super) fn of_account(&self, account: &ObjectId, now: Time) -> Vec<MergedAttempts> {
        let lists = [&self.successes, &self.failures].map(|list| list.by_account.get(account));
        let all = lists.into_iter().flatten().flatten();
        all.filter(|entry| entry.is_kept(now)).copied().collect()
    }

    /// All entries. The successes of an account are together, and so are its failures.
    pub(super) fn all(&self, now: Time) -> Vec<(ObjectId, MergedAttempts)> {
        let successes = self.successes.by_account.iter();
        let lists = successes.chain(&self.failures.by_account);
        let all =
            lists.flat_map(|(account, entries)| entries.iter().map(|entry| (*account, *entry)));
        all.filter(|(_, entry)| entry.is_kept(now)).collect()
    }

    /// Adds the entries and hours from before a restart.
    pub(super) fn load(
        &mut self,
        logins: impl Iterator<Item = (ObjectId, MergedAttempts)>,
        hours: impl Iterator<Item = LoginCounts>,
    ) {
        for (account, attempts) in logins {
            match attempts.attempt.failure {
                Some(_) => self.failures.add(account, attempts),
                None => self.successes.add(account, attempts),
            }
        }
        for saved in hours {
            match self
                .hours
                .binary_search_by_key(&saved.start, |hour| hour.start)
            {
                Ok(at) => {
                    self.hours[at].succeeded += saved.succeeded;
                    self.hours[at].failed += saved.failed;
                }
                Err(at) => self.hours.insert(at, saved),
            }
        }
        let excess = self.hours.len().saturating_sub(HOURS as usize);
        self.hours.drain(..excess);
    }

    pub(super) fn hours(&self) -> Vec<LoginCounts> {
        self.hours.iter().copied().collect()
    }
}

/// The entries of all accounts for one outcome: success or failure.
#[derive(Debug, Default)]
struct Entries {
    /// Entries of each account, the newest first.
    by_account: HashMap<ObjectId, Vec<MergedAttempts>>,
    /// Total number of entries in all lists.
    len: usize,
}

impl Entries {
    fn add(&mut self, account: ObjectId, new: MergedAttempts) {
        let entries = self.by_account.entry(account).or_default();
        if new.merge_into(entries) {
            entries.sort_by_key(|entry| Reverse(entry.last));
            return;
        }
        if entries.len() == RecentLogins::OF_ACCOUNT_MAX {
            // The new entry replaces the account's oldest, so the total stays the same.
            entries.pop();
        } else {
            // Grow by one entry instead of doubling, to save memory.
            entries.reserve_exact(1);
            self.len += 1;
        }
        let position = entries.partition_point(|entry| entry.last > new.last);
        entries.insert(position, new);
        if self.len > RecentLogins::OF_SERVER_MAX {
            self.evict();
        }
    }

    /// Shortens the longest lists. An account loses its newest entry only when no account has a
    /// second one.
    fn evict(&mut self) {
        // `rank` is an entry's position in its account's list, 0 for the newest. The entries with
        // the lowest keys stay: by rank, then the newest. The account only breaks ties.
        let key = |account: &ObjectId, rank: usize, entry: &MergedAttempts| {
            (rank, Reverse(entry.last), *account)
        };
        let mut keys = Vec::with_capacity(self.len);
        for (account, entries) in &self.by_account {
            let ranked = entries.iter().enumerate();
            keys.extend(ranked.map(|(rank, entry)| key(account, rank, entry)));
        }
        let (_, &mut first_evicted, _) = keys.select_nth_unstable(AFTER_EVICTION);
        self.retain(|account, rank, entry| key(account, rank, entry) < first_evicted);
    }

    /// Cuts each list at its first entry that is not kept. `is_kept` also gets the position in the
    /// list.
    fn retain(&mut self, is_kept: impl Fn(&ObjectId, usize, &MergedAttempts) -> bool) {
        self.len = 0;
        self.by_account.retain(|account, entries| {
            let ranked = entries.iter().enumerate();
            let kept = ranked.take_while(|(rank, entry)| is_kept(account, *rank, entry));
            entries.truncate(kept.count());
            entries.shrink_to_fit();
            self.len += entries.len();
            !entries.is_empty()
        });
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    const WRONG: Option<LoginFailure> = Some(LoginFailure::WrongPassword);

    fn account(number: u32) -> ObjectId {
        ObjectId::from_bytes(u128::from(number).to_be_bytes())
    }

    fn attempt(address: u32, failure: Option<LoginFailure>) -> Attempt {
        Attempt {
            address: Some(Ipv4Addr::from_bits(address).into()),
            way: LoginWay::Password,
            interface: Interface::Ldap,
            app: None,
            failure,
        }
    }

    #[test]
    fn equal_logins_of_one_day_are_one_entry() {
        let mut table = LoginTable::default();
        for (address, ms) in [(1, 1), (2, 2), (1, 3), (1, 24 * HOUR_MS)] {
            table.record(Some(account(1)), attempt(address, None), Time(ms));
        }
        let entries = table.of_account(&account(1), Time(24 * HOUR_MS));
        let entries: Vec<_> = entries
            .iter()
            .map(|entry| (entry.first.0, entry.count))
            .collect();
        assert_eq!(entries, [(24 * HOUR_MS, 1), (1, 2), (2, 1)]);
    }

    #[test]
    fn a_guesser_pushes_out_no_success_and_no_failure_of_another_account() {
        let mut table = LoginTable::default();
        table.record(Some(account(0)), attempt(0, WRONG), Time(0));
        table.record(Some(account(1)), attempt(0, None), Time(0));
        for victim in 1..3_000 {
            for address in 0..25 {
                table.record(Some(account(victim)), attempt(address, WRONG), Time(1));
                assert!(table.failures.len <= RecentLogins::OF_SERVER_MAX);
            }
        }
        let kept = |number| table.of_account(&account(number), Time(1));
        assert_eq!(kept(0).len(), 1);
        assert_eq!(kept(1)[0].attempt, attempt(0, None));
        assert!(kept(1).len() < RecentLogins::OF_ACCOUNT_MAX, "evicted");
        assert_eq!(kept(2_999).len(), RecentLogins::OF_ACCOUNT_MAX);
    }

    #[test]
    fn with_more_accounts_than_entries_the_newest_logins_stay() {
        let mut table = LoginTable::default();
        for number in 0..60_000 {
            table.record(Some(account(number)), attempt(0, None), Time(number.into()));
        }
        assert!(table.successes.by_account.len() <= RecentLogins::OF_SERVER_MAX);
        let kept = |number| table.of_account(&account(number), Time(60_000)).len();
        assert_eq!([kept(0), kept(20_000), kept(59_999)], [0, 1, 1]);
    }

    #[test]
    fn entries_and_hours_expire() {
        let mut table = LoginTable::default();
        table.record(Some(account(1)), attempt(0, None), Time(0));
        let kept = |ms| table.of_account(&account(1), Time(ms)).len();
        let end = RecentLogins::KEPT_MS;
        assert_eq!([kept(end - 1), kept(end)], [1, 0]);
        for hour in 1..=end / HOUR_MS {
            table.record(None, attempt(0, WRONG), Time(hour * HOUR_MS));
        }
        assert!(table.successes.by_account.is_empty() && table.failures.by_account.is_empty());
        let failed: Vec<_> = table.hours().iter().map(|hour| hour.failed).collect();
        assert_eq!(failed, [1; HOURS as usize]);
    }
}
