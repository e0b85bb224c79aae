//! Code that several commands share: options, the client, input and output.
//!
//! **Invariant:** nothing here imports a command.

pub(crate) mod app;
pub(crate) mod assignment;
pub(crate) mod bucket;
pub(crate) mod cluster_cache;
pub(crate) mod confirmation;
pub(crate) mod consistency;
pub(crate) mod context;
pub(crate) mod creator;
pub(crate) mod destination;
pub(crate) mod document;
pub(crate) mod errors;
pub(crate) mod expectation;
pub(crate) mod files;
pub(crate) mod flags;
pub(crate) mod https;
pub(crate) mod installation;
pub(crate) mod login;
pub(crate) mod objects;
pub(crate) mod options;
pub(crate) mod password;
pub(crate) mod record;
pub(crate) mod run;
pub(crate) mod settings;
pub(crate) mod terminal;
mod users;
