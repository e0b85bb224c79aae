//! Calls about single sign-on and access to apps.

pub(crate) mod reports;
pub(crate) mod sso;
