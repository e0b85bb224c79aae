//! Requested properties of an app, from a request, a file or a form, and their checks.
//!
//! [`AppSpec`] is the raw input. [`AppSpec::check`] validates it without reading the directory, and
//! returns a [`CheckedSpec`], in which most properties are attributes of the app's service account.

mod flags;
mod saml;
mod tokens;

use std::{collections::HashSet, mem::take, path::PathBuf};

use quorid_api::Password;
use quorid_directory::{
    ALLOWS_REGISTRATION, ASKS_CONSENT, AttributeSyntax, PUBLIC_CLIENT, access::GROUPS,
    app_options::Protocols,
};
use quorid_presets::{PRESETS, SsoAppPreset, is_plain_name, plain_address};
use serde::{Deserialize, Serialize};

pub(crate) use self::tokens::claim_name;
use self::tokens::syntax_of;
pub use self::{flags::Flags, saml::SamlSpec};
use super::{
    attribute::{
        API_ADDRESS, APP_ADDRESS, APP_NAME, CALLS_API, ID_TOKEN_LIFETIME, LOGOUT_NOTICE_ADDRESS,
        LOGOUT_URI, OPEN_TO, REDIRECT_URI, SIGNING_ALGORITHM, TOKEN_FORMAT, spec_key,
    },
    groups::Grant,
    metadata::Source,
};
use crate::{Error, Files, Result, model::entry::Attributes};

/// Requested properties of a single sign-on app, from a request or a file. Omitted properties stay
/// unchanged.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(
    test,
    derive(schemars::JsonSchema),
    schemars(rename = "App", description = "An app, an API or an M2M app."),
    schemars(transform = flags::add_to_schema)
)]
// `remote` makes the derived code inherent functions, which `flags.rs` wraps.
#[serde(remote = "Self", deny_unknown_fields)]
#[allow(
    rustdoc::bare_urls,
    reason = "the comments are also in the JSON Schema"
)]
pub struct AppSpec {
    /// Name of the app, which becomes its client ID
    pub name: String,
    /// Use the redirect URIs and settings of this app from the catalog [default: the preset with
    /// the app's name, if any]
    pub preset: Option<String>,
    /// URL where users open the app, such as https://git.example.org
    pub url: Option<String>,
    /// URI that the browser is redirected to after login; may be repeated
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub redirect_uris: Vec<String>,
    /// URI that the browser is redirected to after logout; may be repeated
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub logout_uris: Vec<String>,
    /// Back-channel logout URL, where the app is notified that a user's session has ended
    pub logout_notice_address: Option<String>,
    /// Group whose members have access to the app; may be repeated. A new app needs this option
    /// or --everybody
    pub groups: Option<Vec<String>>,
    /// Give everyone access to the app, not just the members of its assigned groups
    pub everybody: Option<bool>,
    /// Allow only these flows; may be repeated [default: authorization_code and refresh_token
    /// with a redirect URI, otherwise client_credentials and token_exchange]
    pub flows: Option<Vec<String>>,
    /// The boolean options, each under its own key.
    #[serde(flatten, skip_deserializing)]
    #[cfg_attr(test, schemars(skip))]
    pub flags: Flags,
    /// App name shown to users [default: the name of the preset]
    pub display_name: Option<String>,
    /// Lifetime of the app's ID tokens, from 1m to 24h [default: 1h, or the preset's value]
    pub id_token_lifetime: Option<String>,
    /// Lifetime of access tokens that are issued to this client or for this API, from 1m to 24h
    /// [default: 10m]
    pub access_token_lifetime: Option<String>,
    /// How long tokens can be refreshed after login, such as 8h or 90d [default: no limit while the
    /// tokens are in use]
    pub refresh_token_lifetime: Option<String>,
    /// Signing algorithm for the app's tokens: RS256 or ES256 [default: RS256; ES256 for an API without a redirect URI]
    pub signing_algorithm: Option<String>,
    /// Register an API with this URL, which is the audience of its tokens
    pub api: Option<String>,
    /// API scope to grant to the members of a group; may be repeated
    #[serde(
        default,
        deserialize_with = "Grant::table",
        serialize_with = "Grant::write_table",
        skip_serializing_if = "Option::is_none"
    )]
    #[cfg_attr(
        test,
        schemars(with = "Option<std::collections::BTreeMap<String, Vec<String>>>")
    )]
    pub scopes: Option<Vec<Grant>>,
    /// Name of an API that the app or M2M app can request tokens for; may be repeated
    pub calls: Option<Vec<String>>,
    /// PEM file or JSON Web Key Set with public keys (RSA or P-256) to use instead of a client
    /// secret; may be repeated
    pub keys: Option<Vec<PathBuf>>,
    /// URL where the client publishes its keys (jwks_uri); the servers fetch them and pick up
    /// rotated keys
    pub keys_url: Option<String>,
    /// Instead of a client secret, accept tokens that this identity provider issues for this exact
    /// subject; may be repeated
    pub workloads: Option<Vec<String>>,
    /// Value of the `roles` claim for a group's members; may be repeated
    #[serde(
        default,
        deserialize_with = "Grant::table",
        serialize_with = "Grant::write_table",
        skip_serializing_if = "Option::is_none"
    )]
    #[cfg_attr(
        test,
        schemars(with = "Option<std::collections::BTreeMap<String, Vec<String>>>")
    )]
    pub roles: Option<Vec<Grant>>,
    /// Claim that contains an attribute's value; may be repeated
    #[serde(
        default,
        deserialize_with = "tokens::claim_table",
        serialize_with = "tokens::write_claim_table",
        skip_serializing_if = "Option::is_none"
    )]
    #[cfg_attr(
        test,
        schemars(with = "Option<std::collections::BTreeMap<String, String>>")
    )]
    pub claims: Option<Vec<String>>,
    /// Like --claim, but for an attribute that is normally visible only to staff
    #[serde(
        default,
        deserialize_with = "tokens::claim_table",
        serialize_with = "tokens::write_claim_table",
        skip_serializing_if = "Option::is_none"
    )]
    #[cfg_attr(
        test,
        schemars(with = "Option<std::collections::BTreeMap<String, String>>")
    )]
    pub staff_claims: Option<Vec<String>>,
    /// Add a claim with a custom name, a nested path or a constant value, such as
    /// 'realm_access.roles={roles}'; may be repeated
    pub mapped_claims: Option<Vec<String>>,
    /// Send only the groups whose names match, such as 'git-*'; may be repeated [default: all]
    pub group_filter: Option<Vec<String>>,
    /// Value of the `sub` claim: id, mail, login_name or former_subject [default: id]
    pub subject: Option<String>,
    /// Additional client ID, such as one that is hardcoded in an app; may be repeated
    pub client_ids: Option<Vec<String>>,
    /// Copy the name, redirect URIs and keys from this client ID metadata document; the URL becomes
    /// a client ID
    pub document: Option<String>,
    /// Read the metadata document from this file instead of fetching it
    pub document_file: Option<PathBuf>,
    /// Register a SAML app from its metadata file
    pub metadata: Option<PathBuf>,
    /// Entity ID of a SAML app that has no metadata; pass its assertion consumer service (ACS) URL
    /// with --redirect-uri
    pub saml_entity: Option<String>,
    /// SAML attribute to send instead of the default attributes, such as 'mail={email}'; may be
    /// repeated
    pub saml_attributes: Option<Vec<String>>,
    /// ID of the signing key for this app [default: the oldest]
    pub saml_key: Option<String>,
    /// Your organization's domain, to publish as the scope in Quorid's metadata for this app. The
    /// app then receives eduPersonPrincipalName and subject-id
    pub saml_scope: Option<String>,
    /// RelayState for logins started from the Apps page
    pub saml_relay_state: Option<String>,
    /// Your tenant ID in the app, such as an AWS account number; used by SAML presets
    pub tenant: Option<String>,
    /// File containing the client secret, at least 32 random characters long. If omitted, a secret
    /// is generated
    pub secret_file: Option<PathBuf>,
    /// Number of client secrets that the app may have if the file sets `whole` and the app has no
    /// secret_file [default: 1, or 0 if the app needs none]
    pub secret_count: Option<usize>,
    /// The content of `secret_file`.
    #[serde(skip)]
    pub secret: Option<Password>,
    /// Whether the entry is from an export of version 0.3, which wrote `groups = []` for an open
    /// app.
    #[serde(skip)]
    pub is_legacy_export: bool,
    /// Additional attributes, such as needs_second_factor
    #[serde(default, skip_serializing_if = "Attributes::is_empty")]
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
        let mut saml = self.take_saml(files)?;
        let document = self.document_source()?;
        let token_attributes = self.take_token_attributes(&name)?;
        let url = self.url.as_deref().map(parse_url).transpose();
        let url = url.map_err(|error| error.with_field("url"))?;
        let preset = match self.preset.as_deref() {
            // An empty value turns presets off.
            Some("") => None,
            Some(preset) => {
                Some(SsoAppPreset::named(preset).ok_or_else(|| unknown_preset(preset))?)
            }
            // An app with a metadata document or with SAML gets no preset by default.
            None if document.is_some() || !saml.attributes.is_empty() => None,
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
        // Collect the requested values as attributes of the service account.
        let mut attributes = self.take_url_attributes(preset, &url)?;
        if let Some(name) = self.display_name {
            let name = display_name(&name).map_err(|error| error.with_field("display_name"))?;
            attributes.push((APP_NAME, vec![name]));
        }
        if let Some(time) = self.id_token_lifetime {
            let time = parse_value(AttributeSyntax::TokenLifetime, &time, "ID token lifetime")
                .map_err(|error| error.with_field("id_token_lifetime"))?;
            attributes.push((ID_TOKEN_LIFETIME, vec![time]));
        }
        if let Some(name) = self.signing_algorithm {
            let name =
                parse_attribute(AttributeSyntax::SigningAlgorithm, &name, SIGNING_ALGORITHM)?;
            attributes.push((SIGNING_ALGORITHM, vec![name]));
        }
        // Unlike an omitted `everybody`, `false` restricts the app to its groups, even to none.
        if self.everybody == Some(false) {
            attributes.push((OPEN_TO, vec![GROUPS.to_owned()]));
        }
        attributes.extend(token_attributes);
        // `self.attributes` is a file's table of additional attributes, which is applied
        // separately. But `token_format` makes a service a client, so the plan's checks need it.
        if let Some(format) = self.attributes.get(TOKEN_FORMAT) {
            attributes.push((TOKEN_FORMAT, format.texts()));
        }
        attributes.append(&mut saml.attributes);
        let disables_consent = self.flags.get(ASKS_CONSENT) == Some(false);
        // Add the flags, with the defaults that other properties imply.
        let allows_registration = self.flags.get(ALLOWS_REGISTRATION) == Some(true);
        if allows_registration || preset.is_some_and(|preset| preset.is_public) {
            self.flags.set_default(PUBLIC_CLIENT, true);
        }
        if allows_registration || document.is_some() {
            self.flags.set_default(ASKS_CONSENT, true);
        }
        // `take_saml` has already added the flags that only SAML has.
        attributes.extend(
            self.flags
                .attributes(|protocols| protocols != Protocols::Saml),
        );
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
            calls: self
                .calls
                .map(|all| all.iter().map(|name| name.to_ascii_lowercase()).collect()),
            key_files: self.keys,
            document,
            saml,
            disables_consent,
            additional: self.attributes,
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
        if self.flags.get(ALLOWS_REGISTRATION) == Some(true) {
            self.flags.set(ASKS_CONSENT, true);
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
    parse_value(syntax, text, attribute).map_err(|error| error.with_field(spec_key(attribute)))
}

/// Checks the requested values of an attribute by its syntax, and adds them to `attributes`. `None`
/// adds nothing, so that the stored values stay.
fn push_checked(
    attributes: &mut Vec<(&'static str, Vec<String>)>,
    attribute: &'static str,
    texts: Option<Vec<String>>,
) -> Result {
    let Some(texts) = texts else { return Ok(()) };
    let syntax = syntax_of(attribute);
    let values = texts
        .iter()
        .map(|text| parse_attribute(syntax, text, attribute));
    attributes.push((attribute, distinct(values.collect::<Result<_>>()?)));
    Ok(())
}

/// The list of values for an option that takes one.
fn as_list(value: Option<String>) -> Option<Vec<String>> {
    value.map(|value| vec![value])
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
