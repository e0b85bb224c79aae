//! Calls about recent logins.

use futures_util::Stream;

use crate::{
    Client, Error, Read,
    client::pages,
    proto::{CountLoginsRequest, CountLoginsResponse, ListAllLoginsRequest, ListAllLoginsResponse},
};

impl Client {
    /// Streams the pages of the recent logins of all accounts. For auditors, user managers and
    /// admins.
    pub fn all_logins(
        &self,
        only_failed: bool,
    ) -> impl Stream<Item = Result<ListAllLoginsResponse, Error>> + Send + use<> {
        pages(self.clone(), move |client, page_token| async move {
            let request = ListAllLoginsRequest {
                only_failed,
                page_size: 0,
                page_token,
            };
            let page = client.read(Read::Stale, request).await?;
            let next = page.next_page_token.clone();
            Ok((vec![page], next))
        })
    }

    /// Returns the numbers of logins in each of the last 24 hours. For user managers and admins.
    pub async fn count_logins(&self) -> Result<CountLoginsResponse, Error> {
        self.read(Read::Stale, CountLoginsRequest {}).await
    }
}
