//! Single sign-on, and reports on who has access to which app.

pub mod reports;
pub(crate) mod sso;
