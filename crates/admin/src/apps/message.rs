//! Conversion between the message `App` and a spec.
//!
//! Both have the keys of `[[app]]`, so they are converted through JSON, without code for each
//! option.

use std::{mem::take, sync::LazyLock};

use prost_reflect::{
    DynamicMessage, FieldDescriptor, MapKey, MessageDescriptor, ReflectMessage as _, Value,
};
use quorid_api::proto::App;
use serde_json::{Map, Value as Json, json};

use super::{
    plan::Mode,
    spec::{AppSpec, CheckedSpec},
};
use crate::{Error, Pasted, Result, convert::free_json, methods::DESCRIPTORS};

/// The options of an app that have a value, by the names of their fields.
type Options = Map<String, Json>;

/// The lowest number of an output field.
const FIRST_OUTPUT: u32 = 100;
/// Options from which others are derived.
const SOURCES: [&str; 3] = ["preset", "metadata", "document"];
/// Options that together say who has access.
const ACCESS: [&str; 2] = ["groups", "everybody"];
/// Lists that a plan resolves itself, and clears if they are empty.
const RESOLVED_LISTS: [&str; 3] = ["groups", "calls", "keys"];

static APP: LazyLock<MessageDescriptor> = LazyLock::new(|| {
    let app = DESCRIPTORS.get_message_by_name("quorid.v1.App");
    app.expect("apps.proto defines it")
});

/// The spec of a new app. The texts of its keys and metadata are added to `pasted`.
pub(super) fn new_spec(app: &App, pasted: &mut Pasted) -> Result<CheckedSpec> {
    let mut options = options(app);
    options.entry("name").or_insert(json!(""));
    check(options, pasted)
}

/// The spec that replaces the fields in `mask` by those of `patch`.
///
/// It leaves out the fields that are equal in `stored`, so that they stay exactly as they are. With
/// [`Mode::Add`], the fields are read like those of a new app.
pub(super) fn patch_spec(
    stored: &App,
    patch: &App,
    mask: &[String],
    mode: Mode,
    pasted: &mut Pasted,
) -> Result<CheckedSpec> {
    if !patch.name.is_empty() && !patch.name.eq_ignore_ascii_case(&stored.name) {
        return Err(Error::invalid("the name of an app cannot be changed").with_field("name"));
    }
    let old = options(stored);
    let mut new = options(patch);
    if !mask.is_empty() {
        new.retain(|key, _| mask.contains(key));
    }
    // A spec cannot say that a text is empty. So the old values of such options make a second
    // spec, which tells the attributes to clear.
    let mut cleared = Options::new();
    for key in mask {
        if APP.get_field_by_name(key).is_none() {
            let why = format!("an app has no field `{}`", key.escape_debug());
            return Err(Error::invalid(why));
        }
        match old.get(key) {
            Some(_) if new.contains_key(key) || key == "attributes" => None,
            None => None,
            Some(Json::Bool(_)) => new.insert(key.clone(), json!(false)),
            Some(Json::Object(_)) => new.insert(key.clone(), json!({})),
            Some(_) if RESOLVED_LISTS.contains(&key.as_str()) => new.insert(key.clone(), json!([])),
            Some(value) => cleared.insert(key.clone(), value.clone()),
        };
    }
    if mode != Mode::Add && !SOURCES.iter().any(|key| new.contains_key(*key)) {
        drop_unchanged(&mut new, &old);
    } else if let Some(url) = old.get("url")
        && new.contains_key("preset")
        && !cleared.contains_key("url")
    {
        new.entry("url").or_insert(url.clone());
    }
    let has_spelling = mode == Mode::Add && !patch.name.is_empty();
    let name = if has_spelling {
        &patch.name
    } else {
        &stored.name
    };
    new.insert("name".to_owned(), json!(name));
    cleared.insert("name".to_owned(), json!(stored.name));
    // Otherwise, the preset with the app's name would apply.
    cleared.insert("preset".to_owned(), json!(""));
    if mode != Mode::Add && !new.contains_key("document") {
        new.entry("preset").or_insert(json!(""));
    }
    let mut spec = check(new, pasted)?;
    for (attribute, _) in check(cleared, pasted)?.attributes {
        spec.set_default(attribute, None);
    }
    Ok(spec)
}

fn drop_unchanged(new: &mut Options, old: &Options) {
    let differs = |key: &&str| {
        new.get(*key)
            .is_some_and(|value| old.get(*key) != Some(value))
    };
    let changes_access = ACCESS.iter().any(differs);
    new.retain(|key, value| {
        old.get(key) != Some(value) || (changes_access && ACCESS.contains(&key.as_str()))
    });
    if let (Some(Json::Object(new)), Some(old)) = (new.get_mut("attributes"), old.get("attributes"))
    {
        new.retain(|name, value| old.get(name) != Some(value));
    }
}

fn check(mut options: Options, pasted: &mut Pasted) -> Result<CheckedSpec> {
    match options.remove("document_content") {
        Some(content) => options.insert("document_file".to_owned(), content),
        None if options.contains_key("document") => {
            let why = "`document` needs `document_content`, because servers do not fetch it";
            return Err(Error::invalid(why).with_field("document_content"));
        }
        None => None,
    };
    // In a file, an empty list clears an attribute.
    if let Some(Json::Object(attributes)) = options.get_mut("attributes") {
        for value in attributes.values_mut().filter(|value| value.is_null()) {
            *value = json!([]);
        }
    }
    let mut spec: AppSpec = serde_json::from_value(Json::Object(options))
        .map_err(|why| Error::invalid(format!("invalid scopes, roles or attributes: {why}")))?;
    // The message has the content where a file has a path.
    for path in spec.files() {
        *path = pasted.add(&take(path).to_string_lossy());
    }
    spec.check(pasted)
}

/// The message with the options of a spec, whose `keys` are the keys themselves.
pub(super) fn from_spec(spec: &AppSpec) -> App {
    let mut options = serde_json::to_value(spec).expect("a spec has only string keys");
    let mut message = DynamicMessage::new(APP.clone());
    for field in option_fields() {
        let json = options[field.name()].take();
        if !json.is_null() {
            message.set_field(&field, to_field(json, &field));
        }
    }
    message.transcode_to().expect("it is an `App`")
}

fn option_fields() -> impl Iterator<Item = FieldDescriptor> {
    APP.fields().filter(|field| field.number() < FIRST_OUTPUT)
}

fn options(app: &App) -> Options {
    let mut message = DynamicMessage::new(APP.clone());
    // Only attributes that are nested too deeply can fail, and the request has been decoded before.
    message.transcode_from(app).expect("it is an `App`");
    option_fields()
        .filter(|field| message.has_field(field))
        .map(|field| (field.name().to_owned(), to_json(&message.get_field(&field))))
        .collect()
}

#[expect(clippy::wildcard_enum_match_arm, reason = "no option is a number")]
fn to_json(value: &Value) -> Json {
    match value {
        Value::Bool(flag) => json!(flag),
        Value::String(text) => json!(text),
        Value::List(values) => values.iter().map(to_json).collect(),
        Value::Map(entries) => entries
            .iter()
            .map(|(key, value)| (key.as_str().unwrap_or_default(), to_json(value)))
            .collect(),
        Value::Message(message) if message.descriptor().name() == "ListValue" => {
            let list: prost_types::ListValue = message.transcode_to().unwrap_or_default();
            list.values.into_iter().map(free_json::to_json).collect()
        }
        Value::Message(message) => free_json::to_json(message.transcode_to().unwrap_or_default()),
        _ => Json::Null,
    }
}

fn to_field(json: Json, field: &FieldDescriptor) -> Value {
    let kind = field.kind();
    match (json, kind.as_message()) {
        (Json::Object(entries), Some(entry)) if field.is_map() => {
            let field = entry.map_entry_value_field();
            let entry = |(key, json)| (MapKey::String(key), to_field(json, &field));
            Value::Map(entries.into_iter().map(entry).collect())
        }
        (json, Some(descriptor)) => {
            let mut message = DynamicMessage::new(descriptor.clone());
            let transcoded = if descriptor.name() == "ListValue"
                && let Json::Array(values) = json
            {
                message.transcode_from(&free_json::to_list(values))
            } else {
                message.transcode_from(&free_json::to_value(json))
            };
            transcoded.expect("the types match");
            Value::Message(message)
        }
        (Json::Array(values), None) => {
            let values = values.into_iter().map(|json| to_field(json, field));
            Value::List(values.collect())
        }
        (Json::Bool(flag), None) => Value::Bool(flag),
        (json, None) => Value::String(json.as_str().unwrap_or_default().to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use quorid_directory::app_options::KEYS;

    use super::*;
    use crate::document::SCHEMA;

    fn app(options: Json) -> App {
        from_spec(&serde_json::from_value(options).expect("a spec"))
    }

    fn wiki() -> Json {
        json!({
            "name": "gitea",
            "url": "https://git.example.org",
            "redirect_uris": ["https://git.example.org/callback"],
            "groups": ["staff"],
            "everybody": false,
            "pkce": true,
            "roles": {"admin": ["engineers"]},
            "claims": {"dept": "department"},
            "attributes": {"needs_second_factor": true, "web_origin": ["https://example.org"]},
        })
    }

    fn patched(patch: &App, mask: &[&str]) -> CheckedSpec {
        let mask: Vec<_> = mask.iter().map(ToString::to_string).collect();
        let pasted = &mut Pasted::default();
        patch_spec(&app(wiki()), patch, &mask, Mode::Replace, pasted).expect("valid")
    }

    #[test]
    fn the_message_has_the_keys_of_a_file_except_for_secrets() {
        let schema: Json = serde_json::from_str(SCHEMA).expect("JSON");
        let properties = schema["definitions"]["App"]["properties"].as_object();
        let keys = properties.expect("an object").keys();
        let keys: BTreeSet<_> = keys
            .filter(|key| !key.starts_with("secret_"))
            .map(|key| key.replace("document_file", "document_content"))
            .collect();
        let fields = option_fields().map(|field| field.name().to_owned());
        assert_eq!(fields.collect::<BTreeSet<_>>(), keys);
    }

    #[test]
    fn every_field_that_sets_one_attribute_survives_a_file() {
        for &(key, _) in KEYS {
            let field = APP.get_field_by_name(key).expect("a field of `App`");
            let value = if field.is_map() {
                json!({"a": "b"})
            } else if field.is_list() {
                json!(["a", "b"])
            } else if field.kind() == prost_reflect::Kind::Bool {
                json!(true)
            } else {
                json!("a")
            };
            let entry = json!({"name": "wiki", key: value});
            assert_eq!(Json::Object(options(&app(entry.clone()))), entry);
        }
    }

    #[test]
    fn every_field_can_be_null_in_a_file() {
        for field in option_fields() {
            if !["name", "attributes", "document_content"].contains(&field.name()) {
                let mut entry = json!({"name": "wiki"});
                entry[field.name()] = Json::Null;
                assert_eq!(options(&app(entry)).len(), 1, "{}", field.name());
            }
        }
    }

    #[test]
    fn options_survive_the_message() {
        assert_eq!(Json::Object(options(&app(wiki()))), wiki());
    }

    #[test]
    fn an_app_that_is_sent_back_requests_nothing() {
        let expected = CheckedSpec::with_attributes("gitea", Vec::new());
        assert_eq!(patched(&app(wiki()), &[]), expected);
    }

    #[test]
    fn an_empty_field_in_the_mask_is_cleared() {
        let spec = patched(
            &App::default(),
            &["url", "pkce", "claims", "groups", "roles"],
        );
        assert_eq!(spec.attributes.len(), 3);
        for attribute in ["app_address", "needs_pkce", "claim"] {
            assert_eq!(spec.requested(attribute), Some(&[][..]), "{attribute}");
        }
        assert_eq!(spec.groups, Some(Vec::new()));
        assert_eq!(spec.roles, Some(Vec::new()));
    }
}
