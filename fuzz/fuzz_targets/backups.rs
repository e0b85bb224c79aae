//! Fuzz target `backups`. Its checks and initial inputs are in `quorid_server::backup::fuzzing`.
#![no_main]

use quorid_server::backup::fuzzing::{check, seeds};

libfuzzer_sys::fuzz_target!(
    init: quorid_fuzz::write_seeds(seeds),
    |data: &[u8]| check(data)
);
