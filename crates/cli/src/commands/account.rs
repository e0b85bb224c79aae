//! The commands for one account.

pub(crate) mod check_password;
pub(crate) mod create;
pub(crate) mod delete;
pub(crate) mod disable;
pub(crate) mod lookup;
pub(crate) mod modify;
pub(crate) mod operating_user;
pub(crate) mod password_link;
pub(crate) mod reverse_lookup;
pub(crate) mod ssh_keys;
