//! The client through which a plan on a server calls that server's own methods.

use std::{panic::resume_unwind, sync::Arc};

use futures_util::future::BoxFuture;
use prost::bytes::Bytes;
use quorid_api::{Client, LocalServer};
use quorid_frontend::Frontend;
use quorid_service::Caller;
use tonic::{Response, Status};

use crate::{
    call::{Call, answer, note_revision, revision_in},
    forward::call_anywhere,
    methods::unary_method,
    status,
};

/// Creates a client that has the permissions of `caller`.
#[must_use]
pub fn client(frontend: &Arc<Frontend>, caller: Caller) -> Client {
    Client::local(Arc::new(ThisServer {
        frontend: Arc::clone(frontend),
        caller: Arc::new(caller),
    }))
}

#[derive(Clone)]
struct ThisServer {
    frontend: Arc<Frontend>,
    caller: Arc<Caller>,
}

impl LocalServer for ThisServer {
    fn call(
        &self,
        path: &'static str,
        request: Bytes,
    ) -> BoxFuture<'static, Result<Response<Bytes>, Status>> {
        // A task of its own lets the concurrent calls of one plan use several threads.
        let task = tokio::spawn(self.clone().answer(path, request));
        Box::pin(async {
            task.await
                .unwrap_or_else(|error| match error.try_into_panic() {
                    Ok(panic) => resume_unwind(panic),
                    Err(_) => Err(status::shutting_down()),
                })
        })
    }
}

impl ThisServer {
    async fn answer(self, path: &str, request: Bytes) -> Result<Response<Bytes>, Status> {
        let method = unary_method(path).expect("the client sends only unary methods of the API");
        let call = Call::new(&self.frontend, &self.caller);
        match call_anywhere(call, path, method, request).await {
            Ok(response) => Ok(answer(response.value, response.revision)),
            Err(mut status) => {
                if revision_in(status.metadata()).is_none() {
                    note_revision(status.metadata_mut(), self.frontend.service.revision());
                }
                Err(status)
            }
        }
    }
}
