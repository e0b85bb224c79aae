//! Subject and text of an invitation.

use quorid_languages::Language;
use quorid_service::InvitationMail;

use crate::{mail::time, one_line};

/// Returns subject and text.
pub(super) fn compose(
    language: Language,
    site: &str,
    mail: &InvitationMail,
    url: &str,
) -> (String, String) {
    let site = one_line(site);
    let values = [
        ("site", site.as_str()),
        ("name", &one_line(&mail.real_name)),
        ("login", &mail.login_name),
        ("link", url),
        ("until", &time(language, mail.expires)),
    ];
    (
        language.format("invitation-subject", &values),
        language.format("invitation-text", &values) + "\n",
    )
}

/// Puts the site's own words after the greeting.
pub(super) fn with_words(text: String, words: Option<&str>) -> String {
    match words {
        Some(words) => text.replacen("\n\n", &format!("\n\n{words}\n\n"), 1),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use quorid_directory::{ObjectId, Time, TokenId};

    use super::*;

    const URL: &str = "https://id.example.org:8443/console/new-password/code";

    fn mail(real_name: &str) -> InvitationMail {
        InvitationMail {
            account: ObjectId::from_bytes([1; 16]),
            link: TokenId::from_bytes([1; 8]),
            code: "code".to_owned().into(),
            expires: Time(1_700_000_000_000),
            address: "ana@example.org".to_owned(),
            login_name: "ana.l".to_owned(),
            real_name: real_name.to_owned(),
            locale: String::new(),
        }
    }

    #[test]
    fn every_language_names_site_login_link_and_expiry() {
        for language in Language::all() {
            let (subject, text) = compose(language, "Example Ltd", &mail("Ana"), URL);
            assert!(subject.ends_with(" Example Ltd"), "{subject}");
            for part in [" ana.l\n", &format!("\n{URL}\n"), " 22:13 UTC"] {
                assert!(text.contains(part), "{part} in {text}");
            }
        }
    }

    #[test]
    fn names_stay_text_on_one_line() {
        let mail = mail("=1+1 { $link }\u{2028}!");
        let (subject, text) = compose(Language::ENGLISH, "<b>\r\nBcc: x", &mail, URL);
        assert_eq!(subject, "Your account at <b>  Bcc: x");
        assert!(text.starts_with("Hello =1+1 { $link } !,\n"), "{text}");
    }
}
