//! The log position of a state: how far the log was applied. It is stored in the same transaction
//! as the applied changes.

use prost::Message as _;

use super::{Fault, IntoStorageFault as _, log::RaftLogPosition, rows::StateTableReader};

/// Name under which the state stores the position of the last applied log entry. The value is a
/// protobuf `LogId`.
pub(crate) const APPLIED: &str = "applied";
/// Name under which the state stores the last applied cluster membership, as the caller has encoded
/// it.
pub(crate) const MEMBERSHIP: &str = "membership";

/// Name under which a state that was received as a snapshot stores the snapshot's log position. The
/// value is a protobuf `LogId`.
pub(crate) const RECEIVED: &str = "received";

/// Log position of a state, and the cluster membership at that position.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StatePosition {
    /// Position of the last log entry whose effect the state contains.
    pub applied: Option<RaftLogPosition>,
    /// The last applied cluster membership, encoded.
    pub membership: Vec<u8>,
    /// Log position of the snapshot from which the state was created; `None` if the state was not
    /// received from another server. The log may end before this position.
    pub received: Option<RaftLogPosition>,
}

/// Whether a server's log contains all entries after the position of its state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogCoverage {
    /// The log has all entries that were not applied to the state.
    Whole,
    /// The log ends before the position of the state, although the state was not received as a
    /// snapshot. So the log has lost entries that this server had acknowledged.
    LogBehind,
    /// The log begins after the position of the state, so the entries between them are missing.
    StateBehind,
}

impl StatePosition {
    /// Checks whether the log has all entries after this position of the state. `last` is the
    /// position of the last log entry, `purged` that of the last purged one.
    pub fn log_coverage(
        &self,
        last: Option<RaftLogPosition>,
        purged: Option<RaftLogPosition>,
    ) -> LogCoverage {
        let index = |at: Option<RaftLogPosition>| at.map(|at| at.index);
        // A received snapshot may be ahead of the log. But once `applied` is beyond `received`, the
        // state has applied entries from its own log, so the log must still reach that far.
        if index(self.applied) > index(last) && self.applied > self.received {
            LogCoverage::LogBehind
        } else if purged > self.applied {
            LogCoverage::StateBehind
        } else {
            LogCoverage::Whole
        }
    }
}

/// A log position in its stored format, which equals the message `quorid.state.v1.LogId`.
#[derive(Clone, PartialEq, prost::Message)]
struct StoredRaftLogPosition {
    #[prost(uint64, tag = "1")]
    term: u64,
    #[prost(uint64, tag = "2")]
    index: u64,
}

pub(crate) fn encode(at: RaftLogPosition) -> Vec<u8> {
    let RaftLogPosition { term, index } = at;
    StoredRaftLogPosition { term, index }.encode_to_vec()
}

pub(crate) fn read_position(rows: &impl StateTableReader) -> Result<StatePosition, Fault> {
    let membership = rows.value(MEMBERSHIP, |bytes| Ok(bytes.to_vec()))?;
    Ok(StatePosition {
        applied: read_applied(rows)?,
        membership: membership.unwrap_or_default(),
        received: rows.value(RECEIVED, decode)?,
    })
}

pub(crate) fn read_applied(rows: &impl StateTableReader) -> Result<Option<RaftLogPosition>, Fault> {
    rows.value(APPLIED, decode)
}

pub(crate) fn decode(bytes: &[u8]) -> Result<RaftLogPosition, Fault> {
    let StoredRaftLogPosition { term, index } =
        StoredRaftLogPosition::decode(bytes).or_fault("reading a stored position")?;
    Ok(RaftLogPosition { term, index })
}
