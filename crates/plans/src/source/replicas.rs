//! Asks the replicas of a source whether they agree on an entry. If they do, neither lags behind
//! the other.
//!
//! A *doubt* names an entry that would gain access, and the other replica that has revoked some.

use std::{
    collections::{HashMap, HashSet},
    io::Empty,
};

use quorid_api::Attribute;
use quorid_directory::{LdapSource, SOURCE_ID};
use quorid_formats::{entries::stored_username, lines::AccountImportFileReader};

use super::{connection::LdapConnection, live::Run};
use crate::{Error, Result, import::sync::Doubt, names::values};

/// For each entry's immutable ID, the sorted values that determine access. For a user these are the
/// attributes, as `name=value`, and the IDs of their groups. For a group they are the IDs of its
/// nested groups.
type Contents = HashMap<String, Vec<String>>;

impl Run<'_> {
    /// Returns the doubts that are resolved because the entry is identical on the other replica and
    /// on `current`. An unreadable replica resolves none.
    pub(super) async fn settle(&self, current: &str, mut doubts: Vec<Doubt>) -> HashSet<Doubt> {
        if doubts.is_empty() {
            return HashSet::new();
        }
        let ids: HashSet<_> = doubts.iter().map(|doubt| doubt.entry.clone()).collect();
        let mut contents = HashMap::new();
        let mut servers = Vec::new();
        // A doubt has only the name of its replica, which may be known only after connecting. So
        // connect to each URL, and skip those that fail.
        for url in &self.ldap.urls {
            let single_replica = LdapSource {
                urls: vec![url.clone()],
                ..self.ldap.clone()
            };
            servers.extend(self.client.connect(&single_replica, self.secret).await);
        }
        doubts.retain(|doubt| servers.iter().any(|(_, name)| *name == doubt.replica));
        if doubts.is_empty() {
            return HashSet::new();
        }
        for (server, name) in servers {
            let is_needed = name == current || doubts.iter().any(|doubt| doubt.replica == name);
            if is_needed && let Ok(entries) = self.contents(server, &ids).await {
                contents.insert(name, entries);
            }
        }
        let content = |replica: &str, entry: &str| contents.get(replica)?.get(entry);
        doubts.retain(|Doubt { replica, entry }| {
            content(replica, entry).is_some_and(|other| content(current, entry) == Some(other))
        });
        doubts.into_iter().collect()
    }

    /// Reads the entries with these IDs.
    async fn contents(&self, server: LdapConnection, ids: &HashSet<String>) -> Result<Contents> {
        let schema = &self.import.schema;
        let mut lines =
            AccountImportFileReader::<Empty>::from_ldif(self.read(server).await?.content);
        let remainder = lines.remainder.take().unwrap_or_default();
        // Groups refer to their members by *handle*: the name, or a unique substitute if several
        // entries share it. `user_ids` and `group_ids` map handles to immutable IDs.
        let namesakes = &remainder.namesakes;
        let mut contents = Contents::new();
        let mut user_ids = HashMap::new();
        for line in lines {
            let line = line.map_err(|error| Error::input(error.to_string()))?;
            let Ok(user) = line.content else { continue };
            let id = values(&user.attributes, &schema.name(SOURCE_ID).name).concat();
            if ids.contains(&id) {
                let mut access_values = Vec::new();
                for Attribute { name, values } in &user.attributes {
                    access_values.extend(values.iter().map(|value| format!("{name}={value}")));
                }
                contents.insert(id.clone(), access_values);
                let username = stored_username(&user.login_name);
                user_ids.insert(namesakes.handle(line.number, &username), id);
            }
        }
        let mut group_ids = HashMap::new();
        for group in &remainder.groups {
            let handle = namesakes.handle(group.position.line, &group.line.group_name);
            group_ids.insert(handle, &group.key);
        }
        for group in &remainder.groups {
            let members = group.line.members.iter();
            for id in members.filter_map(|name| user_ids.get(&stored_username(name))) {
                let access_values = contents.entry(id.clone()).or_default();
                access_values.push(group.key.clone());
            }
            if ids.contains(&group.key) {
                let names = group.line.member_groups.iter();
                let nested = names.filter_map(|name| group_ids.get(name).copied());
                contents.insert(group.key.clone(), nested.cloned().collect());
            }
        }
        contents
            .values_mut()
            .for_each(|access_values| access_values.sort());
        Ok(contents)
    }
}
