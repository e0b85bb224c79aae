//! The change history and what is built on it: earlier versions, undo, deleted objects, redaction
//! and retention.
//!
//! **Invariant:** every command that changes an object, or the directory as a whole, stores one
//! change record under its revision. An object's version is the revision of its last change.
//!
//! These leave no record: logins, wrong codes and logouts in a browser; checklists; membership
//! requests; password reset links requested by email; email invitations; used client assertions;
//! the state and secrets of provisioning targets; and the day of a token's last use or of an
//! account's last login. docs/decisions/objects.md and docs/decisions/permissions.md have the
//! reasons.

pub(crate) mod change_record;
pub(crate) mod deleted;
pub(crate) mod keys;
pub(crate) mod recorded;
pub(crate) mod redaction;
pub(crate) mod restore;
pub(crate) mod retention;
pub(crate) mod revert;
pub(crate) mod versions;
