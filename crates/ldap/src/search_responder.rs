//! Sending of LDAP search results. The entry of a large group is sent in parts.

use std::time::Duration;

use ldap3_lber::structures::{Integer, Tag};
use ldap3_proto::proto::{LdapMsg, LdapOp, LdapResultCode, LdapSearchResultEntry};
use quorid_directory::DirectoryObject;
use quorid_formats::ldap::dn::Dn;
use quorid_service::{Reader, ServiceError};
use tokio::time::Instant;

use super::{
    ber::{self, ENTRY, HEAD, OCTETS, SEQUENCE, SET},
    connection::LdapMessageStream,
    controls::{LdapDereferenceSpec, deref_response},
    entry::{AttributeSelection, MemberList, ObjectEntry, entry, entry_to_stream},
    results::LdapError,
    session::Failure,
    tree::{DnTarget, LdapTreeLayout},
};

/// Maximum number of referenced entries that an LDAP dereference control returns for one entry.
const DEREFS_MAX: usize = 1_000;
/// Maximum size in bytes of the LDAP dereference control that is returned for one entry.
const DEREF_BYTES_MAX: usize = 1024 * 1024;

/// State of an LDAP search while the server sends the results.
pub(super) struct LdapSearchResponder<'a> {
    pub(super) wire: &'a mut LdapMessageStream,
    /// Message id of the search request.
    pub(super) id: i32,
    pub(super) reader: Reader,
    pub(super) tree: &'a LdapTreeLayout,
    pub(super) selection: AttributeSelection,
    /// What the dereference control requests: attributes of the entries to which a result refers.
    pub(super) derefs: Vec<LdapDereferenceSpec>,
    /// Whether that control is critical, so that too many references fail the search.
    pub(super) needs_derefs: bool,
    pub(super) deadline: Instant,
}

impl LdapSearchResponder<'_> {
    /// Computes the deadline of an LDAP search from the client's time limit in seconds, but at most
    /// `max` from now. A client that sends 0 sets no limit of its own.
    pub(super) fn search_deadline(seconds: i32, max: Duration) -> Instant {
        let time_limit = match u64::try_from(seconds) {
            Ok(seconds @ 1..) => Duration::from_secs(seconds).min(max),
            Ok(0) | Err(_) => max,
        };
        Instant::now() + time_limit
    }

    /// Fails if the client has disconnected or the LDAP search has exceeded its time limit.
    pub(super) fn check_deadline(&self) -> Result<(), Failure> {
        if self.wire.has_hung_up() {
            return Err(Failure::Disconnected);
        }
        if Instant::now() > self.deadline {
            let why =
                "the search took too long: use a more specific filter or an indexed attribute";
            return Err(LdapError::new(LdapResultCode::TimeLimitExceeded, why).into());
        }
        Ok(())
    }

    pub(super) async fn send(&mut self, entry: LdapSearchResultEntry) -> Result<(), Failure> {
        self.wire.feed(ber::entry_message(self.id, &entry)).await
    }

    /// Sends the LDAP entry of an account or group as a search result.
    pub(super) async fn send_object(&mut self, object: &DirectoryObject) -> Result<(), Failure> {
        let derefs = match self.deref_values(object)? {
            Some(values) => values,
            // The references exceed the limits of the dereference control.
            None if self.needs_derefs => {
                // After the error `unavailableCriticalExtension`, LDAP clients request the group's
                // members and look them up one by one.
                let why = "the entry has too many references for the dereference control";
                let code = LdapResultCode::UnavailableCriticalExtension;
                return Err(LdapError::new(code, why).into());
            }
            None => Vec::new(),
        };
        // An entry that is sent in pieces has no controls, so `entry_to_stream` is used only if
        // there is no dereference control to attach.
        let found = if derefs.is_empty() {
            entry_to_stream(&self.reader, self.tree, object, &self.selection)?
        } else {
            entry(&self.reader, self.tree, object, &self.selection)?
        };
        if !found.lists.is_empty() {
            return self.send_in_pieces(found).await;
        }
        if derefs.is_empty() {
            return self.send(found.entry).await;
        }
        let entry = LdapOp::SearchResultEntry(found.entry);
        let message = LdapMsg::new_with_ctrls(self.id, entry, vec![deref_response(&derefs)]);
        self.wire.feed(message).await
    }

    /// Sends an LDAP entry with long member lists. The message begins with its total length, so the
    /// server reads the lists twice instead of holding them in memory.
    ///
    /// Each part in capitals starts with `HEAD` bytes for its tag and length:
    ///
    /// ```text
    /// SEQUENCE { id, ENTRY { OCTETS dn, SEQUENCE { attribute, ... } } }
    /// attribute: SEQUENCE { OCTETS name, SET { OCTETS value, ... } }
    /// ```
    async fn send_in_pieces(&mut self, found: ObjectEntry) -> Result<(), Failure> {
        let ObjectEntry { entry, lists } = found;
        let short_attributes = entry.attributes.into_iter().map(Tag::from);
        let short_attributes: Vec<_> = short_attributes.flat_map(ber::to_bytes).collect();
        // First pass: measure each list.
        let mut sent_lists = Vec::new();
        let mut attributes_bytes = short_attributes.len();
        for list in &lists {
            let length = self.measure_values(list).await?;
            // An attribute without values is left out, as in an entry that is sent whole.
            if length > 0 {
                attributes_bytes += HEAD + (HEAD + list.name.len()) + (HEAD + length);
                sent_lists.push((list, length));
            }
        }
        // Send the start of the message, up to the end of the short attributes.
        let dn_bytes = HEAD + entry.dn.len();
        let id = ber::to_bytes(Tag::Integer(Integer {
            inner: self.id.into(),
            ..Integer::default()
        }));
        let entry_bytes = dn_bytes + HEAD + attributes_bytes;
        let prefix = [
            &head(SEQUENCE, id.len() + HEAD + entry_bytes)?[..],
            &id,
            &head(ENTRY, entry_bytes)?,
            &head(OCTETS, entry.dn.len())?,
            entry.dn.as_bytes(),
            &head(SEQUENCE, attributes_bytes)?,
            &short_attributes,
        ];
        self.wire.feed(prefix.concat()).await?;
        // Second pass: send each list. `reader` reads one fixed revision, so the lengths still
        // hold.
        for (list, length) in sent_lists {
            let attribute_bytes = (HEAD + list.name.len()) + (HEAD + length);
            let prefix = [
                &head(SEQUENCE, attribute_bytes)?[..],
                &head(OCTETS, list.name.len())?,
                list.name.as_bytes(),
                &head(SET, length)?,
            ];
            self.wire.feed(prefix.concat()).await?;
            let mut members = list.members.clone();
            while !members.has_ended() {
                let next = list.next(&self.reader, self.tree, &self.selection, &mut members);
                // The first part of the LDAP entry has already been sent, so an error can only
                // close the connection.
                let next = next.map_err(|_| Failure::Disconnected)?;
                let mut piece = Vec::new();
                for value in next {
                    piece.extend(head(OCTETS, value.len())?);
                    piece.extend(value.into_bytes());
                }
                self.wire.feed(piece).await?;
                self.reader.wait_for_turn().await;
            }
        }
        Ok(())
    }

    /// Reads a member list, and returns the total size of its encoded values in bytes.
    async fn measure_values(&mut self, list: &MemberList) -> Result<usize, Failure> {
        let mut members = list.members.clone();
        let mut length = 0;
        while !members.has_ended() {
            let next = list.next(&self.reader, self.tree, &self.selection, &mut members)?;
            length += next.iter().map(|value| HEAD + value.len()).sum::<usize>();
            self.check_deadline()?;
            self.reader.wait_for_turn().await;
        }
        Ok(length)
    }

    /// Encodes the values of the LDAP dereference control for an object: attributes of the entries
    /// to which it refers. `None` if it has too many references, or if the control would have to
    /// list the members of a large group.
    fn deref_values(&self, object: &DirectoryObject) -> Result<Option<Vec<Vec<u8>>>, ServiceError> {
        let mut values = Vec::new();
        let mut bytes = 0;
        for LdapDereferenceSpec {
            attribute,
            selection,
        } in &self.derefs
        {
            let reference_attribute =
                AttributeSelection::new(self.reader.schema(), std::slice::from_ref(attribute));
            let referrer = entry(&self.reader, self.tree, object, &reference_attribute)?;
            let attributes = referrer.entry.attributes.into_iter();
            let dns: Vec<_> = attributes.flat_map(|attribute| attribute.vals).collect();
            if !referrer.lists.is_empty() || dns.len() + values.len() > DEREFS_MAX {
                return Ok(None);
            }
            for dn in dns {
                let Some(referenced) = self.referenced_entry(&dn, selection)? else {
                    continue;
                };
                // Without its member lists, a large group would look empty to the client.
                if !referenced.lists.is_empty() {
                    return Ok(None);
                }
                let attributes = referenced.entry.attributes.into_iter();
                let attributes: Vec<_> = attributes.map(Tag::from).collect();
                let mut parts = vec![ber::octets(attribute.as_str()), ber::octets(dn)];
                if !attributes.is_empty() {
                    parts.push(ber::tagged(0, ber::sequence(attributes)));
                }
                let value = ber::to_bytes(ber::sequence(parts));
                bytes += value.len();
                if bytes > DEREF_BYTES_MAX {
                    return Ok(None);
                }
                values.push(value);
            }
        }
        Ok(Some(values))
    }

    /// Returns the selected attributes of the LDAP entry with the DN `dn`, to which another entry
    /// refers. `None` if the DN is invalid or the entry does not exist.
    fn referenced_entry(
        &self,
        dn: &[u8],
        selection: &AttributeSelection,
    ) -> Result<Option<ObjectEntry>, ServiceError> {
        let dn = std::str::from_utf8(dn)
            .ok()
            .and_then(|dn| Dn::parse(dn).ok());
        let Some(DnTarget::Object(_, selector)) = dn.map(|dn| self.tree.entry_kind(&dn)) else {
            return Ok(None);
        };
        let Some(object) = self.reader.find(&selector)? else {
            return Ok(None);
        };
        entry(&self.reader, self.tree, &object, selection).map(Some)
    }
}

/// Encodes the tag and length of a BER value. Fails if the length does not fit into four bytes.
fn head(tag: u8, length: usize) -> Result<[u8; HEAD], LdapError> {
    let length = u32::try_from(length).map_err(|_| {
        let why = "the entry is too large: request fewer attributes";
        LdapError::new(LdapResultCode::AdminLimitExceeded, why)
    })?;
    Ok(ber::encode_header(tag, length))
}
