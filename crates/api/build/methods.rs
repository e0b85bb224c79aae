//! Generates the table of unary methods, from which the client and the server define their calls.

use heck::{ToSnakeCase as _, ToUpperCamelCase as _};
use prost_types::{DescriptorProto, FileDescriptorSet, MethodDescriptorProto};
use protox::prost_reflect::DescriptorPool;

/// Returns the source of the macro `unary_methods!`, which calls another macro with a row for each
/// method that has one request and one response.
pub(crate) fn table(descriptors: &FileDescriptorSet) -> String {
    let mut rows = String::new();
    for service in descriptors.file.iter().flat_map(|file| &file.service) {
        for method in &service.method {
            if !method.client_streaming() && !method.server_streaming() {
                rows += &row(descriptors, service.name(), method);
            }
        }
    }
    format!(
        "#[doc(hidden)] #[macro_export]
        macro_rules! unary_methods {{ ($define:ident) => {{ $define! {{\n{rows} }} }} }}"
    )
}

/// Returns the source of a slice with the paths of the methods that have the option `bulk`.
pub(crate) fn bulk_paths(pool: &DescriptorPool) -> String {
    let http = pool
        .get_extension_by_name("quorid.v1.http")
        .expect("json.proto defines it");
    let mut paths = Vec::new();
    for service in pool.services() {
        for method in service.methods() {
            let options = method.options();
            let rule = options.get_extension(&http);
            if rule
                .as_message()
                .is_some_and(|rule| rule.has_field_by_name("bulk"))
            {
                paths.push(format!("/{}/{}", service.full_name(), method.name()));
            }
        }
    }
    format!("&{paths:?}")
}

/// Returns the row of a method. Its last three columns are empty unless the method can use the
/// request stream, has a request id, or has a dry run:
///
/// ```text
/// "/quorid.v1.Groups/DeleteGroup" delete_group(DeleteGroupRequest) -> (),
///     [DeleteGroup -> Deleted] [request_id] [DeleteGroup -> Deleted];
/// ```
fn row(descriptors: &FileDescriptorSet, service: &str, method: &MethodDescriptorProto) -> String {
    // A method can use the request stream, or has a dry run, if the two envelope messages of that
    // feature have variants for its request and its response.
    let variants = |request_envelope: &str, response_envelope: &str| {
        let request = variant(message(descriptors, request_envelope), method.input_type())?;
        let response = variant(
            message(descriptors, response_envelope),
            method.output_type(),
        )?;
        Some(format!("{request} -> {response}"))
    };
    let on_stream = variants("ExchangeRequest", "ExchangeResponse").unwrap_or_default();
    let dry_run = variants("ValidateRequest", "ValidateResponse").unwrap_or_default();

    let path = format!("/quorid.v1.{service}/{}", method.name());
    let name = method.name().to_snake_case();
    let request = method.input_type().trim_start_matches(".quorid.v1.");
    let response = match method.output_type() {
        ".google.protobuf.Empty" => "()".to_owned(),
        other => other.replace(".quorid.v1.", "$crate::proto::"),
    };
    let fields = &message(descriptors, request).field;
    let id_field = fields.iter().find(|field| field.name() == "request_id");
    let id_field = id_field.map_or("", |field| field.name());
    format!("{path:?} {name}({request}) -> {response}, [{on_stream}] [{id_field}] [{dry_run}];\n")
}

fn message<'a>(descriptors: &'a FileDescriptorSet, name: &str) -> &'a DescriptorProto {
    let mut messages = descriptors.file.iter().flat_map(|file| &file.message_type);
    let message = messages.find(|message| message.name() == name);
    message.unwrap_or_else(|| panic!("the API has no message {name}"))
}

/// Returns the name of the variant in which the `oneof` of `envelope` carries this type.
fn variant(envelope: &DescriptorProto, type_name: &str) -> Option<String> {
    let mut fields = envelope.field.iter();
    let field = fields.find(|field| field.type_name() == type_name)?;
    Some(field.name().to_upper_camel_case())
}
