//! Accounts and groups as commands print them: as rows of text, or as the API's objects.

use std::collections::BTreeMap;

use prost_types::Timestamp;
use quorid_admin::{
    json::{self, Json, terms::standard_value},
    model::{
        names::{default_name, values},
        schema, typed,
    },
};
use quorid_api::{
    Account, Attribute, Group, Member, Read, Reason,
    proto::{DirectoryGroup, ReferencedAccount, ServiceAccount, User},
};
use quorid_directory::{LoginBlock, Schema, Time};
use quorid_formats::{KIND, SERVICE};
use serde::Serialize;

use super::{
    context::Context,
    errors::CommandResult,
    record::{Fields, author, day, now_ms, prefixed, time, with_remark, yes_or_no},
};

/// Prints accounts and groups in the command's output format.
pub(crate) struct Printer<'a> {
    context: &'a Context,
    /// Source of the attributes' types in JSON.
    schema: Schema,
}

/// An account as the API's object.
#[derive(Serialize)]
#[serde(untagged)]
pub(crate) enum AccountJson {
    User(#[serde(serialize_with = "json::serialize")] User),
    Service(#[serde(serialize_with = "json::serialize")] ServiceAccount),
}

/// A group as the API's object, with its members if they were read.
#[derive(Serialize)]
pub(crate) struct GroupJson<'a> {
    #[serde(flatten, serialize_with = "json::serialize")]
    group: DirectoryGroup,
    #[serde(skip_serializing_if = "Option::is_none")]
    members: Option<Vec<Json<'a, Member>>>,
}

impl<'a> Printer<'a> {
    /// Reads the schema if the output is JSON. Call it before a change, which may invalidate the
    /// client's own credentials.
    pub(crate) async fn new(read: Read, context: &'a Context) -> CommandResult<Self> {
        let mut schema = Schema::default();
        if context.out.is_json() {
            match schema::read(&context.client, read).await {
                Ok(stored) => schema = stored,
                // A client may be allowed to run the command, but not to read. A wrong password is
                // not sent again, because each attempt counts toward the lockout.
                Err(error)
                    if error
                        .rejection()
                        .is_some_and(|why| why.reason != Reason::WrongPassword) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(Self { context, schema })
    }

    /// Prints an account, and in JSON also the revision.
    pub(crate) fn account(&self, account: Account) -> CommandResult {
        let text = account_text(&account);
        self.context.show(&self.account_json(account), text)
    }

    /// Prints a group with these members, and in JSON also the revision.
    pub(crate) fn group(&self, group: Group, members: Option<&[Member]>) -> CommandResult {
        let text = group_text(&group, members.unwrap_or_default());
        let json = GroupJson {
            members: members.map(|members| members.iter().map(Json).collect()),
            ..self.group_json(group)
        };
        self.context.show(&json, text)
    }

    pub(crate) fn account_json(&self, account: Account) -> AccountJson {
        AccountJson::new(account, &self.schema)
    }

    pub(crate) fn group_json<'m>(&self, group: Group) -> GroupJson<'m> {
        GroupJson {
            group: typed::group(group, &self.schema),
            members: None,
        }
    }
}

impl AccountJson {
    pub(crate) fn new(account: Account, schema: &Schema) -> Self {
        if account.kind == SERVICE {
            Self::Service(typed::service_account(account, schema))
        } else {
            Self::User(typed::user(account, schema))
        }
    }
}

/// The reason why an account cannot log in now, if there is one.
pub(crate) fn login_block(account: &Account) -> Option<LoginBlock> {
    let text = |number| {
        let values = values(&account.attributes, default_name(number));
        values.first().map_or("", String::as_str)
    };
    LoginBlock::evaluate(text, Time(now_ms()))
}

/// Formats an account as several lines of text.
pub(crate) fn account_text(account: &Account) -> String {
    let mut rows = Fields::default();
    rows.push("id", &account.id);
    rows.push("username", &account.login_name);
    rows.push("full name", &account.real_name);
    rows.push_if(account.kind == SERVICE, KIND, SERVICE);
    push_attributes(&mut rows, &account.attributes, &account.referenced);
    rows.all("member of", &account.groups);
    let created = (
        account.create_time,
        &*account.create_actor,
        &*account.create_address,
    );
    let changed = (
        account.update_time,
        &*account.update_actor,
        &*account.update_address,
    );
    push_stamps(&mut rows, created, changed, &account.actors);
    rows.push("last login", day(&time(account.last_login_day)));
    rows.push("password", yes_or_no(account.has_password));
    rows.push("etag", &account.etag);
    rows.to_text()
}

fn group_text(group: &Group, members: &[Member]) -> String {
    let mut rows = Fields::default();
    rows.push("id", &group.id);
    rows.push("group name", &group.group_name);
    push_attributes(&mut rows, &group.attributes, &group.referenced);
    rows.all("member of", &group.groups);
    let created = (
        group.create_time,
        &*group.create_actor,
        &*group.create_address,
    );
    let changed = (
        group.update_time,
        &*group.update_actor,
        &*group.update_address,
    );
    push_stamps(&mut rows, created, changed, &group.actors);
    rows.push("etag", &group.etag);
    for member in members {
        // The origin of a member that was only added manually is not worth showing.
        let mut remarks = member.origins.clone();
        if remarks == ["manual"] {
            remarks.clear();
        }
        remarks.extend(member.end_time.map(|end| format!("until {end}")));
        let remark = remarks.join(", ");
        if member.group_name.is_empty() {
            rows.push("member", &with_remark(&member.login_name, &remark));
        } else {
            rows.push("member group", &with_remark(&member.group_name, &remark));
        }
    }
    rows.to_text()
}

/// The time, actor and IP address of a change.
type Stamp<'a> = (Option<Timestamp>, &'a str, &'a str);

/// Adds rows of the form `TIME by AUTHOR from ADDRESS`, without the unknown parts.
fn push_stamps(
    rows: &mut Fields,
    created: Stamp<'_>,
    changed: Stamp<'_>,
    actors: &[ReferencedAccount],
) {
    for (label, (at, actor, address)) in [("created", created), ("changed", changed)] {
        // If the author is an account, `actor` is `account ID`.
        let account = actors.iter().find(|known| actor.ends_with(&known.id));
        let username = account.map_or("", |account| account.login_name.as_str());
        let by = prefixed(" by ", &author(actor, username));
        let from = prefixed(" from ", address);
        rows.push(label, &format!("{}{by}{from}", time(at)));
    }
}

/// Adds a row for each value: the built-in attributes in the order of the schema, then the others
/// by name. References to accounts are shown as usernames, if these are known.
fn push_attributes(rows: &mut Fields, attributes: &[Attribute], referenced: &[ReferencedAccount]) {
    let mut sorted = BTreeMap::new();
    for attribute in attributes {
        let mut builtin = Schema::builtin().rows().iter();
        let position = builtin.position(|row| row.name == attribute.name);
        let key = (position.unwrap_or(usize::MAX), attribute.name.as_str());
        sorted.insert(key, &attribute.values);
    }
    for ((_, name), texts) in sorted {
        // A custom attribute may have the standard name.
        let standard = Schema::standard_name(name);
        let is_taken = !values(attributes, standard).is_empty();
        let label = if is_taken { name } else { standard };
        let label = label.replace('_', " ");
        for value in texts {
            let mut accounts = referenced.iter();
            let account =
                accounts.find(|account| account.attribute == name && account.id == *value);
            let text = account.map_or(value, |account| &account.login_name);
            rows.push(&label, standard_value(name, text));
        }
    }
}

#[cfg(test)]
mod tests {
    use quorid_admin::export::{json_line, record::Record};
    use quorid_formats::csv_line;
    use serde_json::json;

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
        let text = account_text(&with_attributes());
        let text = anstream::adapter::strip_str(&text).to_string();
        assert!(
            text.contains(
                "full name        Ana\n\
                 email            ana@example.org\n\
                 email            a@example.org\n\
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
        let text = anstream::adapter::strip_str(&account_text(&account)).to_string();
        let lines: Vec<_> = text
            .lines()
            .filter(|line| line.starts_with("manager"))
            .collect();
        assert_eq!(lines, ["manager    ben", "manager    0300"]);
        let json = json!(AccountJson::new(account, Schema::builtin()));
        assert_eq!(json["attributes"]["manager"][0], "0200");
        assert_eq!(json.get("referenced"), None);
    }

    #[test]
    fn text_has_all_fields_and_escapes_control_characters() {
        let text = account_text(&account("ana", "A\u{1b}[2Jna"));
        let text = anstream::adapter::strip_str(&text).to_string();
        assert_eq!(
            text,
            "id         0199\n\
             username   ana\n\
             full name  A\\u{1b}[2Jna\n\
             created    2026-11-18T11:06:40.123Z by admin certificate \"olga\" from 127.0.0.1:50000\n\
             changed    2026-11-18T11:06:41Z by account 0199 from [::1]:50001\n\
             password   yes\n\
             etag       7"
        );
    }

    #[test]
    fn json_keeps_an_attribute_that_the_schema_does_not_have() {
        let mut account = with_attributes();
        account.attributes[1].name = "badge".to_owned();
        let json = json!(AccountJson::new(account, Schema::builtin()));
        assert_eq!(json["attributes"]["badge"], json!(["17"]));
    }

    #[test]
    fn values_have_the_order_of_the_columns_and_of_json() {
        let record = Record::from(with_attributes());
        let json = serde_json::to_value(&record).expect("a record is JSON");
        let schema = Schema::builtin();
        let (columns, values) = (Record::columns(schema), record.values(schema));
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
