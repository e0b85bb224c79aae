//! The admin use cases: a method of [`call::Call`] for each call of the API, and the plans behind
//! those that take several steps.
//!
//! Options, files, forms and realms become a *spec*. A *plan* compares the spec with the directory,
//! and orders its requests so that an interruption never grants unintended access. It sends them
//! through a [`quorid_api::Client`], which on a server calls these methods directly.
//!
//! **Invariant:** no plan prints, opens a file or connects to another host. The interface does
//! that.
//!
//! This crate is internal: its public items may change in any version.

pub mod accounts;
pub mod apps;
pub mod authentication;
pub mod call;
mod change;
pub mod cluster;
mod convert;
pub mod document;
mod error;
pub mod events;
pub mod export;
mod files;
pub mod forward;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
pub mod groups;
pub mod history;
pub mod import;
pub mod json;
mod local;
pub mod methods;
pub mod model;
mod patch;
pub mod providers;
pub mod provisioning;
mod reconcile;
mod retries;
pub mod site;
pub mod sources;
pub mod status;

pub use self::{
    change::{Change, abbreviate},
    cluster::invitation_calls::shared_email,
    convert::change as change_message,
    error::{Error, ErrorKind, Result},
    files::{Files, Pasted, trim_secret},
    local::client,
    reconcile::Effect,
};
