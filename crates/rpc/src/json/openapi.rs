//! The OpenAPI document of the JSON API.

use std::{collections::BTreeMap, sync::LazyLock};

use heck::ToSnakeCase as _;
use http::Method;
use quorid_admin::json::shape::{Count, Field, Object, Shape, openapi_name};
use serde_json::{Map, Value, json};

use super::{
    JSON, PATH, problem,
    request::{DRY_RUN, IDEMPOTENCY_KEY},
    routes::{Content, ROUTES, Reply, Route},
    warnings,
};

/// The document, as JSON.
pub static DOCUMENT: LazyLock<String> = LazyLock::new(|| {
    let mut schemas = Schemas::default();
    let mut paths = json!({});
    for route in ROUTES.iter() {
        paths[route.path()][route.method.as_str().to_lowercase()] = schemas.operation(route);
    }
    let mut document: Value = serde_json::from_str(include_str!("openapi.json")).expect("valid");
    document["info"]["version"] = env!("CARGO_PKG_VERSION").into();
    document["servers"] = json!([{"url": PATH}]);
    document["paths"] = paths;
    for (name, schema) in schemas.0 {
        document["components"]["schemas"][name] = schema;
    }
    format!("{document:#}\n")
});

/// Where an object occurs. This decides which of its fields it has, and must have.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Use {
    Response,
    Request,
    Patch,
}

/// The schemas of the objects that the operations refer to, by name.
#[derive(Default)]
struct Schemas(BTreeMap<String, Value>);

impl Schemas {
    fn operation(&mut self, route: &Route) -> Value {
        let summary = route.description.split_inclusive(". ").next();
        let mut operation = json!({
            "operationId": operation_id(route),
            "tags": [route.segments[0]],
            "summary": summary.unwrap_or_default().lines().next().map(str::trim),
            "description": route.description,
            "parameters": self.parameters(route),
            "responses": self.responses(route),
        });
        match &route.body {
            Content::Empty => {}
            Content::Json { object, .. } => {
                let is_patch = route.method == Method::PATCH;
                let usage = if is_patch { Use::Patch } else { Use::Request };
                if !visible_fields(object, usage).is_empty() {
                    let schema = self.object(object, usage);
                    operation["requestBody"] =
                        json!({"required": true, "content": {JSON: {"schema": schema}}});
                }
            }
            Content::Map(field) => {
                let schema = self.value(&field.shape, Use::Request);
                operation["requestBody"] = json!({
                    "required": true,
                    "description": field.description,
                    "content": {JSON: {"schema": schema}},
                });
            }
            Content::File(field) => {
                operation["requestBody"] = json!({
                    "required": true,
                    "description": field.description,
                    "content": file_content(),
                });
            }
        }
        operation
    }

    fn parameters(&mut self, route: &Route) -> Vec<Value> {
        let in_path = route
            .parameters
            .iter()
            .map(|target| (&target.field, "path"));
        let in_query = visible_fields(&route.query, Use::Request).into_iter();
        let in_query =
            in_query.filter(|field| field.shape.is_scalar() && field.count != Count::Map);
        let mut parameters = Vec::new();
        for (field, place) in in_path.chain(in_query.map(|field| (field, "query"))) {
            let is_list = place == "query" && field.count == Count::List;
            let schema = self.value(&field.shape, Use::Request);
            parameters.push(json!({
                "name": field.key,
                "in": place,
                "required": place == "path" || field.rule.required,
                "description": field.description,
                "schema": if is_list { json!({"type": "array", "items": schema}) } else { schema },
            }));
        }
        let shared = [
            (DRY_RUN, route.is_write()),
            (
                IDEMPOTENCY_KEY,
                route.is_write() && route.request_id.is_some(),
            ),
            ("If-Match", route.is_write() && route.etag.is_some()),
        ];
        for (name, _) in shared.into_iter().filter(|(_, applies)| *applies) {
            parameters.push(json!({"$ref": format!("#/components/parameters/{name}")}));
        }
        parameters
    }

    fn responses(&mut self, route: &Route) -> Value {
        let schema = json!({"$ref": "#/components/schemas/Problem"});
        let error =
            json!({"description": "Error", "content": {problem::CONTENT_TYPE: {"schema": schema}}});
        let mut responses = json!({"default": error});
        let content = match &route.reply {
            Reply::Empty => {
                responses["204"] = json!({"description": "Success"});
                return responses;
            }
            Reply::Json { object, .. } => {
                json!({JSON: {"schema": self.object(object, Use::Response)}})
            }
            Reply::Map(field) => json!({JSON: {"schema": self.value(&field.shape, Use::Response)}}),
            Reply::File { .. } => {
                // The type depends on the format. Client generators need one that they know.
                let mut content = file_content();
                content["*/*"] = json!({});
                content
            }
        };
        if matches!(&route.reply, Reply::Json { object, .. } if object.failure().is_some()) {
            responses["409"] = error;
            responses["409"]["content"][JSON] = content[JSON].clone();
        }
        if route.creates {
            responses["201"] = json!({"description": "Created", "content": content});
            responses["200"] = json!({"description": "Result of a dry run", "content": content});
        } else {
            responses["200"] = json!({"description": "Success", "content": content});
        }
        if matches!(route.reply, Reply::File { .. }) {
            let headers = &mut responses["200"]["headers"];
            headers[warnings::COUNT_HEADER] = json!({
                "description": "The number of warnings. Unless it is 0, the file is incomplete.",
                "schema": {"type": "integer", "minimum": 0},
            });
            headers[warnings::HEADER] = json!({
                "description": "What was left out, percent-encoded. Repeated for the first warnings.",
                "schema": {"type": "string"},
            });
        }
        responses
    }

    /// Adds the schema of an object, and returns a reference to it.
    fn object(&mut self, object: &Object, usage: Use) -> Value {
        let fields = visible_fields(object, usage);
        let mut properties = Map::new();
        for field in &fields {
            properties.insert(field.key.clone(), self.property(field, usage));
        }
        let required = fields.iter().filter(|field| match usage {
            Use::Response => true,
            Use::Request => field.rule.required,
            Use::Patch => false,
        });
        let schema = json!({
            "type": "object",
            "description": object.description,
            "properties": properties,
            "required": required.map(|field| &field.key).collect::<Vec<_>>(),
        });
        let mut name = match usage {
            Use::Response => object.name.clone(),
            Use::Request | Use::Patch if object.name.ends_with("Request") => object.name.clone(),
            Use::Request => format!("{}Input", object.name),
            Use::Patch => format!("{}Patch", object.name),
        };
        // The routes of one method differ if the path of one has a field that the body of another
        // has.
        while self.0.get(&name).is_some_and(|other| *other != schema) {
            name += "Variant";
        }
        let reference = json!({"$ref": format!("#/components/schemas/{name}")});
        self.0.insert(name, schema);
        reference
    }

    fn property(&mut self, field: &Field, usage: Use) -> Value {
        let is_response = usage == Use::Response;
        let value = self.value(&field.shape, if is_response { usage } else { Use::Request });
        let mut schema = match field.count {
            Count::One | Count::Optional => value,
            Count::List => json!({"type": "array", "items": value}),
            Count::Map => json!({"type": "object", "additionalProperties": value}),
        };
        let is_nullable = if is_response {
            let has_default = matches!(field.shape, Shape::Bool | Shape::Integer(_));
            field.count == Count::Optional || (field.count == Count::One && !has_default)
        } else {
            !field.rule.required && !field.rule.not_null
        };
        if is_nullable {
            schema = json!({"anyOf": [schema, {"type": "null"}]});
        }
        schema["description"] = field.description.as_str().into();
        schema
    }

    fn value(&mut self, shape: &Shape, usage: Use) -> Value {
        match shape {
            Shape::Bool => json!({"type": "boolean"}),
            Shape::Integer(range) => {
                let is_short = range.max <= i32::MAX.cast_unsigned().into();
                json!({
                    "type": "integer",
                    "format": if is_short { "int32" } else { "int64" },
                    "minimum": range.min,
                    "maximum": range.max,
                })
            }
            Shape::Text => json!({"type": "string"}),
            Shape::Bytes => json!({"type": "string", "contentEncoding": "base64"}),
            Shape::Enum(names) => {
                let names: Vec<_> = names.iter().map(|(_, name)| name).collect();
                json!({"type": "string", "enum": names})
            }
            Shape::Time => json!({"type": "string", "format": "date-time"}),
            Shape::Duration => json!({"type": "string", "examples": ["90m", "30d"]}),
            Shape::AnyValue => json!({}),
            Shape::AnyObject => json!({"type": "object", "additionalProperties": true}),
            Shape::AnyList => json!({"type": "array", "items": {}}),
            Shape::Object(object) => self.object(object, usage),
        }
    }
}

fn visible_fields(object: &Object, usage: Use) -> Vec<&Field> {
    let mut fields = object.keyed_fields();
    if usage == Use::Response {
        fields.retain(|field| !field.rule.input);
    } else {
        fields.retain(|field| !field.rule.output);
    }
    fields
}

/// Returns the name of the route's method. If it has several routes, their paths are appended.
fn operation_id(route: &Route) -> String {
    let (_, method) = route.grpc_path.rsplit_once('/').expect("a gRPC path");
    let method = openapi_name(method);
    let siblings = ROUTES
        .iter()
        .filter(|other| other.grpc_path == route.grpc_path);
    if siblings.count() == 1 {
        method.to_snake_case()
    } else {
        format!("{method} {} {}", route.method, route.path()).to_snake_case()
    }
}

fn file_content() -> Value {
    json!({"application/octet-stream": {"schema": {"type": "string", "format": "binary"}}})
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn schema_names() -> Vec<String> {
        let document: Value = serde_json::from_str(DOCUMENT.as_str()).unwrap();
        let schemas = document["components"]["schemas"].as_object().unwrap();
        schemas.keys().cloned().collect()
    }

    fn operation_ids() -> Vec<String> {
        let document: Value = serde_json::from_str(DOCUMENT.as_str()).unwrap();
        let mut ids = Vec::new();
        for operations in document["paths"].as_object().unwrap().values() {
            for operation in operations.as_object().unwrap().values() {
                ids.push(operation["operationId"].as_str().unwrap().to_owned());
            }
        }
        ids
    }

    #[test]
    fn schema_names_and_operation_ids_use_the_terms_of_the_manual() {
        let old_words = [
            "confirmation",
            "deliveries",
            "delivery",
            "dormant",
            "factor",
            "factors",
            "lacking",
            "mail",
            "operator",
            "person",
            "place",
            "receipt",
            "receiver",
            "receivers",
            "tick",
        ];
        let names = [schema_names(), operation_ids()].concat();
        for expected in [
            "ProvisioningTarget",
            "MarkDoneRequest",
            "list_provisioning_targets",
            "mark_done",
        ] {
            assert!(names.iter().any(|name| name == expected), "{expected}");
        }
        for name in names {
            for word in name.to_snake_case().split('_') {
                assert!(!old_words.contains(&word), "{name}: extend STANDARD_WORDS");
            }
        }
    }

    #[test]
    fn every_route_has_its_own_operation_id() {
        let mut seen = BTreeSet::new();
        for id in operation_ids() {
            assert!(seen.insert(id.clone()), "{id}");
        }
        assert_eq!(seen.len(), ROUTES.len());
    }

    #[test]
    fn an_integer_has_the_range_of_its_type() {
        let document: Value = serde_json::from_str(DOCUMENT.as_str()).unwrap();
        let parameters = &document["paths"]["/imports"]["post"]["parameters"];
        let mut parameters = parameters.as_array().unwrap().iter();
        let approve = parameters.find(|parameter| parameter["name"] == "approve");
        let schema = &approve.unwrap()["schema"];
        assert_eq!(schema["minimum"], 0);
        assert_eq!(schema["maximum"], u32::MAX);
    }

    #[test]
    fn no_two_schemas_compete_for_a_name() {
        for name in schema_names() {
            assert!(!name.ends_with("Variant"), "{name}");
        }
    }
}
