//! Conversion of accounts and groups to SCIM resources.
//!
//! A `row` is the definition of one attribute in the directory's schema. `row.scim` is its standard
//! SCIM path, if it has one.

use quorid_directory::{DirectoryObject, ObjectId, ObjectKind, Revision};
use quorid_service::{Reader, ServiceError};
use serde::Serialize;
use serde_json::{Map, Value as Json, json};

use super::{
    attribute_paths::{ScimAttributePath, ScimResourceType, VALUE},
    entry::{ListEntry, to_json},
    selection::ScimAttributeSelection,
};

/// User or group in a SCIM response.
#[derive(Debug, Serialize)]
pub(super) struct ScimResource {
    #[serde(flatten)]
    attributes: Map<String, Json>,
    /// The id of this group, if the response lists its members. They are read while the response is
    /// sent, because a group can have as many members as there are accounts.
    #[serde(skip)]
    pub(super) members_of: Option<ObjectId>,
    /// Value of the `ETag` header for the SCIM resource.
    #[serde(skip)]
    pub(super) etag: String,
    #[serde(skip)]
    pub(super) location: String,
}

/// Data for converting accounts and groups to SCIM resources.
pub(super) struct ScimResourceBuilder<'a> {
    pub(super) reader: &'a Reader,
    pub(super) resource_type: ScimResourceType,
    /// URL of the SCIM service, with which the URLs of all resources begin.
    pub(super) base: &'a str,
    /// Name under which the external ids of this SCIM client are stored. The client does not see
    /// the external ids of other clients.
    pub(super) client: &'a str,
    pub(super) selection: &'a ScimAttributeSelection,
}

impl ScimResourceBuilder<'_> {
    pub(super) fn resource(&self, object: &DirectoryObject) -> Result<ScimResource, ServiceError> {
        let mut attributes = Map::new();
        self.add_stored_attributes(object, &mut attributes);
        let groups = match self.resource_type {
            ScimResourceType::User => self.groups(object)?,
            ScimResourceType::Group => Vec::new(),
        };
        let etag = etag(object.version, &groups);
        let location = self.resource_type.location(self.base, &object.id);
        let id = object.id.to_string();
        attributes.insert("id".to_owned(), id.into());
        attributes.insert(
            "meta".to_owned(),
            json!({
                "resourceType": self.resource_type.name(),
                "created": object.created.time.to_string(),
                "lastModified": object.changed.time.to_string(),
                "location": location,
                "version": etag,
            }),
        );
        if self.resource_type == ScimResourceType::User {
            attributes.insert("groups".to_owned(), groups.into());
        }
        self.selection.trim(&mut attributes);
        // An extension is listed only if the resource still has attributes of it. They are in an
        // object whose key is the extension's URN.
        let is_used = |schema: &&str| {
            *schema == self.resource_type.core() || attributes.contains_key(*schema)
        };
        let schemas: Vec<_> = self.resource_type.schemas().filter(is_used).collect();
        attributes.insert("schemas".to_owned(), schemas.into());
        let has_members =
            self.resource_type == ScimResourceType::Group && self.selection.has("members");
        Ok(ScimResource {
            attributes,
            members_of: has_members.then_some(object.id),
            etag,
            location,
        })
    }

    /// Adds the stored attributes of an account or group to its SCIM resource.
    fn add_stored_attributes(&self, object: &DirectoryObject, attributes: &mut Map<String, Json>) {
        for row in self.resource_type.rows(self.reader.schema()) {
            let values = object.values(row.number);
            let path = ScimAttributePath::for_attribute(row, self.resource_type);
            let value = match row.scim {
                // If the client may not see `disabled`, omit `active` instead of reporting true.
                "active" => self
                    .reader
                    .shows(object, row.number)
                    .then(|| Json::from(!object.is_set(row.number))),
                // External ids are stored as `CLIENT:ID`, and a client sees only its own.
                "externalId" => {
                    let id_of_client = |value: &quorid_directory::AttributeValue| {
                        let id = value.to_string();
                        let id = id.strip_prefix(self.client)?.strip_prefix(':')?;
                        Some(Json::from(id))
                    };
                    values.iter().find_map(id_of_client)
                }
                _ if values.is_empty() => None,
                // A list such as `emails`, whose entries get `type` and `primary` by position.
                _ if path.is_typed(row) => {
                    let entries = values.iter().enumerate().filter_map(|(index, value)| {
                        let entry = ListEntry {
                            value: value.as_text()?,
                            is_first: index == 0,
                        };
                        Some(entry.to_json())
                    });
                    Some(entries.collect())
                }
                _ if row.values_max > 1 => {
                    let values = values.iter().map(|value| to_json(row, value, self.base));
                    Some(values.collect())
                }
                _ => values.first().map(|value| to_json(row, value, self.base)),
            };
            let Some(value) = value else {
                continue;
            };
            // Find the JSON object that holds the value: the resource itself, a complex attribute
            // such as `name`, or the object of an extension schema.
            let parent = match (path.schema == self.resource_type.core(), path.sub) {
                (true, None) => &mut *attributes,
                (true, Some(_)) => object_at(attributes, path.attribute),
                (false, _) => object_at(attributes, path.schema),
            };
            parent.insert(path.sub.unwrap_or(path.attribute).to_owned(), value);
        }
    }

    /// Groups of a user for a SCIM response, including groups to which the user belongs through
    /// nested groups.
    fn groups(&self, user: &DirectoryObject) -> Result<Vec<Json>, ServiceError> {
        let groups = self.reader.memberships(&user.id)?.into_iter();
        let entries = groups.map(|group| {
            json!({
                VALUE: group.id.to_string(),
                "$ref": ScimResourceType::Group.location(self.base, &group.id),
                "display": group.name,
                "type": if group.is_direct { "direct" } else { "indirect" },
            })
        });
        Ok(entries.collect())
    }
}

/// SCIM resource type for a kind of object. `None` for service accounts, which are not SCIM
/// resources.
pub(super) fn type_of(kind: ObjectKind) -> Option<ScimResourceType> {
    match kind {
        ObjectKind::User => Some(ScimResourceType::User),
        ObjectKind::Group => Some(ScimResourceType::Group),
        ObjectKind::Service => None,
    }
}

/// Returns the JSON object under the key `name`, which is created if it is missing.
fn object_at<'m>(attributes: &'m mut Map<String, Json>, name: &str) -> &'m mut Map<String, Json> {
    let entry = attributes.entry(name).or_insert_with(|| json!({}));
    entry.as_object_mut().expect("only objects stand there")
}

/// Computes the ETag of a SCIM resource from the version of the object and a checksum of a user's
/// groups, because these groups can change without a new version of the account.
/// Its text is `VERSION.CHECKSUM`, or only `VERSION` if there are no groups.
fn etag(version: Revision, groups: &[Json]) -> String {
    if groups.is_empty() {
        return format!("W/\"{}\"", version.etag());
    }
    let entries: String = groups.iter().map(Json::to_string).collect();
    let sum = crc32fast::hash(entries.as_bytes());
    format!("W/\"{}.{sum:08x}\"", version.etag())
}

/// Whether an `If-Match` header contains the version of an object. The checksum of the user's
/// groups in the ETag is ignored.
pub(super) fn has_version(header: &str, version: Revision) -> bool {
    tags(header).any(|tag| {
        let tag_version = tag.split('.').next().unwrap_or_default();
        tag == "*" || tag_version == version.etag()
    })
}

/// Whether an `If-None-Match` header contains the ETag `etag`.
pub(super) fn has_etag(header: &str, etag: &str) -> bool {
    let current_tag = tags(etag).next();
    tags(header).any(|tag| tag == "*" || Some(tag) == current_tag)
}

/// Splits a list of ETags, and strips the `W/` and the quotation marks from each.
fn tags(header: &str) -> impl Iterator<Item = &str> {
    let tags = header.split(',').map(str::trim);
    tags.map(|tag| tag.trim_start_matches("W/").trim_matches('"'))
}
