//! The file format of a log segment: one protobuf message, compressed and encrypted like a backup.

use std::io::{self, Read, Write as _};

use bytes::Bytes;
use prost::Message;
use quorid_api::proto::BackupSecret;
use quorid_directory::Time;
use quorid_node::{AppliedEntries, HistoryChecksum};
use quorid_state::PartlyDecodedLogCommand;
use quorid_storage::{LogPayload, RaftLogPosition};

use super::{
    BackupDecryptionKeys, BackupFileError, BackupPublicKey,
    header::encryptor,
    reader::{expect_end, open_content},
    writer::begin_content,
};

/// First bytes after decryption and decompression. The last one is the version of the layout.
pub(super) const MAGIC: &[u8; 16] = b"quorid log\n\0\0\0\0\x01";
/// Size of the entries at which a segment ends. A larger entry gets a segment of its own.
pub(crate) const ENTRY_BYTES: u64 = 4 << 20;
/// Largest content that a reader accepts, which is far above the largest entry.
const CONTENT_BYTES_MAX: u64 = 64 << 20;

/// Consecutive applied log entries.
#[derive(Clone, Message)]
pub(crate) struct Segment {
    #[prost(string, tag = "1")]
    pub(crate) cluster_id: String,
    /// Index of the first entry.
    #[prost(uint64, tag = "2")]
    pub(crate) first: u64,
    #[prost(message, repeated, tag = "3")]
    entries: Vec<Entry>,
    /// Every change acknowledged before this time is in this segment or an earlier one.
    #[prost(uint64, tag = "4")]
    pub(crate) time_ms: u64,
    /// Checksum over all rows of the state after the last entry, with which a replay verifies its
    /// result. Empty if the server no longer knew it.
    #[prost(bytes = "vec", tag = "5")]
    pub(crate) sum: Vec<u8>,
    /// The cluster secrets, so that a replay can continue past a key rotation.
    #[prost(message, repeated, tag = "6")]
    pub(crate) secrets: Vec<BackupSecret>,
}

/// A log entry. Its index follows from its position in the segment. One with neither a command nor
/// a cluster membership is blank.
#[derive(Clone, Message)]
struct Entry {
    #[prost(uint64, tag = "1")]
    term: u64,
    #[prost(bytes = "bytes", optional, tag = "2")]
    command: Option<Bytes>,
    #[prost(bytes = "bytes", optional, tag = "3")]
    membership: Option<Bytes>,
}

impl Segment {
    /// Creates a segment from applied entries.
    ///
    /// `confirmed` is a time at which these entries were proven to be the end of the log, and
    /// becomes `time_ms`. Without it, that is the time of the last command, or 0 if there is none.
    pub(crate) fn new(
        cluster_id: String,
        applied: AppliedEntries,
        confirmed: Option<Time>,
    ) -> Self {
        let last_command = || last_command_time(&applied.entries);
        let time = confirmed.or_else(last_command).unwrap_or_default();
        let first = applied.entries.first().map_or(0, |(at, _)| at.index);
        let entries = applied.entries.into_iter().map(|(at, payload)| {
            let (command, membership) = match payload {
                LogPayload::Blank => (None, None),
                LogPayload::Command(bytes) => (Some(bytes), None),
                LogPayload::Membership(bytes) => (None, Some(bytes)),
            };
            Entry {
                term: at.term,
                command,
                membership,
            }
        });
        Self {
            cluster_id,
            first,
            entries: entries.collect(),
            time_ms: time.0,
            sum: applied
                .sum
                .map(|sum| sum.to_bytes().to_vec())
                .unwrap_or_default(),
            secrets: applied
                .secrets
                .iter()
                .map(|secret| BackupSecret {
                    value: secret.expose().to_vec(),
                })
                .collect(),
        }
    }

    /// Index of the last entry.
    pub(crate) fn last(&self) -> u64 {
        self.first
            .saturating_add(self.entries.len() as u64)
            .saturating_sub(1)
    }

    pub(crate) fn entries(&self) -> impl Iterator<Item = (RaftLogPosition, LogPayload)> {
        (self.first..=self.last())
            .zip(&self.entries)
            .map(|(index, entry)| {
                let payload = match (&entry.command, &entry.membership) {
                    (Some(command), _) => LogPayload::Command(command.clone()),
                    (None, Some(membership)) => LogPayload::Membership(membership.clone()),
                    (None, None) => LogPayload::Blank,
                };
                let term = entry.term;
                (RaftLogPosition { term, index }, payload)
            })
    }

    /// Compresses and encrypts the segment. Fails without recipients. `history` goes into the
    /// unencrypted header, so that a server can later tell whether the file is from its own log.
    pub(crate) fn seal(
        &self,
        recipients: &[BackupPublicKey],
        history: Option<HistoryChecksum>,
    ) -> io::Result<Vec<u8>> {
        let sealed = encryptor(recipients, history)?.wrap_output(Vec::new())?;
        let mut encoder = begin_content(sealed, MAGIC)?;
        encoder.write_all(&self.encode_to_vec())?;
        // End the compression, then the encryption around it.
        encoder.finish()?.finish()
    }

    /// Reads and verifies a whole segment.
    pub(crate) fn open(
        from: impl Read,
        keys: &BackupDecryptionKeys,
    ) -> Result<Self, BackupFileError> {
        let (mut content, _) = open_content(from, keys, MAGIC)?;
        let mut bytes = Vec::new();
        let read = content
            .by_ref()
            .take(CONTENT_BYTES_MAX)
            .read_to_end(&mut bytes);
        read.map_err(BackupFileError::from_io)?;
        // This also rejects content that is longer than the limit.
        expect_end(&mut content)?;
        Self::decode(Bytes::from(bytes)).map_err(BackupFileError::damaged)
    }
}

/// The time of the last command among these entries.
pub(crate) fn last_command_time(entries: &[(RaftLogPosition, LogPayload)]) -> Option<Time> {
    let mut newest_first = entries.iter().rev();
    newest_first.find_map(|(_, payload)| command_time(payload))
}

/// The time at which a server received a command. Other entries have none.
pub(crate) fn command_time(payload: &LogPayload) -> Option<Time> {
    let LogPayload::Command(command) = payload else {
        return None;
    };
    Some(PartlyDecodedLogCommand::read(command).ok()?.time())
}
