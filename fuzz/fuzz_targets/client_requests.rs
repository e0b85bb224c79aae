//! Fuzz target `client_requests`. Its checks and initial inputs are in `quorid_admin::fuzzing`.
#![no_main]

use quorid_admin::fuzzing::{check, seeds};

libfuzzer_sys::fuzz_target!(
    init: quorid_fuzz::write_seeds(seeds),
    |data: &[u8]| check(data)
);
