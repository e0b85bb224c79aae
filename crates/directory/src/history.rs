//! The change history and what is built on it: earlier versions, undo, deleted objects, redaction
//! and retention.

pub(crate) mod change_record;
pub(crate) mod deleted;
pub(crate) mod recorded;
pub(crate) mod redaction;
pub(crate) mod retention;
pub(crate) mod revert;
pub(crate) mod versions;
