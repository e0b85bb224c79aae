//! The gains and losses of access that a draft would cause.
//!
//! A *draft* is a view of the directory as it would be after some planned commands.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use super::{Catalog, Change, Period, Scope, changes::compare};
use crate::{
    apps::access::{
        OpenTo,
        timeline::{Index, Moment, Setup, Timeline},
    },
    engine::{draft::Draft, view::StateView},
    model::{
        Revision, Time,
        id::ObjectId,
        object::{DirectoryObject, ObjectKind},
        schema::OPENS_APP,
    },
};

/// The objects whose attributes or group memberships a draft changes.
#[derive(Default)]
struct ChangedObjects {
    accounts: BTreeSet<ObjectId>,
    groups: Vec<ObjectId>,
    services: BTreeSet<ObjectId>,
}

/// Calls `visit` with the changes of each account that a draft may affect, until `visit` breaks.
/// The list of changes may be empty.
pub fn effects<V: StateView>(
    draft: &Draft<'_, V>,
    mut setup: Setup,
    now: Time,
    mut visit: impl FnMut(Vec<Change>) -> ControlFlow<()>,
) -> Result<(), V::Error> {
    let changed = ChangedObjects::in_draft(draft)?;
    setup.services.extend(&changed.services);
    // Entries are computed from moments, so wrap both views in timelines. With an empty index, a
    // timeline undoes no changes, and any revision shows its view as it is.
    let revision = Revision(0);
    let present = Timeline::new(draft.base(), setup.clone(), revision, Index::default())?;
    let future = Timeline::new(draft, setup.clone(), revision, Index::default())?;
    let before = Catalog::new(present.at(revision, now), Scope::All, &setup.services)?;
    let after = Catalog::new(future.at(revision, now), Scope::All, &setup.services)?;
    let mut accounts = changed.indirectly_affected(before.moment)?;
    accounts.extend(changed.indirectly_affected(after.moment)?);
    accounts.extend(&changed.accounts);
    for account in &accounts {
        let old = before.assigned_entries(account)?;
        let new = after.assigned_entries(account)?;
        if visit(compare(&old, &new, None)).is_break() {
            break;
        }
    }
    Ok(())
}

impl ChangedObjects {
    fn in_draft<V: StateView>(draft: &Draft<'_, V>) -> Result<Self, V::Error> {
        let mut changed = Self::default();
        for membership in draft.changed_memberships() {
            changed.add(membership.kind, membership.member);
        }
        for (id, after) in draft.changed_objects() {
            let before = draft.base().object(id)?;
            if let (Some(before), Some(after)) = (&before, after)
                && before.attributes == after.attributes
            {
                continue;
            }
            // A service also counts as changed if a group is assigned to it or unassigned from it.
            let old = assigned_apps(before.as_ref());
            let new = assigned_apps(after.as_ref());
            changed.services.extend(old.symmetric_difference(&new));
            if let Some(object) = before.as_ref().or(after.as_ref()) {
                changed.add(object.kind, *id);
                if object.kind == ObjectKind::Service {
                    changed.services.insert(*id);
                }
            }
        }
        Ok(changed)
    }

    fn add(&mut self, kind: ObjectKind, id: ObjectId) {
        if kind.is_account() {
            self.accounts.insert(id);
        } else {
            self.groups.push(id);
        }
    }

    /// The members of the changed groups, and the accounts to which the changed services are open.
    fn indirectly_affected<V: StateView>(
        &self,
        moment: Moment<'_, V>,
    ) -> Result<BTreeSet<ObjectId>, V::Error> {
        let period = Period {
            first: moment,
            last: moment,
        };
        let mut groups = self.groups.clone();
        for service in &self.services {
            match period.open_to(service)? {
                OpenTo::Everybody => return moment.timeline.accounts(),
                OpenTo::Groups(assigned) => groups.extend(assigned),
            }
        }
        moment.timeline.accounts_within(groups, moment.revision)
    }
}

fn assigned_apps(group: Option<&DirectoryObject>) -> BTreeSet<ObjectId> {
    let apps = group
        .iter()
        .flat_map(|group| group.referenced_ids(OPENS_APP));
    apps.collect()
}
