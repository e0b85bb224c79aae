//! Mapped claims: renamed claims, nested claims and constants.
//!
//! A *service* is an app or an API. Each value of its attribute `mapped_claim` is `path=template`.
//! A template is a constant, or has a `{placeholder}` that names another claim or a [`Source`],
//! such as the user's roles or an attribute.

use std::collections::BTreeSet;

use quorid_directory::{
    DirectoryObject, MAPPED_CLAIM, ObjectKind, SAML_ATTRIBUTE, Source,
    access::entitlements::{Entitlements, unescape},
    claim_path,
    client::primary_id,
    fill_template,
};
use quorid_oidc::{OauthScope, OidcUserClaims};
use serde_json::{Map, Value, json};

use super::profile::Profile;

/// Adds a service's mapped claims to `user.mapped`, and the values of the sources that its claim
/// and SAML templates name to `user.sources`.
pub(super) fn add(
    user: &mut OidcUserClaims,
    profile: &Profile,
    service: &DirectoryObject,
    requested_scopes: &[String],
) {
    if service.values(MAPPED_CLAIM).is_empty() && service.values(SAML_ATTRIBUTE).is_empty() {
        return;
    }
    let entitlements = Entitlements::new(&profile.applicant, service, requested_scopes);
    // Keep the `path=template` values whose `[condition]`, if any, this request meets.
    let mapped: Vec<_> = entitlements.select(service.texts(MAPPED_CLAIM)).collect();
    let templates = mapped.iter().copied().chain(service.texts(SAML_ATTRIBUTE));
    for name in templates.filter_map(placeholder) {
        if let Some(source) = Source::parse(name) {
            // As with the `groups` claim, the token must expire with the memberships that the
            // template uses.
            let depends_on_groups = !matches!(
                source,
                Source::Machine | Source::First(_) | Source::All(_) | Source::Json(_)
            );
            user.maps_groups |= depends_on_groups;
            let value = read_source(source, profile, &entitlements);
            user.sources
                .extend(value.map(|value| (name.to_owned(), value)));
        }
    }
    // Templates can also name the user's claims, which replace a source of the same name.
    let mut sources = user.sources.clone();
    sources.extend(user.claims(&OauthScope::ALL.into_iter().collect()));
    // Apps that read roles at a fixed path fail if the list is missing.
    sources.entry("roles").or_insert(Value::Array(Vec::new()));
    for (name, template) in mapped.iter().filter_map(|pair| pair.split_once('=')) {
        user.maps_groups |= template.contains("{groups}");
        let value = evaluate(template, &sources);
        insert(&mut user.mapped, &claim_path(name), value);
    }
}

/// The name between the braces of a template; `None` for a constant.
fn placeholder(template: &str) -> Option<&str> {
    template.split(['{', '}']).nth(1)
}

/// The value of a source; `None` if it is empty.
fn read_source(
    source: Source<'_>,
    profile: &Profile,
    entitlements: &Entitlements,
) -> Option<Value> {
    let account = profile.account();
    let non_empty_list = |texts: BTreeSet<String>| (!texts.is_empty()).then(|| json!(texts));
    // Lists the roles whose client id passes `is_wanted`. A realm role has no client id.
    let role_names = |is_wanted: &dyn Fn(Option<&str>) -> bool| {
        let roles = entitlements
            .roles
            .iter()
            .filter(|role| is_wanted(role.client.as_deref()));
        non_empty_list(roles.map(|role| role.name.clone()).collect())
    };
    let paths = profile.applicant.group_paths().iter();
    let attribute_values = |name| {
        let definition = profile.schema.by_name(name).ok();
        definition
            .into_iter()
            .flat_map(|definition| account.values(definition.number))
            .map(ToString::to_string)
    };
    match source {
        Source::RealmRoles => role_names(&|client| client.is_none()),
        Source::ClientRoles(None) => role_names(&|client| client.is_some()),
        Source::ClientRoles(id) => role_names(&|client| client == id),
        Source::ResourceAccess => {
            let clients = entitlements.roles.iter().map(|role| role.client.as_deref());
            let mut access = Map::new();
            for id in clients.flatten().collect::<BTreeSet<_>>() {
                let roles = role_names(&|client| client == Some(id));
                access.insert(id.to_owned(), json!({ "roles": roles }));
            }
            (!access.is_empty()).then_some(Value::Object(access))
        }
        Source::GroupPaths => non_empty_list(paths.map(|path| unescape(path)).collect()),
        Source::DirectGroups => {
            let names = paths.filter_map(|path| path.rsplit('/').next());
            non_empty_list(names.map(unescape).collect())
        }
        Source::Machine => {
            (account.kind == ObjectKind::Service).then(|| json!(primary_id(account)))
        }
        Source::First(name) => attribute_values(name).next().map(Value::from),
        Source::All(name) => {
            let all: Vec<_> = attribute_values(name).collect();
            (!all.is_empty()).then(|| Value::from(all))
        }
        Source::Json(name) => serde_json::from_str(&attribute_values(name).next()?).ok(),
    }
}

/// Returns the value of a template, or `null` if its placeholder has no value. A constant is read
/// as JSON if possible, and otherwise as text.
fn evaluate(template: &str, sources: &Map<String, Value>) -> Value {
    let Some(claim) = placeholder(template) else {
        return serde_json::from_str(template).unwrap_or_else(|_| template.into());
    };
    let is_only_placeholder = template.len() == claim.len() + "{}".len();
    match sources.get(claim) {
        None => Value::Null,
        // A template that is only a placeholder keeps the type of its claim.
        Some(source) if is_only_placeholder => source.clone(),
        // Text around the placeholder gives a list of texts for a list, and otherwise one text.
        Some(list @ Value::Array(_)) => fill_template(template, |_| texts(list)).into(),
        Some(single) => fill_template(template, |_| texts(single)).concat().into(),
    }
}

/// Inserts a claim at `path`, and creates the objects that lead there. The claim is dropped if one
/// of those names already has a value that is not an object.
fn insert(claims: &mut Map<String, Value>, path: &[String], value: Value) {
    let Some((name, rest)) = path.split_first() else {
        return;
    };
    if rest.is_empty() {
        merge(claims.entry(name).or_insert(Value::Null), value);
    } else if !value.is_null()
        && let Value::Object(inner) = claims.entry(name).or_insert_with(|| Map::new().into())
    {
        insert(inner, rest, value);
    }
}

/// Adds a value to a claim. Different values form a list, but an existing object stays as it is.
fn merge(existing: &mut Value, value: Value) {
    if existing.is_null() {
        *existing = value;
    } else if !existing.is_object() && !value.is_null() && *existing != value {
        let mut all = items(existing.take());
        let mut added = items(value);
        added.retain(|item| !all.contains(item));
        all.append(&mut added);
        *existing = all.into();
    }
}

/// The elements of a list, nothing for `null`, or else the value itself.
fn items(value: Value) -> Vec<Value> {
    match value {
        Value::Array(items) => items,
        Value::Null => Vec::new(),
        Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Object(_) => vec![value],
    }
}

/// The values of a claim as texts.
pub(super) fn texts(claim: &Value) -> Vec<String> {
    match claim {
        Value::Array(values) => values.iter().flat_map(texts).collect(),
        Value::String(text) => vec![text.clone()],
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::Object(_) => {
            vec![claim.to_string()]
        }
    }
}
