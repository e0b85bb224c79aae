//! Tests for the gRPC code and reason of each error.

use quorid_directory::{
    AttributeValue, LOGIN_NAME, ObjectId, ObjectKind, ObjectSelector, OwnershipReason, Rejection,
    RequestId, Revision, Role, Schema, SchemaViolation, Username,
};
use quorid_service::{ClusterMember, DiskShortage, Fault};

use super::*;

fn wire(error: impl Into<ServiceError>) -> (Code, Reason, HashMap<String, String>) {
    let status = to_status(error.into());
    let info = status
        .get_details_error_info()
        .expect("every error has a reason");
    assert_eq!(info.domain, DOMAIN);
    assert!(!status.message().is_empty());
    (status.code(), Reason::from(&*info.reason), info.metadata)
}

fn error_of(rejection: Rejection) -> ServiceError {
    ServiceError::rejected(rejection, Revision(255))
}

fn id() -> ObjectId {
    ObjectId::from_bytes([7; 16])
}

fn member() -> ClusterMember {
    ClusterMember {
        id: 2,
        server: "n2=10.0.0.2:7401,10.0.0.2:7400".parse().expect("a server"),
        voter: true,
    }
}

/// Asserts that each error is converted to the given gRPC code and reason.
fn assert_on_the_wire<E: Into<ServiceError>>(table: impl IntoIterator<Item = (E, Code, Reason)>) {
    for (error, code, reason) in table {
        let error = error.into();
        let said = format!("{error:?}");
        let (actual_code, actual_reason, _) = wire(error);
        assert_eq!((actual_code, actual_reason), (code, reason), "{said}");
    }
}

fn of_rejections<const N: usize>(
    table: [(Rejection, Code, Reason); N],
) -> [(ServiceError, Code, Reason); N] {
    table.map(|(rejection, code, reason)| (error_of(rejection), code, reason))
}

#[test]
fn each_rejection_of_a_change_has_its_code_and_reason() {
    let name = Username::parse("ana").expect("valid");
    let account = id();
    let email = Schema::builtin().by_name("mail");
    let email = email.expect("an attribute").number;
    let rejections = [
        (
            Rejection::ValueTaken {
                attribute: LOGIN_NAME.into(),
                value: AttributeValue::Text("ana".to_owned()),
                kind: ObjectKind::User,
                holder: id(),
                ownership: OwnershipReason::Current,
            },
            Code::AlreadyExists,
            Reason::LoginNameTaken,
        ),
        (
            Rejection::ValueTaken {
                attribute: email.into(),
                value: AttributeValue::Text("ana@example.org".to_owned()),
                kind: ObjectKind::User,
                holder: id(),
                ownership: OwnershipReason::Current,
            },
            Code::AlreadyExists,
            Reason::ValueTaken,
        ),
        (
            Rejection::SchemaViolation {
                attribute: email.into(),
                violation: SchemaViolation::TooMany { values_max: 16 },
            },
            Code::InvalidArgument,
            Reason::SchemaViolation,
        ),
        (
            Rejection::NotPermitted {
                attribute: Some(email.into()),
                role: Role::UserManager,
            },
            Code::PermissionDenied,
            Reason::NotPermitted,
        ),
        (
            Rejection::NotFound {
                object: ObjectSelector::Username(name),
            },
            Code::NotFound,
            Reason::AccountNotFound,
        ),
        (
            Rejection::NotDeleted {
                object: ObjectSelector::Username(Username::parse("ana").expect("valid")),
            },
            Code::NotFound,
            Reason::DeletedNotFound,
        ),
        (
            Rejection::NotReserved {
                name: Username::parse("ana").expect("valid"),
            },
            Code::FailedPrecondition,
            Reason::NotReserved,
        ),
        (
            Rejection::VersionMismatch {
                account,
                expected: Revision(16),
                actual: Revision(17),
            },
            Code::Aborted,
            Reason::EtagMismatch,
        ),
        (
            Rejection::PasswordNeeded { account },
            Code::Unauthenticated,
            Reason::PasswordNeeded,
        ),
        (
            Rejection::PasswordChanged { account },
            Code::Unauthenticated,
            Reason::WrongPassword,
        ),
    ];
    assert_on_the_wire(of_rejections(rejections));
}

#[test]
fn each_rejection_of_a_request_has_its_code_and_reason() {
    let request: RequestId = "00000000-0000-83e8-bcce-b302099a8057"
        .parse()
        .expect("valid");
    let (early, late) = (Revision(1), Revision(2));
    let rejections = [
        (
            Rejection::RequestExpired {
                seen: early,
                oldest: late,
            },
            Code::FailedPrecondition,
            Reason::RequestExpired,
        ),
        (
            Rejection::RequestReused { request },
            Code::InvalidArgument,
            Reason::RequestReused,
        ),
        (
            Rejection::RequestFromFuture {
                seen: late,
                revision: early,
            },
            Code::FailedPrecondition,
            Reason::RequestFromFuture,
        ),
    ];
    assert_on_the_wire(of_rejections(rejections));
}

#[test]
fn each_denial_has_its_code_and_reason() {
    let denials = [
        (
            AccessDenied::LoginNeeded,
            Code::Unauthenticated,
            Reason::LoginNeeded,
        ),
        (
            AccessDenied::MalformedLogin,
            Code::Unauthenticated,
            Reason::LoginNeeded,
        ),
        (
            AccessDenied::AdminNeeded { what: "this" },
            Code::PermissionDenied,
            Reason::OperatorNeeded,
        ),
        (
            AccessDenied::CertificateRevoked,
            Code::Unauthenticated,
            Reason::CertificateRevoked,
        ),
        (
            AccessDenied::PasswordNeeded,
            Code::Unauthenticated,
            Reason::PasswordNeeded,
        ),
        (
            AccessDenied::WrongPassword,
            Code::Unauthenticated,
            Reason::WrongPassword,
        ),
        (
            AccessDenied::PasswordChanged,
            Code::Unauthenticated,
            Reason::WrongPassword,
        ),
    ];
    assert_on_the_wire(denials);
}

#[test]
fn retryable_errors_have_their_code_and_reason() {
    let behind = ServerUnavailable::Behind {
        wanted: Revision(9),
        applied: Revision(8),
    };
    let unavailable = [
        (
            ServerUnavailable::NotLeader {
                leader: None,
                term: 3,
            },
            Code::Unavailable,
            Reason::NotLeader,
        ),
        (
            ServerUnavailable::NoQuorum,
            Code::Unavailable,
            Reason::NoQuorum,
        ),
        (
            ServerUnavailable::OutcomeUnknown,
            Code::Unavailable,
            Reason::OutcomeUnknown,
        ),
        (behind, Code::Unavailable, Reason::Behind),
        (
            ServerUnavailable::ShuttingDown,
            Code::Unavailable,
            Reason::ShuttingDown,
        ),
        (
            ServerUnavailable::Fault(Fault::new("syncing", "disk")),
            Code::Unavailable,
            Reason::Fault,
        ),
    ];
    let own = [
        (
            ServiceError::Password(PasswordHashingError::Busy { queue: 64 }),
            Code::ResourceExhausted,
            Reason::Busy,
        ),
        (
            ServiceError::TooManyFailures {
                wait: Duration::from_secs(4),
            },
            Code::ResourceExhausted,
            Reason::TooManyFailures,
        ),
        (
            ServiceError::InsufficientStorage {
                in_detail: false,
                shortage: std::sync::Arc::new(DiskShortage {
                    low: Vec::new(),
                    silent: Vec::new(),
                }),
            },
            Code::ResourceExhausted,
            Reason::InsufficientStorage,
        ),
        (
            ServiceError::Fault(Fault::new("counting", "a bug")),
            Code::Internal,
            Reason::Fault,
        ),
        (
            ServiceError::Fault(Fault::new("reading", std::io::Error::other("damaged"))),
            Code::Unavailable,
            Reason::Fault,
        ),
    ];
    assert_on_the_wire(unavailable);
    assert_on_the_wire(own);
}

#[test]
fn errors_name_the_owner_of_a_value_and_both_etags() {
    let (_, _, metadata) = wire(error_of(Rejection::ValueTaken {
        attribute: LOGIN_NAME.into(),
        value: AttributeValue::Text("ana".to_owned()),
        kind: ObjectKind::User,
        holder: id(),
        ownership: OwnershipReason::Deleted,
    }));
    assert_eq!(metadata["held"], "deleted");
    assert_eq!(metadata["login_name"], "ana");
    assert_eq!(metadata["account_id"], id().to_string());
    let stale = || {
        error_of(Rejection::VersionMismatch {
            account: id(),
            expected: Revision(16),
            actual: Revision(255),
        })
    };
    let message = to_status(stale()).message().to_owned();
    assert!(message.contains("has etag ff, not 10"), "{message}");
    let (_, _, metadata) = wire(stale());
    assert_eq!(
        (
            metadata["expected_etag"].as_str(),
            metadata["actual_etag"].as_str()
        ),
        ("10", "ff")
    );
}

#[test]
fn not_leader_error_names_the_leader() {
    let (_, _, metadata) = wire(ServerUnavailable::NotLeader {
        leader: Some(member()),
        term: 5,
    });
    assert_eq!(metadata["leader_address"], "10.0.0.2:7400");
    assert_eq!(metadata["leader_id"], "2");
    assert_eq!(metadata["term"], "5");
    let (_, _, metadata) = wire(ServerUnavailable::NotLeader {
        leader: None,
        term: 5,
    });
    assert!(!metadata.contains_key("leader_address"));
}

#[test]
fn undecodable_messages_are_invalid_arguments() {
    let invalid = Status::internal("failed to decode Protobuf message: invalid string value");
    let large = Status::out_of_range("Error, decoded message length too large: found 70000 bytes");
    for status in [invalid, large] {
        let mapped = malformed_message(&status).expect("mapped");
        assert_eq!(mapped.code(), Code::InvalidArgument);
        assert_eq!(
            mapped.get_details_error_info().expect("reason").reason,
            Reason::InvalidMessage.as_str()
        );
        assert!(mapped.message().contains(status.message()));
    }
    assert!(malformed_message(&Status::internal("something else")).is_none());
    assert!(
        malformed_message(&to_status(ServiceError::Fault(Fault::new(
            "syncing", "disk"
        ))))
        .is_none()
    );
}

#[test]
fn busy_error_has_a_retry_delay() {
    let status = to_status(ServiceError::Password(PasswordHashingError::Busy {
        queue: 64,
    }));
    let retry = status.get_details_retry_info().expect("retry info");
    assert_eq!(retry.retry_delay, Some(RETRY_AFTER));
}

/// `quorid cluster add` repeats its request while the error has this key.
#[test]
fn a_server_that_is_catching_up_is_named_in_the_metadata() {
    let name = "s4".to_owned();
    let (_, _, metadata) = wire(MembershipError::CatchingUp { name });
    assert_eq!(metadata["catching_up"], "s4");
}

#[test]
fn each_error_has_an_http_status_and_says_whether_a_write_may_have_been_applied() {
    let rejected = |rejection| to_status(error_of(rejection));
    let stale = Rejection::VersionMismatch {
        account: id(),
        expected: Revision(16),
        actual: Revision(17),
    };
    let cycle = Rejection::GroupCycle {
        group: id(),
        member: id(),
    };
    let request = RequestId::new(Revision(1), 1);
    let full = ServiceError::InsufficientStorage {
        in_detail: false,
        shortage: std::sync::Arc::new(DiskShortage {
            low: Vec::new(),
            silent: Vec::new(),
        }),
    };
    for (status, expected, is_unknown) in [
        (RequestError::PageSize(-1).into(), 400, false),
        (to_status(AccessDenied::WrongToken.into()), 401, false),
        (to_status(AccessDenied::PasswordNeeded.into()), 403, false),
        (Status::unimplemented("no such method"), 404, false),
        (rejected(cycle), 409, false),
        (rejected(stale), 412, false),
        (rejected(Rejection::RequestReused { request }), 422, false),
        (too_many_requests(), 429, false),
        (Status::internal("a bug"), 500, true),
        (starting(), 503, false),
        (to_status(ServiceError::KeysPending), 503, false),
        (shutting_down(), 503, true),
        (deadline_exceeded(Duration::from_secs(1)), 504, true),
        (to_status(full), 507, false),
    ] {
        assert_eq!(http_status(&status).as_u16(), expected, "{status:?}");
        assert_eq!(is_outcome_unknown(&status), is_unknown, "{status:?}");
    }
}

#[test]
fn invalid_requests_name_their_field_as_json_shows_it() {
    let value = |attribute: &str| RequestError::Value {
        attribute: attribute.to_owned(),
        why: ValueError::Empty,
    };
    let label = RequestError::Argument {
        field: "label",
        why: ValueError::Empty,
    };
    for (error, expected) in [
        (value("mail"), Some("attributes.mail")),
        (value("real_name"), Some("full_name")),
        (label, Some("label")),
        (RequestError::PageSize(-1), Some("limit")),
        (RequestError::PageToken(String::new()), Some("cursor")),
        (RequestError::Message(String::new()), None),
    ] {
        let status = Status::from(error);
        let info = status.get_details_error_info().expect("a reason");
        assert_eq!(info.metadata.get("field").map(String::as_str), expected);
    }
}
