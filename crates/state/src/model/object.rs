//! Table of objects (accounts and groups) by their ids. Object ids are UUIDs of version 7, which
//! begin with a time, so new objects are added at the end of the table.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

use prost::{
    DecodeError, Message as _,
    encoding::{DecodeContext, decode_key, decode_varint, skip_field, uint32},
};
use quorid_directory::{
    AttributeLabel, AttributeNumber, AttributeValue, ChangeAuthor, ChangeMetadata, DirectoryObject,
    GROUP_NAME, LOGIN_NAME, ObjectId, ObjectSelector, Schema,
};
use quorid_storage::{
    Fault, IntoStorageFault as _, StateTableReader, TableKeyValueTypes, TableWriteBatch,
};

use super::{index, schema, search_source::SearchCandidateSource, unique};
use crate::{
    codec::{ProtobufFieldCodec, encode_as, load, stored, stored_oneof, stored_struct},
    field::{invalid_row, missing, object_id},
    proto,
    typed_table::{Table, row_bytes},
};

/// Table of objects (accounts and groups). Key: object id (16 bytes, a UUID, big-endian). Value:
/// `Object`.
pub(crate) const TABLE: Table<ObjectId, DirectoryObject> =
    Table::new(3, "objects", decode, check_row).with_shape(TableKeyValueTypes::IdToBytes);

/// Number of the field `attributes` in a stored object.
const ATTRIBUTES_FIELD: u32 = 7;

fn check_row(batch: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    let object = decode(value)?;
    if object.id.as_bytes().as_slice() != key {
        return invalid_row("an object is stored under another object's id");
    }
    let schema = schema::for_object(batch, &object)?;
    match object.violation(&schema) {
        Some((attribute, violation)) => {
            let attribute = schema.name(attribute);
            let why = format!("{attribute} of {}: {violation}", object.id);
            invalid_row(why)
        }
        None => Ok(()),
    }
}

pub(crate) fn find(
    rows: &impl StateTableReader,
    id: &ObjectId,
) -> Result<Option<DirectoryObject>, Fault> {
    TABLE.get(rows, id)
}

/// The ids of all accounts, in ascending order. Skips the ids in the index of group names, so that
/// no object has to be decoded.
pub(crate) fn account_ids(rows: &impl StateTableReader) -> Result<Vec<ObjectId>, Fault> {
    // Every group has a row in the index of group names, so all other objects are accounts.
    let mut groups = BTreeSet::new();
    unique::scan(rows, GROUP_NAME, None, |id| {
        groups.insert(id);
        Ok(true)
    })?;
    let mut accounts = Vec::new();
    rows.scan(&TABLE.raw, None, |key, _| {
        let id = object_id(key)?;
        if !groups.contains(&id) {
            accounts.push(id);
        }
        Ok(true)
    })?;
    Ok(accounts)
}

/// The texts of some attributes of an object; `None` if there is no such object. Decodes only these
/// attributes, because the groups of an account are read in this way, and an account may be in a
/// thousand groups.
pub(crate) fn texts_of<const N: usize>(
    rows: &impl StateTableReader,
    id: &ObjectId,
    attributes: [AttributeNumber; N],
) -> Result<Option<[Vec<String>; N]>, Fault> {
    rows.get(&TABLE.raw, id.as_bytes(), |bytes| {
        let message = decode_attributes(bytes, &attributes).or_fault("reading a stored object")?;
        let mut texts = [const { Vec::new() }; N];
        for stored in message.attributes {
            let number = AttributeNumber(stored.number);
            let Some(position) = attributes.iter().position(|other| *other == number) else {
                continue;
            };
            for value in stored.values {
                let AttributeValue::Text(text) = load(value)? else {
                    return Err(missing("text of an attribute"));
                };
                texts[position].push(text);
            }
        }
        Ok(texts)
    })
}

/// Decodes the attributes of an object that have one of these numbers, and skips all other fields.
fn decode_attributes(
    mut encoded: &[u8],
    numbers: &[AttributeNumber],
) -> Result<proto::ObjectAttributes, DecodeError> {
    let mut message = proto::ObjectAttributes::default();
    while !encoded.is_empty() {
        let start = encoded;
        let (field, wire_type) = decode_key(&mut encoded)?;
        let content = encoded;
        skip_field(wire_type, field, &mut encoded, DecodeContext::default())?;
        if field == ATTRIBUTES_FIELD && numbers.contains(&attribute_number(content)?) {
            message.merge(&start[..start.len() - encoded.len()])?;
        }
    }
    Ok(message)
}

/// The number of an encoded attribute that begins with its length. `prost` puts the number first,
/// and omits it if it is 0.
fn attribute_number(mut encoded: &[u8]) -> Result<AttributeNumber, DecodeError> {
    const NUMBER_FIELD: u32 = 1;
    let mut number = 0;
    if decode_varint(&mut encoded)? > 0
        && let (NUMBER_FIELD, wire_type) = decode_key(&mut encoded)?
    {
        let context = DecodeContext::default();
        uint32::merge(wire_type, &mut number, &mut encoded, context)?;
    }
    Ok(AttributeNumber(number))
}

/// The username of an account or the name of a group; `None` if there is no such object.
pub(crate) fn name_of(
    rows: &impl StateTableReader,
    id: &ObjectId,
) -> Result<Option<String>, Fault> {
    let names = texts_of(rows, id, [LOGIN_NAME, GROUP_NAME])?;
    Ok(names.and_then(|names| names.into_iter().flatten().next()))
}

/// The text of a required attribute of an object; `None` if there is no such object.
pub(crate) fn text_of(
    rows: &impl StateTableReader,
    id: &ObjectId,
    attribute: AttributeNumber,
) -> Result<Option<String>, Fault> {
    let texts = texts_of(rows, id, [attribute])?;
    texts
        .map(|[mut texts]| texts.pop().ok_or_else(|| missing("name of an object")))
        .transpose()
}

/// Stores an account or group, and updates its rows in the index of attribute values. Returns
/// whether it is new.
pub(crate) fn put(
    batch: &mut TableWriteBatch<'_>,
    schema: &Schema,
    object: &DirectoryObject,
) -> Result<bool, Fault> {
    let encoded = encode(object);
    let replaced = batch.replace(&TABLE.raw, object.id.as_bytes(), &encoded)?;
    // Skip reindexing if the attributes are unchanged, as after a membership change.
    if let Some(replaced) = &replaced
        && attributes_suffix(replaced) == attributes_suffix(&encoded)
    {
        return Ok(false);
    }
    let before = replaced.as_deref().map(decode).transpose()?;
    index::update(batch, schema, &object.id, before.as_ref(), Some(object))?;
    Ok(before.is_none())
}

/// Removes an account or group, and its rows in the index of attribute values. Returns the object.
pub(crate) fn remove(
    batch: &mut TableWriteBatch<'_>,
    schema: &Schema,
    id: &ObjectId,
) -> Result<Option<DirectoryObject>, Fault> {
    let before = find(batch, id)?;
    index::update(batch, schema, id, before.as_ref(), None)?;
    TABLE.remove(batch, id)?;
    Ok(before)
}

/// Limits for one page of a search for accounts or groups.
#[derive(Debug, Clone, Copy)]
pub struct SearchPageLimits {
    /// Maximum number of objects in one page of a search result.
    pub objects: usize,
    /// Maximum size of the objects in one page of a search result, as they are stored, in bytes. A
    /// page has at least one object, even if that object is larger.
    pub bytes: usize,
    /// Maximum number of objects that a search may read for one page.
    pub objects_read: usize,
    /// Maximum size of the objects that a search may read for one page, in bytes. The search reads
    /// at least one object.
    pub bytes_read: usize,
}

impl SearchPageLimits {
    /// Search limits that are so high that one page has all objects.
    pub const ALL: Self = Self {
        objects: usize::MAX,
        bytes: usize::MAX,
        objects_read: usize::MAX,
        bytes_read: usize::MAX,
    };
}

/// One page of the objects of `source` for which `matches` returns true, in the order of their ids,
/// after the id `after`. Also returns the id after which the next page begins, if there may be more
/// objects.
pub(crate) fn list(
    rows: &impl StateTableReader,
    source: &SearchCandidateSource,
    after: Option<ObjectId>,
    limits: SearchPageLimits,
    mut matches: impl FnMut(&DirectoryObject) -> Result<bool, Fault>,
) -> Result<(Vec<DirectoryObject>, Option<ObjectId>), Fault> {
    // Each arm ends the page at a limit before it reads the next object. A scan continues while its
    // callback returns true.
    let mut page = SearchPageBuilder::new(after, limits);
    let with_size = |value: &[u8]| Ok((decode(value)?, value.len()));
    match source {
        // This function does not use the search index, so `Prefiltered` means a full scan here.
        SearchCandidateSource::All | SearchCandidateSource::Prefiltered(_) => {
            let after = after.as_ref().map(|id| id.as_bytes().as_slice());
            rows.scan(&TABLE.raw, after, |_, value| {
                Ok(!page.end_if_full() && page.offer(decode(value)?, value.len(), &mut matches)?)
            })?;
        }
        SearchCandidateSource::Indexed(key) => index::scan(rows, key, after, |id| {
            if page.end_if_full() {
                return Ok(false);
            }
            match rows.get(&TABLE.raw, id.as_bytes(), with_size)? {
                Some((object, bytes)) => page.offer(object, bytes, &mut matches),
                None => Err(Fault::new("reading the index", "an object is missing")),
            }
        })?,
        SearchCandidateSource::Ids(ids) => {
            let start = after.map_or(0, |after| ids.partition_point(|id| *id <= after));
            for id in &ids[start..] {
                if page.end_if_full() {
                    break;
                }
                if let Some((object, bytes)) = rows.get(&TABLE.raw, id.as_bytes(), with_size)?
                    && !page.offer(object, bytes, &mut matches)?
                {
                    break;
                }
            }
        }
    }
    Ok(page.finish())
}

/// A page of a search result that is being filled.
struct SearchPageBuilder {
    limits: SearchPageLimits,
    objects: Vec<DirectoryObject>,
    /// Stored size of the matches. `objects_read` and `bytes_read` also count the other objects.
    bytes: usize,
    objects_read: usize,
    bytes_read: usize,
    /// The last object that was added to the page or ruled out. The next page begins after it.
    last_read: Option<ObjectId>,
    has_more: bool,
}

impl SearchPageBuilder {
    fn new(after: Option<ObjectId>, limits: SearchPageLimits) -> Self {
        Self {
            limits,
            objects: Vec::new(),
            bytes: 0,
            objects_read: 0,
            bytes_read: 0,
            last_read: after,
            has_more: false,
        }
    }

    /// Ends the page if it has reached a limit, and returns whether it has. Call it only when there
    /// is another object to read, because a page that ends here promises a next one.
    fn end_if_full(&mut self) -> bool {
        self.has_more = self.objects_read == self.limits.objects_read
            || self.bytes_read >= self.limits.bytes_read
            || self.objects.len() == self.limits.objects;
        self.has_more
    }

    /// Adds the object to the page if it matches, and returns whether the search may continue. If
    /// adding it would exceed the size limit, the page ends before this object.
    fn offer(
        &mut self,
        object: DirectoryObject,
        bytes: usize,
        matches: &mut impl FnMut(&DirectoryObject) -> Result<bool, Fault>,
    ) -> Result<bool, Fault> {
        let id = object.id;
        if matches(&object)? {
            self.bytes += bytes;
            if self.bytes > self.limits.bytes && !self.objects.is_empty() {
                self.has_more = true;
                return Ok(false);
            }
            self.objects.push(object);
        }
        self.objects_read += 1;
        self.bytes_read += bytes;
        self.last_read = Some(id);
        Ok(true)
    }

    fn finish(self) -> (Vec<DirectoryObject>, Option<ObjectId>) {
        let next = if self.has_more { self.last_read } else { None };
        (self.objects, next)
    }
}

pub(crate) fn encode(object: &DirectoryObject) -> Vec<u8> {
    encode_as::<proto::Object>(object)
}

/// The part of an encoded object that starts at its `attributes` field. `prost` encodes fields in
/// the order of their numbers, so this omits the version and the stamps, which every change
/// updates.
fn attributes_suffix(mut encoded: &[u8]) -> Result<&[u8], DecodeError> {
    while !encoded.is_empty() {
        let mut rest = encoded;
        let (field, wire_type) = decode_key(&mut rest)?;
        if field >= ATTRIBUTES_FIELD {
            break;
        }
        skip_field(wire_type, field, &mut rest, DecodeContext::default())?;
        encoded = rest;
    }
    Ok(encoded)
}

pub(crate) fn decode(bytes: &[u8]) -> Result<DirectoryObject, Fault> {
    load(proto::Object::decode(bytes).or_fault("reading a stored object")?)
}

row_bytes! { DirectoryObject: |object| encode(object); }

stored_struct! {
    DirectoryObject as Object, required as "tombstone.object" {
        id, kind, created, changed, version, password_version, attributes, is_vouched,
    }
}

stored_struct! { ChangeMetadata as Stamp, required as "stamp" { time as time_ms, client, actor } }

stored_oneof! {
    ChangeAuthor as actor::Actor in Actor.actor, required as "stamp.actor" {
        Unauthenticated => Anyone(proto::Nothing {}),
        Admin(name) => Operator(name),
        Account(id) => Account(id),
    }
}

stored_oneof! {
    AttributeValue as value::Value in Value.value, required as "value" {
        Text(text) => Text(text),
        Number(number) => Number(number),
    }
}

stored_oneof! {
    ObjectSelector as selector::Selector in Selector.selector, required as "selector" {
        AccountId(id) => Id(id),
        Username(name) => LoginName(name),
        GroupId(id) => GroupId(id),
        GroupName(name) => GroupName(name),
    }
}

stored_struct! { AttributeLabel as AttributeName, required as "attribute" { number, name } }

stored! { Cow<'static, str> as String: |text| text.to_string(), |field| Ok(field.into()); }

impl ProtobufFieldCodec<Vec<proto::Attribute>> for BTreeMap<AttributeNumber, Vec<AttributeValue>> {
    fn store(&self) -> Vec<proto::Attribute> {
        let attributes = self.iter().map(|(number, values)| proto::Attribute {
            number: number.0,
            values: values.store(),
        });
        attributes.collect()
    }

    fn load(messages: Vec<proto::Attribute>) -> Result<Self, Fault> {
        let mut attributes = Self::new();
        for message in messages {
            attributes.insert(AttributeNumber(message.number), load(message.values)?);
        }
        Ok(attributes)
    }
}
