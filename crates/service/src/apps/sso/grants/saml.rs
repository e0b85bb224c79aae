//! SAML logins to apps. Each stores a grant, as an OpenID Connect login does, so the same rules
//! admit the user.

mod attributes;
pub(in crate::apps::sso) mod logout;

use data_encoding::HEXLOWER;
use quorid_directory::{
    DirectoryObject, FeatureLevel, ID_TOKEN_LIFETIME, OauthAppGrant, ObjectSelector,
    SAML_CONSUMER_INDEX, SAML_ENTITY, SAML_KEY, SAML_RELAY_STATE, SAML_SCOPE, SAML_STRICT, SUBJECT,
    Subject, Time, TokenId, is_app, levels::Level,
};
use quorid_oidc::{AuthorizationRequest, SamlLogin};
use quorid_saml::{
    Assertion, ForbiddenCharacter, METADATA_PATH, NameFormat, Refusal, Registration, Status,
    authn_context,
};

use self::attributes::Attributes;
pub(in crate::apps::sso) use self::attributes::preview;
use super::{ActiveGrant, error::GrantError, grant_token};
use crate::{
    Caller, ServiceError, SessionUser,
    apps::sso::{CurrentIssuer, Issuer, Sso, SsoApp, access::expiry},
};

/// Reason why a user gets no assertion.
#[derive(Debug, thiserror::Error)]
pub enum SamlError {
    /// No admin has made a key yet.
    #[error("there is no SAML key yet; an admin can add one with `quorid sso saml-key add`")]
    NoKey,
    /// A value of the account cannot be sent.
    #[error("{0}; change it in the account or the group")]
    Value(#[from] ForbiddenCharacter),
    /// The rules refuse the login, or the request has failed.
    #[error(transparent)]
    Grant(#[from] GrantError),
}

impl From<ServiceError> for SamlError {
    fn from(error: ServiceError) -> Self {
        Self::Grant(error.into())
    }
}

impl SsoApp {
    /// The settings of an app that uses SAML.
    #[must_use]
    pub fn saml(&self) -> Registration<'_> {
        let app = &*self.account;
        Registration {
            entity_id: app.text(SAML_ENTITY),
            consumers: &self.registration.redirect_uris,
            indexes: app
                .texts(SAML_CONSUMER_INDEX)
                .filter_map(|pair| pair.split_once('='))
                .collect(),
            format: match Subject::chosen_by(app) {
                Subject::Id | Subject::Former => NameFormat::Persistent,
                Subject::Email => NameFormat::Email,
                Subject::Username => NameFormat::Unspecified,
            },
            has_subject: !app.values(SUBJECT).is_empty(),
            is_strict: app.is_set(SAML_STRICT),
            relay_state: app.text(SAML_RELAY_STATE),
            // Not an OAuth scope: the domain in values such as `ana@example.org`.
            scope: app.text(SAML_SCOPE),
            key: app.text(SAML_KEY),
            levels: Level::all(app).map(|level| level.name).collect(),
        }
    }
}

impl Sso<'_> {
    /// Finds an enabled SAML app by its entity id.
    pub fn saml_app(self, entity_id: &str) -> Result<Option<SsoApp>, ServiceError> {
        let view = self.service.node.read()?;
        Ok(self.enabled_saml_app(view.holder_of(SAML_ENTITY, entity_id)?))
    }

    /// Finds an enabled SAML app by its id or username.
    pub fn saml_app_named(self, selector: &ObjectSelector) -> Result<Option<SsoApp>, ServiceError> {
        Ok(self.enabled_saml_app(self.service.node.read()?.find(selector)?.ok()))
    }

    fn enabled_saml_app(self, account: Option<DirectoryObject>) -> Option<SsoApp> {
        let app = self.enabled_app(account.filter(is_app));
        app.filter(|app| app.saml_entity().is_some())
    }

    /// Returns the unsigned response that tells an app why nobody is logged in.
    pub fn refuse_saml(
        self,
        issuer: &Issuer,
        request: &AuthorizationRequest,
        status: Status,
        message: &str,
    ) -> Result<String, ForbiddenCharacter> {
        let login = request.saml.as_ref();
        let refusal = Refusal {
            id: &self.new_token_id(),
            issuer: &issuer.url.url(METADATA_PATH),
            consumer: &request.target.redirect_uri,
            request: login.and_then(|login| login.request_id.as_deref()),
            status,
            message,
            issued_at_ms: self.service.clock.now().0,
        };
        refusal.response()
    }

    /// Stores the login, and returns the signed response for the app. `level` is the
    /// `AuthnContextClassRef` to report; without it, that depends on whether the login used MFA.
    pub async fn issue_assertion(
        self,
        caller: &Caller,
        issuer: &CurrentIssuer,
        app: &SsoApp,
        (request, saml): (&AuthorizationRequest, &SamlLogin),
        user: &SessionUser,
        level: Option<&str>,
    ) -> Result<String, SamlError> {
        let (certificate, key) = issuer
            .saml_signing_key(app.account.text(SAML_KEY))
            .cloned()
            .ok_or(SamlError::NoKey)?;
        let user_id = user.account.id;
        // Store a grant first. That also checks that the user has access to the app.
        let seed = self.service.random_bytes::<16>();
        let grant_id = issuer.derive_id("grant id", &seed);
        let scopes = request.scopes.to_string();
        let mut grant = OauthAppGrant::new(app.id, user.session, scopes, user.logged_in);
        grant.is_transient = saml.is_transient;
        // From this feature level on, the `SessionIndex` names the session as well as the grant.
        let directory_level = self.service.node.read().and_then(|view| view.level());
        grant.indexes_session =
            directory_level.map_err(ServiceError::from)? >= FeatureLevel::SAFE_DEFAULTS;
        let indexed_session = grant.indexes_session.then_some(user.session);
        let session_index = logout::session_index(issuer, app.id, grant_id, indexed_session);
        // Nobody gets the secret, so the grant gives no tokens.
        let token = grant_token(
            app,
            grant_id,
            &issuer.derive_secret("refresh token", &seed),
            grant,
        );
        let active = self
            .store_grant(caller, app, (user.session, user_id), None, token)
            .await?;

        // Build the assertion from the stored grant, and sign it.
        let now_ms = self.service.clock.now().0;
        let attributes = Attributes::new(&active.app, &active.user, &user_id);
        let session_end = app_session_end(app, &active, attributes.groups, now_ms);
        let (format, name) = if saml.is_transient {
            (NameFormat::Transient, transient_name(issuer, grant_id))
        } else {
            (app.saml().format, active.user.sub.clone())
        };
        let assertion = Assertion {
            id: &format!("{}{}", self.new_token_id(), grant_id),
            issuer: &issuer.url.url(METADATA_PATH),
            audience: app.saml_entity().unwrap_or_default(),
            consumer: &request.target.redirect_uri,
            request: saml.request_id.as_deref(),
            name: (format, &name),
            attributes: &attributes.values,
            context: level.unwrap_or_else(|| {
                let amr = self.authentication_methods(app, active.token.login, &user_id);
                authn_context(amr.contains(&"mfa"))
            }),
            session: &session_index,
            authenticated_at_ms: user.logged_in.0,
            issued_at_ms: now_ms,
            session_ends_ms: (session_end < Time::NEVER).then_some(session_end.0),
        };
        let response = assertion.response();
        let sign = move || response.sign(&certificate, |message| key.signature(message));
        let signed = self.service.signer.run(caller.source(), sign).await;
        Ok(signed.map_err(GrantError::from)??)
    }
}

/// The time at which the app must end its session. That is the earliest expiry of: a membership in
/// the `groups` that the assertion names, the user's access, the user's session, and the app's ID
/// token lifetime, if an admin has set one.
fn app_session_end(app: &SsoApp, active: &ActiveGrant, groups: &[String], now_ms: u64) -> Time {
    let memberships_end = active.profile.claimed_until(groups);
    let mut end = memberships_end.min(active.valid.admission.until);
    if let Some(session) = &active.valid.session {
        end = end.min(expiry(session));
    }
    if active.app.texts(ID_TOKEN_LIFETIME).next().is_some() {
        end = end.min(Time(now_ms + app.id_token_lifetime_ms));
    }
    end
}

/// The transient `NameID` of a grant. It is derived, so that a logout request can repeat it.
fn transient_name(issuer: &CurrentIssuer, grant: TokenId) -> String {
    let name = issuer.secret.derive("transient NameID", grant.as_bytes());
    format!("_{}", HEXLOWER.encode(&name[..16]))
}
