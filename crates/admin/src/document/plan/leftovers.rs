//! Everything that is in the directory but not in the file: objects, targets, attributes and
//! secrets.
//!
//! A file is *whole* if it sets `whole`, and so claims to be complete. `Whole::Directory` extends
//! that claim from the file's own entries to all objects and settings.

use std::collections::BTreeSet;

use quorid_api::{Client, Receiver};
use quorid_directory::{EXTERNAL_ID, ROLE, SHARED_ROLE, Schema, provisioning::Protocol};

use super::Spec;
use crate::{
    Change, Result,
    apps::batch::Batch,
    document::{
        difference::{Action, Difference},
        directory::{Directory, Kind, StoredObject},
        file::{Document, Whole},
        members::CurrentMembers,
        secrets::Secrets,
        site,
    },
    model::names::name_key,
};

/// What the directory has in addition to the file, and the run does not remove.
#[derive(Default)]
pub(super) struct Leftovers {
    /// Those that make the check of a whole file fail.
    pub(super) differences: Vec<Difference>,
    /// A sentence for each that is not compared, because the file is not whole.
    pub(super) remarks: Vec<String>,
}

impl Leftovers {
    /// Records the attributes and secrets that an object keeps although its entry omits them.
    pub(super) fn add_object(
        &mut self,
        document: &Document,
        spec: &Spec,
        secrets: &Secrets,
        apps: &Batch,
        directory: &Directory,
        schema: &Schema,
    ) {
        let Spec { label, object, .. } = spec;
        let Some(stored) = object.stored(directory) else {
            return;
        };
        let kept = object
            .omitted(schema, Some(stored))
            .filter(|omitted| omitted.is_kept);
        let mut changes: Vec<_> = kept
            .map(|omitted| Change::between(&omitted.stored.name, &omitted.stored.values, &[]))
            .collect();
        // An entry that supplies a secret accounts for no generated one. Otherwise the default is
        // one generated secret if the app needs a secret, and none if not.
        let allowed_count = match object.secret {
            Some(_) => 0,
            None => spec
                .secret_count
                .unwrap_or(usize::from(directory.needs_secret(stored))),
        };
        if secrets.generated.len() > allowed_count {
            changes.push(Change::between("secret", &secrets.generated, &[]));
        }
        if document.whole.is_some() {
            if let Some(difference) = Difference::changed(label, &object.name, changes) {
                let history = object.kind.history(&stored.id);
                self.differences.push(difference.with_history(history));
            }
            return;
        }
        let omitted = spec.app(apps).into_iter().flat_map(|app| &app.omitted);
        let mut names: Vec<_> = omitted.map(|name| (*name).to_owned()).collect();
        for change in changes {
            names.push(match change.name.as_str() {
                "secret" => format!("the secrets {}", change.old.join(" and ")),
                _ => change.name,
            });
        }
        if !names.is_empty() {
            let name = &object.name;
            self.remarks.push(format!(
                "the {label} `{name}` keeps these values, which are not in the file: {}",
                names.join(", ")
            ));
        }
    }

    /// Adds the objects, attributes and settings that the file does not have, and that the run does
    /// not delete.
    pub(super) async fn add_directory(
        &mut self,
        document: &Document,
        unlisted: &[(Kind, &StoredObject)],
        directory: &Directory,
        client: &Client,
    ) -> Result {
        if document.whole == Some(Whole::Directory) {
            self.add_surplus(document, unlisted, directory);
            return Ok(());
        }
        // The file need not list everything, so only remark on roles and changed settings.
        for (_, stored) in unlisted {
            if !directory.values(stored, ROLE).is_empty() {
                let name = &stored.name;
                let remark = format!("the group `{name}` has a role, but is not in the file");
                self.remarks.push(remark);
            }
        }
        let settings = client.settings().await?;
        for setting in site::omitted_settings(document, &settings) {
            let name = &setting.name;
            let remark = format!("the setting {name} was changed, but is not in the file");
            self.remarks.push(remark);
        }
        Ok(())
    }

    /// Records the objects and custom attributes that a `Whole::Directory` file should have listed.
    fn add_surplus(
        &mut self,
        document: &Document,
        unlisted: &[(Kind, &StoredObject)],
        directory: &Directory,
    ) {
        for (kind, stored) in unlisted {
            let has_role = !directory.values(stored, ROLE).is_empty();
            // A group that an external system has provisioned need not be in the file, unless it
            // has a role: one in Quorid (`ROLE`), or one from Keycloak (`SHARED_ROLE`).
            let is_provisioned = *kind == Kind::Group
                && !directory.values(stored, EXTERNAL_ID).is_empty()
                && directory.values(stored, SHARED_ROLE).is_empty();
            let owner = directory.owner(stored);
            let has_other_owner = document.other_owners.iter().any(|other| other == owner);
            if has_other_owner && has_role {
                self.remarks.push(format!(
                    "the group `{}` has a role, and is managed by `{owner}`",
                    stored.name
                ));
            } else if !has_other_owner && (has_role || !is_provisioned) {
                self.differences.push(surplus(*kind, stored));
            }
        }
        let listed: BTreeSet<_> = document
            .attribute
            .iter()
            .map(|entry| entry.value.name())
            .collect();
        let rows = directory.schema.custom_attributes().iter();
        let unlisted_rows = rows.filter(|row| !listed.contains(&*row.name));
        self.differences.extend(
            unlisted_rows.map(|row| Difference::one_sided(Action::Delete, "attribute", &row.name)),
        );
    }
}

/// The groups and services that the file does not have. Services come first, because groups may
/// grant access to them.
pub(super) fn unlisted<'a>(
    specs: &[Spec],
    directory: &'a Directory,
) -> Vec<(Kind, &'a StoredObject)> {
    let names: BTreeSet<_> = specs
        .iter()
        .map(|spec| (spec.object.kind, name_key(&spec.object.name)))
        .collect();
    let objects = directory.objects.iter().rev();
    objects
        .filter(|(name, _)| !names.contains(name))
        .map(|((kind, _), stored)| (*kind, stored))
        .collect()
}

/// The deletion of an object, with the number of members that it loses.
pub(super) async fn deletion(
    kind: Kind,
    stored: &StoredObject,
    directory: &Directory,
    client: &Client,
) -> Result<Difference> {
    let mut difference = surplus(kind, stored);
    if kind == Kind::Group {
        difference.members = CurrentMembers::read(client, directory, &stored.id)
            .await?
            .count();
    }
    Ok(difference)
}

/// The difference for an object that only the directory has.
fn surplus(kind: Kind, stored: &StoredObject) -> Difference {
    Difference::one_sided(Action::Delete, kind.label(), &stored.name)
        .with_history(kind.history(&stored.id))
}

/// Whether the file has no entry for a stored target.
pub(super) fn is_unlisted(target: &Receiver, document: &Document) -> bool {
    let is_scim = target.protocol == Protocol::Scim.as_str();
    let mut entries = document.receiver.iter().map(|entry| &entry.value);
    !entries.any(|entry| {
        name_key(&entry.app) == name_key(&target.app) && entry.scim.is_some() == is_scim
    })
}
