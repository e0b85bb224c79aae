//! The combined effect of several changes on each account and group.

use std::collections::{BTreeMap, HashMap};

use quorid_api::{
    AttributeChange, Change,
    proto::{
        MemberChange, TokenChange,
        change::{Done, Password},
    },
};
use quorid_directory::{Schema, SchemaAttribute};

/// The combined effect of changes on one account or group.
#[derive(Debug, Default)]
pub(super) struct NetEffect {
    pub(super) id: String,
    pub(super) is_group: bool,
    /// Username or group name after the last change.
    pub(super) name: String,
    pub(super) is_created: bool,
    pub(super) is_restored: bool,
    pub(super) is_deleted: bool,
    pub(super) is_purged: bool,
    /// Values before the first change and after the last one, by attribute name.
    pub(super) attributes: BTreeMap<String, AttributeChange>,
    pub(super) has_new_password: bool,
    /// The last change of each member, by id.
    pub(super) members: BTreeMap<String, MemberChange>,
    /// For each member whose expiry changed, by ID: whether the membership now expires.
    pub(super) expiries: BTreeMap<String, bool>,
    /// The last change of each token or MFA method, by ID.
    pub(super) tokens: BTreeMap<String, TokenChange>,
}

/// Combines the changes of accounts and groups, in the order of their first changes. Leaves out
/// objects that the changes create and delete.
pub(super) fn combine(schema: &Schema, changes: &[Change]) -> Vec<NetEffect> {
    let mut effects = Vec::<NetEffect>::new();
    let mut positions = HashMap::new();
    // A change without an ID concerns the directory as a whole, not an account or a group.
    for change in changes.iter().filter(|change| !change.id.is_empty()) {
        let position = *positions.entry(&change.id).or_insert(effects.len());
        if position == effects.len() {
            effects.push(NetEffect {
                id: change.id.clone(),
                is_group: change.name.starts_with("groups/"),
                ..NetEffect::default()
            });
        }
        effects[position].add(schema, change);
    }
    effects.retain(|effect| !(effect.is_created && effect.is_deleted));
    effects
}

impl NetEffect {
    fn add(&mut self, schema: &Schema, change: &Change) {
        if !change.display_name.is_empty() {
            self.name.clone_from(&change.display_name);
        }
        // Ignore the values listed in a deletion or restoration: a deleted object keeps them.
        match change.done() {
            Done::Deleted => self.is_deleted = true,
            Done::Purged => (self.is_deleted, self.is_purged) = (true, true),
            Done::Restored if self.is_deleted => self.is_deleted = false,
            Done::Restored => self.is_restored = true,
            Done::Created | Done::Changed | Done::Unspecified => self.add_edits(schema, change),
        }
    }

    fn add_edits(&mut self, schema: &Schema, change: &Change) {
        self.is_created |= change.done() == Done::Created;
        self.has_new_password |= matches!(change.password(), Password::Set | Password::Removed);
        for values in &change.attributes {
            let row = schema.by_name(&values.attribute);
            if row.is_ok_and(SchemaAttribute::is_read_only) {
                continue;
            }
            let combined = self.attributes.entry(values.attribute.clone());
            let combined = combined.or_insert_with(|| values.clone());
            combined.after.clone_from(&values.after);
        }
        for member in &change.members {
            self.members.insert(member.id.clone(), member.clone());
        }
        for expiry in &change.ends {
            self.expiries
                .insert(expiry.id.clone(), expiry.after.is_some());
        }
        for token in &change.tokens {
            // A token that the changes create and revoke never reached the cluster.
            if self.tokens.remove(&token.id).is_none() {
                self.tokens.insert(token.id.clone(), token.clone());
            }
        }
    }
}
