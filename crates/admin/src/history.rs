//! The change history and deleted objects.

pub mod calls;
mod deleted_calls;
mod search_calls;
