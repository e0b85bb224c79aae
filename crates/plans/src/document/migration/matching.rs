//! Finds the object for each record of the source by its id, or chooses the name of a new one.

use std::collections::{BTreeSet, HashMap};

use quorid_directory::{GROUP_PATH, KEYCLOAK_SOURCE, MIGRATED_VALUES, PROVIDER_ISSUER, SOURCE_ID};
use quorid_formats::keycloak::{Group, Record, numbered};

use super::{GONE, NAME, baseline::Baseline};
use crate::{
    Error,
    document::{
        directory::{Deleted, Directory, Kind, Stored, key},
        object::Object,
    },
};

/// The place of a record in the directory.
pub(super) struct Match {
    /// Its name after the run.
    pub(super) name: String,
    pub(super) state: State,
}

pub(super) enum State {
    New,
    /// It has the object with this id.
    Stored(String),
    /// An earlier run has deleted the object with this id.
    Deleted(String),
    /// It is left out.
    Refused(Error),
}

impl Match {
    pub(super) fn id(&self) -> Option<&str> {
        match &self.state {
            State::Stored(id) => Some(id),
            State::New | State::Deleted(_) | State::Refused(_) => None,
        }
    }
}

pub(super) struct Matcher<'a> {
    owner: &'a str,
    directory: &'a Directory,
    /// The objects of this migration by their ids at the source, each with whether it is deleted.
    by_source: HashMap<(Kind, &'a str), (&'a Stored, bool)>,
    /// Keys of the names that no further record can get.
    taken: BTreeSet<(Kind, String)>,
    /// The ids at the source that have their match.
    seen: BTreeSet<(Kind, String)>,
    /// Keys of the groups that are not matched by their names.
    doubtful: BTreeSet<String>,
}

impl<'a> Matcher<'a> {
    pub(super) fn new(owner: &'a str, directory: &'a Directory, deleted: &'a [Deleted]) -> Self {
        let deleted = deleted
            .iter()
            .map(|deleted| (deleted.kind, &deleted.stored, true));
        let present = directory
            .objects
            .iter()
            .map(|((kind, _), stored)| (*kind, stored, false));
        let all = deleted.chain(present);
        // A file may have taken an object over. Another realm may have the same ids.
        let own = all.clone().filter(|(_, stored, _)| {
            let other = directory.owner(stored);
            other == owner || !other.starts_with(KEYCLOAK_SOURCE)
        });
        Self {
            owner,
            directory,
            by_source: own
                .map(|(kind, stored, is_deleted)| {
                    (
                        (kind, directory.text(stored, SOURCE_ID)),
                        (stored, is_deleted),
                    )
                })
                .collect(),
            taken: all
                .map(|(kind, stored, _)| (kind, key(&stored.name)))
                .collect(),
            seen: BTreeSet::new(),
            doubtful: BTreeSet::new(),
        }
    }

    /// Finds the names that an object of version 0.3, which has no id, may have had for another
    /// group. That is so if the export has a further group with that name, and the directory lacks
    /// it.
    pub(super) fn doubt(&mut self, groups: &[Group]) {
        let new = groups
            .iter()
            .map(|group| &group.record)
            .filter(|record| self.directory.get(Kind::Group, &record.name).is_none());
        self.doubtful = new
            .filter(|record| !record.values(GROUP_PATH).is_empty())
            .map(|record| key(&record.source_name))
            .collect();
    }

    pub(super) fn find(&mut self, kind: Kind, record: &Record, is_provider: bool) -> Match {
        let refused = |error| Match {
            name: record.name.clone(),
            state: State::Refused(error),
        };
        if !self.seen.insert((kind, record.source_id.clone())) {
            return refused(Error::input("its ID appears twice in the export"));
        }
        let directory = self.directory;
        let namesake = directory.get(kind, &record.name);
        // Versions before 0.4 stored no ids, and an admin can hand an object to the migration.
        let is_doubtful = kind == Kind::Group && self.doubtful.contains(&key(&record.name));
        let unnumbered =
            namesake.filter(|stored| directory.text(stored, SOURCE_ID).is_empty() && !is_doubtful);
        let found = self
            .by_source
            .get(&(kind, record.source_id.as_str()))
            .copied();
        let found = found.or(unnumbered
            .or(namesake.filter(|stored| directory.owner(stored) != self.owner))
            .map(|stored| (stored, false)));
        let Some((stored, is_deleted)) = found else {
            return Match {
                name: self.free_name(kind, record),
                state: State::New,
            };
        };
        let other = directory.owner(stored);
        // An interrupted run may have saved a provider, and not marked it yet.
        let is_unmarked = is_provider
            && other.is_empty()
            && !directory.values(stored, PROVIDER_ISSUER).is_empty();
        if other != self.owner && !is_unmarked {
            return refused(Object::new(kind, &stored.name, "").taken(other, self.owner));
        }
        let last = directory.text(stored, MIGRATED_VALUES);
        let baseline = Baseline::parse(last);
        if is_deleted && !baseline.has(GONE, "") {
            return refused(Error::input("it was deleted in Quorid").hint(format!(
                "quorid restore or quorid purge for `{}`",
                stored.name
            )));
        }
        // The links of users have the name of their provider.
        let is_renamed = !is_provider
            && !last.is_empty()
            && !baseline.has(NAME, &record.source_name)
            && key(&stored.name) != key(&record.name);
        Match {
            name: if is_renamed {
                self.free_name(kind, record)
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

    fn free_name(&mut self, kind: Kind, record: &Record) -> String {
        let is_free = |name: &String| self.taken.insert((kind, key(name)));
        let free = match kind {
            Kind::Group => numbered(&record.name).find(is_free),
            Kind::Service => {
                let others = (2..).map(|number| format!("{}-{number}", record.name));
                [record.name.clone()]
                    .into_iter()
                    .chain(others)
                    .find(is_free)
            }
        };
        free.expect("the numbers do not end")
    }
}
