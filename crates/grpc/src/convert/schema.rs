//! Conversion of attribute definitions between gRPC messages and types of the directory.

use quorid_api::proto::AttributeDefinition;
use quorid_directory::{
    AttributeProperties, Definition, InvalidAttributeDefinition, ObjectKind, ReadAccess,
    SchemaAttribute, WriteAccess,
};

use super::{RequestError, shown};

/// Values of the gRPC field `kinds`, which lists the kinds of objects that can have an attribute.
const ACCOUNT: &str = "account";
const GROUP: &str = "group";

/// Converts the definition of a new attribute. By default, everyone may read the attribute and
/// managers may change it.
pub(crate) fn definition(asked: AttributeDefinition) -> Result<Definition, RequestError> {
    let has = |word: &str| asked.kinds.iter().any(|kind| kind == word);
    let other = |kind: &&String| ![ACCOUNT, GROUP].contains(&kind.as_str());
    if let Some(kind) = asked.kinds.iter().find(other) {
        let kind = shown(kind);
        return Err(InvalidAttributeDefinition::Kind { kind }.into());
    }
    let changed_by = match asked.changed_by.as_str() {
        "" => Some(WriteAccess::Manager),
        text => WriteAccess::parse(text),
    };
    let read_by = match asked.read_by.as_str() {
        "" => Some(ReadAccess::Everyone),
        text => ReadAccess::parse(text),
    };
    Ok(Definition::new(AttributeProperties {
        accounts: has(ACCOUNT),
        groups: has(GROUP),
        name: asked.name,
        syntax: asked.syntax,
        values_max: usize::try_from(asked.values_max.max(1)).unwrap_or(usize::MAX),
        unique: asked.unique,
        indexed: asked.indexed,
        changed_by: changed_by.ok_or_else(|| InvalidAttributeDefinition::ChangedBy {
            text: shown(&asked.changed_by),
        })?,
        read_by: read_by.ok_or_else(|| InvalidAttributeDefinition::ReadBy {
            text: shown(&asked.read_by),
        })?,
    })?)
}

/// Converts an attribute of the schema to a gRPC message.
pub(crate) fn attribute_row(row: &SchemaAttribute) -> AttributeDefinition {
    let is_of_accounts = |kind: &ObjectKind| ObjectKind::ACCOUNTS.contains(kind);
    let accounts = row.kinds.iter().any(is_of_accounts).then_some(ACCOUNT);
    let groups = row.kinds.contains(&ObjectKind::Group).then_some(GROUP);
    let kinds = accounts.into_iter().chain(groups);
    let small = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
    AttributeDefinition {
        name: row.name.to_string(),
        number: row.number.0,
        kinds: kinds.map(str::to_owned).collect(),
        syntax: row.syntax.name().to_owned(),
        bytes_max: small(row.syntax.bytes_max()),
        values_max: small(row.values_max),
        required: row.required,
        unique: row.unique,
        indexed: row.indexed,
        changed_by: row.changed_by.as_str().to_owned(),
        read_by: row.read_by.as_str().to_owned(),
    }
}
