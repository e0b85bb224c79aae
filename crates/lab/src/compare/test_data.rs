//! Test data for a benchmark that compares two kinds of requests, and the requests of each round.

use std::sync::Arc;

use quorid_api::{Client, GroupName, MemberName, Read};
use rand::RngExt as _;
use tokio::runtime::Handle;

use super::{
    ComparisonBenchmarkOptions, ComparisonKind,
    request::{BenchmarkedRequest, login},
    send_all,
};
use crate::{
    error::{LabError, LabResult},
    load::{AccountSeries, known_names},
};

/// Number of groups that the test account belongs to: the maximum that the directory allows.
const GROUPS: usize = 1_000;
/// Depth of the nested test groups: the maximum that the directory allows.
const DEPTH: usize = 8;
/// Number of members that one request adds to a group when the test data is prepared.
const MEMBERS_PER_REQUEST: usize = 500;

/// Test data for a benchmark that compares two kinds of requests. It is created before the
/// measurement.
pub(super) struct TestData {
    pair: ComparisonKind,
    read: Read,
    requests: usize,
    /// Name of the test group to which the measured requests add members.
    group: String,
    accounts: Arc<AccountSeries>,
    /// Usernames of the accounts that the measured requests change or look up, by their numbers in
    /// `accounts`.
    names: Vec<String>,
    /// Description of the test data, such as `a group of 100000 members`.
    pub(super) description: String,
}

#[derive(Clone, Copy)]
enum MemberChange {
    Add,
    Remove,
}

impl TestData {
    pub(super) async fn make(
        options: &ComparisonBenchmarkOptions,
        sessions: &[(Client, Handle)],
        progress: &impl Fn(String),
    ) -> LabResult<Self> {
        let run = format!("{}-{:08x}", options.prefix, rand::random::<u32>());
        let mut data = Self {
            pair: options.pair,
            read: options.read,
            requests: options.requests,
            group: format!("{run}-group"),
            accounts: Arc::new(AccountSeries::new(&options.prefix)),
            names: Vec::new(),
            description: String::new(),
        };
        match options.pair {
            ComparisonKind::Member => {
                let members = existing_usernames(options, sessions).await?;
                progress(format!("a group of {} members", members.len()));
                let group = BenchmarkedRequest::CreateGroup(data.group.clone());
                send_all(sessions, vec![group]).await?;
                send_all(sessions, data.members(&members, MemberChange::Add)).await?;
                data.description = format!("a group of {} members", members.len());
                data.names = data.usernames(options.requests);
                send_all(sessions, data.new_accounts()).await?;
            }
            ComparisonKind::Groups => {
                progress(format!("{GROUPS} groups, {DEPTH} deep"));
                data.names = data.usernames(1);
                data.join_groups(sessions).await?;
                data.description = format!("an account in {GROUPS} groups, nested {DEPTH} deep");
            }
            ComparisonKind::Email | ComparisonKind::Title => {
                let values = if options.pair == ComparisonKind::Email {
                    "mail addresses"
                } else {
                    "titles"
                };
                data.description = format!("{} accounts with {values}", options.accounts);
                progress(data.description.clone());
                data.names = data.usernames(options.accounts);
                send_all(sessions, data.new_accounts()).await?;
            }
        }
        Ok(data)
    }

    /// Removes the group members that the last round of the comparison added.
    pub(super) async fn reset(&self, sessions: &[(Client, Handle)]) -> LabResult {
        if self.pair == ComparisonKind::Member {
            send_all(sessions, self.members(&self.names, MemberChange::Remove)).await?;
        }
        Ok(())
    }

    /// Returns the requests of one kind for one round of the comparison. `side` 0 is the first
    /// kind, 1 the second.
    pub(super) fn requests(&self, side: usize, round: u32) -> Vec<BenchmarkedRequest> {
        let mut random = rand::rng();
        let requests = (0..self.requests).map(|number| {
            // In a round of the comparison, each account is added to the large group or changed
            // only once.
            let index = if self.pair == ComparisonKind::Member {
                number
            } else {
                random.random_range(0..self.names.len())
            };
            let username = self.names[index].clone();
            let read = self.read;
            match (self.pair, side) {
                (ComparisonKind::Member, 0) => BenchmarkedRequest::Set {
                    username,
                    attribute: "title",
                    value: format!("Round {round}"),
                },
                (ComparisonKind::Member, _) => BenchmarkedRequest::Members {
                    group: self.group.clone(),
                    add: vec![account(&username)],
                    remove: Vec::new(),
                },
                (_, 0) => BenchmarkedRequest::Get { username, read },
                (ComparisonKind::Groups, _) => BenchmarkedRequest::GetWithGroups {
                    username,
                    groups: GROUPS,
                    read,
                },
                (ComparisonKind::Email, _) => BenchmarkedRequest::Find {
                    attribute: "mail",
                    value: self.accounts.account(index as u64).mail,
                    read,
                },
                (ComparisonKind::Title, _) => BenchmarkedRequest::Find {
                    attribute: "title",
                    value: title(&username),
                    read,
                },
            }
        });
        requests.collect()
    }

    fn usernames(&self, count: usize) -> Vec<String> {
        let accounts = (0..count as u64).map(|number| self.accounts.account(number));
        accounts.map(|account| account.login_name).collect()
    }

    /// Returns requests that create the test accounts, with titles if the comparison searches for
    /// them.
    fn new_accounts(&self) -> Vec<BenchmarkedRequest> {
        let numbered = self.names.iter().zip(0..);
        let new = numbered.map(|(name, number)| BenchmarkedRequest::Create {
            accounts: Arc::clone(&self.accounts),
            number,
            title: (self.pair == ComparisonKind::Title).then(|| title(name)),
        });
        new.collect()
    }

    /// Returns requests that add accounts to the large test group or remove them.
    fn members(&self, names: &[String], change: MemberChange) -> Vec<BenchmarkedRequest> {
        let requests = names.chunks(MEMBERS_PER_REQUEST).map(|names| {
            let accounts = names.iter().map(|name| account(name)).collect();
            let (add, remove) = match change {
                MemberChange::Add => (accounts, Vec::new()),
                MemberChange::Remove => (Vec::new(), accounts),
            };
            BenchmarkedRequest::Members {
                group: self.group.clone(),
                add,
                remove,
            }
        });
        requests.collect()
    }

    /// Adds the test account to the innermost of the nested test groups, and each group to a group
    /// at the next nesting level.
    async fn join_groups(&self, sessions: &[(Client, Handle)]) -> LabResult {
        send_all(sessions, self.new_accounts()).await?;
        let groups = (0..GROUPS).map(|number| format!("{}-{number}", self.group));
        let groups: Vec<_> = groups.collect();
        let new = groups.iter().cloned().map(BenchmarkedRequest::CreateGroup);
        send_all(sessions, new.collect()).await?;
        // The groups form `DEPTH` levels of equal size. Those of the first level contain the
        // account. Every other group contains the group at the same position in the level before.
        let groups_per_level = GROUPS / DEPTH;
        let members = groups.iter().enumerate().map(|(number, group)| {
            let inner = number
                .checked_sub(groups_per_level)
                .map(|inner| &groups[inner]);
            let add = match inner {
                Some(inner) => vec![MemberName::Group(GroupName::Name(inner.clone()))],
                None => self.names.iter().map(|name| account(name)).collect(),
            };
            BenchmarkedRequest::Members {
                group: group.clone(),
                add,
                remove: Vec::new(),
            }
        });
        send_all(sessions, members.collect()).await?;
        Ok(())
    }
}

/// Requests the usernames of existing accounts, which the comparison adds to a group.
async fn existing_usernames(
    options: &ComparisonBenchmarkOptions,
    sessions: &[(Client, Handle)],
) -> LabResult<Vec<String>> {
    let (lister, _) = sessions.first().ok_or(LabError::NoAccounts)?;
    let names = known_names(lister, options.accounts).await?;
    if names.is_empty() {
        Err(LabError::NoAccounts)
    } else {
        Ok(names)
    }
}

fn account(name: &str) -> MemberName {
    MemberName::Account(login(name))
}

/// Returns a title that no other test account has.
fn title(username: &str) -> String {
    format!("title-of-{username}")
}
