//! Merges the identical logins of a day into one entry.

use std::{cmp::Reverse, collections::BTreeMap, net::IpAddr};

use quorid_directory::{
    ObjectId, Time,
    cli_client::find_client,
    events::{Event, EventKind},
};
use quorid_state::ReadView;
use quorid_storage::Fault;

use super::{Interface, LoginEntry, LoginFailure, LoginWay};
use crate::apps::sso::to_sso_app;

/// Logins that are merged for one reader.
pub(super) struct Entries {
    /// Whether the reader may see IP addresses. If not, logins that differ only in them are merged.
    sees_addresses: bool,
    merged: BTreeMap<Attempt, Repeats>,
}

/// The properties in which identical logins agree.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Attempt {
    account: ObjectId,
    day: Time,
    address: Option<IpAddr>,
    method: LoginWay,
    interface: Interface,
    app: Option<ObjectId>,
    failure: Option<LoginFailure>,
}

struct Repeats {
    first: Time,
    last: Time,
    count: u64,
}

impl Entries {
    pub(super) fn new(sees_addresses: bool) -> Self {
        Self {
            sees_addresses,
            merged: BTreeMap::new(),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.merged.len()
    }

    /// Whether the event needs an entry of its own.
    pub(super) fn would_grow(&self, event: &Event) -> bool {
        let attempt = self.attempt(event);
        attempt.is_some_and(|attempt| !self.merged.contains_key(&attempt))
    }

    /// Adds a login or an app login, unless its account is unknown.
    pub(super) fn add(&mut self, event: &Event) {
        let Some(attempt) = self.attempt(event) else {
            return;
        };
        let repeats = self.merged.entry(attempt).or_insert(Repeats {
            first: event.time,
            last: event.time,
            count: 0,
        });
        repeats.first = repeats.first.min(event.time);
        repeats.last = repeats.last.max(event.time);
        repeats.count = repeats.count.saturating_add(event.count);
    }

    /// Returns up to `limit` entries with their accounts, the newest first.
    pub(super) fn newest(
        self,
        view: &ReadView,
        limit: usize,
    ) -> Result<Vec<(ObjectId, LoginEntry)>, Fault> {
        let mut merged: Vec<_> = self.merged.into_iter().collect();
        merged.sort_by_key(|(_, repeats)| Reverse(repeats.last));
        let mut entries = Vec::new();
        for (attempt, repeats) in merged.into_iter().take(limit) {
            let entry = LoginEntry {
                time: repeats.last,
                first_time: repeats.first,
                count: repeats.count,
                address: attempt.address,
                way: attempt.method,
                interface: attempt.interface,
                app: attempt.app.map(|id| app_name(view, id)).transpose()?,
                failure: attempt.failure,
            };
            entries.push((attempt.account, entry));
        }
        Ok(entries)
    }

    fn attempt(&self, event: &Event) -> Option<Attempt> {
        // The event of an app login has the method of the earlier login that began its session.
        let method = if event.kind == EventKind::AppLogin {
            LoginWay::Session
        } else {
            event.method?
        };
        let address = if self.sees_addresses {
            event.address
        } else {
            None
        };
        // An entry with an app says that the account opened it or got a token for it.
        let app = if event.kind == EventKind::Login {
            None
        } else {
            event.app
        };
        Some(Attempt {
            account: event.account?,
            day: event.time.day(),
            address,
            method,
            interface: event.interface?,
            app,
            failure: event.failure,
        })
    }
}

/// The name that users see for an app, or its id if it no longer exists.
fn app_name(view: &ReadView, id: ObjectId) -> Result<String, Fault> {
    let name = find_client(view, &id)?.map(|app| to_sso_app(app).registration.name);
    Ok(name.unwrap_or_else(|| id.to_string()))
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::{super::HOUR_MS, *};

    fn bind(address: u32, time_ms: u64) -> Event {
        Event {
            account: Some(ObjectId::from_bytes([1; 16])),
            address: Some(Ipv4Addr::from_bits(address).into()),
            method: Some(LoginWay::Password),
            interface: Some(Interface::Ldap),
            ..Event::new(EventKind::Login, Time(time_ms))
        }
    }

    /// The first time, the last time and the count of each entry.
    fn merge(sees_addresses: bool, events: &[Event]) -> Vec<(u64, u64, u64)> {
        let mut entries = Entries::new(sees_addresses);
        for event in events {
            entries.add(event);
        }
        let all = entries.merged.values();
        all.map(|repeats| (repeats.first.0, repeats.last.0, repeats.count))
            .collect()
    }

    #[test]
    fn logins_of_one_day_are_one_entry_if_they_look_the_same_to_the_reader() {
        let next_day = 24 * HOUR_MS;
        let repeated = Event {
            count: 5,
            ..bind(1, 3)
        };
        let events = [bind(1, next_day), repeated, bind(2, 2), bind(1, 1)];
        let later = (next_day, next_day, 1);
        assert_eq!(merge(true, &events), [(1, 3, 6), (2, 2, 1), later]);
        assert_eq!(merge(false, &events), [(1, 3, 7), later]);
    }

    #[test]
    fn an_attempt_without_an_account_has_no_entry() {
        let unknown = Event {
            account: None,
            ..bind(1, 1)
        };
        assert!(!Entries::new(true).would_grow(&unknown));
        assert_eq!(merge(true, &[unknown]), []);
    }
}
