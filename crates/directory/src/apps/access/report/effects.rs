//! The gains and losses of access that a draft would cause.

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
        syntax::referenced,
    },
};

/// The objects that differ in a draft, by their attributes or by their own groups.
#[derive(Default)]
struct Touched {
    accounts: BTreeSet<ObjectId>,
    groups: Vec<ObjectId>,
    services: BTreeSet<ObjectId>,
}

/// Calls `visit` with the changes of each account that a draft may concern, until it breaks. An
/// account may have none.
pub fn effects<V: StateView>(
    draft: &Draft<'_, V>,
    mut setup: Setup,
    now: Time,
    mut visit: impl FnMut(Vec<Change>) -> ControlFlow<()>,
) -> Result<(), V::Error> {
    let touched = Touched::by(draft)?;
    setup.services.extend(&touched.services);
    // Without an index, every revision is the present.
    let revision = Revision(0);
    let present = Timeline::new(draft.base(), setup.clone(), revision, Index::default())?;
    let future = Timeline::new(draft, setup.clone(), revision, Index::default())?;
    let before = Catalog::new(present.at(revision, now), Scope::All, &setup.services)?;
    let after = Catalog::new(future.at(revision, now), Scope::All, &setup.services)?;
    for account in touched
        .reach(before.moment)?
        .union(&touched.reach(after.moment)?)
    {
        if visit(compare(
            &before.entries(account, false)?,
            &after.entries(account, false)?,
            None,
        ))
        .is_break()
        {
            break;
        }
    }
    Ok(())
}

impl Touched {
    fn by<V: StateView>(draft: &Draft<'_, V>) -> Result<Self, V::Error> {
        let mut touched = Self::default();
        for membership in draft.changed_memberships() {
            touched.add(membership.kind, membership.member);
        }
        for (id, after) in draft.changed_objects() {
            let before = draft.base().object(id)?;
            if before
                .as_ref()
                .zip(after.as_ref())
                .is_some_and(|(before, after)| before.attributes == after.attributes)
            {
                continue;
            }
            touched
                .services
                .extend(opened(before.as_ref()).symmetric_difference(&opened(after.as_ref())));
            if let Some(object) = before.as_ref().or(after.as_ref()) {
                touched.add(object.kind, *id);
                touched
                    .services
                    .extend((object.kind == ObjectKind::Service).then_some(id));
            }
        }
        Ok(touched)
    }

    fn add(&mut self, kind: ObjectKind, id: ObjectId) {
        if kind.is_account() {
            self.accounts.insert(id);
        } else {
            self.groups.push(id);
        }
    }

    /// The accounts themselves, the members of the groups, and all to whom the services are open.
    fn reach<V: StateView>(&self, moment: Moment<'_, V>) -> Result<BTreeSet<ObjectId>, V::Error> {
        let period = Period {
            first: moment,
            last: moment,
        };
        let mut groups = self.groups.clone();
        for service in &self.services {
            match period.open_to(service)? {
                OpenTo::Everybody => return Ok(&moment.timeline.accounts()? | &self.accounts),
                OpenTo::Groups(opening) => groups.extend(opening),
            }
        }
        Ok(&moment.timeline.accounts_within(groups, moment.revision)? | &self.accounts)
    }
}

fn opened(group: Option<&DirectoryObject>) -> BTreeSet<ObjectId> {
    group
        .iter()
        .flat_map(|group| group.values(OPENS_APP))
        .filter_map(referenced)
        .collect()
}
