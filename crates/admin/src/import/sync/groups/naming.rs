//! Finds the group of each LDAP entry, and decides on its name.
//!
//! A group is *linked* to an entry if it stores the entry's ID from an earlier run. An entry
//! without a linked group *adopts* the existing group of its name, or gets a new one.
//!
//! **Invariant:** a group is matched by the immutable ID of its entry, and never loses its name to
//! another entry. A live source adopts a local group only on request, and never one that grants a
//! role.
//!
//! An entry's `key` is its immutable ID, whereas a `name_key` is a normalized group name. A *live*
//! source is an LDAP server that the leader syncs on a schedule.

use std::collections::{HashMap, HashSet};

use quorid_api::Group;
use quorid_directory::{EXTERNAL_ID, GroupName, MANAGED_BY, MEMBER_RULE, SOURCE_ID, ValueError};
use quorid_formats::{account::left_out, entries::LdifGroup};

use super::{PlannedGroup, attributes_of};
use crate::{
    import::{
        report::{GROUP, Rejection},
        sync::{Mode, Planner, text},
    },
    model::names::{name_key, values},
};

/// An entry's claim to a group name.
struct Claim<'a> {
    /// Index of the entry.
    entry_index: usize,
    entry: &'a LdifGroup,
    /// The names to try, in this order: its `cn`, and its `sAMAccountName`, which is unique in a
    /// domain. Invalid ones are omitted.
    names: Vec<String>,
    /// Index of the group that is already linked to the entry.
    linked: Option<usize>,
}

/// Reason why an entry gets no group.
#[derive(Debug, thiserror::Error)]
enum NamingError {
    #[error("its entry has no immutable ID")]
    NoEntryId,
    #[error("its name is invalid: {0}")]
    InvalidName(ValueError),
    #[error("another entry has the same name; rename one of them")]
    Duplicate,
    #[error("a group with this name has a rule; rename one of them")]
    HasRule,
    #[error("a group with this name grants a role, directly or indirectly; rename one of them")]
    GrantsRole,
    #[error("a group with this name has another source; rename one of them")]
    OtherSource,
    #[error(
        "a group with this name exists; if it is the same group, sync once with the adopt option"
    )]
    LocalGroup,
}

impl Planner {
    /// Assigns a group to each entry. Returns the group index per entry, or `None` if it is
    /// rejected.
    pub(super) fn name_groups(&mut self, entries: &[LdifGroup]) -> Vec<Option<usize>> {
        let links = self.links();
        // An entry that moves while the server is read can be returned twice.
        let mut first_with_key = HashMap::new();
        let mut claims = Vec::new();
        for (entry_index, entry) in entries.iter().enumerate() {
            let is_first_copy = entry.key.is_empty()
                || *first_with_key.entry(&entry.key).or_insert(entry_index) == entry_index;
            if is_first_copy {
                claims.push(Claim {
                    entry_index,
                    entry,
                    names: valid_names(entry),
                    linked: links.get(&entry.key).copied(),
                });
            }
        }
        claims.sort_by_cached_key(|claim| {
            // An entry without a group yet counts as having its `sAMAccountName`.
            let current_name = claim
                .linked
                .map_or(&claim.entry.sam_name, |index| &self.groups.list[index].name);
            // Entries that keep their names come first, so that no other entry takes these.
            let is_renamed = name_key(current_name) != name_key(&claim.entry.line.group_name);
            (is_renamed, claim.entry.key.clone())
        });
        let (linked, unlinked): (Vec<_>, Vec<_>) =
            claims.into_iter().partition(|claim| claim.linked.is_some());
        let linked_groups: HashSet<_> = linked.iter().filter_map(|claim| claim.linked).collect();
        let mut indexes = vec![None; entries.len()];

        // Linked groups choose their names first. `taken` collects the `name_key` of each choice.
        let mut taken = HashSet::new();
        for (claim, name) in linked.iter().zip(self.new_names(&linked, &linked_groups)) {
            let index = self.attach(claim, claim.linked, name);
            taken.insert(name_key(&self.groups.list[index].name));
            indexes[claim.entry_index] = Some(index);
        }

        // The other entries get what is left.
        let mut claims_per_name = HashMap::<_, usize>::new();
        for name in unlinked.iter().filter_map(|claim| claim.names.first()) {
            *claims_per_name.entry(name_key(name)).or_default() += 1;
        }
        for claim in &unlinked {
            match self.choose_group(claim, &taken, &linked_groups, &claims_per_name) {
                Ok((stored, name)) => {
                    taken.insert(name_key(&name));
                    indexes[claim.entry_index] = Some(self.attach(claim, stored, Some(name)));
                }
                Err(why) => {
                    let name = format!("{GROUP}{}", claim.entry.line.group_name);
                    let rejection = Rejection::invalid(&name, why.to_string());
                    self.groups.rejected.push((claim.entry.position, rejection));
                }
            }
        }
        self.groups.index_names();
        // An entry that was returned twice gets the group of its first copy.
        for (entry_index, entry) in entries.iter().enumerate() {
            if let Some(&first) = first_with_key.get(&entry.key) {
                indexes[entry_index] = indexes[first];
            }
        }
        indexes
    }

    /// The indexes of the source's groups, by the IDs of their entries.
    fn links(&self) -> HashMap<String, usize> {
        let source = &self.writer.source;
        let attribute = if source.mode == Mode::Live {
            SOURCE_ID
        } else {
            EXTERNAL_ID
        };
        let attribute = self.writer.schema.name(attribute).name;
        let prefix = format!("{}:", source.id);
        let mut links = HashMap::new();
        for (index, group) in self.groups.list.iter().enumerate() {
            let stored = values(attributes_of(group.stored.as_ref()), &attribute).iter();
            let keys = stored.filter_map(|link| link.strip_prefix(&prefix));
            links.extend(keys.map(|key| (key.to_owned(), index)));
        }
        links
    }

    /// The new names of linked groups; `None` for one that must keep its old name.
    fn new_names(
        &self,
        claims: &[Claim<'_>],
        linked_groups: &HashSet<usize>,
    ) -> Vec<Option<String>> {
        let old_key = |claim: &Claim<'_>| {
            claim
                .linked
                .map(|index| name_key(&self.groups.list[index].name))
        };
        // A group is stuck if none of its names is free. It keeps its old name, which another group
        // may have planned to take. So choose all names again until no more groups get stuck.
        let mut stuck = HashSet::new();
        loop {
            let blocked = claims
                .iter()
                .filter(|claim| stuck.contains(&claim.entry_index));
            let mut taken: HashSet<_> = blocked.filter_map(old_key).collect();
            let stuck_before = stuck.len();
            let mut names = Vec::new();
            for claim in claims {
                // The old name of a linked group counts as free, because that group chooses its
                // name in this loop too.
                let is_free = |name: &&String| {
                    let key = name_key(name);
                    let holder = self.groups.by_key.get(&key);
                    holder.is_none_or(|holder| linked_groups.contains(holder))
                        && !taken.contains(&key)
                };
                let name = if stuck.contains(&claim.entry_index) {
                    None
                } else {
                    claim.names.iter().find(is_free)
                };
                if let Some(name) = name {
                    taken.insert(name_key(name));
                } else {
                    stuck.insert(claim.entry_index);
                }
                names.push(name.cloned());
            }
            if stuck.len() == stuck_before {
                return names;
            }
        }
    }

    /// For an unlinked entry, returns the existing group that it adopts, if any, and its name.
    /// `claims_per_name` counts the unlinked entries by the `name_key` of their first choice.
    fn choose_group(
        &self,
        claim: &Claim<'_>,
        taken: &HashSet<String>,
        linked_groups: &HashSet<usize>,
        claims_per_name: &HashMap<String, usize>,
    ) -> Result<(Option<usize>, String), NamingError> {
        if claim.entry.key.is_empty() && self.writer.source.mode == Mode::Live {
            return Err(NamingError::NoEntryId);
        }
        for name in &claim.names {
            let key = name_key(name);
            if taken.contains(&key) {
                continue;
            }
            // `by_key` still has the old names. A linked group whose old name is not in `taken` has
            // given it up.
            let holder = self.groups.by_key.get(&key);
            match holder.filter(|holder| !linked_groups.contains(holder)) {
                None => return Ok((None, name.clone())),
                // Several entries have this name, so it is unclear which is the existing group.
                Some(_) if claims_per_name.get(&key).is_some_and(|count| *count > 1) => {}
                Some(&index) => {
                    let stored = self.groups.list[index].stored.as_ref();
                    self.check_adoption_of(stored.expect("only stored groups have a key so far"))?;
                    return Ok((Some(index), name.clone()));
                }
            }
        }
        // No name is left: either the entry's name is invalid, or other entries have it.
        GroupName::parse(&claim.entry.line.group_name).map_err(NamingError::InvalidName)?;
        Err(NamingError::Duplicate)
    }

    /// Fails if an entry must not adopt this existing group.
    fn check_adoption_of(&self, group: &Group) -> Result<(), NamingError> {
        let source = &self.writer.source;
        let text = |attribute| text(&self.writer.schema, &group.attributes, attribute);
        if !text(MEMBER_RULE).is_empty() {
            return Err(NamingError::HasRule);
        }
        if source.mode != Mode::Live {
            return Ok(());
        }
        if self.live_privileges.is_privileged(&group.group_name) {
            return Err(NamingError::GrantsRole);
        }
        let owner = text(MANAGED_BY);
        if !owner.is_empty() && owner != source.id {
            return Err(NamingError::OtherSource);
        }
        if !source.adopts {
            return Err(NamingError::LocalGroup);
        }
        Ok(())
    }

    /// Gives an entry the group at `index`, or else a new one, and returns its index. Without a
    /// `name`, the group keeps its old one, and the entry's name is reported as left out.
    fn attach(&mut self, claim: &Claim<'_>, index: Option<usize>, name: Option<String>) -> usize {
        let index = index.unwrap_or_else(|| {
            self.groups.list.push(PlannedGroup::default());
            self.groups.list.len() - 1
        });
        let stored = self.groups.list[index].stored.as_ref();
        let mut entry = self.entry(claim.entry, stored);
        entry.is_adopted =
            stored.is_some() && claim.linked.is_none() && self.writer.source.mode == Mode::Live;
        let group = &mut self.groups.list[index];
        let source_name = &claim.entry.line.group_name;
        match name {
            Some(name) => group.name = name,
            None => {
                let invalid = GroupName::parse(source_name).err();
                let why = invalid
                    .map_or_else(|| "another group has it".to_owned(), |why| why.to_string());
                entry
                    .left_out
                    .push(left_out("group_name", source_name, why));
            }
        }
        group.entry = Some(entry);
        index
    }
}

fn valid_names(entry: &LdifGroup) -> Vec<String> {
    let parsed = [&entry.line.group_name, &entry.sam_name].map(|name| GroupName::parse(name));
    let valid = parsed.into_iter().flatten();
    valid.map(|name| name.to_string()).collect()
}
