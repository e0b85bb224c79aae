//! The age header of a backup or a log segment. Beside the keys, it has a stanza that identifies
//! the file's history. A server can read that stanza, although it cannot decrypt the file.
//!
//! A *stanza* is an entry of the header, normally the file key wrapped for one recipient. The
//! *history* is a checksum of the last command in the file. A server compares it with its own log
//! to detect that the cluster's data was rolled back since.

use std::{
    collections::HashSet,
    io::{self, BufRead},
};

use age::{EncryptError, Encryptor, Recipient};
use age_core::format::{FileKey, Stanza};
use data_encoding::HEXLOWER;
use quorid_node::HistoryChecksum;

use super::{BackupFileError, BackupPublicKey};

/// First bytes of a file that age has encrypted.
pub(crate) const AGE: &[u8; 22] = b"age-encryption.org/v1\n";
const HISTORY_TAG: &str = "quorid-history";
/// Size limits of a header, enough for 150 recipients of any kind. The time that age needs to parse
/// a header grows with bytes times lines.
pub(crate) const BYTES_MAX: usize = 256 << 10;
const LINES_MAX: usize = 1024;

/// Wraps a recipient and appends the history stanza to its stanzas. The history cannot be a
/// separate recipient, because age requires all recipients to have the same labels.
struct WithHistory<'a> {
    recipient: &'a dyn Recipient,
    history: Option<HistoryChecksum>,
}

impl Recipient for WithHistory<'_> {
    fn wrap_file_key(&self, key: &FileKey) -> Result<(Vec<Stanza>, HashSet<String>), EncryptError> {
        let (mut stanzas, labels) = self.recipient.wrap_file_key(key)?;
        stanzas.extend(self.history.map(|history| Stanza {
            tag: HISTORY_TAG.to_owned(),
            args: vec![HEXLOWER.encode(&history)],
            body: Vec::new(),
        }));
        Ok((stanzas, labels))
    }
}

/// Begins an encrypted file. The first recipient carries `history`. Fails without recipients.
pub(super) fn encryptor<'a>(
    recipients: impl IntoIterator<Item = &'a BackupPublicKey>,
    mut history: Option<HistoryChecksum>,
) -> io::Result<Encryptor> {
    let recipients: Vec<_> = recipients
        .into_iter()
        .map(|key| WithHistory {
            recipient: key.as_age(),
            history: history.take(),
        })
        .collect();
    Encryptor::with_recipients(recipients.iter().map(|key| key as &dyn Recipient))
        .map_err(io::Error::other)
}

/// Extracts the history checksum from the first bytes of a file.
pub(crate) fn history_in(first_bytes: &[u8]) -> Option<HistoryChecksum> {
    let stanza = format!("-> {HISTORY_TAG} ");
    let hex = first_bytes
        .strip_prefix(AGE)?
        .split(|byte| *byte == b'\n')
        .take_while(|line| !is_mac_line(line))
        .find_map(|line| line.strip_prefix(stanza.as_bytes()))?;
    HEXLOWER.decode(hex).ok()?.try_into().ok()
}

/// Appends the rest of an age header to `header`, which has its first line. Fails if it exceeds the
/// limits. A truncated header is left for age to report.
pub(super) fn read_rest(reader: impl BufRead, header: &mut Vec<u8>) -> Result<(), BackupFileError> {
    let mut reader = reader.take(BYTES_MAX as u64);
    for _ in 0..LINES_MAX {
        let start = header.len();
        let read = reader
            .read_until(b'\n', header)
            .map_err(BackupFileError::Io)?;
        if reader.limit() == 0 {
            break;
        }
        if read == 0 || is_mac_line(&header[start..]) {
            return Ok(());
        }
    }
    Err(BackupFileError::damaged(
        "its encryption header is too large",
    ))
}

/// Whether this is the line with the MAC, which ends an age header.
fn is_mac_line(line: &[u8]) -> bool {
    line.starts_with(b"---")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::{BackupDecryptionKeys, segment::Segment};

    #[test]
    fn the_history_is_readable_without_a_key_and_does_not_hinder_decryption() {
        let (recipient, key) = BackupPublicKey::generate();
        let mut keys = BackupDecryptionKeys::default();
        keys.add_text(&key).unwrap();
        for history in [None, Some([7; 16])] {
            let encryptor = encryptor([&recipient, &recipient], history).unwrap();
            let file = encryptor.wrap_output(Vec::new()).unwrap().finish().unwrap();
            assert_eq!(history_in(&file), history);
            assert!(keys.open(&file).is_some());
        }
    }

    #[test]
    fn an_endless_header_is_rejected_after_a_bounded_read() {
        let many_stanzas = "-> X25519 a\n\n".repeat(500_000);
        let one_line = "a".repeat(many_stanzas.len());
        for forged in [many_stanzas, one_line] {
            let file = [AGE, forged.as_bytes()].concat();
            let mut rest = &file[..];
            let error = Segment::open(&mut rest, &BackupDecryptionKeys::default()).unwrap_err();
            assert!(error.to_string().contains("too large"), "{error}");
            assert!(file.len() - rest.len() < 2 * BYTES_MAX);
        }
    }
}
