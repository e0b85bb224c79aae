//! Inputs of the fuzz targets: their encoding, and tests that replay `fuzz/corpus`.
//!
//! A target is a module beside its decoder, with two functions: `check` must not panic for any
//! input, and `seeds` returns valid inputs. It is compiled for the tests of its crate and with the
//! feature `fuzzing`.

use std::{
    fs::{self, File},
    io::Read as _,
    panic,
    path::PathBuf,
};

use prost::Message;

/// Creates a fuzz input: a byte that selects the kind of message, then the encoded message.
pub fn seed(kind: u8, message: &impl Message) -> Vec<u8> {
    let mut bytes = vec![kind];
    message
        .encode(&mut bytes)
        .expect("a vector has room for any message");
    bytes
}

/// Decodes a fuzz input as a sequence of messages, each with its length before it, until the first
/// invalid message.
pub fn sequence<M: Message + Default>(mut bytes: &[u8]) -> Vec<M> {
    let mut messages = Vec::new();
    while !bytes.is_empty() {
        let Ok(message) = M::decode_length_delimited(&mut bytes) else {
            break;
        };
        messages.push(message);
    }
    messages
}

/// File name extension of the archives with fuzzing inputs. Each archive has the name of its fuzz
/// target.
const ARCHIVE: &str = ".tar.zst";

fn corpus() -> PathBuf {
    PathBuf::from(concat!(env!("CARGO_MANIFEST_DIR"), "/../../fuzz/corpus"))
}

/// Returns the inputs of a target with their names: those in its archive, and those that once
/// failed, which are files.
fn inputs(target: &str) -> Vec<(String, Vec<u8>)> {
    let mut inputs = Vec::new();
    let archive = format!("{target}{ARCHIVE}");
    let file = File::open(corpus().join(&archive)).expect("the target's archive");
    let mut packed = tar::Archive::new(zstd::Decoder::new(file).expect("a decoder"));
    for entry in packed.entries().expect("an archive") {
        let mut entry = entry.expect("an input");
        let name = format!("{} in {archive}", entry.path().expect("a name").display());
        let mut input = Vec::new();
        entry.read_to_end(&mut input).expect("read");
        inputs.push((name, input));
    }
    assert!(!inputs.is_empty(), "no inputs in {archive}");
    let failed = corpus().join(target);
    if failed.exists() {
        for entry in fs::read_dir(failed).expect("a directory") {
            let path = entry.expect("an input").path();
            inputs.push((path.display().to_string(), fs::read(&path).expect("read")));
        }
    }
    inputs
}

/// Checks the seeds and the stored inputs of a target.
pub fn replay(target: &str, check: fn(&[u8]), seeds: fn() -> Vec<Vec<u8>>) {
    for seed in seeds() {
        check(&seed);
    }
    for (name, input) in inputs(target) {
        let checked = panic::catch_unwind(|| check(&input));
        assert!(checked.is_ok(), "it fails with {name}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_corpus_of_each_target_is_replayed() {
        let (mut source, mut paths) = (String::new(), vec![corpus().join("../../crates")]);
        while let Some(path) = paths.pop() {
            if let Ok(entries) = fs::read_dir(&path) {
                paths.extend(entries.map(|entry| entry.unwrap().path()));
            } else if path.extension().is_some_and(|end| end == "rs") {
                source += &fs::read_to_string(path).unwrap();
            }
        }
        for entry in fs::read_dir(corpus().join("../fuzz_targets")).unwrap() {
            let name = entry.unwrap().file_name().into_string().unwrap();
            let call = format!("quorid_corpus::replay({:?}", name.trim_end_matches(".rs"));
            assert!(source.contains(&call), "no test has {call}");
        }
    }
}
