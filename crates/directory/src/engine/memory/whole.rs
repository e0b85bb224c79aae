//! Invariants of the directory state that hold after any sequence of commands.

use std::collections::{BTreeMap, BTreeSet};

use super::MemoryState;
use crate::{
    engine::view::ObjectView as _,
    groups::{
        members::{GroupMembership, all_groups_of},
        staged::StagedChangePhase,
    },
    history::{
        deleted::{ExpiringItem, Expiry},
        recorded::HistoryRecord,
    },
    model::object::{ObjectKind, UniqueValueKey},
};

impl MemoryState {
    /// Checks the invariants of the directory state. Each unique value belongs to the object that
    /// has it. Exactly the accounts with a password have a password hash. Memberships connect
    /// existing objects unless they are suspended, and no group contains itself. No password is
    /// newer than the last change of its account. Times are not checked, because the directory's
    /// clock may be set back.
    ///
    /// # Panics
    /// If an invariant is violated.
    pub fn assert_invariants(&self) {
        self.assert_objects();
        self.assert_account_data();
        self.assert_memberships();
        self.assert_staged_changes();
        self.assert_history();
    }

    /// Checks existing objects, deleted objects and reserved usernames, and the indexes of their
    /// unique values and expiry times.
    fn assert_objects(&self) {
        // Rebuild the index of unique values from objects, tombstones and reserved names, to
        // compare it with the stored one below.
        let mut unique = BTreeMap::new();
        for (id, object) in &self.objects {
            assert_eq!(*id, object.id);
            // An object without a password passes, because `None` is less than any `Some`.
            assert!(object.password_version <= Some(object.version));
            assert_eq!(
                object.password_version.is_some(),
                self.verifiers.contains_key(id)
            );
            for (key, _) in object.unique_keys(&self.schema) {
                assert_eq!(unique.insert(key, *id), None);
            }
        }
        for (id, tombstone) in &self.tombstones {
            let object = &tombstone.object;
            assert_eq!(*id, object.id);
            assert!(!self.objects.contains_key(id), "{id} is there and deleted");
            assert_eq!(
                object.password_version.is_some(),
                tombstone.verifier.is_some()
            );
            for (key, _) in object.unique_keys(&self.schema) {
                assert_eq!(unique.insert(key, *id), None);
            }
        }
        for reserved in self.reserved.keys() {
            assert_eq!(unique.insert(reserved.key.clone(), reserved.owner), None);
        }
        for (gone, membership) in &self.former_memberships {
            assert!(self.tombstones.contains_key(gone), "{gone} is not deleted");
            assert!([membership.group, membership.member].contains(gone));
        }
        let tombstone_expiries = self.tombstones.iter().map(|(id, tombstone)| Expiry {
            time: tombstone.until,
            item: ExpiringItem::Tombstone(*id),
        });
        let name_expiries = self.reserved.iter().map(|(reserved, until)| Expiry {
            time: *until,
            item: ExpiringItem::Reservation(reserved.clone()),
        });
        let expiries: BTreeSet<_> = tombstone_expiries.chain(name_expiries).collect();
        assert_eq!(expiries, self.expiries);
        // A value that is never reused stays in the index after its owner has given it up.
        let is_permanent = |key: &UniqueValueKey| key.is_never_reused(&self.schema);
        for (key, id) in self.unique.iter().filter(|(key, _)| is_permanent(key)) {
            unique.entry(key.clone()).or_insert(*id);
        }
        assert_eq!(unique, self.unique);
    }

    /// Checks that no password hash, last login, invitation or token outlives its account.
    fn assert_account_data(&self) {
        let accounts = self.verifiers.keys().chain(self.last_logins.keys());
        for account in accounts.chain(self.invitations.keys()) {
            assert!(self.objects.contains_key(account), "{account} is missing");
        }
        for token in self.tokens.values() {
            let account = self.objects.get(&token.account);
            assert!(
                account.is_some_and(|account| account.kind.is_account()),
                "{token:?}"
            );
        }
    }

    /// Checks that memberships connect existing objects, without cycles. Only a large deleted group
    /// keeps memberships, which are *suspended*: stored, but without effect.
    fn assert_memberships(&self) {
        for GroupMembership {
            group,
            kind,
            member,
        } in &self.memberships
        {
            let kind_of = |id| self.objects.get(id).map(|object| object.kind);
            if self.suspended.contains(group) {
                assert!(
                    kind.is_account(),
                    "the group {member} has a suspended membership"
                )
            } else {
                assert_eq!(kind_of(group), Some(ObjectKind::Group))
            }
            assert_eq!(kind_of(member), Some(*kind));
            let Ok(parent_groups) = all_groups_of(group, |id| self.groups_of(id));
            assert!(
                !parent_groups.contains(group),
                "{group} is a member of itself"
            );
        }
        for group in &self.suspended {
            assert!(!self.objects.contains_key(group), "{group} is not deleted");
        }
        // Origins say who added a member. They are kept while a restore can bring the member back.
        let former = self.former_memberships.iter().map(|(_, former)| former);
        let memberships = self.memberships.iter().chain(former);
        let ids = memberships.map(|membership| (membership.group, membership.member));
        let known: BTreeSet<_> = ids.collect();
        for key in self.origins.keys() {
            assert!(
                known.contains(key),
                "{key:?} has origins, but is no membership"
            );
        }
    }

    /// Checks the changes of members that take several commands (`groups/staged.rs`). Their members
    /// are existing accounts. A committed change has an existing group, which has no other one.
    fn assert_staged_changes(&self) {
        let kind_of = |id| self.objects.get(id).map(|object| object.kind);
        for (change, kind, member) in self.staged_members.keys() {
            assert!(self.staged_changes.contains_key(change) && kind.is_account());
            assert_eq!(kind_of(member), Some(*kind));
        }
        let mut groups = BTreeSet::new();
        for change in self.staged_changes.values() {
            if change.phase == StagedChangePhase::Committed {
                assert_eq!(kind_of(&change.group), Some(ObjectKind::Group));
                assert!(
                    groups.insert(change.group),
                    "{change:?} is not the only one"
                );
            }
        }
    }

    /// Checks that the history has every change of each object, back to the records that were
    /// removed as too old: those up to the revision `changes_floor`. Also checks the index of the
    /// objects that records mention, and the total size of the records.
    fn assert_history(&self) {
        for (id, object) in &self.objects {
            let mut version = Some(object.version);
            while let Some(revision) = version.filter(|version| *version > self.changes_floor) {
                let record = self.changes.get(&revision).and_then(HistoryRecord::object);
                let record = record.expect("the change that made this version");
                assert!(record.changed(id), "{revision} is no change of {id}");
                version = record.previous_version(id);
                assert!(version.is_none_or(|before| before < revision));
            }
        }
        let mut mentions = BTreeSet::new();
        for (revision, record) in &self.changes {
            mentions.extend(record.mentions().map(|id| (id, *revision)));
            assert!(*revision > self.changes_floor);
        }
        assert_eq!(mentions, self.mentions);
        let bytes = self.changes.values().map(HistoryRecord::bytes);
        assert_eq!(bytes.sum::<u64>(), self.changes_bytes);
    }
}
