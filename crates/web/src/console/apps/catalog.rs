//! The app catalog, which is the first of the three steps that add an application.

use quorid_presets::{PRESETS, SAML_PRESETS};

use crate::{
    html::{
        icons::Icon,
        page::{AppLinkTile, Badge, Page, PageSection, Tone},
    },
    url::Url,
};

/// The badge that shows the progress: catalog, form, settings to paste.
pub(super) fn step(number: u8) -> Badge {
    Tone::Plain.badge(format!("Step {number} of 3"))
}

pub(super) fn page() -> Page {
    let mut page = Page::new("Add application")
        .lead("Choose an application. Then enter its URL, choose who has access, and copy the settings into the \
            application.")
        .section(custom())
        .section(presets());
    page.badges.push(step(1));
    page
}

fn custom() -> PageSection {
    let tile = |name: &str, caption, symbol, to| AppLinkTile {
        name: name.to_owned(),
        to,
        icon: None,
        symbol: Some(symbol),
        caption: Some(caption),
    };
    let app = |protocol| Url::NewApp.with_query(format_args!("protocol={protocol}"));
    PageSection {
        tiles: vec![
            tile(
                "OpenID Connect",
                "Web or mobile app",
                Icon::Apps,
                app("oidc"),
            ),
            tile("SAML", "From its metadata", Icon::Key, app("saml")),
            tile("API", "Accepts tokens", Icon::Plug, Url::NewApi.into()),
            tile(
                "Machine-to-machine",
                "Calls APIs",
                Icon::Terminal,
                Url::NewMachine.into(),
            ),
        ],
        ..PageSection::new("Custom application")
    }
}

fn presets() -> PageSection {
    let oidc = PRESETS.iter().map(|preset| {
        let caption = if preset.web_server.is_empty() {
            "OpenID Connect"
        } else {
            "Protects any site"
        };
        (preset.name, preset.program(), caption)
    });
    let saml = SAML_PRESETS
        .iter()
        .map(|preset| (preset.name, preset.title, "SAML"));
    let mut tiles: Vec<_> = oidc
        .chain(saml)
        .map(|(preset, name, caption)| AppLinkTile {
            name: name.to_owned(),
            to: Url::NewApp.with_query(format_args!("preset={preset}")),
            caption: Some(caption),
            ..AppLinkTile::default()
        })
        .collect();
    tiles.sort_by_cached_key(|tile| tile.name.to_lowercase());
    PageSection {
        tiles,
        ..PageSection::new("App catalog")
    }
}
