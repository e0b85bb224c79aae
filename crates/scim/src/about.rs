//! SCIM resources that describe the server: its capabilities, resource types and schemas (RFC 7643,
//! 5 to 7; RFC 7644, 4).
//!
//! A `row` is the definition of one attribute in the directory's schema. `base` is the URL of the
//! SCIM service. A `Schema` is that of the directory; a SCIM schema is identified by its URN.

use quorid_directory::{AttributeSyntax, Role, Schema, SchemaAttribute};
use serde_json::{Value as Json, json};

use super::{
    attribute_paths::{ScimAttributePath, ScimResourceType, VALUE},
    query::{COUNT, COUNT_MAX},
    search::LIST,
};

/// URL of the SCIM documentation.
const DOCUMENTATION: &str = "https://github.com/quorid/quorid/blob/main/docs/reference/scim.md";

/// Creates the SCIM service provider configuration, which lists the supported features.
pub(super) fn config(base: &str) -> Json {
    let supported = |is_supported: bool| json!({"supported": is_supported});
    json!({
        "schemas": ["urn:ietf:params:scim:schemas:core:2.0:ServiceProviderConfig"],
        "documentationUri": DOCUMENTATION,
        "patch": supported(true),
        "bulk": {"supported": false, "maxOperations": 0, "maxPayloadSize": 0},
        "filter": {"supported": true, "maxResults": COUNT_MAX},
        "changePassword": supported(true),
        "sort": supported(true),
        "etag": supported(true),
        "pagination": {
            "cursor": true,
            "index": true,
            "defaultPaginationMethod": "index",
            "defaultPageSize": COUNT,
            "maxPageSize": COUNT_MAX,
        },
        "authenticationSchemes": [
            {
                "type": "oauthbearertoken",
                "name": "Bearer token",
                "description": "An account token, created with `quorid token create`.",
                "specUri": "https://www.rfc-editor.org/info/rfc6750",
                "primary": true,
            },
            {
                "type": "httpbasic",
                "name": "HTTP Basic",
                "description": "An account's username and password. Admins can present their certificate instead.",
                "specUri": "https://www.rfc-editor.org/info/rfc7617",
                "primary": false,
            },
        ],
        "meta": {
            "resourceType": "ServiceProviderConfig",
            "location": format!("{base}/ServiceProviderConfig"),
        },
    })
}

/// Descriptions of all SCIM resource types.
pub(super) fn types(base: &str) -> Vec<Json> {
    let types = ScimResourceType::ALL.map(|resource_type| {
        let extensions = resource_type.extensions().iter();
        let extensions = extensions.map(|schema| json!({"schema": schema, "required": false}));
        json!({
            "schemas": ["urn:ietf:params:scim:schemas:core:2.0:ResourceType"],
            "id": resource_type.name(),
            "name": resource_type.name(),
            "endpoint": format!("/{}", resource_type.endpoint()),
            "schema": resource_type.core(),
            "schemaExtensions": extensions.collect::<Json>(),
            "meta": {
                "resourceType": "ResourceType",
                "location": format!("{base}/ResourceTypes/{}", resource_type.name()),
            },
        })
    });
    types.into()
}

/// Descriptions of all SCIM schemas, including attributes that an administrator added.
pub(super) fn schemas(schema: &Schema, base: &str) -> Vec<Json> {
    let all = ScimResourceType::ALL.into_iter().flat_map(|resource_type| {
        resource_type.schemas().map(move |id| {
            json!({
                "schemas": ["urn:ietf:params:scim:schemas:core:2.0:Schema"],
                "id": id,
                "name": schema_name(resource_type, id),
                "description": format!("Attributes of a {}", resource_type.name().to_lowercase()),
                "attributes": attributes(schema, resource_type, id),
                "meta": {
                    "resourceType": "Schema",
                    "location": format!("{base}/Schemas/{id}"),
                },
            })
        })
    });
    all.collect()
}

/// Creates a SCIM list response with the given resources.
pub(super) fn list(all: &[Json]) -> Json {
    json!({
        "schemas": [LIST],
        "totalResults": all.len(),
        "startIndex": 1,
        "itemsPerPage": all.len(),
        "Resources": all,
    })
}

/// The name of a SCIM schema: `User` for `…:core:2.0:User`, and `EnterpriseUser` for
/// `…:enterprise:2.0:User`.
fn schema_name(resource_type: ScimResourceType, urn: &str) -> String {
    let resource = urn.rsplit(':').next().unwrap_or_default();
    if urn == resource_type.core() {
        return resource.to_owned();
    }
    let extension = urn.rsplit(':').nth(2).unwrap_or_default();
    format!("{}{resource}", capitalised(extension))
}

fn capitalised(word: &str) -> String {
    let mut chars = word.chars();
    let first = chars.next().into_iter().flat_map(char::to_uppercase);
    first.chain(chars).collect()
}

/// Describes the attributes of the SCIM schema whose URN is `schema_urn`.
fn attributes(schema: &Schema, resource_type: ScimResourceType, schema_urn: &str) -> Vec<Json> {
    let mut attributes: Vec<Json> = Vec::new();
    for row in resource_type.rows(schema) {
        let path = ScimAttributePath::for_attribute(row, resource_type);
        // `externalId` is a common attribute of all SCIM resources and belongs to no schema.
        if path.schema != schema_urn || row.scim == "externalId" {
            continue;
        }
        let Some(sub) = path.sub else {
            attributes.push(describe_attribute(row, &path, path.attribute));
            continue;
        };
        // Rows such as `name.givenName` and `name.familyName` share one complex attribute.
        let part = describe_attribute(row, &path, sub);
        let parent = attributes
            .iter_mut()
            .find(|attribute| attribute["name"] == path.attribute);
        match parent.and_then(|parent| parent["subAttributes"].as_array_mut()) {
            Some(parts) => parts.push(part),
            None => attributes.push(complex(path.attribute, "readWrite", &[part])),
        }
    }
    // The password and the memberships are not rows of the directory's schema.
    if schema_urn == ScimResourceType::User.core() {
        let mut password = simple("password", "string", "writeOnly");
        password["returned"] = "never".into();
        attributes.push(password);
        let mut parts = reference_parts("readOnly", &["Group"]);
        parts.push(simple("display", "string", "readOnly"));
        parts.push(one_of("type", "readOnly", &["direct", "indirect"]));
        attributes.push(complex_list("groups", "readOnly", &parts));
    }
    if schema_urn == ScimResourceType::Group.core() {
        let mut parts = reference_parts("immutable", &["User", "Group"]);
        parts.push(one_of("type", "immutable", &["User", "Group"]));
        attributes.push(complex_list("members", "readWrite", &parts));
    }
    attributes
}

/// Describes a directory attribute as the SCIM attribute or sub-attribute called `name`.
fn describe_attribute(row: &SchemaAttribute, path: &ScimAttributePath<'_>, name: &str) -> Json {
    let is_multi_valued = row.values_max > 1;
    // A list such as `emails`, whose entries have a `type`.
    if path.is_typed(row) {
        let value = simple(VALUE, "string", "readWrite");
        let kind = one_of("type", "readWrite", &["work", "other"]);
        let primary = simple("primary", "boolean", "readWrite");
        return complex_list(name, "readWrite", &[value, kind, primary]);
    }
    if row.syntax == AttributeSyntax::Reference {
        let parts = reference_parts("readWrite", &["User"]);
        let mut attribute = complex(name, "readWrite", &parts);
        attribute["multiValued"] = is_multi_valued.into();
        return attribute;
    }
    let kind = match row.syntax {
        AttributeSyntax::Flag => "boolean",
        AttributeSyntax::Time => "dateTime",
        AttributeSyntax::PosixNumber => "integer",
        AttributeSyntax::LoginName
        | AttributeSyntax::RealName
        | AttributeSyntax::GroupName
        | AttributeSyntax::Line { .. }
        | AttributeSyntax::Text { .. }
        | AttributeSyntax::Mail
        | AttributeSyntax::Phone
        | AttributeSyntax::Language
        | AttributeSyntax::Zone
        | AttributeSyntax::Role
        | AttributeSyntax::Path
        | AttributeSyntax::Gecos
        | AttributeSyntax::SshKey
        | AttributeSyntax::Reference
        | AttributeSyntax::GroupReference
        | AttributeSyntax::RedirectUri
        | AttributeSyntax::WebAddress
        | AttributeSyntax::TokenLifetime
        | AttributeSyntax::SigningAlgorithm
        | AttributeSyntax::Oauth(_) => "string",
    };
    let mutability = if crate::active::is_read_only(row) {
        "readOnly"
    } else {
        "readWrite"
    };
    let mut attribute = simple(name, kind, mutability);
    attribute["multiValued"] = is_multi_valued.into();
    attribute["description"] = format!("{} in the directory", row.name).into();
    attribute["required"] = crate::draft::is_required(row).into();
    if row.syntax == AttributeSyntax::Role {
        attribute["canonicalValues"] = Role::ALL.iter().map(|role| role.as_str()).collect();
    }
    if row.unique {
        attribute["uniqueness"] = "server".into();
    }
    attribute
}

/// Describes an optional, single-valued attribute whose SCIM data type is `kind`.
fn simple(name: &str, kind: &str, mutability: &str) -> Json {
    json!({
        "name": name,
        "type": kind,
        "multiValued": false,
        "description": name,
        "required": false,
        "caseExact": false,
        "mutability": mutability,
        "returned": "default",
        "uniqueness": "none",
    })
}

/// Describes a string attribute whose canonical values are `words`.
fn one_of(name: &str, mutability: &str, words: &[&str]) -> Json {
    let mut attribute = simple(name, "string", mutability);
    attribute["canonicalValues"] = words.into();
    attribute
}

/// Like [`complex`], for a multi-valued attribute.
fn complex_list(name: &str, mutability: &str, parts: &[Json]) -> Json {
    let mut attribute = complex(name, mutability, parts);
    attribute["multiValued"] = true.into();
    attribute
}

/// Describes a single-valued attribute whose sub-attributes are `parts`.
fn complex(name: &str, mutability: &str, parts: &[Json]) -> Json {
    let mut attribute = simple(name, "complex", mutability);
    attribute["subAttributes"] = parts.into();
    attribute
}

/// Describes the sub-attributes of a SCIM attribute that refers to another resource.
fn reference_parts(mutability: &str, types: &[&str]) -> Vec<Json> {
    let mut url = simple("$ref", "reference", mutability);
    url["referenceTypes"] = types.into();
    vec![simple(VALUE, "string", mutability), url]
}
