//! The file of `quorid apply` and `quorid app apply`: its types, and parsing it with the line of
//! each entry.
//!
//! A file with `whole` claims to be complete, so applying it also removes what it omits. A
//! *foreign* export is one that was made on another cluster.
//!
//! An entry's `place` is its file and line, for error messages. A `receiver` is a SCIM target or a
//! webhook.

#![allow(
    missing_docs,
    reason = "the comments are the descriptions in the published JSON Schema"
)]

mod plain_http;
mod site;

use std::{
    collections::{BTreeMap, BTreeSet},
    iter::{once, zip},
    path::PathBuf,
};

use quorid_api::{
    Client, Password, Provider,
    proto::{BackupSettings, MailSettings, Source},
};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use toml::Spanned;

pub use self::site::SsoEntry;
use super::resource::Resource;
use crate::{
    Error, Result,
    apps::spec::AppSpec,
    model::{
        entry::{Attributes, Entry, Values},
        schema::AttributeSpec,
    },
};

/// The first words of exports by versions 0.3 and 0.4, which have no `exported_from`.
const EXPORT_OF_0_3: &str = "# Configuration for `quorid apply`. It has no persons,";
const EXPORT_OF_0_4: &str = "# Configuration for `quorid apply`. It has no secrets or images,";

/// Configuration of a directory of Quorid. What it leaves out stays as it is, unless it has `whole`.
#[derive(Debug, Default, Deserialize, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "quorid apply"))]
#[serde(default, deny_unknown_fields)]
pub struct Document {
    /// Address of this schema, for editors.
    #[serde(rename = "$schema")]
    pub schema: Option<String>,
    /// Name under which the file owns its groups, services, apps and providers.
    pub managed_by: Option<String>,
    /// The extent to which the file is complete. What it then leaves out is removed, or reported by --check.
    pub whole: Option<Whole>,
    /// ID of the exported cluster. Applying the file to another one ignores whole = "directory".
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exported_from: Option<String>,
    /// Whether [`Self::keep_omitted`] has overridden `whole`.
    #[serde(skip)]
    pub(super) was_whole: bool,
    /// Whether it is an export of another cluster, or of a version that did not name its cluster.
    /// Only such a file is changed by `allow_plain_http`.
    #[serde(skip)]
    pub(super) is_other_export: bool,
    /// Values of managed_by whose objects a whole directory may have besides the file's, such as keycloak:office.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub other_owners: Vec<String>,
    /// Settings of the directory, as `quorid cluster settings` lists them.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub settings: BTreeMap<String, Entry<Values>>,
    pub sso: Option<Entry<SsoEntry>>,
    /// The SMTP server, with all its settings.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mail: Option<Entry<Resource<MailSettings>>>,
    /// Scheduled backups, with all their settings.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backups: Option<Entry<Resource<BackupSettings>>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub attribute: Vec<Entry<AttributeSpec>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub group: Vec<Entry<GroupEntry>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub service: Vec<Entry<ServiceEntry>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub provider: Vec<Entry<Resource<Provider>>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub app: Vec<Entry<AppSpec>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub receiver: Vec<Entry<ReceiverEntry>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub source: Vec<Entry<Resource<Source>>>,
}

/// The part of the directory that a file describes completely.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Whole {
    /// Each of its groups, services, providers and apps.
    Entries,
    /// Also the settings, and all objects but those of the other_owners.
    Directory,
}

/// A group. A list of members that is left out stays as it is.
#[derive(Debug, Default, Deserialize, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "Group"))]
#[serde(deny_unknown_fields)]
pub struct GroupEntry {
    pub name: String,
    /// Names that it had before. A group with one of them is renamed, and keeps its members and rights.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub former_names: Vec<String>,
    /// Login names of all persons in it.
    pub members: Option<Vec<String>>,
    /// Names of all services, apps and machines in it.
    pub member_services: Option<Vec<String>>,
    /// Names of all groups in it.
    pub member_groups: Option<Vec<String>>,
    /// Members with an end that a whole file accepts, each with the latest end. The file does not add them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub temporary_members: BTreeMap<String, String>,
    /// Attributes, such as description and role.
    #[serde(default, skip_serializing_if = "Attributes::is_empty")]
    pub attributes: Attributes,
}

/// A service account that is no app.
#[derive(Debug, Default, Deserialize, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "Service"))]
#[serde(deny_unknown_fields)]
pub struct ServiceEntry {
    pub name: String,
    /// Attributes, such as description.
    #[serde(default, skip_serializing_if = "Attributes::is_empty")]
    pub attributes: Attributes,
}

/// A receiver of deliveries. It has either `scim` or `webhook`.
#[derive(Debug, Default, Deserialize, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "Receiver"))]
#[serde(deny_unknown_fields)]
pub struct ReceiverEntry {
    /// Name of its app or service.
    pub app: String,
    /// Base URL of the app's SCIM server.
    pub scim: Option<String>,
    /// URL that gets every change.
    pub webhook: Option<String>,
    /// Types of events that the webhook also gets, such as login.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub events: Vec<String>,
    /// File with the SCIM token, or with the secret for webhooks. Without one, the stored secret stays.
    pub secret_file: Option<PathBuf>,
    /// Whether the app's users and groups with equal names are taken over.
    pub adopt: Option<bool>,
    /// Whether what is purged here is deleted there.
    pub delete: Option<bool>,
    /// A known app, such as sentry. It chooses the user name and the requests, and holds mass creation.
    pub preset: Option<String>,
    /// Source of the userName at the app: login_name or mail.
    pub user_name: Option<String>,
    /// Parts of SCIM that are never tried, such as groups or patch.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lacks: Vec<String>,
    /// Whether the brake holds mass creation too.
    pub brake_creation: Option<bool>,
    /// OAuth endpoint for access tokens. The secret is then the client secret.
    pub token_address: Option<String>,
    /// Client ID at the OAuth endpoint.
    pub client_id: Option<String>,
    /// Scopes of the access tokens.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub scopes: Vec<String>,
    /// File with a header for the webhook's login, as `Name: value`. Without one, the stored header stays.
    pub header_file: Option<PathBuf>,
    /// The content of `secret_file`.
    #[serde(skip)]
    pub secret: Option<Password>,
    /// The content of `header_file`.
    #[serde(skip)]
    pub header: Option<Password>,
}

/// The file's structure with each entry parsed as `T`, which carries its source position.
#[derive(Deserialize)]
#[serde(bound = "T: Deserialize<'de>")]
struct Positions<T> {
    #[serde(default)]
    settings: BTreeMap<String, T>,
    sso: Option<T>,
    mail: Option<T>,
    backups: Option<T>,
    #[serde(default)]
    attribute: Vec<T>,
    #[serde(default)]
    group: Vec<T>,
    #[serde(default)]
    service: Vec<T>,
    #[serde(default)]
    provider: Vec<T>,
    #[serde(default)]
    app: Vec<T>,
    #[serde(default)]
    receiver: Vec<T>,
    #[serde(default)]
    source: Vec<T>,
}

impl Document {
    /// Whether this is a whole export of a cluster other than the client's.
    pub async fn is_foreign(&self, client: &Client) -> Result<bool> {
        let (Some(source), Some(Whole::Directory)) = (&self.exported_from, self.whole) else {
            return Ok(false);
        };
        Ok(*source != client.cluster().await?.cluster_id)
    }

    /// Makes an export of another cluster keep everything that it omits, including keys of its
    /// tables.
    pub fn keep_omitted(&mut self) {
        self.was_whole = self.whole.take().is_some();
        if let Some(email) = &mut self.mail {
            email.value.keeps_omitted = true;
        }
        if let Some(backups) = &mut self.backups {
            backups.value.keeps_omitted = true;
        }
        for source in &mut self.source {
            source.value.keeps_omitted = true;
        }
    }

    /// Marks the file as an export of another cluster, and resolves the contradictions in its apps
    /// that only that cluster would accept. This is unrelated to the leftovers of a plan.
    pub fn drop_leftovers(&mut self) {
        for app in &mut self.app {
            app.value.drop_leftovers();
        }
        self.is_other_export = true;
    }

    /// Whether the file says `whole`, even if overridden. Such a file may list unknown users, and
    /// needs `--force` for dangerous changes.
    pub fn declares_whole(&self) -> bool {
        self.whole.is_some() || self.was_whole
    }

    /// The paths that the entries refer to.
    pub fn files(&mut self) -> impl Iterator<Item = &mut PathBuf> {
        let mut paths: Vec<&mut PathBuf> = Vec::new();
        paths.extend(self.app.iter_mut().flat_map(|app| app.value.files()));
        for Entry { value, .. } in &mut self.provider {
            paths.extend(&mut value.secret_file);
        }
        for Entry { value, .. } in &mut self.receiver {
            paths.extend(value.secret_file.iter_mut().chain(&mut value.header_file));
        }
        if let Some(Entry { value, .. }) = &mut self.sso {
            let logos = value.logo.iter_mut().chain(&mut value.dark_logo);
            paths.extend(logos.filter(|path| !path.as_os_str().is_empty()));
        }
        if let Some(Entry { value, .. }) = &mut self.mail {
            paths.extend(&mut value.secret_file);
        }
        if let Some(Entry { value, .. }) = &mut self.backups {
            paths.extend(&mut value.secret_file);
        }
        for Entry { value, .. } in &mut self.source {
            paths.extend(value.secret_file.iter_mut().chain(&mut value.ca_file));
        }
        paths.into_iter()
    }

    /// Parses TOML or JSON. Error messages are prefixed with `name`.
    ///
    /// The text is JSON if it starts with a brace, or with `//` or `/*`. TOML never does.
    pub fn parse(text: &str, name: &str) -> Result<Self> {
        let is_json = ["{", "//", "/*"]
            .iter()
            .any(|start| text.trim_start().starts_with(start));
        let mut document = if is_json {
            Self::parse_json(text, name)?
        } else {
            Self::parse_toml(text, name)?
        };
        if text.starts_with(EXPORT_OF_0_3) {
            for app in &mut document.app {
                app.value.is_legacy_export = true;
            }
        }
        document.is_other_export =
            text.starts_with(EXPORT_OF_0_3) || text.starts_with(EXPORT_OF_0_4);
        // Reject an empty file: a failed pipeline step may have produced it, and it must not appear
        // to apply successfully.
        if text
            .lines()
            .all(|line| line.trim().is_empty() || line.trim_start().starts_with('#'))
        {
            return Err(Error::input(format!(
                "{name} is empty: it has no app, group or setting"
            )));
        }
        // An empty owner would match every manually created object. Colons are for other owners,
        // such as `keycloak:office`.
        if let Some(owner) = &document.managed_by
            && (owner.trim().is_empty() || owner.contains(':'))
        {
            return Err(Error::input(format!(
                "{name}: managed_by needs a name without a colon, such as \"git\""
            )));
        }
        document.check_names()?;
        Ok(document)
    }

    fn parse_json(text: &str, name: &str) -> Result<Self> {
        let line = line_finder(text, name);
        let invalid = |error: serde_json::Error| {
            let is_comment = text
                .lines()
                .nth(error.line().saturating_sub(1))
                .is_some_and(|rest| rest.trim_start().starts_with('/'));
            Error::input(format!("{name}: invalid JSON: {error}"))
                .hints(is_comment.then_some("remove any comments, or use TOML"))
        };
        let mut document: Self = serde_json::from_str(text).map_err(invalid)?;
        // Parse again to find the entries' lines. A `RawValue` borrows from `text`, so its address
        // gives its offset.
        let positions = serde_json::from_str(text).map_err(invalid)?;
        document.locate(positions, |entry: &RawValue| {
            line(entry.get().as_ptr().addr() - text.as_ptr().addr())
        });
        Ok(document)
    }

    fn parse_toml(text: &str, name: &str) -> Result<Self> {
        let line = line_finder(text, name);
        // The error's own text would quote the line, which may have a pasted secret.
        let invalid = |error: toml::de::Error| {
            let place = line(error.span().map_or(0, |span| span.start));
            Error::input(format!("{place}: invalid TOML: {}", error.message()))
        };
        let mut document: Self = toml::from_str(text).map_err(invalid)?;
        // Parse again to find the entries' lines.
        let positions: Positions<Spanned<toml::Value>> = toml::from_str(text).map_err(invalid)?;
        document.locate(positions, |entry| line(entry.span().start));
        Ok(document)
    }

    /// Adds the entries of another file. No name, setting or table may be defined in both.
    pub fn merge(mut self, other: Self, name: &str) -> Result<Self> {
        fn differ<T: PartialEq>(one: Option<&T>, other: Option<&T>) -> bool {
            one.zip(other).is_some_and(|(one, other)| one != other)
        }
        if differ(self.managed_by.as_ref(), other.managed_by.as_ref())
            || differ(self.whole.as_ref(), other.whole.as_ref())
        {
            return Err(Error::input(format!(
                "{name} and an earlier file have different values for managed_by or whole"
            )));
        }
        self.managed_by = self.managed_by.or(other.managed_by);
        self.whole = self.whole.or(other.whole);
        self.exported_from = self.exported_from.or(other.exported_from);
        self.was_whole |= other.was_whole;
        let duplicate_error = |place: &str| {
            Err(Error::input("this is also defined in an earlier file").context(place))
        };
        for (setting, entry) in other.settings {
            if self.settings.contains_key(&setting) {
                return duplicate_error(&entry.place);
            }
            self.settings.insert(setting, entry);
        }
        if let (Some(_), Some(sso)) = (&self.sso, &other.sso) {
            return duplicate_error(&sso.place);
        }
        if let (Some(_), Some(email)) = (&self.mail, &other.mail) {
            return duplicate_error(&email.place);
        }
        if let (Some(_), Some(backups)) = (&self.backups, &other.backups) {
            return duplicate_error(&backups.place);
        }
        self.sso = self.sso.or(other.sso);
        self.mail = self.mail.or(other.mail);
        self.backups = self.backups.or(other.backups);
        self.other_owners.extend(other.other_owners);
        self.attribute.extend(other.attribute);
        self.group.extend(other.group);
        self.service.extend(other.service);
        self.provider.extend(other.provider);
        self.app.extend(other.app);
        self.receiver.extend(other.receiver);
        self.source.extend(other.source);
        self.check_names()?;
        Ok(self)
    }

    /// Sets the `place` of each entry. `line` formats the file name and the line of a position.
    fn locate<T>(&mut self, positions: Positions<T>, line: impl Fn(T) -> String) {
        for (entry, position) in zip(self.settings.values_mut(), positions.settings.into_values()) {
            entry.place = line(position);
        }
        if let (Some(entry), Some(position)) = (&mut self.sso, positions.sso) {
            entry.place = format!("{}: sso", line(position));
        }
        if let (Some(entry), Some(position)) = (&mut self.mail, positions.mail) {
            entry.place = format!("{}: mail", line(position));
        }
        if let (Some(entry), Some(position)) = (&mut self.backups, positions.backups) {
            entry.place = format!("{}: backups", line(position));
        }
        for (entry, position) in zip(&mut self.attribute, positions.attribute) {
            entry.place = line(position);
        }
        for (entry, position) in zip(&mut self.group, positions.group) {
            entry.place = format!("{}: group `{}`", line(position), entry.value.name);
        }
        for (entry, position) in zip(&mut self.service, positions.service) {
            entry.place = format!("{}: service `{}`", line(position), entry.value.name);
        }
        for (entry, position) in zip(&mut self.provider, positions.provider) {
            entry.place = format!("{}: provider `{}`", line(position), entry.value.name);
        }
        for (entry, position) in zip(&mut self.app, positions.app) {
            entry.place = format!("{}: app `{}`", line(position), entry.value.name);
        }
        for (entry, position) in zip(&mut self.receiver, positions.receiver) {
            entry.place = format!("{}: receiver of `{}`", line(position), entry.value.app);
        }
        for (entry, position) in zip(&mut self.source, positions.source) {
            entry.place = format!("{}: source `{}`", line(position), entry.value.name);
        }
    }

    /// Rejects duplicate names. Services, providers and apps share the namespace of accounts.
    fn check_names(&self) -> Result {
        let mut seen = BTreeSet::new();
        let mut check = |namespace: &'static str, name: &str, place: &str| -> Result {
            if seen.insert((namespace, name.trim().to_ascii_lowercase())) {
                return Ok(());
            }
            Err(Error::input("this name appears twice in the file").context(place))
        };
        for Entry { place, value } in &self.group {
            for name in once(&value.name).chain(&value.former_names) {
                check("group", name, place)?;
            }
        }
        for Entry { place, value } in &self.service {
            check("account", &value.name, place)?;
        }
        for Entry { place, value } in &self.provider {
            check("account", &value.name, place)?;
        }
        for Entry { place, value } in &self.app {
            check("account", &value.name, place)?;
        }
        for Entry { place, value } in &self.receiver {
            let is_scim = value.scim.is_some();
            check(if is_scim { "scim" } else { "webhook" }, &value.app, place)?;
        }
        for Entry { place, value } in &self.source {
            check("source", &value.name, place)?;
        }
        Ok(())
    }

    /// Returns the apps. Fails if the file has anything that only `quorid apply` supports.
    pub fn into_apps(self) -> Result<Vec<Entry<AppSpec>>> {
        let has_only_apps = self.settings.is_empty()
            && self.sso.is_none()
            && self.mail.is_none()
            && self.backups.is_none()
            && self.attribute.is_empty()
            && self.group.is_empty()
            && self.service.is_empty()
            && self.provider.is_empty()
            && self.receiver.is_empty()
            && self.source.is_empty();
        let needs_full_apply = |app: &Entry<AppSpec>| {
            app.value.secret_file.is_some()
                || app.value.secret_count.is_some()
                || !app.value.attributes.is_empty()
        };
        if !has_only_apps || self.managed_by.is_some() || self.app.iter().any(needs_full_apply) {
            return Err(Error::input(
                "the file defines something other than apps, or uses secret_file or attributes",
            )
            .hint("quorid apply"));
        }
        Ok(self.app)
    }
}

/// Returns a function that turns a byte offset in `text` into the file's `name` and a line number.
fn line_finder(text: &str, name: &str) -> impl Fn(usize) -> String {
    let newlines: Vec<_> = text.match_indices('\n').map(|(at, _)| at).collect();
    move |offset| {
        let number = newlines.partition_point(|at| *at < offset) + 1;
        format!("{name}, line {number}")
    }
}

#[cfg(test)]
mod tests;
