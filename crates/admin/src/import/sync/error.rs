//! The reasons for which a sync rejects a user's record.

use quorid_directory::InvalidNameReason;

use super::privileges::promotion_message;

/// Reason why a record is rejected. `key_name` is what the source calls its immutable key.
#[derive(Clone, Debug, thiserror::Error)]
pub(super) enum RecordError {
    #[error("it refers to a service account, and only users are synchronized")]
    ServiceAccount,
    #[error("its entry has no objectGUID, entryUUID or nsUniqueId")]
    NoEntryId,
    #[error("it has no username, and no account matches it")]
    NoUsername,
    #[error("{0}")]
    InvalidUsername(InvalidNameReason),
    #[error("line {line} has the same {what}")]
    Duplicate { line: u64, what: &'static str },
    #[error(
        "a row with a derived username needs an {key_name}, or later runs could not find its account"
    )]
    NoKey { key_name: &'static str },
    #[error(
        "`{name}` has the {key_name} {old}, but the row has {new}; spreadsheets drop leading \
         zeros, so export the file again, or format the column as text"
    )]
    LeadingZeros {
        name: String,
        key_name: &'static str,
        old: String,
        new: String,
    },
    #[error(
        "the derived username `{name}` is taken; if this is the same user, give that account the \
         row's {key_name}; otherwise give the row a username"
    )]
    DerivedNameTaken {
        name: String,
        key_name: &'static str,
    },
    #[error(
        "the account `{name}` has a different {key_name}; if that user has left, rename the \
         account and run `quorid free-name {name}`; if the source has both users, rename one of \
         them there"
    )]
    DifferentKey {
        name: String,
        key_name: &'static str,
    },
    #[error(
        "it would rename and enable the account `{name}`: was its {key_name} reused? If this is \
         the same user, use the adopt option"
    )]
    ReusedKey {
        name: String,
        key_name: &'static str,
    },
    #[error("`{name}` is managed by {owner}")]
    OtherOwner { name: String, owner: String },
    #[error(
        "the account `{name}` belongs to the source {other}; if it is the same user and that \
         source is retired, clear the account's password_source attribute"
    )]
    OtherSource { name: String, other: String },
    #[error("{explanation}")]
    UnconfirmedName { explanation: String },
    #[error(
        "the local account `{name}` has a role, so it must not depend on the source; rename it, or \
         remove its role and sync once with the adopt option"
    )]
    HasRole { name: String },
    #[error(
        "the local account `{name}` exists; if it is the same user, sync once with the adopt option"
    )]
    LocalAccount { name: String },
    #[error(
        "the account `{name}` has credentials and does not come from this source; if it is the \
         same user, use the adopt option"
    )]
    HasCredentials { name: String },
    #[error(
        "{}; check the account's history to see who controls it, then make this change manually",
        promotion_message(.name, .group)
    )]
    Promotion { name: String, group: String },
    #[error(
        "a new account would join the privileged group `{group}`; create the account and add it to \
         the group manually"
    )]
    PrivilegedNewAccount { group: String },
}
