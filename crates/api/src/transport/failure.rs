//! Classification of failed tries of a call: whether and where the client retries, and whether the
//! outcome is unknown.
//!
//! A *try* sends the request to one server. It is *undecided* if the server neither confirmed nor
//! rejected the request.

use std::{collections::BTreeMap, error::Error as _, iter, time::Duration};

use tonic::{Code, Status};
use tonic_types::StatusExt;

use crate::{
    Endpoint, Obstacle, Reason, Rejected, TlsError,
    transport::connection::{RequestSendError, ServerConnectError},
};

/// Domain of the gRPC `ErrorInfo` details that Quorid servers send. Other domains are ignored.
const DOMAIN: &str = "quorid";

/// A failed try of a call. The variants differ in what the client does next.
#[derive(Debug)]
pub(crate) enum CallTryFailure {
    /// The server has refused the request; a retry would have the same result.
    Final(Rejected),
    /// The server is overloaded; the client retries there after a pause of at least this length.
    Busy(Rejected, Duration),
    /// The server is not the leader. Its error may name the leader.
    NotLeader(Rejected),
    /// The server neither confirmed nor refused the request; the client retries at another server,
    /// or at this one later.
    Undecided(InconclusiveCallFailure),
}

/// A failed try of a call, in which the server neither confirmed nor finally refused the request.
#[derive(Debug)]
pub(crate) struct InconclusiveCallFailure {
    /// Whether the server may have executed the request.
    pub(crate) maybe_executed: bool,
    /// The category of the failure, from which the call's final error is chosen.
    pub(crate) obstacle: Obstacle,
    /// Description of the failure for users.
    pub(crate) problem: String,
    /// The TLS error, if no secure connection to the server was possible.
    pub(crate) tls: Option<TlsError>,
    /// Set if the try timed out or lost its connection, so that the next one gets more time.
    interruption: Option<Interruption>,
}

/// Why an attempt ended although it may still have been making progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Interruption {
    Timeout,
    Disconnect,
}

impl CallTryFailure {
    pub(crate) fn interruption(&self) -> Option<Interruption> {
        match self {
            Self::Final(_) | Self::Busy(..) | Self::NotLeader(_) => None,
            Self::Undecided(undecided) => undecided.interruption,
        }
    }

    /// Description of the failed try for users, without the server's address.
    pub(crate) fn problem(&self) -> &str {
        match self {
            Self::Final(answer) | Self::Busy(answer, _) | Self::NotLeader(answer) => {
                &answer.message
            }
            Self::Undecided(undecided) => &undecided.problem,
        }
    }

    /// Reason why the call failed at this server, derived from the server's response or from the
    /// lack of one.
    pub(crate) fn obstacle(&self) -> Obstacle {
        match self {
            // A `Final` rejection normally ends the call, so its obstacle is not reported. The
            // exception is `ChangeInProgress`, which the retry loop may treat like `Busy`.
            Self::Final(_) | Self::Busy(..) => Obstacle::Busy,
            Self::NotLeader(answer) => match leader_in(answer) {
                (_, Some(_)) => Obstacle::LeaderSilent,
                (_, None) => Obstacle::NoLeader,
            },
            Self::Undecided(undecided) => undecided.obstacle,
        }
    }

    /// The TLS error, if no secure connection to the server was possible.
    pub(crate) fn tls(&self) -> Option<&TlsError> {
        match self {
            Self::Final(_) | Self::Busy(..) | Self::NotLeader(_) => None,
            Self::Undecided(undecided) => undecided.tls.as_ref(),
        }
    }
}

/// Term and leader address from the metadata of a server's refusal. The term is 0 if it is missing.
pub(crate) fn leader_in(refusal: &Rejected) -> (u64, Option<Endpoint>) {
    let metadata = |key| refusal.metadata.get(key);
    let term = metadata("term").and_then(|term| term.parse().ok());
    let leader = metadata("leader_address").and_then(|address| address.parse().ok());
    (term.unwrap_or(0), leader)
}

impl CallTryFailure {
    fn undecided(maybe_executed: bool, obstacle: Obstacle, problem: impl Into<String>) -> Self {
        Self::Undecided(InconclusiveCallFailure {
            maybe_executed,
            obstacle,
            problem: problem.into(),
            tls: None,
            interruption: None,
        })
    }

    /// The try got no response within its time limit. `maybe_executed` says whether the request had
    /// been sent by then.
    pub(crate) fn timed_out(maybe_executed: bool) -> Self {
        let obstacle = if maybe_executed {
            Obstacle::Silent
        } else {
            Obstacle::Unreachable
        };
        Self::Undecided(InconclusiveCallFailure {
            maybe_executed,
            obstacle,
            problem: "no answer in time".to_owned(),
            tls: None,
            interruption: Some(Interruption::Timeout),
        })
    }

    /// The try was abandoned because another server became the leader.
    pub(crate) fn superseded(maybe_executed: bool) -> Self {
        let problem = "abandoned because another server became leader";
        Self::undecided(maybe_executed, Obstacle::Silent, problem)
    }
}

impl From<ServerConnectError> for CallTryFailure {
    fn from(error: ServerConnectError) -> Self {
        Self::Undecided(InconclusiveCallFailure {
            maybe_executed: false,
            obstacle: Obstacle::Unreachable,
            problem: error.to_string(),
            tls: error.tls,
            interruption: None,
        })
    }
}

impl From<Status> for CallTryFailure {
    fn from(status: Status) -> Self {
        if let Some(source) = status.source() {
            // The gRPC error status comes from this client's failed connection, not from a server.
            // Only a `RequestSendError` can prove that the request never arrived.
            let send_error = source.downcast_ref::<RequestSendError>();
            let maybe_executed = send_error.is_none_or(|send_error| send_error.maybe_arrived);
            let tls_error = send_error.and_then(|send_error| send_error.tls.as_ref());
            return Self::Undecided(InconclusiveCallFailure {
                maybe_executed,
                obstacle: if maybe_executed {
                    Obstacle::Silent
                } else {
                    Obstacle::Unreachable
                },
                problem: match tls_error {
                    Some(tls_error) => tls_error.problem(),
                    None => format!("the connection broke: {}", chain(source)),
                },
                tls: tls_error.cloned(),
                interruption: Some(Interruption::Disconnect),
            });
        }
        let rejected = rejected(&status);
        match (rejected.code, &rejected.reason) {
            (Code::ResourceExhausted, Reason::Busy) => {
                let retry_after = status
                    .get_details_retry_info()
                    .and_then(|info| info.retry_delay);
                Self::Busy(rejected, retry_after.unwrap_or_default())
            }
            (Code::Unavailable, Reason::NotLeader) => Self::NotLeader(rejected),
            // `NoQuorum` and `Behind` both mean that the request was not executed.
            (Code::Unavailable, Reason::NoQuorum) => {
                Self::undecided(false, Obstacle::NoMajority, rejected.message)
            }
            (Code::Unavailable, Reason::Behind) => {
                Self::undecided(false, Obstacle::Behind, rejected.message)
            }
            // The LDAP server that checks the password is down. Do not retry: every other server
            // would wait for the same LDAP server.
            (_, Reason::SourceUnavailable) => Self::Final(rejected),
            // The request may have been executed: a server that shuts down may already have written
            // it to its Raft log.
            (Code::Unavailable, _) => Self::undecided(true, Obstacle::Silent, rejected.message),
            // The time limit of the client or of the server was exceeded.
            (Code::DeadlineExceeded, Reason::Unstated | Reason::DeadlineExceeded)
            | (Code::Cancelled, Reason::Unstated) => Self::timed_out(true),
            _ => Self::Final(rejected),
        }
    }
}

fn rejected(status: &Status) -> Rejected {
    let info = status
        .get_details_error_info()
        .filter(|info| info.domain == DOMAIN);
    let (reason, metadata) = match info {
        Some(info) => (
            Reason::from(info.reason.as_str()),
            info.metadata.into_iter().collect(),
        ),
        None => (Reason::Unstated, BTreeMap::new()),
    };
    let message = match status.message() {
        "" => status.code().description(),
        message => message,
    };
    Rejected {
        code: status.code(),
        reason,
        message: message.to_owned(),
        metadata,
    }
}

/// Joins the messages of an error and of all its sources.
fn chain(error: &(dyn std::error::Error + 'static)) -> String {
    let errors = iter::successors(Some(error), |error| (*error).source());
    let texts: Vec<_> = errors.map(ToString::to_string).collect();
    texts.join(": ")
}

#[cfg(test)]
mod tests {
    use tonic_types::ErrorDetails;

    use super::*;

    fn answered(code: Code, reason: &Reason) -> CallTryFailure {
        let details = ErrorDetails::with_error_info(reason.as_str(), DOMAIN, []);
        Status::with_error_details(code, "no", details).into()
    }

    #[test]
    fn the_outcome_is_known_only_if_the_server_refused_before_writing_to_its_log() {
        for (code, reason, arrived, obstacle) in [
            (
                Code::Unavailable,
                Reason::NoQuorum,
                false,
                Obstacle::NoMajority,
            ),
            (Code::Unavailable, Reason::Behind, false, Obstacle::Behind),
            (
                Code::Unavailable,
                Reason::ShuttingDown,
                true,
                Obstacle::Silent,
            ),
            (
                Code::Unavailable,
                Reason::OutcomeUnknown,
                true,
                Obstacle::Silent,
            ),
            (Code::Unavailable, Reason::Fault, true, Obstacle::Silent),
            (
                Code::DeadlineExceeded,
                Reason::DeadlineExceeded,
                true,
                Obstacle::Silent,
            ),
        ] {
            let failure = answered(code, &reason);
            let CallTryFailure::Undecided(undecided) = failure else {
                panic!("{reason} is taken for {failure:?}");
            };
            assert_eq!(undecided.maybe_executed, arrived, "{reason}");
            assert_eq!(undecided.obstacle, obstacle, "{reason}");
        }
    }
}
