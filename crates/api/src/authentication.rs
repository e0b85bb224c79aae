//! Calls about credentials: tokens, password reset links, MFA methods and recent logins.

pub(crate) mod factors;
pub(crate) mod imports;
pub(crate) mod logins;
pub(crate) mod password_links;
pub(crate) mod tokens;
