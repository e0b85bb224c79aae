//! Combinations of app options that contradict each other.
//!
//! A change is rejected only if it adds a violation. Earlier versions accepted such combinations,
//! and an app that has one must remain editable.
//!
//! [`App`] describes any service account. It is a *client* if it is set up as an app (users log in
//! to it), an API, or an M2M app (it only gets tokens in its own name).

use super::{
    app::{App, Protocol},
    options::{OPTIONS, Protocols},
};
use crate::{
    ALLOWS_REGISTRATION, API_SCOPE, AttributeNumber, CLAIM, MAPPED_CLAIM, NEEDS_PUSHED_REQUESTS,
    PUBLIC_CLIENT, REDIRECT_URI, REFRESH_TOKEN_LIFETIME, SAML_ATTRIBUTE, SAML_ENTITY, STAFF_CLAIM,
    Schema, Source,
};

/// The claims that every app can get.
pub const STANDARD_CLAIMS: [&str; 12] = [
    "sub",
    "preferred_username",
    "name",
    "given_name",
    "family_name",
    "email",
    "email_verified",
    "locale",
    "zoneinfo",
    "updated_at",
    "groups",
    "roles",
];

/// A contradiction among the options of an app, an API or an M2M app.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Violation {
    /// It has scopes, but is not an API.
    ScopesWithoutApi,
    /// It has this SAML option, but no entity ID.
    SamlOption(AttributeNumber),
    /// It uses SAML, but has this OAuth option.
    OauthOption(AttributeNumber),
    /// An OAuth client gets an entity ID. Only [`App::added_violations`] reports this.
    SwitchedToSaml,
    /// A template names a claim that the service does not have.
    UnknownClaim {
        /// The attribute that holds the template.
        attribute: AttributeNumber,
        /// The name between the braces.
        claim: String,
    },
    /// It is neither an app, an API nor an M2M app.
    NoKind,
    /// It is a public client, but users cannot log in to it.
    PublicWithoutLogin,
    /// It requires pushed authorization requests (PAR), but users cannot log in to it.
    PushedWithoutLogin,
    /// It is an M2M app, but has this option for claims or refresh tokens.
    AudienceOption(AttributeNumber),
    /// It is public, but has a client key.
    PublicWithKey,
    /// It is public, but authenticates as a workload: with tokens from an identity provider.
    PublicWithWorkload,
    /// It allows dynamic client registration, but is not public.
    RegistrationWithoutPublic,
}

impl App<'_> {
    /// Lists the contradictions among its options.
    pub fn violations(&self) -> Vec<Violation> {
        let mut violations = Vec::new();
        if self.has(API_SCOPE) && !self.is_api {
            violations.push(Violation::ScopesWithoutApi);
        }
        for option in OPTIONS.iter().filter(|option| self.has(option.attribute)) {
            match (option.protocols, self.protocol) {
                (Protocols::Saml, Protocol::Oauth) => {
                    violations.push(Violation::SamlOption(option.attribute));
                }
                (Protocols::Oauth, Protocol::Saml) => {
                    violations.push(Violation::OauthOption(option.attribute));
                }
                _ => {}
            }
        }
        violations.extend(self.unknown_claims(SAML_ATTRIBUTE));
        violations.extend(self.unknown_claims(MAPPED_CLAIM));
        if !self.is_client {
            violations.push(Violation::NoKind);
        }
        if self.is_public && !self.has_login_options {
            violations.push(Violation::PublicWithoutLogin);
        }
        if self.has(NEEDS_PUSHED_REQUESTS) && !self.has_login_options {
            violations.push(Violation::PushedWithoutLogin);
        }
        // These options need an *audience*: an app or an API, for which tokens are issued.
        for attribute in [MAPPED_CLAIM, REFRESH_TOKEN_LIFETIME] {
            if self.has(attribute) && !self.is_audience() {
                violations.push(Violation::AudienceOption(attribute));
            }
        }
        if self.is_public && self.has_key {
            violations.push(Violation::PublicWithKey);
        }
        if self.is_public && self.has_workload {
            violations.push(Violation::PublicWithWorkload);
        }
        if self.has(ALLOWS_REGISTRATION) && !self.is_public {
            violations.push(Violation::RegistrationWithoutPublic);
        }
        violations
    }

    /// The violations that the change from `before` adds. If the service was not a client before,
    /// all of them count.
    pub fn added_violations(&self, before: &App<'_>) -> Vec<Violation> {
        let mut added = self.violations();
        if before.is_client {
            let existing = before.violations();
            added.retain(|violation| !existing.contains(violation));
            if before.protocol == Protocol::Oauth && self.protocol == Protocol::Saml {
                added.insert(0, Violation::SwitchedToSaml);
            }
        }
        added
    }

    /// The claims that a template in `saml_attribute` or `mapped_claim` can name, apart from those
    /// of [`Source`].
    pub fn template_claims(&self, attribute: AttributeNumber) -> Vec<&str> {
        let protocol_claim = if attribute == SAML_ATTRIBUTE {
            "account_id"
        } else {
            "phone_number"
        };
        let mut claims = STANDARD_CLAIMS.to_vec();
        claims.push(protocol_claim);
        // Add the app's custom claims, which are stored as `NAME=ATTRIBUTE`.
        for list in [CLAIM, STAFF_CLAIM] {
            for pair in self.service.texts(list) {
                claims.push(pair.split_once('=').map_or(pair, |(name, _)| name));
            }
        }
        claims
    }

    /// Returns a violation for each template in `attribute`, such as `mail={email}`, whose name in
    /// braces is neither a claim of this service nor a [`Source`].
    fn unknown_claims(&self, attribute: AttributeNumber) -> Vec<Violation> {
        let known = self.template_claims(attribute);
        self.service
            .texts(attribute)
            .filter_map(|template| template.split(['{', '}']).nth(1))
            .filter(|claim| !known.contains(claim) && Source::parse(claim).is_none())
            .map(|claim| Violation::UnknownClaim {
                attribute,
                claim: claim.to_owned(),
            })
            .collect()
    }
}

impl Violation {
    /// The option that the violation concerns.
    pub fn option(&self) -> AttributeNumber {
        match self {
            Self::ScopesWithoutApi => API_SCOPE,
            Self::PublicWithoutLogin | Self::PublicWithKey | Self::PublicWithWorkload => {
                PUBLIC_CLIENT
            }
            Self::PushedWithoutLogin => NEEDS_PUSHED_REQUESTS,
            Self::SamlOption(attribute)
            | Self::OauthOption(attribute)
            | Self::AudienceOption(attribute)
            | Self::UnknownClaim { attribute, .. } => *attribute,
            Self::SwitchedToSaml => SAML_ENTITY,
            Self::NoKind => REDIRECT_URI,
            Self::RegistrationWithoutPublic => ALLOWS_REGISTRATION,
        }
    }

    /// Describes the violation for the service with this name.
    pub fn describe(&self, name: &str) -> String {
        let option = |attribute: &AttributeNumber| Schema::builtin().name(*attribute).name;
        match self {
            Self::ScopesWithoutApi => format!("`{name}` is not an API, and only APIs have scopes"),
            Self::SamlOption(attribute) => {
                format!(
                    "`{name}` does not use SAML, so it cannot use {}",
                    option(attribute)
                )
            }
            Self::OauthOption(attribute) => format!(
                "`{name}` cannot use both SAML and OAuth: {} is an OAuth option",
                option(attribute)
            ),
            Self::SwitchedToSaml => format!(
                "`{name}` cannot use both SAML and OAuth: setting an entity ID would disable OAuth \
                 for this app"
            ),
            Self::UnknownClaim { claim, .. } => format!("`{name}` has no claim `{claim}`"),
            Self::NoKind => {
                format!("the app `{name}` needs a redirect URI, an API URL or an API to call")
            }
            Self::PublicWithoutLogin => format!("`{name}` needs a redirect URI to be public"),
            Self::PushedWithoutLogin => {
                format!("`{name}` has no user logins, so it cannot require pushed requests (PAR)")
            }
            Self::AudienceOption(attribute) => format!(
                "`{name}` is an M2M app, which has no claims of its own and no refresh tokens, so it cannot use {}",
                option(attribute)
            ),
            Self::PublicWithKey => format!("`{name}` cannot be public and have a client key"),
            Self::PublicWithWorkload => format!("`{name}` cannot be public and have a workload"),
            Self::RegistrationWithoutPublic => {
                format!("`{name}` must be public to allow registration")
            }
        }
    }
}
