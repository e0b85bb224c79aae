//! Search filters, and the evaluation of objects against them.
//!
//! A search first prepares its filter with [`SearchFilter::resolved`]. Methods such as
//! [`SearchFilter::unique_key`] then tell it which index can propose candidates, and
//! [`SearchFilter::matches`] decides for each candidate. A `row` is an attribute's definition in
//! the schema.

mod matching;
mod pattern;
mod rule;
mod shape;
mod terms;
mod text;

use std::{borrow::Cow, collections::BTreeSet, ops::RangeInclusive};

pub use matching::normalize_text;
use pattern::Comparison;
pub use pattern::WildcardTextPattern;
pub use rule::{InvalidRule, MemberRule};
pub use terms::{KeyTerm, Term, TermPosition, key_variants, searchable_texts};
pub use text::InvalidSearchFilter;
use unicode_normalization::UnicodeNormalization as _;

use crate::{
    engine::view::{ObjectView, StateView},
    groups::members::all_groups_of,
    model::{
        Revision, Time,
        id::ObjectId,
        object::{DirectoryObject, ObjectKind, SearchKey, UniqueValueKey},
        reference::referenced_account,
        schema::{AttributeNumber, REAL_NAME, Schema, SchemaAttribute},
        spelling::aliases,
        syntax::AttributeSyntax,
        value::AttributeValue,
    },
};

/// A search condition on objects. LDAP, SCIM and the other interfaces parse their query languages
/// into it. Comparisons of text ignore case: an extra search result is better than a missing one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SearchFilter {
    /// Matches an object if all of these conditions match it.
    And(Vec<SearchFilter>),
    /// Matches an object if at least one of these conditions matches it.
    Or(Vec<SearchFilter>),
    /// Matches an object if this condition does not match it.
    Not(Box<SearchFilter>),
    /// Matches if one value of the attribute equals this value.
    Equal {
        /// The attribute whose values are compared.
        attribute: AttributeNumber,
        /// The attribute value to search for.
        value: AttributeValue,
        /// Text of the value in lower case, for comparisons that ignore case.
        folded: String,
    },
    /// Matches if one value of the attribute matches a text pattern.
    Like {
        /// The attribute whose values are compared.
        attribute: AttributeNumber,
        /// The text pattern that a value must match.
        like: WildcardTextPattern,
    },
    /// Matches if one value of the attribute is within a range. Numbers are compared as numbers,
    /// text by its characters.
    Between {
        /// The attribute whose values are compared.
        attribute: AttributeNumber,
        /// Lowest value in the range; `None` for no lower bound.
        from: Option<AttributeValue>,
        /// Highest value in the range; `None` for no upper bound.
        to: Option<AttributeValue>,
    },
    /// Matches if the object has at least one value of the attribute.
    Present {
        /// The attribute that must have a value.
        attribute: AttributeNumber,
    },
    /// Matches objects of these kinds: users, services or groups.
    Kinds(&'static [ObjectKind]),
    /// Matches objects that were created within this time range.
    Created(RangeInclusive<Time>),
    /// Matches objects whose last change was within this time range.
    Changed(RangeInclusive<Time>),
    /// Matches accounts whose last login was on the day that begins at this time, or later.
    LoggedInSince(Time),
    /// Matches objects whose version is within this range of revisions.
    Version(RangeInclusive<Revision>),
    /// Matches objects whose id is in this set.
    Ids(BTreeSet<ObjectId>),
    /// Matches members of a group.
    MemberOf {
        /// Id of the group whose members match.
        group: ObjectId,
        /// Whether the condition also matches members of nested groups.
        at_any_depth: bool,
    },
    /// Matches objects that are a member of at least one group.
    InAnyGroup,
    /// Matches objects that are a member of one of these groups, directly or through other groups.
    InAnyOf(BTreeSet<ObjectId>),
    /// Matches groups that have a given member.
    HasMember {
        /// Id of the member that the matching groups have.
        member: ObjectId,
        /// Whether the condition also matches groups that contain the member through nested groups.
        at_any_depth: bool,
    },
    /// A condition that cannot be evaluated: neither the condition nor its negation matches. This
    /// is the value `Undefined` of LDAP filters.
    Undefined,
}

/// How LDAP or SCIM derives the text of one of its attributes from a stored attribute. For example,
/// LDAP shows the last word of the full name as `sn`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TextDerivation {
    /// An interface such as LDAP shows the text of the stored attribute unchanged.
    Unchanged,
    /// An interface such as LDAP shows the last word of the stored attribute's text.
    LastWord,
    /// An interface such as LDAP shows the text of the stored attribute without its last word.
    WithoutLastWord,
    /// An interface such as LDAP shows a fixed prefix, such as `/home/`, followed by the text of
    /// the stored attribute.
    WithPrefix(&'static str),
}

impl TextDerivation {
    /// Derives the text that an interface shows from the text of the stored attribute.
    pub fn apply(self, text: &str) -> Cow<'_, str> {
        match self {
            Self::Unchanged => text.into(),
            Self::LastWord => text.split_whitespace().last().unwrap_or_default().into(),
            Self::WithoutLastWord => text.rsplit_once(' ').unwrap_or_default().0.into(),
            Self::WithPrefix(prefix) => format!("{prefix}{text}").into(),
        }
    }
}

impl SearchFilter {
    /// A condition that matches objects which have this value of the attribute.
    pub fn equal(attribute: AttributeNumber, value: AttributeValue) -> Self {
        let text = value.to_string();
        Self::Equal {
            attribute,
            folded: lower(&full_name_nfkc(attribute, &text).unwrap_or(text)).collect(),
            value,
        }
    }

    /// Whether the object matches this filter.
    pub fn matches<O: ObjectView>(
        &self,
        objects: &O,
        object: &DirectoryObject,
    ) -> Result<bool, O::Error> {
        Ok(self.evaluate(objects, object)? == Some(true))
    }

    /// Whether the object matches this filter; `None` if the filter is undefined for it.
    fn evaluate<O: ObjectView>(
        &self,
        objects: &O,
        object: &DirectoryObject,
    ) -> Result<Option<bool>, O::Error> {
        // Three-valued logic, as in LDAP. One `decisive` result decides the whole list: `false` for
        // `And`, `true` for `Or`. Without one, an undefined condition makes the list undefined.
        let combine = |filters: &[Self], decisive: bool| {
            let mut combined = Some(!decisive);
            for filter in filters {
                match filter.evaluate(objects, object)? {
                    Some(result) if result == decisive => return Ok(Some(decisive)),
                    Some(_) => {}
                    None => combined = None,
                }
            }
            Ok(combined)
        };
        let is_match = match self {
            Self::And(filters) => return combine(filters, /* decisive */ false),
            Self::Or(filters) => return combine(filters, /* decisive */ true),
            Self::Not(filter) => {
                return Ok(filter.evaluate(objects, object)?.map(|matches| !matches));
            }
            Self::Undefined => return Ok(None),
            Self::Equal {
                attribute, folded, ..
            } => any_value(object, *attribute, |text| lower(text).eq(folded.chars())),
            Self::Like { attribute, like } => matches_pattern(objects, object, *attribute, like),
            Self::Between {
                attribute,
                from,
                to,
            } => object.values(*attribute).iter().any(|value| {
                let is_at_least_min = from.as_ref().is_none_or(|from| !is_before(value, from));
                is_at_least_min && to.as_ref().is_none_or(|to| !is_before(to, value))
            }),
            Self::Present { attribute } => !object.values(*attribute).is_empty(),
            Self::Kinds(kinds) => kinds.contains(&object.kind),
            Self::Created(times) => times.contains(&object.created.time),
            Self::Changed(times) => times.contains(&object.changed.time),
            // An account without a login has `None`, which is less than any `Some`.
            Self::LoggedInSince(day) => objects.last_login(&object.id)? >= Some(*day),
            Self::Version(revisions) => revisions.contains(&object.version),
            Self::Ids(ids) => ids.contains(&object.id),
            Self::MemberOf {
                group,
                at_any_depth,
            } => groups(objects, &object.id, *at_any_depth)?.contains(group),
            Self::InAnyGroup => !objects.groups_of(&object.id)?.is_empty(),
            Self::InAnyOf(ids) => all_groups_of(&object.id, |id| objects.groups_of(id))?
                .iter()
                .any(|id| ids.contains(id)),
            Self::HasMember {
                member,
                at_any_depth,
            } => groups(objects, member, *at_any_depth)?.contains(&object.id),
        };
        Ok(Some(is_match))
    }

    /// Prepares the filter for evaluation. Usernames in references become account ids, and
    /// `HasMember` becomes the ids of the matching groups, so that no look-up is repeated for each
    /// object. Equalities also get the other spellings of their value, such as an email domain in
    /// Punycode. Patterns that ignore only case now also ignore the form of the Greek sigma.
    pub fn resolved<O: StateView>(self, objects: &O) -> Result<Self, O::Error> {
        let resolve_all = |filters: Vec<Self>| {
            let filters = filters.into_iter().map(|filter| filter.resolved(objects));
            filters.collect::<Result<Vec<_>, _>>()
        };
        Ok(match self {
            Self::And(filters) => Self::And(resolve_all(filters)?),
            Self::Or(filters) => Self::Or(resolve_all(filters)?),
            Self::Not(filter) => Self::Not(Box::new(filter.resolved(objects)?)),
            Self::Equal {
                attribute,
                ref value,
                ..
            } => {
                let row = objects.schema().by_number(attribute);
                if row.is_some_and(|row| row.syntax == AttributeSyntax::Reference)
                    && let Some(id) = referenced_account(objects, value)?
                {
                    return Ok(Self::equal(attribute, id));
                }
                let others = Self::other_spellings(objects, attribute, value)?;
                if others.is_empty() {
                    return Ok(self);
                }
                Self::Or([self].into_iter().chain(others).collect())
            }
            Self::HasMember {
                member,
                at_any_depth,
            } => {
                let groups = groups(objects, &member, at_any_depth)?;
                Self::Ids(groups.into_iter().collect())
            }
            Self::Like { attribute, like } => Self::Like {
                attribute,
                like: like.merging_sigmas().unwrap_or(like),
            },
            Self::Between { .. }
            | Self::Present { .. }
            | Self::Kinds(_)
            | Self::Created(_)
            | Self::Changed(_)
            | Self::LoggedInSince(_)
            | Self::Version(_)
            | Self::Ids(_)
            | Self::MemberOf { .. }
            | Self::InAnyGroup
            | Self::InAnyOf(_)
            | Self::Undefined => self,
        })
    }

    /// Conditions for the other spellings of a value. For a unique value they never match a second
    /// object, because applications search for a name or an email address and log the user in as
    /// the result.
    fn other_spellings<O: StateView>(
        objects: &O,
        attribute: AttributeNumber,
        value: &AttributeValue,
    ) -> Result<Vec<Self>, O::Error> {
        let (Some(row), Some(text)) = (objects.schema().by_number(attribute), value.as_text())
        else {
            return Ok(Vec::new());
        };
        let equal = |text| Self::equal(attribute, AttributeValue::Text(text));
        if !row.unique {
            let respelled = row.syntax.respell(text).into_iter().map(equal);
            // `Equal` tells `σ` from `ς`, so a text with a sigma needs a pattern that accepts both.
            let either_sigma = WildcardTextPattern::exactly(text)
                .merging_sigmas()
                .map(|like| Self::Like { attribute, like });
            return Ok(respelled.chain(either_sigma).collect());
        }
        let key = row.syntax.key(value);
        // Each alias is another stored spelling with its owner. All have the same owner, which is
        // also that of `value`, if it has one. The conditions match only that object.
        let aliases = aliases(objects, &UniqueValueKey { attribute, key })?;
        let owner_filter = |(text, owner)| Self::And(vec![Self::Ids([owner].into()), equal(text)]);
        Ok(aliases.into_iter().map(owner_filter).collect())
    }

    /// A unique value that every object must have to match this filter. At most one object has it,
    /// so at most one matches.
    pub fn unique_key(&self, schema: &Schema) -> Option<UniqueValueKey> {
        self.find_required(&|filter| {
            let Self::Equal {
                attribute,
                value,
                folded,
            } = filter
            else {
                return None;
            };
            let row = schema.by_number(*attribute).filter(|row| row.unique)?;
            // The index of unique values ignores the case of ASCII letters only, so do not use it
            // for other text. Usernames are an exception, because they are stored in lower case.
            if !folded.is_ascii() && row.syntax != AttributeSyntax::LoginName {
                return None;
            }
            Some(UniqueValueKey {
                attribute: *attribute,
                key: row.syntax.key(value),
            })
        })
    }

    /// An indexed value that every object must have to match this filter. Only ASCII values use the
    /// index: for others, the index cannot find the values that differ only in case. The index
    /// misses values that equal this one only by LDAP's rules; [`key_variants`] lists those.
    pub fn index_key(&self, schema: &Schema) -> Option<SearchKey> {
        self.find_required(&|filter| {
            if let Self::Like { attribute, like } = filter {
                let text = like.as_ldap_equality()?;
                let row = schema.by_number(*attribute)?;
                let can_use_index = row.has_index_rows() && text.is_ascii();
                return can_use_index.then(|| SearchKey {
                    attribute: *attribute,
                    key: text.as_bytes().to_vec(),
                });
            }
            let Self::Equal {
                attribute,
                value,
                folded,
            } = filter
            else {
                return None;
            };
            let row = schema.by_number(*attribute)?;
            let can_use_index = row.has_index_rows() && folded.is_ascii();
            can_use_index.then(|| SearchKey::new(*attribute, value))
        })
    }

    /// An indexed attribute that every object must have to match this filter; `None` if the filter
    /// requires none.
    pub fn indexed_attribute(&self, schema: &Schema) -> Option<AttributeNumber> {
        self.find_required(&|filter| {
            let Self::Present { attribute } = filter else {
                return None;
            };
            let row = schema.by_number(*attribute)?;
            row.has_index_rows().then_some(*attribute)
        })
    }

    /// An attribute with an index, and the prefix that one of its keys must have in every object
    /// that matches this condition. `None` unless the condition is a pattern that begins with ASCII
    /// text. The index misses values that match only by LDAP's rules; [`key_variants`] lists those.
    pub fn index_prefix(&self, schema: &Schema) -> Option<(AttributeNumber, &str)> {
        let Self::Like { attribute, like } = self else {
            return None;
        };
        let row = schema.by_number(*attribute)?;
        // Keys have only their ASCII letters in lower case. A final `i` of the prefix may come from
        // the lower case of `İ`, which a key keeps as `İ`, so it is dropped.
        let ascii = ascii_prefix(like.unpadded(&like.prefix));
        let prefix = ascii.strip_suffix('i').unwrap_or(ascii);
        let compares_stored_text = like.derivation == TextDerivation::Unchanged;
        (has_text_keys(row) && compares_stored_text && !prefix.is_empty())
            .then_some((*attribute, prefix))
    }

    /// The set of object ids to which this filter limits the result; `None` if it does not limit
    /// them.
    pub fn required_ids(&self) -> Option<&BTreeSet<ObjectId>> {
        self.find_required(&|filter| {
            let Self::Ids(ids) = filter else {
                return None;
            };
            Some(ids)
        })
    }

    /// Applies `extract` to each condition that every matching object must meet, and returns the
    /// first result. These are the conditions of nested `And`s, or else the filter itself.
    fn find_required<'f, T>(&'f self, extract: &impl Fn(&'f Self) -> Option<T>) -> Option<T> {
        if let Self::And(filters) = self {
            return filters
                .iter()
                .find_map(|filter| filter.find_required(extract));
        }
        extract(self)
    }
}

/// Whether a stored index has the attribute's values, with their ASCII letters in lower case. The
/// index of non-unique values always has that form; that of unique values only for some syntaxes.
fn has_text_keys(row: &SchemaAttribute) -> bool {
    row.has_index_rows() || (row.unique && row.syntax.has_lower_case_keys())
}

/// The text up to its first non-ASCII character.
fn ascii_prefix(text: &str) -> &str {
    let end = text.find(|character: char| !character.is_ascii());
    &text[..end.unwrap_or(text.len())]
}

/// The groups that contain `member`: directly, or with `at_any_depth` also through nested groups.
fn groups<O: ObjectView>(
    objects: &O,
    member: &ObjectId,
    at_any_depth: bool,
) -> Result<Vec<ObjectId>, O::Error> {
    if at_any_depth {
        all_groups_of(member, |id| objects.groups_of(id))
    } else {
        objects.groups_of(member)
    }
}

/// Whether one of the attribute's values matches the pattern, as stored or in another spelling,
/// such as an email domain in Unicode instead of Punycode.
fn matches_pattern<O: ObjectView>(
    objects: &O,
    object: &DirectoryObject,
    attribute: AttributeNumber,
    like: &WildcardTextPattern,
) -> bool {
    // A search for a prefix may use an index, which has only the stored spelling. So that the
    // result is the same without the index, such a pattern never tries other spellings.
    if like.prefix.is_empty()
        && let Some(row) = objects.schema().by_number(attribute)
    {
        return any_value(object, attribute, |text| {
            let respelled = || row.syntax.respell(text);
            like.matches(text) || respelled().iter().any(|other| like.matches(other))
        });
    }
    any_value(object, attribute, |text| like.matches(text))
}

/// Whether the text of one of the attribute's values meets the predicate. A full name is also tried
/// in Unicode form KC.
fn any_value(
    object: &DirectoryObject,
    attribute: AttributeNumber,
    predicate: impl Fn(&str) -> bool,
) -> bool {
    object.values(attribute).iter().any(|value| match value {
        AttributeValue::Text(text) => {
            predicate(text) || full_name_nfkc(attribute, text).is_some_and(|form| predicate(&form))
        }
        AttributeValue::Number(number) => predicate(&number.to_string()),
    })
}

/// A full name in Unicode form KC, in which `Mª` equals `Ma`. Version 0.2 stored full names in that
/// form, so searches compare it too. `None` for other attributes, and for ASCII text.
fn full_name_nfkc(attribute: AttributeNumber, text: &str) -> Option<String> {
    (attribute == REAL_NAME && !text.is_ascii()).then(|| text.nfkc().collect())
}

fn is_before(value: &AttributeValue, other: &AttributeValue) -> bool {
    match (value, other) {
        (AttributeValue::Text(text), AttributeValue::Text(other)) => lower(text).lt(lower(other)),
        (AttributeValue::Number(_), _) | (_, AttributeValue::Number(_)) => value < other,
    }
}

/// The text in lower case, mapped one character at a time. `str::to_lowercase` maps a Greek sigma
/// by its neighbours, so a prefix of a text could differ from the beginning of the whole text.
fn lower(text: &str) -> impl Iterator<Item = char> {
    text.chars().flat_map(char::to_lowercase)
}

/// Replaces the Greek final sigma by the ordinary one, so that both compare as equal.
fn merge_sigmas(text: &str) -> String {
    text.replace('ς', "σ")
}
