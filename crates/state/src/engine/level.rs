//! The feature level of a new directory, which determines the commands that its servers accept.

use prost::Message as _;
use quorid_directory::FeatureLevel;
use quorid_storage::{Fault, IntoStorageFault as _};

use crate::proto;

/// The feature level of a new directory whose first membership is this one. The membership is
/// encoded as in a log entry.
pub fn level_of_membership(membership: &[u8]) -> Result<FeatureLevel, Fault> {
    let membership = proto::Membership::decode(membership).or_fault("reading a membership")?;
    let members = membership.members.iter();
    let levels = members.map(|member| FeatureLevel(member.level));
    Ok(first_level(levels))
}

/// The highest feature level that all initial servers of a cluster support. A new cluster
/// begins at this level.
pub fn first_level(supported: impl Iterator<Item = FeatureLevel>) -> FeatureLevel {
    supported
        .min()
        .unwrap_or(FeatureLevel::BASE)
        .max(FeatureLevel::BASE)
}
