//! Validation of changes to the login page's appearance: name, colour, logos and texts, and the
//! icons of apps.

use quorid_directory::{
    AttributeSyntax, LoginPageAppearance, ObjectId, SiteText, SsoConfiguration,
};

/// Validated change of the login page's appearance. Settings that the change omits keep their
/// values, and an empty value removes a setting.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LoginPageAppearanceChange {
    name: Option<String>,
    color: Option<String>,
    logo: Option<Vec<u8>>,
    dark_logo: Option<Vec<u8>>,
    texts: Vec<(SiteText, String)>,
}

/// Validated new icon of an app.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AppIconChange {
    pub(super) app: ObjectId,
    /// Empty to remove the icon.
    pub(super) image: Vec<u8>,
}

impl AppIconChange {
    /// Validates an image file. An empty one removes the app's icon.
    pub fn parse(app: ObjectId, image: Vec<u8>) -> Result<Self, InvalidLoginPageAppearance> {
        if image.len() > LoginPageAppearance::ICON_BYTES_MAX {
            return Err(InvalidLoginPageAppearance::IconSize { bytes: image.len() });
        }
        if !is_image_or_empty(&image) {
            return Err(InvalidLoginPageAppearance::IconType);
        }
        Ok(Self { app, image })
    }
}

/// Reason why a change of the login page's appearance is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidLoginPageAppearance {
    /// The name for the login page has several lines or is too long.
    #[error(
        "the name must be one line of up to {} bytes",
        SsoConfiguration::APPEARANCE_BYTES_MAX
    )]
    Name,
    /// The colour for the login page is not written as `#rrggbb`.
    #[error("the color must be written as #rrggbb, such as #1f5fa8")]
    Color,
    /// The file of the logo is too large.
    #[error(
        "the logo is {bytes} bytes, but at most {} are allowed; try a smaller image",
        SsoConfiguration::LOGO_BYTES_MAX
    )]
    LogoSize {
        /// Size of the logo file in bytes.
        bytes: usize,
    },
    /// The file of the logo is no image, or of an unknown type.
    #[error("the logo must be a PNG, JPEG, WebP or SVG file")]
    LogoType,
    /// The file of an app's icon is too large.
    #[error(
        "the icon is {bytes} bytes, but at most {} are allowed; try an SVG file, or an image of 128 by 128 pixels",
        LoginPageAppearance::ICON_BYTES_MAX
    )]
    IconSize {
        /// Size of the file in bytes.
        bytes: usize,
    },
    /// The file of an app's icon is no image, or of an unknown type.
    #[error("the icon must be a PNG, JPEG, WebP or SVG file")]
    IconType,
    /// One of the site's own texts is invalid.
    #[error("{}: {why}", .text.as_str().replace('_', " "))]
    Text {
        /// The text concerned.
        text: SiteText,
        /// Reason why its value is not valid.
        why: String,
    },
}

impl InvalidLoginPageAppearance {
    /// Name of the invalid setting in the API and on the command line.
    #[must_use]
    pub fn setting(&self) -> &'static str {
        match self {
            Self::Name => "name",
            Self::Color => "color",
            Self::LogoSize { .. } | Self::LogoType => "logo",
            Self::IconSize { .. } | Self::IconType => "app_icon",
            Self::Text { text, .. } => text.as_str(),
        }
    }
}

impl LoginPageAppearanceChange {
    /// Validates a change of the login page's name, colour and logo. An empty value removes the
    /// setting.
    pub fn parse(
        name: Option<String>,
        color: Option<String>,
        logo: Option<Vec<u8>>,
    ) -> Result<Self, InvalidLoginPageAppearance> {
        let name = name.map(|name| name.trim().to_owned());
        let color = color.map(|color| color.trim().to_ascii_lowercase());
        if name.as_deref().is_some_and(|name| !is_name(name)) {
            return Err(InvalidLoginPageAppearance::Name);
        }
        if color
            .as_deref()
            .is_some_and(|color| !is_color_or_empty(color))
        {
            return Err(InvalidLoginPageAppearance::Color);
        }
        if let Some(logo) = &logo {
            check_logo(logo)?;
        }
        Ok(Self {
            name,
            color,
            logo,
            ..Self::default()
        })
    }

    /// Adds the logo for dark pages.
    pub fn with_dark_logo(
        self,
        dark_logo: Option<Vec<u8>>,
    ) -> Result<Self, InvalidLoginPageAppearance> {
        dark_logo.as_deref().map_or(Ok(()), check_logo)?;
        Ok(Self { dark_logo, ..self })
    }

    /// Adds one of the site's own texts, such as the help contact or the URL of its privacy policy.
    pub fn with_text(
        mut self,
        text: SiteText,
        value: &str,
    ) -> Result<Self, InvalidLoginPageAppearance> {
        let value = value.trim().replace("\r\n", "\n");
        check_text(text, &value)?;
        self.texts.push((text, value));
        Ok(self)
    }

    /// Applies this change to the login page's appearance.
    pub(super) fn apply(&self, appearance: &mut LoginPageAppearance) {
        replace_if_set(&mut appearance.name, self.name.as_ref());
        replace_if_set(&mut appearance.color, self.color.as_ref());
        replace_if_set(&mut appearance.logo, self.logo.as_ref());
        replace_if_set(&mut appearance.dark_logo, self.dark_logo.as_ref());
        appearance.texts.extend(self.texts.iter().cloned());
        appearance.texts.retain(|_, value| !value.is_empty());
    }
}

fn replace_if_set<T: Clone>(setting: &mut T, new: Option<&T>) {
    if let Some(new) = new {
        setting.clone_from(new);
    }
}

fn check_text(text: SiteText, value: &str) -> Result<(), InvalidLoginPageAppearance> {
    let invalid = |why: String| InvalidLoginPageAppearance::Text { text, why };
    let bytes_max = text.bytes_max();
    if value.len() > bytes_max {
        return Err(invalid(format!(
            "it is {} bytes, but at most {bytes_max} are allowed",
            value.len()
        )));
    }
    let line_syntax = AttributeSyntax::Line { bytes_max };
    // Only the invitation text may have several lines. The others are parsed as a whole.
    let (syntax, lines) = match text {
        SiteText::HelpContact => (line_syntax, vec![value]),
        SiteText::InvitationText => (line_syntax, value.lines().collect()),
        SiteText::PrivacyUrl | SiteText::TermsUrl | SiteText::ImprintUrl => {
            (AttributeSyntax::WebAddress, vec![value])
        }
    };
    for line in lines.into_iter().filter(|line| !line.trim().is_empty()) {
        syntax.parse(line).map_err(|why| invalid(why.to_string()))?;
    }
    Ok(())
}

fn is_name(text: &str) -> bool {
    text.len() <= SsoConfiguration::APPEARANCE_BYTES_MAX && !text.contains(char::is_control)
}

fn is_color_or_empty(text: &str) -> bool {
    let digits = text.strip_prefix('#');
    text.is_empty()
        || digits.is_some_and(|digits| {
            digits.len() == 6 && digits.bytes().all(|byte| byte.is_ascii_hexdigit())
        })
}

fn check_logo(file: &[u8]) -> Result<(), InvalidLoginPageAppearance> {
    if file.len() > SsoConfiguration::LOGO_BYTES_MAX {
        return Err(InvalidLoginPageAppearance::LogoSize { bytes: file.len() });
    }
    if is_image_or_empty(file) {
        Ok(())
    } else {
        Err(InvalidLoginPageAppearance::LogoType)
    }
}

fn is_image_or_empty(file: &[u8]) -> bool {
    let is_png = file.starts_with(b"\x89PNG");
    let is_jpeg = file.starts_with(b"\xff\xd8\xff");
    let is_webp = file.starts_with(b"RIFF") && matches!(file.get(8..12), Some(b"WEBP"));
    file.is_empty() || is_png || is_jpeg || is_webp || std::str::from_utf8(file).is_ok_and(is_svg)
}

/// Whether a text is an SVG file. Comments and a declaration may precede its first element.
fn is_svg(text: &str) -> bool {
    let text = text.trim_start_matches('\u{feff}').trim_start();
    text.starts_with('<') && text.contains("<svg") && !text.to_ascii_lowercase().contains("<html")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_logo(file: &[u8]) -> Result<LoginPageAppearanceChange, InvalidLoginPageAppearance> {
        LoginPageAppearanceChange::parse(None, None, Some(file.to_vec()))
    }

    #[test]
    fn a_change_keeps_what_it_does_not_name_and_removes_what_is_empty() {
        let mut page = LoginPageAppearance {
            name: "Example".to_owned(),
            color: "#1f5fa8".to_owned(),
            logo: b"<svg/>".to_vec(),
            ..LoginPageAppearance::default()
        };
        let change = LoginPageAppearanceChange::parse(
            Some(" Example Ltd ".to_owned()),
            None,
            Some(Vec::new()),
        );
        change.expect("valid").apply(&mut page);
        let expected = LoginPageAppearance {
            name: "Example Ltd".to_owned(),
            color: "#1f5fa8".to_owned(),
            logo: Vec::new(),
            ..LoginPageAppearance::default()
        };
        assert_eq!(page, expected);
    }

    #[test]
    fn names_and_colors_are_checked() {
        let parse = |name: &str, color: &str| {
            let (name, color) = (name.to_owned(), color.to_owned());
            LoginPageAppearanceChange::parse(Some(name), Some(color), None)
        };
        for color in ["", "#1f5fa8", "#FFFFFF"] {
            assert!(parse("Example", color).is_ok(), "{color}");
        }
        for color in ["red", "#fff", "1f5fa8", "#1f5fa8;", "#1f5fag"] {
            assert_eq!(
                parse("", color),
                Err(InvalidLoginPageAppearance::Color),
                "{color}"
            );
        }
        for name in ["two\nlines".to_owned(), "x".repeat(129)] {
            assert_eq!(
                parse(&name, ""),
                Err(InvalidLoginPageAppearance::Name),
                "{name}"
            );
        }
    }

    #[test]
    fn links_lead_only_to_the_web_and_only_the_invitation_has_lines() {
        for (text, value, is_valid) in [
            (SiteText::PrivacyUrl, "https://example.org/privacy", true),
            (SiteText::PrivacyUrl, "javascript:alert(1)", false),
            (SiteText::TermsUrl, "example.org", false),
            (SiteText::HelpContact, "Room 12, <b>", true),
            (SiteText::HelpContact, "two\nlines", false),
            (SiteText::InvitationText, "two\r\n\r\nparagraphs", true),
            (SiteText::InvitationText, "a \u{1b} sequence", false),
        ] {
            let change = LoginPageAppearanceChange::default().with_text(text, value);
            assert_eq!(change.is_ok(), is_valid, "{value}");
        }
    }

    #[test]
    fn a_logo_is_a_small_image() {
        let large = vec![b' '; SsoConfiguration::LOGO_BYTES_MAX + 1];
        for file in [
            &b"\x89PNG\r\n\x1a\n"[..],
            b"\xff\xd8\xff\xe0",
            b"RIFF\0\0\0\0WEBP",
            b"<?xml version=\"1.0\"?>\n<!-- a logo -->\n<svg xmlns=\"http://www.w3.org/2000/svg\"/>",
        ] {
            assert!(with_logo(file).is_ok(), "{file:?}");
        }
        for file in [
            &b"GIF89a"[..],
            b"<html><svg/></html>",
            b"logo",
            b"RIFF\0\0\0\0WAVE",
        ] {
            assert_eq!(
                with_logo(file),
                Err(InvalidLoginPageAppearance::LogoType),
                "{file:?}"
            );
        }
        let bytes = large.len();
        assert_eq!(
            with_logo(&large),
            Err(InvalidLoginPageAppearance::LogoSize { bytes })
        );
    }
}
