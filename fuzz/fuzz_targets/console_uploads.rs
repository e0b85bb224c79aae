//! Fuzz target `console_uploads`. Its checks and initial inputs are in `quorid_web::fuzzing`.
#![no_main]

use quorid_web::fuzzing::{check, seeds};

libfuzzer_sys::fuzz_target!(
    init: quorid_fuzz::write_seeds(seeds),
    |data: &[u8]| check(data)
);
