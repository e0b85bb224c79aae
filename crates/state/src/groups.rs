//! Tables of group memberships, staged changes and membership requests.

pub(crate) mod delegation;
pub(crate) mod group_cache;
pub(crate) mod member;
pub(crate) mod origins;
pub(crate) mod rule_cache;
pub(crate) mod settle;
pub(crate) mod staged;
