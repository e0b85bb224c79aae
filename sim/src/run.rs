//! One run of the simulation: the servers, their clients and the injected faults, in one process
//! and with one seed.

use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use anyhow::anyhow;
use futures_util::future::{join, join5};
use quorid_history::{chance::SeededRandomGenerator, report::TestRunReport, witness};
use tokio::{
    sync::Semaphore,
    time::{Instant, timeout_at},
};
use turmoil::{Builder, Sim};

use crate::{
    certificates::SimCertificateFolder,
    client_credentials::MachineWorkload,
    clients::{SimClientTargetServers, probe, worker},
    disk::SimDiskDataLossCounts,
    event_log,
    followers::follower,
    judge::{self, SimFinalCheckReport, SimFinalChecker},
    machine::SimMachine,
    middlebox::SimNetworkMiddlebox,
    nemesis::SimFaultInjector,
    observer::SimulationRunRecorder,
    one_time_codes::SimAuthenticatorUsers,
    plan::{ScheduledSimFault, plan},
    provisioning, read_leases,
    settings::{
        APP_HOST, BROWSER_HOST, CLIENT_HOSTS, FOLLOWER_HOSTS, PROBER_HOST, SimulationSettings,
        WORKERS,
    },
    sso::{SimSsoWorkload, receive_notices},
    trace::{self, note},
};

/// Name of the counter of deletions that suspend memberships, in the report.
pub(crate) const LARGE_GROUPS_DELETED: &str = "large groups deleted";

/// Time at which the test clients start, in simulated ms.
const CLIENTS_MS: u64 = crate::settings::LISTEN_MS + 1500;
/// Upper limit in ms for the time from the last fault to the end of the simulation run.
const AFTER_MS: u64 = 180_000;

/// Runs the simulation of a seed with all faults of its plan, or with those whose numbers are in
/// `only`.
pub(crate) fn run(
    seed: u64,
    faults_ms: u64,
    only: Option<&[usize]>,
) -> anyhow::Result<TestRunReport> {
    let mut settings = SimulationSettings::from_seed(seed, faults_ms);
    let certificates = SimCertificateFolder::make(settings.machines)?;
    settings.certificates = PathBuf::from(certificates.folder());
    note!("seed {seed}: {settings}");
    let plan: Vec<ScheduledSimFault> = (0..)
        .zip(plan(&settings))
        .filter(|(number, _)| only.is_none_or(|only| only.contains(number)))
        .map(|(_, planned)| planned)
        .collect();
    for planned in &plan {
        note!("planned: {planned}");
    }
    let mut run = SimulationRun::new(settings, plan)?;
    let mut sim = run.simulation(seed)?;
    run.add_clients(&mut sim);
    run.add_prober(&mut sim);
    run.add_followers(&mut sim);
    run.add_event_reader(&mut sim);
    run.add_app(&mut sim);
    let judged = run.add_judge(&mut sim);
    run.steps(&mut sim, &judged);
    let report = run.report(&judged);
    for violation in &report.violations {
        note!("VIOLATION: {violation}");
    }
    // The hash of the event trace is read before the servers are dropped, so that it does not
    // include events of their shutdown.
    let (hash, lines) = trace::sum();
    for machine in &run.machines {
        machine.disk.power_off();
    }
    drop(sim);
    Ok(TestRunReport {
        hash: format!("{hash}, {lines} lines"),
        ..report
    })
}

/// Result of the judge, the simulated host that checks the cluster after the faults. `None` while
/// the checks run.
type SharedSimFinalCheckResult = Arc<Mutex<Option<anyhow::Result<SimFinalCheckReport>>>>;

/// State of one simulation run, from the fault plan to the report.
struct SimulationRun {
    settings: SimulationSettings,
    plan: Vec<ScheduledSimFault>,
    observer: SimulationRunRecorder,
    middlebox: SimNetworkMiddlebox,
    machines: Vec<SimMachine>,
    /// The app that gets deliveries.
    receiver: provisioning::App,
    /// Semaphore that gets one permit for each test client that has finished.
    done: Arc<Semaphore>,
    /// Semaphore that gets one permit for each subscriber to the change stream that has finished.
    followed: Arc<Semaphore>,
    /// Number of simulated steps so far. Each step is one millisecond.
    steps: u64,
    /// Number of injected faults, by kind.
    fired: BTreeMap<&'static str, u64>,
}

impl SimulationRun {
    fn new(settings: SimulationSettings, plan: Vec<ScheduledSimFault>) -> anyhow::Result<Self> {
        let observer = SimulationRunRecorder::default();
        let middlebox = SimNetworkMiddlebox::default();
        let names = settings.machines.iter().copied();
        let machines = names.map(|name| SimMachine::new(name, &settings, &observer, &middlebox));
        Ok(Self {
            machines: machines.collect::<Result<_, _>>()?,
            settings,
            plan,
            observer,
            middlebox,
            receiver: provisioning::App::default(),
            done: Arc::new(Semaphore::new(0)),
            followed: Arc::new(Semaphore::new(0)),
            steps: 0,
            fired: BTreeMap::new(),
        })
    }

    /// Creates the simulated network with the servers.
    fn simulation(&self, seed: u64) -> anyhow::Result<Sim<'static>> {
        let settings = &self.settings;
        let mut sim = Builder::new()
            .rng_seed(SeededRandomGenerator::new(seed, "network messages").next())
            .simulation_duration(Duration::from_millis(settings.faults_end_ms() + AFTER_MS))
            .tick_duration(Duration::from_millis(1))
            .min_message_latency(Duration::ZERO)
            .max_message_latency(Duration::from_millis(settings.latency_max_ms))
            .tcp_capacity(4096)
            .enable_random_order()
            .build();
        for (name, machine) in settings.machines.iter().copied().zip(&self.machines) {
            let host = machine.clone();
            sim.host(name, move || host.clone().live());
        }
        Ok(sim)
    }

    fn add_clients(&self, sim: &mut Sim<'_>) {
        for host in CLIENT_HOSTS {
            let (settings, observer) = (self.settings.clone(), self.observer.clone());
            let done = Arc::clone(&self.done);
            sim.client(host, async move {
                let begun = Instant::now();
                let until = begun + Duration::from_millis(settings.faults_end_ms());
                tokio::time::sleep_until(begun + Duration::from_millis(CLIENTS_MS)).await;
                let mut workers = tokio::task::JoinSet::new();
                for number in 1..=WORKERS {
                    let asks = match number {
                        1 => SimClientTargetServers::Any,
                        _ => SimClientTargetServers::Leader,
                    };
                    let name = format!("{host}.{number}");
                    let worker = worker(name, &settings, &observer, asks)?;
                    workers.spawn(worker.work(move || Instant::now() < until));
                }
                while let Some(ended) = workers.join_next().await {
                    ended?;
                    done.add_permits(1);
                }
                Ok(())
            });
        }
    }

    fn add_prober(&self, sim: &mut Sim<'_>) {
        let (settings, observer) = (self.settings.clone(), self.observer.clone());
        let done = Arc::clone(&self.done);
        sim.client(PROBER_HOST, async move {
            let until = Instant::now() + Duration::from_millis(settings.faults_end_ms());
            tokio::time::sleep(Duration::from_millis(CLIENTS_MS)).await;
            probe(&settings, &observer, || Instant::now() < until).await?;
            done.add_permits(1);
            Ok(())
        });
    }

    fn add_followers(&self, sim: &mut Sim<'_>) {
        for host in FOLLOWER_HOSTS {
            let (settings, observer) = (self.settings.clone(), self.observer.clone());
            let followed = Arc::clone(&self.followed);
            sim.client(host, async move {
                tokio::time::sleep(Duration::from_millis(CLIENTS_MS)).await;
                follower(host, &settings, &observer).await?;
                followed.add_permits(1);
                Ok(())
            });
        }
    }

    fn add_event_reader(&self, sim: &mut Sim<'_>) {
        let settings = self.settings.clone();
        let observer = self.observer.clone();
        sim.client(event_log::HOST, async move {
            tokio::time::sleep(Duration::from_millis(CLIENTS_MS)).await;
            event_log::follow(&settings, &observer).await?;
            Ok(())
        });
    }

    /// Adds an app that uses single sign-on, the users who log in to it, those who log in with
    /// one-time codes or a wrong password, a machine that gets tokens, and an app that gets
    /// deliveries.
    fn add_app(&self, sim: &mut Sim<'_>) {
        let (seed, observer) = (self.settings.seed, self.observer.clone());
        sim.host(APP_HOST, move || receive_notices(seed, observer.clone()));
        if self.settings.has_deliveries() {
            let (app, settings, observer) = (
                self.receiver.clone(),
                self.settings.clone(),
                self.observer.clone(),
            );
            sim.host(provisioning::HOST, move || {
                app.clone().serve(settings.clone(), observer.clone())
            });
        }
        let (settings, observer) = (self.settings.clone(), self.observer.clone());
        let done = Arc::clone(&self.done);
        let (plan, app) = (self.plan.clone(), self.receiver.clone());
        sim.client(BROWSER_HOST, async move {
            let until = Instant::now() + Duration::from_millis(settings.faults_end_ms());
            tokio::time::sleep(Duration::from_millis(CLIENTS_MS)).await;
            let there_is_time = || Instant::now() < until;
            let mut users = SimSsoWorkload::new(&settings, &observer)?;
            users.set_up_when_possible(there_is_time).await;
            let with_codes = SimAuthenticatorUsers::new(&settings, &plan, &observer, users.admin());
            // Logins with codes wait for faults, so they are cancelled when the faults end.
            let with_codes = timeout_at(until, with_codes.run());
            let machine = MachineWorkload::new(&settings, &observer, &users.admin())?;
            let leases = timeout_at(
                until,
                read_leases::Workload::new(&settings, &observer)?.run(),
            );
            let admin = provisioning::Admin {
                client: users.admin(),
                app,
                observer: observer.clone(),
            };
            let typos = timeout_at(
                until,
                event_log::mistype(&settings, &observer, users.admin()),
            );
            let deliveries = async {
                if settings.has_deliveries() {
                    let _cancelled = timeout_at(until, admin.run(&settings)).await;
                }
            };
            let (logins, machine) = (users.run(there_is_time), machine.run(there_is_time));
            let ((), (), (), _cancelled, _) =
                join5(logins, machine, deliveries, with_codes, join(leases, typos)).await;
            done.add_permits(1);
            Ok(())
        });
    }

    fn add_judge(&self, sim: &mut Sim<'_>) -> SharedSimFinalCheckResult {
        let judged = SharedSimFinalCheckResult::default();
        let judge = SimFinalChecker {
            settings: self.settings.clone(),
            plan: self.plan.clone(),
            observer: self.observer.clone(),
            middlebox: self.middlebox.clone(),
            receiver: self.receiver.clone(),
            disks: self
                .machines
                .iter()
                .map(|machine| machine.disk.clone())
                .collect(),
            done: Arc::clone(&self.done),
            followed: Arc::clone(&self.followed),
        };
        let told = Arc::clone(&judged);
        sim.client(judge::HOST, async move {
            let judged = judge.run().await;
            *told.lock().unwrap_or_else(PoisonError::into_inner) = Some(judged);
            Ok(())
        });
        judged
    }

    /// Advances the simulation in steps of one millisecond, until the final checks have finished.
    fn steps(&mut self, sim: &mut Sim<'_>, judged: &SharedSimFinalCheckResult) {
        let mut nemesis = SimFaultInjector::new(&self.machines, &self.plan, &self.settings);
        loop {
            let now_ms = u64::try_from(sim.elapsed().as_millis()).unwrap_or(u64::MAX);
            nemesis.act(sim, now_ms);
            self.steps += 1;
            match sim.step() {
                Ok(false) => {}
                Ok(true) => break,
                Err(error) => {
                    let why = format!("the simulation ended early: {error}");
                    self.observer.saw_violation(why);
                    break;
                }
            }
            let judged = judged.lock().unwrap_or_else(PoisonError::into_inner);
            if judged.is_some() {
                break;
            }
        }
        self.fired = nemesis.fired();
    }

    fn report(&self, judged: &SharedSimFinalCheckResult) -> TestRunReport {
        let judged = judged.lock().unwrap_or_else(PoisonError::into_inner).take();
        let verdict = match judged.unwrap_or_else(|| {
            Err(anyhow!(
                "the simulation ended before the judge had finished"
            ))
        }) {
            Ok(verdict) => Some(verdict),
            Err(error) => {
                self.observer.saw_violation(format!("{error:#}"));
                None
            }
        };
        let seen = self.observer.lock();
        let listed = verdict.as_ref().map(|verdict| verdict.accounts.as_slice());
        // The linearizability search has no deadline of its own, because the simulated clock has
        // stopped. The process that started this one kills it if it takes too long.
        let checked = witness::check(
            &seen.committed,
            &seen.operations,
            &seen.followed,
            listed,
            None,
        );
        let mut report = TestRunReport::default();
        report.add("runs", 1);
        let servers = self.settings.servers.len();
        report.add(&format!("runs with {servers} servers"), 1);
        report.add("simulated ms", self.steps);
        report.add("faults planned", self.plan.len() as u64);
        for (kind, times) in &self.fired {
            report.add(&format!("fault: {kind}"), *times);
        }
        for machine in &self.machines {
            add_cuts(&mut report, machine.disk.cuts());
        }
        let new_leaders: Vec<u64> = seen.leaders.values().skip(1).map(|(_, ms)| *ms).collect();
        report.add("connections reset", self.middlebox.resets());
        report.add("failovers", new_leaders.len() as u64);
        report.count(&seen.operations, &new_leaders);
        report.count_changing(checked.mutating);
        report.add("commands committed", checked.commands);
        report.add(LARGE_GROUPS_DELETED, checked.suspensions);
        for (figure, times) in &seen.counters {
            report.add(figure, *times);
        }
        for followed in &seen.followed {
            report.add("changes followed", followed.changes().count() as u64);
        }
        if let Some(verdict) = &verdict {
            report.add("transfers done", verdict.transfers_done);
            report.add("transfers refused", verdict.transfers_refused);
            report.add("sum: served again after ms", verdict.served_after_ms);
            report.add("sum: equal again after ms", verdict.equal_after_ms);
        }
        report.violations.clone_from(&seen.violations);
        report.violations.extend(checked.violations);
        let forgotten = checked
            .forgotten_notices
            .iter()
            .filter(|notice| !seen.told.contains(*notice));
        report.violations.extend(forgotten.map(|session| {
            format!("the servers forgot to tell the app that session {session} has ended")
        }));
        // The model of the event log cannot replay a log that breaks the directory's rules.
        if report.violations.is_empty()
            && let Err(error) = seen.events.check(&seen.committed, &mut report)
        {
            report.violations.push(format!("{error:#}"));
        }
        report
    }
}

fn add_cuts(report: &mut TestRunReport, cuts: SimDiskDataLossCounts) {
    report.add("power cuts in an operation", cuts.in_operation);
    report.add("syncs failed", cuts.syncs_failed);
    report.add("state writes lost", cuts.writes_lost);
    report.add("state writes torn", cuts.writes_torn);
    report.add("log records lost", cuts.log_lost);
    report.add("snapshots installed", cuts.renamed);
}
