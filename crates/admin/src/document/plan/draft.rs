//! The requests of a plan that affect access, collected in a draft.
//!
//! A *draft* is a list of changes that are collected, but not made.

use quorid_api::{Client, Draft};

use super::Plan;
use crate::{
    Error, Result,
    document::{difference::Action, directory::StoredObject, site},
    groups::members::add_members,
};

impl Plan<'_> {
    /// Adds the changes of groups, services and apps to a draft. Sends nothing.
    pub async fn draft(&self, client: &Client, draft: &Draft) -> Result {
        if self
            .identities
            .iter()
            .any(|identity| identity.difference.action == Action::Restore)
        {
            return Err(Error::invalid(
                "the file restores something that was deleted",
            ));
        }
        let drafting = &client.drafting(draft);
        for identity in &self.identities {
            identity.execute(drafting).await?;
        }
        let added = site::added_attributes(&self.prerequisites);
        let objects: Vec<_> = self
            .objects
            .iter()
            .filter(|step| step.spec.label != "provider")
            .map(|step| &step.spec.object)
            .collect();
        // Create all objects first, because their attributes may refer to each other.
        for object in &objects {
            if object.stored(&self.directory).is_none() {
                object.send(drafting, None, Vec::new()).await?;
            }
        }
        for object in objects {
            // A new object has no id yet, but requests take a name wherever they take an id.
            let by_name = StoredObject {
                id: object.name.clone(),
                ..StoredObject::default()
            };
            let mut edits = object.edits(&self.schema, object.stored(&self.directory));
            edits.retain(|edit| !added.contains(&edit.attribute));
            object.send(drafting, Some(&by_name), edits).await?;
        }
        self.remove_members(drafting, |_| true).await?;
        for step in &self.objects {
            add_members(drafting, &step.spec.object.name, step.members.add.clone()).await?;
        }
        for app in self.apps.iter() {
            app.draft_changes(drafting).await?;
        }
        for (kind, difference) in &self.pruned {
            self.prune(*kind, &difference.name, drafting).await?;
        }
        Ok(())
    }
}
