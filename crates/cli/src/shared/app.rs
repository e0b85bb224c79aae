//! Text and JSON output for apps, APIs and M2M apps.

pub(crate) mod machine;
pub(crate) mod record;
pub(crate) mod saml;
pub(crate) mod secrets;
pub(crate) mod settings;
pub(crate) mod snippet;
