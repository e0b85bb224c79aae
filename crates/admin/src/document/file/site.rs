//! The table `[sso]` of a file.

use std::path::PathBuf;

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
