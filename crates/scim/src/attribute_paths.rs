//! Mapping between SCIM attribute paths and the attributes of the directory (RFC 7643; RFC 7644,
//! 3.10).
//!
//! A `row` is the definition of one attribute in the directory's schema. [`ScimAttributePath`] says
//! where a row appears in a resource. [`AttributePath`] is a path as a client wrote it, which
//! resolves to a [`SelectedAttribute`].

use std::fmt;

use quorid_directory::{ObjectId, ObjectKind, ObjectSelector, Schema, SchemaAttribute};

use super::filter::Condition;

/// SCIM schema of the enterprise user extension (RFC 7643, 4.3).
pub(super) const ENTERPRISE: &str = "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User";

/// Name of the SCIM sub-attribute that has the actual value in a list entry, as in `emails.value`.
pub(super) const VALUE: &str = "value";

/// Standard SCIM attributes that the directory does not store. The server ignores them in requests,
/// because identity providers send them without being configured to.
const NOT_STORED: [&str; 13] = [
    "name",
    "nickName",
    "profileUrl",
    "userType",
    "addresses",
    "ims",
    "photos",
    "entitlements",
    "roles",
    "x509Certificates",
    "costCenter",
    "organization",
    "division",
];

/// Fallback SCIM paths, each paired with a main path. A value at the fallback path is used only if
/// the main attribute has none.
const FALLBACK_PATHS: [(&str, &str); 2] = [
    ("name.formatted", "displayName"),
    ("locale", "preferredLanguage"),
];

/// Type of SCIM resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ScimResourceType {
    /// SCIM user. Service accounts are not SCIM resources.
    User,
    Group,
}

impl ScimResourceType {
    pub(super) const ALL: [Self; 2] = [Self::User, Self::Group];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::User => "User",
            Self::Group => "Group",
        }
    }

    /// URL path segment of the SCIM resource type, such as `Users`.
    pub(super) fn endpoint(self) -> &'static str {
        match self {
            Self::User => "Users",
            Self::Group => "Groups",
        }
    }

    /// URL of a SCIM resource.
    pub(super) fn location(self, base: &str, id: &impl fmt::Display) -> String {
        format!("{base}/{}/{id}", self.endpoint())
    }

    /// URN of the core schema of the SCIM resource type.
    pub(super) fn core(self) -> &'static str {
        match self {
            Self::User => "urn:ietf:params:scim:schemas:core:2.0:User",
            Self::Group => "urn:ietf:params:scim:schemas:core:2.0:Group",
        }
    }

    /// URN of Quorid's SCIM schema extension, for attributes that the standard does not have. Entra
    /// ID accepts only extension names of this form.
    pub(super) fn own(self) -> &'static str {
        match self {
            Self::User => "urn:ietf:params:scim:schemas:extension:quorid:2.0:User",
            Self::Group => "urn:ietf:params:scim:schemas:extension:quorid:2.0:Group",
        }
    }

    pub(super) fn extensions(self) -> &'static [&'static str] {
        match self {
            Self::User => &[
                ENTERPRISE,
                "urn:ietf:params:scim:schemas:extension:quorid:2.0:User",
            ],
            Self::Group => &["urn:ietf:params:scim:schemas:extension:quorid:2.0:Group"],
        }
    }

    pub(super) fn schemas(self) -> impl Iterator<Item = &'static str> {
        [self.core()]
            .into_iter()
            .chain(self.extensions().iter().copied())
    }

    pub(super) fn kinds(self) -> &'static [ObjectKind] {
        match self {
            Self::User => ObjectKind::USERS,
            Self::Group => ObjectKind::GROUPS,
        }
    }

    /// Selector for the account or group with this id. The account can be a service account, so
    /// callers check the kind.
    pub(super) fn selector(self, id: ObjectId) -> ObjectSelector {
        match self {
            Self::User => ObjectSelector::AccountId(id),
            Self::Group => ObjectSelector::GroupId(id),
        }
    }

    /// Directory attributes that SCIM resources of this type can have.
    pub(super) fn rows(self, schema: &Schema) -> impl Iterator<Item = &SchemaAttribute> {
        let rows = schema.rows().iter();
        rows.filter(move |row| row.kinds.iter().any(|kind| self.kinds().contains(kind)))
    }
}

/// Path of a directory attribute in a SCIM resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ScimAttributePath<'r> {
    pub(super) schema: &'static str,
    pub(super) attribute: &'r str,
    /// SCIM sub-attribute, such as `givenName` in `name.givenName`.
    pub(super) sub: Option<&'r str>,
}

impl<'r> ScimAttributePath<'r> {
    pub(super) fn for_attribute(row: &'r SchemaAttribute, resource_type: ScimResourceType) -> Self {
        let (schema, path) = match row.scim.strip_prefix(ENTERPRISE) {
            Some(path) => (ENTERPRISE, path.trim_start_matches(':')),
            None if row.scim.is_empty() => (resource_type.own(), &*row.name),
            None => (resource_type.core(), row.scim),
        };
        let (attribute, sub) = match path.split_once('.') {
            Some((attribute, sub)) => (attribute, Some(sub)),
            None => (path, None),
        };
        Self {
            schema,
            attribute,
            sub,
        }
    }

    /// Whether the values of the SCIM attribute are list entries with a `type`, such as `work` in
    /// `emails`. That holds for every multi-valued attribute of a core schema.
    pub(super) fn is_typed(&self, row: &SchemaAttribute) -> bool {
        row.values_max > 1 && self.is_core()
    }

    fn is_core(&self) -> bool {
        ScimResourceType::ALL
            .map(ScimResourceType::core)
            .contains(&self.schema)
    }
}

/// Formats a SCIM attribute path as in requests, without the core schema.
impl fmt::Display for ScimAttributePath<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.is_core() {
            write!(f, "{}:", self.schema)?;
        }
        f.write_str(self.attribute)?;
        self.sub.map_or(Ok(()), |sub| write!(f, ".{sub}"))
    }
}

/// Attribute path in a SCIM request, such as `emails[type eq "work"].value`.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct AttributePath {
    /// URN of the SCIM schema in the path. `None` if the path has no URN, which means the core
    /// schema.
    pub(super) schema: Option<String>,
    /// SCIM attribute name. Empty if the path is only a schema URN, which means all attributes of
    /// the schema.
    pub(super) attribute: String,
    /// Condition in the brackets of a SCIM path, which selects entries of a list.
    pub(super) condition: Option<Box<Condition>>,
    pub(super) sub: Option<String>,
}

impl AttributePath {
    /// Parses a SCIM attribute path without a condition, such as `name.givenName`.
    pub(super) fn plain(text: &str) -> Self {
        // Whether the text is this URN, or starts with it and a colon, ignoring case.
        let is_prefix = |schema: &&str| {
            let start = text.get(..schema.len());
            let rest = text.get(schema.len()..).unwrap_or_default();
            start.is_some_and(|start| start.eq_ignore_ascii_case(schema))
                && (rest.is_empty() || rest.starts_with(':'))
        };
        let known = ScimResourceType::ALL
            .into_iter()
            .flat_map(ScimResourceType::schemas)
            .find(is_prefix);
        // After a known URN, the path may be empty. An unknown URN ends at the last colon.
        let (schema, path) = match known {
            Some(schema) => (Some(schema), text[schema.len()..].trim_start_matches(':')),
            None => match text.rsplit_once(':') {
                Some((schema, path)) => (Some(schema), path),
                None => (None, text),
            },
        };
        let (attribute, sub) = match path.split_once('.') {
            Some((attribute, sub)) => (attribute, Some(sub.to_owned())),
            None => (path, None),
        };
        Self {
            schema: schema.map(str::to_owned),
            attribute: attribute.to_owned(),
            condition: None,
            sub,
        }
    }

    /// Whether the path belongs to the SCIM schema `urn`. A path without a URN belongs to the core
    /// schema of the resource type.
    fn is_in(&self, urn: &str, resource_type: ScimResourceType) -> bool {
        let own_urn = self.schema.as_deref().unwrap_or(resource_type.core());
        own_urn.eq_ignore_ascii_case(urn)
    }

    /// Whether the path selects this row, alone or with others. A path that is only a URN covers
    /// all rows of that schema.
    fn covers(&self, row: &SchemaAttribute, resource_type: ScimResourceType) -> bool {
        let row_path = ScimAttributePath::for_attribute(row, resource_type);
        let is_only_urn = self.attribute.is_empty();
        // Sub-attributes are compared only if both have one. So `name` covers all its parts, and
        // `emails.value` covers the row of `emails`.
        let matches_sub = self.sub.is_none() || row_path.sub.is_none_or(|sub| self.is_sub(sub));
        self.is_in(row_path.schema, resource_type)
            && (is_only_urn || self.attribute.eq_ignore_ascii_case(row_path.attribute))
            && matches_sub
    }

    /// Whether the path ends with the sub-attribute `name`, ignoring case.
    pub(super) fn is_sub(&self, name: &str) -> bool {
        self.sub
            .as_deref()
            .is_some_and(|sub| sub.eq_ignore_ascii_case(name))
    }
}

/// Attribute that the path in a SCIM request selects.
#[derive(Debug)]
pub(super) enum SelectedAttribute<'s> {
    Id,
    /// Common SCIM attribute `schemas`, which is read-only.
    Schemas,
    Meta,
    /// SCIM attribute `groups` of a user, which is read-only.
    Groups,
    Members,
    Password,
    /// SCIM attribute `active`. The field is the directory attribute for disabled accounts, which
    /// has the opposite value.
    Active(&'s SchemaAttribute),
    /// SCIM attribute `externalId`. The field is the directory attribute with the external ids of
    /// all SCIM clients.
    ExternalId(&'s SchemaAttribute),
    /// SCIM attribute that has the same value as one attribute of the directory.
    Row(&'s SchemaAttribute),
    /// Fallback SCIM path: its value sets this directory attribute only if the attribute has no
    /// other value.
    AlternativeOf(&'s SchemaAttribute),
    /// The SCIM path covers several directory attributes: it is `name` or a whole schema extension.
    Several(Vec<&'s SchemaAttribute>),
    /// Standard SCIM attribute that the directory does not store.
    NotStored,
}

impl<'s> SelectedAttribute<'s> {
    /// Resolves a SCIM attribute path. `None` if the attribute is unknown.
    pub(super) fn resolve(
        schema: &'s Schema,
        resource_type: ScimResourceType,
        path: &AttributePath,
    ) -> Option<Self> {
        let is_core = path.is_in(resource_type.core(), resource_type);
        let name = path.attribute.to_ascii_lowercase();
        // First, the attributes that are not rows of the directory's schema.
        if is_core {
            match (name.as_str(), resource_type) {
                ("id", _) => return Some(Self::Id),
                ("schemas", _) => return Some(Self::Schemas),
                ("meta", _) => return Some(Self::Meta),
                ("groups", ScimResourceType::User) => return Some(Self::Groups),
                ("password", ScimResourceType::User) => return Some(Self::Password),
                ("members", ScimResourceType::Group) => return Some(Self::Members),
                _ => {}
            }
        }
        // Then the rows.
        let rows = resource_type.rows(schema);
        let rows: Vec<_> = rows.filter(|row| path.covers(row, resource_type)).collect();
        // Whether the path names something that contains the row: its schema, or its parent, as
        // `name` does for `name.givenName`. That counts as `Several` even if there is only one row.
        let names_container = |row: &SchemaAttribute| {
            let row_path = ScimAttributePath::for_attribute(row, resource_type);
            name.is_empty() || (row_path.sub.is_some() && path.sub.is_none())
        };
        match rows[..] {
            [] if resource_type == ScimResourceType::User => Self::without_row(schema, path),
            [] => None,
            [row] if !names_container(row) => Some(match row.scim {
                "active" => Self::Active(row),
                "externalId" => Self::ExternalId(row),
                _ => Self::Row(row),
            }),
            _ => Some(Self::Several(rows)),
        }
    }

    /// Resolves a path of a user that covers no row. It can still be in `FALLBACK_PATHS` or in
    /// `NOT_STORED`. The former comes first, because `name.formatted` matches both.
    fn without_row(schema: &'s Schema, path: &AttributePath) -> Option<Self> {
        let user = ScimResourceType::User;
        let is_core = path.is_in(user.core(), user);
        if is_core {
            let requested = match &path.sub {
                Some(sub) => format!("{}.{sub}", path.attribute),
                None => path.attribute.clone(),
            };
            for (fallback, main) in FALLBACK_PATHS {
                if fallback.eq_ignore_ascii_case(&requested)
                    && let Some(row) = user.rows(schema).find(|row| row.scim == main)
                {
                    return Some(Self::AlternativeOf(row));
                }
            }
        }
        let is_standard = is_core || path.is_in(ENTERPRISE, user);
        let is_requested = |name: &str| name.eq_ignore_ascii_case(&path.attribute);
        (is_standard && NOT_STORED.into_iter().any(is_requested)).then_some(Self::NotStored)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_attribute_is_found_by_its_path_in_any_case() {
        let schema = Schema::builtin();
        let mut places = BTreeSet::new();
        for resource_type in ScimResourceType::ALL {
            for row in resource_type.rows(schema) {
                let path = ScimAttributePath::for_attribute(row, resource_type).to_string();
                assert!(
                    places.insert((resource_type.name(), path.clone())),
                    "{path} twice"
                );
                for text in [path.clone(), path.to_uppercase()] {
                    let found = match SelectedAttribute::resolve(
                        schema,
                        resource_type,
                        &AttributePath::plain(&text),
                    ) {
                        Some(
                            SelectedAttribute::Row(row)
                            | SelectedAttribute::Active(row)
                            | SelectedAttribute::ExternalId(row),
                        ) => row,
                        other => panic!("{text}: {other:?}"),
                    };
                    assert_eq!(found, row, "{text}");
                }
            }
        }
    }

    #[test]
    fn reference_page_lists_every_attribute_with_its_path() {
        let page = include_str!("../../../docs/reference/scim.md");
        for resource_type in ScimResourceType::ALL {
            let table = page
                .split(&format!("\n### {}s\n", resource_type.name()))
                .nth(1);
            let table = table.expect("a part for each type").split("\n#").next();
            let listed = table.into_iter().flat_map(str::lines).filter_map(|line| {
                let cells: Vec<_> = line.split('|').map(str::trim).collect();
                let own = cells.get(2)?.strip_prefix('`')?.strip_suffix('`')?;
                Some((cells[1].trim_matches('`').to_owned(), own.to_owned()))
            });
            let listed: BTreeSet<_> = listed.collect();
            let rows = resource_type.rows(Schema::builtin()).map(|row| {
                let place = ScimAttributePath::for_attribute(row, resource_type).to_string();
                let short = place
                    .replace(resource_type.own(), "quorid")
                    .replace(ENTERPRISE, "enterprise");
                (short, row.name.to_string())
            });
            assert_eq!(listed, rows.collect(), "{}", resource_type.name());
        }
    }
}
