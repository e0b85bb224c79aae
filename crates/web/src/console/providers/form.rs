//! The form with the settings of a provider: its wording for each preset.

use quorid_api::Provider;
use quorid_service::providers::{Preset, Quirk, Settings};

use super::Action;
use crate::{
    console::{model::message_form::MessageForm, site, visit::Visit},
    html::{
        forms::ACTION,
        page::{FormInputType, PageForm},
    },
};

pub(super) fn title(preset: Preset) -> &'static str {
    match preset {
        Preset::Oidc => "OpenID Connect",
        Preset::Entra => "Microsoft Entra ID",
        Preset::Google
        | Preset::Gitlab
        | Preset::Github
        | Preset::Adfs
        | Preset::Okta
        | Preset::Keycloak => preset.label(),
    }
}

/// Returns the values that the form of a new provider starts with.
pub(super) fn defaults(preset: Preset) -> Provider {
    let mut settings = Settings {
        preset,
        ..Settings::default()
    };
    if preset != Preset::Oidc {
        preset.as_str().clone_into(&mut settings.name);
    }
    settings.complete();
    quorid_admin::providers::with_settings(Provider::default(), settings)
}

/// Adjusts the inputs for a new provider.
pub(super) fn adjust_new(inputs: &mut MessageForm, preset: Preset) {
    adjust(inputs, preset);
    let secret = inputs.input("client_secret");
    secret.help("It is stored encrypted, and never shown again.");
    let issuer = inputs.input("issuer");
    match preset {
        Preset::Entra => {
            "Tenant".clone_into(&mut issuer.label);
            issuer.help("The directory (tenant) ID, or the full issuer URL.");
        }
        Preset::Oidc | Preset::Adfs | Preset::Okta | Preset::Keycloak => {
            issuer.help("The part of the URL before /.well-known/openid-configuration.");
        }
        Preset::Gitlab | Preset::Github => {
            issuer.help("Change this only for a self-hosted server.");
        }
        Preset::Google => inputs.remove("issuer"),
    }
    if preset != Preset::Entra {
        inputs.remove("allow_guests");
    }
}

/// Adjusts the inputs for an existing provider.
pub(super) fn adjust(inputs: &mut MessageForm, preset: Preset) {
    let example = match preset {
        Preset::Google => "hd=example.org for a Google Workspace",
        Preset::Entra => "roles=staff for a role of the application",
        Preset::Github => "organisation=acme, in lower case",
        Preset::Gitlab => "groups=acme",
        Preset::Oidc | Preset::Adfs | Preset::Okta | Preset::Keycloak => "email_domain=example.org",
    };
    inputs.input("admits").help(format!(
        "One per line, such as {example}. To log in, a user must match at least one listed value \
         for each claim."
    ));
    for (key, help) in [
        (
            "display_name",
            "The button says “Continue with” followed by this name.",
        ),
        (
            "issuer",
            "If you change the issuer, existing account links stop working.",
        ),
        ("client_secret", "Leave this empty to keep the current one."),
    ] {
        inputs.input(key).help(help);
    }
    inputs.input("issuer").require();
    let quirks = Quirk::ALL.map(|quirk| (quirk.as_str(), quirk.effect()));
    inputs
        .input("quirks")
        .input(FormInputType::Checkboxes(quirks.into()));
}

/// Appends the inputs to `form`, followed by the etag and the confirmation. A new provider has an
/// empty etag.
pub(super) fn finish(form: PageForm, inputs: MessageForm, visit: &Visit, etag: &str) -> PageForm {
    let form = form
        .hidden(ACTION, Action::Save)
        .fields(inputs.into_fields());
    site::finish(form, visit, etag)
}
