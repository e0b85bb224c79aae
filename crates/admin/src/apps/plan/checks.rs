//! Rejects a request that adds a contradiction to an app.
//!
//! Contradictions that the app already has are accepted, so that it can still be changed and its
//! export can be applied.

use quorid_directory::{
    ALLOWS_REGISTRATION, API_SCOPE, ASKS_CONSENT, AttributeNumber, DirectoryObject,
    NEEDS_PUSHED_REQUESTS, SAML_ENTITY, Violation,
    app::{App, Protocol},
    grant_value,
};

use crate::{
    Error, Result,
    apps::{attribute::spec_key, spec::CheckedSpec},
    model::names::default_name,
};

const REDIRECT_HINT: &str = "--redirect-uri, with the value from the app's documentation";

/// Checks the change of a service from `before` to `after`.
pub(super) fn check(
    spec: &CheckedSpec,
    before: &DirectoryObject,
    after: &DirectoryObject,
) -> Result {
    check_preset(spec, after)?;
    let old = App::parse(before);
    let new = App::parse(after);
    if let Some(violation) = new.added_violations(&old).first() {
        let hints = hints(violation, &spec.name, &old, &new);
        let error = Error::invalid(violation.describe(&spec.name));
        return Err(error.with_field(field(violation)).hints(hints));
    }
    check_groups(spec, after)?;
    check_registration(spec, before, after)
}

/// Whether the spec gives the attribute a value. For a flag, that means turning it on.
fn requests(spec: &CheckedSpec, attribute: AttributeNumber) -> bool {
    !spec.values(default_name(attribute)).is_empty()
}

/// Rejects an OpenID Connect preset for a SAML app. A SAML preset is in `spec.saml` instead.
fn check_preset(spec: &CheckedSpec, after: &DirectoryObject) -> Result {
    match spec.preset {
        Some(preset) if App::parse(after).protocol == Protocol::Saml => {
            let why = format!(
                "`{}` uses SAML, but the preset {} is for OpenID Connect",
                spec.name, preset.name
            );
            let entity = after.text(SAML_ENTITY);
            Err(Error::invalid(why)
                .with_field("preset")
                .hint(format!("--saml-entity {entity}, and no --preset")))
        }
        _ => Ok(()),
    }
}

/// Checks the requested groups and roles, which are stored in groups and not in the service.
fn check_groups(spec: &CheckedSpec, after: &DirectoryObject) -> Result {
    let name = &spec.name;
    // Groups and roles need a service for which tokens are issued: an app or an API.
    let is_audience = App::parse(after).is_audience();
    for role in spec.roles.iter().flatten().map(|grant| &grant.name) {
        if !is_audience {
            let why = format!("`{name}` needs a redirect URI or an API URL to have roles");
            return Err(Error::invalid(why).with_field("roles").hint(REDIRECT_HINT));
        }
        // A group stores a role and a scope in the same form, `APP:NAME`.
        let value = grant_value(name, role);
        if after
            .texts(API_SCOPE)
            .any(|scope| grant_value(name, scope) == value)
        {
            let why = format!("the role `{role}` would grant the scope of the same name");
            return Err(Error::invalid(why)
                .with_field("roles")
                .hint("another name for the role"));
        }
    }
    if spec.has_groups() && !is_audience {
        let why = format!("`{name}` is an M2M app, so groups cannot be given access to it");
        let hint = format!("quorid group add GROUP {name}, to make the app a member of a group");
        return Err(Error::invalid(why).with_field("groups").hint(hint));
    }
    Ok(())
}

/// Dynamic client registration and a client ID metadata document imply a public client that asks
/// for consent. Rejects a request that would thereby make a confidential client public, or that
/// turns consent off.
fn check_registration(
    spec: &CheckedSpec,
    before: &DirectoryObject,
    after: &DirectoryObject,
) -> Result {
    let name = &spec.name;
    let has_document = spec.document.is_some();
    let allows_registration = requests(spec, ALLOWS_REGISTRATION);
    let old = App::parse(before);
    let becomes_public = old.is_client && !old.is_public && App::parse(after).is_public;
    if becomes_public && (allows_registration || has_document) {
        let why =
            format!("`{name}` would become public, and its tokens would work without its secret");
        let hint = format!(
            "another name; or make the app public first: quorid app modify {name} \
            --public"
        );
        return Err(Error::invalid(why).hint(hint));
    }
    let already_skips_consent = before.is_set(ALLOWS_REGISTRATION) && !before.is_set(ASKS_CONSENT);
    let needs_consent = has_document || (allows_registration && !already_skips_consent);
    if spec.disables_consent && needs_consent {
        let why = "an app with registration or a metadata document always asks for consent";
        return Err(Error::invalid(why).with_field("consent"));
    }
    Ok(())
}

/// The key of the option that the app cannot have.
fn field(violation: &Violation) -> Option<&'static str> {
    match violation {
        Violation::ScopesWithoutApi => Some("scopes"),
        Violation::SamlOption(attribute)
        | Violation::OauthOption(attribute)
        | Violation::AudienceOption(attribute)
        | Violation::UnknownClaim { attribute, .. } => spec_key(default_name(*attribute)),
        Violation::PushedWithoutLogin => spec_key(default_name(NEEDS_PUSHED_REQUESTS)),
        Violation::PublicWithoutLogin
        | Violation::PublicWithKey
        | Violation::PublicWithWorkload => Some("public"),
        Violation::RegistrationWithoutPublic => Some("registration"),
        Violation::SwitchedToSaml | Violation::NoKind => None,
    }
}

/// The next steps after a violation, in terms of the command line.
fn hints(violation: &Violation, name: &str, old: &App<'_>, new: &App<'_>) -> Vec<String> {
    let one = |hint: &str| vec![hint.to_owned()];
    match violation {
        Violation::ScopesWithoutApi => one("--api with the API's URL; to give a client scopes, \
            grant them to a group"),
        Violation::SamlOption(_) => one("--metadata FILE, or --saml-entity ID"),
        Violation::OauthOption(_) | Violation::SwitchedToSaml => {
            one("separate apps for SAML and OAuth, with different names")
        }
        Violation::UnknownClaim { attribute, .. } => {
            let known = new.template_claims(*attribute).join(", ");
            vec![format!("one of {known}; or add a claim with --claim")]
        }
        Violation::NoKind => {
            let mut hints = vec![
                REDIRECT_HINT.to_owned(),
                "--preset and --url, for the apps that `quorid app create --help` lists".to_owned(),
                "--api for an API, or --calls for an M2M app".to_owned(),
            ];
            if old.is_client {
                hints.push(format!("quorid app delete {name}"));
            }
            hints
        }
        Violation::PublicWithoutLogin | Violation::PushedWithoutLogin => one(REDIRECT_HINT),
        Violation::AudienceOption(_) => one("the same option on the API that this app calls"),
        Violation::PublicWithKey if old.is_client => {
            vec![format!(
                "quorid service modify {name} --clear public_client, or --clear client_key"
            )]
        }
        Violation::PublicWithKey => Vec::new(),
        Violation::PublicWithWorkload => one("no --public"),
        Violation::RegistrationWithoutPublic => one("public = true, or registration = false"),
    }
}
