//! Raft log on the simulated disk. Records are written in order, so a power cut keeps a prefix of
//! the unflushed records.

use std::{
    collections::{BTreeMap, VecDeque},
    io,
    sync::Arc,
    time::Duration,
};

use quorid_storage::{
    DurableRaftLog, LogDamage, LogPayload, LogRead, RaftLogFlushCallback, RaftLogPosition,
    RaftLogSummary, StoredRaftVote,
};
use tokio::{sync::Notify, time::sleep};

use super::SimDisk;
use quorid_history::chance::SeededRandomGenerator;

use crate::{mutant::SimInjectedBug, observer::SimulationRunRecorder};

/// Number of the last entries whose read does not wait for the disk.
const CACHED_ENTRIES: usize = 64;

#[derive(Default)]
pub(super) struct SimRaftLog {
    durable: SimRaftLogContent,
    current: SimRaftLogContent,
    pending: VecDeque<(SimRaftLogWrite, Option<RaftLogFlushCallback>)>,
}

impl SimRaftLog {
    /// Copies the durable content of the simulated Raft log, without unflushed records.
    pub(super) fn copy(&self) -> Self {
        Self {
            durable: self.durable.clone(),
            current: self.durable.clone(),
            pending: VecDeque::new(),
        }
    }
}

/// Entries and Raft state (vote, last and committed positions) of a Raft log.
#[derive(Clone, Default)]
pub(crate) struct SimRaftLogContent {
    /// Term and payload of each Raft log entry, by index.
    pub(crate) entries: BTreeMap<u64, (u64, LogPayload)>,
    pub(crate) state: RaftLogSummary,
}

/// A write to the Raft log.
pub(crate) enum SimRaftLogWrite {
    Entry(RaftLogPosition, LogPayload),
    Vote(StoredRaftVote),
    Committed(RaftLogPosition),
    Truncate(u64),
    Purge(RaftLogPosition),
    /// Requests a flush without writing data. The flush completes when all earlier writes are
    /// durable.
    Nothing,
}

impl SimRaftLogContent {
    pub(crate) fn apply(&mut self, record: &SimRaftLogWrite) {
        match record {
            SimRaftLogWrite::Entry(at, payload) => {
                self.entries.insert(at.index, (at.term, payload.clone()));
                self.state.last = Some(*at);
            }
            SimRaftLogWrite::Vote(vote) => self.state.vote = Some(*vote),
            SimRaftLogWrite::Committed(at) => self.state.committed = Some(*at),
            SimRaftLogWrite::Truncate(index) => {
                self.entries.split_off(index);
                let last = self.entries.last_key_value();
                self.state.last = last
                    .map(|(&index, &(term, _))| RaftLogPosition { term, index })
                    .or(self.state.purged);
            }
            SimRaftLogWrite::Purge(upto) => {
                self.entries = self.entries.split_off(&(upto.index + 1));
                self.state.purged = self.state.purged.max(Some(*upto));
                if self.state.last.is_none_or(|last| last.index < upto.index) {
                    self.state.last = Some(*upto);
                }
            }
            SimRaftLogWrite::Nothing => {}
        }
    }

    /// Checks the Raft log for states that Raft never allows: missing entries, falling terms, and a
    /// vote older than the last entry. Returns a description of the first problem.
    fn find_disorder(&self) -> Option<String> {
        let mut before = self.state.purged;
        for (&index, &(term, _)) in &self.entries {
            let at = RaftLogPosition { term, index };
            if before.is_some_and(|before| before.index + 1 != index || before.term > term) {
                return Some(format!("entry {at} follows {before:?}"));
            }
            before = Some(at);
        }
        let vote = self.state.vote.map_or(0, |vote| vote.term);
        let term = before.map_or(0, |last| last.term);
        (vote < term)
            .then(|| format!("the last entry has term {term}, but the vote has term {vote}"))
    }
}

impl SimRaftLog {
    /// Checks the simulated Raft log at the time when a server opens it.
    pub(super) fn opened(&self, server: &str, observer: &SimulationRunRecorder) {
        if let Some(disorder) = self.current.find_disorder() {
            observer.saw_violation(format!("{server} opens an invalid log: {disorder}"));
        }
    }

    fn write(&mut self, record: SimRaftLogWrite, done: Option<RaftLogFlushCallback>) {
        self.current.apply(&record);
        self.pending.push_back((record, done));
    }

    /// Makes a record of the simulated Raft log durable.
    fn flushed(&mut self, record: &SimRaftLogWrite) {
        let forgotten = SimInjectedBug::TruncationNotSaved.is_planted()
            && match record {
                SimRaftLogWrite::Truncate(_) => true,
                SimRaftLogWrite::Entry(at, _) => self.durable.entries.contains_key(&at.index),
                SimRaftLogWrite::Vote(_)
                | SimRaftLogWrite::Committed(_)
                | SimRaftLogWrite::Purge(_)
                | SimRaftLogWrite::Nothing => false,
            };
        if !forgotten {
            self.durable.apply(record);
        }
    }

    /// Returns whether nothing was ever written to the Raft log.
    pub(super) fn is_blank(&self) -> bool {
        self.pending.is_empty() && self.current.state == RaftLogSummary::default()
    }

    /// Cuts the power, and keeps a random prefix of the Raft log's unflushed records. Returns how
    /// many records were lost, and the callbacks of all unfinished flushes.
    pub(super) fn cut(
        &mut self,
        chance: &mut SeededRandomGenerator,
    ) -> (u64, Vec<RaftLogFlushCallback>) {
        let pending = std::mem::take(&mut self.pending);
        let count = pending.len() as u64;
        let kept = match chance.in_range(0..=3) {
            0 => 0,
            1 => count,
            _ => chance.in_range(0..=count),
        };
        let mut waiting = Vec::new();
        for (index, (record, done)) in (0..).zip(pending) {
            if index < kept {
                self.flushed(&record);
            }
            waiting.extend(done);
        }
        if SimInjectedBug::VoteNotSaved.is_planted() {
            self.durable.state.vote = None;
        }
        if SimInjectedBug::FlushedEntryLost.is_planted() && chance.percent(30) {
            let last = self.durable.entries.pop_last();
            if let (Some(_), Some((&index, &(term, _)))) =
                (last, self.durable.entries.last_key_value())
            {
                self.durable.state.last = Some(RaftLogPosition { term, index });
            }
        }
        if SimInjectedBug::TruncationNotSaved.is_planted() {
            let last = self.durable.entries.last_key_value();
            let last = last.map(|(&index, &(term, _))| RaftLogPosition { term, index });
            self.durable.state.last = last.or(self.durable.state.purged);
        }
        self.current = self.durable.clone();
        (count - kept, waiting)
    }
}

/// An open Raft log on the simulated disk. A background task flushes it until the power is cut.
pub(super) struct OpenSimRaftLog {
    disk: SimDisk,
    power: u64,
    written: Arc<Notify>,
}

impl OpenSimRaftLog {
    pub(super) fn open(disk: SimDisk, power: u64) -> Self {
        let written = Arc::new(Notify::new());
        tokio::spawn(flush(disk.clone(), power, Arc::clone(&written)));
        Self {
            disk,
            power,
            written,
        }
    }

    fn write(
        &self,
        records: Vec<SimRaftLogWrite>,
        done: Option<RaftLogFlushCallback>,
    ) -> io::Result<()> {
        let mut platter = self.disk.lock();
        platter.operate(self.power)?;
        platter.take_space()?;
        for record in records {
            platter.stored.log.write(record, None);
        }
        if let Some(done) = done {
            match platter.stored.log.pending.back_mut() {
                Some((_, last @ None)) => *last = Some(done),
                Some(_) | None => platter
                    .stored
                    .log
                    .write(SimRaftLogWrite::Nothing, Some(done)),
            }
        }
        self.written.notify_one();
        Ok(())
    }
}

/// Interval in ms at which the flush task checks whether a stalled disk works again.
const STALL_MS: u64 = 5;

/// Background task that flushes all waiting records of the Raft log at once, and then calls the
/// callbacks in order.
async fn flush(disk: SimDisk, power: u64, written: Arc<Notify>) {
    loop {
        written.notified().await;
        loop {
            let (count, took) = {
                let mut platter = disk.lock();
                let (from, to) = platter.flush_ms;
                if platter.check(power).is_err() {
                    return;
                }
                if platter.stored.log.pending.is_empty() {
                    break;
                }
                let took = platter.chance.in_range(from..=to);
                (platter.stored.log.pending.len(), took)
            };
            sleep(Duration::from_millis(took)).await;
            while disk.lock().stalled {
                sleep(Duration::from_millis(STALL_MS)).await;
            }
            let told: Vec<RaftLogFlushCallback> = {
                let mut platter = disk.lock();
                if platter.check(power).is_ok() && platter.sync_fails {
                    let waiting = platter.fail_sync();
                    drop(platter);
                    for done in waiting {
                        done(Err(io::Error::other("a sync failed")));
                    }
                    return;
                }
                if platter.operate(power).is_err() {
                    return;
                }
                let log = &mut platter.stored.log;
                let flushed: Vec<_> = log.pending.drain(..count).collect();
                flushed
                    .into_iter()
                    .filter_map(|(record, done)| {
                        log.flushed(&record);
                        done
                    })
                    .collect()
            };
            for done in told {
                done(Ok(()));
            }
        }
    }
}

impl DurableRaftLog for OpenSimRaftLog {
    fn state(&self) -> RaftLogSummary {
        self.disk.lock().stored.log.current.state
    }

    fn append(
        &self,
        entries: Vec<(RaftLogPosition, LogPayload)>,
        done: RaftLogFlushCallback,
    ) -> io::Result<()> {
        let mut last = self.disk.lock().stored.log.current.state.last;
        let observer = self.disk.lock().observer.clone();
        for (at, payload) in &entries {
            observer.appended(*at, payload);
            // The real Raft log also refuses to append an entry whose index does not follow the
            // last one.
            if last.is_some_and(|last| at.index != last.index + 1) {
                let why = format!("entry {at} cannot follow {last:?}");
                return Err(io::Error::new(io::ErrorKind::InvalidInput, why));
            }
            last = Some(*at);
        }
        let records = entries
            .into_iter()
            .map(|(at, payload)| SimRaftLogWrite::Entry(at, payload))
            .collect();
        if SimInjectedBug::AckBeforeSync.is_planted() {
            self.write(records, None)?;
            done(Ok(()));
            return Ok(());
        }
        self.write(records, Some(done))
    }

    fn save_vote(&self, vote: StoredRaftVote, done: RaftLogFlushCallback) -> io::Result<()> {
        {
            let platter = self.disk.lock();
            platter.observer.voted(&platter.server, vote);
        }
        self.write(vec![SimRaftLogWrite::Vote(vote)], Some(done))
    }

    fn save_committed(&self, committed: RaftLogPosition) -> io::Result<()> {
        {
            let platter = self.disk.lock();
            platter.check(self.power)?;
            let entries = &platter.stored.log.current.entries;
            let state = &platter.stored.log.current.state;
            if state.committed >= Some(committed) {
                return Ok(());
            }
            let there = entries.get(&committed.index);
            if there.is_none_or(|(term, _)| *term != committed.term) {
                return Ok(());
            }
            let from = platter.observer.committed_upto(&platter.server);
            let new = entries
                .range(from.min(committed.index)..=committed.index)
                .map(|(&index, (term, payload))| (RaftLogPosition { term: *term, index }, payload));
            platter.observer.committed(&platter.server, new);
        }
        self.write(vec![SimRaftLogWrite::Committed(committed)], None)
    }

    fn truncate(&self, index: u64, done: RaftLogFlushCallback) -> io::Result<()> {
        self.write(vec![SimRaftLogWrite::Truncate(index)], Some(done))
    }

    fn purge(&self, upto: RaftLogPosition, done: RaftLogFlushCallback) -> io::Result<()> {
        self.write(vec![SimRaftLogWrite::Purge(upto)], Some(done))
    }

    fn begin_read(&self, from: u64, to: u64) -> io::Result<LogRead> {
        let platter = self.disk.lock();
        platter.check(self.power)?;
        let stored = &platter.stored.log.current.entries;
        let entries = stored
            .range(from..to.max(from))
            .map(|(&index, (term, payload))| {
                (RaftLogPosition { term: *term, index }, payload.clone())
            })
            .collect();
        if stored.range(from..).nth(CACHED_ENTRIES).is_none() {
            return Ok(LogRead::Cached(entries));
        }
        Ok(LogRead::OnDisk(Box::new(move || Ok(entries))))
    }

    /// Simulated commands are small, so a few entries stand for any size. Servers then read their
    /// logs in many pieces.
    fn end_index_within(&self, from: u64, to: u64, _: u64) -> u64 {
        let platter = self.disk.lock();
        let mut indexes = platter.stored.log.current.entries.range(from..);
        indexes.nth(8).map_or(to, |(&index, _)| index.min(to))
    }

    /// This log has no files. The simulation of the storage damages real ones.
    fn scrub(&self) -> io::Result<Option<LogDamage>> {
        Ok(None)
    }

    fn disk_bytes(&self) -> u64 {
        self.disk.lock().stored.log.current.entries.len() as u64 * 64
    }
}
