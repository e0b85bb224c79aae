//! Decides what an authenticated caller may change and see, using the rules in `quorid_directory`.

pub(crate) mod account_authorization;
pub(crate) mod authorization;
pub(crate) mod visibility;
