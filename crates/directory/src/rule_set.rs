//! The parsed rules of all groups. Each new person is compared with all of them, so a view may keep them between commands.

use std::{cell::OnceCell, sync::Arc};

use crate::{MEMBER_RULE, MemberRule, ObjectId, ObjectView, StateChangeEvent};

/// The rules of all groups, in the order of the groups' ids. Cloning is cheap.
#[derive(Debug, Clone)]
pub struct RuleSet(Arc<[Entry]>);

#[derive(Debug)]
struct Entry {
    group: ObjectId,
    text: String,
    rule: MemberRule,
}

impl RuleSet {
    /// Reads and parses all rules.
    pub fn read<V: ObjectView + ?Sized>(view: &V) -> Result<Self, V::Error> {
        let mut entries = Vec::new();
        for id in view.indexed(&MemberRule::index_key())? {
            if let Some(group) = view.object(&id)?
                && let Some(rule) = MemberRule::of_group(view.schema(), &group)
            {
                entries.push(Entry {
                    group: id,
                    text: group.text(MEMBER_RULE).to_owned(),
                    rule,
                });
            }
        }
        Ok(Self(entries.into()))
    }

    /// Whether the rules must be read again after this event.
    #[allow(
        clippy::wildcard_enum_match_arm,
        reason = "rules follow from objects and the schema"
    )]
    fn is_outdated_by(&self, event: &StateChangeEvent) -> bool {
        match event {
            StateChangeEvent::ObjectStored(object) => {
                self.text(&object.id) != object.texts(MEMBER_RULE).next()
            }
            StateChangeEvent::ObjectRemoved { id } => self.text(id).is_some(),
            StateChangeEvent::AttributeDefined(_) => true,
            _ => false,
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (ObjectId, &MemberRule)> {
        self.0.iter().map(|entry| (entry.group, &entry.rule))
    }

    fn text(&self, group: &ObjectId) -> Option<&str> {
        let index = self
            .0
            .binary_search_by_key(group, |entry| entry.group)
            .ok()?;
        Some(&self.0[index].text)
    }
}

/// The rules of a state that changes. They are read at their first use, and again after a change of one.
#[derive(Debug, Default)]
pub struct LazyRules(OnceCell<RuleSet>);

impl LazyRules {
    /// Begins with the rules that are known already, if any.
    pub fn new(known: Option<RuleSet>) -> Self {
        Self(known.map(OnceCell::from).unwrap_or_default())
    }

    /// The rules of `view`, whose events have all been passed to [`follow`](Self::follow).
    pub fn get_or_read<V: ObjectView>(&self, view: &V) -> Result<RuleSet, V::Error> {
        let rules = self
            .0
            .get()
            .cloned()
            .map_or_else(|| RuleSet::read(view), Ok)?;
        Ok(self.0.get_or_init(|| rules).clone())
    }

    /// Forgets the rules if this event changes them.
    pub fn follow(&mut self, event: &StateChangeEvent) {
        if self
            .0
            .get()
            .is_some_and(|rules| rules.is_outdated_by(event))
        {
            self.0.take();
        }
    }

    /// The rules, unless they would have to be read.
    pub fn into_known(self) -> Option<RuleSet> {
        self.0.into_inner()
    }
}
