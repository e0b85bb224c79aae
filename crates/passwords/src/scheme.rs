//! Password hash formats that can be verified: the Argon2id hashes that this server creates, and
//! imported hashes of other programs.
//!
//! The parameters in a stored hash determine the cost of a password check, and any client can cause
//! a check by sending a password. So each scheme has a maximum cost.

mod apr1;
mod django;
mod phpass;
mod recognize;

use std::ops::RangeInclusive;

use argon2::{Algorithm, Params, PasswordHash, Version};
use base64::{
    Engine as _, alphabet,
    engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig},
};
use base64ct::{Base64ShaCrypt, Encoding as _};
use data_encoding::HEXLOWER;
use hmac::{Hmac, KeyInit as _, Mac as _};
use pbkdf2::pbkdf2_hmac;
use quorid_directory::StoredHash;
use sha_crypt::{sha256_crypt, sha512_crypt};
use sha1::Sha1;
use sha2::{Sha256, Sha384, Sha512};
use subtle::ConstantTimeEq as _;
use zeroize::Zeroizing;

pub use self::recognize::{is_bare_digest, is_hash};
use self::{apr1::Apr1Hash, phpass::PhpassHash};
use super::{IMPORTED_MEMORY_KIB_MAX, exceeded_limit, workspace::Workspace};

/// Maximum cost parameter of an accepted bcrypt hash. The number of rounds is 2 to the power of the
/// cost.
pub const BCRYPT_COST_MAX: u32 = 14;
/// Maximum number of rounds of an accepted sha256-crypt or sha512-crypt hash.
pub const SHA512_CRYPT_ROUNDS_MAX: u32 = 1_000_000;
/// Number of rounds of such a hash that names none.
const SHA_CRYPT_ROUNDS_DEFAULT: u64 = 5000;
/// Maximum number of iterations of an accepted PBKDF2 hash.
pub const PBKDF2_ITERATIONS_MAX: u32 = 2_000_000;
/// Maximum memory traffic of a scrypt or yescrypt password check, in bytes: 128 · `r` · `p` ·
/// 2^`ln`.
pub const SCRYPT_BYTES_MAX: u64 = 256 * 1024 * 1024;

/// Number of bytes of a bcrypt hash that are stored and compared. The algorithm computes 24.
const BCRYPT_HASH_BYTES: usize = 23;
/// Number of password bytes that bcrypt uses, including the final zero byte. Further bytes are
/// ignored.
const BCRYPT_KEY_BYTES: usize = 72;
const SALT_BYTES_MAX: usize = 64;
const HASH_BYTES_MIN: usize = 16;

/// Reason why an imported password hash is refused. The error messages contain no part of the hash.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum UnsupportedHash {
    /// The format of the password hash is not supported.
    #[error(
        "this password hash format is not supported; supported formats: $argon2id$, $argon2i$, \
         $argon2d$, $2a$, $2b$ and $2y$ (bcrypt), $5$ and $6$ (sha-crypt), $y$ (yescrypt), $apr1$, \
         $pbkdf2-sha1$, $pbkdf2-sha256$, $pbkdf2-sha512$, {{PBKDF2-SHA256}}, {{PBKDF2-SHA512}}, \
         $scrypt$, {{SSHA}}, {{SSHA256}}, {{SSHA512}}, {{SHA512}}, and the Django, Drupal and \
         WordPress formats"
    )]
    Unknown,
    /// The prefix names a supported password hash format, but the rest of the hash is invalid.
    #[error(
        "it has the prefix of {scheme}, but the rest is malformed; it must look like {example}"
    )]
    Malformed {
        /// Name of the password hash scheme, such as `bcrypt`.
        scheme: &'static str,
        /// Example of a valid password hash of the scheme.
        example: &'static str,
    },
    /// Verifying a password against this hash would take too much time or memory.
    #[error(
        "its {what} is {value}, but {scheme} is supported only up to {most}: a password must be set instead"
    )]
    TooCostly {
        /// Name of the password hash scheme, such as `bcrypt`.
        scheme: &'static str,
        /// Name of the cost parameter that exceeds its limit.
        what: &'static str,
        /// Value of the cost parameter in the refused password hash.
        value: u64,
        /// Maximum value of the cost parameter that is accepted in a password hash.
        most: u64,
    },
    /// The password hash is longer than any hash of a supported scheme.
    #[error("it is {bytes} bytes long; the maximum is {}", StoredHash::BYTES_MAX)]
    TooLong {
        /// Length of the refused password hash, in bytes.
        bytes: usize,
    },
}

/// Checks a password hash that another program created, and converts it for storage. Removes a
/// redundant prefix, as in `{CRYPT}$6$...`.
pub fn import_hash(text: &str) -> Result<StoredHash, UnsupportedHash> {
    let mut text = text.trim();
    for wrapping in ["{CRYPT}", "{ARGON2}", "{BCRYPT}"] {
        if let Some(rest) = without_prefix(text, wrapping).filter(|rest| rest.starts_with('$')) {
            text = rest;
        }
    }
    if text.len() > StoredHash::BYTES_MAX {
        return Err(UnsupportedHash::TooLong { bytes: text.len() });
    }
    let converted = django::convert(text)?;
    let text = converted.as_deref().unwrap_or(text);
    ParsedPasswordHash::parse(text)?;
    StoredHash::parse(text).map_err(|_| UnsupportedHash::Unknown)
}

/// Whether a value of the LDAP attribute `userPassword` is a hash, supported or not. Schemes are
/// written in capitals, as in `{MD5}`, or are well known. Any other text, such as `{ana}1234567`,
/// is a clear-text password.
#[must_use]
pub fn has_hash_scheme(text: &str) -> bool {
    const KNOWN: [&str; 21] = [
        "apr1",
        "argon2",
        "bcrypt",
        "clear",
        "cleartext",
        "crypt",
        "gost",
        "k5key",
        "kerberos",
        "md4",
        "md5",
        "noop",
        "ns-mta",
        "pbkdf2",
        "plain",
        "sasl",
        "scrypt",
        "sha",
        "smd5",
        "ssha",
        "unix",
    ];
    let Some((scheme, _)) = text.strip_prefix('{').and_then(|rest| rest.split_once('}')) else {
        return false;
    };
    // A known name may have a suffix that does not start with a letter, as in `{ssha256}`.
    let is_known = |known: &&str| {
        let rest = without_prefix(scheme, known);
        rest.is_some_and(|rest| !rest.starts_with(|c: char| c.is_ascii_alphabetic()))
    };
    let is_scheme_char =
        |c: char| c.is_ascii_uppercase() || c.is_ascii_digit() || "-_.".contains(c);
    KNOWN.iter().any(is_known) || (!scheme.is_empty() && scheme.chars().all(is_scheme_char))
}

/// Password hash, parsed into the parameters that are needed to check a password.
pub(super) enum ParsedPasswordHash<'t> {
    Argon2(Box<PasswordHash>, Params),
    Bcrypt {
        key: BcryptKeyDerivation,
        cost: u32,
        salt: [u8; 16],
        hash: Vec<u8>,
    },
    ShaCrypt {
        function: ShaVariant,
        rounds: sha_crypt::Params,
        salt: &'t str,
        hash: &'t str,
    },
    Yescrypt {
        params: yescrypt::Params,
        salt: Vec<u8>,
        hash: Vec<u8>,
    },
    Phpass(PhpassHash<'t>),
    Apr1(Apr1Hash<'t>),
    Pbkdf2 {
        function: ShaVariant,
        iterations: u32,
        salt: Vec<u8>,
        hash: Vec<u8>,
    },
    Scrypt {
        params: scrypt::Params,
        salt: Vec<u8>,
        hash: Vec<u8>,
    },
    /// Hash that applies a hash function once to the password and the salt, as in `{SSHA}`.
    Plain {
        function: ShaVariant,
        salt: Vec<u8>,
        hash: Vec<u8>,
    },
}

/// Input of bcrypt. Some programs hash the password first, because bcrypt uses only its first 72
/// bytes.
#[derive(Clone, Copy)]
pub(super) enum BcryptKeyDerivation {
    Password,
    /// The HMAC-SHA-384 of the password, in base64, as WordPress 6.8 and later compute it.
    WordPress,
    /// The SHA-256 of the password, in hexadecimal digits.
    Django,
}

impl BcryptKeyDerivation {
    fn derive(self, password: &[u8]) -> Vec<u8> {
        match self {
            Self::Password => password.to_vec(),
            Self::WordPress => {
                let mac = Hmac::<Sha384>::new_from_slice(b"wp-sha384");
                let mac = mac.expect("HMAC accepts any key").chain_update(password);
                ANY_BASE64.encode(mac.finalize().into_bytes()).into_bytes()
            }
            Self::Django => HEXLOWER
                .encode(&digest::<Sha256>([password, &[]]))
                .into_bytes(),
        }
    }
}

/// Hash function on which a password hash scheme is based, such as SHA-256.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ShaVariant {
    Sha1,
    Sha256,
    Sha512,
}

impl ShaVariant {
    fn digest_bytes(self) -> usize {
        match self {
            Self::Sha1 => 20,
            Self::Sha256 => 32,
            Self::Sha512 => 64,
        }
    }
}

const ARGON2: SchemeSyntax = SchemeSyntax {
    scheme: "Argon2",
    example: "$argon2id$v=19$m=19456,t=2,p=1$SALT$HASH",
};
const BCRYPT: SchemeSyntax = SchemeSyntax {
    scheme: "bcrypt",
    example: "$2b$12$ followed by 53 characters (letters, digits, `.` and `/`)",
};
const SHA512_CRYPT: SchemeSyntax = SchemeSyntax {
    scheme: "sha512-crypt",
    example: "$6$SALT$HASH or $6$rounds=5000$SALT$HASH, where HASH has 86 characters",
};
const SHA256_CRYPT: SchemeSyntax = SchemeSyntax {
    scheme: "sha256-crypt",
    example: "$5$SALT$HASH or $5$rounds=5000$SALT$HASH, where HASH has 43 characters",
};
const YESCRYPT: SchemeSyntax = SchemeSyntax {
    scheme: "yescrypt",
    example: "$y$j9T$SALT$HASH, where HASH has 43 characters",
};
const PBKDF2: SchemeSyntax = SchemeSyntax {
    scheme: "PBKDF2",
    example: "$pbkdf2-sha256$i=600000,l=32$SALT$HASH, $pbkdf2-sha256$600000$SALT$HASH or \
              {PBKDF2-SHA256}600000$SALT$HASH",
};
const SCRYPT: SchemeSyntax = SchemeSyntax {
    scheme: "scrypt",
    example: "$scrypt$ln=17,r=8,p=1$SALT$HASH",
};
const PLAIN: SchemeSyntax = SchemeSyntax {
    scheme: "LDAP",
    example: "{SSHA} followed by the base64-encoded hash and salt",
};

/// Parses the fields of a scheme. Its name and an example go into the errors.
struct SchemeSyntax {
    scheme: &'static str,
    example: &'static str,
}

impl SchemeSyntax {
    fn malformed(&self) -> UnsupportedHash {
        UnsupportedHash::Malformed {
            scheme: self.scheme,
            example: self.example,
        }
    }

    /// Parses a decimal number. Unlike `str::parse`, rejects a sign.
    fn number<N: std::str::FromStr>(&self, text: &str) -> Result<N, UnsupportedHash> {
        let digits = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
        let number = digits.then(|| text.parse().ok()).flatten();
        number.ok_or_else(|| self.malformed())
    }

    /// Rejects a hash whose cost parameter `what` has a `value` above `most`.
    fn bounded(&self, what: &'static str, value: u64, most: u64) -> Result<(), UnsupportedHash> {
        if value > most {
            return Err(self.too_costly(what, value, most));
        }
        Ok(())
    }

    fn too_costly(&self, what: &'static str, value: u64, most: u64) -> UnsupportedHash {
        UnsupportedHash::TooCostly {
            scheme: self.scheme,
            what,
            value,
            most,
        }
    }

    /// Decodes base64 with or without padding. Accepts `.` in place of `+`, because some programs
    /// write PBKDF2 hashes in this way.
    fn decode_base64(&self, text: &str) -> Result<Vec<u8>, UnsupportedHash> {
        let text = text.replace('.', "+");
        ANY_BASE64.decode(text).map_err(|_| self.malformed())
    }

    fn salt(&self, text: &str) -> Result<Vec<u8>, UnsupportedHash> {
        let salt = self.decode_base64(text)?;
        if salt.len() <= SALT_BYTES_MAX {
            Ok(salt)
        } else {
            Err(self.malformed())
        }
    }

    fn hash(&self, text: &str, bytes_max: usize) -> Result<Vec<u8>, UnsupportedHash> {
        let hash = self.decode_base64(text)?;
        if (HASH_BYTES_MIN..=bytes_max).contains(&hash.len()) {
            Ok(hash)
        } else {
            Err(self.malformed())
        }
    }
}

const LENIENT: GeneralPurposeConfig = GeneralPurposeConfig::new()
    .with_decode_padding_mode(DecodePaddingMode::Indifferent)
    .with_decode_allow_trailing_bits(true);
const ANY_BASE64: GeneralPurpose = GeneralPurpose::new(&alphabet::STANDARD, LENIENT);
const BCRYPT_BASE64: GeneralPurpose = GeneralPurpose::new(&alphabet::BCRYPT, LENIENT);

impl<'t> ParsedPasswordHash<'t> {
    /// Parses a password hash. Returns an error if verifying a password against the hash would
    /// exceed the cost limits.
    pub(super) fn parse(text: &'t str) -> Result<Self, UnsupportedHash> {
        if text.starts_with("$argon2") {
            return argon2(text);
        }
        for (prefix, function) in [
            ("$pbkdf2-sha1$", ShaVariant::Sha1),
            ("$pbkdf2-sha256$", ShaVariant::Sha256),
            ("$pbkdf2-sha512$", ShaVariant::Sha512),
            ("{PBKDF2-SHA256}", ShaVariant::Sha256),
            ("{PBKDF2-SHA512}", ShaVariant::Sha512),
        ] {
            if let Some(rest) = without_prefix(text, prefix) {
                return pbkdf2(rest, function);
            }
        }
        for (prefix, function, salt_bytes) in [
            ("{SSHA}", ShaVariant::Sha1, 1..=SALT_BYTES_MAX),
            ("{SSHA256}", ShaVariant::Sha256, 1..=SALT_BYTES_MAX),
            ("{SSHA512}", ShaVariant::Sha512, 1..=SALT_BYTES_MAX),
            ("{SHA512}", ShaVariant::Sha512, 0..=0),
        ] {
            if let Some(rest) = without_prefix(text, prefix) {
                return plain(rest, function, salt_bytes);
            }
        }
        // The rest have the form `$ID$...`. `bcrypt` parses its own id, so it gets that too.
        let scheme = text.strip_prefix('$').and_then(|rest| rest.split_once('$'));
        match scheme.unwrap_or_default() {
            ("2a" | "2b" | "2y", _) => bcrypt(&text[1..], BcryptKeyDerivation::Password),
            ("wp", rest) => bcrypt(rest, BcryptKeyDerivation::WordPress),
            ("bcrypt_sha256", rest) => bcrypt(rest, BcryptKeyDerivation::Django),
            ("5", rest) => sha_crypt(rest, ShaVariant::Sha256),
            ("6", rest) => sha_crypt(rest, ShaVariant::Sha512),
            ("scrypt", rest) => scrypt(rest),
            ("y", rest) => yescrypt(rest),
            ("apr1", rest) => Apr1Hash::parse(rest).map(Self::Apr1),
            (id @ ("P" | "H" | "S"), rest) => PhpassHash::parse(id, rest).map(Self::Phpass),
            _ => Err(UnsupportedHash::Unknown),
        }
    }

    /// Returns true if the password hash is an Argon2id hash of the current version with exactly
    /// these parameters.
    pub(super) fn is_argon2id_of(&self, own: &Params) -> bool {
        let Self::Argon2(phc, params) = self else {
            return false;
        };
        let cost = |params: &Params| (params.m_cost(), params.t_cost(), params.p_cost());
        phc.algorithm == Algorithm::Argon2id.ident()
            && phc.version == Some(Version::V0x13.into())
            && cost(params) == cost(own)
    }

    /// Memory that checking a password against this hash needs, in KiB. 0 for schemes that need
    /// next to none.
    pub(super) fn memory_kib(&self) -> u32 {
        // The table of scrypt and yescrypt has `n` blocks of 128 times `r` bytes.
        let table_kib = |n: u64, r: u32| u32::try_from(n * u64::from(r) / 8).unwrap_or(u32::MAX);
        match self {
            Self::Argon2(_, params) => params.m_cost(),
            Self::Scrypt { params, .. } => table_kib(1 << params.log_n(), params.r()),
            Self::Yescrypt { params, .. } => table_kib(params.n(), params.r()),
            Self::Bcrypt { .. }
            | Self::ShaCrypt { .. }
            | Self::Phpass(_)
            | Self::Apr1(_)
            | Self::Pbkdf2 { .. }
            | Self::Plain { .. } => 0,
        }
    }

    /// Returns true if the password matches this stored hash.
    pub(super) fn verify(&self, password: &[u8], workspace: &mut Workspace) -> bool {
        if !matches!(self, Self::Argon2(..)) {
            // Other schemes allocate their own memory, and only that was reserved. So free what the
            // previous Argon2 hash has left.
            workspace.free();
        }
        match self {
            Self::Argon2(phc, params) => {
                // `None` if the hash cannot be computed, which counts as a mismatch.
                let mut matches = || {
                    let algorithm = Algorithm::try_from(phc.algorithm.as_str()).ok()?;
                    let version = Version::try_from(phc.version?).ok()?;
                    let hash = workspace.hash((algorithm, version, params), password, &phc.salt?);
                    Some(hash.ok()? == phc.hash?)
                };
                matches().unwrap_or(false)
            }
            Self::Bcrypt {
                key,
                cost,
                salt,
                hash,
            } => {
                let mut key = Zeroizing::new(key.derive(password));
                key.push(0);
                key.truncate(BCRYPT_KEY_BYTES);
                let computed = bcrypt::bcrypt(*cost, *salt, &key);
                same(&computed[..BCRYPT_HASH_BYTES], hash)
            }
            Self::ShaCrypt {
                function,
                rounds,
                salt,
                hash,
            } => {
                let salt = salt.as_bytes();
                let computed = if *function == ShaVariant::Sha256 {
                    sha_crypt_text(&sha256_crypt(password, salt, *rounds), 1)
                } else {
                    sha_crypt_text(&sha512_crypt(password, salt, *rounds), 2)
                };
                same(computed.as_bytes(), hash.as_bytes())
            }
            Self::Yescrypt { params, salt, hash } => {
                let mut computed = vec![0; hash.len()];
                yescrypt::yescrypt(password, salt, params, &mut computed).is_ok()
                    && same(&computed, hash)
            }
            Self::Phpass(phpass) => phpass.verify(password),
            Self::Apr1(apr1) => apr1.verify(password),
            Self::Pbkdf2 {
                function,
                iterations,
                salt,
                hash,
            } => {
                let pbkdf2 = match function {
                    ShaVariant::Sha1 => pbkdf2_hmac::<Sha1>,
                    ShaVariant::Sha256 => pbkdf2_hmac::<Sha256>,
                    ShaVariant::Sha512 => pbkdf2_hmac::<Sha512>,
                };
                let mut computed = vec![0; hash.len()];
                pbkdf2(password, salt, *iterations, &mut computed);
                same(&computed, hash)
            }
            Self::Scrypt { params, salt, hash } => {
                let mut computed = vec![0; hash.len()];
                scrypt::scrypt(password, salt, params, &mut computed).is_ok()
                    && same(&computed, hash)
            }
            Self::Plain {
                function,
                salt,
                hash,
            } => {
                let both = [password, salt.as_slice()];
                let computed = match function {
                    ShaVariant::Sha1 => digest::<Sha1>(both),
                    ShaVariant::Sha256 => digest::<Sha256>(both),
                    ShaVariant::Sha512 => digest::<Sha512>(both),
                };
                same(&computed, hash)
            }
        }
    }
}

fn digest<D: sha2::Digest>(parts: [&[u8]; 2]) -> Vec<u8> {
    let hash = parts
        .into_iter()
        .fold(D::new(), |hash, part| hash.chain_update(part));
    hash.finalize().to_vec()
}

/// Compares two password hashes in constant time, so that the duration does not reveal how many
/// bytes match.
fn same(one: &[u8], other: &[u8]) -> bool {
    one.ct_eq(other).into()
}

/// Removes a prefix from a text, ignoring upper and lower case. Returns `None` if the text has
/// another prefix.
fn without_prefix<'t>(text: &'t str, prefix: &str) -> Option<&'t str> {
    let (start, rest) = text.split_at_checked(prefix.len())?;
    start.eq_ignore_ascii_case(prefix).then_some(rest)
}

fn argon2(text: &str) -> Result<ParsedPasswordHash<'_>, UnsupportedHash> {
    let malformed = || ARGON2.malformed();
    let mut phc = PasswordHash::new(text).map_err(|_| malformed())?;
    let is_known_algorithm = Algorithm::try_from(phc.algorithm.as_str()).is_ok();
    // The reference implementation wrote no version before 0x13. The crate `argon2` would assume
    // the newest one.
    let version = *phc.version.get_or_insert(Version::V0x10.into());
    let is_known_version = Version::try_from(version).is_ok();
    let long_enough = phc.hash.is_some_and(|hash| hash.len() >= HASH_BYTES_MIN);
    if !is_known_algorithm || !is_known_version || phc.salt.is_none() || !long_enough {
        return Err(malformed());
    }
    let params = Params::try_from(&phc).map_err(|_| malformed())?;
    if let Some((what, value, most)) = exceeded_limit(&params, IMPORTED_MEMORY_KIB_MAX) {
        return Err(ARGON2.too_costly(what, value.into(), most.into()));
    }
    Ok(ParsedPasswordHash::Argon2(Box::new(phc), params))
}

/// Parses a bcrypt hash without its first `$`.
fn bcrypt(text: &str, key: BcryptKeyDerivation) -> Result<ParsedPasswordHash<'_>, UnsupportedHash> {
    let malformed = || BCRYPT.malformed();
    let Some(("2a" | "2b" | "2y", rest)) = text.split_once('$') else {
        return Err(malformed());
    };
    let (cost, salt_and_hash) = rest.split_once('$').ok_or_else(malformed)?;
    let cost: u32 = BCRYPT.number(cost)?;
    // The 16 bytes of the salt take 22 characters.
    let (salt, hash) = salt_and_hash.split_at_checked(22).ok_or_else(malformed)?;
    let decode = |text| BCRYPT_BASE64.decode(text).map_err(|_| malformed());
    let salt = decode(salt)?;
    let hash = decode(hash)?;
    let salt = <[u8; 16]>::try_from(salt).map_err(|_| malformed())?;
    if cost < 4 || hash.len() != BCRYPT_HASH_BYTES {
        return Err(malformed());
    }
    BCRYPT.bounded("cost", cost.into(), BCRYPT_COST_MAX.into())?;
    Ok(ParsedPasswordHash::Bcrypt {
        key,
        cost,
        salt,
        hash,
    })
}

/// Parses `rounds=N$SALT$HASH`, where `rounds=N$` is optional.
fn sha_crypt(rest: &str, function: ShaVariant) -> Result<ParsedPasswordHash<'_>, UnsupportedHash> {
    let (scheme, hash_chars) = if function == ShaVariant::Sha256 {
        (SHA256_CRYPT, 43)
    } else {
        (SHA512_CRYPT, 86)
    };
    let malformed = || scheme.malformed();
    let (rounds, rest) = match rest.strip_prefix("rounds=") {
        Some(rest) => {
            let (rounds, rest) = rest.split_once('$').ok_or_else(malformed)?;
            (scheme.number(rounds)?, rest)
        }
        None => (SHA_CRYPT_ROUNDS_DEFAULT, rest),
    };
    scheme.bounded("number of rounds", rounds, SHA512_CRYPT_ROUNDS_MAX.into())?;
    let (salt, hash) = rest.split_once('$').ok_or_else(malformed)?;
    if salt.len() > 16
        || !salt.bytes().all(|byte| byte.is_ascii_graphic())
        || hash.len() != hash_chars
        || !is_crypt_base64(hash)
    {
        return Err(malformed());
    }
    let rounds = u32::try_from(rounds).map_err(|_| malformed())?;
    Ok(ParsedPasswordHash::ShaCrypt {
        function,
        rounds: sha_crypt::Params::new(rounds).map_err(|_| malformed())?,
        salt,
        hash,
    })
}

/// Encodes a digest as sha-crypt does: in groups of three bytes, one from each third of the digest,
/// with each group rotated `rotation` more places than the one before. This is done here because
/// the library's own verifier accepts fewer salts than crypt(3) does.
fn sha_crypt_text(digest: &[u8], rotation: usize) -> String {
    let third = digest.len() / 3;
    let groups = (0..third).flat_map(|at| {
        let mut group = [2, 1, 0].map(|part| digest[part * third + at]);
        group.rotate_left(at * rotation % 3);
        group
    });
    let bytes: Vec<_> = groups.chain(digest[3 * third..].iter().copied()).collect();
    Base64ShaCrypt::encode_string(&bytes)
}

/// Whether a text has only characters of the base64 alphabet of crypt(3).
fn is_crypt_base64(text: &str) -> bool {
    let mut bytes = text.bytes();
    bytes.all(|byte| byte.is_ascii_alphanumeric() || b"./".contains(&byte))
}

/// Parses `COST$SALT$HASH`.
fn yescrypt(rest: &str) -> Result<ParsedPasswordHash<'_>, UnsupportedHash> {
    let malformed = || YESCRYPT.malformed();
    let parts: Vec<_> = rest.split('$').collect();
    let &[cost, salt, hash] = parts.as_slice() else {
        return Err(malformed());
    };
    // Three characters encode the flavour, `N` and `r`, as libxcrypt writes them. Additional
    // characters could set an unbounded time cost.
    if cost.len() != 3 {
        return Err(malformed());
    }
    let params: yescrypt::Params = cost.parse().map_err(|_| malformed())?;
    let bytes = params.n().saturating_mul(128 * u64::from(params.r()));
    YESCRYPT.bounded("number of bytes", bytes, SCRYPT_BYTES_MAX)?;
    let decode = |text| Base64ShaCrypt::decode_vec(text).map_err(|_| malformed());
    let salt = decode(salt)?;
    let hash = decode(hash)?;
    if hash.len() == 32 && salt.len() <= SALT_BYTES_MAX {
        Ok(ParsedPasswordHash::Yescrypt { params, salt, hash })
    } else {
        Err(malformed())
    }
}

/// Parses `COST$SALT$HASH`.
fn pbkdf2(rest: &str, function: ShaVariant) -> Result<ParsedPasswordHash<'_>, UnsupportedHash> {
    let malformed = || PBKDF2.malformed();
    let parts: Vec<_> = rest.split('$').collect();
    let [cost, salt, hash] = parts.as_slice() else {
        return Err(malformed());
    };
    let hash = PBKDF2.hash(hash, function.digest_bytes())?;
    // `cost` is `i=ITERATIONS,l=LENGTH`, where `i=` and the length are optional.
    let params = cost.strip_prefix("i=").unwrap_or(cost);
    let (iterations, length) = match params.split_once(",l=") {
        Some((iterations, length)) => (iterations, PBKDF2.number(length)?),
        None => (params, function.digest_bytes()),
    };
    if length != hash.len() {
        return Err(malformed());
    }
    let iterations = PBKDF2.number(iterations)?;
    let iterations_max = PBKDF2_ITERATIONS_MAX.into();
    PBKDF2.bounded("number of iterations", iterations, iterations_max)?;
    let iterations = u32::try_from(iterations).map_err(|_| malformed())?;
    if iterations == 0 {
        return Err(malformed());
    }
    Ok(ParsedPasswordHash::Pbkdf2 {
        function,
        iterations,
        salt: PBKDF2.salt(salt)?,
        hash,
    })
}

/// Parses `ln=LOG2_N,r=R,p=P$SALT$HASH`.
fn scrypt(rest: &str) -> Result<ParsedPasswordHash<'_>, UnsupportedHash> {
    let malformed = || SCRYPT.malformed();
    let parts: Vec<_> = rest.split('$').collect();
    let [cost, salt, hash] = parts.as_slice() else {
        return Err(malformed());
    };
    let cost = cost
        .strip_prefix("ln=")
        .and_then(|rest| rest.split_once(",r="));
    let (ln, cost) = cost.ok_or_else(malformed)?;
    let (r, p) = cost.split_once(",p=").ok_or_else(malformed)?;
    let ln: u8 = SCRYPT.number(ln)?;
    let r: u32 = SCRYPT.number(r)?;
    let p: u32 = SCRYPT.number(p)?;
    let n = 1_u64.checked_shl(ln.into()).unwrap_or(u64::MAX);
    let bytes = 128_u64.saturating_mul(n).saturating_mul(r.into());
    let bytes = bytes.saturating_mul(p.into());
    SCRYPT.bounded("number of bytes", bytes, SCRYPT_BYTES_MAX)?;
    let hash = SCRYPT.hash(hash, 64)?;
    let params = scrypt::Params::new(ln, r, p).map_err(|_| malformed())?;
    Ok(ParsedPasswordHash::Scrypt {
        params,
        salt: SCRYPT.salt(salt)?,
        hash,
    })
}

/// Parses the base64 of a digest, followed by a salt with one of the lengths in `salt_bytes`.
fn plain(
    rest: &str,
    function: ShaVariant,
    salt_bytes: RangeInclusive<usize>,
) -> Result<ParsedPasswordHash<'_>, UnsupportedHash> {
    let mut hash = PLAIN.decode_base64(rest)?;
    let extra_bytes = hash.len().checked_sub(function.digest_bytes());
    if !extra_bytes.is_some_and(|bytes| salt_bytes.contains(&bytes)) {
        return Err(PLAIN.malformed());
    }
    let salt = hash.split_off(function.digest_bytes());
    Ok(ParsedPasswordHash::Plain {
        function,
        salt,
        hash,
    })
}

#[cfg(test)]
mod tests;
