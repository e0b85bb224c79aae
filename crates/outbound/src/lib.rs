//! Messages that a Quorid server sends on its own initiative: email to users, requests to apps,
//! backups to a bucket, and ACME orders.
//!
//! This crate is internal: its public items may change in any version.

pub mod acme;
pub mod bucket;
pub mod email;
pub mod logout_notices;
pub mod oauth;
pub mod provisioning;

use std::time::Duration;

/// Maximum length of a stored error from a remote system, in characters.
const REASON_CHARS_MAX: usize = 200;

/// Replaces line breaks and control characters, which an email client or a terminal would
/// interpret.
fn one_line(text: &str) -> String {
    let is_break = |c: char| c.is_control() || matches!(c, '\u{2028}' | '\u{2029}');
    text.replace(is_break, " ")
}

/// Shortens an error from a remote system to one line and redacts `secret`, which must be neither
/// stored nor logged.
fn reason(error: &str, secret: &str) -> String {
    let line = if secret.is_empty() {
        one_line(error)
    } else {
        one_line(&error.replace(secret, "..."))
    };
    line.chars().take(REASON_CHARS_MAX).collect()
}

/// The pause after a number of consecutive failures. It doubles with each.
fn backoff(first: Duration, failures: u32, longest: Duration) -> Duration {
    (first * 2_u32.pow(failures.saturating_sub(1).min(20))).min(longest)
}
