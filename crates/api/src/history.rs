//! Calls about the change history and deleted objects.

pub(crate) mod changes;
pub(crate) mod deleted;
