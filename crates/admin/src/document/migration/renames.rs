//! Removes the old client ids of renamed clients, so that the ids stop working and can be reused.
//!
//! A Keycloak client is stored as a service account. Its client id is the account's username, or
//! else an additional id in `client_alias` or `saml_entity`. A variable `client` is the API client.
//!
//! An object's *baseline* lists the values that the last run has set in it.

use quorid_api::{AccountName, AttributeEdit, Client};
use quorid_directory::{CLIENT_ALIAS, GRANTS, LOGIN_NAME, SAML_ENTITY};

use super::{Migration, NAME, values::Values};
use crate::{
    Change, Result,
    accounts::reserved,
    document::{
        difference::Difference,
        directory::{Kind, StoredObject},
    },
    model::{names::default_name, requests::account_update},
};

impl Migration<'_> {
    /// Whether a client has changed its client id since the last run.
    pub(super) fn has_renames(&self) -> bool {
        (0..self.clients.len()).any(|index| self.renamed(index).is_some())
    }

    /// The object of the client with this index, if its client id has changed since the last run.
    fn renamed(&self, index: usize) -> Option<&StoredObject> {
        let stored = self.stored(&self.clients[index])?;
        let previous = self.baseline(stored)?;
        (!previous.has(NAME, &self.site.clients[index].record.source_name)).then_some(stored)
    }

    /// If Keycloak has changed a client's id, removes its additional ids and gives it the username
    /// that was matched, which may be the same. `send_client` sets the new additional ids later.
    pub(super) async fn rename(
        &mut self,
        index: usize,
        client: &Client,
    ) -> Result<Option<Difference>> {
        let Some(stored) = self.renamed(index) else {
            return Ok(None);
        };
        let old = stored.name.clone();
        let new = self.clients[index].name.clone();
        if !client.is_dry_run() {
            self.release_client_ids(stored, client).await?;
            if old != new {
                self.move_grants(&old, &new, client).await?;
                let edit = AttributeEdit::replace(default_name(LOGIN_NAME), [new.clone()]);
                let change = account_update(AccountName::meant_by(&stored.id), vec![edit]);
                client.update_account(change).await?;
                reserved::free(client, &old).await?;
            }
            self.refresh(client).await?;
        }
        let change = (old != new)
            .then(|| Change::between(default_name(LOGIN_NAME), &[old], std::slice::from_ref(&new)));
        let changes = change.into_iter().collect();
        Ok(Difference::changed(Kind::Service.label(), &new, changes))
    }

    /// Removes the additional client ids that a run has set.
    async fn release_client_ids(&self, stored: &StoredObject, client: &Client) -> Result {
        let mut next_baseline = self.baseline(stored).unwrap_or_default();
        let mut values = Values::new();
        for attribute in [CLIENT_ALIAS, SAML_ENTITY] {
            let mut kept = self.directory.values(stored, attribute).to_vec();
            // `remove` is true for a value that a run has set, so only an admin's values stay.
            kept.retain(|value| !next_baseline.remove(default_name(attribute), value));
            values.insert(attribute, kept);
        }
        let object = self.object(Kind::Service, &stored.name, values, &next_baseline)?;
        self.send(&object, Some(stored), client).await.map(drop)
    }

    /// Updates grants, which have the form `USERNAME:ROLE`. Grants added by an admin are renamed.
    /// The migration's own are removed, and set again later in the run.
    async fn move_grants(&self, old: &str, new: &str, client: &Client) -> Result {
        let prefix = format!("{old}:");
        for group in self.directory.objects.values() {
            let grants = self.directory.values(group, GRANTS);
            if !grants.iter().any(|value| value.starts_with(&prefix)) {
                continue;
            }
            let mut next_baseline = self.baseline(group).unwrap_or_default();
            let mut moved = Vec::new();
            for value in grants {
                let Some(role) = value.strip_prefix(&prefix) else {
                    moved.push(value.clone());
                    continue;
                };
                let was_set_by_run = next_baseline.remove(default_name(GRANTS), value);
                if !was_set_by_run {
                    moved.push(format!("{new}:{role}"));
                }
            }
            let values = Values::from([(GRANTS, moved)]);
            let object = self.object(Kind::Group, &group.name, values, &next_baseline)?;
            self.send(&object, Some(group), client).await?;
        }
        Ok(())
    }
}
