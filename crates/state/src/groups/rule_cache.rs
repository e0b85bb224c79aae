//! The parsed rules of groups, shared by write batches and read views.
//!
//! A *rule* is a filter that makes the matching users members of a group.

use std::sync::Arc;

use parking_lot::Mutex;
use quorid_directory::RuleSet;
use quorid_storage::StateRowHashSum;

/// The rules of one state, keyed by the hash sum of its rows. So a failed batch or an installed
/// snapshot causes a cache miss, never stale rules.
#[derive(Debug, Clone, Default)]
pub(crate) struct RuleCache(Arc<Mutex<Option<(StateRowHashSum, RuleSet)>>>);

impl RuleCache {
    pub(crate) fn get(&self, sum: StateRowHashSum) -> Option<RuleSet> {
        let (cached_sum, rules) = self.0.lock().clone()?;
        (cached_sum == sum).then_some(rules)
    }

    pub(crate) fn set(&self, sum: StateRowHashSum, rules: RuleSet) {
        *self.0.lock() = Some((sum, rules));
    }
}
