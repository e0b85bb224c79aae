//! Lists accounts with their last logins.

use futures_util::{Stream, StreamExt as _, TryStreamExt as _, stream};

use crate::{
    AccountName, Client, Error, Read, Reason,
    client::pages,
    proto::{Account, AccountKinds, ListAccountsRequest},
};

/// Number of last logins that are requested at once from a server of version 0.5.
const IN_FLIGHT: usize = 64;

impl Client {
    /// Streams the accounts of the given kinds, like [`accounts_of`](Self::accounts_of), each with
    /// its `last_login_day`.
    pub fn accounts_with_last_login(
        &self,
        kinds: AccountKinds,
        read: Read,
    ) -> impl Stream<Item = Result<Account, Error>> + Send + use<> {
        pages(self.clone(), move |client, page_token| async move {
            let request = ListAccountsRequest {
                kinds: kinds.into(),
                page_token,
                read: Some(client.read_options(read)),
                with_last_login: true,
                ..ListAccountsRequest::default()
            };
            let page = client.read(read, request).await?;
            if page.has_last_logins {
                return Ok((page.accounts, page.next_page_token));
            }
            let lookups =
                stream::iter(page.accounts).map(|account| client.add_last_login(account, read));
            let accounts: Vec<_> = lookups.buffered(IN_FLIGHT).boxed().try_collect().await?;
            Ok((accounts, page.next_page_token))
        })
    }

    /// Reads an account's last login, which a server of version 0.5 does not list.
    async fn add_last_login(&self, mut account: Account, read: Read) -> Result<Account, Error> {
        let name = AccountName::meant_by(&account.id);
        match self.get_account_with_groups(&name, read).await {
            Err(Error::Rejected(why)) if why.reason == Reason::AccountNotFound => {}
            found => account.last_login_day = found?.last_login_day,
        }
        Ok(account)
    }
}
