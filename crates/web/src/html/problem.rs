//! Error messages of the web console, with advice on what the visitor can do next.

use http::StatusCode;
use quorid_directory::Rejection;
use quorid_passwords::PasswordHashingError;
use quorid_runtime::access::AccessDenied;
use quorid_service::{ServerUnavailable, ServiceError};

use super::page::Page;
use crate::url::Url;

/// Whether the error means that the web console session has ended, so that the visitor must log in again.
pub(crate) fn is_session_ended(error: &ServiceError) -> bool {
    matches!(
        error,
        ServiceError::Denied(AccessDenied::LoginNeeded | AccessDenied::WrongToken)
    )
}

/// Whether the error means that another client changed the object since the web console page was loaded.
pub(crate) fn is_conflict(error: &ServiceError) -> bool {
    matches!(error, ServiceError::Rejected { rejection, .. } if matches!(rejection, Rejection::VersionMismatch { .. }))
}

/// Creates the web console page for an error.
pub(crate) fn page(error: &ServiceError) -> Page {
    let status = status(error);
    let title = match status {
        StatusCode::FORBIDDEN => "Not allowed",
        StatusCode::NOT_FOUND => "Not found",
        StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS => {
            "Temporarily unavailable"
        }
        _ => "The request failed",
    };
    Page::new(title)
        .error(status, text(error))
        .link("Back to my account", Url::Console)
}

/// Formats an error message for a web console page, with advice on what the visitor can do next.
pub(crate) fn text(error: &ServiceError) -> String {
    if is_conflict(error) {
        return "Nothing was changed: somebody else has saved changes since you opened this page. Open it again to see \
                them."
            .to_owned();
    }
    let what = sentence(&error.to_string());
    let next = match error {
        ServiceError::Rejected {
            rejection: Rejection::NotPermitted { .. },
            ..
        } => "If you need this role, ask an operator.",
        ServiceError::Unavailable(ServerUnavailable::OutcomeUnknown) => {
            "Check whether the change was made before you repeat it."
        }
        ServiceError::Unavailable(_) => {
            "Reload the page in a moment. Changes that were saved are not lost."
        }
        ServiceError::Fault(_) => "Report this to an operator.",
        ServiceError::Rejected { .. }
        | ServiceError::Denied(_)
        | ServiceError::TooManyFailures { .. }
        | ServiceError::Password(_)
        | ServiceError::Membership(_)
        | ServiceError::ChangesGone { .. }
        | ServiceError::TooManyWatchers { .. }
        | ServiceError::InsufficientStorage { .. }
        | ServiceError::SecretMissing
        | ServiceError::NoChange { .. } => "",
    };
    format!("{what} {next}").trim_end().to_owned()
}

/// Formats an error message as a sentence. Error messages of the server begin in lower case and have no full stop,
/// because other interfaces show them after a colon.
pub(crate) fn sentence(message: &str) -> String {
    let mut chars = message.chars();
    let first = chars.next().map(|first| first.to_uppercase().to_string());
    format!("{}{}.", first.unwrap_or_default(), chars.as_str())
}

pub(crate) fn status(error: &ServiceError) -> StatusCode {
    match error {
        ServiceError::Rejected { rejection, .. } => rejected(rejection),
        ServiceError::Denied(_) => StatusCode::FORBIDDEN,
        ServiceError::TooManyFailures { .. } => StatusCode::TOO_MANY_REQUESTS,
        ServiceError::Password(PasswordHashingError::Weak(_)) => StatusCode::UNPROCESSABLE_ENTITY,
        ServiceError::Password(PasswordHashingError::Busy { .. })
        | ServiceError::Unavailable(_)
        | ServiceError::TooManyWatchers { .. }
        | ServiceError::InsufficientStorage { .. } => StatusCode::SERVICE_UNAVAILABLE,
        ServiceError::Membership(_) => StatusCode::CONFLICT,
        ServiceError::ChangesGone { .. }
        | ServiceError::SecretMissing
        | ServiceError::NoChange { .. } => StatusCode::NOT_FOUND,
        ServiceError::Password(PasswordHashingError::Fault(_)) | ServiceError::Fault(_) => {
            StatusCode::INTERNAL_SERVER_ERROR
        }
    }
}

fn rejected(rejection: &Rejection) -> StatusCode {
    match rejection {
        Rejection::NotPermitted { .. }
        | Rejection::OutOfScope { .. }
        | Rejection::AppNotOpen { .. }
        | Rejection::SecondFactorNeeded { .. }
        | Rejection::FreshLoginNeeded { .. }
        | Rejection::FactorRefused { .. }
        | Rejection::PasswordNeeded { .. }
        | Rejection::PasswordChanged { .. }
        | Rejection::TokenEnded { .. } => StatusCode::FORBIDDEN,
        Rejection::CodesLocked { .. } => StatusCode::TOO_MANY_REQUESTS,
        Rejection::NotFound { .. }
        | Rejection::NotDeleted { .. }
        | Rejection::NotReserved { .. }
        | Rejection::TokenNotFound { .. } => StatusCode::NOT_FOUND,
        Rejection::VersionMismatch { .. }
        | Rejection::ChangedSince { .. }
        | Rejection::MembersNotSettled { .. }
        | Rejection::StagingFailed { .. }
        | Rejection::ValueTaken { .. } => StatusCode::CONFLICT,
        Rejection::SchemaViolation { .. }
        | Rejection::ReferenceInvalid { .. }
        | Rejection::NoChange { .. }
        | Rejection::NotReversible { .. }
        | Rejection::AttributeExists { .. }
        | Rejection::WrongKind { .. }
        | Rejection::GroupCycle { .. }
        | Rejection::LimitExceeded { .. }
        | Rejection::FeatureLevel { .. }
        | Rejection::LevelTooLow { .. }
        | Rejection::RequestExpired { .. }
        | Rejection::TimedRequestExpired { .. }
        | Rejection::TimedRequestFromFuture { .. }
        | Rejection::RequestReused { .. }
        | Rejection::RequestFromFuture { .. } => StatusCode::UNPROCESSABLE_ENTITY,
    }
}
