//! The failure of a `create` command whose object exists.

use quorid_api::{Code, Reason};

use super::errors::CommandFailure;

/// The failure of `quorid NOUN create` for an object that exists.
pub(crate) fn exists(noun: &str, name: &str) -> CommandFailure {
    let why = format!("the {noun} `{name}` already exists");
    let error = quorid_admin::Error::rejected(Code::AlreadyExists, Reason::ValueTaken, why);
    CommandFailure::from(error).hint(format!("quorid {noun} modify {name}"))
}
