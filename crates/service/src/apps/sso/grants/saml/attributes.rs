//! The attributes that a SAML app gets.

use std::collections::BTreeMap;

use quorid_directory::{
    DirectoryObject, ObjectId, SAML_ATTRIBUTE, SAML_REQUESTED_ATTRIBUTE, SAML_SCOPE, fill_template,
};
use quorid_oidc::{OauthScopeSet, OidcUserClaims};
use quorid_saml::{SCOPED_ATTRIBUTES, default_value};
use serde_json::{Map, Value};

use crate::apps::sso::mapped_claims::texts;

/// Claims that an app gets only if it names them.
const OPT_IN_CLAIMS: [&str; 3] = ["account_id", "email_verified", "updated_at"];

/// The attributes of one assertion.
pub(super) struct Attributes<'a> {
    /// Values by name. An attribute has one for each value of its claim, and is left out if there
    /// is none.
    pub(super) values: BTreeMap<String, Vec<String>>,
    /// The user's groups if an attribute may name them, and otherwise empty. The app's session must
    /// not outlast these memberships.
    pub(super) groups: &'a [String],
}

impl<'a> Attributes<'a> {
    pub(super) fn new(app: &DirectoryObject, user: &'a OidcUserClaims, account: &ObjectId) -> Self {
        let mut claims = user.claims(&OauthScopeSet::parse("openid profile email groups"));
        claims.insert("account_id".to_owned(), account.to_string().into());
        let mut values = BTreeMap::<_, Vec<_>>::new();
        // An app without configured attributes gets the claims under their own names.
        let uses_defaults = app.values(SAML_ATTRIBUTE).is_empty();
        if uses_defaults {
            let defaults = claims
                .iter()
                .filter(|(name, _)| !OPT_IN_CLAIMS.contains(&name.as_str()));
            values.extend(defaults.map(|(name, value)| (name.clone(), texts(value))));
        }
        let templates = templates(app);
        let has_groups = uses_defaults
            || user.maps_groups
            || templates.iter().any(|(_, text)| text.contains("{groups}"));
        for (name, template) in templates {
            let filled = fill_template(&template, |claim| {
                claims
                    .get(claim)
                    .or(user.sources.get(claim))
                    .map_or_else(Vec::new, texts)
            });
            let existing = values.entry(name.to_owned()).or_default();
            // Do not repeat values that the defaults above have already added under this name.
            let is_default_value = uses_defaults && *existing == filled;
            if !is_default_value {
                existing.extend(filled);
            }
        }
        values.retain(|_, values| !values.is_empty());
        Self {
            values,
            groups: if has_groups { &user.groups } else { &[] },
        }
    }
}

/// Pairs of an attribute's name and its template, such as `{email}`. Those that an admin has
/// configured come first. Well-known attributes follow with their default templates, if the app
/// requests them. An app with a domain in `saml_scope` gets `SCOPED_ATTRIBUTES` unrequested.
fn templates(app: &DirectoryObject) -> Vec<(&str, String)> {
    let configured = app
        .texts(SAML_ATTRIBUTE)
        .filter_map(|pair| pair.split_once('='));
    let mut templates: Vec<_> = configured
        .map(|(name, template)| (name, template.to_owned()))
        .collect();
    for name in app.texts(SAML_REQUESTED_ATTRIBUTE).chain(SCOPED_ATTRIBUTES) {
        if templates.iter().all(|(known, _)| *known != name) {
            templates.extend(default_value(name, app.text(SAML_SCOPE)).map(|value| (name, value)));
        }
    }
    templates
}

/// The `NameID` and the attributes that an app would get.
pub(in crate::apps::sso) fn preview(
    app: &DirectoryObject,
    user: &OidcUserClaims,
    account: &ObjectId,
) -> Map<String, Value> {
    let attributes = Attributes::new(app, user, account).values.into_iter();
    attributes
        .map(|(name, values)| (name, values.into()))
        .chain([("NameID".to_owned(), user.sub.as_str().into())])
        .collect()
}
