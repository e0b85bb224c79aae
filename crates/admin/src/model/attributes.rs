//! Attributes as a JSON object, in the form that `apply` files use.
//!
//! A single-valued attribute is a scalar, a multi-valued one is a list, and a flag is a boolean.

use std::collections::BTreeMap;

use prost_types::{ListValue, Struct, Value, value::Kind};
use quorid_directory::{
    AttributeSyntax, AttributeValue, Schema, SchemaAttribute, ValueError, is_true,
};

use crate::{json::terms::standard_value, status::RequestError};

/// Converts attributes with their stored values to the manual's terms. Omits those without values.
pub fn to_struct<'a>(
    schema: &Schema,
    attributes: impl IntoIterator<Item = (&'a SchemaAttribute, &'a [AttributeValue])>,
) -> Struct {
    let mut fields = BTreeMap::new();
    for (attribute, values) in attributes {
        let value = match values {
            [] => continue,
            [value] if attribute.values_max == 1 => scalar(attribute, value),
            values => {
                let values = values.iter().map(|value| scalar(attribute, value));
                let values = values.collect();
                Kind::ListValue(ListValue { values }).into()
            }
        };
        fields.insert(schema.shown_name(&attribute.name).to_owned(), value);
    }
    Struct { fields }
}

fn scalar(attribute: &SchemaAttribute, value: &AttributeValue) -> Value {
    let kind = match value {
        AttributeValue::Text(text) if attribute.syntax == AttributeSyntax::Flag => {
            Kind::BoolValue(is_true(text))
        }
        AttributeValue::Text(text) => {
            Kind::StringValue(standard_value(&attribute.name, text).to_owned())
        }
        // The only numbers are POSIX numbers, whose 32 bits convert exactly.
        AttributeValue::Number(number) => Kind::NumberValue(*number as f64),
    };
    kind.into()
}

/// Resolves the attribute names of an object, and returns the values as texts that are not yet
/// validated. `null` and an empty list give no texts. A scalar counts as a list of one.
pub fn from_struct(
    schema: &Schema,
    object: Struct,
) -> Result<Vec<(&SchemaAttribute, Vec<String>)>, RequestError> {
    let attributes = object.fields.into_iter().map(|(name, value)| {
        let attribute = schema.by_name_or_alias(&name)?;
        let expected = "a string, a whole number, a boolean, a list of those, or null";
        let why = ValueError::Shape { expected };
        let texts = texts(value).ok_or(RequestError::Value {
            attribute: name,
            why,
        })?;
        Ok((attribute, texts))
    });
    attributes.collect()
}

fn texts(value: Value) -> Option<Vec<String>> {
    match value.kind {
        None | Some(Kind::NullValue(_)) => Some(Vec::new()),
        Some(Kind::ListValue(list)) => list.values.into_iter().map(text).collect(),
        Some(_) => Some(vec![text(value)?]),
    }
}

fn text(value: Value) -> Option<String> {
    /// From 2^53, a number may have lost digits on its way here.
    const EXACT_BELOW: f64 = (1_u64 << 53) as f64;
    match value.kind? {
        Kind::StringValue(text) => Some(text),
        Kind::BoolValue(flag) => Some(flag.to_string()),
        Kind::NumberValue(number) => {
            let is_exact = number.fract() == 0.0 && number.abs() < EXACT_BELOW;
            is_exact.then(|| number.to_string())
        }
        Kind::NullValue(_) | Kind::ListValue(_) | Kind::StructValue(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_get_the_type_of_their_attribute_and_convert_back() {
        let schema = Schema::builtin();
        let emails = ListValue {
            values: vec!["ana@example.org".into()],
        };
        for (name, text, kind) in [
            ("title", "true", Kind::StringValue("true".to_owned())),
            ("never_dormant", "true", Kind::BoolValue(true)),
            (
                "posix_number",
                "4294967294",
                Kind::NumberValue(4294967294.0),
            ),
            ("email", "ana@example.org", Kind::ListValue(emails)),
        ] {
            let attribute = schema.by_name_or_alias(name).unwrap();
            let values = [attribute.syntax.parse(text).unwrap()];
            let object = to_struct(schema, [(attribute, &values[..])]);
            assert_eq!(object.fields[name].kind, Some(kind));
            let texts = vec![text.to_owned()];
            assert_eq!(from_struct(schema, object), Ok(vec![(attribute, texts)]));
        }
    }

    #[test]
    fn inexact_numbers_and_nested_values_are_rejected() {
        let nested = ListValue {
            values: vec![Kind::ListValue(ListValue::default()).into()],
        };
        for kind in [
            Kind::NumberValue(1.5),
            Kind::NumberValue(1e18),
            Kind::NumberValue(f64::NAN),
            Kind::StructValue(Struct::default()),
            Kind::ListValue(nested),
        ] {
            assert_eq!(texts(kind.into()), None);
        }
    }
}
