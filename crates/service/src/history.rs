//! Reads the change history, and lists, restores and purges deleted objects.

pub(crate) mod changes;
pub(crate) mod deleted;
