//! The servers of the cluster and their invitations.

pub mod calls;
pub(crate) mod invitation_calls;
