//! The error type for disk errors and bugs.

use std::{error::Error, fmt, io, sync::Arc};

use super::damage;

type BoxedError = Box<dyn Error + Send + Sync>;

/// A disk error or a bug. The caller did nothing wrong, and a retry on the same server does not
/// help. A server whose log or state returns a fault stops.
///
/// `Display` includes the cause, because the consensus engine and `redb` do not print the source of
/// an error. For the same reason, `source` skips the cause and returns the cause's own source.
#[derive(Debug, Clone)]
pub struct Fault {
    what: Arc<str>,
    why: Arc<dyn Error + Send + Sync>,
}

impl Fault {
    /// Creates a fault. `what` is the operation that failed, and `why` its error.
    pub fn new(what: impl Into<Arc<str>>, why: impl Into<BoxedError>) -> Self {
        Self {
            what: what.into(),
            why: why.into().into(),
        }
    }

    /// The error that caused this fault.
    #[must_use]
    pub fn why(&self) -> &(dyn Error + Send + Sync + 'static) {
        &*self.why
    }

    /// Whether stored data is damaged, so that a retry would fail too. False if the data is only
    /// inaccessible at the moment.
    #[must_use]
    pub fn is_damage(&self) -> bool {
        damage::is_damage(self)
    }

    /// Whether this server's disk has failed, so that the server must stop. Another server may
    /// still execute the request.
    #[must_use]
    pub fn is_final(&self) -> bool {
        damage::is_final(self)
    }

    /// Replaces the error that caused this fault.
    pub(crate) fn because(self, why: impl Into<BoxedError>) -> Self {
        Self::new(self.what, why)
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.what, self.why)
    }
}

impl Error for Fault {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.why.source()
    }
}

impl From<Fault> for io::Error {
    fn from(fault: Fault) -> Self {
        io::Error::other(fault)
    }
}

/// Extension of `Result` that converts errors into faults.
pub trait IntoStorageFault<T> {
    /// Converts an error into a [`Fault`] that names the failed operation.
    fn or_fault(self, what: impl fmt::Display) -> Result<T, Fault>;
}

impl<T, E: Into<BoxedError>> IntoStorageFault<T> for Result<T, E> {
    fn or_fault(self, what: impl fmt::Display) -> Result<T, Fault> {
        self.map_err(|error| Fault::new(what.to_string(), error))
    }
}
