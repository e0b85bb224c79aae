//! The POSIX numbers of groups. Groups and users share one range, and users take precedence.

use std::collections::{HashMap, HashSet};

use quorid_api::Attribute;
use quorid_directory::{FeatureLevel, POSIX_NUMBER, Schema, is_posix_name};
use quorid_formats::account::{POSIX_NUMBER_NAME, left_out};

use super::{Entry, Groups, attributes_of};
use crate::{
    import::{
        refusal::{belongs_to_group, remove_values},
        sync::{
            Writer,
            conflicts::{NO_POSIX_NAME, claim_key},
        },
    },
    model::names::values,
};

/// POSIX numbers, by their [`claim_key`].
#[derive(Default)]
pub(in crate::import::sync) struct Numbers {
    /// The numbers that stay with their groups, each with the reason why nobody else gets it.
    pub(in crate::import::sync) kept: HashMap<u64, String>,
    /// The numbers that groups want, and do not have yet.
    pub(in crate::import::sync) requested: HashSet<u64>,
}

impl Groups {
    /// Returns the numbers that the groups keep and want, and marks the entries that release
    /// theirs. An entry loses its number if its group has no valid POSIX name.
    pub(in crate::import::sync) fn plan_numbers(&mut self, writer: &Writer) -> Numbers {
        let mut numbers = Numbers::default();
        for group in &mut self.list {
            let name = &group.name;
            let stored = attributes_of(group.stored.as_ref());
            let mut current = number_key(stored);
            if let Some(entry) = &mut group.entry {
                if !is_posix_name(name, FeatureLevel::SUPPORTED) {
                    entry.leave_out_number(NO_POSIX_NAME);
                }
                let requested = number_key(&entry.attributes);
                let is_owned = writer
                    .owned_names(stored)
                    .unwrap_or_default()
                    .contains(&POSIX_NUMBER_NAME);
                // The group gives up its number if the source has another one, or has removed the
                // one that it wrote.
                if requested != current && (requested.is_some() || is_owned) {
                    entry.releases_number = current.is_some();
                    current = None;
                    numbers.requested.extend(requested);
                }
            }
            if let Some(number) = current {
                numbers.kept.insert(number, belongs_to_group(name));
            }
        }
        numbers
    }

    /// Gives the groups the new numbers that they want. `taken` has the numbers that others hold
    /// after the run, each with the reason to report.
    pub(in crate::import::sync) fn assign_numbers(&mut self, mut taken: HashMap<u64, String>) {
        // If several groups want a number, the first by name gets it, whatever the source's order.
        let mut groups: Vec<_> = self.list.iter_mut().collect();
        groups.sort_by(|a, b| a.name.cmp(&b.name));
        for group in groups {
            if let Some(entry) = &mut group.entry
                && let Some(number) = number_key(&entry.attributes)
                && number_key(attributes_of(group.stored.as_ref())) != Some(number)
            {
                if let Some(why) = taken.get(&number) {
                    entry.leave_out_number(why);
                } else {
                    taken.insert(number, belongs_to_group(&group.name));
                }
            }
        }
    }
}

impl Entry {
    fn leave_out_number(&mut self, why: &str) {
        for number in remove_values(&mut self.attributes, POSIX_NUMBER_NAME, |_| true) {
            self.left_out
                .push(left_out(POSIX_NUMBER_NAME, &number, why));
        }
    }
}

/// The [`claim_key`] of the POSIX number among these attributes.
fn number_key(attributes: &[Attribute]) -> Option<u64> {
    let definition = Schema::builtin().by_number(POSIX_NUMBER)?;
    claim_key(definition, values(attributes, POSIX_NUMBER_NAME).first()?)
}
