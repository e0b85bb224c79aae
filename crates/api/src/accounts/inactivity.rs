//! Inactive accounts.

use std::time::Duration;

use crate::{
    Client, Error, Read,
    proto::{ListDormantAccountsRequest, ListDormantAccountsResponse},
};

impl Client {
    /// Lists the users who have not logged in for the duration `after`. `None` uses the setting
    /// `dormant_after`.
    pub async fn list_dormant_accounts(
        &self,
        after: Option<Duration>,
    ) -> Result<ListDormantAccountsResponse, Error> {
        let after_ms = u64::try_from(after.unwrap_or_default().as_millis()).unwrap_or(u64::MAX);
        self.read(Read::Linearizable, ListDormantAccountsRequest { after_ms })
            .await
    }
}
