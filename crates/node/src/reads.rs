//! Consistent reads: barriers that ask a majority, and leases that need no message.

pub(crate) mod ask_voters;
pub(crate) mod last_vote;
pub(crate) mod read_barrier;
pub(crate) mod read_lease;
pub(crate) mod revision_waiters;
