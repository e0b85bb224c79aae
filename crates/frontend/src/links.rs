//! Links with which users set a password in a browser.
//!
//! The *issuer* is the cluster's public URL for single sign-on. It also serves the web console.

use std::sync::Arc;

pub use quorid_outbound::email::invitations::NO_SMTP_SERVER;
use quorid_service::{Issuer, SsoAvailability};

use super::Frontend;

/// URL path of the web console page that sets a new password.
pub const NEW_PASSWORD: &str = "new-password";
/// URL path of the web console page for the owner of a new account, who also enters their name
/// there.
pub const WELCOME: &str = "welcome";

impl Frontend {
    /// URL of the web console page that sets a new password with a one-time code. With
    /// `with_names`, the URL is for the owner of a new account, who also enters their name there.
    pub fn password_link(&self, code: &str, with_names: bool) -> String {
        let path = if with_names { WELCOME } else { NEW_PASSWORD };
        self.console_link(&format!("{path}/{code}"))
    }

    fn console_link(&self, path: &str) -> String {
        // The link omits the default HTTPS port, as browsers do.
        let issuer = self.issuer();
        let address = match &issuer {
            Some(issuer) if self.console_follows_issuer => issuer.url.authority(),
            Some(_) | None => &*self.console_address,
        };
        let address = format!("{address}/").replacen(":443/", "/", 1);
        let scheme = self.test_server_url().map_or("https", |_| "http");
        format!("{scheme}://{address}console/{path}")
    }

    /// The plain HTTP URL of a test server; `None` for any other server.
    #[must_use]
    pub fn test_server_url(&self) -> Option<&str> {
        let url = self.shared.url.as_deref();
        url.filter(|url| url.starts_with("http:"))
    }

    /// URL of the page that sets a new password, for a link in an email. Unless `console_address`
    /// is configured, it is on the issuer's host: the cookies that return the user to an app, and
    /// that confirm an MFA method, belong to that host.
    pub fn emailed_link(&self, code: &str) -> String {
        self.emailed_page(&format!("{NEW_PASSWORD}/{code}"))
    }

    /// URL of the console page at `path`, for a link in an email. The host is chosen as in
    /// [`Self::emailed_link`].
    pub fn emailed_page(&self, path: &str) -> String {
        match self.issuer() {
            Some(issuer) if self.has_default_console_address => {
                issuer.url.url(&format!("/console/{path}"))
            }
            Some(_) | None => self.console_link(path),
        }
    }

    /// The public URL of the cluster. This is the setting `url`, unless that is only a default from
    /// the `fallback` table of the configuration file and an issuer is available.
    #[must_use]
    pub fn url(&self) -> Option<String> {
        match self.issuer() {
            Some(issuer) if self.shared.fallback.has_url => Some(issuer.url.to_string()),
            Some(_) | None => self.shared.url.clone(),
        }
    }

    /// The issuer as this server knows it; `None` if it cannot do single sign-on.
    #[must_use]
    pub fn issuer(&self) -> Option<Arc<Issuer>> {
        match self.service.sso().availability().ok()? {
            SsoAvailability::Ready(issuer) => Some(issuer),
            SsoAvailability::Off | SsoAvailability::SecretMissing => None,
        }
    }
}
