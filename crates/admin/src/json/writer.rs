//! Converts encoded responses to JSON.
//!
//! It reads the encoded bytes in place. `prost_reflect::DynamicMessage` would copy every value, and
//! its JSON has no `null`s. The bytes come from this process, so they are known to be valid.

use base64::{display::Base64Display, prelude::BASE64_STANDARD};
use prost::{
    bytes::Buf as _,
    encoding::{WireType, decode_key, decode_varint},
};
use prost_types::Timestamp;
use quorid_api::proto::json_rule::Term;
use quorid_directory::Time;
use serde::{Serialize, Serializer, ser::SerializeMap};

use super::{
    shape::{Count, Field, Object, Shape},
    terms::translate,
};
use crate::convert::timestamp;

const VALID: &str = "this process has encoded the message";

/// The fields of an encoded message, by number.
pub struct Message<'a>(Vec<(u32, Encoded<'a>)>);

/// One encoded value. Its type uses only one of the fields.
#[derive(Clone, Copy, Default)]
struct Encoded<'a> {
    number: u64,
    bytes: &'a [u8],
}

impl<'a> Message<'a> {
    pub fn decode(mut rest: &'a [u8]) -> Self {
        let mut fields = Vec::new();
        while !rest.is_empty() {
            let (field, wire_type) = decode_key(&mut rest).expect(VALID);
            let number = if wire_type == WireType::SixtyFourBit {
                rest.get_u64_le()
            } else {
                decode_varint(&mut rest).expect(VALID)
            };
            let mut bytes: &[u8] = &[];
            if wire_type == WireType::LengthDelimited {
                (bytes, rest) = rest.split_at(number as usize);
            }
            fields.push((field, Encoded { number, bytes }));
        }
        Self(fields)
    }

    fn all(&self, field: u32) -> impl Iterator<Item = Encoded<'a>> {
        let values = self.0.iter().filter(move |(number, _)| *number == field);
        values.map(|(_, value)| *value)
    }

    fn get(&self, field: u32) -> Encoded<'a> {
        self.all(field).next().unwrap_or_default()
    }

    pub fn has(&self, field: u32) -> bool {
        self.all(field).next().is_some()
    }

    pub fn bytes(&self, field: u32) -> &'a [u8] {
        self.get(field).bytes
    }

    pub fn text(&self, field: u32) -> &'a str {
        str::from_utf8(self.bytes(field)).expect(VALID)
    }

    /// The values of a repeated string field.
    pub fn texts(&self, field: u32) -> impl Iterator<Item = &'a str> {
        self.all(field)
            .map(|value| str::from_utf8(value.bytes).expect(VALID))
    }

    /// The keys and values of a map field.
    fn entries(&self, field: u32) -> impl Iterator<Item = (&'a str, Encoded<'a>)> {
        let entries = self.all(field).map(|entry| Self::decode(entry.bytes));
        entries.map(|entry| (entry.text(1), entry.get(2)))
    }
}

pub fn to_json(object: &Object, message: &Message<'_>) -> Vec<u8> {
    let mut json = Vec::with_capacity(1024);
    write_object(object, message, &mut serde_json::Serializer::new(&mut json))
        .expect("all keys are strings");
    json.push(b'\n');
    json
}

/// Converts the value of one field to JSON.
pub fn field_to_json(field: &Field, message: &Message<'_>) -> Vec<u8> {
    serde_json::to_vec(&Single(field, message.get(field.number))).expect("all keys are strings")
}

pub(super) fn write_object<S: Serializer>(
    object: &Object,
    message: &Message<'_>,
    out: S,
) -> Result<S::Ok, S::Error> {
    let mut map = out.serialize_map(None)?;
    write_fields(object, message, &mut map)?;
    map.end()
}

fn write_fields<M: SerializeMap>(
    object: &Object,
    message: &Message<'_>,
    map: &mut M,
) -> Result<(), M::Error> {
    for field in &object.fields {
        if field.rule.hidden || field.rule.input {
            continue;
        }
        match field.flattened() {
            Some(inner) => write_fields(inner, &Message::decode(message.bytes(field.number)), map)?,
            None if field.rule.term() != Term::Unspecified => {
                let texts = message.texts(field.number);
                let mut texts =
                    texts.map(|text| translate(field.rule.term(), text, object, message));
                if field.count == Count::List {
                    map.serialize_entry(&field.key, &texts.collect::<Vec<_>>())?;
                } else {
                    map.serialize_entry(&field.key, &texts.next())?;
                }
            }
            None => map.serialize_entry(&field.key, &Values(field, message))?,
        }
    }
    Ok(())
}

/// All values of a field.
struct Values<'a>(&'a Field, &'a Message<'a>);

impl Serialize for Values<'_> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        let Self(field, message) = *self;
        let mut values = message.all(field.number);
        let is_packed = matches!(
            field.shape,
            Shape::Bool | Shape::Integer(_) | Shape::Enum(_)
        );
        match field.count {
            Count::One | Count::Optional => match values.next() {
                Some(value) => Single(field, value).serialize(out),
                None if is_packed && field.count == Count::One => {
                    Single(field, Encoded::default()).serialize(out)
                }
                None => out.serialize_none(),
            },
            Count::List if is_packed => {
                let numbers = values.flat_map(|value| unpack(value.bytes));
                out.collect_seq(numbers.map(|value| Single(field, value)))
            }
            Count::List => out.collect_seq(values.map(|value| Single(field, value))),
            Count::Map => {
                // The order of a map's entries is random.
                let mut entries: Vec<_> = message.entries(field.number).collect();
                entries.sort_by_key(|(key, _)| *key);
                out.collect_map(
                    entries
                        .into_iter()
                        .map(|(key, value)| (key, Single(field, value))),
                )
            }
        }
    }
}

fn unpack(mut rest: &[u8]) -> impl Iterator<Item = Encoded<'_>> {
    std::iter::from_fn(move || {
        let number = decode_varint(&mut rest).ok()?;
        Some(Encoded { number, bytes: &[] })
    })
}

/// One value of a field.
struct Single<'a>(&'a Field, Encoded<'a>);

impl Serialize for Single<'_> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        let Self(field, Encoded { number, bytes }) = *self;
        match &field.shape {
            Shape::Bool => out.serialize_bool(number != 0),
            Shape::Integer(range) if range.is_zigzag => {
                out.serialize_i64((number >> 1).cast_signed() ^ -(number & 1).cast_signed())
            }
            Shape::Integer(range) if range.min < 0 => out.serialize_i64(number.cast_signed()),
            Shape::Integer(_) => out.serialize_u64(number),
            Shape::Enum(names) => {
                let found = names.iter().find(|(value, _)| *value == number);
                found.map(|(_, name)| name).serialize(out)
            }
            Shape::Text => {
                let text = str::from_utf8(bytes).expect(VALID);
                out.serialize_str(if field.is_reference() {
                    id_or_name(text)
                } else {
                    text
                })
            }
            Shape::Bytes => out.collect_str(&Base64Display::new(bytes, &BASE64_STANDARD)),
            Shape::Time if field.is_milliseconds() => out.collect_str(&timestamp(Time(number))),
            Shape::Duration if field.is_milliseconds() => {
                out.serialize_str(&duration(number / 1000))
            }
            Shape::Time => {
                out.collect_str(&<Timestamp as prost::Message>::decode(bytes).expect(VALID))
            }
            Shape::Duration => out.serialize_str(&duration(Message::decode(bytes).get(1).number)),
            Shape::AnyValue => AnyValue(bytes).serialize(out),
            Shape::AnyObject => write_any_object(bytes, out),
            Shape::AnyList => write_any_list(bytes, out),
            Shape::Object(object) => write_object(object, &Message::decode(bytes), out),
        }
    }
}

/// Removes the prefix from a resource name such as `accounts/login:ana`.
fn id_or_name(resource: &str) -> &str {
    let prefixes = ["accounts/login:", "accounts/", "groups/name:", "groups/"];
    let stripped = prefixes
        .iter()
        .find_map(|prefix| resource.strip_prefix(prefix));
    stripped.unwrap_or(resource)
}

/// Writes a duration in the largest unit that divides it.
fn duration(seconds: u64) -> String {
    let mut units = [(86_400, 'd'), (3600, 'h'), (60, 'm')].into_iter();
    let unit = units.find(|(length, _)| seconds.is_multiple_of(*length));
    let (length, symbol) = unit.unwrap_or((1, 's'));
    format!("{}{symbol}", seconds / length)
}

/// An encoded `google.protobuf.Value`.
struct AnyValue<'a>(&'a [u8]);

impl Serialize for AnyValue<'_> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        let message = Message::decode(self.0);
        let (kind, value) = message.0.first().copied().unwrap_or_default();
        // The numbers are those of the fields in `struct.proto`.
        match kind {
            2 => match f64::from_bits(value.number) {
                number if number.fract() == 0.0 => out.serialize_i64(number as i64),
                number => out.serialize_f64(number),
            },
            3 => out.serialize_str(message.text(kind)),
            4 => out.serialize_bool(value.number != 0),
            5 => write_any_object(value.bytes, out),
            6 => write_any_list(value.bytes, out),
            _ => out.serialize_none(),
        }
    }
}

fn write_any_object<S: Serializer>(bytes: &[u8], out: S) -> Result<S::Ok, S::Error> {
    let message = Message::decode(bytes);
    out.collect_map(
        message
            .entries(1)
            .map(|(key, value)| (key, AnyValue(value.bytes))),
    )
}

fn write_any_list<S: Serializer>(bytes: &[u8], out: S) -> Result<S::Ok, S::Error> {
    out.collect_seq(
        Message::decode(bytes)
            .all(1)
            .map(|value| AnyValue(value.bytes)),
    )
}
