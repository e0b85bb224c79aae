//! The schema of the directory: one row for each attribute that accounts and groups can have.
//!
//! A *site* is one installation. Its admins can add custom attributes to the built-in ones.

mod builtin;
mod fields;

use std::{
    borrow::Cow,
    fmt,
    sync::{Arc, LazyLock},
};

pub use builtin::*;
pub use fields::{Field, Section};
use strum::IntoStaticStr;

use crate::{
    engine::level::FeatureLevel,
    model::{object::ObjectKind, syntax::AttributeSyntax, truncate},
    permissions::Role,
};

/// Parent of the home directory of an account that has a POSIX number but no stored one.
pub const DEFAULT_HOME_PREFIX: &str = "/home/";

/// The attributes whose stored name is not the standard one, as (stored, standard).
const STANDARD_NAMES: [(&str, &str); 3] = [
    ("login_name", "username"),
    ("real_name", "full_name"),
    ("mail", "email"),
];

/// Number by which stored data and the log identify an attribute. A number is never reused for
/// another attribute.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AttributeNumber(pub u32);

impl AttributeNumber {
    /// Lowest number of a custom attribute. Built-in attributes have lower numbers.
    pub const FIRST_CUSTOM: Self = Self(1000);

    /// Whether this is a custom attribute, which an admin has added. Otherwise it is built in.
    pub fn is_custom(self) -> bool {
        self >= Self::FIRST_CUSTOM
    }

    /// Whether this is a built-in attribute that is renamed if a custom one takes its name. All
    /// are, except those of version 0.1.0 (up to `locked_until`), whose names were never available
    /// for custom attributes.
    pub fn yields_name(self) -> bool {
        self > LOCKED_UNTIL && !self.is_custom()
    }
}

/// Number and name of an attribute, for answers and error messages.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AttributeLabel {
    /// Number of the attribute.
    pub number: AttributeNumber,
    /// Name of the attribute, such as `login_name`.
    pub name: Cow<'static, str>,
}

/// Formats the attribute's name for sentences: `username` for `login_name`.
impl fmt::Display for AttributeLabel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&Schema::standard_name(&self.name).replace('_', " "))
    }
}

/// Finds the name of a built-in attribute.
impl From<AttributeNumber> for AttributeLabel {
    fn from(number: AttributeNumber) -> Self {
        Schema::builtin().name(number)
    }
}

/// All attributes that objects can have: the built-in ones and the custom ones, which admins have
/// added. Cloning a schema is cheap.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Schema {
    /// The attributes of the schema, in the order of their numbers.
    rows: Arc<[SchemaAttribute]>,
}

impl Schema {
    /// The built-in attributes, which every directory has.
    pub fn builtin() -> &'static Self {
        static BUILTIN: LazyLock<Schema> = LazyLock::new(|| Schema {
            rows: rows().into(),
        });
        &BUILTIN
    }

    /// All attributes of the schema, in the order of their numbers.
    pub fn rows(&self) -> &[SchemaAttribute] {
        &self.rows
    }

    /// The attribute with this number.
    pub fn by_number(&self, number: AttributeNumber) -> Option<&SchemaAttribute> {
        // Fast path: numbers begin at 1 and are mostly contiguous, so try the index `number - 1`.
        let guess = self.rows.get((number.0 as usize).wrapping_sub(1));
        if let Some(row) = guess.filter(|row| row.number == number) {
            return Some(row);
        }
        let index = self.rows.binary_search_by_key(&number, |row| row.number);
        index.ok().map(|index| &self.rows[index])
    }

    /// The attribute with this name, such as `mail`.
    pub fn by_name(&self, name: &str) -> Result<&SchemaAttribute, UnknownAttributeError> {
        let found = self.rows.iter().find(|row| row.name == name);
        found.ok_or_else(|| UnknownAttributeError {
            name: truncate(name, UnknownAttributeError::SHOWN_CHARS),
        })
    }

    /// Like [`by_name`](Self::by_name), but it also knows `email`, `username` and `full_name`,
    /// unless the site has its own attribute of that name.
    ///
    /// Stored texts, such as claims, must have the [stored name](Self::stored_name): a new custom
    /// attribute would change the meaning of an alias.
    pub fn by_name_or_alias(&self, name: &str) -> Result<&SchemaAttribute, UnknownAttributeError> {
        self.by_name(name).or_else(|unknown| {
            let mut names = STANDARD_NAMES.into_iter();
            let (stored, _) = names
                .find(|(_, standard)| *standard == name)
                .ok_or(unknown)?;
            self.by_name(stored)
        })
    }

    /// The name that stored texts have for an attribute that a request names, such as `mail` for
    /// `email`. An unknown name stays as it is.
    pub fn stored_name<'a>(&'a self, name: &'a str) -> &'a str {
        self.by_name_or_alias(name).map_or(name, |row| &*row.name)
    }

    /// The name under which people see an attribute, such as `email` for `mail`.
    pub fn standard_name(name: &str) -> &str {
        let found = STANDARD_NAMES
            .into_iter()
            .find(|(stored, _)| *stored == name);
        found.map_or(name, |(_, standard)| standard)
    }

    /// Whether a custom attribute has the [standard name](Self::standard_name) of the attribute
    /// `name`, which people then see under its stored name.
    pub fn is_shadowed(&self, name: &str) -> bool {
        let standard = Self::standard_name(name);
        let mut custom = self.custom_attributes().iter();
        standard != name && custom.any(|row| row.name == standard)
    }

    /// The [standard name](Self::standard_name), unless it is [shadowed](Self::is_shadowed).
    pub fn shown_name<'a>(&self, name: &'a str) -> &'a str {
        if self.is_shadowed(name) {
            name
        } else {
            Self::standard_name(name)
        }
    }

    /// The built-in attribute with this [built-in name](SchemaAttribute::builtin_name), whatever it
    /// is called at this site.
    pub fn by_builtin_name(&self, name: &str) -> Option<&SchemaAttribute> {
        self.by_number(Self::builtin().by_name(name).ok()?.number)
    }

    /// The attribute, if any, that prevents a new custom attribute from using this name. A
    /// built-in attribute that can be [renamed](AttributeNumber::yields_name) does not.
    pub fn name_holder(&self, name: &str) -> Option<&SchemaAttribute> {
        self.by_name(name)
            .ok()
            .filter(|row| !row.number.yields_name())
    }

    /// The attributes with this LDAP name, such as `uid`, without regard to case. There may be two:
    /// `cn` is the full name of an account and the name of a group.
    pub fn by_ldap_name(&self, name: &str) -> impl Iterator<Item = &SchemaAttribute> {
        self.rows.iter().filter(|row| row.has_ldap_name(name))
    }

    /// The custom attributes, which admins have added, in the order of their numbers.
    pub fn custom_attributes(&self) -> &[SchemaAttribute] {
        let builtin_count = self.rows.partition_point(|row| !row.number.is_custom());
        &self.rows[builtin_count..]
    }

    /// A copy of the schema with one more custom attribute. A built-in one that
    /// [yields](AttributeNumber::yields_name) the name gets the prefix `quorid_`, repeated until
    /// its name is free.
    ///
    /// # Panics
    /// If the number of the new attribute is not higher than all others.
    #[must_use]
    pub fn with(&self, row: SchemaAttribute) -> Self {
        assert!(row.number.is_custom());
        assert!(self.rows.iter().all(|other| other.number < row.number));
        let mut rows: Vec<_> = self.rows.iter().cloned().chain([row]).collect();
        let builtin_count = self.rows.len() - self.custom_attributes().len();
        let (builtin, custom) = rows.split_at_mut(builtin_count);
        let is_taken = |name: &str| custom.iter().any(|row| row.name.eq_ignore_ascii_case(name));
        for row in builtin.iter_mut().filter(|row| row.number.yields_name()) {
            while is_taken(&row.name) {
                row.name = format!("quorid_{}", row.name).into();
            }
            // If a custom attribute has one of the standard LDAP names, the built-in attribute
            // gives them up, and LDAP uses its `name` instead.
            let mut ldap_names = row.ldap.iter();
            if ldap_names.any(|name| is_taken(&name.replace('-', "_"))) {
                row.ldap = &[];
            }
        }
        Self { rows: rows.into() }
    }

    /// Number for the next custom attribute. No attribute had it before.
    pub fn next_custom_number(&self) -> AttributeNumber {
        let last = self.custom_attributes().last();
        last.map_or(AttributeNumber::FIRST_CUSTOM, |last| {
            AttributeNumber(last.number.0 + 1)
        })
    }

    /// Name of the attribute, or a placeholder such as `attribute_1007` if the schema does not have
    /// it.
    pub fn name(&self, number: AttributeNumber) -> AttributeLabel {
        let name = match self.by_number(number) {
            Some(row) => row.name.clone(),
            None => Cow::Owned(format!("attribute_{}", number.0)),
        };
        AttributeLabel { number, name }
    }
}

/// The schema of a new directory, which has the built-in attributes only.
impl Default for Schema {
    fn default() -> Self {
        Self::builtin().clone()
    }
}

/// Definition of an attribute: its names and syntax, and the clients that may read and change it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SchemaAttribute {
    /// Number that identifies the attribute in the state and the log.
    pub number: AttributeNumber,
    /// Lowest feature level at which objects can have the attribute.
    pub level: FeatureLevel,
    /// Name of the attribute in the API, in command-line options, in files and in JSON.
    pub name: Cow<'static, str>,
    /// Standard LDAP names of the attribute, the preferred one first. If there is none, LDAP uses
    /// `name` with hyphens: see [`ldap_names`](Self::ldap_names).
    pub ldap: &'static [&'static str],
    /// Path of the attribute in the SCIM schemas (RFC 7643), such as `name.givenName`. If it is
    /// empty, the attribute is in Quorid's extension schema, under `name`.
    pub scim: &'static str,
    /// Kinds of objects that can have the attribute.
    pub kinds: &'static [ObjectKind],
    /// Whether every object that can have the attribute must have a value of it.
    pub required: bool,
    /// Syntax of the attribute's values.
    pub syntax: AttributeSyntax,
    /// Maximum number of values that one object can have for the attribute.
    pub values_max: usize,
    /// Whether two objects can never have the same value of the attribute. Values with the same
    /// [`AttributeSyntax::key`] are equal.
    pub unique: bool,
    /// Whether an index finds the objects with a given value of the attribute, so that a search
    /// need not read all objects.
    pub indexed: bool,
    /// Whether a value stays assigned to its last owner forever, even after the owner's deletion.
    /// This is for POSIX numbers.
    pub never_reused: bool,
    /// Clients that can change the attribute: the account's owner, managers or admins.
    pub changed_by: WriteAccess,
    /// Clients that can read the attribute, among those that can read the directory.
    pub read_by: ReadAccess,
}

impl SchemaAttribute {
    /// Original name of a built-in attribute. It differs from `name` if a custom attribute has
    /// taken it. `None` for a custom attribute.
    pub fn builtin_name(&self) -> Option<&'static str> {
        Schema::builtin()
            .by_number(self.number)
            .map(|row| &*row.name)
    }

    /// LDAP names of the attribute, the preferred one first.
    pub fn ldap_names(&self) -> impl Iterator<Item = Cow<'static, str>> {
        let hyphenated = || Cow::Owned(self.name.replace('_', "-"));
        let hyphenated = self.ldap.is_empty().then(hyphenated);
        self.ldap
            .iter()
            .map(|name| Cow::Borrowed(*name))
            .chain(hyphenated)
    }

    /// Whether one of [`ldap_names`](Self::ldap_names) is this one, in any case. It does not
    /// allocate, because each condition of an LDAP filter is compared with all attributes.
    fn has_ldap_name(&self, name: &str) -> bool {
        if !self.ldap.is_empty() {
            return self
                .ldap
                .iter()
                .any(|ldap_name| ldap_name.eq_ignore_ascii_case(name));
        }
        let hyphenated = self
            .name
            .bytes()
            .map(|byte| if byte == b'_' { b'-' } else { byte });
        self.name.len() == name.len()
            && hyphenated
                .zip(name.bytes())
                .all(|(byte, other)| byte.eq_ignore_ascii_case(&other))
    }

    /// Whether only the servers change the attribute. Exports leave such an attribute out, and
    /// imports ignore it.
    pub fn is_read_only(&self) -> bool {
        self.changed_by == WriteAccess::Server
    }

    /// Whether the attribute only describes a user. An invalid value of it is left out of an import
    /// or of a new account, instead of rejecting the user. No attribute that identifies an account
    /// or limits its logins is descriptive, and neither is a custom one with free text or a flag,
    /// whose meaning is unknown.
    pub fn is_descriptive(&self) -> bool {
        use AttributeSyntax::{Gecos, Language, Mail, Phone, SshKey, Zone};
        const NAMES: [&str; 6] = [
            "given_name",
            "family_name",
            "title",
            "department",
            "description",
            "manager",
        ];
        [Gecos, Language, Mail, Phone, SshKey, Zone].contains(&self.syntax)
            || self
                .builtin_name()
                .is_some_and(|name| NAMES.contains(&name))
    }

    /// Whether the stored index of non-unique values has entries for this attribute. Unique values
    /// have their own index.
    pub(crate) fn has_index_rows(&self) -> bool {
        self.indexed && !self.unique
    }
}

/// The clients that can change an attribute.
///
/// The `strum` names are stored, so they must not change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr)]
pub enum WriteAccess {
    /// The account itself, user managers and admins can change the attribute.
    #[strum(serialize = "owner")]
    Owner,
    /// User managers and admins can change the attribute.
    #[strum(serialize = "manager")]
    Manager,
    /// Only admins can change the attribute.
    #[strum(serialize = "operator")]
    Operator,
    /// No client can change the attribute. The servers derive it from other data.
    #[strum(serialize = "server")]
    Server,
}

impl WriteAccess {
    /// All values of `changed_by` that a custom attribute can have.
    pub const ALL: [Self; 3] = [Self::Owner, Self::Manager, Self::Operator];

    /// Name of the `changed_by` value in the API, in files and on the command line.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Parses a `changed_by` value: `admin`, or a name that [`as_str`](Self::as_str) returns.
    pub fn parse(text: &str) -> Option<Self> {
        if text == Role::Operator.standard_name() {
            return Some(Self::Operator);
        }
        Self::ALL.into_iter().find(|access| access.as_str() == text)
    }
}

/// The clients that can read an attribute if the servers have `access = "closed"`. With
/// `access = "open"`, every client can read every attribute.
///
/// The `strum` names are stored, so they must not change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr)]
pub enum ReadAccess {
    /// Every client that can read the directory can read the attribute.
    #[strum(serialize = "everyone")]
    Everyone,
    /// The account itself, every account with a role, and admins can read the attribute.
    #[strum(serialize = "staff")]
    Staff,
}

impl ReadAccess {
    /// All values of `read_by`, for listings such as error messages.
    pub const ALL: [Self; 2] = [Self::Everyone, Self::Staff];

    /// Name of the `read_by` value in the API, in files and on the command line.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Parses a `read_by` value from the name that [`as_str`](Self::as_str) returns.
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|access| access.as_str() == text)
    }
}

/// Error for an attribute name that the schema does not have.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("there is no attribute `{}`{}", name.escape_debug(), suggestion(name))]
pub struct UnknownAttributeError {
    /// The unknown attribute name, truncated if it is long.
    pub name: String,
}

impl UnknownAttributeError {
    const SHOWN_CHARS: usize = 64;
}

/// Names the built-in attributes that are closest to an unknown name. Empty if none is close.
fn suggestion(unknown: &str) -> String {
    const SIMILARITY_MIN: f64 = 0.8;
    const NAMES_MAX: usize = 3;
    let unknown = unknown.to_lowercase();
    let rows = Schema::builtin().rows().iter();
    let mut close: Vec<_> = rows
        .map(|row| Schema::standard_name(&row.name))
        .map(|name| (strsim::jaro_winkler(&unknown, name), name))
        .filter(|(similarity, _)| *similarity >= SIMILARITY_MIN)
        .collect();
    if close.is_empty() {
        return String::new();
    }
    close.sort_by(|(left, _), (right, _)| right.total_cmp(left));
    let names: Vec<_> = close
        .iter()
        .take(NAMES_MAX)
        .map(|(_, name)| *name)
        .collect();
    format!("; did you mean `{}`?", names.join("` or `"))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::{builtin::owners, *};

    #[test]
    fn rows_are_found_by_number_and_by_name() {
        let schema = Schema::builtin();
        for row in schema.rows() {
            assert_eq!(schema.by_number(row.number), Some(row));
            assert_eq!(schema.by_name(&row.name), Ok(row));
        }
        let names: BTreeSet<_> = schema.rows().iter().map(|row| &row.name).collect();
        assert_eq!(names.len(), schema.rows().len());
    }

    #[test]
    fn a_standard_ldap_name_of_a_new_attribute_yields_too() {
        let photo = SchemaAttribute {
            ldap: &["jpegPhoto"],
            ..owners(999, "photo", AttributeSyntax::Path)
        };
        let schema = Schema {
            rows: [photo].into(),
        };
        let schema = schema.with(owners(1000, "jpegphoto", AttributeSyntax::Path));
        for (name, number) in [("jpegPhoto", 1000), ("photo", 999)] {
            assert!(
                schema
                    .by_ldap_name(name)
                    .map(|row| row.number.0)
                    .eq([number]),
                "{name}"
            );
        }
    }

    #[test]
    fn the_error_for_an_unknown_name_has_only_the_closest_ones() {
        for (name, expected) in [
            ("e-mail\n", "`e-mail\\n`; did you mean `email`?"),
            ("Titel", "`Titel`; did you mean `title`?"),
            ("xyzzy", "`xyzzy`"),
        ] {
            let error = Schema::builtin().by_name(name).expect_err("unknown");
            assert_eq!(
                error.to_string(),
                format!("there is no attribute {expected}")
            );
        }
    }

    #[test]
    fn unique_attributes_have_values_that_can_be_keys() {
        for row in Schema::builtin().rows().iter().filter(|row| row.unique) {
            assert!(row.syntax.bytes_max() <= 512, "{}", row.name);
        }
    }
}
