//! Test of one server's storage through several simulated power cuts. The storage is used in the
//! same way as by the server's node.

mod life;
mod log_writes;
mod opening;

use std::{io, sync::Arc};

use quorid_history::{chance::SeededRandomGenerator, report::TestRunReport};
use quorid_state::DirectoryStore;
use quorid_storage::{
    DataDirectory, DurableRaftLog, LogOptions, LogPayload, RaftLogPosition, StateStoreOptions,
};

pub(super) use self::life::apply;
use self::log_writes::PendingSimRaftLogFlush;
use super::{
    commands::RandomRaftLogEntryGenerator,
    log_folder::PowerCutSimulatingLogFolder,
    model::{ExpectedDirectoryState, ExpectedRaftLog},
    page_cache, tail_damage,
};
use crate::{disk::SimDisk, observer::SimulationRunRecorder, trace::note};

/// Reason why the tested storage stopped working.
pub(super) enum SimStorageStopReason {
    /// The power was cut during a disk operation.
    NoPower,
    /// The storage broke a guarantee. The text describes how.
    Violation(String),
}

impl From<io::Error> for SimStorageStopReason {
    fn from(error: io::Error) -> Self {
        Self::Violation(error.to_string())
    }
}

impl From<String> for SimStorageStopReason {
    fn from(what: String) -> Self {
        Self::Violation(what)
    }
}

/// Moment at which the simulation cuts the power.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SimPowerCutTiming {
    BetweenOperations,
    InOperation,
    InSnapshot,
    InLogFlush,
}

/// The open Raft log and state of the tested server, with the log flushes in progress.
struct ServerStorageUnderTest {
    // The fields `flushing` and `flushed` must be dropped before `log`, because the log can only be
    // closed after them.
    /// Flushes of the Raft log whose end the server has not waited for, in order.
    flushing: Vec<PendingSimRaftLogFlush>,
    /// Last flush of the Raft log whose end the server has waited for.
    flushed: Option<PendingSimRaftLogFlush>,
    log: Arc<dyn DurableRaftLog>,
    store: DirectoryStore,
    /// The open data directory, which keeps its file lock.
    _directory: DataDirectory,
}

/// The disk of the tested server, and a model of its expected content. Both outlive the open Raft
/// log and state.
pub(super) struct StorageSimulationHarness {
    chance: SeededRandomGenerator,
    commands: RandomRaftLogEntryGenerator,
    report: TestRunReport,
    disk: SimDisk,
    folder: PowerCutSimulatingLogFolder,
    options: LogOptions,
    state_options: StateStoreOptions,
    log: ExpectedRaftLog,
    /// Log entries that the cluster has committed, by index. The Raft log of the tested server may
    /// lack some of them, and may have uncommitted ones.
    committed: Vec<(RaftLogPosition, LogPayload)>,
    /// State of the directory that the storage had when it was last opened.
    opened: ExpectedDirectoryState,
    /// State of the directory that the storage must contain now.
    state: ExpectedDirectoryState,
    /// Last log position that the stored state must include after a power cut.
    durable: Option<RaftLogPosition>,
    /// A second simulated server, whose disk has no faults, and its expected state. It has applied
    /// all committed entries, and the tested server installs its snapshots.
    sender: (DirectoryStore, ExpectedDirectoryState),
    term: u64,
}

impl StorageSimulationHarness {
    pub(super) fn new(seed: u64) -> io::Result<Self> {
        let mut chance = SeededRandomGenerator::new(seed, "storage");
        let disk = |part| {
            SimDisk::new(
                part,
                SeededRandomGenerator::new(seed, part),
                SimulationRunRecorder::default(),
            )
        };
        let sender = disk("sender").power_on();
        let sender = DirectoryStore::open(Arc::new(sender), StateStoreOptions::default())?;
        let options = LogOptions {
            cache_bytes: *chance.choose(&[1, 4 << 10, 1 << 20]),
            file_bytes: *chance.choose(&[600, 2 << 10, 8 << 10, 64 << 10]),
            preallocated_bytes: *chance.choose(&[512, 4 << 10, 16 << 10]),
            sync_and_evict: page_cache::evict,
        };
        // With a small cache, pages are written between checkpoints too.
        let state_options = StateStoreOptions {
            cache_bytes: *chance.choose(&[16 << 10, 1 << 20]),
            // A quarter of the servers compact at every start.
            compact_below_free_bytes: *chance.choose(&[0, 0, 0, u64::MAX]),
            ..StateStoreOptions::default()
        };
        Ok(Self {
            chance,
            commands: RandomRaftLogEntryGenerator::new(SeededRandomGenerator::new(
                seed, "commands",
            )),
            report: TestRunReport::default(),
            disk: disk("disk"),
            folder: PowerCutSimulatingLogFolder::new(SeededRandomGenerator::new(
                seed,
                "log folder",
            ))?,
            options,
            state_options,
            log: ExpectedRaftLog::default(),
            committed: Vec::new(),
            opened: ExpectedDirectoryState::default(),
            state: ExpectedDirectoryState::default(),
            durable: None,
            sender: (sender, ExpectedDirectoryState::default()),
            term: 1,
        })
    }

    /// Runs the storage of a server through `cuts` power cuts, and checks Raft log and state after
    /// each. Returns the counters and violations.
    pub(super) fn run(mut self, cuts: u64) -> TestRunReport {
        let mut done = self.reopen();
        for _ in 0..cuts {
            done = done.and_then(|opened| self.live_and_cut(opened));
        }
        if let Err(SimStorageStopReason::Violation(what)) = done.map(drop) {
            self.report.violations.push(what);
        }
        let cuts = self.disk.cuts();
        self.report.add("state writes lost", cuts.writes_lost);
        self.report.add("state writes torn", cuts.writes_torn);
        self.report.add("snapshots installed", cuts.renamed);
        let [logins, notices] = self.state.app_logins_and_notices();
        self.report.add("logins to apps at the end", logins);
        self.report.add("notices for apps at the end", notices);
        for (figure, count) in &self.state.counted_commands {
            self.report.add(figure, *count);
        }
        let lost = self.folder.lost;
        self.report.add("log bytes lost", lost.bytes);
        self.report.add("log tails torn", lost.torn);
        self.report
            .add("log files back after removal", lost.files_back);
        self.report
    }

    fn live_and_cut(
        &mut self,
        mut opened: ServerStorageUnderTest,
    ) -> Result<ServerStorageUnderTest, SimStorageStopReason> {
        let cut = *self.chance.choose(&[
            SimPowerCutTiming::BetweenOperations,
            SimPowerCutTiming::InOperation,
            SimPowerCutTiming::InSnapshot,
            SimPowerCutTiming::InLogFlush,
        ]);
        match self.live(&mut opened, cut) {
            Ok(()) | Err(SimStorageStopReason::NoPower) => {}
            Err(violation) => return Err(violation),
        }
        let (kind, in_flush) = (cut, !opened.flushing.is_empty());
        let figure = match (self.disk.is_on(), kind) {
            (false, SimPowerCutTiming::InSnapshot) => "cuts within a snapshot's receipt or swap",
            (false, _) => "cuts within an operation of the state",
            (true, _) if in_flush => "cuts within a flush of the log",
            (true, _) => "cuts between operations",
        };
        self.report.add("cuts", 1);
        self.report.add(figure, 1);
        if in_flush {
            self.report.add("cuts with a flush of the log under way", 1);
        } else {
            tail_damage::check(&self.folder.data_directory(), &mut self.chance)?;
            self.report.add(tail_damage::FIGURE, 1);
        }
        self.disk.power_off();
        let log_bytes = opened.log.disk_bytes();
        drop(opened);
        self.folder.cut(log_bytes)?;
        self.report
            .add(page_cache::FIGURE, self.folder.has_stale_cache.into());
        note!("cut: {kind:?}, {figure}");
        self.reopen()
    }

    fn committed_at(&self, index: u64) -> Option<(RaftLogPosition, LogPayload)> {
        let index = usize::try_from(index).ok()?;
        self.committed.get(index).cloned()
    }

    fn failed(&self, fault: &impl std::fmt::Display) -> SimStorageStopReason {
        if self.disk.is_on() {
            SimStorageStopReason::Violation(fault.to_string())
        } else {
            SimStorageStopReason::NoPower
        }
    }
}
