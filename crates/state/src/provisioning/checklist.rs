//! Table with the offboarding checklist of each user: the apps in which the user may have an
//! account.

use prost::Message as _;
use quorid_directory::{
    ObjectId, Time,
    provisioning::{Checklist, Departure, DoneMark, Line},
};
use quorid_storage::{Fault, IntoStorageFault as _};

use crate::{
    ReadView,
    codec::{ProtobufFieldCodec, encode_as, load, stored_struct},
    field::object_id,
    proto,
    scan::first_rows,
    typed_table::{Table, row_bytes},
};

/// Checklists. Key: id of the user, who may be deleted (16 bytes). Value: `Checklist`.
pub(crate) const TABLE: Table<ObjectId, Checklist> =
    Table::new(41, "checklists", decode, |_, key, value| {
        object_id(key)?;
        decode(value).map(drop)
    });

/// Time of departure and id of each user who has left.
type Departures = Vec<(Time, ObjectId)>;

impl ReadView {
    /// Reads up to `limit` checklists after the user `after`. Returns the users among them who have
    /// left, and the last user if more may follow.
    pub fn departures(
        &self,
        after: Option<ObjectId>,
        limit: usize,
    ) -> Result<(Departures, Option<ObjectId>), Fault> {
        let after = after.as_ref().map(|id| id.as_bytes().as_slice());
        let rows = first_rows(self.rows(), &TABLE.raw, after, limit, |key, value| {
            Ok((decode(value)?.departure, object_id(key)?))
        })?;
        let next = rows.get(limit - 1).map(|(_, id)| *id);
        let departures = rows
            .into_iter()
            .filter_map(|(departure, id)| Some((departure?.time, id)));
        Ok((departures.collect(), next))
    }
}

fn decode(bytes: &[u8]) -> Result<Checklist, Fault> {
    load(proto::Checklist::decode(bytes).or_fault("reading a stored checklist")?)
}

row_bytes! { Checklist: |checklist| encode_as::<proto::Checklist>(checklist); }
stored_struct! { Checklist as Checklist { departure, lines } }
stored_struct! { Departure as Departure { revision, time as time_ms } }
stored_struct! {
    Line as ChecklistLine {
        app, has_login, checks_name, last_opened as last_opened_ms, done_mark as tick,
    }
}
stored_struct! { DoneMark as Tick { account, app, is_done } }
