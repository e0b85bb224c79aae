//! Client requests that reach a follower but need the leader: the follower's side, the leader's
//! side, and the operations they share.

pub(crate) mod answer_followers;
pub(crate) mod forwarded_calls;
pub(crate) mod leader_channel;
pub(crate) mod leader_operations;
