//! From the log to the state: the storage interface of `openraft`, checkpoints, and the checks that
//! a replica is current and intact.

pub(crate) mod checkpoints;
pub(crate) mod compare_sums;
pub(crate) mod disk_space;
pub(crate) mod divergence;
pub(crate) mod lag;
pub(crate) mod log_scrub;
pub(crate) mod log_store;
pub(crate) mod readiness;
pub(crate) mod send_heartbeats;
pub(crate) mod state_machine;
