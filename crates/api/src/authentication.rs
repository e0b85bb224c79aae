//! Calls about credentials: tokens, password reset links, imports and recent logins.

pub(crate) mod imports;
pub(crate) mod logins;
pub(crate) mod password_links;
pub(crate) mod tokens;
