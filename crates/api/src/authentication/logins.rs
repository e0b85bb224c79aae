//! Calls about recent logins.

use futures_util::Stream;

use crate::{
    AccountName, Client, Error, Read,
    client::pages,
    proto::{
        CountLoginsRequest, CountLoginsResponse, ListAllLoginsRequest, ListAllLoginsResponse,
        ListLoginsRequest, ListLoginsResponse,
    },
};

impl Client {
    /// Returns the recent successful and failed logins of an account, at all servers that answer.
    /// For the account itself, and for those who may read its history or set its password.
    pub async fn list_logins(
        &self,
        account: &AccountName,
        read: Read,
    ) -> Result<ListLoginsResponse, Error> {
        let request = ListLoginsRequest {
            account: account.to_string(),
            read: Some(self.read_options(read)),
        };
        self.read(read, request).await
    }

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
