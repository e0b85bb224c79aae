//! Which servers belong to the cluster: adding, removing, replacing and moving them.

pub mod addresses;
pub(crate) mod changes;
pub(crate) mod joint_consensus;
pub(crate) mod member_registry;
