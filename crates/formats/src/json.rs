//! Conversion of a JSON object in an import file to an account. The object's keys are column names,
//! and so are the keys of its member `attributes`.

use std::{collections::BTreeSet, fmt};

use quorid_api::Attribute;
use serde::{
    Deserialize, Deserializer,
    de::{MapAccess, Visitor},
};
use serde_json::Value;

use super::{
    account::ParsedAccount,
    columns::{AccountField, DERIVE, ImportColumnRules, defaults_to_email, unknown_names},
    foreign,
    late_attributes::Origin,
    lines::{ImportLineParser as _, InvalidImportLine},
    nested,
    row::Row,
};

/// Members of a JSON object in their order, including duplicate keys.
#[derive(Debug)]
pub(super) struct JsonObjectMembers(pub(super) Vec<(String, Value)>);

impl<'de> Deserialize<'de> for JsonObjectMembers {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct JsonMembersVisitor;

        impl<'de> Visitor<'de> for JsonMembersVisitor {
            type Value = JsonObjectMembers;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object")
            }

            fn visit_map<A: MapAccess<'de>>(
                self,
                mut map: A,
            ) -> Result<JsonObjectMembers, A::Error> {
                let mut members = Vec::new();
                while let Some(member) = map.next_entry()? {
                    members.push(member);
                }
                Ok(JsonObjectMembers(members))
            }
        }

        deserializer.deserialize_map(JsonMembersVisitor)
    }
}

pub(super) fn parse(text: &[u8]) -> Result<JsonObjectMembers, serde_json::Error> {
    serde_json::from_slice(text)
}

/// Converts a JSON object in an import file to an account.
pub(super) fn line(
    mut members: JsonObjectMembers,
    columns: &ImportColumnRules<'_>,
) -> Result<ParsedAccount, InvalidImportLine> {
    let mut row = Row::default();
    // Convert the objects of other systems to flat ones with Quorid's keys. An error of `rewrite`
    // is returned only below, once the username for its message is known.
    let rewritten = foreign::rewrite(&mut members, columns, &mut row.account);
    if columns.reads_nested() {
        members = nested::flatten(members, &|path| columns.skips(path));
    }
    let username = members.username(columns);
    let bad = |message: String| InvalidImportLine::new(&username, message);
    let error_prefix = rewritten.map_err(bad)?.unwrap_or_default();
    // Whether Quorid exported the object decides which keys may provide newer attributes.
    let origin = Origin::detect(|name| members.0.iter().any(|(key, _)| key == name));
    // Add each member to the account. Unknown keys are collected, so that one error names them all.
    let mut seen_keys = BTreeSet::new();
    let mut fields_with_value = BTreeSet::new();
    let mut unknown = Vec::new();
    let mut has_unknown_key = false;
    let mut has_name_key = false;
    for (key, value) in &members.0 {
        if !seen_keys.insert(key) {
            return Err(bad(format!("the key `{key}` appears twice")));
        }
        let fields = match columns.fields_in(key, origin) {
            Some(fields) => fields,
            None if key == "attributes" => {
                put_attributes(&mut row, value, columns, origin).map_err(bad)?;
                continue;
            }
            None => {
                if !columns.ignores_unknown(key) {
                    unknown.push(key.as_str());
                }
                has_unknown_key = true;
                continue;
            }
        };
        for field in fields {
            put(&mut row, field, key, value, columns).map_err(bad)?;
            has_name_key |= field.name() == "login_name";
            if !value.is_null() {
                fields_with_value.insert(field.name());
            }
        }
    }
    if !unknown.is_empty() {
        return Err(bad(format!(
            "{error_prefix}{}",
            unknown_names("key", &unknown)
        )));
    }
    let has = |name: &str| fields_with_value.contains(name);
    // Without a username key, the email address may serve as the username, unless an unknown key
    // that `--ignore-others` skipped might hold the real one.
    let uses_email =
        !has_name_key && !row.account.is_foreign && defaults_to_email(has, has_unknown_key);
    let account = columns.finish(row, uses_email).map_err(bad)?;
    // An update needs no username, because it can find the account by other fields.
    if columns.update {
        return Ok(account);
    }
    // Only an absent or `null` username is rejected here. An empty one is left for the server to
    // reject.
    if account.login_name.is_empty() && !account.has_derived_name && !has("login_name") {
        return Err(bad(format!("username is missing; {DERIVE}")));
    }
    Ok(account)
}

/// Adds the value of a JSON member to an imported account. An empty text counts as no value.
fn put<'s>(
    line: &mut Row,
    field: AccountField<'s>,
    key: &str,
    value: &Value,
    columns: &ImportColumnRules<'s>,
) -> Result<(), String> {
    // Record an explicit `null`: a sync removes the attribute, whereas a plain import keeps it.
    if let (AccountField::Attribute(attribute), Value::Null) = (columns.stored_field(field), value)
    {
        line.account.nulls.push(attribute.name.to_string());
    }
    let values = texts(key, value)?;
    // A blank `last_day` is passed on, because it states that there is no end date.
    let is_blank = value.as_str().is_some_and(|text| text.trim().is_empty());
    if values.is_empty() || (is_blank && field != AccountField::LastDay) {
        return Ok(());
    }
    columns.put(line, field, values)
}

/// Adds the values of the JSON member `attributes` to an imported account. Unknown attribute names
/// are passed on, and the server refuses them.
fn put_attributes(
    line: &mut Row,
    value: &Value,
    columns: &ImportColumnRules<'_>,
    origin: Origin,
) -> Result<(), String> {
    if value.is_null() {
        return Ok(());
    }
    let members = JsonObjectMembers::deserialize(value.clone())
        .map_err(|error| format!("`attributes`: {error}"))?;
    for (key, value) in members.0 {
        let mapped = columns.mapped(&key);
        if !mapped.is_empty() {
            for field in mapped {
                put(line, field, &key, &value, columns)?;
            }
            continue;
        }
        if columns.ignores(&key) || super::is_read_only_attribute(columns.schema, &key) {
            continue;
        }
        if line.account.attribute(&key).is_some() {
            return Err(format!("{key} is given twice"));
        }
        let attribute = columns.schema.by_name(&key).ok();
        match attribute.filter(|attribute| columns.may_provide(&key, attribute, origin)) {
            Some(attribute) if !attribute.required => {
                let field = AccountField::Attribute(attribute);
                put(line, field, &key, &value, columns)?;
            }
            None if columns.ignores_unknown(&key) => {}
            // A required attribute, or one that is unknown or that this key may not provide, is
            // passed on unparsed for the server to validate.
            Some(_) | None => {
                let values = texts(&key, &value)?;
                if !values.is_empty() {
                    line.account
                        .attributes
                        .push(Attribute { name: key, values });
                }
            }
        }
    }
    Ok(())
}

/// Converts a JSON value to texts. It must be a string, an integer, a boolean, or an array of
/// these. `null` yields no text.
fn texts(key: &str, value: &Value) -> Result<Vec<String>, String> {
    match value {
        Value::Null => Ok(Vec::new()),
        Value::String(text) => Ok(vec![text.clone()]),
        Value::Bool(flag) => Ok(vec![flag.to_string()]),
        Value::Number(number) if !number.is_f64() => Ok(vec![number.to_string()]),
        Value::Array(values) => {
            let values = values.iter().map(|value| texts(key, value));
            Ok(values.collect::<Result<Vec<_>, _>>()?.concat())
        }
        Value::Number(_) | Value::Object(_) => {
            Err(format!("`{key}` must be a string or an array of strings"))
        }
    }
}

impl JsonObjectMembers {
    /// Username in the JSON object, for error messages. Empty if the object has none.
    fn username(&self, columns: &ImportColumnRules<'_>) -> String {
        let is_username = |key: &str| {
            let fields = columns.fields(key).unwrap_or_default();
            fields.iter().any(|field| field.name() == "login_name")
        };
        let mut members = self.0.iter();
        let found = members.find(|(key, _)| is_username(key));
        let text = found.and_then(|(_, value)| value.as_str());
        text.unwrap_or_default().to_owned()
    }
}

/// Creates the error for invalid JSON in an object that begins in line `line` of the import file.
pub(super) fn bad_line(error: &serde_json::Error, line: u64) -> InvalidImportLine {
    // serde_json counts lines from the beginning of the JSON object, so the number is converted to
    // a line number in the import file.
    let relative_position = format!("at line {} column", error.line());
    let file_position = match error.line() {
        0 | 1 => "at column".to_owned(),
        relative_line => format!("at line {} column", line + relative_line as u64 - 1),
    };
    InvalidImportLine::new(
        "",
        error
            .to_string()
            .replace(&relative_position, &file_position),
    )
}
