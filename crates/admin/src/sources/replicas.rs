//! Asks the LDAP replicas of a source whether they agree on an entry. If they do, neither lags
//! behind the other.
//!
//! A `Doubt` names an entry that would gain access from the replica that a sync has read, and
//! another replica that has revoked some. The gain waits until the two agree.

use std::{
    collections::{HashMap, HashSet},
    io::Empty,
};

use quorid_api::Attribute;
use quorid_directory::{LdapSource, SOURCE_ID};
use quorid_formats::{entries::stored_username, lines::AccountImportFileReader};

use super::{connection::LdapConnection, live::Run};
use crate::{Error, Result, import::sync::Doubt, model::names::values};

/// For each entry's immutable ID, the sorted values that determine access. For a user these are the
/// attributes, as `name=value`, and the IDs of their groups. For a group they are the IDs of its
/// nested groups.
type ValuesById = HashMap<String, Vec<String>>;

impl Run<'_> {
    /// Returns the doubts that are resolved, because their replica has the same entry as `current`,
    /// the replica that the sync has read. An unreadable replica resolves none.
    pub(super) async fn settle(&self, current: &str, mut doubts: Vec<Doubt>) -> HashSet<Doubt> {
        if doubts.is_empty() {
            return HashSet::new();
        }
        let ids: HashSet<_> = doubts.iter().map(|doubt| doubt.entry.clone()).collect();
        let servers = self.connect_to_all().await;
        // Drop the doubts whose replica is unreachable, so that nothing is read for them.
        doubts.retain(|doubt| servers.iter().any(|(_, name)| *name == doubt.replica));
        if doubts.is_empty() {
            return HashSet::new();
        }
        let mut by_replica = HashMap::new();
        for (server, name) in servers {
            let is_needed = name == current || doubts.iter().any(|doubt| doubt.replica == name);
            if is_needed && let Ok(by_id) = self.read_ids(server, &ids).await {
                by_replica.insert(name, by_id);
            }
        }
        let values_on = |replica: &str, entry: &str| by_replica.get(replica)?.get(entry);
        let is_settled = |Doubt { replica, entry }: &Doubt| {
            values_on(replica, entry).is_some_and(|other| values_on(current, entry) == Some(other))
        };
        doubts.into_iter().filter(is_settled).collect()
    }

    /// Returns a connection to each reachable replica, with its name. A doubt has only that name,
    /// which may be unknown before connecting, so every URL is tried.
    async fn connect_to_all(&self) -> Vec<(LdapConnection, String)> {
        let mut servers = Vec::new();
        for url in &self.ldap.urls {
            let single_replica = LdapSource {
                urls: vec![url.clone()],
                ..self.ldap.clone()
            };
            let connected = self.client.connect(&single_replica, self.secret).await;
            servers.extend(connected.ok());
        }
        servers
    }

    /// Reads a whole replica, and keeps the values of the entries with these IDs.
    async fn read_ids(&self, server: LdapConnection, ids: &HashSet<String>) -> Result<ValuesById> {
        let schema = &self.import.schema;
        let mut lines =
            AccountImportFileReader::<Empty>::from_ldif(self.read(server).await?.content);
        let remainder = lines.remainder.take().unwrap_or_default();
        // Groups refer to their members by *handle*: the name, or a unique substitute if several
        // entries share it. `user_ids` and `group_ids` map handles to immutable IDs.
        let namesakes = &remainder.namesakes;
        let mut by_id = ValuesById::new();
        let mut user_ids = HashMap::new();
        // Each line is a user: start with their attributes.
        for line in lines {
            let line = line.map_err(|error| Error::input(error.to_string()))?;
            let Ok(user) = line.content else { continue };
            // The attribute has at most one value.
            let id = values(&user.attributes, &schema.name(SOURCE_ID).name).concat();
            if ids.contains(&id) {
                let mut access_values = Vec::new();
                for Attribute { name, values } in &user.attributes {
                    access_values.extend(values.iter().map(|value| format!("{name}={value}")));
                }
                by_id.insert(id.clone(), access_values);
                let username = stored_username(&user.login_name);
                user_ids.insert(namesakes.handle(line.number, &username), id);
            }
        }
        // The `key` of a group is its immutable ID.
        let mut group_ids = HashMap::new();
        for group in &remainder.groups {
            let handle = namesakes.handle(group.position.line, &group.line.group_name);
            group_ids.insert(handle, &group.key);
        }
        // Add the groups of each user, and the nested groups of each group.
        for group in &remainder.groups {
            let members = group.line.members.iter();
            for id in members.filter_map(|name| user_ids.get(&stored_username(name))) {
                let access_values = by_id.entry(id.clone()).or_default();
                access_values.push(group.key.clone());
            }
            if ids.contains(&group.key) {
                let names = group.line.member_groups.iter();
                let nested = names.filter_map(|name| group_ids.get(name).copied());
                by_id.insert(group.key.clone(), nested.cloned().collect());
            }
        }
        for access_values in by_id.values_mut() {
            access_values.sort();
        }
        Ok(by_id)
    }
}
