//! Lists, forms and page parts that are shared by all kinds of objects.

pub(crate) mod fields;
pub(crate) mod labels;
pub(crate) mod lists;
pub(crate) mod message_form;
pub(crate) mod objects;
pub(crate) mod subject;
pub(crate) mod suggestions;
