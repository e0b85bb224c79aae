//! The logins of all accounts: listing them, and saving them across restarts.

use std::cmp::Reverse;

use quorid_directory::{ObjectId, Time};
use quorid_node::{PeerLoginRange, RecentLoginsRequest, RecentLoginsResponse};
use quorid_state::ReadView;
use quorid_storage::Fault;

use super::{LoginEntry, Logins, entry, is_admin, peers, table::MergedAttempts};
use crate::{AtRevision, Caller, ServiceError, model::objects::object_or_deleted};

/// A page of the logins of all accounts, at all servers.
#[derive(Debug)]
pub struct AllLogins {
    /// The id and username of an account, with one entry of one server. The newest are first.
    pub entries: Vec<(ObjectId, String, LoginEntry)>,
    /// The value of `before` for the next page; `None` on the last page.
    pub next: Option<Time>,
    /// Names of the servers whose logins are missing.
    pub missing_servers: Vec<String>,
}

impl Logins<'_> {
    /// Returns about `limit` entries whose last login was before a time, for those who may read the
    /// history. A page is longer if more entries share the time of its last one, and shorter if
    /// accounts have been purged.
    pub async fn all(
        self,
        caller: &Caller,
        before: Option<Time>,
        only_failed: bool,
        limit: usize,
    ) -> Result<AtRevision<AllLogins>, ServiceError> {
        let service = self.service;
        service.refresh_permissions(caller).await?;
        let principal = service.authorize_auditor(caller, "reading logins").await?;
        let range = PeerLoginRange {
            before_ms: before.unwrap_or(Time::NEVER).0,
            only_failed,
            limit: limit as u64,
        };
        let (others, missing_servers) = self
            .ask(RecentLoginsRequest {
                account: Vec::new(),
                range: Some(range),
            })
            .await;
        let mut logins = self.table().all(service.clock.now());
        logins.extend(others.iter().flat_map(peers::of_accounts));
        let found = newest(logins, range);
        // After a full page there may be another, which begins before this one's oldest entry.
        let next = match found.last() {
            Some((_, oldest)) if found.len() >= limit => Some(oldest.last),
            _ => None,
        };
        let view = service.node.read()?;
        let sees_addresses = is_admin(caller, &view, &principal)?;
        let mut entries = Vec::new();
        for (account, mut attempts) in found {
            if !sees_addresses {
                attempts.attempt.address = None;
            }
            if let Some(name) = username(&view, &account)? {
                entries.push((account, name, entry(&view, attempts)?));
            }
        }
        let all = AllLogins {
            entries,
            next,
            missing_servers,
        };
        AtRevision::read_from(&view, all)
    }

    /// Returns this server's logins, without those of purged accounts. This reads every account, so
    /// do not call it on an async thread.
    pub fn save(self) -> Result<RecentLoginsResponse, ServiceError> {
        let table = self.table();
        let all = table.all(self.service.clock.now());
        let hours = table.hours();
        drop(table);
        let view = self.service.node.read()?;
        let mut kept = Vec::new();
        // Adjacent entries of one account share a look-up.
        for logins in all.chunk_by(|(one, _), (other, _)| one == other) {
            let (account, _) = &logins[0];
            if username(&view, account)?.is_some() {
                kept.extend(logins);
            }
        }
        Ok(peers::response(&kept, &hours))
    }

    /// Adds the logins that this server has saved before its restart.
    pub fn load(self, saved: &RecentLoginsResponse) {
        self.table()
            .load(peers::of_accounts(saved), peers::hours(saved));
    }
}

/// The newest logins in a range. Logins of the same millisecond stay on one page, so that a
/// timestamp is enough as the cursor.
pub(super) fn newest(
    mut logins: Vec<(ObjectId, MergedAttempts)>,
    range: PeerLoginRange,
) -> Vec<(ObjectId, MergedAttempts)> {
    logins.retain(|(_, login)| {
        login.last.0 < range.before_ms && (!range.only_failed || login.attempt.failure.is_some())
    });
    let order = |(account, login): &(ObjectId, MergedAttempts)| (Reverse(login.last), *account);
    let last_index = range.limit.saturating_sub(1) as usize;
    // Find the oldest entry that fits the limit, and keep all that are at least as new.
    if last_index < logins.len() {
        logins.select_nth_unstable_by_key(last_index, order);
        let (_, oldest) = logins[last_index];
        logins.retain(|(_, login)| login.last >= oldest.last);
    }
    logins.sort_by_key(order);
    logins
}

/// The name of an account that exists or can be restored.
fn username(view: &ReadView, id: &ObjectId) -> Result<Option<String>, Fault> {
    let account = object_or_deleted(view, id)?;
    Ok(account.map(|account| account.username().to_owned()))
}
