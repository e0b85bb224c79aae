//! SAML single logout: verifies the request of one app, and notifies the session's other apps in
//! turn.
//!
//! No server stores a logout in progress. The browser carries it, encrypted, from app to app.

use std::{array, collections::BTreeMap};

use quorid_directory::{
    AccountToken, ObjectId, ObjectSelector, ObjectView as _, SAML_APP_KEY, SAML_ENTITY, SAML_KEY,
    SAML_LOGOUT_POST, SAML_LOGOUT_URL, StateView as _, TokenId,
};
use quorid_oidc::{JwtVerificationKey, RsaHash};
use quorid_saml::{
    Binding, Content, LogoutMessage, LogoutRequest, LogoutStatus, METADATA_PATH, NameFormat,
    QuerySignature, SignatureAlgorithm, SignedMessage,
};
use quorid_state::ReadView;
use quorid_storage::Fault;
use serde::{Deserialize, Serialize};

use super::transient_name;
use crate::{
    Caller, ServiceError,
    apps::sso::{CurrentIssuer, Issuer, Sso, SsoApp},
};

/// Purpose under which a logout is encrypted.
const PURPOSE: &str = "SAML logout";
/// Maximum size of a logout as JSON. Encrypted, it must fit into a cookie.
const BYTES_MAX: usize = 2_800;

/// The steps that remain after a session has ended.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct SamlLogout {
    /// The apps that remain to be notified.
    apps: Vec<Participant>,
    /// The request to answer at the end.
    origin: Option<Origin>,
    /// The URL to return to at the end, if no SAML app has begun the logout.
    pub next: Option<String>,
    /// Whether one of the session's SAML apps has not reported its logout.
    pub is_partial: bool,
    /// Whether the session that the request is about may still be active.
    #[serde(default)]
    pub is_denied: bool,
    /// Whether the browser is on its way from the console, and has not visited an app yet.
    #[serde(default)]
    pub is_from_console: bool,
}

/// An app that must be told of the logout. All ids are text.
#[derive(Debug, Serialize, Deserialize)]
struct Participant {
    app: String,
    grant: String,
    /// The session, if the app's `SessionIndex` names it.
    session: Option<String>,
    /// The `NameID`; `None` for a transient one.
    name: Option<String>,
}

/// The `LogoutRequest` that has begun the logout: the ids of its app and of the request.
#[derive(Debug, Serialize, Deserialize)]
struct Origin {
    app: String,
    request: String,
    relay_state: String,
}

impl SamlLogout {
    /// A logout that ends with the response to an app's request.
    #[must_use]
    pub fn answering(app: &SsoApp, request: &LogoutRequest, relay_state: String) -> Self {
        Self {
            origin: Some(Origin {
                app: app.id.to_string(),
                request: request.id.clone(),
                relay_state,
            }),
            ..Self::default()
        }
    }

    /// Whether any app remains to be notified.
    #[must_use]
    pub fn has_apps(&self) -> bool {
        !self.apps.is_empty()
    }

    fn status(&self) -> LogoutStatus {
        if self.is_denied {
            LogoutStatus::Denied
        } else if self.is_partial {
            LogoutStatus::Partial
        } else {
            LogoutStatus::Success
        }
    }

    fn to_json(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("strings and lists are JSON")
    }
}

impl Sso<'_> {
    /// Returns the sessions that an app's logout request names, if its signature is valid. The list
    /// is empty if the request is unsigned or the app has no key. `url` is the endpoint that
    /// received the request. The inner error says why a signed request is rejected.
    ///
    /// A replay ends nothing, because the sessions that it names have ended.
    pub fn sessions_to_end(
        self,
        issuer: &CurrentIssuer,
        url: &str,
        app: &SsoApp,
        request: &LogoutRequest,
        signature: Option<&QuerySignature>,
    ) -> Result<Result<Vec<AccountToken>, &'static str>, ServiceError> {
        let keys = app.account.texts(SAML_APP_KEY);
        let keys: Vec<_> = keys.filter_map(JwtVerificationKey::from_spki).collect();
        if keys.is_empty() {
            return Ok(Ok(Vec::new()));
        }
        let Some(signed) = signature else {
            return Ok(Ok(Vec::new()));
        };
        if !keys.iter().any(|key| has_signed(key, signed)) {
            return Ok(Err("its signature does not match any of the app's keys"));
        }
        if let Err(why) = request.check(url, self.service.clock.now().0) {
            return Ok(Err(why));
        }
        let sessions =
            named_sessions(&self.service.node.read()?, issuer, app, request)?.into_iter();
        // An app may end only the sessions whose index it has received itself.
        let own = sessions.filter(|(recipient, _)| *recipient == app.id);
        Ok(Ok(own.map(|(_, session)| session).collect()))
    }

    /// Whether a session that a request names is active, whoever has sent the request.
    pub fn names_active_session(
        self,
        issuer: &CurrentIssuer,
        app: &SsoApp,
        request: &LogoutRequest,
    ) -> Result<bool, ServiceError> {
        let view = self.service.node.read()?;
        for (_, session) in named_sessions(&view, issuer, app, request)? {
            if !session.has_ended(&view, self.service.clock.now())? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Marks the logout as partial if the session has SAML apps, which will not be notified.
    pub(in crate::apps::sso) fn skip_participants(
        self,
        session: &AccountToken,
        logout: &mut SamlLogout,
    ) -> Result<(), ServiceError> {
        // Add the apps only to learn whether there are any, and then remove them again.
        let len_before = logout.apps.len();
        self.add_participants(session, logout)?;
        logout.is_partial |= logout.apps.len() > len_before;
        logout.apps.truncate(len_before);
        Ok(())
    }

    /// Adds the SAML apps of a session to those that a logout notifies, except the app that has
    /// begun it. The logout becomes partial if an app is disabled, has no logout URL, or does not
    /// fit into the cookie.
    pub(in crate::apps::sso) fn add_participants(
        self,
        session: &AccountToken,
        logout: &mut SamlLogout,
    ) -> Result<(), ServiceError> {
        let view = self.service.node.read()?;
        let user = view.object(&session.account)?;
        let mut tokens = view.tokens_of(&session.account)?;
        tokens.sort_by_key(|token| token.created.time);
        // An app's session comes from its latest login, so later grants replace earlier ones here.
        let mut latest = BTreeMap::new();
        for token in tokens {
            if let Some(grant) = token.grant
                && grant.session == session.id
            {
                latest.insert(grant.app, (token.id, grant));
            }
        }
        for (grant_id, grant) in latest.into_values() {
            let app_id = grant.app.to_string();
            let is_saml = view
                .object(&grant.app)?
                .is_some_and(|app| !app.values(SAML_ENTITY).is_empty());
            let has_begun_logout = matches!(&logout.origin, Some(origin) if origin.app == app_id);
            if !is_saml || has_begun_logout {
                continue;
            }
            let app = self.saml_app_named(&ObjectSelector::AccountId(grant.app))?;
            let Some(app) = app.filter(|app| !app.account.values(SAML_LOGOUT_URL).is_empty())
            else {
                logout.is_partial = true;
                continue;
            };
            let name = grant.subject.or_else(|| app.subject(user.as_ref()?));
            logout.apps.push(Participant {
                app: app_id,
                grant: grant_id.to_string(),
                session: grant.indexes_session.then(|| session.id.to_string()),
                name: if grant.is_transient { None } else { name },
            });
            if logout.to_json().len() > BYTES_MAX {
                logout.apps.pop();
                logout.is_partial = true;
            }
        }
        Ok(())
    }

    /// Removes the next app from a logout, and returns the signed request for it; `None` if no app
    /// remains. An app that can no longer be notified is skipped, which makes the logout partial.
    pub async fn next_logout_request(
        self,
        caller: &Caller,
        issuer: &CurrentIssuer,
        logout: &mut SamlLogout,
    ) -> Result<Option<SignedMessage>, ServiceError> {
        while let Some(participant) = logout.apps.pop() {
            // The cookie holds the ids as text, and the app may have been disabled since.
            let (Some(app), Ok(grant_id), Ok(session_id)) = (
                self.saml_app_by_id(&participant.app)?,
                participant.grant.parse(),
                participant.session.map(|id| id.parse()).transpose(),
            ) else {
                logout.is_partial = true;
                continue;
            };
            let name = match participant.name {
                Some(name) => (app.saml().format, name),
                None => (NameFormat::Transient, transient_name(issuer, grant_id)),
            };
            let session = session_index(issuer, app.id, grant_id, session_id);
            let content = Content::Request { name, session };
            if let Some(signed) = self.sign_logout(caller, issuer, &app, content).await? {
                return Ok(Some(signed));
            }
            logout.is_partial = true;
        }
        Ok(None)
    }

    /// The response for the app that has begun a logout; `None` if there is no such app, or it has
    /// no logout URL.
    pub async fn logout_response(
        self,
        caller: &Caller,
        issuer: &CurrentIssuer,
        logout: &mut SamlLogout,
    ) -> Result<Option<SignedMessage>, ServiceError> {
        let Some(origin) = logout.origin.take() else {
            return Ok(None);
        };
        let content = Content::Response {
            request: origin.request,
            relay_state: origin.relay_state,
            status: logout.status(),
        };
        match self.saml_app_by_id(&origin.app)? {
            Some(app) => self.sign_logout(caller, issuer, &app, content).await,
            None => Ok(None),
        }
    }

    /// Encrypts a logout for a cookie.
    #[must_use]
    pub fn seal_logout(self, issuer: &Issuer, logout: &SamlLogout) -> String {
        self.seal(issuer, PURPOSE, &logout.to_json())
    }

    /// Decrypts the logout in a cookie.
    #[must_use]
    pub fn open_logout(self, issuer: &CurrentIssuer, sealed: &str) -> Option<SamlLogout> {
        serde_json::from_slice(&issuer.secret.open(PURPOSE, sealed)?).ok()
    }

    fn saml_app_by_id(self, id: &str) -> Result<Option<SsoApp>, ServiceError> {
        let id = id.parse().ok().map(ObjectSelector::AccountId);
        id.map_or(Ok(None), |id| self.saml_app_named(&id))
    }

    /// Signs a logout request or response for an app. Returns `None` if the app has no logout URL,
    /// there is no SAML key, or the message cannot be signed.
    async fn sign_logout(
        self,
        caller: &Caller,
        issuer: &CurrentIssuer,
        app: &SsoApp,
        content: Content,
    ) -> Result<Option<SignedMessage>, ServiceError> {
        // An app may have a second URL, which receives the responses.
        let mut urls = app.account.texts(SAML_LOGOUT_URL);
        let url = match content {
            Content::Request { .. } => urls.next(),
            Content::Response { .. } => urls.last(),
        };
        let key = issuer.saml_signing_key(app.account.text(SAML_KEY)).cloned();
        let (Some(url), Some((certificate, key))) = (url, key) else {
            return Ok(None);
        };
        let message = LogoutMessage {
            id: self.new_token_id(),
            issuer: issuer.url.url(METADATA_PATH),
            destination: url.to_owned(),
            binding: if app.account.is_set(SAML_LOGOUT_POST) {
                Binding::Post
            } else {
                Binding::Redirect
            },
            issued_at_ms: self.service.clock.now().0,
            content,
        };
        let sign = move || message.sign(&certificate, |message| key.signature(message));
        Ok(self.service.signer.run(caller.source(), sign).await?.ok())
    }
}

fn has_signed(key: &JwtVerificationKey, query: &QuerySignature) -> bool {
    let hash = match query.algorithm {
        SignatureAlgorithm::RsaSha256 => RsaHash::Sha256,
        SignatureAlgorithm::RsaSha384 => RsaHash::Sha384,
        SignatureAlgorithm::RsaSha512 => RsaHash::Sha512,
    };
    key.verifies_rsa(hash, query.message.as_bytes(), &query.signature)
}

/// The `SessionIndex` of a grant. From feature level 16, callers also pass the `session`, so that a
/// logout request still finds it after the stored grant is gone.
pub(super) fn session_index(
    issuer: &CurrentIssuer,
    app: ObjectId,
    grant: TokenId,
    session: Option<TokenId>,
) -> String {
    match session {
        Some(session) => format!("_{grant}_{}", mask_session_id(issuer, app, grant, session)),
        None => format!("_{grant}"),
    }
}

/// Masks or unmasks a session id by XOR, so that apps cannot use it to correlate their users.
fn mask_session_id(
    issuer: &CurrentIssuer,
    app: ObjectId,
    grant: TokenId,
    session: TokenId,
) -> TokenId {
    let key = issuer
        .secret
        .derive("SessionIndex", format!("{app} {grant}").as_bytes());
    TokenId::from_bytes(array::from_fn(|at| session.as_bytes()[at] ^ key[at]))
}

/// The stored sessions that a request of `app` names, each paired with the app that received its
/// `SessionIndex`.
fn named_sessions(
    view: &ReadView,
    issuer: &CurrentIssuer,
    app: &SsoApp,
    request: &LogoutRequest,
) -> Result<Vec<(ObjectId, AccountToken)>, Fault> {
    let mut sessions = Vec::new();
    for index in &request.sessions {
        // The format is `_GRANT` or `_GRANT_SESSION`; see `session_index`.
        let mut ids = index.split('_').skip(1).map_while(|id| id.parse().ok());
        let Some(grant_id) = ids.next() else {
            continue;
        };
        if let Some(grant) = view.token(&grant_id)?.and_then(|token| token.grant) {
            let session = view.token(&grant.session)?;
            sessions.extend(session.map(|session| (grant.app, session)));
        } else if let Some(masked) = ids.next()
            && let Some(session) = view.token(&mask_session_id(issuer, app.id, grant_id, masked))?
        {
            // The grant is gone, and anybody can forge a masked id. So accept the session only if
            // it has another grant of this app: a session keeps one for each of its apps.
            let tokens = view.tokens_of(&session.account)?;
            let mut grants = tokens.iter().filter_map(|token| token.grant.as_ref());
            if grants.any(|grant| grant.app == app.id && grant.session == session.id) {
                sessions.push((app.id, session));
            }
        }
    }
    Ok(sessions)
}
