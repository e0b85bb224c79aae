//! Why an ACME attempt failed, in words for an admin, and what the next attempt can keep.

use instant_acme::{Error, Problem};
use quorid_directory::Acme;
use quorid_net::tls::TlsSetupError;
use quorid_runtime::http_client;

use crate::one_line;

/// Maximum length of the CA's own explanation. Let's Encrypt's contain URLs and times.
const DETAIL_CHARS_MAX: usize = 500;

#[derive(Debug)]
pub(super) enum Failure {
    /// Another leader or other settings have taken over. There is nothing to report.
    Superseded,
    /// The CA is unreachable, or its response is not ACME.
    Transport(String),
    /// The CA returned an ACME error for a request.
    Rejected(Problem),
    /// The CA does not accept the account's key.
    Account(Problem),
    /// The CA could not validate the challenge on this port.
    Validation {
        port: u16,
        problem: Problem,
    },
    /// The CA neither accepts nor rejects the challenge, as some do if the port drops packets.
    Unvalidated {
        port: u16,
    },
    /// The order is invalid, and no challenge says why. Has the order's own error, if any.
    InvalidOrder(Option<Problem>),
    /// The CA offers no supported challenge type.
    NoChallenge,
    /// The CA does not offer the certificate profile with this name.
    NoProfile(String),
    TimedOut,
    /// The new certificate has expired, or is about to.
    Expired,
    /// The cluster secret does not decrypt the order's private key.
    KeyLost,
    Certificate(TlsSetupError),
}

impl From<Error> for Failure {
    #[allow(clippy::wildcard_enum_match_arm, reason = "the enum is not exhaustive")]
    fn from(error: Error) -> Self {
        match error {
            Error::Api(problem) => Self::Rejected(problem),
            Error::Json(_) => Self::Transport("its response is not valid ACME".to_owned()),
            error => Self::Transport(error.to_string()),
        }
    }
}

impl From<TlsSetupError> for Failure {
    fn from(error: TlsSetupError) -> Self {
        Self::Certificate(error)
    }
}

impl Failure {
    /// Converts an error of replacing the account's key.
    pub(super) fn from_key_change(error: Error) -> Self {
        permanent_problem(error).map_or_else(Self::from, Self::Account)
    }

    /// Converts an error of asking the CA to validate a challenge.
    pub(super) fn from_challenge(error: Error, port: u16) -> Self {
        if let Error::Other(cause) = &error
            && matches!(cause.downcast_ref(), Some(http_client::Error::TimedOut(_)))
        {
            return Self::Unvalidated { port };
        }
        permanent_problem(error)
            .map_or_else(Self::from, |problem| Self::Validation { port, problem })
    }

    /// Returns one line with the cause.
    pub(super) fn describe(&self, host: &str, directory: &str) -> String {
        match self {
            Self::Superseded => "the attempt was superseded".to_owned(),
            Self::Transport(error)
                if ["UnknownIssuer", "BadSignature"]
                    .iter()
                    .any(|cause| error.contains(cause)) =>
            {
                format!(
                    "the HTTPS certificate of the CA at {directory} is not trusted; for a private CA, provide its \
                     root: quorid acme set --root FILE"
                )
            }
            Self::Transport(error) => {
                format!("the CA at {directory} is not working: {}", one_line(error))
            }
            Self::Rejected(problem) if kind(problem) == "rateLimited" => {
                format!("the CA's rate limit was reached: {}", detail(problem))
            }
            Self::Rejected(problem)
            | Self::Account(problem)
            | Self::InvalidOrder(Some(problem)) => {
                format!("the CA rejected the request: {}", detail(problem))
            }
            Self::Validation { port, problem } => format!(
                "the CA could not validate {host} on port {port}: {}; check that DNS points to the servers, and that the port is open",
                detail(problem)
            ),
            Self::Unvalidated { port } => format!(
                "the CA did not validate {host} on port {port} in time; check that DNS points to the servers, and that the port is open"
            ),
            Self::InvalidOrder(None) => "the order has expired at the CA".to_owned(),
            Self::NoChallenge => "the CA offers neither TLS-ALPN-01 nor HTTP-01".to_owned(),
            Self::NoProfile(name) => {
                format!("the CA does not offer the profile `{}`", one_line(name))
            }
            Self::TimedOut => "the CA did not complete the order in time".to_owned(),
            Self::Expired => {
                "the new certificate has already expired; check the leader's clock".to_owned()
            }
            Self::KeyLost => "the cluster secret does not decrypt the order's key".to_owned(),
            Self::Certificate(error) => format!("the new certificate is unusable: {error}"),
        }
    }

    /// Prepares the stored state for the next attempt:
    ///
    /// - After a transient failure, nothing changes, so that attempt continues the order.
    /// - Any other failure discards the order, and also the account if the CA no longer accepts it.
    /// - A failed validation is counted, so that attempt prefers the other challenge type.
    pub(super) fn discard_from(&self, acme: &mut Acme) {
        match self {
            Self::Superseded | Self::Transport(_) | Self::TimedOut => return,
            Self::Rejected(problem) if is_transient(problem) => return,
            Self::Rejected(problem) => {
                // Without an order, `unauthorized` can only be about the account. An account with
                // external account binding (`eab_id`) is kept anyway, because its binding key may
                // not work a second time.
                let is_account_deactivated = kind(problem) == "unauthorized"
                    && acme.order.is_none()
                    && acme.settings.eab_id.is_empty();
                if is_account_deactivated || kind(problem) == "accountDoesNotExist" {
                    acme.account = None;
                }
            }
            Self::Account(_) => acme.account = None,
            Self::Validation { .. } | Self::Unvalidated { .. } => {
                acme.attempts.failed_validations += 1;
            }
            Self::InvalidOrder(_)
            | Self::NoChallenge
            | Self::NoProfile(_)
            | Self::Expired
            | Self::KeyLost
            | Self::Certificate(_) => {}
        }
        acme.order = None;
    }
}

/// Returns the problem that the CA reported if it is permanent. Hands any other error back
/// unchanged.
#[allow(clippy::wildcard_enum_match_arm, reason = "the enum is not exhaustive")]
fn permanent_problem(error: Error) -> Result<Problem, Error> {
    match error {
        Error::Api(problem) if !is_transient(&problem) => Ok(problem),
        error => Err(error),
    }
}

fn is_transient(problem: &Problem) -> bool {
    matches!(
        kind(problem),
        "rateLimited" | "serverInternal" | "badNonce" | "orderNotReady"
    )
}

/// The problem's type without its URN prefix, such as `rateLimited`; empty if it has none.
fn kind(problem: &Problem) -> &str {
    let kind = problem.r#type.as_deref().unwrap_or_default();
    kind.trim_start_matches("urn:ietf:params:acme:error:")
}

fn detail(problem: &Problem) -> String {
    let text = format!(
        "{} ({})",
        problem.detail.as_deref().unwrap_or("no details"),
        kind(problem)
    );
    one_line(&text).chars().take(DETAIL_CHARS_MAX).collect()
}
