//! Pages for group membership: members, rules, requests, reviews and temporary access.

pub(crate) mod joining;
pub(crate) mod memberships;
pub(crate) mod requests;
pub(crate) mod review;
pub(crate) mod rule;
