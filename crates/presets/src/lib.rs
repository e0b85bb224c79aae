//! Settings for single sign-on and provisioning of the applications in the app catalog, for the
//! command line and the web console.
//!
//! This crate is internal: its public items may change in any version.

mod catalog;
mod icons;
mod saml;
mod scim;
mod snippet;

pub use self::{
    catalog::{PRESETS, SsoAppPreset},
    icons::icon,
    saml::{SAML_PRESETS, SamlPreset},
    scim::{SCIM_PRESETS, ScimPreset},
    snippet::{HIDDEN_SECRET, PUBLIC_AUTHORITIES, Snippet, SnippetValues},
};

/// Whether the name of an app has no character with a meaning in URLs, commands and configuration
/// files.
#[must_use]
pub fn is_plain_name(name: &str) -> bool {
    let is_valid = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    !name.is_empty() && name.chars().all(is_valid)
}

/// Returns a valid URL without trailing slashes. `None` if it has a character with a meaning in
/// commands and configuration files.
#[must_use]
pub fn plain_address(address: &str) -> Option<&str> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-._~:/[]%".contains(c);
    let is_plain = address.chars().all(is_plain);
    is_plain.then(|| address.trim_end_matches('/'))
}

/// Splits a URL into its origin and its path.
fn split_path(url: &str) -> (&str, &str) {
    let third_slash = url.match_indices('/').nth(2);
    third_slash.map_or((url, ""), |(at, _)| url.split_at(at))
}
