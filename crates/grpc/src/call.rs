//! Unary gRPC calls, which clients send either as separate calls or on a stream of requests.

use quorid_directory::Schema;
use quorid_frontend::Frontend;
use quorid_service::{AtRevision, Caller, DirectoryService, ReadConsistency, ServiceError};

use crate::errors::CallError;

/// Result of a unary gRPC call. The revision becomes a header of the response.
pub(super) type GrpcResult<T> = Result<AtRevision<T>, CallError>;

/// A unary gRPC call of one client. Each unary method of the API is a method of this type, in the
/// file of its service.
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

    /// Returns a schema for a request that names these attributes. If this server's schema is
    /// missing one of them, or a custom attribute may just have taken its name, reads the latest
    /// schema. The caller must still check that it has all of them.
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

/// Implements a gRPC service trait. Each listed unary method calls the method of [`GrpcCall`] with
/// the same name. Other methods, such as streams, are written out after the list and copied
/// unchanged.
macro_rules! grpc_service {
    ($Service:ident {
        $($method:ident($Request:ty) -> $Response:ty;)*
    } $($other:tt)*) => {
        #[tonic::async_trait]
        impl $Service for $crate::GrpcApiServices {
            $(async fn $method(
                &self,
                request: tonic::Request<$Request>,
            ) -> Result<tonic::Response<$Response>, tonic::Status> {
                let caller = $crate::caller(&request)?;
                let call = $crate::call::GrpcCall::new(&self.0, &caller);
                let done = call.$method(request.into_inner()).await?;
                Ok($crate::answer(done.value, done.revision))
            })*
            $($other)*
        }
    };
}

pub(super) use grpc_service;
