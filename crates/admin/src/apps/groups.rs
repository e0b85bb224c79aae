//! The groups that have access to apps, and those that grant the scopes of APIs and the roles of
//! apps.
//!
//! Scopes and roles are values `SERVICE:NAME` of a group's attribute `grants`. A value that belongs
//! to no scope is a role.

use std::{
    collections::{BTreeMap, BTreeSet},
    future::ready,
};

use futures_util::TryStreamExt as _;
use quorid_api::{Account, Attribute, Client, Group, Read};
use quorid_directory::{
    AttributeValue, DirectoryObject, SearchFilter, access::OpenTo, app::App, grant_value,
};
use quorid_service::{Reader, ServiceError};
use serde::{Serialize, Serializer};

use super::{
    attribute::{API_SCOPE, GRANTS, OPEN_TO, OPENS_APP},
    stored::{to_service, values},
};
use crate::{
    Result,
    model::{names, names::Names},
};

/// A scope or a role, with the names of the groups whose members have it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Grant {
    /// Name of the scope or role.
    pub name: String,
    /// Names of the groups that grant it.
    pub groups: Vec<String>,
}

impl Grant {
    /// Converts a file's table, which maps each scope or role to its groups.
    pub(crate) fn from_table(table: BTreeMap<String, Vec<String>>) -> Vec<Self> {
        let grant = |(name, groups)| Self { name, groups };
        table.into_iter().map(grant).collect()
    }

    /// The reverse of [`from_table`](Self::from_table).
    pub(crate) fn write_table<S: Serializer>(
        grants: &Option<Vec<Self>>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        let grants = grants.iter().flatten();
        serializer.collect_map(grants.map(|grant| (&grant.name, &grant.groups)))
    }
}

/// The stored scopes and roles of one service.
#[derive(Debug, Serialize)]
pub struct Grants {
    /// Each scope of an API, including those that no group grants.
    pub api_scopes: Vec<Grant>,
    /// Each role that a group grants.
    pub roles: Vec<Grant>,
}

impl Grants {
    /// Splits the groups' grants for an account into scopes and roles.
    pub fn read(account: &Account, access: &AppGroups) -> Self {
        let service = account.login_name.as_str();
        // The scope or role `name`, with the groups that have `value` in `grants`.
        let grant = |name: &str, value: &str| {
            let groups = access
                .granted(service)
                .filter(|(_, granted)| *granted == value);
            Grant {
                name: name.to_owned(),
                groups: groups.map(|(group, _)| group.group_name.clone()).collect(),
            }
        };
        // Start with all granted values. Those that are not scopes remain as roles.
        let mut roles = BTreeSet::new();
        // Only a service for which tokens are issued can have roles.
        if App::parse(&to_service(account)).is_audience() {
            roles.extend(access.granted(service).map(|(_, value)| value));
        }
        let mut api_scopes = Vec::new();
        for scope in values(account, API_SCOPE) {
            let value = grant_value(service, scope);
            roles.remove(value.as_str());
            api_scopes.push(grant(scope, &value));
        }
        // The role's name follows the prefix `SERVICE:`.
        let role = |value: &str| grant(&value[service.len() + 1..], value);
        let roles = roles.into_iter().map(role).collect();
        Self { api_scopes, roles }
    }
}

/// The groups that have access to apps, or grant scopes and roles.
#[derive(Debug, Default)]
pub struct AppGroups(Vec<Group>);

impl AppGroups {
    /// Finds the groups with access to each app. Reads all groups, because the API cannot search
    /// groups by app.
    pub async fn read(client: &Client, read: Read) -> Result<Self> {
        let names = Names::read(client, read).await?;
        let concerns_apps = |group: &Group| {
            let has = |name| !names::values(&group.attributes, name).is_empty();
            ready(has(OPENS_APP) || has(GRANTS))
        };
        let groups = client.groups(read).map_ok(|mut group| {
            names.normalize(&mut group.attributes);
            group
        });
        Ok(Self(groups.try_filter(concerns_apps).try_collect().await?))
    }

    /// Finds only the groups of one app, by indexes. They have the order that [`read`](Self::read)
    /// gives them, on which the app's etag depends.
    pub(super) async fn search(app: &Account, reader: &Reader) -> Result<Self, ServiceError> {
        let id = AttributeValue::Text(app.id.clone());
        let opens_app = SearchFilter::equal(quorid_directory::OPENS_APP, id);
        let mut groups = reader.groups_by_name(opens_app).await?;
        groups.extend(reader.groups_that_grant(&app.login_name).await?);
        groups.sort_by_cached_key(|group| group.group_name().to_ascii_lowercase());
        groups.dedup_by_key(|group| group.id);
        Ok(Self(groups.iter().map(to_group).collect()))
    }

    /// Every group that has access to an app or grants something. A group can occur twice.
    pub fn all(&self) -> impl Iterator<Item = &Group> {
        self.0.iter()
    }

    /// Who has access to an app: everybody, or the groups with these names.
    pub fn open_to(&self, app: &Account) -> OpenTo<String> {
        // `open_to` has at most one value, so this is that value or an empty string.
        OpenTo::new(&values(app, OPEN_TO).concat(), self.group_names(app))
    }

    /// Names of the groups that have access to an app.
    pub(super) fn group_names(&self, app: &Account) -> Vec<String> {
        let groups = self.groups_of(&app.id);
        groups.map(|group| group.group_name.clone()).collect()
    }

    /// The groups that have access to the app with this id.
    pub fn groups_of(&self, app_id: &str) -> impl Iterator<Item = &Group> {
        let apps = |attributes| names::values(attributes, OPENS_APP).iter();
        self.0
            .iter()
            .filter(move |group| apps(&group.attributes).any(|id| id == app_id))
    }

    /// Each value of `grants` that names `service`, with its group.
    pub fn granted<'a>(&'a self, service: &'a str) -> impl Iterator<Item = (&'a Group, &'a str)> {
        self.all().flat_map(move |group| {
            let values = names::values(&group.attributes, GRANTS).iter();
            values
                .filter(move |grant| {
                    grant
                        .strip_prefix(service)
                        .is_some_and(|rest| rest.starts_with(':'))
                })
                .map(move |value| (group, value.as_str()))
        })
    }
}

/// The parts of a stored group that concern apps, with the default names of attributes.
fn to_group(group: &DirectoryObject) -> Group {
    let attributes =
        [quorid_directory::OPENS_APP, quorid_directory::GRANTS].map(|number| Attribute {
            name: names::default_name(number).to_owned(),
            values: group
                .values(number)
                .iter()
                .map(ToString::to_string)
                .collect(),
        });
    Group {
        id: group.id.to_string(),
        group_name: group.group_name().to_owned(),
        attributes: attributes.into(),
        ..Group::default()
    }
}
