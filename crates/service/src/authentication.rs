//! Establishes who a caller is: passwords, MFA, tokens, sessions and brute-force protection. What
//! the caller may do is decided in `permissions`.

pub(crate) mod bare_password;
pub(crate) mod by_token;
pub(crate) mod factors;
pub(crate) mod failure_counters;
pub(crate) mod forgotten_passwords;
pub(crate) mod guard;
pub(crate) mod keyed_lock;
pub(crate) mod lock;
pub(crate) mod login_names;
pub(crate) mod logins;
pub(crate) mod password_links;
pub(crate) mod passwords;
pub(crate) mod recent_logins;
pub(crate) mod rehash;
pub(crate) mod sessions;
pub(crate) mod tokens;
