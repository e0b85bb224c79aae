//! Turns the entries of a document into the objects that they describe.

use std::collections::BTreeSet;

use quorid_api::Client;
use quorid_directory::{KEYCLOAK_SOURCE, MANAGED_BY, PresentedToken, Schema, SchemaAttribute};

use super::Options;
use crate::{
    Error, Result, apps,
    apps::{attribute::KEYED_ATTRIBUTES, batch::Batch},
    document::{
        directory::{Directory, Kind, builtin_name, is_allowed_in_attributes_table},
        file::Document,
        members::Members,
        object::Object,
        providers::{ProviderUpdate, has_provider_key},
    },
    model::{
        entry::{Attributes, Entry},
        names::{builtin_row, name_key},
    },
};

/// An entry of the file that is stored as a group or a service account.
pub(super) struct Spec {
    /// The table that the entry is in: `provider`, `group`, `service` or `app`.
    pub(super) label: &'static str,
    pub(super) object: Object,
    /// The settings to store, if it is a provider and they differ.
    pub(super) provider: Option<ProviderUpdate>,
    /// Number of client secrets that the entry of an app accepts.
    pub(super) secret_count: Option<usize>,
}

impl Spec {
    pub(super) fn is_app(&self) -> bool {
        self.label == "app"
    }

    /// The plan of its app, if it is one.
    pub(super) fn app<'a>(&self, apps: &'a Batch) -> Option<&'a apps::plan::Plan> {
        apps.iter()
            .find(|app| self.is_app() && app.spec.name.eq_ignore_ascii_case(&self.object.name))
    }

    /// Leaves the attributes that the app's own plan manages to it: they never count as omitted.
    pub(super) fn exclude_app_attributes(&mut self, apps: &Batch) {
        if let Some(app) = self.app(apps) {
            let names = Schema::builtin().rows().iter().map(builtin_name);
            self.object
                .set_by_dedicated_keys
                .extend(names.filter(|name| app.decides(name)));
        }
    }

    /// Drops the listed members who do not exist.
    pub(super) fn drop_absent_users(&mut self, absent: &BTreeSet<String>) {
        if let Some(users) = &mut self.object.members.users {
            users.retain(|name| !absent.contains(name));
        }
    }
}

/// Builds the part of a [`Spec`] that all kinds of entries share.
struct Reader<'a> {
    /// The document's `managed_by`.
    owner: Option<&'a String>,
    /// Whether the document sets `whole`, and so claims to be complete.
    is_whole: bool,
    schema: &'a Schema,
    directory: &'a Directory,
}

/// Validates each entry on its own. Providers come first, because saving one can fail in ways that
/// a dry run does not detect.
pub(super) async fn read(
    document: &Document,
    options: &Options,
    schema: &Schema,
    directory: &Directory,
    client: &Client,
) -> Result<Vec<Spec>> {
    let reader = Reader {
        owner: document.managed_by.as_ref(),
        is_whole: document.whole.is_some(),
        schema,
        directory,
    };
    let providers = if document.provider.is_empty() {
        Vec::new()
    } else {
        client.providers(None).await?
    };
    let mut all = Vec::new();
    for Entry { place, value } in &document.provider {
        let mut spec = reader.read("provider", &value.name, place, &value.attributes)?;
        let stored = providers.iter().find(|provider| {
            let settings = provider.settings.as_ref();
            settings.is_some_and(|settings| settings.name == name_key(&value.name))
        });
        if stored.is_none() && spec.object.stored(directory).is_some() {
            let why = "a service account that is not an identity provider already has this name";
            return Err(Error::input(why).context(place));
        }
        spec.provider = ProviderUpdate::new(&value.message, value.secret.as_ref(), stored)
            .map_err(|error| error.context(place))?;
        all.push(spec);
    }
    for Entry { place, value } in &document.group {
        let mut spec = reader.read("group", &value.name, place, &value.attributes)?;
        let members = Members::from_entry(value, document.whole.map(|_| options.now));
        spec.object.members = members.map_err(|error| error.context(place))?;
        all.push(spec);
    }
    for Entry { place, value } in &document.service {
        all.push(reader.read("service", &value.name, place, &value.attributes)?);
    }
    for Entry { place, value } in &document.app {
        let mut spec = reader.read("app", &value.name, place, &value.attributes)?;
        if let Some(secret) = &value.secret
            && !PresentedToken::can_be_chosen(secret.reveal())
        {
            let why = format!(
                "its secret must be {} to 512 random ASCII characters, without spaces",
                PresentedToken::CHOSEN_CHARS_MIN
            );
            return Err(Error::input(why)
                .context(place)
                .hint("openssl rand -hex 32"));
        }
        spec.object.secret.clone_from(&value.secret);
        spec.secret_count = value.secret_count;
        all.push(spec);
    }
    Ok(all)
}

impl Reader<'_> {
    fn read(
        &self,
        label: &'static str,
        name: &str,
        place: &str,
        attributes: &Attributes,
    ) -> Result<Spec> {
        let kind = match label {
            "group" => Kind::Group,
            _ => Kind::Service,
        };
        let mut object = Object::new(kind, name, place);
        // An attribute with a key of its own in the entry is not allowed in its `attributes` table.
        let has_own_key = |row: &SchemaAttribute| match (label, builtin_name(row)) {
            ("app", name) => KEYED_ATTRIBUTES.contains(&name),
            ("provider", name) => has_provider_key(name),
            _ => false,
        };
        let keyed = Schema::builtin()
            .rows()
            .iter()
            .filter(|row| has_own_key(row));
        object.set_by_dedicated_keys = keyed.map(builtin_name).collect();
        // A whole object loses the attributes that its entry omits. That applies to all entries of
        // a file with `whole`, and to the groups and services of a file with `managed_by`.
        object.removes_omitted =
            self.is_whole || (self.owner.is_some() && ["group", "service"].contains(&label));
        let is_allowed =
            |row: &SchemaAttribute| is_allowed_in_attributes_table(row) && !has_own_key(row);
        let checked = object
            .set_all(self.schema, attributes, is_allowed)
            .and_then(|()| self.set_owner(&mut object));
        checked.map_err(|error| error.context(place))?;
        Ok(Spec {
            label,
            object,
            provider: None,
            secret_count: None,
        })
    }

    /// Marks an object as the document's, unless it belongs to another file. An object from a
    /// migration may be taken over.
    fn set_owner(&self, object: &mut Object) -> Result {
        let Some(owner) = self.owner else {
            return Ok(());
        };
        // Empty if the object is new or unmanaged.
        let current_owner = object
            .stored(self.directory)
            .map_or("", |stored| self.directory.owner(stored));
        if !current_owner.is_empty()
            && current_owner != owner
            && !current_owner.starts_with(KEYCLOAK_SOURCE)
        {
            return Err(object.name_taken_error(current_owner, owner));
        }
        let row = builtin_row(self.schema, MANAGED_BY);
        object.set(row, std::slice::from_ref(owner))
    }
}
