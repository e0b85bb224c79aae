//! The lifecycle of an account: invitations, last logins, inactivity, and security notices to its
//! owner.

pub(crate) mod account_invitations;
pub(crate) mod dormancy;
pub(crate) mod last_login;
pub(crate) mod owner_notices;
pub(crate) mod unused_invitations;
