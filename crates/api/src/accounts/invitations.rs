//! Calls that invite users by email.

use futures_util::Stream;
use uuid::Uuid;

use crate::{
    AccountName, Client, Error, Read,
    client::{pages, request_id},
    proto::{AccountInvitation, InvitationResult, ListInvitationsRequest, SendInvitationsRequest},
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
            accounts: accounts.iter().map(ToString::to_string).collect(),
            again,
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
                read: Some(client.read_options(read)),
                ..ListInvitationsRequest::default()
            };
            async move {
                let page = client.read(read, request).await?;
                Ok((page.invitations, page.next_page_token))
            }
        })
    }
}
