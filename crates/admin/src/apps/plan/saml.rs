//! Completes the spec of a SAML app: strictness, and the indexes, attributes and logout endpoint of
//! its metadata.
//!
//! `saml_scope` is not an OAuth scope: it is the domain in values such as `ana@example.org`.

use quorid_directory::{AttributeSyntax, OauthSyntax, STANDARD_CLAIMS};
use quorid_saml::{
    Binding, LogoutEndpoint, RequestedAttribute, SCOPED_ATTRIBUTES, ServiceProvider, default_value,
};

use super::attributes::StoredApp;
use crate::{
    Result,
    apps::{
        attribute::{
            SAML_APP_KEY, SAML_ATTRIBUTE, SAML_CONSUMER_INDEX, SAML_ENTITY, SAML_LOGOUT_POST,
            SAML_LOGOUT_URL, SAML_REQUESTED_ATTRIBUTE, SAML_SCOPE, SAML_STRICT,
        },
        spec::{CheckedSpec, claim_name, distinct, parse_value},
        stored::values,
    },
    model::names::is_set,
};

/// Maximum number of values of `saml_app_key`.
const KEYS_MAX: usize = 4;

/// Completes a spec. Returns warnings about what the app will not get.
pub(super) fn complete(spec: &mut CheckedSpec, stored: StoredApp<'_>) -> Result<Vec<String>> {
    // Only new apps default to strict: one that is in use may rely on the current behavior.
    let is_new =
        spec.requested(SAML_ENTITY).is_some() && values(stored.account, SAML_ENTITY).is_empty();
    if is_new {
        spec.set_default(SAML_STRICT, Some("true"));
    }
    let mut warnings: Vec<_> = preset_warning(spec, stored).into_iter().collect();
    let Some(app) = spec.saml.metadata.take() else {
        return Ok(warnings);
    };
    // Keys that the app has withdrawn must no longer be accepted for logout. So clear the stored
    // keys with their logout URL and binding; `set_logout` sets what the metadata still has.
    if !values(stored.account, SAML_APP_KEY).is_empty() {
        for attribute in [SAML_APP_KEY, SAML_LOGOUT_URL, SAML_LOGOUT_POST] {
            spec.set(attribute, Vec::new());
        }
    }
    if let Some(logout) = &app.logout {
        warnings.extend(set_logout(spec, logout, &app.signing_keys));
    }
    if is_set(&stored.after(spec, SAML_STRICT)) {
        set_strict_attributes(spec, &app, stored)?;
    }
    warnings.extend(missing_attributes(&app, spec, stored));
    Ok(warnings)
}

/// Sets what only a strict app stores: the indexes of its assertion consumer URLs, and the
/// well-known attributes that its metadata requires.
fn set_strict_attributes(
    spec: &mut CheckedSpec,
    app: &ServiceProvider,
    stored: StoredApp<'_>,
) -> Result {
    let syntax = AttributeSyntax::Oauth(OauthSyntax::SamlConsumer);
    let mut indexes = Vec::new();
    for (index, url) in &app.indexes {
        indexes.push(parse_value(syntax, &format!("{index}={url}"), "consumer")?);
    }
    spec.set(SAML_CONSUMER_INDEX, distinct(indexes));
    let mut names = stored.after(spec, SAML_REQUESTED_ATTRIBUTE);
    for attribute in &app.attributes {
        if attribute.is_required && is_well_known(&attribute.name) {
            names.push(attribute.name.clone());
        }
    }
    spec.set(SAML_REQUESTED_ATTRIBUTE, distinct(names));
    Ok(())
}

/// Sets the logout endpoint from the metadata. An unusable one returns only a warning, because it
/// must not block logins.
fn set_logout(spec: &mut CheckedSpec, logout: &LogoutEndpoint, keys: &[String]) -> Option<String> {
    let urls = logout.urls.iter();
    let urls = urls.map(|url| parse_value(AttributeSyntax::RedirectUri, url, "logout URL"));
    let urls = match urls.collect::<Result<_>>() {
        Ok(urls) => urls,
        Err(error) => return Some(format!("single logout is left out: {error}")),
    };
    spec.set(SAML_LOGOUT_URL, urls);
    let is_post = logout.binding == Binding::Post;
    let flag = is_post.then(|| "true".to_owned());
    spec.set(SAML_LOGOUT_POST, flag.into_iter().collect());
    let syntax = AttributeSyntax::Oauth(OauthSyntax::PublicKey);
    let keys = keys
        .iter()
        .filter_map(|key| parse_value(syntax, key, "key").ok());
    let mut keys = distinct(keys.collect());
    keys.truncate(KEYS_MAX);
    spec.set(SAML_APP_KEY, keys);
    None
}

/// Returns a warning for each attribute that the app's metadata asks for and that is not sent.
fn missing_attributes(
    app: &ServiceProvider,
    spec: &CheckedSpec,
    stored: StoredApp<'_>,
) -> Vec<String> {
    let mappings = stored.after(spec, SAML_ATTRIBUTE);
    let requested = stored.after(spec, SAML_REQUESTED_ATTRIBUTE);
    // The one value of `saml_scope`. It is empty if there is none, as `default_value` expects.
    let domain = stored.after(spec, SAML_SCOPE).concat();
    let is_sent = |name: &str| {
        let is_mapped = mappings.iter().any(|pair| claim_name(pair) == name);
        // Any mapping replaces all standard claims.
        let is_standard = mappings.is_empty() && STANDARD_CLAIMS.contains(&name);
        let is_chosen =
            SCOPED_ATTRIBUTES.contains(&name) || requested.iter().any(|chosen| chosen == name);
        is_mapped || is_standard || (is_chosen && default_value(name, &domain).is_some())
    };
    let mut warnings = Vec::new();
    for RequestedAttribute {
        name,
        friendly_name,
        is_required,
    } in &app.attributes
    {
        if is_sent(name) {
            continue;
        }
        let verb = if *is_required { "requires" } else { "requests" };
        let label = if friendly_name.is_empty() || friendly_name == name {
            name.clone()
        } else {
            format!("{name} ({friendly_name})")
        };
        let advice = if !is_well_known(name) {
            "--saml-attribute".to_owned()
        } else if default_value(name, &domain).is_none() {
            "--saml-scope DOMAIN".to_owned()
        } else {
            let app = &spec.name;
            format!("`quorid service modify {app} --add {SAML_REQUESTED_ATTRIBUTE}={name}`")
        };
        warnings.push(format!(
            "the app {verb} the attribute {label}, but will not get it without {advice}"
        ));
    }
    distinct(warnings)
}

/// Whether an attribute has a default value, at least for an app with a `saml_scope`.
fn is_well_known(attribute: &str) -> bool {
    // Only the presence of a domain matters, not its value.
    const SOME_DOMAIN: &str = "any";
    default_value(attribute, SOME_DOMAIN).is_some()
}

/// Warns if a request with a SAML preset drops a stored attribute mapping. A preset's mappings can
/// contain the `--tenant`, so this happens when it is applied again for another tenant.
fn preset_warning(spec: &CheckedSpec, stored: StoredApp<'_>) -> Option<String> {
    // Without a preset, the admin has chosen the attributes, so there is nothing to warn about.
    let has_preset = spec.saml.preset.is_some();
    let kept = stored.after(spec, SAML_ATTRIBUTE);
    let former = values(stored.account, SAML_ATTRIBUTE)
        .iter()
        .find(|pair| !kept.contains(pair))?;
    has_preset.then(|| {
        format!(
            "this replaces the attribute {former}; to keep it too, pass it with --saml-attribute"
        )
    })
}
