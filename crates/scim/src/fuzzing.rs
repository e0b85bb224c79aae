//! Fuzz target for SCIM filters, attribute paths and request bodies.

use std::collections::BTreeMap;

use quorid_directory::{
    AttributeValue, ChangeAuthor, ChangeMetadata, ClientAddress, DirectoryObject, LOGIN_NAME,
    ObjectId, REAL_NAME, Revision, Schema, Time,
};
use serde_json::Value as Json;

use super::{
    attribute_paths::ScimResourceType,
    change::UpdateBody,
    condition::ScimFilterConverter,
    draft::{PatchKind, ScimResourceDraft},
    filter::filter,
    query::{ScimSearchParameters, requested_page},
};

/// Fuzz check for SCIM: parses a request and applies it to the draft of a resource. All resulting
/// edits must be valid for the schema.
pub fn check(data: &[u8]) {
    let Some((kind, bytes)) = data.split_first() else {
        return;
    };
    let Ok(text) = std::str::from_utf8(bytes) else {
        return;
    };
    let resource_type = ScimResourceType::ALL[usize::from(kind & 1)];
    if kind & 2 == 0 {
        check_search(resource_type, text);
    } else if let Ok(Json::Object(body)) = serde_json::from_str(text) {
        let change = match kind & 4 {
            0 => UpdateBody::operations(body),
            _ => Ok(UpdateBody::Whole(body)),
        };
        if let Ok(change) = change {
            check_change(resource_type, &change);
        }
    }
}

fn check_search(resource_type: ScimResourceType, text: &str) {
    let parameters = ScimSearchParameters::from_query(text);
    drop((
        parameters.selection(resource_type),
        requested_page(&parameters),
    ));
    let conditions = ScimFilterConverter {
        schema: Schema::builtin(),
        resource_type,
        client: "okta",
    };
    for text in [Some(text), parameters.get("filter")].into_iter().flatten() {
        if let Ok(condition) = filter(text) {
            // A valid SCIM filter can concern an attribute that is not searchable, so an error is
            // allowed here.
            drop(conditions.of_type(Some(&condition)));
        }
    }
}

fn check_change(resource_type: ScimResourceType, change: &UpdateBody) {
    let schema = Schema::builtin();
    let before = existing(resource_type);
    for before in [None, Some(&before)] {
        let mut draft = ScimResourceDraft::new(schema, resource_type, "okta", before);
        if let UpdateBody::Whole(resource) = change
            && draft.apply_resource(PatchKind::Add, resource).is_err()
        {
            continue;
        }
        if change.apply(&mut draft).is_err() {
            continue;
        }
        let Ok(changes) = draft.changes() else {
            continue;
        };
        for edit in changes.edits {
            let row = schema.by_number(edit.attribute).expect("an attribute");
            assert!(
                row.kinds
                    .iter()
                    .any(|kind| resource_type.kinds().contains(kind)),
                "{edit:?}"
            );
            for value in edit.action.values() {
                assert!(row.syntax.accepts(value), "{edit:?}");
            }
        }
    }
}

fn existing(resource_type: ScimResourceType) -> DirectoryObject {
    let stamp = ChangeMetadata {
        time: Time(1),
        actor: ChangeAuthor::Unauthenticated,
        client: ClientAddress::parse("192.0.2.1").expect("an address"),
    };
    let schema = Schema::builtin();
    let mut attributes = BTreeMap::new();
    for (name, value) in [("mail", "ana@example.org"), ("external_id", "okta:00u1")] {
        let row = schema.by_name(name).expect("an attribute");
        if row.kinds.contains(&resource_type.kinds()[0]) {
            attributes.insert(row.number, vec![AttributeValue::Text(value.to_owned())]);
        }
    }
    let names: &[_] = match resource_type {
        ScimResourceType::User => &[(LOGIN_NAME, "ana"), (REAL_NAME, "Ana Lima")],
        ScimResourceType::Group => &[(quorid_directory::GROUP_NAME, "staff")],
    };
    for (name, value) in names {
        attributes.insert(*name, vec![AttributeValue::Text((*value).to_owned())]);
    }
    DirectoryObject {
        id: ObjectId::from_bytes([1; 16]),
        kind: resource_type.kinds()[0],
        created: stamp.clone(),
        changed: stamp,
        version: Revision(7),
        password_version: None,
        is_vouched: None,
        attributes,
    }
}

/// Initial inputs for the SCIM fuzz target, in the form that identity providers send.
pub fn seeds() -> Vec<Vec<u8>> {
    let searches = [
        r#"userName eq "ana@example.org""#,
        r#"emails[type eq "work"].value eq "ana@example.org" and not (active eq "False")"#,
        r#"id eq "018bcfe5-687b-7000-8000-000000000000" and members eq "x""#,
        "filter=externalId%20eq%20%2200u1%22&startIndex=1&count=100&excludedAttributes=members",
        "meta.lastModified gt \"2026-01-01T00:00:00Z\" or title pr",
    ];
    let operations = [
        r#"{"op":"Replace","path":"emails[type eq \"work\"].value","value":"b@example.org"}"#,
        r#"{"op":"Add","value":{"name.givenName":"Ana","active":"False"}}"#,
        r#"{"op":"Remove","path":"members","value":[{"value":"018bcfe5-687b-7000-8000-000000000000"}]}"#,
        r#"{"op":"remove","path":"members[value eq \"018bcfe5-687b-7000-8000-000000000000\"]"}"#,
    ];
    let whole = r#"{"schemas":[],"userName":"ana","displayName":"staff","members":[],
        "emails":[{"value":"a@example.org","type":"work","primary":true}],"externalId":"00u1",
        "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User":{"manager":{"value":"ben"}}}"#;
    let searches =
        (0..2).flat_map(|resource_type| searches.map(|text| (resource_type, text.to_owned())));
    let changes = operations.map(|operation| format!(r#"{{"Operations":[{operation}]}}"#));
    let changes =
        (2..4).flat_map(|resource_type| changes.clone().map(|text| (resource_type, text)));
    let whole = (6..8).map(|resource_type| (resource_type, whole.to_owned()));
    let all = searches.chain(changes).chain(whole);
    all.map(|(kind, text)| [&[kind], text.as_bytes()].concat())
        .collect()
}

#[test]
fn the_corpus_passes() {
    quorid_corpus::replay("scim_requests", check, seeds);
}
