//! Tables for single sign-on. Apps themselves are objects, and grants are tokens.

pub(crate) mod assertion;
pub(crate) mod sso;
