//! Assembles the request message of a call from the path, query, headers and body.
//!
//! Each part is encoded by itself. Protobuf merges a nested message that occurs more than once.

use std::{collections::HashSet, fmt};

use http::{HeaderMap, Method, header, request::Parts};
use percent_encoding::percent_decode_str;
use prost::Message as _;
use prost_types::FieldMask;
use quorid_admin::json::{
    Invalid,
    reader::{Reader, put_bytes, put_number},
    shape::{Count, Object},
};
use quorid_api::proto::AppSetup;
use quorid_directory::ObjectKind;
use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::{Map, Value, value::RawValue};

use super::{
    JSON,
    problem::Problem,
    routes::{Content, Route, Target, segments},
};

pub(super) const IDEMPOTENCY_KEY: &str = "Idempotency-Key";
pub(super) const DRY_RUN: &str = "dry_run";
const REVISION: &str = "revision";

pub(super) struct Request {
    pub(super) message: Vec<u8>,
    pub(super) dry_run: bool,
    /// The name or ID of the account in the path, with the kind that the path states.
    pub(super) account: Option<(ObjectKind, String)>,
}

pub(super) fn encode(route: &Route, parts: &Parts, body: &[u8]) -> Result<Request, Problem> {
    let mut message = Vec::new();
    let parameters = path_parameters(route, parts.uri.path())?;
    let dry_run = put_query(route, parts.uri.query().unwrap_or_default(), &mut message)?;
    let mut body_etag = None;
    match &route.body {
        Content::Empty if body.is_empty() => {}
        Content::Empty => {
            let why = "this request has no body; use query parameters";
            return Err(Problem::invalid("body", why));
        }
        Content::File(_) if media_type(&parts.headers)?.starts_with("multipart/") => {
            return Err(Problem::wrong_media_type(
                "the body must be the file itself, not a form; use curl --data-binary @FILE",
            ));
        }
        Content::File(field) => put_bytes(field.number, body, &mut message),
        Content::Map(field) => {
            let json = parse_body(&parts.headers, body)?;
            Reader::value(field, field.number, json.into(), &mut message)?;
        }
        Content::Json { object, field } => {
            let mut json = parse_body(&parts.headers, body)?;
            remove_command_output(object, &mut json);
            check_path_agrees(&parameters, *field, &json)?;
            body_etag = json.get("etag").and_then(Value::as_str).map(str::to_owned);
            let mut reader = Reader::new(route.method == Method::PATCH);
            let encoded = reader.object(object, json)?;
            match field {
                Some(number) => put_bytes(*number, &encoded, &mut message),
                None => message.extend(encoded),
            }
            if let Some(number) = route.update_mask {
                let mask = FieldMask {
                    paths: reader.given,
                };
                put_bytes(number, &mask.encode_to_vec(), &mut message);
            }
        }
    }
    let kind = match route.segments[0].as_str() {
        "users" => Some(ObjectKind::User),
        "service-accounts" => Some(ObjectKind::Service),
        _ => None,
    };
    let account = kind.zip(parameters.first().map(|(_, text)| text.clone()));
    for (target, text) in parameters {
        put_target(target, &text, &mut message)?;
    }
    // A response that is sent back must not undo later changes, such as the disabling of a user.
    if let (Some(etag), Some(target)) = (body_etag, &route.etag)
        && !parts.headers.contains_key(header::IF_MATCH)
    {
        put_target(target, &etag, &mut message)?;
    }
    put_headers(route, &parts.headers, &mut message)?;
    Ok(Request {
        message,
        dry_run,
        account,
    })
}

fn path_parameters<'a>(route: &'a Route, path: &str) -> Result<Vec<(&'a Target, String)>, Problem> {
    let texts = route.segments.iter().zip(segments(path));
    let texts = texts.filter(|(pattern, _)| pattern.starts_with('{'));
    let mut parameters = Vec::new();
    for (target, (_, text)) in route.parameters.iter().zip(texts) {
        let text = percent_decode_str(text).decode_utf8();
        let text = text.map_err(|_| Problem::invalid(&target.field.key, "expected UTF-8"))?;
        parameters.push((target, text.into_owned()));
    }
    Ok(parameters)
}

/// Rejects a body that tries to change a field that the path sets, such as a provider's name.
fn check_path_agrees(
    parameters: &[(&Target, String)],
    body_field: Option<u32>,
    json: &Map<String, Value>,
) -> Result<(), Problem> {
    for (Target { parents, field }, text) in parameters {
        let is_in_body = body_field.is_none_or(|number| parents.first() == Some(&number));
        if is_in_body
            && let Some(Value::String(given)) = json.get(&field.key)
            && !given.eq_ignore_ascii_case(text)
        {
            return Err(Problem::invalid(&field.key, "differs from the path"));
        }
    }
    Ok(())
}

/// Encodes the query parameters, and returns whether they ask for a dry run.
fn put_query(route: &Route, query: &str, message: &mut Vec<u8>) -> Result<bool, Problem> {
    let fields = route.query.keyed_fields();
    let mut json = Map::new();
    for (key, text) in form_urlencoded::parse(query.as_bytes()) {
        let field = fields.iter().find(|field| field.key == key);
        let value = match field.filter(|field| !field.rule.output) {
            Some(field) => field.parse(&text),
            None if key == DRY_RUN && route.is_write() => {
                let flag = text.parse().map(Value::Bool);
                flag.map_err(|_| Problem::invalid(DRY_RUN, "expected true or false"))?
            }
            None => return Err(Problem::invalid(&key, "unknown query parameter")),
        };
        if field.is_some_and(|field| field.count == Count::List) {
            let values = json.entry(key).or_insert(Value::Array(Vec::new()));
            values.as_array_mut().expect("it was just made").push(value);
        } else if json.insert(key.to_string(), value).is_some() {
            return Err(Problem::invalid(&key, "is given twice"));
        }
    }
    let dry_run = json.remove(DRY_RUN) == Some(Value::Bool(true));
    if let Some(number) = route.dry_run {
        put_number(number, dry_run.into(), message);
    }
    message.extend(Reader::new(false).object(&route.query, json)?);
    Ok(dry_run)
}

/// Removes the keys that a command adds to the object that it prints, so that its output is a valid
/// body. The revision identifies such output; in any other body, these keys are rejected.
fn remove_command_output(object: &Object, json: &mut Map<String, Value>) {
    let fields = object.keyed_fields();
    if fields.iter().any(|field| field.key == REVISION) || json.remove(REVISION).is_none() {
        return;
    }
    if object.name == "App" {
        for key in ["outcome", "client_secret", "secrets"] {
            json.remove(key);
        }
        for field in Object::cached::<AppSetup>().keyed_fields() {
            json.remove(&field.key);
        }
    }
}

/// Returns the content type in lower case, without its parameters.
fn media_type(headers: &HeaderMap) -> Result<String, Problem> {
    let content_type = header_text(headers, header::CONTENT_TYPE.as_str())?.unwrap_or_default();
    let media_type = content_type.split(';').next().unwrap_or_default();
    Ok(media_type.trim().to_ascii_lowercase())
}

fn parse_body(headers: &HeaderMap, body: &[u8]) -> Result<Map<String, Value>, Problem> {
    if body.is_empty() {
        return Ok(Map::new());
    }
    if ![JSON, "application/merge-patch+json"].contains(&media_type(headers)?.as_str()) {
        let why = "the body needs the header Content-Type: application/json";
        return Err(Problem::wrong_media_type(why));
    }
    // Editors on Windows save a byte order mark.
    let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body);
    // The values are parsed one by one, so that an error in one of them names its key.
    let Members(members) = serde_json::from_slice(body).map_err(|error| {
        // The text of a type error would quote the body, which may be a secret.
        let why = if error.is_data() {
            "expected a JSON object".to_owned()
        } else {
            format!("invalid JSON: {error}")
        };
        Problem::invalid("body", &why)
    })?;
    let mut json = Map::new();
    for (key, value) in &members {
        let value = serde_json::from_str(value.get())
            .map_err(|error| Problem::invalid(key, &format!("invalid JSON: {error}")))?;
        json.insert(key.clone(), value);
    }
    check_unique_keys(&members)?;
    Ok(json)
}

/// Rejects duplicate keys at any depth. The values must have been parsed before, because only the
/// parser limits their depth.
fn check_unique_keys(members: &[(String, &RawValue)]) -> Result<(), Invalid> {
    let mut keys = HashSet::new();
    for (key, value) in members {
        if !keys.insert(key) {
            return Err(Invalid {
                path: vec![key.clone()],
                why: "is given twice".to_owned(),
            });
        }
        check_nested_keys(value).map_err(|error| error.within(key))?;
    }
    Ok(())
}

fn check_nested_keys(value: &RawValue) -> Result<(), Invalid> {
    if let Ok(Members(members)) = serde_json::from_str(value.get()) {
        return check_unique_keys(&members);
    }
    let items: Vec<&RawValue> = serde_json::from_str(value.get()).unwrap_or_default();
    for (index, item) in items.into_iter().enumerate() {
        check_nested_keys(item).map_err(|error| error.within(&index.to_string()))?;
    }
    Ok(())
}

/// The members of a JSON object. Unlike a map, it keeps duplicate keys.
struct Members<'a>(Vec<(String, &'a RawValue)>);

impl<'de> Deserialize<'de> for Members<'de> {
    fn deserialize<D: Deserializer<'de>>(json: D) -> Result<Self, D::Error> {
        json.deserialize_map(Self(Vec::new()))
    }
}

impl<'de> Visitor<'de> for Members<'de> {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<Self, A::Error> {
        while let Some(member) = map.next_entry()? {
            self.0.push(member);
        }
        Ok(self)
    }
}

fn put_headers(route: &Route, headers: &HeaderMap, message: &mut Vec<u8>) -> Result<(), Problem> {
    if !route.is_write() {
        return Ok(());
    }
    if let Some(key) = header_text(headers, IDEMPOTENCY_KEY)?
        && let Some(number) = route.request_id
    {
        put_bytes(number, format!("key:{key}").as_bytes(), message);
    }
    // A condition that cannot be checked must not be ignored.
    let unsupported = |name| Problem::invalid(name, "is not supported for this request");
    match header_text(headers, "If-None-Match")? {
        None => {}
        Some("*") if route.creates => {}
        Some(_) => return Err(unsupported("If-None-Match")),
    }
    match (header_text(headers, "If-Match")?, &route.etag) {
        (None | Some("*"), _) => Ok(()),
        (Some(_), None) => Err(unsupported("If-Match")),
        (Some(etag), Some(target)) => {
            // A proxy that compresses a response marks its etag as weak.
            let etag = etag.trim_start_matches("W/").trim_matches('"');
            if etag.is_empty() {
                return Err(Problem::invalid("If-Match", "is empty"));
            }
            put_target(target, etag, message)
        }
    }
}

fn header_text<'a>(headers: &'a HeaderMap, name: &str) -> Result<Option<&'a str>, Problem> {
    let text = headers.get(name).map(|value| value.to_str()).transpose();
    text.map_err(|_| Problem::invalid(name, "expected printable ASCII"))
}

fn put_target(target: &Target, text: &str, message: &mut Vec<u8>) -> Result<(), Problem> {
    let Target { parents, field } = target;
    let mut encoded = Vec::new();
    Reader::value(field, field.number, field.parse(text), &mut encoded)
        .map_err(|problem| problem.within(&field.key))?;
    for parent in parents.iter().rev() {
        let inner = std::mem::take(&mut encoded);
        put_bytes(*parent, &inner, &mut encoded);
    }
    message.extend(encoded);
    Ok(())
}
