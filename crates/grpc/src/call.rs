//! Unary gRPC calls, which clients send either as separate calls or on a stream of requests.

use futures_util::stream::BoxStream;
use quorid_directory::Schema;
use quorid_frontend::Frontend;
use quorid_service::{AtRevision, Caller, DirectoryService, ReadConsistency, ServiceError};
use tonic::Status;

use crate::errors::CallError;

/// Result of a unary gRPC call. The revision becomes a header of the response.
pub(super) type GrpcResult<T> = Result<AtRevision<T>, CallError>;

/// The responses of a streaming gRPC call.
pub(super) type ResponseStream<T> = BoxStream<'static, Result<T, Status>>;

/// A unary gRPC call of one client. Each unary method of the API is a method of this type, in the
/// file of its service, with the name that it has in `quorid_api::unary_methods!`.
#[derive(Clone, Copy)]
pub(super) struct GrpcCall<'a> {
    pub(super) frontend: &'a Frontend,
    pub(super) service: &'a DirectoryService,
    pub(super) caller: &'a Caller,
}

impl<'a> GrpcCall<'a> {
    pub(super) fn new(frontend: &'a Frontend, caller: &'a Caller) -> Self {
        Self {
            frontend,
            service: &frontend.service,
            caller,
        }
    }

    /// Answers with a value that was not read at a particular revision.
    pub(super) fn at_current_revision<T>(self, value: T) -> GrpcResult<T> {
        let revision = self.service.revision();
        Ok(AtRevision { value, revision })
    }

    /// Returns a schema for a request that names these attributes. This server's schema may be out
    /// of date, so the latest one is read if a name is unknown, or belongs to a built-in attribute
    /// that a new custom attribute could shadow. The returned schema may still be missing some
    /// names.
    pub(super) async fn schema_with(
        self,
        mut names: impl Iterator<Item = &str>,
    ) -> Result<Schema, ServiceError> {
        let schema = self.service.objects().schema();
        if names.all(|name| schema.name_holder(name).is_some()) {
            Ok(schema)
        } else {
            self.service
                .objects()
                .fresh_schema(self.caller, ReadConsistency::Linearizable)
                .await
        }
    }
}
