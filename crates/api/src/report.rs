//! Reports about access, and drafts of changes whose effects a server computes.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures_util::Stream;

use crate::{
    Client, Error,
    client::pages,
    proto::{
        AccessEffects, AccessPage, ListAccessChangesRequest, ListAccessChangesResponse,
        ListAccessRequest, ListAccessResponse, PreviewAccessRequest, ValidateRequest,
        validate_request::Request as Change,
    },
    retries::{CallTargetServers, FailedCallTries},
    rpc::UnaryRpcRequest,
};

/// Changes that a client has [collected](Client::drafting) instead of making them. Clones share them.
#[derive(Clone, Default)]
pub struct Draft(Arc<Mutex<Vec<ValidateRequest>>>);

impl Draft {
    /// Whether no change was collected.
    pub fn is_empty(&self) -> bool {
        self.changes().is_empty()
    }

    pub(crate) fn add(&self, change: Change) {
        self.changes().push(ValidateRequest {
            request: Some(change),
        });
    }

    fn changes(&self) -> MutexGuard<'_, Vec<ValidateRequest>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Client {
    /// Streams the pages of a report about who has access to what. All show the same state.
    pub fn access(
        &self,
        mut request: ListAccessRequest,
    ) -> impl Stream<Item = Result<ListAccessResponse, Error>> + Send + use<> {
        pages(self.clone(), move |client, token| {
            request.query.get_or_insert_default().page_token = token;
            client.report_page(request.clone(), |response| &response.page)
        })
    }

    /// Streams the pages of a report about who has gained and lost access in a period.
    pub fn access_changes(
        &self,
        mut request: ListAccessChangesRequest,
    ) -> impl Stream<Item = Result<ListAccessChangesResponse, Error>> + Send + use<> {
        pages(self.clone(), move |client, token| {
            request.query.get_or_insert_default().page_token = token;
            client.report_page(request.clone(), |response| &response.page)
        })
    }

    /// Returns who would gain and lose access by the changes of a draft. Fails as the first refused change would.
    pub async fn preview_access(&self, draft: &Draft) -> Result<AccessEffects, Error> {
        let changes = draft.changes().clone();
        self.report(PreviewAccessRequest { changes }).await
    }

    async fn report_page<R: UnaryRpcRequest>(
        self,
        request: R,
        page: fn(&R::Answer) -> &Option<AccessPage>,
    ) -> Result<(Vec<R::Answer>, String), Error> {
        let response = self.report(request).await?;
        let next = page(&response)
            .as_ref()
            .map(|page| page.next_page_token.clone());
        Ok((vec![response], next.unwrap_or_default()))
    }

    /// A report may take seconds, so one attempt gets all the time.
    async fn report<R: UnaryRpcRequest>(&self, request: R) -> Result<R::Answer, Error> {
        let mut plan = self.plan(CallTargetServers::Leader, false);
        plan.attempt_timeout = plan.deadline;
        self.call(&plan, request, &mut FailedCallTries::default())
            .await
    }
}
