//! Calls that import the credentials of another identity server. Only for admins.
//!
//! A *link* connects a user to their identity at an upstream identity provider.

use crate::{
    Account, Client, Error, NewAccount,
    client::creation,
    proto::{
        ImportClientSecretRequest, ImportCredentialsRequest, ImportedCredentials,
        import_credentials_request::Person,
    },
};

impl Client {
    /// Creates a user with second factors and links, in one change. A dry run validates only the
    /// account.
    pub async fn create_with_credentials(
        &self,
        account: NewAccount,
        credentials: ImportedCredentials,
    ) -> Result<Account, Error> {
        if self.is_dry_run() {
            return self.create_account(account).await;
        }
        let create = creation(account);
        let request = ImportCredentialsRequest {
            request_id: create.request_id.clone(),
            person: Some(Person::Create(create)),
            credentials: Some(credentials),
        };
        self.write(request).await
    }

    /// Gives an app a client secret. Succeeds if the app has it already, so unlike
    /// [`call`](Self::call), this retries after a lost response.
    pub async fn import_client_secret(
        &self,
        request: ImportClientSecretRequest,
    ) -> Result<(), Error> {
        self.write_without_id(request).await
    }
}
