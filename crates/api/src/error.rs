//! Errors of the client library.

use std::{collections::BTreeMap, fmt, time::Duration};

use tonic::Code;

use crate::{Reason, tls::TlsError};

/// Error of a call to the cluster.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Error {
    /// A server refused the request. The library does not retry it.
    #[error(transparent)]
    Rejected(#[from] Rejected),
    /// No server answered in time. The same call may succeed later.
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    /// No TLS connection to the cluster is possible: the client trusts no server, or no server
    /// trusts the client.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The client configuration contains an invalid server address.
    #[error(transparent)]
    InvalidServer(#[from] InvalidServer),
}

impl Error {
    /// Describes the error for a reader who knows which server was asked. If only one server was
    /// tried, the text does not contain its address.
    #[must_use]
    pub fn problem(&self) -> String {
        match self {
            Self::Unavailable(unavailable) => match unavailable.tries.as_slice() {
                [only] => only.problem.clone(),
                _ => unavailable.to_string(),
            },
            Self::Tls(error) => error.problem(),
            Self::Rejected(_) | Self::InvalidServer(_) => self.to_string(),
        }
    }
}

/// Refusal of a request by a server. The library does not retry it, because an immediate retry
/// would be refused too.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{message}")]
pub struct Rejected {
    /// gRPC status code of the refusal.
    pub code: Code,
    /// Reason of the refusal, for callers to match on.
    pub reason: Reason,
    /// Error message for users: it names the problem and the object concerned.
    pub message: String,
    /// Details of the refusal, such as `login_name` and `account_id`.
    pub metadata: BTreeMap<String, String>,
}

impl Rejected {
    /// Whether the request was refused because of the revision in its request id, which is too old
    /// or does not exist.
    pub(crate) fn has_wrong_revision(&self) -> bool {
        matches!(
            self.reason,
            Reason::RequestExpired | Reason::RequestFromFuture
        )
    }

    /// Last revision of the directory, taken from the refusal of a request id with a later
    /// revision.
    pub(crate) fn directory_revision(&self) -> Option<u64> {
        // `revision` is the revision that the rejected command itself would have had, which is one
        // after the directory's last.
        let command_revision: u64 = self.metadata.get("revision")?.parse().ok()?;
        command_revision.checked_sub(1)
    }
}

/// Reason why a call got no definitive response from any server. The variants are ordered from the
/// least to the most informative.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Obstacle {
    /// No server accepted a connection from the client.
    Unreachable,
    /// A server was reached, but it did not respond or it failed.
    Silent,
    /// Servers name a leader, but the leader does not respond to this client.
    LeaderSilent,
    /// The cluster has no leader, although a majority of the servers may be running: an election is
    /// in progress.
    NoLeader,
    /// A majority of the servers cannot be reached by this client or by their leader. Stale reads
    /// still work.
    NoMajority,
    /// The servers are overloaded and refused the call.
    Busy,
    /// The servers that responded have not yet applied the requested revision.
    Behind,
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Unreachable => "no server could be reached",
            Self::Silent => "no server responded",
            Self::LeaderSilent => "the leader did not respond",
            Self::NoLeader => "no leader was elected",
            Self::NoMajority => "no majority of the servers responded",
            Self::Busy => "the servers are overloaded",
            Self::Behind => "none of the servers that responded had the requested revision",
        })
    }
}

/// A failed try of a call at one server.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{server}: {problem}")]
pub struct FailedTry {
    /// Address of the server, `host:port`.
    pub server: String,
    /// Description of the failed try, without the server's address.
    pub problem: String,
}

/// Error when no server answered within the deadline.
#[derive(Clone, Debug)]
pub struct Unavailable {
    /// Reason why the call got no definitive response, as far as the failed tries show.
    pub obstacle: Obstacle,
    /// The last failure at each server, in the order in which the servers were first tried.
    pub tries: Vec<FailedTry>,
    /// Time that the client spent on the call, including retries.
    pub waited: Duration,
    /// Whether the requested change may have been made or may still be made, because a server may
    /// have received the request and its response is missing. Always false for reads. To learn the
    /// outcome, repeat the call with the same request id. This needs an id from
    /// [`Client::fresh_request_id`](crate::Client::fresh_request_id): the error does not contain an
    /// id that the library generated.
    pub outcome_unknown: bool,
}

impl std::error::Error for Unavailable {}

impl fmt::Display for Unavailable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.obstacle)?;
        let seconds = self.waited.as_secs_f64();
        if seconds >= 0.1 {
            write!(f, " within {seconds:.1} s")?;
        }
        if self.outcome_unknown {
            f.write_str("; the change may have been made")?;
        }
        // The error message lists servers with the same problem together.
        let mut reported: Vec<&str> = Vec::new();
        for FailedTry { problem, .. } in &self.tries {
            if reported.contains(&problem.as_str()) {
                continue;
            }
            reported.push(problem);
            let same_problem = self
                .tries
                .iter()
                .filter(|attempt| attempt.problem == *problem);
            let servers: Vec<_> = same_problem
                .map(|attempt| attempt.server.as_str())
                .collect();
            write!(f, "; {}: {problem}", servers.join(", "))?;
        }
        Ok(())
    }
}

/// Error for a text that is not a valid server address.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{address}` is not a server address: {reason}")]
pub struct InvalidServer {
    /// The invalid server address.
    pub address: String,
    /// Explanation of what is wrong with the server address.
    pub reason: &'static str,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn silence(tries: &[(&str, &str)]) -> Unavailable {
        let tries = tries.iter().map(|(server, problem)| FailedTry {
            server: (*server).to_owned(),
            problem: (*problem).to_owned(),
        });
        Unavailable {
            obstacle: Obstacle::NoMajority,
            tries: tries.collect(),
            waited: Duration::from_secs(3),
            outcome_unknown: false,
        }
    }

    #[test]
    fn servers_with_the_same_problem_are_listed_together() {
        let reported = silence(&[
            ("one:1", "refused"),
            ("two:2", "no leader"),
            ("six:6", "refused"),
        ]);
        assert_eq!(
            reported.to_string(),
            "no majority of the servers responded within 3.0 s; one:1, six:6: refused; two:2: no leader"
        );
    }

    #[test]
    fn the_problem_of_one_server_does_not_name_it() {
        let error = Error::from(silence(&[("one:1", "refused")]));
        assert_eq!(error.problem(), "refused");
    }
}
