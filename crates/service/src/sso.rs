//! Single sign-on: the configuration with its signing keys, and the access of apps to the data of
//! people who logged in.
//!
//! The front end implements OpenID Connect. This module decides which apps exist, who may log in to
//! them, and which data they get.

mod appearance;
mod apps;
mod configure;
mod devices;
mod stale_logins;

use std::sync::Arc;

use parking_lot::Mutex;
use quorid_directory::{
    APP_ADDRESS, APP_NAME, ASKS_CONSENT, AccountToken, DEFAULT_ID_TOKEN_LIFETIME_MS,
    DirectoryObject, FeatureLevel, GrantState, ID_TOKEN_LIFETIME, LOGIN_NAME,
    LOGOUT_NOTICE_ADDRESS, LOGOUT_URI, LoginName, LoginPageAppearance, LoginRequirement,
    LogoutNotice, NewTokenSpec, OauthAppGrant, ObjectId, ObjectSelector, ObjectView as _,
    Operation, PUBLIC_CLIENT, PresentedToken, Principal, REDIRECT_URI, Rejection, RequestId,
    Revision, SIGNING_ALGORITHM, SsoConfiguration, StateView as _, Time, TokenId, TokenLabel,
    TokenPurpose, TokenScope, TokenSecret, TokenSelector, is_app, is_grant_valid,
    is_held_by_stranger, may_open_app, token_lifetime_ms,
};
use quorid_factors::{PasskeyError, RelyingParty};
use quorid_oidc::{
    ClusterSecret, JwtSigningAlgorithm, JwtSigningKey, JwtVerificationKey, LOGOUT_TOKEN_TYPE,
    OidcAppRegistration, OidcIssuerUrl, OidcUserClaims, logout_token_claims,
};
use quorid_runtime::{access::AccessDenied, hex};
use quorid_state::ReadView;
use quorid_storage::{Fault, IntoStorageFault as _};
use zeroize::Zeroizing;

pub(super) use self::devices::DeviceLoginPollTimes;
pub use self::{
    appearance::{InvalidLoginPageAppearance, LoginPageAppearanceChange},
    apps::SsoAppListItem,
    configure::{SsoConfigurationOverview, SsoUpdate, SsoUpdateError},
    devices::{DeviceLoginPollStatus, PendingDeviceLogin},
};
use super::{Caller, DirectoryService, ServiceError};

/// Context label with which private signing keys are encrypted by the cluster secret.
const PRIVATE_KEY: &str = "signing key";
/// Purpose under which earlier cluster secrets are encrypted with the current one.
const EARLIER_SECRET: &str = "earlier secret";

/// OpenID Connect issuer of this directory, with its signing key decrypted for use at this server.
pub struct Issuer {
    /// Issuer URL: the common address at which browsers and apps reach the cluster.
    pub issuer: OidcIssuerUrl,
    /// Cluster secret. It encrypts authorization requests and authorization codes, which pass
    /// through the browser.
    pub secret: Arc<ClusterSecret>,
    /// Key that signs new tokens by RS256.
    rs256_key: JwtSigningKey,
    /// Key that signs new tokens by ES256. There is none below feature level 9.
    es256_key: Option<JwtSigningKey>,
    /// Public keys for verifying all signed tokens that have not expired.
    pub public_keys: Vec<JwtVerificationKey>,
    /// Appearance of the login page.
    pub appearance: LoginPageAppearance,
    earlier_secrets: Vec<ClusterSecret>,
    version: Revision,
}

impl Issuer {
    /// Key that signs new tokens by an algorithm. While that has no key yet, it is the key for RS256, which OpenID
    /// Connect requires of every issuer.
    #[must_use]
    pub fn signing_key(&self, algorithm: JwtSigningAlgorithm) -> &JwtSigningKey {
        match algorithm {
            JwtSigningAlgorithm::Rs256 => &self.rs256_key,
            JwtSigningAlgorithm::Es256 => self.es256_key.as_ref().unwrap_or(&self.rs256_key),
        }
    }

    /// Name of the organisation for authenticator apps and passkeys: that of the login page, or else the issuer's host.
    pub fn organisation(&self) -> &str {
        match self.appearance.name.as_str() {
            "" => self
                .issuer
                .as_str()
                .split(['/', ':'])
                .nth(3)
                .unwrap_or_default(),
            name => name,
        }
    }

    /// Returns the verifier of passkeys, which are bound to the issuer's host.
    pub(super) fn relying_party(&self) -> Result<RelyingParty, PasskeyError> {
        RelyingParty::new(self.issuer.as_str(), self.organisation())
    }

    /// Decrypts stored bytes with the current cluster secret or an earlier one.
    pub(super) fn decrypt(&self, purpose: &str, bytes: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
        let mut secrets = [&*self.secret].into_iter().chain(&self.earlier_secrets);
        secrets.find_map(|secret| secret.unwrap_bytes(purpose, bytes))
    }
}

/// Cache of the OpenID Connect issuer with its decrypted signing key. The key is decrypted again
/// only after the configuration has changed.
#[derive(Default)]
pub(super) struct SsoIssuerCache(Mutex<Option<Arc<Issuer>>>);

/// Whether this server can log people in to apps.
pub enum SsoAvailability {
    /// Single sign-on was never set up.
    Off,
    /// This server cannot do single sign-on, because it has not received the cluster secret yet.
    /// Another server may have it.
    SecretMissing,
    /// Single sign-on is available: this server can issue and verify tokens.
    Ready(Arc<Issuer>),
}

/// App that uses single sign-on, with its service account.
#[derive(Debug, Clone)]
pub struct SsoApp {
    /// Id of the app's service account.
    pub id: ObjectId,
    /// OpenID Connect client registration of the app.
    pub registration: OidcAppRegistration,
    /// URL of the app's start page; empty if it has none.
    pub address: String,
    /// Time for which the app's ID tokens are valid, in ms.
    pub id_token_lifetime_ms: u64,
    /// Algorithm that signs the app's ID tokens, access tokens and logout tokens.
    pub signing_algorithm: JwtSigningAlgorithm,
    /// Whether the app opens only shortly after a login.
    pub needs_fresh_login: bool,
}

/// Request of an app to redeem an OAuth authorization code.
#[derive(Debug)]
pub struct AuthorizationCodeRedemption {
    /// Request id from the authorization code. If two servers redeem the same code, this id makes
    /// them create only one grant.
    pub request: RequestId,
    /// Id of the person who logged in.
    pub account: ObjectId,
    /// Id of the app that gets access to the person's data.
    pub app: ObjectId,
    /// OAuth client id of the app. It is shown in the list of the person's logins.
    pub client_id: String,
    /// Browser session in which the person logged in to the app.
    pub session: TokenId,
    /// Names of the granted scopes, separated by spaces.
    pub scopes: String,
    /// Time at which the person logged in.
    pub logged_in: Time,
    /// Id of the new OAuth grant. It is derived from the authorization code.
    pub grant: TokenId,
    /// Secret of the refresh token. It is derived from the authorization code.
    pub refresh_secret: TokenSecret,
}

/// Back-channel logout notice, signed and ready for sending. It tells an app that a person's
/// session has ended.
#[derive(Debug)]
pub struct SignedLogoutNotice {
    /// The logout notice as the directory stores it.
    pub notice: LogoutNotice,
    /// OAuth client id of the app that receives the logout notice.
    pub client_id: String,
    /// Back-channel logout URL of the app, to which the notice is sent.
    pub address: String,
    /// Signed OpenID Connect logout token (a JWT) that is sent to the app.
    pub token: String,
}

/// Valid OAuth grant of an app, with the current data of the person who logged in.
#[derive(Debug)]
pub struct ActiveGrant {
    /// Token record under which the directory stores the OAuth grant.
    pub token: AccountToken,
    /// Details of the person's login that created the OAuth grant.
    pub grant: OauthAppGrant,
    /// Data of the person, for the claims in tokens.
    pub user: OidcUserClaims,
}

impl DirectoryService {
    /// Returns the OpenID Connect issuer with its keys if single sign-on is available. Reads this
    /// server's own state, which may be stale.
    pub fn sso(&self) -> Result<SsoAvailability, ServiceError> {
        let Some(stored) = self.node.read()?.sso_configuration()? else {
            return Ok(SsoAvailability::Off);
        };
        let mut cached = self.sso.0.lock();
        if let Some(issuer) = cached.as_ref().filter(|it| it.version == stored.version) {
            return Ok(SsoAvailability::Ready(Arc::clone(issuer)));
        }
        let Some(secret) = self.node.secret(stored.secret) else {
            return Ok(SsoAvailability::SecretMissing);
        };
        let issuer = Arc::new(decrypt_issuer(stored, secret).or_fault("reading the signing keys")?);
        *cached = Some(Arc::clone(&issuer));
        Ok(SsoAvailability::Ready(issuer))
    }

    /// Finds an app by its client id, which is the login name of its service account.
    pub fn app(&self, client_id: &str) -> Result<Option<SsoApp>, ServiceError> {
        let Ok(name) = LoginName::parse(client_id) else {
            return Ok(None);
        };
        let found = self.node.read()?.find(&ObjectSelector::LoginName(name))?;
        let app = found.ok().filter(|it| is_app(it) && self.may_log_in(it));
        Ok(app.map(|app| to_sso_app(&app)))
    }

    /// Whether an app has proved its identity with one of its client secrets.
    pub async fn is_client_secret(
        &self,
        caller: &Caller,
        app: &SsoApp,
        secret: &str,
    ) -> Result<bool, ServiceError> {
        let Some(presented) = PresentedToken::parse(secret) else {
            return Ok(false);
        };
        let good = self.good_token(
            &self.node.read()?,
            None,
            &presented,
            TokenPurpose::ClientSecret,
        )?;
        let Some((token, account)) = good.filter(|(_, account)| account.id == app.id) else {
            // OAuth has one error for every wrong client secret, whether or not its sender must wait.
            self.refuse_token(caller, &presented).await;
            return Ok(false);
        };
        self.token_used(caller, &token, &account)?;
        Ok(true)
    }

    /// Whether a person may log in to an app. Reads this server's own state, which may be stale.
    pub fn may_open(&self, app: &SsoApp, person: &ObjectId) -> Result<bool, ServiceError> {
        let view = self.node.read()?;
        let Some(account) = view.object(person)? else {
            return Ok(false);
        };
        Ok(may_open_app(&view, &app.id, person)? && !self.distrusts(&view, &account)?)
    }

    /// Whether the directory is open and a stranger may hold the account. The rules know only the accounts that were
    /// marked since feature level 13.
    fn distrusts(&self, view: &ReadView, account: &DirectoryObject) -> Result<bool, Fault> {
        Ok(self.access.anonymous_can_write() && is_held_by_stranger(view, account)?)
    }

    /// Whether the app has access to all of these scopes already, so that the person need not consent again.
    pub fn has_consented(
        &self,
        app: &SsoApp,
        person: &ObjectId,
        wants: impl Fn(&str) -> bool,
    ) -> Result<bool, ServiceError> {
        let view = self.node.read()?;
        let now = self.clock.now();
        for token in view.tokens_of(person)? {
            let grant = token.grant.as_ref().filter(|it| it.app == app.id);
            if grant.is_some_and(|it| wants(&it.scopes)) && is_grant_valid(&view, &token, now)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the time on this server's clock.
    #[must_use]
    pub fn time(&self) -> Time {
        self.clock.now()
    }

    /// Returns random bytes, for encryption salts and for the ids of signed tokens.
    #[must_use]
    pub fn random_bytes<const N: usize>(&self) -> [u8; N] {
        let mut random = [0; N];
        self.entropy.fill(&mut random);
        random
    }

    /// Returns a new request id to put into an OAuth authorization code.
    #[must_use]
    pub fn request_id_of_code(&self) -> RequestId {
        self.new_request_id()
    }

    /// Redeems an authorization code: creates a grant that gives the app access to the person's
    /// data.
    ///
    /// A retry within a few seconds returns the same grant. A later one means that the code was
    /// stolen, so it ends the grant and returns none.
    pub async fn open_app(
        &self,
        caller: &Caller,
        login: AuthorizationCodeRedemption,
    ) -> Result<Option<ActiveGrant>, ServiceError> {
        // The wait for the command is not the app's delay, so it must not make a retry look like a theft.
        let asked = self.clock.now();
        let principal = Principal::Token {
            id: login.session,
            account: login.account,
        };
        let token = NewTokenSpec {
            id: login.grant,
            digest: login.refresh_secret.digest(),
            purpose: TokenPurpose::Grant,
            scope: TokenScope::Read,
            label: TokenLabel::parse(&login.client_id).unwrap_or_default(),
            lifetime_ms: None,
            grant: Some(OauthAppGrant::new(
                login.app,
                login.session,
                login.scopes,
                login.logged_in,
            )),
        };
        let account = ObjectSelector::AccountId(login.account);
        let operation = Operation::CreateToken { account, token };
        let proposed = self.propose_any(caller, principal, Some(login.request), operation);
        if !is_accepted(proposed.await)? {
            return Ok(None);
        }
        let Some(active) = self.active_grant(&self.node.read()?, &login.grant)? else {
            return Ok(None);
        };
        if !active.token.allows_retry(GrantState::Redeemed, asked) {
            self.end_login(caller, &active.token).await?;
            return Ok(None);
        }
        Ok(Some(active))
    }

    /// Finds an OAuth grant by its id. Returns none if the grant has ended, or if the person or the
    /// app may no longer log in. The caller must have passed a read barrier.
    pub fn grant(&self, id: &TokenId) -> Result<Option<ActiveGrant>, ServiceError> {
        self.active_grant(&self.node.read()?, id)
    }

    /// Checks a refresh token of a grant, and returns the grant if it is right. With `next`, that secret replaces the
    /// presented one.
    pub async fn refresh_grant(
        &self,
        caller: &Caller,
        presented: &PresentedToken,
        active: ActiveGrant,
        next: Option<&TokenSecret>,
    ) -> Result<Option<ActiveGrant>, ServiceError> {
        let Some(next) = next else {
            // The digest covers 256 random bits, so comparing it in variable time reveals nothing.
            if presented.digest != active.token.digest {
                return Ok(None);
            }
            self.grant_used(caller, &active)?;
            return Ok(Some(active));
        };
        let operation = Operation::ReplaceRefreshToken {
            grant: presented.id,
            presented: presented.digest,
            next: next.digest(),
        };
        let proposed = self.propose_any(caller, Principal::Unauthenticated, None, operation);
        if !is_accepted(proposed.await)? {
            return Ok(None);
        }
        let renewed = self.grant(&presented.id)?;
        let renewed = renewed.filter(|it| it.token.digest == next.digest());
        if let Some(active) = &renewed {
            self.grant_used(caller, active)?;
        }
        Ok(renewed)
    }

    /// Records that an app has used its OAuth grant. This counts as activity of the person's
    /// session, so that the session does not expire while the app is in use.
    pub fn grant_used(&self, caller: &Caller, active: &ActiveGrant) -> Result<(), Fault> {
        let session = self.node.read()?.token(&active.grant.session)?;
        let used = [Some(&active.token), session.as_ref()];
        let now = self.clock.now();
        for token in used.into_iter().flatten() {
            if token.should_store_use(now) && !token.is_expired(now) {
                self.propose_use(caller, token.id);
            }
        }
        Ok(())
    }

    /// Revokes a grant at the request of its app. Succeeds if the grant has ended already.
    pub async fn release_grant(
        &self,
        caller: &Caller,
        token: &AccountToken,
    ) -> Result<(), ServiceError> {
        if !self.has_grant_states()? {
            return self.end_login(caller, token).await;
        }
        let operation = Operation::ReleaseGrant { grant: token.id };
        self.end_by(caller, token, operation).await
    }

    /// Revokes a session or a grant, also after its time-out, and tells the apps. The client must have proved that it
    /// holds the token.
    pub async fn end_login(
        &self,
        caller: &Caller,
        token: &AccountToken,
    ) -> Result<(), ServiceError> {
        let tokens = TokenSelector::Id(token.id);
        self.end_by(caller, token, Operation::RevokeTokens { tokens })
            .await
    }

    /// Proposes an operation by which a token ends itself. Succeeds if it has ended already.
    async fn end_by(
        &self,
        caller: &Caller,
        token: &AccountToken,
        operation: Operation,
    ) -> Result<(), ServiceError> {
        let principal = Principal::Token {
            id: token.id,
            account: token.account,
        };
        match self.propose_any(caller, principal, None, operation).await {
            Ok(_)
            | Err(
                ServiceError::Denied(AccessDenied::WrongToken)
                | ServiceError::Rejected {
                    rejection: Rejection::TokenNotFound { .. },
                    ..
                },
            ) => Ok(()),
            Err(error) => Err(error),
        }
    }

    fn has_grant_states(&self) -> Result<bool, Fault> {
        Ok(self.node.read()?.level()? >= FeatureLevel::GRANT_STATES)
    }

    /// Returns the apps that have access to the data of the requesting person, each with its grants.
    pub async fn connected_apps(
        &self,
        caller: &Caller,
    ) -> Result<Vec<(SsoApp, Vec<ActiveGrant>)>, ServiceError> {
        let principal = self.authenticate(caller).await?;
        let account = principal.account().ok_or(AccessDenied::LoginNeeded)?;
        let view = self.node.read()?;
        let mut apps: Vec<(SsoApp, Vec<ActiveGrant>)> = Vec::new();
        for token in view.tokens_of(&account)? {
            let Some(active) = self.active_grant(&view, &token.id)? else {
                continue;
            };
            match apps.iter_mut().find(|(app, _)| app.id == active.grant.app) {
                Some((_, grants)) => grants.push(active),
                None => {
                    let app = view.object(&active.grant.app)?;
                    apps.extend(app.map(|app| (to_sso_app(&app), vec![active])));
                }
            }
        }
        apps.sort_by(|(a, _), (b, _)| a.registration.name.cmp(&b.registration.name));
        Ok(apps)
    }

    /// Returns up to `limit` pending logout notices that follow the session and app `after`.
    /// Fails unless this server is the Raft leader, which alone sends them.
    pub fn logout_notices(
        &self,
        after: Option<(TokenId, ObjectId)>,
        limit: usize,
    ) -> Result<Vec<LogoutNotice>, ServiceError> {
        self.node.check_leader()?;
        Ok(self.node.read()?.logout_notices(after, limit)?)
    }

    /// Signs a back-channel logout notice. Returns none if single sign-on is not available at this
    /// server yet.
    pub fn signed_logout_notice(
        &self,
        notice: LogoutNotice,
    ) -> Result<Option<SignedLogoutNotice>, ServiceError> {
        let SsoAvailability::Ready(sso) = self.sso()? else {
            return Ok(None);
        };
        // If the app was deleted or no longer has a logout URL, the notice gets an empty URL, so
        // its delivery fails.
        let app = self.node.read()?.object(&notice.app)?;
        let text = |attribute| {
            let value = app.as_ref()?.values(attribute).first()?;
            Some(value.to_string())
        };
        let client_id = text(LOGIN_NAME).unwrap_or_default();
        let random: [u8; 16] = self.random_bytes();
        let claims = logout_token_claims(
            &sso.issuer,
            &client_id,
            &notice.account.to_string(),
            &notice.session.to_string(),
            &hex::encode(&random),
            self.clock.now().0,
        );
        let algorithm = app.as_ref().map(signing_algorithm).unwrap_or_default();
        let token =
            sso.signing_key(algorithm)
                .sign(LOGOUT_TOKEN_TYPE, &claims, self.random_bytes());
        Ok(Some(SignedLogoutNotice {
            address: text(LOGOUT_NOTICE_ADDRESS).unwrap_or_default(),
            token,
            client_id,
            notice,
        }))
    }

    /// Removes back-channel logout notices that were delivered to their apps or cannot be
    /// delivered.
    pub async fn forget_logout_notices(
        &self,
        notices: Vec<(TokenId, ObjectId)>,
    ) -> Result<(), ServiceError> {
        self.propose_own(Operation::ForgetLogoutNotices(notices))
            .await
    }

    /// Returns the data of a person for the claims in tokens.
    fn user_claims(
        &self,
        view: &ReadView,
        person: &DirectoryObject,
    ) -> Result<OidcUserClaims, Fault> {
        let text = |name: &str| {
            let row = view.schema().by_usual_name(name)?;
            Some(person.values(row.number).first()?.to_string())
        };
        Ok(OidcUserClaims {
            sub: person.id.to_string(),
            preferred_username: person.login_name().to_owned(),
            name: text("real_name"),
            given_name: text("given_name"),
            family_name: text("family_name"),
            email: text("mail"),
            phone_number: text("phone"),
            locale: text("locale"),
            zoneinfo: text("zone"),
            groups: view.all_group_names_of(&person.id)?,
            updated_at: Some(person.changed.time.0 / 1_000),
        })
    }

    fn active_grant(
        &self,
        view: &ReadView,
        id: &TokenId,
    ) -> Result<Option<ActiveGrant>, ServiceError> {
        let Some(token) = view.token(id)? else {
            return Ok(None);
        };
        let person = view.object(&token.account)?;
        let (Some(grant), Some(person)) = (token.grant.clone(), person) else {
            return Ok(None);
        };
        if !is_grant_valid(view, &token, self.clock.now())? || self.distrusts(view, &person)? {
            return Ok(None);
        }
        let user = self.user_claims(view, &person)?;
        Ok(Some(ActiveGrant { token, grant, user }))
    }
}

/// Whether the rules have accepted a step of a grant. OAuth has one error for all their refusals.
fn is_accepted<T>(proposed: Result<T, ServiceError>) -> Result<bool, ServiceError> {
    match proposed {
        Ok(_) => Ok(true),
        Err(ServiceError::Rejected { .. } | ServiceError::Denied(_)) => Ok(false),
        Err(error) => Err(error),
    }
}

fn decrypt_issuer(stored: SsoConfiguration, secret: Arc<ClusterSecret>) -> Result<Issuer, String> {
    let signing_key = |algorithm: JwtSigningAlgorithm| {
        let key = stored.signing_key(algorithm.as_str()).map(|key| {
            let private = secret.unwrap_bytes(PRIVATE_KEY, &key.private);
            let private = private.ok_or("the cluster secret does not decrypt the signing key")?;
            JwtSigningKey::from_pkcs8(algorithm, &private).map_err(|error| error.to_string())
        });
        key.transpose()
    };
    let rs256_key = signing_key(JwtSigningAlgorithm::Rs256)?;
    let es256_key = signing_key(JwtSigningAlgorithm::Es256)?;
    let public = stored.keys.iter().map(|key| {
        JwtVerificationKey::from_bytes(&key.public)
            .ok_or_else(|| "a public key is damaged".to_owned())
    });
    let earlier = stored.earlier_secrets.iter().filter_map(|bytes| {
        let bytes = secret.unwrap_bytes(EARLIER_SECRET, bytes)?;
        Some(ClusterSecret::new(bytes.as_slice().try_into().ok()?))
    });
    Ok(Issuer {
        earlier_secrets: earlier.collect(),
        issuer: OidcIssuerUrl::parse(&stored.issuer).map_err(|error| error.to_string())?,
        rs256_key: rs256_key.ok_or("there is no signing key")?,
        es256_key,
        public_keys: public.collect::<Result<_, _>>()?,
        appearance: stored.appearance,
        secret,
        version: stored.version,
    })
}

fn signing_algorithm(app: &DirectoryObject) -> JwtSigningAlgorithm {
    let name = app.values(SIGNING_ALGORITHM).first();
    name.and_then(|name| JwtSigningAlgorithm::parse(name.as_text()?))
        .unwrap_or_default()
}

fn to_sso_app(app: &DirectoryObject) -> SsoApp {
    let all = |attribute| {
        app.values(attribute)
            .iter()
            .map(ToString::to_string)
            .collect()
    };
    let is_set = |attribute| {
        app.values(attribute)
            .iter()
            .any(|it| it.to_string() == "true")
    };
    let name = app.values(APP_NAME).first();
    let name = name.map_or_else(|| app.login_name().to_owned(), ToString::to_string);
    let lifetime = app.values(ID_TOKEN_LIFETIME).first();
    let lifetime_ms = lifetime.and_then(|it| token_lifetime_ms(it.as_text()?));
    SsoApp {
        id: app.id,
        id_token_lifetime_ms: lifetime_ms.unwrap_or(DEFAULT_ID_TOKEN_LIFETIME_MS),
        signing_algorithm: signing_algorithm(app),
        needs_fresh_login: LoginRequirement::FreshLogin.is_set_by(app),
        registration: OidcAppRegistration {
            client_id: app.login_name().to_owned(),
            name,
            redirect_uris: all(REDIRECT_URI),
            logout_uris: all(LOGOUT_URI),
            is_public: is_set(PUBLIC_CLIENT),
            asks_consent: is_set(ASKS_CONSENT),
        },
        address: app
            .values(APP_ADDRESS)
            .first()
            .map(ToString::to_string)
            .unwrap_or_default(),
    }
}
