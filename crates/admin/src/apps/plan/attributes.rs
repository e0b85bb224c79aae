//! Completes the requested attributes of an app from files, presets and the directory, and compares
//! them with the stored ones.
//!
//! `spec` has the requested values, and `self.account` the stored ones. A *metadata document* is an
//! OAuth client ID metadata document, not SAML metadata.

use std::sync::LazyLock;

use quorid_api::{Account, Attribute, AttributeEdit};
use quorid_directory::{
    DirectoryObject, Schema,
    access::{EVERYBODY, GROUPS},
};
use quorid_presets::SsoAppPreset;

use super::Mode;
use crate::{
    Files, Result,
    apps::{
        attribute::{
            API_ADDRESS, APP_ADDRESS, APP_NAME, CLAIM, CLIENT_ALIAS, CLIENT_FLOW, CLIENT_KEY,
            CLIENT_KEYS_ADDRESS, KEYED_ATTRIBUTES, MAPPED_CLAIM, OPEN_TO, PUBLIC_CLIENT,
            REDIRECT_URI, SAML_ATTRIBUTE, SAML_ENTITY, SIGNING_ALGORITHM, STAFF_CLAIM, SUBJECT,
            spec_key,
        },
        keys,
        metadata::{Keys, Source},
        spec::{CheckedSpec, claim_name, display_name, distinct},
        stored::{to_service, values},
    },
    model::names::Names,
    reconcile::{Equality, Spec},
};

/// Multi-valued attributes that `quorid app modify` appends to.
static LISTS: LazyLock<Vec<&'static str>> = LazyLock::new(|| {
    let mut names = KEYED_ATTRIBUTES.to_vec();
    names.retain(|name| {
        Schema::builtin()
            .by_name(name)
            .is_ok_and(|row| row.values_max > 1)
    });
    // Flows are replaced as a whole, and mappings by their names.
    names.retain(|name| ![CLIENT_FLOW, MAPPED_CLAIM, SAML_ATTRIBUTE].contains(name));
    names.push(CLIENT_KEY);
    names
});

/// An app's stored attributes, and how a command changes them.
#[derive(Clone, Copy)]
pub(super) struct StoredApp<'a> {
    /// Has no attributes if the app is new.
    pub(super) account: &'a Account,
    pub(super) mode: Mode,
}

impl StoredApp<'_> {
    /// Whether the attribute has a stored value, whatever the spec requests.
    fn has(self, attribute: &str) -> bool {
        !values(self.account, attribute).is_empty()
    }

    /// Whether the request adds to the list with this key, such as `groups`.
    pub(super) fn adds_to(self, spec: &CheckedSpec, key: &str) -> bool {
        self.mode == Mode::Add && !spec.replaced.iter().any(|replaced| replaced == key)
    }

    /// Whether the requested values are added to the stored ones instead of replacing them.
    fn only_adds(self, spec: &CheckedSpec, attribute: &str) -> bool {
        // A new SAML entity replaces the redirect URIs. Otherwise the old consumer URL would stay
        // the default and receive the new entity's assertions.
        let is_saml_consumer = attribute == REDIRECT_URI && spec.requested(SAML_ENTITY).is_some();
        let clears = spec.requested(attribute).is_some_and(<[String]>::is_empty);
        let adds = self.adds_to(spec, spec_key(attribute).unwrap_or(attribute));
        adds && LISTS.contains(&attribute) && !is_saml_consumer && !clears
    }

    /// Values that an attribute has after the command.
    pub(super) fn after(self, spec: &CheckedSpec, attribute: &str) -> Vec<String> {
        let stored = values(self.account, attribute);
        match spec.requested(attribute) {
            Some(requested) if self.only_adds(spec, attribute) => {
                distinct([stored, requested].concat())
            }
            Some(requested) => requested.to_vec(),
            None => stored.to_vec(),
        }
    }

    /// Adds the client keys, and what the metadata document says.
    pub(super) async fn load(self, spec: &mut CheckedSpec, files: &dyn Files) -> Result {
        if let Some(paths) = &spec.key_files {
            let keys: Vec<_> = paths
                .iter()
                .map(|path| keys::read(path, files))
                .collect::<Result<_, _>>()?;
            spec.set(CLIENT_KEY, distinct(keys.concat()));
        }
        if let Some(source) = spec.document.clone() {
            self.load_document(spec, &source, files).await?;
            // A client with a metadata document is public unless it has keys.
            let has_key = self.has_key(spec);
            spec.set_default(PUBLIC_CLIENT, (!has_key).then_some("true"));
        }
        Ok(())
    }

    /// Whether the app has client keys after the command, stored or published at a URL.
    fn has_key(self, spec: &CheckedSpec) -> bool {
        !self.after(spec, CLIENT_KEY).is_empty()
            || !self.after(spec, CLIENT_KEYS_ADDRESS).is_empty()
    }

    /// Copies the keys, redirect URIs and name from a metadata document into the spec.
    async fn load_document(
        self,
        spec: &mut CheckedSpec,
        source: &Source,
        files: &dyn Files,
    ) -> Result {
        // A configuration file is applied repeatedly, often unattended, and must not pick up what
        // the document's owner adds later.
        // So the document is not fetched again once its redirect URIs are stored.
        let is_copied =
            self.has(REDIRECT_URI) && values(self.account, CLIENT_ALIAS).contains(&source.url);
        if is_copied && source.file.is_none() && self.mode != Mode::Add {
            return Ok(());
        }
        let document = source.read(self.has_key(spec), files).await?;
        if let Some(keys) = document.keys {
            self.copy_keys(spec, keys);
        }
        spec.set(REDIRECT_URI, document.redirect_uris);
        if let (Some(name), None) = (document.name, spec.requested(APP_NAME)) {
            let name = display_name(&name).map_err(|error| error.hint("--display-name TEXT"))?;
            spec.set(APP_NAME, vec![name]);
        }
        Ok(())
    }

    /// Copies the keys of a metadata document, unless the app has keys: an admin may have chosen
    /// those.
    fn copy_keys(self, spec: &mut CheckedSpec, keys: Keys) {
        let (attribute, offered) = match keys {
            Keys::Listed(keys) => (CLIENT_KEY, distinct(keys)),
            Keys::Published(address) => (CLIENT_KEYS_ADDRESS, vec![address]),
        };
        let kept = self.after(spec, attribute);
        if !self.has_key(spec) {
            spec.set(attribute, offered);
        } else if offered.len() != kept.len() || offered.iter().any(|key| !kept.contains(key)) {
            let name = &spec.name;
            spec.warnings.push(format!(
                "`{name}` keeps its keys, although they differ from those in its metadata document; to replace \
                 them, run `quorid service modify {name} --clear client_key --clear client_keys_address` and then this \
                 command again"
            ));
        }
    }

    /// Adds the values that the request implies: the defaults of its preset, the stored mappings
    /// that it keeps, and the defaults that follow from its groups, SAML metadata or API URL.
    pub(super) fn add_defaults(self, spec: &mut CheckedSpec) {
        self.add_preset_defaults(spec);
        for attribute in [SAML_ATTRIBUTE, MAPPED_CLAIM] {
            if self.adds_to(spec, spec_key(attribute).unwrap_or(attribute)) {
                self.keep_other_mappings(spec, attribute);
            }
        }
        // Assigning groups to an app that is open to everyone restricts it to those groups.
        if spec.has_groups() && !spec.everybody && values(self.account, OPEN_TO) == [EVERYBODY] {
            spec.set_default(OPEN_TO, Some(GROUPS));
        }
        // Only for a new app: one that is in use identifies its users by their current subjects.
        if let Some(metadata) = &spec.saml.metadata
            && metadata.needs_email
            && !self.has(REDIRECT_URI)
        {
            spec.set_default(SUBJECT, Some("mail"));
        }
        // A new API defaults to ES256, unless it is also an app: the same algorithm then signs its
        // ID tokens, and some apps verify only RS256.
        let is_new_api = spec.requested(API_ADDRESS).is_some() && !self.has(API_ADDRESS);
        if is_new_api && self.after(spec, REDIRECT_URI).is_empty() && !self.has(SIGNING_ALGORITHM) {
            spec.set_default(SIGNING_ALGORITHM, Some("ES256"));
        }
    }

    fn add_preset_defaults(self, spec: &mut CheckedSpec) {
        for (attribute, template) in spec.preset.into_iter().flat_map(SsoAppPreset::defaults) {
            let expand = |url: &str| template.replace("{url}", url.trim_end_matches('/'));
            // A value that came from the preset follows the app's URL when that changes.
            let mut old_urls = values(self.account, APP_ADDRESS).iter();
            let is_default = old_urls.any(|url| values(self.account, attribute) == [expand(url)]);
            // An app with a redirect URI may be in use and rely on its current token and session
            // lifetimes, so the only missing default that it gets is the name.
            let is_missing =
                !self.has(attribute) && (attribute == APP_NAME || !self.has(REDIRECT_URI));
            if is_default || is_missing {
                spec.set_default(attribute, Some(&expand(&spec.url)));
            }
        }
        if let Some(preset) = spec.saml.preset
            && !self.has(APP_NAME)
        {
            spec.set_default(APP_NAME, Some(preset.title));
        }
    }

    /// Adds the stored `NAME=VALUE` pairs to the requested ones, except where a name is requested.
    fn keep_other_mappings(self, spec: &mut CheckedSpec, attribute: &'static str) {
        if let Some(requested @ [_, ..]) = spec.requested(attribute) {
            let names: Vec<_> = requested.iter().map(|pair| claim_name(pair)).collect();
            let stored = values(self.account, attribute).iter();
            let kept = stored.filter(|pair| !names.contains(&claim_name(pair)));
            spec.set(attribute, kept.chain(requested).cloned().collect());
        }
    }

    /// The service account after the command.
    pub(super) fn service_after(self, spec: &CheckedSpec, names: &Names) -> DirectoryObject {
        let mut account = self.account.clone();
        let mut set = |name: &str, values| {
            account
                .attributes
                .retain(|attribute| attribute.name != name);
            account.attributes.push(Attribute {
                name: name.to_owned(),
                values,
            });
        };
        // A file may also give the keys in the entry's table `attributes`.
        if let Some(keys) = spec.additional.get(names.actual(CLIENT_KEY)) {
            set(CLIENT_KEY, keys.texts());
        }
        for (name, _) in &spec.attributes {
            set(name, self.after(spec, name));
        }
        to_service(&account)
    }

    /// Edits that give the account the requested values.
    pub(super) fn edits(self, spec: &CheckedSpec) -> Vec<AttributeEdit> {
        let attributes = spec.attributes.iter().map(|(name, values)| Attribute {
            name: (*name).to_owned(),
            values: values.clone(),
        });
        let attributes: Vec<_> = attributes.collect();
        let mut appended = LISTS.to_vec();
        appended.retain(|name| self.only_adds(spec, name));
        let mut requested = Spec::new(Schema::builtin(), Equality::Text, &attributes);
        requested.appended = &appended;
        let mut edits = self.claim_removals(spec);
        edits.extend(requested.edits(&self.account.attributes, &[]));
        edits
    }

    /// Edits that remove each stored `NAME=ATTRIBUTE` whose name the request maps to another
    /// attribute, or moves between `claim` and `staff_claim`.
    fn claim_removals(self, spec: &CheckedSpec) -> Vec<AttributeEdit> {
        let claims = spec.values(CLAIM).iter().chain(spec.values(STAFF_CLAIM));
        let names: Vec<_> = claims.map(|claim| claim_name(claim)).collect();
        let mut edits = Vec::new();
        for attribute in [CLAIM, STAFF_CLAIM] {
            // A list that is replaced as a whole needs no separate removal.
            let keeps_stored =
                self.only_adds(spec, attribute) || spec.requested(attribute).is_none();
            let mut outdated = values(self.account, attribute).to_vec();
            outdated.retain(|claim| {
                names.contains(&claim_name(claim)) && !spec.values(attribute).contains(claim)
            });
            if keeps_stored && !outdated.is_empty() {
                edits.push(AttributeEdit::remove(attribute, outdated));
            }
        }
        edits
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{apps::spec::AppSpec, files::NoFiles};

    fn account(attributes: &[(&str, &[&str])]) -> Account {
        let attributes = attributes.iter().map(|(name, values)| Attribute {
            name: (*name).to_owned(),
            values: values.iter().map(|value| (*value).to_owned()).collect(),
        });
        Account {
            attributes: attributes.collect(),
            ..Account::default()
        }
    }

    fn edits(spec: &AppSpec, account: &Account, mode: Mode) -> Vec<AttributeEdit> {
        StoredApp { account, mode }.edits(&spec.clone().check(&NoFiles).expect("valid"))
    }

    #[test]
    fn only_what_differs_is_changed() {
        let account = account(&[
            (
                REDIRECT_URI,
                &["https://a.example/old", "https://a.example/new"],
            ),
            (PUBLIC_CLIENT, &["true"]),
            (APP_NAME, &["Wiki"]),
        ]);
        let entry = json!({
            "name": "wiki", "redirect_uris": ["https://a.example/new"], "public": false,
            "consent": false, "display_name": "Our wiki",
        });
        let spec: AppSpec = serde_json::from_value(entry).expect("a spec");
        let rest = [
            AttributeEdit::replace(APP_NAME, ["Our wiki".to_owned()]),
            AttributeEdit::clear(PUBLIC_CLIENT),
        ];
        assert_eq!(edits(&spec, &account, Mode::Add), rest);
        let uris = AttributeEdit::replace(REDIRECT_URI, ["https://a.example/new".to_owned()]);
        let expected = [vec![uris], rest.to_vec()].concat();
        assert_eq!(edits(&spec, &account, Mode::Replace), expected);
    }

    #[test]
    fn a_claim_replaces_the_stored_one_of_its_name() {
        let account = account(&[
            (CLAIM, &["dept=title", "lang=locale"]),
            (STAFF_CLAIM, &["no=employee_number"]),
        ]);
        let new = ["dept=department", "no=phone"].map(str::to_owned);
        let spec = AppSpec {
            name: "wiki".to_owned(),
            options: [(quorid_directory::CLAIM, new.to_vec())]
                .into_iter()
                .collect(),
            ..AppSpec::default()
        };
        let moved = AttributeEdit::remove(STAFF_CLAIM, ["no=employee_number".to_owned()]);
        let added = [
            AttributeEdit::remove(CLAIM, ["dept=title".to_owned()]),
            moved.clone(),
            AttributeEdit::add(CLAIM, new.clone()),
        ];
        assert_eq!(edits(&spec, &account, Mode::Add), added);
        assert_eq!(
            edits(&spec, &account, Mode::Replace),
            [moved, AttributeEdit::replace(CLAIM, new)]
        );
    }
}
