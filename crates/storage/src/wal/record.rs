//! Records of the log, and their encoding.
//!
//! A record is its type (4 bytes), its fields, and the CRC-32 of both (widened to 8 bytes). Numbers
//! are big-endian. An optional field begins with the byte 0 or 1. Every value has one encoding
//! only.

use std::io;

use bytes::{BufMut as _, Bytes};

use crate::log::{LogPayload, RaftLogPosition, RaftLogSummary, StoredRaftVote};

/// Size of the type at the beginning of each record. Its first three bytes are always 0.
pub(super) const TYPE_BYTES: usize = 4;
/// Maximum size of a record's *head*, which is all that precedes a payload. A summary has no
/// payload and is the longest head.
pub(super) const HEAD_BYTES_MAX: usize = 91;

// Types of a record.
const VOTE: u32 = 0;
const ENTRY: u32 = 1;
const COMMITTED: u32 = 2;
const TRUNCATED_AFTER: u32 = 3;
const PURGED: u32 = 4;
const SUMMARY: u32 = 5;

// Kinds of an entry's payload.
const BLANK: u8 = 0;
const COMMAND: u8 = 1;
const MEMBERSHIP: u8 = 2;

/// The first field of a summary.
const SUMMARY_VERSION: u8 = 1;

/// Maximum size of a log entry in bytes. Commands are much smaller, because the size of requests is
/// limited.
const PAYLOAD_BYTES_MAX: usize = 16 << 20;

/// A record of the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum LogRecord {
    Vote(StoredRaftVote),
    Entry(RaftLogPosition, LogPayload),
    Committed(RaftLogPosition),
    /// All entries after this position are removed.
    TruncatedAfter(Option<RaftLogPosition>),
    /// All entries up to this position are removed.
    Purged(RaftLogPosition),
    /// The effect of all earlier records.
    Summary {
        summary: RaftLogSummary,
        /// Sync mark: all bytes of the log before this offset were on disk when the record was
        /// written. If a record before the offset is unreadable, it was damaged later, and not by a
        /// power cut.
        synced: Option<u64>,
    },
}

/// A record that cannot be decoded.
#[derive(Debug)]
pub(crate) struct UnreadableLogRecord {
    /// Offset in the content up to which the decoder had read when it failed.
    pub(super) read_to: usize,
    pub(super) error: io::Error,
}

impl LogRecord {
    /// Adds the effect of this record to the summary of the records before it. Fails if it
    /// contradicts them; `log` is changed even then.
    pub(super) fn apply_to(&self, log: &mut RaftLogSummary) -> io::Result<()> {
        let before = *log;
        let is_valid = match self {
            Self::Vote(vote) => {
                log.vote = Some(*vote);
                // A vote may be repeated, become committed, or move to a higher term.
                let rank = |vote: &StoredRaftVote| (vote.term, vote.committed);
                before
                    .vote
                    .is_none_or(|last| last == *vote || rank(&last) < rank(vote))
            }
            Self::Entry(at, _) => {
                log.last = Some(*at);
                let follows = |last: RaftLogPosition| {
                    last.term <= at.term && last.index.checked_add(1) == Some(at.index)
                };
                at.index < u64::MAX && before.last.is_none_or(follows)
            }
            Self::Committed(at) => {
                log.committed = Some(*at);
                // The committed position never moves back, and never passes the last entry.
                before.committed <= Some(*at) && Some(*at) <= before.last
            }
            Self::TruncatedAfter(kept) => {
                log.last = before.last.min(*kept);
                // Committed entries are never truncated.
                *kept >= before.committed
            }
            Self::Purged(at) => {
                log.purged = before.purged.max(Some(*at));
                // A purge may go beyond the last entry. The log then continues after `at`.
                log.last = before.last.max(Some(*at));
                true
            }
            Self::Summary { summary, .. } => {
                *log = *summary;
                true
            }
        };
        if is_valid {
            return Ok(());
        }
        let why = format!("a record would take the log from {before:?} to {log:?}");
        Err(io::Error::new(io::ErrorKind::InvalidData, why))
    }

    /// Appends the encoded record to `to`, and returns its size in bytes.
    pub(crate) fn encode(&self, to: &mut Vec<u8>) -> io::Result<u64> {
        let start = to.len();
        match self {
            Self::Vote(vote) => {
                to.put_u32(VOTE);
                put_vote(to, *vote);
            }
            Self::Entry(at, payload) => {
                let kind = match payload {
                    LogPayload::Blank => BLANK,
                    LogPayload::Command(_) => COMMAND,
                    LogPayload::Membership(_) => MEMBERSHIP,
                };
                let bytes = payload.bytes();
                if bytes.len() > PAYLOAD_BYTES_MAX {
                    return Err(io::Error::other("log entry too large"));
                }
                to.put_u32(ENTRY);
                put_position(to, *at);
                to.put_u8(kind);
                to.put_u32(bytes.len() as u32);
                to.put_slice(bytes);
            }
            Self::Committed(at) => {
                to.put_u32(COMMITTED);
                put_position(to, *at);
            }
            Self::TruncatedAfter(kept) => {
                to.put_u32(TRUNCATED_AFTER);
                put_optional(to, *kept, put_position);
            }
            Self::Purged(at) => {
                to.put_u32(PURGED);
                put_position(to, *at);
            }
            Self::Summary { summary, synced } => {
                to.put_u32(SUMMARY);
                to.put_u8(SUMMARY_VERSION);
                put_optional(to, summary.vote, put_vote);
                for position in [summary.last, summary.committed, summary.purged] {
                    put_optional(to, position, put_position);
                }
                put_optional(to, *synced, Vec::put_u64);
            }
        }
        let checksum = crc32fast::hash(&to[start..]);
        to.put_u64(checksum.into());
        Ok((to.len() - start) as u64)
    }

    /// Decodes the record at the offset `start` of `content`. Also returns the offset at which it
    /// ends.
    pub(crate) fn decode(
        content: &Bytes,
        start: usize,
    ) -> Result<(Self, usize), UnreadableLogRecord> {
        let mut decoder = LogRecordDecoder { content, at: start };
        let record = decoder.record();
        let read_to = decoder.at;
        match record {
            Ok(record) => Ok((record, read_to)),
            Err(error) => Err(UnreadableLogRecord { read_to, error }),
        }
    }

    /// Whether these bytes begin with the type of a record.
    pub(super) fn may_begin(bytes: &[u8]) -> bool {
        let kind = bytes.first_chunk().copied().map(u32::from_be_bytes);
        kind.is_some_and(|kind| kind <= SUMMARY)
    }
}

fn put_position(to: &mut Vec<u8>, at: RaftLogPosition) {
    to.put_u64(at.term);
    to.put_u64(at.index);
}

fn put_vote(to: &mut Vec<u8>, vote: StoredRaftVote) {
    to.put_u64(vote.term);
    to.put_u64(vote.candidate);
    to.put_u8(vote.committed.into());
}

fn put_optional<T>(to: &mut Vec<u8>, value: Option<T>, put: fn(&mut Vec<u8>, T)) {
    to.put_u8(value.is_some().into());
    if let Some(value) = value {
        put(to, value);
    }
}

struct LogRecordDecoder<'c> {
    content: &'c Bytes,
    /// Offset of the next byte.
    at: usize,
}

impl LogRecordDecoder<'_> {
    fn record(&mut self) -> io::Result<LogRecord> {
        let start = self.at;
        let record = match u32::from_be_bytes(self.array()?) {
            VOTE => LogRecord::Vote(self.vote()?),
            ENTRY => LogRecord::Entry(self.position()?, self.payload()?),
            COMMITTED => LogRecord::Committed(self.position()?),
            TRUNCATED_AFTER => LogRecord::TruncatedAfter(self.optional(Self::position)?),
            PURGED => LogRecord::Purged(self.position()?),
            SUMMARY => self.summary()?,
            other => return Err(invalid(format!("record of unknown type {other}"))),
        };
        let checksum = crc32fast::hash(&self.content[start..self.at]);
        if self.number()? == u64::from(checksum) {
            Ok(record)
        } else {
            Err(invalid("wrong checksum".to_owned()))
        }
    }

    fn summary(&mut self) -> io::Result<LogRecord> {
        let [version] = self.array()?;
        if version != SUMMARY_VERSION {
            return Err(invalid(format!("summary of unknown version {version}")));
        }
        let summary = RaftLogSummary {
            vote: self.optional(Self::vote)?,
            last: self.optional(Self::position)?,
            committed: self.optional(Self::position)?,
            purged: self.optional(Self::position)?,
        };
        let synced = self.optional(Self::number)?;
        Ok(LogRecord::Summary { summary, synced })
    }

    fn payload(&mut self) -> io::Result<LogPayload> {
        let [kind] = self.array()?;
        let length = u32::from_be_bytes(self.array()?) as usize;
        if length > PAYLOAD_BYTES_MAX {
            return Err(invalid(format!("log entry of {length} bytes")));
        }
        let start = self.advance(length)?;
        let bytes = self.content.slice(start..self.at);
        match kind {
            BLANK if bytes.is_empty() => Ok(LogPayload::Blank),
            BLANK => Err(invalid("blank log entry that is not empty".to_owned())),
            COMMAND => Ok(LogPayload::Command(bytes)),
            MEMBERSHIP => Ok(LogPayload::Membership(bytes)),
            other => Err(invalid(format!("log entry of unknown kind {other}"))),
        }
    }

    fn vote(&mut self) -> io::Result<StoredRaftVote> {
        Ok(StoredRaftVote {
            term: self.number()?,
            candidate: self.number()?,
            committed: self.flag()?,
        })
    }

    fn position(&mut self) -> io::Result<RaftLogPosition> {
        Ok(RaftLogPosition {
            term: self.number()?,
            index: self.number()?,
        })
    }

    fn optional<T>(&mut self, read: fn(&mut Self) -> io::Result<T>) -> io::Result<Option<T>> {
        self.flag()?.then(|| read(self)).transpose()
    }

    fn flag(&mut self) -> io::Result<bool> {
        match self.array()? {
            [0] => Ok(false),
            [1] => Ok(true),
            [other] => Err(invalid(format!("flag with the value {other}"))),
        }
    }

    fn number(&mut self) -> io::Result<u64> {
        self.array().map(u64::from_be_bytes)
    }

    fn array<const N: usize>(&mut self) -> io::Result<[u8; N]> {
        let start = self.advance(N)?;
        Ok(std::array::from_fn(|at| self.content[start + at]))
    }

    /// Skips this many bytes, and returns the offset of the first. If there are too few, fails with
    /// `at` at the end of the content.
    fn advance(&mut self, bytes: usize) -> io::Result<usize> {
        let start = self.at;
        self.at = self.content.len().min(start + bytes);
        if self.at == start + bytes {
            Ok(start)
        } else {
            Err(io::ErrorKind::UnexpectedEof.into())
        }
    }
}

fn invalid(why: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why)
}
