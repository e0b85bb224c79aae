//! Tables of credentials: password hashes, tokens, MFA methods and revoked certificates.

pub(crate) mod factor;
pub(crate) mod revocation;
pub(crate) mod token;
pub(crate) mod tokens_by_app;
pub(crate) mod verifier;
