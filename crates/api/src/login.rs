//! Calls about recent logins.

use crate::{
    AccountName, Client, Error, Read,
    proto::{CountLoginsRequest, CountLoginsResponse, ListLoginsRequest, ListLoginsResponse},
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
            read: Some(read.options(self.session_revision())),
        };
        self.read(read, request).await
    }

    /// Returns the numbers of logins in each of the last 24 hours. For user managers and operators.
    pub async fn count_logins(&self) -> Result<CountLoginsResponse, Error> {
        self.read(Read::Stale, CountLoginsRequest {}).await
    }
}
