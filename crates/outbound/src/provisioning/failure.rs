//! Failed requests: a one-line reason, and whether the object or the target is at fault.

use std::time::Duration;

use http::{StatusCode, header};
use quorid_directory::Time;
use quorid_runtime::http_client::{Answer, Error};
use serde_json::Value;

use crate::reason;

/// Longest pause that a target can ask for.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(60 * 60);

/// Reason why a target has not confirmed a request.
#[derive(Debug, Clone)]
pub(super) struct Failure {
    pub(super) text: String,
    pub(super) status: Option<StatusCode>,
    pub(super) blame: Blame,
    /// The `scimType` of a SCIM error, or empty.
    pub(super) scim_type: String,
    /// Value of the header `Retry-After`.
    retry_after: Option<String>,
}

/// The cause of a failure, as far as the response shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Blame {
    /// The target works, but refuses this object.
    Object,
    /// No request can succeed now.
    Target,
    /// Either the object or the target. Only further requests can show which.
    Unclear,
    /// The sender abandoned the request before the response arrived.
    Interrupted,
}

impl Failure {
    pub(super) fn new(blame: Blame, text: impl Into<String>) -> Self {
        Self {
            text: text.into(),
            status: None,
            blame,
            scim_type: String::new(),
            retry_after: None,
        }
    }

    /// A failure of one object at a target that works.
    pub(super) fn object(text: impl Into<String>) -> Self {
        Self::new(Blame::Object, text)
    }

    pub(super) fn with_status(self, status: StatusCode) -> Self {
        Self {
            status: Some(status),
            ..self
        }
    }

    /// Returns the response if its status is 2xx, and otherwise a failure. `secrets` are removed
    /// from the failure's text, in their order.
    pub(super) fn check(sent: Result<Answer, Error>, secrets: &[&str]) -> Result<Answer, Self> {
        let answer = sent.map_err(|error| {
            let blame = match error {
                // The request may have arrived, and its content may have caused the failure.
                Error::Http(_) | Error::TimedOut(_) => Blame::Unclear,
                Error::Address | Error::Connect(_) | Error::Refused(_) | Error::TooLarge => {
                    Blame::Target
                }
            };
            Self::new(blame, redact(&error.to_string(), secrets))
        })?;
        let status = answer.status;
        if status.is_success() {
            return Ok(answer);
        }
        let header_text = |name| Some(answer.headers.get(name)?.to_str().ok()?.to_owned());
        let body = answer.body.as_deref().unwrap_or_default();
        let json = serde_json::from_slice::<Value>(body).ok();
        let detail = match status.as_u16() {
            300..=399 => {
                let to = header_text(header::LOCATION).unwrap_or_default();
                format!("redirects are not followed; check whether the URL should be {to}")
            }
            401 => "it rejected the secret; set a new one".to_owned(),
            _ => detail(body, json.as_ref()),
        };
        let text = format!("it returned {status}: {detail}");
        let retry_after = header_text(header::RETRY_AFTER).filter(|value| !value.is_empty());
        let blame = match status.as_u16() {
            // These statuses reject what this request asks for; other requests may still work.
            400 | 409 | 412 | 413 | 422 | 501 => Blame::Object,
            _ if retry_after.is_some() => Blame::Target,
            _ => Blame::Unclear,
        };
        let scim_type = json.as_ref().and_then(|json| json["scimType"].as_str());
        Err(Self {
            text: redact(text.trim_end_matches([':', ' ']), secrets),
            status: Some(status),
            blame,
            scim_type: scim_type.unwrap_or_default().to_owned(),
            retry_after,
        })
    }

    /// Whether the response shows that the target did not execute the request.
    pub(super) fn is_refusal(&self) -> bool {
        self.blame == Blame::Object || self.status.is_some_and(|status| status.is_client_error())
    }

    pub(super) fn is(&self, status: StatusCode) -> bool {
        self.status == Some(status)
    }

    /// The pause that the target has asked for, as seconds or as a date (RFC 9110, section 10.2.3).
    pub(super) fn requested_pause(&self, now: Time) -> Duration {
        let text = self.retry_after.as_deref().unwrap_or_default().trim();
        let until_date = || {
            let time = jiff::fmt::rfc2822::parse(text).ok()?.timestamp();
            let ms = u64::try_from(time.as_millisecond()).ok()?;
            Some(Duration::from_millis(ms.saturating_sub(now.0)))
        };
        let requested = text
            .parse()
            .ok()
            .map(Duration::from_secs)
            .or_else(until_date);
        requested.unwrap_or_default().min(RETRY_AFTER_MAX)
    }
}

/// Removes all `secrets` before it shortens the text, because a truncated secret would not match.
fn redact(text: &str, secrets: &[&str]) -> String {
    let mut text = text.to_owned();
    for secret in secrets.iter().filter(|secret| !secret.is_empty()) {
        text = text.replace(*secret, "...");
    }
    // The secrets are gone, so `reason` gets none and only shortens the text.
    reason(&text, "")
}

/// The message of a SCIM error (RFC 7644, section 3.12), or a body that is plain text. `json` is
/// the parsed `body`, if it is JSON.
fn detail(body: &[u8], json: Option<&Value>) -> String {
    match json {
        Some(json) => ["detail", "message", "error"]
            .iter()
            .find_map(|key| json[key].as_str().map(str::to_owned))
            // FastAPI lists the invalid fields.
            .or_else(|| json["detail"].is_array().then(|| json["detail"].to_string()))
            .unwrap_or_default(),
        // An HTML page is of no use in a one-line message.
        None if body.trim_ascii_start().starts_with(b"<") => String::new(),
        None => String::from_utf8_lossy(body).trim().to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failure(status: u16, retry_after: &str, body: &str) -> Failure {
        let answer = Answer {
            status: status.try_into().unwrap(),
            headers: [(header::RETRY_AFTER, retry_after.parse().unwrap())]
                .into_iter()
                .collect(),
            body: Ok(body.into()),
        };
        Failure::check(Ok(answer), &["sesame"]).err().unwrap()
    }

    #[test]
    fn the_cause_is_one_line_without_the_secret() {
        for (status, body, text, blame) in [
            (
                400,
                r#"{"detail": "no\nname"}"#,
                "it returned 400 Bad Request: no name",
                Blame::Object,
            ),
            (
                422,
                r#"{"detail": [{"loc": "emails"}]}"#,
                r#"it returned 422 Unprocessable Entity: [{"loc":"emails"}]"#,
                Blame::Object,
            ),
            (
                403,
                "sesame is too weak",
                "it returned 403 Forbidden: ... is too weak",
                Blame::Unclear,
            ),
            (
                502,
                " <html>",
                "it returned 502 Bad Gateway",
                Blame::Unclear,
            ),
        ] {
            let failure = failure(status, "", body);
            assert_eq!((failure.text.as_str(), failure.blame), (text, blame));
        }
    }

    #[test]
    fn retry_after_is_seconds_or_a_date_and_an_hour_at_most() {
        for (text, seconds) in [
            ("7", 7),
            ("Thu, 01 Jan 1970 00:00:30 GMT", 20),
            ("99999999", 3_600),
            ("soon", 0),
        ] {
            assert_eq!(
                failure(429, text, "")
                    .requested_pause(Time(10_000))
                    .as_secs(),
                seconds,
                "{text}"
            );
        }
    }
}
