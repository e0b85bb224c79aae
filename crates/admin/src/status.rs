//! Mapping from the server's errors to gRPC codes, reasons and metadata. docs/reference/api.md
//! lists them for clients.

mod classify;
mod rejections;

use std::{collections::HashMap, time::Duration};

use quorid_api::{Reason, SHORT_PAGE};
use quorid_directory::{
    InvalidAttributeDefinition, InvalidIdempotencyKey, InvalidNameReason, InvalidRequestId,
    InvalidSearchFilter, InvalidSetting, InvalidTokenId, Rejection, Schema, TokenScope,
    UnknownAttributeError, ValueError, admin_api::WRITE_SCOPE,
};
use quorid_frontend::links::NO_SMTP_SERVER;
use quorid_oidc::InvalidOidcIssuerUrl;
use quorid_passwords::{PasswordHashingError, UnsupportedHash};
use quorid_runtime::access::AccessDenied;
use quorid_service::{
    InvalidLoginPageAppearance, MembershipError, ServerUnavailable, ServiceError, SsoUpdateError,
};
use tonic::{Code, Status};
use tonic_types::{ErrorDetails, StatusExt as _};

pub use self::classify::{http_status, is_outcome_unknown};
use crate::{Error, ErrorKind, call::note_revision};

/// Domain of all gRPC error reasons, for the field `domain` of `google.rpc.ErrorInfo`.
pub const DOMAIN: &str = "quorid";

/// Delay after which a client should retry a request that failed with the gRPC error reason `BUSY`.
const RETRY_AFTER: Duration = Duration::from_millis(200);

/// Error for a request that is invalid, so that it would fail again if the client repeated it
/// unchanged.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[allow(
    missing_docs,
    reason = "each is named after its reason; the sentence says the rest"
)]
pub enum RequestError {
    #[error(transparent)]
    Username(#[from] InvalidNameReason),
    #[error(transparent)]
    FullName(InvalidNameReason),
    #[error(transparent)]
    Attribute(#[from] UnknownAttributeError),
    #[error("{}: {why}", Schema::standard_name(attribute).replace('_', " "))]
    Value { attribute: String, why: ValueError },
    /// Like `Value`, for a field of the request that is not an attribute.
    #[error("{field}: {why}")]
    Argument {
        field: &'static str,
        why: ValueError,
    },
    #[error(transparent)]
    Definition(#[from] InvalidAttributeDefinition),
    #[error("{0}")]
    Edit(String),
    #[error(transparent)]
    Filter(#[from] InvalidSearchFilter),
    #[error("{0}")]
    Password(String),
    #[error("password_hash: {0}")]
    PasswordHash(#[from] UnsupportedHash),
    #[error("{0}")]
    AccountName(String),
    #[error("{0}")]
    GroupName(String),
    #[error(transparent)]
    RequestId(#[from] InvalidRequestId),
    #[error(transparent)]
    IdempotencyKey(#[from] InvalidIdempotencyKey),
    #[error(transparent)]
    TokenId(#[from] InvalidTokenId),
    #[error("{0}")]
    PageToken(String),
    #[error("the page size is {0}; use 1 to 1000, or omit it")]
    PageSize(i32),
    #[error(
        "the page size is {0}; on a request stream use 1 to {SHORT_PAGE}, or call ListAccounts for larger pages"
    )]
    LongPage(i32),
    #[error("{0}")]
    FieldMask(String),
    #[error("{0}")]
    Etag(String),
    #[error(
        "read.consistency is {0}; use CONSISTENCY_LINEARIZABLE (1), CONSISTENCY_AT_LEAST_REVISION (2), CONSISTENCY_STALE (3) or CONSISTENCY_LEASED (4)"
    )]
    ReadOptions(i32),
    #[error(transparent)]
    Setting(#[from] InvalidSetting),
    #[error(transparent)]
    Issuer(#[from] InvalidOidcIssuerUrl),
    #[error(transparent)]
    Appearance(#[from] InvalidLoginPageAppearance),
    #[error("{0}")]
    ServerName(String),
    #[error("{0}")]
    CertificateHolder(String),
    /// Like `Message`, if one field is at fault. `field` is its name in JSON.
    #[error("{message}")]
    Field {
        field: &'static str,
        message: String,
    },
    #[error("{0}")]
    Message(String),
}

impl RequestError {
    /// The error for a field whose value is not what is `expected`.
    pub(crate) fn expected(field: &'static str, expected: &'static str) -> Self {
        Self::Argument {
            field,
            why: ValueError::Shape { expected },
        }
    }

    /// gRPC error reason for the invalid request.
    #[must_use]
    pub fn reason(&self) -> Reason {
        match self {
            Self::Username(_) => Reason::InvalidLoginName,
            Self::FullName(_) => Reason::InvalidRealName,
            Self::Attribute(_) => Reason::UnknownAttribute,
            Self::Value { .. } | Self::Argument { .. } => Reason::InvalidValue,
            Self::Definition(_) => Reason::InvalidAttribute,
            Self::Edit(_) => Reason::InvalidFieldMask,
            Self::Filter(_) => Reason::InvalidFilter,
            Self::Password(_) => Reason::InvalidPassword,
            Self::PasswordHash(_) => Reason::InvalidPasswordHash,
            Self::AccountName(_) => Reason::InvalidAccountName,
            Self::GroupName(_) => Reason::InvalidGroupName,
            Self::RequestId(_) | Self::IdempotencyKey(_) => Reason::InvalidRequestId,
            Self::TokenId(_) => Reason::InvalidTokenId,
            Self::PageToken(_) => Reason::InvalidPageToken,
            Self::PageSize(_) | Self::LongPage(_) => Reason::InvalidPageSize,
            Self::FieldMask(_) => Reason::InvalidFieldMask,
            Self::Etag(_) => Reason::InvalidEtag,
            Self::ReadOptions(_) => Reason::InvalidReadOptions,
            Self::Setting(_) | Self::Issuer(_) | Self::Appearance(_) => Reason::InvalidSetting,
            Self::ServerName(_) => Reason::InvalidServer,
            Self::CertificateHolder(_) => Reason::InvalidCertificateHolder,
            Self::Field { .. } | Self::Message(_) => Reason::InvalidMessage,
        }
    }

    /// Name of the invalid field in JSON. `None` if several fields can cause the error.
    fn field(&self) -> Option<String> {
        let field = match self {
            Self::Attribute(unknown) => return Some(attribute_field(&unknown.name)),
            Self::Value { attribute, .. } => return Some(attribute_field(attribute)),
            Self::Argument { field, .. } | Self::Field { field, .. } => field,
            Self::Username(_) => "username",
            Self::FullName(_) => "full_name",
            Self::Definition(invalid) => definition_field(invalid)?,
            Self::Filter(_) => "filter",
            Self::Password(_) => "password",
            Self::PasswordHash(_) => "password_hash",
            Self::RequestId(_) => "request_id",
            Self::IdempotencyKey(_) => "Idempotency-Key",
            Self::PageToken(_) => "cursor",
            Self::PageSize(_) | Self::LongPage(_) => "limit",
            Self::Etag(_) => "etag",
            Self::ReadOptions(_) => "read.consistency",
            Self::Setting(InvalidSetting::Unknown { name }) => name,
            Self::Setting(InvalidSetting::OutOfBounds { setting, .. }) => setting.as_str(),
            Self::Issuer(_) => "issuer",
            Self::Appearance(invalid) => invalid.setting(),
            Self::Edit(_)
            | Self::AccountName(_)
            | Self::GroupName(_)
            | Self::TokenId(_)
            | Self::FieldMask(_)
            | Self::ServerName(_)
            | Self::CertificateHolder(_)
            | Self::Message(_) => return None,
        };
        Some(field.to_owned())
    }
}

/// Name of the JSON field that has an attribute.
fn attribute_field(attribute: &str) -> String {
    match attribute {
        "login_name" => "username".to_owned(),
        "real_name" => "full_name".to_owned(),
        "group_name" => "name".to_owned(),
        _ => format!("attributes.{attribute}"),
    }
}

fn definition_field(invalid: &InvalidAttributeDefinition) -> Option<&'static str> {
    use InvalidAttributeDefinition as Invalid;
    match invalid {
        Invalid::Name { .. } => Some("name"),
        Invalid::Syntax { .. } | Invalid::ManyTexts | Invalid::TooLong { .. } => Some("syntax"),
        Invalid::ValuesMax { .. } => Some("values_max"),
        Invalid::ChangedBy { .. } => Some("changed_by"),
        Invalid::ReadBy { .. } => Some("read_by"),
        Invalid::Kinds | Invalid::Kind { .. } => None,
    }
}

#[allow(
    clippy::wildcard_enum_match_arm,
    reason = "most messages say everything themselves"
)]
impl From<RequestError> for Status {
    fn from(invalid: RequestError) -> Self {
        use RequestError::{Appearance, Argument, Attribute, Issuer, Setting, Value};
        let info = info(Code::InvalidArgument, invalid.reason());
        let info = info.with_optional("field", invalid.field());
        let info = match &invalid {
            Value { attribute, .. } => info.with("attribute", attribute),
            Argument { field, .. } => info.with("attribute", field),
            Attribute(unknown) => info.with("attribute", &unknown.name),
            Setting(InvalidSetting::Unknown { name }) => info.with("setting", name),
            Setting(InvalidSetting::OutOfBounds { setting, value }) => {
                info.with("setting", setting).with("value", value)
            }
            Issuer(_) => info.with("setting", "issuer"),
            Appearance(invalid) => info.with("setting", invalid.setting()),
            _ => info,
        };
        info.status(invalid.to_string())
    }
}

/// Error of a unary call. It lets `?` convert the errors of other crates, which cannot be converted
/// into `Status` itself.
pub(crate) struct CallError(Status);

impl CallError {
    /// The error for invitations on a server without email settings.
    pub(crate) fn no_smtp_server() -> Self {
        let info = info(Code::FailedPrecondition, Reason::InvalidSetting);
        Self(info.with("setting", "mail.server").status(NO_SMTP_SERVER))
    }

    /// The error `BUSY`, after which the client can retry.
    pub(crate) fn busy(message: &str) -> Self {
        Self(busy(message.to_owned()))
    }

    /// Replaces the message of an error whose general wording does not fit the call.
    pub(crate) fn with_message(self, message: String) -> Self {
        Self(Status::with_error_details_and_metadata(
            self.0.code(),
            message,
            self.0.get_error_details(),
            self.0.metadata().clone(),
        ))
    }

    /// Adds entries to the metadata of an error that has a reason.
    pub(crate) fn with_metadata(
        self,
        entries: impl IntoIterator<Item = (&'static str, String)>,
    ) -> Self {
        let mut details = self.0.get_error_details();
        let Some(mut info) = details.error_info().cloned() else {
            return self;
        };
        let entries = entries.into_iter();
        info.metadata
            .extend(entries.map(|(key, value)| (key.to_owned(), value)));
        details.set_error_info(info.reason, info.domain, info.metadata);
        Self(Status::with_error_details(
            self.0.code(),
            self.0.message(),
            details,
        ))
    }

    /// The error for a request that would overwrite an object.
    pub(crate) fn already_exists(reason: Reason, message: String) -> Self {
        Self(info(Code::AlreadyExists, reason).status(message))
    }

    /// The error for an invalid value of a setting.
    pub(crate) fn invalid_setting(setting: &str, why: impl ToString) -> Self {
        let info = info(Code::InvalidArgument, Reason::InvalidSetting);
        Self(info.with("setting", setting).status(why.to_string()))
    }
}

impl From<CallError> for Status {
    fn from(error: CallError) -> Self {
        error.0
    }
}

impl From<RequestError> for CallError {
    fn from(error: RequestError) -> Self {
        Self(error.into())
    }
}

impl From<quorid_api::Error> for CallError {
    fn from(error: quorid_api::Error) -> Self {
        Error::from(error).into()
    }
}

/// Leaves out the hints, which are in terms of the command line.
impl From<Error> for CallError {
    fn from(error: Error) -> Self {
        let info = match error.kind {
            ErrorKind::Invalid
            | ErrorKind::Input
            | ErrorKind::InvalidLine
            | ErrorKind::KindDiffers
            | ErrorKind::Truncated
            | ErrorKind::Unreadable
            | ErrorKind::Unreachable
            | ErrorKind::PartlyDone => info(Code::InvalidArgument, Reason::InvalidValue),
            ErrorKind::NotFound(reason) => info(Code::NotFound, reason),
            ErrorKind::NoProvider => info(Code::NotFound, Reason::AccountNotFound),
            ErrorKind::Refused(reason) => info(Code::FailedPrecondition, reason),
            ErrorKind::Fault => return Self(Status::internal(error.message)),
            ErrorKind::Request(cause) => match *cause {
                quorid_api::Error::Rejected(rejected) => {
                    let fields = rejected.metadata.into_iter();
                    fields.fold(
                        info(rejected.code, rejected.reason),
                        |info, (key, value)| info.with(&key, value),
                    )
                }
                // Earlier steps of the plan may have been executed.
                quorid_api::Error::Unavailable(_)
                | quorid_api::Error::Tls(_)
                | quorid_api::Error::InvalidServer(_) => {
                    info(Code::Unavailable, Reason::OutcomeUnknown)
                }
            },
        };
        Self(
            info.with_optional("field", error.field)
                .status(error.message),
        )
    }
}

impl From<ServiceError> for CallError {
    fn from(error: ServiceError) -> Self {
        Self(to_status(error))
    }
}

/// Converts an error of the service to a gRPC error.
pub fn to_status(error: ServiceError) -> Status {
    let message = if let ServiceError::Rejected {
        rejection: Rejection::OutOfScope {
            needed: Some(TokenScope::Write),
        },
        ..
    } = &error
    {
        format!(
            "this requires an API token with the scope `write`, or an access token with `{WRITE_SCOPE}`"
        )
    } else {
        error.to_string()
    };
    let info = match &error {
        ServiceError::Rejected {
            rejection,
            revision,
        } => {
            let mut status = rejections::describe(rejection).status(message);
            note_revision(status.metadata_mut(), *revision);
            return status;
        }
        ServiceError::Password(PasswordHashingError::Busy { .. })
        | ServiceError::TooManyWatchers { .. } => return busy(message),
        ServiceError::Overloaded(refusal) => {
            return retry_after(Reason::Busy, message, refusal.retry_after);
        }
        ServiceError::TooManyFailures { wait } => {
            return retry_after(Reason::TooManyFailures, message, *wait);
        }
        ServiceError::Denied(denied) => denied_info(denied),
        ServiceError::Password(PasswordHashingError::Weak(_)) => {
            info(Code::InvalidArgument, Reason::WeakPassword).with("field", "password")
        }
        ServiceError::Unavailable(unavailable) => unavailable_info(unavailable),
        ServiceError::Membership(refused) => membership(refused),
        ServiceError::ChangesGone { since, floor } => info(Code::OutOfRange, Reason::ChangesGone)
            .with("since_revision", since)
            .with("floor_revision", floor),
        ServiceError::InsufficientStorage { shortage, .. } => {
            info(Code::ResourceExhausted, Reason::InsufficientStorage)
                .with("servers", shortage.servers())
        }
        ServiceError::AlreadyCreated { token } => {
            info(Code::InvalidArgument, Reason::RequestReused)
                .with("already_created", true)
                .with_optional("token_id", *token)
        }
        ServiceError::SourceUnavailable => info(Code::Unavailable, Reason::SourceUnavailable),
        ServiceError::KeysPending => info(Code::Unavailable, Reason::SecretMissing),
        ServiceError::SecretMissing => info(Code::FailedPrecondition, Reason::SecretMissing),
        ServiceError::NoChange { revision } => {
            info(Code::NotFound, Reason::ChangeNotFound).with("revision", revision)
        }
        ServiceError::Password(PasswordHashingError::Fault(fault)) | ServiceError::Fault(fault) => {
            if fault.is_final() {
                // A fatal fault stops this server, so `UNAVAILABLE` tells the client to try another
                // one.
                info(Code::Unavailable, Reason::Fault)
            } else {
                info(Code::Internal, Reason::Fault)
            }
        }
    };
    info.status(message)
}

impl From<quorid_service::provisioning::Error> for CallError {
    fn from(error: quorid_service::provisioning::Error) -> Self {
        match error {
            quorid_service::provisioning::Error::Invalid(message) => {
                let info = info(Code::FailedPrecondition, Reason::InvalidSetting);
                Self(info.with("setting", "receiver").status(message))
            }
            quorid_service::provisioning::Error::Failed(error) => error.into(),
        }
    }
}

impl From<quorid_service::providers::Error> for CallError {
    fn from(error: quorid_service::providers::Error) -> Self {
        if let quorid_service::providers::Error::Service(error) = error {
            return error.into();
        }
        let info = info(Code::FailedPrecondition, Reason::InvalidSetting);
        Self(info.with("setting", "provider").status(error.to_string()))
    }
}

impl From<quorid_service::reports::Error> for CallError {
    fn from(error: quorid_service::reports::Error) -> Self {
        use quorid_service::reports::Error;
        match error {
            Error::Invalid(why) => RequestError::Message(why).into(),
            Error::Unknown(why) => Self(info(Code::OutOfRange, Reason::ChangesGone).status(why)),
            Error::Failed(error) => error.into(),
        }
    }
}

impl From<quorid_service::ImportError> for CallError {
    fn from(error: quorid_service::ImportError) -> Self {
        match error {
            quorid_service::ImportError::Invalid(why) => RequestError::Message(why).into(),
            quorid_service::ImportError::Failed(error) => error.into(),
        }
    }
}

impl From<SsoUpdateError> for CallError {
    fn from(error: SsoUpdateError) -> Self {
        let message = error.to_string();
        let (code, reason, setting) = match error {
            SsoUpdateError::NoIssuer | SsoUpdateError::IssuerIsSet { .. } => {
                (Code::FailedPrecondition, Reason::InvalidSetting, "issuer")
            }
            SsoUpdateError::NoApp | SsoUpdateError::IconsTooLarge => {
                (Code::FailedPrecondition, Reason::InvalidSetting, "app_icon")
            }
            SsoUpdateError::Invalid { setting, .. } => {
                (Code::FailedPrecondition, Reason::InvalidSetting, setting)
            }
            SsoUpdateError::ChangedMeanwhile => (Code::Aborted, Reason::ChangeInProgress, "issuer"),
            SsoUpdateError::VersionMismatch => (Code::Aborted, Reason::EtagMismatch, "etag"),
            SsoUpdateError::Failed(error) => return error.into(),
        };
        Self(info(code, reason).with("setting", setting).status(message))
    }
}

/// The part of a gRPC error that is machine-readable: its code, and the content of
/// `google.rpc.ErrorInfo`.
struct GrpcErrorInfo {
    code: Code,
    reason: Reason,
    metadata: HashMap<String, String>,
}

fn info(code: Code, reason: Reason) -> GrpcErrorInfo {
    GrpcErrorInfo {
        code,
        reason,
        metadata: HashMap::new(),
    }
}

impl GrpcErrorInfo {
    fn with(self, key: &str, value: impl ToString) -> Self {
        self.with_optional(key, Some(value))
    }

    /// Names the attribute that is at fault, and its field in JSON.
    fn with_attribute(self, name: &str) -> Self {
        self.with("attribute", name)
            .with("field", attribute_field(name))
    }

    fn with_optional(mut self, key: &str, value: Option<impl ToString>) -> Self {
        let entry = value.map(|value| (key.to_owned(), value.to_string()));
        self.metadata.extend(entry);
        self
    }

    fn status(self, message: impl Into<String>) -> Status {
        let details = ErrorDetails::with_error_info(self.reason.as_str(), DOMAIN, self.metadata);
        Status::with_error_details(self.code, message, details)
    }
}

/// Creates the gRPC error for clients of a server that shuts down. Clients then use another server.
pub fn shutting_down() -> Status {
    to_status(ServerUnavailable::ShuttingDown.into())
}

/// Text of the response to all requests while the server starts.
pub const STARTING: &str = "not ready: this server is starting; it is waiting for the other servers in its cluster, \
    or to be added to the cluster; its log has the details\n";

/// Creates the gRPC error for calls while the server starts. Clients then use another server.
pub fn starting() -> Status {
    info(Code::Unavailable, Reason::NoQuorum).status(STARTING.trim_end())
}

/// Creates the gRPC error for a backup that is requested on the HTTPS port.
pub fn backup_on_https_port() -> Status {
    let message = "backups are not served on the HTTPS port; connect to a server's client port \
        (7400 by default)";
    info(Code::PermissionDenied, Reason::NotPermitted).status(message)
}

/// Creates the gRPC error for a call that exceeded its time limit.
pub fn deadline_exceeded(deadline: Duration) -> Status {
    let message = format!(
        "no response within {} ms; the change may still be applied: retry the request with the \
         same idempotency key or request ID",
        deadline.as_millis()
    );
    info(Code::DeadlineExceeded, Reason::DeadlineExceeded).status(message)
}

/// Converts an error of the gRPC library about an invalid message to `INVALID_ARGUMENT`. `None` for
/// all other errors.
///
/// Such a status can only be recognized by its text, because tonic adds no source to it:
/// <https://github.com/hyperium/tonic/blob/v0.14.2/tonic-prost/src/codec.rs> (`from_decode_error`)
/// and <https://github.com/hyperium/tonic/blob/v0.14.2/tonic/src/codec/decode.rs>. A test of the
/// client port sends such messages and fails if tonic changes these texts.
pub fn malformed_message(status: &Status) -> Option<Status> {
    let text = status.message();
    let code = status.code();
    let why = if code == Code::Internal && text.contains("decode Protobuf message") {
        text.to_owned()
    } else if code == Code::OutOfRange && text.contains("message length too large") {
        format!("the request is too large; send fewer members or values at once ({text})")
    } else {
        return None;
    };
    // This crate's own errors always have details, and are left as they are.
    let is_from_library = status.details().is_empty();
    is_from_library.then(|| RequestError::Message(why).into())
}

fn denied_info(denied: &AccessDenied) -> GrpcErrorInfo {
    match denied {
        AccessDenied::LoginNeeded | AccessDenied::MalformedLogin => {
            info(Code::Unauthenticated, Reason::LoginNeeded)
        }
        AccessDenied::AdminNeeded { .. } => info(Code::PermissionDenied, Reason::OperatorNeeded),
        AccessDenied::HiddenAttribute { attribute, needed } => {
            info(Code::PermissionDenied, Reason::NotPermitted)
                .with("role", "reader")
                .with("attribute", attribute)
                .with("visible_attributes", needed)
        }
        AccessDenied::CertificateRevoked => info(Code::Unauthenticated, Reason::CertificateRevoked),
        AccessDenied::PasswordNeeded => info(Code::Unauthenticated, Reason::PasswordNeeded),
        AccessDenied::WrongPassword | AccessDenied::PasswordChanged => {
            info(Code::Unauthenticated, Reason::WrongPassword)
        }
        AccessDenied::PasswordExpired => {
            info(Code::Unauthenticated, Reason::WrongPassword).with("password_expired", true)
        }
        AccessDenied::OwnDeletion => {
            info(Code::PermissionDenied, Reason::NotPermitted).with("role", "user_manager")
        }
        AccessDenied::SecondFactorNeeded
        | AccessDenied::BarePassword
        | AccessDenied::PasswordOnlyToken => {
            info(Code::PermissionDenied, Reason::SecondFactorNeeded)
        }
        AccessDenied::WrongToken => info(Code::Unauthenticated, Reason::WrongToken),
    }
}

fn unavailable_info(unavailable: &ServerUnavailable) -> GrpcErrorInfo {
    let info = |reason| info(Code::Unavailable, reason);
    match unavailable {
        ServerUnavailable::NotLeader { leader: None, term } => {
            info(Reason::NotLeader).with("term", term)
        }
        ServerUnavailable::NotLeader {
            leader: Some(leader),
            term,
        } => info(Reason::NotLeader)
            .with("term", term)
            .with("leader_id", leader.id)
            .with("leader_address", &leader.server.client_address),
        ServerUnavailable::NoQuorum => info(Reason::NoQuorum),
        ServerUnavailable::OutcomeUnknown => info(Reason::OutcomeUnknown),
        ServerUnavailable::Behind { wanted, applied } => info(Reason::Behind)
            .with("wanted_revision", wanted)
            .with("applied_revision", applied),
        ServerUnavailable::ShuttingDown => info(Reason::ShuttingDown),
        // This server stops after a fault, so the client must ask another server whether its change
        // was made.
        ServerUnavailable::Fault(_) => info(Reason::Fault),
    }
}

fn membership(refused: &MembershipError) -> GrpcErrorInfo {
    match refused {
        MembershipError::InProgress => info(Code::Aborted, Reason::ChangeInProgress),
        MembershipError::NotFound(_) => info(Code::NotFound, Reason::ServerNotFound),
        MembershipError::Exists(_) => info(Code::AlreadyExists, Reason::ServerExists),
        MembershipError::NotReady { .. }
        | MembershipError::NotTransferred(_)
        | MembershipError::NotRemovable { .. } => {
            info(Code::FailedPrecondition, Reason::ServerNotReady)
        }
        MembershipError::CatchingUp { name } => {
            info(Code::FailedPrecondition, Reason::ServerNotReady).with("catching_up", name)
        }
        MembershipError::LevelNotSupported { name, .. } => {
            info(Code::FailedPrecondition, Reason::LevelNotSupported).with("server", name)
        }
        MembershipError::Unavailable(unavailable) => unavailable_info(unavailable),
    }
}

/// Creates the gRPC error `BUSY`, after which the client can retry after a short delay.
pub fn busy(message: String) -> Status {
    retry_after(Reason::Busy, message, RETRY_AFTER)
}

/// Creates the gRPC error `BUSY` for a client address that exceeds its share of concurrent
/// requests.
pub fn too_many_requests() -> Status {
    busy("too many requests from your address are still being processed".to_owned())
}

/// Creates the gRPC error `BUSY` for a connection with too many open streams.
pub fn too_many_streams(max: usize) -> Status {
    busy(format!(
        "your connection already has {max} open streams of this kind; close one, or use another connection"
    ))
}

fn retry_after(reason: Reason, message: String, wait: Duration) -> Status {
    let mut details = ErrorDetails::with_error_info(reason.as_str(), DOMAIN, HashMap::new());
    details.set_retry_info(Some(wait));
    Status::with_error_details(Code::ResourceExhausted, message, details)
}

#[cfg(test)]
mod tests;
