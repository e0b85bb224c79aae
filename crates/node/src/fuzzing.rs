//! Fuzz targets for messages and snapshots that come from other servers.

pub mod peer_messages;
pub mod snapshots;
