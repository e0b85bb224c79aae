//! Recent logins of each account, and the numbers of logins in each hour.
//!
//! Each server keeps the logins that it has answered, in memory and in a file. They are not
//! replicated, because then any stranger could cause a write with each wrong password. A reader
//! gets the logins of all servers that answer.

mod everybody;
mod peers;
mod recording;
mod table;

use std::{cmp::Reverse, net::IpAddr};

use parking_lot::MutexGuard;
pub use quorid_directory::events::{Interface, LoginFailure, LoginWay};
use quorid_directory::{
    Action, DirectoryObject, ObjectId, ObjectSelector, Principal, Time, cli_client::find_client,
};
use quorid_state::ReadView;

pub use self::everybody::AllLogins;
pub(crate) use self::table::LoginTable;
use self::table::{HOUR_MS, HOURS, MergedAttempts};
use crate::{
    AtRevision, Caller, DirectoryService, ReadConsistency, ServiceError, apps::sso::to_sso_app,
    events::is_admin,
};

/// Recent logins of one account, at all servers.
#[derive(Debug)]
pub struct RecentLogins {
    /// Username of the account.
    pub login_name: String,
    /// Successful and failed logins, the newest first.
    pub entries: Vec<LoginEntry>,
    /// Names of the servers whose logins are missing.
    pub missing_servers: Vec<String>,
}

impl RecentLogins {
    /// Time for which an entry is kept after its last login, in ms.
    pub const KEPT_MS: u64 = 7 * 24 * HOUR_MS;
    /// Maximum number of an account's entries for successful logins, and of those for failed ones.
    pub const OF_ACCOUNT_MAX: usize = 20;
    /// Maximum number of a server's entries for successful logins, and of those for failed ones.
    pub const OF_SERVER_MAX: usize = 50_000;
}

/// Identical logins of an account on one day (UTC), merged into one entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LoginEntry {
    /// Time of the last of these logins.
    pub time: Time,
    /// Time of the first of these logins.
    pub first_time: Time,
    /// Number of logins.
    pub count: u64,
    /// Address of the client. `None` unless the reader is an admin or the account itself.
    pub address: Option<IpAddr>,
    /// Sign-in method that the client used.
    pub way: LoginWay,
    /// Interface that the client used.
    pub interface: Interface,
    /// Name of the app that the user opened or was refused at.
    pub app: Option<String>,
    /// Reason for the refusal; `None` if the logins succeeded.
    pub failure: Option<LoginFailure>,
}

/// Numbers of logins in the last hours, at all servers.
#[derive(Debug)]
pub struct HourlyLogins {
    /// The hours, the oldest first. The last one is the current, incomplete hour.
    pub hours: Vec<LoginCounts>,
    /// Names of the servers whose logins are missing.
    pub missing_servers: Vec<String>,
}

/// Numbers of logins in one hour.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LoginCounts {
    /// Beginning of the hour.
    pub start: Time,
    /// Successful logins. Opening an app in an existing session is not counted.
    pub succeeded: u64,
    /// Failed logins, including those with an unknown name.
    pub failed: u64,
}

/// The service's operations for recent logins.
#[derive(Clone, Copy)]
pub struct Logins<'a> {
    service: &'a DirectoryService,
}

impl DirectoryService {
    /// Returns the operations for recent logins.
    #[must_use]
    pub fn logins(&self) -> Logins<'_> {
        Logins { service: self }
    }
}

impl<'a> Logins<'a> {
    /// Locks the table of this server's logins.
    fn table(self) -> MutexGuard<'a, LoginTable> {
        self.service.authentication.login_table.lock()
    }

    /// Drops the entries that are too old to be listed.
    pub(crate) fn expire(self) {
        let now = self.service.clock.now();
        self.table().advance(now);
    }

    /// Returns the recent logins of an account, for its owner and for those who may read its
    /// history or set its password.
    pub async fn recent(
        self,
        caller: &Caller,
        selector: &ObjectSelector,
        consistency: ReadConsistency,
    ) -> Result<AtRevision<RecentLogins>, ServiceError> {
        let service = self.service;
        service.wait_until_fresh(caller, consistency).await?;
        let reader = self.authorize(caller, selector).await?;
        let (others, missing_servers) = self.ask_others(Some(reader.account)).await;
        let now = service.clock.now();
        let mut all = self.table().of_account(&reader.account, now);
        all.extend(others.iter().flat_map(peers::attempts));
        let merged = merge_for(&reader, all);
        let view = service.node.read()?;
        let mut entries = Vec::new();
        // Successes and failures have separate limits, so that neither can push the other out.
        let mut successes = 0;
        let mut failures = 0;
        for attempts in merged {
            let count = match attempts.attempt.failure {
                Some(_) => &mut failures,
                None => &mut successes,
            };
            *count += 1;
            if *count <= RecentLogins::OF_ACCOUNT_MAX {
                entries.push(entry(&view, attempts)?);
            }
        }
        let recent = RecentLogins {
            login_name: reader.login_name,
            entries,
            missing_servers,
        };
        AtRevision::read_from(&view, recent)
    }

    /// Returns the numbers of logins in each of the last hours, for user managers and admins.
    /// Servers keep a week.
    pub async fn hourly(
        self,
        caller: &Caller,
        hour_count: u64,
    ) -> Result<AtRevision<HourlyLogins>, ServiceError> {
        let service = self.service;
        service.refresh_permissions(caller).await?;
        service.authorize_auditor(caller, "counting logins").await?;
        let (others, missing_servers) = self.ask_others(None).await;
        let mut all = self.table().hours();
        all.extend(others.iter().flat_map(peers::hours));
        let current_hour = service.clock.now().0 / HOUR_MS;
        let hours = (0..hour_count.min(HOURS)).rev().map(|ago| {
            let start = Time(current_hour.saturating_sub(ago) * HOUR_MS);
            let per_server = all.iter().filter(|hour| hour.start == start);
            LoginCounts {
                start,
                succeeded: per_server.clone().map(|hour| hour.succeeded).sum(),
                failed: per_server.map(|hour| hour.failed).sum(),
            }
        });
        let hourly = HourlyLogins {
            hours: hours.collect(),
            missing_servers,
        };
        AtRevision::read_from(&service.node.read()?, hourly)
    }

    /// Authorizes a client to read the logins, sessions and connected apps of an account.
    pub(crate) async fn authorize(
        self,
        caller: &Caller,
        selector: &ObjectSelector,
    ) -> Result<LoginReader, ServiceError> {
        let service = self.service;
        let found = service.node.read()?.find(selector)?;
        let account = found.as_ref().ok();
        // Either of two permissions is enough: to revoke the account's tokens, which its owner has,
        // or to read its history. Only a denial of the second is audited.
        let principal = match self.authorize_revoker(caller, account).await? {
            Some(principal) => principal,
            None => {
                let action = Action::ReadHistory(account.map(|account| account.id));
                service
                    .permissions()
                    .authorize(caller, action, "reading logins")
                    .await?
            }
        };
        let view = service.node.read()?;
        let revision = service.node.applied();
        let account = found.map_err(|missing| ServiceError::rejected(missing, revision))?;
        Ok(LoginReader {
            sees_addresses: principal.account() == Some(account.id)
                || is_admin(caller, &view, &principal)?,
            account: account.id,
            login_name: account.username().to_owned(),
        })
    }

    /// Returns the client's principal if it has a login and may revoke the tokens of `account`.
    async fn authorize_revoker(
        self,
        caller: &Caller,
        account: Option<&DirectoryObject>,
    ) -> Result<Option<Principal>, ServiceError> {
        if !caller.has_login() {
            return Ok(None);
        }
        let principal = self.service.authenticator().authenticate(caller).await?;
        let view = self.service.node.read()?;
        // A client that has logged in may read the directory, so it may learn that the account does
        // not exist.
        let Some(account) = account else {
            return Ok(Some(principal));
        };
        let permissions = self.service.permissions();
        let action = Action::RevokeTokens(account);
        let permission = permissions.check_permission(caller, &view, &principal, action);
        Ok(permission.is_ok().then_some(principal))
    }
}

/// Merges the identical logins that different servers report. The newest are first.
fn merge_for(reader: &LoginReader, mut all: Vec<MergedAttempts>) -> Vec<MergedAttempts> {
    all.sort_by_key(|attempts| Reverse(attempts.last));
    let mut merged = Vec::new();
    for mut attempts in all {
        // Hide the addresses before merging, so that entries which differ only in them become one.
        if !reader.sees_addresses {
            attempts.attempt.address = None;
        }
        if !attempts.merge_into(&mut merged) {
            merged.push(attempts);
        }
    }
    merged
}

/// Converts attempts into an entry for readers, which shows an app by its name if it still exists.
fn entry(view: &ReadView, attempts: MergedAttempts) -> Result<LoginEntry, ServiceError> {
    let attempt = attempts.attempt;
    let app = attempt.app.map(|id| {
        let name = find_client(view, &id)?.map(|app| to_sso_app(app).registration.name);
        Ok::<_, ServiceError>(name.unwrap_or_else(|| id.to_string()))
    });

    Ok(LoginEntry {
        time: attempts.last,
        first_time: attempts.first,
        count: attempts.count,
        address: attempt.address,
        way: attempt.way,
        interface: attempt.interface,
        app: app.transpose()?,
        failure: attempt.failure,
    })
}

/// Permission to read the logins of one account.
pub(crate) struct LoginReader {
    pub(crate) account: ObjectId,
    login_name: String,
    /// Whether the client may see network addresses. The same rule applies as in the audit log.
    pub(crate) sees_addresses: bool,
}
