//! Privileges that come from `may_join`: whoever can add themselves to a group with a role is
//! protected like its members. So are the owners of such a group, who see and deny its requests.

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

/// Whether an object has a role, can get one by joining groups, or owns a privileged group, either
/// itself or through a group that contains it. The object may be deleted. The search starts from
/// the groups with roles, which are few.
pub(super) fn can_reach_role<O: ObjectView>(objects: &O, id: &ObjectId) -> Result<bool, O::Error> {
    let direct: BTreeSet<_> = objects.groups_of(id)?.into_iter().chain([*id]).collect();
    let mut pending = Vec::new();
    for role in Role::ALL {
        let value = AttributeValue::Text(role.as_str().to_owned());
        pending.extend(objects.indexed(&SearchKey::new(ROLE, &value))?);
    }
    let mut visited = BTreeSet::new();
    while let Some(id) = pending.pop() {
        if direct.contains(&id) {
            return Ok(true);
        }
        if visited.insert(id)
            && let Some(group) = objects.object(&id)?
        {
            pending.extend(objects.nested_groups(&id)?);
            pending.extend(group.values(MAY_JOIN).iter().filter_map(referenced));
            pending.extend(group.values(OWNED_BY).iter().filter_map(referenced));
            pending.extend(group.values(OWNED_BY_GROUP).iter().filter_map(referenced));
        }
    }
    Ok(false)
}
