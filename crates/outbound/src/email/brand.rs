//! The site's name, colour, logo and help contact, as emails show them.

use lettre::message::Mailbox;
use quorid_directory::{LoginPageAppearance, RgbColor, SiteText};

use crate::one_line;

/// The console's own accent colour.
const DEFAULT_COLOR: RgbColor = RgbColor([0x1f, 0x5f, 0xa8]);

/// The branding of all emails.
#[derive(Debug, Clone)]
pub struct Brand {
    /// Name of the site, on one line.
    pub name: String,
    pub(super) color: RgbColor,
    pub(super) logo: Option<Logo>,
    pub(super) help: Option<String>,
    pub(super) help_link: Option<String>,
    /// The site's custom message in invitations.
    pub(super) invitation_text: Option<String>,
}

#[derive(Debug, Clone)]
pub(super) struct Logo {
    pub(super) media_type: &'static str,
    pub(super) file: Vec<u8>,
}

impl Brand {
    pub(super) fn new(name: &str, appearance: &LoginPageAppearance) -> Self {
        let text = |text| appearance.text(text).map(str::to_owned);
        Self {
            name: one_line(name),
            color: RgbColor::parse(&appearance.color).unwrap_or(DEFAULT_COLOR),
            logo: Logo::parse(&appearance.logo),
            help: text(SiteText::HelpContact),
            help_link: appearance.help_link(),
            invitation_text: text(SiteText::InvitationText),
        }
    }

    /// Returns the sender, with the site's name as display name if it has none.
    pub(super) fn sender(&self, from: &Mailbox) -> Mailbox {
        let name = from.name.as_ref().unwrap_or(&self.name);
        let named = Mailbox::new(Some(name.clone()), from.email.clone());
        // The email library parses the `From` header again, and sends nothing if that fails. So a
        // display name that does not parse is left out.
        if named.to_string().parse::<Mailbox>().is_ok() {
            named
        } else {
            from.clone()
        }
    }
}

impl Logo {
    /// Accepts the formats that all email clients show. Others would appear as a broken image or an
    /// attachment.
    fn parse(file: &[u8]) -> Option<Self> {
        let media_type = match file {
            [0x89, b'P', b'N', b'G', ..] => "image/png",
            [0xff, 0xd8, ..] => "image/jpeg",
            _ => return None,
        };
        Some(Self {
            media_type,
            file: file.to_vec(),
        })
    }
}

#[cfg(test)]
mod tests {
    use lettre::Message;

    use super::*;

    fn header(site: &str, from: &str) -> String {
        let from: Mailbox = from.parse().unwrap();
        let sender = Brand::new(site, &LoginPageAppearance::default()).sender(&from);
        let message = Message::builder().from(sender).to(from);
        let message = message.body(String::new()).unwrap();
        assert_eq!(message.envelope().from().unwrap().user(), "id");
        let text = String::from_utf8(message.formatted()).unwrap();
        text.split("\r\nTo: ").next().unwrap().to_owned()
    }

    #[test]
    fn the_site_names_a_sender_without_a_name() {
        assert_eq!(
            header("Acme", "id@example.org"),
            "From: Acme <id@example.org>"
        );
        assert_eq!(
            header("Acme", "IT <id@example.org>"),
            "From: IT <id@example.org>"
        );
    }

    #[test]
    fn no_name_breaks_the_header() {
        for site in [
            "Müller & Söhne",
            "a\" <x@example.com>, \"b",
            "\\",
            "x\r\nBcc: y",
            "株式会社",
        ] {
            let header = header(site, "id@example.org");
            assert!(header.ends_with("<id@example.org>"), "{header}");
            assert!(header.is_ascii() && !header.contains("\nBcc"), "{header}");
        }
    }
}
