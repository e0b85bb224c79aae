//! Encodes and decodes rejections: errors of commands that break a rule. They are stored in the
//! outcomes of the commands.

use quorid_directory::{OwnershipReason, Rejection, SchemaViolation, Time};
use quorid_storage::Fault;

use crate::{
    codec::{ProtobufFieldCodec, stored_oneof},
    proto,
};

stored_oneof! {
    Rejection as rejection::Rejection in Rejection.rejection, required as "rejection" {
        ValueTaken { attribute, value, kind, holder, ownership } =>
            ValueTaken(proto::ValueTaken { attribute, value, kind, holder, held: ownership }),
        SchemaViolation { attribute, violation } => SchemaViolation(proto::SchemaViolation { attribute, violation }),
        ReferenceInvalid { attribute, value } => ReferenceInvalid(proto::ReferenceInvalid { attribute, value }),
        ChangedSince { revision, id, kind, attribute, later } =>
            ChangedSince(proto::ChangedSince { revision, id, kind, attribute, later }),
        NotReversible { revision, why } => NotReversible(proto::NotReversible { revision, why }),
        NotPermitted { attribute, role } => NotPermitted(proto::NotPermitted { attribute, role }),
        WrongKind { id, expected, actual } => WrongKind(proto::WrongKind { id, expected, actual }),
        GroupCycle { group, member } => GroupCycle(proto::GroupCycle { group, member }),
        FeatureLevel { needed, current } => FeatureLevel(proto::FeatureLevel { needed, is: current }),
        LevelTooLow { to, current } => LevelTooLow(proto::LevelTooLow { to, is: current }),
        VersionMismatch { account, expected, actual } =>
            VersionMismatch(proto::VersionMismatch { account, expected, actual }),
        RequestExpired { seen, oldest } => RequestExpired(proto::RequestExpired { seen, oldest }),
        RequestFromFuture { seen, revision } => RequestFromFuture(proto::RequestFromFuture { seen, revision }),
        TimedRequestExpired { time, floor } =>
            TimedRequestExpired(proto::TimedRequestExpired { time_ms: time, floor_ms: floor }),
        TimedRequestFromFuture { time, now } =>
            TimedRequestFromFuture(proto::TimedRequestFromFuture { time_ms: time, now_ms: now }),
        NoChange { revision } => NoChange(revision),
        AttributeExists { attribute } => AttributeExists(attribute),
        NotFound { object } => NotFound(object),
        NotDeleted { object } => NotDeleted(object),
        NotReserved { name } => NotReserved(name),
        SourceExists { name } => SourceExists(name),
        SourceChanged { name } => SourceChanged(name),
        DestinationChanged { account } => DestinationChanged(account),
        LimitExceeded { limit } => LimitExceeded(limit),
        PasswordNeeded { account } => PasswordNeeded(account),
        PasswordChanged { account } => PasswordChanged(account),
        TokenNotFound { token } => TokenNotFound(token),
        TokenEnded { token } => TokenEnded(token),
        AppNotOpen { app } => AppNotOpen(app),
        SecondFactorNeeded { account } => SecondFactorNeeded(account),
        FreshLoginNeeded { account } => FreshLoginNeeded(account),
        FactorRefused { token } => FactorRefused(token),
        CodesLocked { until } => CodesLocked(until),
        MembersNotSettled { group, change } => MembersNotSettled(proto::MembersNotSettled { group, change }),
        StagingFailed { group } => StagingFailed(group),
        Provider(why) => Provider(why),
        Delegation(why) => Delegation(why),
        OutOfScope { needed } => OutOfScope(needed),
        RequestReused { request } => RequestReused(request),
    }
}

stored_oneof! {
    SchemaViolation as schema_violation::Violation, required as "violation" {
        Unknown => Unknown(proto::Nothing {}),
        Kind => Kind(proto::Nothing {}),
        Required => Required(proto::Nothing {}),
        TooMany { values_max } => TooMany(values_max),
        Value => Value(proto::Nothing {}),
        PosixName => PosixName(proto::Nothing {}),
        OnlyGroupOfApp => OnlyGroupOfApp(proto::Nothing {}),
        ReadOnly => ReadOnly(proto::Nothing {}),
        ClaimWithoutSource => ClaimWithoutSource(proto::Nothing {}),
        ClaimForStaff => ClaimForStaff(proto::Nothing {}),
        NoSuchGroup => NoSuchGroup(proto::Nothing {}),
        PrivilegedGroup => PrivilegedGroup(proto::Nothing {}),
        ProviderRenamed => ProviderRenamed(proto::Nothing {}),
        ProviderAndClient => ProviderAndClient(proto::Nothing {}),
        NoFlowLeft => NoFlowLeft(proto::Nothing {}),
        PlainHttp => PlainHttp(proto::Nothing {}),
        ConflictingOption { reason } => ConflictingOption(reason),
        OwnerCycle => OwnerCycle(proto::Nothing {}),
        InvalidRule => InvalidRule(proto::Nothing {}),
        RuleAndOtherSource => RuleAndOtherSource(proto::Nothing {}),
        AgainstRule => AgainstRule(proto::Nothing {}),
        RulePromotes => RulePromotes(proto::Nothing {}),
        LastAdmin => LastAdmin(proto::Nothing {}),
        PasswordAtSource => PasswordAtSource(proto::Nothing {}),
        LinkWhileDisabled => LinkWhileDisabled(proto::Nothing {}),
    }
}

impl ProtobufFieldCodec<Option<proto::value_taken::Held>> for OwnershipReason {
    fn store(&self) -> Option<proto::value_taken::Held> {
        use proto::value_taken::Held as Kind;
        match self {
            Self::Current => None,
            Self::Deleted => Some(Kind::Deleted(proto::Nothing {})),
            Self::Reserved(until) => Some(Kind::ReservedUntilMs(until.0)),
        }
    }

    fn load(message: Option<proto::value_taken::Held>) -> Result<Self, Fault> {
        use proto::value_taken::Held as Kind;
        Ok(match message {
            None => Self::Current,
            Some(Kind::Deleted(_)) => Self::Deleted,
            Some(Kind::ReservedUntilMs(until)) => Self::Reserved(Time(until)),
        })
    }
}
