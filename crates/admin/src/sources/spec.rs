//! The settings of a source, as the table `[[source]]` of a file gives them, and the checks that
//! files share with the API.

use std::{path::PathBuf, time::Duration};

use quorid_api::{
    Password,
    proto::{LdapSourceSettings, SetSourceRequest, Source, SourceSettings},
};
use quorid_service::secret_fingerprint;
use serde::{Deserialize, Serialize};

use crate::{Error, Files, Result, model::entry::non_default};

const DAY_MINUTES: u32 = 24 * 60;

/// A source of users: an LDAP directory, or without `urls` a file for `quorid import --sync`.
#[derive(Debug, Default, Deserialize, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "Source"))]
#[serde(deny_unknown_fields)]
pub struct SourceSpec {
    /// Up to 64 letters, digits, hyphens and underscores.
    pub name: String,
    /// Replicas of one directory, in the order in which they are tried.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub urls: Vec<String>,
    /// PEM file with the CA of their certificates. The default is the servers' system CAs.
    pub ca_file: Option<PathBuf>,
    /// That CA as PEM text, instead of `ca_file`.
    pub ca: Option<String>,
    /// Whether to skip StartTLS. Allowed only for loopback addresses.
    pub without_tls: Option<bool>,
    /// The service account that reads the directory. The default is an anonymous bind.
    pub bind_dn: Option<String>,
    /// File with the bind password. Without one, the stored password stays.
    pub secret_file: Option<PathBuf>,
    /// Search base. The default is the one that the LDAP server reports.
    pub base: Option<String>,
    /// LDAP filter for users.
    pub user_filter: Option<String>,
    /// LDAP filter for groups.
    pub group_filter: Option<String>,
    /// Additional attributes to read, as `LDAP_ATTRIBUTE=FIELD`.
    pub mappings: Option<Vec<String>>,
    /// LDAP attributes that are not read.
    pub ignored: Option<Vec<String>>,
    /// Whether a login stores a hash of the password, for use after the source is removed.
    pub store_passwords: Option<bool>,
    /// Interval between syncs, such as 1h. The default is 15m for LDAP, and 1d for a file.
    pub every: Option<String>,
    /// Whether syncs are neither scheduled nor expected. Passwords are still checked.
    pub paused: Option<bool>,
    /// The bind password.
    #[serde(skip)]
    pub secret: Option<Password>,
    /// Whether omitted settings keep their stored values instead of getting their defaults.
    #[serde(skip)]
    pub keeps_omitted: bool,
}

impl SourceSpec {
    /// Builds the request that stores this spec. The server is asked to test the source only if the
    /// LDAP settings or the password change, so that it can be paused while its replicas are down.
    pub(crate) fn file_request(
        &self,
        stored: Option<&Source>,
        files: &dyn Files,
    ) -> Result<SetSourceRequest> {
        let stored_settings = stored.and_then(|source| source.settings.as_ref());
        // The values for the settings that the spec omits.
        let fallback = match stored_settings {
            Some(settings) if self.keeps_omitted => settings.clone(),
            _ => SourceSettings::default(),
        };
        let every = self.every.as_deref().map(parse_interval).transpose()?;
        let settings = SourceSettings {
            name: quorid_directory::SourceSettings::check_name(&self.name)
                .map_err(Error::invalid)?,
            every_minutes: every.unwrap_or(fallback.every_minutes),
            paused: self.paused.unwrap_or(fallback.paused),
            ldap: self.ldap(fallback.ldap.unwrap_or_default(), files)?,
        };
        let is_same_ldap = stored_settings.is_some_and(|stored| stored.ldap == settings.ldap);
        Ok(SetSourceRequest {
            settings: Some(settings),
            bind_password: self.secret.as_ref().map_or("", Password::reveal).to_owned(),
            skip_test: is_same_ldap && !self.has_new_secret(stored),
            test_only: false,
            create: false,
        })
    }

    /// Whether the spec has a bind password other than the stored one.
    pub(crate) fn has_new_secret(&self, stored: Option<&Source>) -> bool {
        let stored = stored.map_or("", |source| &source.bind_password_fingerprint);
        let secret = self.secret.as_ref();
        secret.is_some_and(|secret| secret_fingerprint(secret.reveal().as_bytes()) != stored)
    }

    /// The LDAP settings, with those of `fallback` for what the spec omits. `None` for a file
    /// source.
    fn ldap(
        &self,
        fallback: LdapSourceSettings,
        files: &dyn Files,
    ) -> Result<Option<LdapSourceSettings>> {
        let ldap = LdapSourceSettings {
            urls: non_default(self.urls.clone()).unwrap_or(fallback.urls),
            ca: self.read_ca(files)?.unwrap_or(fallback.ca),
            without_tls: self.without_tls.unwrap_or(fallback.without_tls),
            bind_dn: self.bind_dn.clone().unwrap_or(fallback.bind_dn),
            base: self.base.clone().unwrap_or(fallback.base),
            user_filter: self.user_filter.clone().unwrap_or(fallback.user_filter),
            group_filter: self.group_filter.clone().unwrap_or(fallback.group_filter),
            mappings: self.mappings.clone().unwrap_or(fallback.mappings),
            ignored: self.ignored.clone().unwrap_or(fallback.ignored),
            store_passwords: self.store_passwords.unwrap_or(fallback.store_passwords),
        };
        ldap_or_file(ldap, self.secret.is_some())
    }

    /// The PEM text of `ca` or `ca_file`. `None` if the spec has neither.
    fn read_ca(&self, files: &dyn Files) -> Result<Option<String>> {
        let Some(path) = &self.ca_file else {
            return Ok(self.ca.clone());
        };
        if self.ca.is_some() {
            return Err(Error::invalid("specify either ca or ca_file"));
        }
        let name = files.describe("the CA file", path);
        let text = files.read(path);
        let text = text.map_err(|why| Error::input(format!("cannot read {name}: {why}")))?;
        check_ca(&text, &name)?;
        Ok(Some(text))
    }
}

impl From<SourceSettings> for SourceSpec {
    fn from(settings: SourceSettings) -> Self {
        let ldap = settings.ldap.unwrap_or_default();
        Self {
            name: settings.name,
            urls: ldap.urls,
            ca: non_default(ldap.ca),
            without_tls: non_default(ldap.without_tls),
            bind_dn: non_default(ldap.bind_dn),
            base: non_default(ldap.base),
            user_filter: non_default(ldap.user_filter),
            group_filter: non_default(ldap.group_filter),
            mappings: non_default(ldap.mappings),
            ignored: non_default(ldap.ignored),
            store_passwords: non_default(ldap.store_passwords),
            every: non_default(settings.every_minutes).map(format_interval),
            paused: non_default(settings.paused),
            ..Self::default()
        }
    }
}

/// Finds a source by its name, in any case.
pub(crate) fn find<'a>(sources: &'a [Source], name: &str) -> Option<&'a Source> {
    sources.iter().find(|source| {
        let settings = source.settings.as_ref();
        settings.is_some_and(|settings| settings.name.eq_ignore_ascii_case(name))
    })
}

/// Formats an interval in the largest unit that divides it, such as `90m` or `1d`.
fn format_interval(minutes: u32) -> String {
    if minutes.is_multiple_of(DAY_MINUTES) {
        format!("{}d", minutes / DAY_MINUTES)
    } else if minutes.is_multiple_of(60) {
        format!("{}h", minutes / 60)
    } else {
        format!("{minutes}m")
    }
}

/// Parses an interval such as `6h` into minutes.
fn parse_interval(text: &str) -> Result<u32> {
    interval_minutes(humantime::parse_duration(text).unwrap_or_default())
        .map_err(|error| error.context(&format!("invalid interval `{text}`")))
}

/// Checks an interval, and converts it to minutes.
pub(super) fn interval_minutes(interval: Duration) -> Result<u32> {
    let allowed = 1..=quorid_directory::SourceSettings::EVERY_MINUTES_MAX;
    if let Ok(minutes) = u32::try_from(interval.as_secs() / 60)
        && interval == Duration::from_mins(minutes.into())
        && allowed.contains(&minutes)
    {
        return Ok(minutes);
    }
    let why = "the interval must be whole minutes up to a year, such as 15m, 6h or 7d";
    Err(Error::invalid(why).with_field("every"))
}

/// Checks the PEM text of a CA. `name` says where it comes from.
pub(super) fn check_ca(text: &str, name: &str) -> Result {
    // An empty text would select the system's CAs, and a key would end up in exports.
    if !text.contains("BEGIN CERTIFICATE") || text.contains("PRIVATE KEY") {
        let why = format!("{name} must contain PEM certificates, and no private key");
        return Err(Error::input(why).with_field("ca"));
    }
    Ok(())
}

/// Checks that LDAP settings are complete. `None` if they are empty, as for a file source.
pub(super) fn ldap_or_file(
    ldap: LdapSourceSettings,
    has_password: bool,
) -> Result<Option<LdapSourceSettings>> {
    if has_password && ldap.bind_dn.is_empty() {
        return Err(Error::invalid("a bind password needs a bind DN").with_field("bind_dn"));
    }
    if ldap == LdapSourceSettings::default() {
        return Ok(None);
    }
    if ldap.urls.is_empty() {
        let why = "a source without URLs is a file source, and cannot have LDAP settings";
        return Err(Error::invalid(why).with_field("urls"));
    }
    Ok(Some(ldap))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::NoFiles;

    fn spec(keys: &str) -> SourceSpec {
        toml::from_str(&format!("name = 'corp'\n{keys}")).expect("a spec")
    }

    fn stored() -> Source {
        let spec = spec("urls = ['ldaps://a.example']\nbind_dn = 'cn=a'\nevery = '2h'");
        Source {
            settings: spec.file_request(None, &NoFiles).expect("valid").settings,
            bind_password_fingerprint: secret_fingerprint(b"old"),
            ..Source::default()
        }
    }

    #[test]
    fn omitted_settings_are_reset_unless_the_spec_keeps_them() {
        for (keeps_omitted, every_minutes, bind_dn) in [(true, 120, "cn=a"), (false, 0, "")] {
            let spec = SourceSpec {
                keeps_omitted,
                ..spec("urls = ['ldaps://b.example']")
            };
            let request = spec.file_request(Some(&stored()), &NoFiles).expect("valid");
            let settings = request.settings.expect("settings");
            assert_eq!(settings.every_minutes, every_minutes);
            assert_eq!(settings.ldap.expect("LDAP").bind_dn, bind_dn);
        }
    }

    #[test]
    fn only_new_ldap_settings_or_a_new_password_are_tested() {
        for (keys, secret, is_tested) in [
            ("paused = true", None, false),
            ("every = '1d'", Some("old"), false),
            ("", Some("new"), true),
            ("base = 'dc=example'", None, true),
        ] {
            let spec = SourceSpec {
                secret: secret.map(Password::from),
                keeps_omitted: true,
                ..spec(keys)
            };
            let request = spec.file_request(Some(&stored()), &NoFiles).expect("valid");
            assert_eq!(request.skip_test, !is_tested, "{keys}");
        }
    }

    #[test]
    fn invalid_specs_are_rejected() {
        for (keys, part) in [
            ("every = '90s'", "whole minutes"),
            ("every = '0m'", "whole minutes"),
            ("every = '2y'", "up to a year"),
            ("every = '15'", "such as 15m"),
            ("base = 'dc=example'", "cannot have LDAP settings"),
            ("ca = 'x'\nca_file = 'ca.pem'", "either ca or ca_file"),
            ("ca_file = 'ca.pem'", "cannot read the CA file"),
        ] {
            let error = spec(keys).file_request(None, &NoFiles).map(drop);
            let message = error.expect_err(keys).message;
            assert!(message.contains(part), "{keys}: {message}");
        }
    }
}
