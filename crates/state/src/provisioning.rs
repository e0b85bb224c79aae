//! Tables of the provisioning targets (SCIM targets and webhooks), and of their copies. A *copy*
//! records what is known about an item that was sent to a SCIM target. An *item* is a user, a group
//! or a membership.
//!
//! The key of a copy names its target by `ProvisioningTarget::added_revision`, the revision at
//! which the target was added. The stored format calls a target a `Receiver`.

pub(crate) mod checklist;
pub(crate) mod touched;

use std::{collections::BTreeMap, ops::Range};

use prost::Message as _;
use quorid_directory::{
    ObjectId, Revision, Time,
    events::EventKind,
    provisioning::{
        Control, ControlRequest, CopyChange, CopyState, Destination, Features, Item, Pause,
        Progress, Protocol, ProvisioningTarget, Recheck, RemoteCopy, Report, SentNames,
        Subscription, TargetId,
    },
};
use quorid_storage::{
    Fault, IntoStorageFault as _, StateReadView, StateTable, StateTableReader, TableWriteBatch,
};

use super::{
    ReadView,
    codec::{
        ProtobufFieldCodec, encode_as, load, stored, stored_enum, stored_oneof, stored_struct,
    },
    field::{ensure_valid, inconsistent, missing, object_id},
    model::object,
    proto,
    scan::{first_rows, first_with_prefix, rows_with_prefix},
    table,
    typed_table::{Table, row_bytes},
};

/// Targets. Key: id of the app (16 bytes) and name of the protocol. Value: `Receiver`.
pub(super) const TABLE: Table<TargetId, ProvisioningTarget> =
    Table::new(37, "receivers", decode_target, check_target);

/// Copies at SCIM targets. Key: the target's `added_revision` (8 bytes, big-endian) and the item.
/// An item is the id of the object, and the id of the group or zeros (16 bytes each). Value:
/// `RemoteCopy`.
pub(super) const COPIES: StateTable = table(38, "remote_copies", |_, key, value| {
    decode_item(key, COPY_ITEM_START)?;
    decode_copy(value).map(drop)
});

/// Copies that are due to be sent again. Key: `added_revision` and `retry_at` (8 bytes each,
/// big-endian) and the item. Value: empty.
pub(super) const DUE: StateTable = StateTable {
    check_whole,
    ..table(39, "remote_copies_due", check_due)
};

/// Offset of the item in a key of [`COPIES`], after `added_revision`.
const COPY_ITEM_START: usize = 8;
/// Offset of the item in a key of [`DUE`], after `added_revision` and `retry_at`.
const DUE_ITEM_START: usize = 16;
/// Position of `retry_at` in a key of [`DUE`].
const DUE_TIME: Range<usize> = 8..16;

impl ReadView {
    /// All targets, in the order of their ids.
    pub fn provisioning_targets(&self) -> Result<Vec<ProvisioningTarget>, Fault> {
        TABLE.all(self.rows())
    }

    /// Up to `limit` items that are due to be sent to a target again, the earliest first, each with
    /// its due time.
    pub fn due_copies(
        &self,
        added_revision: Revision,
        limit: usize,
    ) -> Result<Vec<(Time, Item)>, Fault> {
        let prefix = added_revision.0.to_be_bytes();
        first_with_prefix(self.rows(), &DUE, &prefix, None, limit, |key, _| {
            let item = decode_item(key, DUE_ITEM_START)?;
            let due = key[DUE_TIME].try_into().or_fault("reading a stored time")?;
            Ok((Time(u64::from_be_bytes(due)), item))
        })
    }

    /// One page of the objects to compare with a target: those that have copies there, and with
    /// `with_all_objects`, all existing objects too. Returns their ids after `after`, in ascending
    /// order, or an empty list at the end. `limit` applies to each of the two tables.
    pub fn compared_objects(
        &self,
        added_revision: Revision,
        with_all_objects: bool,
        after: Option<ObjectId>,
        limit: usize,
    ) -> Result<Vec<ObjectId>, Fault> {
        // The highest possible item of the object `after`, so that its memberships are skipped too.
        let last = after.map(|object| Item {
            object,
            group: Some(ObjectId::from_bytes([0xff; 16])),
        });
        let copied = items(self.rows(), added_revision, last, limit)?;
        let mut ids: Vec<_> = copied.iter().map(|item| item.object).collect();
        if with_all_objects {
            let after = after.as_ref().map(|id| id.as_bytes().as_slice());
            let existing = first_rows(self.rows(), &object::TABLE.raw, after, limit, |key, _| {
                object_id(key)
            })?;
            // A list with `limit` entries may continue after its last one. The page ends at the
            // lowest such id, or else the next page would skip the ids that were not read.
            let ends = [ids.get(limit - 1), existing.get(limit - 1)];
            let end = ends.into_iter().flatten().min().copied();
            ids.extend(existing);
            ids.retain(|id| end.is_none_or(|end| *id <= end));
            ids.sort_unstable();
        }
        // An object occurs once for each of its items, and once more if it came from both lists.
        ids.dedup();
        Ok(ids)
    }
}

fn target_key(id: &TargetId) -> Vec<u8> {
    [id.app.as_bytes(), id.protocol.as_str().as_bytes()].concat()
}

pub(super) fn copies_of(
    rows: &impl StateTableReader,
    added_revision: Revision,
    object: &ObjectId,
) -> Result<BTreeMap<Item, RemoteCopy>, Fault> {
    let prefix = [&added_revision.0.to_be_bytes()[..], object.as_bytes()].concat();
    let copies = rows_with_prefix(rows, &COPIES, &prefix, |key, value| {
        Ok((decode_item(key, COPY_ITEM_START)?, decode_copy(value)?))
    })?;
    Ok(copies.into_iter().collect())
}

/// Up to `limit` items that have a copy at a target, after the item `after`.
pub(super) fn items(
    rows: &impl StateTableReader,
    added_revision: Revision,
    after: Option<Item>,
    limit: usize,
) -> Result<Vec<Item>, Fault> {
    let prefix = added_revision.0.to_be_bytes();
    let after = after.map(|item| copy_key(added_revision, &item));
    let item = |key: &[u8], _: &[u8]| decode_item(key, COPY_ITEM_START);
    first_with_prefix(rows, &COPIES, &prefix, after.as_deref(), limit, item)
}

/// Stores the copy of an item, or removes it with `None`, and updates its row in `DUE`.
pub(super) fn set_copy(
    batch: &mut TableWriteBatch<'_>,
    added_revision: Revision,
    item: &Item,
    copy: Option<&RemoteCopy>,
) -> Result<(), Fault> {
    let key = copy_key(added_revision, item);
    let old = batch.get(&COPIES, &key, decode_copy)?;
    if let Some(due) = old.and_then(|copy| copy.retry_at) {
        batch.remove(&DUE, &due_key(added_revision, due, item))?;
    }
    let Some(copy) = copy else {
        return batch.remove(&COPIES, &key);
    };
    if let Some(due) = copy.retry_at {
        batch.insert(&DUE, &due_key(added_revision, due, item), &[])?;
    }
    batch.insert(&COPIES, &key, &encode_as::<proto::RemoteCopy>(copy))
}

/// The key of an item in [`COPIES`].
fn copy_key(added_revision: Revision, item: &Item) -> Vec<u8> {
    let target = added_revision.0.to_be_bytes();
    let group = item.group.map_or([0; 16], |group| *group.as_bytes());
    [target.as_slice(), item.object.as_bytes(), &group].concat()
}

/// The key of an item in [`DUE`]: that of its copy, with the time inserted before the item.
fn due_key(added_revision: Revision, due: Time, item: &Item) -> Vec<u8> {
    let mut key = copy_key(added_revision, item);
    key.splice(COPY_ITEM_START..COPY_ITEM_START, due.0.to_be_bytes());
    key
}

/// Decodes the item with which a key ends. `start` is [`COPY_ITEM_START`] or [`DUE_ITEM_START`].
fn decode_item(key: &[u8], start: usize) -> Result<Item, Fault> {
    // A key that is too short gives two empty slices, which `object_id` rejects.
    let (object, group) = key
        .get(start..)
        .and_then(|rest| rest.split_at_checked(16))
        .unwrap_or_default();
    Ok(Item {
        object: object_id(object)?,
        group: (group != [0; 16]).then_some(object_id(group)?),
    })
}

fn check_target(batch: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    let id = decode_target(value)?.id;
    let is_valid = key == target_key(&id) && object::TABLE.contains(batch, &id.app)?;
    let why = "a SCIM target or webhook belongs to no app, or is stored under another id";
    ensure_valid(is_valid, why)
}

fn check_due(batch: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    decode_item(key, DUE_ITEM_START)?;
    // Without its time, a key of `DUE` is the key of its copy.
    let key_of_copy = [&key[..DUE_TIME.start], &key[DUE_TIME.end..]].concat();
    let copy = batch.get(&COPIES, &key_of_copy, decode_copy)?;
    let due = copy.and_then(|copy| copy.retry_at);
    let is_valid = due.is_some_and(|due| due.0.to_be_bytes() == key[DUE_TIME]) && value.is_empty();
    let why = "a provisioned object is indexed under the wrong retry time";
    ensure_valid(is_valid, why)
}

/// Checks that every copy with a `retry_at` has a row in `DUE`. `check_due` has checked the other
/// direction.
fn check_whole(view: &StateReadView) -> Result<(), Fault> {
    let indexed = view.count(&DUE)?;
    let mut due = 0;
    view.scan(&COPIES, None, |_, value| {
        due += u64::from(decode_copy(value)?.retry_at.is_some());
        Ok(true)
    })?;
    if due != indexed {
        return inconsistent(format!(
            "{due} provisioned objects are due to be sent again, but {indexed} are indexed"
        ));
    }
    Ok(())
}

fn decode_target(bytes: &[u8]) -> Result<ProvisioningTarget, Fault> {
    load(proto::Receiver::decode(bytes).or_fault("reading a stored receiver")?)
}

fn decode_copy(bytes: &[u8]) -> Result<RemoteCopy, Fault> {
    load(proto::RemoteCopy::decode(bytes).or_fault("reading a stored copy")?)
}

row_bytes! {
    TargetId: |id| target_key(id);
    ProvisioningTarget: |target| encode_as::<proto::Receiver>(target);
}

stored_enum! {
    Protocol as proto::Protocol, "protocol": Scim Webhook;
    Pause as proto::Pause, "reason for a pause": Operator Restored Gone;
}

// `a as b` stores the type or field `a` under the name `b` in `state.proto`.
stored_struct! { TargetId as ReceiverId, required as "receiver.id" { app, protocol } }
stored_struct! {
    ProvisioningTarget as Receiver {
        id, added_revision as since, admin_revision as version, revision, pause, secrets,
        secret_time as secret_set_ms, progress, active_users as accounts, failed_copies as failed,
        namesakes, header, recheck_revision as asked,
    }
}
stored_struct! {
    Progress as DeliveryProgress, required as "receiver.progress" {
        cursor, lost_after, lost_until, is_comparing, last_listing as read_ms,
        pending_deactivations as held, approved_deactivations as allowed,
        failing_since as failing_since_ms, error, error_time as error_ms, missing_features as lacks,
        is_synchronized, pending_creations as held_creations,
        approved_creations as allowed_creations, restore_revision as restored, shows_by_id,
        shows_in_lists, subscriptions,
    }
}
stored_struct! { Item as DeliveredItem, required as "copy.item" { object, group } }
stored_struct! {
    RemoteCopy as RemoteCopy {
        is_group, id, group, state, retry_at as due_ms, failures, error, check_revision as checked,
        namesake, has_conflict, claimed_name as claim, unmanaged_bits as unowned,
        other_ids as others, conflicts, sent_digests as sent,
    }
}
stored_struct! { SentNames as SentNames { user_name, mail } }
stored_struct! { Recheck as Question { account, apps } }
stored_struct! { CopyChange as CopyChange { item, copy } }
stored_struct! {
    Report as DeliveryReport {
        target as receiver, base_revision as after, progress, is_gone, copies,
    }
}
stored_struct! { ControlRequest as ControlReceiver { app, protocol, control, destination } }
stored_struct! { Destination as Destination { url, token_url } }

stored! {
    Features as u32: |features| features.0, |field| Ok(Self(field));
    Subscription as proto::WebhookSubscription:
        |subscription| proto::WebhookSubscription {
            kind: subscription.kind.as_str().to_owned(),
            cursor: subscription.cursor.store(),
        },
        |field| Ok(Self {
            kind: EventKind::parse(&field.kind).ok_or_else(|| missing("subscription.kind"))?,
            cursor: load(field.cursor)?,
        });
    Box<Report> as proto::DeliveryReport: |report| Report::store(report), |field| Ok(Self::new(load(field)?));
}

stored_oneof! {
    CopyState as remote_copy::State, required as "copy.state" {
        Unknown => Unknown(proto::Nothing {}),
        Active(digest) => Active(digest),
        Inactive => Inactive(proto::Nothing {}),
    }
}

stored_oneof! {
    Control as control_receiver::Control, required as "control_receiver.control" {
        Pause => Pause(proto::Nothing {}),
        Resume => Resume(proto::Nothing {}),
        Compare => Compare(proto::Nothing {}),
        Approve(count) => Approve(count),
        Rewind(to) => Rewind(to),
        SetSecret(secret) => SetSecret(secret),
        SetHeader(header) => SetHeader(header),
    }
}
