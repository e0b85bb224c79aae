//! The JSON form of messages, derived from their descriptors. Requests, responses and the OpenAPI
//! document all follow it.

use std::{
    any::TypeId,
    collections::HashMap,
    sync::{Arc, LazyLock},
};

use heck::ToShoutySnakeCase as _;
use parking_lot::Mutex;
use prost::{Message, Name};
use prost_reflect::{
    DynamicMessage, EnumDescriptor, FieldDescriptor, FileDescriptor, Kind, MessageDescriptor,
};
use quorid_api::proto::{
    JsonRule, UiRule,
    json_rule::{Milliseconds, Reference},
};
use serde_json::Value;

use crate::methods::DESCRIPTORS;

/// Ends of field names that JSON replaces with the manual's terms.
const STANDARD_NAMES: [(&str, &str); 5] = [
    ("login_name", "username"),
    ("real_name", "full_name"),
    ("mail_address", "email"),
    ("page_size", "limit"),
    ("page_token", "cursor"),
];

/// Parts of message and method names that the OpenAPI document replaces with the manual's terms.
/// They are replaced in this order, so an entry also applies to the results of earlier ones.
const STANDARD_WORDS: [(&str, &str); 20] = [
    ("AnswerRequest", "DecideMembership"),
    ("BackupPlace", "BackupLocation"),
    ("Confirmation", "DeprovisioningStatus"),
    ("Deliveries", "Provisioning"),
    ("DirectoryGroup", "Group"),
    ("DormantAccount", "InactiveUser"),
    ("EndChange", "ExpiryChange"),
    ("FailedDelivery", "ProvisioningFailure"),
    ("Lacking", "Missing"),
    ("Mail", "Email"),
    ("PasswordLink", "PasswordResetLink"),
    ("PlannedDelivery", "PlannedChange"),
    ("Provider", "IdentityProvider"),
    ("Receipt", "Checklist"),
    ("ResetFactors", "ResetMfa"),
    ("Factors", "MfaMethods"),
    ("SecondFactor", "MfaMethod"),
    ("Target", "ProvisioningTarget"),
    ("Receiver", "ProvisioningTarget"),
    ("TickOff", "MarkDone"),
];

/// Fields that the transport fills, or leaves at their defaults.
const PLUMBING: [&str; 3] = ["request_id", "update_mask", "read"];

/// A message as a JSON object.
#[derive(Clone)]
pub struct Object {
    /// Name in the OpenAPI document, which may differ from that of the message.
    pub name: String,
    pub description: String,
    pub fields: Vec<Field>,
}

#[derive(Clone)]
pub struct Field {
    pub key: String,
    pub proto_name: String,
    pub number: u32,
    pub count: Count,
    pub shape: Shape,
    /// Name of the `oneof` that the field is part of.
    pub oneof: Option<String>,
    pub rule: JsonRule,
    pub ui: Option<UiRule>,
    pub description: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Count {
    /// An absent value is the default of its type.
    One,
    /// An absent value is `null`.
    Optional,
    List,
    /// An object with arbitrary keys.
    Map,
}

#[derive(Clone)]
pub enum Shape {
    Bool,
    Integer(Integer),
    Text,
    Bytes,
    /// The names of the values, except the unspecified one.
    Enum(Vec<(u64, String)>),
    Time,
    Duration,
    /// `google.protobuf.Value`, `Struct` and `ListValue`.
    AnyValue,
    AnyObject,
    AnyList,
    Object(Object),
}

#[derive(Clone, Copy)]
pub struct Integer {
    pub min: i64,
    pub max: u64,
    pub is_zigzag: bool,
}

impl Object {
    /// Returns the shape of a message of the API.
    pub fn for_message<M: Name + 'static>() -> Arc<Self> {
        Arc::clone(Self::cached::<M>())
    }

    /// Like [`for_message`](Self::for_message), for callers that keep references into the shape.
    pub fn cached<M: Name + 'static>() -> &'static Arc<Self> {
        static KNOWN: LazyLock<Mutex<HashMap<TypeId, &'static Arc<Object>>>> =
            LazyLock::new(Mutex::default);
        KNOWN.lock().entry(TypeId::of::<M>()).or_insert_with(|| {
            let message = DESCRIPTORS.get_message_by_name(&M::full_name());
            let object = Self::new(&message.expect("the API has this message"));
            &*Box::leak(Box::new(Arc::new(object)))
        })
    }

    /// Returns the shape of the fields that a request can set, including those that responses omit.
    #[must_use]
    pub fn writable(&self) -> Self {
        let mut object = self.clone();
        object.fields.retain(|field| !field.rule.output);
        for field in &mut object.fields {
            field.rule.input = false;
            if let Shape::Object(inner) = &mut field.shape {
                *inner = inner.writable();
            }
        }
        object
    }

    pub fn new(message: &MessageDescriptor) -> Self {
        Self {
            name: openapi_name(message.name()),
            description: comment(&message.parent_file(), message.path()),
            fields: message.fields().map(|field| Field::new(&field)).collect(),
        }
    }

    /// Finds a field by its name in the message.
    pub fn field(&self, proto_name: &str) -> Option<&Field> {
        let mut fields = self.fields.iter();
        fields.find(|field| field.proto_name == proto_name)
    }

    /// The field whose presence says that a request has failed, if the message has one.
    pub fn failure(&self) -> Option<&Field> {
        self.fields.iter().find(|field| field.rule.failure)
    }

    /// Removes a field by its name in the message.
    pub fn take(&mut self, proto_name: &str) -> Option<Field> {
        let mut fields = self.fields.iter();
        let position = fields.position(|field| field.proto_name == proto_name)?;
        Some(self.fields.remove(position))
    }

    /// The fields that have a key in the JSON object, including those of flattened messages.
    pub fn keyed_fields(&self) -> Vec<&Field> {
        let mut fields = Vec::new();
        for field in self.fields.iter().filter(|field| !field.rule.hidden) {
            match field.flattened() {
                Some(inner) => fields.extend(inner.keyed_fields()),
                None => fields.push(field),
            }
        }
        fields
    }

    /// The fields with the option `ui`, in the order of help texts and forms: first those without a
    /// section, then each section where its first field is declared, and "Advanced" last.
    pub fn ui_fields(&self) -> Vec<&Field> {
        let declared = self.keyed_fields().into_iter();
        let declared: Vec<_> = declared
            .filter_map(|field| Some((field, field.ui.as_ref()?)))
            .collect();
        let mut fields = declared.clone();
        fields.sort_by_key(|(field, ui)| {
            let section = declared
                .iter()
                .position(|(_, other)| other.section == ui.section);
            let is_moved = !ui.after.is_empty();
            let key = if is_moved { &ui.after } else { &field.key };
            let position = declared.iter().position(|(other, _)| other.key == *key);
            let is_advanced = ui.section == "Advanced";
            (
                !ui.section.is_empty(),
                is_advanced,
                section,
                position,
                is_moved,
            )
        });
        fields.into_iter().map(|(field, _)| field).collect()
    }
}

impl Field {
    fn new(field: &FieldDescriptor) -> Self {
        let mut rule: JsonRule = option(&field.options(), "quorid.v1.json").unwrap_or_default();
        rule.hidden |= PLUMBING.contains(&field.name());
        // A request takes its etag from `If-Match`.
        rule.output |= field.name() == "etag";
        let mut kind = field.kind();
        let count = if field.is_map()
            && let Some(entry) = kind.as_message()
        {
            kind = entry.map_entry_value_field().kind();
            Count::Map
        } else if field.is_list() {
            Count::List
        } else if field.supports_presence() {
            Count::Optional
        } else {
            Count::One
        };
        let shape = match rule.ms() {
            Milliseconds::Unspecified => Shape::new(kind),
            Milliseconds::Time => Shape::Time,
            Milliseconds::Duration => Shape::Duration,
        };
        Self {
            key: if rule.name.is_empty() {
                standard_name(field.name())
            } else {
                rule.name.clone()
            },
            proto_name: field.name().to_owned(),
            number: field.number(),
            count,
            shape,
            oneof: field
                .containing_oneof()
                .map(|oneof| oneof.name().to_owned()),
            rule,
            ui: option(&field.options(), "quorid.v1.ui"),
            description: comment(&field.parent_file(), field.path()),
        }
    }

    /// The message whose fields appear in the place of this one.
    pub fn flattened(&self) -> Option<&Object> {
        self.shape.object().filter(|_| self.rule.flatten)
    }

    /// The field's flag in the command line, without its dashes.
    pub fn flag(&self) -> String {
        let given = self.ui.as_ref().filter(|ui| !ui.flag.is_empty());
        given.map_or_else(|| self.key.replace('_', "-"), |ui| ui.flag.clone())
    }

    /// Converts the text of a parameter, flag or input to JSON. Text of the wrong type stays text,
    /// and is rejected like that in a body.
    pub fn parse(&self, text: &str) -> Value {
        let parsed = if matches!(self.shape, Shape::Bool) {
            text.parse().map(Value::Bool).ok()
        } else if matches!(self.shape, Shape::Integer(_)) {
            text.parse().map(Value::Number).ok()
        } else {
            None
        };
        parsed.unwrap_or_else(|| text.into())
    }

    /// Whether the message has the time or duration as a number of milliseconds.
    pub fn is_milliseconds(&self) -> bool {
        self.rule.ms() != Milliseconds::Unspecified
    }

    pub fn is_reference(&self) -> bool {
        self.rule.reference() != Reference::Unspecified
    }
}

impl Shape {
    fn new(kind: Kind) -> Self {
        let integer = |min, max, is_zigzag| {
            Self::Integer(Integer {
                min,
                max,
                is_zigzag,
            })
        };
        match kind {
            Kind::Bool => Self::Bool,
            Kind::Int32 => integer(i32::MIN.into(), i32::MAX.cast_unsigned().into(), false),
            Kind::Uint32 => integer(0, u32::MAX.into(), false),
            Kind::Int64 => integer(i64::MIN, i64::MAX.cast_unsigned(), false),
            Kind::Sint64 => integer(i64::MIN, i64::MAX.cast_unsigned(), true),
            Kind::Uint64 => integer(0, u64::MAX, false),
            Kind::String => Self::Text,
            Kind::Bytes => Self::Bytes,
            Kind::Enum(values) => Self::Enum(enum_names(&values)),
            Kind::Message(message) => match message.full_name() {
                "google.protobuf.Timestamp" => Self::Time,
                "google.protobuf.Duration" => Self::Duration,
                "google.protobuf.Value" => Self::AnyValue,
                "google.protobuf.Struct" => Self::AnyObject,
                "google.protobuf.ListValue" => Self::AnyList,
                _ => Self::Object(Object::new(&message)),
            },
            Kind::Double
            | Kind::Float
            | Kind::Sint32
            | Kind::Fixed32
            | Kind::Fixed64
            | Kind::Sfixed32
            | Kind::Sfixed64 => unreachable!("no field of the API has the type {kind:?}"),
        }
    }

    pub fn object(&self) -> Option<&Object> {
        if let Self::Object(object) = self {
            Some(object)
        } else {
            None
        }
    }

    /// Whether a value can be written as a query parameter.
    pub fn is_scalar(&self) -> bool {
        !matches!(
            self,
            Self::AnyValue | Self::AnyObject | Self::AnyList | Self::Object(_)
        )
    }
}

fn enum_names(values: &EnumDescriptor) -> Vec<(u64, String)> {
    let prefix = format!("{}_", values.name().to_shouty_snake_case());
    let specified = values.values().filter(|value| value.number() > 0);
    let named = specified.map(|value| {
        let name = value.name().trim_start_matches(&prefix).to_lowercase();
        (value.number().cast_unsigned().into(), name)
    });
    named.collect()
}

/// Returns the name that JSON uses for a field or a key of an error's metadata.
pub fn standard_name(name: &str) -> String {
    let replace = |(old, new): (&str, &str)| Some(name.strip_suffix(old)?.to_owned() + new);
    let replaced = STANDARD_NAMES.into_iter().find_map(replace);
    replaced.unwrap_or_else(|| name.to_owned())
}

/// Returns the name that the OpenAPI document uses for a message or a method, in upper camel case.
pub fn openapi_name(proto_name: &str) -> String {
    let mut name = proto_name.to_owned();
    for (old, new) in STANDARD_WORDS {
        name = name.replace(old, new);
    }
    name
}

/// Reads one of the options of `json.proto`.
pub fn option<T: Message + Default>(options: &DynamicMessage, name: &str) -> Option<T> {
    let mut extensions = options.extensions();
    let (_, value) = extensions.find(|(extension, _)| extension.full_name() == name)?;
    let rule = value.as_message()?.transcode_to();
    Some(rule.expect("the type was generated from the same file"))
}

/// Returns the comment above a definition, with each paragraph on one line. Paragraphs about gRPC
/// are left out.
pub fn comment(file: &FileDescriptor, path: &[i32]) -> String {
    let source = file.file_descriptor_proto().source_code_info.iter();
    let mut locations = source.flat_map(|source| &source.location);
    let location = locations.find(|location| location.path == path);
    let text = location.map_or("", |location| location.leading_comments());
    let one_line = |paragraph: &str| paragraph.split_whitespace().collect::<Vec<_>>().join(" ");
    let mut paragraphs: Vec<_> = text.split("\n\n").map(one_line).collect();
    paragraphs.retain(|paragraph| !paragraph.starts_with("In gRPC"));
    paragraphs.join("\n\n")
}
