//! Fills in a preset for one app.

use std::{net::Ipv4Addr, path};

use quorid_api::Account;
use serde::Serialize;

use super::{
    presets::SsoAppPreset,
    record::{ID_TOKEN_LIFETIME, LOGOUT_NOTICE_ADDRESS, client_id, values},
    spec::{login_name, split_path},
};
use crate::{
    context::Context,
    errors::{CommandFailure, CommandResult},
    record::if_empty,
    terminal::{STRONG, escape},
};

/// Placeholder printed for an existing client secret, because servers cannot show a secret again.
pub(super) const HIDDEN_SECRET: &str = "CLIENT_SECRET";
/// Public certificate authorities on Debian, Ubuntu and Alpine.
pub(super) const PUBLIC_AUTHORITIES: &str = "/etc/ssl/certs/ca-certificates.crt";

/// The issuer, as apps reach it.
pub(super) struct Issuer {
    pub(super) url: String,
    /// File of the cluster's authority, if that most likely verifies the issuer's certificate.
    pub(super) private_authority: Option<String>,
}

impl Issuer {
    /// Reads the issuer of the directory. Fails if single sign-on is not set up.
    pub(super) async fn read(context: &Context) -> CommandResult<Self> {
        let url = context.client.sso().await?.issuer;
        if url.is_empty() {
            let reason = quorid_api::Reason::InvalidSetting.into();
            let failure = CommandFailure::check_failed(reason, "single sign-on is not set up");
            return Err(failure.hint("quorid sso init https://id.example.org"));
        }
        let ca = path::absolute(&context.ca)
            .ok()
            .filter(|_| is_private(&url));
        Ok(Self {
            private_authority: ca.map(|ca| ca.to_string_lossy().into_owned()),
            url,
        })
    }

    pub(super) fn token_url(&self) -> String {
        format!("{}/oauth2/token", self.url)
    }

    /// File that most likely verifies the certificate, escaped for double quotes. With a wrong one, nobody gets in.
    fn authorities(&self) -> String {
        let file = self.private_authority.as_deref();
        file.unwrap_or(PUBLIC_AUTHORITIES)
            .escape_debug()
            .to_string()
    }
}

/// Whether an issuer's host is not a public name, so that its certificate is probably the cluster's.
fn is_private(url: &str) -> bool {
    let host = url.trim_start_matches("https://").split(':').next();
    let host = host.unwrap_or_default();
    let private = ["arpa", "internal", "lan", "local", "localhost", "test"];
    host.parse::<Ipv4Addr>().is_ok()
        || host
            .rsplit_once('.')
            .is_none_or(|(_, top)| private.contains(&top))
}

/// Settings in a program's own format. All fields are empty for an API, and for an app without a preset.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Snippet {
    pub(super) settings: String,
    /// Advice to read before pasting the settings.
    pub(super) notes: Vec<String>,
    /// Where in the program they belong.
    #[serde(skip)]
    pub(super) place: &'static str,
}

impl Snippet {
    /// `url` and the app's name must be validated. `secret` is empty unless it was just made.
    pub(super) fn new(
        preset: &SsoAppPreset,
        issuer: &Issuer,
        app: &Account,
        url: &str,
        secret: &str,
    ) -> Self {
        let (origin, path) = split_path(url);
        let lifetime = values(app, ID_TOKEN_LIFETIME).first();
        let authorities = issuer.authorities();
        // Logout notices are addressed to the first alias. The name works for logins too, and needs no escaping.
        let client_id =
            Some(client_id(app)).filter(|it| !preset.is_proxy() && login_name(it).is_ok());
        let placeholders = [
            ("{url}", url),
            ("{origin}", origin),
            ("{path}", path),
            ("{issuer}", issuer.url.as_str()),
            ("{client_id}", client_id.unwrap_or(&app.login_name)),
            ("{client_secret}", if_empty(secret, HIDDEN_SECRET)),
            ("{id_token_lifetime}", lifetime.map_or("1h", String::as_str)),
            ("{authorities}", authorities.as_str()),
        ];
        let fill = |template: String| {
            let pairs = placeholders.iter();
            pairs.fold(template, |text, (name, value)| text.replace(name, value))
        };
        let template = match preset.name {
            "caddy" => caddy_site(preset.settings, path),
            _ => preset.settings.trim_end().to_owned(),
        };
        Self {
            settings: fill(template),
            notes: notes(preset, app).into_iter().map(fill).collect(),
            place: preset.place,
        }
    }

    /// Returns paragraphs to append to the description of an app.
    pub(super) fn to_text(&self) -> String {
        let Self {
            settings,
            notes,
            place,
        } = self;
        if settings.is_empty() {
            return String::new();
        }
        let notes = notes.iter().map(|it| format!("\n{}", escape(it)));
        let notes: String = notes.collect();
        let gap = if notes.is_empty() { "" } else { "\n" };
        // The settings need no escaping: they consist of a built-in template and validated values.
        format!("{gap}{notes}\n\n{STRONG}{place}:{STRONG:#}\n\n{settings}")
    }
}

fn notes(preset: &SsoAppPreset, app: &Account) -> Vec<String> {
    let mut notes = vec![format!("A disabled person {}.", preset.disabled)];
    if !preset.logout_notice.is_empty() && values(app, LOGOUT_NOTICE_ADDRESS).is_empty() {
        notes.push(format!(
            "The app gets no logout notices yet: quorid app add {} --logout-notice '{}'",
            app.login_name, preset.logout_notice
        ));
    }
    if !preset.logout_notice.is_empty() {
        notes.push("With logout notices, a login to the program ends with the setting session_lifetime, also on phones.".to_owned());
    }
    if !preset.by_name.is_empty() {
        notes.push(format!(
            "If the program already runs with {}, keep that: otherwise people lose their accounts and rights in it.",
            preset.by_name
        ));
    }
    if !preset.note.is_empty() {
        notes.push(preset.note.to_owned());
    }
    notes
}

/// Puts directives into a site block. For a whole host they are not nested, so that they also guard `handle` blocks
/// that the operator adds.
fn caddy_site(directives: &str, path: &str) -> String {
    let block = |head: &str, body: &str| {
        format!(
            "{head} {{\n    {}\n}}",
            body.trim_end().replace('\n', "\n    ")
        )
    };
    if path.is_empty() {
        return block("{origin}", directives);
    }
    let handle = block(&format!("handle {path}/*"), directives);
    block("{origin}", &format!("redir {path} {path}/\n{handle}"))
}
