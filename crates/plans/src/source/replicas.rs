//! Asks the replicas of a source whether they agree on an entry. If they do, neither lags behind
//! the other.

use std::{
    collections::{HashMap, HashSet},
    io::Empty,
};

use quorid_directory::{LdapSource, SOURCE_ID};
use quorid_formats::{
    entries::{LdifGroup, normal_name},
    lines::AccountImportFileReader,
};

use super::{connection::LdapConnection, live::Run};
use crate::{Error, Result, import::sync::Doubt, names::values};

/// For each entry's immutable ID, the sorted values that determine access.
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
            if is_needed && let Ok(found) = self.contents(server, &ids).await {
                contents.insert(name, found);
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
        let others = lines.others.take().unwrap_or_default();
        let mut contents = Contents::new();
        let mut by_handle = HashMap::new();
        for line in lines {
            let line = line.map_err(|error| Error::input(error.to_string()))?;
            let Ok(user) = line.content else { continue };
            let id = values(&user.attributes, &schema.name(SOURCE_ID).name).concat();
            if ids.contains(&id) {
                let facts = user.attributes.iter().flat_map(|attribute| {
                    attribute
                        .values
                        .iter()
                        .map(|value| format!("{}={value}", attribute.name))
                });
                contents.insert(id.clone(), facts.collect());
                by_handle.insert(
                    others
                        .namesakes
                        .handle(line.number, &normal_name(&user.login_name)),
                    id,
                );
            }
        }
        let handle = |group: &LdifGroup| {
            others
                .namesakes
                .handle(group.position.line, &group.line.group_name)
        };
        let keys: HashMap<_, _> = others
            .groups
            .iter()
            .map(|group| (handle(group), &group.key))
            .collect();
        for group in &others.groups {
            let users = group
                .line
                .members
                .iter()
                .filter_map(|name| by_handle.get(&normal_name(name)));
            for id in users {
                contents
                    .entry(id.clone())
                    .or_default()
                    .push(group.key.clone());
            }
            if ids.contains(&group.key) {
                let nested = group
                    .line
                    .member_groups
                    .iter()
                    .filter_map(|name| keys.get(name));
                contents.insert(
                    group.key.clone(),
                    nested.map(|key| (*key).clone()).collect(),
                );
            }
        }
        contents.values_mut().for_each(|facts| facts.sort());
        Ok(contents)
    }
}
