//! The routes of the JSON API, from the `http` options of the methods.

use std::sync::LazyLock;

use http::Method;
use prost_reflect::MethodDescriptor;
use quorid_admin::{
    json::shape::{Field, Object, Shape, comment, option},
    methods::{DESCRIPTORS, UnaryMethod, unary_method},
};
use quorid_api::proto::HttpRule;

use super::{PATH, problem::Problem};

/// All routes. Where two match a path, the one with a literal segment comes first.
pub(super) static ROUTES: LazyLock<Vec<Route>> = LazyLock::new(|| {
    let mut routes = Vec::new();
    for service in DESCRIPTORS.services() {
        for method in service.methods() {
            let rule: HttpRule = option(&method.options(), "quorid.v1.http").unwrap_or_default();
            routes.extend(
                rule.route
                    .iter()
                    .map(|route| Route::new(&method, &rule, route)),
            );
        }
    }
    // `{` sorts after all lowercase letters.
    routes.sort_by(|one, other| one.segments.cmp(&other.segments));
    routes
});

/// An HTTP method and path, and how its requests and responses map to the messages of a call.
pub(super) struct Route {
    pub(super) method: Method,
    /// Segments of the path below [`PATH`]. A parameter has its JSON name in braces.
    pub(super) segments: Vec<String>,
    pub(super) grpc_path: String,
    pub(super) description: String,
    pub(super) call: UnaryMethod,
    pub(super) creates: bool,
    /// The fields for the parameters in the path, in their order.
    pub(super) parameters: Vec<Target>,
    /// The fields of the request that are query parameters.
    pub(super) query: Object,
    pub(super) body: Content,
    pub(super) etag: Option<Target>,
    /// Numbers of these fields of the request, if it has them.
    pub(super) request_id: Option<u32>,
    pub(super) update_mask: Option<u32>,
    pub(super) dry_run: Option<u32>,
    pub(super) reply: Reply,
}

/// A field of a request, which may be nested.
pub(super) struct Target {
    /// Numbers of the fields that contain it, the outermost first.
    pub(super) parents: Vec<u32>,
    pub(super) field: Field,
}

/// The body of a request.
pub(super) enum Content {
    Empty,
    /// `field` is the number of the field that the object fills, unless it fills the request.
    Json {
        object: Object,
        field: Option<u32>,
    },
    /// A JSON object with arbitrary keys.
    Map(Field),
    File(Field),
}

/// The body of a successful response.
pub(super) enum Reply {
    Empty,
    /// `field` is the number of the field that is sent, unless the whole response is.
    Json {
        object: Object,
        field: Option<u32>,
    },
    /// A JSON object with arbitrary keys.
    Map(Box<Field>),
    /// Numbers of the fields of the response.
    File {
        content: u32,
        content_type: u32,
        warnings: u32,
    },
}

impl Route {
    /// Panics if the rule names a field that does not exist. A test builds all routes.
    fn new(method: &MethodDescriptor, rule: &HttpRule, route: &str) -> Self {
        let (verb, path) = route.split_once(" /").expect("a method and a path");
        let verb: Method = verb.parse().expect("an HTTP method");
        let grpc_path = format!("/{}/{}", method.parent_service().full_name(), method.name());
        let mut request = Object::new(&method.input());

        let mut parameters = Vec::new();
        let mut segments = Vec::new();
        for segment in path.split('/') {
            if let Some(name) = segment.strip_prefix('{') {
                let target = Target::take(&mut request, name.trim_end_matches('}'));
                let target = target.unwrap_or_else(|| panic!("{route}: no field {segment}"));
                segments.push(format!("{{{}}}", target.field.key));
                parameters.push(target);
            } else {
                segments.push(segment.to_owned());
            }
        }

        let nested_etag = format!("{}.etag", rule.body);
        let etag =
            Target::take(&mut request, "etag").or_else(|| Target::take(&mut request, &nested_etag));
        let number = |field: Field| field.number;
        Self {
            segments,
            description: comment(&method.parent_file(), method.path()),
            call: unary_method(&grpc_path).expect("only unary methods have routes"),
            grpc_path,
            creates: rule.creates,
            parameters,
            etag,
            request_id: request.take("request_id").map(number),
            update_mask: request.take("update_mask").map(number),
            dry_run: request.take("dry_run").map(number),
            body: Content::take(&mut request, &verb, &rule.body),
            query: request,
            reply: Reply::new(Object::new(&method.output()), &rule.response),
            method: verb,
        }
    }

    /// The path below [`PATH`], such as `/users/{name}`.
    pub(super) fn path(&self) -> String {
        format!("/{}", self.segments.join("/"))
    }

    pub(super) fn is_write(&self) -> bool {
        self.method != Method::GET
    }

    /// The maximum size of a body. JSON is longer than the message that it stands for.
    pub(super) fn body_bytes_max(&self, message_bytes_max: usize) -> usize {
        match self.body {
            Content::File(_) => message_bytes_max,
            Content::Empty | Content::Json { .. } | Content::Map(_) => 2 * message_bytes_max,
        }
    }

    fn matches(&self, segments: &[&str]) -> bool {
        let matches = |(pattern, segment): (&String, &&str)| {
            pattern == segment || (pattern.starts_with('{') && !segment.is_empty())
        };
        self.segments.len() == segments.len() && self.segments.iter().zip(segments).all(matches)
    }
}

impl Target {
    /// Finds a field by a path such as `settings.name`, and keeps bodies and queries from setting
    /// it.
    fn take(request: &mut Object, path: &str) -> Option<Self> {
        let (name, rest) = path.split_once('.').unwrap_or((path, ""));
        let mut fields = request.fields.iter_mut();
        let field = fields.find(|field| field.proto_name == name)?;
        if rest.is_empty() {
            let field = field.clone();
            // The path also rules out the field's alternatives.
            for other in &mut request.fields {
                let is_alternative = field.oneof.is_some() && other.oneof == field.oneof;
                other.rule.output |= other.number == field.number || is_alternative;
            }
            return Some(Self {
                parents: Vec::new(),
                field,
            });
        }
        let Shape::Object(inner) = &mut field.shape else {
            return None;
        };
        let mut target = Self::take(inner, rest)?;
        target.parents.insert(0, field.number);
        Some(target)
    }
}

impl Content {
    /// Removes the fields that the body fills from `request`.
    fn take(request: &mut Object, method: &Method, name: &str) -> Self {
        if [Method::GET, Method::DELETE].contains(method) {
            return Self::Empty;
        }
        if name.is_empty() {
            let object = request.clone();
            request.fields.clear();
            return Self::Json {
                object,
                field: None,
            };
        }
        let field = request.take(name).expect("the body is a field");
        match field.shape.object() {
            Some(object) => Self::Json {
                object: object.clone(),
                field: Some(field.number),
            },
            None if matches!(field.shape, Shape::AnyObject) => Self::Map(field),
            None => Self::File(field),
        }
    }
}

impl Reply {
    fn new(object: Object, name: &str) -> Self {
        if object.fields.is_empty() {
            return Self::Empty;
        }
        if name.is_empty() {
            return Self::Json {
                object,
                field: None,
            };
        }
        let field = |name| object.field(name).expect("a field of the response");
        match field(name).shape.object() {
            Some(inner) => Self::Json {
                object: inner.clone(),
                field: Some(field(name).number),
            },
            None if matches!(field(name).shape, Shape::AnyObject) => {
                Self::Map(Box::new(field(name).clone()))
            }
            None => Self::File {
                content: field(name).number,
                content_type: field("content_type").number,
                warnings: field("warnings").number,
            },
        }
    }
}

/// The segments of a request's path below [`PATH`], still percent-encoded.
pub(super) fn segments(path: &str) -> Vec<&str> {
    let below = path.strip_prefix(PATH).unwrap_or_default();
    below.split('/').skip(1).collect()
}

pub(super) fn find(method: &Method, path: &str) -> Result<&'static Route, Problem> {
    // The router removes the body from the response to HEAD.
    let method = if method == Method::HEAD {
        &Method::GET
    } else {
        method
    };
    let segments = segments(path);
    let mut allowed = Vec::new();
    for route in ROUTES.iter().filter(|route| route.matches(&segments)) {
        if route.method == method {
            return Ok(route);
        }
        allowed.push(route.method.as_str());
    }
    Err(Problem::no_route(&allowed))
}

/// HTTP methods and paths of all routes.
pub fn list() -> impl Iterator<Item = (&'static str, String)> {
    let routes = ROUTES.iter();
    routes.map(|route| (route.method.as_str(), format!("{PATH}{}", route.path())))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn no_route_hides_another() {
        let mut seen = BTreeSet::new();
        for route in ROUTES.iter() {
            let literals = route.segments.iter();
            let literals = literals.map(|segment| segment.split('{').next());
            let key = (route.method.as_str(), literals.collect::<Vec<_>>());
            assert!(seen.insert(key), "{} {}", route.method, route.path());
        }
        assert!(seen.len() > 100);
    }

    #[test]
    fn every_patch_tells_its_method_which_keys_were_given() {
        for route in ROUTES.iter().filter(|route| route.method == Method::PATCH) {
            let is_map = matches!(route.body, Content::Map(_));
            // A server's addresses cannot be cleared, so an empty one can mean that it stays.
            let is_move = route.grpc_path == "/quorid.v1.Cluster/MoveServer";
            let has_mask = route.update_mask.is_some();
            assert!(is_map || is_move || has_mask, "{}", route.path());
        }
    }
}
