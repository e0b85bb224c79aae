//! Fills in a preset for one app.
//!
//! A *preset* is the app catalog's template for one product. Filled in, it is a *snippet*: the
//! settings to paste into that product.

use std::{net::Ipv4Addr, path};

use quorid_admin::apps::{
    attribute::{ID_TOKEN_LIFETIME, LOGOUT_NOTICE_ADDRESS},
    stored::{client_id, values},
};
use quorid_api::Account;
use quorid_presets::{PUBLIC_AUTHORITIES, Snippet, SnippetValues, SsoAppPreset};

use crate::shared::{
    context::Context,
    errors::{CommandFailure, CommandResult},
    record::prefixed,
    terminal::{STRONG, escape_lines},
};

/// The issuer, as apps reach it.
pub(crate) struct Issuer {
    pub(crate) url: String,
    /// Path of the cluster's CA certificate, if that CA probably issued the issuer's certificate.
    pub(crate) private_ca: Option<String>,
}

impl Issuer {
    /// Reads the issuer of the directory. Fails if single sign-on is not set up.
    pub(crate) async fn read(context: &Context) -> CommandResult<Self> {
        let url = context.client.sso().await?.issuer;
        if url.is_empty() {
            let reason = quorid_api::Reason::InvalidSetting.into();
            let failure = CommandFailure::check_failed(reason, "single sign-on is not set up");
            return Err(failure.hint("quorid sso init https://id.example.org"));
        }
        let ca = if is_private(&url) {
            path::absolute(&context.ca).ok()
        } else {
            None
        };
        Ok(Self {
            private_ca: ca.map(|ca| ca.to_string_lossy().into_owned()),
            url,
        })
    }

    pub(crate) fn token_url(&self) -> String {
        format!("{}/oauth2/token", self.url)
    }

    /// `url` and the app's name must be validated. `secret` is empty unless it was just generated.
    pub(crate) fn fill(
        &self,
        preset: &SsoAppPreset,
        app: &Account,
        url: &str,
        secret: &str,
    ) -> Snippet {
        let values = SnippetValues {
            name: &app.login_name,
            client_id: client_id(app),
            url,
            secret: Some(secret).filter(|secret| !secret.is_empty()),
            id_token_lifetime: values(app, ID_TOKEN_LIFETIME).first().map(String::as_str),
            takes_backchannel_logouts: !values(app, LOGOUT_NOTICE_ADDRESS).is_empty(),
            issuer: &self.url,
            authorities: self.private_ca.as_deref().unwrap_or(PUBLIC_AUTHORITIES),
        };
        Snippet::new(preset, &values)
    }
}

/// Whether the issuer's host is not a public domain, in which case the cluster's CA probably issued
/// its certificate.
fn is_private(url: &str) -> bool {
    let host = url.trim_start_matches("https://").split(':').next();
    let host = host.unwrap_or_default();
    let private_tlds = ["arpa", "internal", "lan", "local", "localhost", "test"];
    host.parse::<Ipv4Addr>().is_ok()
        || host
            .rsplit_once('.')
            .is_none_or(|(_, tld)| private_tlds.contains(&tld))
}

/// Returns paragraphs to append to the description of an app.
pub(crate) fn to_text(snippet: &Snippet) -> String {
    if snippet.settings.is_empty() {
        return String::new();
    }
    let notes = prefixed("\n\n", &escape_lines(&snippet.notes));
    let place = snippet.place;
    // The settings need no escaping: they consist of a built-in template and validated values.
    format!(
        "{notes}\n\n{STRONG}{place}:{STRONG:#}\n\n{}",
        snippet.settings
    )
}
