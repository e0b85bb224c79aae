//! An icon for each preset. They show what an application does, and are not its logo.

use crate::{PRESETS, SAML_PRESETS};

/// Names of presets, with the data of an SVG path: lines on a grid of 24 by 24.
const ICONS: &[(&str, &str)] = &[
    (
        "apache",
        "M4 4h16v7H4zM4 13h16v7H4zM7.5 7.5h1M7.5 16.5h1M13 7.5h4M13 16.5h4",
    ),
    (
        "argocd",
        "M4 11a8 8 0 0 1 14.5-3.5M19 3v5h-5M20 13a8 8 0 0 1-14.5 3.5M5 21v-5h5",
    ),
    ("argocd-cli", "M3 5h18v14H3zM7 9l3 3-3 3M12 15h5"),
    ("aws", "M3 14h8v7H3zM13 14h8v7h-8zM8 4h8v7H8z"),
    ("caddy", "M5 11h14v10H5zM8 11V7a4 4 0 0 1 8 0v4M12 15v2"),
    (
        "gitea",
        "M7 3v14M5 19a2 2 0 1 0 4 0 2 2 0 1 0-4 0M15 6a2 2 0 1 0 4 0 2 2 0 1 0-4 0M17 8c0 5-10 3-10 8",
    ),
    ("github", "M8 7l-5 5 5 5M16 7l5 5-5 5M13.5 5l-3 14"),
    (
        "gitlab",
        "M7 7v14M5 5a2 2 0 1 0 4 0 2 2 0 1 0-4 0M16 15a2 2 0 1 0 4 0 2 2 0 1 0-4 0M7 8c0 5 4 7 9 7",
    ),
    ("grafana", "M4 4v16h16M8 15l3-5 4 3 5-7"),
    ("immich", "M3 5h18v14H3zM3 17l6-6 5 5 3-3 4 4M16 9h.1"),
    (
        "kubelogin",
        "M12 3l8 4.5v9L12 21l-8-4.5v-9zM4 7.5l8 4.5 8-4.5M12 12v9",
    ),
    (
        "minio",
        "M4 6a8 2.5 0 1 0 16 0A8 2.5 0 1 0 4 6l2 13c2 2.5 10 2.5 12 0l2-13",
    ),
    (
        "nextcloud",
        "M3 5h7l2 3h9v11H3zM12 16v-5M9.5 13.5L12 11l2.5 2.5",
    ),
    ("nginx", "M4 8h16M16 4l4 4-4 4M20 16H4M8 12l-4 4 4 4"),
    (
        "oauth2-proxy",
        "M12 3l8 3v6c0 4-3 7.5-8 9-5-1.5-8-5-8-9V6zM8.5 12l2.5 2.5 4.5-5",
    ),
    ("proxmox", "M12 3l9 5-9 5-9-5zM3 12l9 5 9-5M3 16l9 5 9-5"),
    (
        "sentry",
        "M5 17c1.5-2 1.5-4 1.5-7a5.5 5.5 0 0 1 11 0c0 3 0 5 1.5 7zM10 20.5h4",
    ),
    ("traefik", "M12 21v-8L5 6M12 13l7-7M5 11V6h5M19 11V6h-5"),
    (
        "vault",
        "M4 16a4 4 0 1 0 8 0 4 4 0 1 0-8 0M11 13l9-9M17 7l3 3M14 10l2 2",
    ),
];

/// The icon of the catalog application that has this display name, as the data of an SVG path.
#[must_use]
pub fn icon(title: &str) -> Option<&'static str> {
    let (name, _) = titles().find(|(_, known)| known.eq_ignore_ascii_case(title))?;
    let (_, path) = ICONS.iter().find(|(known, _)| *known == name)?;
    Some(path)
}

/// The name and the display name of each OpenID Connect and SAML preset.
fn titles() -> impl Iterator<Item = (&'static str, &'static str)> {
    let saml = SAML_PRESETS
        .iter()
        .map(|preset| (preset.name, preset.title));
    PRESETS
        .iter()
        .map(|preset| (preset.name, preset.program()))
        .chain(saml)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn each_preset_has_an_icon_of_its_own() {
        let drawn: BTreeSet<_> = titles()
            .map(|(name, title)| icon(title).expect(name))
            .collect();
        assert_eq!(drawn.len(), titles().count());
        assert_eq!(icon("Wiki"), None);
    }
}
