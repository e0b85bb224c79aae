//! Test clients of the simulated cluster, and their environment.

use std::{fmt, sync::Arc, time::Duration};

use anyhow::Context as _;
use quorid_api::{Client, ClientConfig, ClientTlsFiles, Credentials, tls};
use quorid_history::{
    LoggedInTestClient, PASSWORDS, RecordedClientOperation, STAFF, StaleReadProber, TestClient,
    TestClientCredentials, TestClientEnvironment, TestClientOptions,
};
use tokio::time::sleep;

use crate::{
    mutant::SimInjectedBug,
    observer::SimulationRunRecorder,
    seams::{SimClientNetwork, true_time_ms},
    settings::{CLIENT_PORT, SimulationSettings},
    trace::note,
};

/// Servers to which a simulated client sends its requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SimClientTargetServers {
    /// The client asks the current leader. It asks other servers only if the leader refuses.
    Leader,
    /// The client sends requests of every type to any server, not to the leader first.
    Any,
    /// The client asks only the server with this name. It cannot reach the others.
    One(&'static str),
    /// The same, and the server need not lead.
    Own(&'static str),
}

/// Connects a client with the admin's certificate, which sends its requests to the leader.
pub(crate) fn connect(settings: &SimulationSettings) -> anyhow::Result<Client> {
    connect_as(settings, None, SimClientTargetServers::Leader)
}

/// Creates a client that logs in with `by`, or uses the admin's certificate if `by` is `None`.
pub(crate) fn connect_as(
    settings: &SimulationSettings,
    by: Option<TestClientCredentials>,
    asks: SimClientTargetServers,
) -> anyhow::Result<Client> {
    let admin = by.is_none();
    let file = |name: &str| settings.certificates.join(name);
    let files = ClientTlsFiles {
        ca: file("ca.crt"),
        cert: admin.then(|| file("operator.crt")),
        key: admin.then(|| file("operator.key")),
    };
    let servers = settings.servers.iter();
    let servers = servers.map(|server| format!("{server}:{CLIENT_PORT}"));
    let mut config = ClientConfig::new(servers).with_tls(tls::load(&files)?);
    let only = match asks {
        SimClientTargetServers::One(server) | SimClientTargetServers::Own(server) => Some(server),
        SimClientTargetServers::Leader | SimClientTargetServers::Any => None,
    };
    config.connector = Some(Arc::new(SimClientNetwork { only }));
    config.any_server = matches!(
        asks,
        SimClientTargetServers::Any | SimClientTargetServers::Own(_)
    );
    config.attempt_timeout = Duration::from_millis(1000);
    config.connect_timeout = Duration::from_millis(500);
    config.deadline = Duration::from_secs(4);
    config.credentials = by.map(|by| Credentials {
        login_name: by.login_name.to_owned(),
        password: by.password.into(),
    });
    Client::new(config).context("a client")
}

/// Creates a test client. If the directory requires a login, the client also sends requests as
/// accounts with roles.
pub(crate) fn worker(
    name: String,
    settings: &SimulationSettings,
    observer: &SimulationRunRecorder,
    asks: SimClientTargetServers,
) -> anyhow::Result<TestClient<SimulationRunRecorder>> {
    let habits = habits();
    let client = connect_as(settings, None, asks)?;
    let observer = observer.clone();
    let worker = TestClient::new(name, client, settings.seed, habits, observer);
    if !settings.closed {
        return Ok(worker);
    }
    let logins = STAFF.into_iter().flat_map(|username| {
        PASSWORDS.map(|password| TestClientCredentials {
            login_name: username,
            password,
        })
    });
    let acting = logins.map(|by| {
        let client = connect_as(settings, Some(by), asks)?;
        Ok(LoggedInTestClient { by, client })
    });
    Ok(worker.acting_as(acting.collect::<anyhow::Result<_>>()?))
}

fn habits() -> TestClientOptions {
    TestClientOptions {
        stale_reads: SimInjectedBug::StaleAnswer.is_planted(),
        new_request_ids: SimInjectedBug::RequestIdForgotten.is_planted(),
        as_admin: true,
    }
}

/// Time in ms for which a former leader is still checked for stale reads after another server was
/// elected.
const PROBE_AFTER_MS: u64 = 500;
/// Pause in ms between two checks for stale reads, while the leader stays the same.
const PROBE_PAUSE_MS: u64 = 100;
/// Deadline in ms for a read from the server that is checked for stale answers.
const PROBE_MS: &[u64] = &[300];

/// Searches for stale reads from a former leader. This test client changes accounts through the
/// current leader, and reads them from the server that was elected last, until `there_is_time`
/// returns false. Most reads follow directly after an election, when the old leader may not know of
/// it yet.
pub(crate) async fn probe(
    settings: &SimulationSettings,
    observer: &SimulationRunRecorder,
    there_is_time: impl Fn() -> bool,
) -> anyhow::Result<()> {
    let leader = || observer.leader_and_highest_term().map(|(leader, _)| leader);
    let mut number = 0;
    while there_is_time() {
        let Some(asked) = leader() else {
            sleep(Duration::from_millis(20)).await;
            continue;
        };
        let index = usize::try_from(asked - 1).context("an index fits")?;
        number += 1;
        let worker = |role, client| {
            let name = format!("prober {number} {role}");
            TestClient::new(name, client, settings.seed, habits(), observer.clone())
        };
        let writer = worker("writer", connect(settings)?);
        let reader = connect_as(
            settings,
            None,
            SimClientTargetServers::One(settings.machines[index]),
        )?;
        let reader = worker("reader", reader).with_patience(PROBE_MS);
        let mut prober = StaleReadProber::new(writer, reader);
        let mut until_ms = u64::MAX;
        while there_is_time() && true_time_ms() < until_ms {
            let again_ms = true_time_ms() + PROBE_PAUSE_MS;
            while leader() == Some(asked) && true_time_ms() < again_ms {
                sleep(Duration::from_millis(2)).await;
            }
            if leader() != Some(asked) {
                until_ms = until_ms.min(true_time_ms() + PROBE_AFTER_MS);
            }
            prober.once(&there_is_time).await;
        }
    }
    Ok(())
}

impl TestClientEnvironment for SimulationRunRecorder {
    fn now_ms(&self) -> u64 {
        true_time_ms()
    }

    fn next_timestamp(&self) -> u64 {
        self.next_moment()
    }

    fn highest_committed(&self) -> u64 {
        let seen = self.lock();
        let last = seen.committed.last_key_value();
        last.map_or(0, |(index, _)| *index)
    }

    /// Returns always 0: in the short runs of the simulation, all operations use one set of
    /// usernames.
    fn cell(&self) -> u64 {
        0
    }

    fn record(&self, operation: RecordedClientOperation) {
        self.lock().operations.push(operation);
    }

    fn note(&self, what: fmt::Arguments<'_>) {
        note!("{what}");
    }

    fn record_violation(&self, what: String) {
        self.saw_violation(what);
    }
}
