//! The fields of an account, as exports have them.

#![allow(missing_docs, reason = "the fields are those of the API's `Account`")]

use std::collections::BTreeMap;

use prost_types::Timestamp;
use quorid_api::{Account, Attribute};
use quorid_directory::{LOGIN_NAME, REAL_NAME, Schema, SchemaAttribute};
use quorid_formats::{COMPUTED_COLUMNS, KIND, USER, attributes, is_appended};
use serde::Serialize;

/// Fields of an account, with the same names as in the API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Record {
    pub login_name: String,
    pub real_name: String,
    /// Values of each attribute except the username and the full name, by the name of the
    /// attribute.
    pub attributes: BTreeMap<String, Vec<String>>,
    /// Kind of the account, such as `service`. Empty for a user.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub kind: String,
    pub id: String,
    #[serde(flatten)]
    pub stamps: Stamps,
    pub has_password: bool,
    pub etag: String,
}

/// When, by whom and from which IP address an account or group was created and last changed.
/// Servers leave out details that the client may not see.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Stamps {
    pub create_time: String,
    pub create_address: String,
    pub create_actor: String,
    pub update_time: String,
    pub update_address: String,
    pub update_actor: String,
}

impl From<Account> for Record {
    fn from(account: Account) -> Self {
        Self {
            login_name: account.login_name,
            real_name: account.real_name,
            attributes: by_name(account.attributes),
            kind: match account.kind.as_str() {
                USER => String::new(),
                _ => account.kind,
            },
            id: account.id,
            stamps: Stamps {
                create_time: time(account.create_time),
                create_address: account.create_address,
                create_actor: account.create_actor,
                update_time: time(account.update_time),
                update_address: account.update_address,
                update_actor: account.update_actor,
            },
            has_password: account.has_password,
            etag: account.etag,
        }
    }
}

/// Orders the cells of an export row: most attributes, then the `computed` columns such as the id,
/// then the *appended* attributes. Those were added in later versions, and come last so that the
/// older columns keep their positions.
fn in_export_order<'s, T>(
    schema: &'s Schema,
    cell: impl Fn(&'s SchemaAttribute) -> T,
    computed: impl IntoIterator<Item = T>,
) -> Vec<T> {
    let leading = attributes(schema).filter(|attribute| !is_appended(attribute));
    let appended = attributes(schema).filter(|attribute| is_appended(attribute));
    leading
        .map(&cell)
        .chain(computed)
        .chain(appended.map(&cell))
        .collect()
}

impl Record {
    /// Names of the columns in an export of accounts.
    #[must_use]
    pub fn columns(schema: &Schema) -> Vec<&str> {
        let computed = [KIND].into_iter().chain(COMPUTED_COLUMNS);
        in_export_order(schema, |attribute| &*attribute.name, computed)
    }

    /// Values of the account for the columns of an export, [`Self::columns`]. Several values of an
    /// attribute are lines of one field.
    #[must_use]
    pub fn values(&self, schema: &Schema) -> Vec<String> {
        let cell = |attribute: &SchemaAttribute| match attribute.number {
            LOGIN_NAME => self.login_name.clone(),
            REAL_NAME => self.real_name.clone(),
            _ => {
                let values = self.attributes.get(&*attribute.name);
                values.map_or_else(String::new, |values| values.join("\n"))
            }
        };
        // In the order of `KIND` and `COMPUTED_COLUMNS`.
        let computed = [
            self.kind.as_str(),
            &self.id,
            &self.stamps.create_time,
            &self.stamps.create_address,
            &self.stamps.create_actor,
            &self.stamps.update_time,
            &self.stamps.update_address,
            &self.stamps.update_actor,
            if self.has_password { "true" } else { "false" },
            &self.etag,
        ];
        in_export_order(schema, cell, computed.map(str::to_owned))
    }
}

/// Converts a list of attributes to a map from the name of each attribute to its values.
#[must_use]
pub fn by_name(attributes: Vec<Attribute>) -> BTreeMap<String, Vec<String>> {
    let attributes = attributes.into_iter();
    attributes
        .map(|attribute| (attribute.name, attribute.values))
        .collect()
}

/// Formats a timestamp of the API. Empty if there is no timestamp.
#[must_use]
pub fn time(time: Option<Timestamp>) -> String {
    time.map_or_else(String::new, |time| time.to_string())
}

/// Date of a formatted time, such as `2026-11-22`.
#[must_use]
pub fn day(time: &str) -> &str {
    time.split_once('T').map_or(time, |(day, _)| day)
}
