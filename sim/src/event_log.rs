//! A reader that follows the event log through all faults, and the checks of what it has received.

mod model;
mod typos;

use std::{collections::BTreeMap, time::Duration};

use anyhow::{Context as _, ensure};
use quorid_api::{
    Client, Read,
    proto::{Event, ListEventsRequest, ListEventsResponse},
};
use quorid_directory::{
    Revision,
    events::{EventId, EventKind},
};
use quorid_history::{
    chance::SeededRandomGenerator, report::TestRunReport, witness::CommittedRaftLog,
};
use tokio::time::sleep;

pub(crate) use self::{model::ExpectedLog, typos::mistype};
use crate::{
    clients::{SimClientTargetServers, connect_as},
    judge::LAST_ACCOUNT,
    observer::SimulationRunRecorder,
    settings::SimulationSettings,
    trace::note,
};

pub(crate) const HOST: &str = "siem";

/// Names of the report's counters. None of them may be 0 after simulating many seeds.
pub(crate) const FIGURES: [&str; 4] = [FOLLOWED, LOGINS, APP_LOGINS, FAILURES];
const FOLLOWED: &str = "events: followed";
const LOGINS: &str = "events: acknowledged browser logins found";
const APP_LOGINS: &str = "events: acknowledged app logins found";
const FAILURES: &str = "events: failed logins found";

/// Time after which the reader tries another server.
const DEADLINE: Duration = Duration::from_millis(700);
/// Time for which a server may wait for an event.
const WAIT: Duration = Duration::from_millis(200);
/// The small sizes end pages in the middle of a batch of events.
const PAGE_SIZES: [i32; 5] = [1, 2, 7, 100, 1_000];

/// The logins of the clients, and the events that the reader has received.
#[derive(Default)]
pub(crate) struct Evidence {
    logins: Vec<Login>,
    /// Number of wrong passwords that were sent from each IP address.
    typos: BTreeMap<String, u64>,
    /// `None` until the reader has finished.
    received: Option<Received>,
}

/// A login that a server has acknowledged.
pub(crate) struct Login {
    /// `Login` or `AppLogin`.
    pub(crate) kind: EventKind,
    /// Id of the browser session.
    pub(crate) session: String,
    /// A revision that was committed before the request was sent.
    pub(crate) after: Revision,
}

struct Received {
    /// The events as they arrived during the faults.
    followed: Vec<Event>,
    /// The whole log, read again after the faults.
    stored: Vec<Event>,
}

/// Follows the log up to the last change of the run, and then reads it once more.
pub(crate) async fn follow(
    settings: &SimulationSettings,
    observer: &SimulationRunRecorder,
) -> anyhow::Result<()> {
    let mut clients = Vec::new();
    for server in settings.servers {
        let alone = SimulationSettings {
            servers: std::slice::from_ref(server),
            ..settings.clone()
        };
        let client = connect_as(&alone, None, SimClientTargetServers::Own(server))?;
        clients.push((*server, client.with_deadline(DEADLINE)));
    }
    let chance = SeededRandomGenerator::new(settings.seed, HOST);
    let mut reader = Reader { clients, chance };
    // With a stale read, a server may be behind the cursor.
    let consistencies = [Read::Linearizable, Read::Stale];
    let followed = reader.read_all(&consistencies, &PAGE_SIZES).await;
    let stored = reader.read_all(&[Read::Linearizable], &[1_000]).await;
    observer.lock().events.received = Some(Received { followed, stored });
    Ok(())
}

struct Reader {
    clients: Vec<(&'static str, Client)>,
    chance: SeededRandomGenerator,
}

impl Reader {
    /// Reads the log from its beginning to the creation of the last account.
    async fn read_all(&mut self, consistencies: &[Read], page_sizes: &[i32]) -> Vec<Event> {
        let mut events = Vec::new();
        let mut cursor = String::new();
        loop {
            let read = *self.chance.choose(consistencies);
            let page_size = *self.chance.choose(page_sizes);
            if let Some(page) = self.read_page(&cursor, read, page_size).await {
                for event in page.events {
                    let is_last = event.target == LAST_ACCOUNT;
                    events.push(event);
                    if is_last {
                        return events;
                    }
                }
                cursor = page.cursor;
                if page.has_more {
                    continue;
                }
            }
            sleep(Duration::from_millis(self.chance.in_range(20..=400))).await;
        }
    }

    /// Asks a random server. It may be down, or the feature level may be too low.
    async fn read_page(
        &mut self,
        cursor: &str,
        read: Read,
        page_size: i32,
    ) -> Option<ListEventsResponse> {
        let (server, client) = self.chance.choose(&self.clients);
        let request = ListEventsRequest {
            after: cursor.to_owned(),
            page_size,
            wait: WAIT.try_into().ok(),
            filter: None,
            read: Some(client.read_options(read)),
        };
        match client.call(request).await {
            Ok(page) => {
                let count = page.events.len();
                note!(
                    "{HOST} receives {count} events from {server}, up to {}",
                    page.cursor
                );
                Some(page)
            }
            Err(error) => {
                note!("{HOST} receives no events from {server}: {error}");
                None
            }
        }
    }
}

impl Evidence {
    pub(crate) fn add_login(&mut self, login: Login) {
        self.logins.push(login);
    }

    /// Whether the reader has finished.
    pub(crate) const fn is_complete(&self) -> bool {
        self.received.is_some()
    }

    /// Compares the received events with the committed log and with what the clients have done.
    pub(crate) fn check(
        &self,
        committed: &CommittedRaftLog,
        report: &mut TestRunReport,
    ) -> anyhow::Result<()> {
        // Without an upgrade of all servers, the directory never gets an event log.
        let Some(Received { followed, stored }) = &self.received else {
            return Ok(());
        };
        let expected = ExpectedLog::replay(committed)?;
        let followed = ids(followed)?;
        let last = *followed.last().context("the reader has no events")?;
        expected
            .check(&followed, last, Revision(0))
            .context("the reader that followed the event log")?;
        expected
            .check(&ids(stored)?, last, last.revision)
            .context("the event log after the faults")?;
        report.add(FOLLOWED, followed.len() as u64);
        self.check_logins(stored, &expected, report)?;
        self.check_typos(stored, report)
    }

    fn check_logins(
        &self,
        stored: &[Event],
        expected: &ExpectedLog,
        report: &mut TestRunReport,
    ) -> anyhow::Result<()> {
        let mut counts: BTreeMap<(&str, &str), u64> = BTreeMap::new();
        for event in stored.iter().filter(|event| event.outcome == "success") {
            let key = (event.r#type.as_str(), event.session.as_str());
            *counts.entry(key).or_default() += event.count;
        }
        // At a lower feature level, each request has a buffered event, which may be lost.
        for login in self
            .logins
            .iter()
            .filter(|login| expected.has_begun(login.after))
        {
            let kind = login.kind.as_str();
            let session = login.session.as_str();
            let figure = if login.kind == EventKind::Login {
                LOGINS
            } else {
                APP_LOGINS
            };
            let count = counts.get(&(kind, session)).copied().unwrap_or(0);
            ensure!(
                count == 1,
                "the acknowledged {kind} of session {session} has {count} events"
            );
            report.add(figure, 1);
        }
        Ok(())
    }

    /// A server may lose the events in its buffer, but must not record them twice.
    fn check_typos(&self, stored: &[Event], report: &mut TestRunReport) -> anyhow::Result<()> {
        let is_failed_login = |event: &&Event| {
            event.r#type == EventKind::Login.as_str() && event.outcome == "failure"
        };
        let failures: Vec<&Event> = stored.iter().filter(is_failed_login).collect();
        for (address, sent) in &self.typos {
            let counted: u64 = failures
                .iter()
                .filter(|event| event.ip_address == *address)
                .map(|event| event.count)
                .sum();
            ensure!(
                counted <= *sent,
                "{address} sent {sent} wrong passwords, but the event log counts {counted}"
            );
            report.add(FAILURES, counted);
        }
        Ok(())
    }
}

fn ids(events: &[Event]) -> anyhow::Result<Vec<EventId>> {
    let parsed = events.iter().map(|event| event.id.parse::<EventId>());
    Ok(parsed.collect::<Result<_, _>>()?)
}
