//! Conversion of the entries of an LDIF import file to accounts and groups.
//!
//! The entries can also come from an LDAP server that is synced. In POSIX terms, an account's
//! *primary group* is the one that its `gidNumber` names, and its *private group* is a group with
//! the account's own name and number.
//!
//! Entries in different organizational units can have the same name; they are *namesakes*. If such
//! an entry has an immutable ID, groups refer to it by a unique substitute for its name, its
//! *handle*.

mod account;
mod active_directory;
mod compressed_lines;
mod dn_index;
mod identities;
mod names;
mod tracking;

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use quorid_directory::{AttributeSyntax, ObjectKind, Username};

use super::{
    FilePosition,
    account::ParsedAccount,
    columns::{ImportColumnRules, unknown_names},
    groups::ParsedGroup,
    ldif::LdifEntry,
    lines::{ImportReadError, InvalidImportLine, ParsedImportLine},
};
use crate::ldap::{
    RootDse, canonical_name,
    dn::{Dn, RelativeDistinguishedName as Rdn},
};
use active_directory::PrimaryGroups;
use compressed_lines::CompressedImportLines;
pub use compressed_lines::{ImportBlockStorage, ImportBlocksInMemory};
use dn_index::{LdifDnIndex, NameDigest, ObjectNamedByDn, digest};
use identities::Identities;
pub use identities::Namesakes;
use names::{AttributeMapping, ImportTarget};
pub use tracking::ID_ATTRIBUTES;
use tracking::MaintainedAttributes;

/// LDAP object classes of groups, in lower case.
const GROUP_CLASSES: [&str; 8] = [
    "groupofnames",
    "groupofuniquenames",
    "groupofmembers",
    "groupofentries",
    "posixgroup",
    "nestedgroup",
    "ipausergroup",
    "group",
];
/// LDAP object classes of users, in lower case. A user may also have only `posixaccount`, which is
/// not listed because a service can have it too.
const PERSON_CLASSES: [&str; 3] = ["person", "organizationalperson", "inetorgperson"];

/// Where entries come from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    File,
    /// Any LDAP server but Active Directory.
    Server,
    ActiveDirectory,
}

/// Converter from the entries of an LDIF file to accounts and groups. Entries refer to each other
/// in any order, so references are resolved after the last entry.
pub struct LdifImportConverter<'s> {
    /// What each LDAP attribute is imported as, and where the entries come from.
    names: AttributeMapping<'s>,
    accounts: CompressedImportLines,
    groups: Vec<LdifGroup>,
    /// The account or group that each DN names.
    dns: LdifDnIndex,
    /// The entries that were read, by their immutable ID. A server can return one twice.
    identities: Identities,
    /// The entries that have the name of an earlier entry.
    namesakes: Namesakes,
    /// The [`private_group_key`] of each account that has a POSIX number (`uidNumber`).
    private_groups: HashSet<NameDigest>,
    /// Primary groups of the accounts of the LDIF file, except private groups of their own.
    primary_groups: Vec<PrimaryGroupMembership>,
    /// The memberships that Active Directory records only in `primaryGroupID`.
    windows_groups: PrimaryGroups,
    /// The attributes that the LDAP server maintains: a sync removes them from an account whose
    /// entry has no value. `None` for a file, whose import removes no values.
    maintained: Option<MaintainedAttributes>,
    ignored: IgnoredLdifItemCounts,
    /// Names of the LDAP attributes that are neither mapped nor ignored.
    unknown: BTreeSet<String>,
}

/// Accounts and groups of an LDIF import file.
pub struct LdifContent {
    pub(super) accounts: LdifAccounts,
    pub(super) remainder: LdifRemainder,
}

/// Accounts of an LDIF import file. Their references are resolved as they are read.
pub(super) struct LdifAccounts {
    lines: CompressedImportLines,
    dns: LdifDnIndex,
    /// Names of the attributes whose values refer to accounts.
    references: Vec<String>,
    maintained: Option<MaintainedAttributes>,
    replace_passwords: bool,
}

/// Why it is unknown which users to delete.
#[derive(Debug, thiserror::Error)]
pub enum LdifUsernamesError {
    /// The invalid entry at this line has no readable username, so it could belong to anybody.
    #[error("the entry at line {0} has no username")]
    Nameless(u64),
    /// There is no valid account, which suggests a wrong filter or missing permissions.
    #[error("there is no valid user")]
    Empty,
    /// The stored accounts cannot be read.
    #[error(transparent)]
    Unreadable(ImportReadError),
}

/// Content of an LDIF import file apart from its accounts.
#[derive(Default)]
pub struct LdifRemainder {
    /// Groups of the LDIF file.
    pub groups: Vec<LdifGroup>,
    /// Primary groups of accounts that the LDIF file has no entry for. The directory may have them.
    pub primary_groups: Vec<PrimaryGroupMembership>,
    /// The entries of a server that share a name.
    pub namesakes: Namesakes,
    /// Numbers of ignored LDIF entries and values.
    pub ignored: IgnoredLdifItemCounts,
    /// Whether the import deletes the users without an entry, and removes the members that a
    /// group's entry does not have.
    pub deletes_others: bool,
    /// Warning about the file as a whole, with its line number.
    pub warning: Option<(u64, &'static str)>,
}

/// Membership of an account in the group that its `gidNumber` names.
pub struct PrimaryGroupMembership {
    /// Position of the account's entry in the import file.
    pub position: FilePosition,
    /// POSIX number of the group.
    pub number: String,
    /// Username of the account, or its [handle](Namesakes::handle).
    pub login_name: String,
}

impl LdifContent {
    /// Makes the import replace existing passwords by the passwords in the LDIF file.
    pub fn replace_passwords(&mut self) {
        self.accounts.replace_passwords = true;
    }

    /// Makes the import delete all users who are not in the LDIF file.
    pub fn delete_others(&mut self) -> Result<(), LdifUsernamesError> {
        let mut nameless = None;
        let mut has_account = false;
        let read = self.accounts.lines.for_each(|line| match &line.content {
            Ok(_) => has_account = true,
            Err(bad) if bad.login_name.is_empty() => nameless = nameless.or(Some(line.number)),
            Err(_) => {}
        });
        read.map_err(LdifUsernamesError::Unreadable)?;
        if let Some(line) = nameless {
            return Err(LdifUsernamesError::Nameless(line));
        }
        if !has_account {
            return Err(LdifUsernamesError::Empty);
        }
        self.remainder.deletes_others = true;
        Ok(())
    }
}

impl LdifAccounts {
    /// Returns the accounts, with usernames instead of DNs in their references. DNs of unknown
    /// accounts stay, and the import leaves them out.
    pub(super) fn into_lines(
        self,
    ) -> impl Iterator<Item = Result<ParsedImportLine, ImportReadError>> + Send {
        self.lines.into_lines().map(move |line| {
            let mut line = line?;
            if let Ok(account) = &mut line.content {
                account.replaces_password |= self.replace_passwords;
                if let Some(maintained) = &self.maintained {
                    maintained.clear_missing(account);
                }
                let attributes = account.attributes.iter_mut();
                let references =
                    attributes.filter(|attribute| self.references.contains(&attribute.name));
                for value in references.flat_map(|attribute| &mut attribute.values) {
                    if let Some(ObjectNamedByDn::Account(name)) = self.dns.resolve(value) {
                        *value = name;
                    }
                }
            }
            Ok(line)
        })
    }
}

/// Converts a username to the form in which accounts store it. An invalid name is returned
/// unchanged.
#[must_use]
pub fn stored_username(name: &str) -> String {
    Username::parse(name).map_or_else(|_| name.to_owned(), |login| login.as_str().to_owned())
}

/// Group of an import file. The members of an LDIF group are DNs, which must be resolved first.
pub struct LdifGroup {
    /// Position of the group's line or entry in the import file.
    pub position: FilePosition,
    /// Name, attributes and members of the group, in the form that a line of CSV or JSON yields.
    pub line: ParsedGroup,
    /// DNs of an LDIF group's members. After `LdifImportConverter::finish`, only DNs that refer to
    /// no account or group. Empty for groups of CSV and JSON files.
    pub members: Vec<String>,
    /// The immutable ID of an LDAP entry; empty without one.
    pub key: String,
    /// The `sAMAccountName`, which is unique in a domain, unlike the `cn`; empty without one.
    pub sam_name: String,
}

/// Key of the private group of an account: a group with the account's name and POSIX number.
fn private_group_key(name: &str, number: &str) -> NameDigest {
    digest(&format!("{number} {}", name.to_ascii_lowercase()))
}

/// Numbers of LDIF entries and values that an import ignores.
#[derive(Debug, Default)]
pub struct IgnoredLdifItemCounts {
    /// Number of ignored LDIF entries that are neither accounts nor groups.
    pub entries: u64,
    /// Number of ignored LDIF values of accounts and groups, by a description such as
    /// `further values of cn`.
    pub values: BTreeMap<String, u64>,
}

impl IgnoredLdifItemCounts {
    /// Describes the ignored entries and the ignored values, if there are any.
    #[must_use]
    pub fn notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        if self.entries > 0 {
            notes.push(format!(
                "ignored {} entries that are neither accounts nor groups",
                self.entries
            ));
        }
        if !self.values.is_empty() {
            let values = self
                .values
                .iter()
                .map(|(what, count)| format!("{what} ({count})"));
            let values = values.collect::<Vec<_>>().join(", ");
            notes.push(format!("values that were not imported: {values}"));
        }
        notes
    }

    /// Counts a value that the import ignores.
    pub fn count_value(&mut self, what: impl Into<String>) {
        self.add(what, 1);
    }

    fn add(&mut self, what: impl Into<String>, count: usize) {
        if count > 0 {
            *self.values.entry(what.into()).or_default() += count as u64;
        }
    }
}

/// Entry of an LDIF file, with attribute names in lower case.
struct ParsedLdifEntry<'e> {
    dn: &'e str,
    /// First component of the entry's DN. `None` if the DN is invalid.
    rdn: Option<Rdn>,
    /// The remaining components of the DN.
    parent_rdns: Vec<Rdn>,
    values: Vec<(String, Vec<&'e [u8]>)>,
}

impl<'e> ParsedLdifEntry<'e> {
    fn new(entry: &'e LdifEntry) -> Self {
        let parts = Dn::parse(&entry.dn).map_or_else(|_| Vec::new(), |dn| dn.parts().to_vec());
        let mut parts = parts.into_iter();
        let rdn = parts.next();
        let mut values: Vec<(String, Vec<&[u8]>)> = Vec::new();
        for (name, value) in &entry.attributes {
            let name = canonical_name(name).to_ascii_lowercase();
            match values.iter_mut().find(|(known, _)| *known == name) {
                Some((_, known_values)) => known_values.push(value),
                None => values.push((name, vec![value])),
            }
        }
        Self {
            dn: &entry.dn,
            rdn,
            parent_rdns: parts.collect(),
            values,
        }
    }

    fn values_of(&self, name: &str) -> &[&'e [u8]] {
        let attribute = self.values.iter().find(|(known, _)| known == name);
        attribute.map_or(&[], |(_, values)| values.as_slice())
    }

    fn first(&self, name: &str) -> Option<&'e [u8]> {
        self.values_of(name).first().copied()
    }

    fn texts(&self, name: &str) -> impl Iterator<Item = &'e str> {
        let values = self.values_of(name).iter();
        values.filter_map(|value| str::from_utf8(value).ok())
    }

    fn has_class(&self, classes: &[&str]) -> bool {
        let mut own = self.texts("objectclass");
        own.any(|own| {
            classes
                .iter()
                .any(|class| own.trim().eq_ignore_ascii_case(class))
        })
    }

    /// Whether the LDIF entry is a service account. Some LDAP servers use the object class
    /// `account` for people too, so the entry must also be below `ou=services`.
    fn is_service(&self) -> bool {
        let is_unit =
            |rdn: &Rdn| rdn.attribute == "ou" && rdn.value.eq_ignore_ascii_case("services");
        self.has_class(&["account"])
            && !self.has_class(&PERSON_CLASSES)
            && self.parent_rdns.iter().any(is_unit)
    }

    /// Values of the LDIF attribute `name`. If the first component of the entry's DN has this
    /// attribute, its value comes first.
    fn naming_values(&self, name: &str) -> Vec<&str> {
        let own = self.rdn.iter().filter(|rdn| rdn.attribute == name);
        let own = own.map(|rdn| rdn.value.as_str());
        own.chain(self.texts(name)).collect()
    }
}

impl<'s> LdifImportConverter<'s> {
    /// Creates a converter without any LDIF entries. Accounts wait in `storage` until the last
    /// entry was added.
    #[must_use]
    pub fn new(columns: ImportColumnRules<'s>, storage: Box<dyn ImportBlockStorage>) -> Self {
        Self {
            names: AttributeMapping::new(columns),
            accounts: CompressedImportLines::new(storage),
            groups: Vec::new(),
            dns: LdifDnIndex::default(),
            identities: Identities::default(),
            namesakes: Namesakes::default(),
            private_groups: HashSet::new(),
            primary_groups: Vec::new(),
            windows_groups: PrimaryGroups::default(),
            maintained: None,
            ignored: IgnoredLdifItemCounts::default(),
            unknown: BTreeSet::new(),
        }
    }

    /// Reads the entries as those of the LDAP server with this root DSE, not as those of a file.
    /// The accounts are then records for the sync planner, with their key in `source_id`.
    #[must_use]
    pub fn for_server(mut self, root: &RootDse) -> Self {
        self.names.origin = if root.is_active_directory {
            Origin::ActiveDirectory
        } else {
            Origin::Server
        };
        self.maintained = Some(MaintainedAttributes::default());
        self
    }

    /// Adds an LDIF entry to the converter, or the syntax error of an invalid entry.
    pub fn add(&mut self, position: FilePosition, entry: Result<LdifEntry, String>) {
        let entry = match entry {
            Ok(entry) => entry,
            Err(why) => return self.push_line(position, Err(InvalidImportLine::new("", why))),
        };
        let parsed = ParsedLdifEntry::new(&entry);
        // Skip an entry that was already read with the same immutable ID and DN.
        if !self.is_new(&parsed) {
            return;
        }
        if self.is_non_user(&parsed) {
            self.ignored.entries += 1;
            return;
        }
        if parsed.has_class(&GROUP_CLASSES) {
            return self.add_group(position, &parsed);
        }
        let kind = if parsed.is_service() {
            ObjectKind::Service
        } else {
            ObjectKind::User
        };
        let account = if self.has_username(&parsed) {
            self.read_account(position, &parsed, kind)
        } else if parsed.has_class(&PERSON_CLASSES) || parsed.has_class(&["posixaccount"]) {
            let why = format!(
                "`{}` has no uid to use as its username; to use another attribute, add for example --map \
                 mail=login_name",
                parsed.dn
            );
            Err(InvalidImportLine::new("", why))
        } else {
            self.ignored.entries += 1;
            return;
        };
        // An invalid entry keeps its immutable ID, so that a sync knows which account it is about.
        let account = account.map_err(|mut bad| {
            let key = tracking::key(&parsed, self.names.schema);
            bad.source_id = key.map(|key| key.values.concat()).unwrap_or_default();
            bad
        });
        self.push_line(position, account);
    }

    /// Whether an entry is a computer, or a system account or contact of Active Directory. These
    /// inherit the class `person` there, but are not users. A contact is a user if `--map` gives it
    /// a username.
    fn is_non_user(&self, entry: &ParsedLdifEntry<'_>) -> bool {
        let is_contact = || entry.has_class(&["contact"]) && !self.has_username(entry);
        entry.has_class(&["computer"])
            || (self.names.is_active_directory()
                && (active_directory::is_system_account(entry) || is_contact()))
    }

    /// Stores an account, or the error of any invalid entry, including that of a group.
    fn push_line(
        &mut self,
        position: FilePosition,
        content: Result<ParsedAccount, InvalidImportLine>,
    ) {
        self.accounts.push(ParsedImportLine {
            number: position.line,
            bytes: position.bytes,
            content,
        });
    }

    fn add_group(&mut self, position: FilePosition, parsed: &ParsedLdifEntry<'_>) {
        let names = parsed.naming_values("cn");
        let Some(name) = names.first().map(|name| (*name).to_owned()) else {
            let why = format!("the group `{}` has no cn to use as its name", parsed.dn);
            return self.push_line(position, Err(InvalidImportLine::new("", why)));
        };
        let object = ObjectNamedByDn::Group(name.clone());
        // A server returns a group twice if it also matches the filter for users.
        if self.names.origin != Origin::File
            && self.dns.resolve(parsed.dn).as_ref() == Some(&object)
        {
            return;
        }
        // Register the group under its DN. This fails if its name is taken and the entry has no ID.
        if let Err(why) = self.claim(position.line, parsed, object) {
            let name = format!("group:{name}");
            return self.push_line(position, Err(InvalidImportLine::new(&name, why)));
        }
        let mut line = ParsedGroup {
            group_name: name,
            ..ParsedGroup::default()
        };
        let mut members = Vec::new();
        for (attribute, values) in &parsed.values {
            let texts = values
                .iter()
                .map(|value| String::from_utf8_lossy(value).into_owned());
            match attribute.as_str() {
                "cn" => {}
                "member" | "uniquemember" => members.extend(texts.filter(|dn| !dn.is_empty())),
                "memberuid" => line.members.extend(texts),
                _ => self.add_group_attribute(&mut line, attribute, texts.collect()),
            }
        }
        // If an LDIF group has both `memberUid` and DNs of members, both lists contain the same
        // people. Only the DNs are used, because they can also refer to groups.
        if !members.is_empty() {
            line.members.clear();
        }
        if self.names.is_active_directory() {
            self.windows_groups.add_group(parsed, self.groups.len());
        }
        let sam_name = parsed.texts("samaccountname").next().unwrap_or_default();
        self.groups.push(LdifGroup {
            position,
            line,
            members,
            key: tracking::id(parsed).unwrap_or_default(),
            sam_name: sam_name.to_owned(),
        });
    }

    fn add_group_attribute(&mut self, line: &mut ParsedGroup, name: &str, texts: Vec<String>) {
        if self.names.is_ignored(name) {
            return;
        }
        match self.names.attribute(name, ObjectKind::Group) {
            Ok(row) => {
                let values = texts.iter().map(|text| names::value(row, text));
                let values: Vec<_> = values.take(row.values_max).collect();
                if values.len() < texts.len() {
                    self.ignored.count_value(extra_values_label(name));
                }
                line.attributes.insert(row.name.to_string(), values);
            }
            // An attribute that accounts can have is not unknown, so on a group it is only counted.
            Err(ImportTarget::Unknown) if !self.names.is_account_attribute(name) => {
                self.record_unknown(name)
            }
            Err(_) => self.ignored.count_value(format!("{name} of groups")),
        }
    }

    /// Records an attribute that has no mapping, so that `finish` fails, unless it is ignored.
    fn record_unknown(&mut self, attribute: &str) {
        if !self.names.ignores_unknown(attribute) {
            self.unknown.insert(attribute.to_owned());
        }
    }

    /// Resolves the members of groups after the last entry. Fails if the file has unknown
    /// attributes, and names them all.
    pub fn finish(mut self) -> Result<LdifContent, String> {
        if !self.unknown.is_empty() {
            let unknown: Vec<_> = self.unknown.iter().map(String::as_str).collect();
            return Err(unknown_names("attribute", &unknown));
        }
        self.resolve_members();
        std::mem::take(&mut self.windows_groups).resolve(&mut self.groups, &mut self.ignored);
        self.drop_private_groups();
        self.add_primary_group_members();
        self.deduplicate_members();
        let rows = self.names.schema.rows().iter();
        let references = rows.filter(|row| row.syntax == AttributeSyntax::Reference);
        Ok(LdifContent {
            accounts: LdifAccounts {
                lines: self.accounts,
                dns: self.dns,
                references: references.map(|row| row.name.to_string()).collect(),
                maintained: self.maintained,
                replace_passwords: false,
            },
            remainder: LdifRemainder {
                groups: self.groups,
                primary_groups: self.primary_groups,
                namesakes: self.namesakes,
                ignored: self.ignored,
                deletes_others: false,
                warning: None,
            },
        })
    }

    /// Moves the members that are given by DN to `line`, by name or handle. Only the DNs that are
    /// reported as unknown remain in [`LdifGroup::members`].
    fn resolve_members(&mut self) {
        for group in &mut self.groups {
            // A `memberUid` means every entry with that username.
            let usernames = group.line.members.iter();
            let namesakes: Vec<_> = usernames
                .flat_map(|name| self.namesakes.users(name))
                .collect();
            group.line.members.extend(namesakes.into_iter().cloned());
            let members = std::mem::take(&mut group.members);
            for member in members {
                match self.dns.resolve(&member) {
                    Some(ObjectNamedByDn::Account(name)) => group.line.members.push(name),
                    Some(ObjectNamedByDn::Group(name)) => group.line.member_groups.push(name),
                    // Active Directory has no dangling members, so this is no mistake: it is a
                    // computer, a contact, a foreign principal, or was filtered out.
                    None if self.names.is_active_directory() => {
                        self.ignored
                            .count_value("group members that were not read as users or groups");
                    }
                    None => group.members.push(member),
                }
            }
        }
    }

    /// Drops the private groups of accounts, because Quorid stores their number with the account.
    /// A group with any other member is kept.
    fn drop_private_groups(&mut self) {
        let before = self.groups.len();
        self.groups.retain(|group| {
            let line = &group.line;
            let key =
                posix_number(group).map(|number| private_group_key(&line.group_name, &number));
            let is_owner = |name: &String| name.eq_ignore_ascii_case(&line.group_name);
            let only_owner = line.members.iter().all(is_owner) && line.member_groups.is_empty();
            let is_private =
                only_owner && key.is_some_and(|key| self.private_groups.contains(&key));
            !is_private
        });
        let dropped = before - self.groups.len();
        self.ignored.add("private groups of accounts", dropped);
    }

    /// Adds accounts to their primary groups, whose LDIF entries do not list them as members.
    fn add_primary_group_members(&mut self) {
        let mut groups_by_number = HashMap::<_, Vec<_>>::new();
        for (index, group) in self.groups.iter().enumerate() {
            if let Some(number) = posix_number(group) {
                groups_by_number.entry(number).or_default().push(index);
            }
        }
        // Only the memberships whose group is not in the file remain in `primary_groups`.
        self.primary_groups.retain(|membership| {
            let indexes = groups_by_number.get(&membership.number);
            for &index in indexes.into_iter().flatten() {
                let members = &mut self.groups[index].line.members;
                members.push(membership.login_name.clone());
            }
            indexes.is_none()
        });
    }

    fn deduplicate_members(&mut self) {
        for line in self.groups.iter_mut().map(|group| &mut group.line) {
            for names in [&mut line.members, &mut line.member_groups] {
                let mut seen = BTreeSet::new();
                names.retain(|name| seen.insert(name.to_lowercase()));
            }
        }
    }
}

fn posix_number(group: &LdifGroup) -> Option<String> {
    let numbers = group.line.attributes.get(names::POSIX_NUMBER)?;
    numbers.first().cloned()
}

fn extra_values_label(attribute: &str) -> String {
    format!("further values of {attribute}")
}

#[cfg(test)]
mod tests;
