//! LDAP matched values control, which selects the attribute values that a search returns (RFC
//! 3876).

use ldap3_proto::proto::LdapFilter;
use quorid_directory::{Schema, WildcardTextPattern};
use quorid_formats::ldap::dn::eq_normalized;

use super::{
    filter::{is_free_text, pattern},
    subschema::resolve,
};

/// Whether an attribute value meets one of the conditions of an LDAP matched values control.
/// Without conditions, every value does.
pub(super) fn shows(schema: &Schema, filters: &[LdapFilter], name: &str, value: &str) -> bool {
    filters.is_empty()
        || filters
            .iter()
            .any(|filter| value_matches(schema, filter, name, value))
}

fn value_matches(schema: &Schema, filter: &LdapFilter, name: &str, value: &str) -> bool {
    let is_same_attribute = |attribute: &str| resolve(schema, attribute).eq_ignore_ascii_case(name);
    match filter {
        LdapFilter::Present(attribute) => is_same_attribute(attribute),
        LdapFilter::Equality(attribute, text) | LdapFilter::Approx(attribute, text) => {
            is_same_attribute(attribute) && is_equal(schema, name, value, text)
        }
        LdapFilter::Substring(attribute, parts) => {
            is_same_attribute(attribute) && pattern(parts).matches(value)
        }
        LdapFilter::GreaterOrEqual(attribute, text) => {
            is_same_attribute(attribute) && !is_before(value, text)
        }
        LdapFilter::LessOrEqual(attribute, text) => {
            is_same_attribute(attribute) && !is_before(text, value)
        }
        LdapFilter::Extensible(assertion) => {
            assertion.type_.as_deref().is_none_or(is_same_attribute)
                && is_equal(schema, name, value, &assertion.match_value)
        }
        // RFC 3876 allows only conditions without `&`, `|` and `!` in a matched values control.
        LdapFilter::And(_) | LdapFilter::Or(_) | LdapFilter::Not(_) => false,
    }
}

/// Whether a value of the LDAP attribute `name` equals the text that a client asserts.
pub(super) fn is_equal(schema: &Schema, name: &str, value: &str, asserted: &str) -> bool {
    if eq_normalized(value, asserted) {
        return true;
    }
    // Free text outside ASCII can also be equal by the rules of RFC 4518, as in search filters.
    let is_ascii = value.is_ascii() && asserted.is_ascii();
    !is_ascii
        && schema.by_ldap_name(name).any(is_free_text)
        && WildcardTextPattern::ldap_equality(asserted).matches(value)
}

/// Whether `value` sorts before `other`: as numbers if both are, otherwise as text, ignoring case.
fn is_before(value: &str, other: &str) -> bool {
    match (value.parse::<u64>(), other.parse::<u64>()) {
        (Ok(value), Ok(other)) => value < other,
        _ => value.to_lowercase() < other.to_lowercase(),
    }
}

#[cfg(test)]
mod tests {
    use ldap3_proto::parse_ldap_filter_str;

    use super::*;

    #[test]
    fn only_free_text_is_compared_by_rfc_4518() {
        assert!(is_equal(Schema::builtin(), "sn", "Groß", "GROSS"));
        assert!(!is_equal(Schema::builtin(), "uid", "groß", "gross"));
    }

    #[test]
    fn matched_values_control_selects_values() {
        let emails = ["ana@example.org", "Ana@example.com"];
        for (filters, expected) in [
            (&[][..], &emails[..]),
            (&["(mail=*.org)"], &emails[..1]),
            (&["(mail=ana@example.com)"], &emails[1..]),
            (&["(MAIL=*)"], &emails),
            (&["(cn=*)"], &[]),
            (&["(mail>=ana@example.d)"], &emails[..1]),
            (&["(mail<=ana@example.d)", "(cn=*)"], &emails[1..]),
        ] {
            let filter = |text: &&str| parse_ldap_filter_str(text).expect("a filter");
            let conditions: Vec<_> = filters.iter().map(filter).collect();
            let shown = emails
                .iter()
                .filter(|email| shows(Schema::builtin(), &conditions, "mail", email));
            assert!(shown.eq(expected), "{filters:?}");
        }
    }
}
