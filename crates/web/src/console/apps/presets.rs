//! Presets of the app catalog: the chosen one, and the settings to paste.
//!
//! A *preset* says how to configure single sign-on in a well-known application.

use quorid_directory::{
    APP_ADDRESS, DirectoryObject, ID_TOKEN_LIFETIME, LOGOUT_NOTICE_ADDRESS, REDIRECT_URI,
    client::primary_id,
};
use quorid_presets::{
    HIDDEN_SECRET, PUBLIC_AUTHORITIES, SamlPreset, Snippet, SnippetValues, SsoAppPreset,
    plain_address,
};
use quorid_service::{ServiceError, SsoAvailability};

use crate::{console::visit::Visit, html::page::PageSection};

/// The OpenID Connect preset that the form or the URL names.
pub(super) fn chosen(visit: &Visit) -> Option<&'static SsoAppPreset> {
    SsoAppPreset::named(chosen_name(visit)?)
}

/// The SAML preset that the form or the URL names.
pub(super) fn chosen_saml(visit: &Visit) -> Option<&'static SamlPreset> {
    SamlPreset::named(chosen_name(visit)?)
}

fn chosen_name(visit: &Visit) -> Option<&str> {
    visit.form.find("preset").or(visit.query.find("preset"))
}

/// Creates a section with the settings of each preset that matches an app.
pub(super) fn settings(
    visit: &Visit,
    app: &DirectoryObject,
    secret: Option<&str>,
) -> Result<Vec<PageSection>, ServiceError> {
    let SsoAvailability::Ready(sso) = visit.service().sso().availability()? else {
        return Ok(Vec::new());
    };
    let values = SnippetValues {
        name: app.username(),
        client_id: primary_id(app),
        url: plain_address(app.text(APP_ADDRESS)).unwrap_or_default(),
        secret,
        id_token_lifetime: app.texts(ID_TOKEN_LIFETIME).next(),
        takes_backchannel_logouts: !app.values(LOGOUT_NOTICE_ADDRESS).is_empty(),
        issuer: sso.url.as_str(),
        authorities: PUBLIC_AUTHORITIES,
    };
    let uris: Vec<_> = app.texts(REDIRECT_URI).map(str::to_owned).collect();
    let preferred = chosen(visit).map(|preset| preset.name);
    let presets = SsoAppPreset::matching(values.name, values.url, &uris, preferred);
    Ok(presets
        .into_iter()
        .map(|preset| section(preset, &values))
        .collect())
}

fn section(preset: &SsoAppPreset, values: &SnippetValues<'_>) -> PageSection {
    let Snippet {
        settings,
        mut notes,
        place,
    } = Snippet::new(preset, values);
    if values.secret.is_none() && settings.contains(HIDDEN_SECRET) {
        notes.insert(0, format!("Replace {HIDDEN_SECRET} with a client secret."));
    }
    // The texts of presets mark code with backticks, for the command line. A page uses quotes.
    let plain = |text: &str| text.replace('`', "\"");
    PageSection::new(&format!("To paste into {}", preset.program()))
        .lead(plain(place) + ".")
        .setting(&format!("Lines for {}", preset.program()), settings)
        .items(notes.iter().map(|note| plain(note)).collect())
}
