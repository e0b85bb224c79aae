//! Every unary method of the API, called with its request message.

use std::time::Duration;

use futures_util::Stream;

use crate::{
    Client, Error, Read,
    client::pages,
    proto::{self, Consistency, ReadOptions},
    transport::{
        retries::{CallRoutingAndRetryPolicy, CallTargetServers},
        rpc::{RpcRequest, WriteRequest},
    },
};

/// Time that a server allows for a call with the option `bulk`, such as an import.
const BULK_DEADLINE: Duration = Duration::from_hours(1);

/// The request message of a method, for [`Client::call`].
pub trait Request: Clone + Send + Sync + 'static {
    /// The method's response message.
    type Response: Send;

    #[doc(hidden)]
    fn send(self, client: &Client) -> impl Future<Output = Result<Self::Response, Error>> + Send;
}

/// The request message of a method that returns a list in pages, for [`Client::list`].
pub trait ListRequest: Request {
    /// An entry of the list.
    type Item: Send;

    #[doc(hidden)]
    fn page_token(&mut self) -> &mut String;

    #[doc(hidden)]
    fn split(response: Self::Response) -> (Vec<Self::Item>, String);
}

impl Client {
    /// Calls the method that takes this request, with the same retries and leader discovery as the
    /// other methods.
    ///
    /// An empty `request_id` is filled in, so that the change is made once. A change without that
    /// field is repeated only if that is harmless; otherwise a lost response is an error with an
    /// unknown outcome.
    ///
    /// ```no_run
    /// # use quorid_api::{Client, Error, proto::GetAppRequest};
    /// # async fn example(client: Client) -> Result<(), Error> {
    /// let name = "wiki".to_owned();
    /// let app = client.call(GetAppRequest { name, read: None }).await?;
    /// println!("{}", app.client_id);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn call<R: Request>(&self, request: R) -> Result<R::Response, Error> {
        request.send(self).await
    }

    /// Streams the entries of a list, page by page from the request's `page_token`. Each page has
    /// the client's deadline, and the stream ends at the first error.
    pub fn list<R: ListRequest>(
        &self,
        request: R,
    ) -> impl Stream<Item = Result<R::Item, Error>> + Send + use<R> {
        pages(self.clone(), move |client, token| {
            let mut request = request.clone();
            if !token.is_empty() {
                *request.page_token() = token;
            }
            async move { client.call(request).await.map(R::split) }
        })
    }

    /// Sends a read that any server can answer if `options` allow that.
    async fn read_with<R: RpcRequest>(
        &self,
        options: Option<ReadOptions>,
        request: R,
    ) -> Result<R::Answer, Error> {
        self.long_poll(options, None, request).await
    }

    /// Like [`read_with`](Self::read_with), with time limits that allow the server to `wait`.
    async fn long_poll<R: RpcRequest>(
        &self,
        options: Option<ReadOptions>,
        wait: Option<prost_types::Duration>,
        request: R,
    ) -> Result<R::Answer, Error> {
        let target = match options.unwrap_or_default().consistency() {
            Consistency::Stale | Consistency::AtLeastRevision => CallTargetServers::Any,
            Consistency::Unspecified | Consistency::Linearizable | Consistency::Leased => {
                CallTargetServers::Leader
            }
        };
        // The server rejects a negative or excessive wait.
        let wait = wait.and_then(|wait| Duration::try_from(wait).ok());
        let wait = wait.unwrap_or_default().min(BULK_DEADLINE);
        let mut plan = self.plan(target, false);
        plan.attempt_timeout = plan.attempt_timeout.saturating_add(wait);
        plan.deadline = plan.deadline.saturating_add(wait);
        self.call_by_plan(&plan, request).await
    }

    async fn write_once<R: WriteRequest>(&self, request: R) -> Result<R::Answer, Error> {
        let plan = self.long_call_plan(CallTargetServers::Leader, true);
        self.write_by_plan(plan, request).await
    }

    async fn write_unrepeated<R: RpcRequest>(&self, request: R) -> Result<R::Answer, Error> {
        let plan = CallRoutingAndRetryPolicy {
            repeatable: false,
            ..self.long_call_plan(CallTargetServers::Leader, true)
        };
        self.call_by_plan(&plan, request).await
    }

    fn for_bulk(&self) -> Self {
        self.with_deadline(self.deadline.max(BULK_DEADLINE))
    }
}

// `build/calls.rs` generates the implementations of the traits.
include!(concat!(env!("OUT_DIR"), "/calls.rs"));
