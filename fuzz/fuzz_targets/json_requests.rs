//! Fuzz target `json_requests`. Its checks and initial inputs are in `quorid_rpc::json::fuzzing`.
#![no_main]

use quorid_rpc::json::fuzzing::{check, seeds};

libfuzzer_sys::fuzz_target!(
    init: quorid_fuzz::write_seeds(seeds),
    |data: &[u8]| check(data)
);
