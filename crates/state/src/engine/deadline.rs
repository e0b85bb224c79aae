//! Tables of deadlines and of membership expiry times.

use quorid_directory::{
    Deadline, DueTask, EndChange, GroupMembership, Joining, ObjectId, Revision, RulePass,
    RulePassKind, Time, TimedMembers,
};
use quorid_storage::{
    Fault, IntoStorageFault as _, StateReadView, StateTable, StateTableReader, TableWriteBatch,
};

use crate::{
    ReadView,
    authentication::token::token_id,
    codec::{ProtobufFieldCodec, stored_struct},
    field::{inconsistent, invalid_row, missing, object_id},
    groups::{delegation, member},
    proto,
    scan::{first_rows, rows_with_prefix},
    table,
};

/// Expiry times of memberships. Key: group id and member id (16 bytes each). Value: time (8 bytes,
/// big-endian, Unix ms).
pub(crate) const ENDS: StateTable =
    table(35, "membership_ends", |_, _, value| number(value).map(drop));

/// Deadlines. Key: time (8 bytes, big-endian, Unix ms), kind of the task (1 byte) and its subject.
/// Value: empty.
pub(crate) const TABLE: StateTable = StateTable {
    check_whole,
    ..table(36, "deadlines", check_row)
};

pub(crate) fn end(
    rows: &impl StateTableReader,
    group: &ObjectId,
    member: &ObjectId,
) -> Result<Option<Time>, Fault> {
    rows.get(&ENDS, &end_key(group, member), |value| {
        number(value).map(Time)
    })
}

pub(crate) fn set_end(
    batch: &mut TableWriteBatch<'_>,
    membership: &GroupMembership,
    new: Option<Time>,
) -> Result<(), Fault> {
    let GroupMembership { group, member, .. } = membership;
    let task = DueTask::EndMembership(*membership);
    if let Some(time) = end(batch, group, member)? {
        batch.remove(&TABLE, &key(&Deadline { time, task }))?;
        batch.remove(&ENDS, &end_key(group, member))?;
    }
    if let Some(time) = new {
        batch.insert(&TABLE, &key(&Deadline { time, task }), &[])?;
        batch.insert(&ENDS, &end_key(group, member), &time.0.to_be_bytes())?;
    }
    Ok(())
}

pub(crate) fn first(rows: &impl StateTableReader, limit: usize) -> Result<Vec<Deadline>, Fault> {
    first_rows(rows, &TABLE, None, limit, |key, _| decode(key))
}

impl ReadView {
    /// The expiry times of a group's memberships, each with its member, which may be deleted.
    pub fn membership_ends(&self, group: &ObjectId) -> Result<Vec<(Time, ObjectId)>, Fault> {
        rows_with_prefix(self.rows(), &ENDS, group.as_bytes(), |key, value| {
            Ok((
                Time(number(value)?),
                object_id(&key[group.as_bytes().len()..])?,
            ))
        })
    }
}

fn end_key(group: &ObjectId, member: &ObjectId) -> Vec<u8> {
    [*group.as_bytes(), *member.as_bytes()].concat()
}

pub(crate) fn key(deadline: &Deadline) -> Vec<u8> {
    let (kind, subject) = match &deadline.task {
        DueTask::EndMembership(membership) => (1, member::row_key(membership)),
        DueTask::PassValidity(account) => (2, account.as_bytes().to_vec()),
        DueTask::ScheduleAccounts(after) => (3, after.as_bytes().to_vec()),
        DueTask::ForgetCopies(since) => (4, since.0.to_be_bytes().to_vec()),
        DueTask::EndSession(id) => (5, id.as_bytes().to_vec()),
        DueTask::ScheduleSessions(after) => (6, after.as_bytes().to_vec()),
        DueTask::ExpireRequest(request) => (7, delegation::by_account(request)),
        DueTask::RemindOwners(group) => (8, group.as_bytes().to_vec()),
        DueTask::ApplyRule(pass) => (
            9,
            [
                end_key(&pass.group, &pass.after),
                vec![match pass.kind {
                    RulePassKind::Ordinary => 0,
                    RulePassKind::Promoting => 1,
                    RulePassKind::Withdrawing => 2,
                }],
            ]
            .concat(),
        ),
    };
    [&deadline.time.0.to_be_bytes()[..], &[kind], &subject].concat()
}

fn decode(key: &[u8]) -> Result<Deadline, Fault> {
    let (time, task) = key.split_at_checked(8).unwrap_or_default();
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
    Ok(Deadline {
        time: Time(number(time)?),
        task,
    })
}

fn number(bytes: &[u8]) -> Result<u64, Fault> {
    Ok(u64::from_be_bytes(
        bytes.try_into().or_fault("reading a deadline")?,
    ))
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
    if !matches || !value.is_empty() {
        return invalid_row("a deadline does not match its membership's expiry time");
    }
    Ok(())
}

/// Checks that every expiry time has a deadline. `check_row` has checked the other direction.
fn check_whole(view: &StateReadView) -> Result<(), Fault> {
    let (mut deadlines, ends) = (0, view.count(&ENDS)?);
    view.scan(&TABLE, None, |key, _| {
        deadlines += u64::from(decode(key)?.task.group().is_some());
        Ok(true)
    })?;
    if deadlines != ends {
        return inconsistent(format!(
            "{ends} memberships have an expiry time, but {deadlines} have a deadline"
        ));
    }
    Ok(())
}

stored_struct! { TimedMembers as TimedMembers { group, expected_version, members, duration_ms, reason } }
stored_struct! { Joining as Joining { group, duration_ms, reason } }
stored_struct! { EndChange as EndChange { member, before as before_ms, after as after_ms } }
