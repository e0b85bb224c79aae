//! Transport between servers, over gRPC with mutual TLS. `peer_port` and `peer_service` receive,
//! `network` and `dialer` send, and `wire` encodes.

pub(crate) mod dialer;
pub(crate) mod greetings;
pub(crate) mod network;
pub(crate) mod newest;
pub mod peer_port;
pub(crate) mod peer_service;
pub(crate) mod peer_status;
pub(crate) mod round_trips;
pub(crate) mod standing_channels;
pub(crate) mod wire;
