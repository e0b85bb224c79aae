//! The difference between `create` and `modify`, which otherwise take the same steps.

use quorid_api::{Code, Reason};

use super::errors::CommandFailure;

/// Whether a command expects its object to exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Expectation {
    New,
    Existing,
}

/// The failure of `quorid NOUN create` for an object that exists.
pub(crate) fn exists(noun: &str, name: &str) -> CommandFailure {
    let why = format!("the {noun} `{name}` already exists");
    let error = quorid_admin::Error::rejected(Code::AlreadyExists, Reason::ValueTaken, why);
    CommandFailure::from(error).hint(format!("quorid {noun} modify {name}"))
}
