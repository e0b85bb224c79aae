//! The data model that all features share: objects, attributes, the schema, names, ids and search
//! filters. Rules of a single feature do not belong here.
//!
//! This file has the basic types: revisions, times, IP addresses, password hashes and authors.
//!
//! **Invariant:** an attribute is defined by one row: in `schema/builtin.rs`, or in the replicated
//! table of custom attributes. Other code names an attribute only if it gives it a meaning, such as
//! `disabled` or `redirect_uri`. A test sets, exports and imports each row
//! (`crates/quorid/tests/commands/attributes.rs`).
//!
//! **Invariant:** a built-in attribute with a number above 25 *yields its name*: if a custom
//! attribute has the same name, the built-in one is renamed. So code finds it by number, with
//! `Schema::by_builtin_name` or, in a client, with `Names` of `admin`.
//!
//! docs/decisions/objects.md has the reasons.

pub(crate) mod definition;
pub(crate) mod edit;
pub(crate) mod filter;
pub(crate) mod id;
pub(crate) mod invalid_name;
pub(crate) mod name;
pub(crate) mod numbers;
pub(crate) mod object;
pub(crate) mod profile;
pub(crate) mod reference;
pub(crate) mod schema;
pub(crate) mod spelling;
pub(crate) mod syntax;
pub(crate) mod value;

use core::net::{IpAddr, SocketAddr};
use std::{
    fmt,
    time::{Duration, UNIX_EPOCH},
};

use self::id::ObjectId;

pub(crate) const MINUTE_MS: u64 = 60 * 1_000;
pub(crate) const HOUR_MS: u64 = 60 * MINUTE_MS;
pub(crate) const DAY_MS: u64 = 24 * HOUR_MS;

/// A revision of the directory: the log index of the last command that changed it. It is 0 before
/// the first command.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Revision(pub u64);

impl fmt::Display for Revision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Revision {
    /// ETag of an object with this version: the revision in lower-case hexadecimal.
    #[must_use]
    pub fn etag(self) -> String {
        format!("{:x}", self.0)
    }
}

/// A point in time, in Unix milliseconds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Time(pub u64);

impl Time {
    /// The expiry time of something that never expires.
    pub const NEVER: Self = Self(u64::MAX);

    /// The time that is `ms` milliseconds later.
    #[must_use]
    pub const fn after(self, ms: u64) -> Self {
        Self(self.0.saturating_add(ms))
    }

    /// Midnight (UTC) at the start of the day that contains this time.
    #[must_use]
    pub const fn day(self) -> Self {
        Self(self.0 - self.0 % DAY_MS)
    }
}

/// Formats the time by RFC 3339 in UTC, such as `2026-12-19T18:26:38Z`. Milliseconds are omitted if
/// they are zero.
impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        /// End of the year 9999, the last year that RFC 3339 can express.
        const LAST: u64 = 253_402_300_799_999;
        let ms = self.0.min(LAST);
        let time = UNIX_EPOCH + Duration::from_millis(ms);
        match ms % 1_000 {
            0 => humantime::format_rfc3339_seconds(time).fmt(f),
            _ => humantime::format_rfc3339_millis(time).fmt(f),
        }
    }
}

/// Network address from which a request came: 1 to 64 bytes of printable ASCII without spaces.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClientAddress(String);

impl ClientAddress {
    /// Maximum length of a client address in bytes.
    pub const BYTES_MAX: usize = 64;
    /// Marks the server itself. A client on the same host does not match it, because the address of
    /// a request includes a port. Stored records depend on the text.
    const SERVER: &str = "127.0.0.1";

    /// Parses a client's network address. Checks only its length and characters.
    pub fn parse(text: &str) -> Result<Self, InvalidClientAddress> {
        if text.is_empty() || text.len() > Self::BYTES_MAX {
            return Err(InvalidClientAddress::Length { bytes: text.len() });
        }
        match first_not_graphic(text) {
            Some(position) => Err(InvalidClientAddress::Character { position }),
            None => Ok(Self(text.to_owned())),
        }
    }

    /// The client's IP address; `None` if the text has none.
    pub fn ip(&self) -> Option<IpAddr> {
        let with_port = self.0.parse().map(|address: SocketAddr| address.ip());
        with_port.or_else(|_| self.0.parse()).ok()
    }

    /// The address for display. The port is omitted because it is not informative, and is 0 behind
    /// most reverse proxies.
    pub fn without_port(&self) -> String {
        self.ip()
            .map_or_else(|| self.0.clone(), |ip| ip.to_string())
    }

    /// The address without its port and, for IPv6, without the 64 bits that a host chooses itself.
    /// `None` unless the text is an IP address with a port, so also for the server's own commands.
    pub(crate) fn host(&self) -> Option<IpAddr> {
        let address: SocketAddr = self.0.parse().ok()?;
        Some(match address.ip().to_canonical() {
            v4 @ IpAddr::V4(_) => v4,
            // The shifts keep the /64 prefix, and zero the rest.
            IpAddr::V6(v6) => IpAddr::V6((v6.to_bits() >> 64 << 64).into()),
        })
    }

    /// Placeholder for an unknown client address.
    pub fn unknown() -> Self {
        Self("-".to_owned())
    }

    /// Marks a command that a server proposes on its own. Its principal is unauthenticated, so it
    /// has no permissions.
    pub fn server() -> Self {
        Self(Self::SERVER.to_owned())
    }

    /// The client's network address as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for ClientAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Error for a text that is not a client address.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidClientAddress {
    /// The client address is empty or too long.
    #[error(
        "the client address is {bytes} bytes long; it must be 1 to {} bytes",
        ClientAddress::BYTES_MAX
    )]
    Length {
        /// Length of the client address in bytes.
        bytes: usize,
    },
    /// The client address contains a character that is not printable ASCII.
    #[error(
        "the client address has a character at position {position} that is not printable ASCII; it must be an IP \
         address, with or without a port"
    )]
    Character {
        /// Position of the invalid character in the client address, counted from 1.
        position: usize,
    },
}

/// A stored password hash: `$argon2id$v=19$...`, or a hash from another program, such as `$6$...`
/// or `{SSHA}...`. It has 1 to 256 bytes of printable ASCII. The `Debug` output does not contain
/// it.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct StoredHash(String);

impl StoredHash {
    /// Maximum length of a password hash in bytes.
    pub const BYTES_MAX: usize = 256;

    /// Parses a password hash. Checks its length, its characters and how it begins, but not whether
    /// the server supports the hash algorithm.
    pub fn parse(text: &str) -> Result<Self, InvalidStoredHash> {
        if text.is_empty() || text.len() > Self::BYTES_MAX {
            return Err(InvalidStoredHash::Length { bytes: text.len() });
        }
        if !text.starts_with(['$', '{']) {
            return Err(InvalidStoredHash::Shape);
        }
        match first_not_graphic(text) {
            Some(position) => Err(InvalidStoredHash::Character { position }),
            None => Ok(Self(text.to_owned())),
        }
    }

    /// The password hash as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for StoredHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Verifier(..)")
    }
}

/// Error for a text that is not a password hash. The error messages do not contain the text.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidStoredHash {
    /// The password hash is empty or too long.
    #[error(
        "the password verifier is {bytes} bytes long; it must be 1 to {} bytes",
        StoredHash::BYTES_MAX
    )]
    Length {
        /// Length of the password hash in bytes.
        bytes: usize,
    },
    /// The text does not begin with `$` or `{`, as password hashes do.
    #[error(
        "password verifier is not a password hash; it must look like `$argon2id$v=19$m=...` or \
         `{{SSHA}}...`"
    )]
    Shape,
    /// The password hash contains a character that is not printable ASCII.
    #[error(
        "the password verifier has a character at position {position} that is not printable ASCII; it must look like \
         `$argon2id$v=19$m=...`"
    )]
    Character {
        /// Position of the invalid character in the password hash, counted from 1.
        position: usize,
    },
}

/// Common name of a certificate's subject: at most 64 characters (X.520), without control
/// characters.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CommonName(String);

impl CommonName {
    /// Maximum length of a common name in characters.
    pub const CHARS_MAX: usize = 64;

    /// Converts the common name in a certificate. A long name is truncated and control characters
    /// are replaced. That is safe because the name is only displayed and grants no permissions.
    pub fn from_certificate(common_name: &str) -> Self {
        let chars = common_name.chars().take(Self::CHARS_MAX);
        let chars = chars.map(|c| if c.is_control() { '\u{fffd}' } else { c });
        Self(chars.collect())
    }

    /// The common name of the certificate as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for CommonName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The author of a change.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ChangeAuthor {
    /// The author is an unauthenticated client, or the server: see
    /// [`ChangeMetadata::is_by_server`].
    Unauthenticated,
    /// The author is an admin with a client certificate of this name.
    Admin(CommonName),
    /// The author is the account with this id. The account may have been deleted since.
    Account(ObjectId),
}

/// Formats the author of a change for messages: `anyone`, `operator ana` or `account 0189...`.
impl fmt::Display for ChangeAuthor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unauthenticated => f.write_str("anyone"),
            Self::Admin(name) => write!(f, "operator {name}"),
            Self::Account(id) => write!(f, "account {id}"),
        }
    }
}

/// Time, author and client address of a change.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ChangeMetadata {
    /// Time of the change, on the directory's clock.
    pub time: Time,
    /// Author of the change, as stored. Readers get [`Self::author`].
    pub actor: ChangeAuthor,
    /// Network address of the client that requested the change, as stored. Readers get
    /// [`Self::address`].
    pub client: ClientAddress,
}

impl ChangeMetadata {
    /// Machine-readable name of the server as an author.
    pub const SERVER: &str = "server";
    /// Display name of the server as an author. The space distinguishes it from any username.
    pub const SERVER_LABEL: &str = "the server";

    /// Whether a server has made the change on its own, without a client request.
    pub fn is_by_server(&self) -> bool {
        self.actor == ChangeAuthor::Unauthenticated && self.client.as_str() == ClientAddress::SERVER
    }

    /// The machine-readable author: `server`, `anyone`, `operator ana` or `account 0189...`.
    pub fn author(&self) -> String {
        if self.is_by_server() {
            Self::SERVER.to_owned()
        } else {
            self.actor.to_string()
        }
    }

    /// The author's network address. The server has none.
    pub fn address(&self) -> Option<&ClientAddress> {
        (!self.is_by_server()).then_some(&self.client)
    }
}

/// The first characters of a text, to limit its size in an error or a stored record.
pub(crate) fn truncate(text: &str, chars_max: usize) -> String {
    text.chars().take(chars_max).collect()
}

/// Position of the first character that is not visible ASCII, counted from 1.
fn first_not_graphic(text: &str) -> Option<usize> {
    text.chars()
        .position(|character| !character.is_ascii_graphic())
        .map(|index| index + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_shown_as_a_date_and_a_time_of_day() {
        for (ms, text) in [
            (0, "1970-01-01T00:00:00Z"),
            (1_795_000_000_000, "2026-11-18T11:06:40Z"),
            (1_795_000_000_042, "2026-11-18T11:06:40.042Z"),
            (u64::MAX, "9999-12-31T23:59:59.999Z"),
        ] {
            assert_eq!(Time(ms).to_string(), text);
        }
    }
}
