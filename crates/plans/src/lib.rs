//! Specs and plans: the use cases that take several requests, for the command line and the web
//! console.
//!
//! Options, files, forms and realms become a *spec*. A *plan* compares the spec with the directory,
//! and sends the requests in an order in which an interruption lets nobody in. Its target is a
//! [`quorid_api::Client`]: one of the cluster in the command line, and one of its own server in the
//! console.
//!
//! **Invariant:** nothing here prints, opens a file or connects to another host. The interface does
//! that.
//!
//! This crate is internal: its public items may change in any version.

pub mod access;
pub mod app;
pub mod backups;
mod change;
mod confirmation;
pub mod document;
pub mod domain;
pub mod entry;
mod error;
mod files;
pub mod import;
mod level;
pub mod logout;
pub mod members;
pub mod names;
pub mod provider;
pub mod provisioning;
pub mod requirement;
pub mod reserved;
pub mod rule;
pub mod schema;
pub mod settings;
pub mod source;
pub mod source_spec;

pub use self::{
    change::Change,
    error::{Error, ErrorKind, Result},
    files::Files,
};
