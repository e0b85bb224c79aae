//! The search and the feed of the log, with the rules about who sees what.
//!
//! Auditors, user managers and admins read all events. Others read the logins of their own
//! account, and the help desk those of users without a role. Only admins see the IP addresses of
//! other accounts, search by one, or see what a check of `doctor` has found.

use std::{collections::BTreeMap, net::IpAddr, time::Duration};

use quorid_directory::{
    Action, DirectorySetting, FeatureLevel, ObjectId, ObjectSelector, PlantedBug, Principal,
    Rejection, Role, Time,
    cli_client::find_client,
    events::{Event, EventFilter, EventId, EventKind, Outcome},
    id_in_history, is_planted, last_record_of_deleted,
};
use quorid_runtime::turns::{SEARCHES, turn};
use quorid_state::{EventLogExtent, EventRange, ReadView};
use quorid_storage::Fault;
use tokio::time::{Instant, sleep, timeout_at};

use super::Events;
use crate::{
    AtRevision, Caller, ReadConsistency, ServiceError, authentication::bare_password::usable_roles,
    engine::audit::Attempt, model::objects::object_or_deleted,
};

const WHAT: &str = "reading events";
/// Number of bounded reads after which a page is returned, even if it is not full.
const STEPS_MAX: usize = 20;
/// Minimum time between two reads of a waiting client. Otherwise it would read after each command.
const POLL_PAUSE: Duration = Duration::from_millis(100);

/// Conditions of a search, as a client states them.
#[derive(Debug, Clone, Default)]
pub struct EventQuery {
    /// An account that acted or was acted on. It may be deleted.
    pub account: Option<ObjectSelector>,
    /// An app or an API. It may be deleted.
    pub app: Option<ObjectSelector>,
    /// IP address of the client.
    pub address: Option<IpAddr>,
    /// The allowed kinds; empty allows all.
    pub kinds: Vec<EventKind>,
    /// Success or failure.
    pub outcome: Option<Outcome>,
    /// The earliest time.
    pub since: Option<Time>,
    /// The first time that no longer matches.
    pub until: Option<Time>,
}

/// An event as a client may see it, with the present names of its objects. A name is empty if there
/// is no such object, or if nothing is known of it anymore.
#[derive(Debug, Clone)]
pub struct VisibleEvent {
    /// Id of the event.
    pub id: EventId,
    /// The event, without the fields that the client may not see.
    pub event: Event,
    /// Username of `event.account`.
    pub username: String,
    /// Name of `event.app`, as commands and the API take it.
    pub app: String,
    /// Username or group name of `event.target`.
    pub target: String,
}

/// A page of a search, the newest event first.
#[derive(Debug)]
pub struct EventSearchPage {
    /// The events. A page may be short or empty although more follow.
    pub events: Vec<VisibleEvent>,
    /// The value of `before` for the next page; `None` on the last page.
    pub next: Option<EventId>,
    /// Time of the oldest stored event, whether or not it matches; `None` if the log is empty.
    pub log_start: Option<Time>,
}

/// A page of the feed, the oldest event first.
#[derive(Debug)]
pub struct EventFeedPage {
    /// The events. The first is a gap if events after the cursor were removed before this read.
    pub events: Vec<VisibleEvent>,
    /// The value of `after` for the next page.
    pub cursor: EventId,
    /// Whether the next page may have events already.
    pub has_more: bool,
}

/// A client's permission to read the events of a query.
struct Permit {
    filter: EventFilter,
    /// The client's account, whose IP addresses it may see.
    own: Option<ObjectId>,
    is_admin: bool,
    /// The only account whose events the client may see, unless it may see all.
    only: Option<ObjectId>,
}

impl Events<'_> {
    /// Returns up to `limit` matching events before a position, or the newest ones.
    pub async fn search(
        self,
        caller: &Caller,
        query: &EventQuery,
        before: Option<EventId>,
        limit: usize,
        consistency: ReadConsistency,
    ) -> Result<AtRevision<EventSearchPage>, ServiceError> {
        self.service.wait_until_fresh(caller, consistency).await?;
        let permit = self.authorize(caller, query).await?;
        let range = EventRange::Before(before.unwrap_or(EventId::MAX));
        let (events, position, is_complete) = self.read(caller, &permit, range, limit).await?;
        let view = self.service.node.read()?;
        let page = EventSearchPage {
            events,
            next: (!is_complete).then_some(position),
            log_start: view.event_log()?.oldest,
        };
        AtRevision::read_from(&view, page)
    }

    /// Returns up to `limit` matching events after a position, or the oldest ones. If there are
    /// none, waits up to `wait` for one. A reader that passes on the cursor gets each event once,
    /// whichever servers it asks. A cursor beyond the last revision is [`ServiceError::NoChange`].
    pub async fn feed(
        self,
        caller: &Caller,
        query: &EventQuery,
        after: Option<EventId>,
        limit: usize,
        wait: Duration,
        consistency: ReadConsistency,
    ) -> Result<AtRevision<EventFeedPage>, ServiceError> {
        let service = self.service;
        let deadline = Instant::now() + wait;
        service.wait_until_fresh(caller, consistency).await?;
        let permit = self.authorize(caller, query).await?;
        let after = after.unwrap_or_default();
        // With a cursor of another cluster, the reader would skip all events up to its revision.
        // A linearizable read sees every revision that any server has exposed, so it need not wait.
        let revision = after.revision;
        if consistency == ReadConsistency::Linearizable
            && revision > service.node.read()?.revision()?
        {
            return Err(ServiceError::NoChange { revision });
        }
        service.wait_for_revision(revision, consistency).await?;
        let mut page = self.read_after(caller, &permit, after, limit).await?;
        if page.events.is_empty() && !page.has_more && !wait.is_zero() {
            let after = self
                .wait_for_event(caller, &permit, page.cursor, deadline)
                .await?;
            // The client may have lost its credentials or its permission while it waited.
            let caller = caller.clone().after_request();
            let permit = self.authorize(&caller, query).await?;
            page = self.read_after(&caller, &permit, after, limit).await?;
        }
        if is_planted(PlantedBug::CursorSkipsBatch) {
            page.cursor = EventId::end_of(page.cursor.revision);
        }
        AtRevision::read_from(&service.node.read()?, page)
    }

    /// Returns the cursor from which [`feed`](Self::feed) has only future events.
    pub async fn end(
        self,
        caller: &Caller,
        consistency: ReadConsistency,
    ) -> Result<EventId, ServiceError> {
        self.service.wait_until_fresh(caller, consistency).await?;
        let (_, last) = self.service.node.read()?.event_ids()?;
        Ok(last)
    }

    /// The size and the ends of the log, for this server's own use.
    pub fn extent(self) -> Result<EventLogExtent, ServiceError> {
        Ok(self.service.node.read()?.event_log()?)
    }

    /// The log's age limit in ms and its size limit in bytes; `None` below its feature level.
    pub fn limits(self) -> Result<Option<(u64, u64)>, ServiceError> {
        let view = self.service.node.read()?;
        if view.level()? < FeatureLevel::EVENTS {
            return Ok(None);
        }
        let age_max_ms = view.setting_in_effect(DirectorySetting::Events)?;
        let bytes_max = view.setting_in_effect(DirectorySetting::EventsBytes)?;
        Ok(Some((age_max_ms, bytes_max)))
    }

    async fn authorize(self, caller: &Caller, query: &EventQuery) -> Result<Permit, ServiceError> {
        let service = self.service;
        let permissions = service.permissions();
        let principal = if caller.admin.is_none() && caller.has_login() {
            service.authenticator().authenticate(caller).await?
        } else {
            service.authorize_auditor(caller, WHAT).await?
        };
        let view = service.node.read()?;
        let read_all = Action::ReadHistory(None);
        let permission = permissions.check_permission(caller, &view, &principal, read_all);
        let is_admin = is_admin(caller, &view, &principal)?;
        let current = view.level()?;
        drop(view);

        let deny = |what, error| {
            let attempt = || Attempt::action(read_all, what);
            service
                .audit()
                .record_refusal(caller, Some(&principal), attempt, Err(error))
        };
        let mut only = None;
        let mut kinds = query.kinds.clone();
        if let Err(error) = permission {
            kinds = only_logins(&kinds);
            let Some(account) = &query.account else {
                return deny(WHAT, naming_auditors(error));
            };
            if kinds.is_empty() {
                return deny("reading events other than logins", naming_auditors(error));
            }
            let reader = service.logins().authorize(caller, account).await;
            only = Some(reader.map_err(naming_auditors)?.account);
        }
        let reads_all = only.is_none();
        let needed = FeatureLevel::EVENTS;
        if current < needed {
            let rejection = Rejection::FeatureLevel { needed, current };
            return Err(ServiceError::rejected(rejection, service.node.applied()));
        }
        let own = principal.account();
        let account = self.find(query.account.as_ref(), reads_all)?;
        // Otherwise a client could find out an address by guessing it. That includes a search of
        // its own account, which also matches the events in which others acted on it.
        if query.address.is_some() && !is_admin {
            let rejection = Rejection::NotPermitted {
                attribute: None,
                role: Role::Operator,
            };
            let error = ServiceError::rejected(rejection, service.node.applied());
            return deny("searching events by IP address", error);
        }
        let filter = EventFilter {
            account,
            app: self.find(query.app.as_ref(), reads_all)?,
            address: query.address.map(|address| address.to_canonical()),
            kinds,
            outcome: query.outcome,
            since: query.since,
            until: query.until,
        };
        Ok(Permit {
            filter,
            own,
            is_admin,
            only,
        })
    }

    /// Resolves a name. An id need not exist anymore.
    fn find(
        self,
        selector: Option<&ObjectSelector>,
        finds_deleted: bool,
    ) -> Result<Option<ObjectId>, ServiceError> {
        let selector = match selector {
            None => return Ok(None),
            Some(ObjectSelector::AccountId(id) | ObjectSelector::GroupId(id)) => {
                return Ok(Some(*id));
            }
            Some(name) => name,
        };
        let view = self.service.node.read()?;
        let missing = match view.find(selector)? {
            Ok(object) => return Ok(Some(object.id)),
            Err(missing) => missing,
        };
        if finds_deleted && let Ok(deleted) = selector.find_deleted(&view)? {
            return Ok(Some(deleted.object.id));
        }
        if finds_deleted && let Some(id) = id_in_history(&view, selector)? {
            return Ok(Some(id));
        }
        Err(ServiceError::rejected(missing, view.revision()?))
    }

    /// Waits until a matching event may follow the cursor, at most until the deadline. Returns the
    /// cursor, moved past the events that do not match.
    async fn wait_for_event(
        self,
        caller: &Caller,
        permit: &Permit,
        mut cursor: EventId,
        deadline: Instant,
    ) -> Result<EventId, ServiceError> {
        let node = &self.service.node;
        loop {
            let revision = node.applied();
            let page = self.read_after(caller, permit, cursor, 1).await?;
            if !page.events.is_empty() || page.has_more {
                return Ok(cursor);
            }
            cursor = page.cursor;
            let progress = async {
                sleep(POLL_PAUSE).await;
                node.wait_beyond(revision).await
            };
            if !matches!(timeout_at(deadline, progress).await, Ok(Ok(()))) {
                return Ok(cursor);
            }
        }
    }

    async fn read_after(
        self,
        caller: &Caller,
        permit: &Permit,
        after: EventId,
        limit: usize,
    ) -> Result<EventFeedPage, ServiceError> {
        let range = EventRange::After(after);
        let (events, cursor, is_complete) = self.read(caller, permit, range, limit).await?;
        Ok(EventFeedPage {
            events,
            cursor,
            has_more: !is_complete,
        })
    }

    /// Returns the events of a page, the position after them, and whether the search is complete.
    async fn read(
        self,
        caller: &Caller,
        permit: &Permit,
        mut range: EventRange,
        limit: usize,
    ) -> Result<(Vec<VisibleEvent>, EventId, bool), ServiceError> {
        let mut events = Vec::new();
        let mut is_complete = false;
        for _ in 0..STEPS_MAX {
            // Even the first step may read all events that have no index yet.
            turn(&SEARCHES, caller.source()).await;
            let view = self.service.node.read()?;
            let (floor, _) = view.event_ids()?;
            let mut names = Names::new(&view);
            if let EventRange::After(cursor) = range
                && cursor < floor
            {
                // A reader that starts at the beginning has missed nothing that it expected.
                if cursor != EventId::default() {
                    events.push(names.show(floor, removed(&view, self.service.time())?)?);
                }
                range = EventRange::After(floor);
            }
            if events.len() >= limit {
                break;
            }
            let page = view.events(&permit.filter, range, limit - events.len())?;
            for (id, event) in page.events {
                if let Some(event) = permit.reduce(event) {
                    events.push(names.show(id, event)?);
                }
            }
            range = page.rest;
            is_complete = page.is_complete;
            if is_complete || events.len() >= limit {
                break;
            }
        }
        let (EventRange::After(position) | EventRange::Before(position)) = range;
        Ok((events, position, is_complete))
    }
}

impl Permit {
    /// Reduces an event to what the client may see.
    fn reduce(&self, mut event: Event) -> Option<Event> {
        if self.only.is_some() && event.account != self.only {
            return None;
        }
        if self.is_admin {
            return Some(event);
        }
        // A token has the address of the app that asked for it, even if its subject is a user.
        let sender = if event.kind == EventKind::Token {
            event.app
        } else {
            event.account
        };
        if self.own.is_none() || sender != self.own {
            event.address = None;
        }
        if matches!(
            event.kind,
            EventKind::CheckFailed | EventKind::CheckRecovered
        ) {
            event.detail.clear();
        }
        Some(event)
    }
}

/// Narrows the requested kinds for a client that may read only logins. If the other events were
/// dropped after the search instead, the lengths and cursors of pages would reveal them.
fn only_logins(requested: &[EventKind]) -> Vec<EventKind> {
    let mut kinds = EventKind::LOGINS.to_vec();
    kinds.retain(|kind| requested.is_empty() || requested.contains(kind));
    kinds
}

/// Makes a denial name auditors too. The directory's rule names only user managers, and cannot
/// change, because its rejection is also the replicated outcome of a revert.
fn naming_auditors(mut error: ServiceError) -> ServiceError {
    if let ServiceError::Rejected {
        rejection: Rejection::NotPermitted { role, .. },
        ..
    } = &mut error
    {
        *role = Role::Auditor;
    }
    error
}

/// The gap for events that retention has removed before a reader got them.
pub(crate) fn removed(view: &ReadView, now: Time) -> Result<Event, Fault> {
    let time = view.event_log()?.oldest.unwrap_or(now);
    Ok(Event {
        count: 0,
        detail: "older events were removed before they were read".to_owned(),
        ..Event::new(EventKind::Gap, time)
    })
}

/// Looks up the names of objects, each once.
pub(crate) struct Names<'a> {
    view: &'a ReadView,
    known: BTreeMap<ObjectId, String>,
}

impl<'a> Names<'a> {
    pub(crate) fn new(view: &'a ReadView) -> Self {
        let known = BTreeMap::new();
        Self { view, known }
    }

    /// Adds the names to an event.
    pub(crate) fn show(&mut self, id: EventId, event: Event) -> Result<VisibleEvent, Fault> {
        Ok(VisibleEvent {
            id,
            username: self.get(event.account)?,
            app: self.get(event.app)?,
            target: self.get(event.target)?,
            event,
        })
    }

    fn get(&mut self, id: Option<ObjectId>) -> Result<String, Fault> {
        let Some(id) = id else {
            return Ok(String::new());
        };
        if let Some(name) = self.known.get(&id) {
            return Ok(name.clone());
        }
        // `find_client` also knows the built-in client of the command line.
        let name = if let Some(object) = object_or_deleted(self.view, &id)? {
            object.name().to_owned()
        } else if let Some(client) = find_client(self.view, &id)? {
            client.name().to_owned()
        } else {
            let record = last_record_of_deleted(self.view, &id)?;
            record.map(|(_, record)| record.name).unwrap_or_default()
        };
        self.known.insert(id, name.clone());
        Ok(name)
    }
}

/// Whether the client has an admin's certificate, or can use the admin role (`Role::Operator`).
pub(crate) fn is_admin(
    caller: &Caller,
    view: &ReadView,
    principal: &Principal,
) -> Result<bool, ServiceError> {
    Ok(matches!(principal, Principal::Admin(_))
        || usable_roles(caller, view, principal)?.contains(&Role::Operator))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_admins_see_the_addresses_of_apps_and_the_findings_of_checks() {
        let ana = Some(ObjectId::from_bytes([1; 16]));
        let wiki = Some(ObjectId::from_bytes([2; 16]));
        // The last column says whether the address and the detail are visible.
        for (kind, own, is_admin, expected) in [
            (EventKind::AppLogin, ana, false, (true, true)),
            (EventKind::AppLogin, wiki, false, (false, true)),
            (EventKind::Token, ana, false, (false, true)),
            (EventKind::Token, wiki, false, (true, true)),
            (EventKind::Token, ana, true, (true, true)),
            (EventKind::CheckFailed, wiki, false, (false, false)),
            (EventKind::CheckRecovered, wiki, false, (false, false)),
            (EventKind::CheckFailed, None, true, (true, true)),
        ] {
            let permit = Permit {
                filter: EventFilter::default(),
                own,
                is_admin,
                only: None,
            };
            let event = Event {
                account: ana,
                app: wiki,
                address: Some([192, 0, 2, 7].into()),
                detail: "the disk is nearly full on n1".to_owned(),
                ..Event::new(kind, Time(0))
            };
            let reduced = permit.reduce(event).expect("visible");
            let visible = (reduced.address.is_some(), !reduced.detail.is_empty());
            assert_eq!(visible, expected, "{kind:?}, {own:?}, {is_admin}");
        }
    }
}
