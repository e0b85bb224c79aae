//! Independent model of the retention rules: deleted accounts and groups can be restored for some
//! time, and released usernames stay reserved for their last owner. Until then, no other account or
//! group may get their unique values.

use std::collections::BTreeMap;

use quorid_directory::{
    Command, DirectoryObject, DirectorySetting, LOGIN_NAME, ObjectChangeKind, ObjectId, Operation,
    Retention, Schema, StateChangeEvent, Time, UniqueValueKey,
};

/// Deleted accounts and groups and reserved usernames, with the times at which their retention
/// ends.
#[derive(Default)]
pub(super) struct DeletedObjectRetentionModel {
    settings: BTreeMap<DirectorySetting, u64>,
    clock: Time,
    objects: BTreeMap<ObjectId, DirectoryObject>,
    /// Deleted accounts and groups that can still be restored, each with the time at which that
    /// ends.
    deleted: BTreeMap<ObjectId, (DirectoryObject, Time)>,
    /// Released usernames, each with its last owner and the time at which the reservation ends.
    reserved: BTreeMap<UniqueValueKey, (ObjectId, Time)>,
}

impl DeletedObjectRetentionModel {
    fn setting(&self, setting: DirectorySetting) -> u64 {
        let set = self.settings.get(&setting).copied();
        set.unwrap_or(setting.default_value())
    }

    /// Advances the clock of the retention model to the time of a command, and ends the retentions
    /// that expire by then. Call this before the events of the command are applied. `refused` tells
    /// whether the command was rejected.
    pub(super) fn begin(&mut self, command: &Command, refused: bool) {
        // The directory's clock does not go back if a command's time is a little behind it. If the
        // command is far behind, the clock was wrong, and the command sets it back.
        let behind = self.clock.0.saturating_sub(command.time.0);
        self.clock = if behind > Retention::STANDARD.behind_max_ms {
            command.time
        } else {
            self.clock.max(command.time)
        };
        // A deleted object or reserved username whose retention has expired stays expired, even if
        // a wrong clock ended the retention.
        let deleted = self.deleted.values_mut().map(|(_, until)| until);
        let reserved = self.reserved.values_mut().map(|(_, until)| until);
        for until in deleted.chain(reserved) {
            if *until <= self.clock {
                *until = Time(0);
            }
        }
        if let (Operation::FreeName { name }, false) = (&command.operation, refused) {
            self.reserved.remove(&UniqueValueKey::username(name));
        }
    }

    /// Returns whether a deleted account or group can still be restored.
    pub(super) fn has(&self, id: &ObjectId) -> bool {
        self.deleted.contains_key(id)
    }

    /// Checks that a unique value which `holder` gets is not reserved for a deleted account or
    /// group, or for the last owner of a username. Returns a description of the violation.
    pub(super) fn breaks_a_rule(
        &self,
        schema: &Schema,
        key: &UniqueValueKey,
        holder: ObjectId,
    ) -> Option<String> {
        let is_kept = |(id, (object, until)): (&ObjectId, &(DirectoryObject, Time))| {
            let mut keys = object.unique_keys(schema);
            let keeps = *id != holder && *until > self.clock && keys.any(|(has, _)| has == *key);
            keeps.then(|| {
                format!("{key:?} was given to {holder}, but is kept for the deleted object {id}")
            })
        };
        let reserved = self.reserved.get(key);
        let reserved = reserved.filter(|(id, until)| *id != holder && *until > self.clock);
        self.deleted.iter().find_map(is_kept).or_else(|| {
            reserved
                .map(|(id, _)| format!("{key:?} was given to {holder}, but is reserved for {id}"))
        })
    }

    pub(super) fn note(&mut self, event: &StateChangeEvent) {
        if let StateChangeEvent::SettingChanged(change) = event {
            let value = change.value().unwrap_or(change.setting().default_value());
            self.settings.insert(change.setting(), value);
        }
        if let StateChangeEvent::ObjectStored(object) = event {
            let before = self.objects.insert(object.id, object.clone());
            let renamed = before.filter(|before| username(before) != username(object));
            if let Some(before) = renamed {
                self.reserve(&before);
            }
            self.deleted.remove(&object.id);
            self.reserved.remove(&username(object));
        }
        if let StateChangeEvent::ObjectRemoved { id } = event
            && let Some(object) = self.objects.remove(id)
        {
            let kept_ms = self.setting(DirectorySetting::Tombstones);
            if kept_ms > 0 {
                let until = Time(self.clock.0.saturating_add(kept_ms));
                self.deleted.insert(*id, (object, until));
            } else {
                self.reserve(&object);
            }
        }
        if let StateChangeEvent::ChangeRecorded { record, .. } = event
            && let Some(record) = record.object()
            && record.change_kind == ObjectChangeKind::Purged
        {
            self.deleted.remove(&record.id);
            self.reserved.retain(|_, (owner, _)| *owner != record.id);
        }
    }

    /// Reserves the username of an account that was renamed or deleted.
    fn reserve(&mut self, before: &DirectoryObject) {
        let ms = self.setting(DirectorySetting::ReservedNames);
        if before.kind.is_account() && ms > 0 {
            let until = Time(self.clock.0.saturating_add(ms));
            self.reserved.insert(username(before), (before.id, until));
        }
    }
}

fn username(object: &DirectoryObject) -> UniqueValueKey {
    UniqueValueKey {
        attribute: LOGIN_NAME,
        key: object.username().as_bytes().to_vec(),
    }
}
