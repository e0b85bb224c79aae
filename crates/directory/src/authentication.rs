//! Credentials and their revocation: passwords, MFA methods, tokens and client certificates. What
//! an authenticated caller may do is in `permissions`.

pub(crate) mod factor;
pub(crate) mod methods;
pub(crate) mod password;
pub(crate) mod remedies;
pub(crate) mod revocation;
pub(crate) mod token;
