//! Compares three states of an object: the source now, what the last run has set, and the
//! directory.
//!
//! The last run is known by the digests in `migrated_values`, which change in the same request as
//! the values.

use std::collections::BTreeSet;

use quorid_formats::keycloak::digest;

/// Bytes of a digest. Two equal ones at one object would keep a value that is gone, or remove one
/// that was added here.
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

    /// `key` is the usual name of an attribute, or a word for another fact.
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

    /// The values that an attribute gets. It loses those that the source has lost, and gets the
    /// source's new ones. An admin's additions and removals stay, but a new value replaces the
    /// stored one if there can be only one.
    pub(super) fn merge(
        &self,
        key: &str,
        source: &[String],
        stored: &[String],
        is_single: bool,
    ) -> Vec<String> {
        let wanted = source
            .iter()
            .filter(|value| !self.has(key, value) || stored.contains(value));
        let added = stored
            .iter()
            .filter(|value| !self.has(key, value) && !source.contains(value));
        let most = if is_single { 1 } else { usize::MAX };
        wanted.chain(added).take(most).cloned().collect()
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
