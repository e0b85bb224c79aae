//! Claims under other names, nested ones, and constants.

use quorid_directory::{DirectoryObject, MAPPED_CLAIM, claim_path, fill_template};
use quorid_oidc::{OauthScope, OidcUserClaims};
use serde_json::{Map, Value};

/// Adds the claims of a service's `mapped_claim` to the data that it gets.
pub(super) fn add(user: &mut OidcUserClaims, service: &DirectoryObject) {
    if service.values(MAPPED_CLAIM).is_empty() {
        return;
    }
    let mut sources = user.claims(&OauthScope::ALL.into_iter().collect());
    // Programs that read roles at a path fail without the list.
    sources.entry("roles").or_insert(Value::Array(Vec::new()));
    for (name, template) in service
        .texts(MAPPED_CLAIM)
        .filter_map(|pair| pair.split_once('='))
    {
        user.maps_groups |= template.contains("{groups}");
        insert(
            &mut user.mapped,
            &claim_path(name),
            value(template, &sources),
        );
    }
}

/// The value of a template; `null` if its claim has none.
fn value(template: &str, sources: &Map<String, Value>) -> Value {
    let Some(claim) = template.split(['{', '}']).nth(1) else {
        return serde_json::from_str(template).unwrap_or_else(|_| template.into());
    };
    match sources.get(claim) {
        None => Value::Null,
        Some(source) if template.len() == claim.len() + 2 => source.clone(),
        Some(list @ Value::Array(_)) => fill_template(template, |_| texts(list)).into(),
        Some(single) => fill_template(template, |_| texts(single)).concat().into(),
    }
}

/// The values of a name that is given several times form one list. Where a value and an object collide, the first stays.
fn insert(claims: &mut Map<String, Value>, path: &[String], value: Value) {
    let Some((name, rest)) = path.split_first() else {
        return;
    };
    if rest.is_empty() {
        let present = claims.entry(name).or_insert(Value::Null);
        if present.is_null() {
            *present = value;
        } else if !present.is_object() {
            *present = [items(present.take()), items(value)].concat().into();
        }
    } else if !value.is_null()
        && let Value::Object(inner) = claims.entry(name).or_insert_with(|| Map::new().into())
    {
        insert(inner, rest, value);
    }
}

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
