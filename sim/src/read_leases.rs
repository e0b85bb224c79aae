//! Reads by lease. Right after a change or a login is acknowledged, every server is asked, and none
//! may miss it.
//!
//! Meanwhile an admin changes the length of the leases, and switches them off and on. The other
//! workloads use them too.

use std::time::Duration;

use futures_util::future::{join_all, join3};
use quorid_api::{
    AccountName, AttributeEdit, Client, NewAccount, Read, UpdateAccount, proto::SettingChange,
};
use quorid_history::chance::SeededRandomGenerator;
use tokio::time::sleep;

use crate::{
    clients::{SimClientTargetServers, connect, connect_as},
    http,
    mutant::SimInjectedBug,
    observer::SimulationRunRecorder,
    settings::{CLIENT_PORT, SimulationSettings},
    sso::{PASSWORD, begin_session},
    trace::note,
};

/// Names of the report's counters. None of them may be 0 after simulating many seeds.
pub(crate) const FIGURES: [&str; 5] = [SWITCHED, HOLDERS, READS, RETRIES, SESSIONS];
const SWITCHED: &str = "read leases: changes of the setting";
const HOLDERS: &str = "read leases: holders seen";
const READS: &str = "read leases: reads after an acknowledgement";
const RETRIES: &str = "read leases: changes acknowledged to a retry";
const SESSIONS: &str = "read leases: new sessions found";

/// It is shorter than most leases, so a change that waits for one is repeated.
const ATTEMPT: Duration = Duration::from_millis(300);
const PAUSE: Duration = Duration::from_millis(50);
/// Logins of one user. They are too few to replace each other.
const LOGINS: usize = 30;

/// Draws the rate of a server's monotonic clock.
pub(crate) fn clock_rate_percent(chance: &mut SeededRandomGenerator) -> u64 {
    if SimInjectedBug::DriftBeyondMargin.is_planted() {
        *chance.choose(&[100, 100, 1_000])
    } else {
        *chance.choose(&[91, 100, 109])
    }
}

pub(crate) struct Workload {
    settings: SimulationSettings,
    observer: SimulationRunRecorder,
    admin: Client,
    /// A client for each server, also for those that join and leave.
    readers: Vec<(&'static str, Client)>,
}

impl Workload {
    pub(crate) fn new(
        settings: &SimulationSettings,
        observer: &SimulationRunRecorder,
    ) -> anyhow::Result<Self> {
        let mut readers = Vec::new();
        for server in settings.machines {
            let alone = SimulationSettings {
                servers: std::slice::from_ref(server),
                ..settings.clone()
            };
            let reader = connect_as(&alone, None, SimClientTargetServers::Own(server))?;
            reader.use_read_leases();
            readers.push((*server, reader.with_deadline(ATTEMPT / 2)));
        }
        Ok(Self {
            settings: settings.clone(),
            observer: observer.clone(),
            admin: connect(settings)?,
            readers,
        })
    }

    /// Runs until it is cancelled. Single sign-on must be set up.
    pub(crate) async fn run(self) {
        if self.settings.has_read_leases() {
            join3(self.switch(), self.change(), self.log_in()).await;
        }
    }

    async fn switch(&self) {
        let mut chance = SeededRandomGenerator::new(self.settings.seed, "read leases");
        let mut value = Some(1_000);
        loop {
            let change = SettingChange {
                name: "read_lease".to_owned(),
                value,
            };
            while self
                .admin
                .change_settings(vec![change.clone()], None)
                .await
                .is_err()
            {
                sleep(ATTEMPT).await;
            }
            note!("read leases have {value:?} ms");
            self.observer.count(SWITCHED);
            sleep(Duration::from_millis(chance.in_range(200..=4_000))).await;
            let address = format!("{}:{CLIENT_PORT}", chance.choose(self.settings.servers));
            let status = self.admin.server_status(&address, false, 0).await;
            if status.is_ok_and(|status| status.holds_read_lease) {
                self.observer.count(HOLDERS);
            }
            value = *chance.choose(&[None, Some(300), Some(1_000), Some(1_000), Some(2_000)]);
        }
    }

    async fn change(&self) {
        let account = AccountName::meant_by(&self.create_user("leased").await);
        let writer = self.admin.with_deadline(ATTEMPT);
        for number in 0_u64..=u64::MAX {
            let name = format!("Version {number}");
            let change = UpdateAccount {
                edits: vec![AttributeEdit::replace("real_name", [name.clone()])],
                request_id: Some(writer.new_request_id()),
                ..UpdateAccount::of(account.clone())
            };
            if writer.update_account(change.clone()).await.is_err() {
                while writer.update_account(change.clone()).await.is_err() {
                    sleep(PAUSE).await;
                }
                self.observer.count(RETRIES);
            }
            let reads = self
                .readers
                .iter()
                .map(|(_, reader)| reader.get_account(&account, Read::Linearizable));
            for ((server, _), read) in self.readers.iter().zip(join_all(reads).await) {
                match read.map(|account| account.real_name) {
                    Ok(seen) if seen == name => self.observer.count(READS),
                    Ok(seen) => self.observer.saw_violation(format!(
                        "{server} answered with `{seen}` after `{name}` was acknowledged"
                    )),
                    Err(_) => {}
                }
            }
            sleep(2 * PAUSE).await;
        }
    }

    async fn log_in(&self) {
        let mut chance = SeededRandomGenerator::new(self.settings.seed, "logins with leases");
        let servers = self.settings.servers;
        for round in 0_u64..=u64::MAX {
            let user = self.create_user(&format!("visitor{round}")).await;
            for _ in 0..LOGINS {
                sleep(4 * PAUSE).await;
                let begun = begin_session(&user, &self.observer, || *chance.choose(servers));
                if let Some(session) = begun.await {
                    let checks = servers
                        .iter()
                        .map(|server| self.check_session(server, &session.resume, &session.cookie));
                    join_all(checks).await;
                }
            }
        }
    }

    async fn check_session(&self, server: &str, request: &str, cookie: &str) {
        let response = http::ask(server, request, &[cookie], "").await;
        match response
            .as_ref()
            .and_then(|response| response.header("location"))
        {
            Some(location) if location.contains("?code=") => self.observer.count(SESSIONS),
            Some(_) => self.observer.saw_violation(format!(
                "{server} refused a session after its login was acknowledged"
            )),
            None => {}
        }
    }

    /// Returns the username. Each attempt has its own, because an earlier one may have succeeded.
    async fn create_user(&self, prefix: &str) -> String {
        let mut attempt = 0;
        loop {
            attempt += 1;
            let user = NewAccount {
                login_name: format!("{prefix}-{attempt}"),
                real_name: prefix.to_owned(),
                password: Some(PASSWORD.into()),
                ..NewAccount::default()
            };
            match self.admin.create_account(user).await {
                Ok(created) => return created.login_name,
                Err(_) => sleep(ATTEMPT).await,
            }
        }
    }
}
