//! Apps, APIs and M2M apps: their spec, their stored form, and the plan from one to the other.
//!
//! A *spec* is the requested configuration. An M2M (machine-to-machine) app calls APIs without a
//! user. All three kinds are stored as service accounts.

pub mod access;
pub mod attribute;
pub mod batch;
mod calls;
pub(crate) mod export;
pub mod groups;
pub mod keys;
pub mod logout;
mod message;
pub mod metadata;
pub mod plan;
mod report_calls;
mod resource;
pub mod setup;
pub mod spec;
mod sso_calls;
pub mod stored;
pub mod warnings;
