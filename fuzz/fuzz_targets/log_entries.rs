//! Fuzz target `log_entries`. Its checks and initial inputs are in
//! `quorid_state::fuzzing::log_entries`.
#![no_main]

use quorid_state::fuzzing::log_entries::{check, seeds};

libfuzzer_sys::fuzz_target!(
    init: quorid_fuzz::write_seeds(seeds),
    |data: &[u8]| check(data)
);
