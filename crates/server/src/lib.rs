//! The Quorid server as a library: the code of `quorid serve`, and the certificates and settings
//! that other commands also use.

// The future of a request contains the futures of all layers below, so its type is deeply nested.
#![recursion_limit = "256"]

pub mod access;
pub mod addresses;
pub mod atomic_file;
pub mod audit;
pub mod backup;
pub mod build;
pub mod certs;
pub mod check;
pub mod config;
pub mod first_server;
pub mod frontend;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
pub mod hex;
pub mod logging;
pub mod logout_notices;
pub mod mail;
mod methods;
pub mod metrics;
pub mod named_server;
pub mod node;
pub mod passwords;
pub mod ports;
pub mod recover;
pub mod restore;
pub mod revoked;
pub mod salvage;
pub mod seams;
pub mod secrets;
pub mod serve;
pub mod service;
pub mod source;
pub mod state;
pub mod tls;
pub mod traces;
mod turns;

/// The compiled protobuf descriptors of messages between servers and of stored data.
pub const FILE_DESCRIPTOR_SET: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin"));
