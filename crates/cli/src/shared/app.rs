//! Text and JSON output for apps, APIs and M2M apps.

pub(crate) mod outcome;
pub(crate) mod setup;
