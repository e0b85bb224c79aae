//! Mapping from the server's errors to LDAP result codes (RFC 4511, appendix A).

use ldap3_proto::{
    control::LdapControl,
    proto::{LdapResult, LdapResultCode},
};
use quorid_directory::{
    GROUP_NAME, LOGIN_NAME, Rejection, RejectionClass as Class, WeakPasswordReason,
};
use quorid_passwords::PasswordHashingError;
use quorid_runtime::access::AccessDenied;
use quorid_service::{ServerUnavailable, ServiceError};
use tonic::Code;

use super::controls::PolicyError;

/// Error response to an LDAP request.
#[derive(Debug)]
pub(super) struct LdapError {
    pub(super) code: LdapResultCode,
    pub(super) message: String,
    /// DN of the nearest existing entry above the requested one, if the requested entry does not
    /// exist.
    pub(super) matched: String,
    /// Reason for a refused password, for the LDAP password policy control.
    pub(super) policy: Option<PolicyError>,
    /// LDAP response control for sorting, if the search results could not be sorted (RFC 2891,
    /// 1.2).
    pub(super) unsorted: Option<LdapControl>,
}

impl LdapError {
    pub(super) fn new(code: LdapResultCode, message: impl Into<String>) -> Self {
        Self {
            code,
            message: message.into(),
            matched: String::new(),
            policy: None,
            unsorted: None,
        }
    }

    /// Error for adding a value that the attribute has already.
    pub(super) fn value_exists(attribute: &str) -> Self {
        let why = format!("{attribute} already has this value");
        Self::new(LdapResultCode::AttributeOrValueExists, why)
    }

    /// Error for deleting a value that the attribute does not have.
    pub(super) fn no_such_value(attribute: &str) -> Self {
        let why = format!("{attribute} does not have the value to delete");
        Self::new(LdapResultCode::NoSuchAttribute, why)
    }

    pub(super) fn no_such_object(matched: String) -> Self {
        Self {
            matched,
            ..Self::new(LdapResultCode::NoSuchObject, "there is no such entry")
        }
    }
}

impl From<LdapError> for LdapResult {
    fn from(error: LdapError) -> Self {
        Self {
            code: error.code,
            matcheddn: error.matched,
            message: error.message,
            referral: Vec::new(),
        }
    }
}

/// Result of a successful LDAP request.
pub(super) fn success() -> LdapResult {
    LdapResult {
        code: LdapResultCode::Success,
        matcheddn: String::new(),
        message: String::new(),
        referral: Vec::new(),
    }
}

impl From<ServiceError> for LdapError {
    fn from(error: ServiceError) -> Self {
        let code = match &error {
            ServiceError::Rejected { rejection, .. } => rejection_code(rejection),
            ServiceError::Denied(denied) => match denied {
                AccessDenied::LoginNeeded
                | AccessDenied::AdminNeeded { .. }
                | AccessDenied::HiddenAttribute { .. }
                | AccessDenied::BarePassword
                | AccessDenied::OwnDeletion
                | AccessDenied::PasswordNeeded => LdapResultCode::InsufficentAccessRights,
                AccessDenied::WrongPassword
                | AccessDenied::PasswordExpired
                | AccessDenied::PasswordChanged
                | AccessDenied::SecondFactorNeeded
                | AccessDenied::PasswordOnlyToken
                | AccessDenied::MalformedLogin
                | AccessDenied::WrongToken
                | AccessDenied::CertificateRevoked => LdapResultCode::InvalidCredentials,
            },
            // Many LDAP clients interpret the result `busy` as a failed server, and would try the
            // same password at the next server.
            ServiceError::TooManyFailures { .. } => LdapResultCode::InvalidCredentials,
            ServiceError::Password(PasswordHashingError::Weak(_)) => {
                LdapResultCode::ConstraintViolation
            }
            ServiceError::Password(PasswordHashingError::Busy { .. })
            | ServiceError::Overloaded(_)
            | ServiceError::TooManyWatchers { .. } => LdapResultCode::Busy,
            // The change may have been applied, so the code must not invite a retry.
            ServiceError::Unavailable(ServerUnavailable::OutcomeUnknown) => LdapResultCode::Other,
            ServiceError::Unavailable(_) | ServiceError::SourceUnavailable => {
                LdapResultCode::Unavailable
            }
            ServiceError::InsufficientStorage { .. } => LdapResultCode::AdminLimitExceeded,
            ServiceError::Membership(_)
            | ServiceError::ChangesGone { .. }
            | ServiceError::SecretMissing
            | ServiceError::AlreadyCreated { .. }
            | ServiceError::KeysPending
            | ServiceError::NoChange { .. } => LdapResultCode::UnwillingToPerform,
            ServiceError::Password(PasswordHashingError::Fault(_)) | ServiceError::Fault(_) => {
                LdapResultCode::Other
            }
        };
        // The error text for a missing login recommends a client certificate, which few LDAP
        // clients support.
        let message = if matches!(error, ServiceError::Denied(AccessDenied::LoginNeeded)) {
            "this directory is closed: bind as an account first".to_owned()
        } else {
            error.to_string()
        };
        Self {
            policy: policy_error(&error),
            ..Self::new(code, message)
        }
    }
}

/// Chooses the error code of the LDAP password policy control. Disabled, expired and missing
/// accounts have no code, so that a failed login does not reveal which accounts exist. A password
/// that has expired at a source (an upstream LDAP server that checks it) has no code either,
/// because PAM modules would offer to change it here.
fn policy_error(error: &ServiceError) -> Option<PolicyError> {
    Some(match error {
        ServiceError::TooManyFailures { .. } => PolicyError::AccountLocked,
        ServiceError::Password(PasswordHashingError::Weak(WeakPasswordReason::Short {
            ..
        })) => PolicyError::TooShort,
        ServiceError::Password(PasswordHashingError::Weak(
            WeakPasswordReason::Common
            | WeakPasswordReason::Username
            | WeakPasswordReason::FullName
            | WeakPasswordReason::Email
            | WeakPasswordReason::SiteName
            | WeakPasswordReason::Predictable,
        )) => PolicyError::TooEasy,
        ServiceError::Denied(AccessDenied::PasswordNeeded)
        | ServiceError::Rejected {
            rejection: Rejection::PasswordNeeded { .. },
            ..
        } => PolicyError::OldPasswordNeeded,
        ServiceError::Denied(
            AccessDenied::LoginNeeded
            | AccessDenied::AdminNeeded { .. }
            | AccessDenied::HiddenAttribute { .. }
            | AccessDenied::BarePassword,
        )
        | ServiceError::Rejected {
            rejection: Rejection::NotPermitted { .. },
            ..
        } => PolicyError::NotAllowed,
        ServiceError::Denied(_)
        | ServiceError::Rejected { .. }
        | ServiceError::Password(
            PasswordHashingError::Busy { .. } | PasswordHashingError::Fault(_),
        )
        | ServiceError::Unavailable(_)
        | ServiceError::Overloaded(_)
        | ServiceError::TooManyWatchers { .. }
        | ServiceError::InsufficientStorage { .. }
        | ServiceError::Membership(_)
        | ServiceError::ChangesGone { .. }
        | ServiceError::SecretMissing
        | ServiceError::AlreadyCreated { .. }
        | ServiceError::KeysPending
        | ServiceError::NoChange { .. }
        | ServiceError::SourceUnavailable
        | ServiceError::Fault(_) => return None,
    })
}

fn rejection_code(rejection: &Rejection) -> LdapResultCode {
    // These two attributes are part of an entry's DN, so a duplicate means that the entry exists.
    if let Rejection::ValueTaken { attribute, .. } = rejection
        && [LOGIN_NAME, GROUP_NAME].contains(&attribute.number)
    {
        return LdapResultCode::EntryAlreadyExists;
    }
    match (rejection, rejection.class()) {
        (Rejection::LimitExceeded { .. }, _) => LdapResultCode::AdminLimitExceeded,
        // A token is not an LDAP entry.
        (Rejection::TokenNotFound { .. }, _) => LdapResultCode::UnwillingToPerform,
        (_, Class::Duplicate | Class::Constraint) => LdapResultCode::ConstraintViolation,
        (_, Class::Schema) => LdapResultCode::ObjectClassViolation,
        (_, Class::Unauthenticated) => LdapResultCode::InvalidCredentials,
        (_, Class::Forbidden) => LdapResultCode::InsufficentAccessRights,
        (_, Class::NotFound) => LdapResultCode::NoSuchObject,
        (_, Class::Conflict | Class::Busy) => LdapResultCode::Busy,
        (_, Class::Precondition) => LdapResultCode::UnwillingToPerform,
    }
}

/// Returns the gRPC status code that corresponds to an LDAP result code. Metrics and traces use
/// gRPC codes for all interfaces.
#[allow(
    clippy::wildcard_enum_match_arm,
    reason = "all that is left says what is wrong with the request"
)]
pub(super) fn status_code(code: &LdapResultCode) -> Code {
    match code {
        LdapResultCode::Success | LdapResultCode::CompareTrue | LdapResultCode::CompareFalse => {
            Code::Ok
        }
        LdapResultCode::InvalidCredentials => Code::Unauthenticated,
        LdapResultCode::InsufficentAccessRights => Code::PermissionDenied,
        LdapResultCode::NoSuchObject => Code::NotFound,
        LdapResultCode::EntryAlreadyExists => Code::AlreadyExists,
        LdapResultCode::Busy
        | LdapResultCode::AdminLimitExceeded
        | LdapResultCode::SizeLimitExceeded => Code::ResourceExhausted,
        LdapResultCode::TimeLimitExceeded => Code::DeadlineExceeded,
        LdapResultCode::Unavailable => Code::Unavailable,
        LdapResultCode::Other => Code::Internal,
        _ => Code::InvalidArgument,
    }
}
