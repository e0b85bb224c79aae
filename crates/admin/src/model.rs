//! Objects, attributes and the schema, which all features share.

pub mod attributes;
mod calls;
pub mod entry;
pub mod names;
pub(crate) mod patch;
pub(crate) mod requests;
pub(crate) mod resource;
pub mod schema;
pub mod typed;
mod validate;
