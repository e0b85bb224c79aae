//! Fields of messages in the JSON of the command line. `build.rs` lists the messages.

use prost_types::Timestamp;
use serde::Serializer;

/// Writes a time by RFC 3339, and an empty text for none.
pub(crate) fn time<S: Serializer>(time: &Option<Timestamp>, to: S) -> Result<S::Ok, S::Error> {
    match time {
        Some(time) => to.collect_str(time),
        None => to.serialize_str(""),
    }
}

pub(crate) fn is_set<S: Serializer>(text: &str, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_bool(!text.is_empty())
}
