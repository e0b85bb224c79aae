//! Finds the object for each record of the source by its id, or chooses the name of a new one.
//!
//! The source is a Keycloak realm, and a record is one of its groups, clients or providers. An
//! object's *owner* is its `managed_by`, and its *baseline* lists what the last run has set.

use std::collections::{BTreeSet, HashMap};

use quorid_directory::{GROUP_PATH, KEYCLOAK_SOURCE, MIGRATED_VALUES, PROVIDER_ISSUER, SOURCE_ID};
use quorid_formats::keycloak::{Group, Record, numbered};

use super::{NAME, ORPHANED, Section, baseline::Baseline};
use crate::{
    Error,
    document::{
        directory::{DeletedObject, Directory, Kind, StoredObject},
        object::Object,
    },
    model::names::name_key,
};

/// The directory object that a record maps to.
pub(super) struct Match {
    /// Its name after the run.
    pub(super) name: String,
    pub(super) state: State,
}

pub(super) enum State {
    New,
    /// Matched to the existing object with this id.
    Stored(String),
    /// An earlier run has deleted the object with this id.
    Deleted(String),
    /// The record is skipped because of this error.
    Skipped(Error),
}

impl Match {
    pub(super) fn is_skipped(&self) -> bool {
        matches!(self.state, State::Skipped(_))
    }

    /// Refers to the object in requests, also if this run creates it.
    pub(super) fn id_or_name(&self) -> &str {
        self.id().unwrap_or(&self.name)
    }

    pub(super) fn id(&self) -> Option<&str> {
        match &self.state {
            State::Stored(id) => Some(id),
            State::New | State::Deleted(_) | State::Skipped(_) => None,
        }
    }
}

/// An object that a record may map to.
#[derive(Clone, Copy)]
struct Candidate<'a> {
    stored: &'a StoredObject,
    is_deleted: bool,
}

pub(super) struct Matcher<'a> {
    owner: &'a str,
    directory: &'a Directory,
    /// The objects of this migration by their ids at the source, including deleted ones.
    by_source: HashMap<(Kind, &'a str), Candidate<'a>>,
    /// Normalized names that are already in use.
    taken: BTreeSet<(Kind, String)>,
    /// Source ids that were already matched.
    seen: BTreeSet<(Kind, String)>,
    /// Normalized group names that are too ambiguous to match by.
    ambiguous: BTreeSet<String>,
}

impl<'a> Matcher<'a> {
    pub(super) fn new(
        owner: &'a str,
        directory: &'a Directory,
        deleted: &'a [DeletedObject],
    ) -> Self {
        let deleted = deleted
            .iter()
            .map(|object| (object.kind, &object.stored, true));
        let present = directory
            .objects
            .iter()
            .map(|((kind, _), stored)| (*kind, stored, false));
        let mut by_source = HashMap::new();
        let mut taken = BTreeSet::new();
        // Present objects come last, so they replace deleted ones with the same source id.
        for (kind, stored, is_deleted) in deleted.chain(present) {
            taken.insert((kind, name_key(&stored.name)));
            // Include objects that a file has taken over. Exclude those of other realms, whose ids
            // may collide.
            let current_owner = directory.owner(stored);
            if current_owner == owner || !current_owner.starts_with(KEYCLOAK_SOURCE) {
                let candidate = Candidate { stored, is_deleted };
                by_source.insert((kind, directory.text(stored, SOURCE_ID)), candidate);
            }
        }
        Self {
            owner,
            directory,
            by_source,
            taken,
            seen: BTreeSet::new(),
            ambiguous: BTreeSet::new(),
        }
    }

    /// Version 0.3 stored no source ids, so its groups are matched by name. Marks a name as
    /// ambiguous if the export has another group of that name that is missing from the directory:
    /// the stored group could then stand for either of them.
    pub(super) fn mark_ambiguous_names(&mut self, groups: &[Group]) {
        let new = groups
            .iter()
            .map(|group| &group.record)
            .filter(|record| self.directory.get(Kind::Group, &record.name).is_none());
        self.ambiguous = new
            .filter(|record| !record.values(GROUP_PATH).is_empty())
            .map(|record| name_key(&record.source_name))
            .collect();
    }

    /// Matches a record to its object, or to a new one. The record is skipped if it is a duplicate,
    /// or if its object has another owner or was deleted by an admin.
    pub(super) fn find(&mut self, section: Section, record: &Record) -> Match {
        let kind = section.kind();
        let is_provider = section == Section::Providers;
        let skipped = |error| Match {
            name: record.name.clone(),
            state: State::Skipped(error),
        };
        if !self.seen.insert((kind, record.source_id.clone())) {
            return skipped(Error::input("its ID appears twice in the export"));
        }
        let directory = self.directory;
        let Some(Candidate { stored, is_deleted }) = self.candidate(kind, record) else {
            return Match {
                name: self.reserve_name(kind, record),
                state: State::New,
            };
        };
        let current_owner = directory.owner(stored);
        // An interrupted run may have saved a provider, without setting its owner.
        let is_unowned_provider = is_provider
            && current_owner.is_empty()
            && !directory.values(stored, PROVIDER_ISSUER).is_empty();
        if current_owner != self.owner && !is_unowned_provider {
            return skipped(
                Object::new(kind, &stored.name, "").name_taken_error(current_owner, self.owner),
            );
        }
        let baseline_text = directory.text(stored, MIGRATED_VALUES);
        let baseline = Baseline::parse(baseline_text);
        // A run marks an object as `ORPHANED` before it deletes it. Any other deletion was
        // somebody's decision, which the run must not undo.
        if is_deleted && !baseline.has(ORPHANED, "") {
            let hint = format!("quorid restore or quorid purge for `{}`", stored.name);
            return skipped(Error::input("it was deleted in Quorid").hint(hint));
        }
        // Follow a rename only if the name has changed at the source since the last run, so that a
        // name chosen by an admin stays. Never rename a provider: users' links refer to it by name.
        // Without a baseline, the earlier name at the source is unknown, so nothing is renamed.
        let is_renamed = !is_provider
            && !baseline_text.is_empty()
            && !baseline.has(NAME, &record.source_name)
            && name_key(&stored.name) != name_key(&record.name);
        Match {
            name: if is_renamed {
                self.reserve_name(kind, record)
            } else {
                stored.name.clone()
            },
            state: if is_deleted {
                State::Deleted(stored.id.clone())
            } else {
                State::Stored(stored.id.clone())
            },
        }
    }

    /// The object with the record's source id, or else one with its name.
    fn candidate(&self, kind: Kind, record: &Record) -> Option<Candidate<'a>> {
        let directory = self.directory;
        let same_name = directory.get(kind, &record.name);
        // An object without a source id is matched by name: versions before 0.4 stored no ids, and
        // an admin can hand an object to the migration.
        let is_ambiguous = kind == Kind::Group && self.ambiguous.contains(&name_key(&record.name));
        let without_source_id = same_name
            .filter(|stored| directory.text(stored, SOURCE_ID).is_empty() && !is_ambiguous);
        // An object of another owner is matched too, so that `find` reports the conflict.
        let of_other_owner = same_name.filter(|stored| directory.owner(stored) != self.owner);
        let by_id = self.by_source.get(&(kind, record.source_id.as_str()));
        let by_name = without_source_id
            .or(of_other_owner)
            .map(|stored| Candidate {
                stored,
                is_deleted: false,
            });
        by_id.copied().or(by_name)
    }

    /// Reserves the record's name, with a number appended if it is taken.
    fn reserve_name(&mut self, kind: Kind, record: &Record) -> String {
        let try_reserve = |name: &String| self.taken.insert((kind, name_key(name)));
        let free = match kind {
            Kind::Group => numbered(&record.name).find(try_reserve),
            Kind::Service => {
                let others = (2..).map(|number| format!("{}-{number}", record.name));
                [record.name.clone()]
                    .into_iter()
                    .chain(others)
                    .find(try_reserve)
            }
        };
        free.expect("the numbers do not end")
    }
}
