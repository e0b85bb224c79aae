//! Conversion between the types of the directory and the protobuf messages in which they are
//! stored.
//!
//! The `stored_*!` macros name the Rust type first and its protobuf type second, as in
//! `DirectoryObject as Object`. The protobuf names may differ from the Rust names.
//!
//! [`ProtobufFieldCodec`] converts in both directions. This file implements it for single values.
//! The file of each table lists the fields of its messages once, with the macros of this file. They
//! need the trait, `Fault` and `proto` in scope.
//!
//! All stored data was checked before it was written. So a field that cannot be converted means
//! that the file is damaged or that this binary is too old for it, and the conversion returns a
//! [`Fault`].

use quorid_directory::{
    AttributeNumber, ClientAddress, CommonName, DirectoryLimit, DirectorySetting, FeatureLevel,
    GroupName, Irreversible, ObjectChangeKind, ObjectId, ObjectKind, RequestId, Revision, Role,
    StoredHash, Time, Username,
};
use quorid_storage::{Fault, IntoStorageFault as _};

use super::{
    field::{missing, object_id, request_id},
    proto,
};

/// A type that is converted to and from a protobuf field of the type `F` for storage.
pub(super) trait ProtobufFieldCodec<F>: Sized {
    fn store(&self) -> F;

    fn load(field: F) -> Result<Self, Fault>;
}

/// Converts a stored field to the type that the caller needs.
pub(super) fn load<T: ProtobufFieldCodec<F>, F>(field: F) -> Result<T, Fault> {
    T::load(field)
}

/// Like [`load`], for a message that must be present. The fault for a missing one has this name.
pub(super) fn load_required<T: ProtobufFieldCodec<F>, F>(
    field: Option<F>,
    name: &'static str,
) -> Result<T, Fault> {
    T::load(field.ok_or_else(|| missing(name))?)
}

/// Encodes a value as the message `M`.
pub(super) fn encode_as<M: prost::Message>(value: &impl ProtobufFieldCodec<M>) -> Vec<u8> {
    value.store().encode_to_vec()
}

/// Implements [`ProtobufFieldCodec`] for each listed type, from one expression that encodes it and
/// one that decodes it. The first gets a reference to the value, and the second returns a `Result`:
///
/// ```text
/// stored! { Time as u64: |time| time.0, |field| Ok(Self(field)); }
/// ```
macro_rules! stored {
    ($($Type:ty as $Field:ty: |$value:ident| $store:expr, |$field:ident| $load:expr;)*) => {$(
        impl ProtobufFieldCodec<$Field> for $Type {
            fn store(&self) -> $Field {
                let $value = self;
                $store
            }

            fn load($field: $Field) -> Result<Self, Fault> {
                $load
            }
        }
    )*};
}

/// Implements [`ProtobufFieldCodec`] for a struct that is stored as a message with the same fields.
///
/// `time as time_ms` names a field that has another name in the message. With `required as "name"`,
/// the struct can also be a field of another message, and the fault for a missing one has this
/// name.
macro_rules! stored_struct {
    ($Type:ty as $Message:ident $(, required as $what:literal)? { $($field:ident $(as $stored:ident)?),* $(,)? }) => {
        impl ProtobufFieldCodec<proto::$Message> for $Type {
            fn store(&self) -> proto::$Message {
                $(let $field = self.$field.store();)*
                // Each field expands to `time_ms: time` if it is renamed, and otherwise to `time`.
                // The pattern of `load` expands in the same way.
                proto::$Message { $($($stored:)? $field),* }
            }

            fn load(proto::$Message { $($($stored:)? $field),* }: proto::$Message) -> Result<Self, Fault> {
                Ok(Self { $($field: ProtobufFieldCodec::load($field)?),* })
            }
        }

        // Only with `required as`: prost makes a field that is a message an `Option`.
        $($crate::codec::stored! {
            $Type as Option<proto::$Message>:
                |value| Some(value.store()), |field| Self::load(field.ok_or_else(|| $crate::field::missing($what))?);
        })?
    };
}

/// Implements [`ProtobufFieldCodec`] for an enum that is stored as a `oneof`. The fault for a
/// missing one has the name after `required as`.
///
/// Each row has a variant and its stored form, with the same names for the same fields. A row is
/// used in both directions: one side as a pattern, the other as an expression.
///
/// ```text
/// Lock { account, until } => Lock(proto::Lock { account_id: account, until_ms: until }),
/// ```
///
/// - `in Message.field` names a message that consists of the `oneof` alone. The enum can then also
///   be stored as that message.
/// - Variants that need more than a row have ordinary match arms after `store` and `load`, where
///   the `oneof` is called `Stored`.
macro_rules! stored_oneof {
    ($Type:ty as $module:ident::$Oneof:ident $(in $Message:ident.$oneof:ident)?, required as $what:literal {
        $($Variant:ident $(($value:ident))? $({ $($field:ident),* })? => $Stored:ident($($form:tt)*),)*
    } $(store { $($store_arms:tt)* } load { $($load_arms:tt)* })?) => {
        impl ProtobufFieldCodec<Option<proto::$module::$Oneof>> for $Type {
            fn store(&self) -> Option<proto::$module::$Oneof> {
                use proto::$module::$Oneof as Stored;
                Some(match self {
                    $(Self::$Variant $(($value))? $({ $($field),* })? => {
                        $(let $value = $value.store();)?
                        $($(let $field = $field.store();)*)?
                        Stored::$Stored($($form)*)
                    })*
                    $($($store_arms)*)?
                })
            }

            fn load(field: Option<proto::$module::$Oneof>) -> Result<Self, Fault> {
                use proto::$module::$Oneof as Stored;
                Ok(match field.ok_or_else(|| $crate::field::missing($what))? {
                    $(Stored::$Stored($($form)*) => Self::$Variant
                        $((ProtobufFieldCodec::load($value)?))?
                        $({ $($field: ProtobufFieldCodec::load($field)?),* })?,)*
                    $($($load_arms)*)?
                })
            }
        }

        // Only with `in Message.field`. A missing message is reported as a missing `oneof`.
        $($crate::codec::stored! {
            $Type as proto::$Message: |value| proto::$Message { $oneof: value.store() }, |field| Self::load(field.$oneof);
            $Type as Option<proto::$Message>: |value| Some(value.store()), |field| Self::load(field.unwrap_or_default());
        })?
    };
}

/// Implements [`ProtobufFieldCodec`] for an enum whose variants differ from those of its protobuf
/// enum.
///
/// Each row has the protobuf value first and the Rust variant second, unlike in `stored_oneof!`:
///
/// ```text
/// Totp => SecondFactor(SecondFactorKind::Totp),
/// ```
///
/// `$operation` is a constant that says what was being read, for the fault about an unknown number.
/// With `required as`, `Unspecified` is a missing field of the given name. Otherwise it needs a
/// row.
macro_rules! stored_variants {
    ($Type:ty as $ProtoEnum:ident, $operation:ident $(, required as $what:literal)? {
        $($Stored:ident => $Variant:ident $(($($fields:tt)*))?,)*
    }) => {
        impl ProtobufFieldCodec<i32> for $Type {
            fn store(&self) -> i32 {
                i32::from(match self {
                    $(Self::$Variant $(($($fields)*))? => proto::$ProtoEnum::$Stored,)*
                })
            }

            fn load(field: i32) -> Result<Self, Fault> {
                match proto::$ProtoEnum::try_from(field).or_fault($operation)? {
                    $(proto::$ProtoEnum::$Stored => Ok(Self::$Variant $(($($fields)*))?),)*
                    $(proto::$ProtoEnum::Unspecified => Err($crate::field::missing($what)),)?
                }
            }
        }
    };
}

pub(super) use {stored, stored_oneof, stored_struct, stored_variants};

impl<T: ProtobufFieldCodec<F>, F> ProtobufFieldCodec<Vec<F>> for Vec<T> {
    fn store(&self) -> Vec<F> {
        self.iter().map(T::store).collect()
    }

    fn load(field: Vec<F>) -> Result<Self, Fault> {
        field.into_iter().map(T::load).collect()
    }
}

impl<T: ProtobufFieldCodec<F>, F> ProtobufFieldCodec<Option<F>> for Option<T> {
    fn store(&self) -> Option<F> {
        self.as_ref().map(T::store)
    }

    fn load(field: Option<F>) -> Result<Self, Fault> {
        field.map(T::load).transpose()
    }
}

stored! {
    bool as bool: |value| *value, |field| Ok(field);
    u32 as u32: |value| *value, |field| Ok(field);
    u64 as u64: |value| *value, |field| Ok(field);
    String as String: |value| value.clone(), |field| Ok(field);
    Vec<u8> as Vec<u8>: |value| value.clone(), |field| Ok(field);
    usize as u32: |value| u32::try_from(*value).unwrap_or(u32::MAX), |field| Ok(field as usize);
    usize as u64: |value| *value as u64, |field| Ok(usize::try_from(field).unwrap_or(usize::MAX));

    Time as u64: |time| time.0, |field| Ok(Self(field));
    FeatureLevel as u32: |level| level.0, |field| Ok(Self(field));
    AttributeNumber as u32: |number| number.0, |field| Ok(Self(field));
    Revision as u64: |revision| revision.0, |field| Ok(Self(field));
    // An optional revision is stored as a number, with 0 for `None`.
    Option<Revision> as u64: |value| value.map_or(0, |revision| revision.0), |field| Ok((field != 0).then_some(Revision(field)));
    ObjectId as Vec<u8>: |id| id.as_bytes().to_vec(), |field| object_id(&field);
    RequestId as Vec<u8>: |id| id.as_bytes().to_vec(), |field| request_id(&field);

    CommonName as String: |name| name.as_str().to_owned(), |field| Ok(Self::from_certificate(&field));
    Username as String:
        |name| name.as_str().to_owned(), |field| Self::from_stored(field).or_fault("reading a stored username");
    GroupName as String:
        |name| name.as_str().to_owned(), |field| Self::from_stored(field).or_fault("reading a stored group name");
    ClientAddress as String:
        |address| address.as_str().to_owned(), |field| Self::parse(&field).or_fault("reading a stored client address");
    StoredHash as String:
        |hash| hash.as_str().to_owned(), |field| Self::parse(&field).or_fault("reading a stored verifier");
    // A missing password hash is stored as an empty text.
    Option<StoredHash> as String:
        |hash| hash.as_ref().map_or_else(String::new, StoredHash::store),
        |field| (!field.is_empty()).then(|| load(field)).transpose();
}

/// Implements [`ProtobufFieldCodec`] for enums without fields that are stored as protobuf enums
/// with the same values.
///
/// `User(Person)` names a value that is `User` in Rust and `Person` in the protobuf enum. The text
/// before the colon names the enum in faults.
macro_rules! stored_enum {
    // The two internal `@stored` rules pick the protobuf name of a value.
    (@stored $Enum:ident $Value:ident) => { $Enum::$Value };
    (@stored $Enum:ident $Value:ident $Stored:ident) => { $Enum::$Stored };
    ($($Type:ident as $ProtoEnum:ty, $what:literal: $($Value:ident $(($Stored:ident))?)*;)*) => {$(
        impl ProtobufFieldCodec<i32> for $Type {
            fn store(&self) -> i32 {
                type ProtoEnum = $ProtoEnum;
                match self {
                    $(Self::$Value => i32::from(stored_enum!(@stored ProtoEnum $Value $($Stored)?)),)*
                }
            }

            fn load(field: i32) -> Result<Self, Fault> {
                type ProtoEnum = $ProtoEnum;
                match ProtoEnum::try_from(field).or_fault(concat!("reading a stored ", $what))? {
                    $(stored_enum!(@stored ProtoEnum $Value $($Stored)?) => Ok(Self::$Value),)*
                    ProtoEnum::Unspecified => Err(missing($what)),
                }
            }
        }
    )*};
}

pub(super) use stored_enum;

stored_enum! {
    ObjectKind as proto::Kind, "kind of object": User(Person) Group Service;
    ObjectChangeKind as proto::Done, "kind of change": Created Changed Deleted Restored Purged;
    Role as proto::Role, "role": Reader Auditor HelpDesk UserManager Operator;
    DirectoryLimit as proto::Limit, "limit":
        GroupDepth GroupsOfOne MembershipsLookedAt Numbers SiteAttributes ObjectBytes ReservedNames
        Tokens MailedLinks Passkeys SubgroupsOfDeleted SubgroupsChangedAtOnce Rules Sources;
    DirectorySetting as proto::Setting, "setting":
        History HistoryBytes Tombstones ReservedNames Lockout LockoutFailures SessionIdle
        SessionLifetime RememberedDevices FreshLogin RolesNeedSecondFactor RolesNeedFreshLogin
        VisibleAttributes Confirmations EverybodyNeedsSecondFactor AccessTokenLimit RefreshTokenLimit
        DormantAfter DormantLimit ReadLease LogArchive Events EventsBytes;
    Irreversible as proto::not_reversible::Why, "reason why a change stays":
        Password Deletion Erased Directory Token Timed;
}
