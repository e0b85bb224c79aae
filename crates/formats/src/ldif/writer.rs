//! Writer for LDIF files that other LDAP servers can load.

use base64::{Engine as _, engine::general_purpose::STANDARD};

use super::{HAS, LACKS};

/// Maximum length in bytes of a line that the LDIF writer writes.
const LINE_BYTES: usize = 76;

/// Buffer to which LDIF text is written.
#[derive(Debug, Default)]
pub struct LdifWriter(String);

impl LdifWriter {
    /// Starts an LDIF file with comments that explain the prefixes `HAS` and `LACKS`. The line
    /// `version: 1` is left out, because OpenLDAP's `slapadd` refuses it.
    pub fn file() -> Self {
        Self(
            "# Other servers pass comments over. `quorid import` reads two kinds of them:\n\
             #   quorid-has    an attribute that the entry has, and that other servers may not know\n\
             #   quorid-lacks  an attribute that other servers want, and that the entry does not have\n\n"
                .to_owned(),
        )
    }

    /// Starts an LDIF entry with its DN.
    pub fn entry(&mut self, dn: &str) {
        self.attribute("dn", dn);
    }

    /// Writes a value of an LDIF attribute, folded if it is long.
    pub fn attribute(&mut self, name: &str, value: &str) {
        let line = line(name, value);
        let mut rest = line.as_str();
        let mut room = LINE_BYTES;
        while rest.len() > room {
            let (head, tail) = rest.split_at(room);
            self.0 += head;
            self.0 += "\n ";
            rest = tail;
            room = LINE_BYTES - 1;
        }
        self.0 += rest;
        self.0.push('\n');
    }

    /// Writes an attribute that other LDAP servers do not know, as a comment that `quorid import`
    /// reads.
    pub fn quorid_attribute(&mut self, name: &str, value: &str) {
        self.0 += &format!("{HAS}{}\n", line(name, value));
    }

    /// Writes an LDIF attribute that other LDAP servers require and the entry lacks. A comment
    /// makes `quorid import` ignore the attribute.
    pub fn placeholder(&mut self, name: &str, value: &str) {
        self.attribute(name, value);
        self.0 += &format!("{LACKS}{name}\n");
    }

    /// Ends an LDIF entry with an empty line.
    pub fn end(&mut self) {
        self.0.push('\n');
    }

    /// Returns the LDIF text that was written since the last call, and clears the buffer.
    pub fn take(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.0).into_bytes()
    }
}

/// Formats an LDIF line with the name and value of an attribute. Values that are not plain ASCII
/// are encoded as base64, so that the line can be folded at any byte.
fn line(name: &str, value: &str) -> String {
    let is_safe = value
        .bytes()
        .all(|byte| byte.is_ascii() && !b"\0\n\r".contains(&byte))
        && !value.starts_with([' ', ':', '<'])
        && !value.ends_with(' ');
    match (is_safe, value) {
        (true, "") => format!("{name}:"),
        (true, value) => format!("{name}: {value}"),
        (false, value) => format!("{name}:: {}", STANDARD.encode(value)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ldif::{LdifEntry, LdifReader};

    fn read(text: &[u8]) -> Vec<LdifEntry> {
        let mut reader = LdifReader::new(text);
        let next = || reader.next_record().expect("readable");
        std::iter::from_fn(next)
            .map(|record| record.content.expect("an entry"))
            .collect()
    }

    #[test]
    fn written_ldif_is_read_unchanged() {
        let long = "x".repeat(300);
        let values = [
            "", "a", " a", "a ", ":a", "<a", "a: b", "é", "a\nb\r", "\0", "#", &long,
        ];
        let mut writer = LdifWriter::file();
        writer.entry("uid=é,dc=example");
        let mut expected = LdifEntry {
            dn: "uid=é,dc=example".to_owned(),
            attributes: Vec::new(),
        };
        for value in values {
            writer.attribute("description", value);
            writer.quorid_attribute("valid-from", value);
            expected.add("description", value);
            expected.add("valid-from", value);
        }
        writer.placeholder("sn", "x");
        writer.end();
        let text = writer.take();
        assert_eq!(read(&text), [expected]);
        let text = String::from_utf8(text).expect("text");
        assert!(text.is_ascii());
        let folded = text.lines().filter(|line| !line.starts_with('#'));
        assert!(folded.into_iter().all(|line| line.len() <= LINE_BYTES));
    }
}
