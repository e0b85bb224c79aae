//! The lifetimes of access tokens and refresh tokens. If the client, its APIs or the site set
//! several, the shortest applies.

use crate::{
    engine::view::ObjectView,
    model::{
        object::DirectoryObject,
        schema::{ACCESS_TOKEN_LIFETIME, OFFLINE_TOKEN_LIFETIME, REFRESH_TOKEN_LIFETIME},
        syntax::duration_ms,
    },
    site::settings::DirectorySetting,
};

/// Lifetime of an access token in ms, if no service sets one. An API that only verifies the
/// signature accepts the token for up to this long after a logout.
pub const DEFAULT_ACCESS_TOKEN_MS: u64 = 10 * 60 * 1_000;

/// Lifetime of an access token in ms. `services` are its client and its API. The site's limit
/// caps the lifetimes that they set, but not the default.
pub fn access_token_ms<O: ObjectView>(
    view: &O,
    services: &[&DirectoryObject],
) -> Result<u64, O::Error> {
    let chosen = services
        .iter()
        .filter_map(|service| duration_ms(service.text(ACCESS_TOKEN_LIFETIME)));
    Ok(match chosen.min() {
        Some(chosen_ms) => chosen_ms.min(view.setting(DirectorySetting::AccessTokenLimit)?),
        None => DEFAULT_ACCESS_TOKEN_MS,
    })
}

/// Time after a login for which its tokens can be refreshed, in ms; `None` if there is no limit.
/// `services` are the app and the APIs of the login. `is_offline` says that the login outlives its
/// session. Then a service's offline lifetime, if it has one, replaces its refresh lifetime.
pub fn refresh_token_ms<O: ObjectView>(
    view: &O,
    services: &[&DirectoryObject],
    is_offline: bool,
) -> Result<Option<u64>, O::Error> {
    // A setting of 0 means that there is no limit.
    let limit_ms =
        Some(view.setting(DirectorySetting::RefreshTokenLimit)?).filter(|limit_ms| *limit_ms > 0);
    let chosen_ms = services.iter().filter_map(|service| {
        if is_offline && let Some(offline_ms) = duration_ms(service.text(OFFLINE_TOKEN_LIFETIME)) {
            return Some(offline_ms);
        }
        duration_ms(service.text(REFRESH_TOKEN_LIFETIME))
    });
    Ok(chosen_ms.chain(limit_ms).min())
}
