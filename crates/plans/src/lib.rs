//! Specs and plans: the use cases that take several requests, for the command line and the web
//! console.
//!
//! Options, files, forms and realms become a *spec*. A *plan* compares the spec with the directory,
//! and orders its requests so that an interruption never grants unintended access. It sends them
//! through a [`quorid_api::Client`], which is connected to the cluster in the CLI, and to the local
//! server in the console.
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
mod requests;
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
