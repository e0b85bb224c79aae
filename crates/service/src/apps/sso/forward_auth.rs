//! The values that a browser carries for an app behind a reverse proxy.
//!
//! The OAuth `state` of its login is the encrypted URL to return to after the login. Afterwards, a
//! cookie has the encrypted id of the grant.

use std::sync::Arc;

use data_encoding::HEXLOWER;
use quorid_directory::TokenId;
use quorid_oidc::{STATE_BYTES_MAX, SecretFromOauthClient};
use serde::{Deserialize, Serialize};

use super::{ActiveGrant, CurrentIssuer, Redemption, Sso, SsoApp};
use crate::ServiceError;

/// Label of the key that encrypts the id of a grant.
const GRANT_LABEL: &str = "forward authentication";
/// Labels of the keys for the two formats of a state.
const PLAIN_LABEL: &str = "forward authentication login";
const COMPRESSED_LABEL: &str = "forward authentication address";
/// Longer URLs are compressed. The state grows on its way through the login, and nginx has 4 KiB
/// for headers.
const PLAIN_BYTES_MAX: usize = 1024;

/// The service's operations for forward authentication.
#[derive(Clone, Copy)]
pub struct ForwardAuth<'a> {
    sso: Sso<'a>,
    issuer: &'a CurrentIssuer,
}

impl<'a> Sso<'a> {
    /// Returns the operations for forward authentication.
    #[must_use]
    pub fn forward_auth(self, issuer: &'a CurrentIssuer) -> ForwardAuth<'a> {
        ForwardAuth { sso: self, issuer }
    }
}

impl ForwardAuth<'_> {
    /// Returns the state for a return URL, or `None` if the URL is too long.
    #[must_use]
    pub fn seal_state(self, address: String, browser: &str) -> Option<String> {
        let state = if address.len() > PLAIN_BYTES_MAX {
            self.seal(
                COMPRESSED_LABEL,
                &zstd::bulk::compress(address.as_bytes(), 1).ok()?,
            )
        } else {
            let plain = PlainState {
                address,
                browser: browser.to_owned(),
                since_ms: self.sso.service.clock.now().0,
                has_nonce: true,
            };
            self.seal(PLAIN_LABEL, &serde_json::to_vec(&plain).ok()?)
        };
        (state.len() <= STATE_BYTES_MAX).then_some(state)
    }

    /// Returns the return URL in a state that a server of this cluster has sealed.
    #[must_use]
    pub fn open_state(self, state: &str) -> Option<String> {
        let secret = &self.issuer.secret;
        if let Some(compressed) = secret.open(COMPRESSED_LABEL, state) {
            return String::from_utf8(zstd::decode_all(compressed.as_slice()).ok()?).ok();
        }
        let plain: PlainState = serde_json::from_slice(&secret.open(PLAIN_LABEL, state)?).ok()?;
        Some(plain.address)
    }

    /// Returns the nonce that binds a code to one login of one browser (RFC 9700, section 4.5.3.2).
    #[must_use]
    pub fn nonce(self, browser: &str, state: &str) -> String {
        let login = format!("{browser}{state}");
        let secret = &self.issuer.secret;
        HEXLOWER.encode(&secret.derive("forward authentication nonce", login.as_bytes())[..16])
    }

    /// Returns the PKCE verifier of a login, if its app needs one.
    #[must_use]
    pub fn verifier(
        self,
        app: &SsoApp,
        browser: &str,
        state: &str,
    ) -> Option<SecretFromOauthClient> {
        app.registration.needs_pkce.then(|| {
            let login = format!("{browser}{state}");
            let secret = &self.issuer.secret;
            let bytes = secret.derive("forward authentication verifier", login.as_bytes());
            SecretFromOauthClient::new(HEXLOWER.encode(&*bytes))
        })
    }

    /// Returns the value of the cookie for a new grant.
    #[must_use]
    pub fn seal_grant(self, redeemed: &Redemption) -> String {
        self.seal(GRANT_LABEL, redeemed.active.token.id.as_bytes())
    }

    fn seal(self, label: &str, content: &[u8]) -> String {
        self.sso.seal(self.issuer, label, content)
    }

    /// Finds the app's active grant that a cookie refers to.
    pub async fn open_grant(
        self,
        app: &SsoApp,
        sealed: &str,
    ) -> Result<Option<Arc<ActiveGrant>>, ServiceError> {
        let id = self.issuer.secret.open(GRANT_LABEL, sealed);
        let Some(id) = id.and_then(|id| id.as_slice().try_into().ok()) else {
            return Ok(None);
        };
        let active = self.sso.find_grant(&TokenId::from_bytes(id)).await?.ok();
        Ok(active.filter(|active| active.grant.app == app.id))
    }
}

/// State with a short URL. Only `address` is read; servers of version 0.5 require the rest.
#[derive(Serialize, Deserialize)]
struct PlainState {
    address: String,
    browser: String,
    since_ms: u64,
    has_nonce: bool,
}
