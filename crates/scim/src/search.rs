//! SCIM searches with pagination and sorting.

use axum::body::Body;
use quorid_directory::{AttributeValue, DirectoryObject, ObjectId, SchemaAttribute};
use serde::Serialize;
use tokio::time::Instant;

use super::{
    attribute_paths::{AttributePath, SelectedAttribute},
    body::ScimBodyWriter,
    condition::ScimFilterConverter,
    errors::ScimError,
    filter::filter,
    query::{ScimPageStart, ScimSearchParameters, requested_page},
    resource::ScimResourceBuilder,
};

/// URN of the schema for SCIM list responses.
pub(super) const LIST: &str = "urn:ietf:params:scim:api:messages:2.0:ListResponse";

/// Maximum number of SCIM search results that the server sorts by an attribute.
const SORTED_MAX: usize = 10_000;

/// Result of a SCIM search: ids of the resources on the requested page, with the data for
/// pagination.
#[derive(Debug, Default)]
pub(super) struct ScimSearchResult {
    ids: Vec<ObjectId>,
    total: Option<usize>,
    start: Option<usize>,
    /// Cursor of the next page, if the search uses cursors and has not ended.
    next: Option<ObjectId>,
}

/// Fields of a SCIM list response, except its resources.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ScimListResponse {
    schemas: [&'static str; 1],
    /// Number of all results of a SCIM search. `None` for a page that starts at a cursor, because
    /// the results are not counted then.
    #[serde(skip_serializing_if = "Option::is_none")]
    total_results: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    start_index: Option<usize>,
    items_per_page: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

/// Criterion by which SCIM search results are sorted.
enum ScimSortCriterion<'s> {
    /// Sort by creation time, which is also the order of the ids.
    Age,
    LastChange,
    /// Sort by the first value of this attribute, ignoring case.
    Row(&'s SchemaAttribute),
}

/// Runs a SCIM search. If the search needs much memory, it first waits for `reserve_memory` and
/// keeps that reservation until the search ends.
pub(super) async fn search(
    builder: &ScimResourceBuilder<'_>,
    parameters: &ScimSearchParameters,
    reserve_memory: impl Future,
) -> Result<ScimSearchResult, ScimError> {
    let reader = builder.reader;
    let converter = ScimFilterConverter {
        schema: reader.schema(),
        resource_type: builder.resource_type,
        client: builder.client,
    };
    let condition = parameters.get("filter").map(filter).transpose()?;
    let search_filter = converter.of_type(condition.as_ref())?;
    let (page_start, count) = requested_page(parameters)?;
    let order = sort_order(builder, parameters)?;
    let after = match page_start {
        ScimPageStart::Index(_) => None,
        ScimPageStart::Cursor(after) => after,
    };
    let mut search = reader.search(search_filter, after).await?;
    let mut reservation = None;
    // Sorting needs much memory, and so does a search that holds many candidate ids (`is_long`).
    // The latter is known only once the search has begun.
    if order.is_some() || search.is_long() {
        // Drop the search, so that it holds no memory during the wait, and begin it again.
        let filter = search.into_filter();
        reservation = Some(reserve_memory.await);
        search = reader.search(filter, after).await?;
    }
    let mut found = ScimSearchResult::default();
    match (page_start, order) {
        (ScimPageStart::Cursor(_), Some(_)) => {
            let why = "a search with a cursor cannot be sorted: omit sortBy";
            return Err(ScimError::invalid_value(why));
        }
        (ScimPageStart::Cursor(_), None) => {
            while !search.has_ended() && found.ids.len() < count {
                let next = reader.next(&mut search, count - found.ids.len()).await?;
                found.ids.extend(next.iter().map(|object| object.id));
            }
            // The cursor is the id after which the search continues. With `count=0` the first page
            // has none, so id zero, which precedes all others, stands in.
            let next = search.after().unwrap_or(ObjectId::from_bytes([0; 16]));
            found.next = (!search.has_ended()).then_some(next);
        }
        (ScimPageStart::Index(start), None) => {
            let (ids, total) = reader.page_by_index(search, start - 1, count).await?;
            found.ids = ids;
            found.total = Some(total);
            found.start = Some(start);
        }
        (ScimPageStart::Index(start), Some((criterion, is_descending))) => {
            let mut all = Vec::new();
            while !search.has_ended() {
                let next = reader.next(&mut search, usize::MAX).await?;
                all.extend(next.iter().map(|object| criterion.key(object)));
                if all.len() > SORTED_MAX {
                    let why = format!(
                        "more than {SORTED_MAX} resources were found, too many to sort: omit sortBy, or use a filter"
                    );
                    return Err(ScimError::too_many(why));
                }
            }
            all.sort_unstable();
            if is_descending {
                all.reverse();
            }
            found.total = Some(all.len());
            found.start = Some(start);
            let page = all.into_iter().skip(start - 1).take(count);
            found.ids = page.map(|key| key.id).collect();
        }
    }
    drop(reservation);
    Ok(found)
}

impl ScimSearchResult {
    /// Creates the SCIM list response with the resources that the search found.
    pub(super) async fn into_body(
        self,
        builder: &ScimResourceBuilder<'_>,
    ) -> Result<Body, ScimError> {
        let mut resources = Vec::with_capacity(self.ids.len());
        let mut last_yield = Instant::now();
        for id in self.ids {
            let Some(object) = builder.reader.find(&builder.resource_type.selector(id))? else {
                continue;
            };
            resources.push(builder.resource(&object)?);
            builder.reader.yield_after_long_work(&mut last_yield).await;
        }
        let fields = ScimListResponse {
            schemas: [LIST],
            total_results: self.total,
            start_index: self.start,
            items_per_page: resources.len(),
            next_cursor: self.next.map(|id| id.to_string()),
        };
        let mut body = ScimBodyWriter::new(builder.reader, builder.base);
        body.push_list(&fields, &resources);
        Ok(body.finish().await?)
    }
}

/// Returns the sort criterion of a SCIM search, and whether the order is descending. `None` without
/// the parameter `sortBy`: the results are then in the order of their creation.
fn sort_order<'s>(
    builder: &ScimResourceBuilder<'s>,
    parameters: &ScimSearchParameters,
) -> Result<Option<(ScimSortCriterion<'s>, bool)>, ScimError> {
    let Some(sort_by) = parameters.get("sortBy").filter(|name| !name.is_empty()) else {
        return Ok(None);
    };
    let path = AttributePath::plain(sort_by);
    let schema = builder.reader.schema();
    let criterion = match SelectedAttribute::resolve(schema, builder.resource_type, &path) {
        Some(
            SelectedAttribute::Row(row)
            | SelectedAttribute::AlternativeOf(row)
            | SelectedAttribute::Active(row)
            | SelectedAttribute::ExternalId(row),
        ) => ScimSortCriterion::Row(row),
        Some(SelectedAttribute::Id) => ScimSortCriterion::Age,
        Some(SelectedAttribute::Meta) if path.is_sub("created") => ScimSortCriterion::Age,
        Some(SelectedAttribute::Meta) if path.is_sub("lastModified") => {
            ScimSortCriterion::LastChange
        }
        Some(
            SelectedAttribute::Meta
            | SelectedAttribute::Schemas
            | SelectedAttribute::Groups
            | SelectedAttribute::Members
            | SelectedAttribute::Password
            | SelectedAttribute::Several(_)
            | SelectedAttribute::NotStored,
        )
        | None => {
            let name = builder.resource_type.name();
            let why = format!("{name}s cannot be sorted by {sort_by:?}");
            return Err(ScimError::invalid_path(why));
        }
    };
    let order = parameters.get("sortOrder").unwrap_or_default();
    Ok(Some((criterion, order.eq_ignore_ascii_case("descending"))))
}

/// Position of a resource in sorted search results. The fields are compared in this order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SortKey {
    /// Sorts resources without a value last in ascending order. `value` alone would sort them
    /// first, because `None` is less than `Some`.
    is_missing: bool,
    value: Option<AttributeValue>,
    id: ObjectId,
}

impl ScimSortCriterion<'_> {
    fn key(&self, object: &DirectoryObject) -> SortKey {
        let value = match self {
            // All resources get the same value, so that `id` decides.
            Self::Age => Some(AttributeValue::Number(0)),
            Self::LastChange => Some(AttributeValue::Number(object.version.0)),
            Self::Row(row) => object.values(row.number).first().map(|value| match value {
                AttributeValue::Text(text) => AttributeValue::Text(text.to_lowercase()),
                AttributeValue::Number(number) => AttributeValue::Number(*number),
            }),
        };
        SortKey {
            is_missing: value.is_none(),
            value,
            id: object.id,
        }
    }
}
