//! A call of the API, whichever transport it came through.

use std::sync::Arc;

use futures_util::stream::BoxStream;
use quorid_api::Client;
use quorid_directory::{Revision, Schema};
use quorid_frontend::{Frontend, caller_of};
use quorid_service::{
    AtRevision, Caller, DirectoryService, Interface, KeyedRequest, ReadConsistency, ServiceError,
};
use tonic::{
    Request, Response, Status,
    metadata::{AsciiMetadataValue, MetadataMap},
};

use crate::status::{self, CallError};

/// Name of the response header with the revision of the directory. Errors have it too.
pub const REVISION_HEADER: &str = "quorid-revision";

/// Result of a unary gRPC call. The revision becomes a header of the response.
pub(crate) type CallResult<T> = Result<AtRevision<T>, CallError>;

/// The responses of a streaming gRPC call.
pub type ResponseStream<T> = BoxStream<'static, Result<T, Status>>;

/// A unary gRPC call of one client. Each unary method of the API is a method of this type, in the
/// folder of its feature, with the name that it has in `quorid_api::unary_methods!`.
#[derive(Clone, Copy)]
pub struct Call<'a> {
    pub(crate) frontend: &'a Arc<Frontend>,
    pub(crate) service: &'a DirectoryService,
    pub(crate) caller: &'a Caller,
    /// The request's idempotency key, after [`first_attempt`](Self::first_attempt).
    pub(crate) keyed: Option<KeyedRequest>,
}

impl<'a> Call<'a> {
    /// Prepares the calls of one client.
    #[must_use]
    pub fn new(frontend: &'a Arc<Frontend>, caller: &'a Caller) -> Self {
        Self {
            frontend,
            service: &frontend.service,
            caller,
            keyed: None,
        }
    }

    /// Returns a client for the plans of this call. In a dry run, it changes nothing. Each of its
    /// requests is authenticated again, so a plan stops when its credential is revoked.
    pub(crate) fn client(self) -> Client {
        let client = crate::client(self.frontend, self.caller.clone().after_request());
        if self.caller.dry_run {
            client.dry_run()
        } else {
            client
        }
    }

    /// Answers with a value that was not read at a particular revision.
    pub(crate) fn at_current_revision<T>(self, value: T) -> CallResult<T> {
        let revision = self.service.revision();
        Ok(AtRevision { value, revision })
    }

    /// Returns a schema for a request that names these attributes. This server's schema may be out
    /// of date, so the latest one is read if a name is unknown, or belongs to a built-in attribute
    /// that a new custom attribute could shadow. The returned schema may still be missing some
    /// names.
    pub(crate) async fn schema_with(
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

/// Identifies the client of a gRPC call by its certificate and its `authorization` header.
pub fn caller<T>(request: &Request<T>) -> Result<Caller, Status> {
    caller_of(
        request.metadata().as_ref(),
        request.extensions(),
        Interface::Api,
    )
    .map_err(status::to_status)
}

/// Creates a gRPC response with the header for the revision from which the response was computed.
pub fn answer<T>(value: T, revision: Revision) -> Response<T> {
    let mut response = Response::new(value);
    note_revision(response.metadata_mut(), revision);
    response
}

/// Adds the header with the revision of the directory to a gRPC response or error.
pub fn note_revision(metadata: &mut MetadataMap, revision: Revision) {
    let header = AsciiMetadataValue::try_from(revision.to_string())
        .expect("a number is made of ASCII digits");
    metadata.insert(REVISION_HEADER, header);
}

/// Returns the revision of the directory in the header of a gRPC response or error.
pub fn revision_in(metadata: &MetadataMap) -> Option<Revision> {
    let text = metadata.get(REVISION_HEADER)?.to_str().ok()?;
    text.parse().ok().map(Revision)
}
