//! Table of what admins have been notified of.

use prost::Message as _;
use quorid_directory::notifications::{NewAdmin, News, Notice, Problem, State, Update};
use quorid_storage::{Fault, IntoStorageFault as _, StateTable, StateTableReader, TableWriteBatch};

use crate::{
    codec::{ProtobufFieldCodec, encode_as, load, stored, stored_oneof, stored_struct},
    proto, table,
};

/// The state of notifications, in at most one row. Key: `notifications`. Value: `Notifications`.
pub(crate) const TABLE: StateTable = table(54, "notifications", |_, key, value| {
    if key != KEY {
        return Err(Fault::new(READING, "the table has an unknown row"));
    }
    decode(value).map(drop)
});

const KEY: &[u8] = b"notifications";
const READING: &str = "reading the state of notifications";

pub(crate) fn get(rows: &impl StateTableReader) -> Result<State, Fault> {
    Ok(rows.get(&TABLE, KEY, decode)?.unwrap_or_default())
}

pub(crate) fn put(batch: &mut TableWriteBatch<'_>, state: &State) -> Result<(), Fault> {
    batch.insert(&TABLE, KEY, &encode_as::<proto::Notifications>(state))
}

fn decode(value: &[u8]) -> Result<State, Fault> {
    load(proto::Notifications::decode(value).or_fault(READING)?)
}

stored_struct! {
    State as Notifications, required as "state of notifications" {
        version, problems, admins, admins_revision, digest_day as digest_day_ms, unsent,
        witnesses, witnesses_revision,
    }
}
stored_struct! { Problem as CheckProblem { check, subject, summary, fix } }
stored_struct! { NewAdmin as NewAdmin { account as account_id, by_account as by_account_id, by_admin } }
stored_struct! { Notice as AdminNotice { time as time_ms, news } }
stored_struct! { Update as NotificationUpdate { state, news, is_emailed } }
stored_oneof! {
    News as admin_news::Kind in AdminNews.kind, required as "news for admins" {
        Failed(problem) => Failed(problem),
        Recovered(problem) => Recovered(problem),
        AdminAdded(admin) => AdminAdded(admin),
    }
}

stored! {
    Box<Update> as proto::NotificationUpdate:
        |update| Update::store(update), |field| Ok(Self::new(load(field)?));
}
