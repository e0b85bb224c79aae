//! The Quorid server, put together: its settings, `quorid serve`, backups, and the commands for a
//! stopped server.
//!
//! This crate is internal: its public items may change in any version.

pub mod backup;
pub mod certificate_files;
pub mod check;
pub mod config;
pub mod first_server;
pub mod logging;
pub mod recover;
pub mod restore;
pub mod routes;
pub mod salvage;
pub mod serve;
