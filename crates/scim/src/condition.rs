//! Conversion of SCIM filters to the directory's own filter type.

use std::ops::RangeInclusive;

use prost_types::Timestamp;
use quorid_directory::{
    AttributeSyntax, AttributeValue, ObjectId, Schema, SchemaAttribute, SearchFilter, Time,
    WildcardTextPattern,
};
use serde_json::Value as Json;

use super::{
    attribute_paths::{
        RequestedScimAttributePath, ScimAttributePath, ScimResourceType, SelectedScimAttribute,
        VALUE,
    },
    entry::text,
    errors::ScimError,
    filter::{ScimComparisonOperator, ScimFilterCondition},
};

/// Data for converting a SCIM filter to a filter of the directory.
pub(super) struct ScimFilterConverter<'a> {
    pub(super) schema: &'a Schema,
    pub(super) of: ScimResourceType,
    /// Name under which the external ids of this SCIM client are stored.
    pub(super) client: &'a str,
}

impl ScimFilterConverter<'_> {
    /// Creates a filter for SCIM resources of one type that meet the condition.
    pub(super) fn of_type(
        &self,
        condition: Option<&ScimFilterCondition>,
    ) -> Result<SearchFilter, ScimError> {
        let condition = condition.map(|it| self.condition(it)).transpose()?;
        let kinds = SearchFilter::Kinds(self.of.kinds());
        Ok(SearchFilter::And(
            [kinds].into_iter().chain(condition).collect(),
        ))
    }

    fn condition(&self, condition: &ScimFilterCondition) -> Result<SearchFilter, ScimError> {
        let all = |conditions: &[ScimFilterCondition]| -> Result<Vec<SearchFilter>, ScimError> {
            conditions.iter().map(|it| self.condition(it)).collect()
        };
        match condition {
            ScimFilterCondition::And(conditions) => Ok(SearchFilter::And(all(conditions)?)),
            ScimFilterCondition::Or(conditions) => Ok(SearchFilter::Or(all(conditions)?)),
            ScimFilterCondition::Not(condition) => Ok(not(self.condition(condition)?)),
            ScimFilterCondition::Present(path) => self.at(path, None),
            ScimFilterCondition::Compared { path, by, value } => self.at(path, Some((*by, value))),
        }
    }

    /// Creates a filter for the attribute at a SCIM path. Without `compared`, the filter tests whether the attribute
    /// has a value.
    fn at(
        &self,
        path: &RequestedScimAttributePath,
        compared: Option<(ScimComparisonOperator, &Json)>,
    ) -> Result<SearchFilter, ScimError> {
        let target = SelectedScimAttribute::of(self.schema, self.of, path);
        let target = target.ok_or_else(|| {
            let name = &path.attribute;
            ScimError::invalid_filter(format!("{}s have no {name:?}", self.of.name()))
        })?;
        // The SCIM filter `title eq null` matches users without a title.
        let compared = match compared {
            Some((ScimComparisonOperator::Equal, Json::Null)) => {
                return Ok(not(self.at(path, None)?));
            }
            Some((ScimComparisonOperator::NotEqual, Json::Null)) => None,
            Some((ScimComparisonOperator::NotEqual, value)) => {
                return Ok(not(
                    self.at(path, Some((ScimComparisonOperator::Equal, value)))?
                ));
            }
            other => other,
        };
        let unknown = || Err(self.cannot(path));
        match target {
            SelectedScimAttribute::Row(row) | SelectedScimAttribute::AlternativeOf(row) => {
                self.row(row, path, compared)
            }
            SelectedScimAttribute::Several(rows) => match compared {
                None => Ok(SearchFilter::Or(rows.into_iter().map(present).collect())),
                Some(_) => unknown(),
            },
            SelectedScimAttribute::NotStored => Ok(nothing()),
            SelectedScimAttribute::Id => match compared {
                None => Ok(everything()),
                Some((ScimComparisonOperator::Equal, value)) => {
                    let id = text(value).parse::<ObjectId>();
                    Ok(id.map_or(nothing(), |id| SearchFilter::Ids([id].into())))
                }
                Some(_) => unknown(),
            },
            SelectedScimAttribute::Schemas => match compared {
                None => Ok(everything()),
                Some((ScimComparisonOperator::Equal, value)) => {
                    let schema = text(value);
                    if schema.eq_ignore_ascii_case(self.of.core()) {
                        return Ok(everything());
                    }
                    // A resource has an extension if it has one of its attributes.
                    let rows = self.of.rows(self.schema);
                    let rows = rows.filter(|row| {
                        schema.eq_ignore_ascii_case(ScimAttributePath::of(row, self.of).schema)
                    });
                    Ok(SearchFilter::Or(rows.map(present).collect()))
                }
                Some(_) => unknown(),
            },
            SelectedScimAttribute::Meta => self.meta(path, compared),
            SelectedScimAttribute::Active(row) => {
                let disabled =
                    SearchFilter::equal(row.number, AttributeValue::Text("true".to_owned()));
                match compared {
                    None => Ok(everything()),
                    Some((ScimComparisonOperator::Equal, value)) => {
                        match text(value).to_ascii_lowercase().as_str() {
                            "true" => Ok(not(disabled)),
                            "false" => Ok(disabled),
                            _ => Ok(nothing()),
                        }
                    }
                    Some(_) => unknown(),
                }
            }
            SelectedScimAttribute::ExternalId(row) => {
                let own = format!("{}:", self.client);
                let Some((by, value)) = compared else {
                    return Ok(like(row, &own, "", ""));
                };
                let value = text(value);
                Ok(match by {
                    ScimComparisonOperator::Equal => {
                        SearchFilter::equal(row.number, AttributeValue::Text(own + &value))
                    }
                    ScimComparisonOperator::StartsWith => like(row, &(own + &value), "", ""),
                    ScimComparisonOperator::Contains => like(row, &own, &value, ""),
                    ScimComparisonOperator::EndsWith => like(row, &own, "", &value),
                    ScimComparisonOperator::NotEqual
                    | ScimComparisonOperator::Greater
                    | ScimComparisonOperator::GreaterOrEqual
                    | ScimComparisonOperator::Less
                    | ScimComparisonOperator::LessOrEqual => return unknown(),
                })
            }
            SelectedScimAttribute::Members | SelectedScimAttribute::Groups => {
                self.membership(path, compared)
            }
            SelectedScimAttribute::Password => unknown(),
        }
    }

    fn cannot(&self, path: &RequestedScimAttributePath) -> ScimError {
        let name = match &path.sub {
            Some(sub) => format!("{}.{sub}", path.attribute),
            None => path.attribute.clone(),
        };
        ScimError::invalid_filter(format!("this comparison is not supported for {name:?}"))
    }

    fn row(
        &self,
        row: &SchemaAttribute,
        path: &RequestedScimAttributePath,
        compared: Option<(ScimComparisonOperator, &Json)>,
    ) -> Result<SearchFilter, ScimError> {
        let typed = ScimAttributePath::of(row, self.of).is_typed(row);
        let own = match &path.which {
            None => None,
            Some(which) => Some(self.within(row, which)?),
        };
        let compared = match compared {
            // The directory does not store the type of a SCIM list entry, such as `work` in `emails`: it follows from
            // the entry's position, which filters do not consider. So the condition matches every user with a value.
            Some((ScimComparisonOperator::Equal, kind)) if typed && path.is_sub("type") => {
                let has = ["work", "other"].contains(&text(kind).as_str());
                if has { present(row) } else { nothing() }
            }
            _ if typed && path.is_sub("primary") => present(row),
            None => present(row),
            Some((by, value)) => match path.sub.as_deref() {
                Some(sub) if !sub.eq_ignore_ascii_case(VALUE) && !has_own_place(row, sub) => {
                    return Err(self.cannot(path));
                }
                _ => compare(row, by, value),
            },
        };
        Ok(match own {
            Some(own) => SearchFilter::And(vec![own, compared]),
            None => compared,
        })
    }

    /// Creates a filter for the condition in the brackets of a SCIM path, as in `emails[type eq "work"]`.
    fn within(
        &self,
        row: &SchemaAttribute,
        condition: &ScimFilterCondition,
    ) -> Result<SearchFilter, ScimError> {
        let all = |conditions: &[ScimFilterCondition]| -> Result<Vec<SearchFilter>, ScimError> {
            conditions.iter().map(|it| self.within(row, it)).collect()
        };
        let as_part = |part: &RequestedScimAttributePath| RequestedScimAttributePath {
            sub: Some(part.attribute.clone()),
            which: None,
            schema: None,
            attribute: String::new(),
        };
        match condition {
            ScimFilterCondition::And(conditions) => Ok(SearchFilter::And(all(conditions)?)),
            ScimFilterCondition::Or(conditions) => Ok(SearchFilter::Or(all(conditions)?)),
            ScimFilterCondition::Not(condition) => Ok(not(self.within(row, condition)?)),
            ScimFilterCondition::Present(part) => self.row(row, &as_part(part), None),
            ScimFilterCondition::Compared { path, by, value }
                if *by == ScimComparisonOperator::NotEqual =>
            {
                let equal = self.row(
                    row,
                    &as_part(path),
                    Some((ScimComparisonOperator::Equal, value)),
                );
                Ok(not(equal?))
            }
            ScimFilterCondition::Compared { path, by, value } => {
                self.row(row, &as_part(path), Some((*by, value)))
            }
        }
    }

    /// Creates a filter for group members or for the groups of a user, from a SCIM filter such as `members eq "…"`,
    /// `groups.value eq "…"` or `members[value eq "…"]`.
    fn membership(
        &self,
        path: &RequestedScimAttributePath,
        compared: Option<(ScimComparisonOperator, &Json)>,
    ) -> Result<SearchFilter, ScimError> {
        let (compared, by_value) = match (&path.which, compared) {
            (Some(which), None) => match &**which {
                ScimFilterCondition::Compared { path, by, value } => {
                    let by_value = path.attribute.eq_ignore_ascii_case(VALUE);
                    (Some((*by, value)), by_value)
                }
                ScimFilterCondition::And(_)
                | ScimFilterCondition::Or(_)
                | ScimFilterCondition::Not(_)
                | ScimFilterCondition::Present(_) => (None, false),
            },
            (_, compared) => (compared, path.sub.is_none() || path.is_sub(VALUE)),
        };
        match (compared, self.of) {
            (None, ScimResourceType::User) if path.which.is_none() => Ok(SearchFilter::InAnyGroup),
            (Some((ScimComparisonOperator::Equal, value)), of) if by_value => {
                let Ok(id) = text(value).parse::<ObjectId>() else {
                    return Ok(nothing());
                };
                Ok(match of {
                    ScimResourceType::User => SearchFilter::MemberOf {
                        group: id,
                        at_any_depth: true,
                    },
                    ScimResourceType::Group => SearchFilter::HasMember {
                        member: id,
                        at_any_depth: false,
                    },
                })
            }
            _ => Err(self.cannot(path)),
        }
    }

    fn meta(
        &self,
        path: &RequestedScimAttributePath,
        compared: Option<(ScimComparisonOperator, &Json)>,
    ) -> Result<SearchFilter, ScimError> {
        let Some((by, value)) = compared else {
            return Ok(everything());
        };
        let value = text(value);
        if path.is_sub("resourceType") && by == ScimComparisonOperator::Equal {
            let is_own = value.eq_ignore_ascii_case(self.of.name());
            return Ok(if is_own { everything() } else { nothing() });
        }
        let times: fn(RangeInclusive<Time>) -> SearchFilter = match path.sub.as_deref() {
            Some(sub) if sub.eq_ignore_ascii_case("created") => SearchFilter::Created,
            Some(sub) if sub.eq_ignore_ascii_case("lastModified") => SearchFilter::Changed,
            _ => return Err(self.cannot(path)),
        };
        let time = time(&value).ok_or_else(|| {
            let why = format!("{value:?} is not a time; write it as 2026-12-31T18:00:00Z");
            ScimError::invalid_filter(why)
        })?;
        let (first, last) = (Time(0), Time(u64::MAX));
        Ok(match by {
            ScimComparisonOperator::Equal => times(time..=time),
            ScimComparisonOperator::GreaterOrEqual => times(time..=last),
            ScimComparisonOperator::Greater => times(Time(time.0.saturating_add(1))..=last),
            ScimComparisonOperator::LessOrEqual => times(first..=time),
            ScimComparisonOperator::Less => match time.0.checked_sub(1) {
                Some(before) => times(first..=Time(before)),
                None => nothing(),
            },
            ScimComparisonOperator::NotEqual
            | ScimComparisonOperator::Contains
            | ScimComparisonOperator::StartsWith
            | ScimComparisonOperator::EndsWith => return Err(self.cannot(path)),
        })
    }
}

/// Whether the SCIM path of a directory attribute ends with this sub-attribute, as in `name.givenName`.
fn has_own_place(row: &SchemaAttribute, sub: &str) -> bool {
    let own = row.scim.rsplit_once('.');
    own.is_some_and(|(_, own)| own.eq_ignore_ascii_case(sub)) || sub == "formatted"
}

fn compare(row: &SchemaAttribute, by: ScimComparisonOperator, value: &Json) -> SearchFilter {
    let given = text(value);
    let parsed = row
        .syntax
        .parse(&given)
        .or_else(|error| error.unless_searched(&given));
    // The SCIM operators `gt` and `lt` accept a bound that is not itself a valid value of the
    // attribute.
    let bound = || match (&parsed, row.syntax) {
        (Ok(value), _) => Some(value.clone()),
        (Err(_), AttributeSyntax::PosixNumber) => given.parse().ok().map(AttributeValue::Number),
        (Err(_), _) => Some(AttributeValue::Text(given.clone())),
    };
    let between =
        |from: Option<AttributeValue>, to: Option<AttributeValue>| SearchFilter::Between {
            attribute: row.number,
            from,
            to,
        };
    let without_it = |range: SearchFilter| match bound() {
        Some(value) => SearchFilter::And(vec![range, not(SearchFilter::equal(row.number, value))]),
        None => nothing(),
    };
    match by {
        ScimComparisonOperator::Equal => match &parsed {
            Ok(value) => SearchFilter::equal(row.number, value.clone()),
            Err(_) => nothing(),
        },
        ScimComparisonOperator::NotEqual => not(compare(row, ScimComparisonOperator::Equal, value)),
        ScimComparisonOperator::StartsWith => like(row, &given, "", ""),
        ScimComparisonOperator::Contains => like(row, "", &given, ""),
        ScimComparisonOperator::EndsWith => like(row, "", "", &given),
        ScimComparisonOperator::GreaterOrEqual => between(bound(), None),
        ScimComparisonOperator::LessOrEqual => between(None, bound()),
        ScimComparisonOperator::Greater => without_it(between(bound(), None)),
        ScimComparisonOperator::Less => without_it(between(None, bound())),
    }
}

fn like(row: &SchemaAttribute, begins: &str, then: &str, ends: &str) -> SearchFilter {
    SearchFilter::Like {
        attribute: row.number,
        like: WildcardTextPattern::new(begins, &[then], ends),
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

fn everything() -> SearchFilter {
    SearchFilter::And(Vec::new())
}

fn nothing() -> SearchFilter {
    SearchFilter::Or(Vec::new())
}

/// Parses an RFC 3339 time, with a precision of milliseconds.
fn time(text: &str) -> Option<Time> {
    let time: Timestamp = text.parse().ok()?;
    let seconds = u64::try_from(time.seconds).ok()?;
    let ms = u64::try_from(time.nanos / 1_000_000).ok()?;
    Some(Time(seconds.checked_mul(1_000)?.checked_add(ms)?))
}
