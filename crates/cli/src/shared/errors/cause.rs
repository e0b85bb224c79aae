//! Machine-readable failure reasons: those that servers send, and those specific to the CLI.

use std::fmt;

use quorid_api::{Code, Error, Obstacle, Reason, Rejected, Unavailable};
use quorid_frontend::metrics::code_name;

/// Defines [`Cause`] from the reasons that only the CLI uses, each with its name in JSON output.
macro_rules! causes {
    ($($(#[$doc:meta])+ $cause:ident = $text:literal,)+) => {
        /// Machine-readable failure reason: `reason` in JSON. docs/reference/command-line.md lists
        /// the reasons that no server sends.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub(crate) enum Cause {
            /// A failure reason that servers send. The CLI uses it too, if it detects the same
            /// problem itself.
            Reason(Reason),
            /// gRPC status code of a response without a failure reason. Such a response does not
            /// come from a Quorid server.
            Code(Code),
            $($(#[$doc])+ $cause,)+
        }

        impl Cause {
            /// All failure reasons that only the command line uses.
            #[cfg(test)]
            const OWN: &[Self] = &[$(Self::$cause,)+];

            pub(crate) fn as_str(&self) -> &str {
                match self {
                    Self::Reason(reason) => reason.as_str(),
                    Self::Code(code) => code_name(*code),
                    $(Self::$cause => $text,)+
                }
            }
        }
    };
}

causes! {
    /// The command's options, arguments or settings are invalid.
    Usage = "USAGE",
    /// An input file cannot be read.
    Input = "INPUT",
    /// The TLS handshake failed: the client trusts no server's certificate, or no server trusts the
    /// client's certificate.
    Tls = "TLS",
    /// A TLS certificate cannot be created or shown.
    Certificate = "CERTIFICATE",
    /// An invitation was used already, has expired, or the command that created it no longer runs.
    Invitation = "INVITATION",
    /// Reading or writing a file or the terminal failed.
    Io = "IO",
    /// Servers were reached but did not answer in time.
    Unavailable = "UNAVAILABLE",
    /// No server can be reached.
    Unreachable = "UNREACHABLE",
    /// The cluster has no leader at the moment.
    NoLeader = "NO_LEADER",
    /// A line of an import file does not describe an account.
    InvalidLine = "INVALID_LINE",
    /// An account of an import file is imported without an invalid value.
    ValueLeftOut = "VALUE_LEFT_OUT",
    /// A line of an import file describes a user, but the account with this username is a service
    /// account, or the reverse.
    KindDiffers = "KIND_DIFFERS",
    /// The servers rejected some lines of an import file.
    LinesRejected = "LINES_REJECTED",
    /// Some users were not sent an invitation, or their invitations were not cancelled.
    NotInvited = "NOT_INVITED",
    /// An import file ends in the middle of a line.
    TruncatedFile = "TRUNCATED_FILE",
    /// Two servers have different copies of the directory at the same revision.
    DigestsDiffer = "DIGESTS_DIFFER",
    /// The servers never reported the same revision, so their copies of the directory were not
    /// compared.
    RevisionsDiffer = "REVISIONS_DIFFER",
    /// The copy of the directory on one server could not be compared with those on the others.
    NotCompared = "NOT_COMPARED",
    /// The server on this machine is not ready to serve clients.
    NotReady = "NOT_READY",
    /// The directory has no account that the benchmark can look up.
    NothingToLookUp = "NOTHING_TO_LOOK_UP",
    /// A server of `quorid demo` did not start or did not stop.
    Servers = "SERVERS",
    /// A check failed: in the tour of `quorid demo`, or of a data directory.
    CheckFailed = "CHECK_FAILED",
    /// `quorid apply --check` has found a difference.
    Differs = "DIFFERS",
    /// `quorid salvage` could not bring back all changes.
    NotSalvaged = "NOT_SALVAGED",
    /// The app has no provisioning target.
    NoReceiver = "NO_RECEIVER",
    /// An app has not confirmed a change or a test message.
    NotDelivered = "NOT_DELIVERED",
    /// The directory has no provider with this name.
    NoProvider = "NO_PROVIDER",
    /// A provider does not answer, or its settings are wrong.
    ProviderFailed = "PROVIDER_FAILED",
    /// There is no source with this name.
    NoSource = "NO_SOURCE",
    /// The sync of a source failed, or its result is unknown.
    SyncFailed = "SYNC_FAILED",
    /// The writing clients in the tour of `quorid demo` got no acknowledgement in time.
    WritesStandStill = "WRITES_STAND_STILL",
    /// A client in the tour of `quorid demo` was not informed of a new leader in time.
    NotTold = "NOT_TOLD",
    /// The leader in the tour of `quorid demo` did not purge its Raft log in time.
    LogNotCut = "LOG_NOT_CUT",
    /// The user interrupted the command with Ctrl-C.
    Interrupted = "INTERRUPTED",
    /// The process that reads the command's standard output has ended.
    ClosedPipe = "CLOSED_PIPE",
}

impl Cause {
    /// Failure reason for an error of the client library.
    pub(crate) fn from_error(error: &Error) -> Self {
        match error {
            Error::Rejected(rejected) => Self::of_refusal(rejected),
            Error::Unavailable(unavailable) => Self::of_unavailable(unavailable),
            Error::Tls(_) => Self::Tls,
            Error::InvalidServer(_) => Self::Reason(Reason::InvalidServer),
        }
    }

    pub(crate) fn of_refusal(rejected: &Rejected) -> Self {
        if rejected.reason == Reason::Unstated {
            Self::Code(rejected.code)
        } else {
            Self::Reason(rejected.reason.clone())
        }
    }

    pub(crate) fn of_unavailable(unavailable: &Unavailable) -> Self {
        if unavailable.outcome_unknown {
            return Self::Reason(Reason::OutcomeUnknown);
        }
        match unavailable.obstacle {
            Obstacle::Unreachable => Self::Unreachable,
            Obstacle::Silent | Obstacle::LeaderSilent => Self::Unavailable,
            Obstacle::NoLeader => Self::NoLeader,
            Obstacle::NoMajority => Self::Reason(Reason::NoQuorum),
            Obstacle::Busy => Self::Reason(Reason::Busy),
            Obstacle::Behind => Self::Reason(Reason::Behind),
        }
    }
}

impl From<Reason> for Cause {
    fn from(reason: Reason) -> Self {
        Self::Reason(reason)
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE: &str = include_str!("../../../../../docs/reference/command-line.md");

    #[test]
    fn the_reference_lists_every_reason_of_the_command_line_and_no_other() {
        let (_, table) = PAGE.split_once("| reason |").expect("the table of reasons");
        let listed: Vec<_> = table
            .lines()
            .skip(2)
            .map_while(|row| row.strip_prefix("| `")?.split_once('`'))
            .map(|(reason, _)| reason)
            .collect();
        let own: Vec<_> = Cause::OWN.iter().map(Cause::as_str).collect();
        assert_eq!(listed, own);
    }
}
