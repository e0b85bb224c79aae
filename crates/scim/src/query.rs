//! Parameters and pagination of SCIM searches (RFC 7644, 3.4.2 and 3.4.3; RFC 9865).

use quorid_directory::ObjectId;
use serde_json::{Map, Value as Json};

use super::{
    attribute_paths::ScimResourceType, entry::text, errors::ScimError,
    selection::ScimAttributeSelection,
};

/// Maximum number of resources in a SCIM response.
pub(super) const COUNT_MAX: usize = 200;
/// Default number of resources in a SCIM response.
pub(super) const COUNT: usize = 100;

/// Parameters of a SCIM search, as pairs of name and value.
#[derive(Debug, Default)]
pub(super) struct ScimSearchParameters(Vec<(String, String)>);

impl ScimSearchParameters {
    /// Parses the SCIM search parameters in the query string of a URL.
    pub(super) fn from_query(query: &str) -> Self {
        let parameters = form_urlencoded::parse(query.as_bytes());
        Self(parameters.into_owned().collect())
    }

    /// Reads the parameters in the body of a SCIM search by POST.
    pub(super) fn from_body(search: &Map<String, Json>) -> Self {
        let parameters = search.iter().map(|(name, value)| {
            let value = match value.as_array() {
                Some(values) => values.iter().map(text).collect::<Vec<_>>().join(","),
                None => text(value),
            };
            (name.clone(), value)
        });
        Self(parameters.collect())
    }

    /// Value of a SCIM search parameter, ignoring the case of its name.
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        let Self(parameters) = self;
        let found = parameters
            .iter()
            .find(|(key, _)| key.eq_ignore_ascii_case(name));
        found.map(|(_, value)| value.as_str())
    }

    pub(super) fn selection(&self, resource_type: ScimResourceType) -> ScimAttributeSelection {
        let list = |name| self.get(name).unwrap_or_default();
        ScimAttributeSelection::new(
            resource_type,
            list("attributes"),
            list("excludedAttributes"),
        )
    }

    fn number(&self, name: &str) -> Result<Option<i64>, ScimError> {
        let parse = |text: &str| {
            text.parse().map_err(|_| {
                ScimError::invalid_value(format!("{name} is {text:?}; it must be a whole number"))
            })
        };
        self.get(name).map(parse).transpose()
    }
}

/// Start of the requested page of SCIM search results.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ScimPageStart {
    /// Page start as an index into the search results, from 1. The server counts all results for
    /// such a page.
    Index(usize),
    /// Page start as a cursor: the id of the last resource on the previous page. `None` for the
    /// first page.
    Cursor(Option<ObjectId>),
}

/// Returns the start of the requested page of SCIM search results, and the maximum number of
/// resources on it.
pub(super) fn requested_page(
    parameters: &ScimSearchParameters,
) -> Result<(ScimPageStart, usize), ScimError> {
    // Search parameters below their minimum count as the minimum (RFC 7644, 3.4.2.4).
    let at_least = |number: i64, min| usize::try_from(number).unwrap_or(0).max(min);
    let count = parameters.number("count")?;
    let count = count
        .map_or(COUNT, |count| at_least(count, 0))
        .min(COUNT_MAX);
    let start = parameters.number("startIndex")?;
    let start = start.map_or(1, |start| at_least(start, 1));
    let page_start = match parameters.get("cursor") {
        None => ScimPageStart::Index(start),
        Some("") => ScimPageStart::Cursor(None),
        Some(cursor) => ScimPageStart::Cursor(Some(cursor.parse().map_err(|_| {
            let why =
                "the cursor is invalid; send the last nextCursor, or an empty cursor for the first page";
            ScimError::invalid_cursor(why)
        })?)),
    };
    Ok((page_start, count))
}
