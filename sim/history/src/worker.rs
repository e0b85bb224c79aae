//! Test clients that compete for a few usernames, with many changes and with retries by the client
//! library.

mod call;
mod staff;

use std::{fmt, time::Duration};

use quorid_api::{Client, Error, Reason};
use quorid_directory::{RequestId, Revision, Username};
use tokio::time::sleep;

use self::call::{TestClientRequestSender, TestClientSuccessResponse};
pub use self::staff::{LoggedInTestClient, PASSWORDS, STAFF};
use crate::{
    chance::SeededRandomGenerator,
    operation::{
        AccountOrGroupSeenByTestClient, RecordedClientOperation, TestClientReadConsistency,
        TestClientRequest, TestClientResponse, TestRequestAccountSelector,
        UsernameWithAlternateSpelling,
    },
};

/// Usernames that all test clients use. There are few, so that requests conflict.
const NAMES: [&str; 10] = [
    "ana", "bruno", "clara", "dino", "ema", "filip", "gina", "hugo", "ines", "jonas",
];

/// Group names that all test clients use. There are few, so that requests conflict.
const GROUPS: [&str; 2] = ["staff", "guests"];
/// Highest number in the names of the attributes (`of_site_0` and so on) that test clients add to
/// the schema.
const ATTRIBUTES: u64 = 11;
/// Initial password of every account that a test client creates.
const PASSWORD: &str = PASSWORDS[0];

/// Deadlines for a request of a test client in ms, chosen at random. With the short ones, a client
/// often gives up without knowing the outcome.
const PATIENCE_MS: &[u64] = &[120, 400, 1500, 4000];

/// Share of an admin's random requests that edit the account it received last, in percent. That
/// account usually still exists, so these edits keep the share of successful changes well above the
/// minimum that a sweep requires.
const FOLLOW_UP_PERCENT: u64 = 25;

/// Share of an admin's changes that have an idempotency key instead of a UUID, in percent.
const KEY_PERCENT: u64 = 25;

/// Environment of a test client: clocks, and the record of its operations. The simulation and the
/// fault tests of real servers implement it.
pub trait TestClientEnvironment {
    /// Returns the time of day in ms of Unix time.
    fn now_ms(&self) -> u64;
    /// Returns a new logical timestamp, higher than all earlier ones of all clients.
    fn next_timestamp(&self) -> u64;
    /// Returns the highest log index that any server considers committed, or `u64::MAX` if that
    /// cannot be observed.
    fn highest_committed(&self) -> u64;
    /// Returns the number of the current cell, which is a set of usernames. Operations of different
    /// cells cannot conflict.
    fn cell(&self) -> u64;
    /// Records a finished operation of the test client for the checks after the run.
    fn record(&self, operation: RecordedClientOperation);
    /// Writes a line to the trace of the test run.
    fn note(&self, what: fmt::Arguments<'_>);
    /// Records a violation, which makes the test run fail.
    fn record_violation(&self, what: String);
}

/// Options of a test client. `stale_reads` and `new_request_ids` plant a bug in the client, which
/// the checks must detect.
#[derive(Debug, Clone, Copy, Default)]
pub struct TestClientOptions {
    /// Planted bug: stale reads are recorded as linearizable ones.
    pub stale_reads: bool,
    /// Planted bug: a retry gets a new request id.
    pub new_request_ids: bool,
    /// Whether the client uses an admin's certificate and sends all types of requests. That
    /// includes groups, POSIX numbers, logins, the schema, the feature level, and the restoration
    /// of deleted accounts.
    pub as_admin: bool,
}

/// A test client that sends random requests one after the other.
pub struct TestClient<W> {
    name: String,
    client: Client,
    chance: SeededRandomGenerator,
    world: W,
    habits: TestClientOptions,
    /// Deadlines for a request in ms. Each request uses one at random.
    patience_ms: &'static [u64],
    /// Number of the cell, which is the set of usernames that the test client uses now.
    cell: u64,
    /// UUIDs of the accounts that the test client received last, for requests by UUID. The list is
    /// cleared when the client switches to other usernames.
    ids: Vec<String>,
    /// Highest revision of the directory that the test client has received.
    revision: u64,
    /// Accounts as which the test client can log in, besides using its certificate.
    acting: Vec<LoggedInTestClient>,
}

impl<W: TestClientEnvironment> TestClient<W> {
    /// Creates a test client. Its name and the seed determine its requests.
    pub fn new(
        name: String,
        client: Client,
        seed: u64,
        habits: TestClientOptions,
        world: W,
    ) -> Self {
        Self {
            chance: SeededRandomGenerator::new(seed, &name),
            name,
            client,
            cell: world.cell(),
            world,
            habits,
            patience_ms: PATIENCE_MS,
            ids: Vec::new(),
            revision: 0,
            acting: Vec::new(),
        }
    }

    /// Lets the test client also log in as these accounts. The client uses its admin's
    /// certificate to give roles to these accounts and to remove them.
    #[must_use]
    pub fn acting_as(mut self, acting: Vec<LoggedInTestClient>) -> Self {
        self.acting = acting;
        self
    }

    /// Sets the deadlines for requests of the test client, in ms. Each request uses one at random.
    #[must_use]
    pub fn with_patience(mut self, patience_ms: &'static [u64]) -> Self {
        self.patience_ms = patience_ms;
        self
    }

    /// Sends requests one after the other until `there_is_time` returns false.
    pub async fn work(mut self, there_is_time: impl Fn() -> bool) {
        if self.habits.as_admin {
            let request = self.request_id();
            let asked = self.keep(request);
            self.ask(asked).await;
        }
        while there_is_time() {
            let pause = self.chance.in_range(1..=40);
            sleep(Duration::from_millis(pause)).await;
            if !self.acting.is_empty() && self.chance.percent(40) {
                let (asked, acting) = self.choose_role_request();
                self.ask_as(asked, acting).await;
            } else {
                let asked = self.choose();
                self.ask(asked).await;
            }
        }
    }

    /// Sends changes until one is answered. Returns the changed account, by its new name. `None` if
    /// time ran out before.
    async fn change(
        &mut self,
        there_is_time: impl Fn() -> bool,
    ) -> Option<TestRequestAccountSelector> {
        while there_is_time() {
            let asked = self.choose();
            let named = match &asked {
                TestClientRequest::Create {
                    login_name: username,
                    ..
                } => TestRequestAccountSelector::Name(username.clone()),
                TestClientRequest::Rename { to, .. } => {
                    TestRequestAccountSelector::Name(to.clone())
                }
                TestClientRequest::Delete { account, .. } => account.clone(),
                TestClientRequest::LookUp { .. }
                | TestClientRequest::LogIn { .. }
                | TestClientRequest::Edit { .. }
                | TestClientRequest::SetPassword { .. }
                | TestClientRequest::CreateGroup { .. }
                | TestClientRequest::DeleteGroup { .. }
                | TestClientRequest::ChangeMember { .. }
                | TestClientRequest::DefineAttribute { .. }
                | TestClientRequest::Restore { .. }
                | TestClientRequest::Purge { .. }
                | TestClientRequest::FreeName { .. }
                | TestClientRequest::ChangeRetention { .. }
                | TestClientRequest::RaiseLevel
                | TestClientRequest::ListMembers { .. } => continue,
            };
            match self.ask(asked).await {
                TestClientResponse::Unavailable { .. } => {}
                TestClientResponse::Account { .. }
                | TestClientResponse::Members { .. }
                | TestClientResponse::Deleted { .. }
                | TestClientResponse::Directory { .. }
                | TestClientResponse::Level { .. }
                | TestClientResponse::Rejected { .. } => {
                    return Some(named);
                }
            }
        }
        None
    }

    /// Chooses the next request of the test client at random. Most requests are about accounts from
    /// a small set of usernames that all clients share.
    fn choose(&mut self) -> TestClientRequest {
        let cell = self.world.cell();
        if cell != self.cell {
            self.cell = cell;
            self.ids.clear();
        }
        let request = self.request_id_or_key();
        if self.habits.as_admin
            && let Some(id) = self.ids.last()
            && self.chance.percent(FOLLOW_UP_PERCENT)
        {
            return TestClientRequest::Edit {
                request,
                account: TestRequestAccountSelector::Id(id.clone()),
                attribute: "title",
                value: Some(format!("Title {}", self.chance.in_range(0..=999))),
            };
        }
        if self.habits.as_admin && self.chance.percent(40) {
            return self.choose_admin_request(request);
        }
        match self.chance.in_range(0..=99) {
            0..=29 => TestClientRequest::Create {
                request,
                login_name: self.username(),
                real_name: format!("Person {}", self.chance.in_range(0..=999)),
                numbered: self.habits.as_admin && self.chance.percent(50),
            },
            30..=49 => TestClientRequest::Rename {
                request,
                account: self.which(),
                to: self.username(),
            },
            50..=63 => TestClientRequest::Delete {
                request,
                account: self.which(),
            },
            _ => TestClientRequest::LookUp {
                account: self.which(),
                freshness: self.freshness(),
            },
        }
    }

    /// Chooses a request of the types that only an admin sends, such as attributes, groups and
    /// settings.
    fn choose_admin_request(&mut self, request: RequestId) -> TestClientRequest {
        match self.chance.in_range(0..=127) {
            105..=116 => TestClientRequest::Restore {
                request,
                account: self.which(),
            },
            117..=119 => TestClientRequest::Purge {
                request,
                account: self.which(),
            },
            120..=123 => TestClientRequest::FreeName {
                request,
                name: self.username(),
            },
            124..=127 => self.keep(request),
            100..=102 => TestClientRequest::DefineAttribute {
                request,
                attribute: format!("of_site_{}", self.chance.in_range(0..=ATTRIBUTES)),
            },
            103..=104 => TestClientRequest::RaiseLevel,
            // The previous release does not know this attribute.
            0..=5 => TestClientRequest::Edit {
                request,
                account: self.which(),
                attribute: "source_attributes",
                value: Some("title".to_owned()),
            },
            6..=17 => TestClientRequest::Edit {
                request,
                account: self.which(),
                attribute: "title",
                value: match self.chance.in_range(0..=3) {
                    0 => None,
                    title => Some(format!("Title {title}")),
                },
            },
            18..=39 => TestClientRequest::Edit {
                request,
                account: self.which(),
                attribute: "disabled",
                value: self.chance.percent(50).then(|| "true".to_owned()),
            },
            40..=59 => TestClientRequest::LogIn {
                account: self.which(),
                freshness: self.freshness(),
            },
            60..=67 => TestClientRequest::CreateGroup {
                request,
                group: self.group(),
                numbered: self.chance.percent(50),
                role: None,
            },
            68..=70 => TestClientRequest::DeleteGroup {
                request,
                group: self.group(),
            },
            71..=89 => TestClientRequest::ChangeMember {
                request,
                group: self.group(),
                account: self.which(),
                joins: self.chance.percent(70),
            },
            _ => TestClientRequest::ListMembers {
                group: self.group(),
                freshness: self.freshness(),
            },
        }
    }

    /// Chooses for how long deleted objects are kept and released usernames stay reserved. The
    /// times are mostly short, because no other account can take a username meanwhile. The longest
    /// one outlasts a failover.
    fn keep(&mut self, request: RequestId) -> TestClientRequest {
        let times_ms = [0, 50, 50, 200, 200, 2000];
        TestClientRequest::ChangeRetention {
            request,
            tombstones_ms: *self.chance.choose(&times_ms),
            names_ms: *self.chance.choose(&times_ms),
        }
    }

    fn freshness(&mut self) -> TestClientReadConsistency {
        match self.chance.in_range(0..=9) {
            0..=5 => TestClientReadConsistency::Linearizable,
            6 => TestClientReadConsistency::AtLeast(self.revision),
            _ => TestClientReadConsistency::Stale,
        }
    }

    fn group(&mut self) -> quorid_directory::GroupName {
        let name = *self.chance.choose(&GROUPS);
        quorid_directory::GroupName::parse(name).expect("the names are valid")
    }

    /// Switches to the cell (set of usernames) that another test client uses.
    fn follow_cell_of(&mut self, other: &Self) {
        self.cell = other.cell;
    }

    fn username(&mut self) -> UsernameWithAlternateSpelling {
        let name = *self.chance.choose(&NAMES);
        let text = match self.cell {
            0 => name.to_owned(),
            cell => format!("{name}-{cell}"),
        };
        let spelled = match self.chance.in_range(0..=9) {
            0 => text.to_uppercase(),
            1 => text.chars().map(full_width).collect(),
            _ => text.clone(),
        };
        let username = Username::parse(&text).expect("the names are valid");
        UsernameWithAlternateSpelling {
            login_name: username,
            spelled,
        }
    }

    fn which(&mut self) -> TestRequestAccountSelector {
        if !self.ids.is_empty() && self.chance.percent(40) {
            return TestRequestAccountSelector::Id(self.chance.choose(&self.ids).clone());
        }
        TestRequestAccountSelector::Name(self.username())
    }

    async fn ask(&mut self, asked: TestClientRequest) -> TestClientResponse {
        self.ask_as(asked, None).await
    }

    /// Sends a request, with retries, and records the answer. `acting` is the index of the account
    /// as which the client logs in; `None` uses the client's certificate.
    async fn ask_as(
        &mut self,
        asked: TestClientRequest,
        acting: Option<usize>,
    ) -> TestClientResponse {
        let invoked = self.world.next_timestamp();
        let by = acting.map(|number| self.acting[number].by);
        self.world
            .note(format_args!("{} requests {asked:?} {by:?}", self.name));
        let mut answer = self.call(&asked, acting).await;
        // In most cases, the test client repeats the request with the same id until it knows the
        // outcome.
        while answer == (TestClientResponse::Unavailable { unknown: true })
            && self.chance.percent(70)
        {
            let asked = self.retry_of(&asked);
            answer = match self.call(&asked, acting).await {
                // Even if this retry certainly changed nothing, an earlier attempt may have
                // succeeded.
                TestClientResponse::Unavailable { .. } => {
                    TestClientResponse::Unavailable { unknown: true }
                }
                known @ (TestClientResponse::Account { .. }
                | TestClientResponse::Deleted { .. }
                | TestClientResponse::Members { .. }
                | TestClientResponse::Directory { .. }
                | TestClientResponse::Level { .. }
                | TestClientResponse::Rejected { .. }) => known,
            };
        }
        self.world
            .note(format_args!("{} receives {answer:?}", self.name));
        let of_a_group = matches!(
            asked,
            TestClientRequest::CreateGroup { .. }
                | TestClientRequest::ChangeMember { .. }
                | TestClientRequest::ListMembers { .. }
        );
        // The client does not remember accounts with roles as targets of random requests, because
        // these accounts have other passwords and must not be deleted.
        let staff =
            |account: &AccountOrGroupSeenByTestClient| STAFF.contains(&&*account.login_name);
        if let (false, TestClientResponse::Account { account, .. }) = (of_a_group, &answer)
            && !staff(account)
        {
            self.ids.push(account.id.clone());
            if self.ids.len() > 8 {
                self.ids.remove(0);
            }
        }
        self.revision = self.revision.max(answer.revision().unwrap_or(0));
        let operation = RecordedClientOperation {
            client: self.name.clone(),
            login: by,
            request: asked,
            called_at: invoked,
            cell: self.cell,
            returned_at: self.world.next_timestamp(),
            returned_ms: self.world.now_ms(),
            committed: self.world.highest_committed(),
            answer: answer.clone(),
        };
        self.world.record(operation);
        answer
    }

    /// Creates a request id in the format of the client library, but from the seed.
    fn request_id(&mut self) -> RequestId {
        RequestId::new(Revision(self.revision), self.chance.next())
    }

    /// Like [`request_id`](Self::request_id), but sometimes the id of an idempotency key. It must
    /// not be used to change a password: the retry is rejected if the password has changed again.
    fn request_id_or_key(&mut self) -> RequestId {
        let id = self.request_id();
        if self.habits.as_admin && self.chance.percent(KEY_PERCENT) {
            return RequestId::from_key(&id.to_string()).expect("a UUID is short enough for a key");
        }
        id
    }

    /// Returns the request for a retry. It equals the first request, unless a planted bug changes
    /// the request id.
    fn retry_of(&mut self, asked: &TestClientRequest) -> TestClientRequest {
        let mut again = asked.clone();
        if self.habits.new_request_ids
            && let TestClientRequest::Create { request, .. } = &mut again
        {
            *request = self.request_id();
        }
        again
    }

    async fn call(
        &mut self,
        asked: &TestClientRequest,
        acting: Option<usize>,
    ) -> TestClientResponse {
        let patience = *self.chance.choose(self.patience_ms);
        // The call uses a new client session, so the last revision of the session is that of this
        // answer alone.
        let client = acting.map_or(&self.client, |number| &self.acting[number].client);
        let client = client.with_new_session();
        let call = TestClientRequestSender {
            client: client.with_deadline(Duration::from_millis(patience)),
            with_password: self.habits.as_admin,
            stale_reads: self.habits.stale_reads,
        };
        let result = call.make(asked).await;
        let revision = call.client.last_revision();
        match result {
            Ok(TestClientSuccessResponse::Object(account)) => {
                TestClientResponse::Account { account, revision }
            }
            Ok(TestClientSuccessResponse::Members(members)) => {
                TestClientResponse::Members { members, revision }
            }
            Ok(TestClientSuccessResponse::Deleted) => TestClientResponse::Deleted { revision },
            Ok(TestClientSuccessResponse::Directory) => TestClientResponse::Directory { revision },
            Ok(TestClientSuccessResponse::Level(level)) => {
                TestClientResponse::Level { level, revision }
            }
            // The server refused this attempt before executing it. But an earlier attempt may still
            // be on the network and succeed later.
            Err(Error::Rejected(rejected))
                if matches!(
                    rejected.reason,
                    Reason::InsufficientStorage | Reason::TooManyFailures
                ) =>
            {
                TestClientResponse::Unavailable { unknown: true }
            }
            Err(Error::Rejected(rejected)) => TestClientResponse::Rejected {
                reason: rejected.reason,
                revision,
            },
            Err(Error::Unavailable(unavailable)) => TestClientResponse::Unavailable {
                unknown: unavailable.outcome_unknown,
            },
            Err(error @ (Error::Tls(_) | Error::InvalidServer(_))) => {
                self.world.record_violation(format!(
                    "a client failed with an error that must not occur: {error}"
                ));
                TestClientResponse::Unavailable { unknown: true }
            }
        }
    }
}

/// Finds servers that have lost leadership without noticing. One test client changes an account
/// through the current leader. Another client then reads that account from a fixed server, with a
/// linearizable read, which must not be stale.
pub struct StaleReadProber<W> {
    writer: TestClient<W>,
    reader: TestClient<W>,
}

/// Number of linearizable reads that a [`StaleReadProber`] sent to its server, by result.
#[derive(Debug, Clone, Copy, Default)]
pub struct StaleReadProbeCounts {
    /// Number of linearizable reads that the server answered.
    pub answered: u64,
    /// Number of linearizable reads that the server did not answer.
    pub refused: u64,
}

impl<W: TestClientEnvironment> StaleReadProber<W> {
    /// Creates a prober for stale reads. `writer` changes accounts through the leader. `reader`
    /// must be connected only to the server whose reads are checked.
    pub fn new(writer: TestClient<W>, reader: TestClient<W>) -> Self {
        Self { writer, reader }
    }

    /// Checks the reads of the server until `there_is_time` returns false. Calls `answered` after
    /// the first answer, because from then on the reader has an open connection.
    pub async fn probe(
        mut self,
        there_is_time: impl Fn() -> bool,
        answered: impl FnOnce(),
    ) -> StaleReadProbeCounts {
        let mut answered = Some(answered);
        let mut probed = StaleReadProbeCounts::default();
        while let Some(is_answered) = self.once(&there_is_time).await {
            if !is_answered {
                probed.refused += 1;
                continue;
            }
            probed.answered += 1;
            if let Some(tell) = answered.take() {
                tell();
            }
        }
        probed
    }

    /// Changes an account through the leader and reads it from the checked server. Returns whether
    /// the server answered, or `None` if time ran out.
    pub async fn once(&mut self, there_is_time: impl Fn() -> bool) -> Option<bool> {
        let account = self.writer.change(there_is_time).await?;
        let freshness = TestClientReadConsistency::Linearizable;
        self.reader.follow_cell_of(&self.writer);
        Some(
            match self
                .reader
                .ask(TestClientRequest::LookUp { account, freshness })
                .await
            {
                TestClientResponse::Unavailable { .. } => false,
                TestClientResponse::Account { .. }
                | TestClientResponse::Members { .. }
                | TestClientResponse::Deleted { .. }
                | TestClientResponse::Directory { .. }
                | TestClientResponse::Level { .. }
                | TestClientResponse::Rejected { .. } => true,
            },
        )
    }
}

/// Returns the full-width form of an ASCII character, which the server must treat as the same
/// letter.
fn full_width(letter: char) -> char {
    match letter {
        '!'..='~' => char::from_u32(u32::from(letter) + 0xfee0).unwrap_or(letter),
        _ => letter,
    }
}
