//! Sends calls to a cluster: connections, leader discovery and retries.

pub(crate) mod attempt_limits;
pub(crate) mod backoff;
pub(crate) mod connect;
pub(crate) mod connection;
pub mod encoded;
pub(crate) mod endpoint;
pub(crate) mod error_details;
pub(crate) mod failure;
pub(crate) mod leader;
pub(crate) mod local;
pub(crate) mod ping_timer;
pub(crate) mod request_id;
pub(crate) mod request_stream;
pub(crate) mod retries;
pub(crate) mod rpc;
pub(crate) mod server;
pub(crate) mod session;
pub(crate) mod watch;
