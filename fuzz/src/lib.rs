//! Shared code of the fuzz targets. fuzz/README.md describes the targets.

use std::{env, fs, path::PathBuf, process};

/// Environment variable with the path of a directory. If it is set, a fuzz target writes its
/// initial inputs there and ends.
const SEEDS_VARIABLE: &str = "QUORID_FUZZ_SEEDS";

/// Writes the initial inputs of a fuzz target to files and ends the process, if the variable
/// `QUORID_FUZZ_SEEDS` is set.
pub fn write_seeds(seeds: fn() -> Vec<Vec<u8>>) {
    let Some(folder) = env::var_os(SEEDS_VARIABLE).map(PathBuf::from) else {
        return;
    };
    for (number, seed) in seeds().iter().enumerate() {
        let file = folder.join(format!("seed-{number}"));
        fs::write(&file, seed).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
    }
    process::exit(0);
}
