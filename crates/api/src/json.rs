//! Fields of messages in the JSON of the command line. `build/main.rs` lists the messages.

use prost_types::Timestamp;
use serde::Serializer;

/// Writes a time in RFC 3339 format, or an empty string for `None`.
pub(crate) fn time<S: Serializer>(
    time: &Option<Timestamp>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    match time {
        Some(time) => serializer.collect_str(time),
        None => serializer.serialize_str(""),
    }
}
