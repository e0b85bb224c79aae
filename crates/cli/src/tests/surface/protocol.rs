//! Describes the services, messages and enums of a protobuf package for the snapshot of the public
//! interface, from its compiled descriptors.

use prost::Message as _;
use prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorSet,
    ServiceDescriptorProto, field_descriptor_proto::Label,
};

use super::PublicApiSnapshotLines;

/// Describes a protobuf package for the snapshot of the public interface. Its fields may never be
/// removed.
pub(super) fn facts(descriptors: &[u8], package: &str) -> PublicApiSnapshotLines {
    let mut facts = facts_with_reserved(descriptors, package);
    facts.retain(|fact| !fact.ends_with(" reserved"));
    facts
}

/// Describes a protobuf package for the snapshot of the public interface. Its fields may be removed
/// if their numbers are reserved.
pub(super) fn facts_with_reserved(descriptors: &[u8], package: &str) -> PublicApiSnapshotLines {
    let set =
        FileDescriptorSet::decode(descriptors).expect("the descriptors are part of the build");
    let mut facts = PublicApiSnapshotLines::new();
    for file in set.file.iter().filter(|file| file.package() == package) {
        for service in &file.service {
            of_service(service, package, &mut facts);
        }
        for message in &file.message_type {
            of_message(message, package, &mut facts);
        }
        for enumeration in &file.enum_type {
            of_enum(enumeration, package, &mut facts);
        }
    }
    assert!(!facts.is_empty(), "there is no package {package}");
    facts
}

fn of_service(service: &ServiceDescriptorProto, package: &str, facts: &mut PublicApiSnapshotLines) {
    let stream = |streams| if streams { "stream " } else { "" };
    facts.extend(service.method.iter().map(|method| {
        format!(
            "{package}.{}/{} {}{} returns {}{}",
            service.name(),
            method.name(),
            stream(method.client_streaming()),
            method.input_type().trim_start_matches('.'),
            stream(method.server_streaming()),
            method.output_type().trim_start_matches('.'),
        )
    }));
}

fn of_message(message: &DescriptorProto, parent: &str, facts: &mut PublicApiSnapshotLines) {
    let name = format!("{parent}.{}", message.name());
    facts.insert(format!("{name} message"));
    for field in &message.field {
        let choice = if field.proto3_optional() {
            None
        } else {
            field.oneof_index
        };
        let choice = choice.and_then(|index| message.oneof_decl.get(usize::try_from(index).ok()?));
        let choice = choice.map_or(String::new(), |choice| {
            format!(" in oneof {}", choice.name())
        });
        facts.insert(format!(
            "{name} {} {} {}{}{choice}",
            field.number(),
            field.name(),
            label(field),
            kind(field),
        ));
    }
    let reserved = message.reserved_range.iter();
    let numbers = reserved.flat_map(|range| range.start()..range.end());
    facts.extend(numbers.map(|number| format!("{name} {number} reserved")));
    for inner in &message.nested_type {
        of_message(inner, &name, facts);
    }
    for inner in &message.enum_type {
        of_enum(inner, &name, facts);
    }
}

fn of_enum(enumeration: &EnumDescriptorProto, parent: &str, facts: &mut PublicApiSnapshotLines) {
    let name = format!("{parent}.{}", enumeration.name());
    let values = enumeration.value.iter();
    facts.extend(values.map(|value| format!("{name} {} {}", value.number(), value.name())));
    // In a protobuf descriptor, the reserved ranges of an enum include their end, unlike those of a
    // message.
    let reserved = enumeration.reserved_range.iter();
    let numbers = reserved.flat_map(|range| range.start()..=range.end());
    facts.extend(numbers.map(|number| format!("{name} {number} reserved")));
}

fn label(field: &FieldDescriptorProto) -> &'static str {
    match field.label() {
        Label::Repeated => "repeated ",
        Label::Required => "required ",
        Label::Optional if field.proto3_optional() => "optional ",
        Label::Optional => "",
    }
}

/// Returns the type of a protobuf field as a `.proto` file spells it: `string`,
/// `quorid.v1.Account`.
fn kind(field: &FieldDescriptorProto) -> String {
    match field.type_name() {
        "" => {
            let name = field.r#type().as_str_name();
            name.trim_start_matches("TYPE_").to_lowercase()
        }
        name => name.trim_start_matches('.').to_owned(),
    }
}
