//! The groups and services of the directory, as a file describes them: with names instead of ids.

use std::collections::{BTreeMap, HashMap};

use futures_util::TryStreamExt as _;
use quorid_api::{
    Account, AccountKinds, AccountName, Attribute, Client, Group, GroupName, HistoryOf, Read,
    proto::ReferencedAccount,
};
use quorid_directory::{AttributeNumber, AttributeSyntax, MANAGED_BY, Schema, SchemaAttribute};

use crate::{Result, names::Names, schema};

/// Attributes that other parts of a file or other programs set, by their usual names.
const FOREIGN: [&str; 21] = [
    "source_id",
    "migrated_values",
    "tried_redirect_uri",
    "tried_logout_uri",
    "login_name",
    "group_name",
    "managed_by",
    "external_id",
    "locked_until",
    "opens_app",
    "grants",
    "scim_address",
    "scim_adopts",
    "scim_deletes",
    "scim_user_name",
    "scim_lacks",
    "scim_brakes_creation",
    "scim_token_address",
    "scim_client_id",
    "scim_scope",
    "webhook_address",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Group,
    Service,
}

impl Kind {
    /// Names an object of this kind in a request for its history.
    pub(super) fn history(self, name: &str) -> HistoryOf {
        match self {
            Self::Group => HistoryOf::Group(GroupName::meant_by(name)),
            Self::Service => HistoryOf::Account(AccountName::meant_by(name)),
        }
    }
}

#[derive(Debug)]
pub(super) struct Stored {
    pub(super) id: String,
    pub(super) etag: String,
    pub(super) name: String,
    pub(super) attributes: BTreeMap<String, Vec<String>>,
}

pub(super) struct Directory {
    pub(super) schema: Schema,
    pub(super) names: Names,
    /// By kind, and name in lower case.
    pub(super) objects: BTreeMap<(Kind, String), Stored>,
    pub(super) services: Vec<Account>,
}

impl Directory {
    pub(super) async fn read(client: &Client) -> Result<Self> {
        let read = Read::Linearizable;
        let schema = schema::read(client, read).await?;
        let groups: Vec<Group> = client.groups(read).try_collect().await?;
        let services: Vec<Account> = client
            .accounts_of(AccountKinds::Services, "", read)
            .try_collect()
            .await?;
        let of_groups = groups.iter().map(|group| (&group.id, &group.group_name));
        let names: HashMap<_, _> = of_groups
            .chain(
                services
                    .iter()
                    .map(|service| (&service.id, &service.login_name)),
            )
            .collect();
        let stored = |kind,
                      [id, etag, name]: [&String; 3],
                      attributes: &[Attribute],
                      referenced: &[ReferencedAccount]| {
            let named = |id: &String| {
                names
                    .get(id)
                    .copied()
                    .or(referenced
                        .iter()
                        .find(|service| service.id == *id)
                        .map(|service| &service.login_name))
                    .cloned()
            };
            let attributes = attributes.iter().map(|attribute| {
                // A reference to something deleted has no name, and no effect.
                let values = if schema.by_name(&attribute.name).is_ok_and(is_reference) {
                    attribute.values.iter().filter_map(named).collect()
                } else {
                    attribute.values.clone()
                };
                (attribute.name.clone(), values)
            });
            let stored = Stored {
                id: id.clone(),
                etag: etag.clone(),
                name: name.clone(),
                attributes: attributes.collect(),
            };
            ((kind, key(name)), stored)
        };
        let of_groups = groups.iter().map(|group| {
            stored(
                Kind::Group,
                [&group.id, &group.etag, &group.group_name],
                &group.attributes,
                &group.referenced,
            )
        });
        let of_services = services.iter().map(|service| {
            stored(
                Kind::Service,
                [&service.id, &service.etag, &service.login_name],
                &service.attributes,
                &service.referenced,
            )
        });
        let objects = of_groups.chain(of_services).collect();
        Ok(Self {
            schema,
            names: Names::read(client, read).await?,
            objects,
            services,
        })
    }

    pub(super) fn get(&self, kind: Kind, name: &str) -> Option<&Stored> {
        self.objects.get(&(kind, key(name)))
    }

    /// The first value of a built-in attribute; empty if there is none.
    pub(super) fn text<'a>(&self, object: &'a Stored, attribute: AttributeNumber) -> &'a str {
        let values = object.attributes.get(self.names.of(attribute));
        values
            .and_then(|values| values.first())
            .map_or("", String::as_str)
    }

    pub(super) fn owner<'a>(&self, object: &'a Stored) -> &'a str {
        self.text(object, MANAGED_BY)
    }
}

/// A name in the form in which names are compared.
pub(super) fn key(name: &str) -> String {
    let normal = AttributeSyntax::GroupName.parse(name);
    normal
        .map_or_else(|_| name.to_owned(), |parsed| parsed.to_string())
        .to_ascii_lowercase()
}

pub(super) fn is_reference(row: &SchemaAttribute) -> bool {
    [AttributeSyntax::Reference, AttributeSyntax::GroupReference].contains(&row.syntax)
}

/// The built-in name of an attribute; empty for one of the site.
pub(super) fn usual_name(row: &SchemaAttribute) -> &'static str {
    Schema::builtin()
        .by_number(row.number)
        .map_or("", |stored| &stored.name)
}

/// Whether the table `attributes` of an entry may have this attribute.
pub(super) fn is_listed(row: &SchemaAttribute) -> bool {
    !row.is_read_only() && !FOREIGN.contains(&usual_name(row))
}
