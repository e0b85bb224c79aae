//! Pages on which admins manage accounts: details, imports, invitations and inactive users.

pub(crate) mod account;
pub(crate) mod importing;
pub(crate) mod inactive;
pub(crate) mod invitations;
