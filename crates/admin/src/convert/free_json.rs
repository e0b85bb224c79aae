//! Conversion between JSON and `google.protobuf.Value`.

use prost_types::{ListValue, Struct, Value, value::Kind};
use serde_json::{Map, Value as Json};

/// Converts a protobuf value to JSON. A whole number becomes an integer.
pub(crate) fn to_json(value: Value) -> Json {
    match value.kind {
        None | Some(Kind::NullValue(_)) => Json::Null,
        Some(Kind::BoolValue(flag)) => flag.into(),
        Some(Kind::NumberValue(number)) => {
            let integer = number.to_string().parse::<i64>();
            integer.map_or_else(|_| number.into(), Json::from)
        }
        Some(Kind::StringValue(text)) => text.into(),
        Some(Kind::ListValue(list)) => list.values.into_iter().map(to_json).collect(),
        Some(Kind::StructValue(object)) => {
            let fields = object.fields.into_iter();
            fields.map(|(key, value)| (key, to_json(value))).collect()
        }
    }
}

/// Converts JSON to a protobuf value. Integers above 2^53 are rounded.
pub(crate) fn to_value(json: Json) -> Value {
    let kind = match json {
        Json::Null => Kind::NullValue(0),
        Json::Bool(flag) => Kind::BoolValue(flag),
        Json::Number(number) => Kind::NumberValue(number.as_f64().unwrap_or_default()),
        Json::String(text) => Kind::StringValue(text),
        Json::Array(values) => Kind::ListValue(to_list(values)),
        Json::Object(fields) => Kind::StructValue(to_struct(fields)),
    };
    Value { kind: Some(kind) }
}

/// Like [`to_value`], for an array.
pub(crate) fn to_list(values: Vec<Json>) -> ListValue {
    ListValue {
        values: values.into_iter().map(to_value).collect(),
    }
}

/// Like [`to_value`], for an object.
pub(crate) fn to_struct(fields: Map<String, Json>) -> Struct {
    let fields = fields.into_iter();
    Struct {
        fields: fields.map(|(key, json)| (key, to_value(json))).collect(),
    }
}
