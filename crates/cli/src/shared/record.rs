//! Fields of an account, as commands show them. Also has the formatting of times and
//! of two-column text that all commands share.

use std::collections::BTreeMap;

use prost::{Message, Name};
use prost_types::Timestamp;
use quorid_admin::export::record::Record;
use quorid_admin::json::{self, shape::Object};
pub(crate) use quorid_admin::{
    document::authors::author,
    export::record::{Stamps, by_name, day, time},
};
use quorid_api::{Account, proto::ReferencedAccount};
use quorid_directory::Schema;
pub(crate) use quorid_formats::{KIND, SERVICE};
use quorid_runtime::seams::{Clock as _, SystemClock};
use serde::Serialize;
use serde_json::Value;

use crate::shared::{
    context::Context,
    errors::CommandResult,
    terminal::{STRONG, escape},
};

/// An account, as commands show it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub(crate) struct AccountRecord(pub(crate) Record);

impl From<Account> for AccountRecord {
    fn from(account: Account) -> Self {
        Self(account.into())
    }
}

impl AccountRecord {
    /// Converts an account that was requested together with its groups.
    pub(crate) fn with_groups(mut account: Account) -> Self {
        let groups = std::mem::take(&mut account.groups);
        Self(Record {
            groups: Some(groups),
            ..account.into()
        })
    }

    pub(crate) fn id(&self) -> &str {
        &self.0.id
    }

    /// Prints the account as a block of text, or as one JSON object with the revision of the
    /// directory.
    pub(crate) fn show(&self, context: &Context) -> CommandResult {
        context.show(self, self.to_text())
    }

    /// Formats the account as several lines of text.
    pub(crate) fn to_text(&self) -> String {
        let record = &self.0;
        let mut rows = Fields::default();
        rows.push("id", &record.id);
        rows.push("login name", &record.login_name);
        let is_user = record.kind.is_empty();
        if is_user {
            rows.push("real name", &record.real_name);
        } else {
            rows.push(KIND, &record.kind);
        }
        rows.attributes(&record.attributes, &record.referenced);
        rows.all("member of", record.groups.iter().flatten());
        rows.stamps(&record.stamps);
        rows.push("last login", day(&record.last_login_day));
        rows.push("password", yes_or_no(record.has_password));
        rows.push("etag", &record.etag);
        rows.to_text()
    }
}

/// Formats a time in ms since 1970 in the same way as a timestamp of the API.
pub(crate) fn time_of_ms(ms: u64) -> String {
    let seconds = ms / 1000;
    let ms = ms % 1000;
    time(Some(Timestamp {
        seconds: i64::try_from(seconds).unwrap_or(i64::MAX),
        nanos: i32::try_from(ms * 1_000_000).unwrap_or_default(),
    }))
}

/// Like [`time_of_ms`], but `None` for 0, which the API uses for a missing time.
pub(crate) fn optional_time(ms: u64) -> Option<String> {
    (ms > 0).then(|| time_of_ms(ms))
}

/// Formats a time in seconds since 1970 in the same way as a timestamp of the API.
pub(crate) fn time_of_seconds(seconds: impl TryInto<i64>) -> String {
    let seconds = seconds.try_into().unwrap_or(i64::MAX);
    Timestamp { seconds, nanos: 0 }.to_string()
}

/// Returns `text`, or `fallback` if the text is empty.
pub(crate) fn if_empty<'a>(text: &'a str, fallback: &'a str) -> &'a str {
    if text.is_empty() { fallback } else { text }
}

/// Returns `text` after `prefix`, or an empty string if the text is empty.
pub(crate) fn prefixed(prefix: &str, text: &str) -> String {
    match text {
        "" => String::new(),
        text => format!("{prefix}{text}"),
    }
}

/// Appends a remark in parentheses to a text, unless the remark is empty.
pub(crate) fn with_remark(text: &str, remark: &str) -> String {
    match remark {
        "" => text.to_owned(),
        remark => format!("{text} ({remark})"),
    }
}

pub(crate) fn yes_or_no(flag: bool) -> &'static str {
    if flag { "yes" } else { "no" }
}

/// Returns the current time, in milliseconds since 1970.
pub(crate) fn now_ms() -> u64 {
    SystemClock.now().0
}

/// Text output as rows of a name and a value, which are printed in two columns.
#[derive(Default)]
pub(crate) struct Fields(Vec<(String, String)>);

impl Fields {
    /// Returns a row for each value of a message, named as in JSON. Omits what is empty, zero or
    /// `false`, the etag, and the keys in `omitted`.
    pub(crate) fn from_message<M: Message + Name + 'static>(message: &M, omitted: &[&str]) -> Self {
        let json = json::to_value(message);
        let mut rows = Self::default();
        for field in Object::for_message::<M>().keyed_fields() {
            if field.key != "etag" && !omitted.contains(&field.key.as_str()) {
                rows.push_json(&field.key.replace('_', " "), "", &json[&field.key]);
            }
        }
        rows
    }

    fn push_json(&mut self, name: &str, prefix: &str, json: &Value) {
        match json {
            Value::Null | Value::Bool(false) => {}
            Value::Number(number) if number.as_u64() == Some(0) => {}
            Value::Number(number) => self.push(name, &format!("{prefix}{number}")),
            Value::Bool(true) => self.push(name, &format!("{prefix}yes")),
            Value::String(text) => self.push(name, &format!("{prefix}{text}")),
            Value::Array(items) => {
                for item in items {
                    self.push_json(name, prefix, item);
                }
            }
            Value::Object(members) => {
                for (key, member) in members {
                    self.push_json(name, &format!("{prefix}{key}="), member);
                }
            }
        }
    }

    /// Adds a row, unless the value is empty, such as the id that a new object would have in a dry
    /// run.
    pub(crate) fn push(&mut self, name: &str, value: &str) {
        if !value.is_empty() {
            self.0.push((name.to_owned(), value.to_owned()));
        }
    }

    /// Adds a row with the given name to the text output for each value.
    pub(crate) fn all<'a>(&mut self, name: &str, values: impl IntoIterator<Item = &'a String>) {
        for value in values {
            self.push(name, value);
        }
    }

    /// Adds a row if `condition` is true.
    pub(crate) fn push_if(&mut self, condition: bool, name: &str, value: &str) {
        if condition {
            self.push(name, value);
        }
    }

    /// Adds the rows `created` and `changed`, as `TIME by AUTHOR from ADDRESS` without the unknown
    /// parts.
    pub(crate) fn stamps(&mut self, stamps: &Stamps) {
        let mut push = |name, time: &str, actor: &str, address: &str| {
            // If the author is an account, `actor` is `account ID`.
            let account = stamps
                .actors
                .iter()
                .find(|known| actor.ends_with(&known.id));
            let username = account.map_or("", |account| account.login_name.as_str());
            let by = prefixed(" by ", &author(actor, username));
            self.push(name, &format!("{time}{by}{}", prefixed(" from ", address)));
        };
        push(
            "created",
            &stamps.create_time,
            &stamps.create_actor,
            &stamps.create_address,
        );
        push(
            "changed",
            &stamps.update_time,
            &stamps.update_actor,
            &stamps.update_address,
        );
    }

    /// Adds the attributes of an account or group to the printed record, in the order of the
    /// schema, then those that only a newer server knows. References to accounts are shown as
    /// usernames, if these are known.
    pub(crate) fn attributes(
        &mut self,
        attributes: &BTreeMap<String, Vec<String>>,
        referenced: &[ReferencedAccount],
    ) {
        let builtin = Schema::builtin().rows();
        let position = |name: &str| builtin.iter().position(|attribute| attribute.name == name);
        let mut sorted: Vec<_> = attributes.iter().collect();
        sorted.sort_by_key(|(name, _)| position(name).unwrap_or(usize::MAX));
        for (name, values) in sorted {
            for value in values {
                let mut accounts = referenced.iter();
                let account =
                    accounts.find(|account| account.attribute == *name && account.id == *value);
                let text = account.map_or(value, |account| &account.login_name);
                self.push(&name.replace('_', " "), text);
            }
        }
    }

    pub(crate) fn to_text(&self) -> String {
        let widths = self.0.iter().map(|(name, _)| escape(name).len());
        let width = widths.max().unwrap_or(0);
        let lines = self.0.iter().map(|(name, value)| {
            format!(
                "{STRONG}{:<width$}{STRONG:#}  {}",
                escape(name),
                escape(value)
            )
        });
        lines.collect::<Vec<_>>().join("\n")
    }
}

#[cfg(test)]
mod tests {
    use quorid_admin::export::json_line;
    use quorid_api::Attribute;
    use quorid_formats::csv_line;

    use super::*;

    fn account(username: &str, full_name: &str) -> Account {
        Account {
            name: "accounts/0199".to_owned(),
            id: "0199".to_owned(),
            login_name: username.to_owned(),
            real_name: full_name.to_owned(),
            create_time: Some(Timestamp {
                seconds: 1_795_000_000,
                nanos: 123_000_000,
            }),
            create_address: "127.0.0.1:50000".to_owned(),
            create_actor: "operator olga".to_owned(),
            update_time: Some(Timestamp {
                seconds: 1_795_000_001,
                nanos: 0,
            }),
            update_address: "[::1]:50001".to_owned(),
            update_actor: "account 0199".to_owned(),
            has_password: true,
            etag: "7".to_owned(),
            attributes: Vec::new(),
            groups: Vec::new(),
            kind: "person".to_owned(),
            referenced: Vec::new(),
            actors: Vec::new(),
            last_login_day: None,
        }
    }

    fn with_attributes() -> Account {
        let attribute = |name: &str, values: &[&str]| Attribute {
            name: name.to_owned(),
            values: values.iter().map(|value| (*value).to_owned()).collect(),
        };
        Account {
            attributes: vec![
                attribute("mail", &["ana@example.org", "a@example.org"]),
                attribute("employee_number", &["17"]),
            ],
            ..account("ana", "Ana")
        }
    }

    #[test]
    fn each_value_of_an_attribute_has_a_line() {
        let text = AccountRecord::from(with_attributes()).to_text();
        let text = anstream::adapter::strip_str(&text).to_string();
        assert!(
            text.contains(
                "real name        Ana\n\
                 mail             ana@example.org\n\
                 mail             a@example.org\n\
                 employee number  17\n\
                 created "
            ),
            "{text}"
        );
    }

    #[test]
    fn text_has_the_usernames_of_accounts_that_are_there_and_json_their_ids() {
        let account = Account {
            attributes: vec![Attribute {
                name: "manager".to_owned(),
                values: vec!["0200".to_owned(), "0300".to_owned()],
            }],
            referenced: vec![ReferencedAccount {
                attribute: "manager".to_owned(),
                id: "0200".to_owned(),
                login_name: "ben".to_owned(),
            }],
            ..account("ana", "Ana")
        };
        let record = AccountRecord::from(account);
        let text = anstream::adapter::strip_str(&record.to_text()).to_string();
        let lines: Vec<_> = text
            .lines()
            .filter(|line| line.starts_with("manager"))
            .collect();
        assert_eq!(lines, ["manager     ben", "manager     0300"]);
        let json = serde_json::to_value(&record).expect("JSON");
        assert_eq!(json["attributes"]["manager"][0], "0200");
        assert_eq!(json.get("referenced"), None);
    }

    #[test]
    fn text_has_all_fields_and_escapes_control_characters() {
        let record = AccountRecord::from(account("ana", "A\u{1b}[2Jna"));
        let text = anstream::adapter::strip_str(&record.to_text()).to_string();
        assert_eq!(
            text,
            "id          0199\n\
             login name  ana\n\
             real name   A\\u{1b}[2Jna\n\
             created     2026-11-18T11:06:40.123Z by operator certificate \"olga\" from 127.0.0.1:50000\n\
             changed     2026-11-18T11:06:41Z by account 0199 from [::1]:50001\n\
             password    yes\n\
             etag        7"
        );
    }

    #[test]
    fn values_have_the_order_of_the_columns_and_of_json() {
        let record = AccountRecord::from(with_attributes());
        let json = serde_json::to_value(&record).expect("a record is JSON");
        let schema = Schema::builtin();
        let (columns, values) = (Record::columns(schema), record.0.values(schema));
        assert_eq!(columns.len(), values.len());
        for (column, value) in columns.into_iter().zip(values) {
            let in_json = match (json.get(column), json["attributes"].get(column)) {
                (Some(field), _) => field.to_string().trim_matches('"').to_owned(),
                (None, Some(values)) => {
                    let values: Vec<String> =
                        serde_json::from_value(values.clone()).expect("texts");
                    values.join("\n")
                }
                (None, None) => String::new(),
            };
            assert_eq!(in_json, value, "{column}");
        }
    }

    #[test]
    fn csv_quotes_values_and_marks_formulas() {
        let record = Record::from(account("=ana", "A \"B\", C"));
        let line = String::from_utf8(csv_line(&record.values(Schema::builtin()))).expect("text");
        assert!(
            line.starts_with("'=ana,\"A \"\"B\"\", C\",") && line.contains(",,0199,2026-"),
            "{line}"
        );
        assert!(line.contains(",true,7,"), "{line}");
    }

    #[test]
    fn json_is_one_line() {
        let line = json_line(&Record::from(account("ana", "A\nB"))).expect("text");
        assert_eq!(line.iter().filter(|byte| **byte == b'\n').count(), 1);
        assert!(line.ends_with(b"}\n"));
    }

    #[test]
    fn the_server_differs_from_an_account_with_its_name() {
        assert_eq!(author("server", ""), "the server");
        assert_eq!(author("account 0199", "server"), "server");
    }
}
