//! Turns the entries of a document into the objects that they describe.

use quorid_api::Client;
use quorid_directory::{MANAGED_BY, PresentedToken, Schema, SchemaAttribute};

use super::Options;
use crate::{
    Error, Result,
    app::attribute::KEYED_ATTRIBUTES,
    document::{
        directory::{Directory, Kind, is_listed, key, usual_name},
        file::Document,
        members::Members,
        object::Object,
        providers::{Saving, set_permissions},
    },
    entry::Attributes,
};

/// Beginning of the `managed_by` of a migration. A file may take over its objects.
const MIGRATED: &str = "keycloak:";

/// An entry that is a group or a service account.
pub(super) struct Wanted {
    /// The part of the file, such as `app`.
    pub(super) label: &'static str,
    pub(super) object: Object,
    /// The settings to store, if it is a provider and they differ.
    pub(super) provider: Option<Saving>,
}

struct Reader<'a> {
    owner: Option<&'a String>,
    options: Options,
    schema: &'a Schema,
    directory: &'a Directory,
}

/// Checks each entry by itself. Providers come first, because their servers may refuse what no dry run shows.
pub(super) async fn read(
    document: &Document,
    options: Options,
    schema: &Schema,
    directory: &Directory,
    client: &Client,
) -> Result<Vec<Wanted>> {
    let reader = Reader {
        owner: document.managed_by.as_ref(),
        options,
        schema,
        directory,
    };
    let providers = if document.provider.is_empty() {
        Vec::new()
    } else {
        client.providers(None).await?
    };
    let mut all = Vec::new();
    for entry in &document.provider {
        let mut wanted = reader.wanted(
            "provider",
            &entry.value.name,
            &entry.place,
            &entry.value.attributes,
        )?;
        let stored = providers.iter().find(|provider| {
            provider
                .settings
                .as_ref()
                .is_some_and(|settings| settings.name == key(&entry.value.name))
        });
        if stored.is_none() && wanted.object.stored(directory).is_some() {
            return Err(
                Error::input("a service that is no provider has this name").after(&entry.place)
            );
        }
        if !options.is_migration {
            set_permissions(&entry.value, schema, &mut wanted.object)?;
        }
        wanted.provider =
            Saving::new(&entry.value, stored).map_err(|error| error.after(&entry.place))?;
        all.push(wanted);
    }
    for entry in &document.group {
        let mut wanted = reader.wanted(
            "group",
            &entry.value.name,
            &entry.place,
            &entry.value.attributes,
        )?;
        wanted.object.members = Members::of(&entry.value);
        all.push(wanted);
    }
    for entry in &document.service {
        let mut wanted = reader.wanted(
            "service",
            &entry.value.name,
            &entry.place,
            &entry.value.attributes,
        )?;
        wanted.object.secret.clone_from(&entry.value.secret);
        all.push(wanted);
    }
    for entry in &document.app {
        let mut wanted = reader.wanted(
            "app",
            &entry.value.name,
            &entry.place,
            &entry.value.attributes,
        )?;
        wanted.object.secret.clone_from(&entry.value.secret);
        if wanted
            .object
            .secret
            .as_ref()
            .is_some_and(|secret| !PresentedToken::can_be_chosen(secret.reveal()))
        {
            let why = format!(
                "its secret needs {} to 512 random ASCII characters, without spaces",
                PresentedToken::CHOSEN_CHARS_MIN
            );
            return Err(Error::input(why)
                .after(&entry.place)
                .hint("openssl rand -hex 32"));
        }
        all.push(wanted);
    }
    Ok(all)
}

impl Reader<'_> {
    fn wanted(
        &self,
        label: &'static str,
        name: &str,
        place: &str,
        attributes: &Attributes,
    ) -> Result<Wanted> {
        let mut object = Object::new(
            if label == "group" {
                Kind::Group
            } else {
                Kind::Service
            },
            name,
            place,
        );
        let has_own_key = |row: &SchemaAttribute| match (label, usual_name(row)) {
            ("app", name) => KEYED_ATTRIBUTES.contains(&name),
            ("provider", name) => name.starts_with("provider_") || name == "app_name",
            _ => false,
        };
        let is_allowed = |row: &SchemaAttribute| {
            self.options.is_migration || is_listed(row) && !has_own_key(row)
        };
        let checked = object
            .set_all(self.schema, attributes, is_allowed)
            .and_then(|()| self.own(label, &mut object));
        checked.map_err(|error| error.after(place))?;
        Ok(Wanted {
            label,
            object,
            provider: None,
        })
    }

    /// Marks an object as the document's, unless it belongs to something else.
    fn own(&self, label: &str, object: &mut Object) -> Result {
        let Some(owner) = self.owner else {
            return Ok(());
        };
        match object
            .stored(self.directory)
            .map(|stored| self.directory.owner(stored))
        {
            None => {}
            Some(other) if other == owner => {}
            // An interrupted run may have saved a provider, and not marked it yet.
            Some("") if label == "provider" && self.options.is_migration => {}
            Some(other)
                if !self.options.is_migration
                    && (other.is_empty() || other.starts_with(MIGRATED)) => {}
            Some(other) => {
                let command = if object.kind == Kind::Group {
                    "quorid group modify"
                } else {
                    "quorid modify"
                };
                let whose = if other.is_empty() {
                    "one that was made here".to_owned()
                } else {
                    format!("one that is managed by `{other}`")
                };
                let failure = Error::input(format!("its name is taken, by {whose}"));
                return Err(failure.hint(format!("another name for one of them; or, if they are the same: {command} '{}' --set 'managed_by={owner}'", object.name)));
            }
        }
        object.is_whole = !self.options.is_migration && ["group", "service"].contains(&label);
        object.set(
            self.schema
                .by_number(MANAGED_BY)
                .expect("the attribute is built in"),
            std::slice::from_ref(owner),
        )
    }
}
