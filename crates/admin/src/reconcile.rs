//! Compares a requested object with the stored one, and sends the difference.
//!
//! Apps, `apply`, imports, syncs and migrations each read their input into a [`Spec`]. Its edits
//! become a [`Write`]. The order of the writes protects access, so it is up to each planner.
//!
//! **Invariant:** an attribute that a spec neither has nor clears keeps its values.
//!
//! **Invariant:** a stored object that matches its spec gets no request, so a run can be repeated.

pub mod difference;
mod equality;
mod write;

use quorid_api::{Attribute, AttributeEdit, proto::ReferencedAccount};
use quorid_directory::Schema;
use quorid_formats::account::POSIX_NUMBER_NAME;

pub use self::write::Effect;
pub(crate) use self::{equality::Equality, write::Write};
use crate::model::{
    names::{has_attribute, values},
    requests::replace_or_clear,
};

/// The requested attributes of an object, with the policy for comparing them.
pub(crate) struct Spec<'a> {
    schema: &'a Schema,
    equality: Equality,
    /// An attribute without values is cleared.
    attributes: &'a [Attribute],
    /// The attributes whose requested values are added to the stored ones.
    pub(crate) appended: &'a [&'a str],
    /// The attributes that the requester owns, but no longer has.
    pub(crate) cleared: &'a [String],
    /// Whether the server assigns a POSIX number, unless the object has one.
    pub(crate) assigns_posix_number: bool,
}

impl<'a> Spec<'a> {
    /// Creates a spec that replaces these attributes, and changes no others.
    pub(crate) fn new(schema: &'a Schema, equality: Equality, attributes: &'a [Attribute]) -> Self {
        Self {
            schema,
            equality,
            attributes,
            appended: &[],
            cleared: &[],
            assigns_posix_number: false,
        }
    }

    /// The edits that make the `stored` attributes match. `referenced` has the accounts that they
    /// refer to by id. Both are empty for a new object.
    pub(crate) fn edits(
        &self,
        stored: &[Attribute],
        referenced: &[ReferencedAccount],
    ) -> Vec<AttributeEdit> {
        let mut edits = Vec::new();
        for requested in self.attributes {
            let name = requested.name.as_str();
            let current = values(stored, name);
            if self.appended.contains(&name) {
                let mut missing = requested.values.clone();
                missing.retain(|value| !current.contains(value));
                edits.extend((!missing.is_empty()).then(|| AttributeEdit::add(name, missing)));
            } else if !self
                .equality
                .holds(self.schema, requested, current, referenced)
            {
                edits.push(replace_or_clear(name, requested.values.clone()));
            }
        }
        if self.assigns_posix_number && !has_attribute(stored, POSIX_NUMBER_NAME) {
            edits.push(AttributeEdit::assign(POSIX_NUMBER_NAME));
        }
        let cleared = self
            .cleared
            .iter()
            .filter(|name| has_attribute(stored, name));
        edits.extend(cleared.map(|name| AttributeEdit::clear(name)));
        edits
    }
}
