//! Which servers belong to the cluster: adding, removing, replacing and moving them.
//!
//! *New cluster.* When all initial servers are empty and have the same list, the first one creates
//! the cluster id and enlists the others (`start/bootstrap.rs`). Each writes its ids to disk before
//! it answers. The first server then starts the log with all of them as members. After a crash,
//! this resumes from what is on the disks.
//!
//! *Existing cluster.* A server with `--join`, or an empty initial server that finds the cluster
//! formed, waits until the leader adds it. It votes once it has caught up. A change of voters takes
//! one log entry if all old and new majorities overlap. Otherwise it takes two, as when one of
//! three voters is replaced; a leader that finds only the first entry adds the second.

pub mod addresses;
pub(crate) mod changes;
pub(crate) mod joint_consensus;
pub(crate) mod levels;
pub(crate) mod member_registry;
