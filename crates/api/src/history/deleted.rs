//! Calls about deleted accounts and groups, and about reserved usernames.

use futures_util::Stream;
use uuid::Uuid;

use crate::{
    Client, Error, HistoryOf, Read,
    client::{pages, request_id},
    proto::{
        DeletedObject, FreeNameRequest, ListDeletedRequest, ListReservedNamesRequest, PurgeRequest,
        ReservedName, RestoreRequest, RestoreResponse,
    },
};

impl Client {
    /// Streams the deleted accounts and groups that can be restored, in the order of their ids. The
    /// stream reads page by page, with the client's deadline for each page, and ends at the first
    /// error.
    pub fn deleted(
        &self,
        read: Read,
    ) -> impl Stream<Item = Result<DeletedObject, Error>> + Send + use<> {
        pages(self.clone(), move |client, page_token| async move {
            let request = ListDeletedRequest {
                page_size: 0,
                page_token,
                read: Some(client.read_options(read)),
            };
            let page = client.read(read, request).await?;
            Ok((page.objects, page.next_page_token))
        })
    }

    /// Restores a deleted account or group and returns it.
    pub async fn restore(
        &self,
        of: &HistoryOf,
        request: Option<Uuid>,
    ) -> Result<RestoreResponse, Error> {
        let request = RestoreRequest {
            name: of.to_string(),
            request_id: request_id(request),
        };
        self.write(request).await
    }

    /// Permanently erases a deleted account or group.
    pub async fn purge(&self, of: &HistoryOf, request: Option<Uuid>) -> Result<(), Error> {
        let request = PurgeRequest {
            name: of.to_string(),
            request_id: request_id(request),
        };
        self.write(request).await
    }

    /// Streams the usernames that are reserved for their last owners. The stream reads page by
    /// page, with the client's deadline for each page, and ends at the first error.
    pub fn reserved_names(
        &self,
        read: Read,
    ) -> impl Stream<Item = Result<ReservedName, Error>> + Send + use<> {
        pages(self.clone(), move |client, page_token| async move {
            let request = ListReservedNamesRequest {
                page_size: 0,
                page_token,
                read: Some(client.read_options(read)),
            };
            let page = client.read(read, request).await?;
            Ok((page.names, page.next_page_token))
        })
    }

    /// Frees a reserved username before its reservation ends.
    pub async fn free_name(
        &self,
        username: impl Into<String>,
        request: Option<Uuid>,
    ) -> Result<(), Error> {
        let request = FreeNameRequest {
            login_name: username.into(),
            request_id: request_id(request),
        };
        self.write(request).await
    }
}
