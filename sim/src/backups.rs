//! A cluster that backs up to a bucket while its clocks jump, its disks are reverted, its servers
//! are killed and the bucket fails. Whatever it reports as recoverable is restored and compared.
//!
//! It is a scenario of its own, because a revert of all disks loses acknowledged changes, which the
//! other checks forbid.

mod bucket;
mod checks;

use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use anyhow::anyhow;
use quorid_api::{
    NewAccount,
    proto::{BackupSettings, ChangeSiteRequest, ChangeSsoRequest},
};
use quorid_history::{chance::SeededRandomGenerator, report::TestRunReport};
use quorid_server::backup::BackupPublicKey;
use tokio::time::sleep;
use turmoil::{Builder, Sim};

use self::{
    bucket::{Bucket, Health},
    checks::{Checker, Claim},
};
use crate::{
    certificates::SimCertificateFolder,
    clients::connect,
    machine::SimMachine,
    middlebox::SimNetworkMiddlebox,
    observer::SimulationRunRecorder,
    seams::{BEGINNING_MS, true_time_ms},
    settings::SimulationSettings,
    trace::{self, note},
};

pub(crate) use self::checks::FIGURES;

const SECOND_MS: u64 = 1000;
const YEAR_MS: i64 = 365 * 24 * 3_600_000;
const TICK: Duration = Duration::from_millis(5);
/// Number of faults in a run. They follow one another.
const FAULTS: usize = 5;
/// Number of backups that the cluster keeps. It makes one every minute.
const KEEP: u32 = 3;
/// Time without faults at the end, in which two backups become due.
const CALM_MS: u64 = 130 * SECOND_MS;
const CLAIM_EVERY: Duration = Duration::from_secs(9);

#[derive(Debug, Clone, Copy)]
enum Fault {
    /// All clocks are wrong.
    Clock {
        error_ms: i64,
        for_ms: u64,
    },
    /// So many servers lose power.
    Kill {
        servers: usize,
        for_ms: u64,
    },
    Bucket {
        health: Health,
        for_ms: u64,
    },
    /// All disks go back to a snapshot of this age. The bucket may then be down for so long that
    /// the cluster passes the archive's last revision before it sees the archive.
    Revert {
        age_ms: u64,
        outage_ms: u64,
    },
}

/// What the clients have seen.
#[derive(Default)]
struct Seen {
    /// Number of reverts so far.
    reverts: u32,
    /// True time and revision of each acknowledged change that was not reverted.
    acknowledged: Vec<(u64, u64)>,
    claim: Option<Claim>,
}

#[derive(Clone)]
struct Clients {
    settings: SimulationSettings,
    bucket: Bucket,
    seen: Arc<Mutex<Seen>>,
}

struct Run {
    sim: Sim<'static>,
    machines: Vec<SimMachine>,
    clients: Clients,
    observer: SimulationRunRecorder,
    checker: Checker,
}

/// Runs the scenario with all faults of a seed, or with those whose numbers are in `only`.
pub(crate) fn run(seed: u64, only: Option<&[usize]>) -> anyhow::Result<TestRunReport> {
    let mut settings = SimulationSettings::for_backups(seed);
    let certificates = SimCertificateFolder::make(settings.machines)?;
    let data = crate::certificates::temporary_folder()?;
    settings.certificates = certificates.folder().into();
    settings.data = data.path().into();
    note!("seed {seed}: {settings}");
    let mut chance = SeededRandomGenerator::new(seed, "faults of backups");
    let mut run = Run::new(settings)?;
    let mut report = TestRunReport::default();
    for number in 0..FAULTS {
        run.pass(chance.in_range(5 * SECOND_MS..=20 * SECOND_MS))?;
        let fault = Fault::random(&mut chance);
        if only.is_none_or(|only| only.contains(&number)) {
            note!("begins {number} at {:?}: {fault:?}", run.sim.elapsed());
            report.add("faults planned", 1);
            run.inject(fault)?;
            note!("ends {number} at {:?}", run.sim.elapsed());
        }
    }
    run.pass(CALM_MS)?;
    let now_ms = run.now_ms();
    run.checker.check_schedule(&run.clients.bucket, now_ms)?;
    let (hash, lines) = trace::sum();
    run.power_off(usize::MAX);
    let seen = run.observer.lock();
    report.add("runs", 1);
    for (figure, times) in &seen.counters {
        report.add(figure, *times);
    }
    report.violations.clone_from(&seen.violations);
    report.hash = format!("{hash}, {lines} lines");
    Ok(report)
}

impl Fault {
    fn random(chance: &mut SeededRandomGenerator) -> Self {
        match chance.in_range(1..=4) {
            1 => Self::Clock {
                error_ms: *chance.choose(&[600_000, YEAR_MS, -60_000, -YEAR_MS]),
                for_ms: chance.in_range(SECOND_MS..=70 * SECOND_MS),
            },
            2 => Self::Kill {
                servers: *chance.choose(&[1, 3]),
                for_ms: chance.in_range(100..=5 * SECOND_MS),
            },
            3 => Self::Bucket {
                health: *chance.choose(&[Health::Down, Health::LosesAnswers, Health::Hangs]),
                for_ms: chance.in_range(SECOND_MS..=30 * SECOND_MS),
            },
            _ => Self::Revert {
                age_ms: chance.in_range(2 * SECOND_MS..=20 * SECOND_MS),
                outage_ms: *chance.choose(&[0, 30 * SECOND_MS]),
            },
        }
    }
}

impl Run {
    fn new(settings: SimulationSettings) -> anyhow::Result<Self> {
        let observer = SimulationRunRecorder::default();
        let middlebox = SimNetworkMiddlebox::default();
        let mut sim = Builder::new()
            .rng_seed(SeededRandomGenerator::new(settings.seed, "network messages").next())
            .simulation_duration(Duration::from_secs(3600))
            .tick_duration(TICK)
            .min_message_latency(Duration::ZERO)
            .max_message_latency(TICK)
            .tcp_capacity(4096)
            .enable_random_order()
            .build();
        let mut machines = Vec::new();
        for name in settings.machines.iter().copied() {
            let machine = SimMachine::new(name, &settings, &observer, &middlebox)?;
            machines.push(machine.clone());
            sim.host(name, move || machine.clone().live());
        }
        let (recipient, key) = BackupPublicKey::generate();
        let checker = Checker::new(settings.seed, &key, &observer)?;
        let clients = Clients {
            settings,
            bucket: Bucket::default(),
            seen: Arc::default(),
        };
        let bucket = clients.bucket.clone();
        sim.host(bucket::HOST, move || bucket.clone().serve());
        sim.client("writer", clients.clone().write(recipient.to_string()));
        sim.client("monitor", clients.clone().monitor());
        Ok(Self {
            sim,
            machines,
            clients,
            observer,
            checker,
        })
    }

    fn inject(&mut self, fault: Fault) -> anyhow::Result<()> {
        match fault {
            Fault::Clock { error_ms, for_ms } => {
                self.checker.clocks_wrong_until(self.now_ms() + for_ms);
                self.set_clocks(error_ms);
                self.pass(for_ms)?;
                self.set_clocks(0);
            }
            Fault::Kill { servers, for_ms } => {
                self.power_off(servers);
                self.pass(for_ms)?;
                self.power_on();
            }
            Fault::Bucket { health, for_ms } => self.disturb_bucket(health, for_ms)?,
            Fault::Revert { age_ms, outage_ms } => {
                self.revert_after(age_ms)?;
                self.disturb_bucket(Health::Down, outage_ms)?;
            }
        }
        Ok(())
    }

    /// Takes snapshots of all disks, lets the cluster work, and goes back to them.
    fn revert_after(&mut self, age_ms: u64) -> anyhow::Result<()> {
        self.power_off(usize::MAX);
        let disks: Vec<_> = self.machines.iter().map(|m| m.disk.snapshot()).collect();
        let seen = self.observer.lock();
        let history = (seen.committed.clone(), seen.leaders.clone());
        drop(seen);
        let acknowledged = self.clients.seen().acknowledged.len();
        self.power_on();
        self.pass(age_ms)?;

        self.power_off(usize::MAX);
        for (machine, disk) in self.machines.iter().zip(disks) {
            machine.disk.revert(disk);
        }
        let mut seen = self.observer.lock();
        (seen.committed, seen.leaders) = history;
        drop(seen);
        let mut seen = self.clients.seen();
        seen.reverts += 1;
        seen.acknowledged.truncate(acknowledged);
        drop(seen);
        self.power_on();
        Ok(())
    }

    fn disturb_bucket(&mut self, health: Health, for_ms: u64) -> anyhow::Result<()> {
        self.clients.bucket.set_health(health);
        self.pass(for_ms)?;
        self.clients.bucket.set_health(Health::Well);
        Ok(())
    }

    /// Lets time pass, and checks each claim before anything else happens.
    fn pass(&mut self, ms: u64) -> anyhow::Result<()> {
        let end_ms = self.now_ms() + ms;
        while self.now_ms() < end_ms {
            self.sim.step().map_err(|error| anyhow!("{error}"))?;
            let now_ms = self.now_ms();
            let mut seen = self.clients.seen();
            if let Some(claim) = seen.claim.take() {
                let bucket = &self.clients.bucket;
                self.checker
                    .check(claim, bucket, &seen.acknowledged, now_ms)?;
            }
        }
        Ok(())
    }

    fn now_ms(&self) -> u64 {
        BEGINNING_MS + self.sim.elapsed().as_millis() as u64
    }

    fn set_clocks(&self, error_ms: i64) {
        for machine in &self.machines {
            machine.clock.set_error_ms(error_ms);
        }
    }

    /// Cuts the power of so many servers, beginning with the leader.
    fn power_off(&mut self, servers: usize) {
        let (leader, _) = self.observer.leader_and_highest_term().unwrap_or((1, 0));
        let from_leader = self.machines.iter().cycle().skip(leader as usize - 1);
        for machine in from_leader.take(servers.min(self.machines.len())) {
            machine.disk.power_off();
            self.sim.crash(machine.name);
        }
    }

    fn power_on(&mut self) {
        for machine in self.machines.iter().filter(|m| !m.disk.is_on()) {
            self.sim.bounce(machine.name);
        }
    }
}

impl Clients {
    fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sets up the bucket, and then creates accounts.
    async fn write(self, recipient: String) -> turmoil::Result {
        while let Err(error) = self.set_up(&recipient).await {
            note!("backups are not set up: {error}");
            sleep(Duration::from_millis(300)).await;
        }
        let mut chance = SeededRandomGenerator::new(self.settings.seed, "writer");
        let mut number = 0;
        loop {
            // A client remembers revisions, which a revert takes back.
            let reverts = self.seen().reverts;
            let client = connect(&self.settings)?;
            while self.seen().reverts == reverts {
                number += 1;
                let account = NewAccount {
                    login_name: format!("user{number}"),
                    real_name: format!("User {number}"),
                    ..NewAccount::default()
                };
                let created = client.create_account(account).await;
                if created.is_ok() && self.seen().reverts == reverts {
                    let change = (true_time_ms(), client.last_revision());
                    self.seen().acknowledged.push(change);
                }
                sleep(Duration::from_millis(chance.in_range(300..=2000))).await;
            }
        }
    }

    async fn set_up(&self, recipient: &str) -> anyhow::Result<()> {
        let client = connect(&self.settings)?;
        let issuer = ChangeSsoRequest {
            issuer: "https://id.example.org".to_owned(),
            ..ChangeSsoRequest::default()
        };
        client.change_sso(issuer).await?;
        let backups = BackupSettings {
            recipients: vec![recipient.to_owned()],
            every_minutes: 1,
            keep: KEEP,
            bucket: bucket::URL.to_owned(),
            access_key: "key".to_owned(),
            ..BackupSettings::default()
        };
        let site = ChangeSiteRequest {
            backups: Some(backups),
            bucket_secret: "secret".to_owned(),
            ..ChangeSiteRequest::default()
        };
        Ok(client.change_site(site).await.map(drop)?)
    }

    /// Asks what is recoverable, as `quorid backup show` does.
    async fn monitor(self) -> turmoil::Result {
        loop {
            sleep(CLAIM_EVERY).await;
            let reverts = self.seen().reverts;
            let site = connect(&self.settings)?.site().await;
            let places = site.ok().and_then(|site| site.report).unwrap_or_default();
            let mut seen = self.seen();
            if seen.reverts == reverts {
                seen.claim = places.places.iter().filter_map(Claim::from_place).max();
            }
        }
    }
}
