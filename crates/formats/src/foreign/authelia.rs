//! Authelia's `users_database.yml`: a map `users` from usernames to their properties.

use saphyr_parser::{Event, Parser, ScalarStyle, StrInput};
use serde_json::Value;

use super::{Entry, member};
use crate::{json::JsonObjectMembers, lines::InvalidImportLine};

/// Maximum nesting of mappings and sequences in a user's properties.
const DEPTH_MAX: usize = 8;

struct Reader<'a> {
    parser: Parser<'a, StrInput<'a>>,
    /// Line of the last event or error.
    line: u64,
}

pub(super) fn read(text: &str) -> Result<Vec<Entry>, String> {
    let mut reader = Reader {
        parser: Parser::new_from_str(text),
        line: 1,
    };
    reader.users().map_err(|why| {
        format!(
            "line {}: not a valid Authelia users file: {why}",
            reader.line
        )
    })
}

impl<'a> Reader<'a> {
    fn next(&mut self) -> Result<Event<'a>, String> {
        match self.parser.next() {
            Some(Ok((event, span))) => {
                self.line = span.start.line() as u64;
                Ok(event)
            }
            Some(Err(error)) => {
                self.line = error.marker().line() as u64;
                Err(error.info().to_owned())
            }
            None => Err("unexpected end of file".to_owned()),
        }
    }

    fn users(&mut self) -> Result<Vec<Entry>, String> {
        // The first scalar is the key `users`, by which the format was detected.
        while !matches!(self.next()?, Event::Scalar(..)) {}
        if !matches!(self.next()?, Event::MappingStart(..)) {
            return Err("`users` must map usernames to their properties".to_owned());
        }
        let mut entries = Vec::new();
        while let Event::Scalar(name, ..) = self.next()? {
            let line = self.line;
            let first = self.next()?;
            entries.push((line, account(&name, self.value(first, 0)?)));
        }
        // The loop consumed the end of `users`. Only the ends of the top-level mapping, the
        // document and the stream may follow.
        match [self.next()?, self.next()?, self.next()?] {
            [Event::MappingEnd, Event::DocumentEnd, Event::StreamEnd] => Ok(entries),
            _ => Err("unexpected content after the users; check the indentation".to_owned()),
        }
    }

    /// Reads the value that begins with this event. Scalars are kept as strings, so that `007` and
    /// `no` are preserved.
    fn value(&mut self, first: Event<'a>, depth: usize) -> Result<Value, String> {
        if let Event::Scalar(text, style, ..) = &first {
            let is_null = *style == ScalarStyle::Plain && ["~", "null"].contains(&&**text);
            return Ok(if is_null {
                Value::Null
            } else {
                text.as_ref().into()
            });
        }
        let is_map = matches!(first, Event::MappingStart(..));
        let is_collection = is_map || matches!(first, Event::SequenceStart(..));
        if depth == DEPTH_MAX || !is_collection {
            return Err(
                "aliases and deep nesting are not supported; write the values out".to_owned(),
            );
        }
        let mut items = Vec::new();
        loop {
            let event = self.next()?;
            if matches!(event, Event::SequenceEnd | Event::MappingEnd) {
                break;
            }
            items.push(self.value(event, depth + 1)?);
        }
        if is_map {
            object(&items)
        } else {
            Ok(items.into())
        }
    }
}

/// Builds an object from the items of a YAML mapping, which alternate between keys and values.
fn object(items: &[Value]) -> Result<Value, String> {
    let mut map = serde_json::Map::new();
    for [key, value] in items.as_chunks().0 {
        let key = key.as_str().unwrap_or_default();
        if map.insert(key.to_owned(), value.clone()).is_some() {
            return Err(format!("the key `{key}` appears twice"));
        }
    }
    Ok(map.into())
}

/// Converts a user's properties to a JSON object with Quorid's keys.
fn account(name: &str, properties: Value) -> Result<JsonObjectMembers, InvalidImportLine> {
    let Value::Object(properties) = properties else {
        return Err(InvalidImportLine::new(
            name,
            "the user has no properties; check the indentation",
        ));
    };
    // Authelia writes every key, also without a value.
    let is_set = |value: &Value| {
        !value.is_null()
            && *value != ""
            && value.as_object().is_none_or(|object| !object.is_empty())
    };
    let mut members = vec![member("login_name", name)];
    for (key, value) in properties.into_iter().filter(|(_, value)| is_set(value)) {
        members.push(match key.as_str() {
            "password" => member("password_hash", value),
            "phone_number" => member("phone", value),
            "zoneinfo" => member("zone", value),
            _ => (key, value),
        });
    }
    Ok(JsonObjectMembers(members))
}
