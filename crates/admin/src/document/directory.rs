//! The groups and services of the directory, as a file describes them: with names instead of ids.
//!
//! The *key* of an object is its name in lower case. A built-in attribute has another name on the
//! server if a custom attribute has taken its own; [`Names`] translates between the two.

use std::collections::{BTreeMap, HashMap};

use futures_util::{StreamExt as _, TryStreamExt as _};
use quorid_api::{
    Account, AccountKinds, AccountName, Attribute, Client, DeleteAccount, DeleteGroup, Group,
    GroupName, HistoryOf, Read,
    proto::{ListDeletedRequest, ReferencedAccount, deleted_object::Object},
};
use quorid_directory::{
    AttributeNumber, AttributeSyntax, MANAGED_BY, Schema, SchemaAttribute, app::App,
};
use quorid_formats::SERVICE;

use crate::{
    Error, Result,
    apps::stored::to_service,
    model::{
        names::{Names, is_set, name_key},
        schema,
    },
};

/// Built-in names of the attributes that are set by other parts of a file or by other tools.
const SET_ELSEWHERE: [&str; 24] = [
    "source_id",
    "source_attributes",
    "source_revocations",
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
    "webhook_events",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Kind {
    Group,
    Service,
}

impl Kind {
    /// The name in output.
    pub(super) fn label(self) -> &'static str {
        match self {
            Self::Group => "group",
            Self::Service => "service",
        }
    }

    /// Names an object of this kind in a request for its history.
    pub(super) fn history(self, name: &str) -> HistoryOf {
        match self {
            Self::Group => HistoryOf::Group(GroupName::meant_by(name)),
            Self::Service => HistoryOf::Account(AccountName::meant_by(name)),
        }
    }
}

/// A group or a service as the directory has it.
#[derive(Debug, Default)]
pub(super) struct StoredObject {
    pub(super) id: String,
    pub(super) etag: String,
    pub(super) name: String,
    /// With their names on the server. In a `Directory`, they are sorted, and references are
    /// names. In a `DeletedObject`, references are ids.
    pub(super) attributes: Vec<Attribute>,
}

impl StoredObject {
    pub(super) async fn delete(&self, kind: Kind, client: &Client) -> Result {
        let deleted = match kind {
            Kind::Group => {
                let removal = DeleteGroup {
                    group: GroupName::meant_by(&self.id),
                    etag: None,
                    request_id: None,
                };
                client.delete_group(removal).await
            }
            Kind::Service => {
                let removal = DeleteAccount::of(AccountName::meant_by(&self.id));
                client.delete_account(removal).await
            }
        };
        deleted
            .map_err(|error| Error::from(error).context(&format!("cannot delete `{}`", self.name)))
    }
}

/// The schema, groups and services as they were read from the server, with planned renames of
/// groups applied.
pub(super) struct Directory {
    pub(super) schema: Schema,
    pub(super) names: Names,
    /// By kind, and name in lower case.
    pub(super) objects: BTreeMap<(Kind, String), StoredObject>,
    /// The services of `objects` again, as the server has returned them.
    pub(super) services: Vec<Account>,
    /// The keys of `objects` by their ids, before any renaming.
    keys: HashMap<String, (Kind, String)>,
    /// Maps the current key of each group that will be renamed to its new key.
    renamed: HashMap<String, String>,
}

/// A deleted object that can be restored.
pub(super) struct DeletedObject {
    pub(super) kind: Kind,
    pub(super) stored: StoredObject,
}

impl DeletedObject {
    /// Reads the deleted groups and services.
    pub(super) async fn read(client: &Client) -> Result<Vec<Self>> {
        let request = ListDeletedRequest {
            read: Some(client.read_options(Read::Linearizable)),
            ..ListDeletedRequest::default()
        };
        let all = client.list(request).try_filter_map(|deleted| async move {
            let (kind, id, name, attributes) = match deleted.object {
                Some(Object::Group(group)) => {
                    (Kind::Group, group.id, group.group_name, group.attributes)
                }
                Some(Object::Account(account)) if account.kind == SERVICE => (
                    Kind::Service,
                    account.id,
                    account.login_name,
                    account.attributes,
                ),
                Some(Object::Account(_)) | None => return Ok(None),
            };
            let stored = StoredObject {
                id,
                etag: String::new(),
                name,
                attributes,
            };
            Ok(Some(Self { kind, stored }))
        });
        Ok(all.boxed().try_collect().await?)
    }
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
        let mut by_id: HashMap<&String, &String> = HashMap::new();
        by_id.extend(groups.iter().map(|group| (&group.id, &group.group_name)));
        by_id.extend(services.iter().map(|app| (&app.id, &app.login_name)));
        // Replaces ids by names. Users are not in `by_id`: their names come with the object, in
        // `referenced`. A reference to something deleted has no name and no effect, and is dropped.
        let resolve = |attributes: &[Attribute], referenced: &[ReferencedAccount]| {
            let name_of = |id: &String| {
                let account = referenced.iter().find(|account| account.id == *id);
                let username = account.map(|account| &account.login_name);
                by_id.get(id).copied().or(username).cloned()
            };
            let mut resolved = attributes.to_vec();
            for Attribute { name, values } in &mut resolved {
                if schema.by_name(name).is_ok_and(is_reference) {
                    *values = values.iter().filter_map(name_of).collect();
                }
            }
            resolved.sort_by(|left, right| left.name.cmp(&right.name));
            resolved
        };
        let mut objects = BTreeMap::new();
        for group in &groups {
            let stored = StoredObject {
                id: group.id.clone(),
                etag: group.etag.clone(),
                name: group.group_name.clone(),
                attributes: resolve(&group.attributes, &group.referenced),
            };
            objects.insert((Kind::Group, name_key(&stored.name)), stored);
        }
        for service in &services {
            let stored = StoredObject {
                id: service.id.clone(),
                etag: service.etag.clone(),
                name: service.login_name.clone(),
                attributes: resolve(&service.attributes, &service.referenced),
            };
            objects.insert((Kind::Service, name_key(&stored.name)), stored);
        }
        Ok(Self {
            keys: objects
                .iter()
                .map(|(key, stored)| (stored.id.clone(), key.clone()))
                .collect(),
            schema,
            names: Names::read(client, read).await?,
            objects,
            services,
            renamed: HashMap::new(),
        })
    }

    /// Treats a group as if it had been renamed, also in the attributes that refer to it.
    pub(super) fn rename_group(&mut self, old: &str, new: &str) {
        if let Some(mut group) = self.objects.remove(&(Kind::Group, name_key(old))) {
            new.clone_into(&mut group.name);
            self.objects.insert((Kind::Group, name_key(new)), group);
        }
        let is_group = |row: &SchemaAttribute| row.syntax == AttributeSyntax::GroupReference;
        let objects = self.objects.values_mut();
        for Attribute { name, values } in objects.flat_map(|stored| &mut stored.attributes) {
            if self.schema.by_name(name).is_ok_and(is_group) {
                for value in values
                    .iter_mut()
                    .filter(|value| name_key(value) == name_key(old))
                {
                    new.clone_into(value);
                }
            }
        }
        self.renamed.insert(name_key(old), name_key(new));
    }

    /// The key for a group name from the server, with planned renames applied.
    pub(super) fn group_key(&self, name: &str) -> String {
        let stored = name_key(name);
        self.renamed.get(&stored).cloned().unwrap_or(stored)
    }

    /// Whether an app authenticates with a client secret.
    pub(super) fn needs_secret(&self, app: &StoredObject) -> bool {
        let mut account = self.service(&app.id).cloned().unwrap_or_default();
        self.names.normalize(&mut account.attributes);
        App::parse(&to_service(&account)).needs_secret()
    }

    /// The service account with this id, as the server has returned it.
    pub(super) fn service(&self, id: &str) -> Option<&Account> {
        self.services.iter().find(|service| service.id == id)
    }

    /// All values of a built-in attribute.
    pub(super) fn values<'a>(
        &self,
        object: &'a StoredObject,
        attribute: AttributeNumber,
    ) -> &'a [String] {
        self.names.values(&object.attributes, attribute)
    }

    pub(super) fn get(&self, kind: Kind, name: &str) -> Option<&StoredObject> {
        self.objects.get(&(kind, name_key(name)))
    }

    /// Looks under the name that was read, so it misses a group after `rename_group`.
    pub(super) fn by_id(&self, id: &str) -> Option<&StoredObject> {
        self.objects.get(self.keys.get(id)?)
    }

    /// The kind and the key of the object with this id, with planned renames applied.
    pub(super) fn key_by_id(&self, id: &str) -> Option<(Kind, String)> {
        let (kind, key) = self.keys.get(id)?;
        Some(match kind {
            Kind::Group => (Kind::Group, self.group_key(key)),
            Kind::Service => (Kind::Service, key.clone()),
        })
    }

    /// The first value of a built-in attribute; empty if there is none.
    pub(super) fn text<'a>(&self, object: &'a StoredObject, attribute: AttributeNumber) -> &'a str {
        self.values(object, attribute)
            .first()
            .map_or("", String::as_str)
    }

    /// Whether a built-in boolean attribute is set.
    pub(super) fn is_set(&self, object: &StoredObject, attribute: AttributeNumber) -> bool {
        is_set(self.values(object, attribute))
    }

    /// The object's `managed_by`; empty if it has none.
    pub(super) fn owner<'a>(&self, object: &'a StoredObject) -> &'a str {
        self.text(object, MANAGED_BY)
    }
}

pub(super) fn is_reference(row: &SchemaAttribute) -> bool {
    row.syntax.is_reference()
}

/// The built-in name of an attribute; empty for a custom attribute.
pub(super) fn builtin_name(row: &SchemaAttribute) -> &'static str {
    Schema::builtin()
        .by_number(row.number)
        .map_or("", |stored| &stored.name)
}

/// Whether the table `attributes` of an entry may have this attribute.
pub(super) fn is_allowed_in_attributes_table(row: &SchemaAttribute) -> bool {
    !row.is_read_only() && !SET_ELSEWHERE.contains(&builtin_name(row))
}
