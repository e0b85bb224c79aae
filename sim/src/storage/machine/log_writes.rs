//! Writes to the Raft log of the tested server, and waits for their flushes.

use std::{io, sync::mpsc};

use quorid_storage::{LogPayload, RaftLogFlushCallback, RaftLogPosition};

use super::{ServerStorageUnderTest, SimStorageStopReason, StorageSimulationHarness};
use crate::{disk::SimRaftLogWrite, mutant::SimInjectedBug};

/// A flush of the Raft log. The log starts the next flush only after this value is dropped. So the
/// order of events depends on what the test waits for, and not on the speed of threads.
pub(super) struct PendingSimRaftLogFlush {
    told: mpsc::Receiver<io::Result<()>>,
    /// Length of the Raft log in bytes when the flush was requested.
    log_bytes: u64,
    _goes_on: mpsc::Sender<()>,
}

impl PendingSimRaftLogFlush {
    fn begin() -> (Self, RaftLogFlushCallback) {
        let (tell, told) = mpsc::channel();
        let (goes_on, waits) = mpsc::channel();
        let done = Box::new(move |result| {
            drop(tell.send(result));
            // The Raft log's thread blocks until the `PendingSimRaftLogFlush` is dropped.
            let _ = waits.recv();
        });
        let _goes_on = goes_on;
        let flushing = Self {
            told,
            log_bytes: 0,
            _goes_on,
        };
        (flushing, done)
    }
}

impl StorageSimulationHarness {
    /// Writes the Raft log records of one operation. With `wait`, it returns after they are
    /// flushed.
    pub(super) fn write_log(
        &mut self,
        opened: &mut ServerStorageUnderTest,
        records: Vec<SimRaftLogWrite>,
        wait: bool,
    ) -> Result<(), SimStorageStopReason> {
        self.folder.look()?;
        let (mut flushing, done) = PendingSimRaftLogFlush::begin();
        let log = &opened.log;
        let mut is_vote = false;
        match records.first() {
            Some(SimRaftLogWrite::Vote(vote)) => {
                is_vote = true;
                log.save_vote(*vote, done)?;
            }
            Some(SimRaftLogWrite::Truncate(index)) => log.truncate(*index, done)?,
            Some(SimRaftLogWrite::Purge(upto)) => log.purge(*upto, done)?,
            Some(SimRaftLogWrite::Entry(..)) => log.append(entries(&records), done)?,
            Some(SimRaftLogWrite::Committed(_) | SimRaftLogWrite::Nothing) | None => return Ok(()),
        }
        for record in records {
            self.log.write(record);
        }
        self.log.flush();
        flushing.log_bytes = log.disk_bytes();
        opened.flushing.push(flushing);
        if wait {
            self.wait_for(opened, is_vote)
        } else {
            Ok(())
        }
    }

    pub(super) fn wait_for_log(
        &mut self,
        opened: &mut ServerStorageUnderTest,
    ) -> Result<(), SimStorageStopReason> {
        self.wait_for(opened, false)
    }

    fn wait_for(
        &mut self,
        opened: &mut ServerStorageUnderTest,
        is_vote: bool,
    ) -> Result<(), SimStorageStopReason> {
        let mut log_bytes = None;
        for flushing in opened.flushing.drain(..) {
            opened.flushed = None;
            let told = flushing.told.recv();
            told.map_err(|_| {
                "the log dropped the callback of a flush without a result".to_owned()
            })??;
            log_bytes = Some(flushing.log_bytes);
            opened.flushed = Some(flushing);
        }
        let Some(log_bytes) = log_bytes else {
            return Ok(());
        };
        let forgets = SimInjectedBug::AckBeforeSync.is_planted()
            || SimInjectedBug::VoteNotSaved.is_planted() && is_vote;
        self.folder.acknowledged(log_bytes, !forgets)?;
        self.log.acknowledge();
        Ok(())
    }
}

fn entries(records: &[SimRaftLogWrite]) -> Vec<(RaftLogPosition, LogPayload)> {
    let entry = |record: &SimRaftLogWrite| match record {
        SimRaftLogWrite::Entry(at, payload) => Some((*at, payload.clone())),
        SimRaftLogWrite::Vote(_)
        | SimRaftLogWrite::Committed(_)
        | SimRaftLogWrite::Truncate(_)
        | SimRaftLogWrite::Purge(_)
        | SimRaftLogWrite::Nothing => None,
    };
    records.iter().filter_map(entry).collect()
}
