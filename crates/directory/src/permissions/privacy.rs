//! The value of the setting `visible_attributes`: the data of other users that a user without a
//! role sees.

use std::fmt;
use std::str::FromStr;

use crate::model::schema::{FAMILY_NAME, GIVEN_NAME, LOGIN_NAME, REAL_NAME, SchemaAttribute};

/// The categories of data that the setting can make visible, each with its built-in attributes. The
/// position of a category is its bit in the stored value, so new ones are added at the end.
const CATEGORIES: [(&str, &[&str]); 14] = [
    ("mail", &["mail"]),
    ("phone", &["phone"]),
    ("title", &["title"]),
    ("department", &["department"]),
    ("manager", &["manager"]),
    ("description", &["description"]),
    ("locale", &["locale"]),
    ("zone", &["zone"]),
    ("external_id", &["external_id"]),
    ("ssh_public_key", &["ssh_public_key"]),
    ("posix", &["posix_number", "home", "shell", "gecos"]),
    (
        "state",
        &["disabled", "valid_from", "expires", "locked_until"],
    ),
    // All custom attributes. They are in the schema, so they cannot be listed here.
    ("custom", &[]),
    // No attributes, but the groups that the reader is not a member of.
    ("groups", &[]),
];

/// The categories of other users' data that a user without a role sees. Names are always visible.
///
/// The number has one bit for each category. The text form is `none`, `all`, or a list such as
/// `mail,title`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct VisibleAttributes(pub u64);

impl VisibleAttributes {
    /// Only names, and the groups that the reader is in.
    pub const NONE: Self = Self(0);
    /// All groups, and every attribute that is not restricted to staff.
    pub const ALL: Self = Self((1 << CATEGORIES.len()) - 1);

    /// Whether this attribute of other users is visible.
    pub fn includes(self, attribute: &SchemaAttribute) -> bool {
        if self == Self::ALL
            || [LOGIN_NAME, REAL_NAME, GIVEN_NAME, FAMILY_NAME].contains(&attribute.number)
        {
            return true;
        }
        match category(attribute) {
            // A host that authenticates users with SSH keys or POSIX data must also see which users
            // cannot log in.
            Some("state") => ["state", "ssh_public_key", "posix"]
                .iter()
                .any(|category| self.has(category)),
            Some(category) => self.has(category),
            None => false,
        }
    }

    /// Returns these categories plus the category of `attribute`. An attribute without a category
    /// is visible only with [`Self::ALL`], so that is returned for it.
    #[must_use]
    pub fn with(self, attribute: &SchemaAttribute) -> Self {
        let added_bits = category(attribute).and_then(bit).unwrap_or(Self::ALL.0);
        Self(self.0 | added_bits)
    }

    /// Whether the reader also sees groups that they are not a member of.
    pub fn includes_all_groups(self) -> bool {
        self.has("groups")
    }

    fn has(self, category: &str) -> bool {
        bit(category).is_some_and(|bit| self.0 & bit != 0)
    }
}

fn category(attribute: &SchemaAttribute) -> Option<&'static str> {
    let Some(name) = attribute.builtin_name() else {
        return Some("custom");
    };
    let found = CATEGORIES.iter().find(|(_, names)| names.contains(&name));
    found.map(|(category, _)| *category)
}

fn bit(category: &str) -> Option<u64> {
    let position = CATEGORIES.iter().position(|(name, _)| *name == category)?;
    Some(1 << position)
}

impl FromStr for VisibleAttributes {
    type Err = UnknownAttributeCategory;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut bits = 0;
        for name in text.split(',').map(str::trim) {
            bits |= match name {
                "none" => Self::NONE.0,
                "all" => Self::ALL.0,
                name => bit(name).ok_or_else(|| UnknownAttributeCategory(name.to_owned()))?,
            };
        }
        Ok(Self(bits))
    }
}

impl fmt::Display for VisibleAttributes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::NONE => f.write_str("none"),
            Self::ALL => f.write_str("all"),
            partial => {
                let names = CATEGORIES.iter().map(|(name, _)| *name);
                let names: Vec<_> = names.filter(|name| partial.has(name)).collect();
                f.write_str(&names.join(","))
            }
        }
    }
}

/// Error for a word that names no category of [`VisibleAttributes`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{}` is not an attribute category; expected none, all, or a list of {}",
    .0.escape_debug(),
    CATEGORIES.map(|(name, _)| name).join(", ")
)]
pub struct UnknownAttributeCategory(String);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{
        object::ObjectKind,
        schema::{ReadAccess, Schema},
    };

    fn visible(setting: &str) -> Vec<&'static str> {
        let setting: VisibleAttributes = setting.parse().expect("valid");
        let rows = Schema::builtin().rows().iter();
        let rows =
            rows.filter(|row| row.kinds.contains(&ObjectKind::User) && setting.includes(row));
        rows.map(|row| &*row.name).skip(4).collect()
    }

    #[test]
    fn each_category_adds_its_attributes_to_the_names() {
        let state = ["disabled", "valid_from", "expires", "locked_until"];
        assert_eq!(visible("none"), [""; 0]);
        assert_eq!(visible("groups,custom"), [""; 0]);
        assert_eq!(visible("title, mail"), ["mail", "title"]);
        assert_eq!(visible("state"), state);
        assert_eq!(visible("ssh_public_key")[1..], state);
        assert_eq!(visible("posix")[4..], state);
    }

    #[test]
    fn every_attribute_that_others_may_read_has_a_category() {
        let all_but_groups = VisibleAttributes(VisibleAttributes::ALL.0 >> 1);
        for row in Schema::builtin().rows() {
            if row.kinds.contains(&ObjectKind::User) && row.read_by == ReadAccess::Everyone {
                assert!(all_but_groups.includes(row), "{}", row.name);
            }
        }
    }

    #[test]
    fn the_text_form_is_read_back() {
        for text in ["none", "all", "mail", "phone,state,groups"] {
            let parsed = text.parse::<VisibleAttributes>();
            assert_eq!(
                parsed.map(|visible| visible.to_string()).as_deref(),
                Ok(text)
            );
        }
        for text in ["", "mail,", "Mail", "3"] {
            let error = text.parse::<VisibleAttributes>().expect_err(text);
            assert!(
                error.to_string().contains("a list of mail, phone"),
                "{error}"
            );
        }
    }
}
