//! Tables of deadlines and of membership expiry times.
//!
//! A *deadline* is a task that becomes due at a certain time, such as removing an expired session.
//! The *end* of a membership is its expiry time. Each end is stored in both tables, so that it can
//! be found by the membership and by the time.

use quorid_directory::{
    Deadline, DueTask, EndChange, GroupMembership, ObjectId, Revision, RulePass, RulePassKind,
    TemporaryJoin, Time, TimedMembers,
};
use quorid_storage::{
    Fault, IntoStorageFault as _, StateReadView, StateTableReader, TableWriteBatch,
};

use crate::{
    ReadView,
    authentication::token::token_id,
    codec::{ProtobufFieldCodec, stored_struct},
    field::{ensure_valid, inconsistent, missing, object_id},
    groups::{delegation, member},
    proto,
    scan::{first_rows, rows_with_prefix},
    typed_table::{Table, row_bytes},
};

/// Expiry times of memberships. Key: group id and member id (16 bytes each). Value: time (8 bytes,
/// big-endian, Unix ms).
pub(crate) const ENDS: Table<(ObjectId, ObjectId), Time> =
    Table::new(35, "membership_ends", time, |_, _, value| {
        time(value).map(drop)
    });

/// Deadlines. Key: time (8 bytes, big-endian, Unix ms), kind of the task (1 byte) and its subject.
/// Value: empty.
pub(crate) const TABLE: Table<Deadline> =
    Table::of_keys(36, "deadlines", check_row).with_check(check_whole);

pub(crate) fn end(
    rows: &impl StateTableReader,
    group: &ObjectId,
    member: &ObjectId,
) -> Result<Option<Time>, Fault> {
    ENDS.get(rows, &(*group, *member))
}

/// Sets or clears the expiry time of a membership, together with its deadline.
pub(crate) fn set_end(
    batch: &mut TableWriteBatch<'_>,
    membership: &GroupMembership,
    new: Option<Time>,
) -> Result<(), Fault> {
    let key = (membership.group, membership.member);
    let task = DueTask::EndMembership(*membership);
    if let Some(time) = ENDS.get(batch, &key)? {
        TABLE.remove(batch, &Deadline { time, task })?;
        ENDS.remove(batch, &key)?;
    }
    if let Some(time) = new {
        TABLE.insert(batch, &Deadline { time, task })?;
        ENDS.put(batch, &key, &time)?;
    }
    Ok(())
}

/// The earliest deadlines, at most `limit`.
pub(crate) fn first(rows: &impl StateTableReader, limit: usize) -> Result<Vec<Deadline>, Fault> {
    first_rows(rows, &TABLE.raw, None, limit, |key, _| decode(key))
}

impl ReadView {
    /// Up to `limit` deadlines that follow `after`, the earliest first.
    pub fn deadlines_after(
        &self,
        after: Option<&Deadline>,
        limit: usize,
    ) -> Result<Vec<Deadline>, Fault> {
        let after = after.map(key);
        first_rows(
            self.rows(),
            &TABLE.raw,
            after.as_deref(),
            limit,
            |key, _| decode(key),
        )
    }

    /// The expiry times of a group's memberships, each with its member, which may be deleted.
    pub fn membership_ends(&self, group: &ObjectId) -> Result<Vec<(Time, ObjectId)>, Fault> {
        rows_with_prefix(self.rows(), &ENDS.raw, group.as_bytes(), |key, value| {
            Ok((time(value)?, object_id(&key[group.as_bytes().len()..])?))
        })
    }
}

fn key(deadline: &Deadline) -> Vec<u8> {
    let (kind, subject) = match &deadline.task {
        DueTask::EndMembership(membership) => (1, member::row_key(membership)),
        DueTask::PassValidity(account) => (2, account.as_bytes().to_vec()),
        DueTask::ScheduleAccounts(after) => (3, after.as_bytes().to_vec()),
        DueTask::ForgetCopies(since) => (4, since.0.to_be_bytes().to_vec()),
        DueTask::EndSession(id) => (5, id.as_bytes().to_vec()),
        DueTask::ScheduleSessions(after) => (6, after.as_bytes().to_vec()),
        DueTask::ExpireRequest(request) => (7, delegation::by_account(request)),
        DueTask::RemindOwners(group) => (8, group.as_bytes().to_vec()),
        DueTask::ApplyRule(pass) => {
            let kind = match pass.kind {
                RulePassKind::Ordinary => 0,
                RulePassKind::Promoting => 1,
                RulePassKind::Withdrawing => 2,
            };
            let group = pass.group.as_bytes().as_slice();
            (9, [group, pass.after.as_bytes(), &[kind]].concat())
        }
    };
    [&deadline.time.0.to_be_bytes()[..], &[kind], &subject].concat()
}

fn decode(key: &[u8]) -> Result<Deadline, Fault> {
    let (time_bytes, task) = key.split_at_checked(8).unwrap_or_default();
    let task = match task {
        [1, subject @ ..] => DueTask::EndMembership(member::membership(subject)?),
        [2, subject @ ..] => DueTask::PassValidity(object_id(subject)?),
        [3, subject @ ..] => DueTask::ScheduleAccounts(object_id(subject)?),
        [4, subject @ ..] => DueTask::ForgetCopies(Revision(number(subject)?)),
        [5, subject @ ..] => DueTask::EndSession(token_id(subject)?),
        [6, subject @ ..] => DueTask::ScheduleSessions(token_id(subject)?),
        [7, subject @ ..] => DueTask::ExpireRequest(delegation::decode_key(subject)?),
        [8, subject @ ..] => DueTask::RemindOwners(object_id(subject)?),
        [9, ids @ .., kind @ 0..=2] => {
            let (group, after) = ids.split_at(ids.len() / 2);
            DueTask::ApplyRule(RulePass {
                group: object_id(group)?,
                after: object_id(after)?,
                kind: match kind {
                    0 => RulePassKind::Ordinary,
                    1 => RulePassKind::Promoting,
                    _ => RulePassKind::Withdrawing,
                },
            })
        }
        _ => return Err(missing("task of a deadline")),
    };
    let time = time(time_bytes)?;
    Ok(Deadline { time, task })
}

fn time(bytes: &[u8]) -> Result<Time, Fault> {
    number(bytes).map(Time)
}

fn number(bytes: &[u8]) -> Result<u64, Fault> {
    let bytes = bytes.try_into().or_fault("reading a deadline")?;
    Ok(u64::from_be_bytes(bytes))
}

/// Checks that the deadline of a membership equals its expiry time. A snapshot loads the expiry
/// times first.
fn check_row(batch: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    let Deadline { time, task } = decode(key)?;
    let matches = match task {
        DueTask::EndMembership(membership) => {
            end(batch, &membership.group, &membership.member)? == Some(time)
        }
        DueTask::PassValidity(_)
        | DueTask::ScheduleAccounts(_)
        | DueTask::ForgetCopies(_)
        | DueTask::ExpireRequest(_)
        | DueTask::RemindOwners(_)
        | DueTask::ApplyRule(_)
        | DueTask::EndSession(_)
        | DueTask::ScheduleSessions(_) => true,
    };
    let why = "a deadline does not match its membership's expiry time";
    ensure_valid(matches && value.is_empty(), why)
}

/// Checks that every expiry time has a deadline. `check_row` has checked the other direction.
fn check_whole(view: &StateReadView) -> Result<(), Fault> {
    let ends = view.count(&ENDS.raw)?;
    let mut deadlines = 0;
    view.scan(&TABLE.raw, None, |key, _| {
        let ends_membership = decode(key)?.task.group().is_some();
        deadlines += u64::from(ends_membership);
        Ok(true)
    })?;
    if deadlines != ends {
        return inconsistent(format!(
            "{ends} memberships have an expiry time, but {deadlines} have a deadline"
        ));
    }
    Ok(())
}

row_bytes! { Deadline: |deadline| key(deadline); }
stored_struct! {
    TimedMembers as TimedMembers {
        group, expected_version, members, duration_ms, expires as expires_ms, reason
    }
}
stored_struct! { TemporaryJoin as Joining { group, duration_ms, reason } }
stored_struct! { EndChange as EndChange { member, before as before_ms, after as after_ms } }
