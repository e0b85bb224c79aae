//! Reports about access, and drafts of changes whose effects a server computes.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures_util::Stream;
use prost::Message as _;

use crate::{
    Client, Error,
    client::pages,
    proto::{
        AccessEffects, AccessPage, ListAccessChangesRequest, ListAccessChangesResponse,
        ListAccessRequest, ListAccessResponse, PreviewAccessRequest, ValidateRequest,
        validate_request::Request as Change,
    },
    transport::rpc::RpcRequest,
};

/// Changes that a client has [collected](Client::drafting) instead of making them. Clones share
/// them.
#[derive(Clone, Default)]
pub struct Draft(Arc<Mutex<Collected>>);

#[derive(Default)]
struct Collected {
    request: PreviewAccessRequest,
    /// Encoded size of the changes in `request`.
    bytes: usize,
}

impl Draft {
    /// Maximum encoded size of the changes that a server previews.
    pub const BYTES_MAX: usize = 192 * 1024;

    /// Creates a draft whose preview stops counting once more than this many accounts are affected.
    #[must_use]
    pub fn counting_up_to(accounts: u32) -> Self {
        let draft = Self::default();
        draft.lock().request.accounts_max = accounts;
        draft
    }

    /// Whether no change was collected.
    pub fn is_empty(&self) -> bool {
        self.lock().bytes == 0
    }

    /// Whether the changes exceed [`BYTES_MAX`](Self::BYTES_MAX). Such a draft takes no more, and a
    /// server refuses it.
    pub fn is_too_large(&self) -> bool {
        self.lock().bytes > Self::BYTES_MAX
    }

    pub(crate) fn add(&self, change: Change) {
        if self.is_too_large() {
            return;
        }
        let addition = PreviewAccessRequest {
            changes: vec![ValidateRequest {
                request: Some(change),
            }],
            ..PreviewAccessRequest::default()
        };
        let mut collected = self.lock();
        collected.bytes += addition.encoded_len();
        collected.request.changes.extend(addition.changes);
    }

    fn lock(&self) -> MutexGuard<'_, Collected> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Client {
    /// Streams the pages of a report about who has access to what. All show the same state.
    /// A request with a page token resumes there.
    pub fn access(
        &self,
        mut request: ListAccessRequest,
    ) -> impl Stream<Item = Result<ListAccessResponse, Error>> + Send + use<> {
        pages(self.clone(), move |client, token| {
            if !token.is_empty() {
                request.query.get_or_insert_default().page_token = token;
            }
            client.report_page(request.clone(), |response| &response.page)
        })
    }

    /// Streams the pages of a report about who has gained and lost access in a period.
    /// A request with a page token resumes there.
    pub fn access_changes(
        &self,
        mut request: ListAccessChangesRequest,
    ) -> impl Stream<Item = Result<ListAccessChangesResponse, Error>> + Send + use<> {
        pages(self.clone(), move |client, token| {
            if !token.is_empty() {
                request.query.get_or_insert_default().page_token = token;
            }
            client.report_page(request.clone(), |response| &response.page)
        })
    }

    /// Returns who would gain and lose access by the changes of a draft. Fails as the first refused
    /// change would.
    pub async fn preview_access(&self, draft: &Draft) -> Result<AccessEffects, Error> {
        let request = draft.lock().request.clone();
        self.long_read(request).await
    }

    /// Fetches one page of a report in the form that [`pages`] expects: the whole response as the
    /// only item, and the next page token. `page` selects the response's paging field.
    async fn report_page<R: RpcRequest>(
        self,
        request: R,
        page: fn(&R::Answer) -> &Option<AccessPage>,
    ) -> Result<(Vec<R::Answer>, String), Error> {
        let response = self.long_read(request).await?;
        let next = page(&response)
            .as_ref()
            .map(|page| page.next_page_token.clone());
        Ok((vec![response], next.unwrap_or_default()))
    }
}
