//! Tests of the event log, against a plain list of events.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use quorid_directory::events::{
    Event, EventFilter, EventId, EventKind, Interface, LoginFailure, LoginWay, Outcome, Step,
};

use super::*;
use crate::events::{BLOCKS, NEW, index};

const USERS: u8 = 200;
const HOUR_MS: u64 = 60 * 60 * 1_000;
/// Enough events for two complete segments.
const MANY: u64 = 100_000;

/// A store with users, and the events that it should have.
struct Log {
    store: DirectoryStore,
    revision: u64,
    now: Time,
    expected: Vec<(EventId, Event)>,
    /// The encoded commands so far. Each had a write batch of its own.
    commands: Vec<Vec<u8>>,
    _folder: TempDir,
}

impl Log {
    fn new() -> Self {
        let folder = TempDir::new().unwrap();
        let mut log = Self {
            store: store(&folder),
            revision: 0,
            now: Time(NOW_MS),
            expected: Vec::new(),
            commands: Vec::new(),
            _folder: folder,
        };
        for user in 0..USERS {
            log.execute(create(user, user, false));
        }
        log.expected = log.all();
        assert_eq!(log.expected.len(), usize::from(USERS));
        log
    }

    fn apply(&mut self, command: &Command) {
        self.revision += 1;
        let at = RaftLogPosition {
            term: 1,
            index: self.revision,
        };
        let command = encode_command(command);
        let reply = self.store.write(|batch| batch.command(at, &command));
        reply.unwrap().outcome.result.unwrap();
        self.commands.push(command);
    }

    fn execute(&mut self, operation: Operation) -> Command {
        let command = Command {
            time: self.now,
            ..command(self.revision + 1, operation)
        };
        self.apply(&command);
        command
    }

    fn record(&mut self, events: Vec<Event>) -> Command {
        let command = self.execute(Operation::Events(Step::Record(events.clone())));
        let revision = Revision(self.revision);
        let ids = (0..).map(|index| EventId { revision, index });
        self.expected.extend(ids.zip(events));
        command
    }

    /// Records events in batches of changing sizes, one second apart.
    fn fill(&mut self, count: u64) {
        let mut next = 0;
        for size in [1, 700, 3, 2_048, 1, 40].into_iter().cycle() {
            self.now = self.now.after(1_000);
            let end = count.min(next + size);
            self.record((next..end).map(|number| login(number, self.now)).collect());
            next = end;
            if next == count {
                break;
            }
        }
    }

    fn set(&mut self, setting: DirectorySetting, value: u64) {
        let change = SettingChange::new(setting, Some(value)).unwrap();
        self.execute(Operation::Configure(vec![change]));
        self.expected.extend(self.newest());
    }

    fn newest(&self) -> Vec<(EventId, Event)> {
        let view = self.store.read().unwrap();
        let range = EventRange::Before(EventId::MAX);
        let page = view.events(&EventFilter::default(), range, 1).unwrap();
        page.events
    }

    fn tidy(&mut self) {
        for _ in 0..100 {
            let view = self.store.read().unwrap();
            if !view.events_need_tidying(Some(self.now)).unwrap() {
                view.rows().check().unwrap();
                return;
            }
            self.execute(Operation::Events(Step::Tidy { expires: true }));
        }
        panic!("tidying does not end");
    }

    fn read(&self, filter: &EventFilter, mut range: EventRange) -> Vec<(EventId, Event)> {
        let view = self.store.read().unwrap();
        let mut events = Vec::new();
        loop {
            let page = view.events(filter, range, 9_973).unwrap();
            events.extend(page.events);
            range = page.rest;
            if page.is_complete {
                return events;
            }
        }
    }

    fn all(&self) -> Vec<(EventId, Event)> {
        let start = EventRange::After(EventId::default());
        self.read(&EventFilter::default(), start)
    }

    fn extent(&self) -> EventLogExtent {
        self.store.read().unwrap().event_log().unwrap()
    }

    fn rows(&self, table: &StateTable) -> u64 {
        self.store.read().unwrap().rows().count(table).unwrap()
    }
}

fn login(number: u64, now: Time) -> Event {
    let random = number.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 16;
    // The last user logs in only twice.
    let user = match number {
        5 | 70_000 => USERS - 1,
        _ => (random % u64::from(USERS - 1)) as u8,
    };
    let address = match number % 5 {
        0 => IpAddr::V6(Ipv6Addr::from_bits(u128::from(random) << 64)),
        _ => IpAddr::V4(Ipv4Addr::new(192, 0, 2, user)),
    };
    Event {
        count: 1 + number % 3,
        account: Some(object_id(user)),
        app: number.is_multiple_of(2).then(|| object_id(250)),
        session: Some(TokenId::from_bytes(random.to_be_bytes())),
        address: Some(address),
        method: Some(LoginWay::Password),
        interface: Some(Interface::Ldap),
        failure: (number % 9_001 == 1).then_some(LoginFailure::Locked),
        ..Event::new(EventKind::Login, Time(now.0 - number % 900))
    }
}

fn of_user(user: u8) -> EventFilter {
    EventFilter {
        account: Some(object_id(user)),
        ..EventFilter::default()
    }
}

#[test]
fn a_search_finds_what_a_scan_of_all_events_finds_in_both_directions() {
    let mut log = Log::new();
    log.fill(MANY);
    assert!(log.rows(&index::TABLE) >= 2 * 17, "two segments");
    assert!(log.rows(&NEW) > 0);
    let middle = log.expected[50_000].clone();
    let filters = [
        EventFilter::default(),
        of_user(USERS - 1),
        of_user(251),
        EventFilter {
            app: Some(object_id(250)),
            ..of_user(7)
        },
        EventFilter {
            address: log.expected[usize::from(USERS) + 10].1.address,
            ..EventFilter::default()
        },
        EventFilter {
            kinds: vec![EventKind::Login, EventKind::Denial],
            outcome: Some(Outcome::Failure),
            ..EventFilter::default()
        },
        EventFilter {
            since: Some(middle.1.time),
            until: Some(middle.1.time.after(2_000)),
            ..EventFilter::default()
        },
    ];
    for filter in &filters {
        let matching = log.expected.iter();
        let matching = matching.filter(|(_, event)| filter.matches(event));
        let later: Vec<_> = matching.clone().filter(|(id, _)| *id > middle.0).collect();
        let found = log.read(filter, EventRange::After(middle.0));
        assert!(found.iter().eq(later), "{filter:?}");
        let found = log.read(filter, EventRange::Before(EventId::MAX));
        assert!(found.iter().eq(matching.rev()), "{filter:?}");
    }
    let extent = log.extent();
    assert_eq!(extent.count, log.expected.len() as u64);
    assert!(extent.bytes / extent.count <= 40, "{extent:?}");

    let chunks = snapshots::chunks(&log.store).0;
    let mut incomplete = chunks.clone();
    incomplete.retain(|chunk| chunk.table != index::TABLE.number);
    assert!(snapshots::load_all(&log.store, incomplete).is_err());
    snapshots::load_all(&log.store, chunks).unwrap();
}

#[test]
fn a_cursor_gets_each_event_once_while_events_are_sealed() {
    let mut log = Log::new();
    let mut range = EventRange::After(EventId::default());
    let mut got = Vec::new();
    for round in 0..60 {
        log.fill(1 + round * 7);
        let view = log.store.read().unwrap();
        let page = view.events(&EventFilter::default(), range, 190).unwrap();
        got.extend(page.events);
        range = page.rest;
    }
    got.extend(log.read(&EventFilter::default(), range));
    assert!(log.rows(&BLOCKS) > 5);
    assert!(got == log.expected);
}

#[test]
fn a_retried_batch_is_recorded_once() {
    let mut log = Log::new();
    let command = log.record(vec![login(1, log.now)]);
    log.apply(&command);
    assert_eq!(log.all(), log.expected);
}

#[test]
fn the_log_depends_neither_on_batching_nor_on_a_batch_that_has_failed() {
    let mut log = Log::new();
    log.set(DirectorySetting::Events, HOUR_MS);
    log.fill(3_000);
    log.now = log.now.after(3 * HOUR_MS);
    log.fill(3_000);
    let target = ObjectSelector::AccountId(object_id(77));
    log.execute(Operation::Delete {
        target: target.clone(),
        expected_version: None,
    });
    log.execute(Operation::Purge { target });
    log.tidy();
    log.fill(10);
    assert!(log.extent().floor > EventId::default() && log.rows(&BLOCKS) > 0);

    let folder = TempDir::new().unwrap();
    let other = store(&folder);
    let apply_in_one_batch = |end: Result<(), Fault>| {
        other.write(|batch| {
            for (index, command) in (1..).zip(&log.commands) {
                batch.command(RaftLogPosition { term: 1, index }, command)?;
            }
            end
        })
    };
    apply_in_one_batch(Err(Fault::new("testing", "the disk fails"))).unwrap_err();
    let extent = other.read().unwrap().event_log().unwrap();
    assert_eq!((extent.count, extent.oldest), (0, None));

    apply_in_one_batch(Ok(())).unwrap();
    let view = other.read().unwrap();
    view.check().unwrap();
    // The digest does not cover the head.
    assert_eq!(view.event_log().unwrap(), log.extent());
    let expected = log.store.read().unwrap().digest().unwrap();
    assert_eq!(view.digest().unwrap(), expected);
}

#[test]
fn an_event_from_the_future_gets_the_time_of_its_command() {
    let mut log = Log::new();
    log.record(vec![login(0, Time::NEVER)]);
    assert_eq!(log.newest()[0].1.time, log.now);
}

#[test]
fn the_oldest_events_leave_when_the_log_is_too_large() {
    let mut log = Log::new();
    log.fill(MANY);
    log.set(DirectorySetting::EventsBytes, 1 << 20);
    log.tidy();
    // From now on, appending keeps the limit.
    log.fill(20_000);
    let extent = log.extent();
    assert!((800 << 10..=1 << 20).contains(&extent.bytes), "{extent:?}");
    log.expected.retain(|(id, _)| *id > extent.floor);
    assert!(log.all() == log.expected);
    log.store.read().unwrap().rows().check().unwrap();
}

#[test]
fn events_leave_when_they_are_too_old_whether_or_not_they_are_sealed() {
    for old_events in [10, 5_000] {
        let mut log = Log::new();
        log.set(DirectorySetting::Events, 24 * HOUR_MS);
        log.fill(old_events);
        let last_old = log.extent().last;
        log.now = log.now.after(20 * HOUR_MS);
        log.fill(old_events);
        log.tidy();
        assert!(log.all() == log.expected);

        log.now = log.now.after(6 * HOUR_MS);
        log.execute(Operation::Events(Step::Tidy { expires: false }));
        assert!(log.all() == log.expected);
        log.tidy();
        assert_eq!(log.extent().floor, last_old);
        log.expected.retain(|(id, _)| *id > last_old);
        assert!(log.all() == log.expected);
    }
}

#[test]
fn a_purge_hides_the_events_of_a_user_at_once_and_then_erases_them() {
    let mut log = Log::new();
    log.fill(MANY);
    let user = object_id(77);
    let stored_mentions = |log: &Log| {
        let chunks = snapshots::chunks(&log.store).0.into_iter();
        let chunks = chunks.filter(|chunk| [NEW.number, BLOCKS.number].contains(&chunk.table));
        let rows = chunks.flat_map(|chunk| chunk.values);
        rows.filter(|row| memchr::memmem::find(row, user.as_bytes()).is_some())
            .count()
    };
    let target = ObjectSelector::AccountId(user);
    log.execute(Operation::Delete {
        target: target.clone(),
        expected_version: None,
    });
    log.execute(Operation::Purge { target });
    let purge = log.newest();
    assert_eq!(purge[0].1.action, "purge");
    log.expected
        .retain(|(_, event)| !of_user(77).matches(event));
    log.expected.extend(purge);

    assert!(stored_mentions(&log) > 100);
    assert!(log.all() == log.expected);
    log.tidy();
    assert_eq!(stored_mentions(&log), 1, "only the purge itself");
    assert!(log.all() == log.expected);

    // These events have waited at their server.
    let late = Event {
        account: Some(user),
        ..login(0, log.now)
    };
    log.record(vec![late]);
    let (_, stored) = &log.newest()[0];
    assert_eq!((stored.account, stored.address), (None, None));
    log.record(vec![Event {
        target: Some(user),
        ..Event::new(EventKind::AdminAction, log.now)
    }]);
    assert_eq!(stored_mentions(&log), 1);
}

proptest! {
    #[test]
    fn damaged_events_are_rejected_without_a_panic(position: usize, byte: u8, length: usize) {
        let events: Vec<_> = (0..6).map(|number| login(number, Time(NOW_MS))).collect();
        let mut bytes = encode_events(&events);
        prop_assert_eq!(decode_events(&bytes).unwrap(), events);
        let size = bytes.len();
        // The id of the last event comes last, and is required.
        prop_assert!(decode_events(&bytes[..length % size]).is_err());
        bytes[position % size] = byte;
        decode_events(&bytes).ok();
    }
}
