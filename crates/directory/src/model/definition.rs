//! Definitions of custom attributes, which admins add to the schema.

use std::borrow::Cow;

use crate::{
    engine::{
        event::StateChangeEvent,
        execute::{OperationExecution, RuleResult, reject},
        level::FeatureLevel,
        rejection::Rejection,
        view::StateView,
    },
    groups::members::{DirectoryLimit, check_limit},
    history::recorded::DirectoryWideChange,
    model::{
        object::ObjectKind,
        schema::{AttributeLabel, AttributeNumber, ReadAccess, SchemaAttribute, WriteAccess},
        syntax::AttributeSyntax,
        truncate,
    },
};

/// A valid definition of a new attribute, without the attribute's number. The state machine assigns
/// the number when it applies the command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Definition {
    /// The attribute's row in the schema. Its number is 0 until `numbered` sets it.
    row: SchemaAttribute,
}

/// The properties that an admin chooses for a new custom attribute.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AttributeProperties {
    /// Name of the attribute: `[a-z][a-z0-9_]{0,62}`.
    pub name: String,
    /// Whether accounts can have the attribute.
    pub accounts: bool,
    /// Whether groups can have the attribute.
    pub groups: bool,
    /// Name of the syntax of the attribute's values; [`AttributeSyntax::for_custom_attributes`]
    /// lists the possible names.
    pub syntax: String,
    /// Highest number of values that one object can have for the attribute.
    pub values_max: usize,
    /// Whether two objects can never have the same value of the attribute.
    pub unique: bool,
    /// Whether searches for a value of the attribute use an index instead of reading all objects.
    pub indexed: bool,
    /// Clients that can change the attribute: the account's owner, managers or admins.
    pub changed_by: WriteAccess,
    /// Clients that can read the attribute: all, or only admins, accounts with a role and the
    /// account itself.
    pub read_by: ReadAccess,
}

impl Definition {
    /// Highest `values_max` of a custom attribute.
    pub const VALUES_MAX: usize = 256;
    const NAME_BYTES_MAX: usize = 63;
    /// Maximum length in bytes of attribute values that can be unique or indexed.
    const KEY_BYTES_MAX: usize = 512;

    /// Checks the properties of a new attribute and returns its definition.
    pub fn new(properties: AttributeProperties) -> Result<Self, InvalidAttributeDefinition> {
        if !is_valid_name(&properties.name) {
            let name = truncate(&properties.name, Self::NAME_BYTES_MAX);
            return Err(InvalidAttributeDefinition::Name { name });
        }
        let syntax = AttributeSyntax::for_custom_attributes()
            .find(|syntax| syntax.name() == properties.syntax);
        let syntax = syntax.ok_or_else(|| InvalidAttributeDefinition::Syntax {
            syntax: truncate(&properties.syntax, Self::NAME_BYTES_MAX),
        })?;
        if !(1..=Self::VALUES_MAX).contains(&properties.values_max) {
            let values_max = properties.values_max;
            return Err(InvalidAttributeDefinition::ValuesMax { values_max });
        }
        if matches!(syntax, AttributeSyntax::Text { .. }) && properties.values_max > 1 {
            return Err(InvalidAttributeDefinition::ManyTexts);
        }
        if (properties.unique || properties.indexed) && syntax.bytes_max() > Self::KEY_BYTES_MAX {
            return Err(InvalidAttributeDefinition::TooLong {
                syntax: syntax.name(),
            });
        }
        let kinds = match (properties.accounts, properties.groups) {
            (true, true) => ObjectKind::ALL,
            (true, false) => ObjectKind::ACCOUNTS,
            (false, true) => ObjectKind::GROUPS,
            (false, false) => return Err(InvalidAttributeDefinition::Kinds),
        };
        let row = SchemaAttribute {
            number: AttributeNumber(0),
            level: FeatureLevel::SITE_ATTRIBUTES,
            name: Cow::Owned(properties.name),
            // Without a standard LDAP name or SCIM path, both protocols derive theirs from `name`.
            ldap: &[],
            scim: "",
            kinds,
            required: false,
            syntax,
            values_max: properties.values_max,
            unique: properties.unique,
            indexed: properties.indexed,
            never_reused: false,
            changed_by: properties.changed_by,
            read_by: properties.read_by,
        };
        Ok(Self { row })
    }

    /// Name of the attribute.
    pub fn name(&self) -> &str {
        &self.row.name
    }

    /// The attribute properties from which this definition was made.
    pub fn properties(&self) -> AttributeProperties {
        AttributeProperties::from_attribute(&self.row)
    }

    /// The complete attribute: this definition with a number.
    pub fn numbered(self, number: AttributeNumber) -> SchemaAttribute {
        SchemaAttribute { number, ..self.row }
    }
}

impl AttributeProperties {
    /// The properties of an existing attribute.
    pub fn from_attribute(row: &SchemaAttribute) -> Self {
        Self {
            name: row.name.to_string(),
            accounts: row.kinds.contains(&ObjectKind::User),
            groups: row.kinds.contains(&ObjectKind::Group),
            syntax: row.syntax.name().to_owned(),
            values_max: row.values_max,
            unique: row.unique,
            indexed: row.indexed,
            changed_by: row.changed_by,
            read_by: row.read_by,
        }
    }
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Adds a custom attribute to the schema. No object has a value for it yet.
    pub(crate) fn define(self, definition: &Definition) -> RuleResult<V> {
        let schema = self.view.schema();
        // Below `YIELDED_NAMES`, the names of built-in attributes are reserved, because servers of
        // older versions reject those that they know. A `row` is an attribute of the schema.
        let level = self.view.level()?;
        let builtin = schema.by_builtin_name(definition.name());
        let reserved_builtin =
            builtin.filter(|row| row.level <= level && level < FeatureLevel::YIELDED_NAMES);
        if let Some(row) = schema.name_holder(definition.name()).or(reserved_builtin) {
            let attribute = schema.name(row.number);
            return reject(Rejection::AttributeExists { attribute });
        }
        check_limit(
            DirectoryLimit::SiteAttributes,
            schema.custom_attributes().len() + 1,
        )?;
        let row = definition.clone().numbered(schema.next_custom_number());
        let change = DirectoryWideChange::AttributeDefined(AttributeLabel {
            number: row.number,
            name: row.name.clone(),
        });
        let events = vec![StateChangeEvent::AttributeDefined(row)];
        Ok(self.directory_result(Some(change), events))
    }
}

fn is_valid_name(name: &str) -> bool {
    name.len() <= Definition::NAME_BYTES_MAX
        && name.starts_with(|c: char| c.is_ascii_lowercase())
        && name
            .chars()
            .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_')
}

/// Reason why a custom attribute cannot have these properties.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidAttributeDefinition {
    /// The requested name is not valid for an attribute.
    #[error(
        "`{}` is not a valid attribute name; use up to 63 characters from a-z, 0-9 and `_`, starting with a letter, \
         such as badge_number",
        name.escape_debug()
    )]
    Name {
        /// The invalid attribute name, truncated if it is long.
        name: String,
    },
    /// The syntax of the new attribute does not exist or is reserved for built-in attributes.
    #[error(
        "a custom attribute cannot have the syntax `{}`; valid syntaxes: {}",
        syntax.escape_debug(),
        syntaxes()
    )]
    Syntax {
        /// Name of the rejected syntax, truncated if it is long.
        syntax: String,
    },
    /// The highest number of values that an object may have for the attribute is out of range.
    #[error(
        "an attribute cannot have {values_max} values; specify a number from 1 to {}",
        Definition::VALUES_MAX
    )]
    ValuesMax {
        /// The requested maximum number of attribute values, which is out of range.
        values_max: usize,
    },
    /// Several values were requested for an attribute with the syntax `text`. It can have only one,
    /// because import files separate values by line breaks.
    #[error(
        "an attribute with the syntax text can have only one value, because its values may have several lines; use \
         the syntax line instead"
    )]
    ManyTexts,
    /// Values of this attribute syntax can be too long for an index.
    #[error(
        "values of the syntax {syntax} may be too long to be unique or indexed; omit these options, or use a shorter \
         syntax such as line"
    )]
    TooLong {
        /// Name of the attribute syntax.
        syntax: &'static str,
    },
    /// The definition allows the attribute for neither accounts nor groups.
    #[error("the attribute must apply to a kind of object; specify accounts, groups or both")]
    Kinds,
    /// The request names an unknown kind of object.
    #[error("unknown object kind `{}`; expected account, group or both", kind.escape_debug())]
    Kind {
        /// The unknown object kind, truncated if it is long.
        kind: String,
    },
    /// The request has an unknown value for the clients that can change the attribute.
    #[error("an attribute can be changed by `owner`, `manager` or `operator`, not by \
        `{}`", text.escape_debug())]
    ChangedBy {
        /// The unknown value of `changed_by`, truncated if it is long.
        text: String,
    },
    /// The request has an unknown value for the clients that can read the attribute.
    #[error("an attribute can be read by `everyone` or `staff`, not by `{}`", text.escape_debug())]
    ReadBy {
        /// The unknown value of `read_by`, truncated if it is long.
        text: String,
    },
}

fn syntaxes() -> String {
    let names: Vec<_> = AttributeSyntax::for_custom_attributes()
        .map(AttributeSyntax::name)
        .collect();
    names.join(", ")
}
