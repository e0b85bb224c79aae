//! Pages for the change history and for deleted objects.

pub(crate) mod changes;
pub(crate) mod deleted;
