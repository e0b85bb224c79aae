//! Whether an app or an API is open to everybody, or to its groups.
//!
//! **Invariant:** only `open_to=everybody` opens a service. Any other command that would open it,
//! such as one that removes its last group or adds its first redirect URI, also sets
//! `open_to=groups`, which only admins change.
//!
//! A service is *open to* the accounts that have access to it. A group *lists* a service in its
//! attribute `opens_app`, which gives its members access. To *close* a service is to set
//! `open_to=groups`.

use std::collections::BTreeSet;

use crate::{
    apps::app::{App, is_api, is_app},
    engine::{
        event::{ObjectChangeKind, StateChangeEvent},
        execute::{ExecutionError, reject_violation},
        level::FeatureLevel,
        view::{ObjectView, StateView},
    },
    history::change_record::{ChangeRecord, ClosedApp},
    model::{
        Revision,
        id::ObjectId,
        object::{DirectoryObject, ObjectKind, SchemaViolation, SearchKey},
        schema::{OPEN_TO, OPENS_APP},
        syntax::referenced,
        value::AttributeValue,
    },
};

/// Value of `open_to` for a service that every account may open.
pub const EVERYBODY: &str = "everybody";
/// Value of `open_to` for a service that only the members of its groups may open.
pub const GROUPS: &str = "groups";
/// The text that a service without `open_to` has for it.
const UNSET: &str = "";

/// The accounts to which an app or an API is open.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OpenTo<G = ObjectId> {
    /// Every account.
    Everybody,
    /// The members of these groups, at any depth. Without a group, nobody.
    Groups(Vec<G>),
}

impl<G> OpenTo<G> {
    /// Combines `stated`, the `open_to` of a service, with the groups that list it. If `stated` is
    /// empty, the service is open to everybody until a group lists it.
    pub fn new(stated: &str, groups: Vec<G>) -> Self {
        if stated == EVERYBODY || (stated.is_empty() && groups.is_empty()) {
            Self::Everybody
        } else {
            Self::Groups(groups)
        }
    }

    /// The groups, if there are any.
    pub fn groups(&self) -> &[G] {
        match self {
            Self::Everybody => &[],
            Self::Groups(groups) => groups,
        }
    }
}

/// Reads to whom a service is open. Its groups are in ascending order.
pub fn open_to<O: ObjectView>(view: &O, service: &DirectoryObject) -> Result<OpenTo, O::Error> {
    Ok(OpenTo::new(
        service.text(OPEN_TO),
        assigned_groups(view, &service.id)?,
    ))
}

/// The groups that have a service in their `opens_app`, in ascending order.
pub(crate) fn assigned_groups<O: ObjectView>(
    view: &O,
    service: &ObjectId,
) -> Result<Vec<ObjectId>, O::Error> {
    view.indexed(&SearchKey::for_text(OPENS_APP, service))
}

/// Whether a service has no `open_to` and needs no scope, so that only a group that lists it can
/// restrict it.
pub fn is_unrestricted(service: &DirectoryObject) -> bool {
    let app = App::parse(service);
    app.is_audience() && !app.needs_scope() && !service.has(OPEN_TO)
}

/// Sets `open_to=groups` if an edit of the service would otherwise open it to everybody.
pub(crate) fn keep_edited_app_closed<V: StateView>(
    view: &V,
    before: &DirectoryObject,
    after: &mut DirectoryObject,
) -> Result<(), V::Error> {
    if is_unrestricted(after)
        && !is_unrestricted(before)
        && view.level()? >= FeatureLevel::SAFE_DEFAULTS
        && assigned_groups(view, &after.id)?.is_empty()
    {
        close_if(after, UNSET);
    }
    Ok(())
}

/// After a change of a group's `opens_app`, closes the added and removed services that would
/// otherwise be open to everybody, and adds them to `record`. A deleted service is closed too, so
/// that restoring it does not open it.
pub(crate) fn keep_apps_closed<V: StateView>(
    view: &V,
    revision: Revision,
    record: &mut ChangeRecord,
) -> Result<Vec<StateChangeEvent>, V::Error> {
    let mut events = Vec::new();
    let Some(change) = record.attributes.get(&OPENS_APP) else {
        return Ok(events);
    };
    // A restored group listed its services before its deletion. If one of them is now open to
    // everybody, it was opened later and must stay open.
    if view.level()? < FeatureLevel::STATED_ACCESS
        || record.change_kind == ObjectChangeKind::Restored
    {
        return Ok(events);
    }
    let [before, after] = [&change.before, &change.after]
        .map(|apps| apps.iter().filter_map(referenced).collect::<BTreeSet<_>>());
    for &id in before.symmetric_difference(&after) {
        let open_value = if after.contains(&id) {
            // The group now lists the service, which `open_to=everybody` would override.
            EVERYBODY
        } else if assigned_groups(view, &id)? == [record.id] {
            // The service loses its only group (`view` is the state before the change). Without
            // `open_to`, it would then be open by default.
            UNSET
        } else {
            continue;
        };
        if let Some(mut app) = view.object(&id)? {
            if let Some(closed) = close_if(&mut app, open_value) {
                record.closed_apps.push(closed);
                app.set_version(revision, record.stamp.clone());
                events.push(StateChangeEvent::ObjectStored(app));
            }
        } else if let Some(mut tombstone) = view.tombstone(&id)?
            && close_if(&mut tombstone.object, open_value).is_some()
        {
            events.push(StateChangeEvent::TombstoneRemoved { id });
            events.push(StateChangeEvent::TombstoneStored(Box::new(tombstone)));
        }
    }
    Ok(events)
}

/// Sets `open_to=groups` if `app` is a service whose `open_to` is `open_value`. Returns the entry
/// for the history record if it did.
fn close_if(app: &mut DirectoryObject, open_value: &str) -> Option<ClosedApp> {
    if app.kind != ObjectKind::Service || app.text(OPEN_TO) != open_value {
        return None;
    }
    let set = vec![AttributeValue::Text(GROUPS.to_owned())];
    Some(ClosedApp {
        app: app.id,
        previous: app.version,
        before: app.attributes.insert(OPEN_TO, set).unwrap_or_default(),
    })
}

/// Rejects the deletion of the only group of an app or an API. That would lock everybody out, or
/// below feature level 14 let everybody in.
pub(crate) fn check_apps_of_deleted<V: StateView>(
    view: &V,
    deleted: &DirectoryObject,
) -> Result<(), ExecutionError<V::Error>> {
    for id in deleted.referenced_ids(OPENS_APP) {
        if let Some(app) = view.object(&id)?.filter(|app| is_app(app) || is_api(app))
            && open_to(view, &app)?.groups() == [deleted.id]
        {
            return reject_violation(view.schema(), OPENS_APP, SchemaViolation::OnlyGroupOfApp);
        }
    }
    Ok(())
}
