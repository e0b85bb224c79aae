//! Outcomes of executed commands by request id, so that a repeated request gets the same response.
//! The row of the oldest request is the first.

use prost::Message as _;
use quorid_directory::{
    CommandOutcome, CommandReply, Effect, ObjectChangeSummary, Rejection, RequestFingerprint,
    RequestId,
};
use quorid_storage::{
    Fault, IntoStorageFault as _, StateTableReader, TableKeyValueTypes, TableWriteBatch,
};

use super::keys;
use crate::{
    codec::{ProtobufFieldCodec, encode_as, load, stored, stored_struct},
    field::{ensure_valid, missing, request_id, sixteen},
    model::object,
    proto,
    scan::first_rows,
    typed_table::{Table, row_bytes},
};

/// Outcomes of executed commands. Key: request id (16 bytes). Value: `Outcome`.
pub(crate) const TABLE: Table<RequestId, CommandOutcome> =
    Table::new(15, "outcomes", decode, check_row).with_shape(TableKeyValueTypes::IdToBytes);

fn check_row(_: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    decode(value)?;
    ensure_valid(
        !request_id(key)?.is_key(),
        "an idempotency key is among the UUIDs",
    )
}

/// The stored outcome of a request, with any kind of id.
pub(crate) fn find(
    rows: &impl StateTableReader,
    request: &RequestId,
) -> Result<Option<CommandOutcome>, Fault> {
    if request.is_key() {
        return keys::OUTCOMES.get(rows, request);
    }
    TABLE.get(rows, request)
}

/// Ids of the oldest requests that have a stored outcome, at most `limit`.
pub(crate) fn oldest(rows: &impl StateTableReader, limit: usize) -> Result<Vec<RequestId>, Fault> {
    first_rows(rows, &TABLE.raw, None, limit, |key, _| request_id(key))
}

/// Ids of the oldest timed requests that have a stored outcome, at most `limit`. A timed request
/// has a UUID of version 7, which begins with a time; clients of version 0.1 send these. They sort
/// after all other request ids, which begin with a revision.
pub(crate) fn oldest_timed(
    rows: &impl StateTableReader,
    limit: usize,
) -> Result<Vec<RequestId>, Fault> {
    // The time is in the first 48 of the 128 bits.
    let lowest_timed_id = u128::from(RequestId::EARLIEST.0) << 80;
    let after = lowest_timed_id.to_be_bytes();
    first_rows(rows, &TABLE.raw, Some(&after), limit, |key, _| {
        request_id(key)
    })
}

pub(crate) fn encode(outcome: &CommandOutcome) -> Vec<u8> {
    encode_as::<proto::Outcome>(outcome)
}

pub(crate) fn decode(bytes: &[u8]) -> Result<CommandOutcome, Fault> {
    load(proto::Outcome::decode(bytes).or_fault("reading a stored outcome")?)
}

/// Encodes the reply to a forwarded command for another server: the outcome, and the changed
/// object. The object is empty if the reply has none.
pub fn encode_reply(reply: &CommandReply) -> (Vec<u8>, Vec<u8>) {
    let object = reply.object.as_ref().map(object::encode);
    (encode(&reply.outcome), object.unwrap_or_default())
}

/// Decodes the reply to a forwarded command, as [`encode_reply`] encoded it.
pub fn decode_reply(outcome: &[u8], object: &[u8]) -> Result<CommandReply, Fault> {
    let object = (!object.is_empty()).then(|| object::decode(object));
    Ok(CommandReply {
        outcome: decode(outcome)?,
        object: object.transpose()?,
    })
}

row_bytes! { CommandOutcome: |outcome| encode(outcome); }
stored_struct! { CommandOutcome as Outcome { fingerprint, revision, result } }

stored_struct! { ObjectChangeSummary as Change { change_kind as done, kind, id, version } }

stored! {
    RequestFingerprint as Vec<u8>:
        |fingerprint| fingerprint.as_bytes().to_vec(), |field| sixteen(&field, "fingerprint").map(Self::from_bytes);
}

impl ProtobufFieldCodec<Option<proto::outcome::Result>> for Result<Effect, Rejection> {
    fn store(&self) -> Option<proto::outcome::Result> {
        use proto::outcome::Result as Stored;
        Some(match self {
            Ok(Effect::Object(change)) => Stored::Change(change.store()),
            Ok(Effect::Directory) => Stored::Directory(proto::Nothing {}),
            Err(rejection) => Stored::Rejection(rejection.store()),
        })
    }

    fn load(field: Option<proto::outcome::Result>) -> Result<Self, Fault> {
        use proto::outcome::Result as Stored;
        Ok(match field.ok_or_else(|| missing("outcome.result"))? {
            Stored::Change(change) => Ok(Effect::Object(load(change)?)),
            Stored::Directory(_) => Ok(Effect::Directory),
            Stored::Rejection(rejection) => Err(load(rejection)?),
        })
    }
}
