//! The parsed rules of all groups. They are evaluated for each new user, so a view may cache them
//! between commands.
//!
//! A *rule* is a filter on users' attributes that decides which users are members of a group.

use std::{
    cell::OnceCell,
    collections::BTreeMap,
    sync::{Arc, OnceLock},
};

use crate::{
    AttributeNumber, DirectoryObject, MEMBER_RULE, MemberRule, ObjectId, ObjectKind, ObjectView,
    StateChangeEvent, groups::members::all_groups_of,
};

/// The rules of all groups. Cloning is cheap.
#[derive(Debug, Clone)]
pub struct RuleSet(Arc<Rules>);

#[derive(Debug, Default)]
struct Rules {
    /// In the order of the groups' ids.
    entries: Vec<Entry>,
    /// Positions in `entries` of the rules that match only users with a certain value, such as
    /// `department=Sales`. The keys are the value's attribute and its text in lower case.
    by_value: BTreeMap<AttributeNumber, BTreeMap<String, Vec<usize>>>,
    /// Positions in `entries` of all other rules. They are evaluated for every user.
    unindexed: Vec<usize>,
}

impl Rules {
    fn push(&mut self, entry: Entry) {
        let index = self.entries.len();
        match entry.rule.required_values() {
            None => self.unindexed.push(index),
            Some(values) => {
                for (attribute, text) in values {
                    let by_text = self.by_value.entry(attribute).or_default();
                    by_text
                        .entry(text.to_ascii_lowercase())
                        .or_default()
                        .push(index);
                }
            }
        }
        self.entries.push(entry);
    }
}

#[derive(Debug)]
struct Entry {
    group: ObjectId,
    /// The rule as the group stores it, to notice when it changes.
    text: String,
    rule: MemberRule,
    /// All groups that contain `group`. They are read on first use, by `RuleSet::outer_groups`.
    outer: OnceLock<Vec<ObjectId>>,
}

impl RuleSet {
    /// Reads and parses all rules.
    pub fn read<V: ObjectView + ?Sized>(view: &V) -> Result<Self, V::Error> {
        let mut rules = Rules::default();
        for id in view.indexed(&MemberRule::index_key())? {
            if let Some(group) = view.object(&id)?
                && let Some(rule) = MemberRule::for_group(view.schema(), &group)
            {
                rules.push(Entry {
                    group: id,
                    text: group.text(MEMBER_RULE).to_owned(),
                    rule,
                    outer: OnceLock::new(),
                });
            }
        }
        Ok(Self(Arc::new(rules)))
    }

    /// Whether the rules must be read again after this event.
    #[allow(
        clippy::wildcard_enum_match_arm,
        reason = "the set follows from objects, the schema and the nesting of groups"
    )]
    fn is_outdated_by(&self, event: &StateChangeEvent) -> bool {
        match event {
            StateChangeEvent::ObjectStored(object) => {
                self.rule_text(&object.id) != object.texts(MEMBER_RULE).next()
            }
            StateChangeEvent::ObjectRemoved { id } => self.rule_text(id).is_some(),
            // The nesting of groups matters because `Entry::outer` caches it.
            StateChangeEvent::MemberAdded(membership)
            | StateChangeEvent::MemberRemoved(membership) => membership.kind == ObjectKind::Group,
            // Rules are parsed against the schema. The other two events are the deletion of a large
            // group, and its restore or final removal.
            StateChangeEvent::AttributeDefined(_)
            | StateChangeEvent::MembershipsSuspended { .. }
            | StateChangeEvent::SuspensionEnded { .. } => true,
            _ => false,
        }
    }

    /// The rules that one of the users may match, each with its group, in the order of the groups'
    /// ids. This is only a preselection: the caller still has to evaluate each rule.
    pub(crate) fn candidates<'a>(
        &self,
        users: impl Iterator<Item = &'a DirectoryObject>,
    ) -> impl Iterator<Item = (ObjectId, &MemberRule)> {
        let Rules {
            entries,
            by_value,
            unindexed,
        } = &*self.0;
        let mut positions = unindexed.clone();
        for user in users {
            for (attribute, by_text) in by_value {
                for text in user.texts(*attribute) {
                    if let Some(with_value) = by_text.get(&text.to_ascii_lowercase()) {
                        positions.extend(with_value);
                    }
                }
            }
        }
        positions.sort_unstable();
        positions.dedup();
        positions
            .into_iter()
            .map(|index| (entries[index].group, &entries[index].rule))
    }

    /// All groups that contain a group, directly or not. This rule set must have been read from
    /// `view`.
    pub fn outer_groups<V: ObjectView>(
        &self,
        view: &V,
        group: &ObjectId,
    ) -> Result<Vec<ObjectId>, V::Error> {
        // Only a group with a rule has an entry in which to cache the result.
        let cell = self.entry(group).map(|entry| &entry.outer);
        if let Some(known) = cell.and_then(OnceLock::get) {
            return Ok(known.clone());
        }
        let outer = all_groups_of(group, |id| view.groups_of(id))?;
        if let Some(cell) = cell {
            cell.get_or_init(|| outer.clone());
        }
        Ok(outer)
    }

    fn rule_text(&self, group: &ObjectId) -> Option<&str> {
        Some(&self.entry(group)?.text)
    }

    fn entry(&self, group: &ObjectId) -> Option<&Entry> {
        let entries = &self.0.entries;
        let index = entries
            .binary_search_by_key(group, |entry| entry.group)
            .ok()?;
        Some(&entries[index])
    }
}

/// A cache of the rules. They are read on first use, and again after a rule or the nesting of
/// groups has changed.
#[derive(Debug, Default)]
pub struct LazyRules(OnceCell<RuleSet>);

impl LazyRules {
    /// Creates a cache, optionally with rules that were already read.
    pub fn new(known: Option<RuleSet>) -> Self {
        Self(known.map(OnceCell::from).unwrap_or_default())
    }

    /// The rules of `view`, from the cache if possible. Every event that was applied to `view` must
    /// have been passed to [`follow`](Self::follow).
    pub fn get_or_read<V: ObjectView>(&self, view: &V) -> Result<RuleSet, V::Error> {
        if let Some(rules) = self.0.get() {
            return Ok(rules.clone());
        }
        let rules = RuleSet::read(view)?;
        Ok(self.0.get_or_init(|| rules).clone())
    }

    /// Clears the cache if this event makes the cached rules outdated.
    pub fn follow(&mut self, event: &StateChangeEvent) {
        if let Some(rules) = self.0.get()
            && rules.is_outdated_by(event)
        {
            self.0.take();
        }
    }

    /// The cached rules, if any.
    pub fn into_known(self) -> Option<RuleSet> {
        self.0.into_inner()
    }
}
