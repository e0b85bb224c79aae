//! Fuzz target `import_files`. Its checks and initial inputs are in
//! `quorid_cli::fuzzing::import_files`.
#![no_main]

use quorid_cli::fuzzing::import_files::{check, seeds};

libfuzzer_sys::fuzz_target!(
    init: quorid_fuzz::write_seeds(seeds),
    |data: &[u8]| check(data)
);
