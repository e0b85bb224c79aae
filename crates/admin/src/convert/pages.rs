//! Page sizes and page tokens of gRPC list requests.
//!
//! A page token wraps a position in a list. Each list has a [`PageTokenFormat`] constant, which
//! converts its position to bytes and back. [`PageTokenFormat::token`] describes the wrapping.

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use quorid_directory::{
    AttributeNumber, GROUP_NAME, LOGIN_NAME, ObjectId, ObjectKind, Revision, Time, TokenId,
    UniqueValueKey, UsernameReservation, events::EventId,
};
use quorid_service::{AccountCursor, MembershipCursor, ObjectHistoryCursor, reports};

use super::RequestError;

/// Maximum number of entries on a page of a gRPC list response, which is also the default.
const PAGE_SIZE_MAX: usize = 1000;
/// Length of an [`ObjectId`] in a page token.
const ID_BYTES: usize = 16;

/// Parses the page size of a gRPC list request.
pub(crate) fn page_size(requested: i32) -> Result<usize, RequestError> {
    match usize::try_from(requested) {
        Ok(0) => Ok(PAGE_SIZE_MAX),
        Ok(size) => Ok(size.min(PAGE_SIZE_MAX)),
        Err(_) => Err(RequestError::PageSize(requested)),
    }
}

/// Format of the page tokens of one list, whose positions have the type `Cursor`.
pub(crate) struct PageTokenFormat<Cursor> {
    /// First byte of the list's tokens. A token for another list is rejected. A new token format
    /// needs a new value.
    list: u8,
    encode: fn(&Cursor) -> Vec<u8>,
    decode: fn(&[u8]) -> Option<Cursor>,
}

pub(crate) const ACCOUNTS: PageTokenFormat<AccountCursor> = PageTokenFormat {
    list: 1,
    // The position is the last id, followed by the byte 1 if `is_blind`: the filter needs an
    // attribute that is hidden from the caller, and has matched nothing so far.
    encode: |next| {
        let suffix: &[u8] = if next.is_blind { &[1] } else { &[] };
        [&next.after.as_bytes()[..], suffix].concat()
    },
    decode: |cursor| {
        let (id, suffix) = cursor.split_at_checked(ID_BYTES)?;
        let after = object_id(id)?;
        let is_blind = match suffix {
            [] => false,
            [1] => true,
            _ => return None,
        };
        Some(AccountCursor { after, is_blind })
    },
};

pub(crate) const GROUPS: PageTokenFormat<UniqueValueKey> = PageTokenFormat {
    list: 2,
    encode: |name| name.key.clone(),
    decode: |key| Some(unique_key(GROUP_NAME, key)),
};

pub(crate) const MEMBERS: PageTokenFormat<(ObjectKind, ObjectId)> = PageTokenFormat {
    list: 3,
    encode: |(kind, id)| [&[kind.byte()], &id.as_bytes()[..]].concat(),
    decode: |member| {
        let (kind, id) = member.split_first()?;
        Some((ObjectKind::from_byte(*kind)?, object_id(id)?))
    },
};

/// The position is the index of a group in the request, followed by one as for [`MEMBERS`].
pub(crate) const MEMBERSHIPS: PageTokenFormat<MembershipCursor> = PageTokenFormat {
    list: 20,
    encode: |last| {
        [
            &last.group.to_be_bytes()[..],
            &(MEMBERS.encode)(&last.member),
        ]
        .concat()
    },
    decode: |cursor| {
        let (group, member) = cursor.split_first_chunk()?;
        Some(MembershipCursor {
            group: u32::from_be_bytes(*group),
            member: (MEMBERS.decode)(member)?,
        })
    },
};

/// An object's history merges its `own` changes with changes of other objects that `mention` it.
/// The position is the next revision of each, or 0 if there is none.
pub(crate) const HISTORY: PageTokenFormat<ObjectHistoryCursor> = PageTokenFormat {
    list: 4,
    encode: |next| {
        let number =
            |revision: Option<Revision>| revision.map_or(0, |revision| revision.0).to_be_bytes();
        [number(next.own), number(next.mention)].concat()
    },
    decode: |cursor| {
        let (own, mention) = cursor.split_first_chunk::<8>()?;
        let revision =
            |bytes| Some(Revision(u64::from_be_bytes(bytes))).filter(|revision| revision.0 != 0);
        let own = revision(*own);
        let mention = revision(mention.try_into().ok()?);
        Some(ObjectHistoryCursor { own, mention })
    },
};

/// The position in a search of the history is the newest revision that is left to examine.
pub(crate) const CHANGES: PageTokenFormat<Revision> = PageTokenFormat {
    list: 22,
    encode: |until| until.0.to_be_bytes().to_vec(),
    decode: |until| Some(Revision(u64::from_be_bytes(until.try_into().ok()?))),
};

/// The position in a search of the event log is the last event that was examined.
pub(crate) const EVENTS: PageTokenFormat<EventId> = PageTokenFormat {
    list: 30,
    encode: |id| [&id.revision.0.to_be_bytes()[..], &id.index.to_be_bytes()].concat(),
    decode: |id| {
        let (revision, index) = id.split_first_chunk()?;
        Some(EventId {
            revision: Revision(u64::from_be_bytes(*revision)),
            index: u32::from_be_bytes(index.try_into().ok()?),
        })
    },
};

pub(crate) const DELETED: PageTokenFormat<ObjectId> = PageTokenFormat {
    list: 5,
    encode: |id| id.as_bytes().to_vec(),
    decode: object_id,
};

pub(crate) const RESERVED_NAMES: PageTokenFormat<UsernameReservation> = PageTokenFormat {
    list: 6,
    encode: |last| [last.owner.as_bytes().as_slice(), &last.key.key].concat(),
    decode: |reserved| {
        let (owner, key) = reserved.split_at_checked(ID_BYTES)?;
        let owner = object_id(owner)?;
        let key = unique_key(LOGIN_NAME, key);
        Some(UsernameReservation { owner, key })
    },
};

pub(crate) const TOKENS: PageTokenFormat<(ObjectId, TokenId)> = PageTokenFormat {
    list: 7,
    encode: |(account, id)| [&account.as_bytes()[..], id.as_bytes()].concat(),
    decode: |last| {
        let (account, id) = last.split_at_checked(ID_BYTES)?;
        let id = TokenId::from_bytes(id.try_into().ok()?);
        Some((object_id(account)?, id))
    },
};

/// The position is an account id, encoded as for [`DELETED`].
pub(crate) const INVITATIONS: PageTokenFormat<ObjectId> = PageTokenFormat { list: 8, ..DELETED };

/// The position includes the `point` in history that the access report describes, so that all pages
/// describe the same one.
pub(crate) const ACCESS: PageTokenFormat<reports::Cursor> = PageTokenFormat {
    list: 9,
    encode: |reports::Cursor { point, after }| {
        let revision = point.revision.0.to_be_bytes();
        let time = point.time.0.to_be_bytes();
        [&revision[..], &time, after.as_bytes()].concat()
    },
    decode: |cursor| {
        let (revision, rest) = cursor.split_first_chunk()?;
        let (time, after) = rest.split_first_chunk()?;
        let point = reports::Point {
            revision: Revision(u64::from_be_bytes(*revision)),
            time: Time(u64::from_be_bytes(*time)),
        };
        Some(reports::Cursor {
            point,
            after: object_id(after)?,
        })
    },
};

pub(crate) const LOGINS: PageTokenFormat<EventId> = PageTokenFormat {
    list: 30,
    encode: |before| before.to_string().into_bytes(),
    decode: |before| str::from_utf8(before).ok()?.parse().ok(),
};

pub(crate) const OFFBOARDINGS: PageTokenFormat<(Time, ObjectId)> = PageTokenFormat {
    list: 21,
    encode: |(time, user)| [&time.0.to_be_bytes()[..], user.as_bytes()].concat(),
    decode: |cursor| {
        let (time, user) = cursor.split_first_chunk()?;
        Some((Time(u64::from_be_bytes(*time)), object_id(user)?))
    },
};

impl<Cursor> PageTokenFormat<Cursor> {
    /// Creates the token for the page after the position `next`; an empty text if there is no such
    /// page.
    ///
    /// A token is base64url without padding: number of the list (1 byte), position in the list,
    /// CRC-32 of both (4 bytes, big-endian).
    pub(crate) fn token(&self, next: Option<Cursor>) -> String {
        let Some(next) = next else {
            return String::new();
        };
        let mut bytes = [vec![self.list], (self.encode)(&next)].concat();
        bytes.extend_from_slice(&crc32fast::hash(&bytes).to_be_bytes());
        URL_SAFE_NO_PAD.encode(bytes)
    }

    /// Parses a page token. `None` if the token is empty, which means the first page.
    pub(crate) fn start(&self, token: &str) -> Result<Option<Cursor>, RequestError> {
        if token.is_empty() {
            return Ok(None);
        }
        let why = "the cursor (page token) is invalid for this list; send the one from the previous \
            page unchanged, or none for the first page";
        let invalid = || RequestError::PageToken(why.to_owned());
        self.position(token).map(Some).ok_or_else(invalid)
    }

    /// The position in a token. `None` if the token is damaged or belongs to another list.
    fn position(&self, token: &str) -> Option<Cursor> {
        let bytes = URL_SAFE_NO_PAD.decode(token).ok()?;
        let (content, crc) = bytes.split_last_chunk::<4>()?;
        if crc32fast::hash(content).to_be_bytes() != *crc {
            return None;
        }
        let (list, position) = content.split_first()?;
        if *list != self.list {
            return None;
        }
        (self.decode)(position)
    }
}

fn object_id(bytes: &[u8]) -> Option<ObjectId> {
    bytes.try_into().ok().map(ObjectId::from_bytes)
}

fn unique_key(attribute: AttributeNumber, key: &[u8]) -> UniqueValueKey {
    let key = key.to_vec();
    UniqueValueKey { attribute, key }
}
