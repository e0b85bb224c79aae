//! The calls of the API. The type of a request identifies its call.
//!
//! A request travels either as a gRPC call of its own, or on the connection's *request stream*: one
//! long-lived gRPC stream that carries many short requests at once.

use std::{any::Any, sync::Arc};

use futures_util::future::BoxFuture;
use http::uri::PathAndQuery;
use prost::{Message, bytes::Bytes};
use tokio::time::Instant;
use tonic::{Request, Response, Status, Streaming, client::Grpc};

use crate::{
    LocalServer, proto,
    proto::{
        cluster_client::ClusterClient, exchange_request::Request as StreamRequest,
        exchange_response::Answer as StreamResponse, validate_request::Request as Change,
        validate_response::Result as Validated,
    },
    transport::{
        connection::Http2Connection,
        encoded::{BytesCodec, decode, encode},
        failure::CallTryFailure,
        session::revision_in,
    },
};

/// Maximum size of a request on the request stream, in bytes. A server ends the stream if a message
/// exceeds 64 KiB, but refuses only the call if the request is sent separately. The difference
/// leaves room for the message that contains the request.
const STREAM_REQUEST_BYTES_MAX: usize = 60 * 1024;

/// Maximum page size of `ListAccounts` on the stream `Requests/Exchange`, which many requests
/// share. The client fetches larger pages by separate gRPC calls.
pub const SHORT_PAGE: i32 = 16;

/// Maximum size of one message in a backup stream, in bytes. A message contains a few rows, and one
/// row can be as long as a request.
const BACKUP_PART_BYTES_MAX: usize = 32 << 20;

/// The way to a server.
#[derive(Clone)]
pub(crate) enum Channel {
    Remote(Http2Connection),
    Local(Arc<dyn LocalServer>),
}

/// Request type of an API call.
pub(crate) trait RpcRequest: Clone + Send + Sync {
    /// Type of the response to this request.
    type Answer: Send + 'static;
    /// Name of the API method, for logs.
    const NAME: &'static str;

    /// Sends the request and waits for the response until the time limit. Dropping the future
    /// cancels the request at the server.
    fn send_to(self, channel: Channel, until: Instant) -> PendingReply;
}

/// Request type of a call that changes data and has a request id.
pub(crate) trait WriteRequest: RpcRequest<Answer: Default> {
    /// The field of the request that contains its request id.
    fn request_id(&mut self) -> &mut String;

    /// Returns the request for a dry run of this change. `None` if the change has no dry run.
    fn validation(&self) -> Option<Change> {
        None
    }

    /// Extracts the response to this type of request from the result of a dry run. `None` if the
    /// result belongs to another type of request.
    fn validated(_: Validated) -> Option<Self::Answer> {
        None
    }
}

/// A request without its type, so that the retry loop is compiled once and not for each call of the
/// API.
pub(crate) trait AnyRequest: Sync {
    fn name(&self) -> &'static str;

    /// Whether the client must learn the server's revision before it sends the request.
    fn needs_revision(&self) -> bool {
        false
    }

    /// Sends a copy of the request by [`RpcRequest::send_to`].
    fn send(&self, channel: Channel, until: Instant) -> PendingReply;
}

impl<R: RpcRequest> AnyRequest for R {
    fn name(&self) -> &'static str {
        R::NAME
    }

    fn send(&self, channel: Channel, until: Instant) -> PendingReply {
        self.clone().send_to(channel, until)
    }
}

/// The [`RpcRequest::Answer`] of an [`AnyRequest`].
pub(crate) type AnyAnswer = Box<dyn Any + Send>;

pub(crate) type PendingReply = BoxFuture<'static, Reply>;

/// The result of one try of a call.
pub(crate) struct Reply {
    /// Revision of the directory from which the response was made; `None` if the server sent no
    /// revision.
    pub(crate) revision: Option<u64>,
    pub(crate) result: Result<AnyAnswer, CallTryFailure>,
}

impl Reply {
    fn new<T>(
        response: Result<Response<T>, Status>,
        to_answer: impl FnOnce(T) -> Result<AnyAnswer, Status>,
    ) -> Self {
        let revision = match &response {
            Ok(response) => revision_in(response.metadata()),
            Err(status) => revision_in(status.metadata()),
        };
        let result = response.and_then(|response| to_answer(response.into_inner()));
        Self {
            revision,
            result: result.map_err(CallTryFailure::from),
        }
    }
}

/// Sends an encoded request as a gRPC call of its own.
async fn send_separately(
    path: &'static str,
    message: Bytes,
    decode_answer: fn(Bytes) -> Result<AnyAnswer, Status>,
    channel: Channel,
    until: Instant,
) -> Reply {
    let connection = match channel {
        Channel::Remote(connection) => connection,
        Channel::Local(server) => {
            return Reply::new(server.call(path, message).await, decode_answer);
        }
    };
    let mut request = Request::new(message);
    request.set_timeout(until.saturating_duration_since(Instant::now()));
    let path = PathAndQuery::from_static(path);
    // The connection is always ready for a request, so `Grpc::ready` is not needed.
    let response = Grpc::new(connection).unary(request, path, BytesCodec).await;
    Reply::new(response, decode_answer)
}

fn decode_answer<A: Message + Default + 'static>(message: Bytes) -> Result<AnyAnswer, Status> {
    Ok(Box::new(decode::<A>(message)?))
}

/// Sends a request on the request stream of the connection. `extract_answer` returns `None` for a
/// response of the wrong type.
async fn send_on_stream(
    request: StreamRequest,
    extract_answer: fn(StreamResponse) -> Option<AnyAnswer>,
    connection: Http2Connection,
    until: Instant,
) -> Reply {
    let wrong_type = || Status::internal("the server responded to a different type of request");
    match connection.request_stream().ask(request, until).await {
        Ok(response) => Reply {
            revision: Some(response.revision),
            result: response
                .answer
                .and_then(|answer| answer.and_then(extract_answer).ok_or_else(wrong_type))
                .map_err(CallTryFailure::from),
        },
        Err(failure) => Reply {
            revision: None,
            result: Err(failure),
        },
    }
}

/// Whether a request and its response are short enough for the request stream, where a long message
/// would delay all others.
fn fits_stream<R: Message + 'static>(request: &R) -> bool {
    let list = (request as &dyn Any).downcast_ref::<proto::ListAccountsRequest>();
    let has_short_response = list.is_none_or(|list| (1..=SHORT_PAGE).contains(&list.page_size));
    has_short_response && request.encoded_len() <= STREAM_REQUEST_BYTES_MAX
}

/// Implements the traits of a request for each row of `unary_methods!`.
macro_rules! define_requests {
    ($(
        $path:literal $name:ident($Request:ident) -> $Answer:ty,
        [$($OnStream:ident -> $FromStream:ident)?] $id_field:tt $dry_run:tt;
    )*) => {$(
        impl RpcRequest for proto::$Request {
            type Answer = $Answer;
            const NAME: &'static str = stringify!($name);

            fn send_to(self, channel: Channel, until: Instant) -> PendingReply {
                $(if fits_stream(&self) && let Channel::Remote(connection) = channel {
                    let request = StreamRequest::$OnStream(self);
                    let extract_answer = |response| match response {
                        StreamResponse::$FromStream(answer) => Some(Box::new(answer) as AnyAnswer),
                        _ => None,
                    };
                    return Box::pin(send_on_stream(request, extract_answer, connection, until));
                })?
                let message = encode(&self);
                Box::pin(send_separately($path, message, decode_answer::<$Answer>, channel, until))
            }
        }

        define_write!($Request $id_field $dry_run);
    )*};
}

/// Implements `WriteRequest` if the request has a request id. The brackets hold the id's field, and
/// the variants for the request and the result of a dry run.
macro_rules! define_write {
    ($Request:ident [] []) => {};
    ($Request:ident [$id_field:ident] [$($Change:ident -> $Validated:ident)?]) => {
        impl WriteRequest for proto::$Request {
            fn request_id(&mut self) -> &mut String {
                &mut self.$id_field
            }

            $(
                fn validation(&self) -> Option<Change> {
                    Some(Change::$Change(self.clone()))
                }

                fn validated(result: Validated) -> Option<Self::Answer> {
                    match result {
                        Validated::$Validated(answer) => Some(answer),
                        _ => None,
                    }
                }
            )?
        }
    };
}

// `build/methods.rs` generates the macro `unary_methods!` from the protobuf files.
include!(concat!(env!("OUT_DIR"), "/methods.rs"));
unary_methods!(define_requests);

impl RpcRequest for proto::BackupRequest {
    type Answer = Streaming<proto::BackupPart>;
    const NAME: &'static str = "backup";

    /// Requests a backup without a time limit for the server, because the whole stream may take
    /// long. The caller limits the time until the response begins.
    fn send_to(self, channel: Channel, _: Instant) -> PendingReply {
        let Channel::Remote(connection) = channel else {
            unreachable!("a server reads its own backup without a client");
        };
        let mut client =
            ClusterClient::new(connection).max_decoding_message_size(BACKUP_PART_BYTES_MAX);
        Box::pin(async move { Reply::new(client.backup(self).await, |parts| Ok(Box::new(parts))) })
    }
}
