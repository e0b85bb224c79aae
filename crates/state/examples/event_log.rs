//! Measures the size of a large event log on disk, and the time of searches in it.
//!
//! ```text
//! cargo run --release -p quorid-state --example event_log -- DIRECTORY small|large EVENTS
//! ```
//!
//! It adds the events of a year to a new data directory, or to that of a stopped server, with
//! ordinary commands. A second process then searches, so that its cache is empty and its memory is
//! only that of searching. `tools/benchmarks/event_search.py` describes the shapes.

#![allow(clippy::print_stdout, reason = "it prints its measurements")]

use std::{
    env,
    error::Error,
    fs,
    net::{IpAddr, Ipv4Addr},
    os::unix::fs::MetadataExt as _,
    path::Path,
    process,
    sync::Arc,
    time::{Duration, Instant},
};

use bytes::Bytes;
use quorid_directory::{
    AttributeEdit, ClientAddress, Command, CommonName, DirectorySetting, FullName, ObjectId,
    ObjectKind, Operation, Principal, RequestId, Revision, SettingChange, Time, TokenId, Username,
    events::{Event, EventFilter, EventId, EventKind, Interface, LoginFailure, LoginWay, Step},
};
use quorid_state::{DirectoryStore, EventRange, encode_command};
use quorid_storage::{DataDirectory, RaftLogPosition, StateStoreOptions};

type Result<T = ()> = std::result::Result<T, Box<dyn Error>>;

const USAGE: &str = "usage: event_log DIRECTORY small|large EVENTS";
/// The argument in place of `EVENTS` with which this program starts itself.
const SEARCH: &str = "search";
/// The directory's clock, if no server has set it.
const DEFAULT_NOW: Time = Time(1_800_000_000_000);
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
const PERIOD_MS: u64 = 365 * DAY_MS;
/// Events in one command, as in a busy second.
const BATCH: usize = 200;
const PAGE: usize = 100;
/// An address that one of 10,000 events has.
const WATCHED: IpAddr = IpAddr::V4(Ipv4Addr::new(203, 0, 113, 7));

fn main() -> Result {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [directory, shape_name, events] = arguments.as_slice() else {
        return Err(USAGE.into());
    };
    let shape = match shape_name.as_str() {
        "small" => Shape::SMALL,
        "large" => Shape::LARGE,
        _ => return Err(USAGE.into()),
    };
    if events == SEARCH {
        return search(Path::new(directory), shape);
    }
    println!(
        "{events} events of {} users and {} apps",
        shape.users, shape.apps
    );
    fill(Path::new(directory), shape, events.parse()?)?;
    let mut searcher = process::Command::new(env::current_exe()?);
    searcher.arg(directory).arg(shape_name).arg(SEARCH);
    if !searcher.status()?.success() {
        return Err("the search has failed".into());
    }
    Ok(())
}

fn open(directory: &Path) -> Result<DirectoryStore> {
    let disk = Arc::new(DataDirectory::open(directory)?);
    Ok(DirectoryStore::open(disk, StateStoreOptions::default())?)
}

fn fill(directory: &Path, shape: Shape, count: u64) -> Result {
    let mut writer = Writer::new(open(directory)?)?;
    let size = SettingChange::new(DirectorySetting::EventsBytes, Some(64 << 30))?;
    writer.execute(Operation::Configure(vec![size]))?;
    // The log anonymizes the events of an account that does not exist.
    for number in 0..shape.users {
        writer.create(ObjectKind::User, user(number), &format!("user{number}"))?;
    }
    for number in 0..shape.apps {
        writer.create(ObjectKind::Service, app(number), &format!("app{number}"))?;
    }
    writer.store.checkpoint()?;

    let file = directory.join("state.redb");
    let used_before = fs::metadata(&file)?.blocks() * 512;
    let before = writer.store.read()?.event_log()?;
    let start = writer.now.0 - PERIOD_MS;
    let mut slowest = Duration::ZERO;
    for first in (0..count).step_by(BATCH) {
        let events = (first..count).take(BATCH).map(|number| {
            let time = Time(start + number * (PERIOD_MS / count));
            shape.event(number, count, time)
        });
        let record = Operation::Events(Step::Record(events.collect()));
        slowest = slowest.max(writer.execute(record)?);
    }
    writer.store.checkpoint()?;

    let after = writer.store.read()?.event_log()?;
    assert_eq!(after.count - before.count, count);
    let used = (fs::metadata(&file)?.blocks() * 512).saturating_sub(used_before);
    println!(
        "store: {:.1} bytes per event on disk, {:.1} in blocks and indexes",
        used as f64 / count as f64,
        (after.bytes - before.bytes) as f64 / count as f64
    );
    println!("store: the slowest command took {slowest:.1?}");

    let began = Instant::now();
    let mut snapshot = writer.store.snapshot()?;
    let mut size = 0;
    while let Some(chunk) = snapshot.next_chunk()? {
        let fields = chunk.keys.iter().chain(&chunk.values);
        size += fields.map(Bytes::len).sum::<usize>();
    }
    println!(
        "store: a snapshot of {} MiB was read in {:.1?}",
        size >> 20,
        began.elapsed()
    );
    Ok(())
}

fn search(directory: &Path, shape: Shape) -> Result {
    let began = Instant::now();
    let store = open(directory)?;
    println!("store: opened in {:.1?}", began.elapsed());
    let view = store.read()?;
    for (name, query, filter) in searches(shape, view.last_time()?) {
        let began = Instant::now();
        let mut range = EventRange::Before(EventId::MAX);
        let mut found = 0;
        while found < PAGE {
            let page = view.events(&filter, range, PAGE - found)?;
            found += page.events.len();
            range = page.rest;
            if page.is_complete {
                break;
            }
        }
        println!(
            "store: {name} ({query}): {found} events in {:.1?}",
            began.elapsed()
        );
    }
    let status = fs::read_to_string("/proc/self/status")?;
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    println!("store: peak RSS {}", peak.unwrap_or("unknown").trim());
    Ok(())
}

/// The name of each search, its query in the JSON API, and its filter.
fn searches(shape: Shape, now: Time) -> [(&'static str, String, EventFilter); 8] {
    let by_user = |name: &'static str, number: u64| {
        let filter = EventFilter {
            account: Some(user(number)),
            ..EventFilter::default()
        };
        (name, format!("user=user{number}"), filter)
    };
    let by_app = |name: &'static str, number: u64| {
        let filter = EventFilter {
            app: Some(app(number)),
            ..EventFilter::default()
        };
        (name, format!("app=app{number}"), filter)
    };
    let by_address = EventFilter {
        address: Some(WATCHED),
        ..EventFilter::default()
    };
    let since = Time(now.0 - 300 * DAY_MS);
    let until = since.after(DAY_MS);
    let by_day = EventFilter {
        since: Some(since),
        until: Some(until),
        ..EventFilter::default()
    };
    [
        by_user("a frequent user", 0),
        by_user("a typical user", shape.users / 2),
        by_user("a rare user", shape.rare_user()),
        // The only event of this user is the creation of the account.
        by_user("an absent user", shape.rare_user() + 1),
        by_app("a frequent app", 0),
        by_app("a rare app", shape.apps - 1),
        ("an IP address", format!("ip_address={WATCHED}"), by_address),
        ("an old day", format!("since={since}&until={until}"), by_day),
    ]
}

/// Applies commands, and makes checkpoints as often as a busy server does.
struct Writer {
    store: DirectoryStore,
    applied: RaftLogPosition,
    now: Time,
    bytes_since_checkpoint: u64,
}

impl Writer {
    fn new(store: DirectoryStore) -> Result<Self> {
        let clock = store.read()?.last_time()?;
        Ok(Self {
            applied: store.durable().applied.unwrap_or_default(),
            now: if clock.0 == 0 { DEFAULT_NOW } else { clock },
            bytes_since_checkpoint: 0,
            store,
        })
    }

    fn create(&mut self, kind: ObjectKind, id: ObjectId, name: &str) -> Result {
        self.execute(Operation::Create {
            id,
            kind,
            edits: vec![
                AttributeEdit::username(&Username::parse(name).expect("a valid username")),
                AttributeEdit::full_name(&FullName::parse(name).expect("a valid name")),
            ],
            verifier: None,
            members: Vec::new(),
        })?;
        Ok(())
    }

    /// Returns the time for which the command would have held up a server.
    fn execute(&mut self, operation: Operation) -> Result<Duration> {
        let command = encode_command(&Command {
            request: RequestId::new(Revision(self.applied.index), mix(self.applied.index)),
            time: self.now,
            client: ClientAddress::parse("192.0.2.1:40000").expect("a valid address"),
            principal: Principal::Admin(CommonName::from_certificate("bench")),
            operation,
        });
        self.applied.index += 1;
        let began = Instant::now();
        let reply = self
            .store
            .write(|batch| batch.command(self.applied, &command))?;
        let elapsed = began.elapsed();
        if let Err(rejection) = reply.outcome.result {
            return Err(format!("a command was rejected: {rejection:?}").into());
        }
        self.bytes_since_checkpoint += command.len() as u64;
        if self.bytes_since_checkpoint >= StateStoreOptions::default().checkpoint_bytes {
            self.bytes_since_checkpoint = 0;
            self.store.checkpoint()?;
        }
        Ok(elapsed)
    }
}

/// The organization whose events are generated.
#[derive(Clone, Copy)]
struct Shape {
    users: u64,
    apps: u64,
    /// Whether no two events share a session or an IP address: the worst case for the size.
    is_random: bool,
}

impl Shape {
    const SMALL: Self = Self {
        users: 400,
        apps: 20,
        is_random: false,
    };
    const LARGE: Self = Self {
        users: 100_000,
        apps: 200,
        is_random: true,
    };

    /// The user who has twenty events. Only the absent user has a higher number.
    const fn rare_user(self) -> u64 {
        self.users - 2
    }

    /// Generates one of `count` events, which are evenly spaced up to a random delay.
    fn event(self, number: u64, count: u64, time: Time) -> Event {
        let random = |field: u64| mix(number * 8 + field);
        let time = time.after(random(0) % (PERIOD_MS / count));
        let account = if number.is_multiple_of(count / 20) {
            self.rare_user()
        } else {
            skewed(random(1), self.rare_user())
        };
        let visit = if self.is_random {
            random(2)
        } else {
            mix(account * 100_000 + time.0 / DAY_MS)
        };
        let address = if number.is_multiple_of(10_000) {
            WATCHED
        } else if self.is_random {
            Ipv4Addr::from_bits(random(3) as u32).into()
        } else if visit.is_multiple_of(2) {
            Ipv4Addr::new(198, 51, 100, 1).into()
        } else {
            Ipv4Addr::from_bits(mix(account) as u32).into()
        };
        let login = Event {
            account: Some(user(account)),
            session: Some(TokenId::from_bytes(visit.to_be_bytes())),
            address: Some(address),
            method: Some(LoginWay::PasswordAndCode),
            interface: Some(Interface::Web),
            ..Event::new(EventKind::Login, time)
        };
        match random(4) % 100 {
            0..55 => Event {
                kind: EventKind::AppLogin,
                app: Some(app(skewed(random(5), self.apps))),
                ..login
            },
            55..70 => Event {
                session: None,
                method: Some(LoginWay::Password),
                interface: Some(Interface::Ldap),
                ..login
            },
            70..75 => Event {
                session: None,
                method: Some(LoginWay::Password),
                failure: Some(LoginFailure::WrongPassword),
                ..login
            },
            _ => login,
        }
    }
}

fn user(number: u64) -> ObjectId {
    object_id(2 * number)
}

fn app(number: u64) -> ObjectId {
    object_id(2 * number + 1)
}

fn object_id(number: u64) -> ObjectId {
    let bits = (u128::from(mix(number)) << 64) | u128::from(mix(!number));
    ObjectId::new(uuid::Builder::from_random_bytes(bits.to_be_bytes()).into_uuid())
}

/// A number below `end`. Low numbers are the most frequent.
fn skewed(random: u64, end: u64) -> u64 {
    // The product of two random fractions of 20 bits each.
    let product = (random >> 44) * (random & 0xf_ffff);
    (product * end) >> 40
}

/// A pseudo-random number for each input (SplitMix64).
const fn mix(input: u64) -> u64 {
    let mut bits = input.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}
