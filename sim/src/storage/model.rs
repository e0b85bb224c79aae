//! Models of the Raft log and of the state, from which a test knows the expected content of the
//! storage.

use std::{
    collections::{BTreeMap, VecDeque},
    ops::RangeInclusive,
};

use quorid_directory::{
    CommandReply, DirectoryObject, MemoryState, ObjectView as _, Operation, Revision,
    StateView as _,
    events::{EventFilter, EventId},
};
use quorid_state::{DirectoryStore, EventRange, ReadView, decode_command};
use quorid_storage::{Fault, LogPayload, RaftLogPosition, RaftLogSummary};

use super::{app_logins, assertions, second_factors, staged_changes};
use crate::{
    disk::{SimRaftLogContent, SimRaftLogWrite},
    event_log::ExpectedLog,
};

/// Number of the snapshot table that stores the last applied position, the cluster membership, the
/// clock and the lowest valid request time.
const SINGLE_VALUES: u32 = 1;
/// Number of an index that accounts enter one by one. `difference` compares what is read from it.
const TOKENS_BY_APP: u32 = 40;
/// Numbers of the tables of the event log, whose rows each have many events.
const EVENT_LOG: RangeInclusive<u32> = 50..=53;

/// Model of a Raft log, with the acknowledged content and the later writes.
#[derive(Default)]
pub(super) struct ExpectedRaftLog {
    acknowledged: SimRaftLogContent,
    pub(super) current: SimRaftLogContent,
    /// Raft log records whose flush is not acknowledged yet, in the order of writing.
    unacknowledged: VecDeque<SimRaftLogWrite>,
    /// Number of unacknowledged log records for which a flush was requested.
    flushing: usize,
}

impl ExpectedRaftLog {
    pub(super) fn write(&mut self, record: SimRaftLogWrite) {
        self.current.apply(&record);
        self.unacknowledged.push_back(record);
    }

    /// Registers that a flush of all log records so far was requested.
    pub(super) fn flush(&mut self) {
        self.flushing = self.unacknowledged.len();
    }

    /// Registers that the requested flush of the log has finished.
    pub(super) fn acknowledge(&mut self) {
        for record in self.unacknowledged.drain(..self.flushing) {
            self.acknowledged.apply(&record);
        }
        self.flushing = 0;
    }

    pub(super) fn last(&self) -> Option<RaftLogPosition> {
        self.current.state.last
    }

    /// Checks the Raft log after a power cut. It must contain all acknowledged records and a prefix
    /// of the later ones. The model then continues from the content that was found.
    pub(super) fn reopened(
        &mut self,
        state: RaftLogSummary,
        entries: &[(RaftLogPosition, LogPayload)],
    ) -> Result<(), String> {
        let mut acknowledged = self.acknowledged.clone();
        loop {
            if holds(&acknowledged, state, entries) {
                self.current = acknowledged.clone();
                self.acknowledged = acknowledged;
                self.unacknowledged.clear();
                self.flushing = 0;
                return Ok(());
            }
            match self.unacknowledged.pop_front() {
                Some(record) => acknowledged.apply(&record),
                None => break,
            }
        }
        let first = entries.first().map(|(at, _)| *at);
        Err(format!(
            "the log has {state:?} and {} entries from {first:?} on; acknowledged were {:?} and \
             {} entries; the last write led to {:?}",
            entries.len(),
            self.acknowledged.state,
            self.acknowledged.entries.len(),
            self.current.state
        ))
    }
}

fn holds(
    content: &SimRaftLogContent,
    state: RaftLogSummary,
    entries: &[(RaftLogPosition, LogPayload)],
) -> bool {
    content.state == state
        && content.entries.len() == entries.len()
        && entries.iter().all(|(at, payload)| {
            content.entries.get(&at.index) == Some(&(at.term, payload.clone()))
        })
}

/// Model of the directory's state, computed by the reference implementation of the rules.
#[derive(Clone, Default)]
pub(super) struct ExpectedDirectoryState {
    pub(super) applied: Option<RaftLogPosition>,
    directory: MemoryState,
    events: ExpectedLog,
    membership: Vec<u8>,
    /// Number of commands of the counted kinds, by the name of their counter in the report.
    pub(super) counted_commands: BTreeMap<&'static str, u64>,
}

impl ExpectedDirectoryState {
    /// Returns the index of the next log entry to apply.
    pub(super) fn next(&self) -> u64 {
        self.applied.map_or(0, |at| at.index + 1)
    }

    /// Returns the number of OAuth grants of apps, and the number of pending back-channel
    /// back-channel logouts.
    pub(super) fn app_logins_and_notices(&self) -> [u64; 2] {
        let tokens = self.directory.tokens().values();
        let logins = tokens.filter(|token| token.grant.is_some()).count();
        [logins, self.directory.backchannel_logouts().count()].map(|count| count as u64)
    }

    pub(super) fn apply(
        &mut self,
        at: RaftLogPosition,
        payload: &LogPayload,
    ) -> Result<Option<CommandReply>, Fault> {
        self.applied = Some(at);
        match payload {
            LogPayload::Blank => Ok(None),
            LogPayload::Membership(bytes) => {
                self.membership = bytes.to_vec();
                Ok(None)
            }
            LogPayload::Command(bytes) => {
                let command = decode_command(bytes)?;
                let assertions_before = self.directory.assertions().count();
                let reply =
                    self.events
                        .execute(&mut self.directory, Revision(at.index), command.clone());
                let is_retry = reply.outcome.revision.0 != at.index;
                let is_accepted = reply.outcome.result.is_ok();
                let figure = if let Operation::UseAssertion(assertion) = &command.operation {
                    let added = self.directory.assertions().count() > assertions_before;
                    Some(assertions::figure_of(
                        assertion,
                        command.time,
                        is_accepted,
                        added,
                    ))
                } else {
                    figure_of(&command.operation).filter(|_| is_accepted)
                };
                if let Some(figure) = figure.filter(|_| !is_retry) {
                    *self.counted_commands.entry(figure).or_default() += 1;
                }
                Ok(Some(reply))
            }
        }
    }

    /// Compares the state in a server's store with the model. Returns the first difference as an
    /// error.
    pub(super) fn compare(&self, store: &DirectoryStore) -> Result<(), String> {
        let view = store.read().map_err(|fault| fault.to_string())?;
        let differs = |what: &str| Err(format!("{what} at {:?}", self.applied));
        let durable = view.position().map_err(|fault| fault.to_string())?;
        if durable.applied != self.applied {
            return differs(&format!("the state is at {:?} instead of", durable.applied));
        }
        if durable.membership != self.membership {
            return differs("the state has another membership");
        }
        let difference = view.difference(&self.directory);
        if let Some(what) = difference.map_err(|fault| fault.to_string())? {
            return differs(what);
        }
        if let Err(error) = self.compare_events(&view) {
            return differs(&error.to_string());
        }
        let mut reader = store.snapshot().map_err(|fault| fault.to_string())?;
        let mut rows = 0;
        while let Some(chunk) = reader.next_chunk().map_err(|fault| fault.to_string())? {
            if chunk.table != SINGLE_VALUES
                && chunk.table != TOKENS_BY_APP
                && !EVENT_LOG.contains(&chunk.table)
            {
                rows += chunk.keys.len();
            }
        }
        let directory = &self.directory;
        let Ok(deadlines) = directory.deadlines(usize::MAX);
        let Ok(sso) = directory.sso_configuration();
        let Ok(suspended) = directory.suspended_groups();
        let Ok(staged_changes) = directory.staged_changes();
        let in_index = |object: &DirectoryObject| object.index_keys(directory.schema()).len();
        let expected = directory.objects().len()
            + directory.objects().values().map(in_index).sum::<usize>()
            + directory.unique().len()
            + directory.verifiers().len()
            + 2 * directory.memberships().len()
            + suspended.len()
            + deadlines.len()
            + staged_changes.len()
            + directory.staged_member_count()
            + directory.deferred_redactions().len()
            + directory.tombstones().len()
            + directory.all_former_memberships().len()
            + directory.reserved().len()
            + directory.expiries().len()
            + directory.schema().custom_attributes().len()
            + directory.changes().len()
            + directory.all_mentions().len()
            + directory.outcomes().len()
            + directory.revoked().len()
            + 2 * directory.tokens().len()
            + directory.last_logins().len()
            + directory.checklists().len()
            + usize::from(sso.is_some())
            + directory.assertions().count()
            + directory.backchannel_logouts().count();
        if rows == expected {
            Ok(())
        } else {
            differs("the state has more rows than it should have")
        }
    }

    fn compare_events(&self, view: &ReadView) -> anyhow::Result<()> {
        let mut ids = Vec::new();
        let mut range = EventRange::After(EventId::default());
        loop {
            let page = view.events(&EventFilter::default(), range, usize::MAX)?;
            ids.extend(page.events.iter().map(|(id, _)| *id));
            range = page.rest;
            if page.is_complete {
                return self.events.check(&ids, EventId::MAX, Revision(u64::MAX));
            }
        }
    }
}

/// Returns the name of the report's counter for an accepted operation, if its kind is counted.
fn figure_of(operation: &Operation) -> Option<&'static str> {
    let is_commit = matches!(operation, Operation::CommitStaged(_));
    let has_api = matches!(operation, Operation::CreateToken { token, .. } if token.api.is_some());
    second_factors::figure_of(operation)
        .or(is_commit.then_some(staged_changes::FIGURE))
        .or(has_api.then_some(app_logins::FIGURE))
}
