//! LDAP entries that are neither accounts nor groups: the root DSE, the base and the organizational
//! units.

use std::ops::Range;

use ldap3_proto::proto::{LdapFilter, LdapSearchResultEntry, OID_PASSWORD_MODIFY, OID_WHOAMI};
use quorid_formats::ldap::{dn::eq_normalized, usual_attribute_name};
use quorid_runtime::build;
use quorid_service::{Reader, ServiceError};

use super::{
    START_TLS,
    controls::SUPPORTED,
    entry::{AttributeSelection, LdapEntryBuilder},
    filter::pattern,
    subschema::is_known,
    tree::{LdapTreeLayout, OrgUnit, SCHEMA},
};

/// OIDs of the LDAP features that this server supports: absolute true and false filters (RFC 4526),
/// all operational attributes (RFC 3673).
const FEATURES: [&str; 2] = ["1.3.6.1.4.1.4203.1.5.3", "1.3.6.1.4.1.4203.1.5.1"];

/// Creates the root DSE, the LDAP entry with the capabilities of the server. `usn` is the revision
/// of the directory, by which the LDAP client sssd detects new changes.
pub(super) fn root(
    tree: &LdapTreeLayout,
    wanted: &AttributeSelection,
    usn: u64,
) -> Result<LdapSearchResultEntry, ServiceError> {
    let mut entry = LdapEntryBuilder::new(String::new(), wanted);
    entry.user("objectClass", || Ok(vec!["top"]))?;
    for (name, values) in [
        ("namingContexts", vec![tree.base()]),
        ("subschemaSubentry", vec![SCHEMA]),
        ("supportedLDAPVersion", vec!["3"]),
        ("supportedControl", SUPPORTED.to_vec()),
        (
            "supportedExtension",
            vec![START_TLS, OID_PASSWORD_MODIFY, OID_WHOAMI],
        ),
        ("supportedFeatures", FEATURES.to_vec()),
        ("supportedSASLMechanisms", vec!["EXTERNAL"]),
        ("vendorName", vec!["Quorid"]),
        ("vendorVersion", vec![build::VERSION]),
    ] {
        // The LDAP standard defines the attributes of the root DSE as operational, but many clients
        // only request `*`.
        entry.add(name, wanted.has(name, true), || Ok(values))?;
    }
    for name in ["lastUSN", "highestCommittedUSN"] {
        entry.operational(name, || Ok(vec![usn.to_string()]))?;
    }
    Ok(entry.finish())
}

/// Positions of the base DN and of the organizational units that follow it.
pub(super) const UNITS: Range<usize> = 0..1 + OrgUnit::ALL.len();

/// Creates the LDAP entries at some positions of [`UNITS`].
pub(super) fn units(
    reader: &Reader,
    tree: &LdapTreeLayout,
    positions: Range<usize>,
    wanted: &AttributeSelection,
) -> Result<Vec<LdapSearchResultEntry>, ServiceError> {
    let mut entries = Vec::new();
    for position in positions {
        let (dn, naming_attribute, name) = match (position.checked_sub(1), tree.base_part()) {
            (Some(unit), _) => (
                tree.unit(OrgUnit::ALL[unit]),
                "ou",
                OrgUnit::ALL[unit].name(),
            ),
            (None, Some(part)) => (tree.base().to_owned(), &*part.attribute, &*part.value),
            (None, None) => continue,
        };
        let class = match naming_attribute {
            "dc" => vec!["top", "domain"],
            "o" => vec!["top", "organization"],
            _ => vec!["top", "organizationalUnit"],
        };
        let mut entry = LdapEntryBuilder::new(dn.clone(), wanted);
        let structural = class.last().copied();
        entry.user("objectClass", || Ok(class))?;
        entry.user(naming_attribute, || Ok(vec![name]))?;
        entry.operational("structuralObjectClass", || {
            Ok(structural.into_iter().collect())
        })?;
        entry.operational("entryDN", || Ok(vec![dn]))?;
        entry.operational("subschemaSubentry", || Ok(vec![SCHEMA]))?;
        entry.operational("hasSubordinates", || Ok(vec!["TRUE"]))?;
        entry.operational("entryUSN", || Ok(vec![reader.revision().to_string()]))?;
        entries.push(entry.finish());
    }
    Ok(entries)
}

/// Whether an LDAP entry that is neither an account nor a group matches a filter. `None` if the
/// result is undefined, as for an unknown attribute (RFC 4511, 4.5.1.7).
pub(super) fn entry_matches(entry: &LdapSearchResultEntry, filter: &LdapFilter) -> Option<bool> {
    let values = |name: &str| {
        let name = usual_attribute_name(name);
        let mut attributes = entry
            .attributes
            .iter()
            .filter(|attribute| attribute.atype.eq_ignore_ascii_case(name));
        attributes
            .next()
            .map_or(&[][..], |attribute| attribute.vals.as_slice())
    };
    let is_known = |name: &str| is_known(name) || !values(name).is_empty();
    let any = |name: &str, is_match: &dyn Fn(&str) -> bool| {
        let mut texts = values(name).iter();
        is_known(name).then(|| texts.any(|value| std::str::from_utf8(value).is_ok_and(is_match)))
    };
    // Three-valued `and` (`decisive` is false) or `or` (true). Without a decisive result, any
    // undefined result makes the combination undefined.
    let combine = |filters: &[LdapFilter], decisive: bool| {
        let mut combined = Some(!decisive);
        for filter in filters {
            match entry_matches(entry, filter) {
                Some(result) if result == decisive => return Some(decisive),
                Some(_) => {}
                None => combined = None,
            }
        }
        combined
    };
    match filter {
        LdapFilter::And(filters) => combine(filters, false),
        LdapFilter::Or(filters) => combine(filters, true),
        LdapFilter::Not(filter) => entry_matches(entry, filter).map(|is_match| !is_match),
        LdapFilter::Present(name) => is_known(name).then(|| !values(name).is_empty()),
        LdapFilter::Equality(name, value) | LdapFilter::Approx(name, value) => {
            any(name, &|text| eq_normalized(text, value))
        }
        LdapFilter::Substring(name, parts) => any(name, &|text| pattern(parts).matches(text)),
        LdapFilter::GreaterOrEqual(..)
        | LdapFilter::LessOrEqual(..)
        | LdapFilter::Extensible(_) => None,
    }
}
