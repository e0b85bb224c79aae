//! The base of a Quorid server: clock, randomness, network and threads, fair scheduling, the HTTP
//! client, traces and the audit log.
//!
//! This crate is internal: its public items may change in any version.

pub mod access;
pub mod admission;
pub mod atomic_file;
pub mod audit;
pub mod build;
pub mod egress;
pub mod http_client;
pub mod revoked;
pub mod seams;
pub mod source;
pub mod terminal;
pub mod timeout;
pub mod traces;
pub mod turns;
