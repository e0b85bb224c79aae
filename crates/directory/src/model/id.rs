//! Ids of objects and requests: 16 bytes, ordered by their bytes.

use std::fmt;
use std::str::FromStr;

use sha2::{Digest as _, Sha256};
use uuid::{Uuid, Variant};

use crate::model::{ChangeAuthor, Revision, Time};

const EXAMPLE: &str = "01890a5d-ac96-774b-bcce-b302099a8057";
/// An example of a request id. It contains the revision 1,000.
const EXAMPLE_REQUEST: &str = "00000000-0000-83e8-bcce-b302099a8057";
/// UUID version of the request ids that stand for idempotency keys. RFC 9562 does not assign it.
const KEY_VERSION: u8 = 15;
const KEY_BYTES_MAX: usize = 255;

/// Id of an account or a group: a UUID that never changes and is never reused.
///
/// The text form is the hyphenated form in lower case.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ObjectId(Uuid);

impl ObjectId {
    /// The lowest id. No object has it, so a scan of all objects starts after it.
    pub(crate) const MIN: Self = Self::from_bytes([0; 16]);

    /// Converts a UUID to an id.
    pub const fn new(uuid: Uuid) -> Self {
        Self(uuid)
    }

    /// Converts 16 bytes to an object id (big-endian, as in RFC 9562).
    pub const fn from_bytes(bytes: [u8; 16]) -> Self {
        Self(Uuid::from_bytes(bytes))
    }

    /// The 16 bytes of the object id. Object ids are ordered by these bytes.
    pub const fn as_bytes(&self) -> &[u8; 16] {
        self.0.as_bytes()
    }

    /// The object id as a UUID.
    pub const fn uuid(&self) -> Uuid {
        self.0
    }
}

impl fmt::Display for ObjectId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.as_hyphenated().fmt(f)
    }
}

impl FromStr for ObjectId {
    type Err = InvalidObjectId;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Ok(Self(parse_hyphenated(text)?))
    }
}

/// Error for a text that is not an object id.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid account ID: {0}; an account ID is a UUID such as {EXAMPLE}")]
pub struct InvalidObjectId(#[from] InvalidUuid);

/// Id of a request: a UUID that the client generates. Every retry of the request has the same id.
///
/// Clients generate UUIDs of version 8. They begin with the highest revision that the client had
/// seen before the request (60 bits, around the version field). The other bits are random, so a
/// request id depends on no clock.
///
/// Clients of version 0.1 generate UUIDs of version 7, which begin with the time on the client's
/// clock. They sort after all UUIDs of version 8, because of their first 48 bits. In version 8,
/// these are the revision without its lower 12 bits: less than 2^40, as no log has 2^52 entries. In
/// version 7, they are at least 2^40, as times before [`EARLIEST`](Self::EARLIEST) are rejected.
///
/// A client can send any text as an *idempotency key* instead. The id is then a hash of that text,
/// so neither the log nor the state contains the names that keys often have. Unlike a UUID, a key
/// can be guessed: knowing it proves nothing about the client.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId([u8; 16]);

/// The revision or the time at which a client generated a request id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RequestEpoch {
    /// Highest revision that the client had seen (in a UUID of version 8).
    Revision(Revision),
    /// Time on the client's clock (in a UUID of version 7).
    Time(Time),
    /// An idempotency key has neither.
    Key,
}

impl RequestId {
    /// Earliest time that a request id of UUID version 7 may contain: 2^40 ms, in November 2004.
    pub const EARLIEST: Time = Time(1 << 40);

    /// Generates a request id from the highest revision that the client has seen and the lower 62
    /// bits of `random`.
    ///
    /// # Panics
    /// If the revision has more than 60 bits, which no log reaches.
    pub fn new(seen: Revision, random: u64) -> Self {
        let Revision(seen) = seen;
        assert!(seen >> 60 == 0, "no log has {seen} entries");
        // The first 64 bits are: the upper 48 bits of `seen`, 4 bits for the UUID version, and the
        // lower 12 bits of `seen`. The builder sets the version and the variant.
        let high_bits = ((seen >> 12) << 16) | (seen & 0xfff);
        let bits = (u128::from(high_bits) << 64) | u128::from(random);
        Self(
            uuid::Builder::from_custom_bytes(bits.to_be_bytes())
                .into_uuid()
                .into_bytes(),
        )
    }

    /// Converts an idempotency key to a request id.
    pub fn from_key(key: &str) -> Result<Self, InvalidIdempotencyKey> {
        if !(1..=KEY_BYTES_MAX).contains(&key.len()) {
            return Err(InvalidIdempotencyKey(key.len()));
        }
        let hash = Sha256::new_with_prefix(b"quorid key\n");
        Ok(Self::from_hash(hash.chain_update(key)))
    }

    /// The id under which the outcome of this client's request is stored. Each client has its own
    /// idempotency keys, whichever credentials it uses. A UUID is the same for all clients.
    #[must_use]
    pub fn scoped_to(self, client: &ChangeAuthor) -> Self {
        if !self.is_key() {
            return self;
        }
        let hash = Sha256::new_with_prefix(b"quorid scoped key\n").chain_update(self.0);
        Self::from_hash(match client {
            ChangeAuthor::Unauthenticated => hash.chain_update([0]),
            ChangeAuthor::Admin(name) => hash.chain_update([1]).chain_update(name.as_str()),
            ChangeAuthor::Account(id) => hash.chain_update([2]).chain_update(id.as_bytes()),
        })
    }

    fn from_hash(hash: Sha256) -> Self {
        let digest = hash.finalize();
        let mut bytes = *digest.first_chunk::<16>().expect("SHA-256 gives 32 bytes");
        bytes[6] = (KEY_VERSION << 4) | (bytes[6] & 0xf);
        Self(bytes)
    }

    /// Whether the id stands for an idempotency key.
    pub const fn is_key(&self) -> bool {
        self.0[6] >> 4 == KEY_VERSION
    }

    /// Converts 16 stored bytes to a request id. They must be a UUID of version 7 or 8, or stand
    /// for an idempotency key.
    pub fn from_bytes(bytes: [u8; 16]) -> Result<Self, InvalidRequestId> {
        if Self(bytes).is_key() {
            return Ok(Self(bytes));
        }
        Self::from_uuid(Uuid::from_bytes(bytes))
    }

    /// Converts a UUID to a request id. It must be of version 7 or 8.
    pub fn from_uuid(uuid: Uuid) -> Result<Self, InvalidRequestId> {
        let version = uuid.get_version_num();
        if uuid.get_variant() != Variant::RFC4122 {
            return Err(InvalidUuid::Variant(uuid).into());
        }
        if !matches!(version, 7 | 8) {
            return Err(InvalidUuid::Version { uuid, version }.into());
        }
        Ok(Self(uuid.into_bytes()))
    }

    /// The 16 bytes of the request id. Request ids are ordered by these bytes.
    pub const fn as_bytes(&self) -> &[u8; 16] {
        &self.0
    }

    /// The request id as a UUID.
    pub const fn uuid(&self) -> Uuid {
        Uuid::from_bytes(self.0)
    }

    /// The revision or time at which the client generated the request id.
    pub const fn made_at(&self) -> RequestEpoch {
        if self.is_key() {
            return RequestEpoch::Key;
        }
        let [a, b, c, d, e, f, g, h, ..] = self.0;
        let high_bits = u64::from_be_bytes([a, b, c, d, e, f, g, h]);
        // The 48 bits before the version field are a time, or the upper bits of a revision whose
        // lower 12 bits follow that field.
        let before_version = high_bits >> 16;
        let version = (high_bits >> 12) & 0xf;
        if version == 7 {
            return RequestEpoch::Time(Time(before_version));
        }
        RequestEpoch::Revision(Revision((before_version << 12) | (high_bits & 0xfff)))
    }
}

impl fmt::Display for RequestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.uuid().as_hyphenated().fmt(f)
    }
}

impl FromStr for RequestId {
    type Err = InvalidRequestId;

    /// Also accepts the text of an id that stands for a key, so that a plan can pass it on.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Self::from_bytes(parse_hyphenated(text)?.into_bytes())
    }
}

/// Error for a text or bytes that are not a valid request id.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "invalid request ID: {0}; a request ID is a version 8 UUID that begins with the last revision \
     seen, such as {EXAMPLE_REQUEST}; generate one for each request, and reuse it for retries; \
     or send `key:` followed by any text"
)]
pub struct InvalidRequestId(#[from] InvalidUuid);

/// Error for an idempotency key that is empty or too long.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the idempotency key has {0} bytes; use 1 to {KEY_BYTES_MAX}")]
pub struct InvalidIdempotencyKey(usize);

/// Reason why a text or bytes are not a valid UUID.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
enum InvalidUuid {
    #[error("{0} bytes instead of {LENGTH}")]
    Length(usize),
    #[error("no hyphen at position {0}")]
    NoHyphen(usize),
    #[error("no hexadecimal digit at position {0}")]
    NoDigit(usize),
    #[error(transparent)]
    Malformed(#[from] uuid::Error),
    #[error("{0} is not an RFC 9562 UUID")]
    Variant(Uuid),
    #[error("{uuid} is a UUID of version {version}, not 8 (or 7, as older clients send it)")]
    Version { uuid: Uuid, version: usize },
}

const LENGTH: usize = uuid::fmt::Hyphenated::LENGTH;

/// Parses a UUID in its hyphenated form only, so that each id has one spelling, except for the case
/// of its letters.
fn parse_hyphenated(text: &str) -> Result<Uuid, InvalidUuid> {
    if text.len() != LENGTH {
        return Err(InvalidUuid::Length(text.len()));
    }
    for (index, byte) in text.bytes().enumerate() {
        let hyphen_here = matches!(index, 8 | 13 | 18 | 23);
        let position = index + 1;
        if hyphen_here && byte != b'-' {
            return Err(InvalidUuid::NoHyphen(position));
        }
        if !hyphen_here && !byte.is_ascii_hexdigit() {
            return Err(InvalidUuid::NoDigit(position));
        }
    }
    Ok(Uuid::try_parse(text)?)
}
