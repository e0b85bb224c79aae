//! Single sign-on: the configuration with its signing keys, and the access of apps to the data of
//! people who logged in.
//!
//! The front end implements OpenID Connect. This module decides which apps exist, who may log in to
//! them, and which data they get.

mod appearance;
mod apps;
mod configure;
mod grants;
mod issuer;
mod logout_notices;
mod revocation;
mod stale_logins;

pub use self::{
    appearance::{InvalidLoginPageAppearance, LoginPageAppearanceChange},
    apps::{SsoApp, SsoAppListItem},
    configure::{SsoConfigurationOverview, SsoUpdate, SsoUpdateError},
    grants::{
        ActiveGrant,
        authorization_code::AuthorizationCodeRedemption,
        device::{DeviceLoginPollStatus, PendingDeviceLogin},
    },
    issuer::{Issuer, SsoAvailability},
    logout_notices::SignedLogoutNotice,
};
pub(super) use self::{grants::device::DeviceLoginPollTimes, issuer::SsoIssuerCache};
