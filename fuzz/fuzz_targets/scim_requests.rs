//! Fuzz target `scim_requests`. Its checks and initial inputs are in `quorid_scim::fuzzing`.
#![no_main]

use quorid_scim::fuzzing::{check, seeds};

libfuzzer_sys::fuzz_target!(
    init: quorid_fuzz::write_seeds(seeds),
    |data: &[u8]| check(data)
);
