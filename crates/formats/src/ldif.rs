//! Reader and writer for LDIF (RFC 2849), the text format of LDAP entries.
//!
//! Quorid's attributes and those of other LDAP servers differ. LDIF comments record the
//! differences, because other servers ignore comments: see `HAS` and `LACKS`.

mod reader;
mod writer;

pub use self::{
    reader::{LdifReader, LdifRecord},
    writer::LdifWriter,
};

/// Prefix of an LDIF comment with an attribute of the entry that other LDAP servers do not know.
const HAS: &str = "# quorid-has: ";
/// Prefix of an LDIF comment with the name of an attribute that the entry does not have. The
/// attribute was only written because other LDAP servers require it.
const LACKS: &str = "# quorid-lacks: ";

/// Entry of an LDIF file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LdifEntry {
    /// Distinguished name of the LDIF entry.
    pub dn: String,
    /// Names and values of the entry's attributes, in their order. Names are stored without options
    /// such as `;binary`.
    pub attributes: Vec<(String, Vec<u8>)>,
}

impl LdifEntry {
    /// Adds a value to an attribute of the LDIF entry. Options of the attribute name, such as
    /// `;binary`, are removed.
    pub fn add(&mut self, name: &str, value: impl Into<Vec<u8>>) {
        let name = name.split(';').next().unwrap_or_default();
        self.attributes.push((name.to_owned(), value.into()));
    }
}
