//! The groups of a sync: those of the directory, those that records name, and the entries of an
//! LDAP server. `members` sets their members.
//!
//! A *live* source is an LDAP server that the leader syncs on a schedule. A *handle* identifies an
//! LDAP entry within a run: it is the entry's name, or a unique text if an earlier entry has that
//! name.
//!
//! A *record* is a user as the source has it, and a *row* is a record after matching. The source is
//! a file in `Mode::Sync`, an LDAP server that is being replaced in `Mode::Migration`, an LDAP
//! server that is synced on a schedule in `Mode::Live`, and a Keycloak export in `Mode::Realm`.

mod naming;
mod numbers;
mod save;

use std::collections::{BTreeSet, HashMap};

use quorid_api::{Attribute, Group};
use quorid_directory::{EXTERNAL_ID, MANAGED_BY, MEMBER_RULE, SOURCE_ID};
use quorid_formats::{
    FilePosition,
    account::{POSIX_NUMBER_NAME, ParsedAccount, left_out},
    entries::{IgnoredLdifItemCounts, LdifGroup, LdifRemainder, Namesakes, stored_username},
};

pub(super) use self::numbers::Numbers;
use super::{Mode, Planner, Writer, ownership::keep_valid, privileges::Privileges, text};
use crate::{
    Error, ErrorKind,
    import::{
        refusal::remove_values,
        report::{ImportResult, Rejection},
    },
    model::names::{name_key, single_value, values},
};

/// Attributes that a group of a live source takes from its entry. Others could grant access.
const LIVE_ATTRIBUTES: [&str; 2] = ["description", POSIX_NUMBER_NAME];

#[derive(Default)]
pub(super) struct Groups {
    pub(super) list: Vec<PlannedGroup>,
    /// Indexes into `list`, by normalized name.
    by_key: HashMap<String, usize>,
    /// Cache of `by_key` by raw name, to avoid normalizing the same name for each row.
    by_spelling: HashMap<String, usize>,
    /// The LDAP groups of each member, by the member's username or handle.
    memberships: HashMap<String, Memberships>,
    /// The entries that have the name of an earlier entry.
    namesakes: Namesakes,
    /// The entries that get no group.
    rejected: Vec<(FilePosition, Rejection)>,
    /// Counts of the entries and values that are ignored. `None` unless an LDAP server was read.
    passed_over: Option<IgnoredLdifItemCounts>,
}

#[derive(Default)]
struct Memberships {
    /// Indexes into `Groups::list`.
    groups: Vec<usize>,
    /// Whether the source has a record for the member, even an unreadable one.
    has_record: bool,
}

#[derive(Default)]
pub(super) struct PlannedGroup {
    /// The group's name after the run.
    pub(super) name: String,
    /// The group before the run.
    pub(super) stored: Option<Group>,
    /// `None` until the group exists.
    pub(super) id: Option<String>,
    /// `None` if the source neither has the group nor names it in a record.
    pub(super) entry: Option<Entry>,
    /// Whether `Planner::privileges` has the group. It saves normalizing the name for each member.
    pub(super) is_privileged: bool,
}

/// A group at the source, with the result of syncing it.
#[derive(Default)]
pub(super) struct Entry {
    /// Whether the source lists all its members. Otherwise only records name it.
    pub(super) is_complete: bool,
    position: FilePosition,
    /// The immutable ID; empty without one.
    pub(super) key: String,
    attributes: Vec<Attribute>,
    /// Indexes of the nested groups.
    pub(super) groups: BTreeSet<usize>,
    /// Indexes of the members that only the directory has.
    pub(super) accounts: BTreeSet<usize>,
    /// Whether a live source takes over an existing group in this run.
    is_adopted: bool,
    /// Whether the group gives up its POSIX number, which another object may get.
    releases_number: bool,
    /// Messages about the values that were dropped from the entry.
    left_out: Vec<String>,
    rejections: Vec<Error>,
    /// `None` until the group is saved.
    pub(super) result: Option<ImportResult>,
}

impl PlannedGroup {
    /// Notes that a part of the group's entry is rejected.
    pub(super) fn reject(&mut self, why: String) {
        self.add_error(Error::new(ErrorKind::InvalidLine, why));
    }

    /// Like [`reject`](Self::reject), for the error of a request.
    pub(super) fn add_error(&mut self, error: Error) {
        if let Some(entry) = &mut self.entry {
            entry.rejections.push(error);
        }
    }
}

impl Groups {
    pub(super) fn new(stored: Vec<Group>, privileges: &Privileges) -> Self {
        let list = stored.into_iter().map(|group| PlannedGroup {
            is_privileged: privileges.is_privileged(&group.group_name),
            name: group.group_name.clone(),
            id: Some(group.id.clone()),
            stored: Some(group),
            entry: None,
        });
        let mut groups = Self {
            list: list.collect(),
            ..Self::default()
        };
        groups.index_names();
        groups
    }

    fn index_names(&mut self) {
        let keys = self.list.iter().map(|group| name_key(&group.name));
        self.by_key = keys.zip(0..).collect();
    }

    /// The identifier by which groups and references refer to a record's user.
    pub(super) fn handle(&self, position: FilePosition, username: &str) -> String {
        self.namesakes.handle(position.line, username)
    }

    /// Returns the indexes of the groups that a record names or that list its `handle` as a member,
    /// and notes that this member has a record.
    pub(super) fn assign(&mut self, handle: &str, record: &ParsedAccount) -> Box<[usize]> {
        let names = record.groups.iter();
        let mut groups: Vec<_> = names.map(|name| self.get_or_add(name)).collect();
        if let Some(memberships) = self.memberships.get_mut(handle) {
            memberships.has_record = true;
            groups.extend(&memberships.groups);
        }
        groups.into()
    }

    /// Notes that a member has a record, although an unreadable one. Otherwise a migration would
    /// give its groups to a local account with the same username.
    pub(super) fn note_unreadable(&mut self, username: &str) {
        if let Some(memberships) = self.memberships.get_mut(username) {
            memberships.has_record = true;
        }
    }

    fn add_member(&mut self, group: usize, member: &str) {
        let memberships = self.memberships.entry(stored_username(member)).or_default();
        memberships.groups.push(group);
    }

    /// The index of the group with this name, which is added if it does not exist.
    fn get_or_add(&mut self, name: &str) -> usize {
        if let Some(&index) = self.by_spelling.get(name) {
            return index;
        }
        let index = *self.by_key.entry(name_key(name)).or_insert_with(|| {
            self.list.push(PlannedGroup {
                name: name.to_owned(),
                ..PlannedGroup::default()
            });
            self.list.len() - 1
        });
        self.by_spelling.insert(name.to_owned(), index);
        index
    }
}

impl Planner {
    /// Takes the groups of an LDAP server. Call it before the first record is added.
    pub fn read_groups(&mut self, mut remainder: LdifRemainder) {
        let is_live = self.writer.source.mode == Mode::Live;
        self.has_groups = true;
        self.deletes_missing = remainder.deletes_others;
        self.groups.namesakes = remainder.namesakes;
        // `indexes` has the group of each entry, or `None` if the entry is rejected. All groups are
        // indexed by handle first, because an entry can contain a later one.
        let indexes = self.name_groups(&remainder.groups);
        let mut groups_by_handle = HashMap::new();
        for (entry, index) in remainder.groups.iter().zip(&indexes) {
            let handle = self.groups.handle(entry.position, &entry.line.group_name);
            groups_by_handle.insert(handle, *index);
        }
        for (entry, index) in remainder.groups.into_iter().zip(indexes) {
            let Some(index) = index else { continue };
            for member in &entry.line.members {
                self.groups.add_member(index, member);
            }
            let group = &mut self.groups.list[index];
            let names = entry.line.member_groups.iter();
            let nested = names.filter_map(|name| *groups_by_handle.get(name)?);
            let group_entry = group.entry.as_mut().expect("the group was named");
            group_entry.groups.extend(nested);
            // Only one-time imports report unknown members. A live source would repeat the error on
            // every sync, and its admin cannot fix the server's data.
            if !is_live {
                // The reader has moved the members that it could resolve to `entry.line`.
                for dn in &entry.members {
                    group.reject(unknown_member(dn));
                }
            }
        }
        if !is_live {
            // An account also joins the stored group whose POSIX number is its `gidNumber`.
            let mut groups_by_number = HashMap::new();
            let groups = self.groups.list.iter().enumerate();
            for (index, group) in groups.filter(|(_, group)| group.entry.is_none()) {
                for number in values(attributes_of(group.stored.as_ref()), POSIX_NUMBER_NAME) {
                    groups_by_number.entry(number.clone()).or_insert(index);
                }
            }
            for primary in remainder.primary_groups {
                match groups_by_number.get(&primary.number).copied() {
                    Some(index) => self.groups.add_member(index, &primary.login_name),
                    None => remainder
                        .ignored
                        .count_value("gidnumber of accounts whose group is missing"),
                }
            }
        }
        self.groups.passed_over = Some(remainder.ignored);
    }

    /// Builds the entry of a group: its valid attributes, and those that tie it to the source.
    fn entry(&self, group: &LdifGroup, stored: Option<&Group>) -> Entry {
        let Writer { schema, source, .. } = &self.writer;
        let mut attributes = Vec::new();
        let mut left_out = Vec::new();
        for (name, values) in &group.line.attributes {
            let is_excluded =
                source.mode == Mode::Live && !LIVE_ATTRIBUTES.contains(&name.as_str());
            if is_excluded || self.writer.is_bookkeeping(name) {
                continue;
            }
            let mut attribute = Attribute {
                name: name.clone(),
                values: values.clone(),
            };
            keep_valid(schema, &mut attribute, &mut left_out);
            if !attribute.values.is_empty() {
                attributes.push(attribute);
            }
        }
        // The next run finds the group by this value, `SOURCE:ID`, even if its entry was renamed.
        let link = format!("{}:{}", source.id, group.key);
        let attribute = |number, values| Attribute {
            name: schema.name(number).name.into_owned(),
            values,
        };
        if source.mode == Mode::Live {
            attributes.push(attribute(MANAGED_BY, vec![source.id.clone()]));
            attributes.push(attribute(SOURCE_ID, vec![link]));
        } else if !group.key.is_empty() {
            // Other tools store their ids in the same attribute, so keep those: the entry's, or
            // else the stored ones.
            let name = schema.name(EXTERNAL_ID).name;
            let mut ids = remove_values(&mut attributes, &name, |_| true);
            if ids.is_empty()
                && let Some(stored) = stored
            {
                ids.extend_from_slice(values(&stored.attributes, &name));
            }
            ids.retain(|id| !source.is_own_id(id));
            ids.push(link);
            attributes.push(attribute(EXTERNAL_ID, ids));
        }
        Entry {
            is_complete: true,
            position: group.position,
            key: group.key.clone(),
            attributes,
            left_out,
            ..Entry::default()
        }
    }

    /// Creates entries for the groups that appear only in accepted records. A file source sets
    /// `managed_by` in those that have neither that nor a rule, so that a later file that omits
    /// them still empties them.
    pub(super) fn add_named_groups(&mut self) {
        let Writer { schema, source, .. } = &self.writer;
        if source.mode == Mode::Realm {
            return;
        }
        for row in self.rows.iter_mut().filter(|row| row.is_accepted()) {
            for &index in &row.groups {
                let group = &mut self.groups.list[index];
                if group.entry.is_some() {
                    continue;
                }
                // `staff, sales` may be one group or two, so no such group is created.
                if group.stored.is_none() && group.name.contains(',') {
                    let why = "there is no such group; separate multiple groups with semicolons, or create it first";
                    row.action.leave_out(left_out("groups", &group.name, why));
                    continue;
                }
                let stored = attributes_of(group.stored.as_ref());
                let is_unmanaged = [MANAGED_BY, MEMBER_RULE]
                    .iter()
                    .all(|number| text(schema, stored, *number).is_empty());
                let managed_by = (source.mode == Mode::Sync && is_unmanaged)
                    .then(|| single_value(&schema.name(MANAGED_BY).name, &source.id));
                group.entry = Some(Entry {
                    position: row.position,
                    attributes: managed_by.into_iter().collect(),
                    ..Entry::default()
                });
            }
        }
    }

    /// In a migration, matches members without a record to the directory's other accounts.
    pub(super) fn match_other_members(&mut self) {
        let memberships = std::mem::take(&mut self.groups.memberships);
        if self.writer.source.mode != Mode::Migration {
            return;
        }
        let mut others: Vec<_> = memberships
            .into_iter()
            .filter(|(_, member)| !member.has_record)
            .collect();
        others.sort_by(|(name, _), (other_name, _)| name.cmp(other_name));
        for (name, memberships) in others {
            let account = self.snapshot.by_name.get(name.as_str()).copied();
            // An account that is tied to the source, or that a row has matched, belongs to another
            // entry, whatever its username is now.
            let account = account.filter(|index| {
                !self.snapshot.entries[*index].is_claimed && self.row_of[*index].is_none()
            });
            for index in memberships.groups {
                let group = &mut self.groups.list[index];
                if let (Some(account), Some(entry)) = (account, &mut group.entry) {
                    entry.accounts.insert(account);
                } else {
                    group.reject(unknown_member(&name));
                }
            }
        }
    }
}

/// The attributes of a group; none if it does not exist yet.
fn attributes_of(group: Option<&Group>) -> &[Attribute] {
    group.map_or(&[], |group| &group.attributes)
}

fn unknown_member(name: &str) -> String {
    format!("its member `{name}` is not among the accounts and groups that were read")
}
