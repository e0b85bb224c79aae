//! The table `attributes` of a single app, outside of a file.

use quorid_api::{Account, Attribute};
use quorid_directory::Schema;

use super::{
    directory::{Kind, builtin_name, is_allowed_in_attributes_table},
    export::attributes_table,
    object::Object,
};
use crate::{
    Result,
    apps::{attribute::KEYED_ATTRIBUTES, spec::CheckedSpec},
    model::entry::Attributes,
};

/// The table of a stored app, without the built-in attributes in `omitted`.
pub(crate) fn read(app: &Account, schema: &Schema, omitted: &[&str]) -> Attributes {
    attributes_table(schema, &app.attributes, &|name| {
        KEYED_ATTRIBUTES.contains(&name) || omitted.contains(&name)
    })
}

/// Checks the table of a spec, and adds its built-in attributes to the requested ones. Returns the
/// custom attributes.
pub(crate) fn add_to_spec(spec: &mut CheckedSpec, schema: &Schema) -> Result<Vec<Attribute>> {
    let mut object = Object::new(Kind::Service, &spec.name, "");
    object.set_all(schema, &spec.additional, |row| {
        is_allowed_in_attributes_table(row) && !KEYED_ATTRIBUTES.contains(&builtin_name(row))
    })?;
    let mut custom = Vec::new();
    for (name, values) in object.attributes {
        match schema.by_name(&name).map_or("", builtin_name) {
            "" => custom.push(Attribute { name, values }),
            builtin => spec.set(builtin, values),
        }
    }
    Ok(custom)
}
