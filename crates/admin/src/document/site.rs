//! The parts of a file that concern the whole directory: single sign-on, attributes and settings.
//!
//! Each function compares one part of the file with the directory, and returns the [`Step`]s that
//! remove the differences. With [`Whole::Directory`], the file claims to be complete, so values
//! that it omits are reset.

mod operation;
mod sources;

use std::{collections::BTreeSet, slice};

use quorid_api::{
    AttributeDefinition, ChangeSsoRequest, Client, Setting, SettingChange, SsoConfiguration,
    proto::{self, AddAttributeRequest, ChangeSiteRequest, SetSourceRequest},
};
use quorid_directory::{AttributeNumber, Schema, SiteText};

pub(super) use self::{
    operation::{email_and_backups, export},
    sources::Sources,
};
use super::{
    difference::{Action, Difference},
    file::{Document, SsoEntry, Whole},
    plan::Progress,
};
use crate::{
    Change, Error, Result,
    authentication::requirement::Warnings,
    model::{
        entry::{Values, non_default},
        schema,
    },
    site::{domain::StrandedUsers, settings},
};

/// A change of the whole directory.
pub(super) struct Step {
    pub(super) difference: Difference,
    pub(super) warnings: Vec<String>,
    /// Location in the file, with which an error message begins.
    place: String,
    request: Request,
}

enum Request {
    Sso(ChangeSsoRequest),
    Site(Box<ChangeSiteRequest>),
    Source(Box<SetSourceRequest>),
    Attribute(AttributeDefinition),
    Settings(Vec<SettingChange>),
}

impl Step {
    pub(super) async fn execute<P: Progress>(
        &self,
        client: &Client,
        progress: &mut P,
    ) -> Result<(), P::Error> {
        let result = match &self.request {
            Request::Sso(change) => client.change_sso(change.clone()).await.map(drop),
            Request::Site(change) => client.change_site((**change).clone()).await.map(drop),
            Request::Source(source) => client.set_source((**source).clone()).await.map(drop),
            Request::Attribute(attribute) => client
                .call(AddAttributeRequest {
                    attribute: Some(attribute.clone()),
                    ..AddAttributeRequest::default()
                })
                .await
                .map(drop),
            Request::Settings(changes) => {
                let warnings = Warnings::for_settings(client, changes).await;
                client
                    .change_settings(changes.clone(), None)
                    .await
                    .map(|_| warnings.0.iter().for_each(|warning| progress.warn(warning)))
            }
        };
        result.map_err(|error| Error::from(error).context(&self.place))?;
        progress.done(&self.difference, None)
    }
}

/// Compares single sign-on. Fails if the file needs it, and neither it nor the directory has an
/// issuer.
pub(super) async fn sso(document: &Document, client: &Client) -> Result<Option<Step>> {
    if !needs_sso(document) {
        return Ok(None);
    }
    let stored = client.sso().await?;
    let empty_entry = SsoEntry::default();
    let (place, entry) = match &document.sso {
        Some(sso) => (sso.place.as_str(), &sso.value),
        None => ("the file", &empty_entry),
    };
    // The stored issuer is empty until single sign-on is set up.
    let issuer = match &entry.issuer {
        Some(issuer) => issuer.trim_end_matches('/'),
        None => stored.issuer.as_str(),
    };
    if issuer.is_empty() {
        let failure = Error::input("single sign-on is not set up").context(place);
        return Err(
            failure.hint("issuer = \"https://id.example.org\" under [sso], or quorid sso init")
        );
    }
    let replaces_issuer = !stored.issuer.is_empty() && stored.issuer != issuer;
    // Replacing the issuer breaks apps and passkeys, so the file must name the old one.
    let former_issuer = entry.former_issuer.as_deref().unwrap_or_default();
    if replaces_issuer && former_issuer.trim_end_matches('/') != stored.issuer {
        let failure = Error::input(format!(
            "this cluster has the issuer {}; is the file for a different cluster?",
            stored.issuer
        ));
        return Err(failure
            .context(place)
            .hint(format!("quorid sso init {issuer} --replace")));
    }
    let warnings = if replaces_issuer {
        StrandedUsers::find(issuer, client).await?.warnings()
    } else {
        Vec::new()
    };
    let (request, changes) = compare_sso(document, entry, &stored, issuer, replaces_issuer);
    let difference = Difference::new("single sign-on", "", stored.issuer.is_empty(), changes);
    Ok(difference.map(|difference| Step {
        difference,
        warnings,
        place: place.to_owned(),
        request: Request::Sso(request),
    }))
}

/// Whether the file configures single sign-on, or has a part that depends on it. Storing a secret,
/// such as a source's password, does.
fn needs_sso(document: &Document) -> bool {
    let mut sources = document.source.iter();
    document.sso.is_some()
        || document.mail.is_some()
        || document.backups.is_some()
        || sources.any(|source| source.value.secret.is_some())
        || !document.app.is_empty()
        || !document.provider.is_empty()
        || !document.receiver.is_empty()
}

/// Returns the request that makes the `stored` configuration match `entry`, and the changes to
/// display. `issuer` is the issuer after the run.
fn compare_sso(
    document: &Document,
    entry: &SsoEntry,
    stored: &SsoConfiguration,
    issuer: &str,
    replaces_issuer: bool,
) -> (ChangeSsoRequest, Vec<Change>) {
    // The request has only the values that differ. If the file describes the whole directory, an
    // omitted name, color or text is cleared, by sending an empty string.
    let clear_if_whole = || (document.whole == Some(Whole::Directory)).then(String::new);
    let mut request = ChangeSsoRequest {
        issuer: if stored.issuer == issuer { "" } else { issuer }.to_owned(),
        replace_issuer: replaces_issuer,
        dark_logo: entry
            .dark_image
            .clone()
            .filter(|image| *image != stored.dark_logo),
        name: entry
            .name
            .clone()
            .or_else(clear_if_whole)
            .filter(|name| name.trim() != stored.name),
        color: entry
            .accent
            .clone()
            .or_else(clear_if_whole)
            .filter(|color| !color.eq_ignore_ascii_case(&stored.color)),
        logo: entry.image.clone().filter(|image| *image != stored.logo),
        ..ChangeSsoRequest::default()
    };
    let changed = |name, old: &String, new: &Option<String>| {
        let new = new.as_ref()?;
        let old = non_default(old.clone());
        Some(Change::between(name, old.as_slice(), slice::from_ref(new)))
    };
    let new_issuer = non_default(request.issuer.clone());
    let mut changes = vec![
        changed("issuer", &stored.issuer, &new_issuer),
        changed("name", &stored.name, &request.name),
        changed("accent", &stored.color, &request.color),
        request
            .logo
            .as_ref()
            .map(|_| Change::without_values("logo")),
        request
            .dark_logo
            .as_ref()
            .map(|_| Change::without_values("dark_logo")),
    ];
    // `SsoEntry::text` gives only mutable access, hence the copy.
    let mut entry = entry.clone();
    for text in SiteText::ALL {
        let name = text.as_str();
        let old = stored.texts.iter().find(|old| old.name == name);
        let old = old.map_or_else(String::new, |old| old.value.clone());
        let new = entry
            .text(text)
            .take()
            .or_else(clear_if_whole)
            .filter(|new| new.trim().replace("\r\n", "\n") != old);
        changes.push(changed(name, &old, &new));
        request.texts.extend(new.map(|value| proto::SiteText {
            name: name.to_owned(),
            value,
        }));
    }
    (request, changes.into_iter().flatten().collect())
}

/// Returns the attributes to add, and the schema with them.
pub(super) fn attributes(document: &Document, stored: &Schema) -> Result<(Vec<Step>, Schema)> {
    let mut steps = Vec::new();
    let mut schema = stored.clone();
    for entry in &document.attribute {
        let attribute = AttributeDefinition::from(&entry.value);
        let name = &attribute.name;
        let place = &entry.place;
        let invalid = |why: &str| Error::input(format!("{place}: attribute `{name}`: {why}"));
        let definition =
            schema::definition(attribute.clone()).map_err(|error| invalid(&error.message))?;
        if let Ok(existing) = schema.by_name(name)
            && existing.number.is_custom()
        {
            if *existing == definition.numbered(existing.number) {
                continue;
            }
            let why = "it already exists with a different definition, which cannot be changed";
            return Err(invalid(why));
        }
        // The number is provisional: it serves only to plan the rest of the file.
        let numbers = schema.rows().iter().map(|row| row.number.0);
        let highest = numbers.fold(AttributeNumber::FIRST_CUSTOM.0 - 1, Ord::max);
        schema = schema.with(definition.numbered(AttributeNumber(highest + 1)));
        steps.push(Step {
            difference: Difference {
                changes: operation::compare(&None, &Some(&entry.value)),
                ..Difference::one_sided(Action::Create, "attribute", name)
            },
            warnings: Vec::new(),
            place: place.clone(),
            request: Request::Attribute(attribute),
        });
    }
    Ok((steps, schema))
}

/// The names of the attributes that these steps add.
pub(super) fn added_attributes(steps: &[Step]) -> BTreeSet<String> {
    let added = steps
        .iter()
        .filter(|step| matches!(step.request, Request::Attribute(_)));
    added.map(|step| step.difference.name.clone()).collect()
}

/// Compares the settings. They change in one request.
pub(super) async fn settings(document: &Document, client: &Client) -> Result<Option<Step>> {
    let is_whole = document.whole == Some(Whole::Directory);
    if document.settings.is_empty() && !is_whole {
        return Ok(None);
    }
    let stored = client.settings().await?;
    let mut changes = Vec::new();
    let mut displayed = Vec::new();
    let mut set = |setting: &Setting, value: u64| {
        let old = [settings::format_value(setting, setting.value)];
        let new = [settings::format_value(setting, value)];
        displayed.push(Change::between(&setting.name, &old, &new));
        changes.push(SettingChange {
            name: setting.name.clone(),
            value: Some(value),
        });
    };
    // If the one request fails, its error points to the last changed setting in the loop below.
    let mut place = "the settings".to_owned();
    for (name, entry) in &document.settings {
        // Exports of earlier versions contain this setting, which no longer has an effect.
        if name == quorid_directory::DirectorySetting::Confirmations.as_str() {
            continue;
        }
        let value = parse_setting(name, &entry.value, &stored)
            .map_err(|error| error.context(&entry.place))?;
        if let Some(setting) = stored
            .iter()
            .find(|setting| setting.name == *name && setting.value != value)
        {
            set(setting, value);
            place.clone_from(&entry.place);
        }
    }
    let mut warnings = Vec::new();
    if is_whole {
        for setting in omitted_settings(document, &stored) {
            warnings.push(omission_warning(&setting.name));
            set(setting, setting.default_value);
        }
    }
    let difference = Difference::changed("settings", "", displayed);
    Ok(difference.map(|difference| Step {
        difference,
        warnings,
        place,
        request: Request::Settings(changes),
    }))
}

/// Converts a setting's value in the file to the number that the directory stores.
fn parse_setting(name: &str, values: &Values, stored: &[Setting]) -> Result<u64> {
    let text = if let Values::Flag(flag) = values {
        u8::from(*flag).to_string()
    } else {
        values.texts().join(",")
    };
    let value = settings::parse(name, &text, stored)?;
    // Validate the value now, so that the run does not fail at its last steps.
    if let Ok(setting) = quorid_directory::DirectorySetting::parse(name) {
        quorid_directory::SettingChange::new(setting, Some(value))
            .map_err(|why| Error::input(why.to_string()))?;
    }
    Ok(value)
}

fn omission_warning(name: &str) -> String {
    format!("this resets {name}, because the file omits it and has whole = \"directory\"")
}

/// The settings that a document leaves out, and that do not have their defaults.
pub(super) fn omitted_settings<'a>(
    document: &Document,
    stored: &'a [Setting],
) -> impl Iterator<Item = &'a Setting> {
    stored.iter().filter(move |setting| {
        setting.value != setting.default_value && !document.settings.contains_key(&setting.name)
    })
}
