//! Documents: the configuration of a directory in one file, and the plan that makes the directory
//! equal to it.
//!
//! Every run compares anew, and each request depends only on the file and the directory. So the
//! next run completes an interrupted one.
//!
//! **Invariant:** a run keeps no state outside the directory. See docs/decisions/sso.md.
//!
//! **Invariant:** applying an export removes what the file omits only on the cluster that its
//! `exported_from` names.

pub(crate) mod app_attributes;
pub mod apply;
pub mod authors;
mod calls;
mod directory;
pub mod export;
pub mod file;
mod load;
mod members;
pub mod migration;
mod object;
pub mod plan;
mod providers;
pub mod resource;
mod secrets;
mod site;
mod targets;
mod upload;

pub use crate::reconcile::difference;

/// JSON Schema of the file. A test generates it from [`Document`](file::Document).
pub const SCHEMA: &str = include_str!("document/schema.json");
