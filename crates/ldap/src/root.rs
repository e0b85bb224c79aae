//! LDAP entries that are neither accounts nor groups: the root DSE, the base and the organizational
//! units.

use ldap3_proto::proto::{LdapFilter, LdapSearchResultEntry, OID_PASSWORD_MODIFY, OID_WHOAMI};
use quorid_formats::ldap::{canonical_name, dn::eq_normalized};
use quorid_runtime::build;
use quorid_service::Reader;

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
    selection: &AttributeSelection,
    usn: u64,
) -> LdapSearchResultEntry {
    let mut entry = LdapEntryBuilder::new(String::new(), selection);
    entry.add_user_attribute("objectClass", || ["top"]);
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
        if selection.has_operational(name) || selection.has_user(name) {
            entry.add_selected(name, values);
        }
    }
    for name in ["lastUSN", "highestCommittedUSN"] {
        entry.add_operational(name, || [usn.to_string()]);
    }
    entry.finish()
}

/// The entries that contain others, in the order of search results. `None` is the base entry.
pub(super) fn containers() -> impl Iterator<Item = Option<OrgUnit>> {
    std::iter::once(None).chain(OrgUnit::ALL.map(Some))
}

/// Creates the LDAP entry of one of the [`containers`].
pub(super) fn container(
    reader: &Reader,
    tree: &LdapTreeLayout,
    unit: Option<OrgUnit>,
    selection: &AttributeSelection,
) -> LdapSearchResultEntry {
    let base = tree.base_part();
    let (dn, naming_attribute, name) = match unit {
        Some(unit) => (tree.unit(unit), "ou", unit.name()),
        None => (tree.base().to_owned(), &*base.attribute, &*base.value),
    };
    let class = match naming_attribute {
        "dc" => "domain",
        "o" => "organization",
        _ => "organizationalUnit",
    };
    let mut entry = LdapEntryBuilder::new(dn.clone(), selection);
    entry.add_user_attribute("objectClass", || ["top", class]);
    entry.add_user_attribute(naming_attribute, || [name]);
    entry.add_operational("structuralObjectClass", || [class]);
    entry.add_operational("entryDN", || [dn]);
    entry.add_operational("subschemaSubentry", || [SCHEMA]);
    entry.add_operational("hasSubordinates", || ["TRUE"]);
    entry.add_operational("entryUSN", || [reader.revision().to_string()]);
    entry.finish()
}

/// Whether an LDAP entry that is neither an account nor a group matches a filter. `None` if the
/// result is undefined, as for an unknown attribute (RFC 4511, 4.5.1.7).
pub(super) fn entry_matches(entry: &LdapSearchResultEntry, filter: &LdapFilter) -> Option<bool> {
    let values = |name: &str| values_of(entry, name);
    let is_defined = |name: &str| is_known(name) || !values(name).is_empty();
    // Whether one value of an attribute passes a test. `None` for an unknown attribute.
    let any_value = |name: &str, is_match: &dyn Fn(&str) -> bool| {
        let mut texts = values(name).iter();
        is_defined(name).then(|| texts.any(|value| std::str::from_utf8(value).is_ok_and(is_match)))
    };
    match filter {
        LdapFilter::And(filters) => combine(entry, filters, /* decisive */ false),
        LdapFilter::Or(filters) => combine(entry, filters, /* decisive */ true),
        LdapFilter::Not(filter) => entry_matches(entry, filter).map(|is_match| !is_match),
        LdapFilter::Present(name) => is_defined(name).then(|| !values(name).is_empty()),
        LdapFilter::Equality(name, value) | LdapFilter::Approx(name, value) => {
            any_value(name, &|text| eq_normalized(text, value))
        }
        LdapFilter::Substring(name, parts) => any_value(name, &|text| pattern(parts).matches(text)),
        LdapFilter::GreaterOrEqual(..)
        | LdapFilter::LessOrEqual(..)
        | LdapFilter::Extensible(_) => None,
    }
}

/// Evaluates a three-valued `and` or `or`. `decisive` is the result of one filter that decides the
/// whole: false for `and`, true for `or`. Without such a result, any undefined result makes the
/// combination undefined.
fn combine(entry: &LdapSearchResultEntry, filters: &[LdapFilter], decisive: bool) -> Option<bool> {
    let mut combined = Some(!decisive);
    for filter in filters {
        match entry_matches(entry, filter) {
            Some(result) if result == decisive => return Some(decisive),
            Some(_) => {}
            None => combined = None,
        }
    }
    combined
}

/// Returns the values of an attribute, or an empty list if the entry does not have it.
fn values_of<'e>(entry: &'e LdapSearchResultEntry, name: &str) -> &'e [Vec<u8>] {
    let name = canonical_name(name);
    let mut attributes = entry.attributes.iter();
    let found = attributes.find(|attribute| attribute.atype.eq_ignore_ascii_case(name));
    found.map_or(&[][..], |attribute| attribute.vals.as_slice())
}
