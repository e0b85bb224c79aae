//! Requested properties of an app, from a request, a file or a form, and their checks.
//!
//! [`AppSpec`] is the raw input. [`AppSpec::check`] validates it without reading the directory, and
//! returns a [`CheckedSpec`], in which most properties are attributes of the app's service account.

mod entry;
mod options;
mod saml;
mod tokens;

use std::{collections::HashSet, mem::take, path::PathBuf};

use quorid_api::Password;
use quorid_directory::{
    ALLOWS_REGISTRATION, ASKS_CONSENT, AttributeSyntax, PUBLIC_CLIENT, access::GROUPS,
};
use quorid_presets::{PRESETS, SsoAppPreset, is_plain_name, plain_address};
use serde::Serialize;

use self::tokens::check_claim_names;
pub(crate) use self::tokens::claim_name;
pub use self::{options::Options, saml::SamlSpec};
use super::{
    attribute::{
        API_ADDRESS, APP_ADDRESS, APP_NAME, CALLS_API, ID_TOKEN_LIFETIME, LOGOUT_NOTICE_ADDRESS,
        LOGOUT_URI, OPEN_TO, REDIRECT_URI, TOKEN_FORMAT, spec_key,
    },
    groups::Grant,
    metadata::Source,
};
use crate::{Error, Files, Result, model::entry::Attributes};

/// Requested properties of a single sign-on app, from a request or a file. Omitted properties stay
/// unchanged.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[expect(missing_docs, reason = "`apps.proto` describes the fields")]
pub struct AppSpec {
    pub name: String,
    pub preset: Option<String>,
    pub url: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub redirect_uris: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub logout_uris: Vec<String>,
    pub logout_notice_address: Option<String>,
    pub groups: Option<Vec<String>>,
    pub everybody: Option<bool>,
    #[serde(
        serialize_with = "Grant::write_table",
        skip_serializing_if = "Option::is_none"
    )]
    pub scopes: Option<Vec<Grant>>,
    #[serde(
        serialize_with = "Grant::write_table",
        skip_serializing_if = "Option::is_none"
    )]
    pub roles: Option<Vec<Grant>>,
    /// All options that have no field here.
    #[serde(flatten)]
    pub options: Options,
    pub keys: Option<Vec<PathBuf>>,
    pub document: Option<String>,
    pub document_file: Option<PathBuf>,
    pub metadata: Option<PathBuf>,
    pub tenant: Option<String>,
    /// File with the client secret. Without one, a secret is generated.
    pub secret_file: Option<PathBuf>,
    /// Number of client secrets that a file with `whole` accepts.
    pub secret_count: Option<usize>,
    /// The content of `secret_file`.
    #[serde(skip)]
    pub secret: Option<Password>,
    /// Whether the entry is from an export of version 0.3, which wrote `groups = []` for an open
    /// app.
    #[serde(skip)]
    pub is_legacy_export: bool,
    #[serde(skip_serializing_if = "Attributes::is_empty")]
    pub attributes: Attributes,
}

/// Checked properties of an app.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CheckedSpec {
    /// Username of the service account.
    pub name: String,
    /// The preset from the app catalog.
    pub preset: Option<&'static SsoAppPreset>,
    /// URL of the app without a trailing slash; empty if not given.
    pub url: String,
    /// Requested values of the app's attributes, by attribute name. An empty list clears the
    /// attribute.
    pub attributes: Vec<(&'static str, Vec<String>)>,
    /// Names of the groups whose members have access to the app; `None` keeps the current ones.
    pub groups: Option<Vec<String>>,
    /// Whether everyone has access to the app afterwards.
    pub everybody: bool,
    /// See [`AppSpec::is_legacy_export`].
    pub is_legacy_export: bool,
    /// Scopes of an API with their groups. `None` keeps the current ones.
    pub scopes: Option<Vec<Grant>>,
    /// Roles with their groups. `None` keeps the current ones.
    pub roles: Option<Vec<Grant>>,
    /// Lowercase names of the called APIs. The plan turns them into an attribute, like `key_files`
    /// and `document`.
    pub calls: Option<Vec<String>>,
    /// Files with its public keys. `None` keeps the current keys.
    pub key_files: Option<Vec<PathBuf>>,
    /// Its client ID metadata document.
    pub document: Option<Source>,
    /// The properties for SAML.
    pub saml: SamlSpec,
    /// Whether the request says `consent = false`.
    pub disables_consent: bool,
    /// The entry's table `attributes`, which the plan of the file applies.
    pub additional: Attributes,
    /// Keys of the lists that are replaced, even if the request adds to the others.
    pub replaced: Vec<String>,
    /// Warnings about the files and documents that were read.
    pub warnings: Vec<String>,
}

impl AppSpec {
    /// The paths that the spec refers to.
    pub fn files(&mut self) -> impl Iterator<Item = &mut PathBuf> {
        let single = [
            &mut self.document_file,
            &mut self.metadata,
            &mut self.secret_file,
        ];
        self.keys
            .iter_mut()
            .flatten()
            .chain(single.into_iter().flatten())
    }

    /// The groups that the spec refers to.
    pub(crate) fn group_names(&self) -> impl Iterator<Item = &String> {
        let grants = self.scopes.iter().chain(&self.roles).flatten();
        self.groups
            .iter()
            .flatten()
            .chain(grants.flat_map(|grant| &grant.groups))
    }

    /// Validates the requested properties of the app and adds those from its preset.
    pub fn check(mut self, files: &dyn Files) -> Result<CheckedSpec> {
        let name = username(&self.name).map_err(|error| error.with_field("name"))?;
        let everybody = self.everybody == Some(true);
        // This comes first: it takes a SAML preset out of `self.preset`, and adds redirect URIs.
        let saml = self.take_saml(files)?;
        let document = self.document_source()?;
        self.complete_token_options(&name)?;
        let url = self.url.as_deref().map(parse_url).transpose();
        let url = url.map_err(|error| error.with_field("url"))?;
        let preset = match self.preset.as_deref() {
            // An empty value turns presets off.
            Some("") => None,
            Some(preset) => {
                Some(SsoAppPreset::named(preset).ok_or_else(|| unknown_preset(preset))?)
            }
            // An app with a metadata document or with SAML gets no preset by default.
            None if document.is_some() || self.options.has_saml() => None,
            // The default is the preset that is named like the app, unless its URL is missing.
            None => {
                SsoAppPreset::named(&name).filter(|preset| url.is_some() || !preset.needs_url())
            }
        };
        if let Some(preset) = preset.filter(|preset| preset.needs_url() && url.is_none()) {
            let why = format!("the preset {} needs the URL of the app", preset.name);
            return Err(Error::invalid(why)
                .with_field("url")
                .hint("--url https://app.example.org"));
        }
        let url = url.unwrap_or_default();
        let url = preset
            .map(|preset| preset.normalize_url(&url))
            .unwrap_or(url);
        let disables_consent = self.options.flag(ASKS_CONSENT) == Some(false);
        // Add the defaults that other properties imply.
        let allows_registration = self.options.flag(ALLOWS_REGISTRATION) == Some(true);
        if allows_registration || preset.is_some_and(|preset| preset.is_public) {
            self.options.set_default(PUBLIC_CLIENT, &true);
        }
        if allows_registration || document.is_some() {
            self.options.set_default(ASKS_CONSENT, &true);
        }
        // The plan resolves these names to IDs.
        let calls = self.options.take(quorid_directory::CALLS_API);
        // Collect the requested values as attributes of the service account.
        let mut attributes = self.take_url_attributes(preset, &url)?;
        attributes.extend(self.options.check()?);
        check_claim_names(&attributes)?;
        // Unlike an omitted `everybody`, `false` restricts the app to its groups, even to none.
        if self.everybody == Some(false) {
            attributes.push((OPEN_TO, vec![GROUPS.to_owned()]));
        }
        // `self.attributes` is a file's table of additional attributes, which is applied
        // separately. But `token_format` makes a service a client, so the plan's checks need it.
        if let Some(format) = self.attributes.get(TOKEN_FORMAT) {
            attributes.push((TOKEN_FORMAT, format.texts()));
        }
        Ok(CheckedSpec {
            name,
            preset,
            url,
            attributes,
            // Opening an app to everybody removes its groups, unless the request lists them.
            groups: self.groups.or(everybody.then(Vec::new)),
            everybody,
            is_legacy_export: self.is_legacy_export,
            scopes: self.scopes,
            roles: self.roles,
            calls: calls.map(|all| all.iter().map(|name| name.to_ascii_lowercase()).collect()),
            key_files: self.keys,
            document,
            saml,
            disables_consent,
            additional: self.attributes,
            replaced: Vec::new(),
            warnings: Vec::new(),
        })
    }

    /// Returns the attributes for the redirect URIs, the logout URLs and the app's own `url`, which
    /// is empty if none was given. The preset's URIs come before the requested ones.
    fn take_url_attributes(
        &mut self,
        preset: Option<&SsoAppPreset>,
        url: &str,
    ) -> Result<Vec<(&'static str, Vec<String>)>> {
        let mut attributes = Vec::new();
        let redirects = take(&mut self.redirect_uris);
        let logouts = take(&mut self.logout_uris);
        for (attribute, templates, uris) in [
            (REDIRECT_URI, preset.map(|app| app.redirect_uris), redirects),
            (LOGOUT_URI, preset.map(|app| app.logout_uris), logouts),
        ] {
            let templates = templates.unwrap_or_default().iter();
            let mut all: Vec<_> = templates.map(|uri| uri.replace("{url}", url)).collect();
            for uri in uris {
                let uri = parse_attribute(AttributeSyntax::RedirectUri, &uri, attribute)?;
                if !all.contains(&uri) {
                    all.push(uri);
                }
            }
            if !all.is_empty() {
                attributes.push((attribute, all));
            }
        }
        if let Some(notice) = self.logout_notice_address.take() {
            let notice =
                parse_attribute(AttributeSyntax::WebAddress, &notice, LOGOUT_NOTICE_ADDRESS)?;
            attributes.push((LOGOUT_NOTICE_ADDRESS, vec![notice]));
        }
        if !url.is_empty() {
            attributes.push((APP_ADDRESS, vec![format!("{url}/")]));
        }
        Ok(attributes)
    }

    /// Prepares an exported app for another cluster, by resolving two contradictions that a plan
    /// accepts only if they are already stored: groups for an app that is open to everybody, and
    /// registration without consent.
    pub(crate) fn drop_leftovers(&mut self) {
        if self.everybody == Some(true) {
            self.groups = Some(Vec::new());
        }
        if self.options.flag(ALLOWS_REGISTRATION) == Some(true) {
            self.options.set(ASKS_CONSENT, vec![true.to_string()]);
        }
    }

    /// Where to read the client ID metadata document, if the app has one.
    fn document_source(&self) -> Result<Option<Source>> {
        let has_uris = self.preset.is_some() || !self.redirect_uris.is_empty();
        match (&self.document, &self.document_file) {
            (None, None) => Ok(None),
            (None, Some(_)) => {
                let why = "a metadata document that is read from a file also needs its URL";
                Err(Error::invalid(why).with_field("document").hint("--document URL"))
            }
            (Some(_), _) if has_uris => Err(Error::invalid(
                "an app with a metadata document gets its redirect URIs from that document; do not specify other \
                 URIs or a preset",
            ).with_field("document")),
            (Some(url), file) => Source::new(url, file.clone()).map(Some).map_err(|error| error.with_field("document")),
        }
    }
}

impl CheckedSpec {
    /// The spec of an existing app whose attributes get these values, which the caller has parsed.
    pub fn with_attributes(name: &str, attributes: Vec<(&'static str, Vec<String>)>) -> Self {
        let mut spec = Self {
            name: name.to_owned(),
            attributes,
            ..Self::default()
        };
        // `calls_api` moves to `calls`, because the plan has to resolve its values to ids.
        let calls = spec
            .attributes
            .extract_if(.., |(name, _)| *name == CALLS_API);
        spec.calls = calls.last().map(|(_, apis)| apis);
        spec
    }

    /// Requested values of one attribute of the app; empty if none are requested.
    pub fn values(&self, attribute: &str) -> &[String] {
        self.requested(attribute).unwrap_or_default()
    }

    /// Like [`values`](Self::values), but `None` if the attribute stays as it is.
    pub fn requested(&self, attribute: &str) -> Option<&[String]> {
        let found = self.attributes.iter().find(|(name, _)| *name == attribute);
        found.map(|(_, values)| values.as_slice())
    }

    /// Replaces the values of an attribute.
    pub fn set(&mut self, attribute: &'static str, values: Vec<String>) {
        self.attributes.retain(|(name, _)| *name != attribute);
        self.attributes.push((attribute, values));
    }

    /// Sets an attribute, or clears it for `None`, unless it is requested already.
    pub(crate) fn set_default(&mut self, attribute: &'static str, value: Option<&str>) {
        if self.requested(attribute).is_none() {
            self.set(attribute, value.map(str::to_owned).into_iter().collect());
        }
    }

    /// Whether the request names a group that gets access.
    pub(crate) fn has_groups(&self) -> bool {
        self.groups
            .as_ref()
            .is_some_and(|groups| !groups.is_empty())
    }

    /// The name, if the service is requested to be an API.
    pub fn api_name(&self) -> Option<String> {
        self.requested(API_ADDRESS).map(|_| self.name.clone())
    }
}

/// Validates the name of an app, and returns it in lowercase. Only a few characters are allowed,
/// because apps send the name in URLs and forms, and some accept no others in their settings.
pub fn username(name: &str) -> Result<String> {
    if is_plain_name(name) {
        Ok(name.to_ascii_lowercase())
    } else {
        Err(Error::invalid(format!(
            "`{name}` is not a valid app name: use only a-z, A-Z, 0-9, `.`, `_` and `-`"
        ))
        .hint("a short name such as gitea; --display-name sets the name that users see, and --client-id sets any \
            client ID"))
    }
}

/// Validates the URL of an app and removes trailing slashes. The URL is inserted into commands and
/// configuration files, so it must not contain characters that are special there.
pub fn parse_url(text: &str) -> Result<String> {
    let text = parse_value(AttributeSyntax::WebAddress, text, "app URL")?;
    match plain_address(&text) {
        Some(address) => Ok(address.to_owned()),
        None => Err(Error::invalid(format!(
            "`{text}` is not a valid app URL: it can contain only a host, a port and a path"
        ))
        .hint("--url https://app.example.org")),
    }
}

/// Checks the name that login pages show.
pub fn display_name(text: &str) -> Result<String> {
    parse_value(
        AttributeSyntax::Line { bytes_max: 64 },
        text,
        "display name",
    )
}

/// Removes repeated values, and keeps the order.
pub(crate) fn distinct(mut values: Vec<String>) -> Vec<String> {
    let mut seen = HashSet::new();
    values.retain(|value| seen.insert(value.clone()));
    values
}

/// Returns a text in its normal form, or rejects it. `what` names it in the message.
pub fn parse_value(syntax: AttributeSyntax, text: &str, what: &str) -> Result<String> {
    let value = syntax.parse(text).map_err(|why| {
        let what = what.replace('_', " ");
        Error::invalid(format!("{what} `{text}`: {why}"))
    })?;
    Ok(value.to_string())
}

/// Like [`parse_value`], for the value of an attribute. The error names the attribute's key.
fn parse_attribute(syntax: AttributeSyntax, text: &str, attribute: &str) -> Result<String> {
    // `app_name` could be mistaken for the name of the app.
    let what = match attribute {
        APP_NAME => "display name",
        ID_TOKEN_LIFETIME => "ID token lifetime",
        attribute => attribute,
    };
    parse_value(syntax, text, what).map_err(|error| error.with_field(spec_key(attribute)))
}

fn unknown_preset(name: &str) -> Error {
    let known: Vec<_> = PRESETS.iter().map(|preset| preset.name).collect();
    let failure = Error::invalid(format!("there is no preset `{name}`")).with_field("preset");
    failure.hint(format!(
        "one of {}; or --redirect-uri without a preset",
        known.join(", ")
    ))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::files::NoFiles;

    fn spec(name: &str) -> AppSpec {
        AppSpec {
            name: name.to_owned(),
            ..AppSpec::default()
        }
    }

    fn at(name: &str, url: &str) -> AppSpec {
        AppSpec {
            url: Some(url.to_owned()),
            ..spec(name)
        }
    }

    #[test]
    fn a_preset_is_found_by_the_name_of_the_app_and_adds_its_addresses() {
        let mut gitea = at("gitea", "https://git.example.org/");
        gitea.redirect_uris = vec!["https://old.example.org/callback".to_owned()];
        let gitea = gitea.check(&NoFiles).expect("valid");
        assert_eq!(gitea.preset.map(|preset| preset.name), Some("gitea"));
        let expected = [
            "https://git.example.org/user/oauth2/quorid/callback",
            "https://old.example.org/callback",
        ];
        assert_eq!(gitea.values(REDIRECT_URI), expected);
        assert_eq!(gitea.values(APP_ADDRESS), ["https://git.example.org/"]);
    }

    #[test]
    fn a_redirect_uri_is_enough_for_an_app_that_is_named_like_a_preset() {
        let mut gitea = spec("gitea");
        gitea.redirect_uris = vec!["https://git.example.org/callback".to_owned()];
        let gitea = gitea.check(&NoFiles).expect("valid");
        assert_eq!(gitea.preset, None);
        assert_eq!(
            gitea.values(REDIRECT_URI),
            ["https://git.example.org/callback"]
        );
    }

    #[test]
    fn a_preset_of_programs_without_secrets_makes_the_app_public() {
        let app = spec("kubelogin").check(&NoFiles).expect("valid");
        assert_eq!(app.values("public_client"), ["true"]);
    }

    #[test]
    fn an_error_names_the_key_that_is_at_fault() {
        for (key, value) in [
            ("name", json!("git tea")),
            ("url", json!("git.example.org")),
            ("preset", json!("giteas")),
            ("redirect_uris", json!(["https://git.example.org/#done"])),
            ("access_token_lifetime", json!("soon")),
            ("display_name", json!("x".repeat(65))),
            ("flows", json!([])),
        ] {
            let mut options = json!({"name": "git"});
            options[key] = value;
            let wrong: AppSpec = serde_json::from_value(options).expect("a spec");
            let failure = wrong.check(&NoFiles).expect_err("refused");
            assert_eq!(failure.field, Some(key));
        }
    }

    #[test]
    fn wrong_names_addresses_and_presets_are_refused() {
        let unknown = AppSpec {
            preset: Some("giteas".to_owned()),
            ..at("git", "https://git.example.org")
        };
        let without_url = AppSpec {
            preset: Some("gitea".to_owned()),
            ..spec("git")
        };
        let fragment = AppSpec {
            redirect_uris: vec!["https://git.example.org/#done".to_owned()],
            ..spec("git")
        };
        for (wrong, part) in [
            (spec("git tea"), "a-z"),
            (spec(""), "a-z"),
            (at("gitea", "git.example.org"), "https://app.example.org/"),
            (
                at("gitea", "https://git.example.org/$(id)"),
                "a host, a port and a path",
            ),
            (unknown, "giteas"),
            (without_url, "needs the URL of the app"),
            (fragment, "without `#`"),
        ] {
            let failure = wrong.check(&NoFiles).expect_err("refused");
            assert!(failure.message.contains(part), "{}", failure.message);
        }
    }
}
