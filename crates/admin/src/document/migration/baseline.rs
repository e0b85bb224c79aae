//! Three-way merge of an attribute's values. The two sides are the source (Keycloak) and the
//! directory, and their common base is what the last run of the migration has set.
//!
//! That *baseline* is stored as digests in the object's `migrated_values`, which is updated in the
//! same request as the values.

use std::collections::BTreeSet;

use quorid_formats::keycloak::digest;

/// Digest length. A collision within one object would keep a value that the source removed, or
/// remove one that an admin added.
const DIGEST_BYTES: usize = 6;

/// The values that a run has set.
#[derive(Clone, Debug, Default)]
pub(super) struct Baseline(BTreeSet<String>);

impl Baseline {
    pub(super) fn parse(text: &str) -> Self {
        Self(text.split_whitespace().map(str::to_owned).collect())
    }

    /// The value of `migrated_values`.
    pub(super) fn text(&self) -> String {
        self.0
            .iter()
            .map(String::as_str)
            .collect::<Vec<_>>()
            .join(" ")
    }

    /// Whether the run has set this value. `key` is an attribute's built-in name, or a constant for
    /// something that is not an attribute, such as a group's member.
    pub(super) fn has(&self, key: &str, value: &str) -> bool {
        self.0.contains(&digest(&[key, value], DIGEST_BYTES))
    }

    pub(super) fn add(&mut self, key: &str, value: &str) {
        self.0.insert(digest(&[key, value], DIGEST_BYTES));
    }

    /// Returns whether it had the value.
    pub(super) fn remove(&mut self, key: &str, value: &str) -> bool {
        self.0.remove(&digest(&[key, value], DIGEST_BYTES))
    }

    /// Returns an attribute's new values, applying the source's additions and removals since the
    /// last run. An admin's additions and removals are kept, except that a new source value
    /// replaces the stored one if `is_single`.
    pub(super) fn merge(
        &self,
        key: &str,
        source: &[String],
        stored: &[String],
        is_single: bool,
    ) -> Vec<String> {
        // A value that is in the baseline but not stored was removed by an admin.
        let from_source = source
            .iter()
            .filter(|value| !self.has(key, value) || stored.contains(value));
        let added_by_admin = stored
            .iter()
            .filter(|value| !self.has(key, value) && !source.contains(value));
        // The source's values come first, so they win if only one value is allowed.
        let limit = if is_single { 1 } else { usize::MAX };
        from_source
            .chain(added_by_admin)
            .take(limit)
            .cloned()
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_changes_only_what_has_changed_at_the_source() {
        let words = |text: &str| {
            text.split_whitespace()
                .map(str::to_owned)
                .collect::<Vec<_>>()
        };
        for (last, source, stored, is_single, expected) in [
            ("", "a", "", false, "a"),
            ("a", "a", "a x", false, "a x"),
            ("a b", "a b", "a", false, "a"),
            ("a b", "b c", "a b x", false, "b c x"),
            ("a", "a", "x", true, "x"),
            ("a", "a", "", true, ""),
            ("a", "b", "x", true, "b"),
            ("a", "", "x", true, "x"),
            ("a", "", "a", true, ""),
        ] {
            let mut baseline = Baseline::default();
            words(last)
                .iter()
                .for_each(|value| baseline.add("key", value));
            let merged = baseline.merge("key", &words(source), &words(stored), is_single);
            assert_eq!(merged, words(expected), "{last} / {source} / {stored}");
        }
    }
}
