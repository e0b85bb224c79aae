//! The bodies of webhooks. docs/reference/webhooks.md describes them.

use std::collections::BTreeMap;

use quorid_directory::{
    AttributeValue, ChangeRecord, DirectoryWideChange, HistoryRecord, ObjectChangeKind, ObjectKind,
    PasswordEffect, Revision, Time,
    events::{EventId, Interface, LoginFailure, LoginWay},
    provisioning::is_urgent,
};
use quorid_service::{VisibleChange, VisibleEvent};
use serde_json::{Map, Value, json};

/// Maximum size of a body. Express takes 100 KiB by default, and a refused message blocks all later
/// ones.
const BODY_BYTES_MAX: usize = 96 * 1024;
/// The fields of `data` that grow with a change. All are arrays, except the object `attributes`.
const LISTS: [&str; 6] = [
    "attributes",
    "members",
    "ends",
    "groups",
    "groups_joined",
    "tokens",
];

/// A webhook before it is signed.
pub(super) struct Message {
    /// The part of the header `webhook-id` that is unique within the cluster.
    pub(super) id: String,
    pub(super) kind: Kind,
    pub(super) body: String,
}

/// The subject of a message, with the position that the endpoint reaches by accepting it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Change(Revision),
    /// A change that may have taken access away.
    Urgent(Revision),
    /// The history no longer has some changes.
    Gap(Revision),
    Event(EventId),
    /// The event log no longer has some events.
    EventGap(EventId),
    Test,
}

impl Message {
    /// The message for a change. `previous` is the revision of the message before it.
    pub(super) fn change(previous: Revision, change: &VisibleChange) -> Self {
        let (event_type, mut data) = match &change.record {
            HistoryRecord::Object(record) => object_event(record, change),
            HistoryRecord::Directory(record) => (
                "directory.changed".to_owned(),
                directory_event(&record.change),
            ),
        };
        let stamp = change.record.stamp();
        data["actor"] = stamp.author().into();
        data["actor_login_name"] = change.actor.as_str().into();
        let kind = if change.record.object().is_some_and(is_urgent) {
            Kind::Urgent(change.revision)
        } else {
            Kind::Change(change.revision)
        };
        Self {
            id: change.revision.to_string(),
            kind,
            body: chained_body(&event_type, stamp.time, previous, change.revision, data),
        }
    }

    /// Tells the endpoint that the changes after `previous` up to `revision` are lost.
    pub(super) fn gap(previous: Revision, revision: Revision, now: Time) -> Self {
        Self {
            id: format!("gap_{previous}_{revision}"),
            kind: Kind::Gap(revision),
            body: chained_body("gap", now, previous, revision, json!({})),
        }
    }

    /// The message for an event of the log. It is not part of the chain of revisions: an endpoint
    /// would discard all but the first event of a revision as duplicates.
    pub(super) fn event(visible: &VisibleEvent) -> Self {
        let body = json!({
            "type": format!("event.{}", visible.event.kind.as_str()),
            "timestamp": visible.event.time.to_string(),
            "data": event_data(visible),
        });
        Self {
            id: visible.id.to_string(),
            kind: Kind::Event(visible.id),
            body: body.to_string(),
        }
    }

    /// Tells the endpoint that events up to the id of `gap` are lost.
    pub(super) fn event_gap(gap: &VisibleEvent) -> Self {
        Self {
            // The event with the same id may have arrived before a failover or a rewind.
            id: format!("gap_{}", gap.id),
            kind: Kind::EventGap(gap.id),
            ..Self::event(gap)
        }
    }

    /// A test message, which is not part of the chain of revisions.
    pub(super) fn test(number: u64, now: Time) -> Self {
        Self {
            id: format!("test_{number}"),
            kind: Kind::Test,
            body: json!({"type": "test", "timestamp": now.to_string(), "data": {}}).to_string(),
        }
    }
}

/// A body that names the `previous` revision, so that the endpoint can detect a missing message.
/// Omits the largest lists of `data` until the body fits [`BODY_BYTES_MAX`].
fn chained_body(
    event_type: &str,
    time: Time,
    previous: Revision,
    revision: Revision,
    data: Value,
) -> String {
    let mut message = json!({
        "type": event_type,
        "timestamp": time.to_string(),
        "revision": revision.0,
        "previous": previous.0,
    });
    message["data"] = data;
    let mut body = message.to_string();
    while body.len() > BODY_BYTES_MAX && omit_largest_list(&mut message["data"]) {
        body = message.to_string();
    }
    body
}

/// Empties the largest list, and notes its length in `omitted`. Returns false if all are empty.
fn omit_largest_list(data: &mut Value) -> bool {
    let length = |list: &Value| {
        list.as_array()
            .map(Vec::len)
            .or(list.as_object().map(Map::len))
            .unwrap_or(0)
    };
    let filled = LISTS.into_iter().filter(|key| length(&data[key]) > 0);
    let Some(key) = filled.max_by_key(|key| data[key].to_string().len()) else {
        return false;
    };
    let list = data[key].take();
    // The key stays with its type, so that no endpoint fails on it.
    data[key] = if list.is_array() {
        json!([])
    } else {
        json!({})
    };
    data["omitted"][key] = length(&list).into();
    true
}

/// The event's `type` and `data`.
fn object_event(record: &ChangeRecord, change: &VisibleChange) -> (String, Value) {
    let action = match record.change_kind {
        ObjectChangeKind::Created => "created",
        ObjectChangeKind::Changed => "changed",
        ObjectChangeKind::Deleted => "deleted",
        ObjectChangeKind::Restored => "restored",
        ObjectChangeKind::Purged => "purged",
    };
    let texts =
        |values: &[AttributeValue]| values.iter().map(ToString::to_string).collect::<Vec<_>>();
    let attributes = record.attributes.iter().map(|(number, diff)| {
        (
            change.schema.name(*number).name,
            json!({"before": texts(&diff.before), "after": texts(&diff.after)}),
        )
    });
    // `change.members` and `change.ends` have the names for the entries of `record`, in order.
    let members = record.members.iter().zip(&change.members).map(
        |(member, name)| json!({"id": member.member.to_string(), "kind": kind_name(member.kind), "name": name, "added": member.added}),
    );
    let time = |end: Option<Time>| end.map(|time| time.to_string());
    // Changes of the times at which memberships expire.
    let ends = record.ends.iter().zip(&change.ends).map(
        |(end, name)| json!({"id": end.member.to_string(), "name": name, "before": time(end.before), "after": time(end.after)}),
    );
    let tokens = record.tokens.iter().map(
        |token| json!({"id": token.id.to_string(), "label": token.label.as_str(), "purpose": token.purpose.as_str(), "created": token.created}),
    );
    let joined = record.own_memberships().filter(|(_, joined)| *joined);
    let data = json!({
        "id": record.id.to_string(),
        "name": record.name,
        "attributes": attributes.collect::<BTreeMap<_, _>>(),
        "password": match record.password {
            PasswordEffect::Kept => "kept",
            PasswordEffect::Set { .. } => "set",
            PasswordEffect::Removed { .. } => "removed",
        },
        "members": members.collect::<Vec<_>>(),
        "ends": ends.collect::<Vec<_>>(),
        "groups": record.groups.iter().map(|membership| membership.group.to_string()).collect::<Vec<_>>(),
        "groups_joined": joined.map(|(group, _)| group.to_string()).collect::<Vec<_>>(),
        "tokens": tokens.collect::<Vec<_>>(),
        "reason": record.reason,
        "reverts": record.reverts.map(|revision| revision.0),
    });
    (format!("{}.{action}", kind_name(record.kind)), data)
}

/// An event of the log, with the fields that it has in the API.
fn event_data(visible: &VisibleEvent) -> Value {
    let event = &visible.event;
    json!({
        "id": visible.id.to_string(),
        "time": event.time.to_string(),
        "type": event.kind.as_str(),
        "outcome": event.outcome().as_str(),
        "count": event.count,
        "user_id": text(event.account),
        "username": text(Some(&visible.username)),
        "app_id": text(event.app),
        "app": text(Some(&visible.app)),
        "target_id": text(event.target),
        "target": text(Some(&visible.target)),
        "method": event.method.map(LoginWay::as_str),
        "interface": event.interface.map(Interface::as_str),
        "reason": event.failure.map(LoginFailure::as_str),
        "reason_text": event.failure.map(LoginFailure::label),
        "ip_address": text(event.address),
        "session": text(event.session),
        "action": text(Some(&event.action)),
        "admin": text(Some(&event.admin)),
        "detail": text(Some(&event.detail)),
    })
}

/// The text of a value. As in the API, an absent or empty one is `null`.
fn text(value: Option<impl ToString>) -> Option<String> {
    value
        .map(|value| value.to_string())
        .filter(|text| !text.is_empty())
}

fn directory_event(change: &DirectoryWideChange) -> Value {
    let name = match change {
        DirectoryWideChange::Settings(_) => "settings",
        DirectoryWideChange::AttributeDefined(_) => "schema",
        DirectoryWideChange::LevelRaised { .. } => "level",
        DirectoryWideChange::NameFreed { .. } => "reserved_names",
        DirectoryWideChange::Revoked(_) => "certificates",
        DirectoryWideChange::SsoConfigured { .. } => "sso",
        DirectoryWideChange::Restored(_) => "restore",
    };
    json!({"name": name})
}

fn kind_name(kind: ObjectKind) -> &'static str {
    match kind {
        ObjectKind::User => "person",
        ObjectKind::Service => "service",
        ObjectKind::Group => "group",
    }
}

#[cfg(test)]
mod tests {
    use quorid_directory::{
        ChangeAuthor, ChangeMetadata, ClientAddress, DirectoryRecord, FeatureLevel, Schema,
    };

    use super::*;

    #[test]
    fn a_gap_and_a_raised_level_keep_their_form() {
        let gap = Message::gap(Revision(2), Revision(9), Time(0));
        assert_eq!(
            serde_json::from_str::<Value>(&gap.body).expect("JSON"),
            json!({"type": "gap", "timestamp": Time(0).to_string(), "previous": 2, "revision": 9, "data": {}})
        );
        let raised = DirectoryWideChange::LevelRaised {
            before: FeatureLevel::BASE,
            after: FeatureLevel::SUPPORTED,
        };
        assert_eq!(directory_event(&raised), json!({"name": "level"}));
    }

    fn body(data: &Value) -> String {
        chained_body(
            "group.changed",
            Time(0),
            Revision(1),
            Revision(2),
            data.clone(),
        )
    }

    fn shortened(data: &Value) -> Value {
        let body = body(data);
        assert!(body.len() <= BODY_BYTES_MAX);
        serde_json::from_str::<Value>(&body).expect("JSON")["data"].take()
    }

    #[test]
    fn a_message_is_whole_up_to_the_largest_size() {
        let data = |bytes| json!({"members": ["x".repeat(bytes)]});
        let room = BODY_BYTES_MAX - body(&data(0)).len();
        let whole = json!({"type": "group.changed", "timestamp": Time(0).to_string(), "revision": 2, "previous": 1, "data": data(room)});
        assert_eq!(body(&data(room)), whole.to_string());
        assert_eq!(
            shortened(&data(room + 1)),
            json!({"members": [], "omitted": {"members": 1}})
        );
    }

    #[test]
    fn the_largest_lists_become_counts_until_a_message_fits() {
        let large = "x".repeat(BODY_BYTES_MAX);
        assert_eq!(
            shortened(
                &json!({"attributes": {"disabled": 1}, "members": [large, 2], "ends": [large], "groups": [1]})
            ),
            json!({"attributes": {"disabled": 1}, "members": [], "ends": [], "groups": [1], "omitted": {"members": 2, "ends": 1}})
        );
        assert_eq!(
            shortened(&json!({"attributes": {"a": large}, "members": [1]})),
            json!({"attributes": {}, "members": [1], "omitted": {"attributes": 1}})
        );
    }

    #[test]
    fn the_stored_address_tells_the_server_from_a_stranger() {
        for (stored, actor) in [
            ("127.0.0.1", "server"),
            ("127.0.0.1:50000", "anyone"),
            // Behind a reverse proxy.
            ("127.0.0.1:0", "anyone"),
            ("-", "anyone"),
        ] {
            let record = DirectoryRecord {
                stamp: ChangeMetadata {
                    time: Time(0),
                    actor: ChangeAuthor::Unauthenticated,
                    client: ClientAddress::parse(stored).expect("valid"),
                },
                change: DirectoryWideChange::Settings(Vec::new()),
            };
            let change = VisibleChange {
                revision: Revision(2),
                record: HistoryRecord::Directory(record),
                address: false,
                members: Vec::new(),
                ends: Vec::new(),
                groups: Vec::new(),
                actor: String::new(),
                schema: Schema::builtin().clone(),
            };
            let message = Message::change(Revision(1), &change);
            let body: Value = serde_json::from_str(&message.body).expect("JSON");
            assert_eq!(body["data"]["actor"], actor, "{stored}");
        }
    }
}
