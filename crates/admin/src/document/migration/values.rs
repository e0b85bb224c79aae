//! The attributes that a run gives to a group or a service: a three-way merge of the record in
//! Keycloak (the *source*), the stored object, and what the last run has set.
//!
//! An object's *baseline* lists the values that a run has set in it, so that the next run can tell
//! them from an admin's. `previous` is the last run's baseline, and `next` is this run's.

use std::collections::BTreeMap;

use quorid_directory::{
    ASKS_CONSENT, AttributeNumber, CLIENT_FLOW, DISABLED, GRANTS, GROUP_NAME, MANAGED_BY,
    MIGRATED_VALUES, NEEDS_SECOND_FACTOR, PUBLIC_CLIENT, REDIRECT_PATTERN, REDIRECT_URI, SOURCE_ID,
    Schema,
};
use quorid_formats::keycloak::{Client, Record};

use super::{Migration, NAME, ORPHANED, baseline::Baseline};
use crate::{
    Result,
    document::{
        directory::{Kind, StoredObject},
        object::Object,
    },
    model::{
        entry::non_default,
        names::{builtin_row, default_name},
    },
};

/// Baseline key for a restriction that caused a client to be disabled.
const RESTRICTION: &str = "restriction";

pub(super) type Values = BTreeMap<AttributeNumber, Vec<String>>;

/// Why an object is deactivated.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum DeactivationCause {
    /// The source no longer has its record.
    Orphaned,
    /// The run cannot update it.
    Failed,
}

/// An object as the source has it now.
pub(super) struct Spec<'a> {
    pub(super) kind: Kind,
    pub(super) name: &'a str,
    pub(super) record: &'a Record,
    pub(super) values: Values,
    /// Facts other than attribute values, recorded for the next run's baseline.
    pub(super) facts: Baseline,
}

impl<'a> Spec<'a> {
    pub(super) fn new(kind: Kind, name: &'a str, record: &'a Record) -> Self {
        let mut facts = Baseline::default();
        facts.add(NAME, &record.source_name);
        Self {
            kind,
            name,
            record,
            values: record.attributes.clone(),
            facts,
        }
    }

    /// Disables a client that Keycloak has disabled or restricts, and records the reasons.
    pub(super) fn apply_restrictions(&mut self, client: &Client) {
        for reason in reasons_to_disable(client) {
            self.values.insert(DISABLED, vec!["true".to_owned()]);
            self.facts.add(RESTRICTION, &reason);
        }
    }
}

/// Whether there is a reason to disable the client that the last run has not recorded.
pub(super) fn has_new_restriction(client: &Client, previous: &Baseline) -> bool {
    reasons_to_disable(client).any(|reason| !previous.has(RESTRICTION, &reason))
}

/// The reasons as the baseline records them. `client.rules` holds digests of the Keycloak flows and
/// policies behind the restrictions, so a change of those makes each restriction a new one.
fn reasons_to_disable(client: &Client) -> impl Iterator<Item = String> {
    let disabled = client.is_disabled.then(|| "disabled".to_owned());
    let restrictions = client.restrictions.iter();
    restrictions
        .map(|reason| format!("{reason} {}", client.rules))
        .chain(disabled)
}

impl Migration<'_> {
    /// The values that the last run has set; `None` if it has not stored them, as before version
    /// 0.4.
    pub(super) fn baseline(&self, stored: &StoredObject) -> Option<Baseline> {
        self.directory
            .values(stored, MIGRATED_VALUES)
            .first()
            .map(|text| Baseline::parse(text))
    }

    /// Reconstructs the baseline of a client from version 0.3, as far as its values can be
    /// distinguished from an admin's.
    pub(super) fn legacy_baseline(&self, client: &Client, stored: &StoredObject) -> Baseline {
        let mut baseline = Baseline::default();
        let has_patterns = !client.record.values(REDIRECT_PATTERN).is_empty();
        for attribute in [PUBLIC_CLIENT, ASKS_CONSENT, REDIRECT_URI] {
            // An admin may have added URIs that Keycloak's patterns match. Left out of the
            // baseline, all URIs count as an admin's, and are kept.
            if attribute == REDIRECT_URI && has_patterns {
                continue;
            }
            for value in self.directory.values(stored, attribute) {
                baseline.add(default_name(attribute), value);
            }
        }
        baseline
    }

    /// The stored baseline. For a group from version 0.3, reconstructs it from the `grants` that
    /// give the group's role to a migrated client.
    pub(super) fn baseline_or_legacy_grants(&self, stored: &StoredObject) -> Baseline {
        if let Some(baseline) = self.baseline(stored) {
            return baseline;
        }
        let mut baseline = Baseline::default();
        for grant in self.directory.values(stored, GRANTS) {
            // A grant is `CLIENT:ROLE`. The group of a role is `role:ROLE` or `role:CLIENT:ROLE`.
            let Some((client, role)) = grant.split_once(':') else {
                continue;
            };
            let service = self.directory.get(Kind::Service, client);
            let is_migrated_client = service.is_some_and(|service| self.owns(service));
            let is_group_of_role =
                stored.name.starts_with("role:") && stored.name.ends_with(&format!(":{role}"));
            if is_migrated_client && is_group_of_role {
                baseline.add(default_name(GRANTS), grant);
            }
        }
        baseline
    }

    /// The object with the merged values, and with the baseline for the next run.
    pub(super) fn merged_object(
        &self,
        spec: Spec<'_>,
        stored: Option<&StoredObject>,
        previous: &Baseline,
    ) -> Result<Object> {
        let Spec { kind, name, .. } = spec;
        let mut merged = self.merge(&spec.values, stored, previous);
        let mut next = spec.facts;
        for (attribute, values) in &spec.values {
            for value in values {
                next.add(default_name(*attribute), value);
            }
        }
        merged.insert(MANAGED_BY, vec![self.owner.to_owned()]);
        merged.insert(SOURCE_ID, vec![spec.record.source_id.clone()]);
        if kind == Kind::Group && stored.is_some_and(|stored| stored.name != name) {
            merged.insert(GROUP_NAME, vec![name.to_owned()]);
        }
        self.object(kind, name, merged, &next)
    }

    /// Deactivates an object that the source no longer has, or that the run cannot update. A
    /// service is disabled, and a group loses the values that grant something. The next run that
    /// imports its record undoes this.
    pub(super) fn deactivation(
        &self,
        kind: Kind,
        stored: &StoredObject,
        cause: DeactivationCause,
    ) -> Result<Object> {
        let mut next = self.baseline_or_legacy_grants(stored);
        let mut values = match cause {
            DeactivationCause::Orphaned => self.released_values(stored),
            DeactivationCause::Failed => Values::new(),
        };
        if kind == Kind::Group {
            // Merging with an empty source removes all values that a run has set. The MFA
            // requirement is left unchanged, because it is a restriction.
            values.extend(self.merge(&Values::new(), Some(stored), &next));
            values.remove(&NEEDS_SECOND_FACTOR);
        } else if !self.directory.is_set(stored, DISABLED) {
            values.insert(DISABLED, vec!["true".to_owned()]);
            next.add(default_name(DISABLED), "true");
        }
        self.forget_removed(stored, &values, &mut next);
        if cause == DeactivationCause::Orphaned {
            next.add(ORPHANED, "");
        }
        self.object(kind, &stored.name, values, &next)
    }

    /// Drops the stored values that `new_values` removes from the baseline. Otherwise the next run
    /// would take them for an admin's removals, and not set them again.
    fn forget_removed(&self, stored: &StoredObject, new_values: &Values, next: &mut Baseline) {
        for (attribute, kept) in new_values {
            for value in self.directory.values(stored, *attribute) {
                if *attribute != DISABLED && !kept.contains(value) {
                    next.remove(default_name(*attribute), value);
                }
            }
        }
    }

    /// The attributes that differ from the stored ones after the merge.
    fn merge(&self, source: &Values, stored: Option<&StoredObject>, previous: &Baseline) -> Values {
        let mut merged = Values::new();
        for row in Schema::builtin().rows() {
            let from_source = source.get(&row.number).map_or(&[][..], Vec::as_slice);
            let current =
                stored.map_or(&[][..], |stored| self.directory.values(stored, row.number));
            let mut values = previous.merge(&row.name, from_source, current, row.values_max == 1);
            // An empty list would allow all flows, so use the source's instead.
            if row.number == CLIENT_FLOW && values.is_empty() && !current.is_empty() {
                values = from_source.to_vec();
            }
            if values != current {
                merged.insert(row.number, values);
            }
        }
        merged
    }

    /// The object with these values and the `next` baseline, without the attributes that the
    /// feature level does not have.
    pub(super) fn object(
        &self,
        kind: Kind,
        name: &str,
        mut values: Values,
        next: &Baseline,
    ) -> Result<Object> {
        let baseline = non_default(next.text());
        values.insert(MIGRATED_VALUES, baseline.into_iter().collect());
        let mut object = Object::new(kind, name, "");
        for (attribute, values) in values {
            let row = builtin_row(&self.directory.schema, attribute);
            if row.level <= self.options.level {
                object.set(row, &values)?;
            }
        }
        Ok(object)
    }
}
