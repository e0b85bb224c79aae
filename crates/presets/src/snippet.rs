//! Fills in a preset for one app.

use serde::Serialize;

use crate::{SsoAppPreset, is_plain_name, split_path};

/// Placeholder for an existing client secret, because servers cannot show a secret again.
pub const HIDDEN_SECRET: &str = "CLIENT_SECRET";
/// Bundle of public CAs on Debian, Ubuntu and Alpine.
pub const PUBLIC_AUTHORITIES: &str = "/etc/ssl/certs/ca-certificates.crt";

/// The facts about an app that a preset needs.
#[derive(Clone, Copy)]
pub struct SnippetValues<'a> {
    /// Username of the app. It must be [plain](crate::is_plain_name).
    pub name: &'a str,
    /// The client ID: the first of the app's aliases, or else its name.
    pub client_id: &'a str,
    /// URL of the app. It must be [plain](crate::plain_address).
    pub url: &'a str,
    /// Client secret, if it was just made.
    pub secret: Option<&'a str>,
    /// Lifetime of ID tokens, unless it is the default.
    pub id_token_lifetime: Option<&'a str>,
    /// Whether the app has a back-channel logout URL.
    pub takes_backchannel_logouts: bool,
    /// The issuer URL.
    pub issuer: &'a str,
    /// CA file that most likely verifies the issuer's certificate. With a wrong one, nobody can log
    /// in.
    pub authorities: &'a str,
}

/// Settings in an application's own format. All fields are empty for an API, and for an app without
/// a preset.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Snippet {
    /// Text to paste.
    pub settings: String,
    /// Advice to read before pasting the settings.
    pub notes: Vec<String>,
    /// Where in the application they belong.
    #[serde(skip)]
    pub place: &'static str,
}

impl Snippet {
    /// Fills in the settings and notes of a preset.
    #[must_use]
    pub fn new(preset: &SsoAppPreset, app: &SnippetValues<'_>) -> Self {
        let (origin, path) = split_path(app.url);
        // The template has the file name in double quotes.
        let authorities = app.authorities.escape_debug().to_string();
        // Prefer `client_id`, because back-channel logouts are addressed to it. For a proxy, or if
        // `client_id` would need escaping, use `name`, which works for logins too.
        let client_id = Some(app.client_id).filter(|id| !preset.is_proxy() && is_plain_name(id));
        let placeholders = [
            ("{url}", app.url),
            ("{origin}", origin),
            ("{path}", path),
            ("{issuer}", app.issuer),
            ("{client_id}", client_id.unwrap_or(app.name)),
            ("{client_secret}", app.secret.unwrap_or(HIDDEN_SECRET)),
            ("{id_token_lifetime}", app.id_token_lifetime.unwrap_or("1h")),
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
}

fn notes(preset: &SsoAppPreset, app: &SnippetValues<'_>) -> Vec<String> {
    let mut notes = vec![format!("A disabled user {}.", preset.disabled)];
    if !preset.backchannel_logout.is_empty() && !app.takes_backchannel_logouts {
        notes.push(format!(
            "The app has no back-channel logout URL yet. Set it in the app's options, or run: quorid app modify {} \
             --backchannel-logout '{}'",
            app.name, preset.backchannel_logout
        ));
    }
    if !preset.backchannel_logout.is_empty() {
        notes.push(
            "With back-channel logout, users are logged out of the app, even on phones, \
            once session_lifetime has elapsed."
                .to_owned(),
        );
    }
    if !preset.by_name.is_empty() {
        notes.push(format!(
            "If the app already uses {}, keep that setting, or users will lose their accounts and \
             permissions in the app.",
            preset.by_name
        ));
    }
    if !preset.note.is_empty() {
        notes.push(preset.note.to_owned());
    }
    notes
}

/// Puts directives into a site block. For a whole host they are not nested, so that they also guard
/// `handle` blocks that the admin adds.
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
