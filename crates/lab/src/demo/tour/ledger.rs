//! Comparison of the acknowledged changes with the accounts that every server has.

use std::collections::{BTreeMap, BTreeSet};

use quorid_api::Account;
use serde_json::json;

use super::{EVENT_TIMEOUT, TourState};
use crate::{demo::writers::WriteResults, error::LabResult};

/// The accounts that every server must have, because the cluster has acknowledged their creation.
#[derive(Debug, Default)]
pub(super) struct Ledger {
    /// Username of each acknowledged account, by the account's id.
    usernames: BTreeMap<String, String>,
    /// Usernames of accounts whose creation has an unknown outcome. These accounts may exist.
    possible: BTreeSet<String>,
}

/// Differences between the accounts on a server and the acknowledged accounts.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct DemoAccountDiscrepancies {
    /// Acknowledged accounts that the server does not have.
    missing: usize,
    /// Accounts on the server that the ledger lists neither as acknowledged nor as possible.
    unexpected: usize,
    /// Acknowledged accounts that have another username on the server.
    renamed: usize,
}

impl Ledger {
    /// Creates the list of acknowledged accounts from the accounts that exist already.
    pub(super) fn begin(accounts: Vec<Account>) -> Self {
        let entry = |account: Account| (account.id, account.login_name);
        Self {
            usernames: accounts.into_iter().map(entry).collect(),
            possible: BTreeSet::new(),
        }
    }

    pub(super) fn add(&mut self, writes: &WriteResults) {
        for created in &writes.acknowledged {
            self.usernames
                .insert(created.id.clone(), created.login_name.clone());
        }
        let failed = writes.failed.iter().map(|(name, _)| name.clone());
        self.possible.extend(failed);
    }

    pub(super) fn rename(&mut self, id: &str, username: &str) {
        self.usernames.insert(id.to_owned(), username.to_owned());
    }

    pub(super) fn len(&self) -> usize {
        self.usernames.len()
    }

    fn compare(&self, stored: &[Account]) -> DemoAccountDiscrepancies {
        let mut difference = DemoAccountDiscrepancies::default();
        let mut found = 0;
        for account in stored {
            if let Some(name) = self.usernames.get(&account.id) {
                found += 1;
                if *name != account.login_name {
                    difference.renamed += 1;
                }
            } else if !self.possible.contains(&account.login_name) {
                difference.unexpected += 1;
            }
        }
        difference.missing = self.usernames.len() - found;
        difference
    }
}

/// Checks that every running server has exactly the acknowledged accounts, and that the states of
/// the servers are equal.
pub(super) async fn verify(tour: &mut TourState<'_>) -> LabResult {
    let leader = tour.cluster.leader(EVENT_TIMEOUT).await?;
    // The leader's last applied revision includes all changes that were acknowledged before.
    let revision = tour.cluster.status(leader).await?.applied_index;
    let servers: Vec<_> = tour.cluster.reachable().collect();
    let mut summaries = Vec::new();
    let mut missing = 0;
    let mut all_match = true;
    for server in servers {
        let stored = tour.cluster.accounts_of(server, revision).await?;
        let difference = tour.ledger.compare(&stored);
        missing = missing.max(difference.missing);
        all_match &= difference == DemoAccountDiscrepancies::default();
        let mut summary = format!("{} has {}", tour.name(server), stored.len());
        if difference != DemoAccountDiscrepancies::default() {
            summary.push_str(&format!(" ({difference:?})"));
        }
        summaries.push(summary);
    }
    tour.narrator.figures(json!({
        "accounts": tour.ledger.len(),
        "lost": missing,
        "servers_compared": summaries.len(),
    }));
    tour.narrator.check(
        all_match,
        "every running server has every acknowledged account, once",
        format!("of {}: {}", tour.ledger.len(), summaries.join(", ")),
    )?;
    let digests = tour.cluster.digests(EVENT_TIMEOUT).await?;
    tour.narrator
        .figures(json!({"states_equal": digests.equal()}));
    let digest = digests
        .digests
        .first()
        .map_or("", |(_, digest)| digest.as_str());
    tour.narrator.check(
        digests.equal(),
        format!("the states of {} are identical", tour.running()),
        format!(
            "SHA-256 {}.. at revision {}",
            digest.get(..12).unwrap_or(digest),
            digests.revision
        ),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn account(id: &str, username: &str) -> Account {
        Account {
            id: id.to_owned(),
            login_name: username.to_owned(),
            ..Account::default()
        }
    }

    #[test]
    fn lost_duplicate_and_renamed_accounts_are_distinguished() {
        let mut ledger = Ledger::begin(vec![account("1", "a"), account("2", "b")]);
        ledger.add(&WriteResults {
            acknowledged: Vec::new(),
            failed: vec![("maybe".to_owned(), "no answer".to_owned())],
        });
        ledger.rename("1", "z");
        let difference = |stored: &[Account]| {
            let DemoAccountDiscrepancies {
                missing,
                unexpected,
                renamed,
            } = ledger.compare(stored);
            (missing, unexpected, renamed)
        };
        assert_eq!(
            difference(&[account("1", "z"), account("2", "b")]),
            (0, 0, 0)
        );
        assert_eq!(difference(&[account("1", "a")]), (1, 0, 1));
        let more = [account("1", "z"), account("2", "b"), account("3", "b")];
        assert_eq!(difference(&more), (0, 1, 0));
        let possible = [account("1", "z"), account("2", "b"), account("3", "maybe")];
        assert_eq!(difference(&possible), (0, 0, 0));
    }
}
