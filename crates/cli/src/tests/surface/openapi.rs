//! Describes the operations and schemas of an OpenAPI document for the snapshot of the public
//! interface.
//!
//! A snapshot notices only lines that vanish. Everything that a request requires is therefore in
//! one line, which a further requirement replaces.

use serde_json::{Value, json};

use super::PublicApiSnapshotLines;

pub(super) fn facts(document: &Value) -> PublicApiSnapshotLines {
    let mut surface = Surface {
        document,
        facts: PublicApiSnapshotLines::new(),
    };
    for (path, operations) in members(&document["paths"]) {
        for (method, operation) in members(operations) {
            let route = format!("{} {path}", method.to_uppercase());
            surface.add_operation(&route, operation);
        }
    }
    assert!(!surface.facts.is_empty(), "the document has no paths");
    surface.facts
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Direction {
    Request,
    Response,
}

struct Surface<'a> {
    document: &'a Value,
    facts: PublicApiSnapshotLines,
}

impl<'a> Surface<'a> {
    fn add_operation(&mut self, route: &str, operation: &'a Value) {
        let id = text(&operation["operationId"]);
        self.facts.insert(format!("{route} operation {id}"));

        let mut required = Vec::new();
        for parameter in items(&operation["parameters"]) {
            let parameter = self.resolve(parameter);
            let name = text(&parameter["name"]);
            let subject = format!("{route} {} {name}", text(&parameter["in"]));
            self.add_value(&subject, &parameter["schema"], Direction::Request);
            if parameter["required"] == true {
                required.push(name);
            }
        }
        self.add_requirements(route, required);

        for (media_type, content) in members(&operation["requestBody"]["content"]) {
            let subject = format!("{route} body {media_type}");
            self.add_value(&subject, &content["schema"], Direction::Request);
        }
        for (status, response) in members(&operation["responses"]) {
            if response["content"].is_null() {
                self.facts.insert(format!("{route} status {status}"));
            }
            for (media_type, content) in members(&response["content"]) {
                let subject = format!("{route} status {status} {media_type}");
                self.add_value(&subject, &content["schema"], Direction::Response);
            }
        }
    }

    fn add_value(&mut self, subject: &str, schema: &'a Value, direction: Direction) {
        let name = self.type_name(subject, schema, direction);
        self.facts.insert(format!("{subject}: {name}"));
    }

    /// Returns a name such as `array of User`, and adds the objects and enum values of the type.
    fn type_name(&mut self, subject: &str, schema: &'a Value, direction: Direction) -> String {
        if let Some(reference) = schema["$ref"].as_str() {
            let (_, name) = reference.rsplit_once('/').expect("a JSON pointer");
            self.add_object(name, self.resolve(schema), direction);
            return name.to_owned();
        }
        if let Some(alternatives) = schema["anyOf"].as_array() {
            let names: Vec<_> = alternatives
                .iter()
                .map(|alternative| self.type_name(subject, alternative, direction))
                .collect();
            return names.join(" or ");
        }
        for value in items(&schema["enum"]) {
            self.facts.insert(format!("{subject} = {}", text(value)));
        }
        let kind = schema["type"].as_str().unwrap_or("any");
        if let Some(inner) = schema.get("items").or(schema.get("additionalProperties")) {
            return format!("{kind} of {}", self.type_name(subject, inner, direction));
        }
        match schema.get("format").or(schema.get("contentEncoding")) {
            Some(format) => format!("{kind} ({})", text(format)),
            None => kind.to_owned(),
        }
    }

    fn add_object(&mut self, name: &str, schema: &'a Value, direction: Direction) {
        for (key, property) in members(&schema["properties"]) {
            self.add_value(&format!("{name}.{key}"), property, direction);
        }
        if direction == Direction::Request {
            self.add_requirements(name, items(&schema["required"]).map(text).collect());
        }
    }

    fn add_requirements(&mut self, subject: &str, mut names: Vec<&str>) {
        names.sort_unstable();
        let names = names.join(", ");
        self.facts.insert(format!("{subject} requires [{names}]"));
    }

    /// Follows `$ref`, if the value has one.
    fn resolve(&self, value: &'a Value) -> &'a Value {
        let Some(reference) = value["$ref"].as_str() else {
            return value;
        };
        let target = self.document.pointer(reference.trim_start_matches('#'));
        target.unwrap_or_else(|| panic!("the document has no {reference}"))
    }
}

fn members(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

fn text(value: &Value) -> &str {
    value.as_str().expect("a string")
}

#[test]
fn only_incompatible_changes_remove_a_fact() {
    let body = |name: &str| {
        let schema = json!({"$ref": format!("#/schemas/{name}")});
        json!({"content": {"application/json": {"schema": schema}}})
    };
    let string = json!({"type": "string"});
    let nullable = json!({"anyOf": [string, {"type": "null"}]});
    let released = json!({
        "paths": {"/users": {"post": {
            "operationId": "create_user",
            "parameters": [{"name": "invite", "in": "query", "schema": {"type": "boolean"}}],
            "requestBody": body("Input"),
            "responses": {"201": body("User")},
        }}},
        "schemas": {
            "Input": {"properties": {"name": string}, "required": []},
            "User": {
                "properties": {"id": string, "state": {"type": "string", "enum": ["on", "off"]}},
                "required": ["id"],
            },
        },
    });
    let operation = "/paths/~1users/post";
    let user = "/schemas/User/properties";
    let state = "/schemas/User/properties/state";
    for (parent, key, value, is_compatible) in [
        (user, "email", string.clone(), true),
        (user, "id", nullable, false),
        (state, "enum", json!(["on", "off", "new"]), true),
        (state, "enum", json!(["on"]), false),
        ("/schemas/User", "required", json!(["id", "state"]), true),
        ("/schemas/Input/properties", "email", string, true),
        ("/schemas/Input", "properties", json!({}), false),
        ("/schemas/Input", "required", json!(["name"]), false),
        (operation, "operationId", json!("add_user"), false),
        (operation, "parameters", json!([]), false),
        (operation, "responses", json!({"200": body("User")}), false),
    ] {
        let mut changed = released.clone();
        changed.pointer_mut(parent).expect("an object")[key] = value;
        let is_kept = facts(&released).is_subset(&facts(&changed));
        assert_eq!(is_kept, is_compatible, "{parent}/{key}");
    }
}
