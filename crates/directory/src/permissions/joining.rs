//! Privileges that come from `may_join`: whoever can add themselves to a group with a role is
//! protected like its members. So are the owners of such a group, who see and deny its requests.

use std::collections::BTreeSet;

use super::groups_with_roles;
use crate::{
    engine::view::ObjectView,
    model::{
        id::ObjectId,
        schema::{MAY_JOIN, OWNED_BY, OWNED_BY_GROUP},
    },
};

/// Whether an object has a role, can get one by joining groups, or owns a privileged group, either
/// itself or through a group that contains it. The object may be deleted. The search starts from
/// the groups with roles, which are few. Only admins change a privileged object.
pub fn is_privileged<O: ObjectView>(objects: &O, id: &ObjectId) -> Result<bool, O::Error> {
    let self_and_groups: BTreeSet<_> = objects.groups_of(id)?.into_iter().chain([*id]).collect();
    // Every object in `pending` is privileged. A group passes that on to its nested groups, to
    // those who may join it, and to its owners.
    let mut pending = groups_with_roles(objects)?;
    let mut visited = BTreeSet::new();
    while let Some(id) = pending.pop() {
        if self_and_groups.contains(&id) {
            return Ok(true);
        }
        if visited.insert(id)
            && let Some(group) = objects.object(&id)?
        {
            pending.extend(objects.nested_groups(&id)?);
            pending.extend(group.referenced_ids(MAY_JOIN));
            pending.extend(group.referenced_ids(OWNED_BY));
            pending.extend(group.referenced_ids(OWNED_BY_GROUP));
        }
    }
    Ok(false)
}
