//! gRPC service `quorid.v1.Imports`: credentials from another identity server.

use quorid_api::proto::{
    self, ImportClientSecretRequest, ImportCredentialsRequest, ImportUserCredentialsRequest,
    ImportedCredentials, import_credentials_request::Person,
};
use quorid_directory::TokenLabel;
use quorid_factors::{ImportedPasskey, TotpSeed};
use quorid_service::{ForeignCredentials, ImportTarget};
use zeroize::Zeroizing;

use crate::{
    call::{Call, CallResult},
    convert,
    status::RequestError,
};

impl Call<'_> {
    pub(crate) async fn import_credentials(
        self,
        request: ImportCredentialsRequest,
    ) -> CallResult<proto::Account> {
        let target = match request.person {
            Some(Person::Account(name)) => ImportTarget::Existing(convert::account_name(&name)?),
            Some(Person::Create(new)) => {
                let given = new.account.iter().flat_map(|account| &account.attributes);
                let schema = self
                    .schema_with(given.map(|attribute| attribute.name.as_str()))
                    .await?;
                ImportTarget::New(convert::new_account(&schema, new)?)
            }
            None => {
                return Err(
                    RequestError::Message("specify `account` or `create`".to_owned()).into(),
                );
            }
        };
        let credentials = credentials(request.credentials.unwrap_or_default())?;
        let id = convert::request_id(&request.request_id)?;
        let imported = self
            .service
            .factors()
            .import(self.caller, target, credentials, id)
            .await?;
        Ok(imported.map(|shown| convert::account(&shown)))
    }

    pub(crate) async fn import_user_credentials(
        self,
        request: ImportUserCredentialsRequest,
    ) -> CallResult<()> {
        let imported = self.import_credentials(ImportCredentialsRequest {
            person: Some(Person::Account(request.user)),
            credentials: request.credentials,
            request_id: request.request_id,
        });
        Ok(imported.await?.map(drop))
    }

    pub(crate) async fn import_client_secret(
        self,
        request: ImportClientSecretRequest,
    ) -> CallResult<()> {
        let secret = Zeroizing::new(request.secret);
        let new =
            convert::new_client_secret(&request.account, &request.label, None, request.lifetime_s)?;
        let stored = self
            .service
            .factors()
            .import_client_secret(self.caller, new, &secret, request.allow_short)
            .await?;
        Ok(stored.map(drop))
    }
}

fn credentials(given: ImportedCredentials) -> Result<ForeignCredentials, RequestError> {
    let bytes = Zeroizing::new(given.totp_seed);
    let seed = TotpSeed::from_bytes(&bytes);
    if seed.is_none() && !bytes.is_empty() {
        return Err(RequestError::Message(
            "totp_seed must be 10 to 64 bytes".to_owned(),
        ));
    }
    let passkeys = given.passkeys.iter().map(|given_passkey| {
        let passkey = ImportedPasskey {
            id: &given_passkey.id,
            public_key: &given_passkey.public_key,
            user_handle: &given_passkey.user_handle,
            transports: &given_passkey.transports,
            sign_count: given_passkey.sign_count,
            is_passwordless: given_passkey.passwordless,
        };
        let registered = passkey
            .register()
            .map_err(|why| RequestError::Message(format!("passkeys: {why}")))?;
        Ok((
            registered,
            TokenLabel::parse(&given_passkey.label).unwrap_or_default(),
        ))
    });
    let links = given
        .links
        .into_iter()
        .map(|link| Ok((convert::username(&link.provider)?, link.subject, link.label)));
    Ok(ForeignCredentials {
        seed,
        passkeys: passkeys.collect::<Result<_, RequestError>>()?,
        links: links.collect::<Result<_, RequestError>>()?,
    })
}
