//! Checks of a source's settings, which files share with the API.

use std::time::Duration;

use quorid_api::proto::LdapSourceSettings;

use crate::{Error, Result};

/// Checks an interval, and converts it to minutes.
pub(crate) fn interval_minutes(interval: Duration) -> Result<u32> {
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
pub(crate) fn check_ca(text: &str, name: &str) -> Result {
    // An empty text would select the system's CAs, and a key would end up in exports.
    if !text.contains("BEGIN CERTIFICATE") || text.contains("PRIVATE KEY") {
        let why = format!("{name} must contain PEM certificates, and no private key");
        return Err(Error::input(why).with_field("ca"));
    }
    Ok(())
}

/// Checks that LDAP settings are complete. `None` if they are empty, as for a file source.
pub(crate) fn ldap_or_file(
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
