//! Use cases that apply to every kind of object: create, read, search, change and delete. Also
//! custom attributes.

pub(crate) mod objects;
pub(crate) mod reading;
pub(crate) mod schema;
