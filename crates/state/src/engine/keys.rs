//! Outcomes of requests with an idempotency key, and the queues that order them by age.
//!
//! The outcomes have a table of their own because their ids are hashes. Among the other outcomes,
//! they would turn every append into an insertion in the middle.

use quorid_directory::{CommandOutcome, KeyQueue, QueuedKey, RequestId, Revision};
use quorid_storage::{
    Fault, IntoStorageFault as _, StateReadView, StateTableReader, TableKeyValueTypes,
    TableWriteBatch,
};

use super::outcome;
use crate::{
    field::{ensure_valid, request_id},
    scan::first_rows,
    typed_table::Table,
};

/// Key: hash of the idempotency key and its client (16 bytes). Value: `Outcome`.
pub(crate) const OUTCOMES: Table<RequestId, CommandOutcome> =
    Table::new(47, "keyed_outcomes", outcome::decode, check_outcome)
        .with_shape(TableKeyValueTypes::IdToBytes)
        .with_check(check_whole);

/// Key: revision (8 bytes, big-endian). Value: a key of [`OUTCOMES`].
pub(crate) const PRIVILEGED: Table<Revision, RequestId> =
    Table::new(48, "privileged_keys", request_id, check_queued);

/// Like [`PRIVILEGED`], for the other queue.
pub(crate) const ORDINARY: Table<Revision, RequestId> =
    Table::new(49, "ordinary_keys", request_id, check_queued);

pub(crate) fn table(queue: KeyQueue) -> &'static Table<Revision, RequestId> {
    match queue {
        KeyQueue::Privileged => &PRIVILEGED,
        KeyQueue::Ordinary => &ORDINARY,
    }
}

pub(crate) fn count(rows: &impl StateTableReader, queue: KeyQueue) -> Result<u64, Fault> {
    rows.count(&table(queue).raw)
}

pub(crate) fn oldest(
    rows: &impl StateTableReader,
    queue: KeyQueue,
) -> Result<Option<QueuedKey>, Fault> {
    let mut first = first_rows(rows, &table(queue).raw, None, 1, |key, value| {
        Ok(QueuedKey {
            queue,
            revision: revision(key)?,
            request: request_id(value)?,
        })
    })?;
    Ok(first.pop())
}

fn revision(key: &[u8]) -> Result<Revision, Fault> {
    let bytes = <[u8; 8]>::try_from(key).or_fault("reading the revision of an idempotency key")?;
    Ok(Revision(u64::from_be_bytes(bytes)))
}

fn check_outcome(_: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    outcome::decode(value)?;
    ensure_valid(request_id(key)?.is_key(), "a keyed outcome has no key")
}

fn check_queued(rows: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    let outcome = OUTCOMES.get(rows, &request_id(value)?)?;
    let has_outcome = outcome.map(|outcome| outcome.revision) == Some(revision(key)?);
    ensure_valid(has_outcome, "a queued idempotency key has no outcome")
}

fn check_whole(view: &StateReadView) -> Result<(), Fault> {
    let queued = count(view, KeyQueue::Privileged)? + count(view, KeyQueue::Ordinary)?;
    let is_complete = queued == view.count(&OUTCOMES.raw)?;
    ensure_valid(
        is_complete,
        "an idempotency key is not in exactly one queue",
    )
}
