//! Test in which many clients create accounts with POSIX numbers while leaders are killed. No
//! number may be assigned twice, and every acknowledged account must have its number.

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering},
};

use anyhow::Context as _;
use futures_util::StreamExt as _;
use quorid_api::{Account, Client, NewAccount, Read};
use quorid_history::report::TestRunReport;
use tokio::{task::JoinSet, time::Instant};

use crate::{
    campaign::{LocalOrRemoteTestServers, PATIENCE},
    under_load::{self, CLIENTS, LeaderKillTestPlan, TestWriteProgressCounters},
};

/// An account with its POSIX number.
#[derive(Debug, Clone, PartialEq, Eq)]
struct AccountWithPosixNumber {
    login_name: String,
    id: String,
    number: String,
}

/// Creates `accounts` accounts on a new cluster while its leaders are killed, and checks all POSIX
/// numbers.
pub(crate) async fn run(
    servers: &LocalOrRemoteTestServers,
    accounts: u64,
    kills: u64,
) -> anyhow::Result<TestRunReport> {
    let mut cluster = under_load::cluster(servers, |builder| builder).await?;
    let begun = Instant::now();
    let progress = Arc::new(TestWriteProgressCounters::default());
    let mut clients = JoinSet::new();
    for _ in 0..CLIENTS {
        let client = cluster.admin()?.with_deadline(PATIENCE);
        clients.spawn(make(client, accounts, Arc::clone(&progress)));
    }
    let mut report = TestRunReport::default();
    let load = LeaderKillTestPlan {
        what: "numbers",
        changes: accounts,
        kills,
    };
    load.kill_leaders(&mut cluster, &progress, &mut report, async |_, _| Ok(()))
        .await?;
    let mut acknowledged = Vec::new();
    while let Some(made) = clients.join_next().await {
        let (made, failed) = made.context("a client failed")?;
        acknowledged.extend(made);
        report.violations.extend(failed);
    }
    under_load::check_servers(&mut cluster, &mut report).await?;
    let listed = list(&cluster.admin()?).await?;
    report.violations.extend(check(&acknowledged, &listed));
    let count = acknowledged.len() as u64;
    report.add("numbers: accounts acknowledged", count);
    println!("{:>8.1?}  {count} accounts with numbers", begun.elapsed());
    under_load::keep_if_wrong(&mut cluster, &report);
    cluster.stop_all().await?;
    Ok(report)
}

/// Test client that creates accounts until enough were started. Returns the acknowledged accounts,
/// and descriptions of failed requests.
async fn make(
    client: Client,
    accounts: u64,
    progress: Arc<TestWriteProgressCounters>,
) -> (Vec<AccountWithPosixNumber>, Vec<String>) {
    let (mut made, mut failed) = (Vec::new(), Vec::new());
    loop {
        let account = progress.begun.fetch_add(1, Ordering::Relaxed);
        if account >= accounts {
            return (made, failed);
        }
        let username = format!("numbered-{account}");
        let new = NewAccount {
            login_name: username.clone(),
            real_name: "Numbered".to_owned(),
            assign_posix_number: true,
            ..NewAccount::default()
        };
        match client.create_account(new).await {
            Ok(account) => {
                made.push(numbered(account));
                progress.acknowledged.fetch_add(1, Ordering::Relaxed);
            }
            // Every failed request is a violation: the client retries until its deadline, which is
            // longer than any election.
            Err(error) => failed.push(format!("creating {username}: {error}")),
        }
    }
}

async fn list(client: &Client) -> anyhow::Result<Vec<AccountWithPosixNumber>> {
    let mut listed = Box::pin(client.accounts(Read::Linearizable));
    let mut accounts = Vec::new();
    while let Some(account) = listed.next().await {
        accounts.push(numbered(account.context("listing all accounts")?));
    }
    Ok(accounts)
}

/// Converts an account for the check of POSIX numbers. If it has several numbers, they are joined
/// into a text that is not a valid number, so that the check fails.
fn numbered(account: Account) -> AccountWithPosixNumber {
    let numbers = account
        .attributes
        .into_iter()
        .filter(|attribute| attribute.name == "posix_number")
        .flat_map(|attribute| attribute.values);
    AccountWithPosixNumber {
        login_name: account.login_name,
        id: account.id,
        number: numbers.collect::<Vec<_>>().join(" and "),
    }
}

/// Checks that each listed account has one POSIX number which no other has, and that every
/// acknowledged account is listed unchanged.
fn check(
    acknowledged: &[AccountWithPosixNumber],
    listed: &[AccountWithPosixNumber],
) -> Vec<String> {
    let mut violations = Vec::new();
    let mut by_number: BTreeMap<&str, &AccountWithPosixNumber> = BTreeMap::new();
    let mut by_name: BTreeMap<&str, &AccountWithPosixNumber> = BTreeMap::new();
    for account in listed {
        if account.number.parse::<u32>().is_err() {
            violations.push(format!("expected exactly one POSIX number: {account:?}"));
        }
        if let Some(other) = by_number.insert(&account.number, account) {
            violations.push(format!(
                "POSIX number assigned twice: {other:?} and {account:?}"
            ));
        }
        if let Some(other) = by_name.insert(&account.login_name, account) {
            violations.push(format!("login name used twice: {other:?} and {account:?}"));
        }
    }
    for account in acknowledged {
        match by_name.get(account.login_name.as_str()) {
            Some(found) if *found == account => {}
            Some(found) => {
                violations.push(format!(
                    "acknowledged as {account:?}, but listed as {found:?}"
                ));
            }
            None => violations.push(format!("acknowledged, but missing: {account:?}")),
        }
    }
    violations
}

#[cfg(test)]
mod tests {
    use super::*;

    fn account(username: &str, number: &str) -> AccountWithPosixNumber {
        AccountWithPosixNumber {
            login_name: username.to_owned(),
            id: format!("id of {username}"),
            number: number.to_owned(),
        }
    }

    #[test]
    fn numbers_given_twice_missing_or_changed_are_found() {
        let (one, two) = (account("one", "70000"), account("two", "70001"));
        let both = [one.clone(), two.clone()];
        for (acknowledged, listed, found) in [
            (&both[..], &both[..], None),
            // The second account was created, but its acknowledgement did not reach the client.
            (&both[..1], &both[..], None),
            (&both[..], &both[..1], Some("acknowledged, but missing")),
            (
                &[][..],
                &[one.clone(), account("two", "70000")][..],
                Some("POSIX number assigned twice"),
            ),
            (
                &both[..1],
                &[account("one", "70002")][..],
                Some("acknowledged as"),
            ),
            (
                &[][..],
                &[account("one", "")][..],
                Some("expected exactly one POSIX number"),
            ),
            (
                &[][..],
                &[account("one", "70000 and 70001")][..],
                Some("expected exactly one POSIX number"),
            ),
        ] {
            let violations = check(acknowledged, listed);
            match found {
                None => assert_eq!(violations, Vec::<String>::new()),
                Some(found) => assert!(
                    matches!(&violations[..], [one] if one.starts_with(found)),
                    "{violations:?} instead of {found}"
                ),
            }
        }
    }
}
