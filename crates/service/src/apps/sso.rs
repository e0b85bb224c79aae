//! Single sign-on: the configuration with its signing keys, and the access of apps to the data of
//! users who logged in.
//!
//! The front end parses the requests of OpenID Connect and shows the pages. This module decides
//! which apps exist, who may log in to them, and which data they get. It also makes all codes and
//! tokens: no front end has the cluster secret or a signing key.

mod access;
mod admin_tokens;
mod apis;
mod appearance;
mod apps;
mod clients;
mod configure;
mod forward_auth;
mod grants;
mod introspection;
mod issuer;
mod keycloak;
mod levels;
mod logout_notices;
mod mapped_claims;
mod memo;
mod preview;
mod profile;
mod proofs;
mod pushed;
mod refresh_text;
mod retries;
mod revocation;
mod signer;
mod site;
mod stale_logins;
mod tokens;
mod tried_addresses;

use std::sync::Arc;

use quorid_directory::TokenId;

pub use self::{
    apis::LoginApi,
    appearance::{AppIconChange, InvalidLoginPageAppearance, LoginPageAppearanceChange},
    apps::{LoginRefusal, SsoApp, SsoAppListItem},
    clients::AuthenticatedClient,
    configure::{SsoConfigurationOverview, SsoUpdate, SsoUpdateError},
    forward_auth::ForwardAuth,
    grants::{
        ActiveGrant,
        authorization_code::VerifiedCode,
        device::PendingDeviceLogin,
        error::{GrantError, GrantRefusal},
        saml::{SamlError, logout::SamlLogout},
    },
    issuer::{CurrentIssuer, Issuer, SsoAvailability},
    logout_notices::SignedBackchannelLogout,
    preview::{Preview, PreviewRequest},
    site::SiteUpdate,
    tokens::Redemption,
};
pub(crate) use self::{apps::to_sso_app, signer::Signer};
use self::{grants::device::DeviceLoginPollTimes, issuer::SsoIssuerCache, memo::Memo};
use crate::DirectoryService;

/// The service's operations for single sign-on.
#[derive(Clone, Copy)]
pub struct Sso<'a> {
    service: &'a DirectoryService,
}

impl DirectoryService {
    /// Returns the operations for single sign-on.
    #[must_use]
    pub fn sso(&self) -> Sso<'_> {
        Sso { service: self }
    }
}

/// State of single sign-on in this server's memory.
#[derive(Default)]
pub(crate) struct State {
    issuer: SsoIssuerCache,
    device_polls: DeviceLoginPollTimes,
    clients: Memo<String, SsoApp>,
    grants: Memo<TokenId, Arc<ActiveGrant>>,
}
