//! The search for an admin who stays, before an automatic writer disables another.

use std::collections::BTreeSet;

use super::Role;
use crate::{
    authentication::factor::has_credential,
    engine::view::StateView,
    model::{
        Time,
        object::{DirectoryObject, ObjectKind, SearchKey},
        schema::ROLE,
        value::AttributeValue,
    },
};

/// Number of members of each group that are searched.
const MEMBERS_MAX: usize = 256;

/// Whether a user for whom `counts` is true can log in, and is an admin without an expiry.
pub(crate) fn has_permanent_admin<V: StateView>(
    view: &V,
    now: Time,
    counts: impl Fn(&DirectoryObject) -> Result<bool, V::Error>,
) -> Result<bool, V::Error> {
    let role = AttributeValue::Text(Role::Operator.as_str().to_owned());
    let mut groups = view.indexed(&SearchKey::new(ROLE, &role))?;
    let mut known = BTreeSet::new();
    while let Some(group) = groups.pop() {
        for id in view.members(&group, ObjectKind::User, MEMBERS_MAX)? {
            if let Some(user) = view.object(&id)?
                && view.membership_end(&group, &id)?.is_none()
                && user.may_log_in(now)
                && user.expires() == Time::NEVER
                && has_credential(&user)
                && counts(&user)?
            {
                return Ok(true);
            }
        }
        for inner in view.nested_groups(&group)? {
            if view.membership_end(&group, &inner)?.is_none() && known.insert(inner) {
                groups.push(inner);
            }
        }
    }
    Ok(false)
}
