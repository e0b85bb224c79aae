//! Checks that a permanent admin remains before an automated change disables another admin.

use std::collections::BTreeSet;

use super::{Role, groups_with_role};
use crate::{
    authentication::factor::has_credential,
    engine::view::StateView,
    model::{
        Time,
        object::{DirectoryObject, ObjectKind},
    },
};

/// Number of members of each group that are searched.
const MEMBERS_MAX: usize = 256;

/// Whether there is an admin who can log in, has no expiry, and satisfies `is_eligible`.
///
/// Only memberships without an expiry (`membership_end`) count, also those of nested groups. The
/// search is bounded, so it can miss an admin in a very large group.
pub(crate) fn has_permanent_admin<V: StateView>(
    view: &V,
    now: Time,
    is_eligible: impl Fn(&DirectoryObject) -> Result<bool, V::Error>,
) -> Result<bool, V::Error> {
    let mut groups = groups_with_role(view, Role::Operator)?;
    let mut visited = BTreeSet::new();
    while let Some(group) = groups.pop() {
        for id in view.members(&group, ObjectKind::User, MEMBERS_MAX)? {
            if let Some(user) = view.object(&id)?
                && view.membership_end(&group, &id)?.is_none()
                && user.may_log_in(now)
                && user.expires() == Time::NEVER
                && has_credential(&user)
                && is_eligible(&user)?
            {
                return Ok(true);
            }
        }
        for nested in view.nested_groups(&group)? {
            if view.membership_end(&group, &nested)?.is_none() && visited.insert(nested) {
                groups.push(nested);
            }
        }
    }
    Ok(false)
}
