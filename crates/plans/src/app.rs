//! Apps, APIs and M2M apps: their spec, their stored form, and the plan from one to the other.

pub mod attribute;
pub mod batch;
pub(crate) mod export;
pub mod groups;
pub mod keys;
pub mod metadata;
pub mod plan;
pub mod spec;
pub mod stored;
pub mod warnings;
