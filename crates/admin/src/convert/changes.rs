//! Conversion of change records to gRPC messages.

use quorid_api::proto::{self, change};
use quorid_directory::{
    AttributeNumber, AttributeValue, AttributeValuesChange, ChangeRecord, DirectoryWideChange,
    HistoryRecord, HolderRevocation, ObjectChangeKind, ObjectId, ObjectKind, PasswordEffect,
};
use quorid_service::VisibleChange;

use super::{object_kind, timestamp};

/// Converts a change record to a gRPC message.
#[must_use]
pub fn change(shown: &VisibleChange) -> proto::Change {
    let stamp = shown.record.stamp();
    let base = proto::Change {
        revision: shown.revision.0,
        time: Some(timestamp(stamp.time)),
        actor: stamp.author(),
        address: if shown.address {
            stamp.client.to_string()
        } else {
            String::new()
        },
        actor_login_name: shown.actor.clone(),
        ..proto::Change::default()
    };
    match &shown.record {
        HistoryRecord::Object(record) => object_change(base, shown, record),
        HistoryRecord::Directory(record) => directory_change(base, &record.change),
    }
}

/// Converts a change of the whole directory, such as a new setting, to a gRPC message. The message
/// has no object id.
fn directory_change(base: proto::Change, change: &DirectoryWideChange) -> proto::Change {
    let diff = |attribute: &str, before: &[String], after: &[String]| proto::AttributeChange {
        attribute: attribute.to_owned(),
        before: before.to_vec(),
        after: after.to_vec(),
        shadowed: false,
    };
    let changed = change::Done::Changed;
    let (name, display_name, done, attributes) = match change {
        DirectoryWideChange::Settings(records) => {
            let records = records.iter().map(|record| {
                let (before, after) = (record.before.to_string(), record.after.to_string());
                diff(record.setting.as_str(), &[before], &[after])
            });
            let name = "settings".to_owned();
            (name.clone(), name, changed, records.collect())
        }
        DirectoryWideChange::AttributeDefined(attribute) => {
            let number = attribute.number.0.to_string();
            let attributes = vec![diff("number", &[], &[number])];
            let name = attribute.name.to_string();
            (
                format!("schema/{name}"),
                name,
                change::Done::Created,
                attributes,
            )
        }
        DirectoryWideChange::LevelRaised { before, after } => {
            let level = diff("level", &[before.to_string()], &[after.to_string()]);
            let display_name = "feature level".to_owned();
            ("level".to_owned(), display_name, changed, vec![level])
        }
        DirectoryWideChange::NameFreed { owner } => {
            let owner = diff("owner", &[format!("accounts/{owner}")], &[]);
            let (name, display_name) = ("reserved_names".to_owned(), "reserved name".to_owned());
            (name, display_name, change::Done::Deleted, vec![owner])
        }
        DirectoryWideChange::Revoked(HolderRevocation {
            holder,
            issued_until,
        }) => {
            let until = diff("issued_until", &[], &[issued_until.to_string()]);
            let display_name = format!("certificates of {holder}");
            (
                "certificates".to_owned(),
                display_name,
                change::Done::Deleted,
                vec![until],
            )
        }
        DirectoryWideChange::SsoConfigured {
            issuer,
            keys,
            settings,
        } => {
            let mut attributes = vec![
                diff("issuer", &[], std::slice::from_ref(issuer)),
                diff("signing_keys", &[], &[keys.to_string()]),
            ];
            if !settings.is_empty() {
                attributes.push(diff("settings", &[], settings));
            }
            let display_name = "single sign-on".to_owned();
            ("sso".to_owned(), display_name, changed, attributes)
        }
        DirectoryWideChange::Restored(restore) => {
            let mut attributes = vec![diff("lost_since", &[], &[restore.lost_since.to_string()])];
            attributes.extend(
                restore
                    .is_drill
                    .then(|| diff("drill", &[], &["true".to_owned()])),
            );
            (
                "restore".to_owned(),
                "directory".to_owned(),
                changed,
                attributes,
            )
        }
    };
    proto::Change {
        name,
        display_name,
        kind: proto::ObjectKind::Directory.into(),
        done: done.into(),
        attributes,
        password: change::Password::Kept.into(),
        ..base
    }
}

fn object_change(
    base: proto::Change,
    shown: &VisibleChange,
    record: &ChangeRecord,
) -> proto::Change {
    let members = record.members.iter().zip(&shown.members);
    let attributes = record.attributes.iter();
    let tokens = record.tokens.iter().map(|token| proto::TokenChange {
        id: token.id.to_string(),
        label: token.label.as_str().to_owned(),
        created: token.created,
        purpose: token.purpose.as_str().to_owned(),
    });
    // Changes of membership expiry times. `shown.ends` has the members' names in the same order.
    let ends = record
        .ends
        .iter()
        .zip(&shown.ends)
        .map(|(end, name)| proto::EndChange {
            id: end.member.to_string(),
            display_name: name.clone(),
            before: end.before.map(timestamp),
            after: end.after.map(timestamp),
        });
    // Groups that the object itself joined or left, because of their rules or because it was
    // restored or deleted.
    let groups = |has_joined| {
        let groups = record
            .own_memberships()
            .filter(|(_, joined)| *joined == has_joined);
        groups
            .map(|(group, _)| name(ObjectKind::Group, &group))
            .collect()
    };
    let existing_groups = record
        .own_memberships()
        .zip(&shown.groups)
        .filter(|(_, name)| !name.is_empty())
        .map(|((id, _), name)| proto::ObjectSummary {
            kind: proto::ObjectKind::Group.into(),
            id: id.to_string(),
            name: name.clone(),
        });
    proto::Change {
        done: change_kind(record.change_kind).into(),
        kind: object_kind(record.kind).into(),
        name: name(record.kind, &record.id),
        id: record.id.to_string(),
        display_name: record.name.clone(),
        attributes: attributes
            .map(|(number, values)| attribute(shown, *number, values))
            .collect(),
        password: password(record.password).into(),
        members: members
            .map(|(change, display_name)| proto::MemberChange {
                name: name(change.kind, &change.member),
                id: change.member.to_string(),
                display_name: display_name.clone(),
                added: change.added,
                kind: object_kind(change.kind).into(),
            })
            .collect(),
        groups_left: groups(false),
        groups_joined: groups(true),
        groups: existing_groups.collect(),
        tokens: tokens.collect(),
        ends: ends.collect(),
        reason: record.reason.clone(),
        reverts: record.reverts.map_or(0, |revision| revision.0),
        ..base
    }
}

fn name(kind: ObjectKind, id: &ObjectId) -> String {
    match kind {
        ObjectKind::User | ObjectKind::Service => format!("accounts/{id}"),
        ObjectKind::Group => format!("groups/{id}"),
    }
}

fn change_kind(done: ObjectChangeKind) -> change::Done {
    match done {
        ObjectChangeKind::Created => change::Done::Created,
        ObjectChangeKind::Changed => change::Done::Changed,
        ObjectChangeKind::Deleted => change::Done::Deleted,
        ObjectChangeKind::Restored => change::Done::Restored,
        ObjectChangeKind::Purged => change::Done::Purged,
    }
}

fn password(password: PasswordEffect) -> change::Password {
    match password {
        PasswordEffect::Kept => change::Password::Kept,
        PasswordEffect::Set { .. } => change::Password::Set,
        PasswordEffect::Removed { .. } => change::Password::Removed,
    }
}

fn attribute(
    shown: &VisibleChange,
    number: AttributeNumber,
    values: &AttributeValuesChange,
) -> proto::AttributeChange {
    let texts = |values: &[AttributeValue]| values.iter().map(ToString::to_string).collect();
    let name = shown.schema.name(number).name;
    proto::AttributeChange {
        attribute: name.to_string(),
        shadowed: shown.schema.is_shadowed(&name),
        before: texts(&values.before),
        after: texts(&values.after),
    }
}
