//! Fuzz targets for the files and options that the command line reads, and for servers' answers
//! that it shows. Tests replay the inputs that the fuzzer has found. `quorid_corpus` explains what
//! a target is.

pub use crate::commands::import::fuzzing as import_files;
pub mod invitations;
pub mod keycloak_exports;
pub mod names;
pub mod operator_files;
pub mod server_answers;
pub mod sync_sources;
