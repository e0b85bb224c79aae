//! Pages for credentials and logins: passwords, MFA methods, tokens, re-authentication and
//! authentication policies.

pub(crate) mod confirmation;
pub(crate) mod factor_reset;
pub(crate) mod factors;
pub(crate) mod links;
pub(crate) mod new_password;
pub(crate) mod password_reset;
pub(crate) mod recovery;
pub(crate) mod requirements;
pub(crate) mod tokens;
