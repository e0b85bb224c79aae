//! Converts the branding between [`Appearance`] and the messages for all of single sign-on.

use quorid_api::proto::{self, Appearance, ChangeSsoRequest, SsoConfiguration};
use quorid_directory::SiteText;

/// Returns the branding of a configuration, without an etag.
#[must_use]
pub fn extract(sso: &SsoConfiguration) -> Appearance {
    let text = |text: SiteText| {
        let entry = sso.texts.iter().find(|entry| entry.name == text.as_str());
        entry.map(|entry| entry.value.clone()).unwrap_or_default()
    };
    Appearance {
        name: sso.name.clone(),
        accent: sso.color.clone(),
        logo: sso.logo.clone(),
        dark_logo: sso.dark_logo.clone(),
        help_contact: text(SiteText::HelpContact),
        privacy_url: text(SiteText::PrivacyUrl),
        terms_url: text(SiteText::TermsUrl),
        imprint_url: text(SiteText::ImprintUrl),
        invitation_text: text(SiteText::InvitationText),
        etag: String::new(),
    }
}

/// Returns the request that sets the fields for whose names `is_given` is true.
pub fn to_request(new: Appearance, is_given: impl Fn(&str) -> bool) -> ChangeSsoRequest {
    let texts = [
        (SiteText::HelpContact, new.help_contact),
        (SiteText::PrivacyUrl, new.privacy_url),
        (SiteText::TermsUrl, new.terms_url),
        (SiteText::ImprintUrl, new.imprint_url),
        (SiteText::InvitationText, new.invitation_text),
    ];
    let texts = texts.into_iter().map(|(text, value)| proto::SiteText {
        name: text.as_str().to_owned(),
        value,
    });
    ChangeSsoRequest {
        name: is_given("name").then_some(new.name),
        color: is_given("accent").then_some(new.accent),
        logo: is_given("logo").then_some(new.logo),
        dark_logo: is_given("dark_logo").then_some(new.dark_logo),
        texts: texts.filter(|text| is_given(&text.name)).collect(),
        ..ChangeSsoRequest::default()
    }
}
