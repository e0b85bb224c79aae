//! Fuzz target `sync_sources`. Its checks and initial inputs are in
//! `quorid_cli::fuzzing::sync_sources`.
#![no_main]

use quorid_cli::fuzzing::sync_sources::{check, seeds};

libfuzzer_sys::fuzz_target!(
    init: quorid_fuzz::write_seeds(seeds),
    |data: &[u8]| check(data)
);
