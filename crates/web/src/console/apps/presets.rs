//! Presets of known programs: their list, the attributes that they give a new app, and the settings to paste.

use quorid_directory::{
    APP_ADDRESS, AttributeEdit, AttributeNumber, DirectoryObject, EditAction, ID_TOKEN_LIFETIME,
    LOGIN_NAME, LOGOUT_NOTICE_ADDRESS, LOGOUT_URI, PUBLIC_CLIENT, REDIRECT_URI,
};
use quorid_presets::{
    HIDDEN_SECRET, PRESETS, PUBLIC_AUTHORITIES, Snippet, SnippetValues, SsoAppPreset,
    is_plain_name, plain_address,
};
use quorid_service::{Reader, ServiceError, SsoAvailability};

use super::client_id;
use crate::{
    console::{
        fields::{self, FormFieldErrors},
        visit::Visit,
    },
    html::page::{AppLinkTile, PageSection},
    url::Url,
};

/// The preset that the form or the URL names.
pub(super) fn chosen(visit: &Visit) -> Option<&'static SsoAppPreset> {
    SsoAppPreset::named(visit.form.find("preset").or(visit.query.find("preset"))?)
}

/// Creates the section with a tile for each preset.
pub(super) fn list() -> PageSection {
    let tiles = PRESETS.iter().map(|preset| AppLinkTile {
        name: preset.program().to_owned(),
        to: Url::NewApp.with_query(format_args!("preset={}", preset.name)),
        icon: None,
    });
    PageSection {
        tiles: tiles.collect(),
        ..PageSection::new("Known programs").lead(
            "Give the address, and get the settings to paste. Apache, Caddy, nginx, oauth2-proxy and Traefik protect sites \
             that have no login of their own.",
        )
    }
}

/// Adds what a preset sets to the edits of a form for a new app.
pub(super) fn complete(
    preset: &SsoAppPreset,
    reading: &Reader,
    edits: &mut Vec<AttributeEdit>,
) -> Result<(), FormFieldErrors> {
    let wrong = |attribute, why: &str| FormFieldErrors::from([(attribute, why.to_owned())]);
    if !is_plain_name(given(edits, LOGIN_NAME)) {
        let why = "Use only the letters a to z, digits, dots, hyphens and underscores.";
        return Err(wrong(LOGIN_NAME, why));
    }
    let url = plain_address(given(edits, APP_ADDRESS));
    let url = url.filter(|url| !url.is_empty() || !preset.needs_url());
    let why = "Give only a host, a port and a path, such as https://app.example.org.";
    let url = preset.spell(url.ok_or_else(|| wrong(APP_ADDRESS, why))?);
    edits.retain(|edit| edit.attribute != APP_ADDRESS);

    let only_if = |is_set, template| Vec::from_iter(Some(template).filter(|_| is_set));
    let mut templates = vec![
        (APP_ADDRESS, only_if(!url.is_empty(), "{url}/")),
        (REDIRECT_URI, preset.redirect_uris.to_vec()),
        (LOGOUT_URI, preset.logout_uris.to_vec()),
        (PUBLIC_CLIENT, only_if(preset.is_public, "true")),
    ];
    for (name, template) in preset.defaults() {
        let row = reading.schema().by_usual_name(name);
        templates.extend(row.map(|row| (row.number, vec![template])));
    }
    for (attribute, templates) in templates {
        if templates.is_empty() || !given(edits, attribute).is_empty() {
            continue;
        }
        let parse = |it: &&str| fields::parse(reading, attribute, &it.replace("{url}", &url));
        let values = templates.iter().map(parse).collect::<Result<_, _>>();
        let action = EditAction::Replace(values.map_err(|why| wrong(APP_ADDRESS, &why))?);
        edits.push(AttributeEdit { attribute, action });
    }
    Ok(())
}

/// The text that the edits give an attribute; empty if there is none.
fn given(edits: &[AttributeEdit], attribute: AttributeNumber) -> &str {
    let edit = edits.iter().find(|edit| edit.attribute == attribute);
    let Some(EditAction::Replace(values)) = edit.map(|edit| &edit.action) else {
        return "";
    };
    values
        .first()
        .and_then(|it| it.as_text())
        .unwrap_or_default()
}

/// Creates a section with the settings of each preset that fits an app.
pub(super) fn settings(
    visit: &Visit,
    app: &DirectoryObject,
    secret: Option<&str>,
) -> Result<Vec<PageSection>, ServiceError> {
    let SsoAvailability::Ready(sso) = visit.service().sso().availability()? else {
        return Ok(Vec::new());
    };
    let values = SnippetValues {
        name: app.login_name(),
        client_id: client_id(app),
        url: plain_address(app.text(APP_ADDRESS)).unwrap_or_default(),
        secret,
        id_token_lifetime: app.texts(ID_TOKEN_LIFETIME).next(),
        takes_logout_notices: !app.values(LOGOUT_NOTICE_ADDRESS).is_empty(),
        issuer: sso.issuer.as_str(),
        authorities: PUBLIC_AUTHORITIES,
    };
    let uris: Vec<_> = app.texts(REDIRECT_URI).map(str::to_owned).collect();
    let wanted = chosen(visit).map(|preset| preset.name);
    let presets = SsoAppPreset::fitting(values.name, values.url, &uris, wanted);
    Ok(presets.into_iter().map(|it| section(it, &values)).collect())
}

fn section(preset: &SsoAppPreset, values: &SnippetValues<'_>) -> PageSection {
    let Snippet {
        settings,
        mut notes,
        place,
    } = Snippet::new(preset, values);
    if settings.contains(HIDDEN_SECRET) {
        notes.insert(0, format!("Replace {HIDDEN_SECRET} by a client secret."));
    }
    // Backticks mark code for a terminal.
    let plain = |text: &str| text.replace('`', "\"");
    PageSection {
        items: notes.iter().map(|it| plain(it)).collect(),
        ..PageSection::new(&format!("To paste into {}", preset.program()))
            .lead(plain(place) + ".")
            .setting(&format!("Lines for {}", preset.program()), settings)
    }
}
