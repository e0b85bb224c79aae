//! Injects the planned faults into a running simulation.

use std::{collections::BTreeMap, sync::atomic::Ordering, time::Duration};

use turmoil::Sim;

use crate::{
    disk::USUAL_FLUSH_MS,
    judge,
    machine::SimMachine,
    middlebox::{SimConnectionRefusalReason, SimNetworkMiddlebox},
    observer::SimDiskRollbackFaultPhase,
    plan::{INTERRUPTED_CHANGE, OLD_COPY, ScheduledSimFault, SimFault},
    settings::{APP_HOST, BROWSER_HOST, CLIENT_HOSTS, SimulationSettings},
    trace::note,
};

/// Maximum delay in ms of a power cut that waits for a disk operation. After this time, the power
/// is cut anyway.
const FUSE_MS: u64 = 1500;
/// Time in ms within which a server must end after a failed disk sync.
const ENDING_MS: u64 = 300;
/// Time in ms within which a server with an old copy of its disk must end.
const COPY_MS: u64 = 5000;
/// Time in ms for which a leader is off whose change of voters is interrupted.
const INTERRUPTION_MS: u64 = 500;
/// Time in ms without faults after which an unexpected election is a violation.
const CALM_MS: u64 = 5000;

/// State of the fault injection in a running simulation.
pub(crate) struct SimFaultInjector<'a> {
    machines: &'a [SimMachine],
    /// Planned faults that the simulation has not started yet.
    planned: Vec<&'a ScheduledSimFault>,
    /// Faults that the simulation has started and not ended yet.
    active: Vec<&'a ScheduledSimFault>,
    /// Scheduled power cuts that wait until the server executes a disk operation.
    fuses: Vec<ScheduledSimPowerCut>,
    fired: BTreeMap<&'static str, u64>,
    calm: SimSpuriousElectionDetector,
    /// Network link that is cut during a transfer of leadership: from the new leader to the old
    /// one.
    unheard: Option<(&'static str, &'static str)>,
    /// Log index of the last change of voters that the injector has noticed.
    last_voter_change: u64,
    settings: &'a SimulationSettings,
}

/// Detects elections at a time when no fault could cause one.
#[derive(Default)]
struct SimSpuriousElectionDetector {
    /// Last time in ms at which a fault could cause an election.
    disturbed_ms: u64,
    term: u64,
}

impl SimSpuriousElectionDetector {
    /// Updates the detector with the current term. If there was an election without a cause,
    /// returns the time in ms since the last fault.
    fn broken_by_election(&mut self, now_ms: u64, calm: bool, term: u64) -> Option<u64> {
        // The first election is always necessary.
        let elected = (1..term).contains(&std::mem::replace(&mut self.term, term));
        if !calm {
            self.disturbed_ms = now_ms;
        }
        let lasted_ms = now_ms - self.disturbed_ms;
        (elected && lasted_ms > CALM_MS).then_some(lasted_ms)
    }
}

struct ScheduledSimPowerCut {
    server: usize,
    until_ms: u64,
    off_ms: u64,
    /// Time in ms when the power was cut. `None` while it is still on.
    burnt_ms: Option<u64>,
}

impl<'a> SimFaultInjector<'a> {
    pub(crate) fn new(
        machines: &'a [SimMachine],
        plan: &'a [ScheduledSimFault],
        settings: &'a SimulationSettings,
    ) -> Self {
        Self {
            machines,
            planned: plan.iter().collect(),
            active: Vec::new(),
            fuses: Vec::new(),
            fired: BTreeMap::new(),
            calm: SimSpuriousElectionDetector::default(),
            unheard: None,
            last_voter_change: 0,
            settings,
        }
    }

    /// Returns how often each kind of fault was injected.
    pub(crate) fn fired(self) -> BTreeMap<&'static str, u64> {
        self.fired
    }

    pub(crate) fn act(&mut self, sim: &mut Sim<'_>, now_ms: u64) {
        self.finish_power_cuts(sim, now_ms);
        self.interrupt_change_of_voters(now_ms);
        let (ended, active) = std::mem::take(&mut self.active)
            .into_iter()
            .partition(|planned| planned.to_ms <= now_ms);
        self.active = active;
        for planned in ended {
            self.end(sim, planned);
        }
        while let Some(planned) = self.planned.first().copied() {
            if planned.from_ms > now_ms {
                break;
            }
            self.planned.remove(0);
            self.begin(sim, planned, now_ms);
        }
        self.look_for_needless_elections(now_ms);
        self.copy_back(sim, now_ms);
    }

    /// Cuts the leader's power when it has appended a change of voters at an even log index. Such a
    /// change is over too quickly for a planned fault to hit it often.
    fn interrupt_change_of_voters(&mut self, now_ms: u64) {
        let observer = &self.machines[0].observer;
        let index = observer.lock().last_voter_change;
        let is_new = std::mem::replace(&mut self.last_voter_change, index) != index;
        let is_in_time = now_ms + INTERRUPTION_MS < self.settings.faults_end_ms();
        if let Some((leader, _)) = observer.leader_and_highest_term()
            && is_new
            && is_in_time
            && index.is_multiple_of(2)
        {
            *self.fired.entry(INTERRUPTED_CHANGE).or_default() += 1;
            self.fuses.push(ScheduledSimPowerCut {
                server: usize::try_from(leader - 1).expect("an index fits"),
                until_ms: now_ms,
                off_ms: INTERRUPTION_MS,
                burnt_ms: None,
            });
        }
    }

    /// Replaces a follower's disk by an old copy, when the final checks request this. The server
    /// must end, because the other servers know that it acknowledged more than the copy contains.
    fn copy_back(&mut self, sim: &mut Sim<'_>, now_ms: u64) {
        let observer = &self.machines[0].observer;
        let step = observer.lock().old_copy;
        let next = match step {
            SimDiskRollbackFaultPhase::NotYet | SimDiskRollbackFaultPhase::Over => return,
            SimDiskRollbackFaultPhase::Wanted => {
                let leader = observer.leader_and_highest_term().map_or(0, |(id, _)| id);
                let mut followers = (0..self.settings.servers.len())
                    .filter(|server| *server as u64 + 1 != leader)
                    .filter(|server| self.machines[*server].disk.has_copy());
                match followers.next() {
                    None => SimDiskRollbackFaultPhase::Over,
                    Some(server) => {
                        self.power_off(sim, server);
                        self.machines[server].disk.replace_by_copy();
                        self.power_on(sim, server);
                        note!(
                            "{now_ms}: {} starts with an old copy of its disk",
                            self.machines[server].name
                        );
                        *self.fired.entry(OLD_COPY).or_default() += 1;
                        let since_ms = now_ms;
                        SimDiskRollbackFaultPhase::Runs { server, since_ms }
                    }
                }
            }
            SimDiskRollbackFaultPhase::Runs { server, since_ms } => {
                let SimMachine {
                    name,
                    is_running: lives,
                    ..
                } = &self.machines[server];
                if now_ms == since_ms || lives.load(Ordering::Relaxed) {
                    if now_ms < since_ms + COPY_MS {
                        return;
                    }
                    observer.saw_violation(format!(
                        "{name} did not end, although it started with an old copy of its disk"
                    ));
                }
                SimDiskRollbackFaultPhase::Over
            }
        };
        observer.lock().old_copy = next;
    }

    /// Reports an election as a violation if the leader was running and reachable. Reset
    /// connections and slow reads are no reason for an election.
    fn look_for_needless_elections(&mut self, now_ms: u64) {
        let harmless = |scheduled: &&ScheduledSimFault| {
            matches!(
                scheduled.fault,
                SimFault::ConnectionsReset { .. } | SimFault::SlowReads { .. }
            )
        };
        let is_changing_members = self.machines[0].observer.lock().is_changing_members;
        let calm =
            self.fuses.is_empty() && self.active.iter().all(harmless) && !is_changing_members;
        let Some((_, term)) = self.machines[0].observer.leader_and_highest_term() else {
            return;
        };
        if let Some(lasted_ms) = self.calm.broken_by_election(now_ms, calm, term) {
            self.machines[0].observer.saw_violation(format!(
                "an unnecessary election in term {term}, after {lasted_ms} ms without any fault but \
                 reset connections and slow reads"
            ));
        }
    }

    fn begin(&mut self, sim: &mut Sim<'_>, planned: &'a ScheduledSimFault, now_ms: u64) {
        note!("{now_ms}: begins {:?}", planned.fault);
        *self.fired.entry(planned.fault.kind()).or_default() += 1;
        match &planned.fault {
            SimFault::PowerCut { server } => self.power_off(sim, *server),
            SimFault::Killed { server } => {
                self.set_refusing(*server, SimConnectionRefusalReason::Gone, true);
                self.power_off(sim, *server);
            }
            SimFault::ConnectionsReset { server } => self.reset_connections(*server),
            SimFault::PortRefuses { server } => {
                self.set_refusing(*server, SimConnectionRefusalReason::Blocked, true)
            }
            SimFault::PowerCutInOperation { server, after } => {
                self.machines[*server].disk.schedule_power_cut(*after);
                return self.schedule_power_cut(*server, planned, now_ms);
            }
            SimFault::SyncFails { server } => {
                self.machines[*server].disk.fail_next_sync();
                return self.schedule_power_cut(*server, planned, now_ms);
            }
            SimFault::PowerCutOfAll => {
                for server in 0..self.machines.len() {
                    self.power_off(sim, server);
                }
            }
            fault @ (SimFault::Isolated { .. }
            | SimFault::IsolatedFromServers { .. }
            | SimFault::Bridge { .. }
            | SimFault::Ring) => {
                for (a, b) in self.links(fault) {
                    sim.partition(a, b);
                    self.middlebox().set_cut(a, b, true);
                    self.middlebox().set_cut(b, a, true);
                }
            }
            fault @ (SimFault::OneWayCut { .. } | SimFault::Muted { .. }) => {
                for (from, to) in self.links(fault) {
                    sim.partition_oneway(from, to);
                    self.middlebox().set_cut(from, to, true);
                }
            }
            fault @ SimFault::Delay { latency_ms, .. } => {
                self.set_latency(sim, fault, *latency_ms);
            }
            SimFault::SlowDisk { server, flush_ms } => {
                let disk = &self.machines[*server].disk;
                disk.set_flush_ms((*flush_ms / 2, *flush_ms));
            }
            SimFault::SlowReads { server, wait_ms } => {
                self.machines[*server].threads.set_wait_ms(*wait_ms)
            }
            SimFault::ClockError { server, error_ms } => {
                self.machines[*server].clock.set_error_ms(*error_ms);
            }
            fault @ (SimFault::Held { .. } | SimFault::Frozen { .. }) => {
                for (a, b) in self.links(fault) {
                    sim.hold(a, b);
                }
                if let SimFault::Frozen { server } = fault {
                    self.machines[*server].disk.set_stalled(true);
                }
            }
            SimFault::DiskFull { server } => self.machines[*server].disk.set_full(true),
            SimFault::DisksLow { servers } => self.set_low(*servers, true),
            SimFault::BitsFlipped { server, bits } => self.machines[*server].disk.flip_bits(*bits),
            SimFault::Upgrade { server } => {
                self.set_refusing(*server, SimConnectionRefusalReason::Gone, true);
                self.power_off(sim, *server);
                self.machines[*server].upgrade();
            }
            SimFault::WrongDisk { server } => {
                self.power_off(sim, *server);
                self.machines[*server].disk.replace_by_empty();
                self.power_on(sim, *server);
            }
            // The judge, a simulated admin (see `judge.rs`), requests the transfer of leadership at
            // the same time. Only the network link is cut here.
            SimFault::Transfer { to, unheard } => {
                self.calm.disturbed_ms = now_ms;
                let leader = self.machines[0].observer.leader_and_highest_term();
                let leader = leader
                    .and_then(|(id, _)| self.settings.servers.get(usize::try_from(id - 1).ok()?));
                let to = self.settings.servers[*to];
                let Some(leader) = leader.copied().filter(|leader| *unheard && *leader != to)
                else {
                    return;
                };
                self.unheard = Some((to, leader));
                sim.partition_oneway(to, leader);
                self.middlebox().set_cut(to, leader, true);
            }
        }
        self.active.push(planned);
    }

    fn end(&mut self, sim: &mut Sim<'_>, planned: &ScheduledSimFault) {
        note!("ends {:?}", planned.fault);
        match &planned.fault {
            SimFault::PowerCut { server } => self.power_on(sim, *server),
            SimFault::Killed { server } | SimFault::Upgrade { server } => {
                self.set_refusing(*server, SimConnectionRefusalReason::Gone, false);
                self.power_on(sim, *server);
            }
            SimFault::ConnectionsReset { server } => self.reset_connections(*server),
            SimFault::PortRefuses { server } => {
                self.set_refusing(*server, SimConnectionRefusalReason::Blocked, false)
            }
            SimFault::PowerCutOfAll => {
                for server in 0..self.machines.len() {
                    self.power_on(sim, server);
                }
            }
            fault @ (SimFault::Isolated { .. }
            | SimFault::IsolatedFromServers { .. }
            | SimFault::Bridge { .. }
            | SimFault::Ring
            | SimFault::OneWayCut { .. }
            | SimFault::Muted { .. }) => {
                for (a, b) in self.links(fault) {
                    sim.repair(a, b);
                    self.middlebox().set_cut(a, b, false);
                    self.middlebox().set_cut(b, a, false);
                }
            }
            fault @ SimFault::Delay { .. } => {
                self.set_latency(sim, fault, self.settings.latency_max_ms);
            }
            SimFault::SlowDisk { server, .. } => {
                self.machines[*server].disk.set_flush_ms(USUAL_FLUSH_MS);
            }
            SimFault::SlowReads { server, .. } => self.machines[*server].threads.set_wait_ms(0),
            SimFault::ClockError { server, .. } => self.machines[*server].clock.set_error_ms(0),
            fault @ (SimFault::Held { .. } | SimFault::Frozen { .. }) => {
                for (a, b) in self.links(fault) {
                    sim.release(a, b);
                }
                if let SimFault::Frozen { server } = fault {
                    self.machines[*server].disk.set_stalled(false);
                }
            }
            SimFault::DiskFull { server } => {
                self.machines[*server].disk.set_full(false);
                // The server may have ended because its disk was full. It is restarted, as an admin
                // would do after freeing space.
                self.start_again(sim, *server);
            }
            SimFault::DisksLow { servers } => self.set_low(*servers, false),
            SimFault::BitsFlipped { server, .. } => {
                self.machines[*server].disk.mend_bits();
                self.start_again(sim, *server);
            }
            SimFault::WrongDisk { server } => {
                let machine = &self.machines[*server];
                self.power_off(sim, *server);
                if machine.disk.put_back() {
                    machine.observer.saw_violation(format!(
                        "{} wrote votes or entries to an empty disk, but had to be refused",
                        machine.name
                    ));
                }
                self.power_on(sim, *server);
            }
            SimFault::Transfer { .. } => {
                if let Some((from, to)) = self.unheard.take() {
                    sim.repair(from, to);
                    self.middlebox().set_cut(from, to, false);
                }
            }
            SimFault::PowerCutInOperation { .. } | SimFault::SyncFails { .. } => {}
        }
    }

    fn middlebox(&self) -> &SimNetworkMiddlebox {
        &self.machines[0].middlebox
    }

    fn set_low(&self, servers: usize, low: bool) {
        for machine in &self.machines[..servers] {
            machine.disk.set_low(low);
        }
    }

    fn reset_connections(&self, server: usize) {
        let name = self.settings.servers[server];
        let count = self.middlebox().reset(name);
        note!("{count} connections of {name} are reset");
    }

    fn set_refusing(&self, server: usize, why: SimConnectionRefusalReason, refusing: bool) {
        let name = self.settings.servers[server];
        self.middlebox().set_refusing(name, why, refusing);
    }

    fn set_latency(&self, sim: &Sim<'_>, fault: &SimFault, latency_ms: u64) {
        for (a, b) in self.links(fault) {
            sim.set_link_max_message_latency(a, b, Duration::from_millis(latency_ms));
        }
    }

    fn schedule_power_cut(&mut self, server: usize, planned: &ScheduledSimFault, now_ms: u64) {
        self.fuses.push(ScheduledSimPowerCut {
            server,
            until_ms: now_ms + FUSE_MS,
            off_ms: planned.to_ms - planned.from_ms,
            burnt_ms: None,
        });
    }

    /// Shuts down the servers whose power was cut during an operation, and restarts them later.
    fn finish_power_cuts(&mut self, sim: &mut Sim<'_>, now_ms: u64) {
        for mut fuse in std::mem::take(&mut self.fuses) {
            let machine = &self.machines[fuse.server];
            let ending = machine.disk.sync_failed() && machine.is_running.load(Ordering::Relaxed);
            match fuse.burnt_ms {
                None if ending && now_ms < fuse.until_ms + ENDING_MS => self.fuses.push(fuse),
                None if !machine.disk.is_on() || now_ms >= fuse.until_ms => {
                    self.power_off(sim, fuse.server);
                    fuse.burnt_ms = Some(now_ms);
                    self.fuses.push(fuse);
                }
                Some(since) if now_ms >= since + fuse.off_ms => self.power_on(sim, fuse.server),
                None | Some(_) => self.fuses.push(fuse),
            }
        }
    }

    /// Restarts a server that has ended by itself.
    fn start_again(&self, sim: &mut Sim<'_>, server: usize) {
        let machine = &self.machines[server];
        if machine.disk.is_on() && !machine.is_running.load(Ordering::Relaxed) {
            self.power_off(sim, server);
            self.power_on(sim, server);
        }
    }

    /// Turns a server off. The power of its disk is cut first, so that nothing which the server
    /// writes during its shutdown is kept.
    fn power_off(&self, sim: &mut Sim<'_>, server: usize) {
        let SimMachine {
            name,
            disk,
            is_running: lives,
            observer,
            ..
        } = &self.machines[server];
        if lives.swap(false, Ordering::Relaxed) && disk.sync_failed() {
            observer.saw_violation(format!("{name} continued after a failed sync"));
        }
        self.machines[server].disk.power_off();
        sim.crash(*name);
    }

    fn power_on(&self, sim: &mut Sim<'_>, server: usize) {
        if !self.machines[server].disk.is_on() {
            sim.bounce(self.machines[server].name);
        }
    }

    /// Returns the network links that a fault affects, as pairs of sender and receiver.
    fn links(&self, fault: &SimFault) -> Vec<(&'static str, &'static str)> {
        let servers = self.settings.servers;
        let from = |server: usize| move |other| (servers[server], other);
        match fault {
            SimFault::Isolated { server } | SimFault::Frozen { server } => {
                let others = self.settings.others(*server);
                let everybody =
                    others
                        .chain(CLIENT_HOSTS)
                        .chain([judge::HOST, BROWSER_HOST, APP_HOST]);
                everybody.map(from(*server)).collect()
            }
            SimFault::IsolatedFromServers { server } | SimFault::Muted { server } => {
                let others = self.settings.others(*server);
                others.map(from(*server)).collect()
            }
            SimFault::OneWayCut { from: a, to: b }
            | SimFault::Bridge { a, b }
            | SimFault::Held { a, b }
            | SimFault::Delay { a, b, .. } => vec![(servers[*a], servers[*b])],
            SimFault::Ring => {
                // These network links are cut, so that each server only reaches its two neighbours
                // in the ring.
                let count = servers.len();
                let pairs = (0..count).flat_map(|a| (a + 2..count).map(move |b| (a, b)));
                let chords = pairs.filter(|(a, b)| (b + 1) % count != *a);
                chords.map(|(a, b)| (servers[a], servers[b])).collect()
            }
            SimFault::PowerCut { .. }
            | SimFault::PowerCutInOperation { .. }
            | SimFault::SyncFails { .. }
            | SimFault::Killed { .. }
            | SimFault::PowerCutOfAll
            | SimFault::ConnectionsReset { .. }
            | SimFault::PortRefuses { .. }
            | SimFault::SlowDisk { .. }
            | SimFault::SlowReads { .. }
            | SimFault::ClockError { .. }
            | SimFault::Transfer { .. }
            | SimFault::DiskFull { .. }
            | SimFault::DisksLow { .. }
            | SimFault::BitsFlipped { .. }
            | SimFault::Upgrade { .. }
            | SimFault::WrongDisk { .. } => Vec::new(),
        }
    }
}
