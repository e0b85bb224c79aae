//! The Windows login names of Active Directory users: the UPN and `DOMAIN\user`.

use std::cmp::Reverse;

use ldap3_proto::LdapFilter;
use quorid_directory::LOGIN_ALIAS;
use quorid_formats::{ldap::dn::Dn, ldif::LdifEntry};

use super::connection::LdapConnection;
use crate::{ErrorKind, Result, import::Import, model::schema::supports};

/// Adds login aliases to the entries of users.
#[derive(Default)]
pub(super) struct Aliases {
    /// LDAP name of `login_alias`. `None` if the source gives no aliases.
    attribute: Option<String>,
    /// The DN and the NetBIOS name of each domain in the forest, subdomains first.
    domains: Vec<(Dn, String)>,
}

impl Aliases {
    /// Reads the domains, if the server is Active Directory and the feature level has aliases.
    pub(super) async fn read(server: &mut LdapConnection, import: &Import) -> Result<Self> {
        let Import { client, schema, .. } = import;
        if !server.root_dse().await?.is_active_directory || !supports(client, LOGIN_ALIAS).await? {
            return Ok(Self::default());
        }
        let mut domains = match read_domains(server).await {
            Ok(domains) => domains,
            Err(error) if matches!(error.kind, ErrorKind::Unreachable) => return Err(error),
            // If the bind account cannot read the domains, continue without them. A failed sync
            // would delay every user's loss of access.
            Err(_) => Vec::new(),
        };
        domains.sort_by_key(|(dn, _)| Reverse(dn.parts().len()));
        let row = schema.by_number(LOGIN_ALIAS);
        Ok(Self {
            attribute: row.and_then(|row| row.ldap_names().next()).map(Into::into),
            domains,
        })
    }

    /// Adds the aliases to an entry if it is a user's.
    pub(super) fn add_to(&self, entry: &mut LdifEntry) {
        let Some(attribute) = &self.attribute else {
            return;
        };
        // An entry without `userAccountControl`, such as a group, is not a user.
        if first_value(entry, "userAccountControl").is_none() {
            return;
        }
        // A UPN is free text, and must not be able to impersonate another user's `DOMAIN\user`.
        let upn = first_value(entry, "userPrincipalName");
        let upn = upn.filter(|upn| upn.contains('@') && !upn.contains('\\'));
        let aliases = [upn.map(str::to_owned), self.down_level_name(entry)];
        for alias in aliases.into_iter().flatten() {
            entry.add(attribute, alias);
        }
    }

    /// The name `DOMAIN\user`, with the innermost domain that contains the entry.
    fn down_level_name(&self, entry: &LdifEntry) -> Option<String> {
        let dn = Dn::parse(&entry.dn).ok()?;
        let mut domains = self.domains.iter();
        let (_, domain) = domains.find(|(base, _)| dn.below(base).is_some())?;
        Some(format!(
            "{domain}\\{}",
            first_value(entry, "sAMAccountName")?
        ))
    }
}

/// Reads the `crossRef` objects of the domains (MS-ADTS, 6.1.1.2.1.1).
async fn read_domains(server: &mut LdapConnection) -> Result<Vec<(Dn, String)>> {
    const CONFIGURATION: &str = "configurationNamingContext";
    // The empty DN is that of the root DSE.
    let root = server.read_entry("", &[CONFIGURATION]).await?;
    let Some(configuration) = root
        .as_ref()
        .and_then(|root| first_value(root, CONFIGURATION))
    else {
        return Ok(Vec::new());
    };
    let mut domains = Vec::new();
    let add_domain = |entry| {
        let dn = first_value(&entry, "nCName").and_then(|dn| Dn::parse(dn).ok());
        domains.extend(dn.zip(first_value(&entry, "nETBIOSName").map(str::to_owned)));
    };
    let base = format!("CN=Partitions,{configuration}");
    let filter = LdapFilter::Present("nETBIOSName".to_owned());
    server
        .search(&base, filter, &["nCName", "nETBIOSName"], add_domain)
        .await?;
    Ok(domains)
}

fn first_value<'a>(entry: &'a LdifEntry, attribute: &str) -> Option<&'a str> {
    let mut values = entry.attributes.iter();
    let (_, value) = values.find(|(name, _)| name.eq_ignore_ascii_case(attribute))?;
    str::from_utf8(value).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_gets_the_upn_and_the_name_in_their_own_domain() {
        let domains = [("dc=eu,dc=corp", "EU"), ("dc=corp", "CORP")];
        let aliases = Aliases {
            attribute: Some("login-alias".to_owned()),
            domains: domains
                .map(|(dn, name)| (Dn::parse(dn).unwrap(), name.to_owned()))
                .into(),
        };
        let table: [(&str, &str, &[&str]); 4] = [
            ("CN=Ben,DC=Corp", "ben@corp", &["ben@corp", r"CORP\bokri"]),
            ("CN=Ben,DC=eu,DC=corp", "ben", &[r"EU\bokri"]),
            ("CN=Ben,DC=other", "ben@other", &["ben@other"]),
            ("CN=Ben,DC=other", r"CORP\a@b", &[]),
        ];
        for (dn, upn, expected) in table {
            let mut entry = LdifEntry {
                dn: dn.to_owned(),
                attributes: Vec::new(),
            };
            entry.add("userAccountControl", "512");
            entry.add("sAMAccountName", "bokri");
            entry.add("userPrincipalName", upn);
            aliases.add_to(&mut entry);
            let added = entry.attributes[3..].iter();
            let added: Vec<_> = added
                .map(|(_, value)| String::from_utf8_lossy(value))
                .collect();
            assert_eq!(added, expected, "{dn}, {upn}");
        }
    }
}
