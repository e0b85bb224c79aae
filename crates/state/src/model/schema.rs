//! Table of the attributes that admins have added to the schema. Attributes are never removed,
//! so their count shows whether a cached schema is current.

use prost::Message as _;
use quorid_directory::{
    AttributeNumber, AttributeProperties, Definition, DirectoryLimit, DirectoryObject, MEMBER_RULE,
    ReadAccess, Schema, SchemaAttribute, WriteAccess,
};
use quorid_storage::{
    Fault, IntoStorageFault as _, StateReadView, StateTable, StateTableReader, TableWriteBatch,
};

use crate::{
    codec::{ProtobufFieldCodec, encode_as, load, stored, stored_struct},
    field::missing,
    proto, table,
};

/// Attributes that admins have added to the schema. Key: number of the attribute (4 bytes,
/// big-endian). Value: `AttributeRow`.
pub(crate) const TABLE: StateTable = StateTable {
    check_whole: |view: &StateReadView| read(view).map(drop),
    ..table(2, "schema", check_row)
};

const READING: &str = "reading a stored custom attribute";

fn check_row(_: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    decode(key, value).map(drop)
}

/// Reads the whole schema: the built-in attributes, and those that admins have added.
pub(crate) fn read(rows: &impl StateTableReader) -> Result<Schema, Fault> {
    let mut schema = Schema::default();
    rows.scan(&TABLE, None, |key, value| {
        let attribute = decode(key, value)?;
        if schema.name_holder(&attribute.name).is_some() {
            return Err(Fault::new(READING, "two attributes have the same name"));
        }
        if schema.custom_attributes().len() == DirectoryLimit::SiteAttributes.max() {
            return Err(Fault::new(READING, "there are too many attributes"));
        }
        schema = schema.with(attribute);
        Ok(true)
    })?;
    Ok(schema)
}

/// Returns the current schema. Reads it only if `cached` has a different number of attributes than
/// the directory.
pub(crate) fn as_of(rows: &impl StateTableReader, cached: Schema) -> Result<Schema, Fault> {
    if rows.count(&TABLE)? == cached.custom_attributes().len() as u64 {
        Ok(cached)
    } else {
        read(rows)
    }
}

/// Reads the part of the schema that is needed to check this object: of the attributes that admins
/// have added, only those that the object has.
pub(crate) fn for_object(
    rows: &impl StateTableReader,
    object: &DirectoryObject,
) -> Result<Schema, Fault> {
    // A group's membership rule may name any attribute, so checking it needs the whole schema.
    if object.attributes.contains_key(&MEMBER_RULE) {
        return read(rows);
    }
    let mut schema = Schema::default();
    let numbers = object.attributes.keys();
    for number in numbers.filter(|number| number.is_custom()) {
        let key = number.0.to_be_bytes();
        if let Some(attribute) = rows.get(&TABLE, &key, |value| decode(&key, value))? {
            schema = schema.with(attribute);
        }
    }
    Ok(schema)
}

pub(crate) fn put(batch: &mut TableWriteBatch<'_>, custom: &SchemaAttribute) -> Result<(), Fault> {
    let value = encode_as::<proto::AttributeRow>(&AttributeProperties::from_attribute(custom));
    batch.insert(&TABLE, &custom.number.0.to_be_bytes(), &value)
}

fn decode(key: &[u8], value: &[u8]) -> Result<SchemaAttribute, Fault> {
    let number = key.try_into().or_fault(READING)?;
    let number = AttributeNumber(u32::from_be_bytes(number));
    if !number.is_custom() {
        let why = format!("{} is not the number of a custom attribute", number.0);
        return Err(Fault::new(READING, why));
    }
    let message = proto::AttributeRow::decode(value).or_fault(READING)?;
    Ok(Definition::load(message)?.numbered(number))
}

stored_struct! {
    AttributeProperties as AttributeRow {
        name, accounts, groups, syntax, values_max, unique, indexed, changed_by, read_by,
    }
}

// For each type, the first closure stores it and the second loads it. A `Definition` is stored as
// its `AttributeProperties`, which `Definition::new` validates when they are loaded.
stored! {
    Definition as proto::AttributeRow:
        |definition| definition.properties().store(), |field| Self::new(load(field)?).or_fault(READING);
    WriteAccess as String:
        |access| access.as_str().to_owned(), |field| Self::parse(&field).ok_or_else(|| missing("changed_by"));
    ReadAccess as String:
        |access| access.as_str().to_owned(), |field| Self::parse(&field).ok_or_else(|| missing("read_by"));
}
