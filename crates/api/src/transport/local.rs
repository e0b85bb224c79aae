//! Calls within the process of a server, which need no connection.

use futures_util::future::BoxFuture;
use prost::bytes::Bytes;
use tonic::{Response, Status};

/// Answers the calls of a [`Client::local`](crate::Client::local).
pub trait LocalServer: Send + Sync {
    /// Calls the unary method at a gRPC path. Both messages are encoded.
    fn call(
        &self,
        path: &'static str,
        request: Bytes,
    ) -> BoxFuture<'static, Result<Response<Bytes>, Status>>;
}
