//! Calls that invite users by email.

use futures_util::Stream;
use uuid::Uuid;

use crate::{
    AccountName, Client, Error, Read,
    client::{pages, request_id},
    proto::{
        AccountInvitation, CancelInvitationsRequest, InvitationCounts, InvitationResult,
        ListInvitationsRequest, ListInvitationsResponse, SendInvitationsRequest,
    },
};

/// Maximum number of accounts in one call about invitations.
pub const INVITATIONS_MAX: usize = 500;

impl Client {
    /// Queues invitations for up to [`INVITATIONS_MAX`] accounts, and returns a result for each.
    /// The leader emails them later. With `again`, accounts that were sent an email get another
    /// one. Supports [dry runs](Self::dry_run).
    pub async fn send_invitations(
        &self,
        accounts: &[AccountName],
        again: bool,
        request: Option<Uuid>,
    ) -> Result<Vec<InvitationResult>, Error> {
        let request = SendInvitationsRequest {
            accounts: names(accounts),
            again,
            request_id: request_id(request),
        };
        Ok(self.write(request).await?.results)
    }

    /// Cancels the invitations of up to [`INVITATIONS_MAX`] accounts, and returns a result for
    /// each. Their links become invalid. Supports [dry runs](Self::dry_run).
    pub async fn cancel_invitations(
        &self,
        accounts: &[AccountName],
        request: Option<Uuid>,
    ) -> Result<Vec<InvitationResult>, Error> {
        let request = CancelInvitationsRequest {
            accounts: names(accounts),
            request_id: request_id(request),
        };
        Ok(self.write(request).await?.results)
    }

    /// Streams the invitations in a state, such as `failed`, or all that are not accepted yet if
    /// `state` is empty. The stream reads page by page, with the client's deadline for each page,
    /// and ends at the first error.
    pub fn invitations(
        &self,
        state: &str,
        read: Read,
    ) -> impl Stream<Item = Result<AccountInvitation, Error>> + Send + use<> {
        let state = state.to_owned();
        pages(self.clone(), move |client, page_token| {
            let request = ListInvitationsRequest {
                state: state.clone(),
                page_token,
                ..ListInvitationsRequest::default()
            };
            async move {
                let page = client.list_invitations(request, read).await?;
                Ok((page.invitations, page.next_page_token))
            }
        })
    }

    /// Returns the invitations of up to [`INVITATIONS_MAX`] accounts, including accepted ones.
    pub async fn invitations_of(
        &self,
        accounts: &[AccountName],
        read: Read,
    ) -> Result<Vec<AccountInvitation>, Error> {
        // A request without accounts would list the invitations of all accounts.
        if accounts.is_empty() {
            return Ok(Vec::new());
        }
        let request = ListInvitationsRequest {
            accounts: names(accounts),
            ..ListInvitationsRequest::default()
        };
        Ok(self.list_invitations(request, read).await?.invitations)
    }

    /// Returns the numbers of all invitations, by state.
    pub async fn invitation_counts(&self, read: Read) -> Result<InvitationCounts, Error> {
        let request = ListInvitationsRequest {
            page_size: 1,
            ..ListInvitationsRequest::default()
        };
        let page = self.list_invitations(request, read).await?;
        Ok(page.counts.unwrap_or_default())
    }

    async fn list_invitations(
        &self,
        mut request: ListInvitationsRequest,
        read: Read,
    ) -> Result<ListInvitationsResponse, Error> {
        request.read = Some(self.read_options(read));
        self.read(read, request).await
    }
}

fn names(accounts: &[AccountName]) -> Vec<String> {
    accounts.iter().map(ToString::to_string).collect()
}
