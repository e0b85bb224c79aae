//! Decides whether an error of the SMTP server ends one invitation, or may concern all of them.

use std::time::Duration;

use quorid_directory::DeliveryOutcome;
use tokio::time::Instant;

use crate::{
    email::{EmailError, Step},
    reason,
};

/// After this many identical rejections in a row, the SMTP server is a more likely cause than the
/// addresses.
const SERIES_MIN: u32 = 10;
/// Time after which the rejections in a series count as permanent. The addresses may really all be
/// wrong, and then no accepted email would ever end the series.
const SERIES_TIMEOUT: Duration = Duration::from_secs(60 * 60);

/// Classifies the results of emails. It must get them in the order of sending, to recognize a
/// series of rejections.
#[derive(Default)]
pub(super) struct Outcomes {
    series: Option<Series>,
}

/// Identical rejections of recipients, with no accepted email in between.
struct Series {
    /// Status and enhanced status. The texts differ by addresses and session ids.
    codes: (u16, Option<String>),
    count: u32,
    /// Time at which `count` reached [`SERIES_MIN`].
    suspicious_since: Option<Instant>,
    last_rejection: Instant,
}

impl Outcomes {
    /// Converts the result of an email whose link has the secret `code`.
    pub(super) fn classify(
        &mut self,
        sent: &Result<(), EmailError>,
        code: &str,
    ) -> DeliveryOutcome {
        let Err(error) = sent else {
            self.series = None;
            return DeliveryOutcome::Accepted;
        };
        let why = reason(&error.to_string(), code);
        match error {
            EmailError::Address(_)
            | EmailError::Message(_)
            | EmailError::Layout(_)
            | EmailError::InternationalAddress => DeliveryOutcome::Refused(why),
            EmailError::Server {
                step: Step::Recipient,
                status: Some(status),
                text,
            } if blames_recipient(*status, text) => {
                if self.is_suspicious_series(*status, text) {
                    let why = format!("many recipients in a row were rejected: {text}");
                    return DeliveryOutcome::Deferred(reason(&why, code));
                }
                DeliveryOutcome::Refused(why)
            }
            // The text was sent, but no reply confirms or rejects it: the email may have arrived.
            EmailError::Server {
                step: Step::Text,
                status: None,
                ..
            }
            | EmailError::Timeout(Step::Text, _) => DeliveryOutcome::Unknown(why),
            EmailError::Server { .. }
            | EmailError::Timeout(..)
            | EmailError::Token(_)
            | EmailError::Unsupported(_)
            | EmailError::Tls(_)
            | EmailError::File { .. }
            | EmailError::Pem(_) => DeliveryOutcome::Deferred(why),
        }
    }

    /// Counts the rejection of a recipient. Returns whether it is part of a series that points to
    /// the SMTP server: one that reached [`SERIES_MIN`] less than [`SERIES_TIMEOUT`] ago.
    fn is_suspicious_series(&mut self, status: u16, text: &str) -> bool {
        let now = Instant::now();
        let codes = (status, enhanced_status(text).map(str::to_owned));
        // Other codes, or a long gap, start a new series.
        self.series.take_if(|series| {
            series.codes != codes || now - series.last_rejection > SERIES_TIMEOUT
        });
        let series = self.series.get_or_insert(Series {
            codes,
            count: 0,
            suspicious_since: None,
            last_rejection: now,
        });
        series.count += 1;
        series.last_rejection = now;
        if series.count < SERIES_MIN {
            return false;
        }
        let since = *series.suspicious_since.get_or_insert(now);
        now - since < SERIES_TIMEOUT
    }
}

/// Whether a reply to `RCPT` permanently rejects the recipient. Postfix and Exim also delay
/// rejections of the client, the sender and relaying until `RCPT`, and the admin can fix those for
/// the whole queue.
fn blames_recipient(status: u16, text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    // Skips email addresses, which may begin with any of these words.
    let has_word = |prefixes: &[&str]| {
        let mut words = text.split_whitespace().filter(|word| !word.contains('@'));
        words.any(|word| prefixes.iter().any(|prefix| word.starts_with(prefix)))
    };
    // 500, 502 to 504 and 530 to 538 are about the command or the login.
    if !matches!(status, 501 | 540..) || has_word(&["sender"]) {
        return false;
    }
    match enhanced_status(&text).and_then(|code| code.split_once('.')) {
        // 5.1.x is about an address, and 5.1.7 and 5.1.8 about that of the sender.
        Some(("1", detail)) => !matches!(detail, "7" | "8"),
        // 5.2.x is about the recipient's mailbox.
        Some(("2", _)) => true,
        // 5.3.x is about the mail system. 5.4.5 means congestion, which is how providers report the
        // limits of the sending account.
        Some(("3", _) | ("4", "5")) => false,
        // Any other code is ambiguous, so the text decides.
        Some(_) | None => !has_word(&["relay", "auth", "client", "helo"]),
    }
}

/// The `subject.detail` of a permanent enhanced status code (RFC 3463): `1.1` for `5.1.1`.
fn enhanced_status(text: &str) -> Option<&str> {
    let mut words = text.split([' ', '#', '(', ')', ':']);
    words.find_map(|word| word.strip_prefix("5.").filter(|rest| rest.contains('.')))
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    fn classify(outcomes: &mut Outcomes, step: Step, reply: &str) -> &'static str {
        let error = EmailError::Server {
            step,
            status: reply.get(..3).and_then(|status| status.parse().ok()),
            text: reply.to_owned(),
        };
        match outcomes.classify(&Err(error), "secret") {
            DeliveryOutcome::Accepted => "accepted",
            DeliveryOutcome::Refused(_) => "refused",
            DeliveryOutcome::Deferred(_) => "deferred",
            DeliveryOutcome::Unknown(_) => "unknown",
        }
    }

    #[test]
    fn only_a_refused_recipient_ends_an_invitation() {
        for (reply, expected) in [
            ("550 no such mailbox", "refused"),
            ("550 author@b is unknown", "refused"),
            ("550 5.1.1 <a@b>: User unknown in relay table", "refused"),
            ("552 5.2.2 mailbox full", "refused"),
            ("550 5.4.1 Recipient address rejected", "refused"),
            ("554 5.7.1 <a@b>: Recipient address rejected", "refused"),
            ("450 4.2.0 greylisted", "deferred"),
            ("421 too many connections", "deferred"),
            ("530 5.7.0 log in first", "deferred"),
            ("550 authentication required", "deferred"),
            ("554 5.7.1 <a@b>: Relay access denied", "deferred"),
            ("554 5.7.1 <c[10.0.0.1]>: Client host rejected", "deferred"),
            ("550 relay not permitted", "deferred"),
            ("550 5.4.5 Daily user sending limit exceeded", "deferred"),
            ("550 5.1.0 <id@b>: Sender address rejected", "deferred"),
            ("553 5.1.8 domain does not exist", "deferred"),
        ] {
            assert_eq!(
                classify(&mut Outcomes::default(), Step::Recipient, reply),
                expected,
                "{reply}"
            );
        }
        for step in [
            Step::Connection,
            Step::Login,
            Step::Sender,
            Step::Data,
            Step::Text,
        ] {
            for reply in ["554 5.2.252 SendAsDenied", "550 5.1.1 no such mailbox"] {
                assert_eq!(
                    classify(&mut Outcomes::default(), step, reply),
                    "deferred",
                    "{step}"
                );
            }
        }
    }

    #[test]
    fn only_an_email_whose_text_was_sent_may_have_arrived() {
        for (step, expected) in [
            (Step::Connection, "deferred"),
            (Step::Recipient, "deferred"),
            (Step::Data, "deferred"),
            (Step::Text, "unknown"),
        ] {
            assert_eq!(
                classify(&mut Outcomes::default(), step, "network error"),
                expected
            );
        }
    }

    #[tokio::test(start_paused = true)]
    async fn equal_refusals_in_a_row_are_deferred_until_an_email_is_accepted_or_an_hour_is_over() {
        let mut outcomes = Outcomes::default();
        let refuse = |outcomes: &mut Outcomes, number: u32| {
            classify(
                outcomes,
                Step::Recipient,
                &format!("554 5.7.1 <p{number}@b>: Access denied"),
            )
        };
        for _ in 0..2 {
            assert_eq!(
                outcomes.classify(&Ok(()), "secret"),
                DeliveryOutcome::Accepted
            );
            for number in 1..SERIES_MIN {
                assert_eq!(refuse(&mut outcomes, number), "refused");
            }
            assert_eq!(refuse(&mut outcomes, SERIES_MIN), "deferred");
        }
        advance(SERIES_TIMEOUT / 2).await;
        assert_eq!(refuse(&mut outcomes, 0), "deferred");
        advance(SERIES_TIMEOUT / 2).await;
        for number in 0..2 * SERIES_MIN {
            assert_eq!(refuse(&mut outcomes, number), "refused");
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
