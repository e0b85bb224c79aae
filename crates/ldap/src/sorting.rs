//! Server-side sorting of LDAP search results (RFC 2891).

use std::cmp::Ordering;

use ldap3_lber::structure::StructureTag;
use ldap3_proto::proto::{LdapPartialAttribute, LdapResultCode};
use quorid_directory::{DirectoryObject, ObjectId, Schema, SearchFilter};
use quorid_formats::ldap::canonical_name;

use super::{
    ber,
    entry::{AttributeSelection, MemberList, entry},
    search_responder::LdapSearchResponder,
    session::Failure,
    subschema::{is_known, resolve},
};

/// Maximum number of entries that the server sorts for an LDAP search without paged results.
pub(super) const SORTED_MAX: usize = 10_000;
/// Number of entries that a sorted LDAP search collects beyond its limit before it sorts the list
/// and drops the excess. With these spare entries, the list is sorted less often.
const SPARE: usize = 256;
/// Number of bytes at the start of an attribute value that count for sorting.
const TEXT_BYTES_MAX: usize = 100;
/// Length byte that stands for a missing text in a cookie.
const MISSING_TEXT: u8 = u8::MAX;
/// Maximum number of attributes by which an LDAP search can sort.
const KEYS_MAX: usize = 10;
/// Matching rules that the server accepts for the sorting of LDAP search results. The rules have no
/// effect, because each attribute has its own order, which ignores case.
const RULES: [&str; 10] = [
    "caseIgnoreOrderingMatch",
    "2.5.13.3",
    "caseExactOrderingMatch",
    "2.5.13.6",
    "integerOrderingMatch",
    "2.5.13.15",
    "generalizedTimeOrderingMatch",
    "2.5.13.28",
    "numericStringOrderingMatch",
    "2.5.13.9",
];
/// LDAP attributes with numeric values, which are sorted as numbers.
const NUMBERS: [&str; 4] = ["uidNumber", "gidNumber", "entryUSN", "shadowExpire"];

/// Sort order that a client requests for LDAP search results.
#[derive(Debug)]
pub(super) struct LdapSortControl {
    pub(super) keys: Vec<LdapSortKey>,
    /// Whether the LDAP search must fail if the server cannot sort the results.
    pub(super) is_critical: bool,
}

#[derive(Debug)]
pub(super) struct LdapSortKey {
    attribute: String,
    /// Name or OID of the matching rule that the client requested.
    rule: Option<String>,
    /// Whether the search results are sorted by this attribute in descending order.
    is_reverse: bool,
}

/// Position of an LDAP entry in sorted search results: the entry's lowest value of each sort
/// attribute, and its id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct LdapSortCursor {
    /// One text from [`sortable`] for each sort key; `None` if the entry lacks that attribute.
    texts: Vec<Option<String>>,
    pub(super) id: ObjectId,
}

/// Reason why the server cannot sort LDAP search results.
#[derive(Debug)]
pub(super) struct LdapSortError {
    pub(super) code: LdapResultCode,
    /// The attribute that caused it, if one did.
    pub(super) attribute: Option<String>,
}

impl LdapSortKey {
    pub(super) fn read(value: StructureTag) -> Option<Self> {
        let mut parts = value.expect_constructed()?.into_iter().peekable();
        Some(Self {
            attribute: ber::text(parts.next()?)?,
            // Both fields are optional: tag 0 is `orderingRule`, and tag 1 is `reverseOrder`.
            rule: match parts.next_if(|part| ber::is_tagged(part, 0)) {
                Some(rule) => Some(ber::text(rule)?),
                None => None,
            },
            is_reverse: parts
                .next_if(|part| ber::is_tagged(part, 1))
                .is_some_and(ber::flag),
        })
    }
}

impl LdapSortControl {
    /// Checks that this server can sort by the requested attributes and matching rules.
    pub(super) fn check(&self, schema: &Schema) -> Result<(), LdapSortError> {
        if !(1..=KEYS_MAX).contains(&self.keys.len()) {
            return Err(LdapSortError {
                code: LdapResultCode::UnwillingToPerform,
                attribute: None,
            });
        }
        for key in &self.keys {
            let name = canonical_name(&key.attribute);
            let is_known = is_known(&key.attribute) || schema.by_ldap_name(name).next().is_some();
            let is_supported =
                |rule: &str| RULES.iter().any(|known| known.eq_ignore_ascii_case(rule));
            let error = |code| LdapSortError {
                code,
                attribute: Some(key.attribute.clone()),
            };
            if !is_known {
                return Err(error(LdapResultCode::NoSuchAttribute));
            }
            if key.rule.as_deref().is_some_and(|rule| !is_supported(rule)) {
                return Err(error(LdapResultCode::InappropriateMatching));
            }
        }
        Ok(())
    }

    fn compare(&self, one: &LdapSortCursor, other: &LdapSortCursor) -> Ordering {
        let texts = one.texts.iter().zip(&other.texts);
        let by_keys = self.keys.iter().zip(texts).map(|(key, (one, other))| {
            let order = match (one, other) {
                (Some(one), Some(other)) => one.cmp(other),
                // Search results without a value for the sort attribute are last, or first in
                // descending order.
                (Some(_), None) => Ordering::Less,
                (None, Some(_)) => Ordering::Greater,
                (None, None) => Ordering::Equal,
            };
            if key.is_reverse {
                order.reverse()
            } else {
                order
            }
        });
        let by_keys = by_keys.fold(Ordering::Equal, Ordering::then);
        by_keys.then(one.id.cmp(&other.id))
    }
}

impl LdapSortCursor {
    /// Encodes the sort position as the cookie for the next page of search results: the id, then
    /// each text after a byte with its length. A missing text is the byte [`MISSING_TEXT`].
    pub(super) fn cookie(&self) -> Vec<u8> {
        let mut cookie = self.id.as_bytes().to_vec();
        for text in &self.texts {
            let text = text.as_deref();
            // A text has at most `TEXT_BYTES_MAX` bytes, so its length is below `MISSING_TEXT`.
            cookie.push(text.map_or(MISSING_TEXT, |text| u8::try_from(text.len()).unwrap_or(0)));
            cookie.extend(text.unwrap_or_default().bytes());
        }
        cookie
    }

    /// Decodes a sort position from the cookie of a page of search results. `None` if the cookie is
    /// invalid.
    pub(super) fn from_cookie(cookie: &[u8]) -> Option<Self> {
        let (id, mut rest) = cookie.split_first_chunk::<16>()?;
        let mut texts = Vec::new();
        while let Some(&length) = rest.split_off_first() {
            if length == MISSING_TEXT {
                texts.push(None);
            } else {
                let text = rest.split_off(..usize::from(length))?;
                texts.push(Some(str::from_utf8(text).ok()?.to_owned()));
            }
        }
        Some(Self {
            texts,
            id: ObjectId::from_bytes(*id),
        })
    }
}

impl LdapSearchResponder<'_> {
    /// Returns the sort positions of the first `count` search results after the position `after`,
    /// and whether more results follow.
    pub(super) async fn first_sorted(
        &mut self,
        filter: SearchFilter,
        order: &LdapSortControl,
        after: Option<&LdapSortCursor>,
        count: usize,
    ) -> Result<(Vec<LdapSortCursor>, bool), Failure> {
        let names: Vec<_> = order.keys.iter().map(|key| key.attribute.clone()).collect();
        let selection = AttributeSelection::new(self.reader.schema(), &names);
        let mut cursors = Vec::new();
        let mut has_more = false;
        let mut search = self.reader.search(filter, None).await?;
        loop {
            let has_ended = search.has_ended();
            // To bound memory, the list is regularly sorted and cut to the first `count` positions.
            if has_ended || cursors.len() >= 2 * count + SPARE {
                cursors.sort_unstable_by(|one, other| order.compare(one, other));
                has_more |= cursors.len() > count;
                cursors.truncate(count);
            }
            if has_ended {
                return Ok((cursors, has_more));
            }
            let objects = self.reader.next(&mut search, usize::MAX).await?;
            for object in objects {
                let cursor = self.cursor_of(order, &selection, &object).await?;
                if after.is_none_or(|after| order.compare(&cursor, after).is_gt()) {
                    cursors.push(cursor);
                }
            }
            self.check_deadline()?;
        }
    }

    /// Computes an object's sort position. `selection` names the sort attributes.
    async fn cursor_of(
        &mut self,
        order: &LdapSortControl,
        selection: &AttributeSelection,
        object: &DirectoryObject,
    ) -> Result<LdapSortCursor, Failure> {
        let found = entry(&self.reader, self.tree, object, selection)?;
        let mut ldap_entry = found.entry;
        for list in &found.lists {
            let lowest = self.lowest_member(list, selection).await?;
            ldap_entry.attributes.push(LdapPartialAttribute {
                atype: list.name.to_owned(),
                vals: lowest.into_iter().map(String::into_bytes).collect(),
            });
        }
        let text = |key: &LdapSortKey| {
            let name = resolve(self.reader.schema(), &key.attribute);
            let mut attributes = ldap_entry.attributes.iter();
            let attribute =
                attributes.find(|attribute| attribute.atype.eq_ignore_ascii_case(name))?;
            let texts = attribute.vals.iter().map(|value| sortable(name, value));
            texts.min()
        };
        Ok(LdapSortCursor {
            texts: order.keys.iter().map(text).collect(),
            id: object.id,
        })
    }

    /// Returns the value that sorts first in a large group's member list, which is read in steps.
    async fn lowest_member(
        &mut self,
        list: &MemberList,
        selection: &AttributeSelection,
    ) -> Result<Option<String>, Failure> {
        let mut lowest: Option<String> = None;
        let mut members = list.members.clone();
        while !members.has_ended() {
            let next = list.next(&self.reader, self.tree, selection, &mut members)?;
            lowest = next
                .into_iter()
                .chain(lowest)
                .min_by_key(|value| sortable(list.name, value.as_bytes()));
            self.check_deadline()?;
            self.reader.wait_for_turn().await;
        }
        Ok(lowest)
    }
}

/// Converts an attribute value to a text that sorts in the same order as the value.
fn sortable(name: &str, value: &[u8]) -> String {
    let text = String::from_utf8_lossy(value);
    // The sort text is shortened before and after its conversion to lower case, because a letter
    // can take more bytes in lower case.
    let mut text = text[..text.floor_char_boundary(TEXT_BYTES_MAX)].to_lowercase();
    text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
    if NUMBERS
        .iter()
        .any(|numeric| numeric.eq_ignore_ascii_case(name))
    {
        // Numbers are padded with zeros to the 20 digits of a `u64`, so that they sort as text.
        format!("{text:0>20}")
    } else {
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cursor(texts: &[Option<&str>], id: u8) -> LdapSortCursor {
        LdapSortCursor {
            texts: texts.iter().map(|text| text.map(str::to_owned)).collect(),
            id: ObjectId::from_bytes([id; 16]),
        }
    }

    #[test]
    fn entries_without_a_value_are_last_and_first_in_descending_order() {
        let key = |is_reverse| LdapSortKey {
            attribute: "sn".to_owned(),
            rule: None,
            is_reverse,
        };
        let [none, lima, silva] =
            [None, Some("lima"), Some("silva")].map(|value| cursor(&[value], 1));
        for (is_reverse, expected) in [
            (false, [&lima, &silva, &none]),
            (true, [&none, &silva, &lima]),
        ] {
            let order = LdapSortControl {
                keys: vec![key(is_reverse)],
                is_critical: false,
            };
            let mut all = [&silva, &none, &lima];
            all.sort_by(|one, other| order.compare(one, other));
            assert_eq!(all, expected);
        }
        assert!(sortable("uidNumber", b"9") < sortable("uidnumber", b"10"));
    }

    #[test]
    fn sort_position_survives_encoding_as_cookie() {
        let long = "é".repeat(TEXT_BYTES_MAX);
        let long = sortable("cn", long.as_bytes());
        for texts in [
            &[][..],
            &[None],
            &[Some("lima"), None, Some(""), Some(&long)],
        ] {
            let cursor = cursor(texts, 7);
            assert_eq!(LdapSortCursor::from_cookie(&cursor.cookie()), Some(cursor));
        }
        assert_eq!(LdapSortCursor::from_cookie(&[7; 15]), None);
        assert_eq!(LdapSortCursor::from_cookie(&[7; 18]), None);
    }
}
