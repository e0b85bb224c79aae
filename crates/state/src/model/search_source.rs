//! Selects the objects that a search has to read, by the indexes.
//!
//! There are two kinds of index. The *stored indexes* are tables of unique values, indexed values
//! and memberships. The *search index* is in memory, and finds parts of names and recent changes.
//! Both only propose candidates, on which the caller evaluates the filter.
//!
//! The candidates are chosen in this order:
//!
//! 1. If the filter names its objects by ids or unique values, these are the candidates
//!    (`required_lookup`).
//! 2. Otherwise the search index and the stored indexes compete (`narrowest_source`).
//! 3. The objects with a *variant* are added (`with_variants`): a spelling that LDAP considers
//!    equal to a searched text, but that has another key in the stored indexes.
//!
//! A `budget` is the number of ids that a search may still collect. The *holders* of a value are
//! the objects that have it.

use quorid_directory::{
    AttributeNumber, GROUP_NAME, ObjectId, ObjectKind, ObjectView as _, Schema, SearchFilter,
    SearchKey, UniqueValueKey,
};
use quorid_storage::Fault;

use super::{index, search_index::Prefilter, unique};
use crate::engine::read_view::ReadView;

/// Maximum number of ids that are collected for a search. If more objects may match, the search
/// reads all objects, page by page.
const IDS_MAX: usize = 100_000;

/// Maximum number of values of an attribute for which a search uses the index to find the objects
/// that have the attribute at all, or a value with a prefix. Reading more of them for each page
/// would take longer than it saves.
const HOLDERS_MAX: usize = 4_096;

/// Up to this many candidates, reading them is faster than scanning the search index.
const FEW_IDS: usize = 64;

/// Up to this many candidates, reading their groups is faster than listing a group's members.
const FEW_MEMBERS: usize = 8;

/// Maximum number of member ids that may replace the membership conditions of a filter.
const LISTED_MAX: usize = 1_000;

/// The objects that a search has to read, in the order of their ids.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SearchCandidateSource {
    /// The search reads all objects.
    All,
    /// The search reads the objects that have this value of an indexed attribute.
    Indexed(SearchKey),
    /// The search reads the objects with these ids, which are sorted and unique. Ids without an
    /// object are skipped.
    Ids(Vec<ObjectId>),
    /// The search reads the objects that pass this in the search index, step by step.
    Prefiltered(Prefilter),
}

type Source = SearchCandidateSource;

impl ReadView {
    /// Finds a set of objects that contains every match of a search filter, by the indexes. The
    /// filter must be [resolved](SearchFilter::resolved).
    ///
    /// Uses only the indexes of attributes for which `is_visible` returns true. Whether there is a
    /// next page depends on the candidates, so using other indexes would reveal hidden values.
    ///
    /// It may rewrite the filter into one that has the same result in this view, and is cheaper to
    /// evaluate.
    pub fn plan_search(
        &self,
        filter: &mut SearchFilter,
        is_visible: &dyn Fn(AttributeNumber) -> bool,
    ) -> Result<SearchCandidateSource, Fault> {
        let source = self.search_source(filter, is_visible)?;
        if let Source::Ids(ids) = &source
            && ids.len() > FEW_MEMBERS
        {
            // Listing the members pays only if they are not many more than the candidates.
            let mut member_budget = LISTED_MAX.min(ids.len() * 2);
            self.inline_members(filter, &mut member_budget)?;
        }
        Ok(source)
    }

    /// Replaces conditions on membership by the ids of the members, which saves reading each
    /// candidate's groups.
    fn inline_members(&self, filter: &mut SearchFilter, budget: &mut usize) -> Result<(), Fault> {
        if let SearchFilter::And(filters) | SearchFilter::Or(filters) = filter {
            return filters
                .iter_mut()
                .try_for_each(|filter| self.inline_members(filter, budget));
        }
        // A group with more members than the budget keeps its condition, and uses up the budget.
        if let SearchFilter::MemberOf {
            group,
            at_any_depth: true,
        } = filter
            && *budget > 0
            && let Source::Ids(ids) =
                ids_or_scan(self.members_at_any_depth(group, *budget)?, budget)
        {
            *filter = SearchFilter::Ids(ids.into_iter().collect());
        }
        Ok(())
    }

    /// Chooses the candidates for a filter. A condition that names its objects directly is
    /// preferred to all others.
    fn search_source(
        &self,
        filter: &SearchFilter,
        is_visible: &dyn Fn(AttributeNumber) -> bool,
    ) -> Result<Source, Fault> {
        let Some(lookup) = required_lookup(filter, self.schema(), is_visible) else {
            let source = self.narrowest_source(filter, is_visible)?;
            return self.with_variants(source, filter, is_visible);
        };
        let mut id_budget = IDS_MAX;
        let source = self.stored_source(lookup, is_visible, &mut id_budget)?;
        let is_unique = || visible_unique_key(lookup, self.schema(), is_visible).is_some();
        // Only the LDAP patterns that `key_terms` lists can have variants.
        let may_have_variants = !lookup.key_terms(self.schema()).is_empty();
        // Variants are not added to the lookup of a unique value: logins take this path, and must
        // not wait for the search index to be filled.
        if !may_have_variants || is_unique() {
            return Ok(source);
        }
        self.with_variants(source, lookup, is_visible)
    }

    /// Adds the objects that the stored indexes miss, because LDAP ignores more differences between
    /// texts than their keys do. The search index knows these objects.
    fn with_variants(
        &self,
        source: Source,
        filter: &SearchFilter,
        is_visible: &dyn Fn(AttributeNumber) -> bool,
    ) -> Result<Source, Fault> {
        let mut terms = filter.key_terms(self.schema());
        terms.retain(|term| is_visible(term.attribute));
        if terms.is_empty() {
            return Ok(source);
        }
        // `None` means unknown: the search index is incomplete, or cannot serve this view.
        let holders = self.search_index.variant_holders(self, &terms)?;
        if holders.as_ref().is_some_and(Vec::is_empty) {
            return Ok(source);
        }
        let mut ids = match source {
            Source::All => return Ok(source),
            Source::Prefiltered(prefilter) => {
                let prefilter = prefilter.or_variants(terms);
                return Ok(Source::Prefiltered(prefilter));
            }
            Source::Indexed(key) => self.indexed(&key)?,
            Source::Ids(ids) => ids,
        };
        // The search index cannot list the variants yet, so each page of the search asks it for
        // them.
        let Some(holders) = holders else {
            let prefilter = Prefilter::from_ids(ids).or_variants(terms);
            return Ok(Source::Prefiltered(prefilter));
        };
        ids.extend(holders);
        Ok(Source::Ids(sorted_set(ids)))
    }

    /// Chooses between the search index and the stored indexes.
    fn narrowest_source(
        &self,
        filter: &SearchFilter,
        is_visible: &dyn Fn(AttributeNumber) -> bool,
    ) -> Result<Source, Fault> {
        let mut id_budget = IDS_MAX;
        let mut lookup =
            |filter: &SearchFilter| self.stored_ids(filter, is_visible, &mut id_budget);
        let Some(prefilter) = Prefilter::new(filter, is_visible, &mut lookup)? else {
            return self.stored_source(filter, is_visible, &mut id_budget);
        };
        // This comes before the stored indexes, which may have to list a large group.
        if let Some(ids) = self.search_index.all_if_few(self, &prefilter)? {
            return Ok(Source::Ids(ids));
        }
        let source = self.stored_source(filter, is_visible, &mut id_budget)?;
        // Use the search index to thin out many ids, or to avoid a full scan.
        Ok(match source {
            Source::Ids(ids) if ids.len() > FEW_IDS => Source::Prefiltered(prefilter.among(ids)),
            Source::All => Source::Prefiltered(prefilter),
            stored @ (Source::Ids(_) | Source::Indexed(_) | Source::Prefiltered(_)) => stored,
        })
    }

    /// The sorted candidates of a filter in the stored indexes; `None` if it needs a scan.
    fn stored_ids(
        &self,
        filter: &SearchFilter,
        is_visible: &dyn Fn(AttributeNumber) -> bool,
        budget: &mut usize,
    ) -> Result<Option<Vec<ObjectId>>, Fault> {
        Ok(match self.stored_source(filter, is_visible, budget)? {
            Source::Indexed(key) if *budget > 0 => Some(charge_budget(self.indexed(&key)?, budget)),
            Source::Ids(ids) => Some(ids),
            Source::All | Source::Indexed(_) | Source::Prefiltered(_) => None,
        })
    }

    /// Chooses the candidates for a filter from the stored indexes alone. Returns `All` if none
    /// applies, or if the ids would exceed the budget.
    fn stored_source(
        &self,
        filter: &SearchFilter,
        is_visible: &dyn Fn(AttributeNumber) -> bool,
        budget: &mut usize,
    ) -> Result<Source, Fault> {
        if let Some(source) = self.direct_source(filter, is_visible, budget)? {
            return Ok(source);
        }
        // Otherwise it depends on the kind of filter. For `And`, the candidates of any one part
        // suffice. For `Or`, those of all parts are needed.
        Ok(match filter {
            SearchFilter::And(filters) => {
                for filter in filters {
                    let source = self.stored_source(filter, is_visible, budget)?;
                    if source != Source::All {
                        return Ok(source);
                    }
                }
                Source::All
            }
            SearchFilter::Or(filters) => {
                let mut all = Vec::new();
                for filter in filters {
                    match self.stored_ids(filter, is_visible, budget)? {
                        Some(mut ids) => all.append(&mut ids),
                        None => return Ok(Source::All),
                    }
                }
                Source::Ids(sorted_set(all))
            }
            SearchFilter::MemberOf { group, .. } if *budget > 0 => {
                ids_or_scan(self.members_at_any_depth(group, *budget)?, budget)
            }
            SearchFilter::Kinds(kinds) if *kinds == ObjectKind::GROUPS && *budget > 0 => {
                ids_or_scan(self.holders_of_unique(GROUP_NAME, *budget)?, budget)
            }
            SearchFilter::Present { attribute }
                if is_visible(*attribute) && self.is_unique(*attribute) =>
            {
                let ids = self.holders_of_unique(*attribute, HOLDERS_MAX.min(*budget))?;
                ids.map_or(Source::All, |ids| Source::Ids(charge_budget(ids, budget)))
            }
            SearchFilter::Undefined => Source::Ids(Vec::new()),
            SearchFilter::Not(_)
            | SearchFilter::Equal { .. }
            | SearchFilter::Like { .. }
            | SearchFilter::Between { .. }
            | SearchFilter::Present { .. }
            | SearchFilter::Kinds(_)
            | SearchFilter::Created(_)
            | SearchFilter::Changed(_)
            | SearchFilter::LoggedInSince(_)
            | SearchFilter::Version(_)
            | SearchFilter::Ids(_)
            | SearchFilter::MemberOf { .. }
            | SearchFilter::InAnyGroup
            | SearchFilter::InAnyOf(_)
            | SearchFilter::HasMember { .. } => Source::All,
        })
    }

    /// The candidates for a filter that one read of a stored index answers. Tries a unique value, a
    /// list of ids, an indexed value, any value of an indexed attribute, and a prefix.
    fn direct_source(
        &self,
        filter: &SearchFilter,
        is_visible: &dyn Fn(AttributeNumber) -> bool,
        budget: &mut usize,
    ) -> Result<Option<Source>, Fault> {
        if let Some(key) = visible_unique_key(filter, self.schema(), is_visible) {
            let owner = self.unique_value_owner(&key)?;
            return Ok(Some(Source::Ids(owner.into_iter().collect())));
        }
        if let Some(ids) = filter.required_ids() {
            return Ok(Some(Source::Ids(ids.iter().copied().collect())));
        }
        if let Some(key) = filter.index_key(self.schema())
            && is_visible(key.attribute)
        {
            return Ok(Some(Source::Indexed(key)));
        }
        if let Some(attribute) = filter.indexed_attribute(self.schema())
            && is_visible(attribute)
            && let Some(ids) = index::all_with(self.rows(), attribute, HOLDERS_MAX.min(*budget))?
        {
            return Ok(Some(Source::Ids(charge_budget(ids, budget))));
        }
        if let Some((attribute, prefix)) = filter.index_prefix(self.schema())
            && is_visible(attribute)
        {
            let limit = HOLDERS_MAX.min(*budget);
            // Reading one more than `limit` shows whether the list is complete. The budget pays for
            // the ids even if it is not.
            let holders = self.holders_with_prefix(attribute, prefix, limit + 1)?;
            let ids = charge_budget(holders, budget);
            if ids.len() <= limit {
                return Ok(Some(Source::Ids(sorted_set(ids))));
            }
        }
        Ok(None)
    }

    /// The ids of all objects with a unique attribute, in order. `None` if there are more than
    /// `limit`.
    fn holders_of_unique(
        &self,
        attribute: AttributeNumber,
        limit: usize,
    ) -> Result<Option<Vec<ObjectId>>, Fault> {
        let mut ids = Vec::new();
        unique::scan(self.rows(), attribute, None, |id| {
            ids.push(id);
            Ok(ids.len() <= limit)
        })?;
        // The index of unique values also has earlier values and those of deleted objects, so an id
        // may be missing in the table of objects or occur twice.
        Ok((ids.len() <= limit).then(|| sorted_set(ids)))
    }
}

/// A condition that every match meets, and that names its objects by ids or unique values.
fn required_lookup<'f>(
    filter: &'f SearchFilter,
    schema: &Schema,
    is_visible: &dyn Fn(AttributeNumber) -> bool,
) -> Option<&'f SearchFilter> {
    let lookup_in = |filter| required_lookup(filter, schema, is_visible);
    let is_unique = || visible_unique_key(filter, schema, is_visible).is_some();
    if let SearchFilter::And(filters) = filter {
        // Prefer a unique value to the lookups in the parts: it names one object, but a set of ids
        // may be large.
        if is_unique() {
            return Some(filter);
        }
        return filters.iter().find_map(lookup_in);
    }
    let is_lookup = if let SearchFilter::Or(filters) = filter {
        filters.iter().all(|filter| lookup_in(filter).is_some())
    } else {
        matches!(filter, SearchFilter::Ids(_) | SearchFilter::Undefined) || is_unique()
    };
    is_lookup.then_some(filter)
}

/// The unique value that every match has, if its attribute is visible.
fn visible_unique_key(
    filter: &SearchFilter,
    schema: &Schema,
    is_visible: &dyn Fn(AttributeNumber) -> bool,
) -> Option<UniqueValueKey> {
    let key = filter.unique_key(schema)?;
    is_visible(key.attribute).then_some(key)
}

/// Uses these ids as candidates. `None` means that there were too many: the search then reads all
/// objects, and the budget is set to 0.
fn ids_or_scan(ids: Option<Vec<ObjectId>>, budget: &mut usize) -> Source {
    match ids {
        Some(ids) => Source::Ids(charge_budget(ids, budget)),
        None => {
            *budget = 0;
            Source::All
        }
    }
}

/// Sorts the ids and removes duplicates.
pub(super) fn sorted_set(mut ids: Vec<ObjectId>) -> Vec<ObjectId> {
    ids.sort_unstable();
    ids.dedup();
    ids
}

/// Returns the ids, and subtracts their number from `budget`, the number of ids that the search may
/// still collect.
fn charge_budget<T>(ids: Vec<T>, budget: &mut usize) -> Vec<T> {
    *budget = budget.saturating_sub(ids.len());
    ids
}
