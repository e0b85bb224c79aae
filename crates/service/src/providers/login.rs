//! Login via an identity provider: the redirect to the provider, and its callback. The browser
//! stores the attempt, so any server can handle the callback.

use data_encoding::BASE64URL_NOPAD;
use quorid_directory::{
    ObjectId, Principal, ProviderLogin, TokenId,
    providers::{Link, Step},
};
use quorid_oidc::provider::{Identity, Login, Tokens, github};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::{
    Error, Preset, ProtocolError, Provider, Providers, SECRET, State, invalid, remote::Source,
};
use crate::{
    BrowserStateAtLogin, Caller, CurrentIssuer, PasswordLoginOutcome, PasswordResetLinkAccount,
    SessionUser, authentication::factors::ProviderIdentity,
};

/// Purpose under which attempts are encrypted.
const ATTEMPT_LABEL: &str = "provider login";
/// Maximum length of [`Attempt::next`] inside the encrypted attempt. Encryption adds a third to its
/// length, and proxies limit the size of cookies, so a longer path is kept beside the attempt.
const NEXT_BYTES_MAX: usize = 1_900;

/// The reason why a user goes to a provider.
#[derive(Clone, Copy)]
pub enum Intent<'a> {
    /// A login.
    LogIn {
        /// Whether this is a re-authentication: the provider must prompt the user again, and no
        /// earlier second factor counts.
        is_fresh: bool,
        /// Whether the user wants another account than the one that is logged in there.
        chooses_account: bool,
    },
    /// The user links their account at the provider to the account of this session.
    Link(&'a SessionUser),
    /// The user has opened this password reset link. Instead of setting a password, they link their
    /// account at the provider, and log in.
    Accept(&'a PasswordResetLinkAccount),
}

/// State of a login while the browser is at the provider.
#[derive(Clone, Serialize, Deserialize)]
pub struct Attempt {
    /// Id of the provider's service account.
    provider: [u8; 16],
    /// The OpenID Connect request, against which the callback is verified.
    login: Login,
    /// Ids of the token (a session or a password reset link) and of the account that authorize a
    /// new link to the provider. `None` for a plain login.
    linker: Option<([u8; 8], [u8; 16])>,
    /// Whether the attempt ends with a new session. False if it only makes a link.
    logs_in: bool,
    /// Whether the browser was already sent to the provider again, which happens only once.
    is_repeated: bool,
    /// URL path at which the browser continues.
    pub next: String,
    /// SHA-256 of a long `next`, while the browser carries that beside the attempt.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    next_digest: Option<String>,
}

impl Attempt {
    /// Time that a user has at the provider, in ms.
    pub const LIFETIME_MS: u64 = 30 * 60 * 1_000;

    /// Whether this is a re-authentication, for which no earlier login or second factor counts.
    #[must_use]
    pub fn is_fresh(&self) -> bool {
        self.login.is_fresh
    }

    /// Whether the attempt only logs in, and makes no link.
    #[must_use]
    pub fn is_plain_login(&self) -> bool {
        self.linker.is_none()
    }
}

/// A redirect to the provider's login page, with the state that the browser must store.
pub struct ProviderRedirect {
    /// URL of the provider's login.
    pub url: String,
    /// The parameter `state`, which the provider sends back.
    pub state: String,
    /// The encrypted [`Attempt`], which the browser keeps.
    pub attempt: String,
    /// A URL path that is too long for the attempt, and that the browser keeps beside it; otherwise
    /// empty.
    pub long_next: String,
}

/// The result of a provider's callback.
pub enum Outcome {
    /// The provider rejected the code, perhaps because a server redeemed it and then lost the
    /// leader. The browser is sent to the provider once more.
    Repeat(ProviderRedirect),
    /// The external account is now linked to the account of the browser's session.
    Linked,
    /// The provider has verified the user, in place of a password.
    Verified(PasswordLoginOutcome),
}

impl Providers<'_> {
    /// Begins a login at the provider with this name.
    pub async fn begin(
        self,
        caller: &Caller,
        name: &str,
        intent: Intent<'_>,
        next: &str,
    ) -> Result<ProviderRedirect, Error> {
        let provider = self.active_provider(caller, name).await?;
        let (login, linker) = match intent {
            Intent::LogIn {
                is_fresh,
                chooses_account,
            } => {
                let mut login = self.new_login(is_fresh);
                login.chooses_account = chooses_account;
                (login, None)
            }
            // Request a fresh login, so that users choose the account to link, instead of linking
            // whichever one is logged in at the provider.
            Intent::Link(user) => (self.new_login(true), Some((user.session, user.account.id))),
            Intent::Accept(reset) => (self.new_login(false), Some((reset.id, reset.account.id))),
        };
        let attempt = Attempt {
            provider: *provider.account.id.as_bytes(),
            login,
            linker: linker.map(|(token, account)| (*token.as_bytes(), *account.as_bytes())),
            logs_in: !matches!(intent, Intent::Link(_)),
            is_repeated: false,
            next: next.to_owned(),
            next_digest: None,
        };
        self.redirect_to_provider(&provider, attempt).await
    }

    /// Decrypts an attempt. Returns `None` if it has expired, or if `state` or `long_next` does not
    /// belong to it.
    #[must_use]
    pub fn attempt(
        self,
        issuer: &CurrentIssuer,
        sealed: &str,
        long_next: String,
        state: &str,
    ) -> Option<Attempt> {
        let mut attempt: Attempt =
            serde_json::from_slice(&issuer.secret.open(ATTEMPT_LABEL, sealed)?).ok()?;
        if let Some(expected) = attempt.next_digest.take() {
            if digest(&long_next) != expected {
                return None;
            }
            attempt.next = long_next;
        }
        let began_ms = attempt.login.began_ms();
        let is_expired =
            self.service.clock.now().0 >= began_ms.saturating_add(Attempt::LIFETIME_MS);
        if is_expired || attempt.login.state() != state {
            return None;
        }
        Some(attempt)
    }

    /// Completes an attempt. `name` is the provider in the path of the callback, and `query` its
    /// query.
    pub async fn finish(
        self,
        caller: &Caller,
        (name, query): (&str, &[u8]),
        attempt: &Attempt,
        browser: &BrowserStateAtLogin,
    ) -> Result<Outcome, Error> {
        let provider = self.active_provider(caller, name).await?;
        if attempt.provider != *provider.account.id.as_bytes() {
            return invalid(
                "the login began at a different identity provider than the one that this redirect URI belongs to",
            );
        }
        let identity = match self.identify(&provider, &attempt.login, query).await {
            Err(Error::Protocol(ProtocolError::CodeRefused(_))) if !attempt.is_repeated => {
                let again = Attempt {
                    login: self.new_login(attempt.is_fresh()),
                    is_repeated: true,
                    ..attempt.clone()
                };
                return self
                    .redirect_to_provider(&provider, again)
                    .await
                    .map(Outcome::Repeat);
            }
            identity => identity?,
        };
        // The provider has verified the user. Check admission and re-authentication before any
        // link, account or membership is created.
        let link = Link::new(&provider.account, &identity.subject, identity.label());
        self.admit(caller, &provider, &identity, &link).await?;
        let provider_login = ProviderLogin {
            is_fresh: attempt.login.was_fresh(&provider.settings, &identity),
            is_trusted: identity.is_trusted(&provider.settings),
        };
        // An attempt that only makes a link also requests a fresh login, but does not depend on it.
        let requires_reauthentication = attempt.logs_in && attempt.is_fresh();
        if requires_reauthentication && !provider_login.is_fresh {
            return invalid(if identity.values("auth_time").is_some() {
                "re-authentication was required, but the identity provider ignored prompt=login; log out there first"
            } else {
                "re-authentication was required, but the identity provider sent no auth_time; an admin can allow \
                 that with the no_auth_time quirk"
            });
        }
        if let Some((token, account)) = attempt.linker {
            let id = TokenId::from_bytes(token);
            let account = ObjectId::from_bytes(account);
            // Skip the command if an earlier callback has made this link already. It would fail if
            // that callback has used up the password reset token that authorizes it.
            if link.owner(&self.service.node.read()?)? != Some(account) {
                let principal = Principal::Token { id, account };
                self.propose_link(caller, principal, Step::Link(link.clone()))
                    .await?;
            }
        }
        let account = self.account(caller, &provider, &identity, &link).await?;
        self.follow_claims(caller, &provider, &identity, &link, &account)
            .await?;
        if !attempt.logs_in {
            return Ok(Outcome::Linked);
        }
        let asserted = ProviderIdentity {
            secret: provider.secret()?.id,
            link,
            login: provider_login,
            is_fresh: attempt.is_fresh(),
        };
        let outcome = self
            .service
            .factors()
            .begin_by_provider(caller, &account, asserted, browser);
        Ok(Outcome::Verified(outcome.await?))
    }

    /// Finds an active provider after a read barrier, so that no code is redeemed while there is no
    /// leader.
    async fn active_provider(self, caller: &Caller, name: &str) -> Result<Provider, Error> {
        self.service.read_barrier(caller).await?;
        let view = self.service.node.read()?;
        let provider =
            Provider::find(&view, name)?.filter(|provider| self.state(provider) == State::Active);
        provider.ok_or(Error::Unknown)
    }

    fn new_login(self, is_fresh: bool) -> Login {
        let now_ms = self.service.clock.now().0;
        Login::new(self.service.random_bytes(), now_ms, is_fresh)
    }

    /// Encrypts an attempt for the browser, and builds the URL of the provider's login page.
    async fn redirect_to_provider(
        self,
        provider: &Provider,
        mut attempt: Attempt,
    ) -> Result<ProviderRedirect, Error> {
        let mut long_next = String::new();
        if attempt.next.len() > NEXT_BYTES_MAX {
            long_next = std::mem::take(&mut attempt.next);
            attempt.next_digest = Some(digest(&long_next));
        }
        let settings = &provider.settings;
        let metadata = &self.documents(Source::Provider(provider)).await?.metadata;
        let json = serde_json::to_vec(&attempt).expect("an attempt has texts as names");
        let redirect_uri = self.redirect_uri(&settings.name)?;
        let issuer = self.issuer()?;
        Ok(ProviderRedirect {
            url: attempt
                .login
                .authorization_url(settings, metadata, &redirect_uri),
            state: attempt.login.state(),
            long_next,
            attempt: self.service.sso().seal(&issuer, ATTEMPT_LABEL, &json),
        })
    }

    /// Redeems the code in a callback, and returns the verified identity.
    async fn identify(
        self,
        provider: &Provider,
        login: &Login,
        query: &[u8],
    ) -> Result<Identity, Error> {
        let settings = &provider.settings;
        let remote = &self.service.providers;
        let metadata = &self.documents(Source::Provider(provider)).await?.metadata;
        let code = Login::code(settings, metadata, query)?;
        let credential = provider.secret()?.credential.as_ref();
        // For a provider's client secret, `verifier` holds the encrypted secret, not a hash.
        let encrypted = &credential.ok_or(Error::Unknown)?.verifier;
        let secret = self.issuer()?.decrypt(SECRET, encrypted);
        let Some(secret) = secret
            .as_ref()
            .and_then(|secret| std::str::from_utf8(secret).ok())
        else {
            return invalid(
                "none of this cluster's keys can decrypt the identity provider's secret; set it \
                 again",
            );
        };
        let redirect_uri = self.redirect_uri(&settings.name)?;
        let request = login.token_request(settings, metadata, &redirect_uri, secret, &code);
        let (status, answer) = remote.send(request).await?;
        let tokens = Tokens::parse(status, &answer)?;
        let mut claims = if settings.preset == Preset::Github {
            // GitHub issues no ID token, so the claims come from its API.
            let mut answers = Vec::new();
            for request in github::requests(settings, &tokens) {
                answers.push(remote.get(request).await?);
            }
            github::claims(settings, &answers)?
        } else {
            self.with_keys(Source::Provider(provider), |keys| {
                login.verify(settings, keys, &tokens, self.service.clock.now().0)
            })
            .await?
        };
        if let Some(request) = tokens.userinfo_request(metadata) {
            // Continuing without these claims could remove the user from groups.
            let answer = remote.get(request).await.map_err(|why| {
                Error::Unreachable(format!(
                    "{why}; if the ID token has all claims, an admin can set the no_userinfo quirk"
                ))
            })?;
            Tokens::add_userinfo(&mut claims, &answer)?;
        }
        Ok(Identity::new(settings, &claims)?)
    }
}

fn digest(text: &str) -> String {
    BASE64URL_NOPAD.encode(&Sha256::digest(text))
}
