//! Fuzz target `snapshots`. Its checks and initial inputs are in `quorid_node::fuzzing::snapshots`.
#![no_main]

use quorid_node::fuzzing::snapshots::{check, seeds};

libfuzzer_sys::fuzz_target!(
    init: quorid_fuzz::write_seeds(seeds),
    |data: &[u8]| check(data)
);
