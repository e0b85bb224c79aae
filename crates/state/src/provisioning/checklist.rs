//! Table with the checklist of each person: the apps in which she may have an account.

use prost::Message as _;
use quorid_directory::{
    ObjectId,
    provisioning::{Checklist, Departure, Line, Tick},
};
use quorid_storage::{Fault, IntoStorageFault as _, StateTable, StateTableReader, TableWriteBatch};

use crate::{
    codec::{ProtobufFieldCodec, encode_as, load, stored_struct},
    field::object_id,
    proto, table,
};

/// Checklists. Key: id of the person, who may be deleted (16 bytes). Value: `Checklist`.
pub(crate) const TABLE: StateTable = table(41, "checklists", |_, key, value| {
    object_id(key)?;
    decode(value).map(drop)
});

pub(crate) fn find(
    rows: &impl StateTableReader,
    account: &ObjectId,
) -> Result<Option<Checklist>, Fault> {
    rows.get(&TABLE, account.as_bytes(), decode)
}

pub(crate) fn set(
    batch: &mut TableWriteBatch<'_>,
    account: &ObjectId,
    checklist: Option<&Checklist>,
) -> Result<(), Fault> {
    match checklist {
        Some(checklist) => batch.insert(
            &TABLE,
            account.as_bytes(),
            &encode_as::<proto::Checklist>(checklist),
        ),
        None => batch.remove(&TABLE, account.as_bytes()),
    }
}

fn decode(bytes: &[u8]) -> Result<Checklist, Fault> {
    load(proto::Checklist::decode(bytes).or_fault("reading a stored checklist")?)
}

stored_struct! { Checklist as Checklist { departure, lines } }
stored_struct! { Departure as Departure { revision, time as time_ms } }
stored_struct! { Line as ChecklistLine { app, has_login, last_opened as last_opened_ms, tick } }
stored_struct! { Tick as Tick { account, app, is_done } }
