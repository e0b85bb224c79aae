//! Finds the method of [`Call`] for a request. The macro below is expanded for every unary method of
//! the API, so a missing handler is a compile error.

use std::sync::LazyLock;

use futures_util::future::BoxFuture;
use prost::bytes::Bytes;
use prost_reflect::DescriptorPool;
use quorid_api::{
    FILE_DESCRIPTOR_SET,
    encoded::{decode, encode},
    proto::{
        self, exchange_request::Request as StreamRequest,
        exchange_response::Answer as StreamResponse,
    },
};
use quorid_service::AtRevision;
use tonic::Status;

use crate::call::Call;

/// The descriptors of all services and messages of the API.
pub static DESCRIPTORS: LazyLock<DescriptorPool> =
    LazyLock::new(|| DescriptorPool::decode(FILE_DESCRIPTOR_SET).expect("the build has made them"));

/// The response that a method will give.
pub type PendingResponse<'a, T> = BoxFuture<'a, Result<AtRevision<T>, Status>>;

/// A unary method, with its request and response encoded.
pub type UnaryMethod = fn(Call<'_>, Bytes) -> PendingResponse<'_, Bytes>;

macro_rules! define_methods {
    ($(
        $path:literal $name:ident($Request:ident) -> $Response:ty,
        [$($OnStream:ident -> $FromStream:ident)?] $id_field:tt $dry_run:tt;
    )*) => {
        /// Returns the method for a gRPC path, such as `/quorid.v1.Groups/GetGroup`.
        pub fn unary_method(path: &str) -> Option<UnaryMethod> {
            match path {
                $($path => Some(|call, message| Box::pin(async move {
                    let request: proto::$Request = decode(message)?;
                    let response: AtRevision<$Response> = call.$name(request).await?;
                    Ok(response.map(|message| encode(&message)))
                })),)*
                _ => None,
            }
        }

        /// Returns the gRPC path of the method that a request on the request stream calls.
        pub fn stream_path(request: &StreamRequest) -> &'static str {
            match request {
                $($(StreamRequest::$OnStream(_) => $path,)?)*
            }
        }

        /// Answers a request from the request stream.
        pub fn call_on_stream(
            call: Call<'_>,
            request: StreamRequest,
        ) -> PendingResponse<'_, StreamResponse> {
            match request {
                $($(StreamRequest::$OnStream(request) => Box::pin(async move {
                    Ok(call.$name(request).await?.map(StreamResponse::$FromStream))
                }),)?)*
            }
        }
    };
}

quorid_api::unary_methods!(define_methods);
