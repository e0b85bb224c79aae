//! Everything that browsers and apps reach: the web console, the login and single sign-on.
//!
//! This crate is internal: its public items may change in any version.

mod console;
mod html;
mod language;
mod login;
mod sso;
mod url;

use std::{ops::Deref, sync::Arc};

use axum::Router;
use quorid_directory::ObjectId;
use quorid_frontend::Frontend;
use quorid_languages::Language;
use quorid_net::ports::LineLimit;

#[cfg(any(test, feature = "fuzzing"))]
pub use self::console::fuzzing;
pub use self::html::prefix::is_plain_path;

/// Settings of this server's endpoints for single sign-on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SsoSettings {
    /// True if userinfo and introspection requests are answered from this server's own state while
    /// it knows no leader. That state may be stale.
    pub stale_reads: bool,
}

/// State of the web interface, on top of what all interfaces share.
pub struct Web {
    frontend: Arc<Frontend>,
    /// Whether the web console is enabled.
    console: bool,
    /// Settings of the endpoints for single sign-on.
    sso: SsoSettings,
    /// Language for users who ask for none that has a catalogue.
    default_language: Language,
    /// Limit for log messages about apps with a wrong client secret.
    wrong_secret_logs: LineLimit,
    /// Limit for log messages about providers that fail.
    provider_failure_logs: LineLimit,
    /// Import files that were uploaded to this server's web console.
    imports: console::Imports,
    /// Counts of open web console pages that receive live updates.
    live_pages: console::LivePages,
}

impl Web {
    /// Creates the web interface. Without `console`, it serves single sign-on only.
    #[must_use]
    pub fn new(
        frontend: Arc<Frontend>,
        console: bool,
        sso: SsoSettings,
        default_language: Language,
    ) -> Self {
        Self {
            frontend,
            console,
            sso,
            default_language,
            wrong_secret_logs: LineLimit::default(),
            provider_failure_logs: LineLimit::default(),
            imports: console::Imports::default(),
            live_pages: console::LivePages::default(),
        }
    }

    /// Creates the routes of single sign-on and the console.
    pub fn router(self: &Arc<Self>) -> Router {
        sso::router(self).merge(if self.console {
            console::router(self)
        } else {
            console::files_router(self)
        })
    }

    /// URL of an app's icon, if it has one. It changes with the image, so that browsers keep no old
    /// one.
    fn app_icon(&self, app: &ObjectId) -> Option<String> {
        let version = crc32fast::hash(self.issuer()?.appearance.app_icons.get(app)?);
        Some(url::Url::Icon.with_query(format_args!("app={app}&v={version}")))
    }

    /// Number of open pages that receive live updates.
    #[must_use]
    pub fn live_pages(&self) -> usize {
        self.live_pages.pages()
    }
}

impl Deref for Web {
    type Target = Frontend;

    fn deref(&self) -> &Self::Target {
        &self.frontend
    }
}

/// HTTP methods and paths of all pages and endpoints.
pub fn routes() -> impl Iterator<Item = (&'static str, String)> {
    console::routes().into_iter().chain(sso::routes())
}

/// Whether a path is that of an endpoint or a page of single sign-on.
#[must_use]
pub fn is_sso_path(path: &str) -> bool {
    sso::has_route(path)
}
