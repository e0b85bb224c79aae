//! The LDAP schema that the server publishes, and the names by which clients may refer to its
//! attributes.
//!
//! The `Schema` type is the directory's own schema, and a `row` is the definition of one attribute
//! in it.

use std::sync::LazyLock;

use ldap3_proto::proto::LdapSearchResultEntry;
use quorid_directory::{ObjectKind, Schema, Time};
use quorid_formats::ldap::{ATTRIBUTES, LdapValueFormat, canonical_name, oid_and_name};

use super::{
    entry::{AttributeSelection, LdapEntryBuilder, structural},
    tree::SCHEMA,
    values,
};

/// Returns the canonical name of an attribute of accounts and groups, without options such as
/// `;binary`. Unlike in [`canonical_name`], a custom attribute such as `surname` takes precedence
/// over an alias of the same name.
pub(super) fn resolve<'n>(schema: &Schema, name: &'n str) -> &'n str {
    let name = name.split(';').next().unwrap_or_default();
    let canonical = canonical_name(name);
    // The two differ if `name` is an alias.
    if canonical != name && schema.by_ldap_name(name).next().is_some() {
        name
    } else {
        canonical
    }
}

/// Whether the LDAP schema has an attribute with this name. A filter condition for an unknown
/// attribute is undefined.
pub(super) fn is_known(name: &str) -> bool {
    static NAMES: LazyLock<Vec<&str>> = LazyLock::new(|| {
        let standard = ATTRIBUTES
            .iter()
            .filter_map(|attribute| oid_and_name(attribute));
        standard.map(|(_, name)| name).collect()
    });
    let name = canonical_name(name);
    NAMES.iter().any(|known| known.eq_ignore_ascii_case(name))
}

/// Creates the LDAP subschema entry, which describes the attribute types and object classes (RFC
/// 4512, 4.2).
pub(super) fn schema(
    schema: &Schema,
    selection: &AttributeSelection,
    now: Time,
) -> LdapSearchResultEntry {
    let mut entry = LdapEntryBuilder::new(SCHEMA.to_owned(), selection);
    entry.add_user_attribute("objectClass", || ["top", "subentry", "subschema"]);
    entry.add_user_attribute("cn", || ["Subschema"]);
    // The directory does not store when an attribute was last added. Reporting the current time
    // makes clients that cache the schema read it again.
    entry.add_operational("modifyTimestamp", || [values::time(now)]);
    entry.add_operational("ldapSyntaxes", || {
        SYNTAXES.map(|(oid, name)| format!("( {oid} DESC '{name}' )"))
    });
    entry.add_operational("matchingRules", || {
        MATCHING_RULES.map(|(oid, name, syntax)| format!("( {oid} NAME '{name}' SYNTAX {syntax} )"))
    });
    entry.add_operational("objectClasses", || {
        CLASSES
            .iter()
            .map(|class| with_custom_attributes(class, schema))
    });
    entry.add_operational("attributeTypes", || {
        let known = ATTRIBUTES.iter().map(|attribute| (*attribute).to_owned());
        known.chain(custom_attributes(schema))
    });
    entry.finish()
}

/// Adds the attributes that no LDAP standard defines to the description of a structural class, so
/// that editors offer them.
fn with_custom_attributes(class: &str, schema: &Schema) -> String {
    let name = oid_and_name(class).map(|(_, name)| name);
    // Only the structural class of a kind of object is extended.
    let kind = ObjectKind::ALL
        .iter()
        .find(|kind| Some(structural(**kind)) == name);
    // The description of such a class ends with its `MAY ( a $ b )` list. Without the closing
    // parentheses, more names can be appended to that list.
    let (Some(kind), Some(unclosed)) = (kind, class.strip_suffix(" ) )")) else {
        return class.to_owned();
    };
    // `row.ldap` has an attribute's standard LDAP names, so it is empty for a custom one.
    let rows = schema.rows().iter();
    let custom =
        rows.filter(|row| row.ldap.is_empty() && !row.is_read_only() && row.kinds.contains(kind));
    let names = custom.flat_map(|row| row.ldap_names());
    let mut description = unclosed.to_owned();
    for name in names {
        description.push_str(" $ ");
        description.push_str(&name);
    }
    description + " ) )"
}

/// LDAP schema descriptions of the attributes that no LDAP standard defines.
fn custom_attributes(schema: &Schema) -> impl Iterator<Item = String> {
    let rows = schema.rows().iter().filter(|row| row.ldap.is_empty());
    rows.map(|row| {
        let name = row.name.replace('_', "-");
        let syntax = match LdapValueFormat::for_syntax(row.syntax) {
            LdapValueFormat::Flag => "EQUALITY booleanMatch SYNTAX 1.3.6.1.4.1.1466.115.121.1.7",
            LdapValueFormat::Time => {
                "EQUALITY generalizedTimeMatch ORDERING generalizedTimeOrderingMatch SYNTAX \
                 1.3.6.1.4.1.1466.115.121.1.24"
            }
            LdapValueFormat::Account => {
                "EQUALITY distinguishedNameMatch SYNTAX 1.3.6.1.4.1.1466.115.121.1.12"
            }
            LdapValueFormat::Text => {
                "EQUALITY caseIgnoreMatch SUBSTR caseIgnoreSubstringsMatch SYNTAX \
                 1.3.6.1.4.1.1466.115.121.1.15"
            }
        };
        let single = match row.values_max {
            1 => " SINGLE-VALUE",
            _ => "",
        };
        // Only an operational attribute can be read-only (RFC 4512, 4.1.2).
        let usage = if row.is_read_only() {
            " NO-USER-MODIFICATION USAGE directoryOperation"
        } else {
            ""
        };
        // A custom attribute has no numeric OID, so `{name}-oid` takes its place.
        format!("( {name}-oid NAME '{name}' {syntax}{single}{usage} )")
    })
}

/// OIDs and names of the syntaxes that the attributes have (RFC 4517, RFC 4530).
const SYNTAXES: [(&str, &str); 16] = [
    ("1.3.6.1.4.1.1466.115.121.1.3", "Attribute Type Description"),
    ("1.3.6.1.4.1.1466.115.121.1.7", "Boolean"),
    ("1.3.6.1.4.1.1466.115.121.1.12", "DN"),
    ("1.3.6.1.4.1.1466.115.121.1.15", "Directory String"),
    ("1.3.6.1.4.1.1466.115.121.1.24", "Generalized Time"),
    ("1.3.6.1.4.1.1466.115.121.1.26", "IA5 String"),
    ("1.3.6.1.4.1.1466.115.121.1.27", "INTEGER"),
    ("1.3.6.1.4.1.1466.115.121.1.30", "Matching Rule Description"),
    ("1.3.6.1.4.1.1466.115.121.1.34", "Name And Optional UID"),
    ("1.3.6.1.4.1.1466.115.121.1.37", "Object Class Description"),
    ("1.3.6.1.4.1.1466.115.121.1.38", "OID"),
    ("1.3.6.1.4.1.1466.115.121.1.40", "Octet String"),
    ("1.3.6.1.4.1.1466.115.121.1.50", "Telephone Number"),
    ("1.3.6.1.4.1.1466.115.121.1.54", "LDAP Syntax Description"),
    ("1.3.6.1.4.1.1466.115.121.1.58", "Substring Assertion"),
    ("1.3.6.1.1.16.1", "UUID"),
];

/// OID, name and syntax of the matching rules that the attributes name.
#[rustfmt::skip]
const MATCHING_RULES: [(&str, &str, &str); 19] = [
    ("2.5.13.0", "objectIdentifierMatch", "1.3.6.1.4.1.1466.115.121.1.38"),
    ("2.5.13.1", "distinguishedNameMatch", "1.3.6.1.4.1.1466.115.121.1.12"),
    ("2.5.13.2", "caseIgnoreMatch", "1.3.6.1.4.1.1466.115.121.1.15"),
    ("2.5.13.4", "caseIgnoreSubstringsMatch", "1.3.6.1.4.1.1466.115.121.1.58"),
    ("2.5.13.13", "booleanMatch", "1.3.6.1.4.1.1466.115.121.1.7"),
    ("2.5.13.14", "integerMatch", "1.3.6.1.4.1.1466.115.121.1.27"),
    ("2.5.13.15", "integerOrderingMatch", "1.3.6.1.4.1.1466.115.121.1.27"),
    ("2.5.13.17", "octetStringMatch", "1.3.6.1.4.1.1466.115.121.1.40"),
    ("2.5.13.20", "telephoneNumberMatch", "1.3.6.1.4.1.1466.115.121.1.50"),
    ("2.5.13.21", "telephoneNumberSubstringsMatch", "1.3.6.1.4.1.1466.115.121.1.58"),
    ("2.5.13.23", "uniqueMemberMatch", "1.3.6.1.4.1.1466.115.121.1.34"),
    ("2.5.13.27", "generalizedTimeMatch", "1.3.6.1.4.1.1466.115.121.1.24"),
    ("2.5.13.28", "generalizedTimeOrderingMatch", "1.3.6.1.4.1.1466.115.121.1.24"),
    ("2.5.13.30", "objectIdentifierFirstComponentMatch", "1.3.6.1.4.1.1466.115.121.1.38"),
    ("1.3.6.1.4.1.1466.109.114.1", "caseExactIA5Match", "1.3.6.1.4.1.1466.115.121.1.26"),
    ("1.3.6.1.4.1.1466.109.114.2", "caseIgnoreIA5Match", "1.3.6.1.4.1.1466.115.121.1.26"),
    ("1.3.6.1.4.1.1466.109.114.3", "caseIgnoreIA5SubstringsMatch", "1.3.6.1.4.1.1466.115.121.1.58"),
    ("1.3.6.1.1.16.2", "uuidMatch", "1.3.6.1.1.16.1"),
    ("1.3.6.1.1.16.3", "uuidOrderingMatch", "1.3.6.1.1.16.1"),
];

/// LDAP schema descriptions of the classes. An entry has only one structural class, so
/// `groupOfUniqueNames` is auxiliary.
const CLASSES: &[&str] = &[
    "( 2.5.6.0 NAME 'top' ABSTRACT MUST objectClass )",
    "( 2.5.6.6 NAME 'person' SUP top STRUCTURAL MUST ( sn $ cn ) MAY ( userPassword $ telephoneNumber $ description ) )",
    "( 2.5.6.7 NAME 'organizationalPerson' SUP person STRUCTURAL MAY ( title ) )",
    "( 2.16.840.1.113730.3.2.2 NAME 'inetOrgPerson' SUP organizationalPerson STRUCTURAL MAY ( departmentNumber $ displayName $ employeeNumber $ givenName $ mail $ manager $ uid $ preferredLanguage ) )",
    "( 0.9.2342.19200300.100.4.5 NAME 'account' SUP top STRUCTURAL MUST uid MAY ( description ) )",
    "( 1.3.6.1.1.1.2.0 NAME 'posixAccount' SUP top AUXILIARY MUST ( cn $ uid $ uidNumber $ gidNumber $ homeDirectory ) MAY ( userPassword $ loginShell $ gecos $ description ) )",
    "( 1.3.6.1.1.1.2.1 NAME 'shadowAccount' SUP top AUXILIARY MUST uid MAY ( userPassword $ shadowExpire ) )",
    "( 1.3.6.1.4.1.24552.500.1.1.2.0 NAME 'ldapPublicKey' SUP top AUXILIARY MUST uid MAY sshPublicKey )",
    "( 2.5.6.9 NAME 'groupOfNames' SUP top STRUCTURAL MUST cn MAY ( member $ description ) )",
    "( 2.5.6.17 NAME 'groupOfUniqueNames' SUP top AUXILIARY MUST cn MAY ( uniqueMember $ description ) )",
    "( 1.3.6.1.1.1.2.2 NAME 'posixGroup' SUP top AUXILIARY MUST gidNumber MAY ( memberUid $ description ) )",
    "( 2.5.6.5 NAME 'organizationalUnit' SUP top STRUCTURAL MUST ou )",
    "( 2.5.6.4 NAME 'organization' SUP top STRUCTURAL MUST o )",
    "( 0.9.2342.19200300.100.4.13 NAME 'domain' SUP top STRUCTURAL MUST dc )",
    "( 2.5.17.0 NAME 'subentry' SUP top STRUCTURAL MUST cn )",
    "( 2.5.20.1 NAME 'subschema' AUXILIARY MAY ( attributeTypes $ objectClasses $ matchingRules ) )",
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_ldap_name_of_the_schema_is_described() {
        for row in Schema::builtin().rows() {
            for name in row.ldap {
                let described = format!("NAME '{name}'");
                let described = ATTRIBUTES
                    .iter()
                    .find(|attribute| attribute.contains(&described));
                let is_single = described.expect(name).contains("SINGLE-VALUE");
                assert_eq!(is_single, row.values_max == 1, "{name}");
            }
        }
        let own: Vec<_> = custom_attributes(Schema::builtin()).collect();
        assert!(
            own.iter()
                .any(|definition| definition.contains("NAME 'valid-from'"))
        );
    }

    #[test]
    fn every_syntax_and_matching_rule_of_an_attribute_is_described() {
        let standard = ATTRIBUTES.iter().map(|attribute| (*attribute).to_owned());
        for attribute in standard.chain(custom_attributes(Schema::builtin())) {
            let words: Vec<_> = attribute.split(' ').collect();
            for pair in words.windows(2) {
                let is_described = match pair[0] {
                    "SYNTAX" => SYNTAXES.iter().any(|(oid, _)| *oid == pair[1]),
                    "EQUALITY" | "ORDERING" | "SUBSTR" => {
                        MATCHING_RULES.iter().any(|rule| rule.1 == pair[1])
                    }
                    _ => true,
                };
                assert!(is_described, "{pair:?}");
            }
        }
    }
}
