//! Encoding of BER values (X.690) that `ldap3_proto` does not cover: values of controls, and
//! entries that are sent in parts. Search results are encoded here too, because that crate
//! allocates several times for each value.

use bytes::BytesMut;
use ldap3_lber::{
    Parser,
    common::TagClass,
    structure::{PL, StructureTag},
    structures::{ASNTag, Enumerated, OctetString, Sequence, Tag},
    write::encode_into,
};
use ldap3_proto::proto::{LdapPartialAttribute, LdapSearchResultEntry};

use super::connection::DEPTH_MAX;

/// Number of bytes that the tag and length of a BER value take when [`encode_header`] encodes them.
pub(super) const HEAD: usize = 6;
pub(super) const OCTETS: u8 = 0x04;
pub(super) const SEQUENCE: u8 = 0x30;
pub(super) const SET: u8 = 0x31;
const INTEGER: u8 = 0x02;
/// Tag of an entry in search results (RFC 4511, 4.5.2).
pub(super) const ENTRY: u8 = 0x64;

/// Encodes the tag and length of a BER value. Both together always take six bytes, however short
/// the value is.
pub(super) fn encode_header(tag: u8, length: u32) -> [u8; HEAD] {
    // 0x84 says that the length follows in four bytes.
    let [a, b, c, d] = length.to_be_bytes();
    [tag, 0x84, a, b, c, d]
}

/// Encodes the message with one entry of a search result.
pub(super) fn entry_message(id: i32, entry: &LdapSearchResultEntry) -> Vec<u8> {
    // A length precedes its content, so all sizes are computed first. Each of these sizes is that
    // of a value's content, without its own tag and length.
    let values_size = |attribute: &LdapPartialAttribute| -> usize {
        attribute
            .vals
            .iter()
            .map(|value| encoded_size(value.len()))
            .sum()
    };
    let attribute_size = |attribute: &LdapPartialAttribute| {
        encoded_size(attribute.atype.len()) + encoded_size(values_size(attribute))
    };
    let attributes_size = entry
        .attributes
        .iter()
        .map(|partial| encoded_size(attribute_size(partial)))
        .sum();
    let entry_size = encoded_size(entry.dn.len()) + encoded_size(attributes_size);
    // The shortest form of an integer keeps one sign bit.
    let sign_bits = id.leading_zeros().max(id.leading_ones());
    let id = &id.to_be_bytes()[(sign_bits as usize - 1) / 8..];
    let message_size = encoded_size(id.len()) + encoded_size(entry_size);

    let mut bytes = Vec::with_capacity(encoded_size(message_size));
    put(&mut bytes, SEQUENCE, message_size, &[]);
    put(&mut bytes, INTEGER, id.len(), id);
    put(&mut bytes, ENTRY, entry_size, &[]);
    put(&mut bytes, OCTETS, entry.dn.len(), entry.dn.as_bytes());
    put(&mut bytes, SEQUENCE, attributes_size, &[]);
    for partial in &entry.attributes {
        put(&mut bytes, SEQUENCE, attribute_size(partial), &[]);
        put(
            &mut bytes,
            OCTETS,
            partial.atype.len(),
            partial.atype.as_bytes(),
        );
        put(&mut bytes, SET, values_size(partial), &[]);
        for value in &partial.vals {
            put(&mut bytes, OCTETS, value.len(), value);
        }
    }
    bytes
}

/// Size of a value with its tag and the shortest form of its length.
fn encoded_size(length: usize) -> usize {
    2 + extra_length_bytes(length) + length
}

/// Number of bytes that a length needs after its first byte. A length below 128 fits into the
/// first.
fn extra_length_bytes(length: usize) -> usize {
    if length < 0x80 {
        0
    } else {
        length.ilog2() as usize / 8 + 1
    }
}

/// Appends a tag, a length and `content`. For a constructed value, `content` is empty, and the
/// caller appends the parts.
fn put(bytes: &mut Vec<u8>, tag: u8, length: usize, content: &[u8]) {
    let digits = length.to_be_bytes();
    let (unused, extra) = digits.split_at(digits.len() - extra_length_bytes(length));
    // In the long form, the first byte counts the bytes that follow. In the short form, it is the
    // length itself.
    let first = match u8::try_from(extra.len()) {
        Ok(count @ 1..) => 0x80 | count,
        Ok(0) | Err(_) => unused[unused.len() - 1],
    };
    bytes.extend([tag, first]);
    bytes.extend(extra);
    bytes.extend(content);
}

/// Parses a single BER value. `None` if it is invalid or followed by other bytes.
pub(super) fn read(bytes: &[u8]) -> Option<StructureTag> {
    match Parser::new(DEPTH_MAX).parse(bytes) {
        Ok(([], value)) => Some(value),
        Ok(_) | Err(_) => None,
    }
}

pub(super) fn text(value: StructureTag) -> Option<String> {
    String::from_utf8(value.expect_primitive()?).ok()
}

/// Parses a BER integer. Negative numbers become 0. `None` if the value is too long for a `usize`.
pub(super) fn number(value: StructureTag) -> Option<usize> {
    let bytes = value.expect_primitive()?;
    let is_negative = bytes.first().is_some_and(|first| *first >= 0x80);
    if is_negative || bytes.len() > size_of::<usize>() {
        return is_negative.then_some(0);
    }
    let number = bytes
        .iter()
        .fold(0, |number, byte| number << 8 | usize::from(*byte));
    Some(number)
}

pub(super) fn flag(value: StructureTag) -> bool {
    let bytes = value.expect_primitive().unwrap_or_default();
    bytes.iter().any(|byte| *byte != 0)
}

/// Parses a BER sequence of UTF-8 strings.
pub(super) fn texts(value: StructureTag) -> Option<Vec<String>> {
    value.expect_constructed()?.into_iter().map(text).collect()
}

pub(super) fn to_bytes(value: Tag) -> Vec<u8> {
    let mut bytes = BytesMut::new();
    encode_into(&mut bytes, value.into_structure()).expect("memory takes everything");
    bytes.to_vec()
}

pub(super) fn sequence(inner: Vec<Tag>) -> Tag {
    Tag::Sequence(Sequence {
        inner,
        ..Sequence::default()
    })
}

pub(super) fn octets(inner: impl Into<Vec<u8>>) -> Tag {
    Tag::OctetString(OctetString {
        inner: inner.into(),
        ..OctetString::default()
    })
}

pub(super) fn enumerated(inner: i64) -> Tag {
    Tag::Enumerated(Enumerated {
        inner,
        ..Enumerated::default()
    })
}

/// Gives a BER value the context-specific tag with the number `id`.
pub(super) fn tagged(id: u64, value: Tag) -> Tag {
    let class = TagClass::Context;
    Tag::StructureTag(StructureTag {
        class,
        id,
        ..value.into_structure()
    })
}

/// Whether a BER value has the context-specific tag with the number `id`.
pub(super) fn is_tagged(value: &StructureTag, id: u64) -> bool {
    value.class == TagClass::Context && value.id == id
}

/// Replaces each condition of a filter whose value is not UTF-8 by one for an unknown attribute.
/// The result is then undefined (RFC 4511, 4.5.1.7), whereas `ldap3_proto` would refuse the whole
/// message.
pub(super) fn undefine_binary_conditions(filter: &mut StructureTag) {
    const NOT: u64 = 2;
    const EQUALITY: u64 = 3;
    // The tags up to `NOT` are those of the operators `and`, `or` and `not`.
    if let (..=NOT, PL::C(filters)) = (filter.id, &mut filter.payload) {
        filters.iter_mut().for_each(undefine_binary_conditions);
    } else if has_binary_text(filter) {
        let unknown = sequence(vec![octets("binary-value"), octets("")]);
        *filter = tagged(EQUALITY, unknown).into_structure();
    }
}

/// Whether a part of a filter's condition or of a bind request is not UTF-8.
pub(super) fn has_binary_text(value: &StructureTag) -> bool {
    /// Tag of `dnAttributes` in an extensible match, which is a boolean and no text.
    const DN_ATTRIBUTES: u64 = 4;
    match &value.payload {
        PL::P(bytes) => !is_tagged(value, DN_ATTRIBUTES) && str::from_utf8(bytes).is_err(),
        PL::C(parts) => parts.iter().any(has_binary_text),
    }
}

#[cfg(test)]
mod tests {
    use ldap3_proto::{
        LdapCodec,
        proto::{LdapMsg, LdapOp},
    };
    use tokio_util::codec::Decoder as _;

    use super::*;

    #[test]
    fn the_library_decodes_entries_of_any_size_and_id() {
        let ids = [0, 1, 127, 128, 255, 256, 32_768, 8_388_608, i32::MAX];
        let lengths = [0, 1, 100, 127, 128, 255, 256, 65_535, 65_536];
        for (id, length) in ids.into_iter().zip(lengths) {
            let attribute = |vals| LdapPartialAttribute {
                atype: "cn".to_owned(),
                vals,
            };
            let entry = LdapSearchResultEntry {
                dn: "uid=ünal,dc=example".to_owned(),
                attributes: vec![
                    attribute(vec![vec![b'x'; length], b"y".to_vec()]),
                    attribute(Vec::new()),
                ],
            };
            let mut bytes = BytesMut::from(&*entry_message(id, &entry));
            let decoded = LdapCodec::new(Some(1 << 20), None)
                .decode(&mut bytes)
                .expect("valid");
            assert_eq!(
                decoded,
                Some(LdapMsg::new(id, LdapOp::SearchResultEntry(entry)))
            );
            assert!(bytes.is_empty());
        }
    }
}
