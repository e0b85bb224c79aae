//! Changes to the members of a group by SCIM requests.

use std::collections::BTreeSet;

use quorid_directory::ObjectId;
use serde_json::Value as Json;

use super::{
    attribute_paths::{AttributePath, VALUE},
    draft::PatchKind,
    entry::{as_list, text},
    errors::ScimError,
    filter::{CompareOp, Condition},
};

/// Members that a SCIM request adds to a group and removes from it.
#[derive(Debug, Default)]
pub(super) struct ScimMemberChanges {
    /// Whether the group loses all members that are not in `add`.
    pub(super) replace: bool,
    pub(super) add: BTreeSet<ObjectId>,
    pub(super) remove: BTreeSet<ObjectId>,
}

impl ScimMemberChanges {
    pub(super) fn is_empty(&self) -> bool {
        !self.replace && self.add.is_empty() && self.remove.is_empty()
    }

    /// Applies one operation of a SCIM request to the lists of members to add and to remove.
    pub(super) fn change(
        &mut self,
        action: PatchKind,
        path: &AttributePath,
        value: Option<&Json>,
    ) -> Result<(), ScimError> {
        // The SCIM sub-attribute `members.display` is derived from the member, so it is ignored in
        // requests.
        if path.sub.is_some() && !path.is_sub(VALUE) {
            return Ok(());
        }
        if action == PatchKind::Replace && path.condition.is_some() {
            let why = "a single member cannot be replaced: remove it and add the new one";
            return Err(ScimError::invalid_path(why.to_owned()));
        }
        let mut requested_ids: Vec<_> = as_list(value).iter().map(text).collect();
        if let Some(condition) = &path.condition {
            requested_ids = ids(condition).ok_or_else(|| {
                ScimError::invalid_path("use members[value eq \"…\"] with an id".to_owned())
            })?;
        }
        let mut members = BTreeSet::new();
        for id in &requested_ids {
            match id.parse::<ObjectId>() {
                Ok(id) => {
                    members.insert(id);
                }
                // An invalid id cannot belong to a group member, so there is nothing to remove.
                Err(_) if action == PatchKind::Remove => {}
                Err(_) => {
                    let why = format!("members: {id:?} is not the id of a user or a group");
                    return Err(ScimError::invalid_value(why));
                }
            }
        }
        let removes_all = path.condition.is_none() && value.is_none();
        match action {
            PatchKind::Add => {
                for member in &members {
                    self.remove.remove(member);
                }
                self.add.append(&mut members);
            }
            // Entra ID sends an operation `remove` with a list of values to remove single members.
            // According to RFC 7644, 3.5.2.2, the operation would remove all members.
            PatchKind::Remove if !removes_all => {
                for member in &members {
                    self.add.remove(member);
                }
                self.remove.append(&mut members);
            }
            PatchKind::Remove | PatchKind::Replace => {
                *self = Self {
                    replace: true,
                    add: members,
                    remove: BTreeSet::new(),
                };
            }
        }
        Ok(())
    }
}

/// Returns the ids in a condition such as `value eq "…" or value eq "…"`. `None` for conditions of
/// another form.
fn ids(condition: &Condition) -> Option<Vec<String>> {
    match condition {
        Condition::Or(any) => {
            let all: Option<Vec<_>> = any.iter().map(ids).collect();
            all.map(|all| all.concat())
        }
        Condition::Compared {
            path,
            op: CompareOp::Equal,
            value,
        } if path.attribute.eq_ignore_ascii_case(VALUE) => Some(vec![text(value)]),
        Condition::Compared { .. }
        | Condition::And(_)
        | Condition::Not(_)
        | Condition::Present(_) => None,
    }
}
