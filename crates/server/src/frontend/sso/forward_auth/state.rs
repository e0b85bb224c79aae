//! The OAuth `state` of a login through a reverse proxy: the encrypted address at which the login ends.

use quorid_oidc::STATE_BYTES_MAX;
use serde::{Deserialize, Serialize};

use super::SsoHttpRequest;

/// Labels of the keys for the two formats.
const PLAIN: &str = "forward authentication login";
const COMPRESSED: &str = "forward authentication address";
/// Longer addresses are compressed. The state grows on its way through the login, and nginx has 4 KiB for headers.
const PLAIN_BYTES_MAX: usize = 1024;

/// State with a short address. Servers of version 0.2 need `browser` and `since_ms` to complete the login.
#[derive(Serialize, Deserialize)]
struct Plain {
    address: String,
    browser: String,
    since_ms: u64,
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
    let plain: Plain = serde_json::from_slice(&secret.open(PLAIN, state)?).ok()?;
    Some(plain.address)
}
