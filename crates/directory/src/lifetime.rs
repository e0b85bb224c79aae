//! The lifetimes of access tokens and refresh tokens. Of those that the client, its APIs and the site set, the shortest holds.

use crate::object::DirectoryObject;
use crate::schema::{ACCESS_TOKEN_LIFETIME, AttributeNumber, REFRESH_TOKEN_LIFETIME};
use crate::settings::DirectorySetting;
use crate::syntax::duration_ms;
use crate::view::ObjectView;

/// Lifetime of an access token in ms, if no service sets one. An API that only verifies the signature accepts the token for
/// up to this long after a logout.
pub const DEFAULT_ACCESS_TOKEN_MS: u64 = 10 * 60 * 1_000;

/// Lifetime of an access token in ms. `services` are its client and its API.
pub fn of_access_token<O: ObjectView>(
    view: &O,
    services: &[&DirectoryObject],
) -> Result<u64, O::Error> {
    Ok(match shortest(services, ACCESS_TOKEN_LIFETIME) {
        Some(chosen_ms) => chosen_ms.min(view.setting(DirectorySetting::AccessTokenLimit)?),
        None => DEFAULT_ACCESS_TOKEN_MS,
    })
}

/// Time after a login for which its tokens can be refreshed, in ms; `None` if there is no limit. `services` are the app and
/// the APIs of the login.
pub fn of_refresh_token<O: ObjectView>(
    view: &O,
    services: &[&DirectoryObject],
) -> Result<Option<u64>, O::Error> {
    let limit_ms =
        Some(view.setting(DirectorySetting::RefreshTokenLimit)?).filter(|limit_ms| *limit_ms > 0);
    Ok(shortest(services, REFRESH_TOKEN_LIFETIME)
        .into_iter()
        .chain(limit_ms)
        .min())
}

fn shortest(services: &[&DirectoryObject], attribute: AttributeNumber) -> Option<u64> {
    services
        .iter()
        .filter_map(|service| duration_ms(service.text(attribute)))
        .min()
}
