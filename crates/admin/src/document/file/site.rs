//! The entries of a file for the site: single sign-on, email and backups.

use std::path::PathBuf;

use quorid_api::Password;
use quorid_directory::SiteText;
use serde::{Deserialize, Serialize};

/// Single sign-on.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "Sso"))]
#[serde(deny_unknown_fields)]
pub struct SsoEntry {
    /// Address of the servers for browsers and apps. A file replaces only its former_issuer.
    pub issuer: Option<String>,
    /// The issuer that this one replaces. All apps must get the new one, and passkeys do not work at another host.
    pub former_issuer: Option<String>,
    /// Name of the organisation on the login page.
    pub name: Option<String>,
    /// Colour of buttons and links, as #rrggbb.
    pub accent: Option<String>,
    /// File with the logo.
    pub logo: Option<PathBuf>,
    /// The content of `logo`.
    #[serde(skip)]
    pub image: Option<Vec<u8>>,
    /// File with the logo for dark pages.
    pub dark_logo: Option<PathBuf>,
    /// The content of `dark_logo`.
    #[serde(skip)]
    pub dark_image: Option<Vec<u8>>,
    /// Where people get help: a mail address, a URL or a line of text.
    pub help_contact: Option<String>,
    /// URL of the privacy policy.
    pub privacy_url: Option<String>,
    /// URL of the terms of use.
    pub terms_url: Option<String>,
    /// URL of the legal notice.
    pub imprint_url: Option<String>,
    /// A paragraph in invitations.
    pub invitation_text: Option<String>,
}

impl SsoEntry {
    /// The key for one of the site's own texts.
    pub(in crate::document) fn text(&mut self, text: SiteText) -> &mut Option<String> {
        match text {
            SiteText::HelpContact => &mut self.help_contact,
            SiteText::PrivacyUrl => &mut self.privacy_url,
            SiteText::TermsUrl => &mut self.terms_url,
            SiteText::ImprintUrl => &mut self.imprint_url,
            SiteText::InvitationText => &mut self.invitation_text,
        }
    }
}

/// The mail server, with all its settings.
#[derive(Debug, Default, Deserialize, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "Mail"))]
#[serde(deny_unknown_fields)]
pub struct MailEntry {
    /// Host and port.
    pub server: String,
    /// Sender of mails.
    pub from: String,
    /// starttls, implicit, or none for a relay on the same machine. The default is starttls.
    pub tls: Option<String>,
    /// User name for the login.
    pub user: Option<String>,
    /// File with the password or the client secret. Without one, the stored secret stays.
    pub secret_file: Option<PathBuf>,
    /// Token endpoint for a login by XOAUTH2.
    pub token_address: Option<String>,
    /// Client id at that endpoint.
    pub client_id: Option<String>,
    /// Scopes to ask that endpoint for.
    pub scope: Option<String>,
    /// The default is 600.
    pub invitations_per_minute: Option<u32>,
    /// The content of `secret_file`.
    #[serde(skip)]
    pub secret: Option<Password>,
    /// Whether omitted keys keep their stored values instead of getting their defaults.
    #[serde(skip)]
    pub keeps_omitted: bool,
}

/// Scheduled backups, with all their settings.
#[derive(Debug, Default, Deserialize, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "Backups"))]
#[serde(deny_unknown_fields)]
pub struct BackupsEntry {
    /// Public keys of age.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub recipients: Vec<String>,
    /// The default is a day.
    pub every_minutes: Option<u32>,
    /// Number of backups that each place keeps. The default is 7.
    pub keep: Option<u32>,
    /// Endpoint, bucket and folder, such as `https://s3.example.org/backups/quorid`.
    pub bucket: Option<String>,
    /// The default is us-east-1.
    pub region: Option<String>,
    /// Id of the access key.
    pub access_key: Option<String>,
    /// Use temporary credentials instead of an access key: instance or web-identity.
    pub role: Option<String>,
    /// Whether the host in the URL names the bucket. Amazon's hosts are recognized without this.
    pub virtual_hosted: Option<bool>,
    /// File with the secret of the access key. Without one, the stored secret stays.
    pub secret_file: Option<PathBuf>,
    /// The content of `secret_file`.
    #[serde(skip)]
    pub secret: Option<Password>,
    /// Whether omitted keys keep their stored values instead of getting their defaults.
    #[serde(skip)]
    pub keeps_omitted: bool,
}
