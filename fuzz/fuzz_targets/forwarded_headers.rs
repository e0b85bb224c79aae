//! Fuzz target `forwarded_headers`. Its checks and initial inputs are in
//! `quorid_net::ports::fuzzing`.
#![no_main]

use quorid_net::ports::fuzzing::{check, seeds};

libfuzzer_sys::fuzz_target!(
    init: quorid_fuzz::write_seeds(seeds),
    |data: &[u8]| check(data)
);
