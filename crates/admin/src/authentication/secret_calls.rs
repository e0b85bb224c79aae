//! gRPC service `quorid.v1.Tokens`: the client secrets of apps.

use quorid_api::{
    Reason,
    proto::{
        CreateClientSecretRequest, CreateClientSecretResponse, ListClientSecretsRequest,
        ListClientSecretsResponse, RevokeClientSecretRequest,
    },
};
use quorid_directory::{DirectoryObject, ObjectSelector, TokenPurpose, app::App, is_oauth_client};
use quorid_service::ReadConsistency;
use zeroize::Zeroizing;

use crate::{
    Error, ErrorKind,
    call::{Call, CallResult},
    convert,
    status::{CallError, RequestError},
};

impl Call<'_> {
    pub(crate) async fn list_client_secrets(
        self,
        request: ListClientSecretsRequest,
    ) -> CallResult<ListClientSecretsResponse> {
        let app = convert::account_name(&request.app)?;
        let consistency = convert::consistency(request.read)?;
        let page = self.service.tokens().list(
            self.caller,
            TokenPurpose::ClientSecret,
            Some(&app),
            None,
            usize::MAX,
            consistency,
        );
        let page = page.await?;
        // The secrets of a former app stay listed, so that they can be revoked.
        if page.value.items.is_empty() {
            self.find_app(&app).await?;
        }
        Ok(page.map(|mut page| {
            page.items.sort_by_key(|item| item.token.created.time);
            ListClientSecretsResponse {
                secrets: page.items.iter().map(convert::token).collect(),
            }
        }))
    }

    pub(crate) async fn create_client_secret(
        self,
        request: CreateClientSecretRequest,
    ) -> CallResult<CreateClientSecretResponse> {
        let imported = request.secret.map(Zeroizing::new);
        let mut new =
            convert::new_client_secret(&request.app, &request.label, request.lifetime, 0)?;
        new.request = convert::request_id(&request.request_id)?;
        let tokens = self.service.tokens();
        tokens
            .authorize_creation(self.caller, &new.account, new.purpose)
            .await?;
        self.check_confidential(&new.account).await?;
        let Some(secret) = imported else {
            let created = tokens.create(self.caller, new).await?;
            return Ok(created.map(|created| CreateClientSecretResponse {
                token: Some(self.created_token(&created.shown)),
                secret: created.text.to_string(),
            }));
        };
        let stored = self
            .service
            .factors()
            .import_client_secret(self.caller, new, &secret, request.allow_short)
            .await?;
        Ok(stored.map(|shown| CreateClientSecretResponse {
            token: Some(self.created_token(&shown)),
            secret: String::new(),
        }))
    }

    pub(crate) async fn revoke_client_secret(
        self,
        request: RevokeClientSecretRequest,
    ) -> CallResult<()> {
        let app = convert::account_name(&request.app)?;
        let secret = request.id.parse().map_err(RequestError::TokenId)?;
        let id = convert::request_id(&request.request_id)?;
        let purposes = [TokenPurpose::ClientSecret];
        let tokens = self.service.tokens();
        Ok(tokens
            .revoke_owned(self.caller, &app, &purposes, secret, id)
            .await?)
    }

    /// Rejects an account that would never use a client secret. A missing one is left to the
    /// command.
    async fn check_confidential(self, app: &ObjectSelector) -> Result<(), CallError> {
        if let Some(app) = self.find_app(app).await?
            && App::parse(&app).is_public
        {
            let name = app.username();
            let why = format!("the app `{name}` is public and has no client secret");
            return Err(Error::refused(Reason::InvalidValue, why).into());
        }
        Ok(())
    }

    /// Reads an account, and fails if it exists but is not an app.
    async fn find_app(self, app: &ObjectSelector) -> Result<Option<DirectoryObject>, CallError> {
        let objects = self.service.objects();
        let reader = objects.reader(self.caller, ReadConsistency::Linearizable);
        let account = reader.await?.find(app)?;
        if let Some(other) = account.as_ref().filter(|account| !is_oauth_client(account)) {
            let why = format!("`{}` is not an app", other.username());
            return Err(Error::new(ErrorKind::NotFound(Reason::AccountNotFound), why).into());
        }
        Ok(account)
    }
}
