//! Browsers, apps and proxies for tests with real servers, and the snapshots of the public
//! interface.
//!
//! Each request names its server, so that a login can move between servers.

pub mod app;
pub mod browser;
pub mod http;
pub mod notices;
pub mod proxy;
pub mod receiver;
pub mod smtp;
pub mod snapshot;

/// Address of single sign-on. Its host is only sent in headers, never looked up.
pub const ISSUER: &str = "https://id.example.org";
