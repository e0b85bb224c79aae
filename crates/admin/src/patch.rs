//! Partial updates of settings that are stored as a whole.

use prost::{Message, Name};
use prost_reflect::{DynamicMessage, FieldDescriptor, MessageDescriptor};
use prost_types::FieldMask;

use crate::{methods::DESCRIPTORS, status::RequestError};

/// Returns `stored` with the values that `given` has for the fields in `mask`. A field without a
/// value is cleared. The fields of a flattened message count as those of its parent.
pub(crate) fn merge<M: Message + Name + Default>(
    stored: &M,
    given: &M,
    mask: Option<&FieldMask>,
) -> Result<M, RequestError> {
    let descriptor = DESCRIPTORS
        .get_message_by_name(&M::full_name())
        .expect("the API has this message");
    let to_dynamic = |message: &M| {
        let mut dynamic = DynamicMessage::new(descriptor.clone());
        dynamic.transcode_from(message).expect("the type is `M`");
        dynamic
    };
    let mut merged = to_dynamic(stored);
    let given = to_dynamic(given);
    for path in mask.iter().flat_map(|mask| &mask.paths) {
        let name = path.rsplit('.').next().unwrap_or_default();
        let fields = find(&descriptor, name).ok_or_else(|| {
            RequestError::FieldMask(format!(
                "update_mask: unknown field `{}`",
                path.escape_debug()
            ))
        })?;
        copy(&fields, &given, &mut merged);
    }
    Ok(merged.transcode_to().expect("the type is `M`"))
}

/// Returns the field with this name, after the flattened fields that contain it.
fn find(message: &MessageDescriptor, name: &str) -> Option<Vec<FieldDescriptor>> {
    if let Some(field) = message.get_field_by_name(name) {
        return Some(vec![field]);
    }
    message.fields().filter(is_flattened).find_map(|parent| {
        let mut fields = find(parent.kind().as_message()?, name)?;
        fields.insert(0, parent);
        Some(fields)
    })
}

fn is_flattened(field: &FieldDescriptor) -> bool {
    let extension = DESCRIPTORS
        .get_extension_by_name("quorid.v1.json")
        .expect("json.proto defines it");
    let options = field.options();
    let rule = options.get_extension(&extension);
    rule.as_message()
        .and_then(|rule| rule.get_field_by_name("flatten")?.as_bool())
        .unwrap_or_default()
}

fn copy(fields: &[FieldDescriptor], from: &DynamicMessage, to: &mut DynamicMessage) {
    match fields {
        [] => {}
        [field] if from.has_field(field) => to.set_field(field, from.get_field(field).into_owned()),
        [field] => to.clear_field(field),
        [parent, rest @ ..] => {
            let from = from.get_field(parent);
            let to = to.get_field_mut(parent);
            if let (Some(from), Some(to)) = (from.as_message(), to.as_message_mut()) {
                copy(rest, from, to);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use quorid_api::proto::{EmailStatus, MailSettings};

    use super::*;

    fn email(server: &str, user: &str, scope: &str) -> EmailStatus {
        EmailStatus {
            settings: Some(MailSettings {
                server: server.to_owned(),
                user: user.to_owned(),
                scope: scope.to_owned(),
                ..MailSettings::default()
            }),
            ..EmailStatus::default()
        }
    }

    #[test]
    fn only_the_fields_in_the_mask_are_replaced_or_cleared() {
        let stored = email("old:25", "ana", "smtp");
        let given = email("new:25", "bo", "");
        for (paths, expected) in [
            ("", Some(stored.clone())),
            ("server", Some(email("new:25", "ana", "smtp"))),
            ("settings.user scope", Some(email("old:25", "bo", ""))),
            ("port", None),
        ] {
            let mask = FieldMask {
                paths: paths.split_whitespace().map(str::to_owned).collect(),
            };
            let merged = merge(&stored, &given, Some(&mask));
            assert_eq!(merged.ok(), expected, "{paths}");
        }
    }
}
