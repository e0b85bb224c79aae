//! Apps, APIs and machines: their requested properties, their stored form, and the plan from one to the other.

pub(crate) mod document;
pub(crate) mod export;
pub(crate) mod grants;
pub(crate) mod keys;
pub(crate) mod machine;
pub(crate) mod plan;
pub(crate) mod plans;
pub(crate) mod record;
pub(crate) mod saml;
pub(crate) mod secrets;
pub(crate) mod settings;
pub(crate) mod snippet;
pub(crate) mod spec;
pub(crate) mod warnings;

pub(crate) use export::{Exporter, KEYED_ATTRIBUTES};
pub(crate) use plan::Planned;
pub(crate) use spec::AppSpec;
pub(crate) use warnings::after_renaming;
