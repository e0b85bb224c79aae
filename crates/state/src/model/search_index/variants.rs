//! The values that LDAP considers equal to an ASCII text, although the stored indexes have them
//! under another key, such as `Groß` for `gross`, or a title with two spaces in a row.

use std::collections::{BTreeMap, BTreeSet};

use quorid_directory::{AttributeNumber, KeyTerm, ObjectId};

use super::BEFORE_ALL;

/// Approximate size of a value's two entries, without its text.
const ENTRY_BYTES: usize = 160;

/// An attribute, and a value in the form in which LDAP compares it.
pub(super) type Variant = (AttributeNumber, String);

#[derive(Debug, Default)]
pub(super) struct Variants {
    by_value: BTreeSet<(Variant, ObjectId)>,
    by_object: BTreeMap<ObjectId, Vec<Variant>>,
    bytes: usize,
}

impl Variants {
    /// Replaces the variants of an object.
    pub(super) fn set(&mut self, id: ObjectId, variants: &[Variant]) {
        let size = |(_, text): &Variant| ENTRY_BYTES + 2 * text.len();
        for variant in self.by_object.remove(&id).unwrap_or_default() {
            self.bytes -= size(&variant);
            self.by_value.remove(&(variant, id));
        }
        for variant in variants {
            self.bytes += size(variant);
            self.by_value.insert((variant.clone(), id));
        }
        if !variants.is_empty() {
            self.by_object.insert(id, variants.to_vec());
        }
    }

    /// The objects that have a variant for one of the terms, in no order.
    pub(super) fn holders(&self, terms: &[KeyTerm]) -> impl Iterator<Item = ObjectId> {
        terms.iter().flat_map(|term| {
            let first = ((term.attribute, term.text.clone()), BEFORE_ALL);
            self.by_value
                .range(first..)
                .take_while(|((attribute, text), _)| term.matches(*attribute, text))
                .map(|(_, id)| *id)
        })
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }
}
