//! Parses LDAP search filters.

use bytes::BytesMut;
use ldap3::asn1::{ASNTag as _, write::encode_into};
use ldap3_proto::{LdapFilter, parse_ldap_filter_str};

use crate::{Error, Result};

/// Maximum nesting of parentheses. The parser of `ldap3` is recursive and has no limit of its own.
const DEPTH_MAX: usize = 64;

/// Parses a filter in the syntax of RFC 4515. `None` if it is invalid, or if a value is not UTF-8.
///
/// Stored sources and their exports may use the dialect of `ldap3_proto`: `(cn="Ana Lima")`. It
/// supports neither escapes such as `\20` nor unquoted values with a space or `=`.
#[must_use]
pub fn parse(text: &str) -> Option<LdapFilter> {
    // Both parsers may accept the same text. The dialect wins, unless the text has escapes, which
    // only the standard parser decodes.
    let dialect = parse_ldap_filter_str(text).ok();
    let has_escapes = text.contains('\\') && !text.contains('"');
    if has_escapes {
        parse_standard(text).or(dialect)
    } else {
        dialect.or_else(|| parse_standard(text))
    }
}

/// Rejects a quoted value in a new filter. Other LDAP clients would search for the quotes too.
pub(crate) fn reject_quotes(text: &str) -> Result {
    let mut values = text.split('=').skip(1);
    if values.any(|value| value.trim_start().starts_with('"')) {
        let why = format!("`{text}` is not a valid LDAP filter: values are not quoted");
        return Err(Error::invalid(why).hint("(cn=Ana Lima); in a value, write \" as \\22"));
    }
    Ok(())
}

fn parse_standard(text: &str) -> Option<LdapFilter> {
    // Like `ldapsearch`, allow whitespace between filters. Values contain no bare parentheses.
    let text = text
        .split('(')
        .map(str::trim_end)
        .collect::<Vec<_>>()
        .join("(");
    let text = text
        .split(')')
        .map(str::trim_start)
        .collect::<Vec<_>>()
        .join(")");
    let mut depth = 0_usize;
    for byte in text.bytes() {
        match byte {
            b'(' if depth == DEPTH_MAX => return None,
            b'(' => depth += 1,
            b')' => depth = depth.checked_sub(1)?,
            _ => {}
        }
    }
    // The two libraries have no types in common, so the filter passes between them as BER.
    let mut ber = BytesMut::new();
    encode_into(&mut ber, ldap3::parse_filter(text).ok()?.into_structure()).ok()?;
    let (_, tag) = ldap3_lber::Parser::new(DEPTH_MAX).parse(&ber).ok()?;
    LdapFilter::try_from(tag).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_read_as_rfc_4515_writes_them_or_in_quotes() {
        for (text, value) in [
            ("(a=CN=Sales Team,DC=corp)", "CN=Sales Team,DC=corp"),
            (r"(a=Ana\20Lima)", "Ana Lima"),
            (r"(a=\28\2a\29\5c)", "(*)\\"),
            (r"(a=J\c3\b6rg)", "Jörg"),
            ("a=b", "b"),
            ("( a = b )", "b"),
            (r#"(a="Ana Lima")"#, "Ana Lima"),
            (r#"(a="CN=Lima\2C Ana")"#, r"CN=Lima\2C Ana"),
        ] {
            let expected = LdapFilter::Equality("a".to_owned(), value.to_owned());
            assert_eq!(parse(text), Some(expected), "{text}");
        }
    }

    #[test]
    fn a_new_filter_has_no_quoted_values() {
        for (text, is_valid) in [
            ("(a=Ana Lima)", true),
            (r#"(a=Ana "Ace" Lima)"#, true),
            (r"(a=\22Ace\22)", true),
            (r#"(a="Ana Lima")"#, false),
            (r#"(&(a=b)(c >= "d"))"#, false),
        ] {
            assert_eq!(reject_quotes(text).is_ok(), is_valid, "{text}");
        }
    }

    #[test]
    fn both_syntaxes_give_the_same_filter() {
        for text in [
            "(& (a=*)\n  (!(b=x*y*z)) (|(c>=1)(d<=2)(e~=f)) )",
            "(userAccountControl:1.2.840.113556.1.4.803:=2)",
            "(ou:dn:=staff)",
        ] {
            let expected = parse_ldap_filter_str(text).expect(text);
            assert_eq!(parse_standard(text), Some(expected), "{text}");
        }
    }

    #[test]
    fn invalid_filters_are_rejected() {
        let deep = format!("{}(a=b){}", "(!".repeat(30_000), ")".repeat(30_000));
        for text in ["", "x", "(a=b", "(a=b))", "(a=b)(c=d)", r"(a=x \ff)", &deep] {
            assert_eq!(parse(text), None, "{text:.20}");
        }
    }
}
