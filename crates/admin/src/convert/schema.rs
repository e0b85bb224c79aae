//! Conversion of attribute definitions between gRPC messages and types of the directory.

use quorid_api::proto::AttributeDefinition;
use quorid_directory::{
    AttributeProperties, Definition, InvalidAttributeDefinition, ObjectKind, ReadAccess,
    SchemaAttribute, WriteAccess,
};

use super::{RequestError, escaped};

/// Values of the gRPC field `kinds`, which lists the kinds of objects that can have an attribute.
const ACCOUNT: &str = "account";
const GROUP: &str = "group";

/// Converts the definition of a new attribute. By default, everyone may read the attribute and
/// managers may change it.
pub(crate) fn definition(requested: AttributeDefinition) -> Result<Definition, RequestError> {
    let has = |word: &str| requested.kinds.iter().any(|kind| kind == word);
    let is_unknown = |kind: &&String| ![ACCOUNT, GROUP].contains(&kind.as_str());
    if let Some(kind) = requested.kinds.iter().find(is_unknown) {
        let kind = escaped(kind);
        return Err(InvalidAttributeDefinition::Kind { kind }.into());
    }
    let changed_by = match requested.changed_by.as_str() {
        "" => Some(WriteAccess::Manager),
        text => WriteAccess::parse(text),
    };
    let read_by = match requested.read_by.as_str() {
        "" => Some(ReadAccess::Everyone),
        text => ReadAccess::parse(text),
    };
    Ok(Definition::new(AttributeProperties {
        accounts: has(ACCOUNT),
        groups: has(GROUP),
        name: requested.name,
        syntax: requested.syntax,
        values_max: usize::try_from(requested.values_max.max(1)).unwrap_or(usize::MAX),
        unique: requested.unique,
        indexed: requested.indexed,
        changed_by: changed_by.ok_or_else(|| InvalidAttributeDefinition::ChangedBy {
            text: escaped(&requested.changed_by),
        })?,
        read_by: read_by.ok_or_else(|| InvalidAttributeDefinition::ReadBy {
            text: escaped(&requested.read_by),
        })?,
    })?)
}

/// Converts an attribute of the schema to a gRPC message.
pub(crate) fn attribute_row(row: &SchemaAttribute) -> AttributeDefinition {
    let is_of_accounts = |kind: &ObjectKind| ObjectKind::ACCOUNTS.contains(kind);
    let accounts = row.kinds.iter().any(is_of_accounts).then_some(ACCOUNT);
    let groups = row.kinds.contains(&ObjectKind::Group).then_some(GROUP);
    let kinds = accounts.into_iter().chain(groups);
    let to_u32 = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
    AttributeDefinition {
        name: row.name.to_string(),
        number: row.number.0,
        kinds: kinds.map(str::to_owned).collect(),
        syntax: row.syntax.name().to_owned(),
        bytes_max: to_u32(row.syntax.bytes_max()),
        values_max: to_u32(row.values_max),
        required: row.required,
        unique: row.unique,
        indexed: row.indexed,
        changed_by: row.changed_by.as_str().to_owned(),
        read_by: row.read_by.as_str().to_owned(),
        shadowed: false,
    }
}
