//! Pages on which users manage their own account: profile, password, sessions, apps and linked
//! accounts.

pub(crate) mod own;
pub(crate) mod own_apps;
pub(crate) mod own_links;
pub(crate) mod profile;
