//! Plan of a simulation run: which faults occur at which time. The seed determines the plan before
//! the run starts.

use std::fmt;

use quorid_history::chance::SeededRandomGenerator;

use crate::settings::SimulationSettings;

/// A fault with its start and end, in simulated ms.
#[derive(Debug, Clone)]
pub(crate) struct ScheduledSimFault {
    pub(crate) from_ms: u64,
    pub(crate) to_ms: u64,
    pub(crate) fault: SimFault,
}

#[derive(Debug, Clone)]
pub(crate) enum SimFault {
    /// A server's power is cut. Its unsynced writes may be lost.
    PowerCut { server: usize },
    /// A server's power is cut during a disk operation, after `after` further operations.
    PowerCutInOperation { server: usize, after: u64 },
    /// The next disk sync of a server's Raft log fails. The server must end.
    SyncFails { server: usize },
    /// A server process ends while its machine runs, so its port refuses connections.
    Killed { server: usize },
    /// The power of all servers is cut at the same time.
    PowerCutOfAll,
    /// A server is cut off from all servers and clients.
    Isolated { server: usize },
    /// A server is cut off from the other servers, but not from clients.
    IsolatedFromServers { server: usize },
    /// The network loses messages from one server to another. The other direction works.
    OneWayCut { from: usize, to: usize },
    /// The network loses messages from one server to all others. The server still receives their
    /// messages.
    Muted { server: usize },
    /// Two servers cannot reach each other. All other servers reach both.
    Bridge { a: usize, b: usize },
    /// A firewall resets all connections of a server, at the start and at the end of the fault.
    ConnectionsReset { server: usize },
    /// A server's port refuses new connections. Open connections stay.
    PortRefuses { server: usize },
    /// The network delays messages between two servers by up to `latency_ms`.
    Delay { a: usize, b: usize, latency_ms: u64 },
    /// The network holds messages between two servers back, and delivers them together at the end
    /// of the fault.
    Held { a: usize, b: usize },
    /// A flush of a server's Raft log takes up to `flush_ms`.
    SlowDisk { server: usize, flush_ms: u64 },
    /// Each batch of commands that a server applies, and each piece of work in its thread pool,
    /// waits for the disk. That must cause no election.
    SlowReads { server: usize, wait_ms: u64 },
    /// A server's clock is wrong by `error_ms`.
    ClockError { server: usize, error_ms: i64 },
    /// An admin transfers leadership to a server. With `unheard`, the old leader receives no
    /// messages from the new one, and learns of the election from other servers only.
    Transfer { to: usize, unheard: bool },
    /// A server neither sends nor receives messages, and its disk writes nothing until the fault
    /// ends. To the other servers, it looks like a process that is stopped and resumed.
    Frozen { server: usize },
    /// A server's disk is full, so its writes fail.
    DiskFull { server: usize },
    /// The disks of the first `servers` servers have little free space. Writes to them succeed.
    DisksLow { servers: usize },
    /// A server starts with an empty disk instead of its own. The cluster must refuse the server.
    WrongDisk { server: usize },
    /// Bits in a server's state file flip, and flip back when the fault ends.
    BitsFlipped { server: usize, bits: u64 },
    /// In a cluster of five servers, each reaches only its two neighbours.
    Ring,
    /// A server that simulates an older version is stopped, and restarted as the newest version.
    Upgrade { server: usize },
}

/// Names of all kinds of faults in the report: the results of [`SimFault::kind`], and the faults
/// that are not planned.
pub(crate) const KINDS: [&str; 27] = [
    "power cut",
    "power cut in an operation",
    "sync fails",
    "killed",
    "power cut of all",
    "isolated",
    "isolated from servers",
    "one-way cut",
    "muted",
    "bridge",
    "connections reset",
    "port refuses",
    "delay",
    "held messages",
    "slow disk",
    "slow reads",
    "clock error",
    "transfer of leadership",
    "frozen",
    "disk full",
    "disks low",
    "empty disk",
    "bits flipped",
    "ring",
    "upgrade",
    INTERRUPTED_CHANGE,
    OLD_COPY,
];
pub(crate) const INTERRUPTED_CHANGE: &str = "power cut in a change of voters";
pub(crate) const OLD_COPY: &str = "old copy";

impl SimFault {
    /// Returns the name that the report uses for this kind of fault.
    pub(crate) fn kind(&self) -> &'static str {
        match self {
            Self::PowerCut { .. } => "power cut",
            Self::PowerCutInOperation { .. } => "power cut in an operation",
            Self::SyncFails { .. } => "sync fails",
            Self::Killed { .. } => "killed",
            Self::PowerCutOfAll => "power cut of all",
            Self::Isolated { .. } => "isolated",
            Self::IsolatedFromServers { .. } => "isolated from servers",
            Self::OneWayCut { .. } => "one-way cut",
            Self::Muted { .. } => "muted",
            Self::Bridge { .. } => "bridge",
            Self::ConnectionsReset { .. } => "connections reset",
            Self::PortRefuses { .. } => "port refuses",
            Self::Delay { .. } => "delay",
            Self::Held { .. } => "held messages",
            Self::SlowDisk { .. } => "slow disk",
            Self::SlowReads { .. } => "slow reads",
            Self::ClockError { .. } => "clock error",
            Self::Transfer { .. } => "transfer of leadership",
            Self::Frozen { .. } => "frozen",
            Self::DiskFull { .. } => "disk full",
            Self::DisksLow { .. } => "disks low",
            Self::WrongDisk { .. } => "empty disk",
            Self::BitsFlipped { .. } => "bits flipped",
            Self::Ring => "ring",
            Self::Upgrade { .. } => "upgrade",
        }
    }

    /// Returns whether this fault, as soon as it starts, stops a server or cuts it off from all
    /// other servers.
    pub(crate) fn disables(&self, index: usize) -> bool {
        matches!(self, Self::PowerCutOfAll)
            || matches!(
                self,
                Self::PowerCut { server }
                | Self::Killed { server }
                | Self::Isolated { server }
                | Self::IsolatedFromServers { server }
                | Self::Muted { server }
                | Self::Frozen { server } if *server == index
            )
    }
}

impl fmt::Display for ScheduledSimFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}..{} ms: {:?}", self.from_ms, self.to_ms, self.fault)
    }
}

/// Plans sequences of faults that run at the same time: power, network, disks, reads and other
/// faults. Within a sequence, a fault ends before the next one starts.
pub(crate) fn plan(settings: &SimulationSettings) -> Vec<ScheduledSimFault> {
    let mut faults = Vec::new();
    // Disk faults start after the cluster has formed, because only a formed cluster can refuse a
    // server with an empty disk.
    let (begin, formed) = (settings.faults_from_ms, settings.formed_ms());
    let mut lanes: Vec<(&str, u64, SimFaultGenerator)> = vec![
        ("power", begin, power),
        ("network", begin, network),
        ("rest", begin, rest),
        ("disks", formed, disks),
    ];
    // Without other faults, every election is a violation.
    if settings.seed % 24 == 3 {
        lanes.clear();
    }
    if settings.seed % 4 == 3 {
        lanes.push(("reads", formed, reads));
    }
    for (name, begin_ms, lane) in lanes {
        let mut chance = SeededRandomGenerator::new(settings.seed, name);
        let pause_max = *chance.choose(&[800, 2000, 5000]);
        let mut at = begin_ms;
        loop {
            let from_ms = at + chance.in_range(100..=pause_max);
            let (fault, lasts_ms) = lane(&mut chance, settings.servers.len());
            let to_ms = from_ms + lasts_ms;
            if to_ms >= settings.faults_end_ms() {
                break;
            }
            faults.push(ScheduledSimFault {
                from_ms,
                to_ms,
                fault,
            });
            at = to_ms;
        }
    }
    faults.extend(upgrades(settings));
    faults.extend(little_space(settings));
    faults.sort_by_key(|planned| planned.from_ms);
    faults
}

/// Plans the upgrades of the servers with an older version, in random order and at random times.
fn upgrades(settings: &SimulationSettings) -> Vec<ScheduledSimFault> {
    let mut chance = SeededRandomGenerator::new(settings.seed, "upgrades");
    let mut older = settings.older.clone();
    let mut planned = Vec::new();
    while !older.is_empty() {
        let server = older.swap_remove(any_of(&mut chance, older.len()));
        let from_ms = settings.faults_from_ms + chance.in_range(0..=settings.faults_ms * 4 / 5);
        let to_ms = from_ms + chance.in_range(10..=settings.faults_ms / 10);
        let fault = SimFault::Upgrade { server };
        planned.push(ScheduledSimFault {
            from_ms,
            to_ms,
            fault,
        });
    }
    planned
}

/// For every fourth seed, plans a period with little free space on the disks of some or all
/// servers.
fn little_space(settings: &SimulationSettings) -> Option<ScheduledSimFault> {
    let mut chance = SeededRandomGenerator::new(settings.seed, "little space");
    let servers = any_of(&mut chance, settings.servers.len()) + 1;
    let from_ms = settings.formed_ms() + chance.in_range(0..=settings.faults_ms / 2);
    let to_ms = from_ms + chance.in_range(1500..=4000);
    let fits = settings.seed.is_multiple_of(4) && to_ms < settings.faults_end_ms();
    fits.then_some(ScheduledSimFault {
        from_ms,
        to_ms,
        fault: SimFault::DisksLow { servers },
    })
}

/// Function that draws a random fault for a cluster with this number of servers. Returns the fault
/// and its duration in ms.
type SimFaultGenerator = fn(&mut SeededRandomGenerator, usize) -> (SimFault, u64);

fn power(chance: &mut SeededRandomGenerator, servers: usize) -> (SimFault, u64) {
    let server = any_of(chance, servers);
    let fault = match chance.in_range(0..=14) {
        0..=3 => SimFault::PowerCut { server },
        11..=14 => SimFault::Killed { server },
        4..=5 => SimFault::SyncFails { server },
        6..=9 => SimFault::PowerCutInOperation {
            server,
            after: chance.in_range(0..=60),
        },
        _ => SimFault::PowerCutOfAll,
    };
    let lasts = *chance.choose(&[50, 300, 1000, 3000]);
    (fault, chance.in_range(10..=lasts))
}

fn network(chance: &mut SeededRandomGenerator, servers: usize) -> (SimFault, u64) {
    let server = any_of(chance, servers);
    let other = (server + 1 + any_of(chance, servers - 1)) % servers;
    let (a, b) = (server, other);
    let fault = match chance.in_range(0..=14) {
        _ if servers > 3 && chance.percent(20) => SimFault::Ring,
        0..=1 => SimFault::Isolated { server },
        2..=3 => SimFault::IsolatedFromServers { server },
        4 => SimFault::OneWayCut { from: a, to: b },
        5..=6 => SimFault::Muted { server },
        7 => SimFault::Bridge { a, b },
        8 => SimFault::Delay {
            a,
            b,
            latency_ms: *chance.choose(&[20, 80, 250]),
        },
        11..=12 => SimFault::ConnectionsReset { server },
        13..=14 => SimFault::PortRefuses { server },
        _ => SimFault::Held { a, b },
    };
    let lasts = *chance.choose(&[100, 800, 2500]);
    (fault, chance.in_range(20..=lasts))
}

fn rest(chance: &mut SeededRandomGenerator, servers: usize) -> (SimFault, u64) {
    let server = any_of(chance, servers);
    let fault = match chance.in_range(0..=7) {
        0..=1 => SimFault::SlowDisk {
            server,
            flush_ms: *chance.choose(&[20, 100, 600]),
        },
        2 => SimFault::ClockError {
            server,
            error_ms: *chance.choose(&[-200_000, -3000, 3000, 200_000]),
        },
        3..=4 => SimFault::Frozen { server },
        _ => {
            let unheard = chance.percent(50);
            return (
                SimFault::Transfer {
                    to: server,
                    unheard,
                },
                300,
            );
        }
    };
    let lasts = *chance.choose(&[300, 2000]);
    (fault, chance.in_range(100..=lasts))
}

fn disks(chance: &mut SeededRandomGenerator, servers: usize) -> (SimFault, u64) {
    let server = any_of(chance, servers);
    let fault = match chance.in_range(0..=4) {
        0 => SimFault::WrongDisk { server },
        1..=2 => SimFault::BitsFlipped {
            server,
            bits: *chance.choose(&[1, 10, 1000]),
        },
        _ => SimFault::DiskFull { server },
    };
    // The duration of a disk fault is long enough for a server to start and to be refused.
    (fault, chance.in_range(300..=2500))
}

fn reads(chance: &mut SeededRandomGenerator, servers: usize) -> (SimFault, u64) {
    let server = any_of(chance, servers);
    let wait_ms = *chance.choose(&[5, 500, 1000]);
    (
        SimFault::SlowReads { server, wait_ms },
        chance.in_range(1000..=3000),
    )
}

fn any_of(chance: &mut SeededRandomGenerator, servers: usize) -> usize {
    let index = chance.in_range(0..=servers as u64 - 1);
    usize::try_from(index).expect("an index fits")
}
