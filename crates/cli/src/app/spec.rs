//! Requested properties of an app, from the options of `quorid app add` or from a file, and their checks.

use clap::{ArgAction, Args, builder::PossibleValuesParser};
use quorid_directory::AttributeSyntax;
use serde::Deserialize;

use super::{
    presets::{PRESETS, SsoAppPreset},
    record::{
        APP_ADDRESS, APP_NAME, ASKS_CONSENT, ID_TOKEN_LIFETIME, LOGOUT_NOTICE_ADDRESS, LOGOUT_URI,
        PUBLIC_CLIENT, REDIRECT_URI, SIGNING_ALGORITHM,
    },
};
use crate::errors::{CommandFailure, CommandResult};

/// Requested properties of a single sign-on app, from options or from a file. Omitted properties stay unchanged.
#[derive(Args, Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct AppSpec {
    /// Name of the app, which becomes its client id
    pub(super) name: String,
    /// Use the redirect URIs and settings of this known program [default: the preset with the app's name, if any]
    #[arg(long, hide_possible_values = false, value_parser = preset_names())]
    pub(super) preset: Option<String>,
    /// Address under which people open the app, such as https://git.example.org
    #[arg(long)]
    pub(super) url: Option<String>,
    /// Address to which the browser returns after a login to the app; may be given more than once
    #[arg(long = "redirect-uri", value_name = "URI")]
    #[serde(default)]
    pub(super) redirect_uris: Vec<String>,
    /// Address to which the browser returns after a logout from the app; may be given more than
    /// once
    #[arg(long = "logout-uri", value_name = "URI")]
    #[serde(default)]
    pub(super) logout_uris: Vec<String>,
    /// Address at which the servers notify the app that a user's session has ended (back-channel logout)
    #[arg(long = "logout-notice", value_name = "URL")]
    pub(super) logout_notice_address: Option<String>,
    /// Group whose members may open the app; may be given more than once [default: everybody may]
    #[arg(long = "group", value_name = "GROUP_NAME")]
    pub(super) groups: Option<Vec<String>>,
    /// Register a public client, which has no client secret: for mobile, desktop and browser apps
    #[arg(long, action = ArgAction::SetTrue)]
    pub(super) public: Option<bool>,
    /// Ask people for consent before the app gets their data
    #[arg(long, action = ArgAction::SetTrue)]
    pub(super) consent: Option<bool>,
    /// Name of the app that people see [default: the name of the preset]
    #[arg(long, value_name = "TEXT")]
    pub(super) display_name: Option<String>,
    /// Time for which the app's ID tokens are valid, from 1m to 24h [default: 1h, or that of the preset]
    #[arg(long, value_name = "TIME")]
    pub(super) id_token_lifetime: Option<String>,
    /// Algorithm that signs the app's tokens: RS256 or ES256 [default: RS256]
    #[arg(long, value_name = "NAME")]
    pub(super) signing_algorithm: Option<String>,
}

pub(super) fn preset_names() -> PossibleValuesParser {
    PossibleValuesParser::new(PRESETS.iter().map(|preset| preset.name))
}

/// Checked properties of an app.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ValidatedAppSpec {
    pub(super) name: String,
    pub(super) preset: Option<&'static SsoAppPreset>,
    /// Address of the app without a slash at its end; empty if it was not given.
    pub(super) url: String,
    /// Requested values of the app's attributes, by attribute name. An empty list clears the
    /// attribute.
    pub(super) attributes: Vec<(&'static str, Vec<String>)>,
    /// Names of the groups whose members may open the app; `None` keeps the present ones.
    pub(super) groups: Option<Vec<String>>,
}

impl AppSpec {
    /// Validates the requested properties of the app and adds those from its preset.
    pub(super) fn check(self) -> CommandResult<ValidatedAppSpec> {
        let name = client_id(self.name)?;
        let url = self.url.as_deref().map(address).transpose()?;
        let preset = match self.preset.as_deref() {
            Some(preset) => {
                Some(SsoAppPreset::named(preset).ok_or_else(|| unknown_preset(preset))?)
            }
            None => SsoAppPreset::named(&name).filter(|it| url.is_some() || !it.needs_url()),
        };
        if let Some(preset) = preset.filter(|it| it.needs_url() && url.is_none()) {
            let why = format!("the preset {} needs the address of the app", preset.name);
            return Err(CommandFailure::usage(why).hint("--url https://app.example.org"));
        }
        let mut url = url.unwrap_or_default();
        // Browsers send the host in small letters. Other programs send their redirect URI as it was typed.
        if preset.is_some_and(SsoAppPreset::is_proxy) {
            let (origin, path) = split_path(&url);
            url = origin.to_ascii_lowercase() + path;
        }
        let expanded = |uris: fn(&SsoAppPreset) -> &'static [&'static str]| {
            let uris = preset.map_or(&[][..], uris).iter();
            uris.map(|uri| uri.replace("{url}", &url))
                .collect::<Vec<_>>()
        };
        let mut attributes = Vec::new();
        for (attribute, preset_uris, uris) in [
            (
                REDIRECT_URI,
                expanded(|it| it.redirect_uris),
                self.redirect_uris,
            ),
            (LOGOUT_URI, expanded(|it| it.logout_uris), self.logout_uris),
        ] {
            let mut all = preset_uris;
            for uri in uris {
                let uri = valid(AttributeSyntax::RedirectUri, &uri, attribute)?;
                if !all.contains(&uri) {
                    all.push(uri);
                }
            }
            if !all.is_empty() {
                attributes.push((attribute, all));
            }
        }
        if let Some(notice) = self.logout_notice_address {
            let notice = valid(AttributeSyntax::WebAddress, &notice, LOGOUT_NOTICE_ADDRESS)?;
            attributes.push((LOGOUT_NOTICE_ADDRESS, vec![notice]));
        }
        if !url.is_empty() {
            attributes.push((APP_ADDRESS, vec![format!("{url}/")]));
        }
        if let Some(name) = self.display_name {
            let syntax = AttributeSyntax::Line { bytes_max: 64 };
            attributes.push((APP_NAME, vec![valid(syntax, &name, "display name")?]));
        }
        if let Some(time) = self.id_token_lifetime {
            let time = valid(AttributeSyntax::TokenLifetime, &time, "ID token lifetime")?;
            attributes.push((ID_TOKEN_LIFETIME, vec![time]));
        }
        if let Some(name) = self.signing_algorithm {
            let name = valid(AttributeSyntax::SigningAlgorithm, &name, SIGNING_ALGORITHM)?;
            attributes.push((SIGNING_ALGORITHM, vec![name]));
        }
        let is_public = self
            .public
            .or(preset.and_then(|it| it.is_public.then_some(true)));
        for (attribute, flag) in [(PUBLIC_CLIENT, is_public), (ASKS_CONSENT, self.consent)] {
            if let Some(flag) = flag {
                attributes.push((attribute, Vec::from_iter(flag.then(|| "true".to_owned()))));
            }
        }
        Ok(ValidatedAppSpec {
            name,
            preset,
            url,
            attributes,
            groups: self.groups,
        })
    }
}

impl ValidatedAppSpec {
    /// Requested values of one attribute of the app; empty if none are requested.
    pub(super) fn values(&self, attribute: &str) -> &[String] {
        let found = self.attributes.iter().find(|(name, _)| *name == attribute);
        found.map_or(&[], |(_, values)| values.as_slice())
    }
}

/// Checks the name of an app. Apps send it in URLs and forms, and some accept only these characters in their settings.
pub(super) fn client_id(name: String) -> CommandResult<String> {
    let is_valid = |it: char| it.is_ascii_lowercase() || it.is_ascii_digit() || "._-".contains(it);
    match !name.is_empty() && name.chars().all(is_valid) {
        true => Ok(name),
        false => Err(CommandFailure::usage(format!(
            "`{name}` cannot be the name of an app: it may have the characters a-z, 0-9, `.`, `_` and `-`"
        ))
        .hint("a short name such as gitea; --display-name sets the name that people see")),
    }
}

/// Checks the address of an app and removes slashes at its end. The address is inserted into commands and configuration
/// files, so it must not contain a character with a meaning there.
pub(super) fn address(text: &str) -> CommandResult<String> {
    let text = valid(AttributeSyntax::WebAddress, text, "address of the app")?;
    let is_plain = |it: char| it.is_ascii_alphanumeric() || "-._~:/[]%".contains(it);
    match text.chars().all(is_plain) {
        true => Ok(text.trim_end_matches('/').to_owned()),
        false => Err(CommandFailure::usage(format!(
            "`{text}` cannot be the address of an app: it has more than a host, a port and a path"
        ))
        .hint("--url https://app.example.org")),
    }
}

/// Splits an address into its origin and its path.
pub(super) fn split_path(url: &str) -> (&str, &str) {
    let third_slash = url.match_indices('/').nth(2);
    third_slash.map_or((url, ""), |(at, _)| url.split_at(at))
}

fn valid(syntax: AttributeSyntax, text: &str, what: &str) -> CommandResult<String> {
    let value = syntax.parse(text).map_err(|why| {
        let what = what.replace('_', " ");
        CommandFailure::usage(format!("{what} `{text}`: {why}"))
    })?;
    Ok(value.to_string())
}

fn unknown_preset(name: &str) -> CommandFailure {
    let known: Vec<_> = PRESETS.iter().map(|preset| preset.name).collect();
    let failure = CommandFailure::usage(format!("there is no preset `{name}`"));
    failure.hint(format!(
        "one of {}; or --redirect-uri without a preset",
        known.join(", ")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spec(name: &str) -> AppSpec {
        AppSpec {
            name: name.to_owned(),
            ..AppSpec::default()
        }
    }

    fn at(name: &str, url: &str) -> AppSpec {
        AppSpec {
            url: Some(url.to_owned()),
            ..spec(name)
        }
    }

    #[test]
    fn a_preset_is_found_by_the_name_of_the_app_and_adds_its_addresses() {
        let mut gitea = at("gitea", "https://git.example.org/");
        gitea.redirect_uris = vec!["https://old.example.org/callback".to_owned()];
        let gitea = gitea.check().expect("valid");
        assert_eq!(gitea.preset.map(|it| it.name), Some("gitea"));
        let expected = [
            "https://git.example.org/user/oauth2/quorid/callback",
            "https://old.example.org/callback",
        ];
        assert_eq!(gitea.values(REDIRECT_URI), expected);
        assert_eq!(gitea.values(APP_ADDRESS), ["https://git.example.org/"]);
    }

    #[test]
    fn a_redirect_uri_is_enough_for_an_app_that_is_named_like_a_preset() {
        let mut gitea = spec("gitea");
        gitea.redirect_uris = vec!["https://git.example.org/callback".to_owned()];
        let gitea = gitea.check().expect("valid");
        assert_eq!(gitea.preset, None);
        assert_eq!(
            gitea.values(REDIRECT_URI),
            ["https://git.example.org/callback"]
        );
    }

    #[test]
    fn a_preset_of_programs_without_secrets_makes_the_app_public() {
        let app = spec("kubelogin").check().expect("valid");
        assert_eq!(app.values(PUBLIC_CLIENT), ["true"]);
    }

    #[test]
    fn wrong_names_addresses_and_presets_are_refused() {
        let unknown = AppSpec {
            preset: Some("giteas".to_owned()),
            ..at("git", "https://git.example.org")
        };
        let without_url = AppSpec {
            preset: Some("gitea".to_owned()),
            ..spec("git")
        };
        let fragment = AppSpec {
            redirect_uris: vec!["https://git.example.org/#done".to_owned()],
            ..spec("git")
        };
        for (wrong, part) in [
            (spec("Gitea"), "a-z"),
            (spec(""), "a-z"),
            (at("gitea", "git.example.org"), "https://app.example.org/"),
            (
                at("gitea", "https://git.example.org/$(id)"),
                "a host, a port and a path",
            ),
            (unknown, "giteas"),
            (without_url, "needs the address"),
            (fragment, "without `#`"),
        ] {
            let failure = wrong.check().expect_err("refused");
            assert!(failure.message.contains(part), "{}", failure.message);
        }
    }
}
