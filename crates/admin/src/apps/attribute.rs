//! Default names of the attributes that make a service account an app.
//! [`Names`](crate::model::names::Names) translates them in requests and responses.

#![allow(missing_docs, reason = "docs/reference/attributes.md describes each")]

use std::sync::LazyLock;

use quorid_directory::app_options::KEYS;

use crate::model::names::default_name;

pub(crate) const DESCRIPTION: &str = "description";
pub const REDIRECT_URI: &str = "redirect_uri";
pub const LOGOUT_URI: &str = "logout_uri";
pub const LOGOUT_NOTICE_ADDRESS: &str = "logout_notice_address";
pub const APP_ADDRESS: &str = "app_address";
pub const APP_NAME: &str = "app_name";
pub const PUBLIC_CLIENT: &str = "public_client";
pub const ID_TOKEN_LIFETIME: &str = "id_token_lifetime";
pub const ACCESS_TOKEN_LIFETIME: &str = "access_token_lifetime";
pub const REFRESH_TOKEN_LIFETIME: &str = "refresh_token_lifetime";
pub const MAPPED_CLAIM: &str = "mapped_claim";
pub const SIGNING_ALGORITHM: &str = "signing_algorithm";
pub const API_ADDRESS: &str = "api_address";
pub const API_SCOPE: &str = "api_scope";
pub const CALLS_API: &str = "calls_api";
pub const CLAIM: &str = "claim";
pub const STAFF_CLAIM: &str = "staff_claim";
pub const SUBJECT: &str = "subject";
pub const CLIENT_ALIAS: &str = "client_alias";
pub const CLIENT_KEY: &str = "client_key";
pub const CLIENT_KEYS_ADDRESS: &str = "client_keys_address";
pub const ALLOWS_ENDPOINT_AUDIENCE: &str = "allows_endpoint_audience";
pub const WORKLOAD: &str = "workload";
pub const ALLOWS_REGISTRATION: &str = "allows_registration";
pub const OPEN_TO: &str = "open_to";
pub const CLIENT_FLOW: &str = "client_flow";
pub const NEEDS_DPOP: &str = "needs_dpop";
pub const NEEDS_PUSHED_REQUESTS: &str = "needs_pushed_requests";
pub const SAML_ENTITY: &str = "saml_entity";
pub const SAML_ATTRIBUTE: &str = "saml_attribute";
pub const SAML_KEY: &str = "saml_key";
pub const SAML_STRICT: &str = "saml_strict";
pub(crate) const SAML_CONSUMER_INDEX: &str = "saml_consumer_index";
pub const SAML_REQUESTED_ATTRIBUTE: &str = "saml_requested_attribute";
pub(crate) const SAML_APP_KEY: &str = "saml_app_key";
pub(crate) const SAML_LOGOUT_POST: &str = "saml_logout_post";
pub(crate) const SAML_LOGOUT_URL: &str = "saml_logout_url";
pub const SAML_SCOPE: &str = "saml_scope";
pub(crate) const TOKEN_FORMAT: &str = "token_format";
/// Name of the group attribute that lists the apps to which the group's members may log in.
pub const OPENS_APP: &str = "opens_app";
/// Name of the group attribute that lists the scopes and roles of the group's members.
pub const GRANTS: &str = "grants";

/// Any one of these attributes makes a service account usable as an app, an API or an M2M app.
pub const ENABLING: [&str; 3] = [REDIRECT_URI, API_ADDRESS, CALLS_API];

/// The attributes that fields of `AppSpec` set, with their keys.
const FIELDS: [(&str, &str); 5] = [
    (API_SCOPE, "scopes"),
    (LOGOUT_NOTICE_ADDRESS, "logout_notice_address"),
    (LOGOUT_URI, "logout_uris"),
    (OPEN_TO, "everybody"),
    (REDIRECT_URI, "redirect_uris"),
];

/// The attributes for which a spec has dedicated keys, in alphabetical order.
pub static KEYED_ATTRIBUTES: LazyLock<Vec<&'static str>> = LazyLock::new(|| {
    let mut names: Vec<_> = keys().map(|(name, _)| name).collect();
    names.sort_unstable();
    names
});

/// The key of a spec, and field of the message `App`, that sets an attribute.
pub(super) fn spec_key(attribute: &str) -> Option<&'static str> {
    // The table `attributes` can set these two as well, so they do not count as keyed.
    let mut all = keys().chain([(APP_ADDRESS, "url"), (CLIENT_KEY, "keys")]);
    all.find(|(name, _)| *name == attribute).map(|(_, key)| key)
}

fn keys() -> impl Iterator<Item = (&'static str, &'static str)> {
    let options = KEYS
        .iter()
        .map(|&(key, number)| (default_name(number), key));
    FIELDS.into_iter().chain(options)
}
