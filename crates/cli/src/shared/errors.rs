//! Converts errors into failures of a command, each with a message, hints and an exit code.

mod cause;
pub(crate) mod hints;
mod problem;

use std::{collections::BTreeMap, fmt, io};

pub(crate) use cause::Cause;
use quorid_admin::{ErrorKind, json::shape::standard_name};
use quorid_api::{Code, Error, InvalidServer, Reason, Rejected, TlsError, Unavailable};
use quorid_frontend::metrics::code_name;
use quorid_lab::{LabError, terminal::escape, testbed::TestbedError};
use quorid_net::certs::CertError;
use quorid_server::config::ServerConfigError;
use serde_json::{Value, json};

/// Exit codes of the `quorid` process. docs/reference/command-line.md lists them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum CliExitCode {
    /// Exit code if the rules of the directory forbid the request.
    Rejected = 1,
    /// Exit code for wrong usage, an invalid configuration or an invalid input file.
    Usage = 2,
    /// Exit code if the account, group or server in the command does not exist.
    NotFound = 3,
    /// Exit code if a login, an admin's certificate or the right password is missing.
    NotAllowed = 4,
    /// Exit code if the cluster is not available at the moment: the same command may succeed later.
    Unavailable = 5,
    /// Exit code if the program, a server or the operating system failed.
    Fault = 6,
    /// Exit code if only a part of the work was done, as in an import with rejected lines.
    PartlyDone = 7,
    /// Exit code of a server that asks its service manager for a restart.
    Restart = 8,
    /// Exit code that a shell reports for SIGINT.
    Interrupted = 130,
    /// Exit code that a shell reports for SIGPIPE: the process that reads the output has ended.
    ClosedPipe = 141,
}

impl CliExitCode {
    /// gRPC status code of a failure with this exit code, if no server has sent one.
    fn status_code(self) -> Code {
        match self {
            Self::Rejected => Code::FailedPrecondition,
            Self::Usage => Code::InvalidArgument,
            Self::NotFound => Code::NotFound,
            Self::NotAllowed => Code::Unauthenticated,
            Self::Unavailable => Code::Unavailable,
            Self::Fault | Self::Restart => Code::Internal,
            Self::PartlyDone => Code::Aborted,
            Self::Interrupted | Self::ClosedPipe => Code::Cancelled,
        }
    }
}

/// Result of a command, or of one of its steps.
pub(crate) type CommandResult<T = ()> = Result<T, CommandFailure>;

/// A failed command, as reported to users and scripts.
#[derive(Debug)]
pub(crate) struct CommandFailure {
    /// Exit code with which the process ends because of this failure.
    pub(crate) exit: CliExitCode,
    /// gRPC status code of the failure. The JSON output has its name, such as `ALREADY_EXISTS`.
    code: Code,
    /// Machine-readable reason, such as `NO_LEADER`.
    pub(crate) cause: Cause,
    /// Human-readable message: what happened, and to which object.
    pub(crate) message: String,
    /// Suggestions for the user after a failed command, such as the next command to run.
    pub(crate) hints: Vec<String>,
    /// Machine-readable details, such as the username that is taken.
    metadata: BTreeMap<String, String>,
    /// Whether a change may have been made although the command failed.
    outcome_unknown: bool,
    /// Whether no error message is shown, because the user caused the failure: by Ctrl-C, or by
    /// closing the pipe.
    pub(crate) quiet: bool,
}

impl CommandFailure {
    fn new(exit: CliExitCode, cause: impl Into<Cause>, message: impl Into<String>) -> Self {
        Self {
            exit,
            code: exit.status_code(),
            cause: cause.into(),
            message: message.into(),
            hints: Vec::new(),
            metadata: BTreeMap::new(),
            outcome_unknown: false,
            quiet: matches!(exit, CliExitCode::Interrupted | CliExitCode::ClosedPipe),
        }
    }

    /// A failure of a command with invalid options, arguments or settings.
    pub(crate) fn usage(message: impl Into<String>) -> Self {
        Self::new(CliExitCode::Usage, Cause::Usage, message)
    }

    /// A failure to read or write a file or the terminal.
    pub(crate) fn io(message: impl Into<String>) -> Self {
        Self::new(CliExitCode::Fault, Cause::Io, message)
    }

    /// A failure to read an input file, which the user has to correct.
    pub(crate) fn input(message: impl Into<String>) -> Self {
        Self::new(CliExitCode::Usage, Cause::Input, message)
    }

    /// A failure to write a file. If the path is wrong or the user has no permission to write
    /// there, it counts as wrong usage.
    pub(crate) fn write_failed(message: impl Into<String>, error: &io::Error) -> Self {
        use io::ErrorKind::{NotADirectory, NotFound, PermissionDenied, ReadOnlyFilesystem};
        let kind = error.kind();
        if [NotFound, NotADirectory].contains(&kind) {
            Self::usage(message).hint("a directory that exists")
        } else if [PermissionDenied, ReadOnlyFilesystem].contains(&kind) {
            Self::usage(message)
                .hint("another directory, or run the command as a user with write permission")
        } else {
            Self::io(message)
        }
    }

    /// A failure of a command that did only a part of its work, such as an import with rejected
    /// lines.
    pub(crate) fn partly_done(cause: Cause, message: impl Into<String>) -> Self {
        Self::new(CliExitCode::PartlyDone, cause, message)
    }

    /// A check with a negative result, for example because two servers have different digests.
    pub(crate) fn check_failed(cause: Cause, message: impl Into<String>) -> Self {
        Self::new(CliExitCode::Rejected, cause, message)
    }

    /// A failure because the requested item, such as an account or a client secret, does not exist.
    pub(crate) fn not_found(cause: impl Into<Cause>, message: impl Into<String>) -> Self {
        Self::new(CliExitCode::NotFound, cause, message)
    }

    /// A failure because credentials are missing or were denied.
    pub(crate) fn denied(reason: Reason, message: impl Into<String>) -> Self {
        Self::new(CliExitCode::NotAllowed, reason, message)
    }

    /// A temporary failure: the cluster cannot execute the request at the moment.
    pub(crate) fn unavailable(cause: impl Into<Cause>, message: impl Into<String>) -> Self {
        Self::new(CliExitCode::Unavailable, cause, message)
    }

    /// A failure caused by a bug in this program or in a server.
    pub(crate) fn fault(message: impl Into<String>) -> Self {
        Self::new(CliExitCode::Fault, Reason::Fault, message)
    }

    /// A failure of a server that its service manager should start again.
    pub(crate) fn restart(message: impl Into<String>) -> Self {
        Self::new(CliExitCode::Restart, Reason::Fault, message)
    }

    /// A failure of a command that the user has interrupted.
    pub(crate) fn interrupted() -> Self {
        let cause = Cause::Interrupted;
        Self::new(CliExitCode::Interrupted, cause, "interrupted")
    }

    /// A failure to write because the process that reads standard output has ended. No message is
    /// shown for it.
    pub(crate) fn closed_pipe() -> Self {
        let cause = Cause::ClosedPipe;
        Self::new(CliExitCode::ClosedPipe, cause, "output closed")
    }

    /// Adds a suggestion for the user to the failure.
    pub(crate) fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hints.push(hint.into());
        self
    }

    /// Adds any number of hints, for example an optional one.
    pub(crate) fn hints(self, hints: impl IntoIterator<Item = impl Into<String>>) -> Self {
        hints.into_iter().fold(self, Self::hint)
    }

    /// Records that the change may have been made.
    pub(crate) fn with_unknown_outcome(mut self) -> Self {
        self.outcome_unknown = true;
        self.hint(hints::LOOK)
    }

    /// Whether the failure affects only the object of one request, so that an import can continue.
    pub(crate) fn concerns_one_object(&self) -> bool {
        matches!(self.exit, CliExitCode::Rejected | CliExitCode::NotFound)
    }

    /// Puts `context` in front of the error message: the work that was completed before the
    /// failure, or the place in a file that caused it.
    pub(crate) fn after(mut self, context: &str) -> Self {
        self.message = format!("{context}: {}", self.message);
        // After Ctrl-C, show the error message, so that the user learns which work was completed.
        // After a closed output pipe, stay quiet.
        self.quiet &= self.cause == Cause::ClosedPipe;
        self
    }

    /// The failure as JSON, which `--output json` prints on standard error.
    pub(crate) fn to_json(&self) -> Value {
        let metadata = self.metadata.iter();
        let metadata: BTreeMap<_, _> = metadata
            .map(|(key, value)| (standard_name(key), value))
            .collect();
        json!({
            "code": code_name(self.code),
            "reason": self.cause.as_str(),
            "message": self.message,
            "hints": self.hints,
            "metadata": metadata,
            "outcome_unknown": self.outcome_unknown,
            "exit_code": self.exit as u8,
        })
    }

    /// Formats the error message, followed by the hints, indented. Control characters are escaped.
    pub(crate) fn to_text(&self) -> String {
        let mut lines: Vec<_> = self.message.lines().map(escape).collect();
        let hints = self.hints.iter();
        lines.extend(hints.map(|hint| format!("try: {}", escape(hint)).into()));
        lines.join("\n  ")
    }
}

/// Converts the error of a result into a failure of the command.
pub(crate) trait IntoCommandFailure<T>: Sized {
    /// Converts an error to a command failure with the constructor `kind`, such as
    /// `CommandFailure::usage`. The message consists of `what`, the operation that failed, and the
    /// error.
    fn or_failure(
        self,
        kind: impl FnOnce(String) -> CommandFailure,
        what: impl fmt::Display,
    ) -> CommandResult<T>;

    /// Converts an error to the failure of reading the input `name`.
    fn or_cannot_read(self, name: impl fmt::Display) -> CommandResult<T> {
        self.or_failure(CommandFailure::input, format_args!("cannot read {name}"))
    }
}

impl<T, E: fmt::Display> IntoCommandFailure<T> for Result<T, E> {
    fn or_failure(
        self,
        kind: impl FnOnce(String) -> CommandFailure,
        what: impl fmt::Display,
    ) -> CommandResult<T> {
        self.map_err(|error| kind(format!("{what}: {error}")))
    }
}

impl From<ServerConfigError> for CommandFailure {
    fn from(error: ServerConfigError) -> Self {
        Self::usage(error.to_string())
    }
}

impl From<Error> for CommandFailure {
    fn from(error: Error) -> Self {
        match error {
            Error::Rejected(rejected) => rejected.into(),
            Error::Unavailable(unavailable) => unavailable.into(),
            Error::Tls(error) => error.into(),
            Error::InvalidServer(error) => error.into(),
        }
    }
}

impl From<quorid_admin::Error> for CommandFailure {
    fn from(error: quorid_admin::Error) -> Self {
        let message = error.message;
        let failure = match error.kind {
            ErrorKind::Invalid => Self::usage(message),
            ErrorKind::Input => Self::input(message),
            ErrorKind::NotFound(reason) => Self::not_found(reason, message),
            ErrorKind::NoProvider => Self::not_found(Cause::NoProvider, message),
            ErrorKind::Refused(reason) => Self::check_failed(reason.into(), message),
            ErrorKind::InvalidLine => Self::check_failed(Cause::InvalidLine, message),
            ErrorKind::KindDiffers => Self::check_failed(Cause::KindDiffers, message),
            ErrorKind::Truncated => Self::partly_done(Cause::TruncatedFile, message),
            ErrorKind::Unreadable => Self::partly_done(Cause::Io, message),
            ErrorKind::Unreachable => Self::unavailable(Cause::Unreachable, message),
            ErrorKind::PartlyDone => Self::partly_done(Cause::LinesRejected, message),
            ErrorKind::Fault => Self::fault(message),
            ErrorKind::Request(error) => Self {
                message,
                ..Self::from(*error)
            },
        };
        failure.hints(error.hints)
    }
}

impl From<Rejected> for CommandFailure {
    fn from(rejected: Rejected) -> Self {
        Self {
            exit: exit_code_for(rejected.code, &rejected.reason),
            code: rejected.code,
            hints: hints::of_refusal(&rejected).into_iter().collect(),
            cause: Cause::of_refusal(&rejected),
            message: rejected.message,
            metadata: rejected.metadata,
            outcome_unknown: false,
            quiet: false,
        }
    }
}

impl From<Unavailable> for CommandFailure {
    fn from(unavailable: Unavailable) -> Self {
        let cause = Cause::of_unavailable(&unavailable);
        let mut failure = Self::unavailable(cause, unavailable.to_string());
        if unavailable.outcome_unknown {
            failure = failure.with_unknown_outcome();
        }
        failure = failure.hints(hints::of_unavailable(unavailable.obstacle).iter().copied());
        let tries = unavailable.tries.iter();
        let servers: Vec<_> = tries.map(|attempt| attempt.server.as_str()).collect();
        let tried = servers.join(",");
        failure.metadata.insert("tried".to_owned(), tried);
        failure
    }
}

impl From<TlsError> for CommandFailure {
    fn from(error: TlsError) -> Self {
        let exit = match &error {
            TlsError::File(_) | TlsError::Incomplete { .. } => CliExitCode::Usage,
            TlsError::Handshake { .. } => CliExitCode::NotAllowed,
        };
        Self::new(exit, Cause::Tls, error.to_string()).hint(hints::of_tls(&error))
    }
}

impl From<InvalidServer> for CommandFailure {
    fn from(error: InvalidServer) -> Self {
        let hint = hints::of_address(&error.address);
        Self::new(CliExitCode::Usage, Reason::InvalidServer, error.to_string()).hint(hint)
    }
}

impl From<CertError> for CommandFailure {
    fn from(error: CertError) -> Self {
        let exit = match &error {
            CertError::Write { .. } | CertError::Sign(_) => CliExitCode::Fault,
            CertError::Exists { .. }
            | CertError::ServerName(_)
            | CertError::CommonName(_)
            | CertError::Host(_)
            | CertError::PeerName(_)
            | CertError::NoHost(_)
            | CertError::CaExpired(_)
            | CertError::NotIssued(_)
            | CertError::CaMismatch { .. }
            | CertError::File(_)
            | CertError::Authority { .. } => CliExitCode::Usage,
        };
        Self::new(exit, Cause::Certificate, error.to_string())
    }
}

impl From<TestbedError> for CommandFailure {
    fn from(error: TestbedError) -> Self {
        let message = error.to_string();
        match error {
            TestbedError::Certificate(error) => error.into(),
            TestbedError::Client(error) => error.into(),
            TestbedError::Directory { .. } => Self::usage(message).hint(hints::NEW_DIRECTORY),
            TestbedError::NoNetwork => Self::usage(message).hint("a stage with hosts"),
            TestbedError::Stage { .. } | TestbedError::ProgramOfStage => Self::usage(message),
            TestbedError::TimedOut { .. }
            | TestbedError::Driver { .. }
            | TestbedError::NotRunning(_)
            | TestbedError::Running(_) => Self::unavailable(Cause::Servers, message),
            TestbedError::Ended { .. } | TestbedError::Io { .. } => Self::fault(message),
        }
    }
}

impl From<LabError> for CommandFailure {
    fn from(error: LabError) -> Self {
        let is_closed_pipe = error.is_closed_pipe();
        let message = error.to_string();
        match error {
            LabError::Testbed(error) => error.into(),
            LabError::Client(error) => error.into(),
            LabError::Interrupted => Self::interrupted(),
            LabError::Output(_) if is_closed_pipe => Self::closed_pipe(),
            LabError::Output(_) | LabError::Io { .. } => Self::io(message),
            LabError::Fault(_) => Self::fault(message),
            LabError::DirectoryInUse(_) => Self::usage(message).hint("another --dir, or none"),
            LabError::NoSample => Self::usage(message),
            LabError::Seed { .. } => Self::input(message),
            LabError::NoAccounts => {
                Self::check_failed(Cause::NothingToLookUp, message).hint(hints::ACCOUNTS)
            }
            LabError::WritesStandStill(_) => Self::unavailable(Cause::WritesStandStill, message),
            LabError::NoLeaderReported(_) => Self::unavailable(Cause::NotTold, message),
            LabError::LogNotPurged { .. } => Self::unavailable(Cause::LogNotCut, message),
            LabError::ChecksFailed { .. } => Self::check_failed(Cause::CheckFailed, message),
            LabError::TourFailed { error, directory } => Self::from(*error).hint(format!(
                "check the server logs, which were kept: {}/s1.log and so on",
                directory.display()
            )),
        }
    }
}

/// Whether a server has rejected a request because of this setting, such as `backups.keep`.
pub(crate) fn rejects_setting(error: &Error, setting: &str) -> bool {
    let Error::Rejected(rejected) = error else {
        return false;
    };
    let rejected_setting = rejected.metadata.get("setting");
    rejected_setting.is_some_and(|name| name == setting)
}

/// Exit code for a request that a server rejected with this gRPC status code and reason.
fn exit_code_for(code: Code, reason: &Reason) -> CliExitCode {
    match code {
        Code::NotFound => CliExitCode::NotFound,
        Code::Unauthenticated | Code::PermissionDenied => CliExitCode::NotAllowed,
        Code::Unavailable | Code::ResourceExhausted | Code::DeadlineExceeded => {
            CliExitCode::Unavailable
        }
        // Another change of the cluster's membership is in progress, so the same command may
        // succeed later.
        Code::Aborted if *reason == Reason::ChangeInProgress => CliExitCode::Unavailable,
        Code::InvalidArgument
        | Code::AlreadyExists
        | Code::FailedPrecondition
        | Code::Aborted
        | Code::OutOfRange => CliExitCode::Rejected,
        Code::Ok
        | Code::Cancelled
        | Code::Unknown
        | Code::Unimplemented
        | Code::Internal
        | Code::DataLoss => CliExitCode::Fault,
    }
}

#[cfg(test)]
mod tests;
