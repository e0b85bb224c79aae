//! Fuzz target `server_answers`. Its checks and initial inputs are in
//! `quorid_cli::fuzzing::server_answers`.
#![no_main]

use quorid_cli::fuzzing::server_answers::{check, seeds};

libfuzzer_sys::fuzz_target!(
    init: quorid_fuzz::write_seeds(seeds),
    |data: &[u8]| check(data)
);
