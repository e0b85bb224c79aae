//! Maps each rejection by the directory's rules to the reason that a client must receive. This
//! mapping is written independently of the server's own mapping, to check it.

use quorid_api::Reason;
use quorid_directory::{LOGIN_NAME, ObjectKind, Rejection};

/// Returns the reason that a client must receive for a rejection by the directory's rules.
pub(super) fn reason(rejection: &Rejection) -> Reason {
    match rejection {
        Rejection::ValueTaken { attribute, .. } if attribute.number == LOGIN_NAME => {
            Reason::LoginNameTaken
        }
        Rejection::ValueTaken { .. } => Reason::ValueTaken,
        Rejection::SchemaViolation { .. } => Reason::SchemaViolation,
        Rejection::ReferenceInvalid { .. } => Reason::ReferenceInvalid,
        Rejection::NoChange { .. } => Reason::ChangeNotFound,
        Rejection::ChangedSince { .. }
        | Rejection::MembersNotSettled { .. }
        | Rejection::StagingFailed { .. } => Reason::ChangedSince,
        Rejection::NotReversible { .. } => Reason::NotReversible,
        Rejection::AttributeExists { .. } => Reason::AttributeExists,
        Rejection::NotPermitted { .. }
        | Rejection::AppNotOpen { .. }
        | Rejection::Provider(_)
        | Rejection::Delegation(_) => Reason::NotPermitted,
        Rejection::SecondFactorNeeded { .. }
        | Rejection::FreshLoginNeeded { .. }
        | Rejection::FactorRefused { .. }
        | Rejection::CodesLocked { .. } => Reason::SecondFactorNeeded,
        Rejection::NotFound { object } => match object.kind() {
            ObjectKind::User | ObjectKind::Service => Reason::AccountNotFound,
            ObjectKind::Group => Reason::GroupNotFound,
        },
        Rejection::NotDeleted { .. } => Reason::DeletedNotFound,
        Rejection::NotReserved { .. } => Reason::NotReserved,
        Rejection::SourceExists { .. } => Reason::SourceExists,
        Rejection::WrongKind { .. } => Reason::WrongKind,
        Rejection::GroupCycle { .. } => Reason::GroupCycle,
        Rejection::LimitExceeded { .. } => Reason::LimitExceeded,
        Rejection::FeatureLevel { .. } => Reason::FeatureLevel,
        Rejection::LevelTooLow { .. } => Reason::LevelTooLow,
        Rejection::VersionMismatch { .. }
        | Rejection::DestinationChanged { .. }
        | Rejection::SourceChanged { .. } => Reason::EtagMismatch,
        Rejection::PasswordNeeded { .. } => Reason::PasswordNeeded,
        Rejection::PasswordChanged { .. } => Reason::WrongPassword,
        Rejection::TokenNotFound { .. } => Reason::TokenNotFound,
        Rejection::TokenEnded { .. } => Reason::WrongToken,
        Rejection::OutOfScope { .. } => Reason::OutOfScope,
        Rejection::RequestExpired { .. } | Rejection::TimedRequestExpired { .. } => {
            Reason::RequestExpired
        }
        Rejection::RequestReused { .. } => Reason::RequestReused,
        Rejection::RequestFromFuture { .. } | Rejection::TimedRequestFromFuture { .. } => {
            Reason::RequestFromFuture
        }
    }
}
