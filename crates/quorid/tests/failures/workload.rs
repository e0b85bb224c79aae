//! Test clients that create, rename, delete and look up accounts, and check every answer.
//!
//! Each client uses its own usernames and sends one request after the other, so it always knows
//! the correct answer. At the end, all accounts are compared, including their etags. An etag is the
//! log index of the account's last change, so it reveals a change that was made twice.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use quorid_api::{
    Account, AccountName, Client, DeleteAccount, Error, NewAccount, Read, Reason, UpdateAccount,
};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use tokio::{
    sync::{RwLock, RwLockWriteGuard},
    task::JoinSet,
    time::sleep,
};
use uuid::Uuid;

/// Maximum number of accounts of one test client. When it has more, it deletes one of them.
const ACCOUNTS_MAX: usize = 40;

/// Acknowledged changes and wrong answers that one test client has recorded.
#[derive(Default)]
pub(crate) struct TestClientObservations {
    /// Accounts that must exist according to the changes that were acknowledged, by id.
    pub(crate) accounts: BTreeMap<Uuid, Account>,
    /// Usernames that no account may have, because they were given up by a deletion or a change
    /// of name.
    pub(crate) freed: Vec<String>,
    /// Times at which the test client's changes were acknowledged.
    pub(crate) acknowledged: Vec<Instant>,
    /// Number of the test client's account lookups that were answered.
    pub(crate) lookups: u64,
    /// Descriptions of wrong answers that the test client received.
    pub(crate) violations: Vec<String>,
}

/// Running test clients, and the number of their acknowledged changes.
pub(crate) struct RunningTestWorkload {
    stop: Arc<AtomicBool>,
    /// Each running request holds this for reading.
    gate: Arc<RwLock<()>>,
    /// Number of changes of all test clients that were acknowledged so far.
    changes: Arc<AtomicUsize>,
    clients: JoinSet<TestClientObservations>,
}

impl RunningTestWorkload {
    /// Starts a task for each test client. The seed determines the clients' requests, but not their
    /// timing.
    pub(crate) fn start(clients: Vec<Client>, seed: u64) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let gate = Arc::default();
        let changes = Arc::new(AtomicUsize::new(0));
        let mut tasks = JoinSet::new();
        for (number, client) in clients.into_iter().enumerate() {
            let random = StdRng::seed_from_u64(seed + number as u64);
            let worker = TestWorkloadClient {
                number,
                client,
                random,
                made: 0,
                changes: Arc::clone(&changes),
                told: TestClientObservations::default(),
            };
            tasks.spawn(worker.work(Arc::clone(&stop), Arc::clone(&gate)));
        }
        Self {
            stop,
            gate,
            changes,
            clients: tasks,
        }
    }

    /// Waits until the test clients have made `wanted` further changes that were acknowledged.
    pub(crate) async fn more(&self, wanted: usize, patience: Duration) {
        let until = self.changes.load(Ordering::Relaxed) + wanted;
        let deadline = Instant::now() + patience;
        while self.changes.load(Ordering::Relaxed) < until {
            assert!(
                Instant::now() < deadline,
                "no {wanted} more changes were acknowledged within {patience:?}"
            );
            sleep(Duration::from_millis(5)).await;
        }
    }

    /// Waits for the running requests, and holds back further ones until the guard is dropped.
    pub(crate) async fn pause(&self) -> RwLockWriteGuard<'_, ()> {
        self.gate.write().await
    }

    /// Stops all test clients after their current requests. Returns the acknowledged changes and
    /// wrong answers that each has recorded.
    pub(crate) async fn finish(mut self) -> Vec<TestClientObservations> {
        self.stop.store(true, Ordering::Relaxed);
        let mut all = Vec::new();
        while let Some(told) = self.clients.join_next().await {
            all.push(told.expect("a client does not panic"));
        }
        all
    }
}

struct TestWorkloadClient {
    number: usize,
    client: Client,
    random: StdRng,
    made: u64,
    changes: Arc<AtomicUsize>,
    told: TestClientObservations,
}

impl TestWorkloadClient {
    async fn work(
        mut self,
        stop: Arc<AtomicBool>,
        gate: Arc<RwLock<()>>,
    ) -> TestClientObservations {
        while !stop.load(Ordering::Relaxed) && self.told.violations.is_empty() {
            let _running = gate.read().await;
            let choice = self.random.random_range(0..10);
            let done = match choice {
                _ if self.told.accounts.is_empty() => self.create().await,
                _ if self.told.accounts.len() >= ACCOUNTS_MAX => self.delete().await,
                0..4 => self.create().await,
                4..6 => self.rename().await,
                6 => self.delete().await,
                _ => self.look_up().await,
            };
            if let Err(error) = done {
                self.violation(format!("a request failed for good: {error}"));
            }
        }
        self.told
    }

    fn violation(&mut self, what: String) {
        self.told
            .violations
            .push(format!("client {}: {what}", self.number));
    }

    fn new_name(&mut self) -> String {
        self.made += 1;
        format!("c{}-{}", self.number, self.made)
    }

    fn any(&mut self) -> Account {
        let choice = self.random.random_range(0..self.told.accounts.len());
        let account = self.told.accounts.values().nth(choice);
        account.expect("it has that many").clone()
    }

    fn acknowledged(&mut self) {
        self.told.acknowledged.push(Instant::now());
        self.changes.fetch_add(1, Ordering::Relaxed);
    }

    fn holds(&mut self, account: Account) {
        self.acknowledged();
        self.told.accounts.insert(id(&account), account);
    }

    async fn create(&mut self) -> Result<(), Error> {
        let username = self.new_name();
        let new = NewAccount {
            login_name: username.clone(),
            real_name: format!("Client {}", self.number),
            ..NewAccount::default()
        };
        let account = self.client.create_account(new).await?;
        if account.login_name != username {
            self.violation(format!("created {username}, got {}", account.login_name));
        }
        self.holds(account);
        Ok(())
    }

    async fn rename(&mut self) -> Result<(), Error> {
        let old = self.any();
        let new_name = self.new_name();
        let mut update = UpdateAccount::of(AccountName::Id(id(&old)));
        update.login_name = Some(new_name.clone());
        // Because of the etag, this update fails if the account was changed by another request, or
        // by a repetition of this one.
        update.etag = Some(old.etag.clone());
        let account = self.client.update_account(update).await?;
        if account.id != old.id || account.login_name != new_name {
            self.violation(format!(
                "renamed {} to {new_name}, got {account:?}",
                old.login_name
            ));
        }
        self.told.freed.push(old.login_name);
        self.holds(account);
        Ok(())
    }

    async fn delete(&mut self) -> Result<(), Error> {
        let account = self.any();
        let mut delete = DeleteAccount::of(AccountName::Id(id(&account)));
        delete.etag = Some(account.etag.clone());
        self.client.delete_account(delete).await?;
        self.acknowledged();
        self.told.accounts.remove(&id(&account));
        self.told.freed.push(account.login_name);
        Ok(())
    }

    async fn look_up(&mut self) -> Result<(), Error> {
        self.told.lookups += 1;
        if let Some(freed) = self.told.freed.last().cloned() {
            match self
                .client
                .get_account(&AccountName::Login(freed.clone()), Read::Linearizable)
                .await
            {
                Err(Error::Rejected(why)) if why.reason == Reason::AccountNotFound => {}
                Ok(account) => {
                    self.violation(format!("{freed} was freed, and still names {}", account.id));
                }
                Err(error) => return Err(error),
            }
        }
        let expected = self.any();
        let name = AccountName::Login(expected.login_name.clone());
        let found = self.client.get_account(&name, Read::Linearizable).await;
        match found {
            Ok(found) if found == expected => Ok(()),
            Ok(found) => {
                self.violation(format!("looked up {expected:?}, got {found:?}"));
                Ok(())
            }
            Err(Error::Rejected(why)) => {
                self.violation(format!("{} is gone: {}", expected.login_name, why.message));
                Ok(())
            }
            Err(error) => Err(error),
        }
    }
}

pub(crate) fn id(account: &Account) -> Uuid {
    account.id.parse().expect("the server's ids are UUIDs")
}

/// Compares the acknowledged changes of all test clients with the accounts that a server has.
/// Returns all differences and wrong answers.
pub(crate) fn compare(told: &[TestClientObservations], has: &[Account]) -> Vec<String> {
    let has: BTreeMap<Uuid, &Account> = has.iter().map(|account| (id(account), account)).collect();
    let mut violations: Vec<String> = told
        .iter()
        .flat_map(|told| told.violations.iter().cloned())
        .collect();
    let expected: BTreeMap<Uuid, &Account> = told
        .iter()
        .flat_map(|told| &told.accounts)
        .map(|(id, account)| (*id, account))
        .collect();
    for (id, account) in &expected {
        match has.get(id) {
            None => violations.push(format!(
                "{} was acknowledged and is lost",
                account.login_name
            )),
            Some(found) if found != account => {
                violations.push(format!("acknowledged {account:?}, found {found:?}"));
            }
            Some(_) => {}
        }
    }
    let names: BTreeSet<&str> = has.values().map(|a| a.login_name.as_str()).collect();
    for freed in told.iter().flat_map(|told| &told.freed) {
        if names.contains(freed.as_str()) {
            violations.push(format!("{freed} was freed, and names an account"));
        }
    }
    for (id, account) in &has {
        if !expected.contains_key(id) {
            violations.push(format!(
                "{} is there, and should not be",
                account.login_name
            ));
        }
    }
    violations
}

/// Returns the longest time without an acknowledged change around a moment, such as a kill of the
/// leader.
pub(crate) fn gap_around(
    told: &[TestClientObservations],
    moment: Instant,
    within: Duration,
) -> Duration {
    let mut times: Vec<Instant> = told
        .iter()
        .flat_map(|told| &told.acknowledged)
        .copied()
        .filter(|at| *at + Duration::from_millis(200) > moment && *at < moment + within)
        .collect();
    times.sort_unstable();
    let gaps = times.windows(2).map(|pair| pair[1] - pair[0]);
    gaps.max().unwrap_or(within)
}
