//! Connections of a Quorid server: certificates, TLS, listening ports and their limits.
//!
//! This crate is internal: its public items may change in any version.

pub mod certs;
pub mod named_server;
pub mod ports;
pub mod tls;
