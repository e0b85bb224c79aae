//! Apps and APIs: who has access, which flows a client may use, and what goes into its tokens.

pub mod access;
pub mod admin_api;
pub(crate) mod api;
pub mod app;
pub(crate) mod assertion;
pub(crate) mod claim;
pub mod cli_client;
pub mod client;
pub(crate) mod grant;
pub mod levels;
pub mod lifetime;
pub mod options;
pub(crate) mod rules;
pub(crate) mod sso;
