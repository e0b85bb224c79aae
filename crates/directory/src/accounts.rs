//! The types of accounts and their lifecycle: invitations, name confirmation, last logins,
//! inactivity and holds. Credentials are in `authentication`.

pub(crate) mod account_invitation;
pub(crate) mod account_type;
pub(crate) mod holds;
pub(crate) mod inactivity;
pub(crate) mod invitation;
pub(crate) mod last_login;
pub(crate) mod login_alias;
pub(crate) mod name_confirmation;
