//! The wording of an invitation.

use quorid_languages::Language;
use quorid_service::{InvitationEmail, InvitationOccasion};

use crate::email::{Brand, Email};

/// `left_ms` is the time until the link expires.
pub(super) fn compose(
    language: Language,
    brand: &Brand,
    queued: &InvitationEmail,
    url: &str,
    left_ms: u64,
) -> Email {
    let mut values = vec![("site", brand.name.as_str())];
    let (subject, lead, change) = match &queued.occasion {
        InvitationOccasion::NewAccount => ("invitation-subject", "invitation-lead", None),
        InvitationOccasion::LinkMoved(change) => (
            "invitation-again-subject",
            "invitation-again-lead",
            Some(change),
        ),
        InvitationOccasion::LoginMoved(change) => (
            "invitation-moved-subject",
            "invitation-moved-lead",
            Some(change),
        ),
    };
    if let Some(change) = change {
        values.extend([("from", change.from.as_str()), ("to", &change.to)]);
    }
    let mut email = Email::new(language, &language.format(subject, &values))
        .greet(&queued.recipient.name)
        .paragraph(&language.format(lead, &values))
        .fact(
            language.text("email-username"),
            &queued.recipient.login_name,
        );
    if matches!(queued.occasion, InvitationOccasion::LoginMoved(_)) {
        email = email
            .paragraph(language.text("invitation-moved-why"))
            .button(language.text("invitation-moved-button"), url);
    } else {
        email.message.clone_from(&brand.invitation_text);
        email = email
            .paragraph(language.text("invitation-choose"))
            .button(language.text("invitation-button"), url);
    }
    email
        .expiry(queued.expires, left_ms)
        .note(language.text("invitation-note"))
}

#[cfg(test)]
mod tests {
    use quorid_directory::{LoginPageAppearance, ObjectId, SiteText, Time, TokenId};
    use quorid_service::{DomainChange, Recipient};

    use super::*;
    use crate::email::layout;

    const URL: &str = "https://id.example.org:8443/console/new-password/code";

    fn text(language: Language, occasion: InvitationOccasion) -> String {
        let queued = InvitationEmail {
            account: ObjectId::from_bytes([1; 16]),
            link: TokenId::from_bytes([1; 8]),
            code: "code".to_owned().into(),
            expires: Time(1_700_000_000_000),
            recipient: Recipient {
                address: "ana@example.org".to_owned(),
                login_name: "ana.l".to_owned(),
                name: "=1+1 { $site }\u{2028}!".to_owned(),
                locale: String::new(),
            },
            occasion,
        };
        let appearance = LoginPageAppearance {
            texts: [(SiteText::InvitationText, "Welcome aboard".to_owned())].into(),
            ..LoginPageAppearance::default()
        };
        let brand = Brand::new("Example Ltd", &appearance);
        let email = compose(language, &brand, &queued, URL, 0);
        assert!(email.subject.contains("Example Ltd"), "{}", email.subject);
        layout::text(&brand, &email)
    }

    #[test]
    fn every_language_names_user_link_expiry_and_a_new_domain() {
        let change = DomainChange {
            from: "old.example.org".to_owned(),
            to: "new.example.org".to_owned(),
        };
        for (occasion, has_moved, is_welcome) in [
            (InvitationOccasion::NewAccount, false, true),
            (InvitationOccasion::LinkMoved(change.clone()), true, true),
            (InvitationOccasion::LoginMoved(change.clone()), true, false),
        ] {
            for language in Language::all() {
                let text = text(language, occasion.clone());
                for part in [
                    "=1+1 { $site } !",
                    " ana.l\n",
                    &format!("\n{URL}\n"),
                    " 22:13 UTC",
                ] {
                    assert!(text.contains(part), "{part} in {text}");
                }
                assert_eq!(text.contains(&change.from), has_moved, "{text}");
                assert_eq!(text.contains(&change.to), has_moved, "{text}");
                assert_eq!(text.contains("Welcome aboard"), is_welcome, "{text}");
            }
        }
    }
}
