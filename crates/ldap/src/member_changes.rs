//! Conversion of modifications of `member`, `uniqueMember` and `memberUid` to edits of a group's
//! members.
//!
//! `member` and `uniqueMember` have the direct members. `memberUid` also has the accounts of nested
//! groups, which a change of it leaves where they are.

use std::collections::{BTreeMap, BTreeSet};

use ldap3_proto::proto::LdapResultCode;
use quorid_directory::{
    GROUP_NAME, GroupMemberEdits, GroupName, ObjectId, ObjectKind, ObjectSelector, Username,
};
use quorid_service::{Reader, ServiceError};

use super::{
    modifications::{LdapAttributeModification, LdapModificationKind, invalid},
    results::LdapError,
    search::parse,
    tree::{DnTarget, LdapTreeLayout},
};

const BY_NAME: &str = "memberuid";
/// Number of members that a request reads or looks up before other tasks can use the thread.
const AT_ONCE: usize = 100;

/// Whether an attribute, in lower case, lists the members of a group.
pub(super) fn is_member_attribute(name: &str) -> bool {
    ["member", "uniquemember", BY_NAME].contains(&name)
}

/// Values of `cn` in the DNs that programs write into a group without members.
const PLACEHOLDERS: [&str; 5] = [
    "dummy",
    "empty",
    "empty-membership-placeholder",
    "nobody",
    "null",
];

/// Returns the accounts and groups that a modification names. The class `groupOfNames` requires a
/// member, so programs write a placeholder into an empty group: an empty DN, or one such as
/// `cn=empty-membership-placeholder`. These are left out.
pub(super) fn named_members(
    tree: &LdapTreeLayout,
    change: &LdapAttributeModification,
) -> Result<Vec<ObjectSelector>, LdapError> {
    let mut members = Vec::new();
    for value in change
        .values
        .iter()
        .filter(|value| !value.trim().is_empty())
    {
        if change.name == BY_NAME {
            let name = Username::parse(value).map_err(|error| invalid("memberUid", &error))?;
            members.push(ObjectSelector::Username(name));
            continue;
        }
        let dn = parse(value)?;
        let entry = tree.entry_kind(&dn);
        let is_placeholder = matches!(entry, DnTarget::Nowhere { .. })
            && matches!(dn.parts(), [only] if only.attribute == "cn" && PLACEHOLDERS.iter().any(|placeholder| only.value.eq_ignore_ascii_case(placeholder)));
        if !is_placeholder {
            members.push(tree.object(entry)?.1);
        }
    }
    Ok(members)
}

/// Members of an existing group while the modifications of a request are applied.
pub(super) struct LdapMembersDraft<'a> {
    reading: &'a Reader,
    group: ObjectId,
    /// Whether members may be added that are there, and deleted that are not.
    is_permissive: bool,
    /// Whether each changed member is a direct member afterwards.
    direct: BTreeMap<ObjectSelector, bool>,
    /// Whether an attribute has a value, if the request has changed that. A program may send one
    /// change by several attributes, so each is checked on its own.
    shown: BTreeMap<(&'a str, ObjectSelector), bool>,
    /// Attributes whose stored values the request has replaced.
    replaced: BTreeSet<&'a str>,
    /// Whether a group is nested in this one, for the groups that were looked at.
    nested: BTreeMap<ObjectId, bool>,
}

/// The ways in which an account or group is a member of a group.
#[derive(Default)]
struct Membership {
    is_direct: bool,
    /// Name of a nested group that contains it.
    through: Option<String>,
}

impl<'a> LdapMembersDraft<'a> {
    pub(super) fn new(reading: &'a Reader, group: ObjectId, is_permissive: bool) -> Self {
        Self {
            reading,
            group,
            is_permissive,
            direct: BTreeMap::new(),
            shown: BTreeMap::new(),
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
        // A request that also has DNs may remove a nested group by them.
        let keeps_groups = changes.iter().all(|change| change.name == BY_NAME);
        for change in changes {
            let members = named_members(tree, change)?
                .into_iter()
                .map(|member| self.as_stored(member));
            let (name, members) = (
                change.name.as_str(),
                members.collect::<Result<Vec<_>, _>>()?,
            );
            let is_added = match change.action {
                LdapModificationKind::Add => true,
                LdapModificationKind::Delete if !change.values.is_empty() => false,
                LdapModificationKind::Delete | LdapModificationKind::Replace => {
                    self.replace(name, members, keeps_groups).await?;
                    continue;
                }
            };
            for (index, member) in members.into_iter().enumerate() {
                self.change(name, member, is_added, keeps_groups)?;
                if index % AT_ONCE == AT_ONCE - 1 {
                    self.reading.wait_for_turn().await;
                }
            }
        }
        let (add, remove): (Vec<_>, Vec<_>) =
            self.direct.into_iter().partition(|(_, is_in)| *is_in);
        let [add, remove] =
            [add, remove].map(|all| all.into_iter().map(|(member, _)| member).collect());
        Ok(GroupMemberEdits { add, remove })
    }

    /// Replaces the name of a group by its stored spelling, which may differ in case.
    fn as_stored(&self, member: ObjectSelector) -> Result<ObjectSelector, ServiceError> {
        if member.kind() != ObjectKind::Group {
            return Ok(member);
        }
        let group = self.reading.find(&member)?;
        let stored =
            group.and_then(|group| selector(group.kind, group.text(GROUP_NAME).to_owned()));
        Ok(stored.unwrap_or(member))
    }

    /// Adds or deletes one value.
    fn change(
        &mut self,
        name: &'a str,
        member: ObjectSelector,
        is_added: bool,
        keeps_groups: bool,
    ) -> Result<(), LdapError> {
        let stored = self.membership(&member)?;
        let through = if name == BY_NAME {
            stored.through
        } else {
            None
        };
        let was_shown = !self.replaced.contains(name) && (stored.is_direct || through.is_some());
        let is_shown = self
            .shown
            .insert((name, member.clone()), is_added)
            .unwrap_or(was_shown);
        match (is_added, through) {
            (true, _) if is_shown && !self.is_permissive => {
                return Err(LdapError::value_exists(name));
            }
            (false, _) if !is_shown && !self.is_permissive => {
                return Err(LdapError::no_such_value(name));
            }
            (false, Some(group)) if keeps_groups => {
                return Err(nested_member_error(&member, &group));
            }
            (true, Some(_)) if !stored.is_direct => {}
            (false, _) if !stored.is_direct => drop(self.direct.remove(&member)),
            _ => drop(self.direct.insert(member, is_added)),
        }
        Ok(())
    }

    /// Replaces all values of an attribute.
    async fn replace(
        &mut self,
        name: &'a str,
        members: Vec<ObjectSelector>,
        keeps_groups: bool,
    ) -> Result<(), LdapError> {
        let mut missing: BTreeSet<_> = members.into_iter().collect();
        self.replaced.insert(name);
        self.shown.retain(|(other, _), _| *other != name);
        self.shown
            .extend(missing.iter().map(|member| ((name, member.clone()), true)));
        let by_name = name == BY_NAME;
        // A listed account must become a direct member if the request has added it by its DN, or
        // removes a nested group that it may be in.
        let removes_group = self
            .direct
            .iter()
            .any(|(member, is_in)| member.kind() == ObjectKind::Group && !is_in);
        let is_direct = |member: &&ObjectSelector| {
            by_name && (removes_group || self.direct.get(member) == Some(&true))
        };
        let direct: Vec<_> = missing.iter().filter(is_direct).cloned().collect();
        // Earlier changes of this request are replaced too. `memberUid` says nothing about groups.
        self.direct
            .retain(|member, _| by_name && member.kind() == ObjectKind::Group);
        let mut stored = if by_name {
            self.reading.accounts_in(&self.group)?
        } else {
            self.reading.members(&self.group)
        };
        while !stored.have_ended() {
            for (kind, name) in self.reading.next_members(&mut stored, AT_ONCE)? {
                let Some(member) = selector(kind, name).filter(|member| !missing.remove(member))
                else {
                    continue;
                };
                if by_name
                    && keeps_groups
                    && let Some(group) = self.membership(&member)?.through
                {
                    return Err(nested_member_error(&member, &group));
                }
                self.direct.insert(member, false);
            }
            self.reading.wait_for_turn().await;
        }
        self.direct.extend(
            missing
                .into_iter()
                .chain(direct)
                .map(|member| (member, true)),
        );
        Ok(())
    }

    fn membership(&mut self, member: &ObjectSelector) -> Result<Membership, ServiceError> {
        let mut membership = Membership::default();
        let Some(member) = self.reading.find(member)? else {
            return Ok(membership);
        };
        for parent in self.reading.memberships(&member.id)? {
            if parent.id == self.group {
                membership.is_direct = parent.is_direct;
            } else if parent.is_direct && self.is_nested(parent.id)? {
                membership.through = Some(parent.name);
            }
        }
        Ok(membership)
    }

    fn is_nested(&mut self, group: ObjectId) -> Result<bool, ServiceError> {
        if let Some(is_nested) = self.nested.get(&group) {
            return Ok(*is_nested);
        }
        let parents = self.reading.memberships(&group)?;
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
