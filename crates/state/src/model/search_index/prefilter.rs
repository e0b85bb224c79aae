//! The part of a search filter that the search index can check. Every match passes it.
//!
//! The index has a *row* for each object, in blocks of up to 64. A set of rows is a bit mask, from
//! which each condition removes the rows that fail it. A *signature* is a Bloom filter of the texts
//! of a row. A *column* is the position of an attribute in [`ATTRIBUTES`].

use std::{array, cmp::Reverse};

use memchr::memmem;
use quorid_directory::{
    AttributeNumber, KeyTerm, ObjectId, ObjectKind, Revision, SearchFilter, Term, TermPosition,
    Time,
};
use quorid_storage::Fault;

use super::{
    block::{self, ATTRIBUTES, Block, Rows, SERVICE_COLUMN, SERVICE_TEXT},
    signatures::{self, Signatures},
};

/// Number of blocks that are checked at once.
pub(super) const SPAN_BLOCKS: usize = 16;

/// Maximum number of signature bits that are checked for a text. More would exclude hardly any
/// additional rows.
const BITS_MAX: usize = 24;

/// Consecutive blocks of the index.
pub(super) struct Span<'a> {
    /// Position of the first block in the index.
    pub(super) first: usize,
    pub(super) blocks: &'a [Block],
    pub(super) signatures: &'a Signatures,
}

/// A set of rows in a span. May include nonexistent rows until a condition has narrowed it.
type SpanRows = [Rows; SPAN_BLOCKS];

/// A necessary condition for a match.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Prefilter {
    condition: Condition,
    /// Values and prefixes that LDAP conditions look up in the stored indexes. These indexes miss
    /// *variants*, other spellings that LDAP considers equal. So an object with a variant of one of
    /// these terms passes without meeting `condition`.
    pub(super) key_terms: Vec<KeyTerm>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Condition {
    All(Vec<Condition>),
    Any(Vec<Condition>),
    Text(Text),
    ChangedSince(Time),
    VersionFrom(Revision),
    /// The result of another index, sorted.
    Ids(Vec<ObjectId>),
}

/// A text to find in any of several attributes. `contained_in`, `prefix_of` and `equal_to` are sets
/// of attributes, with one bit for each column.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Text {
    needle: Vec<u8>,
    /// Positions of the signature bits that every row which contains `needle` has.
    bits: Vec<u8>,
    contained_in: u8,
    prefix_of: u8,
    equal_to: u8,
}

/// Looks a filter up in the stored indexes. Returns sorted ids, or `None` if they do not cover it.
type Lookup<'a> = dyn FnMut(&SearchFilter) -> Result<Option<Vec<ObjectId>>, Fault> + 'a;

impl Prefilter {
    /// Returns `None` if the search index cannot narrow this filter down. Conditions on attributes
    /// that are not visible are not checked. `lookup` is called for each alternative of an `Or`
    /// that the search index cannot check.
    pub(crate) fn new(
        filter: &SearchFilter,
        is_visible: &dyn Fn(AttributeNumber) -> bool,
        lookup: &mut Lookup<'_>,
    ) -> Result<Option<Self>, Fault> {
        let condition = Condition::new(filter, is_visible, lookup)?;
        Ok(condition
            .filter(Condition::needs_index)
            .map(Self::from_condition))
    }

    /// A prefilter that accepts these sorted ids.
    pub(crate) fn from_ids(ids: Vec<ObjectId>) -> Self {
        Self::from_condition(Condition::Ids(ids))
    }

    fn from_condition(condition: Condition) -> Self {
        Self {
            condition,
            key_terms: Vec::new(),
        }
    }

    /// Also passes the objects that the stored indexes miss for these terms.
    pub(crate) fn or_variants(self, key_terms: Vec<KeyTerm>) -> Self {
        Self { key_terms, ..self }
    }

    /// Also requires one of these sorted ids.
    pub(crate) fn among(self, ids: Vec<ObjectId>) -> Self {
        Self {
            condition: Condition::All(vec![Condition::Ids(ids), self.condition]),
            ..self
        }
    }

    /// The number of ids that this prefilter keeps in memory.
    #[must_use]
    pub fn id_count(&self) -> usize {
        self.condition.id_count()
    }

    /// Returns the rows that pass, and adds the number of conditions and compared texts to `work`.
    pub(super) fn select(&self, span: &Span<'_>, work: &mut usize) -> SpanRows {
        let mut rows = [0; SPAN_BLOCKS];
        rows[..span.blocks.len()].fill(Rows::MAX);
        self.condition.narrow(span, &mut rows, work);
        rows
    }
}

impl Condition {
    fn new(
        filter: &SearchFilter,
        is_visible: &dyn Fn(AttributeNumber) -> bool,
        lookup: &mut Lookup<'_>,
    ) -> Result<Option<Self>, Fault> {
        Ok(match filter {
            SearchFilter::And(filters) => {
                // Omitting a part of a conjunction only adds candidates, so parts that cannot be
                // checked are skipped.
                let mut all = Vec::new();
                for filter in filters {
                    all.extend(Self::new(filter, is_visible, lookup)?);
                }
                Self::all(all)
            }
            SearchFilter::Or(filters) => Self::from_alternatives(filters, is_visible, lookup)?,
            SearchFilter::Equal { .. } | SearchFilter::Like { .. } => {
                Self::from_text_filter(filter, is_visible)
            }
            // The index can check only a lower bound, and a bound of 0 excludes nothing. It has
            // only the time of the last change, but an object that was created since a time has
            // also changed since then.
            SearchFilter::Created(times) | SearchFilter::Changed(times) => {
                (times.start().0 > 0).then(|| Self::ChangedSince(*times.start()))
            }
            SearchFilter::Version(versions) => {
                (versions.start().0 > 0).then(|| Self::VersionFrom(*versions.start()))
            }
            SearchFilter::Kinds(kinds) if *kinds == ObjectKind::SERVICES => {
                // The index gives each service account a synthetic text, which is searched here.
                let term = Term {
                    text: SERVICE_TEXT,
                    position: TermPosition::Whole,
                };
                Some(Self::from_term(term, SERVICE_COLUMN, is_visible))
            }
            SearchFilter::Not(_)
            | SearchFilter::Between { .. }
            | SearchFilter::Present { .. }
            | SearchFilter::Kinds(_)
            | SearchFilter::LoggedInSince(_)
            | SearchFilter::Ids(_)
            | SearchFilter::MemberOf { .. }
            | SearchFilter::InAnyGroup
            | SearchFilter::InAnyOf(_)
            | SearchFilter::HasMember { .. }
            | SearchFilter::Undefined => None,
        })
    }

    /// The condition for an `Or`. Omitting an alternative would lose matches, so this is `None` if
    /// neither the search index nor the stored indexes cover one of them.
    fn from_alternatives(
        filters: &[SearchFilter],
        is_visible: &dyn Fn(AttributeNumber) -> bool,
        lookup: &mut Lookup<'_>,
    ) -> Result<Option<Self>, Fault> {
        let mut any = Vec::new();
        for filter in filters {
            if let Some(condition) = Self::new(filter, is_visible, lookup)? {
                condition.add_to(&mut any);
            } else if let Some(ids) = lookup(filter)? {
                any.push(Self::Ids(ids));
            } else {
                return Ok(None);
            }
        }
        if any.len() == 1 {
            return Ok(any.pop());
        }
        Ok(Some(Self::Any(any)))
    }

    /// The condition for an equality or a pattern. `None` if its attribute is hidden or is not in
    /// the search index, or if it requires no text.
    fn from_text_filter(
        filter: &SearchFilter,
        is_visible: &dyn Fn(AttributeNumber) -> bool,
    ) -> Option<Self> {
        let (attribute, terms) = filter
            .terms()
            .filter(|(attribute, _)| is_visible(*attribute))?;
        let (column, _) = (0..)
            .zip(ATTRIBUTES)
            .find(|(_, indexed)| *indexed == attribute)?;
        let conditions = terms
            .into_iter()
            .map(|term| Self::from_term(term, column, is_visible));
        Self::all(conditions.collect())
    }

    /// The condition that a value in `column` has the term's `text`. `position` says where in the
    /// value: anywhere, at its start, or as the whole value.
    fn from_term(
        Term { text, position }: Term<'_>,
        column: u8,
        is_visible: &dyn Fn(AttributeNumber) -> bool,
    ) -> Self {
        // A signature mixes all attributes. If one of them is hidden from the caller, no signature
        // bits are checked: the duration of the search and its page boundaries would reveal its
        // values.
        let bits_max = if ATTRIBUTES.into_iter().all(is_visible) {
            BITS_MAX
        } else {
            0
        };
        // `column` goes into the one set that corresponds to `position`. The other two are empty.
        let columns_for = |expected| {
            if position == expected { 1 << column } else { 0 }
        };
        Self::Text(Text {
            needle: text.into(),
            bits: signatures::bits(text.as_bytes()).take(bits_max).collect(),
            contained_in: columns_for(TermPosition::Anywhere),
            prefix_of: columns_for(TermPosition::Start),
            equal_to: columns_for(TermPosition::Whole),
        })
    }

    /// The conjunction of the conditions, without those that are not worth checking. `None` if
    /// there are no conditions.
    fn all(mut conditions: Vec<Self>) -> Option<Self> {
        // Long texts exclude the most rows, so they are checked first. A condition that is not a
        // text counts as the longest, so it comes before them and is never dropped.
        let length = |condition: &Self| {
            condition
                .text()
                .map_or(usize::MAX, |text| text.needle.len())
        };
        conditions.sort_by_key(|condition| Reverse(length(condition)));
        // A single byte excludes too few rows to be worth checking. But one condition is always
        // kept, so that there is still a prefilter.
        let useful = conditions.iter().filter(|condition| length(condition) > 1);
        conditions.truncate(useful.count().max(1));
        match conditions.len() {
            0 | 1 => conditions.pop(),
            _ => Some(Self::All(conditions)),
        }
    }

    fn text(&self) -> Option<&Text> {
        let Self::Text(text) = self else { return None };
        Some(text)
    }

    /// Adds an alternative. A people picker searches many attributes for the same text, so such
    /// conditions are merged into one pass.
    fn add_to(self, any: &mut Vec<Self>) {
        // Flatten a nested `Or`, so that its texts can be merged too.
        if let Self::Any(inner) = self {
            for condition in inner {
                condition.add_to(any);
            }
            return;
        }
        for known in any.iter_mut() {
            if let (Self::Text(known), Some(text)) = (known, self.text())
                && known.needle == text.needle
            {
                known.contained_in |= text.contained_in;
                known.prefix_of |= text.prefix_of;
                known.equal_to |= text.equal_to;
                return;
            }
        }
        any.push(self);
    }

    /// Whether the condition uses the search index. A mere list of ids can be read without it.
    fn needs_index(&self) -> bool {
        match self {
            Self::All(conditions) | Self::Any(conditions) => {
                conditions.iter().any(Self::needs_index)
            }
            Self::Text(_) | Self::ChangedSince(_) | Self::VersionFrom(_) => true,
            Self::Ids(_) => false,
        }
    }

    fn id_count(&self) -> usize {
        match self {
            Self::All(conditions) | Self::Any(conditions) => {
                conditions.iter().map(Self::id_count).sum()
            }
            Self::Text(_) | Self::ChangedSince(_) | Self::VersionFrom(_) => 0,
            Self::Ids(ids) => ids.len(),
        }
    }

    /// Removes the rows that do not pass.
    fn narrow(&self, span: &Span<'_>, rows: &mut SpanRows, work: &mut usize) {
        *work += 1;
        match self {
            Self::All(conditions) => {
                // The signatures of all texts come first, because comparing a text costs much more.
                for text in conditions.iter().filter_map(Self::text) {
                    span.signatures.narrow(&text.bits, span.first, rows);
                }
                for condition in conditions {
                    condition.narrow(span, rows, work);
                }
            }
            Self::Any(conditions) => {
                // Each alternative checks only the rows that no earlier one has matched.
                let mut matched = [0; SPAN_BLOCKS];
                for condition in conditions {
                    let mut remaining = array::from_fn(|at| rows[at] & !matched[at]);
                    condition.narrow(span, &mut remaining, work);
                    matched = array::from_fn(|at| matched[at] | remaining[at]);
                }
                *rows = matched;
            }
            Self::Text(text) => {
                span.signatures.narrow(&text.bits, span.first, rows);
                span.retain(rows, |block, rows| {
                    *work += rows.count_ones() as usize;
                    text.matching_rows(block, rows)
                });
            }
            Self::ChangedSince(time) => {
                span.retain(rows, |block, _| {
                    block.rows_by_stamp(|stamp| stamp.time >= *time)
                });
            }
            Self::VersionFrom(version) => span.retain(rows, |block, _| {
                block.rows_by_stamp(|stamp| stamp.version >= *version)
            }),
            Self::Ids(ids) => span.retain_ids(rows, ids),
        }
    }
}

impl Span<'_> {
    /// Keeps the rows whose id is in `ids`, which are sorted.
    fn retain_ids(&self, rows: &mut SpanRows, ids: &[ObjectId]) {
        // The blocks are sorted by id too, so each takes its ids from the front of `remaining`.
        let first_id = self.blocks[0].ids()[0];
        let mut remaining = &ids[ids.partition_point(|id| *id < first_id)..];
        self.retain(rows, |block, _| {
            let end = remaining.partition_point(|id| *id <= block.last_id());
            let (up_to_block, later) = remaining.split_at(end);
            remaining = later;
            let matched = up_to_block
                .iter()
                .filter_map(|id| block.ids().binary_search(id).ok());
            rows_at(matched)
        });
    }

    /// Keeps the rows that `select` returns. It gets each block that has rows left.
    fn retain(&self, rows: &mut SpanRows, mut select: impl FnMut(&Block, Rows) -> Rows) {
        for (block, rows) in self.blocks.iter().zip(rows) {
            if *rows != 0 {
                *rows &= select(block, *rows);
            }
        }
    }
}

impl Text {
    /// Those of `rows` that have this text. `rows` may include nonexistent ones.
    fn matching_rows(&self, block: &Block, rows: Rows) -> Rows {
        let has_text =
            |row: &usize| block.any_value(*row, |column, value| self.is_in(column, value));
        rows_at(block::positions(rows & block.all_rows()).filter(has_text))
    }

    fn is_in(&self, column: u8, value: &[u8]) -> bool {
        let bit = 1 << column;
        (self.equal_to & bit != 0 && value == self.needle)
            || (self.prefix_of & bit != 0 && value.starts_with(&self.needle))
            || (self.contained_in & bit != 0 && memmem::find(value, &self.needle).is_some())
    }
}

/// The set of the rows at these positions in a block.
fn rows_at(positions: impl Iterator<Item = usize>) -> Rows {
    positions.fold(0, |all, row| all | 1 << row)
}
