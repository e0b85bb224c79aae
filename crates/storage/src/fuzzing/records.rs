//! Fuzz inputs for the decoder of log records. The first byte of an input selects how it is
//! decoded.

use bytes::Bytes;

use crate::{LogPayload, RaftLogPosition, RaftLogSummary, StoredRaftVote, wal::record::LogRecord};

/// Number of ways of decoding that the first byte of a fuzz input can select.
pub const KINDS: u8 = 4;

/// Decodes an input as a record and checks that encoding the result returns the same bytes. The log
/// must have only one encoding of each value.
pub fn check(kind: u8, bytes: &[u8]) {
    // A correct checksum lets the fuzzer get past the checksum test.
    let with_checksum = |head: &[u8]| {
        let fields = [head, bytes].concat();
        let checksum = u64::from(crc32fast::hash(&fields)).to_be_bytes();
        [&fields[..], &checksum].concat()
    };
    let content = Bytes::from(match kind {
        // The input is the payload of an entry.
        0 => with_checksum(&[[0, 0, 0, 1].as_slice(), &[0; 16]].concat()),
        // The input is a vote.
        1 => with_checksum(&[0; 4]),
        2 => bytes.to_vec(),
        _ => with_checksum(&[]),
    });
    if let Ok((record, end)) = LogRecord::decode(&content, 0) {
        let mut again = Vec::new();
        let written = record.encode(&mut again).expect("it was decoded");
        assert_eq!(again, content[..end]);
        assert_eq!(again.len() as u64, written);
    }
}

/// Example inputs with each type of record. One log entry in them contains `command`.
pub fn seeds(command: Vec<u8>) -> Vec<Vec<u8>> {
    let at = RaftLogPosition { term: 3, index: 4 };
    let vote = StoredRaftVote {
        term: 3,
        candidate: 2,
        committed: true,
    };
    let summary = RaftLogSummary {
        last: Some(at),
        vote: Some(vote),
        ..RaftLogSummary::default()
    };
    let membership = Bytes::from_static(b"membership");
    let records = [
        LogRecord::Vote(vote),
        LogRecord::Committed(at),
        LogRecord::TruncatedAfter(Some(at)),
        LogRecord::Purged(at),
        LogRecord::Entry(at, LogPayload::Blank),
        LogRecord::Entry(at, LogPayload::Command(command.into())),
        LogRecord::Entry(at, LogPayload::Membership(membership)),
        LogRecord::Summary {
            summary,
            synced: Some(100),
        },
    ];
    let seed = |record: LogRecord| {
        let mut bytes = vec![2];
        record.encode(&mut bytes).expect("the entries are small");
        bytes
    };
    records.map(seed).into()
}
