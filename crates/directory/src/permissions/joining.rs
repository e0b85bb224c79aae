//! Privileges that come from `may_join`: whoever can add themselves to a group with a role is
//! protected like its members. So are the owners of such a group, who see and refuse its requests.

use std::collections::BTreeSet;

use super::Role;
use crate::{
    engine::view::ObjectView,
    model::{
        id::ObjectId,
        object::SearchKey,
        schema::{MAY_JOIN, OWNED_BY, OWNED_BY_GROUP, ROLE},
        syntax::referenced,
        value::AttributeValue,
    },
};

/// Whether an object is, or is in, a group that has a role or can get one by joining others. The
/// object may be deleted. The search starts from the groups with roles, which are few.
pub(super) fn can_reach_role<O: ObjectView>(objects: &O, id: &ObjectId) -> Result<bool, O::Error> {
    let near: BTreeSet<_> = objects.groups_of(id)?.into_iter().chain([*id]).collect();
    let mut next = Vec::new();
    for role in Role::ALL {
        let value = AttributeValue::Text(role.as_str().to_owned());
        next.extend(objects.indexed(&SearchKey::new(ROLE, &value))?);
    }
    let mut known = BTreeSet::new();
    while let Some(id) = next.pop() {
        if near.contains(&id) {
            return Ok(true);
        }
        if known.insert(id)
            && let Some(group) = objects.object(&id)?
        {
            next.extend(objects.nested_groups(&id)?);
            next.extend(group.values(MAY_JOIN).iter().filter_map(referenced));
            next.extend(group.values(OWNED_BY).iter().filter_map(referenced));
            next.extend(group.values(OWNED_BY_GROUP).iter().filter_map(referenced));
        }
    }
    Ok(false)
}
