//! Fuzz target for requests to the JSON API. An input has the request line, and after a line break
//! the body.

use http::{HeaderMap, HeaderValue, Request, header};
use prost_reflect::DynamicMessage;
use quorid_admin::methods::DESCRIPTORS;

use super::{JSON, PATH, request, routes};
use crate::{call_middleware::deadline, limits::DEADLINE_MAX};

/// Checks that each accepted request becomes a valid message of its method.
pub fn check(data: &[u8]) {
    if let Ok(value) = HeaderValue::from_bytes(data) {
        let mut headers = HeaderMap::new();
        headers.insert("grpc-timeout", value);
        assert!(deadline(&headers, DEADLINE_MAX) <= DEADLINE_MAX);
    }
    let _ = encode(data);
}

/// Returns the message for a request, or `None` if it is rejected.
fn encode(data: &[u8]) -> Option<DynamicMessage> {
    let (line, body) = data.split_at(data.iter().position(|byte| *byte == b'\n')?);
    let (method, uri) = str::from_utf8(line).ok()?.split_once(' ')?;
    let request = Request::builder()
        .method(method)
        .uri(format!("{PATH}{uri}"));
    let (parts, ()) = request
        .header(header::CONTENT_TYPE, JSON)
        .body(())
        .ok()?
        .into_parts();
    let route = routes::find(&parts.method, parts.uri.path()).ok()?;
    let request = request::encode(route, &parts, &body[1..]).ok()?;

    let (service, name) = route.grpc_path[1..].split_once('/').expect("a gRPC path");
    let service = DESCRIPTORS.get_service_by_name(service).expect("a service");
    let method = service.methods().find(|method| method.name() == name);
    let message = DynamicMessage::decode(method.expect("a method").input(), &*request.message);
    Some(message.expect("a valid message"))
}

/// Initial inputs: each route, with each key that its body or query has.
pub fn seeds() -> Vec<Vec<u8>> {
    const VALUES: [&str; 5] = [
        r#""30d""#,
        "true",
        "7",
        r#"["a"]"#,
        r#"{"a":["b",1.5,null]}"#,
    ];
    let mut seeds = Vec::new();
    for route in routes::ROUTES.iter() {
        let line = format!("{} {}", route.method, route.path().replace(['{', '}'], ""));
        seeds.push(format!("{line}\n"));
        for field in route.query.keyed_fields() {
            seeds.push(format!("{line}?{}=7\n", field.key));
        }
        if let routes::Content::Json { object, .. } = &route.body {
            for field in object.keyed_fields() {
                seeds.extend(VALUES.map(|value| format!("{line}\n{{\"{}\":{value}}}", field.key)));
            }
        }
    }
    seeds.into_iter().map(String::into_bytes).collect()
}

#[test]
fn disabled_can_be_omitted_but_not_null() {
    for path in ["/users/ana", "/service-accounts/robot"] {
        for (body, is_accepted) in [
            ("{}", true),
            (r#"{"disabled":false}"#, true),
            (r#"{"disabled":null}"#, false),
        ] {
            let request = format!("PATCH {path}\n{body}");
            assert_eq!(
                encode(request.as_bytes()).is_some(),
                is_accepted,
                "{request}"
            );
        }
    }
}

#[test]
fn the_corpus_passes() {
    assert!(encode(b"PATCH /users/ana\n{\"full_name\":\"Ana\"}").is_some());
    quorid_corpus::replay("json_requests", check, seeds);
}
