//! Opens Raft log and state after a power cut, or for the first time, and checks both.

use std::sync::Arc;

use quorid_state::DirectoryStore;
use quorid_storage::{DataDirectory, Disk as _};

use super::{ServerStorageUnderTest, SimStorageStopReason, StorageSimulationHarness};
use crate::{disk::SimRaftLogWrite, trace::note};

impl StorageSimulationHarness {
    pub(super) fn reopen(&mut self) -> Result<ServerStorageUnderTest, SimStorageStopReason> {
        while !self.folder.has_stale_cache && self.chance.percent(25) {
            if !self.cut_opening()? {
                break;
            }
        }
        let mut opened = self.open()?;
        self.report.add("reopenings", 1);
        self.check_log(&opened)?;
        self.check_state(&opened)?;
        self.folder.opened(opened.log.disk_bytes())?;
        self.catch_up(&mut opened)?;
        self.vote(&mut opened, true)?;
        Ok(opened)
    }

    /// Opens Raft log and state in the same order as a real server.
    fn open(&mut self) -> Result<ServerStorageUnderTest, SimStorageStopReason> {
        self.folder.look()?;
        let directory = DataDirectory::open(&self.folder.data_directory());
        let directory =
            directory.map_err(|error| format!("the data directory does not open: {error}"))?;
        let log = directory.open_log(&self.options);
        let log = log.map_err(|error| format!("the log does not open: {error}"))?;
        let store =
            DirectoryStore::open(Arc::new(self.disk.power_on()), self.state_options.clone());
        let store = store.map_err(|fault| format!("the state does not open: {fault}"))?;
        Ok(ServerStorageUnderTest {
            log,
            store,
            _directory: directory,
            flushing: Vec::new(),
            flushed: None,
        })
    }

    /// Cuts the power while the server opens its Raft log or state. Returns false if the opening
    /// finished before the cut.
    fn cut_opening(&mut self) -> Result<bool, SimStorageStopReason> {
        let before = self.folder.contents()?;
        let powered = self.disk.power_on();
        let in_state = self.chance.percent(50);
        if in_state {
            let compacts = self.state_options.compact_below_free_bytes > 0;
            let operations = if compacts { 150 } else { 12 };
            self.disk
                .schedule_power_cut(self.chance.in_range(0..=operations));
        }
        let directory = DataDirectory::open(&self.folder.data_directory());
        let directory =
            directory.map_err(|error| format!("the data directory does not open: {error}"))?;
        let log = directory.open_log(&self.options);
        drop(log.map_err(|error| format!("the log does not open: {error}"))?);
        if !in_state {
            self.folder.cut_opening(&before)?;
            self.disk.power_off();
            self.report.add("cuts while the log is opened", 1);
        } else {
            let opened = DirectoryStore::open(Arc::new(powered), self.state_options.clone());
            if self.disk.is_on() {
                opened.map_err(|fault| format!("the state does not open: {fault}"))?;
                self.disk.power_off();
                return Ok(false);
            }
            self.report.add("cuts while the state is opened", 1);
        }
        self.report.add("cuts", 1);
        Ok(true)
    }

    fn check_log(&mut self, opened: &ServerStorageUnderTest) -> Result<(), SimStorageStopReason> {
        let state = opened.log.state();
        let entries = opened.log.read(0, u64::MAX)?;
        self.log.reopened(state, &entries)?;
        note!("opened: {state:?}");
        Ok(())
    }

    fn check_state(&mut self, opened: &ServerStorageUnderTest) -> Result<(), SimStorageStopReason> {
        let names = self.disk.names();
        if names.len() != 1 {
            return Err(
                format!("expected only the state file after a start, but found {names:?}").into(),
            );
        }
        let applied = opened.store.durable().applied;
        if applied < self.durable {
            let durable = self.durable;
            return Err(format!(
                "the state is at {applied:?}, older than the last durable position {durable:?}"
            )
            .into());
        }
        let purged = opened.log.state().purged;
        if purged > applied {
            return Err(format!(
                "the log is purged up to {purged:?}, but the state is only at {applied:?}"
            )
            .into());
        }
        while self.opened.next() <= applied.map_or(0, |at| at.index)
            && self.opened.applied < applied
        {
            let Some((at, payload)) = self.committed_at(self.opened.next()) else {
                return Err(
                    format!("the state is at {applied:?}, which was never committed").into(),
                );
            };
            self.opened
                .apply(at, &payload)
                .map_err(|fault| fault.to_string())?;
        }
        self.opened.compare(&opened.store)?;
        self.state = self.opened.clone();
        self.durable = applied;
        Ok(())
    }

    /// Continues as a server does after its start. First it applies the entries that the Raft log
    /// marks as committed, and discards a log that ends before the state. Then the leader removes
    /// uncommitted entries and sends missing ones.
    fn catch_up(
        &mut self,
        opened: &mut ServerStorageUnderTest,
    ) -> Result<(), SimStorageStopReason> {
        if let Some(committed) = opened.log.state().committed {
            self.apply_upto(opened, committed.index)?;
            self.state.compare(&opened.store)?;
        }
        if self.log.last() < self.state.applied
            && let Some(applied) = self.state.applied
        {
            self.write_log(opened, vec![SimRaftLogWrite::Purge(applied)], true)?;
        }
        self.agree_with_committed(opened)
    }

    pub(super) fn agree_with_committed(
        &mut self,
        opened: &mut ServerStorageUnderTest,
    ) -> Result<(), SimStorageStopReason> {
        let entries = &self.log.current.entries;
        let differs = entries.iter().find(|(index, (term, _))| {
            let committed = self.committed_at(**index);
            committed.is_some_and(|(at, _)| at.term != *term)
        });
        if let Some((&index, _)) = differs {
            self.write_log(opened, vec![SimRaftLogWrite::Truncate(index)], true)?;
        }
        let next = self.log.last().map_or(0, |last| last.index + 1);
        let missing = (next..).map_while(|index| self.committed_at(index));
        let missing: Vec<_> = missing
            .map(|(at, payload)| SimRaftLogWrite::Entry(at, payload))
            .collect();
        if missing.is_empty() {
            Ok(())
        } else {
            self.write_log(opened, missing, true)
        }
    }
}
