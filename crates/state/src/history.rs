//! Tables of change records, deleted objects and reserved usernames.

pub(crate) mod change;
pub(crate) mod expirations;
pub(crate) mod redaction;
pub(crate) mod tombstone;
