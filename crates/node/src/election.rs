//! Who leads: detection of a lost leader, the order of candidates, and handover. The engine runs
//! the vote itself; these modules only affect when it starts.
//!
//! If the leader's process ends, its peer port refuses connections, and a follower that detects
//! this starts an election within milliseconds. If the leader is silent, followers wait until its
//! lease expires. Every candidate starts with a pre-vote, so a server that was cut off does not
//! disturb a working cluster. A leader without a majority rejects writes and names no leader once
//! its lease has expired.
//!
//! docs/decisions/consensus.md has the reasons.

pub(crate) mod compare_clocks;
pub(crate) mod handover;
pub(crate) mod leader_contact;
pub(crate) mod leader_death;
pub(crate) mod leader_silence;
pub(crate) mod stall;
pub(crate) mod succession;
