//! Conversion of SCIM filters to the directory's own filter type.
//!
//! A `row` is the definition of one attribute in the directory's schema.

use std::ops::RangeInclusive;

use prost_types::Timestamp;
use quorid_directory::{
    AttributeSyntax, AttributeValue, ObjectId, Schema, SchemaAttribute, SearchFilter, Time,
    WildcardTextPattern,
};
use serde_json::Value as Json;

use super::{
    attribute_paths::{
        AttributePath, ScimAttributePath, ScimResourceType, SelectedAttribute, VALUE,
    },
    entry::text,
    errors::ScimError,
    filter::{CompareOp, Condition},
};

/// Operator and value of a comparison. `None` stands for the SCIM operator `pr`, which tests
/// whether the attribute has a value.
type Comparison<'a> = Option<(CompareOp, &'a Json)>;

/// Data for converting a SCIM filter to a filter of the directory.
pub(super) struct ScimFilterConverter<'a> {
    pub(super) schema: &'a Schema,
    pub(super) resource_type: ScimResourceType,
    /// Name under which the external ids of this SCIM client are stored.
    pub(super) client: &'a str,
}

impl ScimFilterConverter<'_> {
    /// Creates a filter for SCIM resources of one type that meet the condition.
    pub(super) fn of_type(&self, condition: Option<&Condition>) -> Result<SearchFilter, ScimError> {
        let mut filters = vec![SearchFilter::Kinds(self.resource_type.kinds())];
        if let Some(condition) = condition {
            filters.push(convert(condition, &|path, comparison| {
                self.attribute_filter(path, comparison)
            })?);
        }
        Ok(SearchFilter::And(filters))
    }

    /// Creates a filter for the attribute at a SCIM path.
    fn attribute_filter(
        &self,
        path: &AttributePath,
        comparison: Comparison<'_>,
    ) -> Result<SearchFilter, ScimError> {
        let target = SelectedAttribute::resolve(self.schema, self.resource_type, path);
        let target = target.ok_or_else(|| {
            let name = &path.attribute;
            ScimError::invalid_filter(format!("{}s have no {name:?}", self.resource_type.name()))
        })?;
        // These ask for a list with another entry, which is not the negation of `eq`.
        let is_membership = matches!(
            target,
            SelectedAttribute::Members | SelectedAttribute::Groups
        );
        let selects_entry = path.is_sub("primary") || (is_membership && path.condition.is_some());
        if selects_entry && matches!(comparison, Some((CompareOp::NotEqual, _))) {
            return Err(self.unsupported(path));
        }
        // The directory cannot tell these entries apart, so it cannot exclude some of them.
        let unknown_sub = if is_membership { "type" } else { "primary" };
        if path
            .condition
            .as_deref()
            .is_some_and(|brackets| negates(brackets, unknown_sub))
        {
            return Err(self.unsupported(path));
        }
        // Reduce `ne` and `null` to other comparisons. `title eq null` matches users without a
        // title, `title ne null` those with one, and any other `ne` negates `eq`.
        let comparison = match comparison {
            Some((CompareOp::Equal, Json::Null)) => {
                return Ok(not(self.attribute_filter(path, None)?));
            }
            Some((CompareOp::NotEqual, Json::Null)) => None,
            Some((CompareOp::NotEqual, value)) => {
                let equal = self.attribute_filter(path, Some((CompareOp::Equal, value)))?;
                return Ok(not(equal));
            }
            other => other,
        };
        let unsupported = || Err(self.unsupported(path));
        match target {
            SelectedAttribute::Row(row) | SelectedAttribute::AlternativeOf(row) => {
                self.row_filter(row, path, comparison)
            }
            SelectedAttribute::Several(rows) => match comparison {
                None => Ok(SearchFilter::Or(rows.into_iter().map(present).collect())),
                Some(_) => unsupported(),
            },
            SelectedAttribute::NotStored => Ok(match_none()),
            SelectedAttribute::Id => match comparison {
                None => Ok(match_all()),
                Some((CompareOp::Equal, value)) => {
                    let id = text(value).parse::<ObjectId>();
                    Ok(id.map_or(match_none(), |id| SearchFilter::Ids([id].into())))
                }
                Some(_) => unsupported(),
            },
            SelectedAttribute::Schemas => match comparison {
                None => Ok(match_all()),
                Some((CompareOp::Equal, value)) => Ok(self.schema_filter(&text(value))),
                Some(_) => unsupported(),
            },
            SelectedAttribute::Meta => self.meta_filter(path, comparison),
            SelectedAttribute::Active(row) => match comparison {
                None => Ok(match_all()),
                Some((CompareOp::Equal, value)) => Ok(active_filter(row, &text(value))),
                Some(_) => unsupported(),
            },
            SelectedAttribute::ExternalId(row) => self.external_id_filter(row, path, comparison),
            SelectedAttribute::Members | SelectedAttribute::Groups => {
                self.membership_filter(path, comparison)
            }
            SelectedAttribute::Password => unsupported(),
        }
    }

    /// Creates a filter for the resources whose `schemas` include `urn`.
    fn schema_filter(&self, urn: &str) -> SearchFilter {
        if urn.eq_ignore_ascii_case(self.resource_type.core()) {
            return match_all();
        }
        // A resource has an extension if it has one of its attributes.
        let rows = self.resource_type.rows(self.schema);
        let rows = rows.filter(|row| {
            let row_path = ScimAttributePath::for_attribute(row, self.resource_type);
            urn.eq_ignore_ascii_case(row_path.schema)
        });
        SearchFilter::Or(rows.map(present).collect())
    }

    /// Creates a filter for `externalId`, whose values are stored in `row`.
    fn external_id_filter(
        &self,
        row: &SchemaAttribute,
        path: &AttributePath,
        comparison: Comparison<'_>,
    ) -> Result<SearchFilter, ScimError> {
        // External ids are stored as `CLIENT:ID`. The prefix limits the search to this
        // client's ids.
        let prefix = format!("{}:", self.client);
        let Some((op, value)) = comparison else {
            return Ok(substring_filter(row, &prefix, "", ""));
        };
        let value = text(value);
        Ok(match op {
            CompareOp::Equal => {
                SearchFilter::equal(row.number, AttributeValue::Text(prefix + &value))
            }
            CompareOp::StartsWith => substring_filter(row, &(prefix + &value), "", ""),
            CompareOp::Contains => substring_filter(row, &prefix, &value, ""),
            CompareOp::EndsWith => substring_filter(row, &prefix, "", &value),
            CompareOp::NotEqual
            | CompareOp::Greater
            | CompareOp::GreaterOrEqual
            | CompareOp::Less
            | CompareOp::LessOrEqual => return Err(self.unsupported(path)),
        })
    }

    fn unsupported(&self, path: &AttributePath) -> ScimError {
        let name = match &path.sub {
            Some(sub) => format!("{}.{sub}", path.attribute),
            None => path.attribute.clone(),
        };
        ScimError::invalid_filter(format!("this comparison is not supported for {name:?}"))
    }

    /// Creates a filter for one directory attribute, from the comparison and from the condition in
    /// the brackets of `path`, if it has one.
    fn row_filter(
        &self,
        row: &SchemaAttribute,
        path: &AttributePath,
        comparison: Comparison<'_>,
    ) -> Result<SearchFilter, ScimError> {
        // A typed attribute is a list such as `emails`, whose entries have `type` and `primary`.
        let is_typed = ScimAttributePath::for_attribute(row, self.resource_type).is_typed(row);
        let in_brackets = match &path.condition {
            None => None,
            Some(condition) => Some(self.bracket_filter(row, condition)?),
        };
        let after_path = match comparison {
            // The directory does not store the type of a SCIM list entry, such as `work` in
            // `emails`: it follows from the entry's position, which filters do not consider. So the
            // condition matches every user with a value.
            Some((CompareOp::Equal, kind)) if is_typed && path.is_sub("type") => {
                let is_stored_type =
                    ["work", "other"].contains(&text(kind).to_lowercase().as_str());
                if is_stored_type {
                    present(row)
                } else {
                    match_none()
                }
            }
            // Every list that has values has a primary one: its first. The directory has no filter
            // for the other entries.
            Some((op, value)) if is_typed && path.is_sub("primary") => {
                if op != CompareOp::Equal || !text(value).eq_ignore_ascii_case("true") {
                    let why = "the only supported comparison for \"primary\" is eq true";
                    return Err(ScimError::invalid_filter(why.to_owned()));
                }
                present(row)
            }
            None => present(row),
            Some((op, value)) => match path.sub.as_deref() {
                Some(sub) if !sub.eq_ignore_ascii_case(VALUE) && !has_sub_attribute(row, sub) => {
                    return Err(self.unsupported(path));
                }
                _ => compare(row, op, value),
            },
        };
        Ok(match in_brackets {
            Some(in_brackets) => SearchFilter::And(vec![in_brackets, after_path]),
            None => after_path,
        })
    }

    /// Creates a filter for the condition in the brackets of a SCIM path, as in
    /// `emails[type eq "work"]`.
    fn bracket_filter(
        &self,
        row: &SchemaAttribute,
        condition: &Condition,
    ) -> Result<SearchFilter, ScimError> {
        convert(condition, &|path, comparison| {
            // A name in the brackets is a sub-attribute of `row`. The attribute's own name is not
            // needed, because `row_filter` gets the row.
            let sub_attribute = AttributePath {
                sub: Some(path.attribute.clone()),
                ..AttributePath::default()
            };
            // `primary ne true` asks for the other entries, not for a list without a primary one.
            if let Some((CompareOp::NotEqual, value)) = comparison
                && !sub_attribute.is_sub("primary")
            {
                return self
                    .row_filter(row, &sub_attribute, Some((CompareOp::Equal, value)))
                    .map(not);
            }
            self.row_filter(row, &sub_attribute, comparison)
        })
    }

    /// Creates a filter for group members or for the groups of a user, from a SCIM filter such as
    /// `members eq "…"`, `groups.value eq "…"` or `members[value eq "…"]`.
    fn membership_filter(
        &self,
        path: &AttributePath,
        comparison: Comparison<'_>,
    ) -> Result<SearchFilter, ScimError> {
        // The comparison is either in the brackets or after the path. Only the id, which is the
        // sub-attribute `value`, can be compared. If a path has both, one entry must meet both.
        let brackets = comparison.and(path.condition.as_deref());
        let (comparison, compares_id) = match (path.condition.as_deref(), comparison) {
            // This `path` is the one inside the brackets.
            (Some(Condition::Compared { path, op, value }), None) => (
                Some((*op, value)),
                path.attribute.eq_ignore_ascii_case(VALUE),
            ),
            (Some(_), None) => return Err(self.unsupported(path)),
            (_, comparison) => (comparison, path.sub.is_none() || path.is_sub(VALUE)),
        };
        // The resource type tells the attribute: users have `groups`, and groups have `members`.
        match (comparison, self.resource_type) {
            (None, ScimResourceType::User) => Ok(SearchFilter::InAnyGroup),
            (Some((CompareOp::Equal, value)), resource_type) if compares_id => {
                let Ok(id) = text(value).parse::<ObjectId>() else {
                    return Ok(match_none());
                };
                let membership = match resource_type {
                    ScimResourceType::User => SearchFilter::MemberOf {
                        group: id,
                        at_any_depth: true,
                    },
                    ScimResourceType::Group => SearchFilter::HasMember {
                        member: id,
                        at_any_depth: false,
                    },
                };
                let Some(condition) = brackets else {
                    return Ok(membership);
                };
                let in_brackets = self.entry_filter(id, condition)?;
                Ok(SearchFilter::And(vec![in_brackets, membership]))
            }
            _ => Err(self.unsupported(path)),
        }
    }

    /// Creates a filter that matches everything if the entry of `members` or `groups` with this id
    /// meets the condition, and otherwise nothing.
    fn entry_filter(&self, id: ObjectId, condition: &Condition) -> Result<SearchFilter, ScimError> {
        convert(condition, &|path, comparison| {
            let is_value = path.attribute.eq_ignore_ascii_case(VALUE);
            let is_id = |value: &Json| {
                text(value)
                    .parse::<ObjectId>()
                    .is_ok_and(|other| other == id)
            };
            let is_met = match comparison {
                None if is_value => true,
                Some((CompareOp::Equal, value)) if is_value => is_id(value),
                Some((CompareOp::NotEqual, value)) if is_value => !is_id(value),
                // The type of the entry is not known here, and the id already identifies it.
                Some((CompareOp::Equal, _)) if path.attribute.eq_ignore_ascii_case("type") => true,
                _ => return Err(self.unsupported(path)),
            };
            Ok(if is_met { match_all() } else { match_none() })
        })
    }

    /// Creates a filter for `meta.resourceType`, `meta.created` or `meta.lastModified`.
    fn meta_filter(
        &self,
        path: &AttributePath,
        comparison: Comparison<'_>,
    ) -> Result<SearchFilter, ScimError> {
        let Some((op, value)) = comparison else {
            return Ok(match_all());
        };
        let value = text(value);
        if path.is_sub("resourceType") && op == CompareOp::Equal {
            let is_same_type = value.eq_ignore_ascii_case(self.resource_type.name());
            return Ok(if is_same_type {
                match_all()
            } else {
                match_none()
            });
        }
        let time_filter: fn(RangeInclusive<Time>) -> SearchFilter = match path.sub.as_deref() {
            Some(sub) if sub.eq_ignore_ascii_case("created") => SearchFilter::Created,
            Some(sub) if sub.eq_ignore_ascii_case("lastModified") => SearchFilter::Changed,
            _ => return Err(self.unsupported(path)),
        };
        let time = time(&value).ok_or_else(|| {
            let why = format!("{value:?} is not a time; use the format 2026-12-31T18:00:00Z");
            ScimError::invalid_filter(why)
        })?;
        let first = Time(0);
        let last = Time(u64::MAX);
        Ok(match op {
            CompareOp::Equal => time_filter(time..=time),
            CompareOp::GreaterOrEqual => time_filter(time..=last),
            CompareOp::Greater => time_filter(Time(time.0.saturating_add(1))..=last),
            CompareOp::LessOrEqual => time_filter(first..=time),
            CompareOp::Less => match time.0.checked_sub(1) {
                Some(before) => time_filter(first..=Time(before)),
                None => match_none(),
            },
            CompareOp::NotEqual
            | CompareOp::Contains
            | CompareOp::StartsWith
            | CompareOp::EndsWith => return Err(self.unsupported(path)),
        })
    }
}

/// Converts `and`, `or` and `not`. `term` converts the conditions that they combine.
fn convert(
    condition: &Condition,
    term: &impl Fn(&AttributePath, Comparison<'_>) -> Result<SearchFilter, ScimError>,
) -> Result<SearchFilter, ScimError> {
    let convert_one = |condition| convert(condition, term);
    Ok(match condition {
        Condition::And(all) => {
            SearchFilter::And(all.iter().map(convert_one).collect::<Result<_, _>>()?)
        }
        Condition::Or(any) => {
            SearchFilter::Or(any.iter().map(convert_one).collect::<Result<_, _>>()?)
        }
        Condition::Not(condition) => not(convert(condition, term)?),
        Condition::Present(path) => term(path, None)?,
        Condition::Compared { path, op, value } => term(path, Some((*op, value)))?,
    })
}

/// Whether a `not` in the condition applies to a test of this attribute.
fn negates(condition: &Condition, attribute: &str) -> bool {
    match condition {
        Condition::And(parts) | Condition::Or(parts) => {
            parts.iter().any(|part| negates(part, attribute))
        }
        Condition::Not(negated) => mentions(negated, attribute),
        Condition::Present(_) | Condition::Compared { .. } => false,
    }
}

/// Whether any part of the condition tests this attribute.
fn mentions(condition: &Condition, attribute: &str) -> bool {
    match condition {
        Condition::And(parts) | Condition::Or(parts) => {
            parts.iter().any(|part| mentions(part, attribute))
        }
        Condition::Not(negated) => mentions(negated, attribute),
        Condition::Present(path) | Condition::Compared { path, .. } => {
            path.attribute.eq_ignore_ascii_case(attribute)
        }
    }
}

/// Whether the SCIM path of a directory attribute ends with this sub-attribute, as in
/// `name.givenName`. `formatted` is always accepted, because `name.formatted` stands for the row of
/// `displayName`.
fn has_sub_attribute(row: &SchemaAttribute, sub: &str) -> bool {
    let parts = row.scim.rsplit_once('.');
    parts.is_some_and(|(_, row_sub)| row_sub.eq_ignore_ascii_case(sub)) || sub == "formatted"
}

/// Creates a filter for `active eq OPERAND`. The directory stores the opposite, in `disabled`.
fn active_filter(disabled: &SchemaAttribute, operand: &str) -> SearchFilter {
    let is_disabled = SearchFilter::equal(disabled.number, AttributeValue::Text("true".to_owned()));
    match operand.to_ascii_lowercase().as_str() {
        "true" => not(is_disabled),
        "false" => is_disabled,
        _ => match_none(),
    }
}

fn compare(row: &SchemaAttribute, op: CompareOp, value: &Json) -> SearchFilter {
    let operand = text(value);
    // A value that is invalid only for an invisible or damaged character can still be searched for.
    let parsed = row
        .syntax
        .parse(&operand)
        .or_else(|error| error.or_search_value(&operand));
    match op {
        CompareOp::Equal => match parsed {
            Ok(value) => SearchFilter::equal(row.number, value),
            Err(_) => match_none(),
        },
        CompareOp::NotEqual => not(compare(row, CompareOp::Equal, value)),
        CompareOp::StartsWith => substring_filter(row, &operand, "", ""),
        CompareOp::Contains => substring_filter(row, "", &operand, ""),
        CompareOp::EndsWith => substring_filter(row, "", "", &operand),
        CompareOp::Greater
        | CompareOp::GreaterOrEqual
        | CompareOp::Less
        | CompareOp::LessOrEqual => range_filter(row, op, &operand, parsed.ok()),
    }
}

/// Creates a filter for `gt`, `ge`, `lt` or `le`. `parsed` is `None` if `operand` is not a valid
/// value of the attribute, which a bound need not be.
fn range_filter(
    row: &SchemaAttribute,
    op: CompareOp,
    operand: &str,
    parsed: Option<AttributeValue>,
) -> SearchFilter {
    let is_lower_bound = matches!(op, CompareOp::Greater | CompareOp::GreaterOrEqual);
    let bound = match (parsed, row.syntax) {
        (Some(value), _) => Some(value),
        (None, AttributeSyntax::PosixNumber) => operand.parse().ok().map(AttributeValue::Number),
        (None, _) => Some(AttributeValue::Text(operand.to_owned())),
    };
    let Some(bound) = bound else {
        // The attribute is a number, and the operand does not fit its type. All values are above a
        // negative integer, and below a huge one. Any other text matches nothing.
        return match operand.parse::<i128>() {
            Ok(..=0) if is_lower_bound => present(row),
            Ok(1..) if !is_lower_bound => present(row),
            Ok(_) | Err(_) => match_none(),
        };
    };
    let inclusive = SearchFilter::Between {
        attribute: row.number,
        from: is_lower_bound.then(|| bound.clone()),
        to: (!is_lower_bound).then(|| bound.clone()),
    };
    // `Between` includes its bounds, so `gt` and `lt` must exclude the bound itself.
    if matches!(op, CompareOp::Greater | CompareOp::Less) {
        SearchFilter::And(vec![inclusive, not(SearchFilter::equal(row.number, bound))])
    } else {
        inclusive
    }
}

/// Creates a filter for values that begin with `prefix`, contain `middle` and end with `suffix`,
/// ignoring case. An empty part matches anything.
fn substring_filter(
    row: &SchemaAttribute,
    prefix: &str,
    middle: &str,
    suffix: &str,
) -> SearchFilter {
    SearchFilter::Like {
        attribute: row.number,
        like: WildcardTextPattern::new(prefix, &[middle], suffix),
    }
}

fn present(row: &SchemaAttribute) -> SearchFilter {
    SearchFilter::Present {
        attribute: row.number,
    }
}

fn not(filter: SearchFilter) -> SearchFilter {
    SearchFilter::Not(Box::new(filter))
}

fn match_all() -> SearchFilter {
    SearchFilter::And(Vec::new())
}

fn match_none() -> SearchFilter {
    SearchFilter::Or(Vec::new())
}

/// Parses an RFC 3339 time, with a precision of milliseconds.
fn time(text: &str) -> Option<Time> {
    let time: Timestamp = text.parse().ok()?;
    let seconds = u64::try_from(time.seconds).ok()?;
    let ms = u64::try_from(time.nanos / 1_000_000).ok()?;
    Some(Time(seconds.checked_mul(1_000)?.checked_add(ms)?))
}
