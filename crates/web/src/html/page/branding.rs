//! The organisation's branding on every page: name, logos, colour, help contact and legal links.

use quorid_directory::{LoginPageAppearance, SiteText};
use quorid_languages::Language;

use super::{PageLink, non_empty};

#[derive(Debug, Default)]
pub(crate) struct Branding {
    /// Name of the organisation in the page header. Without one, "Quorid" is shown.
    pub(crate) name: Option<String>,
    pub(crate) has_logo: bool,
    pub(crate) has_dark_logo: bool,
    pub(crate) has_color: bool,
    /// Checksum of the logos and the colour. It is part of their URLs, so that browsers do not keep
    /// old ones.
    pub(crate) version: u32,
    /// Where users get help.
    pub(crate) help: Option<String>,
    /// The link that `help` leads to, if it is a URL or an email address.
    pub(crate) help_link: Option<String>,
    pub(crate) legal_links: Vec<PageLink>,
}

impl Branding {
    pub(super) fn new(appearance: &LoginPageAppearance, language: Language) -> Self {
        let mut version = crc32fast::Hasher::new();
        for part in [
            &appearance.logo,
            &appearance.dark_logo,
            appearance.color.as_bytes(),
        ] {
            version.update(part);
        }
        let help = appearance.text(SiteText::HelpContact);
        let legal = [
            (SiteText::PrivacyUrl, language.text("frame-privacy")),
            (SiteText::TermsUrl, language.text("frame-terms")),
            (SiteText::ImprintUrl, language.text("frame-imprint")),
        ];
        let legal = legal
            .into_iter()
            .filter_map(|(text, name)| Some(PageLink::new(name, appearance.text(text)?)));
        Self {
            name: non_empty(&appearance.name),
            has_logo: !appearance.logo.is_empty(),
            has_dark_logo: !appearance.dark_logo.is_empty(),
            has_color: !appearance.color.is_empty(),
            version: version.finalize(),
            help: help.map(str::to_owned),
            help_link: appearance.help_link(),
            legal_links: legal.collect(),
        }
    }
}
