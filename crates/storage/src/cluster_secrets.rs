//! File format of the cluster secrets in the data directory: a header line, the secrets, and a
//! checksum.
//!
//! A cluster secret is a key of 32 random bytes that wraps signing keys and TOTP seeds. It is on
//! the disk of every server, and never in the log or the state.

use std::{
    fs::{self, File},
    io::{self, Read as _},
    path::Path,
};

/// Name of the file with the cluster secrets in the data directory.
pub(super) const CLUSTER_SECRETS: &str = "cluster-secrets";

/// Maximum number of cluster secrets that a server stores.
pub const CLUSTER_SECRETS_MAX: usize = 4;

const HEADER: &[u8] = b"quorid cluster secrets 1\n";
const SECRET_BYTES: usize = 32;
const CHECKSUM_BYTES: usize = 4;
/// Number of bytes at the start of a damaged file that are searched for secrets.
const SEARCHED_BYTES: u64 = 1024;

/// Encodes the cluster secrets as the content of their file.
///
/// # Panics
///
/// If there are more than [`CLUSTER_SECRETS_MAX`] secrets.
pub(super) fn encode(secrets: &[[u8; SECRET_BYTES]]) -> Vec<u8> {
    assert!(
        secrets.len() <= CLUSTER_SECRETS_MAX,
        "the caller keeps only {CLUSTER_SECRETS_MAX} secrets"
    );
    let mut content = [HEADER, secrets.as_flattened()].concat();
    let checksum = crc32fast::hash(&content);
    content.extend(checksum.to_be_bytes());
    content
}

/// Decodes the file with the cluster secrets. Returns the error `InvalidData` if its content is
/// damaged.
pub(super) fn decode(content: &[u8]) -> io::Result<Vec<[u8; SECRET_BYTES]>> {
    let damaged = |why: &str| io::Error::new(io::ErrorKind::InvalidData, why);
    let (content, checksum) = content
        .split_last_chunk::<CHECKSUM_BYTES>()
        .ok_or_else(|| damaged("the file is not complete"))?;
    if crc32fast::hash(content) != u32::from_be_bytes(*checksum) {
        return Err(damaged(
            "the file is damaged: its checksum does not match its content",
        ));
    }
    let secrets = content
        .strip_prefix(HEADER)
        .ok_or_else(|| damaged("the file has an unknown format"))?;
    match secrets.as_chunks() {
        (secrets, []) if secrets.len() <= CLUSTER_SECRETS_MAX => Ok(secrets.to_vec()),
        _ => Err(damaged("the file has an unknown format")),
    }
}

/// Returns the list of cluster secrets with `newest` first. The oldest secrets beyond the maximum
/// number are dropped.
pub(super) fn with_newest(
    newest: [u8; SECRET_BYTES],
    stored: &[[u8; SECRET_BYTES]],
) -> Vec<[u8; SECRET_BYTES]> {
    let others = stored.iter().copied().filter(|secret| *secret != newest);
    std::iter::once(newest)
        .chain(others)
        .take(CLUSTER_SECRETS_MAX)
        .collect()
}

/// Renames the file to `cluster-secrets.damaged-N`, with the first free number. The caller syncs
/// the directory.
pub(super) fn set_aside(directory: &Path) -> io::Result<()> {
    let path = |number: u64| directory.join(format!("{CLUSTER_SECRETS}.damaged-{number}"));
    let mut number = 1;
    while path(number).try_exists()? {
        number += 1;
    }
    fs::rename(directory.join(CLUSTER_SECRETS), path(number))
}

/// Values that may be cluster secrets, from all readable files of a data directory whose names
/// begin with `cluster-secrets`. Checksums are ignored: the caller recognises a secret by its
/// fingerprint.
#[must_use]
pub fn secret_candidates(directory: &Path) -> Vec<[u8; SECRET_BYTES]> {
    let mut all = Vec::new();
    let Ok(entries) = fs::read_dir(directory) else {
        return all;
    };
    for entry in entries.flatten() {
        let path = entry.path();
        let name = entry.file_name();
        if name.to_string_lossy().starts_with(CLUSTER_SECRETS) && path.is_file() {
            let mut content = Vec::new();
            // The bytes before a read error are searched too.
            let _ = File::open(path)
                .and_then(|file| file.take(SEARCHED_BYTES).read_to_end(&mut content));
            all.extend(candidates(&content));
        }
    }
    all
}

/// Guesses at the secrets in a damaged file: the 32 bytes at every offset, in case the content has
/// shifted, and each stored secret with one bit flipped, for every bit.
fn candidates(content: &[u8]) -> impl Iterator<Item = [u8; SECRET_BYTES]> {
    let (stored, _) = content
        .get(HEADER.len()..)
        .unwrap_or_default()
        .as_chunks::<SECRET_BYTES>();
    let flipped = stored.iter().take(CLUSTER_SECRETS_MAX).flat_map(|secret| {
        (0..8 * SECRET_BYTES).map(move |bit| {
            let mut secret = *secret;
            secret[bit / 8] ^= 1 << (bit % 8);
            secret
        })
    });
    let shifted = (0..content.len()).filter_map(move |at| content[at..].first_chunk().copied());
    shifted.chain(flipped)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_read_in_their_order() {
        for count in 0..=CLUSTER_SECRETS_MAX {
            let secrets: Vec<_> = (0..).map(|byte| [byte; SECRET_BYTES]).take(count).collect();
            assert_eq!(decode(&encode(&secrets)).expect("whole"), secrets);
        }
    }

    #[test]
    fn every_flipped_bit_and_missing_byte_is_detected() {
        let whole = encode(&[[7; SECRET_BYTES], [9; SECRET_BYTES]]);
        for at in 0..whole.len() {
            let mut flipped = whole.clone();
            flipped[at] ^= 1;
            for damaged in [&flipped[..], &whole[..at]] {
                let error = decode(damaged).expect_err("damaged");
                assert_eq!(error.kind(), io::ErrorKind::InvalidData, "{at}");
            }
        }
    }

    #[test]
    fn no_flipped_bit_loses_a_secret_of_a_full_file() {
        let secrets = [0x0f, 0xf0, 0x33, 0xcc].map(|byte| [byte; SECRET_BYTES]);
        let whole = encode(&secrets);
        for bit in 0..8 * whole.len() {
            let mut damaged = whole.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert!(decode(&damaged).is_err(), "{bit}");
            let found: Vec<_> = candidates(&damaged).collect();
            assert!(secrets.iter().all(|secret| found.contains(secret)), "{bit}");
        }
    }

    #[test]
    fn the_newest_secret_is_the_first_and_the_oldest_one_is_dropped() {
        let stored = [[1; 32], [2; 32], [3; 32], [4; 32]];
        for (newest, expected) in [(9, [9, 1, 2, 3]), (3, [3, 1, 2, 4])] {
            let kept = with_newest([newest; 32], &stored);
            assert_eq!(kept, expected.map(|byte| [byte; 32]));
        }
    }
}
