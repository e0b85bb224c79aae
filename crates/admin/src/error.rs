//! The error of a spec or a plan. Each interface maps it to its own.

use std::collections::BTreeMap;

use quorid_api::{Code, Reason, Rejected};

/// Result of checking a spec or executing a plan.
pub type Result<T = (), E = Error> = std::result::Result<T, E>;

/// Reason why a spec is rejected, or a plan has stopped.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{message}")]
pub struct Error {
    /// Class of the error.
    pub kind: ErrorKind,
    /// The cause, with the object concerned.
    pub message: String,
    /// Next steps, in terms of the command line. The console leaves them out.
    pub hints: Vec<String>,
    /// The key of the spec that is at fault, if it is known.
    pub field: Option<&'static str>,
}

/// Class of an [`Error`].
#[derive(Clone, Debug)]
pub enum ErrorKind {
    /// The requested properties are invalid, or contradict each other.
    Invalid,
    /// A file cannot be read or used.
    Input,
    /// The spec names an object that does not exist.
    NotFound(Reason),
    /// The spec names a provider that does not exist.
    NoProvider,
    /// The servers would reject the change.
    Refused(Reason),
    /// A line of an import describes no account or group.
    InvalidLine,
    /// A line of an import describes a user and the account is a service, or the reverse.
    KindDiffers,
    /// The file of an import ends within a line.
    Truncated,
    /// The file of an import cannot be read to its end.
    Unreadable,
    /// Another host did not deliver a document.
    Unreachable,
    /// Some entries of a file failed, and the others are done.
    PartlyDone,
    /// A bug.
    Fault,
    /// A request failed.
    Request(Box<quorid_api::Error>),
}

impl Error {
    /// Creates an error without hints.
    pub fn new(kind: ErrorKind, message: impl Into<String>) -> Self {
        Self {
            kind,
            message: message.into(),
            hints: Vec::new(),
            field: None,
        }
    }

    /// Creates an error of the kind [`Invalid`](ErrorKind::Invalid).
    pub fn invalid(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Invalid, message)
    }

    /// Creates an error of the kind [`Input`](ErrorKind::Input).
    pub fn input(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Input, message)
    }

    /// Creates an error of the kind [`Refused`](ErrorKind::Refused).
    pub(crate) fn refused(reason: Reason, message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Refused(reason), message)
    }

    /// Creates the error that a server would return with this code.
    pub fn rejected(code: Code, reason: Reason, message: impl Into<String>) -> Self {
        let rejected = Rejected {
            code,
            reason,
            message: message.into(),
            metadata: BTreeMap::new(),
        };
        quorid_api::Error::Rejected(rejected).into()
    }

    /// Adds a next step.
    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hints.push(hint.into());
        self
    }

    pub(crate) fn hints(self, hints: impl IntoIterator<Item = impl Into<String>>) -> Self {
        hints.into_iter().fold(self, Self::hint)
    }

    /// Names the key of the spec that is at fault.
    pub(crate) fn with_field(mut self, field: impl Into<Option<&'static str>>) -> Self {
        self.field = field.into();
        self
    }

    /// Prefixes the message with context, such as the location or the work that was already done.
    #[must_use]
    pub fn context(mut self, context: &str) -> Self {
        self.message = format!("{context}: {}", self.message);
        self
    }

    /// Whether an import rejects only the current line, and continues. For a permission error,
    /// it does so only if `skips_denied` is set.
    pub(crate) fn rejects_one_line(&self, skips_denied: bool) -> bool {
        self.concerns_one_object() || (skips_denied && self.is_denied())
    }

    /// Whether a sync must stop. It continues if only one object is rejected or denied.
    pub(crate) fn stops_sync(&self) -> bool {
        !self.concerns_one_object() && !self.is_denied()
    }

    /// The server's response, if a server has rejected the request.
    #[must_use]
    pub fn rejection(&self) -> Option<&Rejected> {
        if let ErrorKind::Request(error) = &self.kind
            && let quorid_api::Error::Rejected(rejected) = &**error
        {
            return Some(rejected);
        }
        None
    }

    /// Whether a server has rejected a request for this reason.
    pub(crate) fn is_rejection(&self, reason: &Reason) -> bool {
        self.rejection().is_some_and(|why| why.reason == *reason)
    }

    /// Whether the client does not have the permissions for a request.
    #[must_use]
    pub fn is_denied(&self) -> bool {
        self.rejection()
            .is_some_and(|why| why.code == Code::PermissionDenied)
    }

    /// Whether the error concerns only the object of one request, so that an import can continue.
    #[must_use]
    pub fn concerns_one_object(&self) -> bool {
        match &self.kind {
            ErrorKind::NotFound(_)
            | ErrorKind::NoProvider
            | ErrorKind::Refused(_)
            | ErrorKind::InvalidLine
            | ErrorKind::KindDiffers => true,
            ErrorKind::Request(_) => self
                .rejection()
                .is_some_and(|why| PER_OBJECT_CODES.contains(&why.code)),
            ErrorKind::Invalid
            | ErrorKind::Input
            | ErrorKind::Truncated
            | ErrorKind::Unreadable
            | ErrorKind::Unreachable
            | ErrorKind::PartlyDone
            | ErrorKind::Fault => false,
        }
    }
}

/// Codes by which a server rejects the object of a request. Other requests may still succeed.
const PER_OBJECT_CODES: [Code; 6] = [
    Code::NotFound,
    Code::InvalidArgument,
    Code::AlreadyExists,
    Code::FailedPrecondition,
    Code::Aborted,
    Code::OutOfRange,
];

impl From<quorid_api::Error> for Error {
    fn from(error: quorid_api::Error) -> Self {
        let message = error.to_string();
        Self::new(ErrorKind::Request(Box::new(error)), message)
    }
}
