//! Conversion of accounts and groups to LDAP entries.

use ldap3_proto::proto::{LdapFilter, LdapPartialAttribute, LdapSearchResultEntry};
use quorid_directory::{
    ChangeAuthor, ChangeMetadata, DirectoryObject, FAMILY_NAME, GIVEN_NAME, HOME, ObjectKind,
    POSIX_NUMBER, Schema,
};
use quorid_formats::ldap::PERMANENT_LOCK;
use quorid_service::{GroupMemberCursor, Reader, ServiceError};

use super::{
    classes,
    filter::{DEFAULT_GIVEN_NAME, DEFAULT_HOME, DEFAULT_SURNAME},
    matched::shows,
    subschema::resolve,
    tree::{LdapTreeLayout, SCHEMA},
    values,
};

/// Maximum number of group members that are loaded together with an LDAP entry. A longer member
/// list is read while the entry is sent.
const LOADED_MEMBERS_MAX: usize = 1_000;
/// Maximum number of attribute names in an LDAP request.
const ATTRIBUTES_MAX: usize = 1_000;
/// Number of members of a large group that the server reads in one step while it sends the group's
/// LDAP entry.
const MEMBERS_PER_STEP: usize = 250;

/// Selection of the LDAP attributes that a search returns.
#[derive(Debug, Default, Clone)]
pub(super) struct AttributeSelection {
    /// Whether the client selected all user attributes: the LDAP request lists `*` or no attribute
    /// names.
    all: bool,
    /// Whether the client selected all operational attributes: the LDAP request lists `+`.
    operational: bool,
    names: Vec<String>,
    /// Whether an LDAP search returns only attribute names, without values.
    only_types: bool,
    /// Conditions of the LDAP matched values control. If there are none, all values of the selected
    /// attributes are returned.
    value_filters: Vec<LdapFilter>,
    schema: Schema,
}

/// LDAP entry of an account or group.
pub(super) struct ObjectEntry {
    pub(super) entry: LdapSearchResultEntry,
    /// Member lists that are too long to hold in memory. They are read while the LDAP entry is
    /// sent.
    pub(super) lists: Vec<MemberList>,
}

/// LDAP attribute that lists the members of a large group.
pub(super) struct MemberList {
    pub(super) name: &'static str,
    pub(super) members: GroupMemberCursor,
}

impl AttributeSelection {
    pub(super) fn new(schema: &Schema, requested: &[String]) -> Self {
        let names: Vec<_> = requested
            .iter()
            .map(|name| resolve(schema, name).to_owned())
            .collect();
        let has = |name: &str| names.iter().any(|other| other == name);
        Self {
            all: requested.is_empty() || has("*"),
            operational: has("+"),
            names,
            only_types: false,
            value_filters: Vec::new(),
            schema: schema.clone(),
        }
    }

    /// Whether the number of attribute names in the LDAP request is within the limit.
    pub(super) fn is_bounded(&self) -> bool {
        self.names.len() <= ATTRIBUTES_MAX
    }

    /// Adds the options of a search: `typesOnly` and the conditions of the matched values control.
    pub(super) fn for_search(mut self, only_types: bool, values: Vec<LdapFilter>) -> Self {
        self.only_types = only_types;
        self.value_filters = values;
        self
    }

    /// Whether an attribute value meets the conditions of the LDAP matched values control.
    pub(super) fn shows(&self, name: &str, value: &str) -> bool {
        shows(&self.schema, &self.value_filters, name, value)
    }

    /// Creates a selection of all user and operational attributes of an LDAP entry.
    pub(super) fn everything() -> Self {
        Self {
            all: true,
            operational: true,
            ..Self::default()
        }
    }

    /// Whether the client selected a user attribute, by its name or with `*`.
    pub(super) fn has_user(&self, name: &str) -> bool {
        self.all || self.has_name(name)
    }

    /// Whether the client selected an operational attribute, by its name or with `+`.
    pub(super) fn has_operational(&self, name: &str) -> bool {
        self.operational || self.has_name(name)
    }

    fn has_name(&self, name: &str) -> bool {
        self.names
            .iter()
            .any(|requested| requested.eq_ignore_ascii_case(name))
    }
}

/// Builder for an LDAP entry. It adds only the attributes that the client selected.
pub(super) struct LdapEntryBuilder<'a> {
    selection: &'a AttributeSelection,
    entry: LdapSearchResultEntry,
    lists: Vec<MemberList>,
}

impl<'a> LdapEntryBuilder<'a> {
    pub(super) fn new(dn: String, selection: &'a AttributeSelection) -> Self {
        Self {
            selection,
            entry: LdapSearchResultEntry {
                dn,
                attributes: Vec::new(),
            },
            lists: Vec::new(),
        }
    }

    /// Adds a user attribute. Its values are computed only if the client selected it.
    pub(super) fn add_user_attribute<V>(&mut self, name: &str, values: impl FnOnce() -> V)
    where
        V: IntoIterator<Item: Into<Vec<u8>>>,
    {
        if self.selection.has_user(name) {
            self.add_selected(name, values());
        }
    }

    /// Adds an operational attribute. Its values are computed only if the client selected it.
    pub(super) fn add_operational<V>(&mut self, name: &str, values: impl FnOnce() -> V)
    where
        V: IntoIterator<Item: Into<Vec<u8>>>,
    {
        if self.selection.has_operational(name) {
            self.add_selected(name, values());
        }
    }

    /// Adds an attribute, unless it has no values. The caller has checked that the client selected
    /// it.
    pub(super) fn add_selected(
        &mut self,
        name: &str,
        values: impl IntoIterator<Item: Into<Vec<u8>>>,
    ) {
        let mut vals: Vec<Vec<u8>> = values.into_iter().map(Into::into).collect();
        if vals.is_empty() {
            return;
        }
        if self.selection.only_types {
            vals.clear();
        } else if !self.selection.value_filters.is_empty() {
            let text = |value: &[u8]| String::from_utf8_lossy(value).into_owned();
            vals.retain(|value| self.selection.shows(name, &text(value)));
        }
        self.entry.attributes.push(LdapPartialAttribute {
            atype: name.to_owned(),
            vals,
        });
    }

    /// Adds an attribute with the members of a group to its LDAP entry. `loaded` has all members,
    /// or is `None` for a large group, whose members are sent later.
    fn add_member_list(
        &mut self,
        tree: &LdapTreeLayout,
        name: &'static str,
        members: &GroupMemberCursor,
        loaded: Option<&[NamedMember]>,
    ) {
        match loaded {
            Some(loaded) => {
                let values = loaded.iter().map(|member| member_value(tree, name, member));
                self.add_selected(name, values);
            }
            None if self.selection.only_types => self.entry.attributes.push(LdapPartialAttribute {
                atype: name.to_owned(),
                vals: Vec::new(),
            }),
            None => self.lists.push(MemberList {
                name,
                members: members.clone(),
            }),
        }
    }

    pub(super) fn finish(mut self) -> LdapSearchResultEntry {
        if !self.selection.only_types {
            // The matched values control may have left an attribute without values.
            self.entry
                .attributes
                .retain(|attribute| !attribute.vals.is_empty());
        }
        self.entry
    }
}

/// Kind and name of a group member.
type NamedMember = (ObjectKind, String);

/// Formats a group member as a value of the LDAP attribute `attribute`: a username for `memberUid`,
/// else a DN.
fn member_value(tree: &LdapTreeLayout, attribute: &str, (kind, name): &NamedMember) -> String {
    match attribute {
        "memberUid" => name.clone(),
        _ => tree.entry(*kind, name),
    }
}

impl MemberList {
    /// Reads the next members of a large group. Returns only the attribute values that the client
    /// selected, so the result can be empty although more members follow. `members` is the
    /// caller's copy of `self.members`, which this advances.
    pub(super) fn next(
        &self,
        reader: &Reader,
        tree: &LdapTreeLayout,
        selection: &AttributeSelection,
        members: &mut GroupMemberCursor,
    ) -> Result<Vec<String>, ServiceError> {
        let next = reader.next_members(members, MEMBERS_PER_STEP)?.into_iter();
        let mut next: Vec<_> = next
            .map(|member| member_value(tree, self.name, &member))
            .collect();
        next.retain(|value| selection.shows(self.name, value));
        Ok(next)
    }
}

/// How an entry lists the members of a group during a large membership change. They are *unsettled*
/// from the commit of the change until the server has finished it in the background. Listing them
/// must then skip the rows of removed members, which can take long.
#[derive(Clone, Copy, PartialEq, Eq)]
enum UnsettledMembers {
    /// Load them with the entry if they are few, like settled members.
    Load,
    /// Read them in steps while the entry is sent, however few they are.
    Stream,
}

/// Converts an account or group to an LDAP entry. The members of a large group, which has more than
/// `LOADED_MEMBERS_MAX`, are not loaded, but returned in [`ObjectEntry::lists`].
pub(super) fn entry(
    reader: &Reader,
    tree: &LdapTreeLayout,
    object: &DirectoryObject,
    selection: &AttributeSelection,
) -> Result<ObjectEntry, ServiceError> {
    build_entry(reader, tree, object, selection, UnsettledMembers::Load)
}

/// Like [`entry`], but a group with [`UnsettledMembers`] is treated as large, whatever its size.
pub(super) fn entry_to_stream(
    reader: &Reader,
    tree: &LdapTreeLayout,
    object: &DirectoryObject,
    selection: &AttributeSelection,
) -> Result<ObjectEntry, ServiceError> {
    // A search for attribute names alone must know at once whether the group has members.
    let unsettled = if selection.only_types {
        UnsettledMembers::Load
    } else {
        UnsettledMembers::Stream
    };
    build_entry(reader, tree, object, selection, unsettled)
}

fn build_entry(
    reader: &Reader,
    tree: &LdapTreeLayout,
    object: &DirectoryObject,
    selection: &AttributeSelection,
    unsettled: UnsettledMembers,
) -> Result<ObjectEntry, ServiceError> {
    let name = match object.kind {
        ObjectKind::User | ObjectKind::Service => object.username(),
        ObjectKind::Group => object.group_name(),
    };
    let dn = || tree.entry(object.kind, name);
    let mut builder = LdapEntryBuilder::new(dn(), selection);
    builder.add_user_attribute("objectClass", || {
        classes::for_object(reader.schema(), object)
    });
    add_stored_attributes(reader, tree, object, &mut builder)?;
    match object.kind {
        ObjectKind::Group => add_members(reader, tree, object, unsettled, &mut builder)?,
        ObjectKind::User | ObjectKind::Service => {
            add_account_attributes(reader, object, &mut builder)
        }
    }
    if selection.has_operational("memberOf") {
        let groups = reader.groups_of(&object.id)?.into_iter();
        let dns = groups.map(|name| tree.entry(ObjectKind::Group, &name));
        builder.add_selected("memberOf", dns);
    }
    builder.add_operational("entryUUID", || [object.id.to_string()]);
    builder.add_operational("entryDN", || [dn()]);
    builder.add_operational("entryUSN", || [object.version.to_string()]);
    builder.add_operational("structuralObjectClass", || [structural(object.kind)]);
    builder.add_operational("subschemaSubentry", || [SCHEMA]);
    builder.add_operational("hasSubordinates", || ["FALSE"]);
    for (stamp, time_attribute, author_attribute) in [
        (&object.created, "createTimestamp", "creatorsName"),
        (&object.changed, "modifyTimestamp", "modifiersName"),
    ] {
        builder.add_operational(time_attribute, || [values::time(stamp.time)]);
        if selection.has_operational(author_attribute) {
            builder.add_selected(author_attribute, author_dn(reader, tree, stamp)?);
        }
    }
    let lists = std::mem::take(&mut builder.lists);
    Ok(ObjectEntry {
        entry: builder.finish(),
        lists,
    })
}

/// Adds the stored attributes of an account or group to its LDAP entry.
fn add_stored_attributes(
    reader: &Reader,
    tree: &LdapTreeLayout,
    object: &DirectoryObject,
    builder: &mut LdapEntryBuilder<'_>,
) -> Result<(), ServiceError> {
    for (number, stored) in &object.attributes {
        let Some(definition) = reader.schema().by_number(*number) else {
            continue;
        };
        for name in definition.ldap_names() {
            // One stored number has the LDAP names `uidNumber` and `gidNumber`. An account shows
            // both, but a group only has a `gidNumber`.
            if *number == POSIX_NUMBER && object.kind == ObjectKind::Group && name == "uidNumber" {
                continue;
            }
            // Read-only attributes, which the servers maintain, are operational in LDAP.
            let is_selected = if definition.is_read_only() {
                builder.selection.has_operational(&name)
            } else {
                builder.selection.has_user(&name)
            };
            if is_selected {
                let format = |value| values::format_value(reader, tree, definition, value);
                let formatted: Vec<_> = stored.iter().map(format).collect::<Result<_, _>>()?;
                builder.add_selected(&name, formatted.into_iter().flatten());
            }
        }
    }
    Ok(())
}

/// Adds the LDAP attributes that an account's object classes require but the account does not have,
/// with computed values. Also adds the attributes that mark a locked account.
fn add_account_attributes(
    reader: &Reader,
    object: &DirectoryObject,
    builder: &mut LdapEntryBuilder<'_>,
) {
    for name in ["givenName", "sn", "homeDirectory"] {
        builder.add_user_attribute(name, || default_value(object, name));
    }
    if reader.may_log_in(object) {
        return;
    }
    builder.add_operational("nsAccountLock", || ["TRUE"]);
    builder.add_operational("pwdAccountLockedTime", || [PERMANENT_LOCK]);
    // `shadowExpire` is the number of days from 1970 to the day when an account expires. Day 1 is
    // long past, so POSIX systems refuse the account.
    if !object.values(POSIX_NUMBER).is_empty() {
        builder.add_user_attribute("shadowExpire", || ["1"]);
    }
}

/// The value that an entry shows for `givenName`, `sn` or `homeDirectory` while none is stored.
pub(super) fn default_value(object: &DirectoryObject, name: &str) -> Option<String> {
    let is_missing = |attribute| object.values(attribute).is_empty();
    let is = |other: &str| name.eq_ignore_ascii_case(other);
    let is_posix_account = || object.kind.is_account() && !is_missing(POSIX_NUMBER);
    // The value is derived from another stored attribute, `source`: the full name or the username.
    let (source, derivation) =
        if is("givenName") && is_missing(GIVEN_NAME) && is_missing(FAMILY_NAME) {
            // A stored family name may have several words, so the rest of the full name is not the
            // given name then.
            DEFAULT_GIVEN_NAME
        } else if is("sn") && is_missing(FAMILY_NAME) {
            DEFAULT_SURNAME
        } else if is("homeDirectory") && is_missing(HOME) && is_posix_account() {
            DEFAULT_HOME
        } else {
            return None;
        };
    let value = derivation.apply(object.text(source));
    (!value.is_empty()).then(|| value.into_owned())
}

/// Adds the selected member attributes. `member` and `uniqueMember` list the direct members, and
/// `memberUid` lists all accounts, including those of nested groups.
fn add_members(
    reader: &Reader,
    tree: &LdapTreeLayout,
    group: &DirectoryObject,
    unsettled: UnsettledMembers,
    builder: &mut LdapEntryBuilder<'_>,
) -> Result<(), ServiceError> {
    let load_if_small = |members: &GroupMemberCursor| {
        if unsettled == UnsettledMembers::Stream && reader.has_unsettled_members(members)? {
            return Ok(None);
        }
        all_if_few(reader, members.clone())
    };
    let wants = |name: &&'static str| builder.selection.has_user(name);
    let dn_attributes: Vec<_> = ["member", "uniqueMember"]
        .into_iter()
        .filter(wants)
        .collect();
    let wants_member_uid = wants(&"memberUid");
    if !dn_attributes.is_empty() {
        let direct = reader.members(&group.id);
        let loaded = load_if_small(&direct)?;
        for name in dn_attributes {
            builder.add_member_list(tree, name, &direct, loaded.as_deref());
        }
    }
    if wants_member_uid {
        let accounts = reader.accounts_in(&group.id)?;
        let loaded = load_if_small(&accounts)?;
        builder.add_member_list(tree, "memberUid", &accounts, loaded.as_deref());
    }
    Ok(())
}

/// Returns all members of a group. `None` if the group has more than `LOADED_MEMBERS_MAX` members.
fn all_if_few(
    reader: &Reader,
    mut members: GroupMemberCursor,
) -> Result<Option<Vec<NamedMember>>, ServiceError> {
    let mut all = Vec::new();
    while !members.has_ended() {
        all.append(&mut reader.next_members(&mut members, LOADED_MEMBERS_MAX + 1)?);
        if all.len() > LOADED_MEMBERS_MAX {
            return Ok(None);
        }
    }
    Ok(Some(all))
}

/// DN of the author of a change. `None` if the author has none that the client may see.
fn author_dn(
    reader: &Reader,
    tree: &LdapTreeLayout,
    stamp: &ChangeMetadata,
) -> Result<Option<String>, ServiceError> {
    if stamp.is_by_server() {
        return Ok(Some(tree.server()));
    }
    if let ChangeAuthor::Admin(name) = &stamp.actor {
        return Ok(Some(tree.admin(name.as_str())));
    }
    let account = reader.actor(&stamp.actor)?;
    Ok(account.map(|(kind, name)| tree.entry(kind, &name)))
}

/// The structural object class of an entry of this kind.
pub(super) fn structural(kind: ObjectKind) -> &'static str {
    match kind {
        ObjectKind::User => "inetOrgPerson",
        ObjectKind::Service => "account",
        ObjectKind::Group => "groupOfNames",
    }
}
