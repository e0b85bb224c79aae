//! SCIM presets for known apps. Each entry follows the app's manual or source.

/// Options of a SCIM target for one app.
#[derive(Debug)]
pub struct ScimPreset {
    /// Name on the command line and in files.
    pub name: &'static str,
    /// Display name of the app.
    pub title: &'static str,
    /// Whether the app needs the email address as `userName`.
    pub needs_email: bool,
    /// Values of `scim_lacks`: requests that the app rejects, ignores or misreads.
    pub lacks: &'static [&'static str],
}

/// All presets, by name.
pub const SCIM_PRESETS: [ScimPreset; 10] = [
    // A group's name cannot change.
    preset(
        "atlassian",
        "Atlassian",
        &["group_path", "pathless_patch", "put", "mail_filter"],
    ),
    preset(
        "aws",
        "AWS IAM Identity Center",
        &["mail_filter", "member_list"],
    ),
    preset("bitwarden", "Bitwarden", &["mail_filter", "member_list"]).with_email_usernames(),
    preset("github", "GitHub organization", &["groups"]),
    // It accepts a removal by filter and ignores it, and a group's name cannot change.
    preset(
        "gitlab",
        "GitLab",
        &[
            "put",
            "mail_filter",
            "member_filter",
            "group_path",
            "pathless_patch",
        ],
    ),
    preset("grafana", "Grafana", &[]),
    // Members cannot be removed from a group there.
    preset("nextcloud", "Nextcloud", &["patch", "groups"]),
    preset("sentry", "Sentry", &["external_id_filter", "mail_filter"]).with_email_usernames(),
    preset("slack", "Slack", &["external_id_filter"]),
    preset("zulip", "Zulip", &["external_id_filter", "mail_filter"]).with_email_usernames(),
];

const fn preset(
    name: &'static str,
    title: &'static str,
    lacks: &'static [&'static str],
) -> ScimPreset {
    ScimPreset {
        name,
        title,
        needs_email: false,
        lacks,
    }
}

impl ScimPreset {
    const fn with_email_usernames(mut self) -> Self {
        self.needs_email = true;
        self
    }
}

#[cfg(test)]
mod tests {
    use quorid_directory::provisioning::Feature;

    use super::*;

    #[test]
    fn presets_name_only_known_features() {
        for name in SCIM_PRESETS.iter().flat_map(|preset| preset.lacks) {
            assert!(name.parse::<Feature>().is_ok(), "{name}");
        }
    }
}
