//! Fuzz target `saml_messages`. Its checks and initial inputs are in `quorid_saml::fuzzing`.
#![no_main]

use quorid_saml::fuzzing::{check, seeds};

libfuzzer_sys::fuzz_target!(
    init: quorid_fuzz::write_seeds(seeds),
    |data: &[u8]| check(data)
);
