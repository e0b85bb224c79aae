//! Tells the entries of an LDAP server apart by their immutable IDs. Two entries may have the same
//! name, and one entry may have two DNs if it moves while the server is read.

use std::collections::{HashMap, HashSet, hash_map::Entry};

use super::{
    LdifImportConverter, ObjectNamedByDn, Origin, ParsedLdifEntry,
    dn_index::{NameDigest, digest},
    stored_username, tracking,
};
use crate::ldif::LdifEntry;

/// The entries that have the same name as an earlier entry. Groups and references identify such an
/// entry by a *handle*, a unique substitute for its name.
#[derive(Default)]
pub struct Namesakes {
    /// The numbers of these entries (`FilePosition::line`).
    entries: HashSet<u64>,
    /// The handles of users, by the username that they share.
    users: HashMap<String, Vec<String>>,
}

impl Namesakes {
    /// The handle for the entry with this number: its name, or a unique text if an earlier entry
    /// has that name.
    #[must_use]
    pub fn handle(&self, entry: u64, name: &str) -> String {
        if self.entries.contains(&entry) {
            // No name has a control character.
            format!("\0{entry}")
        } else {
            name.to_owned()
        }
    }

    /// The handles of the later users with this username.
    pub(super) fn users(&self, username: &str) -> &[String] {
        let handles = self.users.get(&stored_username(username));
        handles.map_or(&[], Vec::as_slice)
    }
}

/// The entries that were read, by the digest of their ID.
#[derive(Default)]
pub(super) struct Identities(HashMap<NameDigest, Identity>);

struct Identity {
    dn: NameDigest,
    /// `None` if the entry is no valid user or group.
    object: Option<ObjectNamedByDn>,
}

impl LdifImportConverter<'_> {
    /// Makes the current DN of an entry refer to the user or group that was read with the same ID,
    /// in case the entry has moved. `entry` needs no attribute but its ID. Returns false if it has
    /// an ID that has not been read yet.
    pub fn locate(&mut self, entry: &LdifEntry) -> bool {
        let Some(id) = self.id(&ParsedLdifEntry::new(entry)) else {
            return true;
        };
        let Some(known) = self.identities.0.get(&id) else {
            return false;
        };
        if let Some(object) = &known.object
            && known.dn != digest(&entry.dn)
        {
            self.dns.link(&entry.dn, object.clone());
        }
        true
    }

    /// Registers an entry. Returns false if its ID was first read with the same DN. An entry that
    /// has moved, or that has no ID, counts as new.
    pub(super) fn is_new(&mut self, entry: &ParsedLdifEntry<'_>) -> bool {
        let Some(id) = self.id(entry) else {
            return true;
        };
        let dn = digest(entry.dn);
        match self.identities.0.entry(id) {
            Entry::Occupied(known) => known.get().dn != dn,
            Entry::Vacant(unknown) => {
                unknown.insert(Identity { dn, object: None });
                true
            }
        }
    }

    /// Maps the DN of an entry to its user or group, and returns the name or handle that it maps
    /// to. Fails if the name is taken and the entry has no ID.
    pub(super) fn claim(
        &mut self,
        number: u64,
        entry: &ParsedLdifEntry<'_>,
        mut object: ObjectNamedByDn,
    ) -> Result<String, String> {
        let id = self.id(entry);
        if let Err(why) = self.dns.claim(entry.dn, object.clone()) {
            // The name is taken. Only an ID can tell the two entries apart, so fail without one.
            id.ok_or(why)?;
            self.namesakes.entries.insert(number);
            // The entry is now a namesake, so `handle` ignores the name.
            let handle = self.namesakes.handle(number, "");
            object = match object {
                ObjectNamedByDn::Account(name) => {
                    let handles = self.namesakes.users.entry(stored_username(&name));
                    handles.or_default().push(handle.clone());
                    ObjectNamedByDn::Account(handle)
                }
                ObjectNamedByDn::Group(_) => ObjectNamedByDn::Group(handle),
            };
            self.dns.link(entry.dn, object.clone());
        }
        if let Some(identity) = id.and_then(|id| self.identities.0.get_mut(&id)) {
            identity.object.get_or_insert_with(|| object.clone());
        }
        let (ObjectNamedByDn::Account(handle) | ObjectNamedByDn::Group(handle)) = object;
        Ok(handle)
    }

    /// The digest of the entry's immutable ID. IDs in LDIF files are ignored.
    fn id(&self, entry: &ParsedLdifEntry<'_>) -> Option<NameDigest> {
        if self.names.origin == Origin::File {
            return None;
        }
        tracking::id(entry).map(|id| digest(&id))
    }
}
