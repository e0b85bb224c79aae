//! Well-known names of attributes: those of LDAP, eduPerson and AD FS.
//!
//! An app's *scope* is the domain after the `@` in scoped values, such as `ana@example.org`. It is
//! unrelated to OAuth scopes.

/// The attributes that every app with a scope gets: `eduPersonPrincipalName` and `subject-id`.
pub const SCOPED_ATTRIBUTES: [&str; 2] = [
    "urn:oid:1.3.6.1.4.1.5923.1.1.1.6",
    "urn:oasis:names:tc:SAML:attribute:subject-id",
];

/// Namespace prefixes, which are stripped before a name is looked up.
const PREFIXES: [&str; 5] = [
    "urn:oid:",
    "urn:mace:dir:attribute-def:",
    "urn:mace:terena.org:attribute-def:",
    "urn:oasis:names:tc:SAML:attribute:",
    "http://schemas.xmlsoap.org/ws/2005/05/identity/claims/",
];

/// Pairs of a template for the value, and the attribute names that get it, separated by spaces.
/// In a template, `{claim}` stands for a claim of the user, and `SCOPE` for the app's scope.
const TEMPLATES: [(&str, &str); 10] = [
    (
        "{email}",
        "0.9.2342.19200300.100.1.3 1.2.840.113549.1.9.1 mail email emailAddress",
    ),
    ("{given_name}", "2.5.4.42 givenName first_name firstName"),
    ("{family_name}", "2.5.4.4 sn surname last_name lastName"),
    (
        "{name}",
        "2.5.4.3 cn commonName 2.16.840.1.113730.3.1.241 displayName",
    ),
    (
        "{preferred_username}",
        "0.9.2342.19200300.100.1.1 uid username",
    ),
    ("{locale}", "2.16.840.1.113730.3.1.39 preferredLanguage"),
    ("{groups}", "1.3.6.1.4.1.5923.1.5.1.1 isMemberOf"),
    (
        "{preferred_username}@SCOPE",
        "1.3.6.1.4.1.5923.1.1.1.6 eduPersonPrincipalName eppn",
    ),
    ("{account_id}@SCOPE", "subject-id"),
    ("SCOPE", "1.3.6.1.4.1.25178.1.2.9 schacHomeOrganization"),
];

/// The template for the value of a well-known attribute, such as `{email}` for `mail`, with the
/// scope filled in. `None` if the attribute is unknown, or needs a scope and `scope` is empty.
pub fn default_value(name: &str, scope: &str) -> Option<String> {
    let stripped = PREFIXES.iter().find_map(|prefix| name.strip_prefix(prefix));
    let name = stripped.unwrap_or(name);
    let is_match = |known: &str| known.eq_ignore_ascii_case(name);
    let (template, _) = TEMPLATES
        .iter()
        .find(|(_, names)| names.split(' ').any(is_match))?;
    if scope.is_empty() && template.contains("SCOPE") {
        return None;
    }
    Some(template.replace("SCOPE", scope))
}
