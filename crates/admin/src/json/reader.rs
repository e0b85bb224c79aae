//! Converts JSON to encoded messages. An error names the field, and never quotes its value, which
//! may be a secret.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use prost::{
    Message as _,
    encoding::{WireType, encode_key, encode_varint},
};
use prost_types::Timestamp;
use quorid_api::{AccountName, GroupName, proto::json_rule::Reference};
use serde_json::{Map, Value};

use super::{
    Invalid,
    shape::{Count, Field, Integer, Object, Shape},
};
use crate::{convert::free_json, events::end_of_day};

/// Maximum nesting of free-form JSON, such as attributes.
const DEPTH_MAX: usize = 8;

/// Reads one JSON object.
pub struct Reader {
    /// Whether required fields may be missing.
    is_patch: bool,
    /// Paths of the fields that the object has, for `update_mask`.
    pub given: Vec<String>,
}

impl Reader {
    pub fn new(is_patch: bool) -> Self {
        Self {
            is_patch,
            given: Vec::new(),
        }
    }

    pub fn object(
        &mut self,
        object: &Object,
        mut json: Map<String, Value>,
    ) -> Result<Vec<u8>, Invalid> {
        // Unknown keys come first, because a misspelled key also makes a required one missing.
        let fields = object.keyed_fields();
        let is_known = |key: &String| fields.iter().any(|field| field.key == *key);
        if let Some(unknown) = json.keys().find(|key| !is_known(key)) {
            return Err(Invalid::new(unknown, "unknown field"));
        }
        self.fields(object, "", &mut json)
    }

    /// Encodes the fields of `object`, and removes them from `json`. `prefix` is the path of a
    /// flattened message.
    fn fields(
        &mut self,
        object: &Object,
        prefix: &str,
        json: &mut Map<String, Value>,
    ) -> Result<Vec<u8>, Invalid> {
        let mut encoded = Vec::new();
        let mut chosen: Vec<&Field> = Vec::new();
        for field in &object.fields {
            if field.rule.hidden || (field.rule.output && !field.rule.compared) {
                continue;
            }
            let path = format!("{prefix}{}", field.proto_name);
            if let Some(inner) = field.flattened() {
                let inner = self.fields(inner, &format!("{path}."), json)?;
                put_bytes(field.number, &inner, &mut encoded);
                continue;
            }
            let value = json.remove(&field.key);
            let is_given = value.is_some();
            if is_given {
                self.given.push(path);
            }
            let Some(value) = value.filter(|value| !value.is_null()) else {
                // A PATCH may omit a required field, but cannot clear it.
                if field.rule.required && (is_given || !self.is_patch) {
                    return Err(Invalid::new(&field.key, "is required"));
                }
                if field.rule.not_null && is_given {
                    return Err(Invalid::new(&field.key, "cannot be null"));
                }
                continue;
            };
            if field.oneof.is_some() {
                if let Some(other) = chosen.iter().find(|other| other.oneof == field.oneof) {
                    let why = format!("cannot be combined with {}", other.key);
                    return Err(Invalid::new(&field.key, &why));
                }
                chosen.push(field);
            }
            Self::values(field, value, &mut encoded).map_err(|error| error.within(&field.key))?;
        }
        Ok(encoded)
    }

    fn values(field: &Field, json: Value, encoded: &mut Vec<u8>) -> Result<(), Invalid> {
        match (field.count, json) {
            (Count::One | Count::Optional, json) => Self::value(field, field.number, json, encoded),
            (Count::List, Value::Array(items)) => {
                for (index, item) in items.into_iter().enumerate() {
                    Self::value(field, field.number, item, encoded)
                        .map_err(|error| error.within(&index.to_string()))?;
                }
                Ok(())
            }
            (Count::Map, Value::Object(members)) => {
                for (key, item) in members {
                    let mut entry = Vec::new();
                    put_bytes(1, key.as_bytes(), &mut entry);
                    Self::value(field, 2, item, &mut entry).map_err(|error| error.within(&key))?;
                    put_bytes(field.number, &entry, encoded);
                }
                Ok(())
            }
            (Count::List, _) => Err(Invalid::expected("an array")),
            (Count::Map, _) => Err(Invalid::expected("an object")),
        }
    }

    /// Encodes one value of a field, under the field number `number`.
    pub fn value(
        field: &Field,
        number: u32,
        json: Value,
        encoded: &mut Vec<u8>,
    ) -> Result<(), Invalid> {
        let bytes = match &field.shape {
            Shape::Bool => {
                let flag = json
                    .as_bool()
                    .ok_or_else(|| Invalid::expected("true or false"))?;
                put_number(number, flag.into(), encoded);
                return Ok(());
            }
            Shape::Integer(range) => {
                put_number(number, integer(*range, &json)?, encoded);
                return Ok(());
            }
            Shape::Enum(names) => {
                put_number(number, choice(names, &json)?, encoded);
                return Ok(());
            }
            Shape::Text => text(field, &json)?.into_bytes(),
            Shape::Bytes => {
                let bytes = json
                    .as_str()
                    .and_then(|text| BASE64_STANDARD.decode(text).ok());
                bytes.ok_or_else(|| Invalid::expected("a string in base64"))?
            }
            Shape::Time if field.is_milliseconds() => {
                let time = time(&json)?;
                put_number(number, milliseconds(time.seconds, time.nanos)?, encoded);
                return Ok(());
            }
            Shape::Duration if field.is_milliseconds() => {
                let length = duration(&json)?;
                put_number(number, milliseconds(length.seconds, length.nanos)?, encoded);
                return Ok(());
            }
            Shape::Time if field.rule.end_of_day => {
                let end = json.as_str().and_then(end_of_day);
                end.map_or_else(|| time(&json), Ok)?.encode_to_vec()
            }
            Shape::Time => time(&json)?.encode_to_vec(),
            Shape::Duration => duration(&json)?.encode_to_vec(),
            Shape::AnyValue => {
                check_value(&json, DEPTH_MAX)?;
                free_json::to_value(json).encode_to_vec()
            }
            Shape::AnyObject => {
                let members = members(json)?;
                check_members(&members, DEPTH_MAX)?;
                free_json::to_struct(members).encode_to_vec()
            }
            Shape::AnyList => {
                let Value::Array(items) = json else {
                    return Err(Invalid::expected("an array"));
                };
                check_items(&items, DEPTH_MAX)?;
                free_json::to_list(items).encode_to_vec()
            }
            Shape::Object(object) => Self::new(false).object(object, members(json)?)?,
        };
        put_bytes(number, &bytes, encoded);
        Ok(())
    }
}

fn members(json: Value) -> Result<Map<String, Value>, Invalid> {
    if let Value::Object(members) = json {
        Ok(members)
    } else {
        Err(Invalid::expected("an object"))
    }
}

fn text(field: &Field, json: &Value) -> Result<String, Invalid> {
    let text = json.as_str().ok_or_else(|| Invalid::expected("a string"))?;
    Ok(match field.rule.reference() {
        Reference::Unspecified => text.to_owned(),
        Reference::Account => AccountName::meant_by(text).to_string(),
        Reference::Group => GroupName::meant_by(text).to_string(),
    })
}

/// Returns the number as it is written in a varint.
fn integer(range: Integer, json: &Value) -> Result<u64, Invalid> {
    let Integer { min, max, .. } = range;
    let number = json.as_number().and_then(|number| number.as_i128());
    let number = number.filter(|number| (i128::from(min)..=i128::from(max)).contains(number));
    let number =
        number.ok_or_else(|| Invalid::expected(&format!("a whole number from {min} to {max}")))?;
    Ok(if range.is_zigzag {
        ((number << 1) ^ (number >> 127)) as u64
    } else {
        number as u64
    })
}

fn choice(names: &[(u64, String)], json: &Value) -> Result<u64, Invalid> {
    let found = names.iter().find(|(_, name)| json == name);
    found.map(|(number, _)| *number).ok_or_else(|| {
        let names: Vec<_> = names.iter().map(|(_, name)| name.as_str()).collect();
        Invalid::expected(&format!("one of {}", names.join(", ")))
    })
}

fn time(json: &Value) -> Result<Timestamp, Invalid> {
    let time = json.as_str().and_then(|text| text.parse().ok());
    time.ok_or_else(|| Invalid::expected("a time such as 2030-01-31T17:00:00Z"))
}

fn duration(json: &Value) -> Result<prost_types::Duration, Invalid> {
    let parsed = json
        .as_str()
        .and_then(|text| humantime::parse_duration(text).ok());
    let duration = parsed.and_then(|duration| duration.try_into().ok());
    duration.ok_or_else(|| Invalid::expected("a duration such as 20s, 90m or 30d"))
}

/// Converts a time or a duration. It must not become 0, which stands for the field's default.
fn milliseconds(seconds: i64, nanos: i32) -> Result<u64, Invalid> {
    let total = i128::from(seconds) * 1000 + i128::from(nanos) / 1_000_000;
    let total = u64::try_from(total).ok().filter(|total| *total > 0);
    total.ok_or_else(|| Invalid::expected("a time after 1970 or a positive duration, in range"))
}

/// Checks free-form JSON that may have `depth` levels of nesting.
fn check_value(json: &Value, depth: usize) -> Result<(), Invalid> {
    let depth = depth
        .checked_sub(1)
        .ok_or_else(|| Invalid::expected("less nesting"))?;
    // The message has a double, which would round a longer number.
    let is_exact = |number: f64| number.abs() < 2f64.powi(53);
    match json {
        Value::Number(number) if !number.as_f64().is_some_and(is_exact) => {
            Err(Invalid::expected("a string for a number this large"))
        }
        Value::Array(items) => check_items(items, depth),
        Value::Object(members) => check_members(members, depth),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => Ok(()),
    }
}

fn check_items(items: &[Value], depth: usize) -> Result<(), Invalid> {
    items.iter().try_for_each(|item| check_value(item, depth))
}

fn check_members(members: &Map<String, Value>, depth: usize) -> Result<(), Invalid> {
    for (key, value) in members {
        check_value(value, depth).map_err(|error| error.within(key))?;
    }
    Ok(())
}

pub fn put_number(field: u32, number: u64, encoded: &mut Vec<u8>) {
    encode_key(field, WireType::Varint, encoded);
    encode_varint(number, encoded);
}

pub fn put_bytes(field: u32, bytes: &[u8], encoded: &mut Vec<u8>) {
    encode_key(field, WireType::LengthDelimited, encoded);
    encode_varint(bytes.len() as u64, encoded);
    encoded.extend_from_slice(bytes);
}
