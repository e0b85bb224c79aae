//! The difference between `create` and `modify`, which otherwise take the same steps.

use super::errors::CommandFailure;

/// Whether a command expects its object to exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Expectation {
    New,
    Existing,
}

/// The failure of `quorid NOUN create` for an object that exists.
pub(crate) fn exists(noun: &str, name: &str) -> CommandFailure {
    CommandFailure::usage(format!("the {noun} `{name}` already exists"))
        .hint(format!("quorid {noun} modify {name}"))
}
