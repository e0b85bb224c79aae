//! Tables of the requests for membership, and of the emails about delegated groups.
//!
//! A *delegated* group has owners, who manage its members and decide on requests to join it. A
//! *notice* is a queued email about such a group.

use prost::Message as _;
use quorid_directory::{
    ObjectId,
    delegation::{Notice, Refusal, Request, RequestKey, RequestState, Step},
};
use quorid_storage::{Fault, IntoStorageFault as _, StateTable, StateTableReader, TableWriteBatch};

use crate::{
    ReadView,
    codec::{
        ProtobufFieldCodec, encode_as, load, stored, stored_enum, stored_oneof, stored_struct,
    },
    field::{ensure_valid, missing, object_id},
    proto,
    scan::{first_rows, rows_with_prefix},
    table,
    typed_table::{Table, row_bytes},
};

/// Requests. Key: ids of the user and of the group (16 bytes each). An open request has a second
/// row, with the group first. Value: `MembershipRequest`.
pub(crate) const REQUESTS: StateTable = table(42, "membership_requests", |_, key, value| {
    let request = decode(value)?;
    let is_open = request.state == RequestState::Open;
    let is_valid = key == by_account(&request.key) || (is_open && key == by_group(&request.key));
    let why = "a membership request is stored under another request's key";
    ensure_valid(is_valid, why)
});

/// Queue of emails. Key: kind of the notice (1 byte) and its subject. Value: empty.
pub(crate) const NOTICES: Table<Notice> = Table::of_keys(43, "group_notices", |_, key, _| {
    decode_notice(key).map(drop)
});

impl ReadView {
    /// The queued notice about a delegated group that follows `after`, or the first.
    pub fn next_group_notice(&self, after: Option<&Notice>) -> Result<Option<Notice>, Fault> {
        let after = after.map(notice_key);
        let decode = |key: &[u8], _: &[u8]| decode_notice(key);
        Ok(first_rows(self.rows(), &NOTICES.raw, after.as_deref(), 1, decode)?.pop())
    }
}

/// All requests of the user `id`, or the open requests to join the group `id`.
pub(crate) fn requests(rows: &impl StateTableReader, id: &ObjectId) -> Result<Vec<Request>, Fault> {
    rows_with_prefix(rows, &REQUESTS, id.as_bytes(), |_, value| decode(value))
}

pub(crate) fn insert(batch: &mut TableWriteBatch<'_>, request: &Request) -> Result<(), Fault> {
    let value = encode_as::<proto::MembershipRequest>(request);
    if request.state == RequestState::Open {
        batch.insert(&REQUESTS, &by_group(&request.key), &value)?;
    }
    batch.insert(&REQUESTS, &by_account(&request.key), &value)
}

pub(crate) fn remove(batch: &mut TableWriteBatch<'_>, key: &RequestKey) -> Result<(), Fault> {
    batch.remove(&REQUESTS, &by_group(key))?;
    batch.remove(&REQUESTS, &by_account(key))
}

/// The row key that begins with the user. Every request has a row with this key.
pub(crate) fn by_account(key: &RequestKey) -> Vec<u8> {
    [*key.account.as_bytes(), *key.group.as_bytes()].concat()
}

/// The row key that begins with the group. Only open requests have a row with this key.
fn by_group(key: &RequestKey) -> Vec<u8> {
    [*key.group.as_bytes(), *key.account.as_bytes()].concat()
}

pub(crate) fn decode_key(bytes: &[u8]) -> Result<RequestKey, Fault> {
    let (account, group) = bytes.split_at_checked(16).unwrap_or_default();
    Ok(RequestKey {
        account: object_id(account)?,
        group: object_id(group)?,
    })
}

fn notice_key(notice: &Notice) -> Vec<u8> {
    match notice {
        Notice::Asked(key) => [vec![1], by_account(key)].concat(),
        Notice::Answered(key) => [vec![2], by_account(key)].concat(),
        Notice::Review(group) => [&[3][..], group.as_bytes()].concat(),
    }
}

fn decode_notice(key: &[u8]) -> Result<Notice, Fault> {
    match key {
        [1, subject @ ..] => decode_key(subject).map(Notice::Asked),
        [2, subject @ ..] => decode_key(subject).map(Notice::Answered),
        [3, subject @ ..] => object_id(subject).map(Notice::Review),
        _ => Err(missing("kind of a notice")),
    }
}

fn decode(bytes: &[u8]) -> Result<Request, Fault> {
    load(proto::MembershipRequest::decode(bytes).or_fault("reading a stored membership request")?)
}

row_bytes! { Notice: |notice| notice_key(notice); }
stored_struct! { Request as MembershipRequest { key, reason, state, time as time_ms } }

stored! {
    RequestKey as Vec<u8>: |key| by_account(key), |field| decode_key(&field);
    Notice as Vec<u8>: |notice| notice_key(notice), |field| decode_notice(&field);
}

stored_enum! {
    RequestState as proto::membership_request::State, "state of a request": Open Approved Refused Withdrawn;
    Refusal as proto::DelegationRefusal, "refusal":
        OwnMembership Privileged OtherGroup BeyondReview NotRequestable ReasonNeeded AlreadyMember AlreadyAsked
        TooManyRequests NoRequest;
}

stored_oneof! {
    Step as delegation_step::Step in DelegationStep.step, required as "delegation.step" {
        Ask { group, reason } => Ask(proto::delegation_step::Ask { group, reason }),
        Withdraw(group) => Withdraw(group),
        Answer { group, account, approves } => Answer(proto::delegation_step::Answer { group, account, approves }),
        Emailed(notice) => Mailed(notice),
    }
}
