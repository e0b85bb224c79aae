//! Summaries of the logins in the event log: those of the last week, and their numbers by hour.
//!
//! They include the events that still wait at this server, so that an admin sees an attempt right
//! after it has failed. Events that wait at other servers appear about a second later.

mod entries;
mod hourly;
mod recording;

use std::{cmp::Reverse, net::IpAddr, sync::Arc};

pub use quorid_directory::events::{Interface, LoginFailure, LoginWay};
use quorid_directory::{
    Action, DirectoryObject, FeatureLevel, ObjectId, ObjectKind, ObjectSelector, Principal,
    StateView as _, Time,
    events::{Event, EventFilter, EventId, EventKind, Outcome},
    is_privileged,
};
use quorid_runtime::turns::{SEARCHES, turn};
use quorid_state::{EventRange, ReadView};

use self::entries::Entries;
pub(crate) use self::hourly::Tally;
pub use self::hourly::{HourlyLogins, LoginCounts};
use crate::{
    AtRevision, Caller, DirectoryService, ReadConsistency, ServiceError, events::is_admin,
    model::objects::object_or_deleted,
};

const HOUR_MS: u64 = 60 * 60 * 1_000;
/// Number of matching events that are read before other requests get their turn.
const STEP_EVENTS: usize = 10_000;
/// Number of steps after which a search ends, even if it is not complete.
const STEPS_MAX: usize = 20;
/// Number of waiting events on the first page of all logins. Below the feature level `EVENTS`, more
/// may wait than fit into a response.
const PENDING_MAX: usize = 5_000;

/// Recent logins of one account.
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
    /// Age up to which logins are listed, in ms. The event log keeps them longer.
    pub const KEPT_MS: u64 = 7 * 24 * HOUR_MS;
    /// Maximum number of an account's entries for successful logins, and of those for failed ones.
    pub const OF_ACCOUNT_MAX: usize = 20;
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

/// A page of the recent logins of all accounts.
#[derive(Debug)]
pub struct AllLogins {
    /// The id and username of an account, with one of its entries. The newest are first.
    pub entries: Vec<(ObjectId, String, LoginEntry)>,
    /// The value of `before` for the next page; `None` on the last page.
    pub next: Option<EventId>,
    /// Names of the servers whose logins are missing.
    pub missing_servers: Vec<String>,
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

impl Logins<'_> {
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
        let mut logins = Vec::new();
        // Successes and failures have separate limits, so that neither can hide the other.
        for outcome in [Outcome::Success, Outcome::Failure] {
            let filter = EventFilter {
                account: Some(reader.account),
                outcome: Some(outcome),
                ..self.recent_filter()
            };
            let mut entries = Entries::new(reader.sees_addresses);
            let start = self.add_pending(&mut entries, &filter)?;
            self.add_stored(caller, &mut entries, &filter, start, usize::MAX)
                .await?;
            let view = service.node.read()?;
            let newest = entries.newest(&view, RecentLogins::OF_ACCOUNT_MAX)?;
            logins.extend(newest.into_iter().map(|(_, entry)| entry));
        }
        logins.sort_by_key(|entry| Reverse(entry.time));
        let view = service.node.read()?;
        let recent = RecentLogins {
            login_name: reader.login_name,
            entries: logins,
            missing_servers: self.missing_servers(&view)?,
        };
        AtRevision::read_from(&view, recent)
    }

    /// Returns about `limit` entries for the logins before a position, for those who may read the
    /// history. Identical logins are merged within a page. A page may be short or empty although
    /// more follow.
    pub async fn all(
        self,
        caller: &Caller,
        before: Option<EventId>,
        only_failed: bool,
        limit: usize,
    ) -> Result<AtRevision<AllLogins>, ServiceError> {
        let service = self.service;
        service.refresh_permissions(caller).await?;
        let principal = service.authorize_auditor(caller, "reading logins").await?;
        let filter = EventFilter {
            outcome: only_failed.then_some(Outcome::Failure),
            ..self.recent_filter()
        };
        let sees_addresses = is_admin(caller, &service.node.read()?, &principal)?;
        let mut entries = Entries::new(sees_addresses);
        let start = match before {
            Some(before) => before,
            None => self.add_pending(&mut entries, &filter)?,
        };
        let next = self
            .add_stored(caller, &mut entries, &filter, start, limit)
            .await?;
        let view = service.node.read()?;
        let mut named = Vec::new();
        for (id, entry) in entries.newest(&view, usize::MAX)? {
            if let Some(account) = object_or_deleted(&view, &id)? {
                named.push((id, account.username().to_owned(), entry));
            }
        }
        let all = AllLogins {
            entries: named,
            next,
            missing_servers: self.missing_servers(&view)?,
        };
        AtRevision::read_from(&view, all)
    }

    /// Matches the logins that are recent enough to be listed.
    fn recent_filter(self) -> EventFilter {
        let now = self.service.clock.now();
        EventFilter {
            kinds: vec![EventKind::Login, EventKind::AppLogin],
            since: Some(Time(now.0.saturating_sub(RecentLogins::KEPT_MS))),
            ..EventFilter::default()
        }
    }

    /// Adds the events that wait at this server. Returns the position in the log before which all
    /// others are.
    fn add_pending(
        self,
        entries: &mut Entries,
        filter: &EventFilter,
    ) -> Result<EventId, ServiceError> {
        let (view, pending) = self.snapshot(filter)?;
        for event in pending.iter().take(PENDING_MAX) {
            entries.add(event);
        }
        let (_, last) = view.event_ids()?;
        Ok(EventId::end_of(last.revision))
    }

    /// Adds the events before a position, until there are `limit` entries or the steps are used up.
    /// Returns the position at which to continue; `None` at the start of the log.
    async fn add_stored(
        self,
        caller: &Caller,
        entries: &mut Entries,
        filter: &EventFilter,
        mut before: EventId,
        limit: usize,
    ) -> Result<Option<EventId>, ServiceError> {
        for _ in 0..STEPS_MAX {
            turn(&SEARCHES, caller.source()).await;
            let range = EventRange::Before(before);
            let page = self
                .service
                .node
                .read()?
                .events(filter, range, STEP_EVENTS)?;
            for (id, event) in &page.events {
                if entries.len() >= limit && entries.would_grow(event) {
                    return Ok(Some(before));
                }
                entries.add(event);
                before = *id;
            }
            if page.is_complete {
                return Ok(None);
            }
            let (EventRange::After(rest) | EventRange::Before(rest)) = page.rest;
            before = rest;
        }
        Ok(Some(before))
    }

    /// Returns a view, and the matching events that wait at this server and are not in that view,
    /// the newest first.
    fn snapshot(self, filter: &EventFilter) -> Result<(ReadView, Vec<Event>), ServiceError> {
        let events = self.service.events();
        loop {
            let answered = events.buffer_counts().batches;
            let view = self.service.node.read()?;
            if view.level()? < FeatureLevel::EVENTS {
                return Ok((view, events.pending(filter)));
            }
            let backlog = events.backlog();
            // A batch that has left the buffer meanwhile may be newer than the view.
            if events.buffer_counts().batches != answered {
                continue;
            }
            let mut pending = Vec::new();
            for batch in &backlog.batches {
                // A batch is in the log before its proposer learns that.
                if view.outcome(&batch.request)?.is_none() {
                    pending.extend_from_slice(&batch.events);
                }
            }
            pending.extend(backlog.waiting);
            pending.retain(|event| filter.matches(event));
            pending.reverse();
            return Ok((view, pending));
        }
    }

    /// Names of the servers whose logins this one cannot see. Below the feature level `EVENTS`,
    /// each server keeps its events to itself.
    fn missing_servers(self, view: &ReadView) -> Result<Vec<String>, ServiceError> {
        if view.level()? >= FeatureLevel::EVENTS {
            return Ok(Vec::new());
        }
        let cluster = Arc::clone(&self.service.node.cluster().borrow());
        let members = cluster.servers.iter();
        let others = members.filter(|member| member.id != cluster.own_id);
        Ok(others.map(|member| member.server.name.clone()).collect())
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
    /// The help desk needs only the read scope for a user.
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
        let may = |action| {
            permissions
                .check_permission(caller, &view, &principal, action)
                .is_ok()
        };
        // Besides the help desk, only those who read all logins may explain access.
        let is_allowed = may(Action::RevokeTokens(account))
            || (account.kind == ObjectKind::User
                && may(Action::ExplainAccess)
                && !is_privileged(&view, &account.id)?);
        Ok(is_allowed.then_some(principal))
    }
}

/// Permission to read the logins of one account.
pub(crate) struct LoginReader {
    pub(crate) account: ObjectId,
    login_name: String,
    /// Whether the client may see network addresses. The same rule applies as in the audit log.
    pub(crate) sees_addresses: bool,
}
