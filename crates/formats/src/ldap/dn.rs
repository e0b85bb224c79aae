//! Distinguished names (DNs) of LDAP entries (RFC 4514).

use std::{borrow::Cow, fmt};

/// Distinguished name, from the entry up to the root: `uid=ana,ou=people,dc=example,dc=org`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Dn(Vec<RelativeDistinguishedName>);

/// Component of a distinguished name, such as `uid=ana`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RelativeDistinguishedName {
    /// Attribute name in a DN component, in lower case, such as `uid` in `uid=ana`.
    pub attribute: String,
    /// Attribute value in a DN component, without escape characters.
    pub value: String,
}

/// Syntax error in a distinguished name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidDistinguishedName {
    /// A component of the DN has no `=`, or no valid attribute name before it.
    #[error("one of its components is not `attribute=value`")]
    Part,
    /// An escape sequence after `\` in the DN is invalid.
    #[error("after `\\` there must be a special character or two hexadecimal digits")]
    Escape,
    /// A component of the DN has several values. The DNs of this server's entries have only one in
    /// each component.
    #[error("one of its components has multiple values, joined by `+`")]
    SeveralValues,
}

impl Dn {
    /// Parses a distinguished name. An empty text is the DN of the root DSE.
    pub fn parse(text: &str) -> Result<Self, InvalidDistinguishedName> {
        let mut parts = Vec::new();
        // The text that is left to parse. After a trailing comma it is empty, which is an error.
        let mut rest = Some(text.trim()).filter(|text| !text.is_empty());
        while let Some(text) = rest {
            let (attribute, after) = text.split_once('=').ok_or(InvalidDistinguishedName::Part)?;
            let attribute = attribute.trim().to_ascii_lowercase();
            let is_name_char = |c: char| c.is_ascii_alphanumeric() || "-.".contains(c);
            if attribute.is_empty() || !attribute.chars().all(is_name_char) {
                return Err(InvalidDistinguishedName::Part);
            }
            let (value, next) = parse_value(after)?;
            parts.push(RelativeDistinguishedName { attribute, value });
            rest = next;
        }
        Ok(Self(parts))
    }

    /// Components of the distinguished name, from the entry up to the root.
    pub fn parts(&self) -> &[RelativeDistinguishedName] {
        &self.0
    }

    /// DN of the entry above this one. The root DSE is its own parent.
    #[must_use]
    pub fn parent(&self) -> Self {
        Self(self.0.iter().skip(1).cloned().collect())
    }

    /// Components of this DN that are below the DN `base`. Empty if the two DNs are equal, and
    /// `None` if this DN is not below `base`.
    pub fn below(&self, base: &Self) -> Option<&[RelativeDistinguishedName]> {
        let depth = self.0.len().checked_sub(base.0.len())?;
        let (below, suffix) = self.0.split_at(depth);
        let ends_with_base = suffix.iter().zip(&base.0).all(|(a, b)| a.is(b));
        ends_with_base.then_some(below)
    }
}

impl RelativeDistinguishedName {
    /// Whether two DN components are equal, ignoring case and repeated spaces.
    pub fn is(&self, other: &Self) -> bool {
        self.attribute == other.attribute && eq_normalized(&self.value, &other.value)
    }
}

/// Whether two texts are equal, ignoring case and repeated spaces.
pub fn eq_normalized(a: &str, b: &str) -> bool {
    let folded = |text: &str| -> String {
        let words: Vec<_> = text.split_whitespace().collect();
        words.join(" ").to_lowercase()
    };
    // Fast path: ASCII without spaces can be compared without allocating.
    let is_word = |text: &str| text.bytes().all(|byte| byte.is_ascii_graphic());
    if is_word(a) && is_word(b) {
        return a.eq_ignore_ascii_case(b);
    }
    a == b || folded(a) == folded(b)
}

/// Whether two texts are DNs of the same entry (RFC 4517, 4.2.15).
pub fn same_dn(a: &str, b: &str) -> bool {
    match (Dn::parse(a), Dn::parse(b)) {
        (Ok(a), Ok(b)) => a.below(&b).is_some_and(<[_]>::is_empty),
        _ => false,
    }
}

/// Parses the attribute value at the beginning of `text`, which is a part of a DN. Also returns the
/// text after the next comma, if there is one.
fn parse_value(text: &str) -> Result<(String, Option<&str>), InvalidDistinguishedName> {
    let text = text.trim_start();
    let mut value = Vec::new();
    // Length of the decoded value in the DN without trailing spaces. Such spaces belong to the
    // value only if they are escaped.
    let mut trimmed_len = 0;
    let mut characters = text.char_indices();
    let mut rest = None;
    while let Some((at, c)) = characters.next() {
        match c {
            ',' => {
                rest = Some(&text[at + 1..]);
                break;
            }
            '+' => return Err(InvalidDistinguishedName::SeveralValues),
            '\\' => {
                value.push(decode_escape(&mut characters)?);
                trimmed_len = value.len();
            }
            c => {
                value.extend(c.encode_utf8(&mut [0; 4]).bytes());
                if c != ' ' {
                    trimmed_len = value.len();
                }
            }
        }
    }
    value.truncate(trimmed_len);
    let value = String::from_utf8(value).map_err(|_| InvalidDistinguishedName::Escape)?;
    Ok((value, rest))
}

/// Decodes an escape sequence of a DN, such as `\2C`, to the byte that it stands for.
fn decode_escape(
    characters: &mut std::str::CharIndices<'_>,
) -> Result<u8, InvalidDistinguishedName> {
    let mut next = || {
        characters
            .next()
            .map(|(_, c)| c)
            .ok_or(InvalidDistinguishedName::Escape)
    };
    let first = next()?;
    if " \"#+,;<=>\\".contains(first) {
        return u8::try_from(first).map_err(|_| InvalidDistinguishedName::Escape);
    }
    let digit = |c: char| c.to_digit(16).ok_or(InvalidDistinguishedName::Escape);
    let byte = digit(first)? * 16 + digit(next()?)?;
    u8::try_from(byte).map_err(|_| InvalidDistinguishedName::Escape)
}

/// Formats the DN with the escape sequences of RFC 4514.
impl fmt::Display for Dn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, part) in self.0.iter().enumerate() {
            let comma = if index == 0 { "" } else { "," };
            write!(
                f,
                "{comma}{}={}",
                part.attribute,
                EscapedDnValue(&part.value)
            )?;
        }
        Ok(())
    }
}

/// Attribute value that is formatted with the escape sequences that a DN requires.
pub struct EscapedDnValue<'a>(pub &'a str);

impl<'a> EscapedDnValue<'a> {
    /// The escaped value. Most names need no escaping, and are borrowed.
    #[must_use]
    pub fn text(&self) -> Cow<'a, str> {
        let is_plain =
            |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-' | b'_' | b'@');
        if self.0.bytes().all(is_plain) {
            self.0.into()
        } else {
            self.to_string().into()
        }
    }
}

impl fmt::Display for EscapedDnValue<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        use fmt::Write as _;
        let last = self.0.chars().count().saturating_sub(1);
        for (index, c) in self.0.chars().enumerate() {
            let is_special_at_edge =
                (c == ' ' && (index == 0 || index == last)) || (c == '#' && index == 0);
            if is_special_at_edge || "\"+,;<>\\".contains(c) {
                f.write_char('\\')?;
            }
            // Control characters, and white space other than the plain space, are escaped too,
            // because some LDAP clients trim them.
            if c != ' ' && (c.is_control() || c.is_whitespace()) {
                for byte in c.encode_utf8(&mut [0; 4]).bytes() {
                    write!(f, "\\{byte:02x}")?;
                }
                continue;
            }
            f.write_char(c)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn common_spellings_of_dns_are_parsed() {
        for (text, expected) in [
            ("", ""),
            (
                "UID=ana, ou=people ,dc=Example,dc=org",
                "uid=ana,ou=people,dc=Example,dc=org",
            ),
            (r"uid=a\2Cb\+c,dc=x", r"uid=a\,b\+c,dc=x"),
            (r"cn=\ #x\ ,dc=x", r"cn=\ #x\ ,dc=x"),
            (r"cn=\C3\A9t\C3\A9", "cn=été"),
            (r"cn=b\0C", r"cn=b\0c"),
            ("cn=\u{a0}b\u{2003}x", r"cn=b\e2\80\83x"),
            ("cn=", "cn="),
        ] {
            let dn = Dn::parse(text).expect(text);
            assert_eq!(dn.to_string(), expected);
            assert_eq!(Dn::parse(expected).expect("valid").to_string(), expected);
        }
    }

    #[test]
    fn invalid_dn_is_refused() {
        for (text, expected) in [
            ("ana", InvalidDistinguishedName::Part),
            ("=ana", InvalidDistinguishedName::Part),
            ("uid=ana,", InvalidDistinguishedName::Part),
            ("uid=ana,people", InvalidDistinguishedName::Part),
            ("uid=a\\", InvalidDistinguishedName::Escape),
            (r"uid=a\zz", InvalidDistinguishedName::Escape),
            (r"uid=a\C3", InvalidDistinguishedName::Escape),
            ("uid=a+cn=b", InvalidDistinguishedName::SeveralValues),
        ] {
            assert_eq!(Dn::parse(text).expect_err(text), expected, "{text}");
        }
    }

    #[test]
    fn base_dn_matches_ignoring_case_and_spaces() {
        let base = Dn::parse("o=Example  Inc,c=de").expect("valid");
        let below = |text: &str| {
            let dn = Dn::parse(text).expect("valid");
            dn.below(&base).map(<[_]>::len)
        };
        assert_eq!(below("uid=ana,O=example inc, C=DE"), Some(1));
        assert_eq!(below("o=example inc,c=de"), Some(0));
        assert_eq!(below("c=de"), None);
        assert_eq!(below("uid=ana,o=other,c=de"), None);
    }
}
