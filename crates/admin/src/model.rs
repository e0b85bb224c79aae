//! Objects, attributes and the schema, which all features share.

mod calls;
pub mod entry;
pub mod names;
pub(crate) mod requests;
pub mod schema;
mod validate;
