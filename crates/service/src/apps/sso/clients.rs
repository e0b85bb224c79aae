//! Finds and authenticates the clients of OAuth: apps, APIs and M2M applications.
//!
//! A *workload* is a program that authenticates with a token from an external identity provider,
//! instead of a secret or a key of its own.

use data_encoding::HEXLOWER;
use quorid_directory::{
    ALLOWS_ENDPOINT_AUDIENCE, ALLOWS_REGISTRATION, AccountToken, Assertion, AttributeValue,
    CLIENT_ALIAS, CLIENT_KEY, CLIENT_KEYS_ADDRESS, DirectoryObject, ObjectSelector,
    ObjectView as _, Operation, PresentedToken, Revision, SearchKey, Time, TokenId, TokenPurpose,
    Username, cli_client, is_app, is_oauth_client,
};
use quorid_oidc::{
    ClientAssertion, JwtVerificationKey, OauthClientCredentials, ProofKey, RegistrationRequest,
};
use quorid_state::ReadView;
use quorid_storage::Fault;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::{CurrentIssuer, GrantError, Sso, SsoApp, apps::to_sso_app};
use crate::{Caller, ServiceError};

/// A client that has proved its identity, or a public app that has named itself.
#[derive(Debug)]
pub struct AuthenticatedClient {
    /// The client, with the client id that it has sent.
    pub app: SsoApp,
    /// Id of its client secret or key; `None` for a public app.
    pub(crate) credential: Option<String>,
    /// Time at which its client secret, or the provider of its workload, expires.
    pub(super) credential_until: Time,
    /// Revision before the request's first check. Any change that would have denied the request has
    /// a higher revision.
    pub(super) revision: Revision,
    /// The DPoP key whose possession the request has proved. The issued tokens are bound to it.
    pub proof_key: Option<ProofKey>,
}

impl AuthenticatedClient {
    /// Id of the client secret that the client has sent; `None` for a key, a workload or a public
    /// app, whose ids are not token ids.
    pub(crate) fn secret_id(&self) -> Option<TokenId> {
        self.credential.as_ref()?.parse().ok()
    }
}

impl Sso<'_> {
    /// Finds the client that a denied request names, even if it is disabled.
    pub(crate) fn claimed_client(self, client_id: &str) -> Option<SsoApp> {
        let view = self.service.node.read().ok()?;
        find_client(&view, client_id).ok()?
    }

    /// Finds an app that users log in to by its client id.
    pub fn app(self, client_id: &str) -> Result<Option<SsoApp>, ServiceError> {
        let client = self.client(&self.service.node.read()?, client_id)?;
        Ok(client.filter(|client| is_app(&client.account)))
    }

    /// Converts an account to an app, unless it may not log in now.
    pub(super) fn enabled_app(self, account: Option<DirectoryObject>) -> Option<SsoApp> {
        let account = account.filter(|account| self.service.passwords().may_log_in(account));
        account.map(to_sso_app)
    }

    /// Finds an enabled client.
    pub(super) fn client(self, view: &ReadView, client_id: &str) -> Result<Option<SsoApp>, Fault> {
        let cache = &self.service.sso.clients;
        let revision = view.revision()?;
        let mut client = cache.get(revision, client_id);
        if client.is_none() {
            client = find_client(view, client_id)?;
            if let Some(client) = &client {
                cache.put(revision, client_id.to_owned(), client.clone());
            }
        }
        Ok(client.filter(|client| self.service.passwords().may_log_in(&client.account)))
    }

    /// Checks the secret or the assertion of a client. Holding a [`CurrentIssuer`] proves that this
    /// server knows of all revocations.
    pub async fn authenticate_client(
        self,
        caller: &Caller,
        issuer: &CurrentIssuer,
        sent: &OauthClientCredentials,
    ) -> Result<AuthenticatedClient, GrantError> {
        let (app, revision) = {
            let view = self.service.node.read()?;
            (self.client(&view, &sent.client_id)?, view.revision()?)
        };
        let app = app.ok_or(GrantError::UnknownClient)?;
        let (credential, credential_until) = if let Some(assertion) = &sent.assertion {
            let id = Box::pin(self.use_assertion(caller, issuer, &app, assertion)).await?;
            // `workload_end` is `None` if the id names a key, which does not expire.
            let providers = self.service.providers();
            let expiry = providers.workload_end(&self.service.node.read()?, &app.account, &id)?;
            // A public app cannot keep a credential private, so its assertion proves nothing.
            let credential = (!app.registration.is_public).then_some(id);
            (credential, expiry.unwrap_or(Time::NEVER))
        } else if let Some(secret) = sent.secret_for(&app.registration)? {
            let token = self
                .check_secret(caller, &app, secret.expose(), sent)
                .await?;
            (Some(token.id.to_string()), token.end())
        } else {
            // A public app. For any other, `secret_for` has returned a secret or failed.
            (None, Time::NEVER)
        };
        Ok(AuthenticatedClient {
            credential,
            credential_until,
            app,
            revision,
            proof_key: None,
        })
    }

    /// Verifies a client secret, and returns its token record.
    async fn check_secret(
        self,
        caller: &Caller,
        app: &SsoApp,
        secret: &str,
        sent: &OauthClientCredentials,
    ) -> Result<AccountToken, GrantError> {
        let authenticator = self.service.authenticator();
        let verify = |presented: Option<PresentedToken>| -> Result<_, ServiceError> {
            let Some(presented) = presented else {
                return Ok(None);
            };
            let view = self.service.node.read()?;
            let verified =
                authenticator.verify_token_only(&view, &presented, TokenPurpose::ClientSecret)?;
            Ok(verified.filter(|token| token.account == app.id))
        };
        // Try the text as a secret that Quorid generated, then as one that an admin chose, and last
        // as a chosen one that the client has not percent-encoded in its `Basic` header.
        let generated = PresentedToken::parse(secret);
        let mut verified = verify(generated)?;
        if verified.is_none() {
            verified = verify(PresentedToken::from_chosen_secret(&app.id, secret))?;
        }
        if verified.is_none()
            && let Some(secret) = &sent.verbatim_secret
        {
            verified = verify(PresentedToken::from_chosen_secret(&app.id, secret.expose()))?;
        }
        let Some(token) = verified else {
            // Count the failure, but do not return the resulting error: OAuth has one error for
            // every wrong client secret, whether or not its sender is throttled.
            let is_throttled = match &generated {
                Some(presented) => {
                    let counted = Box::pin(authenticator.count_wrong_token(caller, presented));
                    counted.await.is_err()
                }
                None => false,
            };
            let logins = self.service.logins();
            logins.secret_refused(caller, app.id, generated.as_ref(), is_throttled)?;
            let app = app.login_name.clone();
            return Err(GrantError::WrongSecret { app });
        };
        authenticator.accept_token(caller, &token, &app.account);
        Ok(token)
    }

    /// Verifies a client assertion (RFC 7523), and returns the id of the key or the workload that
    /// it proves. An assertion that the client has signed works only once; the token of a workload
    /// can be sent again.
    async fn use_assertion(
        self,
        caller: &Caller,
        issuer: &CurrentIssuer,
        app: &SsoApp,
        assertion: &ClientAssertion,
    ) -> Result<String, GrantError> {
        let providers = self.service.providers();
        if let Some(token) = assertion.workload() {
            return providers
                .verify_workload(issuer, &app.account, &token)
                .await;
        }
        let keys: Vec<_> = keys(&app.account).collect();
        let (signed, credential) = match assertion.signed_with(&keys) {
            Ok((signed, key)) => (signed, key.id().to_owned()),
            Err(error) => {
                // No stored key has signed it. Try the keys that the client publishes at a URL, if
                // it has one.
                let id = published_keys_id(&app.account).ok_or(error)?;
                let signed = providers.verify_by_published_keys(&app.account, assertion);
                (signed.await?, id)
            }
        };
        let allows_endpoint = app.account.is_set(ALLOWS_ENDPOINT_AUDIENCE);
        let verified = signed.verify(&issuer.url, allows_endpoint, self.service.clock.now().0)?;
        let assertion = Assertion::new(&app.id, &verified.id, Time(verified.expires_at_ms));
        let operation = Operation::UseAssertion(assertion);
        self.use_up(caller, operation, |_| GrantError::ReplayedAssertion)
            .await?;
        Ok(credential)
    }

    /// Whether an M2M application still has the client secret, the key or the workload with this
    /// id.
    pub(super) fn has_credential(
        self,
        view: &ReadView,
        machine: &DirectoryObject,
        id: &str,
    ) -> Result<bool, Fault> {
        // Only the id of a client secret is a token id. Any other id names a key or a workload.
        let Ok(secret_id) = id.parse() else {
            let providers = self.service.providers();
            return Ok(keys(machine).any(|key| key.id() == id)
                || published_keys_id(machine).is_some_and(|own| own == id)
                || providers.workload_end(view, machine, id)?.is_some());
        };
        let now = self.service.clock.now();
        Ok(view
            .token(&secret_id)?
            .is_some_and(|token| token.account == machine.id && !token.is_expired(now)))
    }

    /// Answers a request for dynamic client registration (RFC 7591). No client is created: the
    /// response names the oldest matching app that allows registration. The caller must have passed
    /// a read barrier.
    pub fn register(
        self,
        caller: &Caller,
        request: &RegistrationRequest,
    ) -> Result<Value, GrantError> {
        let view = self.service.node.read()?;
        let enabled = AttributeValue::Text("true".to_owned());
        let mut apps = Vec::new();
        for id in view.indexed(&SearchKey::new(ALLOWS_REGISTRATION, &enabled))? {
            let app = self.enabled_app(view.object(&id)?);
            let app = app.filter(|app| app.saml_entity().is_none());
            apps.extend(app.map(|app| app.registration));
        }
        let app = request.choose(apps.iter())?;
        self.service
            .audit()
            .client_registered(caller, &app.client_id);
        Ok(request.response(app))
    }
}

/// Finds the built-in client, or a client by an alias, or else by its username, ignoring case.
fn find_client(view: &ReadView, client_id: &str) -> Result<Option<SsoApp>, Fault> {
    if client_id == cli_client::NAME {
        return Ok(cli_client::find_client(view, &cli_client::ID)?.map(to_sso_app));
    }
    if let Some(account) = view.holder_of(CLIENT_ALIAS, client_id)? {
        return Ok(to_client(account, client_id));
    }
    let Ok(name) = Username::parse(client_id) else {
        return Ok(None);
    };
    let Ok(account) = view.find(&ObjectSelector::Username(name))? else {
        return Ok(None);
    };
    let name = account.username().to_owned();
    // The lookup above can miss an alias that differs from `client_id` in case. Only admins set
    // aliases, so another client's alias wins over this username.
    let is_alias_of_another = view
        .holder_of(CLIENT_ALIAS, &name)?
        .is_some_and(|holder| holder.id != account.id);
    if is_alias_of_another {
        return Ok(None);
    }
    Ok(to_client(account, &name))
}

/// Converts an account to a client with this client id; `None` unless it uses OAuth.
fn to_client(account: DirectoryObject, client_id: &str) -> Option<SsoApp> {
    if !is_oauth_client(&account) {
        return None;
    }
    let mut app = to_sso_app(account);
    client_id.clone_into(&mut app.registration.client_id);
    app.saml_entity().is_none().then_some(app)
}

/// Id by which access tokens name the keys that a client publishes. It changes with the keys' URL,
/// which invalidates those tokens.
fn published_keys_id(client: &DirectoryObject) -> Option<String> {
    let address = client.texts(CLIENT_KEYS_ADDRESS).next()?;
    let digest = HEXLOWER.encode(&Sha256::digest(address)[..12]);
    Some(format!("published-{digest}"))
}

/// The public keys that are stored with a client.
fn keys(client: &DirectoryObject) -> impl Iterator<Item = JwtVerificationKey> {
    client
        .texts(CLIENT_KEY)
        .filter_map(JwtVerificationKey::from_spki)
}
