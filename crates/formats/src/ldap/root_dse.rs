//! What an LDAP server says about itself in its root DSE (RFC 4512, 5.1).

use crate::ldif::LdifEntry;

/// `LDAP_CAP_ACTIVE_DIRECTORY_OID` (MS-ADTS, 3.1.1.3.4.3). AD LDS does not announce it.
const ACTIVE_DIRECTORY: &str = "1.2.840.113556.1.4.800";
/// First RDNs of the partitions of Active Directory that contain no users, in lower case.
const SYSTEM_PARTITIONS: [&str; 3] = [
    "cn=configuration,dc=",
    "dc=domaindnszones,dc=",
    "dc=forestdnszones,dc=",
];

/// The root DSE of an LDAP server. The default describes a server that hides it.
#[derive(Debug, Default)]
pub struct RootDse {
    /// Candidates for the search base. For Active Directory, only the domain.
    pub bases: Vec<String>,
    /// Whether the server is a domain controller of Windows or Samba.
    pub is_active_directory: bool,
    /// The name of a domain controller. It tells apart the replicas behind one URL.
    pub host: Option<String>,
}

impl RootDse {
    /// Attributes to request.
    pub const ATTRIBUTES: [&str; 4] = [
        "dnsHostName",
        "namingContexts",
        "defaultNamingContext",
        "supportedCapabilities",
    ];

    /// Parses the entry with the empty DN.
    #[must_use]
    pub fn parse(entry: &LdifEntry) -> Self {
        let values = |name: &str| -> Vec<String> {
            let named = entry
                .attributes
                .iter()
                .filter(|(attribute, _)| attribute.eq_ignore_ascii_case(name));
            named
                .map(|(_, value)| String::from_utf8_lossy(value).into_owned())
                .collect()
        };
        let is_active_directory = values("supportedCapabilities")
            .iter()
            .any(|oid| oid == ACTIVE_DIRECTORY);
        let bases = if is_active_directory {
            values("defaultNamingContext")
        } else {
            values("namingContexts")
        };
        Self {
            bases,
            is_active_directory,
            host: values("dnsHostName").pop(),
        }
    }

    /// Whether users may be behind a referral. Every search of an Active Directory domain returns
    /// referrals to its configuration and its DNS zones, which have none.
    #[must_use]
    pub fn may_hide_users(&self, referral_url: &str) -> bool {
        let url = referral_url.to_ascii_lowercase();
        let dn = url.splitn(4, '/').nth(3).unwrap_or_default();
        let is_system = SYSTEM_PARTITIONS.iter().any(|rdn| dn.starts_with(rdn));
        !(self.is_active_directory && is_system)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn root(capability: &str) -> RootDse {
        let mut entry = LdifEntry::default();
        entry.add("namingContexts", "DC=corp");
        entry.add("namingContexts", "CN=Configuration,DC=corp");
        entry.add("defaultNamingContext", "DC=corp");
        entry.add("supportedCapabilities", capability);
        RootDse::parse(&entry)
    }

    #[test]
    fn the_base_of_active_directory_is_its_domain() {
        assert_eq!(root(ACTIVE_DIRECTORY).bases, ["DC=corp"]);
        assert_eq!(root("1.2.840.113556.1.4.1851").bases.len(), 2);
    }

    #[test]
    fn only_the_system_partitions_of_active_directory_are_known_to_have_no_users() {
        let configuration = "ldaps://corp/CN=Configuration,DC=corp";
        for (url, may_hide_users) in [
            (configuration, false),
            (
                "ldap://DomainDnsZones.corp/DC=DomainDnsZones,DC=corp",
                false,
            ),
            ("ldap://emea.corp/DC=emea,DC=corp", true),
            ("ldap://emea.corp", true),
        ] {
            let found = root(ACTIVE_DIRECTORY).may_hide_users(url);
            assert_eq!(found, may_hide_users, "{url}");
        }
        assert!(RootDse::default().may_hide_users(configuration));
    }
}
