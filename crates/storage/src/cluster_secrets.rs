//! File format of the cluster secrets in the data directory: a header line, the secrets, and a checksum.

use std::io;

/// Name of the file with the cluster secrets in the data directory.
pub(super) const CLUSTER_SECRETS: &str = "cluster-secrets";

/// Maximum number of cluster secrets that a server stores.
pub const CLUSTER_SECRETS_MAX: usize = 4;

const HEADER: &[u8] = b"quorid cluster secrets 1\n";
const SECRET_BYTES: usize = 32;
const CHECKSUM_BYTES: usize = 4;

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
    fn the_newest_secret_is_the_first_and_the_oldest_one_is_dropped() {
        let stored = [[1; 32], [2; 32], [3; 32], [4; 32]];
        for (newest, expected) in [(9, [9, 1, 2, 3]), (3, [3, 1, 2, 4])] {
            let kept = with_newest([newest; 32], &stored);
            assert_eq!(kept, expected.map(|byte| [byte; 32]));
        }
    }
}
