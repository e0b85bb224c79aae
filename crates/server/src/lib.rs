//! The Quorid server, put together: its settings, `quorid serve`, backups, and the commands for a stopped server.
//!
//! This crate is internal: its public items may change in any version.

// The future of a request contains the futures of all layers below, so its type is deeply nested.
#![recursion_limit = "256"]

pub mod backup;
pub mod check;
pub mod config;
pub mod first_server;
pub mod logging;
pub mod recover;
pub mod restore;
pub mod routes;
pub mod salvage;
pub mod serve;
