//! Fuzz target `keycloak_exports`. Its checks and initial inputs are in
//! `quorid_cli::fuzzing::keycloak_exports`.
#![no_main]

use quorid_cli::fuzzing::keycloak_exports::{check, seeds};

libfuzzer_sys::fuzz_target!(
    init: quorid_fuzz::write_seeds(seeds),
    |data: &[u8]| check(data)
);
