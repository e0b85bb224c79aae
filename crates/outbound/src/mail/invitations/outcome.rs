//! Decides whether an error of the mail server ends one invitation, or may concern all of them.

use quorid_directory::DeliveryOutcome;

use crate::{mail::MailError, reason};

/// Converts the result of a mail whose link has the secret `code`.
pub(super) fn of(sent: Result<(), MailError>, code: &str) -> DeliveryOutcome {
    let Err(error) = sent else {
        return DeliveryOutcome::Accepted;
    };
    let text = error.to_string();
    let reason = reason(&text, code);
    match &error {
        MailError::Address(_) | MailError::Message(_) => DeliveryOutcome::Refused(reason),
        MailError::Server(error)
            if error
                .status()
                .is_some_and(|it| blames_recipient(it.into(), &text))
                || error.is_client() && text.contains("SMTPUTF8") =>
        {
            DeliveryOutcome::Refused(reason)
        }
        // The connection broke without a reply, perhaps after the mail server had taken the mail.
        MailError::Server(error)
            if error.status().is_none()
                && (error.is_response()
                    || error.is_timeout()
                    || text.contains("network error")) =>
        {
            DeliveryOutcome::Unknown(reason)
        }
        MailError::Timeout => DeliveryOutcome::Unknown(reason),
        MailError::Server(_) | MailError::File { .. } | MailError::Pem(_) => {
            DeliveryOutcome::Deferred(reason)
        }
    }
}

/// Whether a reply refuses the recipient for good. A wrong password, a refused sender and a denied relay are permanent
/// errors too, but the operator can mend them for the whole queue. The mail library does not tell which command failed.
fn blames_recipient(status: u16, text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    let mut words = text.split([' ', '#', '(', ')', ':']);
    // An enhanced status code is `class.subject.detail` (RFC 3463).
    let enhanced = words.find_map(|it| it.strip_prefix("5.")?.split_once('.'));
    if status < 500 || text.contains("sender ") {
        return false;
    }
    match enhanced {
        Some(("1", detail)) => !matches!(detail, "7" | "8"),
        Some(("2", _)) => true,
        // Providers report the limits of the sending account as congestion.
        Some(("3" | "7", _) | ("4", "5")) => false,
        Some(_) | None => matches!(status, 501 | 550..=553) && !text.contains("relay"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_refused_recipient_ends_an_invitation() {
        for (status, text, expected) in [
            (550, "no such mailbox", true),
            (550, "5.1.1 <a@b>: User unknown in relay table", true),
            (552, "5.2.2 mailbox full", true),
            (550, "5.4.1 Recipient address rejected", true),
            (450, "4.2.0 greylisted", false),
            (421, "too many connections", false),
            (535, "5.7.8 wrong password", false),
            (530, "authentication required", false),
            (554, "5.7.1 <a@b>: Relay access denied", false),
            (550, "relay not permitted", false),
            (550, "5.4.5 Daily user sending limit exceeded", false),
            (550, "5.1.0 <id@b>: Sender address rejected", false),
            (553, "5.1.8 domain does not exist", false),
            (554, "no service here", false),
        ] {
            assert_eq!(blames_recipient(status, text), expected, "{text}");
        }
    }

    #[test]
    fn a_reason_is_a_short_line_without_the_link() {
        let error = format!("blocked:\r\nhttps://id/secret {}", "x".repeat(500));
        let reason = reason(&error, "secret");
        assert!(reason.starts_with("blocked:  https://id/... x"), "{reason}");
        assert_eq!(reason.len(), crate::REASON_CHARS_MAX);
    }
}
