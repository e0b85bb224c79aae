//! Error messages of the web console, with advice on what the visitor can do next.

use std::{fmt::Display, time::Duration};

use http::StatusCode;
use quorid_admin::ErrorKind;
use quorid_api::{Code, Reason, Rejected};
use quorid_directory::{
    Rejection, RejectionClass as Class, WeakPasswordReason, delegation, providers::Refusal,
};
use quorid_languages::Language;
use quorid_passwords::PasswordHashingError;
use quorid_runtime::access::AccessDenied;
use quorid_service::{ServerUnavailable, ServiceError};

use super::page::{Page, PageSection};
use crate::url::Url;

/// Why a form's input is rejected, in words for the visitor. The text may be translated.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct InvalidInput(pub(crate) String);

/// Whether the error means that the web console session has ended, so that the visitor must log in
/// again.
pub(crate) fn is_session_ended(error: &ServiceError) -> bool {
    matches!(
        error,
        ServiceError::Denied(AccessDenied::LoginNeeded | AccessDenied::WrongToken)
    )
}

/// Whether the error means that another client changed the object since the web console page was
/// loaded.
pub(crate) fn is_conflict(error: &ServiceError) -> bool {
    matches!(error, ServiceError::Rejected { rejection, .. } if matches!(rejection, Rejection::VersionMismatch { .. }))
}

/// Whether the request has failed because this server cannot reach a majority of the servers.
pub(crate) fn is_majority_lost(error: &ServiceError) -> bool {
    matches!(
        error,
        ServiceError::Unavailable(ServerUnavailable::NoQuorum)
    )
}

/// Creates the web console page for an error.
pub(crate) fn page_in(language: Language, error: &ServiceError) -> Page {
    let title = match status(error) {
        StatusCode::FORBIDDEN => "problem-title-forbidden",
        StatusCode::NOT_FOUND => "problem-title-not-found",
        StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS => {
            "problem-title-unavailable"
        }
        _ => "problem-title-failed",
    };
    Page::translated(language, title)
        .service_error(error)
        .link(language.text("problem-back"), Url::Console)
}

/// Formats an error message in a language. The server's own messages are English, so other
/// languages get a message for the kind of error.
#[allow(
    clippy::wildcard_enum_match_arm,
    reason = "the other errors get the message for their status"
)]
pub(crate) fn text_in(language: Language, error: &ServiceError) -> String {
    let id = match error {
        _ if language == Language::ENGLISH => return text(error),
        ServiceError::TooManyFailures { wait } => return throttled(language, *wait),
        ServiceError::Password(PasswordHashingError::Weak(why)) => {
            return weak_password(language, *why);
        }
        ServiceError::Denied(AccessDenied::WrongPassword) => "problem-wrong-password",
        ServiceError::Denied(AccessDenied::PasswordExpired) => "problem-password-expired",
        ServiceError::Unavailable(ServerUnavailable::OutcomeUnknown) => "problem-timed-out",
        ServiceError::Unavailable(ServerUnavailable::NoQuorum) => "problem-no-majority",
        ServiceError::SourceUnavailable => "problem-source-unavailable",
        ServiceError::Rejected { rejection, .. } if let Some(id) = rejection_id(rejection) => id,
        _ => match status(error) {
            StatusCode::FORBIDDEN => "problem-forbidden",
            StatusCode::NOT_FOUND => "problem-gone",
            StatusCode::SERVICE_UNAVAILABLE => "problem-unavailable",
            _ => return untranslated(language, error),
        },
    };
    language.text(id).to_owned()
}

#[allow(
    clippy::wildcard_enum_match_arm,
    reason = "the other rejections get the message for their status"
)]
/// Returns the id of the translated message for a rejection, if it has one of its own.
fn rejection_id(rejection: &Rejection) -> Option<&'static str> {
    Some(match rejection {
        Rejection::VersionMismatch { .. } => "problem-conflict",
        Rejection::ValueTaken { .. } => "problem-taken",
        Rejection::FactorRefused { .. } => "problem-factor-used",
        Rejection::Delegation(refusal) => delegation_id(*refusal),
        Rejection::Provider(Refusal::Bound) => "providers-bound",
        Rejection::Provider(Refusal::UnconfirmedName) => "providers-unconfirmed-name",
        Rejection::SecondFactorNeeded { .. }
        | Rejection::FreshLoginNeeded { .. }
        | Rejection::PasswordChanged { .. }
        | Rejection::TokenEnded { .. } => "problem-log-in-again",
        _ => return None,
    })
}

fn delegation_id(refusal: delegation::Refusal) -> &'static str {
    match refusal {
        delegation::Refusal::OwnMembership => "owners-own-membership",
        delegation::Refusal::Privileged => "owners-privileged",
        delegation::Refusal::OtherGroup | delegation::Refusal::BeyondReview => "problem-forbidden",
        delegation::Refusal::NotRequestable => "owners-not-requestable",
        delegation::Refusal::ReasonNeeded => "access-reason-needed",
        delegation::Refusal::AlreadyMember => "owners-already-member",
        delegation::Refusal::AlreadyAsked => "owners-already-asked",
        delegation::Refusal::TooManyRequests => "owners-too-many",
        delegation::Refusal::NoRequest => "owners-no-request",
    }
}

/// Formats a rare error that has no translation. Other languages quote the English message.
pub(crate) fn untranslated(language: Language, error: &impl Display) -> String {
    let message = sentence(&error.to_string());
    if language == Language::ENGLISH {
        return message;
    }
    language.format("problem-other", &[("message", &message)])
}

/// Tells a user how long to wait after too many wrong passwords, in whole minutes.
pub(crate) fn throttled(language: Language, wait: Duration) -> String {
    let wait = language.duration(wait.as_secs().div_ceil(60) * 60_000);
    language.format("problem-throttled", &[("duration", &wait)])
}

fn weak_password(language: Language, why: WeakPasswordReason) -> String {
    let id = match why {
        WeakPasswordReason::Short { chars_min } => {
            return language.plural("password-short", chars_min as u64, &[]);
        }
        WeakPasswordReason::Common => "password-common",
        WeakPasswordReason::Username => "password-login-name",
        WeakPasswordReason::FullName => "password-real-name",
        WeakPasswordReason::Email => "password-email",
        WeakPasswordReason::SiteName => "password-site-name",
        WeakPasswordReason::Predictable => "password-predictable",
    };
    language.text(id).to_owned()
}

/// Formats an error message for an English page, with advice on what the visitor can do next.
pub(crate) fn text(error: &ServiceError) -> String {
    if is_conflict(error) {
        return Language::ENGLISH.text("problem-conflict").to_owned();
    }
    if is_majority_lost(error) {
        return Language::ENGLISH.text("problem-no-majority").to_owned();
    }
    let message = sentence(&error.to_string());
    let advice = match error {
        ServiceError::Rejected {
            rejection: Rejection::NotPermitted { .. },
            ..
        } => "If you need this role, ask an admin.",
        ServiceError::Unavailable(ServerUnavailable::OutcomeUnknown) => {
            "Check whether the change was made before you repeat it."
        }
        ServiceError::Unavailable(_) => {
            "Reload the page in a moment. Changes that were saved are not lost."
        }
        ServiceError::Fault(_) => "Report this to an admin.",
        ServiceError::Rejected { .. }
        | ServiceError::Denied(_)
        | ServiceError::TooManyFailures { .. }
        | ServiceError::Password(_)
        | ServiceError::Membership(_)
        | ServiceError::ChangesGone { .. }
        | ServiceError::Overloaded(_)
        | ServiceError::TooManyWatchers { .. }
        | ServiceError::InsufficientStorage { .. }
        | ServiceError::SecretMissing
        | ServiceError::AlreadyCreated { .. }
        | ServiceError::KeysPending
        | ServiceError::SourceUnavailable
        | ServiceError::NoChange { .. } => "",
    };
    format!("{message} {advice}").trim_end().to_owned()
}

/// Returns the status and the text for the error of a plan, which is a change that takes several
/// API requests. Fails if the visitor's session has ended.
pub(crate) fn plan_failure(
    error: &quorid_admin::Error,
) -> Result<(StatusCode, String), ServiceError> {
    let status = match &error.kind {
        ErrorKind::Request(request) => match &**request {
            quorid_api::Error::Rejected(rejected) => api_error_status(rejected)?,
            connection_error @ (quorid_api::Error::Unavailable(_)
            | quorid_api::Error::Tls(_)
            | quorid_api::Error::InvalidServer(_)) => {
                let message = sentence(&connection_error.problem());
                let text = format!(
                    "{message} Try again in a moment. Changes that were saved are not lost."
                );
                return Ok((StatusCode::SERVICE_UNAVAILABLE, text));
            }
        },
        ErrorKind::NotFound(_) | ErrorKind::NoProvider => StatusCode::NOT_FOUND,
        ErrorKind::Refused(_) | ErrorKind::KindDiffers => StatusCode::CONFLICT,
        ErrorKind::Invalid
        | ErrorKind::Input
        | ErrorKind::InvalidLine
        | ErrorKind::Truncated
        | ErrorKind::Unreadable
        | ErrorKind::PartlyDone => StatusCode::UNPROCESSABLE_ENTITY,
        ErrorKind::Unreachable | ErrorKind::Fault => StatusCode::INTERNAL_SERVER_ERROR,
    };
    Ok((status, sentence(&error.message)))
}

#[allow(
    clippy::wildcard_enum_match_arm,
    reason = "the other codes mean a fault"
)]
/// Returns the status for a request that the API rejected. Fails if the visitor's session has
/// ended.
fn api_error_status(rejected: &Rejected) -> Result<StatusCode, AccessDenied> {
    if [Reason::LoginNeeded, Reason::WrongToken].contains(&rejected.reason) {
        return Err(AccessDenied::WrongToken);
    }
    Ok(match rejected.code {
        Code::Unauthenticated | Code::PermissionDenied => StatusCode::FORBIDDEN,
        Code::NotFound => StatusCode::NOT_FOUND,
        Code::AlreadyExists | Code::Aborted => StatusCode::CONFLICT,
        Code::InvalidArgument | Code::FailedPrecondition | Code::OutOfRange => {
            StatusCode::UNPROCESSABLE_ENTITY
        }
        Code::ResourceExhausted if rejected.reason == Reason::TooManyFailures => {
            StatusCode::TOO_MANY_REQUESTS
        }
        Code::ResourceExhausted | Code::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        _ => StatusCode::INTERNAL_SERVER_ERROR,
    })
}

/// Formats an error message as a sentence for a page, with quotation marks in place of pairs of
/// backticks.
pub(crate) fn sentence(message: &str) -> String {
    let message = plain_sentence(message);
    let mut rest = message.as_str();
    let mut quoted = String::new();
    while let Some((before, after)) = rest.split_once('`')
        && let Some((inside, after)) = after.split_once('`')
    {
        quoted.extend([before, "“", inside, "”"]);
        rest = after;
    }
    quoted + rest
}

impl Page {
    /// Shows why a form's input is rejected, with status 422.
    pub(crate) fn invalid_input(self, text: impl Into<String>) -> Self {
        self.error(StatusCode::UNPROCESSABLE_ENTITY, text)
    }

    /// Shows the message `id` in the page's language, with status 403.
    pub(crate) fn forbidden(self, id: &'static str) -> Self {
        let text = self.language.text(id);
        self.error(StatusCode::FORBIDDEN, text)
    }

    /// Shows an error in the page's language, with its status.
    pub(crate) fn service_error(self, error: &ServiceError) -> Self {
        let text = text_in(self.language, error);
        self.error(status(error), text)
    }

    /// Shows the error of a plan, with its status. Fails if the visitor's session has ended.
    pub(crate) fn plan_error(self, error: &quorid_admin::Error) -> Result<Self, ServiceError> {
        let (status, text) = plan_failure(error)?;
        Ok(self.error(status, text))
    }

    /// Puts the warnings of a change that was made above all other sections.
    pub(crate) fn with_warnings(mut self, warnings: &[String]) -> Self {
        if !warnings.is_empty() {
            let section = PageSection::new("Warnings").items(sentences(warnings));
            self.sections.insert(0, section);
        }
        self
    }
}

/// Formats warnings as sentences.
pub(crate) fn sentences(messages: &[String]) -> Vec<String> {
    messages.iter().map(|message| sentence(message)).collect()
}

/// Formats an error message as a sentence. Error messages of the server begin in lower case and
/// have no full stop, because other interfaces show them after a colon.
pub(crate) fn plain_sentence(message: &str) -> String {
    let mut chars = message.chars();
    let first = chars.next().map(|first| first.to_uppercase().to_string());
    format!("{}{}.", first.unwrap_or_default(), chars.as_str())
}

pub(crate) fn status(error: &ServiceError) -> StatusCode {
    match error {
        ServiceError::Rejected { rejection, .. } => rejection_status(rejection),
        ServiceError::Denied(_) => StatusCode::FORBIDDEN,
        ServiceError::TooManyFailures { .. } => StatusCode::TOO_MANY_REQUESTS,
        ServiceError::Password(PasswordHashingError::Weak(_)) => StatusCode::UNPROCESSABLE_ENTITY,
        ServiceError::Password(PasswordHashingError::Busy { .. })
        | ServiceError::Unavailable(_)
        | ServiceError::Overloaded(_)
        | ServiceError::TooManyWatchers { .. }
        | ServiceError::InsufficientStorage { .. } => StatusCode::SERVICE_UNAVAILABLE,
        ServiceError::KeysPending | ServiceError::SourceUnavailable => {
            StatusCode::SERVICE_UNAVAILABLE
        }
        ServiceError::Membership(_) | ServiceError::AlreadyCreated { .. } => StatusCode::CONFLICT,
        ServiceError::ChangesGone { .. }
        | ServiceError::SecretMissing
        | ServiceError::NoChange { .. } => StatusCode::NOT_FOUND,
        ServiceError::Password(PasswordHashingError::Fault(_)) | ServiceError::Fault(_) => {
            StatusCode::INTERNAL_SERVER_ERROR
        }
    }
}

fn rejection_status(rejection: &Rejection) -> StatusCode {
    match (rejection, rejection.class()) {
        (Rejection::CodesLocked { .. }, _) => StatusCode::TOO_MANY_REQUESTS,
        (Rejection::NotReserved { .. }, _) => StatusCode::NOT_FOUND,
        (_, Class::Unauthenticated | Class::Forbidden) => StatusCode::FORBIDDEN,
        (_, Class::NotFound) => StatusCode::NOT_FOUND,
        (_, Class::Duplicate | Class::Conflict | Class::Busy) => StatusCode::CONFLICT,
        (_, Class::Schema | Class::Constraint | Class::Precondition) => {
            StatusCode::UNPROCESSABLE_ENTITY
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sentences_have_quotation_marks_in_place_of_backticks() {
        assert_eq!(sentence("no `a` and no `b`"), "No “a” and no “b”.");
        assert_eq!(sentence("a single ` stays"), "A single ` stays.");
    }

    #[test]
    fn errors_that_users_meet_have_no_english_in_other_languages() {
        let pseudo = Language::find("en-XA").unwrap();
        for error in [
            ServerUnavailable::NoQuorum.into(),
            ServerUnavailable::OutcomeUnknown.into(),
            AccessDenied::WrongPassword.into(),
            AccessDenied::PasswordExpired.into(),
            AccessDenied::BarePassword.into(),
            ServiceError::SourceUnavailable,
            PasswordHashingError::Busy { queue: 1 }.into(),
            PasswordHashingError::Weak(WeakPasswordReason::FullName).into(),
            ServiceError::TooManyFailures {
                wait: Duration::from_secs(61),
            },
        ] {
            let text = text_in(pseudo, &error);
            assert!(!text.contains(|c: char| c.is_ascii_alphabetic()), "{text}");
        }
    }
}
