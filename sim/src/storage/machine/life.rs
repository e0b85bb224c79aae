//! Random operations on Raft log and state, as a server executes them between two power cuts.

use quorid_directory::{CommandReply, FeatureLevel};
use quorid_state::DirectoryStore;
use quorid_storage::{Fault, LogPayload, RaftLogPosition, StatePosition, StoredRaftVote};

use super::{
    ServerStorageUnderTest, SimPowerCutTiming, SimStorageStopReason, StorageSimulationHarness,
};
use crate::disk::SimRaftLogWrite;

impl StorageSimulationHarness {
    pub(super) fn live(
        &mut self,
        opened: &mut ServerStorageUnderTest,
        cut: SimPowerCutTiming,
    ) -> Result<(), SimStorageStopReason> {
        let steps = self.chance.in_range(3..=25);
        for _ in 0..steps {
            self.step(opened)?;
        }
        match cut {
            SimPowerCutTiming::BetweenOperations => self.wait_for_log(opened),
            SimPowerCutTiming::InLogFlush => {
                for _ in 0..self.chance.in_range(1..=8) {
                    self.write_random(opened, false)?;
                }
                Ok(())
            }
            SimPowerCutTiming::InOperation => {
                self.disk.schedule_power_cut(self.chance.in_range(0..=25));
                for _ in 0..20 {
                    self.step(opened)?;
                    self.checkpoint(opened)?;
                }
                Ok(())
            }
            SimPowerCutTiming::InSnapshot => {
                // The installation of a snapshot replaces the state file in its last two disk
                // operations. With `in_swap`, the power is cut in one of these.
                let in_swap = self.chance.percent(30);
                if !in_swap {
                    self.disk.schedule_power_cut(self.chance.in_range(0..=40));
                }
                self.receive_snapshot(opened, in_swap)
            }
        }
    }

    fn step(&mut self, opened: &mut ServerStorageUnderTest) -> Result<(), SimStorageStopReason> {
        if let Some(damage) = opened.log.scrub()? {
            return Err(format!("the scrub reports damage in a whole log: {damage:?}").into());
        }
        match self.chance.in_range(0..=99) {
            0..=32 => {
                let wait = self.chance.percent(60);
                self.append(opened, wait)
            }
            // Makes a random write to the Raft log, and waits until it is flushed, as a real server
            // would.
            33..=44 => self.write_random(opened, true),
            45..=69 => self.commit_and_apply(opened),
            70..=84 => self.checkpoint(opened),
            85..=92 => self.purge(opened, true),
            93..=95 => self.build_snapshot(opened),
            _ => self.receive_snapshot(opened, false),
        }
    }

    fn write_random(
        &mut self,
        opened: &mut ServerStorageUnderTest,
        wait: bool,
    ) -> Result<(), SimStorageStopReason> {
        match self.chance.in_range(0..=9) {
            0..=5 => self.append(opened, wait),
            6 | 7 => self.vote(opened, wait),
            8 => self.purge(opened, wait),
            _ => self.truncate(opened, wait),
        }
    }

    fn append(
        &mut self,
        opened: &mut ServerStorageUnderTest,
        wait: bool,
    ) -> Result<(), SimStorageStopReason> {
        let next = self.log.last().map_or(0, |last| last.index + 1);
        let count = self.chance.in_range(1..=10);
        let term = self.term;
        let entries = (next..next + count)
            .map(|index| {
                SimRaftLogWrite::Entry(
                    RaftLogPosition { term, index },
                    self.commands.payload(index),
                )
            })
            .collect();
        self.write_log(opened, entries, wait)
    }

    pub(super) fn vote(
        &mut self,
        opened: &mut ServerStorageUnderTest,
        wait: bool,
    ) -> Result<(), SimStorageStopReason> {
        let committed = self.chance.percent(50);
        // When a candidate is elected, the server writes the same vote again, marked as committed.
        let vote = match self.log.current.state.vote {
            Some(vote) if committed && !vote.committed => StoredRaftVote { committed, ..vote },
            Some(_) | None => {
                self.term += 1;
                StoredRaftVote {
                    term: self.term,
                    candidate: self.chance.in_range(1..=3),
                    committed,
                }
            }
        };
        self.write_log(opened, vec![SimRaftLogWrite::Vote(vote)], wait)
    }

    /// Removes uncommitted entries from the end of the Raft log, as a follower does for a new
    /// leader.
    fn truncate(
        &mut self,
        opened: &mut ServerStorageUnderTest,
        wait: bool,
    ) -> Result<(), SimStorageStopReason> {
        let committed = self.committed.len() as u64;
        let next = self.log.last().map_or(0, |last| last.index + 1);
        if next <= committed {
            return Ok(());
        }
        self.term += 1;
        let index = self.chance.in_range(committed..=next - 1);
        self.write_log(opened, vec![SimRaftLogWrite::Truncate(index)], wait)
    }

    fn commit_and_apply(
        &mut self,
        opened: &mut ServerStorageUnderTest,
    ) -> Result<(), SimStorageStopReason> {
        // Usually a server applies entries after they are synced to its own disk. But they may be
        // committed earlier, by a majority of other servers.
        if self.chance.percent(80) {
            self.wait_for_log(opened)?;
        }
        let entries = &self.log.current.entries;
        let new: Vec<_> = entries.range(self.committed.len() as u64..).collect();
        let count = self.chance.in_range(0..=new.len() as u64);
        let new = new
            .into_iter()
            .zip(0..count)
            .map(|((&index, (term, payload)), _)| {
                (RaftLogPosition { term: *term, index }, payload.clone())
            });
        self.committed.extend(new);
        let Some((last, _)) = self.committed.last().cloned() else {
            return Ok(());
        };
        if self.chance.percent(80) {
            self.save_committed(opened, last)?;
        }
        let next = self.state.next();
        if next <= last.index {
            let upto = self.chance.in_range(next..=last.index);
            self.apply_upto(opened, upto)?;
        }
        Ok(())
    }

    fn save_committed(
        &mut self,
        opened: &mut ServerStorageUnderTest,
        committed: RaftLogPosition,
    ) -> Result<(), SimStorageStopReason> {
        opened.log.save_committed(committed)?;
        if self.log.current.state.committed < Some(committed) {
            self.log.write(SimRaftLogWrite::Committed(committed));
        }
        Ok(())
    }

    /// Reads committed entries from the Raft log and applies them in one batch.
    pub(super) fn apply_upto(
        &mut self,
        opened: &ServerStorageUnderTest,
        upto: u64,
    ) -> Result<(), SimStorageStopReason> {
        if upto < self.state.next() {
            return Ok(());
        }
        let entries = opened.log.read(self.state.next(), upto + 1)?;
        let expected = (self.state.next()..=upto).map_while(|index| self.committed_at(index));
        if !entries.iter().cloned().eq(expected) {
            return Err(format!("the log lacks committed entries up to index {upto}").into());
        }
        self.report.add("commands applied", entries.len() as u64);
        let outcomes = apply(&opened.store, &entries);
        let outcomes = outcomes.map_err(|fault| self.failed(&fault))?;
        for ((at, payload), outcome) in entries.iter().zip(outcomes) {
            let expected = self
                .state
                .apply(*at, payload)
                .map_err(|fault| fault.to_string())?;
            if outcome != expected {
                return Err(format!(
                    "entry {at} has the outcome {outcome:?} instead of {expected:?}"
                )
                .into());
            }
        }
        Ok(())
    }

    /// Writes a checkpoint. Sometimes further entries are applied while it waits for the disk.
    fn checkpoint(
        &mut self,
        opened: &mut ServerStorageUnderTest,
    ) -> Result<(), SimStorageStopReason> {
        let applied = self.state.applied;
        let pending = opened.store.begin_checkpoint();
        let pending = pending.map_err(|fault| self.failed(&fault))?;
        if self.chance.percent(30) {
            self.report.add("checkpoints with writes behind them", 1);
            for _ in 0..2 {
                self.append(opened, true)?;
                self.commit_and_apply(opened)?;
                opened.store.read().map_err(|fault| self.failed(&fault))?;
            }
        }
        let durable = opened.store.finish_checkpoint(pending);
        let durable = durable.map_err(|fault| self.failed(&fault))?;
        self.is_durable(&durable, applied)
    }

    fn is_durable(
        &mut self,
        durable: &StatePosition,
        applied: Option<RaftLogPosition>,
    ) -> Result<(), SimStorageStopReason> {
        if durable.applied != applied {
            let said = durable.applied;
            return Err(format!(
                "the checkpoint reports position {said:?}, but the state is at {applied:?}"
            )
            .into());
        }
        self.durable = durable.applied;
        Ok(())
    }

    /// Removes old entries from the Raft log, up to the last durable checkpoint of the state at
    /// most.
    fn purge(
        &mut self,
        opened: &mut ServerStorageUnderTest,
        wait: bool,
    ) -> Result<(), SimStorageStopReason> {
        let (Some(durable), purged) = (self.durable, self.log.current.state.purged) else {
            return Ok(());
        };
        let from = purged.map_or(0, |at| at.index + 1);
        if from > durable.index {
            return Ok(());
        }
        let upto = self.chance.in_range(from..=durable.index);
        let Some((at, _)) = self.committed_at(upto) else {
            return Err(
                format!("the durable state is at {durable:?}, which was never committed").into(),
            );
        };
        self.write_log(opened, vec![SimRaftLogWrite::Purge(at)], wait)
    }

    fn build_snapshot(
        &mut self,
        opened: &ServerStorageUnderTest,
    ) -> Result<(), SimStorageStopReason> {
        // Opening a view commits the last batches, so the power may be cut here.
        let compared = self.state.compare(&opened.store);
        compared.map_err(|difference| self.failed(&difference))?;
        self.report.add("snapshots built", 1);
        Ok(())
    }

    /// Receives a snapshot from a server that has applied more entries. With `cut_in_swap`, the
    /// power is cut while the snapshot replaces the state.
    fn receive_snapshot(
        &mut self,
        opened: &mut ServerStorageUnderTest,
        cut_in_swap: bool,
    ) -> Result<(), SimStorageStopReason> {
        self.lead_elsewhere(opened)?;
        let failed = |fault: Fault| format!("the sender of the snapshot failed: {fault}");
        let mut reader = self.sender.0.snapshot().map_err(failed)?;
        self.report.add("snapshots built", 1);
        let abandoned = !cut_in_swap && self.chance.percent(15);
        let mut loader = opened.store.loader().map_err(|fault| self.failed(&fault))?;
        while let Some(chunk) = reader.next_chunk().map_err(failed)? {
            loader.add(&chunk).map_err(|fault| self.failed(&fault))?;
            if abandoned {
                return self.agree_with_committed(opened);
            }
        }
        let loaded = loader
            .finish(reader.totals())
            .map_err(|fault| self.failed(&fault))?;
        if cut_in_swap {
            self.disk.schedule_power_cut(self.chance.in_range(0..=1));
        }
        // From the installation of the snapshot on, a power cut may leave either the old state or
        // the snapshot.
        let durable = opened
            .store
            .install(loaded)
            .map_err(|fault| self.failed(&fault))?;
        self.state = self.sender.1.clone();
        self.is_durable(&durable, self.state.applied)?;
        let last = self
            .state
            .applied
            .filter(|applied| self.log.last() < Some(*applied));
        match last {
            Some(applied) => self.write_log(opened, vec![SimRaftLogWrite::Purge(applied)], true),
            None => Ok(()),
        }
    }

    /// Lets the other servers of the cluster commit entries that the tested server does not
    /// receive. Its own uncommitted entries are removed.
    fn lead_elsewhere(
        &mut self,
        opened: &mut ServerStorageUnderTest,
    ) -> Result<(), SimStorageStopReason> {
        let committed = self.committed.len() as u64;
        if self.log.last().is_some_and(|last| last.index >= committed) {
            self.write_log(opened, vec![SimRaftLogWrite::Truncate(committed)], true)?;
        }
        self.term += 1;
        for index in committed..committed + self.chance.in_range(1..=8) {
            let at = RaftLogPosition {
                term: self.term,
                index,
            };
            self.committed.push((at, self.commands.payload(index)));
        }
        let (store, state) = &mut self.sender;
        let next = usize::try_from(state.next()).unwrap_or(usize::MAX);
        let missing = self.committed.get(next..).unwrap_or_default();
        apply(store, missing)
            .map_err(|fault| format!("the sender of snapshots failed to apply entries: {fault}"))?;
        for (at, payload) in missing {
            state
                .apply(*at, payload)
                .map_err(|fault| fault.to_string())?;
        }
        Ok(())
    }
}

/// Applies log entries in one batch, which succeeds or fails as a whole, as in a real server.
pub(in crate::storage) fn apply(
    store: &DirectoryStore,
    entries: &[(RaftLogPosition, LogPayload)],
) -> Result<Vec<Option<CommandReply>>, Fault> {
    if entries.is_empty() {
        return Ok(Vec::new());
    }
    store.write(|state| {
        let one = |(at, payload): &(RaftLogPosition, LogPayload)| match payload {
            LogPayload::Blank => {
                state.applied(*at);
                Ok(None)
            }
            LogPayload::Command(command) => state.command(*at, command).map(Some),
            LogPayload::Membership(membership) => {
                state.membership(*at, membership, 3, FeatureLevel::SUPPORTED)?;
                Ok(None)
            }
        };
        entries.iter().map(one).collect()
    })
}
