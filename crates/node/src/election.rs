//! Who leads: detection of a lost leader, the order of candidates, and handover. The engine runs
//! the vote itself; these modules only affect when it starts.

pub(crate) mod compare_clocks;
pub(crate) mod handover;
pub(crate) mod leader_contact;
pub(crate) mod leader_death;
pub(crate) mod leader_silence;
pub(crate) mod stall;
pub(crate) mod succession;
