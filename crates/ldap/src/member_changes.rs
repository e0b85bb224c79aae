//! Conversion of modifications of `member`, `uniqueMember` and `memberUid` to edits of a group's
//! members.
//!
//! `member` and `uniqueMember` have the direct members. `memberUid` also has the accounts of nested
//! groups, and a change of `memberUid` never modifies those groups.
//!
//! A *nested group* is a group that is a member of the changed group, directly or indirectly.

use std::collections::{BTreeMap, BTreeSet};

use ldap3_proto::proto::LdapResultCode;
use quorid_directory::{
    GROUP_NAME, GroupMemberEdits, GroupName, ObjectId, ObjectKind, ObjectSelector, Username,
};
use quorid_formats::ldap::dn::Dn;
use quorid_service::{Reader, ServiceError};

use super::{
    modifications::{LdapAttributeModification, LdapModificationKind, invalid},
    results::LdapError,
    search::parse,
    tree::{DnTarget, LdapTreeLayout},
};

const MEMBER_UID: &str = "memberuid";
/// Number of members that a request reads or looks up before other tasks can use the thread.
const MEMBERS_PER_YIELD: usize = 100;

/// Whether an attribute, in lower case, lists the members of a group.
pub(super) fn is_member_attribute(name: &str) -> bool {
    ["member", "uniquemember", MEMBER_UID].contains(&name)
}

/// Values of `cn` in the DNs that clients write into a group without members.
const PLACEHOLDERS: [&str; 5] = [
    "dummy",
    "empty",
    "empty-membership-placeholder",
    "nobody",
    "null",
];

/// Returns the accounts and groups that a modification names. The class `groupOfNames` requires a
/// member, so clients write a placeholder into an empty group: an empty DN, or one such as
/// `cn=empty-membership-placeholder`. These are left out.
pub(super) fn named_members(
    tree: &LdapTreeLayout,
    change: &LdapAttributeModification,
) -> Result<Vec<ObjectSelector>, LdapError> {
    let mut members = Vec::new();
    for value in &change.values {
        if value.trim().is_empty() {
            continue;
        }
        if change.name == MEMBER_UID {
            let name = Username::parse(value).map_err(|error| invalid("memberUid", &error))?;
            members.push(ObjectSelector::Username(name));
            continue;
        }
        let dn = parse(value)?;
        let entry = tree.entry_kind(&dn);
        let is_placeholder = matches!(entry, DnTarget::Nowhere { .. }) && has_placeholder_name(&dn);
        if !is_placeholder {
            let (_, member) = tree.object(entry)?;
            members.push(member);
        }
    }
    Ok(members)
}

/// Whether a DN consists of only a `cn` with one of the [`PLACEHOLDERS`].
fn has_placeholder_name(dn: &Dn) -> bool {
    let [rdn] = dn.parts() else { return false };
    let is_value = |placeholder: &&str| placeholder.eq_ignore_ascii_case(&rdn.value);
    rdn.attribute == "cn" && PLACEHOLDERS.iter().any(is_value)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Edit {
    Add,
    Remove,
}

/// Members of an existing group while the modifications of a request are applied.
pub(super) struct LdapMembersDraft<'a> {
    reader: &'a Reader,
    group: ObjectId,
    /// Whether adding an existing member or deleting a missing one is allowed.
    is_permissive: bool,
    /// Whether the request changes only `memberUid`, and so cannot remove a nested group.
    keeps_groups: bool,
    /// The edits of the group's direct members so far.
    edits: BTreeMap<ObjectSelector, Edit>,
    /// For each attribute value that the request has changed, whether it is now present. A client
    /// may send the same change in several attributes, so each attribute is checked separately.
    changed_values: BTreeMap<(&'a str, ObjectSelector), bool>,
    /// Attributes whose stored values the request has replaced.
    replaced: BTreeSet<&'a str>,
    /// Cache of whether a group is nested in this one.
    nested: BTreeMap<ObjectId, bool>,
}

/// How an account or group is a member of a group.
#[derive(Default)]
struct Membership {
    is_direct: bool,
    /// Name of a nested group that contains it.
    nested_group: Option<String>,
}

impl<'a> LdapMembersDraft<'a> {
    pub(super) fn new(reader: &'a Reader, group: ObjectId, is_permissive: bool) -> Self {
        Self {
            reader,
            group,
            is_permissive,
            keeps_groups: false,
            edits: BTreeMap::new(),
            changed_values: BTreeMap::new(),
            replaced: BTreeSet::new(),
            nested: BTreeMap::new(),
        }
    }

    /// Applies the modifications of a request in their order, and returns the edits.
    pub(super) async fn apply_all(
        mut self,
        tree: &LdapTreeLayout,
        changes: &'a [LdapAttributeModification],
    ) -> Result<GroupMemberEdits, LdapError> {
        self.keeps_groups = changes.iter().all(|change| change.name == MEMBER_UID);
        for change in changes {
            let name = change.name.as_str();
            let members = named_members(tree, change)?.into_iter();
            let members = members.map(|member| self.as_stored(member));
            let members = members.collect::<Result<Vec<_>, _>>()?;
            let edit = match change.action {
                LdapModificationKind::Add => Edit::Add,
                LdapModificationKind::Delete if !change.values.is_empty() => Edit::Remove,
                // A deletion without values is a replacement with an empty list.
                LdapModificationKind::Delete | LdapModificationKind::Replace => {
                    self.replace(name, members).await?;
                    continue;
                }
            };
            for (index, member) in members.into_iter().enumerate() {
                self.change_value(name, member, edit)?;
                if index % MEMBERS_PER_YIELD == MEMBERS_PER_YIELD - 1 {
                    self.reader.wait_for_turn().await;
                }
            }
        }
        let mut add = Vec::new();
        let mut remove = Vec::new();
        for (member, edit) in self.edits {
            match edit {
                Edit::Add => add.push(member),
                Edit::Remove => remove.push(member),
            }
        }
        Ok(GroupMemberEdits { add, remove })
    }

    /// Replaces the name of a group by its stored spelling, which may differ in case.
    fn as_stored(&self, member: ObjectSelector) -> Result<ObjectSelector, ServiceError> {
        if member.kind() != ObjectKind::Group {
            return Ok(member);
        }
        let group = self.reader.find(&member)?;
        let stored =
            group.and_then(|group| selector(group.kind, group.text(GROUP_NAME).to_owned()));
        Ok(stored.unwrap_or(member))
    }

    /// Adds or deletes one value of the attribute `name`.
    fn change_value(
        &mut self,
        name: &'a str,
        member: ObjectSelector,
        edit: Edit,
    ) -> Result<(), LdapError> {
        let stored = self.membership(&member)?;
        // Only `memberUid` shows the accounts of nested groups.
        let nested_group = if name == MEMBER_UID {
            stored.nested_group
        } else {
            None
        };
        let was_present =
            !self.replaced.contains(name) && (stored.is_direct || nested_group.is_some());
        // An earlier modification of this value in the request overrides the stored state.
        let is_present = self
            .changed_values
            .insert((name, member.clone()), edit == Edit::Add)
            .unwrap_or(was_present);
        match (edit, nested_group) {
            (Edit::Add, _) if is_present && !self.is_permissive => {
                return Err(LdapError::value_exists(name));
            }
            // A nested group already provides this `memberUid`, so no direct member is added.
            (Edit::Add, Some(_)) if !stored.is_direct => {}
            (Edit::Add, _) => drop(self.edits.insert(member, Edit::Add)),

            (Edit::Remove, _) if !is_present && !self.is_permissive => {
                return Err(LdapError::no_such_value(name));
            }
            // The deletion cannot take effect while the nested group still provides the value.
            (Edit::Remove, Some(group)) if self.keeps_groups => {
                return Err(nested_member_error(&member, &group));
            }
            // No direct membership is stored, so only an earlier addition in this request is
            // undone.
            (Edit::Remove, _) if !stored.is_direct => drop(self.edits.remove(&member)),
            (Edit::Remove, _) => drop(self.edits.insert(member, Edit::Remove)),
        }
        Ok(())
    }

    /// Replaces all values of the attribute `name` by `members`. Stored members that are not
    /// listed are removed, and listed ones that are not stored are added.
    async fn replace(
        &mut self,
        name: &'a str,
        members: Vec<ObjectSelector>,
    ) -> Result<(), LdapError> {
        // `missing` starts with all listed members. Those that the group already has are taken out
        // below.
        let mut missing: BTreeSet<_> = members.into_iter().collect();
        self.replaced.insert(name);
        self.changed_values.retain(|(other, _), _| *other != name);
        self.changed_values
            .extend(missing.iter().map(|member| ((name, member.clone()), true)));
        let is_member_uid = name == MEMBER_UID;
        let required_direct = is_member_uid.then(|| self.required_direct_members(&missing));
        let required_direct = required_direct.unwrap_or_default();
        // The earlier edits of this request are discarded. `memberUid` lists no groups, so its
        // replacement keeps the edits of groups.
        self.edits
            .retain(|member, _| is_member_uid && member.kind() == ObjectKind::Group);
        let mut stored = if is_member_uid {
            self.reader.accounts_in(&self.group)?
        } else {
            self.reader.members(&self.group)
        };
        while !stored.has_ended() {
            for (kind, member_name) in self.reader.next_members(&mut stored, MEMBERS_PER_YIELD)? {
                let Some(member) = selector(kind, member_name) else {
                    continue;
                };
                let is_listed = missing.remove(&member);
                if is_listed {
                    continue;
                }
                if is_member_uid
                    && self.keeps_groups
                    && let Some(group) = self.membership(&member)?.nested_group
                {
                    return Err(nested_member_error(&member, &group));
                }
                self.edits.insert(member, Edit::Remove);
            }
            self.reader.wait_for_turn().await;
        }
        for member in missing.into_iter().chain(required_direct) {
            self.edits.insert(member, Edit::Add);
        }
        Ok(())
    }

    /// Returns the accounts of a new `memberUid` list that must become direct members even if the
    /// stored group already shows them: those that the request has added before, or all of them if
    /// it removes a nested group, which may be their only way into this group.
    fn required_direct_members(&self, listed: &BTreeSet<ObjectSelector>) -> Vec<ObjectSelector> {
        let removes_group = self
            .edits
            .iter()
            .any(|(member, edit)| member.kind() == ObjectKind::Group && *edit == Edit::Remove);
        listed
            .iter()
            .filter(|member| removes_group || self.edits.get(*member) == Some(&Edit::Add))
            .cloned()
            .collect()
    }

    /// Returns how an account or group belongs to this group in the stored state, before the
    /// request.
    fn membership(&mut self, member: &ObjectSelector) -> Result<Membership, ServiceError> {
        let mut membership = Membership::default();
        let Some(member) = self.reader.find(member)? else {
            return Ok(membership);
        };
        for parent in self.reader.memberships(&member.id)? {
            if parent.id == self.group {
                membership.is_direct = parent.is_direct;
            } else if parent.is_direct && self.is_nested(parent.id)? {
                membership.nested_group = Some(parent.name);
            }
        }
        Ok(membership)
    }

    fn is_nested(&mut self, group: ObjectId) -> Result<bool, ServiceError> {
        if let Some(is_nested) = self.nested.get(&group) {
            return Ok(*is_nested);
        }
        let parents = self.reader.memberships(&group)?;
        let is_nested = parents.iter().any(|parent| parent.id == self.group);
        self.nested.insert(group, is_nested);
        Ok(is_nested)
    }
}

fn selector(kind: ObjectKind, name: String) -> Option<ObjectSelector> {
    match kind {
        ObjectKind::Group => GroupName::from_stored(name)
            .ok()
            .map(ObjectSelector::GroupName),
        ObjectKind::User | ObjectKind::Service => Username::from_stored(name)
            .ok()
            .map(ObjectSelector::Username),
    }
}

/// Error for removing a value of `memberUid` that a nested group provides.
fn nested_member_error(member: &ObjectSelector, group: &str) -> LdapError {
    let why = format!(
        "{member} would stay in memberUid as a member of the nested group `{group}`; change that group, or edit the \
         member attribute instead"
    );
    LdapError::new(LdapResultCode::UnwillingToPerform, why)
}
