//! Calls that import the credentials of another identity server. Only for admins.
//!
//! A *link* connects a user to their identity at an upstream identity provider.

use crate::{
    Account, AccountName, Client, Error, NewAccount,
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

    /// Gives a user second factors and links. The factors replace those of earlier imports.
    pub async fn import_credentials(
        &self,
        account: &AccountName,
        credentials: ImportedCredentials,
    ) -> Result<Account, Error> {
        let request = ImportCredentialsRequest {
            person: Some(Person::Account(account.to_string())),
            credentials: Some(credentials),
            request_id: String::new(),
        };
        self.write(request).await
    }

    /// Gives an app a client secret of at least 32 random characters. Succeeds if the app has it
    /// already.
    pub async fn import_client_secret(
        &self,
        app: &AccountName,
        secret: &str,
        label: &str,
    ) -> Result<(), Error> {
        let request = ImportClientSecretRequest {
            account: app.to_string(),
            secret: secret.to_owned(),
            label: label.to_owned(),
            ..ImportClientSecretRequest::default()
        };
        self.import_client_secret_with(request).await
    }

    /// Like [`import_client_secret`](Self::import_client_secret), for a secret that expires or is
    /// short.
    pub async fn import_client_secret_with(
        &self,
        request: ImportClientSecretRequest,
    ) -> Result<(), Error> {
        self.write_without_id(request).await
    }
}
