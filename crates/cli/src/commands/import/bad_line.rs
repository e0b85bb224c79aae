//! Rejected lines of an import file, with the reason from the file's parser or from a server.

use quorid_formats::lines;

use crate::shared::errors::{Cause, CommandFailure};

/// A rejected line of an import file, with the reason.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct RejectedLineWithReason {
    /// Login name in the rejected line, as far as it could be read. For a group, `group:` with the group's name.
    pub(super) login_name: String,
    pub(super) cause: Cause,
    pub(super) message: String,
}

impl RejectedLineWithReason {
    pub(super) fn invalid(login_name: &str, message: impl Into<String>) -> Self {
        lines::InvalidImportLine::invalid(login_name, message).into()
    }

    /// Turns the failure of a line's request into its rejection. Returns the failure if it ends the whole import.
    pub(super) fn of_failure(
        login_name: String,
        failure: CommandFailure,
    ) -> Result<Self, CommandFailure> {
        if failure.concerns_one_object() {
            Ok(Self {
                login_name,
                cause: failure.cause,
                message: failure.message,
            })
        } else {
            Err(failure)
        }
    }
}

impl From<lines::InvalidImportLine> for RejectedLineWithReason {
    fn from(bad: lines::InvalidImportLine) -> Self {
        Self {
            login_name: bad.login_name,
            cause: Cause::InvalidLine,
            message: bad.message,
        }
    }
}
