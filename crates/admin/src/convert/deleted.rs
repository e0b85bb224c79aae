//! Conversion of deleted objects and reserved usernames to gRPC messages.

use quorid_api::proto::{self, deleted_object, restore_response};
use quorid_directory::ObjectKind;
use quorid_service::{ReservedUsername, VisibleObject, VisibleTombstone};

use super::{account, group, object_kind, timestamp};

/// Converts a deleted account or group to a gRPC message.
pub(crate) fn deleted_object(deleted: &VisibleTombstone) -> proto::DeletedObject {
    let shown = &deleted.shown;
    let stamp = &deleted.deleted;
    proto::DeletedObject {
        object: Some(match shown.object.kind {
            ObjectKind::User | ObjectKind::Service => {
                deleted_object::Object::Account(account(shown))
            }
            ObjectKind::Group => deleted_object::Object::Group(group(shown)),
        }),
        delete_time: Some(timestamp(stamp.time)),
        delete_actor: stamp.author(),
        delete_actor_login_name: deleted.actor.clone().unwrap_or_default(),
        delete_address: super::address(shown, stamp),
        restorable_until: Some(timestamp(deleted.until)),
        revision: deleted.revision.0,
        summary: Some(summary(shown)),
    }
}

/// Creates the gRPC response with a restored account or group.
pub(crate) fn restored(shown: &VisibleObject) -> proto::RestoreResponse {
    proto::RestoreResponse {
        object: Some(match shown.object.kind {
            ObjectKind::User | ObjectKind::Service => {
                restore_response::Object::Account(account(shown))
            }
            ObjectKind::Group => restore_response::Object::Group(group(shown)),
        }),
        summary: Some(summary(shown)),
    }
}

fn summary(shown: &VisibleObject) -> proto::ObjectSummary {
    proto::ObjectSummary {
        kind: object_kind(shown.object.kind).into(),
        id: shown.object.id.to_string(),
        name: shown.object.name().to_owned(),
    }
}

/// Converts a reserved username to a gRPC message. The index key of a username is its text.
pub(crate) fn reserved_name(name: &ReservedUsername) -> proto::ReservedName {
    let reserved = &name.reserved;
    proto::ReservedName {
        login_name: String::from_utf8_lossy(&reserved.key.key).into_owned(),
        owner: format!("accounts/{}", reserved.owner),
        owner_login_name: name.owner.clone(),
        reserved_until: Some(timestamp(name.until)),
    }
}
