//! Tables for the lifecycle of an account: invitations and last logins.

pub(crate) mod account_invitation;
pub(crate) mod last_login;
