//! Matches entries whose names are not in the directory to renamed or deleted objects.

use std::collections::BTreeSet;

use quorid_api::{Attribute, AttributeEdit, Client, Read};

use super::is_owned;
use crate::{
    Change, Error, Result,
    document::{
        difference::{Action, Difference},
        directory::{DeletedObject, Directory, Kind},
        file::Document,
    },
    model::names::name_key,
    reconcile::Write,
};

const GROUP_NAME: &str = "group_name";
/// Number of changes of a group that are searched for an earlier name.
const CHANGES_MAX: u32 = 200;

/// An object that is renamed or restored before all other changes.
pub(super) struct IdentityChange {
    pub(super) difference: Difference,
    pub(super) kind: Kind,
    pub(super) id: String,
    /// The attributes with which a deleted object returns.
    pub(super) attributes: Vec<Attribute>,
}

impl IdentityChange {
    /// Restores the object, or else renames it. Only groups are renamed.
    pub(super) async fn execute(&self, client: &Client) -> Result {
        let Difference { name, action, .. } = &self.difference;
        let result = if *action == Action::Restore {
            let restored = client.restore(&self.kind.history(&self.id), None).await;
            restored.map(drop).map_err(Error::from)
        } else {
            let edit = AttributeEdit::replace(GROUP_NAME, [name.clone()]);
            let write = Write::update(&self.id, vec![edit]);
            write.send_group(client).await.map(drop)
        };
        result.map_err(|error| error.context(&format!("cannot {} `{name}`", action.verb())))
    }
}

/// Finds the groups to rename, and renames them in the local copy `directory`. An owned group that
/// is no longer listed gets its previous name back if the file lists that name, as after
/// `git revert`.
pub(super) async fn find_renames(
    document: &Document,
    directory: &mut Directory,
    client: &Client,
) -> Result<Vec<IdentityChange>> {
    let listed: BTreeSet<_> = document
        .group
        .iter()
        .map(|entry| name_key(&entry.value.name))
        .collect();
    let mut missing: Vec<_> = document.group.iter().collect();
    missing.retain(|entry| directory.get(Kind::Group, &entry.value.name).is_none());
    if missing.is_empty() {
        return Ok(Vec::new());
    }
    // For each owned group that the file no longer lists: (name before its last rename, current
    // name), both in lower case.
    let mut previous_names = Vec::new();
    for ((kind, name), stored) in &directory.objects {
        if *kind == Kind::Group && is_owned(document, directory, stored) && !listed.contains(name) {
            let history_of = kind.history(&stored.id);
            let history = client
                .list_history(&history_of, CHANGES_MAX, "", Read::Linearizable)
                .await?;
            let mut edits = history
                .changes
                .into_iter()
                .flat_map(|change| change.attributes);
            let last_rename = edits.find(|edit| edit.attribute == GROUP_NAME);
            if let Some(before) = last_rename.and_then(|mut edit| edit.before.pop()) {
                previous_names.push((name_key(&before), name.clone()));
            }
        }
    }
    let mut identities = Vec::new();
    for entry in missing {
        let new = entry.value.name.trim();
        let reverted = previous_names
            .iter()
            .filter(|(before, _)| *before == name_key(new));
        let mut candidates = entry
            .value
            .former_names
            .iter()
            .chain(reverted.map(|(_, name)| name));
        // The entry's `former_names` take precedence over the history.
        let Some(stored) = candidates.find_map(|name| directory.get(Kind::Group, name)) else {
            continue;
        };
        let old = stored.name.clone();
        let change = Change::between(GROUP_NAME, std::slice::from_ref(&old), &[new.to_owned()]);
        let difference = Difference {
            changes: vec![change],
            histories: vec![Kind::Group.history(&stored.id)],
            ..Difference::one_sided(Action::Change, Kind::Group.label(), new)
        };
        identities.push(IdentityChange {
            difference,
            kind: Kind::Group,
            id: stored.id.clone(),
            attributes: Vec::new(),
        });
        directory.rename_group(&old, new);
    }
    Ok(identities)
}

/// Finds the deleted objects that have the file's `managed_by`, and that the file lists again.
pub(super) async fn find_restores(
    specs: &[super::Spec],
    document: &Document,
    directory: &Directory,
    client: &Client,
) -> Result<Vec<IdentityChange>> {
    let missing: Vec<_> = specs
        .iter()
        .filter(|spec| spec.object.stored(directory).is_none())
        .collect();
    let Some(owner) = &document.managed_by else {
        return Ok(Vec::new());
    };
    if missing.is_empty() {
        return Ok(Vec::new());
    }
    let deleted = DeletedObject::read(client).await?;
    let identities = missing.into_iter().filter_map(|spec| {
        let DeletedObject { kind, stored } =
            deleted.iter().find(|DeletedObject { kind, stored }| {
                *kind == spec.object.kind
                    && name_key(&stored.name) == name_key(&spec.object.name)
                    && directory.owner(stored) == owner
            })?;
        let difference = Difference::one_sided(Action::Restore, spec.label, &spec.object.name)
            .with_history(kind.history(&stored.id));
        Some(IdentityChange {
            difference,
            kind: *kind,
            id: stored.id.clone(),
            attributes: stored.attributes.clone(),
        })
    });
    Ok(identities.collect())
}
