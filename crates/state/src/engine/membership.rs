//! Reads the cluster membership of a log entry, for simulations.

use std::collections::BTreeSet;

use prost::Message as _;
use quorid_storage::{Fault, IntoStorageFault as _};

use crate::proto;

/// The server ids in a cluster membership.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MembershipServerIds {
    /// The voters. There are two sets during joint consensus.
    pub voters: Vec<BTreeSet<u64>>,
    /// Server ids of all members of the cluster, voters and learners.
    pub members: BTreeSet<u64>,
}

impl MembershipServerIds {
    /// Decodes a membership as a log entry has it.
    pub fn decode(membership: &[u8]) -> Result<Self, Fault> {
        let membership = proto::Membership::decode(membership).or_fault("reading a membership")?;
        let sets = membership.configs.into_iter();
        Ok(Self {
            voters: sets.map(|set| set.ids.into_iter().collect()).collect(),
            members: membership.members.iter().map(|member| member.id).collect(),
        })
    }
}
