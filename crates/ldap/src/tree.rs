//! Structure of the LDAP tree: users, services and groups, each below an organizational unit.

use std::fmt;

use ldap3_proto::proto::LdapResultCode;
use quorid_directory::{GroupName, ObjectKind, ObjectSelector, Username};
use quorid_formats::ldap::dn::{
    Dn, EscapedDnValue, InvalidDistinguishedName, RelativeDistinguishedName, eq_normalized,
};
use strum::IntoStaticStr;

use super::results::LdapError;

/// DN of the subschema entry, which describes attributes and object classes.
pub(super) const SCHEMA: &str = "cn=Subschema";

/// LDAP tree below the configured base DN.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LdapTreeLayout {
    base: Dn,
    /// Base DN as text. The LDAP entries of all accounts and groups are below this DN.
    text: String,
}

/// Organizational unit of the LDAP tree that holds all objects of one kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub(super) enum OrgUnit {
    People,
    Services,
    Groups,
}

/// Kind of the LDAP entry to which a DN refers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum DnTarget {
    Root,
    Schema,
    Base,
    Unit(OrgUnit),
    /// The DN is that of an account or group, which need not exist.
    Object(OrgUnit, ObjectSelector),
    /// No LDAP entry can have this DN. `matched` is the DN of the nearest existing entry.
    Nowhere {
        matched: String,
    },
}

impl OrgUnit {
    pub(super) const ALL: [Self; 3] = [Self::People, Self::Services, Self::Groups];

    pub(super) fn name(self) -> &'static str {
        self.into()
    }

    pub(super) fn for_kind(kind: ObjectKind) -> Self {
        match kind {
            ObjectKind::User => Self::People,
            ObjectKind::Service => Self::Services,
            ObjectKind::Group => Self::Groups,
        }
    }

    pub(super) fn kind(self) -> ObjectKind {
        match self {
            Self::People => ObjectKind::User,
            Self::Services => ObjectKind::Service,
            Self::Groups => ObjectKind::Group,
        }
    }

    pub(super) fn kinds(self) -> &'static [ObjectKind] {
        match self {
            Self::People => ObjectKind::USERS,
            Self::Services => &[ObjectKind::Service],
            Self::Groups => ObjectKind::GROUPS,
        }
    }

    /// Name of the attribute in the first component of the DNs in an organizational unit, such as
    /// `uid` for people.
    pub(super) fn naming_attribute(self) -> &'static str {
        match self {
            Self::People | Self::Services => "uid",
            Self::Groups => "cn",
        }
    }
}

impl LdapTreeLayout {
    /// Creates the LDAP tree below a base DN such as `dc=example,dc=org`. Fails if the DN is
    /// invalid or empty.
    pub fn new(base: &str) -> Result<Self, InvalidDistinguishedName> {
        let base = Dn::parse(base)?;
        if base.parts().is_empty() {
            return Err(InvalidDistinguishedName::Part);
        }
        let text = base.to_string();
        Ok(Self { base, text })
    }

    pub(super) fn base(&self) -> &str {
        &self.text
    }

    /// First component of the LDAP tree's base DN.
    pub(super) fn base_part(&self) -> &RelativeDistinguishedName {
        self.base
            .parts()
            .first()
            .expect("the constructor rejects an empty base")
    }

    /// DN of an organizational unit.
    pub(super) fn unit(&self, unit: OrgUnit) -> String {
        format!("ou={},{}", unit.name(), self.text)
    }

    /// DN of the LDAP entry of an account or group.
    pub fn entry(&self, kind: ObjectKind, name: &str) -> String {
        let unit = OrgUnit::for_kind(kind);
        let name = EscapedDnValue(name).text();
        [
            unit.naming_attribute(),
            "=",
            &name,
            ",ou=",
            unit.name(),
            ",",
            &self.text,
        ]
        .concat()
    }

    /// DN that identifies an admin. Admins have no LDAP entry.
    pub(super) fn admin(&self, name: &str) -> String {
        format!("cn={},ou=operators,{}", EscapedDnValue(name), self.text)
    }

    /// DN that identifies the server as the author of a change. It has no entry.
    pub(super) fn server(&self) -> String {
        format!("cn=server,ou=system,{}", self.text)
    }

    /// Determines which entry a DN refers to, from the DN alone.
    pub(super) fn entry_kind(&self, dn: &Dn) -> DnTarget {
        if dn.parts().is_empty() {
            return DnTarget::Root;
        }
        if let [only] = dn.parts()
            && only.attribute == "cn"
            && eq_normalized(&only.value, "Subschema")
        {
            return DnTarget::Schema;
        }
        let nowhere = |matched: String| DnTarget::Nowhere { matched };
        let Some(below) = dn.below(&self.base) else {
            return nowhere(String::new());
        };
        // A DN starts with its deepest component, so the last one is directly below the base.
        let Some((unit_part, below_unit)) = below.split_last() else {
            return DnTarget::Base;
        };
        let unit = OrgUnit::ALL
            .into_iter()
            .find(|unit| is_unit(unit_part, *unit));
        let Some(unit) = unit else {
            return nowhere(self.text.clone());
        };
        match below_unit {
            [] => DnTarget::Unit(unit),
            [part] if part.attribute == unit.naming_attribute() => {
                match selector(unit, &part.value) {
                    Some(selector) => DnTarget::Object(unit, selector),
                    None => nowhere(self.unit(unit)),
                }
            }
            _ => nowhere(self.unit(unit)),
        }
    }

    /// Returns the organizational unit and name of an account or group, which need not exist. Fails
    /// for other entries.
    pub(super) fn object(&self, entry: DnTarget) -> Result<(OrgUnit, ObjectSelector), LdapError> {
        match entry {
            DnTarget::Object(unit, named) => Ok((unit, named)),
            DnTarget::Nowhere { matched } => Err(LdapError::no_such_object(matched)),
            DnTarget::Root | DnTarget::Schema | DnTarget::Base | DnTarget::Unit(_) => {
                Err(self.misplaced_error())
            }
        }
    }

    /// Error for a DN that no account or group can have.
    pub(super) fn misplaced_error(&self) -> LdapError {
        let why = format!(
            "entries must be named uid=NAME,ou=people,{self} or uid=NAME,ou=services,{self} or \
             cn=NAME,ou=groups,{self}"
        );
        LdapError::new(LdapResultCode::NamingViolation, why)
    }

    /// Returns the username in the DN of an LDAP bind request. `uid=NAME` is accepted anywhere
    /// below the base DN, because some clients build the DN for a different tree.
    pub(super) fn username(&self, dn: &Dn) -> Option<Username> {
        let rdn = dn.below(&self.base)?.first()?;
        let name = Username::parse(&rdn.value).ok()?;
        (rdn.attribute == "uid").then_some(name)
    }
}

/// Formats the base DN of the LDAP tree.
impl fmt::Display for LdapTreeLayout {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

fn is_unit(part: &RelativeDistinguishedName, unit: OrgUnit) -> bool {
    part.attribute == "ou" && eq_normalized(&part.value, unit.name())
}

/// Creates a selector for the account or group with a name. `None` if the name is invalid.
fn selector(unit: OrgUnit, name: &str) -> Option<ObjectSelector> {
    match unit {
        OrgUnit::People | OrgUnit::Services => {
            Username::parse(name).ok().map(ObjectSelector::Username)
        }
        OrgUnit::Groups => GroupName::parse(name).ok().map(ObjectSelector::GroupName),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_dn_has_an_entry_type() {
        let tree = LdapTreeLayout::new("dc=example, dc=org").expect("valid");
        let login = |name| ObjectSelector::Username(Username::parse(name).expect("valid"));
        let nowhere = |matched: &str| DnTarget::Nowhere {
            matched: matched.to_owned(),
        };
        for (dn, expected) in [
            ("", DnTarget::Root),
            ("CN=subschema", DnTarget::Schema),
            ("DC=Example,DC=org", DnTarget::Base),
            (
                "ou=People,dc=example,dc=org",
                DnTarget::Unit(OrgUnit::People),
            ),
            (
                "uid=Ana,ou=people,dc=example,dc=org",
                DnTarget::Object(OrgUnit::People, login("ana")),
            ),
            (
                "uid=gitea,ou=services,dc=example,dc=org",
                DnTarget::Object(OrgUnit::Services, login("gitea")),
            ),
            (
                "cn=ana,ou=people,dc=example,dc=org",
                nowhere("ou=people,dc=example,dc=org"),
            ),
            ("ou=x,dc=example,dc=org", nowhere("dc=example,dc=org")),
            ("dc=org", nowhere("")),
        ] {
            assert_eq!(
                tree.entry_kind(&Dn::parse(dn).expect("valid")),
                expected,
                "{dn}"
            );
        }
        let group = tree.entry(ObjectKind::Group, "R+D");
        assert_eq!(group, r"cn=R\+D,ou=groups,dc=example,dc=org");
        let named = ObjectSelector::GroupName(GroupName::parse("R+D").expect("valid"));
        let found = tree.entry_kind(&Dn::parse(&group).expect("valid"));
        assert_eq!(found, DnTarget::Object(OrgUnit::Groups, named));
        assert!(LdapTreeLayout::new("").is_err());
    }

    #[test]
    fn users_log_in_by_uid_anywhere_below_the_base() {
        let tree = LdapTreeLayout::new("dc=example,dc=org").expect("valid");
        let name = |dn| tree.username(&Dn::parse(dn).expect("valid"));
        let ana = Username::parse("ana").expect("valid");
        for dn in [
            "uid=ana,ou=people,dc=example,dc=org",
            "uid=ANA,cn=users,cn=accounts,dc=example,dc=org",
        ] {
            assert_eq!(name(dn), Some(ana.clone()), "{dn}");
        }
        for dn in [
            "cn=ana,ou=people,dc=example,dc=org",
            "uid=ana,dc=example,dc=com",
            "dc=example,dc=org",
        ] {
            assert_eq!(name(dn), None, "{dn}");
        }
    }
}
