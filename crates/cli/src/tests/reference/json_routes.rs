//! The page of the JSON API's routes and objects, from its OpenAPI document.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::{assert_current, code_list, inline, page, table};

/// The sections of the page, each with the first path segments of its routes.
const SECTIONS: [(&str, &str); 18] = [
    ("Users", "users inactive-users"),
    ("Invitations", "invitations"),
    ("Service accounts", "service-accounts"),
    ("Groups", "groups membership-requests"),
    ("Attributes", "attributes"),
    ("Apps", "apps app-presets"),
    ("Tokens, policies and logins", "tokens policies logins"),
    ("Events", "events"),
    ("Access reports", "access access-changes"),
    ("Identity providers", "providers"),
    ("Sources", "sources"),
    ("Provisioning", "provisioning-targets offboardings"),
    ("Apply, import and export", "apply imports export"),
    (
        "History and deleted objects",
        "changes deleted-objects deleted-accounts deleted-groups reserved-names",
    ),
    ("Single sign-on", "sso"),
    ("Settings, email and backups", "settings email backups"),
    ("Certificates", "certificates revocations"),
    ("Cluster", "servers feature-level doctor"),
];

const METHODS: [&str; 5] = ["get", "post", "put", "patch", "delete"];
const JSON: &str = "application/json";

#[test]
fn the_page_of_json_routes_is_current() {
    let document: Value =
        serde_json::from_str(quorid_server::routes::OPENAPI.as_str()).expect("JSON");
    let mut writer = Writer {
        schemas: members(&document["components"]["schemas"]),
        linked: BTreeSet::new(),
        blocks: Vec::new(),
    };
    writer.introduction();
    let mut routes = routes(&document);
    for (title, segments) in SECTIONS {
        let mut section = Vec::new();
        for segment in segments.split(' ') {
            section.extend(routes.remove(segment).unwrap_or_default());
        }
        writer.section(title, &section);
    }
    let unlisted: Vec<_> = routes.keys().collect();
    assert!(unlisted.is_empty(), "add {unlisted:?} to SECTIONS");
    writer.objects();
    assert_current(
        "reference/json-routes.md",
        &page("JSON API: routes and objects", &writer.blocks),
    );
}

struct Route<'a> {
    /// Method and path, such as `GET /users`.
    title: String,
    operation: &'a Value,
}

/// All routes, by the first segment of their path.
fn routes(document: &Value) -> BTreeMap<&str, Vec<Route<'_>>> {
    let mut routes: BTreeMap<_, Vec<_>> = BTreeMap::new();
    let mut paths: Vec<_> = members(&document["paths"]).into_iter().collect();
    // The names of parameters differ between routes, and must not decide their order.
    paths.sort_by_key(|&(path, _)| {
        let literals = path.split('/').map(|segment| segment.split('{').next());
        literals.collect::<Vec<_>>()
    });
    for (path, operations) in paths {
        let segment = path.split('/').nth(1).expect("a leading slash");
        for method in METHODS {
            if let Some(operation) = operations.get(method) {
                let title = format!("{} {path}", method.to_uppercase());
                let route = Route { title, operation };
                routes.entry(segment).or_default().push(route);
            }
        }
    }
    routes
}

struct Writer<'a> {
    schemas: BTreeMap<&'a str, &'a Value>,
    /// Names of the objects that the page links to.
    linked: BTreeSet<&'a str>,
    blocks: Vec<String>,
}

impl<'a> Writer<'a> {
    fn introduction(&mut self) {
        self.blocks.push(
            "All paths are below `/api/v1`. [The JSON API](json-api.md) explains authentication, \
             [values](json-api.md#values), paging and [errors](json-api.md#errors). \
             [Automation](../operations/automation.md) has examples."
                .to_owned(),
        );
        let titles = SECTIONS.iter().map(|(title, _)| *title).chain(["Objects"]);
        let links: Vec<_> = titles
            .map(|title| format!("- [{title}](#{})", anchor(title)))
            .collect();
        self.blocks.push(links.join("\n"));
    }

    fn section(&mut self, title: &str, routes: &[Route<'a>]) {
        let overview = routes.iter().map(|route| {
            [
                format!("[`{}`](#{})", route.title, anchor(&route.title)),
                inline(text(&route.operation["summary"])),
            ]
        });
        self.blocks.push(format!("## {title}"));
        self.blocks.push(table(["route", "purpose"], overview));
        for route in routes {
            self.blocks.push(format!("### {}", route.title));
            self.description(route.operation);
            self.parameters(route.operation);
            self.body(route.operation);
            self.response(route.operation);
        }
    }

    fn description(&mut self, described: &Value) {
        let paragraphs = text(&described["description"]).split("\n\n").map(inline);
        self.blocks
            .extend(paragraphs.filter(|paragraph| !paragraph.is_empty()));
    }

    fn parameters(&mut self, operation: &'a Value) {
        let mut rows = Vec::new();
        let mut shared = Vec::new();
        for parameter in items(&operation["parameters"]) {
            if let Some(name) = referent(parameter) {
                shared.push(name);
                continue;
            }
            let place = text(&parameter["in"]);
            let is_required = place == "query" && parameter["required"] == true;
            rows.push([
                format!("`{}`", text(&parameter["name"])),
                place.to_owned(),
                self.type_name(&parameter["schema"]),
                meaning(is_required.then_some("Required"), parameter),
            ]);
        }
        if !rows.is_empty() {
            self.blocks
                .push(table(["parameter", "in", "type", "meaning"], rows));
        }
        if !shared.is_empty() {
            self.blocks.push(format!("Supports {}.", code_list(shared)));
        }
    }

    fn body(&mut self, operation: &'a Value) {
        let Some(body) = operation.get("requestBody") else {
            return;
        };
        if let Some(content) = body["content"].get(JSON) {
            self.message("**Body:**", &content["schema"], "Request");
        } else {
            self.blocks.push("**Body:** a file".to_owned());
        }
        self.description(body);
    }

    fn response(&mut self, operation: &'a Value) {
        let responses = &operation["responses"];
        let status = ["201", "200", "204"]
            .into_iter()
            .find(|status| responses.get(*status).is_some())
            .expect("a status for success");
        let label = format!("**Response ({status}):**");
        let content = &responses[status]["content"];
        if content.is_null() {
            self.blocks.push(format!("{label} empty"));
        } else if let Some(json) = content.get(JSON) {
            self.message(&label, &json["schema"], "Response");
        } else {
            self.blocks.push(format!("{label} a file"));
        }
    }

    /// Describes a body. One whose name ends with `suffix` belongs to its route, so its fields are
    /// listed in place.
    fn message(&mut self, label: &str, reference: &'a Value, suffix: &str) {
        if let Some(name) = referent(reference)
            && object_name(name).ends_with(suffix)
        {
            let schema = self.schemas[name];
            let fields = if suffix == "Request" {
                self.fields(None, &[schema])
            } else {
                self.fields(Some(schema), &[])
            };
            self.blocks.extend([label.to_owned(), fields]);
        } else {
            let link = self.type_name(reference);
            self.blocks.push(format!("{label} {link}"));
        }
    }

    /// Describes each object that the page links to, including those that only other objects have.
    fn objects(&mut self) {
        let mut tables = BTreeMap::new();
        while let Some(name) = self.next_object(&tables) {
            let response = self.schemas.get(name).copied();
            let mut requests = Vec::new();
            for (other, schema) in &self.schemas {
                if *other != name && object_name(other) == name {
                    requests.push(*schema);
                }
            }
            let schema = response.or(requests.first().copied()).expect("a schema");
            tables.insert(name, (schema, self.fields(response, &requests)));
        }
        self.blocks.push("## Objects".to_owned());
        for (name, (schema, fields)) in tables {
            self.blocks.push(format!("### {name} object"));
            self.description(schema);
            self.blocks.push(fields);
        }
    }

    fn next_object<T>(&self, done: &BTreeMap<&'a str, T>) -> Option<&'a str> {
        let mut names = self.linked.iter().copied();
        names.find(|name| !done.contains_key(name))
    }

    /// One table for the schemas that an object has in responses and in requests.
    fn fields(&mut self, response: Option<&'a Value>, requests: &[&'a Value]) -> String {
        // A response requires all of its fields, so this is the order of their definition.
        let mut fields: Vec<(&str, &'a Value)> = Vec::new();
        for schema in response.iter().chain(requests).copied() {
            let properties = members(&schema["properties"]);
            let required = items(&schema["required"]).iter().map(text);
            for key in required.chain(properties.keys().copied()) {
                if !fields.iter().any(|(known, _)| *known == key) {
                    fields.push((key, properties[key]));
                }
            }
        }
        if fields.is_empty() {
            return "It has no fields.".to_owned();
        }
        let rows = fields.into_iter().map(|(key, property)| {
            [
                format!("`{key}`"),
                self.type_name(property),
                meaning(restriction(key, response, requests), property),
            ]
        });
        table(["field", "type", "meaning"], rows)
    }

    fn type_name(&mut self, schema: &'a Value) -> String {
        if let Some(name) = referent(schema) {
            let name = object_name(name);
            self.linked.insert(name);
            return format!("[{name}](#{}-object)", anchor(name));
        }
        // The only alternative is `null`.
        if let Some(first) = items(&schema["anyOf"]).first() {
            return self.type_name(first);
        }
        if let Some(values) = schema.get("enum") {
            return code_list(items(values).iter().map(text));
        }
        let values = &schema["additionalProperties"];
        match text(&schema["type"]) {
            "array" => format!("list of {}", self.type_name(&schema["items"])),
            "object" if values.is_object() => format!("map of {}", self.type_name(values)),
            "string" if schema["format"] == "date-time" => "time".to_owned(),
            "string" if schema["contentEncoding"] == "base64" => "base64".to_owned(),
            // The document has examples only for durations.
            "string" if schema.get("examples").is_some() => "duration".to_owned(),
            "" => "any".to_owned(),
            other => other.to_owned(),
        }
    }
}

fn restriction(key: &str, response: Option<&Value>, requests: &[&Value]) -> Option<&'static str> {
    let has_key = |schema: &Value| schema["properties"].get(key).is_some();
    let requires_key =
        |schema: &Value| items(&schema["required"]).iter().any(|other| *other == key);
    let is_required = requests.iter().copied().any(requires_key);
    let is_write_only = response.is_some_and(|schema| !has_key(schema));
    let is_read_only = !requests.is_empty() && !requests.iter().copied().any(has_key);
    if is_required && is_write_only {
        Some("Required, write-only")
    } else if is_required {
        Some("Required")
    } else if is_write_only {
        Some("Write-only")
    } else if is_read_only {
        Some("Read-only")
    } else {
        None
    }
}

fn meaning(restriction: Option<&str>, described: &Value) -> String {
    let description = inline(text(&described["description"]));
    let restriction = restriction.map(|words| format!("*{words}.* "));
    let line = restriction.unwrap_or_default() + &description;
    line.trim_end().to_owned()
}

/// The name of the object for a schema's name. Its forms in requests have suffixes.
fn object_name(schema_name: &str) -> &str {
    let name = schema_name.trim_end_matches("Variant");
    name.trim_end_matches("Input").trim_end_matches("Patch")
}

/// The name of the component that a `$ref` refers to.
fn referent(reference: &Value) -> Option<&str> {
    reference["$ref"].as_str()?.rsplit('/').next()
}

fn anchor(heading: &str) -> String {
    let mut anchor = heading.to_lowercase().replace(' ', "-");
    anchor.retain(|letter| letter.is_alphanumeric() || "-_".contains(letter));
    anchor
}

/// The members of an object, sorted whichever features `serde_json` is built with.
fn members(object: &Value) -> BTreeMap<&str, &Value> {
    let members = object.as_object().into_iter().flatten();
    members.map(|(key, value)| (key.as_str(), value)).collect()
}

fn items(array: &Value) -> &[Value] {
    array.as_array().map(Vec::as_slice).unwrap_or_default()
}

fn text(string: &Value) -> &str {
    string.as_str().unwrap_or_default()
}
