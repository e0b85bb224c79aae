//! The JSON form of the API's messages. The JSON API, the command line, configuration files and the
//! console's forms all follow it.

#![expect(
    missing_docs,
    reason = "for most parts of a shape, a comment would repeat the name"
)]

pub mod reader;
pub mod shape;
pub mod terms;
pub mod writer;

use prost::{Message, Name};
pub use prost_types::FieldMask;
use serde::{Serialize, Serializer};
use serde_json::{Map, Value};

use self::{reader::Reader, shape::Object};

/// A message of the API.
pub trait ApiMessage: Message + Name + Default + 'static {}

impl<M: Message + Name + Default + 'static> ApiMessage for M {}

/// Serializes a message as the JSON API does.
#[derive(Debug)]
pub struct Json<'a, M>(pub &'a M);

impl<M: Message + Name + 'static> Serialize for Json<'_, M> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        serialize(self.0, out)
    }
}

/// Serializes a message as the JSON API does, for `#[serde(serialize_with)]`.
pub fn serialize<M: Message + Name + 'static, S: Serializer>(
    message: &M,
    out: S,
) -> Result<S::Ok, S::Error> {
    let encoded = message.encode_to_vec();
    let object = Object::for_message::<M>();
    writer::write_object(&object, &writer::Message::decode(&encoded), out)
}

/// Returns a message as the JSON API would, so without the fields that only requests have.
pub fn to_value<M: Message + Name + 'static>(message: &M) -> Value {
    serialize(message, serde_json::value::Serializer).expect("all keys are strings")
}

/// Returns the [writable](Object::writable) fields of a message.
pub fn to_writable<M: ApiMessage>(message: &M) -> Value {
    let encoded = message.encode_to_vec();
    let object = Object::for_message::<M>().writable();
    let message = writer::Message::decode(&encoded);
    writer::write_object(&object, &message, serde_json::value::Serializer)
        .expect("all keys are strings")
}

/// Returns the values of a field as trimmed texts. `null` and `false` have none.
pub fn texts(json: &Value) -> Vec<String> {
    match json {
        Value::Null | Value::Bool(false) => Vec::new(),
        Value::String(text) => vec![text.trim().to_owned()],
        Value::Array(items) => items.iter().flat_map(texts).collect(),
        Value::Bool(true) | Value::Number(_) | Value::Object(_) => vec![json.to_string()],
    }
}

/// Reads a message as the body of a PATCH, and returns it with the fields that were given.
pub fn read<M: Message + Name + Default + 'static>(
    members: Map<String, Value>,
) -> Result<(M, FieldMask), Invalid> {
    let mut reader = Reader::new(true);
    let encoded = reader.object(&Object::for_message::<M>(), members)?;
    let message = M::decode(encoded.as_slice()).expect("the reader follows the message's shape");
    Ok((
        message,
        FieldMask {
            paths: reader.given,
        },
    ))
}

/// A JSON value that does not fit its field.
#[derive(Debug, thiserror::Error)]
#[error("{}: {why}", path.join("."))]
pub struct Invalid {
    /// Keys that lead to the value, the outermost first.
    pub path: Vec<String>,
    pub why: String,
}

impl Invalid {
    fn new(key: &str, why: &str) -> Self {
        Self {
            path: vec![key.to_owned()],
            why: why.to_owned(),
        }
    }

    /// A value has the wrong type. The callers up the stack add the [path](Self::within).
    fn expected(what: &str) -> Self {
        Self {
            path: Vec::new(),
            why: format!("expected {what}"),
        }
    }

    /// Puts a key in front of the path.
    pub fn within(mut self, key: &str) -> Self {
        self.path.insert(0, key.to_owned());
        self
    }
}

#[cfg(test)]
mod tests {
    use quorid_api::proto::{ListDormantAccountsRequest, Revocation};
    use serde_json::json;

    use super::*;

    fn parse<M: ApiMessage>(value: &Value) -> Result<M, Invalid> {
        let members = value.as_object().expect("an object").clone();
        read(members).map(|(message, _)| message)
    }

    #[test]
    fn milliseconds_are_timestamps_and_durations() {
        let given = json!({"issued_until": "2026-11-18T11:06:40.123Z"});
        let revocation: Revocation = parse(&given).expect("a time");
        assert_eq!(revocation.issued_until_ms, 1_795_000_000_123);
        assert_eq!(to_value(&revocation)["issued_until"], given["issued_until"]);
        assert_eq!(
            to_value(&Revocation::default())["issued_until"],
            Value::Null
        );

        let given = json!({"after": "2d"});
        let request: ListDormantAccountsRequest = parse(&given).expect("a duration");
        assert_eq!(request.after_ms, 172_800_000);
        assert_eq!(to_value(&request), given);
    }

    #[test]
    fn a_time_cannot_become_the_default() {
        for time in [
            json!("1970-01-01T00:00:00Z"),
            json!("1969-01-01T00:00:00Z"),
            json!(5),
        ] {
            let parsed = parse::<Revocation>(&json!({"issued_until": time}));
            assert_eq!(parsed.expect_err("rejected").path, ["issued_until"]);
        }
    }
}
