//! The rule of a group: a filter that every server evaluates identically, because it uses no
//! Unicode tables.
//!
//! **Invariant:** rules are stored as text, so their grammar is part of the stored format. A rule
//! names no built-in attribute that *yields its name*, that is, is renamed when a custom attribute
//! takes the name. Nor does it name one that has an alias, which a custom attribute can take too.

use std::collections::BTreeMap;

use super::{InvalidSearchFilter, SearchFilter};
use crate::model::{
    object::{DirectoryObject, ObjectKind, SearchKey},
    schema::{
        AttributeLabel, AttributeNumber, DISABLED, FAMILY_NAME, GIVEN_NAME, HOME, LOCKED_UNTIL,
        MAIL, MEMBER_RULE, POSIX_NUMBER, Schema, SchemaAttribute, WriteAccess,
    },
    syntax::{AttributeSyntax, referenced},
    value::AttributeValue,
};

/// Attributes that rules cannot name although managers set them, because they can also change
/// without a manager: through an identity provider, a rename, wrong passwords, the counter of POSIX
/// numbers, or inactivity.
const EXCLUDED_ATTRIBUTES: [AttributeNumber; 7] = [
    DISABLED,
    GIVEN_NAME,
    FAMILY_NAME,
    MAIL,
    HOME,
    LOCKED_UNTIL,
    POSIX_NUMBER,
];

type Attributes = BTreeMap<AttributeNumber, Vec<AttributeValue>>;

/// A condition on users, such as `department=Sales and not title=Intern*`. It ignores the case of
/// ASCII letters only.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MemberRule {
    /// All of these rules match.
    And(Vec<Self>),
    /// One of these rules matches.
    Or(Vec<Self>),
    /// This rule does not match.
    Not(Box<Self>),
    /// The attribute has this value.
    Equal(AttributeNumber, String),
    /// A value of the attribute begins with this text, which may be empty.
    Begins(AttributeNumber, String),
}

/// Error for a text that is not a valid rule.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidRule {
    /// The text is not a valid filter.
    #[error(transparent)]
    Filter(#[from] InvalidSearchFilter),
    /// The filter has a condition on an attribute that is not controlled by managers alone.
    #[error(
        "`{0}` cannot be in a rule: rules can refer only to attributes that no one but managers \
         can set, such as department and title"
    )]
    Attribute(String),
    /// A value is not in the form in which accounts store it.
    #[error("{0} needs {1} in a rule")]
    Value(AttributeLabel, &'static str),
}

impl MemberRule {
    /// Parses the text of a search filter.
    pub fn parse(schema: &Schema, text: &str) -> Result<Self, InvalidRule> {
        Self::from_filter(schema, SearchFilter::parse_verbatim(schema, text)?)
    }

    /// The stored rule of a group; `None` if it has none, or if its text is not a valid rule.
    pub(crate) fn for_group(schema: &Schema, group: &DirectoryObject) -> Option<Self> {
        Self::parse(schema, group.texts(MEMBER_RULE).next()?).ok()
    }

    /// Whether rules may name an attribute. Only managers and admins must be able to change it, or
    /// users could add themselves to groups. A custom attribute must not be able to take its name,
    /// or a stored rule could change its meaning.
    pub fn may_name(row: &SchemaAttribute) -> bool {
        matches!(row.changed_by, WriteAccess::Manager | WriteAccess::Operator)
            && row.kinds.contains(&ObjectKind::User)
            && !row.number.yields_name()
            && !EXCLUDED_ATTRIBUTES.contains(&row.number)
    }

    /// Whether a user with these attributes is a member.
    pub fn matches(&self, user: &Attributes) -> bool {
        let texts = |attribute| {
            user.get(attribute)
                .into_iter()
                .flatten()
                .filter_map(AttributeValue::as_text)
        };
        match self {
            Self::And(rules) => rules.iter().all(|rule| rule.matches(user)),
            Self::Or(rules) => rules.iter().any(|rule| rule.matches(user)),
            Self::Not(rule) => !rule.matches(user),
            Self::Equal(attribute, value) => {
                texts(attribute).any(|text| text.eq_ignore_ascii_case(value))
            }
            Self::Begins(attribute, prefix) => texts(attribute)
                .filter_map(|text| text.get(..prefix.len()))
                .any(|head| head.eq_ignore_ascii_case(prefix)),
        }
    }

    /// Converts a filter from `parse_verbatim`, whose values and prefixes are still as written.
    #[allow(
        clippy::wildcard_enum_match_arm,
        reason = "a text has only one other condition"
    )]
    fn from_filter(schema: &Schema, filter: SearchFilter) -> Result<Self, InvalidRule> {
        let convert_all = |filters: Vec<SearchFilter>| -> Result<Vec<Self>, InvalidRule> {
            filters
                .into_iter()
                .map(|filter| Self::from_filter(schema, filter))
                .collect()
        };
        let allowed_row = |number| {
            let row = schema.by_number(number).filter(|row| Self::may_name(row));
            row.ok_or_else(|| {
                let name = schema.name(number).name;
                InvalidRule::Attribute(Schema::standard_name(&name).to_owned())
            })
        };
        Ok(match filter {
            SearchFilter::And(filters) => Self::And(convert_all(filters)?),
            SearchFilter::Or(filters) => Self::Or(convert_all(filters)?),
            SearchFilter::Not(filter) => Self::Not(Box::new(Self::from_filter(schema, *filter)?)),
            // Every value begins with the empty text.
            SearchFilter::Present { attribute } => {
                Self::Begins(allowed_row(attribute)?.number, String::new())
            }
            // The parser allows `*` only at the end, so the pattern is just a prefix.
            SearchFilter::Like { attribute, like } => {
                Self::Begins(allowed_row(attribute)?.number, like.prefix)
            }
            SearchFilter::Equal {
                attribute, value, ..
            } => {
                let syntax = allowed_row(attribute)?.syntax;
                let text = value.to_string();
                // Rules compare with the stored text, so flags and references must have its form.
                if syntax == AttributeSyntax::Flag && !["true", "false"].contains(&text.as_str()) {
                    let expected = "`true` or `false`";
                    return Err(InvalidRule::Value(schema.name(attribute), expected));
                }
                if syntax.is_reference() && referenced(&value).is_none() {
                    return Err(InvalidRule::Value(schema.name(attribute), "an account ID"));
                }
                Self::Equal(attribute, text)
            }
            // The only other condition that the parser produces is `last_login>=`.
            _ => return Err(InvalidRule::Attribute("last_login".to_owned())),
        })
    }

    /// Values of which every member has at least one; `None` if the rule requires no particular
    /// value.
    pub(crate) fn required_values(&self) -> Option<Vec<(AttributeNumber, &str)>> {
        match self {
            Self::And(rules) => rules.iter().find_map(Self::required_values),
            Self::Or(rules) => {
                // If one alternative requires no value, neither does the whole rule.
                let alternatives: Option<Vec<_>> =
                    rules.iter().map(Self::required_values).collect();
                Some(alternatives?.concat())
            }
            Self::Not(_) | Self::Begins(..) => None,
            Self::Equal(attribute, value) => Some(vec![(*attribute, value)]),
        }
    }

    /// The key under which the index has all groups with a rule. It is part of the stored format.
    pub(crate) fn index_key() -> SearchKey {
        SearchKey {
            attribute: MEMBER_RULE,
            key: b"all".to_vec(),
        }
    }
}
