//! Table of the client assertions that were used. An assertion is a JWT with which an OAuth client
//! authenticates. Its id is stored until it expires, so that it cannot be replayed.

use quorid_directory::{Assertion, Time, TokenId};
use quorid_storage::{Fault, IntoStorageFault as _, StateTable, StateTableReader, TableWriteBatch};

use crate::{
    authentication::token::token_id,
    codec::{ProtobufFieldCodec, stored_struct},
    proto,
    scan::first_rows,
    table,
};

/// Used client assertions. Key: id (8 bytes). Value: expiry (8 bytes, big-endian, Unix ms).
pub(crate) const TABLE: StateTable = table(26, "assertions", |_, key, value| {
    decode(key, value).map(drop)
});

pub(crate) fn find(rows: &impl StateTableReader, id: &TokenId) -> Result<Option<Assertion>, Fault> {
    rows.get(&TABLE, id.as_bytes(), |value| decode(id.as_bytes(), value))
}

/// Up to `limit` assertions that follow the id `after`.
pub(crate) fn list(
    rows: &impl StateTableReader,
    after: Option<&TokenId>,
    limit: usize,
) -> Result<Vec<Assertion>, Fault> {
    let after = after.map(|id| id.as_bytes().as_slice());
    first_rows(rows, &TABLE, after, limit, decode)
}

pub(crate) fn put(batch: &mut TableWriteBatch<'_>, assertion: &Assertion) -> Result<(), Fault> {
    let expires = assertion.expires.0.to_be_bytes();
    batch.insert(&TABLE, assertion.id.as_bytes(), &expires)
}

fn decode(key: &[u8], value: &[u8]) -> Result<Assertion, Fault> {
    let expires = value.try_into().or_fault("reading a used assertion")?;
    Ok(Assertion {
        id: token_id(key)?,
        expires: Time(u64::from_be_bytes(expires)),
    })
}

stored_struct! { Assertion as UseAssertion { id, expires as expires_ms } }
