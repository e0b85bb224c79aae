//! The OAuth `state` of a login through a reverse proxy: the encrypted address at which the login ends.

use quorid_oidc::STATE_BYTES_MAX;
use serde::{Deserialize, Serialize};

use super::SsoHttpRequest;

/// Labels of the keys for the two formats.
const PLAIN: &str = "forward authentication login";
const COMPRESSED: &str = "forward authentication address";
/// Longer addresses are compressed. The state grows on its way through the login, and nginx has 4 KiB for headers.
const PLAIN_BYTES_MAX: usize = 1024;
/// Time in which a login must end that a server of version 0.2 has begun, as at such a server.
const LEGACY_LOGIN_MS: u64 = 60 * 60 * 1_000;

/// State with a short address. Servers of version 0.2 need `browser` and `since_ms` to complete the login.
#[derive(Serialize, Deserialize)]
struct Plain {
    address: String,
    browser: String,
    since_ms: u64,
    /// False if a server of version 0.2 has begun the login.
    #[serde(default)]
    has_nonce: bool,
}

impl Plain {
    fn open(request: &SsoHttpRequest, state: &str) -> Option<Self> {
        serde_json::from_slice(&request.sso.secret.open(PLAIN, state)?).ok()
    }

    fn is_legacy(&self, browser: &str, now_ms: u64) -> bool {
        !self.has_nonce && self.browser == browser && now_ms < self.since_ms + LEGACY_LOGIN_MS
    }
}

/// Returns the state for an address, or `None` if the address is too long.
pub(super) fn seal(request: &SsoHttpRequest, address: String, browser: &str) -> Option<String> {
    let state = if address.len() > PLAIN_BYTES_MAX {
        request.seal(
            COMPRESSED,
            &zstd::bulk::compress(address.as_bytes(), 1).ok()?,
        )
    } else {
        let plain = Plain {
            address,
            browser: browser.to_owned(),
            since_ms: request.now_ms(),
            has_nonce: true,
        };
        request.seal(PLAIN, &serde_json::to_vec(&plain).ok()?)
    };
    (state.len() <= STATE_BYTES_MAX).then_some(state)
}

/// Returns the address in a state that a server of this cluster has sealed.
pub(super) fn open(request: &SsoHttpRequest, state: &str) -> Option<String> {
    let secret = &request.sso.secret;
    if let Some(compressed) = secret.open(COMPRESSED, state) {
        return String::from_utf8(zstd::decode_all(compressed.as_slice()).ok()?).ok();
    }
    Some(Plain::open(request, state)?.address)
}

/// Whether a server of version 0.2 has recently begun this login, for this browser. Its code has no nonce.
///
/// Beginning such a login again would never end behind a balancer that sends each beginning to that version.
pub(super) fn is_legacy(request: &SsoHttpRequest, state: &str, browser: &str) -> bool {
    Plain::open(request, state).is_some_and(|it| it.is_legacy(browser, request.now_ms()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_recent_login_of_version_0_2_in_its_own_browser_needs_no_nonce() {
        let sealed = r#"{"address":"/","browser":"a","since_ms":0}"#;
        let mut state: Plain = serde_json::from_str(sealed).unwrap();
        assert!(state.is_legacy("a", 1));
        assert!(!state.is_legacy("b", 1));
        assert!(!state.is_legacy("a", LEGACY_LOGIN_MS));
        state.has_nonce = true;
        assert!(!state.is_legacy("a", 1));
    }
}
