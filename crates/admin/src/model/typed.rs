//! Converts the results of gRPC's calls for accounts and groups to the API's typed resources.

use prost_types::{ListValue, Struct, Value, value::Kind};
use quorid_api::{
    Account, Attribute, Group,
    proto::{DirectoryGroup, ServiceAccount, User},
};
use quorid_directory::{AttributeSyntax, AttributeValue, DISABLED, MAIL, Schema, SchemaAttribute};

use super::{
    attributes::to_struct,
    names::{default_name, is_set, values},
    resource::FIELDS,
};

/// Converts an account that is a user.
pub fn user(account: Account, schema: &Schema) -> User {
    let emails = values(&account.attributes, default_name(MAIL));
    User {
        email: emails.first().cloned().unwrap_or_default(),
        disabled: is_disabled(&account),
        id: account.id,
        username: account.login_name,
        full_name: account.real_name,
        has_password: account.has_password,
        attributes: Some(attributes(account.attributes, schema)),
        groups: account.groups,
        last_login_day: account.last_login_day,
        create_time: account.create_time,
        update_time: account.update_time,
        etag: account.etag,
        ..User::default()
    }
}

/// Converts an account that is a service account.
pub fn service_account(account: Account, schema: &Schema) -> ServiceAccount {
    ServiceAccount {
        disabled: is_disabled(&account),
        id: account.id,
        name: account.login_name,
        has_password: account.has_password,
        attributes: Some(attributes(account.attributes, schema)),
        groups: account.groups,
        last_login_day: account.last_login_day,
        create_time: account.create_time,
        update_time: account.update_time,
        etag: account.etag,
        ..ServiceAccount::default()
    }
}

/// Converts a group.
pub fn group(group: Group, schema: &Schema) -> DirectoryGroup {
    DirectoryGroup {
        id: group.id,
        name: group.group_name,
        attributes: Some(attributes(group.attributes, schema)),
        groups: group.groups,
        create_time: group.create_time,
        update_time: group.update_time,
        etag: group.etag,
        ..DirectoryGroup::default()
    }
}

fn is_disabled(account: &Account) -> bool {
    is_set(values(&account.attributes, default_name(DISABLED)))
}

/// Gives attributes their types. One that is not in the schema becomes a list of strings.
fn attributes(attributes: Vec<Attribute>, schema: &Schema) -> Struct {
    let mut object = Struct::default();
    for Attribute { name, values } in attributes {
        match schema.by_name(&name) {
            Ok(row) if FIELDS.contains(&row.number) => {}
            Ok(row) => {
                let values: Vec<_> = values.into_iter().map(|text| value(row, text)).collect();
                object
                    .fields
                    .extend(to_struct(schema, [(row, &values[..])]).fields);
            }
            Err(_) => {
                let values = values.into_iter().map(Value::from).collect();
                let list = Kind::ListValue(ListValue { values });
                object.fields.insert(name, list.into());
            }
        }
    }
    object
}

/// Restores a number. Other values stay as the server sent them, which may be with a hidden part.
fn value(row: &SchemaAttribute, text: String) -> AttributeValue {
    match text.parse() {
        Ok(number) if row.syntax == AttributeSyntax::PosixNumber => AttributeValue::Number(number),
        Ok(_) | Err(_) => AttributeValue::Text(text),
    }
}
