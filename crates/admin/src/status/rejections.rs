//! gRPC codes, reasons and metadata for requests that violate the rules of the directory.

use quorid_api::Reason;
use quorid_directory::{LOGIN_NAME, ObjectKind, OwnershipReason, Rejection, providers::Refusal};
use tonic::Code::{
    Aborted, AlreadyExists, FailedPrecondition, InvalidArgument, NotFound, PermissionDenied,
    Unauthenticated,
};

use super::{GrpcErrorInfo, info};

pub(crate) fn describe(rejection: &Rejection) -> GrpcErrorInfo {
    match rejection {
        Rejection::ValueTaken {
            attribute,
            value,
            kind,
            holder,
            ownership,
        } => {
            let taken = match attribute.number {
                LOGIN_NAME => info(AlreadyExists, Reason::LoginNameTaken)
                    .with("field", "username")
                    .with("login_name", value)
                    .with("account_id", holder),
                _ => info(AlreadyExists, Reason::ValueTaken)
                    .with_attribute(&attribute.name)
                    .with("value", value)
                    .with(id_key(*kind), holder),
            };
            // `held` tells the client that the value belongs to a deleted object, or is reserved.
            match ownership {
                OwnershipReason::Current => taken,
                OwnershipReason::Deleted => taken.with("held", "deleted"),
                OwnershipReason::Reserved(_) => taken.with("held", "reserved"),
            }
        }
        Rejection::SchemaViolation { attribute, .. } => {
            info(InvalidArgument, Reason::SchemaViolation).with_attribute(&attribute.name)
        }
        Rejection::ReferenceInvalid { attribute, value } => {
            info(FailedPrecondition, Reason::ReferenceInvalid)
                .with_attribute(&attribute.name)
                .with("value", value)
        }
        Rejection::NoChange { revision } => {
            info(NotFound, Reason::ChangeNotFound).with("revision", revision)
        }
        Rejection::ChangedSince {
            revision,
            id,
            kind,
            attribute,
            later,
        } => info(Aborted, Reason::ChangedSince)
            .with("revision", revision)
            .with(id_key(*kind), id)
            .with_optional(
                "attribute",
                attribute.as_ref().map(|attribute| &attribute.name),
            )
            .with_optional("later_revision", *later),
        Rejection::MembersNotSettled { group, .. } | Rejection::StagingFailed { group } => {
            info(Aborted, Reason::ChangedSince).with("group_id", group)
        }
        Rejection::NotReversible { revision, .. } => {
            info(FailedPrecondition, Reason::NotReversible).with("revision", revision)
        }
        Rejection::AttributeExists { attribute } => {
            info(AlreadyExists, Reason::AttributeExists).with("attribute", &attribute.name)
        }
        Rejection::NotPermitted { attribute, role } => info(PermissionDenied, Reason::NotPermitted)
            .with_optional(
                "attribute",
                attribute.as_ref().map(|attribute| &attribute.name),
            )
            .with("role", role.as_str()),
        Rejection::AppNotOpen { app } => {
            info(PermissionDenied, Reason::NotPermitted).with("account_id", app)
        }
        Rejection::Provider(Refusal::UnconfirmedName) => {
            info(PermissionDenied, Reason::NotPermitted).with("unconfirmed", "login_name")
        }
        Rejection::Delegation(refusal) => {
            info(PermissionDenied, Reason::NotPermitted).with("rule", <&str>::from(refusal))
        }
        Rejection::Provider(_) => info(PermissionDenied, Reason::NotPermitted),
        Rejection::SecondFactorNeeded { .. }
        | Rejection::FreshLoginNeeded { .. }
        | Rejection::FactorRefused { .. }
        | Rejection::CodesLocked { .. } => info(PermissionDenied, Reason::SecondFactorNeeded),
        Rejection::NotFound { object } => {
            if object.kind().is_account() {
                info(NotFound, Reason::AccountNotFound).with("account", object)
            } else {
                info(NotFound, Reason::GroupNotFound).with("group", object)
            }
        }
        Rejection::NotDeleted { object } => {
            if object.kind().is_account() {
                info(NotFound, Reason::DeletedNotFound).with("account", object)
            } else {
                info(NotFound, Reason::DeletedNotFound).with("group", object)
            }
        }
        Rejection::SourceExists { .. } => info(AlreadyExists, Reason::SourceExists),
        Rejection::SourceChanged { .. } => info(Aborted, Reason::EtagMismatch),
        Rejection::NotReserved { name } => {
            info(FailedPrecondition, Reason::NotReserved).with("login_name", name)
        }
        Rejection::WrongKind {
            id,
            expected,
            actual,
        } => info(InvalidArgument, Reason::WrongKind)
            .with("id", id)
            .with("expected", expected)
            .with("actual", actual),
        Rejection::GroupCycle { group, member } => info(FailedPrecondition, Reason::GroupCycle)
            .with("group_id", group)
            .with("member_id", member),
        Rejection::LimitExceeded { limit } => {
            info(FailedPrecondition, Reason::LimitExceeded).with("most", limit.max())
        }
        Rejection::FeatureLevel { needed, current } => {
            info(FailedPrecondition, Reason::FeatureLevel)
                .with("needed", needed)
                .with("is", current)
        }
        Rejection::LevelTooLow { to, current } => info(FailedPrecondition, Reason::LevelTooLow)
            .with("to", to)
            .with("is", current),
        Rejection::VersionMismatch {
            account,
            expected,
            actual,
        } => info(Aborted, Reason::EtagMismatch)
            .with("account_id", account)
            .with("expected_etag", expected.etag())
            .with("actual_etag", actual.etag()),
        Rejection::DestinationChanged { account } => {
            info(Aborted, Reason::EtagMismatch).with("account_id", account)
        }
        Rejection::PasswordNeeded { .. } => info(Unauthenticated, Reason::PasswordNeeded),
        Rejection::PasswordChanged { .. } => info(Unauthenticated, Reason::WrongPassword),
        Rejection::TokenNotFound { token } => {
            info(NotFound, Reason::TokenNotFound).with("token", token)
        }
        Rejection::TokenEnded { .. } => info(Unauthenticated, Reason::WrongToken),
        Rejection::OutOfScope { needed } => {
            info(PermissionDenied, Reason::OutOfScope).with_optional("scope", *needed)
        }
        Rejection::RequestExpired { seen, oldest } => {
            info(FailedPrecondition, Reason::RequestExpired)
                .with("seen_revision", seen)
                .with("oldest_revision", oldest)
        }
        Rejection::TimedRequestExpired { time, floor } => {
            info(FailedPrecondition, Reason::RequestExpired)
                .with("time_ms", time.0)
                .with("floor_ms", floor.0)
        }
        Rejection::RequestReused { request } => {
            info(InvalidArgument, Reason::RequestReused).with("request_id", request)
        }
        Rejection::RequestFromFuture { seen, revision } => {
            info(FailedPrecondition, Reason::RequestFromFuture)
                .with("seen_revision", seen)
                .with("revision", revision)
        }
        Rejection::TimedRequestFromFuture { time, now } => {
            info(FailedPrecondition, Reason::RequestFromFuture)
                .with("time_ms", time.0)
                .with("now_ms", now.0)
        }
    }
}

/// Key in the gRPC error metadata for the id of an account or group.
fn id_key(kind: ObjectKind) -> &'static str {
    match kind {
        ObjectKind::User | ObjectKind::Service => "account_id",
        ObjectKind::Group => "group_id",
    }
}
