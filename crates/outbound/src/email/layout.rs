//! The one layout of all emails, as text and as HTML. The HTML loads nothing: the logo is a part of
//! the message.

use askama::Template;
use lettre::message::{Attachment, MultiPart, SinglePart, header::ContentType};
use quorid_directory::RgbColor;

use super::{Brand, Email, content::prose};

/// Content id of the logo.
const LOGO_ID: &str = "logo@quorid.invalid";
/// Darkest background behind links in the light theme, as in the template.
const LIGHT_BACKGROUND: RgbColor = RgbColor([0xf5, 0xf6, 0xf8]);
/// Lightest background behind links in the dark theme.
const DARK_BACKGROUND: RgbColor = RgbColor([0x1b, 0x20, 0x29]);

#[derive(Template)]
#[template(path = "email.html")]
struct Html<'a> {
    brand: &'a Brand,
    email: &'a Email,
    light_link: RgbColor,
    dark_link: RgbColor,
    link_hint: &'static str,
    help: &'static str,
    sent_by: String,
}

/// Returns the body of the message.
pub(super) fn body(brand: &Brand, email: &Email) -> askama::Result<MultiPart> {
    let body = MultiPart::alternative().singlepart(SinglePart::plain(text(brand, email)));
    let html = SinglePart::html(html(brand, email)?);
    let Some(logo) = &brand.logo else {
        return Ok(body.singlepart(html));
    };
    let media_type = ContentType::parse(logo.media_type).expect("a logo has a known media type");
    let logo = Attachment::new_inline(LOGO_ID.to_owned()).body(logo.file.clone(), media_type);
    Ok(body.multipart(MultiPart::related().singlepart(html).singlepart(logo)))
}

fn html(brand: &Brand, email: &Email) -> askama::Result<String> {
    let html = Html {
        brand,
        email,
        light_link: brand.color.readable_on(LIGHT_BACKGROUND, RgbColor::BLACK),
        dark_link: brand.color.readable_on(DARK_BACKGROUND, RgbColor::WHITE),
        link_hint: email.language.text("email-link-hint"),
        help: help(brand, email),
        sent_by: sent_by(brand, email),
    };
    html.render()
}

/// Renders the plain text part. Each link is on its own line, for software that parses the email.
pub(super) fn text(brand: &Brand, email: &Email) -> String {
    let labeled = |label, value| {
        let values = [("label", label), ("value", value)];
        email.language.format("email-fact", &values)
    };
    let mut blocks: Vec<_> = email.greeting.clone().into_iter().collect();
    blocks.extend(email.message.clone());
    blocks.extend(email.paragraphs.iter().cloned());
    if !email.facts.is_empty() {
        let facts = email.facts.iter();
        let lines: Vec<_> = facts.map(|fact| labeled(fact.label, &fact.value)).collect();
        blocks.push(lines.join("\n"));
    }
    if let Some(button) = &email.button {
        let label = labeled(button.label, "");
        blocks.push(format!("{}\n{}", label.trim_end(), button.url));
    }
    blocks.extend(email.notes.iter().cloned());
    let help = [help(brand, email)]
        .into_iter()
        .chain(brand.help.as_deref());
    blocks.push(help.collect::<Vec<_>>().join("\n"));
    blocks.push(sent_by(brand, email));
    blocks.join("\n\n") + "\n"
}

fn help(brand: &Brand, email: &Email) -> &'static str {
    email.language.text(if brand.help.is_some() {
        "email-help"
    } else {
        "email-help-admin"
    })
}

fn sent_by(brand: &Brand, email: &Email) -> String {
    let values = [("site", brand.name.as_str())];
    prose(&email.language.format("email-sent-by", &values))
}

#[cfg(test)]
mod tests {
    use quorid_directory::{LoginPageAppearance, SiteText};
    use quorid_languages::Language;

    use super::*;

    const URL: &str = "https://id.example.org/console/requests";
    const MARKUP: &str = "<b a=\"\">\r\nhttps://example.com";

    fn brand(name: &str, logo: &[u8], help: &str) -> Brand {
        let appearance = LoginPageAppearance {
            color: "#ffcc00".to_owned(),
            logo: logo.to_vec(),
            texts: [(SiteText::HelpContact, help.to_owned())].into(),
            ..LoginPageAppearance::default()
        };
        Brand::new(name, &appearance)
    }

    fn email(text: &str) -> Email {
        Email::new(Language::ENGLISH, text)
            .greet(text)
            .paragraph(text)
            .fact("Group", text)
            .button("Open", URL)
            .note(text)
    }

    #[test]
    fn names_are_neither_markup_nor_a_line_of_their_own() {
        let brand = brand(MARKUP, b"\x89PNG", "Room 12, <b a>");
        let mut email = email(MARKUP);
        email.message = Some("<b a>\nWelcome".to_owned());
        let html = html(&brand, &email).unwrap();
        assert!(
            html.contains("&#60;b a") && !html.contains("<b a"),
            "{html}"
        );
        assert_eq!(
            html.matches("href=").count(),
            html.matches(&format!("href=\"{URL}\"")).count()
        );
        let text = text(&brand, &email);
        let links: Vec<_> = text
            .lines()
            .filter(|line| line.starts_with("https:"))
            .collect();
        assert_eq!(links, [URL]);
    }

    #[test]
    fn the_button_is_readable_and_the_help_contact_is_a_link() {
        let brand = brand("Acme", b"", "help@example.org");
        let html = html(&brand, &email("a")).unwrap();
        for part in [
            "background:#ffcc00;color:#000000",
            "href=\"mailto:help@example.org\"",
        ] {
            assert!(html.contains(part), "{part} in {html}");
        }
        assert!(text(&brand, &email("a")).contains("\nhelp@example.org\n"));
    }

    #[test]
    fn a_logo_is_embedded_if_email_clients_can_show_it() {
        for (logo, images) in [
            (&b"\x89PNG"[..], 1),
            (b"\xff\xd8\xff", 1),
            (b"<svg/>", 0),
            (b"", 0),
        ] {
            let brand = brand("Acme", logo, "Room 12");
            let message = body(&brand, &email("a")).unwrap().formatted();
            assert!(message.is_ascii());
            let message = String::from_utf8(message).unwrap();
            assert_eq!(
                message.matches(&format!("Content-ID: <{LOGO_ID}>")).count(),
                images
            );
            let html = html(&brand, &email("a")).unwrap();
            assert_eq!(html.matches("src=").count(), images);
            assert_eq!(
                html.matches(&format!("src=\"cid:{LOGO_ID}\"")).count(),
                images
            );
            assert!(!html.contains("url("), "{html}");
        }
    }
}
