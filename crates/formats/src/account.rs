//! Account that a line of an import file describes.
//!
//! A *sync* is an import that also removes what its source no longer has, such as the access of
//! users who have left.

use std::fmt;

use quorid_api::{Attribute, proto::ImportedCredentials};
use quorid_directory::{AttributeSyntax, LOGIN_NAME, REAL_NAME, Schema, SchemaAttribute, is_true};
use quorid_factors::TotpSeed;
use quorid_passwords::{is_bare_digest, is_hash};
use uuid::Uuid;

use super::{
    SERVICE, USER,
    columns::AccountField,
    dates::{Boundary, Calendar},
    parse_uuid,
    status::{Status, StatusWords},
    values,
};

/// Prefix of a reference that names its account by employee number. No username contains a space.
pub const BY_EMPLOYEE_NUMBER: &str = "employee number ";

/// Name of the attribute for POSIX numbers. With its value `auto`, an import file asks the server
/// for the next free number.
pub const POSIX_NUMBER_NAME: &str = "posix_number";

/// Whether an attribute of an import file is the POSIX number `auto`.
#[must_use]
pub fn is_automatic_number(attribute: &Attribute) -> bool {
    attribute.name == POSIX_NUMBER_NAME
        && matches!(attribute.values.as_slice(), [value] if value.trim().eq_ignore_ascii_case("auto"))
}

/// Account that was parsed from a line of an import file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ParsedAccount {
    /// Id of an existing account that the import updates.
    pub id: Option<Uuid>,
    /// Username of the account. Empty if the line of the import file has none.
    pub login_name: String,
    /// Whether the username was derived from other fields. It then names a new account, but must
    /// neither select nor rename an existing one.
    pub has_derived_name: bool,
    /// Full name of the account. `None` if the line of the import file has none.
    pub real_name: Option<String>,
    /// Whether the account is a service account. `None` if the line of the import file does not
    /// state the kind of account.
    pub service: Option<bool>,
    /// Attributes of the account other than the username and the full name.
    pub attributes: Vec<Attribute>,
    /// Whether the server assigns the next free POSIX number, if the account has none.
    pub assign_posix_number: bool,
    /// Clear-text password of the imported account.
    pub password: Option<String>,
    /// Password hash computed by another system, instead of a clear-text password.
    pub password_hash: Option<String>,
    /// Whether the import replaces the password of an account that already has one.
    pub replaces_password: bool,
    /// Second factors and links to identity providers. `None` leaves those of an existing account
    /// as they are.
    pub credentials: Option<Credentials>,
    /// Whether the line is a record of another identity server. The account is then found by
    /// `former_subject`, the user's id at that server.
    pub is_foreign: bool,
    /// Whether the user had an MFA method in the source system that cannot be imported.
    pub has_lost_factor: bool,
    /// Names of attributes to remove from an existing account; `password` stands for its password.
    pub cleared: Vec<String>,
    /// Names of attributes whose JSON value is `null`. Only a sync removes them.
    pub nulls: Vec<String>,
    /// Names of attributes that the line has, but that a later request sets.
    pub deferred: Vec<String>,
    /// Names of groups that get the account as a member.
    pub groups: Vec<String>,
    /// For each invalid value that the account is imported without, a message that names it.
    pub left_out: Vec<String>,
    /// Names of the attributes with an invalid value, in a line of CSV or JSON. It includes
    /// `password` after [`Self::drop_password`].
    pub invalid_attributes: Vec<String>,
    /// Message about an unreadable date, for which the import rejects the row. The other values are
    /// valid, so a sync can still apply a termination.
    pub invalid_date: Option<String>,
}

/// Second factors and links of an imported user. `Debug` hides them.
#[derive(Clone, Default, PartialEq)]
pub struct Credentials {
    /// The values in the format of the API.
    pub values: ImportedCredentials,
    /// Whether they are also set on an account that already has an MFA method.
    pub replace: bool,
}

impl Credentials {
    pub(super) fn from_seed(totp_seed: Vec<u8>) -> Self {
        Self {
            values: ImportedCredentials {
                totp_seed,
                ..ImportedCredentials::default()
            },
            replace: false,
        }
    }
}

impl Eq for Credentials {}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Credentials(..)")
    }
}

impl ParsedAccount {
    /// Checks an imported account after its last field was added. Fails if the account has both a
    /// password and a password hash. Converts the POSIX number `auto` to `assign_posix_number`.
    pub fn finish(mut self) -> Result<Self, String> {
        if self.password.is_some() && self.password_hash.is_some() {
            return Err("password and password_hash are both given; specify only one".to_owned());
        }
        let before = self.attributes.len();
        self.attributes
            .retain(|attribute| !is_automatic_number(attribute));
        self.assign_posix_number = self.attributes.len() < before;
        Ok(self)
    }

    /// Adds the values of a field to an imported account. Several columns can provide values of one
    /// attribute. Fails if a field that can have only one value gets a second one.
    pub fn put(&mut self, field: AccountField<'_>, values: Vec<String>) -> Result<(), String> {
        let single = |values: Vec<String>| single_value(field, values);
        match field {
            AccountField::Attribute(attribute) => self.put_attribute(attribute, values)?,
            AccountField::Id => {
                let id = parse_uuid(&single(values)?).map_err(|why| format!("id: {why}"))?;
                set_once(&mut self.id, id, field)?;
            }
            AccountField::Kind => {
                let kind = single(values)?;
                self.service = match kind.trim().to_lowercase().as_str() {
                    USER => Some(false),
                    SERVICE => Some(true),
                    _ => {
                        return Err(format!(
                            "`{kind}` is not a kind of account; use {USER} or {SERVICE}"
                        ));
                    }
                };
            }
            AccountField::Groups => {
                let names = values
                    .iter()
                    .map(|value| value.trim())
                    .filter(|value| !value.is_empty());
                self.groups.extend(names.map(str::to_owned));
            }
            AccountField::Active => {
                for value in values {
                    let is_active = StatusWords::default().parse(&value)? == Status::Active;
                    self.limit_logins("disabled", (!is_active).to_string());
                }
            }
            AccountField::LastDay => {
                let text = single(values)?;
                let end = Calendar::default().convert(&text, Boundary::LastDay);
                if let Some(end) = end.map_err(|why| format!("last_day `{text}` {why}"))? {
                    self.limit_logins("expires", end);
                }
            }
            AccountField::ManagerNumber => {
                let number = single(values)?;
                self.remove("manager");
                self.attributes.push(Attribute {
                    name: "manager".to_owned(),
                    values: vec![format!("{BY_EMPLOYEE_NUMBER}{}", number.trim())],
                });
            }
            AccountField::UserAccountControl => {
                if values::is_disabled_by_account_control(&single(values)?)? {
                    self.limit_logins("disabled", true.to_string());
                }
            }
            AccountField::AccountExpires => {
                if let Some(expires) = values::account_expires(&single(values)?)? {
                    self.limit_logins("expires", expires);
                }
            }
            AccountField::TotpSeed => {
                let seed = TotpSeed::parse(single(values)?.trim())
                    .ok_or("totp_seed must be 10 to 64 bytes, encoded in base32")?;
                self.credentials = Some(Credentials::from_seed(seed.expose().to_vec()));
            }
            AccountField::PasswordHash => {
                let hash = single(values)?.trim().to_owned();
                set_once(&mut self.password_hash, hash, field)?;
            }
            AccountField::Password => {
                // Many systems export the hash under this name. If it were used as the password,
                // anyone who can read the file could log in.
                let text = single(values)?;
                if is_hash(&text) {
                    set_once(&mut self.password_hash, text.trim().to_owned(), field)?;
                } else {
                    set_once(&mut self.password, text, field)?;
                }
            }
        }
        Ok(())
    }

    /// The part of [`Self::put`] for the attributes of the schema.
    fn put_attribute(
        &mut self,
        attribute: &SchemaAttribute,
        values: Vec<String>,
    ) -> Result<(), String> {
        let field = AccountField::Attribute(attribute);
        let values = self.usable_values(attribute, values);
        // The manager's employee number takes precedence over the `manager` column.
        if values.is_empty() || (attribute.name == "manager" && self.has_manager_number()) {
            return Ok(());
        }
        if attribute.number == LOGIN_NAME {
            if !self.login_name.is_empty() {
                return Err(given_twice(field));
            }
            self.login_name = single_value(field, values)?;
        } else if attribute.number == REAL_NAME {
            set_once(&mut self.real_name, single_value(field, values)?, field)?;
        } else if attribute.name == "disabled" || attribute.name == "expires" {
            self.limit_logins(&attribute.name, single_value(field, values)?);
        } else {
            let mut attributes = self.attributes.iter_mut();
            match attributes.find(|known| known.name == attribute.name) {
                Some(_) if field.is_single() => return Err(given_twice(field)),
                Some(known) => known.values.extend(values),
                None => self.attributes.push(Attribute {
                    name: attribute.name.to_string(),
                    values,
                }),
            }
        }
        Ok(())
    }

    pub(super) fn attribute(&self, name: &str) -> Option<&Attribute> {
        self.attributes.iter().find(|other| other.name == name)
    }

    pub(super) fn remove(&mut self, name: &str) {
        self.attributes.retain(|other| other.name != name);
    }

    /// The first value of an attribute, without surrounding white space.
    pub(super) fn value(&self, name: &str) -> Option<&str> {
        Some(self.attribute(name)?.values.first()?.trim())
    }

    /// Whether `manager` already refers to an account by its employee number.
    fn has_manager_number(&self) -> bool {
        self.value("manager")
            .is_some_and(|manager| manager.starts_with(BY_EMPLOYEE_NUMBER))
    }

    /// Normalizes the values of an attribute. Invalid values are left out if the attribute is
    /// descriptive, which means that it neither identifies an account nor limits its logins. Those
    /// of other attributes are kept, so that the server rejects the account.
    fn usable_values(&mut self, attribute: &SchemaAttribute, texts: Vec<String>) -> Vec<String> {
        let mut usable = Vec::new();
        for text in texts.iter().map(|text| values::normalize(attribute, text)) {
            // A reference can be checked only when all accounts are known.
            let is_checked =
                attribute.is_descriptive() && attribute.syntax != AttributeSyntax::Reference;
            if is_checked && let Err(why) = attribute.syntax.parse(&text) {
                // An empty value is merely absent, so it needs no message.
                if !text.is_empty() {
                    self.left_out.push(left_out(&attribute.name, &text, why));
                    self.invalid_attributes.push(attribute.name.to_string());
                }
                continue;
            }
            usable.push(text);
        }
        usable
    }

    /// Sets the attribute `disabled` or `expires`. If several columns set it, the strictest value
    /// wins. An invalid value wins over all others, so that the server rejects it.
    pub(super) fn limit_logins(&mut self, name: &str, value: String) {
        // The sort key orders values from strict to lenient. An invalid value (`None`) is first.
        // For `disabled`, the pair's first part puts `true` before `false`. For `expires`, that
        // part is always the same, and the second one, the normalized text, puts earlier times
        // first.
        let leniency = |text: &str| {
            let row = Schema::builtin().by_name(name).ok()?;
            let value = row.syntax.parse(text).ok()?.to_string();
            Some((!is_true(&value), value))
        };
        let is_at_least_as_strict = |other: &String| leniency(other) <= leniency(&value);
        match self.attributes.iter_mut().find(|other| other.name == name) {
            Some(existing) if existing.values.iter().all(is_at_least_as_strict) => {}
            Some(existing) => existing.values = vec![value],
            None => self.attributes.push(Attribute {
                name: name.to_owned(),
                values: vec![value],
            }),
        }
    }

    /// Whether the clear-text password looks like a hash without a scheme. If it were used as the
    /// password, anyone who can read the file could log in.
    pub fn has_digest_as_password(&self) -> bool {
        self.password.as_deref().is_some_and(is_bare_digest)
    }

    /// Drops the password or its hash, so that an existing account keeps its own.
    pub fn drop_password(&mut self) {
        self.password = None;
        self.password_hash = None;
        self.invalid_attributes.push("password".to_owned());
    }

    /// Whether the line has come with a password or a hash, usable or not.
    pub fn states_password(&self) -> bool {
        self.password.is_some()
            || self.password_hash.is_some()
            || self
                .invalid_attributes
                .iter()
                .any(|name| name == "password")
    }

    /// Returns a warning if the line is valid, but has something that users seldom intend and that
    /// is easy to overlook.
    pub fn warning(&self) -> Option<&'static str> {
        let name = &self.login_name;
        if name.len() > 1 && name.starts_with('\'') && name.ends_with('\'') {
            return Some(
                "the single quotes are part of the username; use double quotes to enclose a value",
            );
        }
        let time = |name| AttributeSyntax::Time.parse(self.value(name)?).ok();
        if let (Some(start), Some(end)) = (time("valid_from"), time("expires"))
            && end.as_text() <= start.as_text()
            && !self.value("disabled").is_some_and(is_true)
        {
            return Some(
                "the end date precedes the start date, so this user cannot log in; for a rehire, \
                 clear the end date",
            );
        }
        let is_padded = self
            .password
            .as_ref()
            .is_some_and(|password| password.trim() != password);
        is_padded.then_some(
            "the password begins or ends with a space, which is kept as part of the password",
        )
    }

    /// Whether the import creates a service account for this line if the account does not exist.
    pub fn is_new_service(&self) -> bool {
        self.service.unwrap_or_default()
    }

    /// Full name with which the import creates the account: the stated one, or else the username.
    pub fn new_full_name(&self) -> String {
        self.stated_full_name()
            .unwrap_or_else(|| self.login_name.clone())
    }

    /// Full name in the line of the file. If it has none, a service gets an empty one, and a user
    /// the given name and family name.
    pub fn stated_full_name(&self) -> Option<String> {
        if self.is_new_service() {
            return self.real_name.clone().or(Some(String::new()));
        }
        let parts = [self.value("given_name"), self.value("family_name")];
        let parts: Vec<_> = parts.into_iter().flatten().collect();
        let joined = (!parts.is_empty()).then(|| parts.join(" "));
        self.real_name.clone().or(joined)
    }
}

/// The value of a field that must have exactly one.
fn single_value(field: AccountField<'_>, values: Vec<String>) -> Result<String, String> {
    match <[String; 1]>::try_from(values) {
        Ok([value]) => Ok(value),
        Err(values) => Err(format!(
            "{} has {} values instead of one",
            Schema::standard_name(field.name()),
            values.len()
        )),
    }
}

/// Stores the value of `field` in `slot`. Fails if the slot already had one.
fn set_once<T>(slot: &mut Option<T>, value: T, field: AccountField<'_>) -> Result<(), String> {
    match slot.replace(value) {
        Some(_) => Err(given_twice(field)),
        None => Ok(()),
    }
}

fn given_twice(field: AccountField<'_>) -> String {
    format!("{} is given twice", Schema::standard_name(field.name()))
}

/// Message for a value that an account is imported without. A long value is shortened.
pub fn left_out(attribute: &str, value: &str, why: impl fmt::Display) -> String {
    let shortened: String = value.chars().take(80).collect();
    let attribute = Schema::standard_name(attribute);
    format!("{attribute} `{shortened}` was left out: {why}")
}
