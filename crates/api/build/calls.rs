//! Generates the implementations of `Request` and `ListRequest`, which `src/call.rs` includes.

use std::fmt::Write as _;

use prost_types::method_options::IdempotencyLevel;
use protox::prost_reflect::{DescriptorPool, Kind, MethodDescriptor, Value};

pub(crate) fn implementations(pool: &DescriptorPool) -> String {
    let mut source = String::new();
    for service in pool.services() {
        let methods = service.methods();
        for method in methods.filter(|method| !method.is_server_streaming()) {
            let request = method.input().name().to_owned();
            let response = match method.output().name() {
                "Empty" => "()".to_owned(),
                name => format!("proto::{name}"),
            };
            let _ = writeln!(
                source,
                "impl Request for proto::{request} {{
                    type Response = {response};
                    async fn send(self, client: &Client) -> Result<{response}, Error> {{
                        {}.await
                    }}
                }}",
                send(&method)
            );
            source += &list(&method).unwrap_or_default();
        }
    }
    source
}

/// Returns the expression that sends a request with the right routing and retries.
fn send(method: &MethodDescriptor) -> String {
    let pool = method.parent_pool();
    let http = pool
        .get_extension_by_name("quorid.v1.http")
        .expect("json.proto defines it");
    let options = method.options();
    let rule = options.get_extension(&http);
    let rule = rule.as_message().expect("an HttpRule");
    let routes = rule.get_field_by_name("route").expect("HttpRule has it");
    let route = routes.as_list().and_then(<[Value]>::first);
    let verb = route.and_then(|route| route.as_str()?.split(' ').next());
    let level = options.get_field_by_name("idempotency_level");
    let level = level.and_then(|level| level.as_enum_number());
    let is_read = level == Some(i32::from(IdempotencyLevel::NoSideEffects));
    assert!(
        is_read || verb != Some("GET"),
        "{} has a GET route, so it needs `option idempotency_level = NO_SIDE_EFFECTS`",
        method.name()
    );
    let quick = pool
        .get_extension_by_name("quorid.v1.quick")
        .expect("json.proto defines it");
    let is_quick = options.get_extension(&quick).as_bool() == Some(true);
    let has = |field| method.input().get_field_by_name(field).is_some();

    let call = if has("request_id") && is_quick {
        "write(self)"
    } else if has("request_id") {
        "write_once(self)"
    } else if is_read && has("read") && has("wait") {
        "long_poll(self.read, self.wait, self)"
    } else if is_read && has("read") {
        "read_with(self.read, self)"
    } else if is_read && is_quick {
        "read(Read::Linearizable, self)"
    } else if is_read {
        "long_read(self)"
    } else if matches!(verb, Some("PUT" | "PATCH" | "DELETE")) {
        "long_write(self)"
    } else {
        "write_unrepeated(self)"
    };
    if rule.has_field_by_name("bulk") {
        format!("client.for_bulk().{call}")
    } else {
        format!("client.{call}")
    }
}

/// Implements `ListRequest` if the method has pages. Its entries are the response's first list.
fn list(method: &MethodDescriptor) -> Option<String> {
    let response = method.output();
    method.input().get_field_by_name("page_token")?;
    response.get_field_by_name("next_page_token")?;
    let entries = response.fields().find(|field| field.is_list())?;
    let Kind::Message(item) = entries.kind() else {
        return None;
    };
    Some(format!(
        "impl ListRequest for proto::{} {{
            type Item = proto::{};
            fn page_token(&mut self) -> &mut String {{
                &mut self.page_token
            }}
            fn split(response: Self::Response) -> (Vec<Self::Item>, String) {{
                (response.{}, response.next_page_token)
            }}
        }}\n",
        method.input().name(),
        item.name(),
        entries.name()
    ))
}
