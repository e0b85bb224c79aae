//! Fields of a line of the audit log. The fields have the same names as in `quorid changes --output
//! json`.

use quorid_directory::Time;
use serde::Serialize;

/// Outcome of a request in the audit log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum AuditedRequestOutcome {
    /// The audited request was executed successfully.
    Done,
    /// The client lacks the right to make the request, or its password was wrong.
    Refused,
    /// A rule of the directory forbids the request, or the cluster cannot execute it now.
    Rejected,
    /// The server did not learn the outcome: the client disconnected, or no majority answered in
    /// time. The history of the directory shows whether the requested change was made.
    #[default]
    Unknown,
}

/// Maximum length of the failure reason in an audit log line, in characters. The whole line must
/// fit into one syslog message.
const REASON_MAX: usize = 1000;

/// Content of one line of the audit log. Empty fields are omitted.
#[derive(Debug, Clone, Default, Serialize)]
#[allow(missing_docs, reason = "docs/operations/audit.md explains each field")]
pub struct AuditLine {
    pub action: &'static str,
    pub outcome: AuditedRequestOutcome,
    #[serde(skip_serializing_if = "is_empty")]
    pub reason: String,
    #[serde(skip_serializing_if = "is_empty")]
    pub failure: &'static str,
    #[serde(skip_serializing_if = "is_empty")]
    pub actor: String,
    #[serde(skip_serializing_if = "is_empty")]
    pub actor_login_name: String,
    #[serde(skip_serializing_if = "is_empty")]
    pub token: String,
    #[serde(skip_serializing_if = "is_empty")]
    pub token_label: String,
    #[serde(skip_serializing_if = "is_empty")]
    pub address: String,
    #[serde(skip_serializing_if = "is_empty")]
    pub interface: &'static str,
    #[serde(skip_serializing_if = "is_empty")]
    pub method: &'static str,
    #[serde(skip_serializing_if = "is_empty")]
    pub session: String,
    #[serde(skip_serializing_if = "is_empty")]
    pub app: String,
    #[serde(skip_serializing_if = "is_empty")]
    pub kind: String,
    #[serde(skip_serializing_if = "is_empty")]
    pub id: String,
    #[serde(skip_serializing_if = "is_empty")]
    pub display_name: String,
    #[serde(skip_serializing_if = "is_empty")]
    pub attributes: Vec<String>,
    #[serde(skip_serializing_if = "is_empty")]
    pub password: &'static str,
    #[serde(skip_serializing_if = "is_empty")]
    pub added: Vec<String>,
    #[serde(skip_serializing_if = "is_empty")]
    pub removed: Vec<String>,
    #[serde(skip_serializing_if = "is_empty")]
    pub revision: u64,
    #[serde(skip_serializing_if = "is_empty")]
    pub request_id: String,
    /// Number of earlier refused requests that have no audit log line of their own.
    #[serde(skip_serializing_if = "is_empty")]
    pub left_out: u64,
    /// Whether the request needed no credentials, even if it succeeded. Not written.
    #[serde(skip)]
    pub is_anonymous: bool,
}

#[derive(Serialize)]
struct TimestampedAuditLine<'a> {
    time: String,
    server: &'a str,
    #[serde(flatten)]
    line: &'a AuditLine,
}

impl AuditLine {
    /// Creates an audit log line for an action of the server that no request caused.
    #[must_use]
    pub fn of_server(action: &'static str) -> Self {
        Self {
            action,
            outcome: AuditedRequestOutcome::Done,
            ..Self::default()
        }
    }

    /// Sets the reason why the request failed, truncated to `REASON_MAX` characters.
    pub fn set_reason(&mut self, why: &str) {
        self.reason = why.chars().take(REASON_MAX).collect();
    }

    /// Whether a client without any permissions can cause such lines at will.
    pub(super) fn can_flood(&self) -> bool {
        self.is_anonymous || self.outcome == AuditedRequestOutcome::Refused
    }

    /// Encodes the audit log line as JSON with a newline at the end.
    pub(super) fn encode(&self, time: Time, server: &str) -> Vec<u8> {
        let stamped = TimestampedAuditLine {
            time: time.to_string(),
            server,
            line: self,
        };
        let mut text = serde_json::to_vec(&stamped).expect("texts and numbers are JSON");
        text.push(b'\n');
        text
    }
}

fn is_empty<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
