//! Links with which people set a password in a browser.

pub use quorid_outbound::mail::invitations::NO_MAIL_SERVER;
use quorid_service::SsoAvailability;

use super::Frontend;

/// URL path of the web console page that sets a new password.
pub const NEW_PASSWORD: &str = "new-password";
/// URL path of the web console page for the owner of a new account, who also enters their name there.
pub const WELCOME: &str = "welcome";

impl Frontend {
    /// URL of the web console page that sets a new password with a one-time code. With `with_names`, the URL is for the
    /// owner of a new account, who also enters their name there.
    pub fn password_link(&self, code: &str, with_names: bool) -> String {
        let path = if with_names { WELCOME } else { NEW_PASSWORD };
        // The link omits the default HTTPS port, as browsers do.
        let address = format!("{}/", self.console_address).replacen(":443/", "/", 1);
        format!("https://{address}console/{path}/{code}")
    }

    /// URL for a new password that a person gets by mail. By default it is at the issuer, because the
    /// cookies that lead back to an app and confirm a factor belong to that host.
    pub fn mailed_link(&self, code: &str) -> String {
        match self.service.sso().availability() {
            Ok(SsoAvailability::Ready(sso)) if self.has_default_console_address => {
                sso.issuer.url(&format!("/console/{NEW_PASSWORD}/{code}"))
            }
            Ok(_) | Err(_) => self.password_link(code, false),
        }
    }
}
