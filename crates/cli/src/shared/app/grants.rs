//! Scopes of APIs and roles of apps, with the groups that grant them.
//!
//! Both are values `SERVICE:NAME` of a group's attribute `grants`. A value that belongs to no scope is a role.

use std::collections::{BTreeMap, BTreeSet};

use quorid_api::{Account, Group};
use quorid_directory::grant_value;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::record::{API_SCOPE, AppGroups, GRANTS, REDIRECT_URI, values};
use crate::shared::record::{self, Fields};

/// A scope or a role, with the names of the groups whose members have it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Grant {
    pub(crate) name: String,
    pub(crate) groups: Vec<String>,
}

impl Grant {
    /// Parses the option `--scope NAME[=GROUP]`.
    pub(crate) fn parse_scope(text: &str) -> Result<Self, &'static str> {
        if text.contains('=') {
            return Self::parse_role(text);
        }
        Ok(Self {
            name: text.to_owned(),
            groups: Vec::new(),
        })
    }

    /// Parses the option `--role NAME=GROUP`.
    pub(crate) fn parse_role(text: &str) -> Result<Self, &'static str> {
        let pair = text.split_once('=').filter(|(_, group)| !group.is_empty());
        let (name, group) = pair.ok_or("write it as NAME=GROUP")?;
        Ok(Self {
            name: name.to_owned(),
            groups: vec![group.to_owned()],
        })
    }

    /// Reads a file's table from names to groups.
    pub(crate) fn table<'de, D: Deserializer<'de>>(file: D) -> Result<Option<Vec<Self>>, D::Error> {
        let table = Option::<BTreeMap<String, Vec<String>>>::deserialize(file)?;
        let grant = |(name, groups)| Self { name, groups };
        Ok(table.map(|table| table.into_iter().map(grant).collect()))
    }

    /// The reverse of [`table`](Self::table).
    pub(crate) fn write_table<S: Serializer>(
        grants: &Option<Vec<Self>>,
        file: S,
    ) -> Result<S::Ok, S::Error> {
        file.collect_map(grants.iter().flatten().map(|it| (&it.name, &it.groups)))
    }

    fn to_text(&self) -> String {
        match self.groups.as_slice() {
            [] => format!("{}, granted by no group", self.name),
            groups => format!("{}, granted by {}", self.name, groups.join(", ")),
        }
    }
}

/// The stored scopes and roles of one service.
#[derive(Debug, Serialize)]
pub(crate) struct Grants {
    pub(crate) api_scopes: Vec<Grant>,
    pub(crate) roles: Vec<Grant>,
}

impl Grants {
    pub(crate) fn of(account: &Account, access: &AppGroups) -> Self {
        let service = account.login_name.as_str();
        let grant = |name: &str, value: &str| {
            let groups = access.granted(service).filter(|(_, it)| *it == value);
            Grant {
                name: name.to_owned(),
                groups: groups.map(|(group, _)| group.group_name.clone()).collect(),
            }
        };
        let mut roles = BTreeSet::new();
        if !values(account, REDIRECT_URI).is_empty() {
            roles.extend(access.granted(service).map(|(_, value)| value));
        }
        let mut api_scopes = Vec::new();
        for scope in values(account, API_SCOPE) {
            let value = grant_value(service, scope);
            roles.remove(value.as_str());
            api_scopes.push(grant(scope, &value));
        }
        let role = |value: &str| grant(&value[service.len() + 1..], value);
        let roles = roles.into_iter().map(role).collect();
        Self { api_scopes, roles }
    }

    pub(crate) fn add_rows(&self, rows: &mut Fields) {
        for scope in &self.api_scopes {
            rows.push("API scope", &scope.to_text());
        }
        for role in &self.roles {
            rows.push("role", &role.to_text());
        }
    }
}

impl AppGroups {
    /// Each value of `grants` that names `service`, with its group.
    pub(crate) fn granted<'a>(
        &'a self,
        service: &'a str,
    ) -> impl Iterator<Item = (&'a Group, &'a str)> {
        self.all().flat_map(move |group| {
            let values = record::values(&group.attributes, GRANTS).iter();
            values
                .filter(move |it| {
                    it.strip_prefix(service)
                        .is_some_and(|it| it.starts_with(':'))
                })
                .map(move |value| (group, value.as_str()))
        })
    }
}
